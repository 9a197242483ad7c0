"""Takes the further readings that a new console needs: one reading of a counter gives no rate."""

import asyncio
import math
import time
from collections.abc import (
    Awaitable,
    Callable,
)

from console.cluster.availability.meter import MIN_INTERVAL_S
from console.cluster.availability.requests import has_undecided_refusals
from console.cluster.availability.scattered_errors import MAX_SAMPLE_S, choose_sample_s
from console.cluster.snapshot import Snapshot
from console.watch.team.probe_notes import ProbeNotes

RATE_SAMPLE_INTERVAL_S = 1.1
RATE_SAMPLE_TIMEOUT_S = 6.0
"""The interval and the time limit of the further readings that rates need."""


class RateSampler:
    """Reads counters and probes again in the first seconds, until they show whether requests succeed."""

    def __init__(
        self,
        observe: Callable[[], Snapshot],
        read_sample: Callable[[], Awaitable[None]],
        probe_notes: ProbeNotes,
    ) -> None:
        self._observe = observe
        self._read_sample = read_sample
        self._probe_notes = probe_notes
        self.head_start_s = -math.inf
        """When the load balancers were read before the poller was started, if they were."""
        self.refreshed_s = -math.inf
        """When the latest refresh began."""
        self._first_wait_s = 0.0
        """When `read_rates` was first called; 0 until then."""

    async def read_rates(self) -> Snapshot:
        """Read until the state of the service is known or the first seconds are over, and return the last snapshot."""
        counts_from_head_start = self.refreshed_s - self.head_start_s < MIN_INTERVAL_S
        read_s = self.head_start_s if counts_from_head_start else self.refreshed_s
        snapshot = self._observe()
        self._first_wait_s = self._first_wait_s or time.monotonic()
        deadline_s = self._first_wait_s + RATE_SAMPLE_TIMEOUT_S
        while snapshot.availability.needs_more_readings and time.monotonic() < deadline_s:
            self._probe_notes.request_first_read()
            await asyncio.sleep(read_s + RATE_SAMPLE_INTERVAL_S - time.monotonic())
            read_s = time.monotonic()
            await self._read_sample()
            snapshot = self._observe()
        return snapshot

    def has_undecided_errors(self) -> bool:
        """Whether clients get errors or refusals that are no fault yet, perhaps because readings have just begun."""
        snapshot = self._observe()
        availability = snapshot.availability
        if availability.is_failing:
            return False
        sample_s = MAX_SAMPLE_S if has_undecided_refusals(snapshot) else choose_sample_s(availability.requests.totals)
        return time.monotonic() < self._first_wait_s + sample_s

    async def follow_undecided_errors(self) -> None:
        """Read until the errors that clients get are known to be a fault, or to be none."""
        while self.has_undecided_errors():
            await asyncio.sleep(RATE_SAMPLE_INTERVAL_S)
            await self._read_sample()
