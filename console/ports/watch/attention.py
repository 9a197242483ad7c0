"""What needs attention now: nodes that are being changed, planned changes, and an operator at the console."""

import time
from collections.abc import Iterator
from contextlib import contextmanager

PLANNED_S = 5.0
"""A plan on screen is made again with each new state; this long after the last time, it has been closed."""
RESTS_AFTER_S = 60.0
"""After this time without a change or a key, less is read and drawn."""


class Attention:
    """What running changes, plans on screen and the operator depend on."""

    def __init__(self) -> None:
        self._changed: list[str] = []
        self._planned_s: dict[str, float] = {}
        """When a plan for each node was last made."""
        self._latest_s = float("-inf")
        """When any plan was last made."""
        self._woken_s = time.monotonic()
        """When the cluster last changed or had a critical finding, or an operator last used the console."""

    @property
    def changes(self) -> bool:
        """Whether any change is running."""
        return bool(self._changed)

    @property
    def active(self) -> bool:
        """Whether any change is running or being planned."""
        return self.changes or time.monotonic() - self._latest_s < PLANNED_S

    @property
    def resting(self) -> bool:
        """Whether nothing needs attention."""
        return not self.active and time.monotonic() - self._woken_s >= RESTS_AFTER_S

    def wake(self) -> None:
        """Note that the cluster has changed or has a critical finding, or that an operator uses the console."""
        self._woken_s = time.monotonic()

    def changes_node(self, node: str) -> bool:
        """Whether a change of that node is running."""
        return node in self._changed

    def plans(self, node: str) -> bool:
        """Whether a change of that node is being planned."""
        return time.monotonic() - self._planned_s.get(node, float("-inf")) < PLANNED_S

    def plan(self, node: str) -> None:
        """Note that a change of that node was planned now."""
        self._latest_s = self._planned_s[node] = time.monotonic()

    @contextmanager
    def changing(self, node: str) -> Iterator[None]:
        """Within this block, a change of that node is running."""
        self._changed.append(node)
        try:
            yield
        finally:
            self._changed.remove(node)
