"""The machines of an `each machine`, and the nodes that its stages take out of service and put back.

1. A machine is chosen as a whole, by its own name or by that of any of its nodes, because a reboot stops all of them.
2. Its nodes are stored with that choice, so a run that is resumed while the machine is off returns the same ones.
3. Whether it may be rebooted is read from the cluster, not from the completed stages: one may have been skipped.

Example: `only=pw1-db` chooses pw1. `its app servers` is then pw1-app, although the operator has not named it.
"""

from collections.abc import Iterable

from console.base.values.text import join_names
from console.change.actions.nodes import service
from console.change.operations.nodes.machine_use import list_nodes_in_service
from console.change.runbook.own_machine import find_own_machine
from console.change.values.plan import Check
from console.cluster.replication.successors import find_preferred_member
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import find_machine, get_machine_name, list_machines
from console.cluster.snapshot.services import list_service_nodes, list_service_peers

MACHINE_SELECTOR = "each machine"
ROLE_BY_SELECTOR = {"its app servers": "app", "its balancers": "balancer", "its members": "member"}
"""The selectors for the nodes of the current machine."""


def list_machine_names(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the machines with a node in use, in the order with the fewest elections, and then moves of an address.

    The machine of this console is the last one in any case.
    """
    own_machine = find_own_machine(snapshot)
    primary = snapshot.replica_set.primary
    preferred = find_preferred_member(snapshot.replica_set)
    holders = {b.name for b in snapshot.balancers if b.failover and b.failover.held_addresses}

    def rank(machine: str) -> tuple[bool, ...]:
        nodes = list_used_nodes(snapshot, machine)
        has_primary = primary is not None and primary.name in nodes
        takes_over = preferred is not None and preferred.name in nodes
        return machine == own_machine, has_primary, not takes_over, not holders.isdisjoint(nodes)

    names = (machine.name for machine in list_machines(snapshot.nodes))
    return tuple(sorted((name for name in names if list_used_nodes(snapshot, name)), key=rank))


def list_used_nodes(snapshot: Snapshot, name: str) -> tuple[str, ...]:
    """The nodes of this machine, or of the machine of this node, without spares."""
    machine = find_machine(snapshot.nodes, name)
    return tuple(node.name for node in machine.nodes if find_main_role(snapshot, node.name)) if machine else ()


def find_main_role(snapshot: Snapshot, name: str) -> str | None:
    """Return the role whose stage stops this node; None for a spare.

    A node with several roles has one service, so only one stage may stop it.
    """
    member = snapshot.find_member(name)
    server = snapshot.find_app_server(name)
    if member and member.configured:
        return "member"
    if server and server.entries:
        return "app"
    return "balancer" if snapshot.find_balancer(name) else None


def list_nodes_with_role(snapshot: Snapshot, names: Iterable[str], role: str) -> list[str]:
    """Return the nodes that have this role, except a load balancer that the console cannot stop.

    The operator moves the clients of that one, and rule 3 reports it.
    """
    found = [name for name in names if _find_stage_role(snapshot, name) == role]
    return [name for name in found if role != "balancer" or name in service.list_targets(snapshot)]


def shares_service_with_member(snapshot: Snapshot, name: str) -> bool:
    """Whether its stop would stop a member, whose own stop covers it too."""
    members = (
        peer.name
        for peer in list_service_peers(snapshot.nodes, name)
        if find_main_role(snapshot, peer.name) == "member"
    )
    return any(name in list_service_nodes(snapshot.nodes, member) for member in members)


def _find_stage_role(snapshot: Snapshot, name: str) -> str:
    """Return the main role of a node, or else its first one in the cluster file.

    A node whose use cannot be read now is not left out: its plan says what is unknown.
    """
    node = snapshot.find_node(name)
    return find_main_role(snapshot, name) or (node.roles[0] if node and node.roles else "")


def check_out_of_service(snapshot: Snapshot, name: str) -> Check:
    """The check that every role of this machine, or of the machine of this node, is out of service (rule 3)."""
    problem = "" if find_machine(snapshot.nodes, name) else "unknown, it is not in the cluster file"
    failure = f"{name} is not in the cluster file" if problem else ""
    if serving := list_nodes_in_service(snapshot, name):
        problem = f"no, not {join_names(serving)}"
        failure = f"still in service: {join_names(serving)}"
    title = f"every role of {get_machine_name(snapshot.nodes, name)} is out of service"
    return Check(name=title, ok=not problem, actual=problem or "yes", expected="yes", failure=failure)


def check_no_takeover(snapshot: Snapshot, name: str) -> Check:
    """Check that there is a Primary, and that no member of the machine is about to replace it by its priority."""
    preferred = find_preferred_member(snapshot.replica_set)
    election = "" if snapshot.replica_set.primary else "there is no Primary"
    if preferred and preferred.name in list_used_nodes(snapshot, name):
        election = f"{preferred.name} has the highest priority, and will become Primary"
    return Check(name="pending election", ok=not election, actual=election or "none", expected="none")
