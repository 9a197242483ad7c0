"""How far an initial sync is, and why it stands still, in the same words for a run, a finding and the details."""

from console.base.values.bytesize import choose_unit, format_data_size
from console.base.values.duration import format_rounded_duration
from console.base.values.text import pluralize
from console.cluster.replication.initial_sync import compute_standstill_limit_s
from console.cluster.snapshot import Health, Member, MemberState, ReplicaSet, SyncPhase, SyncProgress

MIN_EXACT_ESTIMATE_S = 10.0
"""The shortest time left that is shown as a number.

A shorter one depends more on the next heartbeat than on the rate.
"""
PHASE_LABELS = {
    SyncPhase.DATA: "copying collections",
    SyncPhase.INDEXES: "building indexes",
    SyncPhase.OPLOG: "applying the oplog",
}


def is_syncing(member: Member) -> bool:
    """Whether the initial sync of a member is running.

    At first it has no users and refuses logins, so only its peers can report that.
    """
    if member.health is Health.UP:
        return member.state is MemberState.STARTUP2
    return member.health is Health.UNKNOWN and any(view.state is MemberState.STARTUP2 for _, view in member.seen_by)


def describe_sync(replica_set: ReplicaSet, member: Member) -> str:
    """Return the phase, bytes, rate and time left of an initial sync, or why it stands still.

    The text is empty without reported progress.
    """
    progress = member.progress
    if progress is None:
        return ""
    if cause := explain_standstill(replica_set, member):
        amount = f" at {_describe_amount(progress)}" if progress.total_bytes > 0 else ""
        text = f"standing still{amount}: {cause}"
    else:
        figures = ", ".join(_list_figures(progress))
        text = f"{PHASE_LABELS[progress.phase]}: {figures}" if figures else PHASE_LABELS[progress.phase]
    return f"{text}; {_describe_failed_attempts(progress)}" if progress.failed_attempts else text


def explain_standstill(replica_set: ReplicaSet, member: Member) -> str | None:
    """Return why the initial sync of a member does not advance; None if it does.

    Only the collections cannot do without the source.
    """
    progress = member.progress
    if progress is None:
        return None
    is_overdue = progress.still_s > compute_standstill_limit_s(progress.phase, progress.bytes_per_s)
    if not is_overdue and progress.phase is not SyncPhase.DATA:
        return None
    source = next((m for m in replica_set.members if m.address == member.sync_source), None)
    if source and (progress.is_source_unreachable or _is_seen_down_by(source, member)):
        if source.health is Health.DOWN:
            return f"its source {source.name} is down. It continues after `start {source.name}`"
        return f"it cannot reach its source {source.name}. It continues when {source.name} answers it again"
    if not is_overdue:
        return None
    reason = f"nothing has arrived from {source.name}" if source else "it has had no member to copy from"
    if progress.phase is not SyncPhase.DATA:
        reason = f"no progress in {PHASE_LABELS[progress.phase]}"
    return f"{reason} for {format_rounded_duration(progress.still_s)}. See `watchkeeper logs {member.name}`"


def _is_seen_down_by(source: Member, member: Member) -> bool:
    return any(name == member.name and view.state is MemberState.DOWN for name, view in source.seen_by)


def _list_figures(progress: SyncProgress) -> list[str]:
    figures = [_describe_amount(progress)] if progress.total_bytes > 0 else []
    if progress.phase is SyncPhase.OPLOG and progress.backlog_s is not None:
        figures.append(f"{format_rounded_duration(progress.backlog_s)} of writes to apply")
    elif progress.bytes_per_s:
        figures.append(f"{format_data_size(round(progress.bytes_per_s))}/s")
    left_s = progress.remaining_s or 0.0
    if left_s >= MIN_EXACT_ESTIMATE_S:
        figures.append(f"about {format_rounded_duration(left_s)} left")
    elif left_s > 0:
        figures.append("a few seconds left")
    return figures


def _describe_amount(progress: SyncProgress) -> str:
    # Index builds and the oplog follow the last byte: the sync ends only when the state is SECONDARY.
    percent = min(99, 100 * progress.copied_bytes // progress.total_bytes)
    # The total is an estimate from the start of the sync.
    total_bytes = max(progress.total_bytes, progress.copied_bytes)
    size, unit = choose_unit(total_bytes)
    return f"{progress.copied_bytes / size:.1f} of {total_bytes / size:.1f} {unit}, {percent} %"


def _describe_failed_attempts(progress: SyncProgress) -> str:
    text = f"it began again after {pluralize(progress.failed_attempts, 'failed attempt')}"
    if progress.has_fallen_off_oplog:
        return f"{text}: the oplog of its source was too short. Run `resize-oplog` for the other members"
    return f"{text}: {progress.last_failure}" if progress.last_failure else text
