"""What operators do, as snapshots show it: a planned stop is no failure."""

from collections.abc import Iterable
from datetime import datetime

from console.cluster.findings.recurrence import GRACE_PERIOD_AFTER_CHANGE
from console.cluster.findings.silent_members import SILENT_MEMBER_CODE
from console.cluster.incidents.incident import OperatorAction, Problem
from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.activity import Activity


class PlannedStopTracker:
    """The nodes that a change has stopped."""

    def __init__(self) -> None:
        self._stops: dict[str, tuple[datetime, Activity]] = {}
        """The change that has stopped each node, and when it was last seen running."""
        self._down: set[str] = set()
        self._outdated: set[tuple[str, datetime]] = set()
        self._up_since: dict[tuple[str, datetime], datetime] = {}
        """Since when a node has run despite the hold of its stop, by node and time of that stop."""

    def update(self, snapshot: Snapshot, own: Activity | None, problems: Iterable[Problem]) -> set[str]:
        """The nodes whose problems are planned; `own` is the change that this console runs."""
        for activity in (own, snapshot.lease and snapshot.lease.activity):
            if activity and activity.effect.stops_service:
                self._stops[activity.target] = snapshot.at, activity
        down = {problem.subject for problem in problems}
        for name, (seen_at, activity) in list(self._stops.items()):
            is_back = name in self._down and name not in down and seen_at != snapshot.at
            stays_stopped = name in down and not activity.effect.is_temporary
            if is_back or (abs(snapshot.at - seen_at) > GRACE_PERIOD_AFTER_CHANGE and not stays_stopped):
                del self._stops[name]
        self._down = (self._down | down) & self._stops.keys()
        return {*self._stops, *self._list_held(snapshot)}

    def _list_held(self, snapshot: Snapshot) -> set[str]:
        """Return the nodes whose holds explain that they are down.

        The hold of a stop explains nothing once its node has run for a while. Its start by a reboot is planned.
        """
        stops = {(hold.target, hold.stop.since) for hold in snapshot.holds if hold.stop}
        self._outdated &= stops
        up_since = {}
        for name, since in stops:
            part = snapshot.find_member(name) or snapshot.find_balancer(name) or snapshot.find_app_server(name)
            if part and part.health is Health.UP and name not in self._stops:
                up_since[name, since] = self._up_since.get((name, since), snapshot.at)
        self._up_since = up_since
        self._outdated |= {stop for stop, at in up_since.items() if snapshot.at - at > GRACE_PERIOD_AFTER_CHANGE}
        return {name for name, _ in stops - self._outdated}


def is_planned(problem: Problem, planned_nodes: set[str]) -> bool:
    """Whether a problem is that of a node whose stop is planned.

    The stop of a member is planned, but not that the servers stall without it.
    """
    return problem.subject.partition("/")[0] in planned_nodes and problem.code != SILENT_MEMBER_CODE


def find_running_action(snapshot: Snapshot) -> OperatorAction | None:
    """The change that holds the lease, in any console."""
    if (lease := snapshot.lease) is None:
        return None
    title = f"{lease.activity.action} {lease.activity.target}".strip() if lease.activity else lease.says
    return OperatorAction(at=snapshot.at, operator=lease.owner, title=title, run_id=lease.run, reason=lease.reason)
