"""Lets inspections share a snapshot. If each made its own, asking all nodes would cost the square of their number."""

import time
from collections.abc import Callable

from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Snapshot

MAX_AGE_S = 0.25


class SharedSnapshot:
    """A snapshot with the newest states. Its ages and inspections may be outdated, so no proof can use it."""

    def __init__(self, store: ObservationStore, observe: Callable[[], Snapshot]) -> None:
        self._store = store
        self._observe = observe
        self._snapshot: Snapshot | None = None
        self._reading_count = 0
        self._made_s = 0.0

    def get(self) -> Snapshot:
        is_current = self._reading_count == self._store.reading_count and time.monotonic() - self._made_s < MAX_AGE_S
        if self._snapshot is None or not is_current:
            self._snapshot = self._observe()
            self._reading_count = self._store.reading_count
            self._made_s = time.monotonic()
        return self._snapshot
