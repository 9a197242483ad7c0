"""Who did what, at a terminal: one table for `timeline`, `journal team` and `journal show`."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby

from console.base.values.outcome import Outcome
from console.base.values.text import pluralize
from console.base.values.times import format_date, format_time, format_time_of_day
from console.change.journal import Record, RunState, list_past_changes
from console.cli.output.page import (
    BLANK_LINE,
    lay_out_details,
    lay_out_rows,
    lay_out_status,
    lay_out_text,
    make_symbol_span,
)
from console.presentation.history import HistoryEntry, build_history
from console.presentation.incidents import present_events, present_incident
from console.presentation.lines import Line, Span
from console.presentation.records import describe_outcome, is_failure, label_record, summarize_record
from console.presentation.rows import Row, Status, StatusLevel

LEVEL_BY_OUTCOME = {
    Outcome.DONE: StatusLevel.OK,
    Outcome.RUNNING: StatusLevel.CHANGING,
    Outcome.ROLLED_BACK: StatusLevel.OFF,
    Outcome.UNKNOWN: StatusLevel.UNKNOWN,
    **dict.fromkeys((Outcome.FAILED, Outcome.PARTIAL, Outcome.INCOMPLETE, Outcome.INTERRUPTED), StatusLevel.WARNING),
    **dict.fromkeys((Outcome.REFUSED, Outcome.CORRUPT), StatusLevel.FAILED),
}
TITLE_INDENT = len("00:00  ●  ")


def lay_out_history(
    subject: str, entries: Sequence[HistoryEntry], width: int, *, with_events: bool = False
) -> list[Line]:
    """Lay out a summary of the entries, then a row for each, with the details of each incident."""
    titles = [Span(title, StatusLevel.QUIET) for title in ("UTC", "", "who did what", "result", "run")]
    heading, *rows = lay_out_rows([titles, *map(_make_cells, entries)], width)
    lines = [*lay_out_status(_summarize(subject, entries), width), BLANK_LINE, *heading]
    day = ""
    for entry, row in zip(entries, rows, strict=True):
        if not entry.parent and day != format_date(entry.at):
            day = format_date(entry.at)
            lines.append((Span(day, StatusLevel.PROMINENT),))
        lines += row
        lines += lay_out_details(list(_list_details(entry, with_events)), width, TITLE_INDENT + 2)
    return lines


def lay_out_changes(subject: str, changes: Iterable[RunState], width: int) -> list[Line]:
    return lay_out_history(subject, build_history((), changes), width)


def lay_out_records(records: Sequence[Record], width: int) -> list[Line]:
    """Lay out the newest change, then the records in order of time, below the title of their run."""
    entries = {
        change.run_id: HistoryEntry(key=change.run_id, at=change.at, change=change)
        for change in list_past_changes(records)
        if change.run_id
    }
    lines = []
    if newest := next((entries[run] for run in map(_get_run, reversed(records)) if run in entries), None):
        answer = f"Last change: {newest.title}: {_describe_result(newest)}"
        lines += lay_out_status(Status(answer, _classify(newest)), width)
    rows = lay_out_rows(list(map(_make_record_cells, records)), width, indent=2, right_aligned=(0,))
    for (run, day), group in groupby(zip(records, rows, strict=True), lambda pair: _make_group_key(pair[0])):
        title = f"{day} UTC, run {run}, {entries[run].title}" if run in entries else f"{day} UTC"
        lines += [BLANK_LINE] if lines else []
        lines += lay_out_text(Span(title, StatusLevel.PROMINENT), width)
        lines += (line for _, row in group for line in row)
    return lines


def _summarize(subject: str, entries: Sequence[HistoryEntry]) -> Status:
    incidents = [entry.incident for entry in entries if entry.is_incident and entry.incident]
    changes = [entry.change for entry in entries if entry.change]
    counts = {"incident": len(incidents), "change": len(changes), "event": len(entries) - len(incidents) - len(changes)}
    totals = ", ".join(pluralize(count, noun) for noun, count in counts.items() if count)
    problems = {
        "not yet recovered": sum(incident.is_open for incident in incidents),
        "unfinished": sum(change.outcome is Outcome.INTERRUPTED for change in changes),
        "with an unknown result": sum(change.outcome is Outcome.UNKNOWN for change in changes),
        "corrupt": sum(change.outcome is Outcome.CORRUPT for change in changes),
    }
    remarks = [f"{count} {state}" for state, count in problems.items() if count]
    text = "; ".join((f"{subject}: {totals}", *remarks, "the newest first"))
    return Status(text, StatusLevel.WARNING if remarks else StatusLevel.PLAIN)


def _make_cells(entry: HistoryEntry) -> list[Span]:
    """Return the cells of an entry.

    One that belongs to an incident has its time in its title, which keeps the first column in order.
    """
    level = _classify(entry)
    result = Span(_describe_result(entry), level)
    run = Span(entry.change.run_id if entry.change else "", StatusLevel.QUIET)
    if entry.parent:
        time = format_time(entry.at, "minutes", entry.parent.started_at, zone=False)
        return [Span(""), Span(""), Span(f"└ {time} {entry.title}"), result, run]
    title = Span(entry.title, StatusLevel.PROMINENT if entry.is_incident else StatusLevel.PLAIN)
    return [Span(format_time_of_day(entry.at, "minutes", zone=False)), make_symbol_span(level), title, result, run]


def _classify(entry: HistoryEntry) -> StatusLevel:
    if entry.change:
        return LEVEL_BY_OUTCOME.get(entry.change.outcome, StatusLevel.INFO)
    if entry.incident and entry.is_incident:
        return StatusLevel.FAILED if entry.incident.is_open else StatusLevel.WARNING
    return StatusLevel.INFO


def _describe_result(entry: HistoryEntry) -> str:
    return describe_outcome(entry.change.outcome) if entry.change and _get_obstacle(entry) else entry.result


def _get_obstacle(entry: HistoryEntry) -> str | None:
    """Why a change was refused, or a record is corrupt; that is too long for a column."""
    change = entry.change
    is_rejected = change and not change.has_begun and change.outcome in (Outcome.REFUSED, Outcome.CORRUPT)
    return change.message if change and change.message and is_rejected else None


def _list_details(entry: HistoryEntry, with_events: bool) -> Iterator[Row]:
    if obstacle := _get_obstacle(entry):
        yield Row("because", obstacle)
    if entry.election_text:
        yield Row("election", entry.election_text)
    if entry.incident and entry.is_incident:
        yield from present_incident(entry.incident, with_operators=False)  # their changes have rows
    if entry.incident and with_events:
        yield from present_events(entry.incident, entry.incident.entries)


def _get_run(record: Record) -> str:
    return record.run_id or record.run_or_runbook_id


def _make_group_key(record: Record) -> tuple[str, str]:
    return _get_run(record), format_date(record.at)


def _make_record_cells(record: Record) -> list[Span]:
    step = f"step {record.step}" if record.step else ""
    label = label_record(record)
    if step:
        label = label.replace("step", step) if label.startswith("step") else f"{step}: {label}"
    return [
        Span(str(record.seq), StatusLevel.QUIET),
        Span(format_time_of_day(record.at, zone=False)),
        Span(label, StatusLevel.FAILED if is_failure(record) else StatusLevel.PLAIN),
        Span(summarize_record(record)),
    ]
