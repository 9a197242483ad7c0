"""The two machines of a replacement, and the reasons for which one cannot replace the other."""

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.base.values.address import normalize_host
from console.base.values.immutable import Immutable
from console.base.values.text import format_name_suggestion, join_names
from console.change.actions.members.member_settings import describe_special_settings, find_present_settings
from console.change.operations.nodes.machine_use import list_nodes_in_service, list_possible_nodes_in_service
from console.change.values.listing import format_limited_names
from console.cluster.identity.typed_names import list_named_nodes
from console.cluster.layout import Layout, NodeLine
from console.cluster.removed_nodes import is_in_use
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import NOUN_BY_ROLE, describe_node, find_machine
from console.watch.inspection.new_node import choose_machine_name, choose_node_name, parse_host


class NodePair(Immutable):
    """The nodes that have one role before and after the replacement."""

    old: str
    new: str


class Replacement(Immutable, kw_only=True):
    """The old and the new machine, with their nodes.

    The new nodes may not be in the cluster file yet, and the old ones no longer.
    """

    old_machine: str
    new_machine: str
    new_host: str
    """The new host, as the operator has typed it."""
    domain: str = ""
    old_nodes: tuple[str, ...]
    pair_by_role: Mapping[str, NodePair]

    @property
    def title(self) -> str:
        return f"Replace {self.old_machine} with {self.new_machine}"

    @property
    def new_nodes(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(pair.new for pair in self.pair_by_role.values()))


def define_replacement(layout: Layout, snapshot: Snapshot, old: str, new_host: str, domain: str = "") -> Replacement:
    """Return the replacement of `old` by `new_host`, with a pair of nodes for each role. Raises OperatorError."""
    old_nodes = require_machine(layout, snapshot, old)
    old_machine = old_nodes[0].machine_name
    listed = _list_nodes_of_new_host(_add_known_machines(layout, snapshot), new_host)
    if listed == old_nodes:
        raise OperatorError(
            f"{old_machine} cannot replace itself. If you have installed it again at the same address, restore its "
            "configuration and `start` its nodes; otherwise name another host"
        )
    new_machine = listed[0].machine_name if listed else choose_machine_name(new_host)
    taken = set(layout.names)
    pairs = {}
    for role in NOUN_BY_ROLE:
        if old_node := _find_only_node([node for node in old_nodes if not node.spare], role):
            new_node = _find_only_node(listed, role)
            _check_pair(snapshot, role, old_node, new_node)
            name = new_node.name if new_node else choose_node_name(new_machine, role, taken)
            pairs[role] = NodePair(old_node.name, name)
            taken.add(name)
    if not pairs:
        raise OperatorError(f"{old_machine} has no role to replace. Run `config update {old_machine}` instead")
    if len(pairs) > 1 and parse_host(new_host)[2]:
        raise OperatorError(f"{old_machine} has several roles: name the new host without a port")
    return Replacement(
        old_machine=old_machine,
        new_machine=new_machine,
        new_host=new_host,
        domain=domain,
        old_nodes=tuple(node.name for node in old_nodes),
        pair_by_role=pairs,
    )


def require_machine(layout: Layout, snapshot: Snapshot, typed: str) -> list[NodeLine]:
    """All nodes of the machine with this name, address or node. Raises OperatorError."""
    layout = _add_known_machines(layout, snapshot)
    if nodes := _list_machine_nodes(layout, [typed, *list_named_nodes(layout, typed)]):
        return nodes
    machines = list(dict.fromkeys(node.machine_name for node in layout.nodes))
    suggestion = format_name_suggestion(typed, machines)
    raise OperatorError(f"There is no machine '{typed}' in the cluster file; {suggestion}`status` lists all")


def require_all_roles(replacement: Replacement, snapshot: Snapshot) -> None:
    """Raise OperatorError if the hosts have since shown further nodes on the old machine."""
    for machine in filter(None, (find_machine(snapshot.nodes, name) for name in replacement.old_nodes)):
        if further := [describe_node(node) for node in machine.nodes if node.name not in replacement.old_nodes]:
            raise OperatorError(
                f"{replacement.old_machine} also runs {join_names(further)}. Start `replace` again, for all its roles."
            )


def list_switch_off_warnings(snapshot: Snapshot, leaving: Sequence[str]) -> Iterator[str]:
    """Yield warnings about other nodes that may have clients on the machine of the leaving ones.

    Any advice to switch that machine off must name them.
    """
    if others := [node for node in list_nodes_in_service(snapshot, leaving[0]) if node not in leaving]:
        yield f"That also stops {join_names(others)}, which may have clients."
    if possible := list_possible_nodes_in_service(snapshot, leaving[0]):
        yield f"SSH cannot tell whether it also runs {format_limited_names(possible)}: check that first."


def _add_known_machines(layout: Layout, snapshot: Snapshot) -> Layout:
    """Return the layout with the machines from the snapshot, which knows what SSH has found on one machine."""
    known = {node.name: node.machine for node in snapshot.nodes}
    nodes = (replace(node, machine=known.get(node.name) or node.machine) for node in layout.nodes)
    return replace(layout, nodes=tuple(nodes))


def _list_nodes_of_new_host(layout: Layout, text: str) -> list[NodeLine]:
    """Return the new host's nodes in the cluster file, which the operator or an earlier start has added."""
    name, host, port = parse_host(text)
    at_address = [
        node.name
        for node in layout.nodes
        if normalize_host(node.address) == normalize_host(host) and port in (None, node.port)
    ]
    nodes = _list_machine_nodes(layout, [choose_machine_name(text), *at_address])
    if nodes and name and not at_address:
        raise OperatorError(f"{name} is already in the cluster file, at {nodes[0].address}: give another name")
    return nodes


def _list_machine_nodes(layout: Layout, names: Sequence[str]) -> list[NodeLine]:
    machines = {node.machine_name for node in layout.nodes if node.name in names or node.machine_name in names}
    if len(machines) > 1:
        raise OperatorError(f"'{names[0]}' is ambiguous: type {join_names(machines, 'or')}")
    return [node for node in layout.nodes if node.machine_name in machines]


def _find_only_node(nodes: Sequence[NodeLine], role: str) -> NodeLine | None:
    found = [node for node in nodes if role in node.roles]
    if len(found) > 1:
        names = join_names(node.name for node in found)
        raise OperatorError(f"{names} have the same role on one machine. Add and remove such nodes one by one")
    return found[0] if found else None


def _check_pair(snapshot: Snapshot, role: str, old: NodeLine, new: NodeLine | None) -> None:
    """Raise OperatorError if the new node is no spare while the old one is in use, or cannot get its settings.

    A mistyped name must not make the cluster smaller, and a new member must not differ silently from the old.
    """
    if new and not new.spare and is_in_use(snapshot, old.name, role):
        raise OperatorError(
            f"{new.machine_name} already has a {NOUN_BY_ROLE[role]}: name a new machine. "
            f"If {new.name} was added in the place of {old.name}, take {old.name} out of the cluster first"
        )
    settings = find_present_settings(snapshot, old.name) if role == "member" else None
    if settings and (special := describe_special_settings(settings)):
        raise OperatorError(
            f"{old.name} is {special}, which its replacement cannot get. "
            f"For an ordinary member, run `remove-member {old.name}` and `add-secondary` first"
        )
