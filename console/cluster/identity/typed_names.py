"""Which nodes a person may mean by a name: `db1` stands for db1.example.com."""

from console.base.values.address import is_ip, normalize_host
from console.cluster.layout import Layout


def list_named_nodes(layout: Layout, typed: str, *, new_role: str = "", role: str = "") -> list[str]:
    """Return the nodes that a typed name can mean. Several mean that it is ambiguous.

    `role` is the role of the existing node that the caller expects. The name or address of a machine then means its
    nodes with that role: for `app`, the machine host1 means the application server on it, and not its member.

    `new_role` is the role for which the caller adds a host. The name may then be that of a new host, so it is not taken
    for an address, or for the short name of a node with another role.
    """
    names = _list_by_name(layout, typed, new_role)
    machines_by_expected_node = {node.name: node.machine for node in layout.role(role)}
    is_one_expected_node = len(names) == 1 and names[0] in machines_by_expected_node
    if is_one_expected_node:
        return names
    machine = _find_machine(layout, typed, names)
    if not machine:
        return names
    expected_on_machine = [name for name, its_machine in machines_by_expected_node.items() if its_machine == machine]
    return expected_on_machine or names


def can_take_role(layout: Layout, machine: str, role: str) -> bool:
    """Whether this names a machine without that role. Where no machine has several roles, it is a typing error."""
    roles = {own for node in layout.nodes if node.machine_name == machine for own in node.roles}
    return layout.has_shared_machines and bool(roles) and role not in roles


def _find_machine(layout: Layout, typed: str, names: list[str]) -> str | None:
    """The machine with this name, or with all of several nodes that have this address; None if there is none."""
    machines = {node.name: node.machine for node in layout.nodes if node.machine}
    if len(names) > 1:
        of_names = {machines.get(name) or None for name in names}
        return of_names.pop() if len(of_names) == 1 else None
    host = normalize_host(names[0] if names else typed)
    return next((machine for machine in machines.values() if normalize_host(machine) == host), None)


def _list_by_name(layout: Layout, typed: str, new_role: str) -> list[str]:
    """Return the node or load balancer with exactly this name, or else all that have it as short name or address.

    With `new_role`, it may be a new host for that role: only the names of the nodes of that role count.
    """
    if typed in layout.names:
        return [typed]
    host = normalize_host(typed)
    names = [node.name for node in layout.role(new_role)] if new_role else layout.names
    by_short_name = [name for name in names if _is_short_name(host, normalize_host(name))]
    by_address = [node.name for node in layout.nodes if normalize_host(node.address) == host]
    may_mean_address = not new_role and not is_ip(host)
    matches = by_short_name + by_address if may_mean_address else by_short_name
    return list(dict.fromkeys(matches))


def _is_short_name(short: str, name: str) -> bool:
    return name.startswith(f"{short}.") and not is_ip(name)
