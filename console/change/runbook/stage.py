"""Runs one stage: compares the cluster with its last state, then plans, confirms, runs and verifies the change."""

import asyncio
import time
from collections.abc import AsyncIterator
from datetime import UTC, datetime

from msgspec.structs import replace

from console.change.engine.run import Confirmation, Run
from console.change.journal import run_named
from console.change.model.events import Outcome
from console.change.model.plan import Check, Plan, PlanError, refusals
from console.change.planning.planner import way_back
from console.change.runbook import target as target_of
from console.change.runbook.approval import approved
from console.change.runbook.changes import touched
from console.change.runbook.context import RunbookContext
from console.change.runbook.format import FIELD
from console.change.runbook.observation import differences, seen
from console.change.runbook.operator import YES, Answer, AskKind, Asks, Moment, Task, Way
from console.change.runbook.progress import APPROVED, ASKED, REACHED, STARTED, read_changes
from console.change.runbook.selectors import SELECTORS
from console.cluster.snapshot import Snapshot

LOOK_EVERY_S = 0.5
SETTLES_WITHIN_S = 10.0
"""Time to wait for a recovery before the operator is asked."""


class Problem(Exception):
    """The stage cannot continue; the message gives the reason."""

    def __init__(self, says: str, differs: tuple[str, ...] = ()) -> None:
        super().__init__(says + "; ".join(differs))
        self.summary, self.differences = says, differs


class Stopped(Exception):
    """The runbook stops; the message gives the reason."""


class RollingBack(Exception):
    """The completed changes must be rolled back."""


class StageRun:
    """Runs one stage after the other."""

    def __init__(self, context: RunbookContext) -> None:
        self._context = context
        self._world = context.world
        self._operator = context.operator
        self.running: Run | None = None
        self.given_up = False
        """The operator has stopped the run: do not wait any more."""
        self.accepted = False
        """The operator accepts the present state, once."""

    async def go(self, task: Task, undoes: str) -> AsyncIterator[Moment]:
        """Run one stage. Raises Problem, Stopped or RollingBack."""
        stage, progress = task.stage, self._context.progress
        compares = bool(stage.action) or not progress.seen
        snapshot = await (self._compare(task) if stage.action else self._world.look())
        picture = seen(snapshot)
        boot: dict[str, object] = {}
        if task.first:
            node = snapshot.node(task.target)
            boot["boot_id"] = progress.boot_ids[task.target] = node.boot_id if node else ""
        await self._context.write(REACHED, stage=task.key, compared=compares, seen=picture, **boot)
        if compares:
            progress.seen, progress.ours = picture, set()
        yield Moment(kind="stage", task=task, says=task.text(stage.says))
        if stage.unless and (check := target_of.check(stage.unless, snapshot, task, progress)).ok:
            await self._context.ended(task, "left out", f"{check.says}: {check.value}")
            yield Moment(kind="left out", task=task, says=f"left out: {check.says}: {check.value}")
            return
        says, ours = "", frozenset[str]()
        if stage.action:
            async for moment in self._run_action(task, undoes):
                yield moment
                if moment.kind == "skipped":
                    return
        elif stage.check or stage.wait:
            check = await self._check(task)
            says = f"{check.says}: {check.value}"
            yield Moment(kind="check", task=task, check=check)
        else:
            answer = await self._ask(task)
            if answer.way == "skip":
                yield await self._context.skipped(task, answer)
                return
            ours = frozenset((task.target, *(str(task.values.get(name, "")) for name in FIELD.findall(stage.manual))))
            async for moment in self._get_approval(task, task.text(stage.question or stage.manual)):
                yield moment
        await self._context.ended(task, "done", says, ours)
        yield Moment(kind="done", task=task, says=task.title)

    async def _compare(self, task: Task) -> Snapshot:
        """Read the cluster and compare it with its last state. Raises Problem if it is worse and not accepted."""
        ends_s, progress = time.monotonic() + SETTLES_WITHIN_S, self._context.progress
        while True:
            snapshot = await self._world.look()
            worse = differences(progress.seen, seen(snapshot), progress.ours)  # empty for the first stage
            if not worse or self.accepted:
                self.accepted = False
                return snapshot
            if time.monotonic() >= ends_s:
                raise Problem("the cluster has changed since the previous stage: ", worse)
            await asyncio.sleep(LOOK_EVERY_S)

    async def _check(self, task: Task) -> Check:
        """Check or wait for the condition. Raises Problem if it does not hold, or not in time."""
        stage, progress = task.stage, self._context.progress
        ends_s, since_s = time.monotonic() + (stage.patience_s if stage.wait else 0.0), None
        while True:
            snapshot, now_s = await self._world.look(), time.monotonic()
            check = target_of.check(stage.check or stage.wait, snapshot, task, progress)
            since_s = (since_s if since_s is not None else now_s) if check.ok else None
            if since_s is not None and now_s - since_s >= stage.steady_s:
                return check
            if self.given_up or (now_s >= ends_s and not (stage.check and check.ok)):
                raise Problem(refusals([check]))
            await asyncio.sleep(LOOK_EVERY_S)

    async def _ask(self, task: Task) -> Answer:
        """Ask the operator. Raises Stopped or RollingBack."""
        words = task.text(task.stage.question or task.stage.manual)
        kind: AskKind = "question" if task.stage.question else "manual"
        facts = target_of.facts(self._world.snapshot, task, self._context.progress)
        asks = Asks(kind=kind, task=task, says=words, ways=self._ways, facts=facts)
        return _unless_ended(task, await self._operator.answer(asks))

    @property
    def _ways(self) -> tuple[Way, ...]:
        return YES if self._context.progress.unwinding else (*YES, "unwind")

    async def _run_action(self, task: Task, undoes: str) -> AsyncIterator[Moment]:
        """Run the action for each target. Raises Problem, Stopped or RollingBack."""
        for target in await self._targets(task):
            if self._has_run(task, target):
                continue
            if self.given_up:
                raise Problem(f"not started for {target}")
            async for moment in self._run_change(task, target, undoes):
                yield moment
                if moment.kind == "skipped":
                    return

    async def _run_change(self, task: Task, target: str, undoes: str) -> AsyncIterator[Moment]:
        """Plan, confirm and run one change. Raises Problem if any of it fails, Stopped or RollingBack."""
        answer = Answer(way="again")
        while answer.way == "again":
            await self._world.look(target)
            plan, left = self._plan(task, target, undoes)
            if not left and not plan.steps and not plan.refusals:
                return  # no change needed
            yield Moment(kind="plan", task=task, plan=plan, says=f"resume run {left}" if left else plan.title)
            if plan.refusals and not left:
                raise Problem(refusals(plan.refusals))
            asks = Asks(kind="plan", task=task, says=plan.title, plan=plan, ways=("again", *self._ways))
            answer = _unless_ended(task, await self._operator.answer(asks))
        if answer.way == "skip" or answer.confirmation is None:
            yield await self._context.skipped(task, answer)
            return
        async for moment in self._get_approval(task, plan.title):
            yield moment
        confirmation = replace(answer.confirmation, without_lease=task.stage.without_lease)
        run = self._start(plan, left, undoes, confirmation)
        await self._record_start(task, target, plan, run)
        self.running = run
        async for event in run.follow():
            yield Moment(kind="event", task=task, event=event)
        outcome = await run.finished()
        self.running = None
        if outcome is not Outcome.DONE:
            raise Problem(run.events[-1].says)

    def _start(self, plan: Plan, left: str, undoes: str, confirmation: Confirmation) -> Run:
        if undoes:
            return self._world.undo(undoes, confirmation)
        return self._world.resume(left, confirmation) if left else self._world.start(plan, confirmation)

    async def _record_start(self, task: Task, target: str, plan: Plan, run: Run) -> None:
        snapshot = self._world.snapshot
        back, ours = way_back(plan, snapshot), touched(plan, target, snapshot)
        detail = {"action": back.action, "target": back.target, "parameters": dict(back.parameters)} if back else None
        await self._context.write(
            STARTED, stage=task.key, target=target, run=run.id, way_back=detail, ours=sorted(ours)
        )
        self._context.progress.runs.pop((task.key, target), None)
        self._context.progress.runs[task.key, target] = run.id
        self._context.progress.reversals.setdefault((task.key, target), back)
        self._context.progress.changed_at[target] = datetime.now(UTC)
        self._context.progress.ours |= ours

    def _has_run(self, task: Task, target: str) -> bool:
        """Whether the change was done before an interruption. Raises JournalError."""
        id = self._context.progress.runs.get((task.key, target), "")
        run = run_named(read_changes(self._context.journal, self._context.progress), id) if id else None
        return run is not None and run.ended == "done"

    async def _targets(self, task: Task) -> tuple[str, ...]:
        on = task.text(task.stage.on)
        return await self._context.chosen(f"{task.key}/on", on) if on in SELECTORS else (on,)

    def _plan(self, task: Task, target: str, undoes: str) -> tuple[Plan, str]:
        """A new plan, or that of an interrupted run and the id of that run. Raises Problem."""
        try:
            if undoes:
                return self._world.interrupted_plan(undoes), undoes
            for left in self._world.unfinished():
                if left.blocks and (left.action, left.target) == (task.stage.action, target):
                    return self._world.interrupted_plan(left.run), left.run
            return self._world.plan(task.stage.action, target, task.parameters), ""
        except PlanError as problem:
            raise Problem(str(problem)) from None

    async def _get_approval(self, task: Task, says: str) -> AsyncIterator[Moment]:
        """Get the approval of a second operator, if required. Raises Problem or Stopped."""
        if not task.stage.approval:
            return
        yield Moment(
            kind="approval",
            task=task,
            says=f"waiting for another operator to run `watchkeeper runbook approve {self._context.progress.id}`",
        )
        await self._context.write(ASKED, stage=task.key, says=says)
        answer = await approved(
            self._world.lease_store,
            f"{self._context.progress.id}/{task.key}",
            says,
            self._context.progress.reason,
            lambda: self.given_up,
        )
        if not answer.agreed:
            raise Problem(answer.refusal)
        await self._context.write(APPROVED, stage=task.key, by=answer.by)
        yield Moment(kind="approval", task=task, says=f"approved by {answer.by}")


def _unless_ended(task: Task, answer: Answer) -> Answer:
    """Return the answer. Raises Stopped or RollingBack."""
    if answer.way == "stop":
        raise Stopped(f"{task.title}: stopped by the operator")
    if answer.way == "unwind":
        raise RollingBack(f"{task.title}: rollback requested by the operator")
    return answer
