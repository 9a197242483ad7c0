"""The progress of an initial sync as text."""

from console.cluster.base.bytesize import choose_unit
from console.cluster.snapshot import Health, Member, MemberState, SyncProgress


def is_syncing(member: Member) -> bool:
    """Its initial sync is running. At first it has no users and refuses logins, so only its peers can report that."""
    if member.health is Health.UP:
        return member.state is MemberState.STARTUP2
    return member.health is Health.UNKNOWN and any(view.state is MemberState.STARTUP2 for _, view in member.seen_by)


def describe_sync_progress(progress: SyncProgress | None) -> str:
    """`4.2 of 10.0 GiB, 42 %, about 300 s left`; empty when unknown."""
    if progress is None or progress.total_bytes <= 0:
        return ""
    # Index builds and the oplog follow the last byte: the sync ends only when the state is SECONDARY.
    percent = min(99, 100 * progress.copied_bytes // progress.total_bytes)
    # The total is an estimate from the start of the sync; beyond it, the remaining time is negative.
    total_bytes, left_s = max(progress.total_bytes, progress.copied_bytes), round(progress.remaining_s or 0)
    size, unit = choose_unit(total_bytes)
    left = f", about {left_s} s left" if left_s > 0 else ""
    failed = f", {progress.failed_attempts} failed attempts" if progress.failed_attempts else ""
    return f"{progress.copied_bytes / size:.1f} of {total_bytes / size:.1f} {unit}, {percent} %{left}{failed}"


def format_data_size(size_bytes: int) -> str:
    """`10.0 GiB`."""
    size, unit = choose_unit(size_bytes)
    return f"{size_bytes / size:.1f} {unit}"
