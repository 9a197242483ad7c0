"""Makes a shared run one of this journal. It is then resumed, rolled back, closed and reported like any other."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Protocol

from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.base.values.text import clean
from console.change.journal import Journal, Record, events
from console.change.journal.record import format_user_at_host, make_fields
from console.change.planning.plan_storage import encode_plan
from console.change.planning.registry import find_action
from console.change.sharing.content import SharedRunContent, to_journal_records
from console.change.sharing.packing import unpack_content
from console.change.sharing.sharing import RunSharing
from console.change.takeover.review import TakeoverReview
from console.change.values.plan import PlanError
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.questions import DataQuestion
from console.config.clusterfile import ClusterFile
from console.ports.protocols import MALFORMED, Refused, Unclear
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.polling.polling import Poller
from console.watch.team.board import BoardEntry, TeamBoard
from console.watch.team.summaries import (
    ALTERED_DOCUMENT_MESSAGE,
    ChangeSummary,
    SharedRun,
    compute_digest,
    decode_summary,
)


class TakeoverRefused(PlanError):
    """The run was not taken over, and nothing was changed in the cluster."""


class TakeoverSession(Protocol):
    """The part of a session that a takeover uses."""

    @property
    def plugins(self) -> PluginInstances: ...
    @property
    def sharing(self) -> RunSharing | None: ...
    @property
    def poller(self) -> Poller: ...
    @property
    def file(self) -> ClusterFile: ...
    async def refresh(self, *nodes: str) -> Snapshot: ...


class Takeover(Immutable):
    """A takeover that waits for the operator's confirmation."""

    review: TakeoverReview
    board_entry: BoardEntry
    """The document as it was reviewed."""
    sharing: RunSharing

    @classmethod
    async def prepare(cls, session: TakeoverSession, work: SharedRun, config_dir: Path) -> Takeover:
        """Read, check and plan the run; this changes nothing. Raises TakeoverRefused."""
        with _explain_errors(f"Cannot take over run {work.id}"):
            if (sharing := session.sharing) is None:
                raise PlanError("this console is read-only. Open one that may make changes")
            newest = work.all_changes[-1]
            if newest.outcome != Outcome.DONE and (work.changes or not work.is_runbook):
                await _inspect_target(session, newest)
            snapshot = await session.refresh(newest.target)
            entry, work, content, age_s = await _read_document(sharing.board, work.id)
            if not work.is_unfinished:
                raise PlanError(f"{work.owner} has ended it: {work.main_change.outcome}")
            lease = snapshot.lease
            lease_left_s = lease.left_s if lease and any(line.run == lease.run for line in work.all_changes) else 0.0
            if (left_s := max(work.heartbeat_ttl_s - age_s, lease_left_s)) > 0:
                raise PlanError(
                    f"{work.owner} is running it. If that console has died, try again in {left_s + 1:.0f} s"
                )
            work = replace(work, heartbeat_ttl_s=0.0)
            review = await asyncio.to_thread(TakeoverReview, work, content, session.plugins, snapshot, config_dir)
            return cls(review, entry, sharing)

    def require_rebuilt_plan(self) -> None:
        """Raise TakeoverRefused if a single run can be neither resumed nor rolled back by this console."""
        if (run := self.review.runs.get(self.review.work.id)) and run.planning_error:
            raise TakeoverRefused(
                f"Cannot plan run {run.state.run_id} again: {clean(run.planning_error, 1000)}. "
                f"Correct that, or check {clean(run.state.target)} and close the run: "
                f"`watchkeeper journal close {run.state.run_id}`"
            )

    async def complete(self, reason: str) -> None:
        """Take the run, unless its document has changed since the review. Raises TakeoverRefused."""
        sharing = self.sharing
        board = self.sharing.board
        old = self.review.work
        former_ids = (*old.former_journal_ids, old.journal_id)
        work = replace(
            old,
            owner=format_user_at_host(),
            journal_id="",
            former_journal_ids=former_ids,
            heartbeat_ttl_s=sharing.ttl_s,
        )
        with _explain_errors(f"Cannot take over run {work.id}"):
            async with sharing.lock:
                copies = await asyncio.to_thread(self._list_missing_records, sharing.journal)
                # The run belongs to no journal until this one has all its records: this console may die, too.
                entry = await self._write(work, self.board_entry)
                await asyncio.to_thread(self._store, [*copies, *self._list_own_records(reason, len(former_ids))])
                await self._write(replace(work, journal_id=sharing.journal.journal_id), entry)
                board.journal_id = sharing.journal.journal_id

    async def _write(self, work: SharedRun, previous: BoardEntry) -> BoardEntry:
        board = self.sharing.board
        if entry := await board.write(work, previous):
            return entry
        await board.read(fully=True)
        winner = board.find_run_of_others(work.id)
        raise PlanError(f"{winner.owner if winner else 'another console'} has continued it in the meantime")

    def _store(self, records: list[dict[str, Any]]) -> None:
        for id, run in self.review.runs.items():
            if run.plan_input:
                self.sharing.outbox.save_plan_input(id, run.plan_input)
        self.sharing.journal.append_all(records)

    def _list_missing_records(self, journal: Journal) -> list[dict[str, Any]]:
        """Return the shared records that this journal lacks.

        Raises ValueError if the document uses the id of another run or record of this journal.
        """
        review = self.review
        shared = {record.id: record for record in review.list_records()}
        ids = {review.work.id, *review.runs, *(review.progress.action_run_ids.values() if review.progress else ())}
        own = [record for record in journal.read_records() if record.run_or_runbook_id in ids]
        if any(isinstance(record.event, events.Opening) and record.original_hash not in shared for record in own):
            raise ValueError(ALTERED_DOCUMENT_MESSAGE)
        known = {record.original_hash: (record.kind, record.run_id, record.outcome) for record in own}
        if any(
            id in known and known[id] != (record.kind, record.run_id, record.outcome) for id, record in shared.items()
        ):
            raise ValueError(ALTERED_DOCUMENT_MESSAGE)
        return [record.journal_fields for id, record in shared.items() if id not in known]

    def _list_own_records(self, reason: str, number: int) -> Iterator[dict[str, Any]]:
        """Yield the records that note the takeover, and leave the run unfinished in this journal."""
        work = self.review.work
        takeover: dict[str, Any] = {
            "message": f"taken over from {work.owner}",
            "former_owner": work.owner,
            "takeover_number": number,
        }
        for run in self.review.unfinished_runs:
            subject: dict[str, Any] = {"run": run.state.run_id, "action": run.state.action, "target": run.state.target}
            start = events.PlanTakenOver(plan=encode_plan(run.plan) if run.plan else None, **takeover)
            yield make_fields(start.kind, start.detail, reason=reason, **subject)
            # This also opens the run again in a journal from which it was taken before.
            end = events.PlanFinished(**takeover)
            outcome = Outcome.PARTIAL if run.state.outcome is Outcome.PARTIAL else Outcome.UNKNOWN
            yield make_fields(end.kind, end.detail, outcome=outcome, **subject)
        if work.is_runbook:
            stopped = events.RUNBOOK_OUTCOME_WORDS[Outcome.PARTIAL]
            event = events.RunbookTakenOver(runbook_id=work.id, outcome=stopped, **takeover)
            yield make_fields(event.kind, event.detail, reason=reason)


async def read_shared_records(board: TeamBoard, id: str, cluster: str) -> list[Record]:
    """The records of a shared run, only to be shown. Raises PlanError."""
    with _explain_errors(f"Cannot read run {id}"):
        _, _, content, _ = await _read_document(board, id)
        return to_journal_records(content.records, cluster)


async def _inspect_target(session: TakeoverSession, change: ChangeSummary) -> None:
    """Read what only the plan of this change needs."""
    questions = find_action(change.action).list_questions(change.target)
    await session.poller.inspect(*questions)
    # A stopped member cannot report its directory, and a shared path is not trusted.
    path = next((node.data_path for node in session.file.layout.nodes if node.name == change.target), "")
    if DataQuestion(change.target) in questions and path:
        await session.poller.inspect(DataQuestion(change.target, path))


async def _read_document(board: TeamBoard, id: str) -> tuple[BoardEntry, SharedRun, SharedRunContent, float]:
    """The current document of a run, and its age in seconds."""
    entry = board.find_entry(id)
    document = await board.store.read_document(entry.key) if entry else None
    work = decode_summary(document.summary) if document else None
    if entry is None or document is None or not isinstance(work, SharedRun) or work.id != id:
        raise PlanError(". ".join(["it is not shared any more", *board.list_problems()]))
    if not work.content_digest:
        raise PlanError(f"it is too large to be shared; only the journal of {work.owner} has its records")
    if not document.content or compute_digest(document.content) != work.content_digest:
        raise ValueError(ALTERED_DOCUMENT_MESSAGE)
    return replace(entry, revision=document.revision), work, unpack_content(document.content), document.age_s


@contextmanager
def _explain_errors(failure: str) -> Iterator[None]:
    try:
        yield
    except (OperatorError, Refused, Unclear) as error:
        raise TakeoverRefused(clean(f"{failure}: {error}", 1000)) from None
    except MALFORMED:
        raise TakeoverRefused(
            f"{failure}: its shared document {ALTERED_DOCUMENT_MESSAGE}. Its operator can still resume it"
        ) from None
