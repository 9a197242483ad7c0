"""One event of the timeline. All times are by this machine's clock."""

from datetime import datetime

from console.cluster.base.immutable import Immutable
from console.cluster.events.changes import Change
from console.cluster.snapshot.activity import Activity

GONE = {"health": ("down", "unknown"), "check": ("down", "unknown"), "state": ("DOWN", "UNKNOWN", "REMOVED")}
"""Kinds of change that report a loss, and their values for it."""


class Entry(Immutable, kw_only=True):
    """One event: a change that was seen, or a record of what an operator did."""

    at: datetime
    kind: str
    """As in `kinds`; or `action`, `step`, `runbook` or `journal` for what was done."""
    tier: str
    subject: str
    says: str
    before: str | None = None
    after: str | None = None
    """The new value; of what was done, its result: begun, doing, proved, done, failed …"""
    gap_s: float | None = None
    """Seconds without a Primary before the present one."""
    by: str = ""
    """Of a planned stop: the change that has stopped the node."""
    who: str = ""
    """Who did it; empty for what was seen."""
    run: str = ""
    title: str = ""
    """What was done: `drain app2`."""
    activity: Activity | None = None
    why: str = ""
    """The operator's reason."""
    outcome: str = ""
    """How the change ended as a whole: done, failed, refused, interrupted …; empty while it runs."""

    @property
    def about(self) -> str:
        """The name of the node; a pool entry is `balancer/backend/server`."""
        return self.subject.rpartition("/")[2]

    @property
    def gone(self) -> bool:
        """It reports a loss."""
        return self.after in GONE.get(self.kind, ())


def seen(at: datetime, change: Change) -> Entry:
    """The entry of a change that this console saw."""
    return Entry(
        at=at,
        kind=change.kind,
        tier=change.tier,
        subject=change.subject,
        says=change.says,
        before=change.before,
        after=change.after,
        gap_s=change.gap_s,
        by=change.by,
    )
