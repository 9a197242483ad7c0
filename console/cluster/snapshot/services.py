"""Decides which nodes share a service. Nothing else may decide that.

The stop of a node also stops another node of its machine if

1. their services have a unit, a container or a stop command in common, unless SSH has reached two systems; or
2. its service is the virtual machine, unless the other node names another one.

If it is unknown whether they share the machine, so is the answer.

Example: app1 has the units php-fpm and nginx, and lb1 on its machine has nginx. The stop of each stops the other.
"""

from console.cluster.snapshot.machines import find_shared_machine, is_same_machine
from console.cluster.snapshot.node import Node
from console.cluster.snapshot.states import ServiceState


def is_stopped_with(node: Node, other: Node) -> bool | None:
    """Whether the stop of `node` also stops `other`; None if that is unknown."""
    own = node.service_identity
    theirs = other.service_identity
    if own.virtual_machine:
        is_covered = own.overlaps(theirs) or not theirs.virtual_machine
    else:
        are_two_systems = node.system_id and other.system_id and node.system_id != other.system_id
        is_covered = own.overlaps(theirs) and not are_two_systems
    return is_same_machine(node, other) if is_covered else False


def list_service_peers(nodes: tuple[Node, ...], name: str) -> list[Node]:
    """The other nodes that are known to stop with this one."""
    return [other for node, other in _list_pairs(nodes, name) if is_stopped_with(node, other)]


def list_service_nodes(nodes: tuple[Node, ...], name: str) -> list[str]:
    """Return this name, and the names of the nodes that stop with it."""
    return [name, *(peer.name for peer in list_service_peers(nodes, name))]


def list_stopped_providers(nodes: tuple[Node, ...], name: str) -> list[Node]:
    """The other nodes whose service is stopped, and keeps this one from running."""
    providers = (other for node, other in _list_pairs(nodes, name) if is_stopped_with(other, node))
    return [other for other in providers if other.service_state is ServiceState.STOPPED]


def is_shut_down(nodes: tuple[Node, ...], node: Node) -> bool:
    """Whether a hypervisor reports that the machine of this node is off."""
    providers = (node, *list_stopped_providers(nodes, node.name))
    return any(n.service_identity.virtual_machine and n.service_state is ServiceState.STOPPED for n in providers)


def is_service_stopped(nodes: tuple[Node, ...], node: Node) -> bool:
    """Whether the service of a node is stopped, or cannot be read because its virtual machine is off."""
    return node.service_state is ServiceState.STOPPED or is_shut_down(nodes, node)


def _list_pairs(nodes: tuple[Node, ...], name: str) -> list[tuple[Node, Node]]:
    """Return the pairs of this node with each other node of its machine."""
    machine = find_shared_machine(nodes, name)
    hosted = machine.nodes if machine else ()
    return [(node, other) for node in hosted if node.name == name for other in hosted if other is not node]
