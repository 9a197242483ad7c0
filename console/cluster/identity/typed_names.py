"""Which nodes a person may mean by a name: `db1` stands for db1.example.com."""

from console.cluster.identity.address import is_ip, normalize_host
from console.cluster.layout import Layout


def list_named_nodes(layout: Layout, typed: str, *, new_role: str = "") -> list[str]:
    """The node or load balancer with exactly this name; otherwise all with this short name, or host name as address.

    With `new_role`, it may be a new host for that role: only the names of the nodes of that role count.
    """
    if typed in layout.names:
        return [typed]
    host = normalize_host(typed)
    names = [node.name for node in layout.role(new_role)] if new_role else layout.names
    by_short_name = [name for name in names if _is_short_name(host, normalize_host(name))]
    by_address = [node.name for node in layout.nodes if normalize_host(node.address) == host]
    return list(dict.fromkeys(by_short_name if new_role or is_ip(host) else by_short_name + by_address))


def _is_short_name(short: str, name: str) -> bool:
    return name.startswith(f"{short}.") and not is_ip(name)
