"""The timeline: incidents with what operators did, each change with its effects, and other events."""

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


class _ChangeRow:
    """Collects the row of a change in the journal: events of its target are its effects while it runs."""

    def __init__(self, records: Sequence[TimelineEntry]) -> None:
        first = records[0]
        self.finished_at = records[-1].at
        self.action = OperatorAction(
            at=first.at,
            operator=first.operator,
            title=first.title,
            run_id=first.run_id,
            reason=first.reason,
            outcome=first.outcome or "running",
        )
        self.activity = first.activity
        self.target = (first.activity and first.activity.target) or first.subject
        self.has_effects = first.outcome not in (Outcome.REFUSED, Outcome.RECORDED, Outcome.CORRUPT)
        self._goes_as_planned = first.outcome in (Outcome.DONE, Outcome.RUNNING)
        has_ended = first.outcome not in (Outcome.RUNNING, Outcome.INTERRUPTED)
        self._delay = GRACE_PERIOD_AFTER_CHANGE if has_ended else UNFINISHED_ACTION_EFFECT_WINDOW
        self.entries = list(records)
        self.effects: list[Incident] = []

    def covers(self, at: datetime, tolerance: timedelta = timedelta()) -> bool:
        return self.has_effects and self.action.at - at <= tolerance and at - self.finished_at <= self._delay

    def has_caused_election(self, incident: Incident) -> bool:
        """Whether the incident is only an election that followed from this change.

        The servers keep the reason of the latest election alone. An earlier one in an idle set looks like a failure of
        the former Primary if that was restarted afterwards; it is none if this change was made to that member.
        """
        if not incident.elections or (self.activity and self.activity.effect in EFFECTS_WITHOUT_ELECTION):
            return False
        elected_at = incident.elections[0].at
        if not self.covers(elected_at, CLOCK_TOLERANCE if incident.is_reconstructed else timedelta()):
            return False
        if not incident.is_failure:
            return True
        is_repair = self.activity is not None and self.activity.effect.returns_to_service
        began_with_it = self.action.at - incident.started_at <= IDLE_WRITE_INTERVAL + CLOCK_TOLERANCE
        is_planned = incident.cause.subjects == (self.target,) and self._goes_as_planned and not is_repair
        return incident.is_reconstructed and is_planned and began_with_it and self.is_running_at(elected_at)

    def is_running_at(self, at: datetime) -> bool:
        return self.action.at <= at <= self.finished_at

    def explains(self, incident: Incident) -> bool:
        """Whether it was planned, which the servers do not remember and a console without the lease does not see."""
        if not self.covers(incident.started_at, CLOCK_TOLERANCE if incident.is_reconstructed else timedelta()):
            return False
        is_target = incident.cause.subjects == (self.target,)
        if not incident.is_failure:
            return is_target
        if not (is_target and self.activity and self.activity.effect.stops_service) or incident.interruptions:
            return False
        if self.activity.effect.is_temporary:
            return incident.started_at <= self.finished_at and self._goes_as_planned
        return self._goes_as_planned

    def add_effect(self, entry: TimelineEntry) -> None:
        activity = self.activity
        is_stop = entry.is_failure and entry.node_name == self.target and not entry.stopped_by
        if is_stop and activity and activity.effect.stops_service:
            entry = replace(entry, stopped_by=activity.action, message=f"{self.target}: stopped by {activity.action}")
        self.entries.append(entry)

    def to_row(self, number: int) -> Incident:
        entries = tuple(sorted(self.entries, key=lambda entry: entry.at))
        return Incident(
            id=make_incident_id(self.action.at, self.action.run_id or f"record-{number}"),
            kind="change",
            cause=Cause(code="change", text=self.action.describe(), subjects=(self.target,) if self.target else ()),
            started_at=entries[0].at,
            ended_at=entries[-1].at,
            consequences=tuple(part for effect in self.effects for part in effect.consequences),
            interruptions=tuple(part for effect in self.effects for part in effect.interruptions),
            actions=(self.action,),
            elections=tuple(election for effect in self.effects for election in effect.elections),
            entries=entries,
        )


def build_timeline(incidents: Iterable[Incident], entries: Iterable[TimelineEntry]) -> tuple[Incident, ...]:
    """All rows, the newest first; `entries` are the records of the journal, and events outside of incidents."""
    ordered = sorted(entries, key=lambda entry: entry.at)
    runs = _collect_runs(ordered)
    rows = []
    unexplained = []
    for incident in incidents:
        if run := _find_explaining_run(incident, runs):
            run.effects.append(incident)
            for entry in incident.entries:
                run.add_effect(entry)
        else:
            rows.append(_add_actions(incident, runs))
    for entry in (entry for entry in ordered if not entry.operator):
        running = [
            run for run in runs if run.covers(entry.at) or (entry.kind, entry.subject) == ("lease", run.action.run_id)
        ]
        own = (run for run in running if run.target and run.target == entry.node_name)
        # An election or a lease names no target: it belongs to the newest change, as a new Primary to `step-down db1`.
        follows_any_change = entry.is_side_effect or entry.kind in ("hold", "lease")
        if run := next(own, running[0] if running and follows_any_change else None):
            run.add_effect(entry)
        else:
            unexplained.append(entry)
    rows += [*(run.to_row(len(runs) - index) for index, run in enumerate(runs)), *_group_events(unexplained)]
    return tuple(sorted(rows, key=lambda row: row.started_at, reverse=True))


def _find_explaining_run(incident: Incident, runs: Sequence[_ChangeRow]) -> _ChangeRow | None:
    """Return the run that explains an incident, if there is one.

    For an election, the change that was running comes before the one that followed, and before its runbook.
    """
    if causes := [run for run in runs if run.has_caused_election(incident)]:
        return max(causes, key=lambda run: (bool(run.target), run.is_running_at(incident.elections[0].at)))
    return next((run for run in runs if run.explains(incident)), None)


def _collect_runs(entries: Iterable[TimelineEntry]) -> list[_ChangeRow]:
    """The newest first."""
    records: dict[object, list[TimelineEntry]] = {}
    for entry in entries:
        if entry.operator:
            records.setdefault(entry.run_id or (entry.at, entry.title), []).append(entry)
    return [_ChangeRow(group) for group in reversed(records.values())]


def _add_actions(incident: Incident, runs: Iterable[_ChangeRow]) -> Incident:
    """The journal knows more than the lease: results, short runs, and repairs without the lease."""
    if not incident.is_failure:
        return incident
    actions = {action.run_id: action for action in incident.actions}
    for run in runs:
        is_during = incident.started_at <= run.action.at <= (incident.ended_at or run.action.at)
        if run.has_effects and (is_during or run.covers(incident.started_at) or run.action.run_id in actions):
            actions[run.action.run_id] = run.action
    return replace(incident, actions=tuple(sorted(actions.values(), key=lambda action: action.at)))


def _group_events(entries: Iterable[TimelineEntry]) -> Iterator[Incident]:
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
