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
        """Apply the next record of the journal. Raises sqlite3.Error."""
        group = self._select_group(record)
        run = record.run_or_runbook_id
        if not run:
            return
        if run in group or isinstance(record.event, events.Opening):
            group.setdefault(run, []).append(record)
        elif _reopens(record):
            history = (earlier for earlier in find_run_records(self._path, run) if earlier.seq < record.seq)
            group[run] = [*(earlier for earlier in history if self._select_group(earlier) is group), record]
        else:
            return
        if _ends_runbook(record):
            del group[run]
        elif isinstance(record.event, events.RunEnd):
            self._drop_finished(group[run][0].target)

    def _select_group(self, record: Record) -> dict[str, list[Record]]:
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


def _reopens(record: Record) -> bool:
    """Whether a run that counted as finished may be unfinished after this record."""
    if isinstance(record.event, events.PlanFinished):
        return record.outcome in (Outcome.PARTIAL, Outcome.UNKNOWN)
    return isinstance(record.event, events.Work | events.RunbookEnd) and not _ends_runbook(record)
