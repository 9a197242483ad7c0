"""One event of the timeline. All times are by this machine's clock."""

from datetime import datetime

from msgspec import field

from console.base.values.immutable import Immutable
from console.cluster.events.kinds import FAILURE_STATES_BY_EVENT_KIND, SERVING_STATES, SIDE_EFFECT_EVENT_KINDS
from console.cluster.snapshot.activity import Activity, Effect


class TimelineEntry(Immutable, kw_only=True):
    """One event: a change that was seen, or a record of what an operator did."""

    at: datetime
    kind: str
    """A kind of change from kinds.py; or `action`, `step`, `runbook` or `journal` for what was done."""
    tier: str
    """`app`, `balancer`, `replica_set`, `node` or `cluster`."""
    subject: str
    message: str
    before: str | None = None
    after: str | None = None
    """The new value; of what was done, its result: begun, doing, proved, done, failed …"""
    primary_gap_s: float | None = None
    """Seconds without a Primary before the present one."""
    stopped_by: str = ""
    """The change or the operator that has stopped the node; only for a planned stop."""
    operator: str = ""
    """Who has done it; empty for a change that was only observed."""
    run_id: str = field(default="", name="run")
    title: str = ""
    """What was done: `drain app2`."""
    activity: Activity | None = None
    """The action, target and effect of what was done, or of the run of another console."""
    reason: str = ""
    """The operator's reason."""
    outcome: str = ""
    """How the change ended as a whole: done, failed, refused, interrupted …; empty while it runs."""

    @property
    def node_name(self) -> str:
        """The name of the node; a pool entry is `balancer/backend/server`."""
        return self.subject.rpartition("/")[2]

    @property
    def action_target(self) -> str:
        return self.activity.target if self.activity else ""

    @property
    def is_failure(self) -> bool:
        return self.after in FAILURE_STATES_BY_EVENT_KIND.get(self.kind, ())

    @property
    def is_side_effect(self) -> bool:
        """Whether the event usually follows from a change of another node."""
        is_role_change = self.before in SERVING_STATES and self.after in SERVING_STATES
        return is_role_change or self.kind in (*SIDE_EFFECT_EVENT_KINDS, "primary")


class StoredEvent(Immutable, kw_only=True):
    """An observed event in the table `events` of a recording, whose row has the time."""

    kind: str
    tier: str
    subject: str
    before: str | None
    after: str | None
    message: str
    primary_gap_s: float | None = None
    stopped_by: str = ""
    target: str = ""
    """The target of its activity."""

    @classmethod
    def from_entry(cls, entry: TimelineEntry) -> StoredEvent:
        shared = {name: getattr(entry, name) for name in cls.__struct_fields__ if name != "target"}
        return cls(**shared, target=entry.action_target)

    def to_entry(self, at: datetime) -> TimelineEntry:
        shared = {name: getattr(self, name) for name in self.__struct_fields__ if name != "target"}
        activity = Activity("", self.target, Effect.OTHER) if self.target else None
        return TimelineEntry(at=at, activity=activity, **shared)
