"""The data source of all screens: the session, its newest snapshot, and the changes since the console started."""

from datetime import datetime
from typing import TYPE_CHECKING

from textual.dom import DOMNode
from textual.signal import Signal

from console.cluster.events.grouping import EventLog
from console.ports.system.error import OperatorError
from console.tui.terminal.internals import get_time

if TYPE_CHECKING:
    from console.change.model.action import Reversal
    from console.cluster.assessment.verdict import Verdict
    from console.cluster.events.changes import ChangeTracker
    from console.cluster.snapshot import Snapshot
    from console.session import Session
    from console.tui.reversals import Reversals

KEPT = 500
ALMOST = 0.95
"""A snapshot is due after this part of the interval, because timers are not exact."""


class Feed:
    """Publishes snapshots and events to the screens."""

    def __init__(self, owner: DOMNode) -> None:
        self.changed: Signal[Snapshot] = Signal(owner, "snapshot")
        self.events = EventLog(KEPT)
        """Newest first."""
        self.snapshot: Snapshot | None = None
        self.since: datetime | None = None
        """When recording of events began; earlier ones are only in the journal."""
        self.noting = True
        """Whether changes are recorded as events; False during the first read of all sources."""
        self.paused = False
        """Whether the screens keep their snapshot; the cluster is still read, and events are still recorded."""
        self.interrupted: tuple[str, ...] = ()
        """One line for each change and runbook that was interrupted and can be resumed."""
        self.verdict: Verdict | None = None
        """The state of the whole cluster in the newest snapshot, also while the screens are paused."""
        self.verdict_since: datetime | None = None
        """When this state began; None if it was so when this console started."""
        self.newest: Snapshot | None = None
        """The snapshot of the verdict."""
        self._tracker: ChangeTracker | None = None
        self._shown_s = float("-inf")
        self._session: Session | None = None
        self._reversals: Reversals | None = None

    @property
    def connected(self) -> bool:
        """Whether there is a session."""
        return self._session is not None

    @property
    def session(self) -> "Session":
        """The session. Raises OperatorError if it is not open yet."""
        if self._session is None:
            raise OperatorError("not connected yet")
        return self._session

    @property
    def worse(self) -> str:
        """What is worse since the last change, if that may be the reason; empty if nothing is."""
        care = self._session.aftercare() if self._session is not None else None
        if care is None:
            return ""
        from console.change.planning.registry import action_named
        from console.change.reports.aftercare import AftercareResult
        from console.cluster.assessment.verdict import Condition

        if care.verdict is not AftercareResult.WORSE:
            return ""
        # A change that has put something into service has made nothing worse.
        repaired = care.way_back is not None and action_named(care.way_back.action).effect.takes_out
        fails = self.verdict is not None and self.verdict.condition is not Condition.HEALTHY
        return "" if repaired or fails else care.says

    @property
    def reversal(self) -> "Reversal | None":
        """The action that reverses the newest change of this console that is still in effect; None if there is none."""
        if self._session is None or self._session.run is None:
            return None
        from console.tui.reversals import Reversals

        self._reversals = self._reversals or Reversals(self._session)
        return self._reversals.next

    def note(self) -> None:
        """Start to record changes as events."""
        self.noting = True
        self.since = self.snapshot.at if self.snapshot else None

    def open(self, session: "Session") -> None:
        """Set the session, and show its snapshot."""
        self._session = session
        self.show(session.snapshot)

    def show(self, snapshot: "Snapshot") -> None:
        """Record the changes in a new snapshot, and publish it to the screens."""
        from console.cluster.assessment.verdict import Condition, verdict
        from console.cluster.events.changes import ChangeTracker

        self._tracker = self._tracker or ChangeTracker()
        for change in self._tracker.advance(snapshot):
            if self.noting:
                self.events.appendleft((snapshot.at, change))
        now = verdict(snapshot)
        if self.verdict is None or now.condition is not self.verdict.condition:
            began = self.verdict is not None and self.verdict.condition is not Condition.READING
            self.verdict_since = snapshot.at if began else None
        self.verdict = now
        self.newest, self._shown_s = snapshot, get_time()
        if self.snapshot is None or not self.paused:
            self.snapshot = snapshot
        self.changed.publish(self.snapshot)

    def pause(self, paused: bool) -> None:
        """Pause live updates, or resume them with the newest snapshot."""
        self.paused = paused
        if self.newest is not None:
            self.show(self.newest)

    @property
    def newest_at(self) -> datetime:
        """The time of the newest snapshot. Raises OperatorError if there is none yet."""
        if self.newest is None:
            raise OperatorError("not connected yet")
        return self.newest.at

    @property
    def held_s(self) -> float:
        """How far the snapshot on screen is behind the newest one, in seconds."""
        if self.snapshot is None or self.newest is None:
            return 0.0
        return (self.newest.at - self.snapshot.at).total_seconds()

    def tick(self) -> None:
        """Publish the current snapshot to update numbers and ages."""
        if self._session is not None:
            self.show(self._session.snapshot)

    def tick_if_due(self) -> None:
        """The same, unless a snapshot was published within the present interval."""
        if self._session is not None and get_time() - self._shown_s >= ALMOST * self._session.watch.numbers_every_s:
            self.tick()

    def use(self) -> None:
        """Note that the operator uses the console."""
        if self._session is not None:
            self._session.watch.use()
