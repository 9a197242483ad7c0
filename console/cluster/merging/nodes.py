"""Merges what hosts, service managers and size plugins report into the nodes of a snapshot."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from operator import is_

from msgspec.structs import replace

from console.cluster.base.once import once
from console.cluster.layout import Layout, NodeLine
from console.cluster.observed import Observed, known, split
from console.cluster.snapshot import Health, Member, Node, ServiceState
from console.cluster.text import join_names
from console.cluster.views import HostView, ServiceView, SizeView

HOST_STALE_AFTER_S = 60.0
"""Hosts are read rarely and change slowly, so their values count for longer than a service's health."""


Seen = tuple[Observed[HostView] | None, Observed[ServiceView] | None, Observed[SizeView] | None]
"""The observations that a node is merged from."""


class Nodes:
    """Merges nodes, and repeats only those whose observations have changed."""

    def __init__(self) -> None:
        self._before: dict[str, tuple[Seen, Node]] = {}

    def merged(
        self,
        layout: Layout,
        hosts: Mapping[str, Observed[HostView]],
        services: Mapping[str, Observed[ServiceView]],
        sizes: Mapping[str, Observed[SizeView]],
        now_s: float,
    ) -> tuple[Node, ...]:
        """Every node of the cluster file, spares included."""
        limit_s = max(layout.stale_after_s, HOST_STALE_AFTER_S)
        hosted = _hosted(layout.nodes)
        found = []
        for line in layout.nodes:
            seen = hosts.get(line.name), services.get(line.name), sizes.get(line.name)
            known, before = self._before.get(line.name, (None, None))
            fresh = not any(one and one.stale(now_s, limit_s) for one in seen)
            if before is None or known is None or not fresh or not all(map(is_, known, seen)):
                before = _merged(line, seen, hosted[_host(line)], now_s, limit_s)
                if fresh:
                    self._before[line.name] = seen, before
            found.append(_aged(before, seen, now_s))
        return tuple(found)


def with_data_disks(nodes: Sequence[Node], members: Sequence[Member]) -> tuple[Node, ...]:
    """The nodes, each with the fuller one of its root disk and the disk of its member's data."""
    measured = {member.name: member for member in members if member.disk_bytes}
    return tuple(
        replace(node, disk_bytes=member.disk_bytes, disk_used_bytes=member.disk_used_bytes, data_disk=True)
        if (member := measured.get(node.name)) and _used_share(member) >= _used_share(node)
        else node
        for node in nodes
    )


def _used_share(owner: Node | Member) -> float:
    return (owner.disk_used_bytes or 0) / owner.disk_bytes if owner.disk_bytes else 0.0


@once
def _hosted(nodes: tuple[NodeLine, ...]) -> Mapping[str, Sequence[str]]:
    """The names of the nodes on each host."""
    names: defaultdict[str, list[str]] = defaultdict(list)
    for line in nodes:
        names[_host(line)].append(line.name)
    return names


def _host(line: NodeLine) -> str:
    return split(line.address)[0].lower()


def _aged(node: Node, seen: Seen, now_s: float) -> Node:
    """The node with the present ages of its observations."""
    if seen == (None, None, None):
        return node
    host_s, service_s, size_s = (None if one is None else one.age_s(now_s) for one in seen)
    return replace(node, age_s=host_s, service_age_s=service_s, size_age_s=size_s)


def _merged(line: NodeLine, seen: Seen, hosted: Sequence[str], now_s: float, limit_s: float) -> Node:
    host, service, size = seen
    node = _node(line, host, now_s, limit_s)
    if others := [name for name in hosted if name != line.name]:
        node = replace(node, cpus_used=None, cpus_used_reason=f"its host also runs {join_names(others)}")
    return _sized(_served(node, service, now_s, limit_s), size, now_s, limit_s)


def _node(line: NodeLine, seen: Observed[HostView] | None, now_s: float, limit_s: float) -> Node:
    view = seen.view if seen else HostView(node=line.name, health=Health.UNKNOWN)
    now = known(seen, view.health, view.reason, now_s, limit_s)
    up, reason = now.health is Health.UP, now.reason if line.shell else "no shell is configured for it"
    unmeasured = "" if view.cpus_used is not None else "the host was measured less than twice, or also runs other nodes"
    return Node(
        name=line.name,
        address=line.address,
        roles=line.roles,
        domain=line.domain,
        shell=line.shell,
        spare=line.spare,
        has_service=line.service,
        has_size=line.size,
        cpus=view.cpus,
        memory_bytes=view.memory_bytes,
        memory_used_bytes=view.memory_used_bytes,
        disk_bytes=view.disk_bytes,
        disk_used_bytes=view.disk_used_bytes,
        load1=view.load1 if up else None,
        cpus_used=view.cpus_used if up else None,
        cpus_used_reason=unmeasured if up else reason or f"its host is {now.health}",
        boot_id=view.boot_id if up else "",
        health=now.health,
        reason=reason,
        age_s=now.age_s,
    )


def _served(node: Node, seen: Observed[ServiceView] | None, now_s: float, limit_s: float) -> Node:
    if seen is None:
        return node
    age_s = seen.age_s(now_s)
    state = ServiceState.UNKNOWN if seen.stale(now_s, limit_s) else seen.view.state
    return replace(
        node,
        service=state,
        service_reason=seen.view.reason,
        service_forbidden=seen.view.forbidden,
        service_stop_s=seen.view.stop_s,
        service_restarting=seen.view.restarting,
        service_age_s=age_s,
    )


def _sized(node: Node, seen: Observed[SizeView] | None, now_s: float, limit_s: float) -> Node:
    if seen is None:
        return node
    age_s, view = seen.age_s(now_s), seen.view
    if seen.stale(now_s, limit_s):
        return replace(node, size_reason=f"last read {age_s:.0f} s ago", size_age_s=age_s)
    if view.cpus_used is not None:
        node = replace(node, cpus_used=view.cpus_used, cpus_used_reason="")
    elif view.size and view.size.cpus and node.cpus and view.size.cpus < node.cpus:
        # Others use the rest of the host, so its CPU use is not that of this node.
        reason = f"it may use {view.size.cpus:g} of the {node.cpus} CPUs of its host"
        node = replace(node, cpus_used=None, cpus_used_reason=reason)
    return replace(
        node,
        size=view.size,
        size_reason=view.reason,
        size_age_s=age_s,
        size_live=view.live,
        size_most=view.most,
        size_forbidden=view.forbidden,
        in_use_bytes=view.in_use_bytes,
    )
