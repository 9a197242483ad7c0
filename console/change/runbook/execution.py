"""Runs a runbook: each stage is planned when it is reached, journaled, and can be resumed from any console.

No stage starts if the cluster is worse than after the previous one, unless the operator accepts it. A change that was
interrupted is resumed, never sent again.
"""

import asyncio
import secrets
import time
from collections.abc import AsyncGenerator, AsyncIterator, Mapping, Sequence
from contextlib import nullcontext
from functools import partial, reduce
from itertools import dropwhile, takewhile

from msgspec.structs import replace

from console.base.system.tasks import TaskOwner, run_together
from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.engine.remaining_clients import describe_remaining_clients
from console.change.journal import events
from console.change.journal.stage_numbers import describe_stage_key
from console.change.operations.nodes.proofs import ServerHealthy
from console.change.operations.nodes.service_steps import START_TIMEOUT_S
from console.change.runbook.client_tally import ClientTally
from console.change.runbook.client_use import read_client_use
from console.change.runbook.context import RunbookContext, check_no_runbook_is_running, require_journal
from console.change.runbook.deployment import list_final_questions
from console.change.runbook.downtime import (
    describe_stopped_downtime,
    has_consent,
    has_reached_return,
    list_stages_of_ended_downtime,
)
from console.change.runbook.dry_run import DryRunStage
from console.change.runbook.ending import RunbookEnding
from console.change.runbook.error import (
    ClusterChangedWhileAsking,
    RecheckRequested,
    RollbackRequested,
    RunStopped,
    StageError,
    TrialFailed,
)
from console.change.runbook.format import Runbook
from console.change.runbook.held_servers import keep_servers_held
from console.change.runbook.operator import (
    CONTINUE_CHOICE,
    Operator,
    OperatorChoice,
    RunbookEvent,
    RunbookSession,
    StageQuestion,
    StageTask,
    expand_tasks,
    find_task,
)
from console.change.runbook.patch_proof import PatchObserver
from console.change.runbook.progress import RunbookProgress, get_runbook_run, read_change_records, read_progress
from console.change.runbook.resume_lock import lock_resumes
from console.change.runbook.rollback import (
    PendingRollback,
    explain_kept_out_server,
    explain_needless_repeat,
    explain_reverted_change,
    explain_unchecked_change,
    find_starting_server,
    list_newest_changes,
    list_obstructing_restarts,
    list_rollbacks,
    make_doubt_question,
)
from console.change.runbook.rollback_result import describe_machines
from console.change.runbook.stage import StageRunner
from console.change.runbook.stage_keys import get_stage_title, list_stages
from console.change.runbook.stored_defaults import collect_defaults
from console.change.runbook.tables import StageTable
from console.change.runbook.trial import READ_INTERVAL_S
from console.change.sharing.sharing import RunTakenOver
from console.change.values.action import DOWNTIME_PARAMETER, ParameterValue
from console.change.values.events import join_sentences
from console.change.values.former_defaults import DEFAULTS_VERSION
from console.change.values.plan import PlanError


class RunbookRun:
    """One run of a runbook, new or resumed."""

    def __init__(self, session: RunbookSession, operator: Operator, progress: RunbookProgress) -> None:
        self.progress = progress
        self._context = RunbookContext(session, operator, progress)
        self._stage = StageRunner(self._context)
        self._ending = RunbookEnding(self._context, self._stage.trials)
        self._stopped_by = ""
        self._rollback_by = ""
        self._accepted_doubt = ""
        """Why clients may have written, if the operator has chosen to go back anyway."""
        self._keeps_downtime_work = False
        """Whether the operator has skipped that question instead."""
        self._has_kept_work = False
        self._unpaused = asyncio.Event()
        self._unpaused.set()

    @classmethod
    async def start(
        cls,
        session: RunbookSession,
        operator: Operator,
        runbook: Runbook,
        values: Mapping[str, ParameterValue],
        reason: str,
    ) -> RunbookRun:
        """Start a new run and journal it. Raises JournalError, PlanError or RunbookError."""
        journal = require_journal(session)
        check_no_runbook_is_running(session)
        values = runbook.copy_member_settings(values, session.snapshot)
        runbook.check_commands(values)
        id = secrets.token_hex(4)
        start = events.RunbookBegan(
            runbook_id=id,
            name=runbook.name,
            file=runbook.path.name,
            folder=str(runbook.folder) if runbook.has_copies else None,
            text=runbook.text,
            values=values,
            defaults_version=DEFAULTS_VERSION,
            defaults=collect_defaults(runbook),
        )
        record = await journal.write(start, reason=reason)
        return cls(session, operator, get_runbook_run([record], id))

    @classmethod
    async def resume(cls, session: RunbookSession, operator: Operator, id: str) -> RunbookRun:
        """Resume a run that has not finished. Raises JournalError, PlanError or RunTakenOver."""
        journal = require_journal(session)
        check_no_runbook_is_running(session)
        with lock_resumes(journal, id):
            progress = read_progress(journal, id)
            _check_resumable(progress, session, journal.cluster)
            run = cls(session, operator, progress)
            await run._context.record(events.RunbookResumed())
        return run

    def confirm(self, dry_run: Sequence[DryRunStage]) -> None:
        """Note that the operator has read this dry run, and has confirmed it as confirmation.py requires."""
        self._stage.confirmed_dry_run = dry_run

    def begin_tally(self) -> ClientTally:
        """What clients have got since the start of the run, also before a resume. Raises JournalError."""
        return ClientTally.begin(self._context.journal, self.progress, self._context.session.snapshot)

    def stop(self, source: str) -> None:
        """Stop after the current step."""
        self._stopped_by = self._stopped_by or source
        self._interrupt(source)

    def pause(self) -> None:
        """Pause after the current stage."""
        self._unpaused.clear()

    def unpause(self) -> None:
        self._unpaused.set()

    @property
    def paused(self) -> bool:
        """Whether it is paused, or will be after the current stage."""
        return not self._unpaused.is_set()

    def roll_back(self, source: str) -> None:
        """Stop, and roll back all changes in reverse order, each with its own plan. A rollback just continues."""
        if self.progress.is_rolling_back:
            self.unpause()
            return
        self._rollback_by = self._rollback_by or source
        self._interrupt(source)

    def _interrupt(self, source: str) -> None:
        self._unpaused.set()
        self._stage.cancelled = True
        if self._stage.current_run:
            self._stage.current_run.stop(source)

    async def execute(self) -> AsyncGenerator[RunbookEvent]:
        """Run the stages, and yield every event until the run has ended or stopped.

        Raises JournalError, or PlanError if another runbook was faster.
        """
        session = self._context.session
        check_no_runbook_is_running(session)
        session.running_runbook = self.progress
        try:
            async with (
                session.sharing.mark_as_running(self.progress.id) if session.sharing else nullcontext(),
                TaskOwner() as tasks,
            ):
                tasks.keep_running("restoring states after a reload", partial(keep_servers_held, self._context))
                tasks.repeat("judging returned servers", self._watch_trials, READ_INTERVAL_S)
                try:
                    async for event in self._run_to_end():
                        yield event
                except RunTakenOver as takeover:
                    self.progress.outcome = events.RUNBOOK_OUTCOME_WORDS[Outcome.PARTIAL]
                    yield RunbookEvent(kind="stopped", message=str(takeover))
        finally:
            session.running_runbook = None

    async def _run_to_end(self) -> AsyncIterator[RunbookEvent]:
        try:
            if not self.progress.is_rolling_back:
                try:
                    async for event in self._run_stages():
                        yield event
                except RollbackRequested as reason:
                    await self._context.record(events.RollbackStarted(message=str(reason)))
                    self._stage.cancelled = bool(self._stopped_by)  # a rollback is confirmed like any other change
            if self.progress.is_rolling_back:
                yield RunbookEvent(kind="unwinding", message="rolling back completed changes, newest first")
                async for event in self._roll_back():
                    yield event
            async for event in self._end_trials():
                yield event
        except RunStopped as stop:
            yield await self._stop(str(stop))
        else:
            for event in await self._finish():
                yield event

    async def _stop(self, reason: str) -> RunbookEvent:
        """Record that the run has stopped before its end; return its last event."""
        progress = self.progress
        session = self._context.session
        await self._stage.trial_repair.wait_until_idle()
        snapshot = session.snapshot if self._stopped_by else await session.refresh_nodes()
        machines = self._ending.judge_rollback().state_by_machine if progress.is_rolling_back else {}
        message = reduce(join_sentences, describe_machines(machines), reason)
        await self._record_end(Outcome.PARTIAL, message, machines)
        hint = f"To resume: `watchkeeper runbook resume {progress.id}`"
        sentences = [message, *progress.drill_summaries, describe_stopped_downtime(snapshot, progress), hint]
        return RunbookEvent(kind="stopped", message=reduce(join_sentences, filter(None, sentences)))

    async def _finish(self) -> list[RunbookEvent]:
        """Record the outcome of a run that has reached its end; return its last events."""
        progress = self.progress
        problem = await self._end_downtime()
        problems = [RunbookEvent(kind="changed", message=problem)] if problem else []
        await self._context.session.poller.inspect(*list_final_questions(progress, self._context.session.snapshot))
        if not progress.is_rolling_back:
            await PatchObserver(self._context).repeat_failed_readings()
        result = self._ending.choose_result()
        message = reduce(join_sentences, [*result.reasons, *result.notes] or [""])
        await self._record_end(result.outcome, message, result.state_by_machine)
        snapshot = self._context.session.snapshot
        notes = (describe_remaining_clients(plan, snapshot) for plan in self._stage.completed_plans)
        progress.client_notes = list(filter(None, notes))
        progress.result_reasons = list(result.reasons)
        progress.result_notes = list(result.notes)
        title = f"{progress.runbook.table.title}: {result.outcome}"
        sentences = [title, *result.reasons, *progress.drill_summaries, *progress.client_notes]
        if self._has_kept_work:
            sentences.append("What clients may have used stays installed")
        end = RunbookEvent(kind="finished", message=reduce(join_sentences, sentences))
        return [*problems, *(RunbookEvent(kind="check", message=note) for note in result.notes), end]

    async def _watch_trials(self) -> None:
        """Judge the servers on trial, also during a long stage, a question or a pause."""
        stage = self._stage
        stage.trials.judge()
        if not stage.trials.failures:
            return
        if stage.is_waiting_for_person:
            await stage.trial_repair.take_out_in_background()
        else:
            stage.interrupt_for_failed_trial()

    async def _end_trials(self) -> AsyncIterator[RunbookEvent]:
        """Wait until the last servers have served, and take out one that fails. Raises RunStopped."""
        stage = self._stage
        await stage.trials.wait_for_results(lambda: stage.cancelled)
        await stage.trials.wait_for_probes(lambda: stage.cancelled or self.progress.is_rolling_back)
        async for event in stage.trial_repair.take_failing_servers_out():
            yield event
        results = stage.trial_repair.pop_results()
        if self.progress.is_rolling_back:
            await self._ending.wait_for_former_state(lambda: stage.cancelled)
        elif results:
            raise RunStopped(reduce(join_sentences, results))

    async def _end_downtime(self) -> str | None:
        """End the marks of the holds that stay; return why that has failed."""
        progress = self.progress
        if progress.runbook.has_manual_downtime and not progress.runbook.has_downtime:
            return await self._context.session.record_manual_downtime(progress.reason, lasts=False)
        if not progress.runbook.has_downtime:
            return None
        changes = list_newest_changes(progress, read_change_records(self._context.journal, progress))
        plan = next((plan for _, _, plan in changes), None)
        return await self._context.session.end_downtime(plan, progress.reason) if plan else None

    async def _run_stages(self) -> AsyncIterator[RunbookEvent]:
        if self._rollback_by:
            raise RollbackRequested(f"requested by {self._rollback_by}")
        async for event in self._finish_command():
            yield event
        async for event in self._recheck_changes():
            yield event
        async for event in self._recheck_consent():
            yield event
        try:
            for number, stage in list_stages(self.progress.runbook, self.progress.parameter_values):
                tasks = await self._list_tasks(str(number), stage)
                open_tasks = [task for task in tasks if not self.progress.is_stage_completed(task.key)]
                for position, task in enumerate(open_tasks, 1):
                    async with self._stage.read_ahead.read_beside(task, open_tasks[position:]):
                        async for event in self._run_stage(task):
                            yield event
        except RecheckRequested:
            async for event in self._run_stages():
                yield event

    async def _roll_back(self) -> AsyncIterator[RunbookEvent]:
        """Roll back in reverse order: an interrupted run as such, a completed one with the reverse action."""
        async for event in self._finish_command():
            yield event
        session = self._context.session
        for run_id in list_obstructing_restarts(self._list_rollbacks(), session.snapshot):
            await session.close_run(run_id, "its runbook restores the files, and then repeats it")
        rollbacks = self._list_rollbacks()
        try:
            for index, rollback in enumerate(rollbacks):
                async for event in self._roll_back_one(rollback, rollbacks[:index]):
                    yield event
        except RecheckRequested:
            async for event in self._roll_back():
                yield event

    def _list_rollbacks(self) -> list[PendingRollback]:
        records = read_change_records(self._context.journal, self.progress)
        return list_rollbacks(self.progress, records, self._context.session.snapshot)

    async def _roll_back_one(
        self, rollback: PendingRollback, earlier: Sequence[PendingRollback]
    ) -> AsyncIterator[RunbookEvent]:
        """Run one rollback, or say why it is omitted. `earlier` are those before it."""
        task = rollback.task
        snapshot = self._context.session.snapshot
        if task is None:
            yield RunbookEvent(kind="left out", message=rollback.description)
        elif self.progress.is_stage_completed(task.key):
            return
        elif reason := explain_kept_out_server(self.progress, rollback, earlier, snapshot):
            yield RunbookEvent(kind="left out", message=reason)
        elif reason := explain_needless_repeat(self.progress, rollback, earlier, snapshot):
            await self._context.record_stage_end(task, "left out", reason)
            yield RunbookEvent(kind="left out", task=task, message=reason)
        elif rollback.is_work and not rollback.is_for_deployment:
            async for event in self._roll_back_work(rollback.key, task):
                yield event
        else:
            if server := find_starting_server(rollback, earlier, snapshot):
                async for event in self._wait_for_application(server):
                    yield event
            async for event in self._run_stage(task, undo_id=rollback.run_id):
                yield event

    async def _wait_for_application(self, server: str) -> AsyncIterator[RunbookEvent]:
        """Wait for a server's health as long as a restart would. If it stays down, the next stage reports that."""
        proof = ServerHealthy(server)

        async def is_healthy() -> bool:
            began_s = time.monotonic()
            snapshot = await self._context.session.refresh_nodes(server)
            return proof.evaluate(snapshot, time.monotonic() - began_s).is_satisfied

        if not await is_healthy():
            yield RunbookEvent(kind="check", message=f"waiting until {proof.description}")
            await wait_until(
                is_healthy, START_TIMEOUT_S, stop=lambda _: self._stage.cancelled, interval_s=READ_INTERVAL_S
            )

    async def _roll_back_work(self, key: str, task: StageTask) -> AsyncIterator[RunbookEvent]:
        """Roll back the work of a stage, if no client has used its result, or if the operator accepts a doubt."""
        context = self._context
        progress = self.progress
        snapshot, _ = await run_together(context.read_states(), context.session.team.refresh())
        use = read_client_use(context.journal, progress, key, snapshot, context.session.team.list_runs())
        if use.doubt not in ("", self._accepted_doubt) and not self._keeps_downtime_work:
            question = make_doubt_question(key, use.doubt)
            progress.stage_outcomes.pop(question.key, None)  # an earlier answer was for another doubt, or is hours old
            async for event in self._run_stage(question):
                yield event
            self._accepted_doubt = use.doubt
            self._keeps_downtime_work = progress.stage_outcomes[question.key] == "skipped"
        if use.is_certain or (use.doubt and self._keeps_downtime_work):
            self._has_kept_work = True
            title = get_stage_title(progress.runbook, key)
            message = f"'{title}' cannot be rolled back: clients may have used its result"
            yield RunbookEvent(kind="left out", message=message)
            return
        async for event in self._run_stage(task):
            yield event

    async def _finish_command(self) -> AsyncIterator[RunbookEvent]:
        """Wait for a command that may still run: until its end, nothing else may stop or return its node."""
        await self._stage.close_copies()
        for key, _ in self._stage.list_unfinished_commands():
            if task := find_task(self.progress, key):
                async for event in self._run_stage(task):
                    yield event

    async def _recheck_changes(self) -> AsyncIterator[RunbookEvent]:
        """Check the newest completed change of each target; repeat those that are no longer in effect."""
        if not self.progress.action_run_ids:
            return
        started_s = time.monotonic()
        records = read_change_records(self._context.journal, self.progress)
        # An interrupted change is resumed by its own stage, and one after a failed trial has no stage to repeat.
        newest = [
            change for change in list_newest_changes(self.progress, records) if find_task(self.progress, change[0])
        ]
        snapshot = await self._context.session.refresh(*(target for _, target, _ in newest))
        since_s = time.monotonic() - started_s
        for key, target, plan in newest:
            if DOWNTIME_PARAMETER in plan.parameters and has_reached_return(self.progress):
                continue  # a server that is in service again has only anticipated its stage
            if plan.effect.returns_to_service and snapshot.find_hold(target):
                continue  # an operator has taken it out since, which lasts until someone ends it
            if reason := explain_reverted_change(plan, self.progress, snapshot, since_s):
                stages = self._list_repeated_stages(key)
                await self._context.record(
                    events.StageRepeated(stage=key, target=target, stages=stages, message=reason)
                )
                stage = describe_stage_key(key)
                message = f"{plan.title} ({stage}) is no longer in effect: {reason}. The stage is repeated"
                yield RunbookEvent(kind="check", message=message)
            elif reason := explain_unchecked_change(plan, self.progress, snapshot, since_s):
                message = f"{reason}, so it is unknown whether '{plan.title}' is still in effect"
                await self._context.record(events.OutsideChangeNoticed(stage=key, message=message))
                yield RunbookEvent(kind="changed", message=message)

    async def _recheck_consent(self) -> AsyncIterator[RunbookEvent]:
        """Ask for the downtime again, unless it still lasts or its work is done."""
        if not has_consent(self.progress):
            return
        stages = list_stages_of_ended_downtime(self.progress, await self._context.read_states())
        if not stages:
            return
        reason = "not all servers are out of service"
        await self._context.record(events.StageRepeated(stage=stages[0], stages=stages, message=reason))
        yield RunbookEvent(kind="check", message=f"The downtime must be confirmed again, because {reason}")

    def _list_repeated_stages(self, key: str) -> tuple[str, ...]:
        """A completed stage, and the checks and manual steps after it up to the next change."""
        changing = {changed for changed, _ in self.progress.action_run_ids}
        later = dropwhile(lambda ended: ended != key, self.progress.stage_outcomes)
        return tuple(takewhile(lambda ended: ended == key or ended not in changing, later))

    async def _list_tasks(self, key: str, stage: StageTable) -> list[StageTask]:
        """Return the tasks of a stage, one for each stage and target of an `each`.

        Raises RunStopped if those targets are unknown or missing, so that none is left out silently.
        """
        values = self.progress.parameter_values
        if not stage.each:
            return [StageTask(key=key, stage=stage, values=values)]
        try:
            targets = await self._context.select_targets(key, stage.each, *stage.fill_target_lists(values))
        except StageError as problem:
            raise RunStopped(f"{stage.name}: {problem}") from None
        return list(expand_tasks(key, stage, values, targets, self.progress.nodes_by_machine))

    async def _run_stage(self, task: StageTask, undo_id: str = "") -> AsyncIterator[RunbookEvent]:
        """Run one stage; repeat it after a problem if the operator asks. Raises RunStopped or RollbackRequested."""
        while not self.progress.is_stage_completed(task.key):
            async for event in self._handle_requests(task):
                yield event
            try:
                async for event in self._execute_stage(task, undo_id):
                    yield event
            except StageError as problem:
                message = str(problem) if isinstance(problem, TrialFailed) else f"{task.label}: {problem}"
                found = events.StageProblem(stage=task.key, message=str(problem), differences=problem.differences)
                await self._context.record(replace(found, cluster_state=self._context.cluster_state))
                yield RunbookEvent(kind="problem", task=task, message=message)
                async for event in self._resolve(task, problem, message):
                    yield event

    async def _execute_stage(self, task: StageTask, undo_id: str) -> AsyncIterator[RunbookEvent]:
        """Run a stage once, and act on a failed trial that explains its problem. Raises StageError."""
        repair = self._stage.trial_repair
        if self.progress.is_rolling_back:
            async for event in repair.take_failing_servers_out():
                yield event
            repair.pop_results()
        try:
            async for event in self._stage.execute(task, undo_id):
                yield event
        except StageError as problem:
            if not (self.progress.is_rolling_back or self._stage.cancelled):
                async for event in repair.repair(problem):
                    yield event
            raise

    async def _handle_requests(self, task: StageTask) -> AsyncIterator[RunbookEvent]:
        """Pause, stop or roll back before a stage, if requested. Raises RunStopped or RollbackRequested."""
        if self.paused:
            await self._context.record(events.RunbookPaused(stage=task.key))
            yield RunbookEvent(kind="paused", task=task, message=f"paused before '{task.label}'")
            with self._stage.wait_for_person():
                await self._unpaused.wait()
            await self._context.record(events.RunbookUnpaused(stage=task.key))
            yield RunbookEvent(kind="continued", task=task)
        if self._rollback_by and not self.progress.is_rolling_back:
            raise RollbackRequested(f"requested by {self._rollback_by} before '{task.label}'")
        if self._stopped_by:
            raise RunStopped(f"stopped by {self._stopped_by} before '{task.label}'")

    async def _resolve(self, task: StageTask, problem: StageError, message: str) -> AsyncIterator[RunbookEvent]:
        """Ask the operator how to handle a problem. Raises RunStopped or RollbackRequested."""
        choices: tuple[OperatorChoice, ...] = (
            ("again", "stop") if isinstance(problem, TrialFailed) else ("again", "skip", "stop")
        )
        choices = (CONTINUE_CHOICE, *choices) if problem.differences else choices
        choices = choices if self.progress.is_rolling_back else (*choices, "unwind")
        if self._stage.cancelled:
            return
        question = StageQuestion(
            kind="problem",
            task=task,
            message=message,
            problem=problem.summary,
            regressions=problem.differences,
            choices=choices,
        )
        with self._stage.wait_for_person():
            answer = await self._context.operator.answer(question)
        answered = events.ProblemAnswered(stage=task.key, choice=answer.choice, reason=answer.reason)
        if problem.differences and answer.choice == "skip":  # the operator has read the differences: show them once
            answered = replace(answered, is_compared=True, cluster_state=self._context.cluster_state)
        await self._context.record(answered)
        if answer.choice == "stop":
            raise RunStopped(message)
        if answer.choice == "unwind":
            raise RollbackRequested(message)
        if answer.choice == "skip":
            await self._stage.close_commands(answer.reason)
            yield await self._context.record_skip(task, answer)
        if not isinstance(problem, ClusterChangedWhileAsking | TrialFailed):
            self._stage.state_accepted = answer.choice == CONTINUE_CHOICE
        elif answer.choice == "again" or self.progress.is_rolling_back:  # clients may have come in
            raise RecheckRequested

    async def _record_end(self, outcome: Outcome, message: str, state_by_machine: dict[str, str]) -> None:
        word = events.RUNBOOK_OUTCOME_WORDS.get(outcome, str(outcome))
        end = events.RunbookFinished(outcome=word, message=message, cluster_state=self._context.cluster_state)
        await self._context.record(replace(end, state_by_machine=state_by_machine or None))
        await self._stage.command_folders.remove_recorded()


def _check_resumable(progress: RunbookProgress, session: RunbookSession, cluster: str) -> None:
    """Raise PlanError or RunTakenOver unless this console may resume the run."""
    if progress.cluster != cluster:
        raise PlanError(f"{progress.summary}. It cannot be resumed on {cluster}: select its cluster")
    if work := session.team.find_run_of_others(progress.id):
        raise RunTakenOver(work)
    if progress.is_finished:
        raise PlanError(f"{progress.summary}. It has ended and cannot be resumed")
    if progress.is_running_elsewhere:
        pid = progress.owner_process.get("process.pid")
        raise PlanError(f"{progress.summary}. It is running in another console: process {pid}. Continue it there")
