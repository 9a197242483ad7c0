"""Finds the periods in which the cluster was not observed."""

from datetime import datetime, timedelta

from console.base.values.duration import format_measured_duration
from console.cluster.availability.visibility import is_console_impaired, is_console_offline
from console.cluster.incidents.incident import Cause, Incident, UnobservedPeriod
from console.cluster.incidents.naming import make_incident_id
from console.cluster.snapshot import Snapshot

MAX_TIME_BETWEEN_SNAPSHOTS = timedelta(seconds=20)
MIN_CLOCK_JUMP = timedelta(seconds=3)
NOT_OBSERVED_CODE = "not-observed"


class ObservationTracker:
    """Remembers until when the cluster was observed, and finds the gaps."""

    def __init__(self, observed_until: datetime | None) -> None:
        self.until = observed_until
        self.since: datetime | None = None
        """The first snapshot after the start, or after the latest unobserved period."""
        self.obstacle = ""
        """Why the latest snapshot was not usable."""
        self._gap_reason = "no console or recorder was running"
        self._suspension: tuple[datetime, datetime] | None = None

    def is_snapshot_usable(self, snapshot: Snapshot) -> bool:
        """Whether a snapshot shows the cluster, and not the troubles of this console."""
        if suspended_s := snapshot.console_state.suspended_s:
            if not self._gap_reason:
                self._suspension = snapshot.at - timedelta(seconds=suspended_s), snapshot.at
            obstacle = "this console was suspended"
        elif is_console_impaired(snapshot) and not snapshot.availability.is_failing:
            obstacle = "this console got too little CPU time"
            self._suspension = None
        elif is_console_offline(snapshot):
            obstacle = "no node answered this console"
            self._suspension = None
        else:
            self.obstacle = ""
            return True
        self.obstacle = obstacle
        self._gap_reason = self._gap_reason or obstacle
        return False

    def record_snapshot(self, now: datetime) -> UnobservedPeriod | None:
        """Note the time of a usable snapshot; return the unobserved period that it ends."""
        before = self.until
        reason = self._gap_reason
        suspension = self._suspension
        self.until = now
        self._gap_reason = ""
        self._suspension = None
        if not reason and before and now - before > MAX_TIME_BETWEEN_SNAPSHOTS:
            reason = "this console did not run, or its clock was set forward"
        elif not reason and before and before - now > MIN_CLOCK_JUMP:
            reason = "the clock was set back"
        if reason:
            self.since = now
        if not reason or before is None:
            return None
        start, end = suspension or (before, now)
        return UnobservedPeriod(started_at=max(start, before), ended_at=max(end, before), reason=reason)


def make_monitoring_gap_incident(
    gap: UnobservedPeriod, former: tuple[str, int | None] | None, snapshot: Snapshot
) -> Incident:
    """The row of the timeline for an unobserved period; `former` is the Primary before it, with its term."""
    text = f"Not observed for {format_measured_duration(gap.duration_s)}"
    if former and (primary := snapshot.replica_set.primary):
        is_same = former == (primary.name, primary.term)
        text += f"; {'same Primary and term' if is_same else f'{primary.name} is Primary in a new term'} afterwards"
    return Incident(
        id=make_incident_id(gap.started_at, NOT_OBSERVED_CODE),
        kind="event",
        cause=Cause(code=NOT_OBSERVED_CODE, text=text),
        started_at=gap.started_at,
        ended_at=gap.ended_at,
        unobserved_periods=(gap,),
    )
