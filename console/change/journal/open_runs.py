"""Selects the records of unfinished runs and runbooks while the journal is read, and forgets all others."""

from collections.abc import Iterable
from pathlib import Path

from console.base.values.outcome import Outcome
from console.change.journal import events
from console.change.journal.database import find_rows
from console.change.journal.record import Record, decode_record
from console.change.journal.run_state import list_unfinished_runs


class OpenRuns:
    """The unfinished runs and runbooks at one position in the journal."""

    def __init__(self, path: Path, records: Iterable[Record] = ()) -> None:
        self._path = path
        self._runs: dict[str, list[Record]] = {}
        self._runbooks: dict[str, list[Record]] = {}
        for record in records:
            self._select_group(record).setdefault(record.run_or_runbook_id, []).append(record)

    @property
    def records(self) -> list[Record]:
        """The records of the unfinished runs and runbooks, in the order of the journal."""
        runs = (*self._runs.values(), *self._runbooks.values())
        return sorted((record for run in runs for record in run), key=lambda record: record.seq)

    def add(self, record: Record) -> None:
        """Keep the next record of the journal if its run is unfinished, and forget the runs that it finishes.

        A run that was forgotten can become unfinished again; its earlier records are then read from the journal.
        Raises sqlite3.Error.
        """
        run = record.run_or_runbook_id
        if not run:
            return
        group = self._select_group(record)
        if run in group:
            group[run].append(record)
        elif isinstance(record.event, events.Opening):
            group[run] = [record]
        elif _may_reopen_run(record):
            group[run] = [*self._read_earlier_records(record), record]
        else:
            return
        if _ends_runbook(record):
            del group[run]
        elif isinstance(record.event, events.RunEnd):
            self._drop_finished(group[run][0].target)

    def _read_earlier_records(self, record: Record) -> list[Record]:
        """Return the records of the same run or runbook before this one. Raises sqlite3.Error."""
        group = self._select_group(record)
        records = find_run_records(self._path, record.run_or_runbook_id)
        return [other for other in records if other.seq < record.seq and self._select_group(other) is group]

    def _select_group(self, record: Record) -> dict[str, list[Record]]:
        """Return the open runbooks or the open runs, whichever the record is about."""
        return self._runbooks if isinstance(record.event, events.RunbookJournalEvent) else self._runs

    def _drop_finished(self, target: str | None) -> None:
        """Forget the finished runs with this target. The end of one run can also complete earlier ones."""
        runs = [run for run, records in self._runs.items() if records[0].target == target]
        records = sorted((record for run in runs for record in self._runs[run]), key=lambda record: record.seq)
        for run in set(runs) - {remaining.run_id for remaining in list_unfinished_runs(records)}:
            del self._runs[run]


def find_run_records(path: Path, run: str) -> list[Record]:
    """Search the whole journal for the intact records of a run or runbook. Raises sqlite3.Error."""
    records = (decode_record(*row) for row in find_rows(path, run))
    return [record for record in records if record.run_or_runbook_id == run]


def _ends_runbook(record: Record) -> bool:
    event = record.event
    return isinstance(event, events.RunbookFinished) and events.read_runbook_outcome(event.outcome).is_final


def _may_reopen_run(record: Record) -> bool:
    """Whether a run or runbook that counted as finished may be unfinished after this record.

    That is so if the record shows new work on it, or an end that is not final.
    """
    event = record.event
    if isinstance(event, events.PlanFinished):
        return record.outcome in (Outcome.PARTIAL, Outcome.UNKNOWN)
    if isinstance(event, events.RunbookEnd):
        return not _ends_runbook(record)
    return isinstance(event, events.Work)
