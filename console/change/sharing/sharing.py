"""Copies the progress of runs from the journal to the replica set, and notices their takeover by other operators.

The journal is written first. If the replica set does not answer, the run continues, and is shared later.
"""

import asyncio
import sqlite3
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager

from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.base.system.tasks import TaskOwner, report_failure
from console.base.values.outcome import Outcome
from console.base.values.text import clean
from console.change.journal import Journal, JournalError, events, list_past_changes
from console.change.journal.record import format_user_at_host
from console.change.journal.run_state import list_unfinished_runs
from console.change.sharing.outbox import Outbox
from console.change.sharing.packing import GrowingContent
from console.change.sharing.work import make_shared_run
from console.config.clusterfile import ClusterFile
from console.ports.protocols import Refused, Unclear
from console.watch.team.board import REFRESH_TIMEOUT_S, DocumentWriter, TeamBoard
from console.watch.team.summaries import ClusterFileSummary, SharedRun

SYNC_INTERVAL_S = 1.0
IDLE_SYNC_INTERVAL_S = 10.0
FINAL_SYNC_TIMEOUT_S = 2.0
SYNC_TIMEOUT_AFTER_FAILURE_S = 0.2
CLUSTER_FILE_SHARE_INTERVAL_S = 86400.0
RENEWALS_PER_TTL = 4
MAX_WRITE_ATTEMPTS = 4
TASK_NAME = "sharing its runs"


class RunTakenOver(OperatorError):
    """Another operator has taken the run over; this console must not continue it."""

    def __init__(self, work: SharedRun) -> None:
        self.owner = clean(work.owner)
        super().__init__(f"{self.owner} has taken over run {work.id}. `watchkeeper journal team` shows its state")


class RunSharing:
    """Keeps the runs of one journal current on the board of the team."""

    def __init__(self, board: TeamBoard, journal: Journal, outbox: Outbox, get_file: Callable[[], ClusterFile]) -> None:
        self.board = board
        self.journal = journal
        self.outbox = outbox
        self.problem = ""
        """Why the last attempt to share has failed."""
        self.lock = asyncio.Lock()
        """Held while the outbox is used."""
        self._get_file = get_file
        self._running_ids: set[str] = set()
        self._touched_ids: set[str] = set()
        """Runs that have started or ended since the last attempt."""
        self._contents: defaultdict[str, GrowingContent] = defaultdict(GrowingContent)
        """The packed content of each running run."""
        self._noted_takeovers: set[tuple[str, int]] = set()
        self._shared_file: tuple[ClusterFile, float] | None = None
        self._next_writer: DocumentWriter | None = None
        self._tasks = TaskOwner()
        self._timer: asyncio.TimerHandle | None = None
        board.journal_id = outbox.journal_id
        self._schedule(SYNC_INTERVAL_S)

    @classmethod
    async def start(cls, board: TeamBoard, journal: Journal, get_file: Callable[[], ClusterFile]) -> RunSharing | None:
        """Start to share the runs of a journal.

        Return None if it cannot be read, which each change reports by itself.
        """
        try:
            return cls(board, journal, await asyncio.to_thread(Outbox, journal), get_file)
        except JournalError, sqlite3.Error:
            return None

    @property
    def ttl_s(self) -> float:
        return self._get_file().table.safety.lease_ttl_s

    async def sync(self, timeout_s: float = REFRESH_TIMEOUT_S) -> None:
        """Share what is new; after the timeout that continues in the background. Never raises."""
        _, pending = await asyncio.wait([self._start_sync()], timeout=timeout_s)
        if pending and not self.problem:
            self.problem = f"no answer within {timeout_s:g} s"

    async def share_run(self, run: str, *, insist: bool = False) -> None:
        """Share a run before it continues; after a failure, wait for that only with `insist`. Raises RunTakenOver."""
        if insist or not self.problem:
            await self.sync()
        if work := self.find_takeover(run):
            raise RunTakenOver(work)

    @contextmanager
    def write_next_with(self, writer: DocumentWriter | None) -> Iterator[None]:
        """Send the next write of a run through `writer`, within this block. A second attempt does not use it."""
        self._next_writer = writer
        try:
            yield
        finally:
            self._next_writer = None

    def find_takeover(self, run: str) -> SharedRun | None:
        """Return the run, or its runbook, as a colleague has continued it; None while it belongs to this journal."""
        return self.board.find_run_of_others(self.outbox.get_shared_run_id(run)) or self.board.find_run_of_others(run)

    async def claim_run(self, run: str) -> None:
        """Mark an interrupted run as running, so that it cannot be taken over. Raises RunTakenOver."""
        self._touched_ids.add(run)
        await self.share_run(run, insist=True)

    @asynccontextmanager
    async def mark_as_running(self, run: str) -> AsyncIterator[None]:
        """Show the run as running to other consoles, within this block."""
        self._running_ids.add(run)
        try:
            yield
        finally:
            self._running_ids.discard(run)
            entry = self.board.find_entry(self.outbox.get_shared_run_id(run))
            if entry and isinstance(entry.summary, SharedRun) and entry.summary.is_running:
                self._touched_ids.add(run)
        await self.sync(SYNC_TIMEOUT_AFTER_FAILURE_S if self.problem else FINAL_SYNC_TIMEOUT_S)

    async def close(self) -> None:
        if self.outbox.changed_ids or self._touched_ids or (self._shared_file is None and not self.board.problem):
            await self.sync(FINAL_SYNC_TIMEOUT_S)
        await self._tasks.close()
        if self._timer:
            self._timer.cancel()

    def _schedule(self, delay_s: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(delay_s, self._start_sync)

    def _start_sync(self) -> asyncio.Task[None]:
        return self._tasks.start(TASK_NAME, self._try_sync())

    async def _try_sync(self) -> None:
        async with self.lock:
            try:
                if self.board.is_supported:
                    await self._sync()
                self.problem = ""
            except Exception as error:  # noqa: BLE001 - no error of the journal or of a plugin may end a run here
                self.problem = str(error) or type(error).__name__
                if not isinstance(error, Refused | Unclear | JournalError | sqlite3.Error | OSError):
                    report_failure(TASK_NAME, error)
        busy_interval_s = min(SYNC_INTERVAL_S, self.ttl_s / RENEWALS_PER_TTL)
        self._schedule(busy_interval_s if self._running_ids else IDLE_SYNC_INTERVAL_S)

    async def _sync(self) -> None:
        outbox = self.outbox
        await asyncio.to_thread(outbox.read_new_records)
        self.board.journal_id = outbox.journal_id
        outbox.changed_ids |= dict.fromkeys(self._touched_ids)
        self._touched_ids.clear()
        if self.problem or self._shared_file is None:
            await self.board.read()
        running = {*self._running_ids, *map(outbox.get_shared_run_id, self._running_ids)}
        while outbox.changed_ids:
            await self._share_next(running)
        for id in self._contents.keys() - running:
            del self._contents[id]
        for id in running:
            await self._renew(id)
        for work in self.board.list_runs_of_others():
            if work.journal_id and outbox.journal_id in work.former_journal_ids and work.id not in running:
                await self._record_handover(work)
        await self._share_file()
        if not running and outbox.has_position_to_save:
            await asyncio.to_thread(outbox.save_journal_position)

    async def _share_next(self, running: set[str]) -> None:
        """Share one changed run: a running one first, because it waits for that."""
        outbox = self.outbox
        id = min(map(outbox.get_shared_run_id, outbox.changed_ids), key=lambda id: id not in running)
        runs = [run for run in outbox.changed_ids if outbox.get_shared_run_id(run) == id]
        for run in runs:
            if run != id and self.board.find_entry(run):  # a single run that this runbook has resumed
                await self._write_work(run, run in running)
        has_ended = await self._write_work(id, id in running)
        for run in runs:
            del outbox.changed_ids[run]
        if has_ended:
            outbox.forget_run(id, {run.run_id for run in list_unfinished_runs(outbox.read_shared_run(id))})

    async def _write_work(self, id: str, is_running: bool) -> bool:
        """Write a run to the board, and return whether it has ended. Raises Refused or Unclear."""
        for _ in range(MAX_WRITE_ATTEMPTS):
            entry = self.board.find_entry(id)
            old = entry.summary if entry and isinstance(entry.summary, SharedRun) else None
            if old and old.journal_id != self.outbox.journal_id:
                return False
            if (description := await asyncio.to_thread(self._describe, id)) is None:
                return False
            work, content = description
            running_for_s = self.ttl_s if is_running and work.is_unfinished else work.heartbeat_ttl_s
            work = replace(
                work, heartbeat_ttl_s=running_for_s, former_journal_ids=old.former_journal_ids if old else ()
            )
            writer = self._next_writer
            self._next_writer = None
            if await self.board.write(work, entry, content, writer):
                return not work.is_unfinished
            await self.board.read(fully=True)
        raise Refused("other consoles keep writing the same document")

    def _describe(self, id: str) -> tuple[SharedRun, bytes] | None:
        self.outbox.read_new_records()  # another console with this journal may have shared newer ones
        records = self.outbox.read_shared_run(id)
        growing = self._contents[id]
        return make_shared_run(id, records, format_user_at_host(), self.ttl_s, self.outbox.read_plan_input, growing)

    async def _renew(self, id: str) -> None:
        """Write the summary of a running run again when that is due, so that it does not count as interrupted."""
        entry = self.board.find_entry(id)
        if entry is None or time.monotonic() - entry.written_at_s < self.ttl_s / RENEWALS_PER_TTL:
            return
        work = entry.summary
        if not isinstance(work, SharedRun) or work.journal_id != self.outbox.journal_id:
            return
        if not await self.board.write(work, entry):
            await self.board.read(fully=True)

    async def _record_handover(self, work: SharedRun) -> None:
        """End a run in this journal, because a colleague has taken it over. Raises JournalError."""
        number = len(work.former_journal_ids)
        if (work.id, number) in self._noted_takeovers:
            return
        ids = {line.run for line in work.all_changes}
        open_records = await asyncio.to_thread(self.journal.read_unfinished_run_records)
        records = [record for record in open_records if record.run_or_runbook_id in ids]
        # Another console with this journal may just have taken it back.
        if not any(record.event.takeover_number == number + 1 for record in records):
            message = f"taken over by {work.owner}"
            end: events.JournalEvent = events.PlanAbandoned(
                message=message, new_owner=work.owner, outcome=Outcome.TAKEN_OVER
            )
            for run in list_unfinished_runs(records):
                await self.journal.write(end, run=run.run_id, action=run.action, target=run.target)
            if any(run.is_runbook and not run.outcome.is_final for run in list_past_changes(records)):
                end = events.RunbookFinished(
                    runbook_id=work.id, message=message, new_owner=work.owner, outcome=Outcome.TAKEN_OVER
                )
                await self.journal.write(end)
            self.outbox.delete_plan_inputs(ids)
        self._noted_takeovers.add((work.id, number))

    async def _share_file(self) -> None:
        """Share which load balancers and members the cluster file has, when that changes and once a day."""
        file = self._get_file()
        now_s = time.monotonic()
        shared, shared_s = self._shared_file or (None, 0.0)
        if shared is file and now_s - shared_s < CLUSTER_FILE_SHARE_INTERVAL_S:
            return
        summary = ClusterFileSummary(
            id=self.board.console_id,
            file_id=self.board.file_id,
            owner=format_user_at_host(),
            balancers=tuple(balancer.name for balancer in file.layout.balancers),
            members=tuple(node.name for node in file.layout.role("member")),
        )
        entry = self.board.find_entry(summary.id)
        is_current = entry and entry.summary == summary and now_s - entry.written_at_s < CLUSTER_FILE_SHARE_INTERVAL_S
        self._shared_file = (file, now_s) if is_current or await self.board.write(summary, entry) else None


def list_team_problems(board: TeamBoard, sharing: RunSharing | None) -> list[str]:
    """Why this console and the others may not see the same runs."""
    reason = sharing.problem if sharing and sharing.outbox.changed_ids else ""
    return board.list_problems() + ([f"Other operators cannot see your newest changes yet: {reason}"] if reason else [])
