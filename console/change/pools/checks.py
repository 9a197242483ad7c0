"""The checks before the pools of the load balancers are changed."""

from collections.abc import Iterable

from console.change.model.plan import Check
from console.change.pools.down_balancers import find_skipped
from console.cluster.analysis.serving import Entry, Where, pools_known, serves, standby
from console.cluster.base.freshness import FRESH_S, fresh, reason_of, seen
from console.cluster.snapshot import Admin, AppServer, Health, PoolMember, Snapshot
from console.cluster.text import join_names

PUT_BACK = 3
"""The maximum number of servers that a refusal suggests to put back."""


def balancer_checks(snapshot: Snapshot, server: AppServer) -> tuple[Check, ...]:
    """The server is in a backend, and every load balancer is up and accepts changes."""
    present = Check(
        says=f"backends with {server.name}",
        ok=bool(server.pools),
        value=str(len({pool.backend for pool in server.pools})),
        limit="at least 1",
    )
    return (present, *answering_checks(snapshot))


def answering_checks(snapshot: Snapshot) -> tuple[Check, ...]:
    """Every load balancer is up, was seen recently, and accepts changes; one that is proved down is a warning."""
    checks, skipped = [], find_skipped(snapshot)
    for balancer in snapshot.balancers:
        if balancer.name in skipped:
            name, value = balancer.name, f"down, so it is not changed: {reason_of(balancer)}"
            checks.append(
                Check(says=f"health of {name}", ok=False, value=value, limit="up", warns=True, skipped_balancer=name)
            )
            continue
        up = balancer.health is Health.UP and fresh(balancer.age_s)
        checks.append(
            Check(
                says=f"health of {balancer.name}",
                ok=up,
                value=f"{balancer.health}, {seen(balancer.age_s)}"
                + (f": {balancer.reason}" if balancer.reason else ""),
                limit=f"up, seen within {FRESH_S:g} s",
            )
        )
        if up:
            why = balancer.writable_reason or "the socket is read-only"
            level = {True: "yes", False: f"no: {why}", None: "unknown"}[balancer.writable]
            checks.append(
                Check(says=f"{balancer.name} accepts changes", ok=balancer.writable is True, value=level, limit="yes")
            )
    return tuple(checks)


def health_check(server: AppServer) -> Check:
    """The server passed its own health check recently."""
    # A load balancer sends traffic to a server that is made ready before it has checked the server itself.
    return Check(
        says=f"health of {server.name}",
        ok=_healthy(server),
        value=f"{server.health}, {seen(server.age_s)}" + (f": {server.reason}" if server.reason else ""),
        limit=f"up, seen within {FRESH_S:g} s",
    )


def capacity_check(snapshot: Snapshot, server: AppServer, asked: Admin = Admin.DRAIN) -> Check:
    """Every backend that would lose this server has another regular server in service, seen recently."""
    known = pools_known(snapshot).items()
    pools = {where: pool for where, pool in known if any(s is server and _may_carry(p, asked) for s, p in pool)}
    others = {where: [s for s, p in pool if s is not server and serves(s, p)] for where, pool in pools.items()}
    least = min((sum(fresh(s.age_s) for s in serving) for serving in others.values()), default=None)
    old = {f"{s.name} {seen(s.age_s)}" for serving in others.values() for s in serving if not fresh(s.age_s)}
    impaired = {where: [(s, p) for s, p in pool if p.serving and p.impaired] for where, pool in pools.items()}
    old |= {
        f"{s.name} {'fails requests' if p.fault else 'is saturated'}"
        for pool in impaired.values()
        for s, p in pool
        if s is not server
    }
    # If all servers fail or are saturated, one must be the first to be repaired; the plan is then unsafe.
    all_fail = all(
        any(fresh(s.age_s) for s in others[where]) or (len(pool) > 1 and any(s is server for s, _ in pool))
        for where, pool in impaired.items()
    )
    backups = _only_backups(snapshot, server, {where: pools[where] for where, serving in others.items() if not serving})
    unread = least is None and any(not pool.known for pool in server.pools)
    value = f"not needed, {server.name} is not in service" if least is None else str(least)
    return Check(
        says=f"other servers in service in every backend of {server.name}",
        ok=not unread and (least is None or least >= 1),
        warns=least == 0 and all_fail,
        value="unknown" if unread else backups or value + (f" (not counted: {join_names(old)})" if old else ""),
        limit="at least 1",
        fix=_to_put_back(server, [pools[where] for where, serving in others.items() if not serving]),
    )


def _to_put_back(server: AppServer, pools: Iterable[list[Entry]]) -> str:
    """The commands that put other healthy servers back into these backends; empty if none is out of service."""
    others = [(other, entry) for pool in pools for other, entry in pool if other is not server]
    out = {other.name for other, entry in others if entry.admin is not Admin.READY and _healthy(other)}
    commands = ", ".join(f"`ready {name}`" for name in sorted(out)[:PUT_BACK])
    return f"put a drained server back first: {commands}" if out else ""


def _healthy(server: AppServer) -> bool:
    return server.health is Health.UP and fresh(server.age_s)


def _only_backups(snapshot: Snapshot, server: AppServer, pools: dict[Where, list[Entry]]) -> str:
    """The backup servers that would take over in these backends; empty if a backend has none."""
    left = [standby(snapshot, where, [one for one in pool if one[0] is not server]) for where, pool in pools.items()]
    names = {backup.name for backups in left for backup, _ in backups}
    if not left or not all(left):
        return ""
    return f"only backup server{'s' * (len(names) != 1)} {join_names(names)}"


def _may_carry(pool: PoolMember, asked: Admin) -> bool:
    """Whether it may have clients; only maintenance also moves the sticky clients of a draining server."""
    pinned = pool.sticky and pool.admin is not Admin.MAINT and pool.check is not Health.DOWN
    return pool.serving or (asked is Admin.MAINT and pinned)
