"""Which nodes of a machine are in service, so that a reboot or a command there could harm clients."""

from msgspec.structs import replace

from console.cluster.findings.replica_set import find_peers_that_reach_member
from console.cluster.remaining_traffic import is_out_of_service
from console.cluster.routing.balancer_clients import has_clients, may_get_clients
from console.cluster.snapshot import Admin, AppServer, Health, Node, ServiceState, Snapshot
from console.cluster.snapshot.machines import find_machine, is_same_machine, list_machines


def list_nodes_in_service(snapshot: Snapshot, name: str) -> list[str]:
    """The nodes of its machine on which clients or the replica set may rely; unknown counts as in service."""
    machine = find_machine(snapshot.nodes, name)
    return [node.name for node in machine.nodes if _is_in_service(snapshot, node)] if machine else []


def list_possible_nodes_in_service(snapshot: Snapshot, name: str) -> list[str]:
    """The nodes in service of which it is unknown whether they are on this machine."""
    machine = find_machine(snapshot.nodes, name)
    if machine is None:
        return []
    unlisted = (balancer.name for balancer in snapshot.managed_balancers if not snapshot.find_node(balancer.name))
    names = [balancer for balancer in unlisted if may_get_clients(snapshot, balancer)]
    for other in list_machines(snapshot.nodes):
        if all(is_same_machine(own, node) is None for own in machine.nodes for node in other.nodes):
            names += [node.name for node in other.nodes if _is_in_service(snapshot, node)]
    return names


def _is_in_service(snapshot: Snapshot, node: Node) -> bool:
    server = snapshot.find_app_server(node.name)
    if server and _can_clients_reach(snapshot, server, is_stopped=node.service_state is ServiceState.STOPPED):
        return True
    member = snapshot.find_member(node.name)
    if member and node.service_state is not ServiceState.STOPPED and find_peers_that_reach_member(snapshot, member):
        return True  # its port may be closed only for this console
    if member and member.configured and member.health is not Health.DOWN:
        return member.health is Health.UP or node.service_state is not ServiceState.STOPPED
    return may_get_clients(snapshot, node.name)


def _can_clients_reach(snapshot: Snapshot, server: AppServer, *, is_stopped: bool) -> bool:
    """Whether it has clients or can get some: new ones, sticky ones, or those of a rule that ignores its state."""
    if is_stopped and server.is_always_ready:
        return False
    entries = tuple(entry for entry in server.entries if may_get_clients(snapshot, entry.balancer))
    if any(entry.admin is Admin.READY or (entry.admin is Admin.DRAIN and entry.sessions != 0) for entry in entries):
        return True
    if is_stopped:
        return False
    is_unknown = not snapshot.balancers or any(
        balancer.health is not Health.UP and has_clients(snapshot, balancer) is not False
        for balancer in snapshot.managed_balancers
    )
    return is_unknown or not is_out_of_service(replace(server, entries=entries))
