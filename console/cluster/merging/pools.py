"""Merges observations into application servers and load balancers."""

from collections.abc import Mapping
from itertools import chain

from msgspec.structs import replace

from console.cluster.identity import Pools
from console.cluster.identity.address import join_address
from console.cluster.layout import BalancerLine, Layout, NodeLine
from console.cluster.observed import Known, Observed, known
from console.cluster.service.meter import UNMEASURED
from console.cluster.snapshot import Admin, AppServer, Balancer, BalancerFacts, Health, PoolMember, renewed
from console.cluster.views import BalancerView, HealthView

Looks = Mapping[str, Observed[BalancerView]]
PoolPlace = tuple[str, str, str]
"""(balancer, backend, the server's name there)."""
Lost = Mapping[PoolPlace, Admin]
"""The states that entries had before a reload of their load balancer made them ready."""


def entries(looks: Looks, lost: Lost, now_s: float, stale_after_s: float) -> tuple[PoolMember, ...]:
    """Every server entry of every pool, with what its load balancer lost at a reload."""
    found = chain.from_iterable(_entries(looks[balancer], now_s, stale_after_s) for balancer in sorted(looks))
    if not lost:
        return tuple(found)
    return tuple(replace(e, lost=lost[pool_place(e)]) if pool_place(e) in lost else e for e in found)


class AppServers:
    """Merges application servers, and repeats only those whose observations have changed."""

    def __init__(self) -> None:
        self._before: dict[str, tuple[Observed[HealthView] | None, AppServer]] = {}

    def merged(
        self, layout: Layout, health: Mapping[str, Observed[HealthView]], pools: Pools, now_s: float
    ) -> tuple[AppServer, ...]:
        """Every node with the role `app`, then every server that is only in a load balancer's pools."""
        apps, stale_after_s = {node.name: node for node in layout.role("app")}, layout.stale_after_s
        merged: dict[str, tuple[Observed[HealthView] | None, AppServer]] = {}
        for name, its in pools.entries.items():
            seen, (known, before) = health.get(name), self._before.get(name, (None, None))
            fresh = seen if seen and not seen.stale(now_s, stale_after_s) else None
            entries = renewed(before.pools if before else (), its)
            if before and fresh and known is fresh and entries is before.pools:
                server = replace(before, age_s=fresh.age_s(now_s))
            else:
                server = _app_server(apps.get(name), seen, entries, name, now_s, stale_after_s)
            merged[name] = fresh, server
        self._before = merged
        return tuple(server for _, server in merged.values())


def balancers(layout: Layout, looks: Looks, reloads: Mapping[str, int], now_s: float) -> tuple[Balancer, ...]:
    """Every load balancer of the cluster file, and any other that was read."""
    lines = {line.name: line for line in layout.balancers}
    for name in looks:
        lines.setdefault(name, BalancerLine(name=name, plugin=""))
    nodes = {node.name: node for node in layout.nodes}
    twins = {name: look.view.twin(other.view for other in looks.values()) for name, look in looks.items()}
    return tuple(
        _balancer(
            line,
            nodes.get(name),
            looks.get(name),
            reloads.get(name, 0),
            twins.get(name, ""),
            now_s,
            layout.stale_after_s,
        )
        for name, line in lines.items()
    )


def pool_place(entry: PoolMember) -> PoolPlace:
    """The place of an entry."""
    return entry.balancer, entry.backend, entry.server


def kept_lost(lost: Lost, before: BalancerView, view: BalancerView, reloaded: bool) -> Lost:
    """The lost states after one more read: those lost in this reload, and earlier ones not set again."""
    if view.health is not Health.UP or not (lost or reloaded):
        return lost
    now = {pool_place(entry): entry.admin for entry in view.servers}
    taken = {pool_place(e): e.admin for e in before.servers if e.admin is not Admin.READY} if reloaded else {}
    missed = {**lost, **taken}
    return {
        place: admin for place, admin in missed.items() if place[0] != view.balancer or now.get(place) is Admin.READY
    }


def drop_outdated(lost: Lost, before: BalancerView, view: BalancerView, looks: Looks) -> Lost:
    """The lost states without those of servers that an operator has made ready on another load balancer.

    That is seen either as it happens, or when a load balancer returns that was down meanwhile.
    """
    if not lost or view.health is not Health.UP:
        return lost

    def find_ready(read: BalancerView) -> set[tuple[str, str]]:
        return {(e.backend, e.server) for e in read.servers if e.admin is Admin.READY and pool_place(e) not in lost}

    ready = find_ready(view) & {(e.backend, e.server) for e in before.servers if e.admin is not Admin.READY}
    if before.health is not Health.UP:
        ready = ready.union(*(find_ready(look.view) for look in looks.values() if look.view.health is Health.UP))
    return {place: admin for place, admin in lost.items() if place[1:] not in ready}


def _entries(look: Observed[BalancerView], now_s: float, stale_after_s: float) -> tuple[PoolMember, ...]:
    now = _known(look, now_s, stale_after_s)
    if now.health is Health.UP:
        return look.view.servers
    # The last known list of servers; their health is unknown.
    says = f"{look.view.balancer}: {now.reason or now.health}"
    return tuple(
        replace(entry, check=Health.UNKNOWN, check_says=says, known=False, **UNMEASURED) for entry in look.view.servers
    )


def _app_server(
    node: NodeLine | None,
    seen: Observed[HealthView] | None,
    pools: tuple[PoolMember, ...],
    name: str,
    now_s: float,
    stale_after_s: float,
) -> AppServer:
    if node is None:
        address = next((pool.address for pool in pools if pool.address), "")
        return AppServer(name=name, address=address, reason="not in the cluster file", pools=pools)
    view = seen.view if seen else HealthView(server=name, health=Health.UNKNOWN)
    now = known(seen, view.health, view.reason, now_s, stale_after_s)
    return AppServer(
        name=name,
        address=join_address(node.address, node.port),
        domain=node.domain,
        health=now.health,
        reason=now.reason,
        latency_ms=view.latency_ms if now.health is Health.UP else None,
        age_s=now.age_s,
        every_s=seen.every_s if seen else 0.0,
        database=view.database and (Health.UNKNOWN if now.health is Health.UNKNOWN else view.database),
        pools=pools,
    )


def _balancer(
    line: BalancerLine,
    node: NodeLine | None,
    look: Observed[BalancerView] | None,
    reloads: int,
    twin: str,
    now_s: float,
    stale_after_s: float,
) -> Balancer:
    view = look.view if look else BalancerView(balancer=line.name, health=Health.UNKNOWN)
    now = _known(look, now_s, stale_after_s)
    up = now.health is Health.UP
    writable, reason = view.writable, view.writable_reason
    if writable and twin:
        writable, reason = False, f"it has the same address as {twin} in the cluster file"
    return Balancer(
        name=line.name,
        plugin=line.plugin,
        address=node.address if node else "",
        domain=node.domain if node else "",
        health=now.health,
        reason=now.reason,
        version=view.version,
        uptime_s=view.uptime_s if up else None,
        process_id=view.process_id,
        reloads=reloads,
        writable=writable if up else None,
        writable_reason=reason if up else "",
        backends=view.backends,
        pools=view.pools,
        facts=view.facts if up else BalancerFacts(),
        age_s=now.age_s,
    )


def _known(look: Observed[BalancerView] | None, now_s: float, stale_after_s: float) -> Known:
    health = look.view.health if look else Health.UNKNOWN
    return known(look, health, look.view.reason if look else "", now_s, stale_after_s)
