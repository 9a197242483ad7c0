"""Waits for the long work of a member before a run takes it away, and finds out what a step-down has cut off.

1. The run waits for long reads before a member stops or is removed, and then for long writes before a
   step-down. It never ends one, and it does not wait if its plan says so.
2. It waits before the first step that can move the Primary. A raised priority would call an election during the wait.
3. If the first read fails, there is no wait: the plan has warned of that. A later failed read does not end a wait.
4. A step-down that fails can cut writes off too, because they are interrupted before the successor has caught up.

Example: `step-down --to db3` raises a priority, steps down, and restores the priority. It waits before the first step,
and reads the Primary again and again during the second.
"""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from itertools import takewhile

from console.base.system.tasks import TaskOwner
from console.change.engine.run import Run
from console.change.operations.members import long_reads, long_writes
from console.change.operations.members.operations import StepDown
from console.change.values.events import join_sentences
from console.change.values.plan import Plan, Step, make_wait_step
from console.change.values.proof import Proof
from console.cluster.snapshot.member_clients import MIN_LONG_READ_S
from console.cluster.snapshot.open_writes import OpenWrites
from console.cluster.snapshot.questions import Inspection, LongWritesQuestion, Question
from console.watch.polling.polling import Poller

CHOICES_ON_TIMEOUT = ("wait", "extend", long_writes.CUT_OFF, "undo")
MAX_READ_AGE_S = 1.0
"""The age up to which an answer is reused. A run reads the Primary just before its first step, so it is not delayed."""
QUIET_READS_S = MIN_LONG_READ_S + 1.0
"""How long there must be no long read.

A read's age begins again after its first batch, and with a dump's next collection.
"""
READ_INTERVAL_S = 0.25
KEPT_READS = 2
"""How many reads are kept.

The last may fall between the interruption of a write and the change of the member's state.
"""


class MemberDrain:
    """The long reads and writes of members during one run."""

    def __init__(self, run: Run, poller: Poller) -> None:
        self._run = run
        self._poller = poller
        self._drained: set[Question] = set()
        """The questions that have had their wait."""
        self._step_down: StepDown | None = None
        """The newest step-down that was sent."""
        self._reads: deque[OpenWrites] = deque(maxlen=KEPT_READS)
        """The last reads of the open writes from before the step-down began."""
        self._has_step_down_begun = False

    async def plan_waits(self, number: int) -> AsyncIterator[Step]:
        """The waits that are due before this step. Each is planned when the one before it has ended."""
        plan = self._run.plan
        steps = _list_steps_that_follow_at_once(plan.steps[number - 1 :])
        waits_for_reads = long_reads.waits_for_reads(plan) and long_reads.list_leaving_nodes(plan.steps[number - 1 :])
        for question in long_reads.list_client_questions(steps) if waits_for_reads else ():
            snapshot = self._poller.snapshot()
            member = snapshot.find_member(question.node) or snapshot.find_member_of_service(question.node)
            if member and self._is_first_wait(question):
                clients = (await self._read(question, MAX_READ_AGE_S)).answer
                if clients and clients.long_reads:
                    yield self._make_wait(long_reads.NoLongReads(member.name, question.node), QUIET_READS_S)
        step_down = long_writes.find_step_down(steps)
        if (
            step_down
            and long_writes.waits_for_writes(plan)
            and self._is_first_wait(LongWritesQuestion(step_down.address))
        ):
            found = await self._read_writes(step_down.address, MAX_READ_AGE_S)
            member = self._poller.snapshot().find_member(step_down.address)
            if member and found and found.writes:
                yield self._make_wait(long_writes.NoLongWrites(member.name, step_down.address))

    def _is_first_wait(self, question: Question) -> bool:
        is_first = question not in self._drained
        self._drained.add(question)
        return is_first

    def _make_wait(self, proof: Proof, stable_for_s: float = 0.0) -> Step:
        deadline_s = long_writes.get_deadline_s(self._run.plan)
        return make_wait_step(
            f"wait until {proof.description}",
            proof,
            deadline_s,
            stable_for_s=stable_for_s,
            timeout_choices=CHOICES_ON_TIMEOUT,
        )

    @asynccontextmanager
    async def watch_step(self, step: Step) -> AsyncIterator[None]:
        """Follow the writes during a step-down, whose preparation takes seconds in which they can end or begin."""
        async with TaskOwner() as tasks:
            step_down = long_writes.find_step_down([step])
            first = await self._read_writes(step_down.address, MAX_READ_AGE_S) if step_down else None
            if step_down and first and first.accepts_writes:
                self._step_down = step_down
                self._has_step_down_begun = False
                self._reads.append(first)
                tasks.start("following the writes of the Primary", self._follow(step_down.address))
            yield

    def add_cut_off_writes(self, result: str) -> str:
        """The message of the run's result, with a sentence on the writes that were cut off, if there are any."""
        step_down = self._step_down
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
            found = await self._read_writes(address, max_age_s=0.0)
            if found and found.accepts_writes:
                self._reads.append(found)
            elif found:
                self._has_step_down_begun = True

    async def _read_writes(self, address: str, max_age_s: float) -> OpenWrites | None:
        """Return the open writes of a member; None if they cannot be read."""
        return (await self._read(LongWritesQuestion(address), max_age_s)).answer

    async def _read[AnswerT](self, question: Question[AnswerT], max_age_s: float) -> Inspection[AnswerT]:
        inspection = self._poller.snapshot().get_inspection(question) if max_age_s else None
        if inspection is None or inspection.age_s is None or inspection.age_s > max_age_s:
            inspection, _ = await self._poller.inspector.read(question)
        return inspection


def _list_steps_that_follow_at_once(steps: Sequence[Step]) -> list[Step]:
    """The first of these steps, as far as each changes the replica set or stops a service. No wait fits among them."""
    return list(takewhile(lambda step: step.op.causes_election or step.op.stopped_service, steps))


def suggest_way_on(plan: Plan, wait: Step) -> str:
    """What the operator can do after such a wait has reached its deadline."""
    is_for_reads = isinstance(wait.proof, long_reads.NoLongReads)
    parameter = long_reads.LONG_READS_PARAMETER if is_for_reads else long_writes.LONG_WRITES_PARAMETER
    has_option = parameter.name in plan.parameters
    return "Try again after their end" + (f", or give `--{parameter.name} cut-off`" if has_option else "")
