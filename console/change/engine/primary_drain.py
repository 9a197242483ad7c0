"""Drains the Primary before any step-down of a run, and finds out what the step-down has cut off.

1. The run waits for long writes if a person follows it, or if its plan says so. It never ends one.
2. It waits before the first step that can move the Primary. A raised priority would call an election during the wait.
3. If the first read fails, there is no wait: the plan has warned of that. A later failed read does not end a wait.
4. A step-down that fails can cut writes off too, because they are interrupted before the successor has caught up.

Example: `step-down --to db3` raises a priority, steps down, and restores the priority. It waits before the first step,
and reads the Primary again and again during the second.
"""

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from console.change.engine.run import Run
from console.change.operations.members import long_writes
from console.change.values.events import join_sentences
from console.change.values.plan import Step, make_wait_step
from console.cluster.snapshot.open_writes import OpenWrites
from console.cluster.snapshot.questions import LongWritesQuestion
from console.polling.polling import Poller
from console.system.tasks import TaskOwner

CHOICES_ON_TIMEOUT = ("wait", "extend", long_writes.CUT_OFF, "undo")
WAY_ON_HINT = "Try again after their end, or give `--long-writes cut-off`"
MAX_READ_AGE_S = 1.0
"""A run reads the Primary just before its first step. That answer is used, so that an ordinary run is not delayed."""
READ_INTERVAL_S = 0.25
KEPT_READS = 2
"""The last read may have fallen between the interruption of a write and the change of the member's state."""


class PrimaryDrain:
    """The long writes of the Primary during one run."""

    def __init__(self, run: Run, poller: Poller) -> None:
        self._run = run
        self._poller = poller
        self._has_looked = False
        self._reads: deque[OpenWrites] = deque(maxlen=KEPT_READS)
        """The last ones from before the step-down began."""
        self._has_step_down_begun = False

    async def plan_wait(self, number: int) -> Step | None:
        """The wait that is due before this step; None if there is nothing to wait for."""
        run = self._run
        remaining = run.plan.steps[number - 1 :]
        step_down = long_writes.find_step_down(remaining)
        if step_down is None or self._has_looked or not remaining[0].op.causes_election:
            return None
        self._has_looked = True
        mode = long_writes.get_wait_mode(run.plan)
        is_attended = run.confirmation.interactive or run.is_followed_at_terminal
        if mode == long_writes.CUT_OFF or (mode == long_writes.ASK and not is_attended):
            return None
        found = await self._read(step_down.address, MAX_READ_AGE_S)
        member = self._poller.snapshot().find_member(step_down.address)
        if not (member and found and found.writes):
            return None
        proof = long_writes.NoLongWrites(member.name, step_down.address)
        deadline_s = long_writes.get_deadline_s(run.plan)
        return make_wait_step(f"wait until {proof.description}", proof, deadline_s, timeout_choices=CHOICES_ON_TIMEOUT)

    @asynccontextmanager
    async def watch_step(self, step: Step) -> AsyncIterator[None]:
        """Follow the writes during a step-down, whose preparation takes seconds in which they can end or begin."""
        async with TaskOwner() as tasks:
            step_down = long_writes.find_step_down([step])
            first = await self._read(step_down.address, MAX_READ_AGE_S) if step_down else None
            if step_down and first and first.accepts_writes:
                self._reads.append(first)
                tasks.start("following the writes of the Primary", self._follow(step_down.address))
            yield

    def add_cut_off_writes(self, result: str) -> str:
        """The message of the run's result, with a sentence on the writes that were cut off, if there are any."""
        step_down = long_writes.find_step_down(self._run.plan.steps)
        writes = {write.id: write for read in self._reads for write in read.writes}
        if step_down is None or not writes:
            return result
        primary = self._poller.snapshot().replica_set.primary
        if not self._has_step_down_begun and primary and primary.term == step_down.term:
            return result
        return join_sentences(result, long_writes.describe_cut_off(list(writes.values())))

    async def _follow(self, address: str) -> None:
        while not self._has_step_down_begun:
            await asyncio.sleep(READ_INTERVAL_S)
            found = await self._read(address, max_age_s=0.0)
            if found and found.accepts_writes:
                self._reads.append(found)
            elif found:
                self._has_step_down_begun = True

    async def _read(self, address: str, max_age_s: float) -> OpenWrites | None:
        """None if they cannot be read."""
        question = LongWritesQuestion(address)
        inspection = self._poller.snapshot().get_inspection(question) if max_age_s else None
        if inspection is None or inspection.age_s is None or inspection.age_s > max_age_s:
            inspection, _ = await self._poller.inspector.read(question)
        return inspection.long_writes
