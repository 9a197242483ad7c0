"""Findings on hosts, and on the names of nodes."""

from collections.abc import Iterator

from console.base.values.bytesize import format_bytes
from console.base.values.freshness import get_reason, is_not_read_yet
from console.cluster.findings.finding import (
    FindingRank,
    IncidentText,
    Layer,
    Precision,
    make_info,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.steps import (
    describe_disk_repair,
    has_full_data_disk,
    suggest_disk_repair,
    suggest_larger_disk,
    suggest_resize,
)
from console.cluster.sizing import GIB, MIB, compute_default_cache_bytes, get_effective_size
from console.cluster.snapshot import Finding, Health, Member, MemberState, Node, Snapshot
from console.cluster.snapshot.disk import DISK_LIMIT_PERCENT
from console.cluster.snapshot.machines import get_machine_name, keep_one_per_machine

DOCS_SECTION_TITLE = "Nodes"


@register_diagnosis(
    "host-unknown",
    title="The state of the host of {subject} is unknown",
    info=FindingRank.NOTICE + 2,
    step="test SSH to {subject}",
    is_based_on_timeouts=True,
)
def detect_host_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """This console cannot read the host; its services may work."""
    unknown = (node for node in snapshot.nodes if node.has_shell and node.health is Health.UNKNOWN)
    for node in keep_one_per_machine(node for node in unknown if not is_not_read_yet(node)):
        yield make_info(node.name, title=f"The state of the host of {node.name} is unknown: {get_reason(node)}")


@register_diagnosis(
    "host-down",
    title="The host of {subject} is down",
    incident=IncidentText("the host of {} failed"),
    layer=Layer.HOST,
    step="check the host of {subject}",
)
def detect_host_down(snapshot: Snapshot) -> Iterator[Finding]:
    """The host is down."""
    for node in keep_one_per_machine(node for node in snapshot.nodes if node.health is Health.DOWN):
        yield make_warning(node.name, title=f"The host of {node.name} is down: {get_reason(node)}")


@register_diagnosis(
    "data-disk-full",
    title="The data disk of {subject} is full",
    incident=IncidentText("the data disk of {} was full", Precision.REASON),
    warning=FindingRank.DATA_AT_RISK + 5,
    layer=Layer.HOST,
    step=lambda finding, snapshot: suggest_disk_repair(snapshot, finding.subject),
)
def detect_full_data_disk(snapshot: Snapshot) -> Iterator[Finding]:
    """A member is down, and the file system of its data directory has almost no space or inodes left."""
    for node in snapshot.nodes:
        if node.data_disk and has_full_data_disk(snapshot, node.name):
            problem = f"The data disk of {node.name} is full: {node.data_disk.describe()}."
            yield make_warning(node.name, f"{problem} Before you start mongod, {describe_disk_repair(node)}.")


@register_diagnosis(
    "disk-nearly-full",
    title="A disk of {subject} is nearly full",
    warning=FindingRank.DATA_AT_RISK + 10,
    step=(suggest_larger_disk, "free disk space on {subject}"),
)
def detect_nearly_full_disk(snapshot: Snapshot) -> Iterator[Finding]:
    """The root disk or a member's data disk is more than 90 % full, or the data disk has almost no inodes left."""
    # A node has the fuller one of its disks; a member need not be a node.
    owners: dict[str, Member | Node] = {member.name: member for member in snapshot.replica_set.members}
    owners |= {node.name: node for node in snapshot.nodes if node.data_disk or not node.disk_usage_is_for_data_dir}
    reported_machines = set()
    for name, owner in owners.items():
        if has_full_data_disk(snapshot, name):
            continue
        if isinstance(owner, Node) and (disk := owner.data_disk) and disk.lacks_inodes and not disk.lacks_space:
            yield make_warning(name, f"The data disk of {name} is nearly full: {disk.describe()}. Delete other files.")
            continue
        used = owner.disk_used_bytes
        total = owner.disk_bytes
        if not used or not total or (percent := 100 * used / total) <= DISK_LIMIT_PERCENT:
            continue
        usage = f"{format_bytes(used)} of {format_bytes(total)} (limit {DISK_LIMIT_PERCENT} %)"
        if isinstance(owner, Member) or owner.disk_usage_is_for_data_dir:
            fix = "mongod stops when it is full. Enlarge it, or delete other files; deleting documents frees no space."
            title = f"The data disk of {name} is {percent:.0f} % full"
            yield make_warning(name, f"{title}: {usage}. {fix}", title=title)
        elif (machine := get_machine_name(snapshot.nodes, name)) not in reported_machines:
            reported_machines.add(machine)
            title = f"The disk of {machine} is {percent:.0f} % full"
            yield make_warning(name, f"{title}: {usage}.", title=title)


@register_diagnosis(
    "cache-too-large",
    title="The cache of {subject} may outgrow its memory",
    warning=FindingRank.FUTURE_RISK + 10,
    step=(suggest_resize, "limit the cache in mongod.conf"),
)
def detect_oversized_cache(snapshot: Snapshot) -> Iterator[Finding]:
    """The WiredTiger cache may grow beyond the node's memory."""
    caches = {name: m.cache_bytes or 0 for m in snapshot.replica_set.members for name in (m.address, m.name)}
    for node in snapshot.nodes:
        if node.size is None and not caches.get(node.name):
            continue
        size = get_effective_size(node)
        cache = max(size.cache_bytes or 0, caches.get(node.name, 0))
        if not cache or size.memory_bytes is None or cache < size.memory_bytes:
            continue
        wanted = compute_default_cache_bytes(size.memory_bytes)
        manual_fix = f"set storage.wiredTiger.engineConfig.cacheSizeGB to {wanted / GIB:.3g} in its mongod.conf"
        fix = (
            f"`resize {node.name} --cache {wanted // MIB}MiB`"
            if node.has_size_config
            else f"{manual_fix}, and restart it"
        )
        message = (
            f"The WiredTiger cache of {node.name} may grow to {cache / GIB:.3g} GiB, but the node has only "
            f"{size.memory_bytes / GIB:.3g} GiB of memory: mongod may be killed. Limit the cache: {fix}."
        )
        yield make_warning(node.name, message)


@register_diagnosis(
    "looks-alike",
    title="A name may be mistaken for another one",
    warning=FindingRank.CONSOLE_IMPAIRED + 2,
    step="rename {subject}",
)
def detect_confusable_name(snapshot: Snapshot) -> Iterator[Finding]:
    """The name of a node has non-ASCII or unprintable characters, and may be mistaken for another name."""
    tiers = (snapshot.app_servers, snapshot.balancers, snapshot.replica_set.members, snapshot.nodes)
    for name in sorted({part.name for tier in tiers for part in tier}):
        if not name.isascii() or "\\" in name:
            shown = name if name.isascii() else ascii(name)[1:-1]
            yield make_warning(name, f"The name '{shown}' has unusual characters and may be mistaken for another name.")


@register_diagnosis(
    "node-unclear",
    title="{subject} cannot be identified, so changes to it are refused",
    warning=FindingRank.CONSOLE_IMPAIRED + 2,
    step="correct the address or names of {subject} in the cluster file",
)
def detect_unidentified_node(snapshot: Snapshot) -> Iterator[Finding]:
    """The console cannot tell which member or server this node is, and refuses changes to it.

    Either several of them match the node, or two servers have the same address and port.
    """
    for node in snapshot.nodes:
        if node.identity_problem and (snapshot.replica_set.is_known or "member" not in node.roles):
            message = f"{node.name} cannot be identified, so changes to it are refused: {node.identity_problem}."
            yield make_warning(node.name, message)


@register_diagnosis(
    "member-name-wrong",
    title="The name of {subject} does not resolve to it",
    warning=FindingRank.CONSOLE_IMPAIRED + 2,
    step="correct the address of {subject} in DNS",
)
def detect_wrong_member_name(snapshot: Snapshot) -> Iterator[Finding]:
    """The member's host name in the replica set's configuration does not resolve to that member."""
    for member in snapshot.replica_set.members:
        if member.configured and member.state is MemberState.REMOVED and snapshot.replica_set.is_known:
            message = (
                f"{member.name} is {member.address} in the replica set's configuration, but that name does not resolve "
                "to it. Correct DNS or /etc/hosts on the members, or `host` in the configuration."
            )
            yield make_warning(member.name, message)
