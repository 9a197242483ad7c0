"""Reads for the plan of the next stage while a runbook waits for the proof of the present one.

It only reads. The next stage still begins after that proof, compares the cluster with its last state, and has its plan
checked again under the lease.
"""

import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from console.base.system.tasks import TaskOwner
from console.base.values.freshness import is_fresh
from console.change.runbook.operator import RunbookSession, StageTask


class ReadAhead:
    """The reads that one run has made for a stage before its beginning."""

    def __init__(self, session: RunbookSession) -> None:
        self._session = session
        self._read_s: dict[tuple[str, str], float] = {}
        """When each read began, by the key of its stage and its target."""

    @asynccontextmanager
    async def read_beside(self, task: StageTask, following: StageTask | None) -> AsyncIterator[None]:
        """During this block, which runs `task`, read for the following stage if that saves time."""
        async with TaskOwner() as tasks:
            if task.stage.wait and following and following.stage.action and not following.stage.downtime:
                tasks.start("reading for the next stage", self._read(following))
            yield
            await tasks.finish()

    def take(self, task: StageTask, target: str) -> bool:
        """Whether recent reads for this change are there. They serve for one plan only."""
        read_s = self._read_s.pop((task.key, target), None)
        return read_s is not None and is_fresh(time.monotonic() - read_s)

    async def _read(self, task: StageTask) -> None:
        for target in task.list_action_targets(self._session.snapshot)[:1]:
            began_s = time.monotonic()
            await self._session.refresh_for_plan(task.stage.action, target, task.parameters)
            self._read_s[task.key, target] = began_s
