"""Lets the answer to a key press come before work that can wait.

A key needs several turns of the event loop. In a large cluster, each of these turns could otherwise compute the rates
of several load balancers, and a snapshot.
"""

import math
import time

from console.base.system.waiting import wait_until

ANSWER_TIME_S = 0.06
"""A screen needs less than this to answer a key, if nothing else is computed meanwhile."""
MAX_QUEUE_TIME_S = 1.0
"""A key that has not reached a screen after this time loses its priority."""
MAX_DELAY_S = 0.2
"""Work waits no longer than this, so that a key that is held down does not stop the updates."""
CHECK_INTERVAL_S = 0.02


class KeyPriority:
    """Holds other work back until the newest key press has been answered."""

    def __init__(self) -> None:
        self._ends_s = -math.inf

    def record_arrival(self) -> None:
        """Note that a key has been read. Any thread may call this, so it takes effect while the event loop is busy."""
        self._ends_s = time.monotonic() + MAX_QUEUE_TIME_S

    def record_delivery(self) -> None:
        """Note that a screen begins to answer a key."""
        self._ends_s = time.monotonic() + ANSWER_TIME_S

    async def give_way(self) -> None:
        """Wait while a key is being answered, for at most MAX_DELAY_S."""
        await wait_until(lambda: time.monotonic() >= self._ends_s, MAX_DELAY_S, interval_s=CHECK_INTERVAL_S)


KEY_PRIORITY = KeyPriority()
"""The only instance, because a process has one keyboard, also when it watches several clusters."""
