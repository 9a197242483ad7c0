"""Checks what a step expects right before its operation, however long earlier steps took."""

import asyncio
import time

from console.change.model.plan import Step
from console.cluster.base.freshness import MAX_OBSERVATION_AGE_S
from console.ports.watch.polling import Poller

PRECONDITION_TIMEOUT_S = 15.0
"""After a step-down the members need some seconds to settle."""
POLL_INTERVAL_S = 0.1


async def wait_for_precondition(step: Step, poller: Poller) -> str:
    """Return what still differs from the expected state at the timeout; empty if the precondition holds."""
    deadline_s = time.monotonic() + PRECONDITION_TIMEOUT_S
    while step.precondition:
        result = step.precondition.evaluate(poller.snapshot(), MAX_OBSERVATION_AGE_S)
        if result.is_satisfied:
            break
        if time.monotonic() >= deadline_s:
            return result.message
        await asyncio.sleep(POLL_INTERVAL_S)
    return ""
