"""The shared documents as this console has last read them.

Their number is fixed, because the operator's role cannot delete them: a new one replaces the oldest.
"""

import asyncio
import os
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Literal

from msgspec.structs import replace

from console.base.system.tasks import TaskOwner
from console.base.values.freshness import NOT_READ_YET_REASON
from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.base.values.reason import Reason, ReasonCode, describe_timeout
from console.base.values.text import clean
from console.cluster.findings.unfinished_runs import UnfinishedChange
from console.cluster.snapshot import Hold, PoolChanges
from console.cluster.snapshot.activity import Activity, Effect
from console.ports.protocols import Refused, SharedDocument, SharedDocumentStore, Unclear
from console.watch.team.summaries import (
    ClusterFileSummary,
    DocumentSummary,
    NewerFormatError,
    SharedRun,
    compute_digest,
    decode_summary,
    encode_summary,
    makes_up_for,
)

RUN_DOCUMENT_KEYS = tuple(f"run/{number}" for number in range(200))
CLUSTER_FILE_DOCUMENT_KEYS = tuple(f"file/{number}" for number in range(50))
MAX_FILE_SUMMARY_AGE_S = 14 * 86400.0
"""The time without use after which a cluster file is no longer compared."""
UNSUPPORTED_REASON = "the lease is turned off, or the plugin of the replica set cannot store shared runs"
REFRESH_TIMEOUT_S = 5.0
FULL_READ_INTERVAL_S = 300.0
RETRY_INTERVAL_S = 2.0
MAX_READ_AGE_S = 30.0
"""The age from which a read is outdated. It is longer than two pauses of an idle console, with their reads."""
INCREMENTAL_READ_OVERLAP_S = 15.0
"""How far back a read of the new writes begins before the last read.

A write is visible only after a majority has it.
"""

DocumentWriter = Callable[[SharedDocument], Awaitable[bool]]
"""A function that takes the place of `write_document`. After False, the document may be stored all the same."""
MEMBERSHIP_ACTIONS = ("add-server", "remove-server")
WEIGHT_ACTION = "set-weight"
OUTCOMES_WITHOUT_EFFECT = (Outcome.REFUSED, Outcome.FAILED, Outcome.ROLLED_BACK)


class BoardEntry(Immutable):
    """One document without its content."""

    key: str
    revision: int
    written_at_s: float
    """When it was written, by the monotonic clock."""
    summary: DocumentSummary | ValueError


class TeamBoard:
    """Reads and writes the summaries. Without a store for documents it stays empty."""

    def __init__(self, get_store: Callable[[], object], state_dir: Path | None, cluster_file: Path) -> None:
        self.journal_id: str | None = None
        """The ID of this console's journal; None if the console is read-only."""
        self.console_id = _identify_path(state_dir)
        self.file_id = _identify_path(cluster_file.resolve())
        self.problem = ""
        """Why the last read has failed."""
        self.on_server_ready: Callable[[str], None] = lambda server: None
        """A function that is called for each server that another console has made ready since the previous read."""
        self.on_pool_changes: Callable[[PoolChanges], None] = lambda changes: None
        """A function that is called after each read or write that has brought a document."""
        self._get_store = get_store
        self._entries: dict[str, BoardEntry] = {}
        """The documents by key. The dictionary is replaced and never changed, because other threads read it."""
        self._fully_read_s = float("-inf")
        self._read_s = self._fully_read_s
        self._lock = asyncio.Lock()
        self._tasks = TaskOwner()
        self._refresh_task: asyncio.Task[None] | None = None

    @property
    def has_lease_store(self) -> bool:
        """Whether there is a store for the lease; False without a replica set, and if the lease is turned off."""
        return self._get_store() is not None

    @property
    def is_supported(self) -> bool:
        return isinstance(self._get_store(), SharedDocumentStore)

    @property
    def store(self) -> SharedDocumentStore:
        """The store of the shared documents. Raises Refused if there is none."""
        if not isinstance(store := self._get_store(), SharedDocumentStore):
            raise Refused(UNSUPPORTED_REASON)
        return store

    @property
    def unread_reason(self) -> str | None:
        """Why the shared runs are unknown; None if they are known, or if none can be stored."""
        if not self.is_supported:
            return None
        if self.problem or self._read_s == float("-inf"):
            return self.problem or NOT_READ_YET_REASON
        if (age_s := time.monotonic() - self._read_s) > MAX_READ_AGE_S:
            return Reason(f"last seen {age_s:.0f} s ago", ReasonCode.OUTDATED)
        runs = (entry for entry in self._entries.values() if entry.key in RUN_DOCUMENT_KEYS)
        invalid = (entry for entry in runs if isinstance(entry.summary, ValueError))
        return next((f"the shared document {entry.key} {entry.summary}" for entry in invalid), None)

    def list_runs(self) -> list[SharedRun]:
        """All shared runs, oldest first; one whose console has stopped writing is not running."""
        runs = (
            work if self._read_s - entry.written_at_s < work.heartbeat_ttl_s else replace(work, heartbeat_ttl_s=0.0)
            for entry in self._entries.values()
            if isinstance(work := entry.summary, SharedRun)
        )
        return sorted(runs, key=lambda work: work.main_change.started_at_s)

    def list_runs_of_others(self) -> list[SharedRun]:
        """The runs that belong to other journals."""
        return [work for work in self.list_runs() if work.journal_id != self.journal_id]

    def find_run(self, run: str) -> SharedRun | None:
        """The run with this id, or else the runbook with such a change."""
        matches = [work for work in self.list_runs() if any(line.run == run for line in work.all_changes)]
        return min(matches, key=lambda work: work.id != run, default=None)

    def find_run_of_others(self, run: str) -> SharedRun | None:
        work = self.find_run(run)
        return work if work and work.journal_id != self.journal_id else None

    def find_downtime_run_state(self, holds: Sequence[Hold]) -> Literal["", "running", "stopped", "ended"]:
        """The state of the newest runbook that has put one of these servers into maintenance; empty if unknown."""
        changes = {Activity("maint", hold.target, Effect.MAINT) for hold in holds}
        runs = [work for work in self.list_runs() if any(change.activity in changes for change in work.changes)]
        if not runs or self.unread_reason:
            return ""
        if not runs[-1].is_unfinished:
            return "ended"
        return "running" if runs[-1].is_running else "stopped"

    def list_unfinished_runs(self) -> list[SharedRun]:
        """The running and interrupted runs of other journals."""
        return [work for work in self.list_runs_of_others() if work.is_unfinished and not self._is_superseded(work)]

    def list_waiting_runs(self) -> list[SharedRun]:
        """The runs of all journals whose newest change waits for a copy of data."""
        return [work for work in self.list_runs() if work.is_running and work.all_changes[-1].waits_for_copy]

    def list_unfinished_changes(self) -> Iterator[UnfinishedChange]:
        """The changes that these runs have left half done. A runbook that is stopped between two changes has none."""
        for work in self.list_unfinished_runs():
            change = work.all_changes[-1]
            outcome = Outcome(change.outcome) if change.outcome or work.is_running else Outcome.INTERRUPTED
            is_change = bool(work.changes) if work.is_runbook else not work.is_running
            if is_change and outcome in (Outcome.PARTIAL, Outcome.UNKNOWN, Outcome.INTERRUPTED):
                yield UnfinishedChange(
                    title=change.action_and_target,
                    target=clean(change.target),
                    operator=work.owner,
                    outcome=outcome,
                    position=work.progress_text,
                    resume_command=work.resume_command,
                    effect=change.activity.effect,
                )

    def list_other_cluster_files(self) -> list[ClusterFileSummary]:
        """Return the summaries of the cluster files that other consoles have used lately.

        A summary of this console's own file differs only because the file was edited since, and is left out.
        """
        recent = (
            entry.summary
            for entry in self._entries.values()
            if self._read_s - entry.written_at_s < MAX_FILE_SUMMARY_AGE_S
        )
        files = (file for file in recent if isinstance(file, ClusterFileSummary))
        return [file for file in files if file.id != self.console_id and file.file_id != self.file_id]

    def list_problems(self) -> list[str]:
        """Why runs of other operators may be missing."""
        invalid = (entry for entry in self._entries.values() if isinstance(entry.summary, ValueError))
        problems = [f"The shared document {entry.key} is ignored: it {entry.summary}" for entry in invalid]
        return [f"Cannot read the runs of other operators: {self.problem}"] if self.problem else problems

    def find_entry(self, id: str) -> BoardEntry | None:
        entries = self._entries.values()
        return next((e for e in entries if not isinstance(e.summary, ValueError) and e.summary.id == id), None)

    async def read(self, *, fully: bool = False) -> None:
        """Read the shared documents: all of them, or only the new ones.

        Raises Refused, Unclear, or any error of the plugin.
        """
        async with self._lock:
            started_s = time.monotonic()
            fully = fully or bool(self.problem) or started_s - self._fully_read_s > FULL_READ_INTERVAL_S
            try:
                documents = await self.store.list_documents(
                    None if fully else started_s - self._read_s + INCREMENTAL_READ_OVERLAP_S
                )
            except Exception as error:
                self.problem = str(error) or type(error).__name__
                raise
            entries = {
                d.key: _make_entry(d)
                for d in documents
                if d.key in RUN_DOCUMENT_KEYS or d.key in CLUSTER_FILE_DOCUMENT_KEYS
            }
            if self._read_s > float("-inf") and (ready := _collect_ready_runs(entries)):
                for _, server in ready - _collect_ready_runs(self._entries):
                    self.on_server_ready(server)
            self._entries = entries if fully else self._entries | entries
            if entries or fully:
                self.on_pool_changes(find_pool_changes(self.list_runs()))
            self._read_s = started_s
            self.problem = ""
            self._fully_read_s = started_s if fully else self._fully_read_s

    async def refresh(self) -> None:
        """Read within a deadline; never raises."""
        if not self.is_supported:
            return
        if self._refresh_task is None or self._refresh_task.done():
            self._refresh_task = self._tasks.start("reading the runs of other operators", self._try_read())
        _, pending = await asyncio.wait([self._refresh_task], timeout=REFRESH_TIMEOUT_S)
        if pending:
            self.problem = describe_timeout(REFRESH_TIMEOUT_S)

    async def write(
        self,
        summary: DocumentSummary,
        previous: BoardEntry | None,
        content: bytes | None = None,
        writer: DocumentWriter | None = None,
    ) -> BoardEntry | None:
        """Replace a document, or add one; None if another console was faster. Raises Refused or Unclear."""
        async with self._lock:
            if previous is None and self.find_entry(summary.id):
                return None
            key, revision = (previous.key, previous.revision) if previous else self._choose_place(summary)
            document = SharedDocument(key=key, revision=revision + 1, summary=encode_summary(summary), content=content)
            write_document = writer or self.store.write_document
            if not await write_document(document):
                return None
            self._entries = {**self._entries, key: BoardEntry(key, document.revision, time.monotonic(), summary)}
            self.on_pool_changes(find_pool_changes(self.list_runs()))
            return self._entries[key]

    @asynccontextmanager
    async def poll_forever(self, get_interval_s: Callable[[], float]) -> AsyncIterator[None]:
        async def poll() -> None:
            while True:
                await asyncio.sleep(RETRY_INTERVAL_S if self.problem else get_interval_s())
                await self.refresh()

        async with self._tasks:
            self._tasks.keep_running("following the runs of other operators", poll)
            yield

    async def _try_read(self) -> None:
        with suppress(Refused, Unclear):  # it is kept in `problem`, like any other error
            await self.read()

    def _is_superseded(self, work: SharedRun) -> bool:
        stopped = work.main_change
        if work.is_runbook or stopped.outcome != Outcome.PARTIAL:
            return False
        done = (line for other in self.list_runs() for line in other.all_changes if line.outcome == Outcome.DONE)
        return any(
            line.started_at_s > stopped.started_at_s and makes_up_for(line.activity, stopped.activity) for line in done
        )

    def _choose_place(self, summary: DocumentSummary) -> tuple[str, int]:
        """Key and revision of the document that is needed least."""

        def rank(key: str) -> tuple[int, float]:
            if (entry := self._entries.get(key)) is None:
                return 1, 0.0
            if isinstance(old := entry.summary, ValueError):
                return 3 if isinstance(old, NewerFormatError) else 0, entry.written_at_s
            # A former owner must still learn of the takeover.
            is_needed = isinstance(old, SharedRun) and (old.is_unfinished or old.former_journal_ids)
            return 3 if is_needed else 2, entry.written_at_s

        key = min(RUN_DOCUMENT_KEYS if isinstance(summary, SharedRun) else CLUSTER_FILE_DOCUMENT_KEYS, key=rank)
        return key, self._entries[key].revision if key in self._entries else 0


def _identify_path(path: Path | None) -> str:
    """Return an ID that is equal for the same path on the same machine."""
    return compute_digest(os.fsencode(f"{os.uname().nodename} {path}"))[:16]


def _collect_ready_runs(entries: dict[str, BoardEntry]) -> set[tuple[str, str]]:
    """Id and target of each run that has made a server ready."""
    lines = (
        line for entry in entries.values() if isinstance(entry.summary, SharedRun) for line in entry.summary.all_changes
    )
    return {(line.run, line.target) for line in lines if line.effect == Effect.READY and line.outcome == Outcome.DONE}


def _make_entry(document: SharedDocument) -> BoardEntry:
    summary: DocumentSummary | ValueError
    try:
        summary = decode_summary(document.summary)
    except ValueError as error:
        summary = error
    return BoardEntry(document.key, document.revision, time.monotonic() - document.age_s, summary)


def find_pool_changes(runs: Iterable[SharedRun]) -> PoolChanges:
    """Return the servers that these runs have added, removed or given a weight.

    The newest addition or removal of each server decides, once it is done. `ready` accepts a removed one again.
    """
    effect_by_server: dict[str, str] = {}
    reweighted = set()
    changes = (change for run in runs for change in run.all_changes)
    for change in sorted(changes, key=lambda change: change.started_at_s):
        is_done = change.outcome == Outcome.DONE
        if change.action in MEMBERSHIP_ACTIONS and change.outcome not in OUTCOMES_WITHOUT_EFFECT:
            effect_by_server[change.target] = change.effect if is_done else ""
        elif is_done and change.effect == Effect.READY and effect_by_server.get(change.target) == Effect.REMOVE:
            del effect_by_server[change.target]
        elif is_done and change.action == WEIGHT_ACTION:
            reweighted.add(change.target)

    def list_servers(effect: Effect) -> tuple[str, ...]:
        return tuple(sorted(server for server, newest in effect_by_server.items() if newest == effect))

    return PoolChanges(
        added=list_servers(Effect.ADD), removed=list_servers(Effect.REMOVE), reweighted=tuple(sorted(reweighted))
    )
