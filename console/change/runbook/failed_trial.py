"""What a runbook does, without a question, when a server fails its trial (trial.py).

1. It returns the nodes that it has taken out since, unless work on them has begun: that may be the same bad work.
2. It takes the failing server out of service, unless that plan is refused or UNSAFE.
3. It stops with a message that names both. A resumed run repeats the stages that rule 1 has reversed.

While the run waits for a person, only rule 2 is applied at once. Rule 1 also applies while it is open which server is
at fault: of two servers, the failing one has no peer to be compared with until the other has returned.

Example: app1 fails during `restart app2`, which has drained app2. That run is rolled back, and app1 goes out.
"""

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from functools import reduce

from console.base.values.outcome import Outcome
from console.change.actions.nodes import run_command
from console.change.engine.run import Confirmation, Run
from console.change.journal import JournalError, RunState, events, find_run
from console.change.runbook.context import RunbookContext
from console.change.runbook.error import StageError, TrialFailed
from console.change.runbook.operator import NoticeDisplay, RunbookEvent, StageTask, find_task
from console.change.runbook.progress import read_change_records
from console.change.runbook.rollback import FAILING_SERVER_KEY, HEALTHY_NODE_KEY, has_failed_clients, make_action_task
from console.change.runbook.trial import ServerTrials
from console.change.sharing.sharing import RunTakenOver
from console.change.values.action import ReverseAction
from console.change.values.events import join_sentences
from console.change.values.plan import Plan, PlanError, describe_blocking_checks
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Admin, SuccessState
from console.cluster.snapshot.activity import Effect

TAKE_OUT_PARAMETERS = (("deadline", 10), ("at-deadline", "end-sessions"))
"""The options that take a server out. Sticky clients fail until the maintenance begins, so sessions get little time."""
RETURNED_EFFECTS = (Effect.DRAIN, Effect.MAINT, Effect.STOP)


class TrialRepair:
    """Acts on the failed trials of one run."""

    def __init__(self, context: RunbookContext, trials: ServerTrials) -> None:
        self._context = context
        self._trials = trials
        self._lock = asyncio.Lock()
        self._result_by_server: dict[str, str] = {}
        """What became of each server in `ServerTrials.failures` when the run tried to take it out (rule 2)."""

    async def repair(self, problem: StageError) -> AsyncIterator[RunbookEvent]:
        """Return the healthy nodes and take failing servers out, if one on trial fails requests. Raises TrialFailed."""
        do_requests_succeed = self._context.session.snapshot.availability.requests.result is SuccessState.YES
        if not (do_requests_succeed or self._trials.has_suspects()):
            await self._trials.wait_for_results(lambda: False)  # a probe shows a fault before the counters do
        if not self._trials.has_suspects():
            return
        sentence_by_node: dict[str, str] = {}
        async with self._lock:
            async for event in self._return_nodes(sentence_by_node):
                yield event
            await self._trials.wait_for_results(lambda: False)
        async for event in self.take_failing_servers_out():
            yield event
        sentences = sentence_by_node.values()
        if results := self.pop_results():
            raise TrialFailed(reduce(join_sentences, [*results, *sentences]))
        if sentences:  # without the advice of the problem, which is about a run that is now rolled back
            raise TrialFailed(reduce(join_sentences, [str(problem).partition(". ")[0], *sentences]))
        if outages := list(map(self._describe_outage, self._trials.list_failing_without_peer())):
            raise StageError(reduce(join_sentences, [*outages, problem.summary]), problem.differences)

    def _describe_outage(self, name: str) -> str:
        """Return the way on when the only server in service fails, and rule 1 has kept the others out."""
        outage = f"{name} fails its clients, and no other server is in service"
        servers = self._context.session.snapshot.app_servers
        changed = self._context.progress.changed_nodes
        for server in servers:
            if server.name in changed and Admin.READY not in server.admin_states:
                way_on = f"once it is complete, `watchkeeper run ready {server.name}` returns it"
                return join_sentences(outage, f"The work on {server.name} has begun; {way_on}")
        return outage

    async def take_failing_servers_out(self) -> AsyncIterator[RunbookEvent]:
        """Take each server that has failed out of service (rule 2). Others may have the same fault, and fail later."""
        async with self._lock:
            while names := [name for name in self._trials.failures if name not in self._result_by_server]:
                for name in names:
                    async for event in self._take_out(name, self._trials.failures[name]):
                        yield event
                await self._trials.wait_for_rare_errors()

    async def take_out_in_background(self) -> None:
        """Take failing servers out while the run waits for a person, who is told the result (rule 2)."""
        with suppress(JournalError, RunTakenOver):  # the next record of the runbook raises these again
            async for event in self.take_failing_servers_out():
                if event.kind == "changed" and isinstance(self._context.operator, NoticeDisplay):
                    self._context.operator.show_notice(event)

    async def wait_until_idle(self) -> None:
        """Wait for a change in the background, because only one can run at a time."""
        async with self._lock:
            return

    def pop_results(self) -> list[str]:
        """Return what became of the failing servers since the last call. These failures no longer count as open."""
        results = self._result_by_server
        self._result_by_server = {}
        for name in results:
            self._trials.failures.pop(name, None)
        return list(results.values())

    async def _take_out(self, name: str, failure: str) -> AsyncIterator[RunbookEvent]:
        context = self._context
        snapshot = context.session.snapshot
        changes = [(key, target) for key, target in context.progress.action_run_ids if find_task(context.progress, key)]
        own_keys = [key for key, target in changes if (s := snapshot.find_server_of_service(target)) and s.name == name]
        key = own_keys[-1] if own_keys else context.progress.reached_stages[0]
        await context.record(events.ServerFailed(stage=key, target=name, message=failure))
        action = ReverseAction(action="maint", target=name, parameters=TAKE_OUT_PARAMETERS)
        try:
            async for event in self._run(make_action_task(key, action, FAILING_SERVER_KEY)):
                yield event
            result = f"{failure}, so {name} is out of service again"
        except StageError as error:
            result = f"{failure}, and could not be taken out of service: {error}"
        result = join_sentences(result, f"Find the cause with `watchkeeper logs {name}`")
        self._result_by_server[name] = result
        yield RunbookEvent(kind="changed", message=result)

    async def _return_nodes(self, sentence_by_node: dict[str, str]) -> AsyncIterator[RunbookEvent]:
        """Return the healthy nodes to service (rule 1), and add what became of each to `sentence_by_node`."""
        progress = self._context.progress
        for key, target, run in list(self._list_open_changes()):
            undo_id = "" if run.outcome.is_final else run.run_id
            action = ReverseAction(action=run.action, target=target) if undo_id else progress.reversals[key, target]
            if action is None:
                return
            try:
                async for event in self._run(make_action_task(key, action, HEALTHY_NODE_KEY), undo_id):
                    yield event
            except StageError as error:
                sentence_by_node[target] = f"{target} could not be returned to service: {error}"
                return
            later = progress.reached_stages[progress.reached_stages.index(key) :]
            server = self._context.session.snapshot.find_server_of_service(target)
            is_still_out = server is not None and Admin.READY not in server.admin_states
            message = f"{target} is still out of service" if is_still_out else f"{target} is back in service"
            stages = tuple(each for each in later if find_task(progress, each))
            await self._context.record(events.StageRepeated(stage=key, target=target, stages=stages, message=message))
            sentence_by_node[target] = message

    def _list_open_changes(self) -> Iterator[tuple[str, str, RunState]]:
        """Yield stage, target and run of the changes that keep a healthy node out, newest first (rule 1)."""
        progress = self._context.progress
        snapshot = self._context.session.snapshot
        records = read_change_records(self._context.journal, progress)
        for key in reversed(progress.reached_stages):
            task = find_task(progress, key)
            outcome = progress.stage_outcomes.get(key)
            if task is None or task.stage.read_only or outcome == "left out":
                continue
            if task.stage.downtime or task.stage.manual or (task.stage.runs_command and outcome == "done"):
                return
            ids = [(target, id) for (stage, target), id in progress.action_run_ids.items() if stage == key]
            for target, id in reversed(ids):
                run = find_run(records, id)
                if run is None or _has_left_nothing(run):
                    continue
                is_healthy = target not in self._trials.failures and not has_failed_clients(progress, snapshot, target)
                if not (is_healthy and _keeps_node_out(run)):
                    return
                yield key, target, run

    async def _run(self, task: StageTask, undo_id: str = "") -> AsyncIterator[RunbookEvent]:
        """Run one change as a stage of its own, so that screens and reports show it. Raises StageError."""
        context = self._context
        plan = await self._make_plan(task, undo_id)
        await context.record(events.StageReached(stage=task.key, title=task.title, cluster_state=context.cluster_state))
        yield RunbookEvent(kind="stage", task=task)
        yield RunbookEvent(kind="plan", task=task, plan=plan, message=plan.title)
        confirmation = Confirmation(context.progress.reason, plan.text_to_type, skip_cooldown=True, is_repair=True)
        session = context.session
        run = session.undo(undo_id, confirmation, plan) if undo_id else session.start(plan, confirmation)
        async for event in self._follow(task, run, is_new=not undo_id):
            yield event
        await context.record_stage_end(task, "done")
        yield RunbookEvent(kind="done", task=task, message=task.title)

    async def _make_plan(self, task: StageTask, undo_id: str) -> Plan:
        """Return the plan of a task. Raises StageError if it must not run without a person."""
        session = self._context.session
        try:
            await session.refresh_for_plan(task.stage.action, task.target, task.parameters)
            if undo_id:
                plan = await session.read_recovery_plan(undo_id, roll_back=True)
            else:
                plan = await session.wait_for_plan(task.stage.action, task.target, task.parameters)
        except PlanError as error:
            raise StageError(str(error)) from None
        if plan.blocking_checks:
            raise StageError(describe_blocking_checks(plan.blocking_checks))
        if plan.impact.grade is SafetyGrade.UNSAFE or plan.overridden_hold_owner:
            raise StageError(f"this plan {plan.risk_description}")
        return plan

    async def _follow(self, task: StageTask, run: Run, *, is_new: bool) -> AsyncIterator[RunbookEvent]:
        """Record a change that has started, and yield its events. Raises StageError unless it is done."""
        started = events.ChangeStarted(
            stage=task.key, target=task.target, run_id=run.id, is_new_run=is_new, changed_nodes=(task.target,)
        )
        await self._context.record(started)
        async for run_event in run.follow():
            if run_event.choices:
                run.stop("the runbook, because its question may get no answer")
            else:
                yield RunbookEvent(kind="event", task=task, action_event=run_event)
        if await run.wait() is not Outcome.DONE:
            raise StageError(run.events[-1].message)


def _has_left_nothing(run: RunState) -> bool:
    if run.action == run_command.NAME:  # a failed command is not rolled back
        return not run.has_sent_changes
    return run.outcome in (Outcome.REFUSED, Outcome.FAILED, Outcome.ROLLED_BACK)


def _keeps_node_out(run: RunState) -> bool:
    if run.outcome.is_final:
        return run.outcome is Outcome.DONE and run.effect in RETURNED_EFFECTS
    return run.effect in RETURNED_EFFECTS or run.effect.is_temporary
