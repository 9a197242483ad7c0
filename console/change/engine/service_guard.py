"""Notices when requests or writes get worse during a run."""

import asyncio
import time
from math import inf

from console.change.engine.run import Run
from console.change.model.operation import Wait
from console.change.planning.registry import action_named
from console.cluster.analysis.whatif import Grade
from console.cluster.snapshot import Result, Service, Snapshot
from console.ports.watch.polling import Watch

LOOK_EVERY_S = 0.25
COUNTED_AFTER_S = 1.5
"""After this time, the counters of the load balancers show the effect of an operation."""
UNCERTAIN_FOR_S = 5.0
"""The longest wait for first signs of a fault to be confirmed."""
RECOVERY_S = 35.0
"""Time for an announced interruption to end, and for its errors to leave the window of the counters."""

_HARM = {Result.YES: 0, Result.NOT_MEASURED: 0, Result.PARTLY: 1, Result.NO: 2}


class ServiceGuard:
    """Compares both answers with those before the first step."""

    def __init__(self, run: Run, watch: Watch) -> None:
        self._run = run
        self._watch = watch
        self._before = Service()
        self._tolerated_until_s = 0.0
        self._interrupted = False
        self._recovered_at_s = inf

    def begin(self) -> None:
        """Remember the present answers."""
        self._before = self._watch.snapshot().service

    def expect_interruption(self) -> None:
        """Note something that the operator has agreed to, and that clients notice for a moment."""
        self._tolerated_until_s = time.monotonic() + RECOVERY_S
        self._interrupted, self._recovered_at_s = False, inf

    def find_harm(self, snapshot: Snapshot) -> str:
        """What has got worse, beyond what was announced; empty if nothing has."""
        harm, now_s = self._compare(snapshot), time.monotonic()
        # The counters may show the errors of an interruption a few seconds after writes have recovered.
        if now_s >= min(self._tolerated_until_s, self._recovered_at_s + UNCERTAIN_FOR_S):
            return harm
        if harm or snapshot.service.pending:
            self._interrupted, self._recovered_at_s = self._interrupted or bool(harm), inf
        elif self._interrupted:
            self._recovered_at_s = min(self._recovered_at_s, now_s)
        return ""

    async def find_harm_after(self, number: int, began_s: float) -> str:
        """The same after a step that began at this second of the monotonic clock, once its effect can be seen."""
        steps = self._run.plan.steps
        # A member that starts or stops can cause an election too, by its priority.
        if steps[number - 1].op.causes_election or self._watch.snapshot().member(self._run.plan.target):
            self.expect_interruption()
        # A service that this run stopped is always started again; its rollback would do the same.
        if any(done.stops_rollback and done.undo == later.op for done in steps[:number] for later in steps[number:]):
            return ""
        waits_next = number < len(steps) and isinstance(steps[number].op, Wait)
        while True:
            snapshot = self._watch.snapshot()
            harm = self.find_harm(snapshot)
            if harm or self._run.stopped_by or waits_next or not self._must_wait(snapshot, began_s):
                return harm
            await asyncio.sleep(LOOK_EVERY_S)

    def _must_wait(self, snapshot: Snapshot, began_s: float) -> bool:
        needed_s = UNCERTAIN_FOR_S if snapshot.service.pending else COUNTED_AFTER_S if snapshot.load.requests_s else 0.0
        return bool(self._compare(snapshot)) or time.monotonic() - began_s < needed_s

    def _compare(self, snapshot: Snapshot) -> str:
        if not snapshot.service.failing or self._run.plan.impact.grade is Grade.UNSAFE:  # a confirmed outage
            return ""
        plan, answers = self._run.plan, snapshot.service.answers
        changes_follow = any(not isinstance(step.op, Wait) for step in plan.steps[self._run.step :])
        if not changes_follow and not plan.causes_election and not snapshot.member(plan.target):
            del answers["writes"]  # this run cannot be their cause, and has nothing left to hold back
        if action_named(plan.action).repairs:  # an outage that grows, or becomes visible, must not stop its repair
            answers = {name: now for name, now in answers.items() if self._before.answers[name].result is Result.YES}
        return "; ".join(
            f"{'some ' * (answer.result is Result.PARTLY)}{name} fail ({answer.evidence})"
            for name, answer in answers.items()
            if _HARM[answer.result] > _HARM[self._before.answers[name].result]
        )
