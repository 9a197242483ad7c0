"""The nodes on which a fault has to be repaired."""

from console.cluster.findings.finding import DATABASE_LAYERS, Layer, get_layer
from console.cluster.findings.machines import SILENT_MACHINE_CODE
from console.cluster.findings.slow_requests import SLOWDOWN_CODE
from console.cluster.findings.steps import find_working_balancer
from console.cluster.routing.balancer_clients import is_standby
from console.cluster.routing.serving import group_by_backend, is_reached_by_peer
from console.cluster.site_model.readings import read_node
from console.cluster.snapshot import Admin, AppServer, Finding, Health, Member, ProbeFailure, Snapshot
from console.cluster.snapshot.machines import find_shared_machine
from console.cluster.snapshot.outcomes import add_up


def list_suspects(finding: Finding, snapshot: Snapshot) -> tuple[str, ...]:
    """The node of the finding, or else all nodes that share the fault."""
    layer = get_layer(finding)
    name = finding.subject
    if snapshot.find_node(name) or snapshot.find_app_server(name) or snapshot.find_balancer(name):
        return (name,)
    if layer in DATABASE_LAYERS or finding.code == "two-primaries":
        members = [member for member in snapshot.replica_set.members if member.configured]
        if snapshot.replica_set.is_majority_down:
            return tuple(member.name for member in members if not member.may_vote)
        behind = [member for member in members if not member.up or (member.lag_s or 0.0) > member.delay_s]
        return tuple(member.name for member in behind or members)
    probe = next((probe for probe in snapshot.probes if probe.name == name), None)
    if probe is None and "/" in name:
        return _list_for_backend(finding, snapshot)
    is_unanswered = probe and probe.failure not in (None, ProbeFailure.ERROR)
    balancers = (probe.balancer,) if probe and probe.balancer else _list_active_balancers(snapshot)
    if probe and (refusing := tuple(name for name in balancers if _refuses_by_itself(name, snapshot))):
        return refusing
    if layer is Layer.BALANCER or (is_unanswered and not snapshot.availability.requests.is_waiting):
        return balancers
    return _list_servers_in_backends(snapshot)


def _list_servers_in_backends(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the servers of the load balancers that have clients. The repair of any other would not reach clients."""
    active = _list_active_balancers(snapshot)
    used = [server for server in snapshot.app_servers if any(entry.balancer in active for entry in server.entries)]
    return tuple(server.name for server in used or snapshot.app_servers)


def _refuses_by_itself(name: str, snapshot: Snapshot) -> bool:
    """Whether most answers of this load balancer are refusals that no server has sent, as with a rate limit."""
    balancer = snapshot.find_balancer(name)
    sent = add_up([route.traffic for route in balancer.facts.frontends if route.traffic] if balancer else [])
    entries = (entry for server in snapshot.app_servers for entry in server.entries if entry.balancer == name)
    of_servers = add_up([entry.traffic for entry in entries if entry.traffic])
    return 2 * (sent.refused - of_servers.refused) > sent.answered and not of_servers.failed


def list_silent_roles(name: str, snapshot: Snapshot) -> tuple[str, ...]:
    """Return this node and the others of its machine that give no answer; none unless there are several.

    If no server works, as while they all wait for a member, the one on this machine shows nothing about it.
    """
    machine = find_shared_machine(snapshot.nodes, name)
    if machine is None or not any(server.health is Health.UP for server in snapshot.app_servers):
        return ()
    parts: list[AppServer | Member] = [*snapshot.app_servers, *snapshot.replica_set.members]
    silent = tuple(p.name for p in parts if p.name in machine.node_names and read_node(snapshot, p).is_silent)
    return silent if name in silent and len(silent) > 1 else ()


def _list_for_backend(finding: Finding, snapshot: Snapshot) -> tuple[str, ...]:
    """Return the suspects of a finding on a backend: its servers, or its load balancer.

    It is the load balancer if its servers work through another one, or if the errors are not theirs.

    A full queue gives errors of the load balancer too, but its cause is that the servers are slow. Nor do its
    errors explain slow answers: they may be left from the seconds in which it had no server.
    """
    name, _, backend = finding.subject.partition("/")
    pool = group_by_backend(snapshot).get((name, backend), ())
    if not pool or list_unreached_servers(snapshot, name):
        return (name,)
    ready = [server.name for server, entry in pool if entry.admin is Admin.READY and not entry.backup]
    with_own_step = {f.subject for f in snapshot.findings if f.cause and f.cause[0] == SILENT_MACHINE_CODE}
    ready = [name for name in ready if name not in with_own_step] or ready
    servers = tuple(dict.fromkeys(ready or (server.name for server, _ in pool)))
    if finding.code == "pool-saturated":
        return servers
    if not finding.nodes and find_working_balancer(finding.subject, snapshot):
        return (name,)
    if finding.code == SLOWDOWN_CODE:
        return servers
    balancer = snapshot.find_balancer(name)
    route = balancer.facts.find_backend(backend) if balancer else None
    of_servers = add_up([entry.traffic for _, entry in pool if entry.traffic])
    are_servers_fine = all(server.is_serving for server, _ in pool)
    if are_servers_fine and route and route.traffic and route.traffic.failed > 2 * of_servers.failed:
        return (name,)
    return servers


def list_unreached_servers(snapshot: Snapshot, balancer: str) -> tuple[str, ...]:
    """The servers of a backend in which all fail the check of this load balancer, and pass that of another one."""
    for (name, backend), pool in group_by_backend(snapshot).items():
        ready = [(server, entry) for server, entry in pool if entry.admin is Admin.READY]
        do_all_fail = name == balancer and {entry.check for _, entry in ready} == {Health.DOWN}
        if do_all_fail and find_working_balancer(f"{name}/{backend}", snapshot):
            return tuple(dict.fromkeys(server.name for server, entry in ready if is_reached_by_peer(server, entry)))
    return ()


def _list_active_balancers(snapshot: Snapshot) -> tuple[str, ...]:
    active = [balancer for balancer in snapshot.balancers if not is_standby(snapshot, balancer)]
    return tuple(balancer.name for balancer in active or snapshot.balancers)
