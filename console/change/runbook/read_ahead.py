"""Reads for the plan of the next change while a runbook waits for a proof, or for a server that it returns.

It only reads. The next stage still begins after that proof and after the trial of that server, compares the cluster
with its last state, and has its plan checked again under the lease.
"""

import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from itertools import dropwhile

from console.base.system.tasks import TaskOwner
from console.base.values.freshness import is_fresh
from console.change.engine.run import Run
from console.change.runbook.operator import RunbookSession, StageTask
from console.cluster.snapshot import Admin


class ReadAhead:
    """The reads that one run has made for a stage before its beginning."""

    def __init__(self, session: RunbookSession) -> None:
        self._session = session
        self._read_s: dict[tuple[str, str], float] = {}
        """When they began, by the key of the stage and the target."""
        self._tasks = TaskOwner()
        self._next_change: StageTask | None = None
        """The stage to read for, until those reads begin."""

    @asynccontextmanager
    async def read_beside(self, task: StageTask, later: Sequence[StageTask]) -> AsyncIterator[None]:
        """Read for the next change among the `later` stages while this block runs `task`, if that saves time."""
        async with TaskOwner() as self._tasks:
            self._next_change = _find_next_change(later)
            is_before_change = bool(later) and later[0] is self._next_change
            if task.stage.wait and is_before_change and (task.stage.steady_s or not self._has_read_for(later[0])):
                self._begin()
            try:
                yield
            finally:
                self._next_change = None
            await self._tasks.finish()

    def note_progress(self, run: Run) -> None:
        """Begin to read when the present change returns its server, which then needs a second to be proved."""
        if any(step.op.new_admin_state is Admin.READY for step in run.plan.steps[: run.step]):
            self._begin()

    def take(self, task: StageTask, target: str) -> bool:
        """Return whether recent reads for this change are there. They serve for one plan only."""
        read_s = self._read_s.pop((task.key, target), None)
        return read_s is not None and is_fresh(time.monotonic() - read_s)

    def _has_read_for(self, task: StageTask) -> bool:
        return any(key == task.key and is_fresh(time.monotonic() - at_s) for (key, _), at_s in self._read_s.items())

    def _begin(self) -> None:
        if task := self._next_change:
            self._next_change = None
            self._tasks.start("reading for the next stage", self._read(task))

    async def _read(self, task: StageTask) -> None:
        for target in task.list_action_targets(self._session.snapshot)[:1]:
            began_s = time.monotonic()
            await self._session.refresh_for_plan(task.stage.action, target, task.parameters)
            self._read_s[task.key, target] = began_s


def _find_next_change(later: Sequence[StageTask]) -> StageTask | None:
    """Return the first stage with an action, if only waits come before it, and it is no part of a downtime."""
    task = next(dropwhile(lambda task: task.stage.wait, later), None)
    return task if task and task.stage.action and not task.stage.downtime else None
