"""Findings on the oplog."""

from collections.abc import Iterator

from console.cluster.analysis.oplog import MIN_WINDOW_S, get_full_oplog_window_s
from console.cluster.base.duration import format_rounded_duration
from console.cluster.diagnoses.finding import FindingRank, NextStep, make_info, make_warning, register_diagnosis
from console.cluster.diagnoses.replica_set import list_reachable_members
from console.cluster.diagnoses.steps import suggest_action
from console.cluster.snapshot import Finding, Snapshot

DOCS_SECTION_TITLE = "Replica set"
RECOMMENDED_WINDOW_S = 86_400.0


def _find_shortest_window(snapshot: Snapshot) -> tuple[float, str]:
    """Its seconds, and the name of its member."""
    members = list_reachable_members(snapshot.replica_set)
    known = [(window_s, member.name) for member in members if (window_s := get_full_oplog_window_s(member)) is not None]
    return min(known, default=(RECOMMENDED_WINDOW_S, ""))


def _suggest_resize(_: Finding, snapshot: Snapshot) -> NextStep | None:
    name = _find_shortest_window(snapshot)[1]
    return suggest_action("resize-oplog", name) if name else None


@register_diagnosis(
    "oplog-window-short",
    warning=FindingRank.FUTURE_RISK + 20,
    info=FindingRank.NOTICE + 40,
    step="resize-oplog",
    preferred_steps=(_suggest_resize,),
    advice="`resize-oplog MEMBER --hours 24` for each member",
)
def detect_short_oplog_window(snapshot: Snapshot) -> Iterator[Finding]:
    """A member that is down for longer than the oplog window needs a full resync.

    A warning below 1 hour, info below 24 hours.
    """
    window_s, name = _find_shortest_window(snapshot)
    if window_s >= RECOMMENDED_WINDOW_S:
        return
    message = (
        f"The oplog of {name} covers only {format_rounded_duration(window_s)}: "
        "a member that is down for longer needs a full resync. "
        f"On {name}, run `db.adminCommand({{replSetResizeOplog: 1, minRetentionHours: 24}})`. To keep that after a "
        "restart, also set `storage.oplogMinRetentionHours: 24` in its mongod.conf. The oplog then needs more disk. "
        f"`resize-oplog {name} --hours 24` checks the disk, and does both."
    )
    # The subject is the set, because the member with the shortest oplog changes by chance.
    yield (make_warning if window_s < MIN_WINDOW_S else make_info)(snapshot.replica_set.title, message)
