"""Measures what clients get during a run."""

import asyncio
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from datetime import UTC, datetime

from msgspec.structs import replace

from console.base.system.tasks import TaskOwner, report_failure
from console.base.system.waiting import wait_until
from console.change.engine.election_watch import have_servers_found_primary
from console.change.engine.run import Run
from console.change.engine.slowdown_meter import SlowdownMeter
from console.change.values.client_impact import ClientImpact, compare_readings, read_service
from console.change.values.events import Event
from console.cluster.availability.proved_service import is_service_proved
from console.cluster.availability.requests import explain_impossible_service
from console.cluster.snapshot import Snapshot, SuccessState
from console.watch.polling.polling import Poller

READ_INTERVAL_S = 1.0
COUNTER_DELAY_S = 1.0
"""The longest wait for the reading that completes the count."""
WRITE_RECOVERY_DELAY_S = 2.0
"""The longest wait for writes that return with the last step. After it, the members have been read again."""
ELECTION_ERROR_DELAY_S = 2.0
"""How long errors can follow the proof of a step-down: a driver notices it with its next request.

The later steps run during this time. The result waits for the rest, because "none failed" would be wrong without it.
That wait ends early when every server has found the new Primary (election_watch.py).
"""


@contextmanager
def ignore_measuring_errors() -> Iterator[None]:
    """An error in measuring is a problem of the console, and never changes the outcome of a run."""
    try:
        yield
    except Exception as error:  # noqa: BLE001
        report_failure("measuring the effect of a change", error)


@asynccontextmanager
async def measure_clients(run: Run, poller: Poller) -> AsyncIterator[None]:
    """Set `run.client_impact` to what clients get during this block, and from its late effects."""
    async with TaskOwner() as tasks:
        meter = None
        with ignore_measuring_errors():
            meter = _ClientMeter(run, poller)
            tasks.repeat("measuring the effect of a change", meter.read, READ_INTERVAL_S)
        try:
            yield
        except BaseException:  # there is no time to wait for late effects
            if meter and run.step:
                with ignore_measuring_errors():
                    run.client_impact = await meter.read()
            raise
        if meter and run.step:
            # The steps have ended, also if the console is closed meanwhile.
            with suppress(asyncio.CancelledError), ignore_measuring_errors():
                await tasks.close()
                run.client_impact = await meter.finish()


class _ClientMeter:
    """Reads what clients get, again and again during a run.

    Totals show neither how long requests waited nor that a load balancer was away, so it reads in between.
    """

    def __init__(self, run: Run, poller: Poller) -> None:
        self._run = run
        self._poller = poller
        self._before = read_service(poller.observe())
        self._first_snapshot = poller.observe()
        self._longest_wait_s = 0.0
        self._waiting_count = 0
        self._outage = ""
        self._writes = _WriteMeter(poller.observe())
        self._slowdown = SlowdownMeter(poller.observe(), time.monotonic())

    async def read(self) -> ClientImpact:
        snapshot = self._poller.observe()
        traffic = snapshot.availability.requests.traffic
        self._outage = self._outage or explain_impossible_service(snapshot) or ""
        reading = read_service(snapshot)
        self._waiting_count = reading.count_waiting(self._waiting_count)
        impact = replace(compare_readings(self._before, reading), outage=self._outage)
        impact = replace(impact, ended_sessions=tuple(dict.fromkeys(self._run.ended_sessions)))
        impact = self._writes.add_reading(impact, snapshot)
        impact = replace(impact, slow_period=self._slowdown.add_reading(snapshot, time.monotonic()))
        self._before = replace(self._before, missing_data_notes=impact.missing_data_notes)
        self._longest_wait_s = max(self._longest_wait_s, traffic.longest_wait_s)
        if impact.requests is None:
            return impact
        requests = replace(impact.requests, waiting=self._waiting_count, longest_wait_s=self._longest_wait_s)
        return replace(impact, requests=requests)

    async def finish(self) -> ClientImpact:
        run = self._run
        # The last event of a stopped wait may be long ago.
        end_s = time.monotonic() if run.stopped_by else _get_monotonic_time_s(run.events[-1])
        await wait_until(lambda: not self._writes.are_failing(self._poller.observe()), WRITE_RECOVERY_DELAY_S)
        impact = await self.read()
        # A short run can end before the totals include any of its requests.
        if impact.has_traffic or (impact.requests is not None and self._poller.observe().load.requests_per_s):
            watch = run.since_effect
            if watch and not run.stopped_by and watch.has_proved_service(self._poller.observe()):
                end_s = watch.counted_from_s  # no request has failed since
            await self._wait_until_counted(end_s, impact)
            impact = await self.read()
        return replace(impact, write_gap_s=run.find_write_gap_s(end_s), proof_note=run.client_proof_note)

    async def _wait_until_counted(self, end_s: float, impact: ClientImpact) -> None:
        """Wait until the totals include the requests up to this second, and the late errors of an election."""
        run = self._run
        late_end_s = end_s
        if impact.election:
            late_end_s = max(end_s, _get_monotonic_time_s(_find_election_proof(run)) + ELECTION_ERROR_DELAY_S)

        async def is_counted() -> bool:
            if self._poller.counted_until_s >= late_end_s:
                return True
            if not impact.election or run.since_effect is None:
                return False
            # The totals follow the counters by up to a second. That matters only if these have counted a failure.
            has_nothing_to_add = impact.has_traffic and is_service_proved(self._first_snapshot, self._poller.observe())
            is_complete = has_nothing_to_add or self._poller.counted_until_s >= end_s
            return is_complete and await have_servers_found_primary(self._poller, run.since_effect)

        await wait_until(is_counted, late_end_s + COUNTER_DELAY_S - time.monotonic())


def _find_election_proof(run: Run) -> Event:
    """The last event of its last step that can cause an election; of the whole run if it has no such step."""
    steps = {number for number, step in enumerate(run.plan.steps, 1) if step.op.causes_election}
    return next((event for event in reversed(run.events) if event.step in steps), run.events[-1])


def _get_monotonic_time_s(event: Event) -> float:
    return time.monotonic() - max(0.0, (datetime.now(UTC) - event.at).total_seconds())


class _WriteMeter:
    """What became of writes that worked before the run. An outage that the run has found is not its effect."""

    def __init__(self, before: Snapshot) -> None:
        self._have_failed_before = before.availability.writes.is_failing
        self._earlier_gap_s = before.replica_set.primary_gap_s
        self._longest_gap_s = 0.0
        self._cause = ""

    def are_failing(self, snapshot: Snapshot) -> bool:
        return not self._have_failed_before and snapshot.availability.writes.result is SuccessState.NO

    def add_reading(self, impact: ClientImpact, snapshot: Snapshot) -> ClientImpact:
        if self._have_failed_before:
            return impact
        replica_set = snapshot.replica_set
        writes = snapshot.availability.writes
        ended_gap_s = replica_set.primary_gap_s if replica_set.primary_gap_s != self._earlier_gap_s else None
        open_gap_s = replica_set.no_primary_s if replica_set.has_primary is False else None
        self._longest_gap_s = max(self._longest_gap_s, ended_gap_s or 0.0, open_gap_s or 0.0)
        failure = f"writes failed for a time ({self._cause})" if self._cause else ""
        if self.are_failing(snapshot):
            failure = f"writes fail now ({writes.evidence})"
            self._cause = writes.evidence if replica_set.primary else self._cause
        return replace(impact, time_without_primary_s=self._longest_gap_s, write_failure=failure)
