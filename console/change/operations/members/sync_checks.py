"""Whether an initial sync fits: into the disk of the new member, and into the oplog window of its source.

The speed of a sync is unknown until it runs. So the plan shows the speed that the oplog window requires, and compares
that with what slow and ordinary sites reach.
"""

from collections.abc import Iterator
from datetime import datetime

from console.base.values.abridged import Abridged
from console.base.values.bytesize import format_bytes, format_data_size
from console.base.values.duration import format_rounded_duration
from console.change.operations.members.fixes import UNREAD_FIX, suggest_new_copy, suggest_set_fix
from console.change.values.plan import Check
from console.cluster.replication import oplog
from console.cluster.replication.initial_sync import find_copy_size, list_sync_sources
from console.cluster.snapshot import CopySize, Health, Member, Node, ReplicaSet, Snapshot, SpareMember

SLOW_BYTES_PER_S = 5 * 2**20
"""The speed with small documents and several indexes, or between two sites. Needing more is a warning."""
ORDINARY_BYTES_PER_S = 20 * 2**20
"""The speed of an ordinary site. A sync that needs more is refused."""
FAST_BYTES_PER_S = 100 * 2**20
MIN_SYNC_DURATION_S = 10.0
"""The least time of any sync, because it must start and finish."""
DISK_SAFETY_FACTOR = 1.2
"""The room for a copy, as a factor of its size: index builds need temporary files, and writes continue."""
MIN_CATCH_UP_RESERVE_S = 600.0
"""How long the writes that a former member lacks should stay in an oplog: it needs time to begin."""


def describe_sync_duration(replica_set: ReplicaSet) -> str:
    """The note on the time and the load of an initial sync. Even a small copy can fill a line or disk of clients."""
    data_bytes = _find_data_bytes(replica_set)
    source = "another member"
    if replica_set.facts.is_chaining_allowed is False:
        source = "the Primary, as chaining is off"
    load = "That loads its source, and can slow clients."
    if data_bytes is None:
        return f"The initial sync copies all data from {source}. {load}"
    copy = f"The initial sync copies {format_data_size(data_bytes)} from {source}"
    longest_s = data_bytes / SLOW_BYTES_PER_S
    if longest_s < 60:
        return f"{copy}. {load}"
    shortest = format_rounded_duration(max(MIN_SYNC_DURATION_S, data_bytes / FAST_BYTES_PER_S))
    times = f"{shortest} to {format_rounded_duration(longest_s)}"
    speeds = f"{format_bytes(FAST_BYTES_PER_S)}/s to {format_bytes(SLOW_BYTES_PER_S)}/s"
    text = f"{copy}. {load} The speed is unknown until it runs: {speeds} would take {times}."
    return Abridged(text, f"{copy}, perhaps in {times}. {load}")


def check_oplog_covers_sync(replica_set: ReplicaSet, members: list[Member]) -> Check:
    """Check that the oplog window covers a sync. The shortest one counts, because the member chooses its source."""
    label = "oplog window for the initial sync"
    data_bytes = _find_data_bytes(replica_set)
    sources = [member for member in list_sync_sources(replica_set, members) if member.data_bearing]
    window_s = oplog.find_min_window_s(sources)
    if data_bytes is None or window_s is None:
        actual = "the size of the data is unknown" if data_bytes is None else "unknown for a member"
        return Check(name=label, ok=False, actual=actual, expected="known", fix=suggest_set_fix(replica_set))
    shortest = min(sources, key=lambda member: oplog.get_full_oplog_window_s(member) or 0.0)
    is_possible = oplog.is_window_long_enough(window_s, max(MIN_SYNC_DURATION_S, data_bytes / ORDINARY_BYTES_PER_S))
    wanted_s = max(oplog.MIN_WINDOW_S, oplog.WINDOW_SAFETY_FACTOR * data_bytes / SLOW_BYTES_PER_S)
    needed_bytes_per_s = round(data_bytes / max(1.0, window_s))
    needed_rate = format_data_size(needed_bytes_per_s) if needed_bytes_per_s >= 1024 else "less than 1 KiB"
    return Check(
        name=label,
        ok=window_s >= wanted_s,
        actual=f"{format_rounded_duration(window_s)} with a full oplog on {shortest.name}; "
        f"copying {format_data_size(data_bytes)} in that time needs {needed_rate}/s",
        expected=f"at least {format_rounded_duration(wanted_s)}, so that a slow or interrupted sync can finish",
        fix=f"run `resize-oplog {shortest.name}` first",
        is_warning_only=is_possible,
    )


def check_oplog_reaches_back(replica_set: ReplicaSet, members: list[Member], spare: SpareMember) -> Iterator[Check]:
    """Check that one source still has every write since the last one of a former member, which makes no initial sync.

    If no other member has them, it also takes a hidden or delayed one.
    """
    label = f"age of the data on {spare.name}"
    expected = "within the oplog of a source"
    is_unchained = replica_set.facts.is_chaining_allowed is False
    sources = list_sync_sources(replica_set, members) if is_unchained else [m for m in members if m.data_bearing]
    starts = {member.name: member.oplog_begins_at for member in sources if member.oplog_begins_at}
    last_write_at = spare.last_write_at
    covering = [m for m in sources if last_write_at and m.name in starts and starts[m.name] <= last_write_at]
    if last_write_at and covering:
        source = max(covering, key=lambda member: _compute_reserve_s(member, last_write_at))
        reserve_s = _compute_reserve_s(source, last_write_at)
        yield Check(
            name=label,
            ok=reserve_s >= MIN_CATCH_UP_RESERVE_S,
            actual=f"within the oplog of {source.name} for about {format_rounded_duration(reserve_s)} more",
            expected=f"{expected} for at least {format_rounded_duration(MIN_CATCH_UP_RESERVE_S)} more",
            fix=f"add it at once, or run `resize-oplog {source.name}` now",
            is_warning_only=True,
        )
    elif last_write_at and starts and len(starts) == len(sources):
        gap = format_rounded_duration((min(starts.values()) - last_write_at).total_seconds())
        actual = f"{gap} older than the oplog of every source, so it can never catch up"
        yield Check(name=label, ok=False, actual=actual, expected=expected, fix=suggest_new_copy(spare.name))
    else:
        unknown = "the start of an oplog" if last_write_at else "the time of its last write"
        actual = f"not checked: {unknown} is unknown"
        fix = f"if the run finds it too stale, {suggest_new_copy(spare.name)}"
        yield Check(name=label, ok=False, actual=actual, expected=expected, fix=fix, is_warning_only=True)
        yield check_oplog_covers_sync(replica_set, members)  # it may have been removed during its initial sync


def _compute_reserve_s(source: Member, write_at: datetime) -> float:
    """Return for how long the oplog keeps this write: until it is full, and has then dropped all older ones."""
    until_full_s = (oplog.get_full_oplog_window_s(source) or 0.0) - (source.oplog_window_s or 0.0)
    return max(0.0, until_full_s) + (write_at - (source.oplog_begins_at or write_at)).total_seconds()


def check_disk_holds_copy(snapshot: Snapshot, spare: SpareMember) -> Iterator[Check]:
    """Check that the disk holds a copy. It refuses only if data and indexes cannot fit, as the rest is an estimate."""
    if spare.health is not Health.UP or not spare.empty:  # a former member has its copy
        return
    label = f"free disk space of {spare.name}"
    node = snapshot.find_node(spare.name)
    size = find_copy_size(snapshot.replica_set)
    if size is None or node is None or node.data_disk is None:
        yield _report_unchecked_disk(label, node, size)
        return
    free_bytes = node.data_disk.free_bytes + sum(size_bytes for _, size_bytes in spare.databases or ())
    enlarge = f"run `resize {spare.name} --disk SIZE` first" if node.has_disk_config else "enlarge the disk first"
    yield Check(
        name=label,
        ok=free_bytes >= _compute_needed_bytes(size),
        actual=f"{format_data_size(free_bytes)} in {node.data_disk.path}",
        expected=_describe_need(size),
        fix=enlarge,
        is_warning_only=free_bytes >= size.certain_bytes,
    )


def _report_unchecked_disk(label: str, node: Node | None, size: CopySize | None) -> Check:
    if size is None:
        problem = "the members do not report the size of their files"
        fix = "compare the disk with those of the members"
    elif node is None or not node.has_shell:
        problem = "it has no shell"
        fix = "check it with `df` on its host"
    elif node.health is not Health.UP:
        problem = f"its host was not read: {node.reason}"
        fix = UNREAD_FIX
    else:
        problem = "its data directory was not found"
        fix = "set `data_path` of the node"
    expected = _describe_need(size) if size else "room for data, indexes and oplog"
    return Check(
        name=label, ok=False, actual=f"not checked: {problem}", expected=expected, fix=fix, is_warning_only=True
    )


def _compute_needed_bytes(size: CopySize) -> int:
    return int((size.stored_bytes + size.index_bytes) * DISK_SAFETY_FACTOR) + size.oplog_bytes


def _describe_need(size: CopySize) -> str:
    total = f"at least {format_data_size(_compute_needed_bytes(size))}"
    parts = f"{format_data_size(size.stored_bytes)} of data, {format_data_size(size.index_bytes)} of indexes"
    oplog_size = f"an oplog of {format_data_size(size.oplog_bytes)}" if size.oplog_bytes else "an oplog of unknown size"
    return Abridged(f"{total} for {parts}, {oplog_size} and a reserve", total)


def _find_data_bytes(replica_set: ReplicaSet) -> int | None:
    return max((member.data_bytes for member in replica_set.members if member.data_bytes is not None), default=None)
