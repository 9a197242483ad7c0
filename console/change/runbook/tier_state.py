"""Whether a tier is unread, absent or present. An empty list of its nodes is a fact only if it has been read."""

from collections.abc import Awaitable, Callable
from enum import Enum, auto
from typing import Literal

from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.cluster.snapshot import Balancer, Health, Member, Snapshot

TierName = Literal["servers", "members", "balancers"]

UNREAD_FIX = "`watchkeeper check` shows the cause"
MAX_READS = 3


class TierState(Enum):
    """What is known about the nodes of a tier."""

    UNREAD = auto()
    ABSENT = auto()
    PRESENT = auto()


class TierReading(Immutable):
    """The state of a tier, and why it is not present."""

    state: TierState
    reason: str = ""


def read_tier(snapshot: Snapshot, tier: TierName) -> TierReading:
    """The state of a tier. The cluster file lists the load balancers, so these are never unread."""
    if tier == "servers":
        return _read_servers(snapshot)
    if tier == "members":
        return _read_members(snapshot)
    if snapshot.balancers:
        return TierReading(TierState.PRESENT)
    return TierReading(TierState.ABSENT, "the cluster has no load balancer")


def _read_servers(snapshot: Snapshot) -> TierReading:
    """Return the state of the tier of application servers.

    One load balancer may be silent, if another one lists every server.
    """
    silent = [balancer for balancer in snapshot.managed_balancers if balancer.health is not Health.UP]
    are_all_listed = bool(snapshot.app_servers) and all(server.entries for server in snapshot.app_servers)
    if silent and not are_all_listed:
        return TierReading(TierState.UNREAD, f"the servers are unknown, because {describe_silence(silent)}")
    if snapshot.app_servers:
        return TierReading(TierState.PRESENT)
    return TierReading(TierState.ABSENT, "the cluster has no application server")


def _read_members(snapshot: Snapshot) -> TierReading:
    replica_set = snapshot.replica_set
    if not replica_set.is_known:
        return TierReading(TierState.UNREAD, "the members are unknown, because the replica set cannot be read")
    if replica_set.members:
        return TierReading(TierState.PRESENT)
    return TierReading(TierState.ABSENT, "the cluster has no replica set")


def describe_silence(parts: list[Balancer] | list[Member]) -> str:
    """Return a text such as `lb1 cannot be read (no such socket)`."""
    reason = f" ({parts[0].reason})" if parts[0].reason else ""
    return f"{join_names(part.name for part in parts)} cannot be read{reason}"


def explain_unread_tier(snapshot: Snapshot, *tiers: TierName) -> str | None:
    """Why the first of these tiers that is unread is so; None if all have been read."""
    readings = (read_tier(snapshot, tier) for tier in tiers)
    return next((reading.reason for reading in readings if reading.state is TierState.UNREAD), None)


async def read_until_known(read: Callable[[], Awaitable[Snapshot]]) -> Snapshot:
    """The cluster, read again while a tier is unread: on a busy machine, the first connection can take too long."""
    snapshot = await read()
    for _ in range(MAX_READS - 1):
        if explain_unread_tier(snapshot, "servers", "members"):
            snapshot = await read()
    return snapshot
