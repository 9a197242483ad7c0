"""Builds the timeline, whose rows are incidents, changes by operators, and groups of other events.

1. Each change in the journal is a row.
2. An incident that a change has caused on purpose is no row of its own, but an effect of that change.
3. Any other incident is a row, with the changes that ran during it.
4. An event belongs to the running change of its node. The remaining events are grouped by their times.

Example: `restart db1` causes an election, and db1 is down for 20 s. The timeline has one row, with both as its effects.
"""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime, timedelta

from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.cluster.events.grouping import GROUPING_WINDOW_S, summarize_changes
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.findings.recurrence import GRACE_PERIOD_AFTER_CHANGE
from console.cluster.incidents.incident import Cause, Incident, OperatorAction
from console.cluster.incidents.naming import make_incident_id
from console.cluster.snapshot.activity import Effect

UNFINISHED_ACTION_EFFECT_WINDOW = timedelta(minutes=10)
"""How long a change without an end in the journal explains events."""
CLOCK_TOLERANCE = timedelta(seconds=2)
"""Servers remember times in whole seconds."""
IDLE_WRITE_INTERVAL = timedelta(seconds=10)
"""A remembered election begins with the last write before it, and a Primary without clients writes only this often."""
EFFECTS_WITHOUT_ELECTION = (Effect.DRAIN, Effect.MAINT, Effect.READY)


class _Change:
    """One change in the journal, which collects the incidents and events that are its effects."""

    def __init__(self, records: Sequence[TimelineEntry]) -> None:
        first = records[0]
        self.action = OperatorAction(
            at=first.at,
            operator=first.operator,
            title=first.title,
            run_id=first.run_id,
            reason=first.reason,
            outcome=first.outcome or "running",
        )
        self.finished_at = records[-1].at
        self.activity = first.activity
        self.effect = first.activity.effect if first.activity else Effect.OTHER
        self.target = first.action_target or first.subject
        self.can_have_effects = first.outcome not in (Outcome.REFUSED, Outcome.RECORDED, Outcome.CORRUPT)
        self._goes_as_planned = first.outcome in (Outcome.DONE, Outcome.RUNNING)
        self._has_ended = first.outcome not in (Outcome.RUNNING, Outcome.INTERRUPTED)
        self.entries = list(records)
        self.incidents: list[Incident] = []

    def is_running_at(self, at: datetime) -> bool:
        return self.action.at <= at <= self.finished_at

    def covers(self, at: datetime, tolerance: timedelta = timedelta()) -> bool:
        """Whether something at this time can be an effect: the change was running then, or shortly before."""
        if not self.can_have_effects or self.action.at - at > tolerance:
            return False
        window = GRACE_PERIOD_AFTER_CHANGE if self._has_ended else UNFINISHED_ACTION_EFFECT_WINDOW
        return at - self.finished_at <= window

    def has_caused_election(self, incident: Incident) -> bool:
        """Whether the incident is only an election that followed from this change."""
        if not incident.elections or self.effect in EFFECTS_WITHOUT_ELECTION:
            return False
        if not self.covers(incident.elections[0].at, _get_tolerance(incident)):
            return False
        return not incident.is_failure or self._is_mistaken_for_failure(incident)

    def _is_mistaken_for_failure(self, incident: Incident) -> bool:
        """Whether the failure of a Primary that the servers seem to remember is the election by this change.

        The servers keep the reason of the latest election alone. An earlier one in an idle set looks like a failure of
        the former Primary if that was restarted afterwards.
        """
        if not incident.is_reconstructed or not self._is_about_target(incident):
            return False
        if not self._goes_as_planned or self.effect.returns_to_service:  # a return is the repair of a real failure
            return False
        began_with_change = self.action.at - incident.started_at <= IDLE_WRITE_INTERVAL + CLOCK_TOLERANCE
        return began_with_change and self.is_running_at(incident.elections[0].at)

    def explains(self, incident: Incident) -> bool:
        """Whether the incident is what this change was meant to do to its target.

        The servers do not remember that a stop was planned, and a console without the lease does not see it.
        """
        if not self.covers(incident.started_at, _get_tolerance(incident)) or not self._is_about_target(incident):
            return False
        return not incident.is_failure or self._is_planned_stop(incident)

    def _is_planned_stop(self, incident: Incident) -> bool:
        """Whether a failure of the target is its stop by this change, which has interrupted no client."""
        if not self.effect.stops_service or not self._goes_as_planned or incident.interruptions:
            return False
        if self.effect.is_temporary:  # after a restart, the node should be up
            return incident.started_at <= self.finished_at
        return True

    def _is_about_target(self, incident: Incident) -> bool:
        return incident.cause.subjects == (self.target,)

    def may_own(self, event: TimelineEntry) -> bool:
        """Whether an event has happened during this change, or is about its lease."""
        is_own_lease = event.kind == "lease" and event.subject == self.action.run_id
        return is_own_lease or self.covers(event.at)

    def add_incident(self, incident: Incident) -> None:
        self.incidents.append(incident)
        for event in incident.entries:
            self.add_event(event)

    def add_event(self, event: TimelineEntry) -> None:
        """Add an event as an effect. The loss of a target that this change stops is named as that stop."""
        is_loss_of_target = event.is_failure and event.node_name == self.target and not event.stopped_by
        if is_loss_of_target and self.activity and self.effect.stops_service:
            action = self.activity.action
            event = replace(event, stopped_by=action, message=f"{self.target}: stopped by {action}")
        self.entries.append(event)

    def to_row(self, number: int) -> Incident:
        entries = tuple(sorted(self.entries, key=lambda entry: entry.at))
        return Incident(
            id=make_incident_id(self.action.at, self.action.run_id or f"record-{number}"),
            kind="change",
            cause=Cause(code="change", text=self.action.describe(), subjects=(self.target,) if self.target else ()),
            started_at=entries[0].at,
            ended_at=entries[-1].at,
            consequences=tuple(part for incident in self.incidents for part in incident.consequences),
            interruptions=tuple(part for incident in self.incidents for part in incident.interruptions),
            actions=(self.action,),
            elections=tuple(election for incident in self.incidents for election in incident.elections),
            entries=entries,
        )


def build_timeline(incidents: Iterable[Incident], entries: Iterable[TimelineEntry]) -> tuple[Incident, ...]:
    """Return all rows, the newest first. `entries` are the records of the journal, and events outside of incidents."""
    ordered = sorted(entries, key=lambda entry: entry.at)
    changes = _collect_changes(entry for entry in ordered if entry.operator)
    rows = []
    for incident in incidents:
        if change := _find_change_of_incident(incident, changes):
            change.add_incident(incident)
        else:
            rows.append(_add_actions(incident, changes))
    other_events = []
    for event in (entry for entry in ordered if not entry.operator):
        if change := _find_change_of_event(event, changes):
            change.add_event(event)
        else:
            other_events.append(event)
    rows += [change.to_row(len(changes) - index) for index, change in enumerate(changes)]
    rows += _group_events(other_events)
    return tuple(sorted(rows, key=lambda row: row.started_at, reverse=True))


def _collect_changes(records: Iterable[TimelineEntry]) -> list[_Change]:
    """Return the changes in these records of the journal, the newest first."""
    records_by_run: dict[object, list[TimelineEntry]] = {}
    for record in records:
        records_by_run.setdefault(record.run_id or (record.at, record.title), []).append(record)
    return [_Change(group) for group in reversed(records_by_run.values())]


def _get_tolerance(incident: Incident) -> timedelta:
    """Return how inexact the times of an incident can be. A reconstructed one has them from the servers."""
    return CLOCK_TOLERANCE if incident.is_reconstructed else timedelta()


def _find_change_of_incident(incident: Incident, changes: Sequence[_Change]) -> _Change | None:
    """Return the change of which an incident is an effect (rule 2), if there is one.

    Several may fit an election. Then one with a target comes before its runbook, and a running one before the next.
    """
    causes = [change for change in changes if change.has_caused_election(incident)]
    if causes:
        elected_at = incident.elections[0].at
        return max(causes, key=lambda change: (bool(change.target), change.is_running_at(elected_at)))
    return next((change for change in changes if change.explains(incident)), None)


def _find_change_of_event(event: TimelineEntry, changes: Sequence[_Change]) -> _Change | None:
    """Return the change of which an event is an effect (rule 4), if there is one."""
    candidates = [change for change in changes if change.may_own(event)]
    for change in candidates:
        if change.target and change.target == event.node_name:
            return change
    # An election or a lease names no target: it belongs to the newest change, as a new Primary to `step-down db1`.
    follows_any_change = event.is_side_effect or event.kind in ("hold", "lease")
    if candidates and follows_any_change:
        return candidates[0]
    return None


def _add_actions(incident: Incident, changes: Iterable[_Change]) -> Incident:
    """Return a failure with the changes that ran during it (rule 3).

    It has those that the lease has shown. The journal knows more: results, short runs, and repairs without the lease.
    """
    if not incident.is_failure:
        return incident
    action_by_run = {action.run_id: action for action in incident.actions}
    for change in (change for change in changes if change.can_have_effects):
        is_known = change.action.run_id in action_by_run
        if is_known or change.covers(incident.started_at) or _has_begun_during(change, incident):
            action_by_run[change.action.run_id] = change.action
    return replace(incident, actions=tuple(sorted(action_by_run.values(), key=lambda action: action.at)))


def _has_begun_during(change: _Change, incident: Incident) -> bool:
    if change.action.at < incident.started_at:
        return False
    return incident.ended_at is None or change.action.at <= incident.ended_at


def _group_events(entries: Iterable[TimelineEntry]) -> Iterator[Incident]:
    """Yield one row for each series of events without a long pause between them."""
    groups: list[list[TimelineEntry]] = []
    for entry in entries:
        if not groups or (entry.at - groups[-1][-1].at).total_seconds() > GROUPING_WINDOW_S:
            groups.append([])
        groups[-1].append(entry)
    for group in map(tuple, groups):
        cause = Cause(code="event", text=summarize_changes(group).message)
        start = group[0].at
        yield Incident(
            id=make_incident_id(start, "event"),
            kind="event",
            cause=cause,
            started_at=start,
            ended_at=group[-1].at,
            entries=group,
        )
