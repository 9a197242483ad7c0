"""The nodes of a snapshot, grouped by the machine on which they run."""

from collections.abc import Iterable, Mapping, Sequence

from console.base.values.identity_cache import cache_by_identity
from console.base.values.immutable import Immutable
from console.cluster.snapshot.node import Node

NOUN_BY_ROLE = {"balancer": "load balancer", "app": "server", "member": "member"}
"""The noun for each role, in the order in which a request passes the tiers."""


class MachineNodes(Immutable):
    """One machine, and its nodes in the order of the cluster file."""

    name: str
    nodes: tuple[Node, ...]

    @property
    def is_shared(self) -> bool:
        """Whether the machine has several roles, or one role several times."""
        return bool(self.nodes[0].machine)

    @property
    def is_spare(self) -> bool:
        return all(node.is_spare for node in self.nodes)

    @property
    def node_names(self) -> set[str]:
        return {node.name for node in self.nodes}

    @property
    def main_node(self) -> Node:
        """The node that stands for it in rows and findings: the one with its name, or else the first."""
        return next((node for node in self.nodes if node.name == self.name), self.nodes[0])

    @property
    def latest_read_node(self) -> Node:
        """The node with the newest reading of the host.

        Each node reads it for itself, so the readings differ in age.
        """
        read = (node for node in self.nodes if node.age_s is not None)
        return min(read, key=lambda node: node.age_s or 0.0, default=self.main_node)

    @property
    def roles(self) -> tuple[str, ...]:
        return tuple(role for role in NOUN_BY_ROLE if any(role in node.roles for node in self.nodes))


@cache_by_identity
def list_machines(nodes: tuple[Node, ...]) -> Sequence[MachineNodes]:
    """Every machine; one with a single role has the name of its node."""
    groups: dict[str, list[Node]] = {}
    for node in nodes:
        groups.setdefault(node.machine or node.name, []).append(node)
    return [MachineNodes(name, tuple(group)) for name, group in groups.items()]


@cache_by_identity
def list_shared_machines(nodes: tuple[Node, ...]) -> Sequence[MachineNodes]:
    if not any(node.machine for node in nodes):
        return ()
    return [machine for machine in list_machines(nodes) if machine.is_shared]


def find_shared_machine(nodes: tuple[Node, ...], node_name: str) -> MachineNodes | None:
    """The machine of this node; None if that has no other role."""
    return _index_shared_machines(nodes).get(node_name)


def list_neighbours(nodes: tuple[Node, ...], node_name: str) -> frozenset[str]:
    """The names of the other nodes on its machine."""
    machine = find_shared_machine(nodes, node_name)
    return frozenset(machine.node_names - {node_name} if machine else ())


def find_machine(nodes: tuple[Node, ...], name: str) -> MachineNodes | None:
    """The machine with this name, or with a node of this name."""
    return _index_machines(nodes).get(name)


def is_same_machine(node: Node, other: Node) -> bool | None:
    """Whether two nodes run on one machine; None if that is unknown.

    Only the hosts can show that they are two, because one machine may have several addresses.
    """
    if node.machine_name == other.machine_name:
        return True
    has_other_kernel = node.boot_id and other.boot_id and node.boot_id != other.boot_id
    return False if (node.system_id and other.system_id) or has_other_kernel else None


def keep_one_per_machine(nodes: Iterable[Node]) -> Iterable[Node]:
    """Return one node of each machine, so that a fact about a host is reported once.

    It is the node with the name of the machine, or else the first.
    """
    by_machine: dict[str, Node] = {}
    for node in nodes:
        if node.name == node.machine or node.machine not in by_machine:
            by_machine[node.machine_name] = node
    return by_machine.values()


def describe_node(node: Node) -> str:
    """Return the name of a node with its roles, such as `pw2-db (member)`."""
    nouns = [noun for role, noun in NOUN_BY_ROLE.items() if role in node.roles]
    return f"{node.name} ({', '.join(nouns)})" if nouns else node.name


def get_machine_name(nodes: tuple[Node, ...], node_name: str) -> str:
    """Return the name of the machine on which a node runs. A name that is no node counts as a machine of its own."""
    machine = find_shared_machine(nodes, node_name)
    return machine.name if machine else node_name


@cache_by_identity
def _index_shared_machines(nodes: tuple[Node, ...]) -> Mapping[str, MachineNodes]:
    return {node.name: machine for machine in list_shared_machines(nodes) for node in machine.nodes}


@cache_by_identity
def _index_machines(nodes: tuple[Node, ...]) -> Mapping[str, MachineNodes]:
    return {name: machine for machine in list_machines(nodes) for name in (machine.name, *machine.node_names)}
