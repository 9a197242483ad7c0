"""Sends probes while a change runs: writes during every step-down, and also requests during a drill."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial

from console.base.system.tasks import TaskOwner, run_together
from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.drills.comparison import describe_result
from console.change.drills.results import STEP_DOWN_ACTION, DrillHistory, DrillResult, ProbeResult
from console.change.engine.client_meter import ignore_measuring_errors
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.run import Run, RunExecutor
from console.change.values.client_impact import ClientImpact, compare_readings, read_service
from console.ports.capabilities import supports
from console.ports.protocols import ProbesWritesOnDemand

WRITE_INTERVAL_S = 0.05
REQUEST_INTERVAL_S = 0.1
EXTRA_MEASURING_TIME_S = 3.0
"""How much longer than its change a drill measures: clients may notice the change late."""
ATTEMPT_TIMEOUT_S = 5.0
RECOVERY_TIMEOUT_S = 30.0
TICK_INTERVAL_S = 0.1
SUSPEND_THRESHOLD_S = 1.0
"""The delay of a timer above which the console did not run. That time would look like an interruption."""


async def measure_run(
    run: Run, execute: RunExecutor, cluster: LiveCluster, history: DrillHistory
) -> tuple[Outcome, str]:
    """Execute a run; if it is a completed step-down or drill, store the result, and set `run.drill_summary`.

    Of any other run, store the harm that its step-down has done.
    """
    is_drill = run.confirmation.is_drill
    if not is_drill and run.plan.action != STEP_DOWN_ACTION:
        return await execute_and_store_harm(run, execute, history)
    async with TaskOwner() as tasks:
        measurement = None
        with ignore_measuring_errors():
            measurement = _Measurement(cluster, tasks, with_requests=is_drill)
            await measurement.start()
            run.find_write_gap_s = measurement.find_write_gap_s
        outcome, message = await execute(run)
        if measurement and outcome is Outcome.DONE and run.plan.steps:
            run.drill_summary = "The effect on clients could not be measured: see errors.log." if is_drill else ""
            # The run has ended, also if the console is closed meanwhile.
            with suppress(asyncio.CancelledError), ignore_measuring_errors():
                await _store_result(run, measurement, cluster, history)
        else:
            await _store_harm(run, history)
    return outcome, message


async def execute_and_store_harm(run: Run, execute: RunExecutor, history: DrillHistory) -> tuple[Outcome, str]:
    """Execute a run without probes, and store the failed requests if it has moved the Primary."""
    result = await execute(run)
    await _store_harm(run, history)
    return result


async def _store_harm(run: Run, history: DrillHistory) -> None:
    """Store a step-down with failed requests, whichever action had it, and however its run has ended.

    Otherwise the next plan would reassure with an older one. Without failures, such a run is no evidence.
    """
    impact = run.client_impact or ClientImpact()
    has_lost_primary = impact.election or impact.time_without_primary_s
    has_stepped_down = has_lost_primary and any(step.op.moves_primary for step in run.plan.steps)
    if not (has_stepped_down and impact.requests and impact.requests.failed):
        return
    result = DrillResult(
        at=datetime.now(UTC),
        action=STEP_DOWN_ACTION,
        target=run.plan.target,
        primary_gap_s=impact.election.time_without_primary_s if impact.election else None,
        balancer_request_count=impact.requests.answered,
        balancer_failure_count=impact.requests.failed,
    )
    with suppress(asyncio.CancelledError), ignore_measuring_errors():
        await asyncio.to_thread(history.add, result)


async def _store_result(run: Run, measurement: _Measurement, cluster: LiveCluster, history: DrillHistory) -> None:
    is_drill = run.confirmation.is_drill
    await measurement.wait_for_recovery(run, EXTRA_MEASURING_TIME_S if is_drill else 0.0)
    impact = run.client_impact or ClientImpact()
    if is_drill:
        impact = compare_readings(measurement.before, read_service(await cluster.poller.refresh()))
    result = measurement.make_result(run, impact)
    sentences = [*describe_result(result, history.list_results(result.action)), *measurement.list_omissions()]
    try:
        await asyncio.to_thread(history.add, result)
    except OSError as error:
        sentences.append(f"The result cannot be saved for comparisons: {error.strerror} ({history.path}).")
    run.drill_summary = " ".join(sentences) if is_drill else ""


class ProbeSeries:
    """Repeats one probe quickly, to find the longest time between two successes. Times are by the monotonic clock."""

    def __init__(self, send: Callable[[], Awaitable[bool]], interval_s: float) -> None:
        self.sent = 0
        self.failed = 0
        self.last_success_s: float | None = None
        self.interval_s = interval_s
        self._send = send
        self._longest_gap_s = 0.0

    @property
    def longest_outage_s(self) -> float:
        """The longest time without a success, including the time since the last one."""
        return 0.0 if self.last_success_s is None else max(self._longest_gap_s, time.monotonic() - self.last_success_s)

    def has_succeeded_since(self, start_s: float) -> bool:
        return self.last_success_s is not None and self.last_success_s >= start_s

    async def probe_once(self) -> bool:
        """Send the probe once, and return whether it succeeded."""
        succeeded = False
        with suppress(Exception):  # a plugin may raise anything; that must not affect the change
            async with asyncio.timeout(ATTEMPT_TIMEOUT_S):
                succeeded = await self._send()
        self.sent += 1
        self.failed += not succeeded
        if succeeded:
            self._longest_gap_s = self.longest_outage_s
            self.last_success_s = time.monotonic()
        return succeeded


class _Measurement:
    """The probes that work before a change, repeated until their tasks are ended."""

    def __init__(self, cluster: LiveCluster, tasks: TaskOwner, *, with_requests: bool) -> None:
        replica_set = cluster.plugins.replica_set
        probers = cluster.plugins.probers if with_requests else ()
        self.before = read_service(cluster.poller.snapshot())
        self._writes: list[ProbeSeries] = []
        if supports(replica_set, ProbesWritesOnDemand):
            self._writes.append(ProbeSeries(replica_set.send_probe_write, WRITE_INTERVAL_S))
        send = cluster.poller.send_probe_request
        self._requests = [ProbeSeries(partial(send, prober), REQUEST_INTERVAL_S) for prober in probers]
        self._probe_count = len(probers)
        self._tasks = tasks
        self._was_suspended = False
        self._ended_s = 0.0

    async def start(self) -> None:
        await run_together(*map(self._start_series, (*self._writes, *self._requests)))
        self._tasks.start("timing a change", self._detect_suspension())

    async def wait_for_recovery(self, run: Run, minimum_s: float) -> None:
        """Wait at least this long, and then until every probe has succeeded again."""
        end_s = time.monotonic() + minimum_s
        await wait_until(
            lambda: (
                time.monotonic() >= end_s
                and all(series.has_succeeded_since(end_s) for series in (*self._writes, *self._requests))
            ),
            minimum_s + RECOVERY_TIMEOUT_S,
            stop=lambda _: run.stopped_by,
        )
        self._ended_s = end_s - minimum_s if run.stopped_by else end_s

    def find_write_gap_s(self, since_s: float) -> float | None:
        has_recovered = any(series.has_succeeded_since(since_s) for series in self._writes)
        return self._writes[0].longest_outage_s if has_recovered and not self._was_suspended else None

    def make_result(self, run: Run, impact: ClientImpact) -> DrillResult:
        election = impact.election
        # An incomplete count shows that requests have failed, but not that none has.
        has_failures = impact.requests and impact.requests.failed
        requests = impact.requests if has_failures or not impact.missing_data_notes else None
        return DrillResult(
            at=datetime.now(UTC),
            action=run.plan.action,
            target=run.plan.target,
            write_probe=self._combine(self._writes),
            request_probe=self._combine(self._requests),
            primary_gap_s=election.time_without_primary_s if election and not self._was_suspended else None,
            balancer_request_count=requests.answered if requests else None,
            balancer_failure_count=requests.failed if requests else None,
        )

    def list_omissions(self) -> Iterator[str]:
        """What was not measured, and why."""
        if self._was_suspended:
            yield "Times were not measured: this console was suspended or overloaded during the drill."
        if not self._writes:
            yield "Writes were not probed: that needs a working `write_probe = true` in [replica_set]."
        if not self._probe_count:
            yield "Requests were not probed: add [[probes]] to the cluster file."
        elif unused := self._probe_count - len(self._requests):
            yield f"Probes that already failed before the drill were left out: {unused} of {self._probe_count}."

    async def _start_series(self, series: ProbeSeries) -> None:
        if await series.probe_once():
            self._tasks.repeat("probing during a change", series.probe_once, series.interval_s)
        else:
            (self._writes if series in self._writes else self._requests).remove(series)

    def _combine(self, group: Sequence[ProbeSeries]) -> ProbeResult | None:
        if not group or self._was_suspended:
            return None
        return ProbeResult(
            sent_count=sum(series.sent for series in group),
            failed_count=sum(series.failed for series in group),
            longest_outage_s=round(max(series.longest_outage_s for series in group), 3),
            has_recovered=all(series.has_succeeded_since(self._ended_s) for series in group),
        )

    async def _detect_suspension(self) -> None:
        while not self._was_suspended:
            due_s = time.monotonic() + TICK_INTERVAL_S
            await asyncio.sleep(TICK_INTERVAL_S)
            self._was_suspended = time.monotonic() - due_s > SUSPEND_THRESHOLD_S
