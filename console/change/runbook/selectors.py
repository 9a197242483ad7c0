"""Selectors for targets of stages, and node types of parameters; evaluated on the current snapshot."""

from collections.abc import Callable, Iterable, Mapping

from console.change.actions.nodes import service
from console.change.runbook import machines
from console.change.runbook.certificates import TLS_BALANCERS_SELECTOR, TLS_SERVERS_SELECTOR, get_tls_role
from console.cluster.replication.successors import find_preferred_member
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import MemberState, Snapshot
from console.cluster.snapshot.machines import get_machine_name

ALL_NODES_KEYWORD = "all"
NO_NODES_KEYWORD = "none"
"""Values of a parameter for several nodes."""
MOVABLE_KEYWORD = "auto"
"""The value for the load balancers whose clients can move to another one."""
NODE_LIST_KEYWORDS = (ALL_NODES_KEYWORD, NO_NODES_KEYWORD, MOVABLE_KEYWORD)


def _list_primary(snapshot: Snapshot) -> tuple[str, ...]:
    primary = snapshot.replica_set.primary
    return (primary.name,) if primary else ()


def _list_secondaries(snapshot: Snapshot) -> tuple[str, ...]:
    members = snapshot.replica_set.members
    return tuple(member.name for member in members if member.state is MemberState.SECONDARY)


def order_for_fewest_elections(snapshot: Snapshot, names: Iterable[str]) -> tuple[str, ...]:
    """Return the names with the Primary last, and a member that is about to take over first.

    No new Primary must then step down.
    """
    preferred = find_preferred_member(snapshot.replica_set)
    first = preferred.name if preferred else ""
    last = _list_primary(snapshot)
    return tuple(sorted(names, key=lambda name: (name in last, name != first)))


def _list_data_members(snapshot: Snapshot) -> tuple[str, ...]:
    return order_for_fewest_elections(snapshot, (*_list_secondaries(snapshot), *_list_primary(snapshot)))


def _list_members_and_arbiters(snapshot: Snapshot) -> tuple[str, ...]:
    arbiters = (member.name for member in snapshot.replica_set.members if member.state is MemberState.ARBITER)
    return *arbiters, *_list_data_members(snapshot)


def _list_servers(snapshot: Snapshot) -> tuple[str, ...]:
    return tuple(server.name for server in snapshot.app_servers if server.entries)


def _list_spare_servers(snapshot: Snapshot) -> tuple[str, ...]:
    return tuple(server.name for server in snapshot.spare_servers)


def _list_spare_members(snapshot: Snapshot) -> tuple[str, ...]:
    return tuple(member.name for member in snapshot.spare_members)


def _list_balancers(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the managed load balancers, with the holders of virtual addresses last, so that these move least often."""
    ordered = sorted(snapshot.managed_balancers, key=lambda b: bool(b.failover and b.failover.held_addresses))
    return tuple(balancer.name for balancer in ordered)


def list_movable_balancers(snapshot: Snapshot) -> tuple[str, ...]:
    """Return the load balancers that the console can stop, because they share a virtual address with another one."""
    names = [name for name in _list_balancers(snapshot) if find_failover_status(snapshot, name)]
    return tuple(name for name in names if name in service.list_targets(snapshot)) if len(names) > 1 else ()


Selector = Callable[[Snapshot], tuple[str, ...]]

SELECTORS: Mapping[str, Selector] = {
    "primary": _list_primary,
    "each secondary": _list_secondaries,
    "each member": _list_data_members,
    "each member or arbiter": _list_members_and_arbiters,
    "each app server": lambda snapshot: order_for_fewest_elections(snapshot, _list_servers(snapshot)),
    "each spare app server": _list_spare_servers,
    "each spare member": _list_spare_members,
    "each balancer": _list_balancers,
    TLS_BALANCERS_SELECTOR: lambda snapshot: _list_balancers(snapshot) if get_tls_role(snapshot) == "balancer" else (),
    TLS_SERVERS_SELECTOR: lambda snapshot: _list_servers(snapshot) if get_tls_role(snapshot) == "app" else (),
}
"""The selectors by name. They return arbiters and secondaries first, and the Primary last."""
LOOP_SELECTORS = (*SELECTORS, machines.MACHINE_SELECTOR)
"""The values of `each`; a machine cannot be the target of an action."""

SELECTOR_BY_PARAMETER_TYPE: Mapping[str, Selector] = {
    "app server": _list_servers,
    "spare app server": _list_spare_servers,
    "member": lambda snapshot: tuple(m.name for m in snapshot.replica_set.members if m.configured),
    "secondary": _list_secondaries,
    "spare member": _list_spare_members,
    "balancer": lambda snapshot: tuple(balancer.name for balancer in snapshot.managed_balancers),
}
"""Possible nodes by type of parameter."""

SELECTOR_BY_NODE_LIST_TYPE: Mapping[str, Selector] = {
    "app servers": _list_servers,
    "members": _list_data_members,
    "balancers": SELECTOR_BY_PARAMETER_TYPE["balancer"],
    "machines": lambda snapshot: tuple(sorted(machines.list_machine_names(snapshot))),
    "nodes": lambda snapshot: (*_list_servers(snapshot), *_list_members_and_arbiters(snapshot)),
}
"""Possible nodes by type of parameter, for several names separated by commas."""


def split_names(text: str) -> tuple[str, ...]:
    """Split at commas, and remove spaces and duplicates."""
    return tuple(dict.fromkeys(name.strip() for name in text.split(",") if name.strip()))


def select_nodes(snapshot: Snapshot, selector: str, only: str, also: str = "") -> tuple[str, ...]:
    """The targets of a selector, limited to the names in `only` if it has any."""
    if selector == "each balancer" and only == MOVABLE_KEYWORD and not snapshot.find_node(only):
        return list_movable_balancers(snapshot)
    named = () if only == ALL_NODES_KEYWORD and not snapshot.find_node(only) else split_names(only)
    if selector == machines.MACHINE_SELECTOR:
        balancers = select_nodes(snapshot, "each balancer", also) if also else ()
        return _select_machines(snapshot, (*(named or _list_servers_and_members(snapshot)), *balancers))
    return tuple(name for name in SELECTORS[selector](snapshot) if not named or name in named)


def _list_servers_and_members(snapshot: Snapshot) -> tuple[str, ...]:
    return *_list_servers(snapshot), *SELECTOR_BY_PARAMETER_TYPE["member"](snapshot)


def _select_machines(snapshot: Snapshot, names: Iterable[str]) -> tuple[str, ...]:
    """Return the machines of these nodes, in the order in which a run visits them.

    A server or member that the cluster file lacks comes first, so that its refusal precedes all changes.
    """
    chosen = {get_machine_name(snapshot.nodes, name) for name in names}
    unlisted = (name for name in _list_servers_and_members(snapshot) if not snapshot.find_node(name))
    return tuple(name for name in (*unlisted, *machines.list_machine_names(snapshot)) if name in chosen)


def list_nodes_by_machine(snapshot: Snapshot, selector: str, targets: Iterable[str]) -> dict[str, tuple[str, ...]]:
    """Return the nodes of each target; empty unless the targets of this selector are machines."""
    if selector != machines.MACHINE_SELECTOR:
        return {}
    return {name: machines.list_used_nodes(snapshot, name) or (name,) for name in targets}


def list_unavailable_nodes(snapshot: Snapshot, only: str) -> tuple[str, ...]:
    """The names in `only` that no selector finds now, for example of a member that is down."""
    available = (*SELECTOR_BY_NODE_LIST_TYPE["nodes"](snapshot), *_list_balancers(snapshot))
    machine_names = (name for name in machines.list_machine_names(snapshot) if not snapshot.find_node(name))
    valid = {*available, *machine_names, *NODE_LIST_KEYWORDS}
    return tuple(name for name in split_names(only) if name not in valid)
