"""The state of the cluster at one moment of a runbook, as plain values, and comparison of two states."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any, Self

import msgspec

from console.base.values.freshness import is_fresh
from console.base.values.immutable import Immutable
from console.change.values.client_impact import read_service
from console.cluster.availability.regression import ServiceOutcomes, list_regressions
from console.cluster.replication.arbiters import is_stopped_beside_arbiter
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Health,
    Member,
    MemberState,
    PoolMember,
    Snapshot,
    SuccessState,
)

SERVING_STATE = "serves"
BALANCER_UP_STATE = "answers"
HEALTHY_STATES = (SERVING_STATE, BALANCER_UP_STATE, MemberState.PRIMARY, MemberState.SECONDARY, MemberState.ARBITER)
"""The states of a node that works. A change to any other state is reported."""
MISSING_STATE = "missing"
UNPOOLED_STATE = "in no pool"
STALE_STATE = "no fresh data"
"""The state of a node that worked when it was last read, which is too long ago."""
STATE_LABELS: Mapping[str, str] = {
    SERVING_STATE: "serving",
    BALANCER_UP_STATE: "up",
    STALE_STATE: "not seen recently",
    UNPOOLED_STATE: "in no backend",
    Admin.READY: "not serving",
    Admin.DRAIN: "drained",
    Admin.MAINT: "in maintenance",
}
TIER_KEYS = ("servers", "members", "balancers")
MAX_STATE_BYTES = 32 * 1024
"""Limit for a stored state; a larger one is stored without the parts that only the report needs."""
STORED_STATE_PATTERN = re.compile(rf"(.*?)(?:, ({'|'.join(Health)}))?(, weight 0)?", re.DOTALL)


class NodeState(Immutable):
    """The state of a server, member or load balancer. All versions store it as a text: `drain, up, weight 0`."""

    word: str
    health: Health | None = None
    has_weight: bool = True

    @classmethod
    def decode(cls, stored: str) -> Self:
        match = STORED_STATE_PATTERN.fullmatch(stored)
        return cls(match[1], Health(match[2]) if match[2] else None, not match[3]) if match else cls(stored)

    @property
    def is_lost(self) -> bool:
        return (self.health or self.word.lower()) in (Health.DOWN, Health.UNKNOWN)

    @property
    def settings(self) -> tuple[str, bool]:
        """What only an operator changes on a server."""
        return Admin.READY if self.word in (SERVING_STATE, STALE_STATE) else self.word, self.has_weight

    def describe(self) -> str:
        """Return the state as the end of a sentence."""
        if self.word == Admin.READY and self.health is Health.UNKNOWN and self.has_weight:
            return "in an unknown state"
        label = "in different states in its backends" if "/" in self.word else STATE_LABELS.get(self.word, self.word)
        details = ("" if self.health is Health.UP else self.health, "" if self.has_weight else "weight 0")
        return f"{label} ({', '.join(filter(None, details))})" if any(details) else label


def capture_state(snapshot: Snapshot) -> dict[str, Any]:
    """State of every server, member and load balancer, the Primary, and the request counters.

    Stored in the journal at the start and end of every stage, and with every problem.
    """
    pools = [pool for server in snapshot.app_servers for pool in server.entries]
    core = {
        "servers": {server.name: _describe_server(server) for server in snapshot.app_servers},
        "members": {member.name: _describe_member(member) for member in snapshot.replica_set.members},
        "balancers": {balancer.name: _describe_balancer(balancer) for balancer in snapshot.balancers},
        "requests": _sum([pool.requests for pool in pools]),
        "errors": _sum([pool.errors for pool in pools]),
        **msgspec.to_builtins(read_service(snapshot), enc_hook=str.__str__),
        "outcomes": ServiceOutcomes.from_snapshot(snapshot).encode(),
    }
    full = core | {
        "pools": {server.name: _describe_pools(server) for server in snapshot.app_servers},
        "lag_s": {member.name: member.lag_s for member in snapshot.replica_set.members},
        "counters": {balancer.name: _read_counters(balancer, pools) for balancer in snapshot.balancers},
    }
    return full if len(msgspec.json.encode(full, enc_hook=str.__str__)) <= MAX_STATE_BYTES else core


def list_outside_changes(before: Mapping[str, Any], now: Mapping[str, Any], changed: Collection[str]) -> Iterator[str]:
    """The nodes that have left a healthy state, except those in `changed`, which the runbook itself has changed."""
    had_no_primary = bool(before.get("members")) and not before.get("primary")
    for tier in TIER_KEYS:
        for name, stored in before.get(tier, {}).items():
            old = NodeState.decode(stored)
            new = NodeState.decode(now[tier].get(name, MISSING_STATE))
            # The runbook may be repairing a fault that existed before: servers fail some seconds after their database,
            # and a lost node is unknown until it is proved down.
            if tier == "servers":
                is_same_fault = had_no_primary and old.settings == new.settings
            else:
                is_same_fault = old.is_lost and new.is_lost
            is_healthy = new.word in HEALTHY_STATES and new.health is None
            # A removed member is no longer listed once the cluster file drops it, or marks it as a spare.
            is_still_removed = (old.word, new.word) == (MemberState.REMOVED, MISSING_STATE)
            if name not in changed and new != old and not (is_healthy or is_same_fault or is_still_removed):
                ending = f", but there is {STALE_STATE}" if new.word == STALE_STATE else f" and is now {new.describe()}"
                yield f"{name} was {old.describe()}{ending}"


def list_service_regressions(before: Mapping[str, Any], snapshot: Snapshot) -> list[str]:
    """What clients get that is worse than in a stored state; nothing if an earlier version has stored no outcomes."""
    outcomes = ServiceOutcomes.decode(before.get("outcomes"))
    # The stop of that member was confirmed with the harm that majority writes wait.
    is_announced = is_stopped_beside_arbiter(snapshot) and snapshot.availability.writes.result is not SuccessState.NO
    ignored = ("writes",) if is_announced else ()
    return list_regressions(outcomes, ServiceOutcomes.from_snapshot(snapshot), ignored) if outcomes else []


def list_stale_nodes(snapshot: Snapshot) -> list[str]:
    """The servers, members and load balancers that worked when they were last read, which is too long ago."""
    states = {
        **{server.name: _describe_server(server) for server in snapshot.app_servers},
        **{member.name: _describe_member(member) for member in snapshot.replica_set.members},
        **{balancer.name: _describe_balancer(balancer) for balancer in snapshot.balancers},
    }
    return [name for name, state in states.items() if state == STALE_STATE]


def _describe_server(server: AppServer) -> str:
    if server.is_serving:
        return SERVING_STATE if is_fresh(server.age_s) else STALE_STATE
    if not server.entries:
        return f"{UNPOOLED_STATE}, {server.health}"
    weight = "" if any(pool.weight for pool in server.entries) else ", weight 0"
    return f"{'/'.join(sorted(server.admin_states))}, {server.health}{weight}"


def _describe_member(member: Member) -> str:
    if member.health is Health.UP:
        return str(member.state.value) if is_fresh(member.age_s) else STALE_STATE
    same = member.state.value.lower() == member.health
    return member.state.value if same else f"{member.state.value}, {member.health}"


def _describe_balancer(balancer: Balancer) -> str:
    if balancer.health is Health.UP:
        return BALANCER_UP_STATE if is_fresh(balancer.age_s) else STALE_STATE
    return str(balancer.health)


def _describe_pools(server: AppServer) -> dict[str, str]:
    """The state of the server on each load balancer."""
    by_balancer: dict[str, set[str]] = {}
    for pool in server.entries:
        by_balancer.setdefault(pool.balancer, set()).add(f"{pool.admin} {pool.check}" if pool.known else "not seen")
    return {balancer: " / ".join(sorted(states)) for balancer, states in by_balancer.items()}


def _read_counters(balancer: Balancer, pools: Iterable[PoolMember]) -> dict[str, Any]:
    """Counters of one load balancer by server; None if it does not answer."""
    own = [pool for pool in pools if pool.balancer == balancer.name]
    entries = {f"{pool.backend}/{pool.server}": [pool.requests, pool.errors] for pool in own}
    is_answering = _describe_balancer(balancer) == BALANCER_UP_STATE
    counters = {"process": balancer.process_id, "entries": entries if is_answering else None}
    refusals = {f"{pool.backend}/{pool.server}": _count_refusals(pool) for pool in own if _count_refusals(pool)}
    refusing = [f"{pool.backend}/{pool.server}" for pool in own if _fails_by_refusals(pool)]
    return counters | {key: value for key, value in (("refusals", refusals), ("refusing", refusing)) if value}


def _count_refusals(pool: PoolMember) -> int:
    return pool.answers.refusals + pool.answers.redirects if pool.answers else 0


def _fails_by_refusals(pool: PoolMember) -> bool:
    return pool.serving and pool.traffic is not None and pool.traffic.turned_away > 0 and not pool.traffic.is_recovering


def _sum(counts: list[int | None]) -> int | None:
    return None if None in counts else sum(count or 0 for count in counts)
