"""Finds the runs with records that are not shared yet, also those of a console that has ended."""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from console.base.system.files import read_limited, write_atomically
from console.base.values.text import parse_digits
from console.change.journal import Journal, Record, events
from console.change.journal.database import read_last_seq
from console.change.journal.files import lock_folder
from console.change.journal.open_runs import find_run_records
from console.change.sharing.content import MAX_COMPRESSED_BYTES, compress_json
from console.watch.team.summaries import FORMAT_VERSION, compute_digest

MAX_BACKLOG_RECORDS = 5000


class Outbox:
    """Follows the journal, and keeps the records of the runs that are to be shared.

    Methods that read the journal block, and raise JournalError or sqlite3.Error.
    """

    def __init__(self, journal: Journal) -> None:
        self.journal_id = journal.journal_id
        self.changed_ids: dict[str, None] = {}
        """Runs and runbooks with new records, oldest first."""
        self._journal = journal
        self._records: dict[str, list[Record]] = {}
        self._runbook_ids: dict[str, str] = {}
        """The ids of runbooks, by the ids of their changes."""
        self._prefix = f"shared-{compute_digest(journal.cluster.encode(errors='surrogateescape'))[:12]}"
        self._saved_seq = self._read_position()
        last_seq = read_last_seq(journal.path)
        first_seq = last_seq if self._saved_seq is None else min(self._saved_seq, last_seq)
        self._seq = first_seq
        if (oldest_seq := last_seq - MAX_BACKLOG_RECORDS) > first_seq:
            # Begin with a complete run: the earlier records of one that is cut need a search of the whole journal.
            starts = (record for record in journal.read_records(oldest_seq) if isinstance(record.event, events.Opening))
            self._seq = next((record.seq - 1 for record in starts), oldest_seq)
        self._note_changes(journal.read_unfinished_run_records())
        self.save_journal_position()

    def read_new_records(self) -> None:
        for record in self._journal.read_records(self._seq):
            if (id := record.run_or_runbook_id) and self._is_shared(record):
                if isinstance(record.event, events.Opening):
                    self._records.setdefault(id, [])
                elif isinstance(record.event, events.ChangeStarted) and record.event.is_new_run:
                    self._records.setdefault(record.event.run_id, [])  # saves a search of the whole journal
                self._load(id).append(record)
                self._note_changes([record])
                self.changed_ids[id] = None
                self.journal_id = record.journal_id  # another console may have created the journal
            self._seq = record.seq

    def get_shared_run_id(self, run: str) -> str:
        """The runbook that a run belongs to, or else the run itself."""
        return self._runbook_ids.get(run, run)

    def read_shared_run(self, id: str) -> list[Record]:
        """The records of a run, or of a runbook and its changes."""
        records = self._load(id)
        changes = {record.event.run_id for record in records if isinstance(record.event, events.ChangeStarted)}
        return sorted([*records, *(r for run in changes - {id} for r in self._load(run))], key=lambda r: r.seq)

    def forget_run(self, id: str, unfinished_changes: set[str]) -> None:
        """Drop a run that has ended; the changes that a runbook leaves unfinished become runs of their own."""
        if id in self._runbook_ids:
            return
        for run in (id, *(run for run, runbook in self._runbook_ids.items() if runbook == id)):
            self._runbook_ids.pop(run, None)
            if run in unfinished_changes:
                self.changed_ids[run] = None
                continue
            self._records.pop(run, None)
            self.changed_ids.pop(run, None)
            self.delete_plan_inputs([run])

    def delete_plan_inputs(self, runs: Iterable[str]) -> None:
        for run in runs:
            with suppress(OSError, ValueError):
                self._locate(run).unlink()

    @property
    def has_position_to_save(self) -> bool:
        """Whether records were read since the position was saved, and all of them are shared."""
        return self._saved_seq != self._seq and not self.changed_ids

    def save_journal_position(self) -> None:
        """Save up to which record all is shared. If that fails, the next console shares some runs again."""
        if self.has_position_to_save:
            with suppress(OSError), lock_folder(self._journal.path.parent):
                write_atomically(self._locate("position"), f"{FORMAT_VERSION} {self._seq}")
                self._saved_seq = self._seq

    def save_plan_input(self, run: str, plan_input: object, secrets: Iterable[str] = ()) -> None:
        """Save what a takeover needs to plan this run again. If that fails, another operator can only close the run."""
        with suppress(OSError, ValueError, TypeError):
            write_atomically(self._locate(run), compress_json(plan_input, secrets).hex())

    def read_plan_input(self, run: str) -> bytes:
        try:
            return bytes.fromhex(read_limited(self._locate(run), 2 * MAX_COMPRESSED_BYTES).decode())
        except OSError, ValueError:
            return b""

    def _load(self, id: str) -> list[Record]:
        if id not in self._records:
            records = [
                record for record in self._journal.read_unfinished_run_records() if record.run_or_runbook_id == id
            ]
            records = records or find_run_records(self._journal.path, id)
            self._records[id] = [record for record in records if record.seq <= self._seq and self._is_shared(record)]
            self._note_changes(self._records[id])
        return self._records[id]

    def _note_changes(self, records: Iterable[Record]) -> None:
        for record in records:
            if isinstance(record.event, events.ChangeStarted):
                self._runbook_ids[record.event.run_id] = record.run_or_runbook_id

    def _is_shared(self, record: Record) -> bool:
        if record.corruption_reason or record.cluster != self._journal.cluster:
            return False
        return record.kind.startswith(events.SHARED_KIND_PREFIXES) and not isinstance(
            record.event, events.StepReconciled
        )

    def _read_position(self) -> int | None:
        try:
            return parse_digits(read_limited(self._locate("position"), 64).decode().removeprefix(f"{FORMAT_VERSION} "))
        except OSError, ValueError:
            return None

    def _locate(self, name: str) -> Path:
        return self._journal.path.with_name(f"{self._prefix}.{name}")
