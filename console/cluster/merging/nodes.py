"""Merges what hosts, service managers and size plugins report into the nodes of a snapshot."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from operator import is_

from msgspec.structs import replace

from console.base.values.address import split
from console.base.values.identity_cache import cache_by_identity
from console.base.values.reason import Reason
from console.base.values.text import join_names
from console.cluster.layout import Layout, NodeLine
from console.cluster.observed import Observation, assess_health
from console.cluster.snapshot import Health, Member, Node, ServiceState
from console.cluster.snapshot.disk import DataDiskUsage
from console.cluster.views import HostView, ServiceView, SizeView

SAME_DISK_TOLERANCE = 0.01
"""The part of a disk by which two readings of its free space may differ."""
HOST_STALE_AFTER_S = 60.0
"""The age from which the values of a host are unknown.

Hosts are read rarely and change slowly, so their values count for longer than a service's health.
"""


NodeObservations = tuple[Observation[HostView] | None, Observation[ServiceView] | None, Observation[SizeView] | None]


class NodeMerger:
    """Merges nodes, and repeats only those whose observations have changed."""

    def __init__(self) -> None:
        self._cache: dict[str, tuple[NodeObservations, Node]] = {}

    def merge(
        self,
        layout: Layout,
        hosts: Mapping[str, Observation[HostView]],
        services: Mapping[str, Observation[ServiceView]],
        sizes: Mapping[str, Observation[SizeView]],
        now_s: float,
    ) -> tuple[Node, ...]:
        """Every node of the cluster file, spares included."""
        limit_s = max(layout.stale_after_s, HOST_STALE_AFTER_S)
        hosted = _group_by_host(layout.nodes)
        nodes = []
        for config in layout.nodes:
            seen = hosts.get(config.name), services.get(config.name), sizes.get(config.name)
            cached, node = self._cache.get(config.name, (None, None))
            fresh = not any(observed and observed.is_stale(now_s, limit_s) for observed in seen)
            if node is None or cached is None or not fresh or not all(map(is_, cached, seen, strict=True)):
                node = _merge_node(config, seen, hosted[config.name], now_s, limit_s)
                if fresh:
                    self._cache[config.name] = seen, node
            nodes.append(_with_ages(node, seen, now_s))
        return tuple(nodes)


def add_data_disk_usage(nodes: Sequence[Node], members: Sequence[Member]) -> tuple[Node, ...]:
    """The nodes, each with the fuller one of its root disk and the disk of its member's data."""
    measured = {member.name: member for member in members if member.disk_bytes}
    return tuple(_with_fuller_disk(node, measured.get(node.name)) for node in nodes)


def _with_fuller_disk(node: Node, member: Member | None) -> Node:
    disk = node.data_disk
    if disk and (disk.is_full or member is None or member.health is not Health.UP or _is_same_disk(disk, member)):
        measured = replace(node, disk_bytes=disk.usable_bytes, disk_used_bytes=disk.used_bytes)
    elif member:
        measured = replace(node, disk_bytes=member.disk_bytes, disk_used_bytes=member.disk_used_bytes)
    else:
        return node
    is_fuller = _compute_disk_usage(measured) >= _compute_disk_usage(node)
    return replace(measured, disk_usage_is_for_data_dir=True) if is_fuller else node


def _is_same_disk(disk: DataDiskUsage, member: Member) -> bool:
    """Whether the host and the member have measured the same disk, judged by its free space.

    The host's figures are those of `df`, while MongoDB counts the space that is reserved for root as used. Both leave
    it out of the free space. A member with a directory for each database may report another disk.
    """
    free_bytes = (member.disk_bytes or 0) - (member.disk_used_bytes or 0)
    return abs(free_bytes - disk.free_bytes) <= SAME_DISK_TOLERANCE * disk.usable_bytes


def _compute_disk_usage(owner: Node) -> float:
    return (owner.disk_used_bytes or 0) / owner.disk_bytes if owner.disk_bytes else 0.0


@cache_by_identity
def _group_by_host(nodes: tuple[NodeLine, ...]) -> Mapping[str, Sequence[str]]:
    """Return for each node all that may use its CPUs: those of its machine, or else those with its address."""
    by_address: defaultdict[str, list[str]] = defaultdict(list)
    by_machine: defaultdict[str, list[str]] = defaultdict(list)
    for config in nodes:
        by_address[_get_host(config)].append(config.name)
        by_machine[config.machine].append(config.name)
    return {node.name: by_machine[node.machine] if node.machine else by_address[_get_host(node)] for node in nodes}


def _get_host(config: NodeLine) -> str:
    return split(config.address)[0].lower()


def _with_ages(node: Node, seen: NodeObservations, now_s: float) -> Node:
    if seen == (None, None, None):
        return node
    host_s, service_s, size_s = (None if observed is None else observed.get_age_s(now_s) for observed in seen)
    return replace(node, age_s=host_s, service_state_age_s=service_s, size_reading_age_s=size_s)


def _merge_node(config: NodeLine, seen: NodeObservations, hosted: Sequence[str], now_s: float, limit_s: float) -> Node:
    host, service, size = seen
    node = _merge_host(config, host, now_s, limit_s)
    if others := [name for name in hosted if name != config.name]:
        node = replace(node, cpus_used=None, cpu_usage_error=f"its host also runs {join_names(others)}")
    return _with_size(_with_service(node, service, now_s, limit_s), size, now_s, limit_s)


def _merge_host(config: NodeLine, seen: Observation[HostView] | None, now_s: float, limit_s: float) -> Node:
    view = seen.view if seen else HostView(node=config.name, health=Health.UNKNOWN)
    aged = assess_health(seen, view.health, view.reason, now_s, limit_s)
    up = aged.health is Health.UP
    reason = aged.reason if config.shell else Reason("no shell is configured for it")
    unmeasured = "" if view.cpus_used is not None else "the host was measured less than twice, or also runs other nodes"
    return Node(
        name=config.name,
        address=config.address,
        roles=config.roles,
        domain=config.domain,
        machine=config.machine,
        service_identity=config.service_identity,
        system_id=config.system_id,
        has_shell=config.shell,
        is_spare=config.spare,
        has_service=config.service,
        has_size_config=config.size,
        has_disk_config=config.disk,
        cpus=view.cpus,
        memory_bytes=view.memory_bytes,
        memory_used_bytes=view.memory_used_bytes,
        disk_bytes=view.disk_bytes,
        disk_used_bytes=view.disk_used_bytes,
        data_disk=view.data_disk if up else None,
        load1=view.load1 if up else None,
        cpus_used=view.cpus_used if up else None,
        cpu_usage_error=unmeasured if up else reason or f"its host is {aged.health}",
        boot_id=view.boot_id if up else "",
        health=aged.health,
        reason=reason,
        age_s=aged.age_s,
    )


def _with_service(node: Node, seen: Observation[ServiceView] | None, now_s: float, limit_s: float) -> Node:
    if seen is None:
        return node
    age_s = seen.get_age_s(now_s)
    state = ServiceState.UNKNOWN if seen.is_stale(now_s, limit_s) else seen.view.state
    return replace(
        node,
        service_state=state,
        service_state_reason=seen.view.reason,
        service_parts=seen.view.parts,
        start_stop_denial_reason=seen.view.forbidden,
        stop_timeout_s=seen.view.stop_s,
        forced_stop=seen.view.forced_stop,
        service_restarting=seen.view.restarting and not seen.is_stale(now_s, limit_s),
        automatic_restart=seen.view.automatic_restart,
        boot_problem=seen.view.boot_problem,
        boot_fix=seen.view.boot_fix,
        renamed_units=seen.view.renamed_units,
        service_state_age_s=age_s,
    )


def _with_size(node: Node, seen: Observation[SizeView] | None, now_s: float, limit_s: float) -> Node:
    if seen is None:
        return node
    age_s = seen.get_age_s(now_s)
    view = seen.view
    if seen.is_stale(now_s, limit_s):
        return replace(node, size_read_error=f"last read {age_s:.0f} s ago", size_reading_age_s=age_s)
    if view.cpus_used is not None:
        node = replace(node, cpus_used=view.cpus_used, cpu_usage_error="")
    elif view.size and view.size.cpus and node.cpus and view.size.cpus < node.cpus:
        # Others use the rest of the host, so its CPU use is not that of this node.
        reason = f"it may use {view.size.cpus:g} of the {node.cpus} CPUs of its host"
        node = replace(node, cpus_used=None, cpu_usage_error=reason)
    in_use_bytes = view.in_use_bytes
    if view.includes_page_cache and node.health is Health.UP:
        in_use_bytes = node.memory_used_bytes or in_use_bytes
    return replace(
        node,
        size=view.size,
        size_subject=view.subject,
        size_read_error=view.reason,
        size_reading_age_s=age_s,
        can_resize_live=view.live,
        max_size=view.most,
        resize_notes=view.notes,
        size_definition=view.definition,
        irremovable_limits=view.irremovable_limits,
        new_limit_files=view.new_limit_files,
        resize_denial_reason=view.forbidden,
        service_memory_bytes=in_use_bytes,
    )
