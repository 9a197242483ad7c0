"""The history: incidents with their repairs and gaps, changes, and other events, the newest first."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import datetime, timedelta

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.base.values.text import pluralize
from console.base.values.times import format_time
from console.change.journal import RunState, events
from console.cluster.incidents.incident import Incident, describe_interruptions
from console.cluster.incidents.naming import describe_election
from console.cluster.incidents.observation import NOT_OBSERVED_CODE
from console.presentation.incidents import find_mentioned_incident, present_events, present_incident
from console.presentation.records import describe_outcome
from console.presentation.rows import Row, Section, Status, StatusLevel, make_labelled_rows

TABS = ("all", "incidents", "changes")
GAP_TOLERANCE = timedelta(seconds=5)
"""How long after a gap an incident may begin, and still be counted as found at its end.

Such an incident begins with the first snapshot after the gap.
"""
STEP_STATUS_BY_OUTCOME = {"success": Status("done", StatusLevel.OK), "failure": Status("failed", StatusLevel.FAILED)}


class HistoryEntry(Immutable, kw_only=True):
    """An incident, a change or an event."""

    key: str
    at: datetime
    incident: Incident | None = None
    """Its row of the timeline. For a change, that row has the observed effects."""
    change: RunState | None = None
    parent: Incident | None = None
    """The incident below which this entry is listed."""

    @property
    def is_incident(self) -> bool:
        return bool(self.incident and self.incident.is_failure)

    @property
    def summary(self) -> str:
        """Time, title and result in one line."""
        return "  ".join(filter(None, (format_time(self.at), self.title, self.result)))

    @property
    def failure(self) -> Incident | None:
        """The incident that it is, or belongs to."""
        return self.incident if self.is_incident else self.parent

    @property
    def subject(self) -> str:
        """What happened, such as `db1 failed, db2 took over` or `Drain app2`."""
        if self.change:
            is_corrupt = self.change.outcome is Outcome.CORRUPT
            return "a record" if is_corrupt else self.change.title or self.change.action_and_target
        return self.incident.title if self.incident else ""

    @property
    def title(self) -> str:
        """The subject; for a change also who made it and why: `ann: drain app2 ("patch")`."""
        if self.change is None:
            return self.subject
        reason = f' ("{self.change.reason}")' if self.change.reason else ""
        return f"{self.change.operator or 'unknown'}: {self.subject[:1].lower()}{self.subject[1:]}{reason}"

    @property
    def election_text(self) -> str:
        """Who became Primary through a change: `db2 took over`. It is empty for other entries."""
        elections = self.incident.elections if self.change and self.incident else ()
        return ", then ".join(map(describe_election, elections))

    @property
    def result(self) -> str:
        """What clients got. For a change that was not completed, the text first says how it ended."""
        if change := self.change:
            clients = change.client_impact
            ending = describe_outcome(change.outcome, "" if change.has_begun else change.message)
            if not clients:
                return ending
            return clients if change.outcome is Outcome.DONE else f"{ending}; {clients}"
        parts = self.incident.interruptions if self.incident else ()
        groups = ([part for part in parts if part.service == name] for name in ("requests", "writes"))
        impact = ", ".join(describe_interruptions(*group, is_brief=True) for group in groups if group)
        return impact or ("not yet recovered" if self.incident and self.incident.is_open else "")


def build_history(timeline: Sequence[Incident], changes: Iterable[RunState] | None) -> list[HistoryEntry]:
    """The rows of the timeline and all changes; the entries that belong to an incident follow it, oldest first.

    Of changes with the same run, the first one is used. `changes` is None without a journal, as in a saved period.
    """
    effects_by_run = {row.actions[0].run_id: row for row in timeline if row.kind == "change"}
    unique: dict[str, RunState] = {}
    for number, change in enumerate(_list_recorded_changes(timeline) if changes is None else changes):
        unique.setdefault(change.run_id or f"record {change.records[0].seq if change.records else number}", change)
    for change in _list_recorded_changes(timeline):  # a replay reaches further back than the newest changes
        if change.run_id:
            unique.setdefault(change.run_id, change)
    failures = [row for row in timeline if row.is_failure]
    entries = [
        HistoryEntry(key=row.id, at=row.started_at, incident=row, parent=_find_gap_parent(row, failures))
        for row in timeline
        if row.kind != "change"
    ]
    for key, change in unique.items():
        parent = next((failure for failure in failures if _is_repair(change, failure)), None)
        row = effects_by_run.get(key)
        entries.append(HistoryEntry(key=key, at=change.at, incident=row, change=change, parent=parent))
    folded = sorted((entry for entry in entries if entry.parent), key=lambda entry: entry.at)
    newest_first = sorted((entry for entry in entries if not entry.parent), key=lambda entry: entry.at, reverse=True)
    return [row for entry in newest_first for row in (entry, *(e for e in folded if e.parent is entry.incident))]


def select_entries(entries: Iterable[HistoryEntry], tab: str) -> list[HistoryEntry]:
    """The entries of one of `TABS`; among the changes, repairs are not folded."""
    if tab == "changes":
        changes = (replace(entry, parent=None) for entry in entries if entry.change)
        return sorted(changes, key=lambda entry: entry.at, reverse=True)
    return [entry for entry in entries if tab == "all" or entry.failure]


def count_entries(entries: Iterable[HistoryEntry], tab: str) -> int:
    """Count the entries of a tab. The tab of incidents does not count the entries that are listed below them."""
    return sum(entry.is_incident or tab != "incidents" for entry in select_entries(entries, tab))


def find_first_key(entries: Collection[HistoryEntry], now: datetime, *, is_replay: bool) -> str | None:
    """The entry to select: the incident that the dashboard mentions; in a replay, what happened at that time."""
    failures = [entry.incident for entry in entries if entry.is_incident and entry.incident]
    if not is_replay and (mentioned := find_mentioned_incident(failures, now)):
        return mentioned.id
    still_open = (failure.id for failure in failures if failure.started_at <= now <= (failure.ended_at or now))
    return next(still_open, next((entry.key for entry in entries if entry.at <= now), None) if is_replay else None)


def list_journal_warnings(entries: Iterable[HistoryEntry]) -> Iterator[str]:
    changes = [entry.change for entry in entries if entry.change]
    if corrupt := sum(change.outcome is Outcome.CORRUPT for change in changes):
        yield f"The journal has {pluralize(corrupt, 'corrupt record')}."
    if unfinished := [change.action_and_target for change in changes if change.outcome is Outcome.INTERRUPTED]:
        yield f"Unfinished: {', '.join(unfinished)}. Press u to resume, roll back or close."


def present_entry(entry: HistoryEntry) -> list[Section]:
    """Return the details of an entry: its summary, the steps of a change, and the events that were observed."""
    observed = [event for event in entry.incident.entries if not event.operator] if entry.incident else []
    sections = [Section("Events", present_events(entry.incident, observed) if entry.incident else [])]
    if change := entry.change:
        facts = {
            "who": change.operator or "unknown",
            "when": format_time(change.at),
            "why": change.reason,
            "result": describe_outcome(change.outcome, change.message.removeprefix(f"{entry.subject}: ")),
            "clients": change.client_impact,
            "election": entry.election_text,
        }
        sections[:0] = [Section("Change", make_labelled_rows(facts)), Section("Steps", _present_steps(change))]
    elif entry.incident:
        sections.insert(0, Section(entry.incident.kind, present_incident(entry.incident)))
    return [section for section in sections if section.rows]


def _list_recorded_changes(timeline: Iterable[Incident]) -> Iterator[RunState]:
    for action in (row.actions[0] for row in timeline if row.kind == "change"):
        outcome = Outcome.RUNNING if action.outcome == "running" else Outcome(action.outcome)
        who = action.operator
        yield RunState(
            run_id=action.run_id, at=action.at, operator=who, action=action.title, reason=action.reason, outcome=outcome
        )


def _find_gap_parent(row: Incident, failures: Iterable[Incident]) -> Incident | None:
    """Return the incident that a gap in the observation belongs to; None if it has none, or the row is no gap."""
    if row.cause.code != NOT_OBSERVED_CODE or row.ended_at is None:
        return None
    begun = (failure for failure in failures if failure.started_at <= row.ended_at + GAP_TOLERANCE)
    return next((failure for failure in begun if row.started_at <= (failure.ended_at or row.started_at)), None)


def _is_repair(change: RunState, failure: Incident) -> bool:
    """Whether a change began during the incident, on one of its nodes or on the whole cluster."""
    if not failure.started_at <= change.at <= (failure.ended_at or change.at):
        return False
    subjects = (*failure.cause.subjects, *(problem.subject for problem in failure.problems))
    return change.target in subjects if change.target else change.has_begun


def _present_steps(change: RunState) -> list[Row]:
    """Each step and each rollback that was started, with its result."""
    rows: dict[tuple[bool, int | None], Row] = {}
    started = None
    for record in change.records:
        key = isinstance(record.event, events.StepUndo | events.StepUndone), record.step
        if isinstance(record.event, events.Intent):
            label = f"{'roll back ' if key[0] else ''}{record.step or ''}"
            rows[key] = Row(label, record.event.description, Status("started", StatusLevel.CHANGING))
            started = key
        elif isinstance(record.event, events.StepVerified | events.StepUndone) and key in rows:
            rows[key] = rows[key]._replace(status=STEP_STATUS_BY_OUTCOME.get(record.outcome or "", rows[key].status))
        elif isinstance(record.event, events.StepResult) and record.event.is_withdrawn and started:
            rows[started] = rows[started]._replace(status=Status("not sent", StatusLevel.CHANGING))
        elif isinstance(record.event, events.StageReached):
            rows[False, -record.seq] = Row("stage", record.event.title)
    return list(rows.values())
