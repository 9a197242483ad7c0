"""Chooses the nodes that are asked about a finding: its own, their healthy peers, and the tiers next to them.

Each list is a sample of a few nodes, so that 1,000 failing servers cost no more than three.
"""

from collections.abc import Iterable, Sequence
from itertools import islice

from console.base.values.immutable import Immutable
from console.cluster.findings.finding import DATABASE_LAYERS, Layer, get_layer
from console.cluster.routing.balancer_clients import is_standby
from console.cluster.snapshot import AppServer, Balancer, Finding, Health, ProbeFailure, Snapshot
from console.cluster.snapshot.machines import get_machine_name

MAX_NODES_PER_TIER = 3
MAX_PEERS = 2


class Scope(Immutable, kw_only=True):
    """Who is asked about one finding, and why."""

    affected: tuple[str, ...]
    peers: tuple[str, ...] = ()
    """Healthy nodes of the same tier: what they have too does not explain the finding."""
    below: tuple[str, ...] = ()
    """What the affected nodes depend on. If all servers fail, anything new in the database may be the cause."""
    witnesses: tuple[str, ...] = ()
    """Nodes of other tiers that work for the peers: only what they log about an affected node counts."""
    unasked_count: int = 0
    is_primary: bool = False
    """Whether the affected node is the Primary.

    It does work that its peers do not, so it also has warnings that they do not.
    """

    @property
    def nodes(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys((*self.affected, *self.below, *self.peers, *self.witnesses)))


def choose_scope(finding: Finding, snapshot: Snapshot) -> Scope:
    name = finding.subject
    layer = get_layer(finding)
    is_member = snapshot.find_member(name) is not None
    is_about_database = layer in DATABASE_LAYERS
    if is_about_database and not is_member:
        members = _list_important_members(snapshot, with_secondaries=True)
        return Scope(affected=_take_sample(members), unasked_count=len(members[MAX_NODES_PER_TIER:]))
    if is_member and (is_about_database or layer is Layer.HOST):
        members = [member.name for member in snapshot.replica_set.members if member.up]
        is_primary = any(member.name == name and member.writable for member in snapshot.replica_set.members)
        return Scope(affected=(name,), peers=_choose_peers(members, snapshot), is_primary=is_primary)
    if layer is Layer.BALANCER:
        balancers = [balancer.name for balancer in snapshot.managed_balancers]
        if balancer := snapshot.find_balancer(name.partition("/")[0]):
            return _choose_for_balancer(balancer, snapshot)
        return Scope(affected=_take_sample(balancers))
    if snapshot.find_app_server(name) and layer is not Layer.POOL:
        return _choose_for_server(name, snapshot)
    if layer is Layer.HOST:
        return Scope(affected=(name,))
    return _choose_for_site(finding, snapshot)


def may_affect(target: str, scope: Scope, snapshot: Snapshot) -> bool:
    """Whether a change of this target can have caused the fault: it is in a tier that is asked, or on the same machine.

    So the drain of a server may explain that another one is overloaded, but not that a member is down.
    """
    changed = snapshot.find_node(target)
    asked = filter(None, map(snapshot.find_node, scope.nodes))
    if changed is None or any(set(changed.roles) & set(node.roles) for node in asked):
        return True
    machines = {get_machine_name(snapshot.nodes, name) for name in scope.affected}
    return get_machine_name(snapshot.nodes, target) in machines


def _choose_for_balancer(balancer: Balancer, snapshot: Snapshot) -> Scope:
    """Return the scope for a finding on a load balancer.

    One that is up and has a virtual address gets no peers: such hosts have clients at different times, so their
    ordinary errors cannot be compared.
    """
    if balancer.failover and balancer.health is Health.UP:
        return Scope(affected=(balancer.name,))
    peers = (peer.name for peer in snapshot.managed_balancers)
    return Scope(affected=(balancer.name,), peers=_choose_peers(peers, snapshot))


def _choose_for_server(name: str, snapshot: Snapshot) -> Scope:
    peers = _choose_peers((server.name for server in snapshot.app_servers if server.is_serving), snapshot)
    balancers = _list_balancers_active_first(snapshot)[:1]
    members = _take_sample(_list_important_members(snapshot))
    if peers:
        return Scope(affected=(name,), peers=peers, witnesses=(*balancers, *members[:1]))
    return Scope(affected=(name,), below=members, witnesses=balancers)


def _choose_for_site(finding: Finding, snapshot: Snapshot) -> Scope:
    """Return the scope for requests that fail or wait while no single node explains it.

    An idle standby is no peer: it has nothing to log.
    """
    balancer, _, backend = finding.subject.partition("/")
    in_backend = [s for s in snapshot.app_servers if any(entry.backend == backend for entry in s.entries)]
    servers = [server.name for server in sorted(in_backend or snapshot.app_servers, key=_rank_server)]
    named = tuple(name for name in (balancer, *finding.nodes) if snapshot.find_balancer(name))
    balancers = (named or _list_balancers_active_first(snapshot))[:MAX_PEERS]
    return Scope(
        affected=tuple(dict.fromkeys((*sorted(_take_sample(servers)), *balancers))),
        below=() if _is_connection_rejected(finding, snapshot) else _take_sample(_list_important_members(snapshot)),
        unasked_count=len(servers[MAX_NODES_PER_TIER:]),
    )


def _is_connection_rejected(finding: Finding, snapshot: Snapshot) -> bool:
    """Whether the probe of a finding was rejected before its request, so that nothing in the database explains it."""
    probes = (probe for probe in snapshot.probes if probe.name == finding.subject)
    return any(probe.has_definite_failure and probe.failure is not ProbeFailure.ERROR for probe in probes)


def _rank_server(server: AppServer) -> bool:
    """Return a sort key that puts the servers with a sign of the fault first."""
    return server.health is Health.UP and not any(entry.fault for entry in server.entries)


def _list_balancers_active_first(snapshot: Snapshot) -> tuple[str, ...]:
    balancers = sorted(snapshot.managed_balancers, key=lambda balancer: is_standby(snapshot, balancer))
    return tuple(balancer.name for balancer in balancers)


def _list_important_members(snapshot: Snapshot, *, with_secondaries: bool = False) -> list[str]:
    """The Primary, then the members that have failed. One that an operator has stopped has nothing to report."""
    members = sorted(snapshot.replica_set.members, key=lambda member: (not member.writable, member.up))
    important = (member.name for member in members if with_secondaries or member.writable or not member.up)
    return [name for name in important if not snapshot.find_planned_stop(name)]


def _choose_peers(names: Iterable[str], snapshot: Snapshot) -> tuple[str, ...]:
    faulty = {f.subject.partition("/")[0] for f in snapshot.findings if get_layer(f) not in (None, Layer.POOL)}
    return tuple(islice((name for name in names if name not in faulty), MAX_PEERS))


def _take_sample(names: Sequence[str]) -> tuple[str, ...]:
    return tuple(names[:MAX_NODES_PER_TIER])
