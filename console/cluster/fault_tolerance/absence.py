"""Whether a member can catch up from the oplogs of the others after it was down."""

from console.base.values.duration import format_duration, format_rounded_duration
from console.cluster.replication import oplog
from console.cluster.replication.successors import Criterion
from console.cluster.snapshot import Snapshot


def check_oplog_window(snapshot: Snapshot, name: str, absence_s: float) -> Criterion:
    """Whether the others' oplogs are long enough: for this absence of a member, and in general."""
    window_s = _find_others_window_s(snapshot, name)
    required_s = oplog.compute_required_window_s(window_s, absence_s)
    return Criterion(
        name="oplog window",
        ok=window_s is not None and window_s >= required_s,
        value="unknown" if window_s is None else _format_window(window_s),
        limit=f"at least {_format_window(required_s)}",
    )


def can_catch_up(snapshot: Snapshot, name: str, absence_s: float) -> bool:
    """Whether a member can catch up from the others' oplogs after so many seconds, with margin."""
    return oplog.is_window_long_enough(_find_others_window_s(snapshot, name), absence_s)


def check_absent_members(before: Snapshot, after: Snapshot, absence_s: float) -> dict[str, Criterion]:
    """Return the oplog check of each member that a change stops; none if the time of the absence is not known."""
    if not absence_s:
        return {}
    down = {member.name for member in after.replica_set.members if not member.up}
    absent = [m.name for m in before.replica_set.members if m.up and m.data_bearing and m.name in down]
    return {name: check_oplog_window(after, name, absence_s) for name in absent}


def describe_oplog(name: str, check: Criterion, absence_s: float) -> str:
    verb = "covers" if check.ok else "is too short: it covers"
    return (
        f"the oplog {verb} {check.value} (expected: {check.limit}); "
        f"{name} will be down for {format_rounded_duration(absence_s)}"
    )


def _find_others_window_s(snapshot: Snapshot, name: str) -> float | None:
    return oplog.find_max_window_s(m for m in snapshot.replica_set.members if name not in (m.name, m.address))


def _format_window(seconds: float) -> str:
    """Format a duration exactly enough that two similar times look different."""
    return format_duration(round(seconds)) if seconds < 3600 else format_rounded_duration(seconds)
