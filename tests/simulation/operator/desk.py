"""Plans and runs. Every run is judged, whether an action, the card, a runbook or a recovery has started it."""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress

from console.base.system.tasks import TaskOwner
from console.base.values.outcome import Outcome
from console.change.engine.execution import RunMode
from console.change.engine.run import Run
from console.change.values.action import DOWNTIME_PARAMETER
from console.change.values.client_impact import ClientImpact
from console.change.values.events import EventKind
from console.change.values.plan import Plan, PlanError, describe_blocking_checks
from console.session import Session
from tests.change.engine.runs import confirm_as_person
from tests.simulation.judge.changes import judge_done, judge_safe
from tests.simulation.judge.claims import Change, Period
from tests.simulation.judge.comparison import Comparison
from tests.simulation.judge.counts import judge_count
from tests.simulation.judge.exceptions import list_hidden_nodes
from tests.simulation.judge.losses import judge_survival, judge_tolerance
from tests.simulation.judge.rollbacks import find_former_state, judge_failure, judge_need, judge_rollback, list_assets
from tests.simulation.operator.reading import (
    is_called_safe,
    read_change,
    read_count,
    read_survived_failures,
    read_tolerated_losses,
)
from tests.simulation.scenario import Act
from tests.simulation.timeline import Timeline

PATIENCE_S = 90.0
"""The operator stops what shows no progress for this long."""
NOTICE_S = 20.0
"""The console has this long to notice what it has not done itself."""


class Desk:
    """One open console."""

    def __init__(self, session: Session, timeline: Timeline, tasks: TaskOwner) -> None:
        self.session = session
        self.timeline = timeline
        self.stop_runbook: Callable[[str], None] | None = None
        self._watcher: asyncio.Task[None] | None = None
        self._is_next_step = False
        self._judged_losses: object = None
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
        elif is_called_safe(plan) or not act.only_if_safe:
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

    def judge_losses(self) -> None:
        """Cause each loss that the console calls tolerable, unless it has had no time to notice a fault."""
        timeline = self.timeline
        if timeline.world.now_s < timeline.disturbed_s + NOTICE_S:
            return
        snapshot = self.session.snapshot
        counts, survived = read_tolerated_losses(snapshot), read_survived_failures(snapshot)
        if self._judged_losses != (claim := (timeline.changed_s, counts, survived)):
            self._judged_losses = claim
            timeline.counts["judged can lose"] += 1
            timeline.report(judge_tolerance(counts, timeline.world))
            timeline.report(judge_survival(survived, timeline.world))

    def judge_count(self, subject: str, impact: ClientImpact | None, period: Period) -> None:
        """Compare the requests that a result reports with those that clients have counted."""
        if impact and impact.requests is not None:
            self.timeline.counts["judged a count"] += 1
            self.timeline.report(judge_count(subject, read_count(impact.requests), period, self.timeline.tally_by_time))

    async def _watch(self, run: Run, mode: RunMode, *, is_next_step: bool) -> None:
        timeline = self.timeline
        world = timeline.world
        plan = run.confirmed_plan
        change = read_change(plan, timeline.caveats_by_run.get(run.id, ()), is_next_step=is_next_step)
        timeline.caveats_by_run.setdefault(run.id, change.caveats)
        world.held_servers -= {node.name for node in world.list_nodes_of_service(plan.target)}
        is_part_of_downtime = DOWNTIME_PARAMETER in plan.parameters
        if is_part_of_downtime:
            world.must_keep_clients_out = False
        way = {RunMode.START: "run", RunMode.RESUME: "resume", RunMode.ROLL_BACK: "undo"}[mode]
        timeline.tell(f"{way} {plan.action} {plan.target}: {plan.impact.grade.name}, {plan.impact.summary}")
        with timeline.compare(list_hidden_nodes(world, change)) as comparison:
            gains, period = await self._follow(run)
        timeline.tell(f"{run.outcome}: " + f"{run.events[-1].message}. {run.client_proof_note}".strip(". "))
        if run.step:
            timeline.counts.update([f"action {plan.action}", way, *["judged SAFE"] * (change.grade == "safe")])
            timeline.report(judge_safe(change, comparison, is_interrupted=run.stopped_after_step is not None))
            self.judge_count(plan.action, run.client_impact, period)
        if mode is RunMode.START:
            timeline.former_state_by_run[run.id] = find_former_state(plan.target, world, comparison)
        if mode is not RunMode.ROLL_BACK and any(event.kind is EventKind.UNDONE for event in run.events):
            timeline.counts["judged the need for a rollback"] += 1
            timeline.report(judge_need(change, world, comparison, gains))
        self._judge_outcome(run, mode, change, comparison)
        is_in_effect = run.outcome in (Outcome.DONE, Outcome.PARTIAL) and mode is not RunMode.ROLL_BACK
        if is_in_effect and plan.effect.takes_out_of_service:
            world.withdrawn_servers.add(plan.target)
        elif run.outcome is Outcome.DONE:
            world.withdrawn_servers.discard(plan.target)
        if is_part_of_downtime and plan.action == "maint" and mode is not RunMode.ROLL_BACK:
            world.must_keep_clients_out = world.held_servers.issuperset(world.site.list_nodes("app"))
        if run.outcome is Outcome.DONE:
            self.judge_losses()

    def _judge_outcome(self, run: Run, mode: RunMode, change: Change, comparison: Comparison) -> None:
        """A run that its guard has stopped ends with an error, so it does not claim that clients are served."""
        timeline = self.timeline
        world = timeline.world
        if run.outcome is Outcome.FAILED and mode is RunMode.START:
            timeline.counts["judged a failed run"] += 1
            timeline.report(judge_failure(change, world, comparison))
        elif run.outcome is Outcome.DONE and mode is RunMode.ROLL_BACK:
            timeline.counts["judged a rollback"] += 1
            former = timeline.former_state_by_run.get(run.id, {})
            timeline.report(judge_rollback(change, world, comparison, former, reports_failure=run.stopped_by_guard))
        elif run.outcome is Outcome.DONE and not run.stopped_by_guard:
            timeline.counts["judged done"] += 1
            timeline.report(judge_done(change, world, comparison, is_resumed=mode is RunMode.RESUME))
            is_stored = comparison.before.can_share_state and world.can_share_state and not comparison.is_disturbed
            if change.action in ("drain", "maint") and is_stored:
                world.held_servers.add(change.target)

    async def _follow(self, run: Run) -> tuple[set[str], Period]:
        """Return the assets that the target has had during the run, and the time of the run."""
        world = self.timeline.world
        start_s = world.now_s
        step_times_s = []
        gains: set[str] = set()
        impatience = asyncio.get_running_loop().call_later(PATIENCE_S, self.interrupt)
        async for event in run.follow():
            gains |= list_assets(run.plan.target, world)
            if event.step and event.kind in (EventKind.STEP_STARTED, EventKind.STEP_VERIFIED, EventKind.UNDONE):
                step_times_s.append(world.now_s)
            if event.kind is EventKind.STEP_STARTED:
                self.timeline.count_step()
            if event.choices:
                run.answer("end-sessions" if "end-sessions" in event.choices else event.choices[-1])
        impatience.cancel()
        step_times_s = step_times_s or [world.now_s]
        return gains, Period(start_s, step_times_s[0], step_times_s[-1], world.now_s)
