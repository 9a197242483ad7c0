"""Plans and runs. Every run is judged, whether an action, the card, a runbook or a recovery has started it."""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress

from console.change.engine.execution import RunMode
from console.change.engine.run import Run
from console.change.values.events import EventKind
from console.change.values.plan import Plan, PlanError, describe_blocking_checks
from console.session import Session
from console.system.tasks import TaskOwner
from console.values.outcome import Outcome
from tests.change.engine.runs import confirm_as_person
from tests.simulation.judge.changes import find_former_state, judge_done, judge_rollback, judge_safe
from tests.simulation.judge.claims import Change, Violation
from tests.simulation.scenario import Act
from tests.simulation.timeline import Timeline

PATIENCE_S = 90.0
"""The operator stops what shows no progress for this long."""


class Desk:
    """One open console."""

    def __init__(self, session: Session, timeline: Timeline, tasks: TaskOwner) -> None:
        self.session = session
        self.timeline = timeline
        self.stop_runbook: Callable[[str], None] | None = None
        self._watcher: asyncio.Task[None] | None = None
        self._is_next_step = False
        execute = session._execute

        def execute_and_watch(mode: RunMode, *arguments: object) -> Run:
            run = execute(mode, *arguments)
            self._watcher = tasks.start("judging a run", self._watch(run, mode, is_next_step=self._is_next_step))
            self._is_next_step = False
            return run

        session._execute = execute_and_watch

    def interrupt(self) -> None:
        run = next(reversed(self.session.open_runs), None)
        if stop := self.stop_runbook or (run and run.stop):
            self.timeline.tell("the operator presses Ctrl-C")
            self.timeline.counts["interruption"] += 1
            stop("Ctrl-C")

    async def read_plan(self, action: str, target: str, parameters: Mapping[str, object]) -> Plan | str:
        """An accepted plan, or the refusal."""
        try:
            await self.session.refresh_for_plan(action, target, parameters)
            plan = await self.session.wait_for_plan(action, target, parameters)
        except PlanError as error:
            return str(error)
        refusal = self.session.find_required_confirmation(plan).refusal
        return describe_blocking_checks(plan.blocking_checks) or refusal or plan

    async def act(self, act: Act) -> Outcome:
        plan = await self.read_plan(act.action, act.target, act.parameters)
        if isinstance(plan, str):
            self.timeline.tell(f"{act.action} {act.target} is refused: {plan}")
        elif _is_called_safe(plan) or not act.only_if_safe:
            return await self.run(plan)
        return Outcome.REFUSED

    async def run(self, plan: Plan, *, is_next_step: bool = False) -> Outcome:
        self._is_next_step = is_next_step
        run = self.session.start(plan, confirm_as_person(self.session, plan))
        await self._watcher
        return run.outcome

    async def recover_run(self, run_id: str, *, rolls_back: bool) -> None:
        """A run that cannot be continued is closed."""
        session = self.session
        with suppress(PlanError):
            plan = await session.read_recovery_plan(run_id, roll_back=rolls_back)
            (session.undo if rolls_back else session.resume)(run_id, confirm_as_person(session, plan, run_id), plan)
            await self._watcher
        with suppress(PlanError):
            await session.close_run(run_id, "a test")

    async def _watch(self, run: Run, mode: RunMode, *, is_next_step: bool) -> None:
        timeline = self.timeline
        plan = run.confirmed_plan
        change = Change(plan.action, plan.target, _read_text(plan), _is_called_safe(plan), is_next_step)
        way = {RunMode.START: "run", RunMode.RESUME: "resume", RunMode.ROLL_BACK: "undo"}[mode]
        timeline.tell(f"{way} {plan.action} {plan.target}: {plan.impact.grade.name}, {plan.impact.summary}")
        with timeline.compare() as comparison:
            await self._follow(run)
        result = f"{run.events[-1].message}. {run.client_proof_note}".strip(". ")
        timeline.tell(f"{run.outcome}: {result}")
        if "internal error" in result:
            timeline.report([Violation("no internal error", plan.action, result)])
        if run.step:
            timeline.counts.update([f"action {plan.action}", way, *["judged SAFE"] * change.is_safe])
            timeline.report(judge_safe(change, comparison, result))
        if mode is RunMode.START:
            timeline.former_state_by_run[run.id] = find_former_state(plan.target, timeline.world, comparison)
        if run.outcome is not Outcome.DONE or comparison.is_disturbed:
            return
        if mode is RunMode.ROLL_BACK:
            timeline.counts["judged a rollback"] += 1
            former = timeline.former_state_by_run.get(run.id, {})
            timeline.report(judge_rollback(change, result, timeline.world, comparison, former))
        else:
            timeline.counts["judged done"] += 1
            timeline.report(judge_done(change, result, timeline.world, comparison))

    async def _follow(self, run: Run) -> None:
        impatience = asyncio.get_running_loop().call_later(PATIENCE_S, self.interrupt)
        async for event in run.follow():
            if event.kind is EventKind.STEP_STARTED:
                self.timeline.count_step()
            if event.choices:
                run.answer("end-sessions" if "end-sessions" in event.choices else event.choices[-1])
        impatience.cancel()


def _is_called_safe(plan: Plan) -> bool:
    """A script can confirm it with `--yes` alone."""
    return plan.is_confirmed_by(None, is_script=True)


def _read_text(plan: Plan) -> str:
    impact = plan.impact
    warnings = (check.describe() for check in plan.checks if not check.ok)
    steps = (step.description for step in plan.steps)
    return "\n".join([f"{impact.grade.name}: {impact.summary}", *impact.considerations, *plan.notes, *warnings, *steps])
