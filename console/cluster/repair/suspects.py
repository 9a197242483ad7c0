"""The nodes on which a fault has to be repaired. They follow from the subject of its finding:

1. A node is its own suspect.
2. For the database, they are the members that are lost or behind.
3. For a backend, they are its servers, unless the fault is that of its load balancer.
4. For a probe or the whole site, they are the load balancers if requests end there, and otherwise the servers.
"""

from collections.abc import Sequence

from console.cluster.findings.finding import DATABASE_LAYERS, Layer, get_layer
from console.cluster.findings.machines import SILENT_MACHINE_CODE
from console.cluster.findings.slow_requests import SLOWDOWN_CODE
from console.cluster.findings.steps import find_working_balancer
from console.cluster.routing.balancer_clients import is_standby
from console.cluster.routing.serving import group_by_backend, is_reached_by_peer
from console.cluster.site_model.readings import read_node
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Finding,
    Health,
    Member,
    PoolMember,
    Probe,
    ProbeFailure,
    ReplicaSet,
    Snapshot,
)
from console.cluster.snapshot.machines import find_shared_machine
from console.cluster.snapshot.outcomes import add_up

type Pool = Sequence[tuple[AppServer, PoolMember]]


def list_suspects(finding: Finding, snapshot: Snapshot) -> tuple[str, ...]:
    """Return the node of a finding, or else all nodes that share the fault."""
    name = finding.subject
    if snapshot.find_node(name) or snapshot.find_app_server(name) or snapshot.find_balancer(name):
        return (name,)
    if get_layer(finding) in DATABASE_LAYERS or finding.code == "two-primaries":
        return _list_for_database(snapshot.replica_set)
    for probe in snapshot.probes:
        if probe.name == name:
            return _list_for_probe(finding, probe, snapshot)
    if "/" in name:
        return _list_for_backend(finding, snapshot)
    if get_layer(finding) is Layer.BALANCER:
        return _list_active_balancers(snapshot)
    return _list_servers_in_backends(snapshot)


def _list_for_database(replica_set: ReplicaSet) -> tuple[str, ...]:
    """Return the lost voters if the majority is down; otherwise the members that are behind, or else all."""
    members = [member for member in replica_set.members if member.configured]
    if replica_set.is_majority_down:
        return tuple(member.name for member in members if not member.may_vote)
    behind = [member for member in members if _is_down_or_behind(member)]
    return tuple(member.name for member in behind or members)


def _is_down_or_behind(member: Member) -> bool:
    if not member.up:
        return True
    return (member.lag_s or 0.0) > member.delay_s


def _list_for_probe(finding: Finding, probe: Probe, snapshot: Snapshot) -> tuple[str, ...]:
    """Return the load balancers of a probe if they refuse it or give no answer, and otherwise the servers."""
    balancers = (probe.balancer,) if probe.balancer else _list_active_balancers(snapshot)
    refusing = tuple(name for name in balancers if _refuses_by_itself(name, snapshot))
    if refusing:
        return refusing
    if get_layer(finding) is Layer.BALANCER:
        return balancers
    is_unanswered = probe.failure not in (None, ProbeFailure.ERROR)
    do_servers_hang = snapshot.availability.requests.is_waiting
    if is_unanswered and not do_servers_hang:
        return balancers
    return _list_servers_in_backends(snapshot)


def _refuses_by_itself(name: str, snapshot: Snapshot) -> bool:
    """Whether most answers of this load balancer are refusals that no server has sent, as with a rate limit."""
    balancer = snapshot.find_balancer(name)
    frontends = balancer.facts.frontends if balancer else ()
    sent = add_up([route.traffic for route in frontends if route.traffic])
    entries = (entry for server in snapshot.app_servers for entry in server.entries if entry.balancer == name)
    of_servers = add_up([entry.traffic for entry in entries if entry.traffic])
    own_refusals = sent.refused - of_servers.refused
    return 2 * own_refusals > sent.answered and not of_servers.failed


def _list_for_backend(finding: Finding, snapshot: Snapshot) -> tuple[str, ...]:
    """Return the suspects of a finding on a backend: its load balancer, or its servers."""
    balancer, _, backend = finding.subject.partition("/")
    pool = group_by_backend(snapshot).get((balancer, backend), ())
    if _is_fault_of_balancer(finding, pool, snapshot):
        return (balancer,)
    ready = [server.name for server, entry in pool if entry.admin is Admin.READY and not entry.backup]
    if not ready:
        return tuple(dict.fromkeys(server.name for server, _ in pool))
    on_silent_machines = _list_subjects_on_silent_machines(snapshot)  # these have a step of their own
    others = [name for name in ready if name not in on_silent_machines]
    return tuple(dict.fromkeys(others or ready))


def _is_fault_of_balancer(finding: Finding, pool: Pool, snapshot: Snapshot) -> bool:
    """Whether the servers of the backend work through another load balancer, or the errors are not theirs."""
    balancer, _, backend = finding.subject.partition("/")
    if not pool or list_unreached_servers(snapshot, balancer):
        return True
    if finding.code == "pool-saturated":  # a full queue gives errors of the load balancer, because the servers are slow
        return False
    if not finding.nodes and find_working_balancer(finding.subject, snapshot):
        return True
    if finding.code == SLOWDOWN_CODE:  # its errors may be left from the seconds in which it had no server
        return False
    return _has_own_errors(balancer, backend, pool, snapshot)


def _has_own_errors(balancer_name: str, backend: str, pool: Pool, snapshot: Snapshot) -> bool:
    """Whether all servers of a backend serve, and most of its errors come from the load balancer itself."""
    balancer = snapshot.find_balancer(balancer_name)
    if balancer is None or not all(server.is_serving for server, _ in pool):
        return False
    route = balancer.facts.find_backend(backend)
    if route is None or not route.traffic:
        return False
    of_servers = add_up([entry.traffic for _, entry in pool if entry.traffic])
    return route.traffic.failed > 2 * of_servers.failed


def _list_subjects_on_silent_machines(snapshot: Snapshot) -> set[str]:
    return {other.subject for other in snapshot.findings if other.cause and other.cause[0] == SILENT_MACHINE_CODE}


def _list_active_balancers(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the load balancers that are no standby, or else all."""
    active = [balancer for balancer in snapshot.balancers if not is_standby(snapshot, balancer)]
    return tuple(balancer.name for balancer in active or snapshot.balancers)


def _list_servers_in_backends(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the servers of the load balancers that have clients. The repair of any other would not reach clients."""
    active = _list_active_balancers(snapshot)
    used = [server for server in snapshot.app_servers if any(entry.balancer in active for entry in server.entries)]
    return tuple(server.name for server in used or snapshot.app_servers)


def list_silent_roles(name: str, snapshot: Snapshot) -> tuple[str, ...]:
    """Return this node and the others of its machine that give no answer; none unless there are several.

    If no server works, as while they all wait for a member, the one on this machine shows nothing about it.
    """
    machine = find_shared_machine(snapshot.nodes, name)
    if machine is None or not any(server.health is Health.UP for server in snapshot.app_servers):
        return ()
    parts: list[AppServer | Member] = [*snapshot.app_servers, *snapshot.replica_set.members]
    roles = (part for part in parts if part.name in machine.node_names)
    silent = tuple(role.name for role in roles if read_node(snapshot, role).is_silent)
    if name not in silent or len(silent) < 2:
        return ()
    return silent


def list_unreached_servers(snapshot: Snapshot, balancer: str) -> tuple[str, ...]:
    """Return the servers of a backend in which all fail the check of this load balancer, and pass that of another."""
    for (name, backend), pool in group_by_backend(snapshot).items():
        if name != balancer:
            continue
        ready = [(server, entry) for server, entry in pool if entry.admin is Admin.READY]
        do_all_fail = {entry.check for _, entry in ready} == {Health.DOWN}
        if do_all_fail and find_working_balancer(f"{name}/{backend}", snapshot):
            return tuple(dict.fromkeys(server.name for server, entry in ready if is_reached_by_peer(server, entry)))
    return ()
