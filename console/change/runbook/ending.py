"""The outcome of a runbook run that has reached its end. It comes from the cluster, and not from the stages alone."""

from collections.abc import Callable

from msgspec import field

from console.base.system.waiting import wait_until
from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.change.engine.service_guard import RECOVERY_TIMEOUT_S
from console.change.runbook.context import RunbookContext
from console.change.runbook.deployment import list_differing_files
from console.change.runbook.progress import read_change_records
from console.change.runbook.rollback import list_rollbacks
from console.change.runbook.rollback_result import RollbackResult, describe_machines, judge_rollback
from console.change.runbook.tiers import describe_missed_targets
from console.change.runbook.trial import READ_INTERVAL_S, UNDECIDED_REFUSALS_REASON, ServerTrials
from console.change.runbook.work_conditions import list_unchecked_stages


class RunbookResult(Immutable, kw_only=True):
    """How a run has ended."""

    outcome: Outcome
    reasons: tuple[str, ...] = ()
    """Why it is incomplete, as sentences."""
    notes: tuple[str, ...] = ()
    """What else was observed, or could not be measured."""
    state_by_machine: dict[str, str] = field(default_factory=dict)
    """What is true of each machine; only after a rollback."""


class RunbookEnding:
    """Decides the outcome of one runbook run."""

    def __init__(self, context: RunbookContext, trials: ServerTrials) -> None:
        self._context = context
        self._trials = trials

    def judge_rollback(self) -> RollbackResult:
        """What is true of each machine on the newest snapshot. Raises JournalError."""
        context = self._context
        snapshot = context.session.snapshot
        rollbacks = list_rollbacks(context.progress, read_change_records(context.journal, context.progress), snapshot)
        self._trials.judge()
        return judge_rollback(context.progress, rollbacks, snapshot, self._trials.describe_doubts())

    async def wait_for_former_state(self, is_cancelled: Callable[[], bool]) -> None:
        """Give the errors that a rollback has ended the time to leave the counters. Raises JournalError."""

        async def read() -> RollbackResult:
            await self._context.session.refresh(*self._context.progress.changed_at_by_target)
            return self.judge_rollback()

        await wait_until(
            read,
            RECOVERY_TIMEOUT_S,
            holds=lambda result: not result.may_improve,
            stop=lambda _: is_cancelled(),
            interval_s=READ_INTERVAL_S,
        )

    def choose_result(self) -> RunbookResult:
        """The result on the newest snapshot. Raises JournalError."""
        progress = self._context.progress
        notes = tuple(filter(None, [self._trials.describe_unmeasured()]))
        if progress.is_rolling_back:
            rollback = self.judge_rollback()
            states = rollback.state_by_machine
            machines = tuple(describe_machines(states))
            if rollback.is_complete:
                return RunbookResult(outcome=Outcome.ROLLED_BACK, notes=(*machines, *notes), state_by_machine=states)
            reasons: tuple[str, ...] = ("The rollback has not restored everything", *machines)
            return RunbookResult(outcome=Outcome.INCOMPLETE, reasons=reasons, notes=notes, state_by_machine=states)
        skipped = f"Skipped: {', '.join(progress.skipped_work)}" if progress.skipped_work else None
        missed = describe_missed_targets(progress, self._context.session.snapshot)
        files = list_differing_files(progress, self._context.session.snapshot)
        probe = self._trials.describe_failing_probe()
        reasons = tuple(filter(None, (skipped, missed, *files, *self._trials.describe_doubts().values(), probe)))
        reasons += tuple(progress.machines.list_doubts())
        if self._trials.has_lasting_doubt:
            reasons += (f"Not proved: {UNDECIDED_REFUSALS_REASON}",)
        notes += tuple(progress.machines.list_notes())
        if unchecked := [*progress.machines.list_unchecked(), *list_unchecked_stages(progress)]:
            notes += (f"Not checked: {'; '.join(unchecked)}",)
        return RunbookResult(outcome=Outcome.INCOMPLETE if reasons else Outcome.DONE, reasons=reasons, notes=notes)
