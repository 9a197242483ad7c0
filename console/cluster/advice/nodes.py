"""Advice on the size of single nodes: memory, cache, and the vendor's requirements."""

from collections.abc import Iterator

from console.cluster.advice.advice import WRITE_SCALING_NOTE, Advice, suggest_resize
from console.cluster.advice.headroom import MAX_CAPACITY_USAGE
from console.cluster.sizing import Sizing, format_gb, is_size_unknown, list_undersized_resources
from console.cluster.snapshot import Health, Snapshot

MAX_MEMORY_USAGE = 0.9


def advise_on_memory(snapshot: Snapshot) -> Iterator[Advice]:
    """More memory for hosts that have hardly any left."""
    for node in snapshot.nodes:
        used, total = node.memory_used_bytes, node.memory_bytes
        if used and total and used > MAX_MEMORY_USAGE * total and node.health is Health.UP and not node.is_spare:
            wanted, usage = format_gb(used / MAX_CAPACITY_USAGE), f"{format_gb(used)} of {format_gb(total)} are in use"
            message = f"Give {node.name} {wanted} of memory."
            reason = f"{usage}; with {wanted} the usage would be {MAX_CAPACITY_USAGE:.0%}"
            yield Advice(node.name, message, reasons=(reason,), action=suggest_resize(node))


def advise_on_cache(snapshot: Snapshot) -> Iterator[Advice]:
    """A larger cache for members whose data does not fit; it need not, as long as the working set does."""
    for member in snapshot.replica_set.members:
        data, cache = member.data_bytes, member.cache_bytes
        if data and cache and data > cache:
            node = snapshot.find_node(member.name)
            yield Advice(
                subject=member.name,
                message=f"If {member.name} reads much from disk, give it a cache of up to {format_gb(data)}.",
                reasons=(f"its cache holds {format_gb(cache)} of {format_gb(data)} of data", WRITE_SCALING_NOTE),
                action=suggest_resize(node) if node else "",
            )


def advise_on_vendor_sizing(snapshot: Snapshot, sizing: Sizing | None, users: int | None) -> Iterator[Advice]:
    """Compare each node with the vendor's requirements for this number of users."""
    if sizing is None:
        return
    if users is None:
        message = "Give --users N to compare the nodes with the vendor's table."
        yield Advice(snapshot.cluster, message, reasons=(sizing.source,))
    elif (row := sizing.row(users)) is None:
        message = f"Ask the vendor: the table ends at {sizing.rows[-1].users} users."
        yield Advice(snapshot.cluster, message, reasons=(sizing.source,))
    else:
        for node in snapshot.nodes:
            need = row.app if "app" in node.roles else row.member if "member" in node.roles else None
            if need is not None and (shortfalls := list_undersized_resources(node, need)):
                message = f"Enlarge {node.name}: it has {', '.join(shortfalls)}."
                reason = f"the vendor requires this for up to {row.users} users: {sizing.source}"
                yield Advice(node.name, message, reasons=(reason,), action=suggest_resize(node))
            elif need is not None and is_size_unknown(node):
                yield Advice(node.name, f"The size of {node.name} cannot be read: compare it by hand.")
