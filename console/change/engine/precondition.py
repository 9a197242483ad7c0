"""Checks what a step expects right before its operation, however long earlier steps took."""

import asyncio
import time

from console.change.model.plan import Step
from console.cluster.base.freshness import FRESH_S
from console.ports.watch.polling import Watch

PATIENCE_S = 15.0
"""Time to wait for it: after a step-down the members need some seconds to settle."""
LOOK_EVERY_S = 0.1


async def unexpected(step: Step, watch: Watch) -> str:
    """What differs from the expected state, on fresh data; empty if nothing does."""
    ends_s = time.monotonic() + PATIENCE_S
    while step.expects:
        result = step.expects.look(watch.snapshot(), FRESH_S)
        if result.holds:
            break
        if time.monotonic() >= ends_s:
            return result.says
        await asyncio.sleep(LOOK_EVERY_S)
    return ""
