"""Merges observations into application servers and load balancers."""

from collections.abc import Mapping
from itertools import chain
from operator import is_

from msgspec.structs import replace

from console.base.values.address import join_address
from console.base.values.freshness import UNLISTED_REASON
from console.cluster.history.rates import RATE_FIELD_DEFAULTS
from console.cluster.identity.nodes import NodeIndex
from console.cluster.identity.servers import MatchedPoolMembers, match_pool_members
from console.cluster.layout import BalancerLine, Layout, NodeLine
from console.cluster.observed import Observation, assess_health
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    BalancerFacts,
    Health,
    PoolMember,
    reuse_unchanged_entries,
)
from console.cluster.views import BalancerView, HealthView

BalancerObservations = Mapping[str, Observation[BalancerView]]
PoolMemberKey = tuple[str, str, str]
"""(balancer, backend, the server's name there)."""
StatesLostOnReload = Mapping[PoolMemberKey, Admin]
"""The states that entries had before a reload of their load balancer made them ready."""


def merge_pool_members(
    reads: BalancerObservations, lost: StatesLostOnReload, now_s: float, stale_after_s: float
) -> tuple[PoolMember, ...]:
    """Every server entry of every pool, with what its load balancer lost at a reload."""
    entries = chain.from_iterable(_list_entries(reads[balancer], now_s, stale_after_s) for balancer in sorted(reads))
    if not lost:
        return tuple(entries)
    return tuple(
        replace(e, lost=lost[get_pool_member_key(e)]) if get_pool_member_key(e) in lost else e for e in entries
    )


class AppServerMerger:
    """Merges application servers, and repeats only those whose observations have changed."""

    def __init__(self) -> None:
        self._cache: dict[str, tuple[Observation[HealthView] | None, AppServer]] = {}
        self._matched: tuple[NodeIndex, tuple[PoolMember, ...], MatchedPoolMembers] | None = None

    def match(self, nodes: NodeIndex, entries: tuple[PoolMember, ...]) -> MatchedPoolMembers:
        """The entries by server; they are matched again only if one of them is new."""
        if self._matched:
            earlier_nodes, earlier, matched = self._matched
            if earlier_nodes is nodes and len(earlier) == len(entries) and all(map(is_, earlier, entries, strict=True)):
                return matched
        matched = match_pool_members(nodes, entries)
        self._matched = nodes, entries, matched
        return matched

    def merge(
        self, layout: Layout, health: Mapping[str, Observation[HealthView]], matched: MatchedPoolMembers, now_s: float
    ) -> tuple[AppServer, ...]:
        """Every node with the role `app`, then every server that is only in a load balancer's pools."""
        apps = {node.name: node for node in layout.role("app")}
        stale_after_s = layout.stale_after_s
        merged: dict[str, tuple[Observation[HealthView] | None, AppServer]] = {}
        for name, new_entries in matched.members_by_node.items():
            seen = health.get(name)
            (cached, before) = self._cache.get(name, (None, None))
            fresh = seen if seen and not seen.is_stale(now_s, stale_after_s) else None
            entries = reuse_unchanged_entries(before.entries if before else (), new_entries)
            if before and fresh and cached is fresh and entries is before.entries:
                server = replace(before, age_s=fresh.get_age_s(now_s))
            elif before and name not in apps and entries is before.entries:
                server = before
            else:
                server = _merge_server(apps.get(name), seen, entries, name, now_s, stale_after_s)
            merged[name] = fresh, server
        self._cache = merged
        return tuple(server for _, server in merged.values())


def merge_balancers(
    layout: Layout, reads: BalancerObservations, reloads: Mapping[str, int], now_s: float
) -> tuple[Balancer, ...]:
    """Every load balancer of the cluster file, and any other that was read."""
    configs = {config.name: config for config in layout.balancers}
    for name in reads:
        configs.setdefault(name, BalancerLine(name=name, plugin=""))
    nodes = {node.name: node for node in layout.nodes}
    return tuple(
        _merge_balancer(config, nodes.get(name), reads, reloads.get(name, 0), now_s, layout.stale_after_s)
        for name, config in configs.items()
    )


def get_pool_member_key(entry: PoolMember) -> PoolMemberKey:
    return entry.balancer, entry.backend, entry.server


def update_states_lost_on_reload(
    lost: StatesLostOnReload, before: BalancerView, view: BalancerView, reloaded: bool
) -> StatesLostOnReload:
    """The lost states after one more read: those lost in this reload, and earlier ones not set again."""
    if view.health is not Health.UP or not (lost or reloaded):
        return lost
    states = {get_pool_member_key(entry): entry.admin for entry in view.servers}
    if reloaded:
        closed = (e for e in before.servers if e.admin is not Admin.READY and not e.is_held_by_agent)
        lost = {**lost, **{get_pool_member_key(entry): entry.admin for entry in closed}}
    return {key: admin for key, admin in lost.items() if key[0] != view.balancer or states.get(key) is Admin.READY}


def drop_outdated_states(
    lost: StatesLostOnReload, before: BalancerView, view: BalancerView, reads: BalancerObservations
) -> StatesLostOnReload:
    """The lost states without those of servers that an operator has made ready on another load balancer.

    That is seen either as it happens, or when a load balancer returns that was down meanwhile.
    """
    if not lost or view.health is not Health.UP:
        return lost

    def find_ready(read: BalancerView) -> set[tuple[str, str]]:
        return {
            (e.backend, e.server) for e in read.servers if e.admin is Admin.READY and get_pool_member_key(e) not in lost
        }

    ready = find_ready(view) & {(e.backend, e.server) for e in before.servers if e.admin is not Admin.READY}
    if before.health is not Health.UP:
        ready = ready.union(*(find_ready(other.view) for other in reads.values() if other.view.health is Health.UP))
    return {key: admin for key, admin in lost.items() if key[1:] not in ready}


def _list_entries(read: Observation[BalancerView], now_s: float, stale_after_s: float) -> tuple[PoolMember, ...]:
    aged = assess_health(read, read.view.health, read.view.reason, now_s, stale_after_s)
    if aged.health is Health.UP:
        return read.view.servers
    # The last known list of servers; their health is unknown.
    message = f"{read.view.balancer}: {aged.reason or aged.health}"
    return tuple(
        replace(entry, check=Health.UNKNOWN, check_says=message, known=False, **RATE_FIELD_DEFAULTS)
        for entry in read.view.servers
    )


def _merge_server(
    node: NodeLine | None,
    seen: Observation[HealthView] | None,
    entries: tuple[PoolMember, ...],
    name: str,
    now_s: float,
    stale_after_s: float,
) -> AppServer:
    if node is None:
        address = next((entry.address for entry in entries if entry.address), "")
        return AppServer(name=name, address=address, reason=UNLISTED_REASON, entries=entries)
    view = seen.view if seen else HealthView(server=name, health=Health.UNKNOWN)
    aged = assess_health(seen, view.health, view.reason, now_s, stale_after_s)
    return AppServer(
        name=name,
        address=join_address(node.address, node.port),
        domain=node.failure_domain,
        health=aged.health,
        reason=aged.reason,
        latency_ms=view.latency_ms if aged.health is Health.UP else None,
        age_s=aged.age_s,
        poll_interval_s=seen.interval_s if seen else 0.0,
        database_health=view.database and (Health.UNKNOWN if aged.health is Health.UNKNOWN else view.database),
        health_error=view.error if aged.health is Health.DOWN else "",
        entries=entries,
    )


def _merge_balancer(
    config: BalancerLine,
    node: NodeLine | None,
    reads: BalancerObservations,
    reloads: int,
    now_s: float,
    stale_after_s: float,
) -> Balancer:
    read = reads.get(config.name)
    view = read.view if read else BalancerView(balancer=config.name, health=Health.UNKNOWN)
    aged = assess_health(read, view.health, view.reason, now_s, stale_after_s)
    up = aged.health is Health.UP
    writable = view.writable
    reason = view.writable_reason
    if writable and (twin := view.twin(other.view for other in reads.values())):
        writable = False
        reason = f"it has the same address as {twin} in the cluster file"
    return Balancer(
        name=config.name,
        plugin=config.plugin,
        is_managed=view.is_managed,
        address=node.address if node else "",
        domain=node.failure_domain if node else "",
        health=aged.health,
        reason=aged.reason,
        version=view.version,
        uptime_s=view.uptime_s if up else None,
        process_id=view.process_id,
        reloads=reloads,
        writable=writable if up else None,
        read_only_reason=reason if up else "",
        backend_names=view.backends,
        pools=view.pools,
        facts=view.facts if up else BalancerFacts(),
        age_s=aged.age_s,
    )
