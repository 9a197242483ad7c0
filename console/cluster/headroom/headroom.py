"""Capacity against the peak of the last minutes: now, and with one server and one member lost."""

from collections.abc import Iterable, Iterator
from math import ceil

from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.cluster.fault_tolerance.capacity import sum_session_limits
from console.cluster.fault_tolerance.site_numbers import Redundancy, measure_next_loss, measure_redundancy
from console.cluster.sizing import get_effective_size
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Node, Snapshot

MAX_CAPACITY_USAGE = 0.8
"""The part of a server's capacity above which there is too little reserve."""
MAX_EXTRAPOLATION_FACTOR = 2.0
"""The largest factor by which the peak may exceed the current traffic, for CPU use to be extrapolated to it."""


class Headroom(Immutable, kw_only=True):
    """One measure of capacity."""

    label: str
    current: str = "unknown"
    after_node_loss: str = "unknown"
    """The value after the loss of one server or member: the one whose loss has the largest impact."""
    is_sufficient: bool | None = None
    """Whether it is enough with one lost; None while that is unknown."""


class CpuUse(Immutable, kw_only=True):
    """CPU use of the serving application servers at the peak, estimated from their own use now."""

    current_fraction: float
    """The use as a share of all their CPUs."""
    fraction_after_node_loss: float
    """The same share without the server that has most CPUs."""
    is_sufficient: bool | None
    """Whether that leaves room; None if the current traffic is too far below the peak to rule it out."""
    extra_servers_needed: int
    """Servers like the smallest one that would have to be added to leave room."""
    measurement_note: str
    """What was measured."""


def measure_headroom(snapshot: Snapshot) -> tuple[Headroom, ...]:
    """Every measure, application servers first."""
    now = measure_redundancy(snapshot)
    return (
        *_measure_servers(snapshot, now, measure_next_loss(snapshot, "app")),
        *_measure_members(snapshot, now, measure_next_loss(snapshot, "replica_set")),
    )


def count_needed_servers(snapshot: Snapshot) -> int | None:
    """Return how many servers hold the peak's sessions at MAX_CAPACITY_USAGE with one of them lost.

    None while the limit or the peak is unknown.
    """
    limits = [limit for server in snapshot.app_servers if (limit := sum_session_limits(server))]
    sessions = snapshot.load.peak_sessions
    if not limits or not snapshot.load.window_s or sessions is None:
        return None
    return ceil(sessions / (min(limits) * MAX_CAPACITY_USAGE)) + 1


def list_unmeasured_nodes(snapshot: Snapshot) -> tuple[Node, ...]:
    """The nodes of serving application servers whose own CPU use is unknown."""
    nodes = _list_serving_nodes(snapshot)
    return tuple(node for node in nodes if node.cpus_used is None or not get_effective_size(node).cpus)


def estimate_cpu_use(snapshot: Snapshot) -> CpuUse | None:
    """CPU use at the peak; None for fewer than two servers, without traffic, and where any server is unmeasured."""
    load = snapshot.load
    nodes = _list_serving_nodes(snapshot)
    if len(nodes) < 2 or not load.requests_per_s or not load.peak_requests_per_s or list_unmeasured_nodes(snapshot):
        return None
    factor = max(1.0, load.peak_requests_per_s / load.requests_per_s)
    cpus = sorted(get_effective_size(node).cpus or 0 for node in nodes)
    used = sum(node.cpus_used or 0 for node in nodes)
    after_loss = used * factor / sum(cpus[:-1])
    is_sufficient = after_loss <= MAX_CAPACITY_USAGE
    return CpuUse(
        current_fraction=used * factor / sum(cpus),
        fraction_after_node_loss=after_loss,
        is_sufficient=is_sufficient if is_sufficient or factor <= MAX_EXTRAPOLATION_FACTOR else None,
        extra_servers_needed=max(0, ceil((used * factor / MAX_CAPACITY_USAGE - sum(cpus[:-1])) / cpus[0])),
        measurement_note=f"{join_names(node.name for node in nodes)} use {used:.1f} of {sum(cpus):g} CPUs at "
        f"{load.requests_per_s:.0f} requests/s; the peak was {load.peak_requests_per_s:.0f} requests/s",
    )


def _list_serving_nodes(snapshot: Snapshot) -> list[Node]:
    nodes = {node.name: node for node in snapshot.nodes}
    return [nodes[server.name] for server in snapshot.app_servers if server.is_serving and server.name in nodes]


def _measure_servers(snapshot: Snapshot, now: Redundancy, after: Redundancy) -> Iterator[Headroom]:
    parts: list[AppServer | Balancer] = [*snapshot.app_servers, *snapshot.balancers]
    yield _make_row("application servers in service", now.servers_up, after.servers_up, after.servers_up > 0, parts)
    rate = now.peak_load.requests_per_s
    later = after.peak_load.requests_per_s
    seen = snapshot.load.max_server_requests_per_s
    if rate is not None:
        # More than any server has carried so far may still work: it is unknown until it happens.
        is_untried = later is not None and (seen is None or later > seen)
        yield Headroom(
            label="requests/s on the busiest server at the peak",
            current=f"{rate:.0f}",
            after_node_loss="none left" if later is None else f"{later:.0f}",
            is_sufficient=None if is_untried else later is not None,
        )
    if now.peak_load.session_limit_usage is not None:
        left = after.peak_load.session_limit_usage
        yield Headroom(
            label="sessions at the peak, of one server's limit",
            current=f"{now.peak_load.session_limit_usage:.0%}",
            after_node_loss="none left" if left is None else f"{left:.0%}",
            is_sufficient=left is not None and left <= MAX_CAPACITY_USAGE,
        )
    if cpu := estimate_cpu_use(snapshot):
        yield Headroom(
            label="CPU use of the application servers at the peak, estimated",
            current=f"{cpu.current_fraction:.0%}",
            after_node_loss=f"{cpu.fraction_after_node_loss:.0%}",
            is_sufficient=cpu.is_sufficient,
        )
    elif snapshot.load.peak_requests_per_s and list_unmeasured_nodes(snapshot):
        yield Headroom(label="CPU use of the application servers")


def _measure_members(snapshot: Snapshot, now: Redundancy, after: Redundancy) -> Iterator[Headroom]:
    members = snapshot.replica_set.members
    if not members or not snapshot.replica_set.is_known:
        return  # the replica set has not been read yet
    enough = after.votes_up >= after.majority > 0
    yield _make_row(f"votes up, {now.majority} needed", now.votes_up, after.votes_up, enough, members)
    enough = after.electable_count > 0
    yield _make_row("members that can become Primary", now.electable_count, after.electable_count, enough, members)
    enough = after.data_voters_up >= after.write_majority > 0
    label = f"data-bearing members up, {now.write_majority} needed"
    yield _make_row(label, now.data_voters_up, after.data_voters_up, enough, members)
    concern = snapshot.replica_set.write_concern
    if concern and concern.w not in ("majority", 1) and now.write_concern_margin is not None:
        spare = max(0, now.write_concern_margin)
        label = f"spare members for the default write concern (w: {concern.w})"
        yield _make_row(label, spare, max(0, spare - 1), spare > 0, members)


def _make_row(
    label: str, now: int, after_loss: int, enough: bool, parts: Iterable[AppServer | Balancer | Member]
) -> Headroom:
    """Return the row for a number of nodes that are up.

    It is unknown if too few are known to be up, and others may be.
    """
    if not enough and any(part.health is Health.UNKNOWN for part in parts):
        return Headroom(label=label)
    return Headroom(label=label, current=str(now), after_node_loss=str(after_loss), is_sufficient=enough)
