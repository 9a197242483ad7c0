"""The state of the cluster at one moment of a runbook, as plain values, and comparison of two states."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

import msgspec

from console.cluster.base.freshness import fresh
from console.cluster.snapshot import AppServer, Balancer, Health, Member, MemberState, PoolMember, Snapshot

SERVES, ANSWERS = "serves", "answers"
WELL = (SERVES, ANSWERS, MemberState.PRIMARY.value, MemberState.SECONDARY.value, MemberState.ARBITER.value)
"""Normal states; a change to any other is reported."""
GONE = "missing"
KINDS = ("servers", "members", "balancers")
LIMIT_BYTES = 32 * 1024
"""Limit for a stored state; a larger one is stored without the parts that only the report needs."""


def seen(snapshot: Snapshot) -> dict[str, Any]:
    """State of every server, member and load balancer, the Primary, and the request counters.

    Stored in the journal at the start and end of every stage, and with every problem.
    """
    pools = [pool for server in snapshot.app_servers for pool in server.pools]
    core = {
        "servers": {server.name: _server(server) for server in snapshot.app_servers},
        "members": {member.name: _member(member) for member in snapshot.replica_set.members},
        "balancers": {balancer.name: _balancer(balancer) for balancer in snapshot.balancers},
        "primary": snapshot.replica_set.primary.name if snapshot.replica_set.primary else "",
        "requests": _sum([pool.requests for pool in pools]),
        "errors": _sum([pool.errors for pool in pools]),
        "term": snapshot.replica_set.term,
        "gap_s": snapshot.replica_set.gap_s,
    }
    whole = core | {
        "pools": {server.name: _pools(server) for server in snapshot.app_servers},
        "lag_s": {member.name: member.lag_s for member in snapshot.replica_set.members},
        "counters": {balancer.name: _counters(balancer, pools) for balancer in snapshot.balancers},
    }
    return whole if len(msgspec.json.encode(whole)) <= LIMIT_BYTES else core


def differences(before: Mapping[str, Any], now: Mapping[str, Any], ours: Collection[str]) -> tuple[str, ...]:
    """What has become worse, except for the nodes in `ours`, which the runbook itself has changed."""
    return tuple(_differences(before, now, ours))


def _differences(before: Mapping[str, Any], now: Mapping[str, Any], ours: Collection[str]) -> Iterator[str]:
    for kind in KINDS:
        for name, was in before.get(kind, {}).items():
            word = now[kind].get(name, GONE)
            if name not in ours and word not in (was, *WELL):
                yield f"{name} was {was}, is {word}"


def _server(server: AppServer) -> str:
    if server.serving and fresh(server.age_s):
        return SERVES
    if not server.pools:
        return f"in no pool, {server.health}"
    weight = "" if any(pool.weight for pool in server.pools) else ", weight 0"
    return f"{'/'.join(sorted(server.admins))}, {server.health}{weight}"


def _member(member: Member) -> str:
    if member.health is Health.UP and fresh(member.age_s):
        return str(member.state.value)
    same = member.state.value.lower() == member.health
    return member.state.value if same else f"{member.state.value}, {member.health}"


def _balancer(balancer: Balancer) -> str:
    return ANSWERS if balancer.health is Health.UP and fresh(balancer.age_s) else str(balancer.health)


def _pools(server: AppServer) -> dict[str, str]:
    """Its state by load balancer."""
    words: dict[str, set[str]] = {}
    for pool in server.pools:
        words.setdefault(pool.balancer, set()).add(f"{pool.admin} {pool.check}" if pool.known else "not seen")
    return {balancer: " / ".join(sorted(said)) for balancer, said in words.items()}


def _counters(balancer: Balancer, pools: Iterable[PoolMember]) -> dict[str, Any]:
    """Counters of one load balancer by server; None if it does not answer."""
    own = [pool for pool in pools if pool.balancer == balancer.name]
    entries = {f"{pool.backend}/{pool.server}": [pool.requests, pool.errors] for pool in own}
    return {"process": balancer.process_id, "entries": entries if _balancer(balancer) == ANSWERS else None}


def _sum(counts: list[int | None]) -> int | None:
    return None if None in counts else sum(count or 0 for count in counts)
