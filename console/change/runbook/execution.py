"""Runs a runbook: each stage is planned when it is reached, journaled, and can be resumed from any console.

No stage starts if the cluster is worse than after the previous one, unless the operator accepts it. A change that was
interrupted is resumed, never sent again.
"""

import asyncio
import secrets
import time
from collections.abc import AsyncGenerator, AsyncIterator, Mapping
from itertools import dropwhile, takewhile

from console.change.journal import completed_runs, confirmed_plan
from console.change.model.action import Value
from console.change.model.events import sentences
from console.change.model.plan import PlanError
from console.change.planning.plan_storage import NotStored, decoded
from console.change.runbook.changes import rollbacks, why_gone
from console.change.runbook.conditions import REBOOTED, TARGET_CONDITIONS
from console.change.runbook.context import RunbookContext, writable
from console.change.runbook.format import Runbook, StageTable, filled
from console.change.runbook.operator import CONTINUE, Asks, Moment, Operator, Task, Way, World, tasks_for
from console.change.runbook.progress import (
    ANSWERED,
    BEGAN,
    CONTINUED,
    FINISHED,
    PAUSED,
    PROBLEM,
    REPEATED,
    RESUMED,
    UNWINDING,
    Progress,
    named,
    read_changes,
    read_progress,
)
from console.change.runbook.selectors import unavailable
from console.change.runbook.stage import Problem, RollingBack, StageRun, Stopped


class RunbookRun:
    """One run of a runbook, new or resumed."""

    def __init__(self, world: World, operator: Operator, progress: Progress) -> None:
        self.progress = progress
        self._context = RunbookContext(world, operator, progress)
        self._stage = StageRun(self._context)
        self._stopped_by = ""
        self._unwound_by = ""
        self._may_go = asyncio.Event()
        self._may_go.set()

    @classmethod
    async def begin(
        cls, world: World, operator: Operator, runbook: Runbook, values: Mapping[str, Value], reason: str
    ) -> "RunbookRun":
        """Start a new run and journal it. Raises JournalError or PlanError."""
        journal, id, file = writable(world), secrets.token_hex(4), runbook.path.name
        detail = {
            "runbook_run": id,
            "runbook": runbook.name,
            "file": file,
            "text": runbook.text,
            "values": dict(values),
        }
        record = await journal.append(BEGAN, reason=reason, detail=detail)
        begun = named([record], id)
        return cls(world, operator, begun)

    @classmethod
    async def resume(cls, world: World, operator: Operator, id: str) -> "RunbookRun":
        """Resume a run that has not finished. Raises JournalError or PlanError."""
        journal = writable(world)
        left = read_progress(journal, id)
        if left.cluster != journal.cluster:
            raise PlanError(f"{left.says}. It cannot be resumed on {journal.cluster}: select its cluster")
        if left.over:
            raise PlanError(f"{left.says}. It has ended and cannot be resumed")
        if left.elsewhere:
            raise PlanError(f"{left.says}. It is running in another console: process {left.owner.get('process.pid')}")
        await journal.append(RESUMED, detail={"runbook_run": id})
        left.outcome = ""
        return cls(world, operator, left)

    def stop(self, why: str) -> None:
        """Stop after the current step."""
        self._stopped_by = self._stopped_by or why
        self._interrupt(why)

    def pause(self) -> None:
        """Pause after the current stage."""
        self._may_go.clear()

    def carry_on(self) -> None:
        """Continue after a pause."""
        self._may_go.set()

    @property
    def paused(self) -> bool:
        """Whether it is paused, or will be after the current stage."""
        return not self._may_go.is_set()

    def unwind(self, why: str) -> None:
        """Stop, and roll back all changes in reverse order, each with its own plan."""
        self._unwound_by = self._unwound_by or why
        self._interrupt(why)

    def _interrupt(self, why: str) -> None:
        self._may_go.set()
        self._stage.given_up = True
        if self._stage.running:
            self._stage.running.stop(why)

    async def go(self) -> AsyncGenerator[Moment]:
        """Run it; yield every event until it has ended or stopped. Raises JournalError."""
        try:
            if not self.progress.unwinding:
                try:
                    async for moment in self._stages():
                        yield moment
                except RollingBack as why:
                    await self._context.write(UNWINDING, says=str(why))
                    self.progress.unwinding = True
                    self._stage.given_up = bool(self._stopped_by)  # a rollback is confirmed like any other change
            if self.progress.unwinding:
                yield Moment(kind="unwinding", says="rolling back completed changes, newest first")
                async for moment in self._roll_back():
                    yield moment
        except Stopped as stop:
            await self._record_end("stopped", str(stop))
            yield Moment(
                kind="stopped", says=sentences(str(stop), f"To resume: `watchkeeper runbook resume {self.progress.id}`")
            )
            return
        outcome = "unwound" if self.progress.unwinding else "done"
        await self._record_end(outcome)
        yield Moment(
            kind="finished",
            says=f"{self.progress.runbook.table.title}: {'rolled back' if outcome == 'unwound' else outcome}",
        )

    async def _stages(self) -> AsyncIterator[Moment]:
        if self._unwound_by:
            raise RollingBack(f"requested by {self._unwound_by}")
        async for moment in self._recheck_changes():
            yield moment
        for number, stage in enumerate(self.progress.runbook.table.stages, 1):
            async for task in self._tasks(str(number), stage):
                async for moment in self._run_stage(task):
                    yield moment

    async def _roll_back(self) -> AsyncIterator[Moment]:
        """Roll back in reverse order: an interrupted run as such, a completed one with the reverse action."""
        records = read_changes(self._context.journal, self.progress)
        for left in rollbacks(self.progress, records):
            if left.task is None:
                yield Moment(kind="left out", says=left.says)
                continue
            async for moment in self._run_stage(left.task, undoes=left.run):
                yield moment

    async def _recheck_changes(self) -> AsyncIterator[Moment]:
        """Check the newest completed change of each target; repeat those that are no longer in effect."""
        begun = {target: (key, id) for (key, target), id in self.progress.runs.items()}
        if not begun:
            return
        began_s, records = time.monotonic(), read_changes(self._context.journal, self.progress)
        completed = completed_runs(records)
        # An interrupted change is resumed by its own stage.
        newest = {target: one for target, one in begun.items() if one[1] in completed}
        snapshot = await self._context.world.look(*newest)
        since_s = time.monotonic() - began_s
        for target, (key, id) in newest.items():
            try:
                plan = decoded(confirmed_plan(records, id))
            except NotStored:
                continue
            boot_id = self.progress.boot_ids.get(target, "")
            rebooted = TARGET_CONDITIONS[REBOOTED](snapshot, target, boot_id).ok
            if gone := why_gone(plan, snapshot, since_s, rebooted=rebooted):
                stages = self._to_repeat(key)
                await self._context.write(REPEATED, stage=key, target=target, stages=stages, says=gone)
                self.progress.repeat((key, target), stages)
                says = f"{plan.title} (stage {key}) is no longer in effect: {gone}. The stage is repeated"
                yield Moment(kind="check", says=says)

    def _to_repeat(self, key: str) -> list[str]:
        """A completed stage, and the checks and manual steps after it up to the next change."""
        changing = {changed for changed, _ in self.progress.runs}
        later = dropwhile(lambda ended: ended != key, self.progress.ended)
        return list(takewhile(lambda ended: ended == key or ended not in changing, later))

    async def _tasks(self, key: str, stage: StageTable) -> AsyncIterator[Task]:
        values = self.progress.values
        if not stage.each:
            yield Task(key=key, stage=stage, values=values)
            return
        only = filled(stage.only, values)
        if only and key not in self.progress.targets:
            await self._check_available(stage, only)
        for task in tasks_for(key, stage, values, await self._context.chosen(key, stage.each, only)):
            yield task

    async def _check_available(self, stage: StageTable, only: str) -> None:
        """Raises Stopped if a node that the operator named is missing, so that it is not left out silently."""
        if gone := unavailable(await self._context.world.look(), only):
            raise Stopped(f"{stage.name}: {', '.join(gone)} is down, or no longer in the cluster")

    async def _run_stage(self, task: Task, undoes: str = "") -> AsyncIterator[Moment]:
        """Run one stage; after a problem, repeat it as the operator decides. Raises Stopped or RollingBack."""
        while not self.progress.passed(task.key):
            async for moment in self._before_stage(task):
                yield moment
            try:
                async for moment in self._stage.go(task, undoes):
                    yield moment
            except Problem as problem:
                says = f"{task.title}: {problem}"
                detail = {"says": str(problem), "differences": problem.differences, "seen": self._context.seen}
                await self._context.write(PROBLEM, stage=task.key, **detail)
                yield Moment(kind="problem", task=task, says=says)
                async for moment in self._resolve(task, problem, says):
                    yield moment

    async def _before_stage(self, task: Task) -> AsyncIterator[Moment]:
        """Pause, stop or roll back before a stage, if requested. Raises Stopped or RollingBack."""
        if self.paused:
            await self._context.write(PAUSED, stage=task.key)
            yield Moment(kind="paused", task=task, says=f"paused before {task.title}")
            await self._may_go.wait()
            await self._context.write(CONTINUED, stage=task.key)
            yield Moment(kind="continued", task=task)
        if self._unwound_by and not self.progress.unwinding:
            raise RollingBack(f"requested by {self._unwound_by} before {task.title}")
        if self._stopped_by:
            raise Stopped(f"stopped by {self._stopped_by} before {task.title}")

    async def _resolve(self, task: Task, problem: Problem, says: str) -> AsyncIterator[Moment]:
        """Ask the operator how to handle a problem. Raises Stopped or RollingBack."""
        ways: tuple[Way, ...] = ("again", "skip", "stop")
        ways = (CONTINUE, *ways) if problem.differences else ways
        ways = ways if self.progress.unwinding else (*ways, "unwind")
        if self._stage.given_up:
            return
        asks = Asks(
            kind="problem", task=task, says=says, problem=problem.summary, differences=problem.differences, ways=ways
        )
        answer = await self._context.operator.answer(asks)
        detail: dict[str, object] = {"way": answer.way, "reason": answer.reason}
        if problem.differences and answer.way == "skip":  # the operator has read the differences: show them once
            self.progress.seen, self.progress.ours = self._context.seen, set()
            detail |= {"compared": True, "seen": self.progress.seen}
        await self._context.write(ANSWERED, stage=task.key, **detail)
        if answer.way == "stop":
            raise Stopped(says)
        if answer.way == "unwind":
            raise RollingBack(says)
        if answer.way == "skip":
            yield await self._context.skipped(task, answer)
        self._stage.accepted = answer.way == CONTINUE

    async def _record_end(self, outcome: str, says: str = "") -> None:
        await self._context.write(FINISHED, outcome=outcome, says=says, seen=self._context.seen)
        self.progress.outcome = outcome
