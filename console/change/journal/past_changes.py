"""Reads records and past changes, from the journal of a session or else from its file. All raise JournalError.

A journal is never shortened, so no function here keeps all of its records in memory.
"""

from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from console.base.system.files import is_missing
from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.change.journal import events
from console.change.journal.record import Record
from console.change.journal.run_state import RunState, list_past_changes
from console.change.journal.store import JOURNAL_FILE, Journal

MAX_RECORDS = 2000
MAX_CHANGES = 300
"""The number of changes that the history shows, and that estimates use."""
FIRST_READ_RECORD_COUNT = 100


class NewestChanges(Immutable):
    """The newest changes of a journal, and whether it has older ones."""

    changes: tuple[RunState, ...] = ()
    """The changes, newest first, each with all of its records."""
    has_older: bool = False

    @property
    def records(self) -> list[Record]:
        """The records of these changes, in the order of the journal."""
        return sorted((record for change in self.changes for record in change.records), key=lambda record: record.seq)


@contextmanager
def open_for_reading(folder: Path, journal: Journal | None = None) -> Iterator[Journal | None]:
    """The journal that is already open, or else that of the state directory; None if there is none yet."""
    if journal is not None or is_missing(folder / JOURNAL_FILE):
        yield journal
        return
    with closing(Journal.open(folder, "", read_only=True)) as opened:
        yield opened


def read_newest_changes(
    journal: Journal | None, folder: Path, cluster: str = "", count: int = MAX_CHANGES
) -> NewestChanges:
    """The changes of one cluster, or of all, that have begun last. The part that is read doubles until it has them."""
    with open_for_reading(folder, journal) as opened:
        record_count = FIRST_READ_RECORD_COUNT
        while opened:
            records, is_whole_journal = _read_end(opened, cluster, record_count)
            changes = [change for change in list_past_changes(records) if is_whole_journal or _has_start(change)]
            if is_whole_journal or len(changes) > count:
                return NewestChanges(tuple(changes[:count]), has_older=len(changes) > count)
            record_count *= 2
    return NewestChanges()


def _read_end(journal: Journal, cluster: str, count: int) -> tuple[list[Record], bool]:
    """Return the cluster's records among the newest `count`, and whether the journal has no older ones."""
    records = []
    missing_count = count
    for record in journal.read_newest(count):
        missing_count -= 1
        if not cluster or record.may_belong_to(cluster):
            records.append(record)
    return records, missing_count > 0


def _has_start(change: RunState) -> bool:
    """Whether the records of a change include its start, and do not only continue or close an earlier run."""
    is_single = change.outcome in (Outcome.REFUSED, Outcome.RECORDED, Outcome.CORRUPT)
    return is_single or any(isinstance(record.event, events.Opening) for record in change.records)


def read_runbook_records(folder: Path, run: str) -> list[Record]:
    """The records of a runbook's run and of its changes, with all corrupt ones and those of unfinished runs."""
    with open_for_reading(folder) as opened:
        if opened is None:
            return []
        started = (record.event for record in opened.search_run(run))
        ids = {run, *(event.run_id for event in started if isinstance(event, events.ChangeStarted))}
        ids.update(record.run_or_runbook_id for record in opened.read_unfinished_run_records())
        return [r for r in opened.read_records() if r.corruption_reason or r.run_or_runbook_id in ids]


def read_newest_records(journal: Journal | None, folder: Path, count: int = MAX_RECORDS) -> list[Record]:
    """Return the newest `count` records, oldest first."""
    with open_for_reading(folder, journal) as opened:
        return list(opened.read_newest(count)) if opened else []


def read_unfinished_records(folder: Path) -> list[Record]:
    """The records of unfinished runs and runbooks."""
    with open_for_reading(folder) as opened:
        return opened.read_unfinished_run_records() if opened else []


def read_recent_changes(journal: Journal | None, folder: Path, cluster: str, target: str) -> tuple[RunState, ...]:
    """Changes to a node, newest first."""
    return list_node_changes(read_newest_records(journal, folder), cluster, target)


def list_node_changes(records: Iterable[Record], cluster: str, target: str) -> tuple[RunState, ...]:
    """The changes to one node, newest first, without corrupt records."""
    own = (r for r in records if r.target == target and r.may_belong_to(cluster) and not r.corruption_reason)
    return list_past_changes(own)
