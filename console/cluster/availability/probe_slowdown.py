"""Whether the page of a probe has become far slower than in its own past."""

from collections import deque
from statistics import median

from console.cluster.availability.meter import DELAY_FACTOR
from console.cluster.availability.slowdown import MIN_SLOW_MS, PAST_INTERVAL_COUNT
from console.cluster.snapshot.traffic import Slowdown

DECISIVE_ROUND_COUNT = 5
"""The number of rounds in a row that begin a slowdown, or end it. An election holds up only one or two."""


class ProbeSlowdownDetector:
    """Finds a slowdown in the response times of one probe. Slow rounds do not become part of its past."""

    def __init__(self) -> None:
        self.slowdown: Slowdown | None = None
        self._past_ms: deque[float] = deque(maxlen=PAST_INTERVAL_COUNT)
        self._newest_ms: deque[float] = deque(maxlen=DECISIVE_ROUND_COUNT)

    def add(self, response_ms: float) -> None:
        """Judge one more round by the median time of its successes."""
        usual_ms = median(self._past_ms) if self._past_ms else response_ms
        limit_ms = max(MIN_SLOW_MS, DELAY_FACTOR * usual_ms)
        self._newest_ms.append(response_ms)
        if response_ms < limit_ms:
            self._past_ms.append(response_ms)
        slow_ms = [value for value in self._newest_ms if value >= limit_ms]
        is_slow = len(slow_ms) >= (1 if self.slowdown else DECISIVE_ROUND_COUNT)
        self.slowdown = Slowdown(response_ms=median(slow_ms), usual_ms=usual_ms) if is_slow else None
