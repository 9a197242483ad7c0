"""Findings on the oplog."""

from collections.abc import Iterator

from console.cluster.analysis.oplog import MIN_WINDOW_S, get_window_s
from console.cluster.base.duration import format_span
from console.cluster.diagnoses.finding import Rank, diagnosis, info, warning
from console.cluster.diagnoses.replica_set import list_reachable_members
from console.cluster.snapshot import Finding, Snapshot

MANUAL_SECTION = "Replica set"
RECOMMENDED_WINDOW_S = 86_400.0


@diagnosis(
    "oplog-window-short",
    warning=Rank.RISK + 20,
    info=Rank.NOTICE + 40,
    step="enlarge the oplog",
    advice="on each member, run `db.adminCommand({replSetResizeOplog: 1, minRetentionHours: "
    "24})`, and set `storage.oplogMinRetentionHours: 24` in mongod.conf",
)
def detect_short_oplog_window(snapshot: Snapshot) -> Iterator[Finding]:
    """A member that is down for longer than the oplog window needs a full resync.

    A warning below 1 hour, info below 24 hours.
    """
    known = [
        (window, m.name)
        for m in list_reachable_members(snapshot.replica_set)
        if (window := get_window_s(m)) is not None
    ]
    window_s, name = min(known, default=(RECOMMENDED_WINDOW_S, ""))
    if window_s >= RECOMMENDED_WINDOW_S:
        return
    message = (
        f"The oplog of {name} covers only {format_span(window_s)}: "
        "a member that is down for longer needs a full resync. "
        f"On {name}, run `db.adminCommand({{replSetResizeOplog: 1, minRetentionHours: 24}})`. To keep that after a "
        "restart, also set `storage.oplogMinRetentionHours: 24` in its mongod.conf. The oplog then needs more disk."
    )
    # The subject is the set, because the member with the shortest oplog changes by chance.
    yield (warning if window_s < MIN_WINDOW_S else info)(snapshot.replica_set.title, message)
