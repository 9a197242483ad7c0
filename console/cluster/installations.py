"""Compares the installations of the application servers."""

from collections import defaultdict

from console.base.values.immutable import Immutable
from console.base.values.text import join_names, pluralize
from console.cluster.site_model.failed_nodes import is_server_useless
from console.cluster.snapshot import Admin, Snapshot
from console.cluster.snapshot.installation import ComparedItem, ComparedItemKind

MAX_LISTED_SERVERS = 3


class InstallationDifference(Immutable, kw_only=True):
    """An item of one server that differs from that of the servers in service."""

    node: str
    item: ComparedItem
    description: str
    """The difference in words, such as `differs from that of app1 and app2`."""
    is_expected_value_unknown: bool
    """Whether any of the values may be the right one, because no server is in service and none is the most frequent."""


def list_differences(snapshot: Snapshot) -> list[InstallationDifference]:
    """Return the items in which a server differs from the others.

    The right value is that of most servers in service, and then that of most servers in a backend. In a tie, all sides
    differ.
    """
    variants: defaultdict[str, dict[str, tuple[ComparedItem, list[str]]]] = defaultdict(dict)
    for installation in snapshot.installations:
        for item in installation.items:
            if item.value:
                variants[item.title].setdefault(item.value, (item, []))[1].append(installation.node)
    unequal = [list(groups.values()) for groups in variants.values() if len(groups) > 1]
    if not unequal:
        return []
    pooled = {server.name for server in snapshot.app_servers if server.entries}
    ready = {server.name for server in snapshot.app_servers if Admin.READY in server.admin_states}

    def rank(names: list[str]) -> tuple[int, int]:
        return len(ready.intersection(names)), len(pooled.intersection(names))

    differences = []
    for groups in unequal:
        groups.sort(key=lambda group: rank(group[1]), reverse=True)
        for index, (item, names) in enumerate(groups):
            reference, others = groups[0 if index else 1]
            if rank(names) <= rank(others):
                text = _describe_difference(item, reference, others)
                undecided = rank(names) == rank(others) and ready.isdisjoint(others)
                differences += [
                    InstallationDifference(node=n, item=item, description=text, is_expected_value_unknown=undecided)
                    for n in names
                ]
    return differences


def list_servers_reporting_item(snapshot: Snapshot, item: ComparedItem) -> list[str]:
    """The servers on which this item was read."""
    return [i.node for i in snapshot.installations if any(o.value and o.title == item.title for o in i.items)]


def has_own_key_in_outage(snapshot: Snapshot, name: str) -> bool:
    """Whether no other server answers clients, and this one still has the keys with which it was in service.

    Beside a working peer, that proves too little: the peer may have got a new key since.
    """
    hold = snapshot.find_hold(name)
    own = snapshot.find_installation(name)
    if hold is None or own is None or not own.key_marks or own.key_marks != hold.key_marks:
        return False
    return all(is_server_useless(snapshot, other) for other in snapshot.app_servers if other.name != name)


def join_server_names(names: list[str]) -> str:
    return join_names(names) if len(names) <= MAX_LISTED_SERVERS else pluralize(len(names), "server")


def _describe_difference(item: ComparedItem, reference: ComparedItem, others: list[str]) -> str:
    if item.kind is ComparedItemKind.VERSION:
        return f"is {item.value}, but {reference.value} on {join_server_names(others)}"
    return f"differs from that of {join_server_names(others)}"
