"""Keeps an application server that fails again and again out of the count until it has been healthy for a while."""

from collections import deque

from msgspec.structs import replace

from console.cluster.snapshot import Health
from console.cluster.views import HealthView

FAILURES = 3
WITHIN_S = 60.0
"""A server that began to fail FAILURES times within this time is unstable."""


class Stability:
    """When each server began to fail."""

    def __init__(self) -> None:
        self._failing: set[str] = set()
        self._failed_s: dict[str, deque[float]] = {}

    def judged(self, view: HealthView, at_s: float) -> HealthView:
        """The result of a health check at a second of the monotonic clock; an unstable server stays down."""
        failed_s = self._failed_s.setdefault(view.server, deque(maxlen=FAILURES))
        if view.health is Health.DOWN and view.server not in self._failing:
            self._failing.add(view.server)
            failed_s.append(at_s)
        elif view.health is Health.UP:
            self._failing.discard(view.server)
            if len(failed_s) == FAILURES and at_s - failed_s[0] <= WITHIN_S:
                return replace(view, health=Health.DOWN, reason=f"unstable: {FAILURES} failures within a minute")
        return view
