"""The command `record`: records without a screen, serves metrics, and reports incidents to a webhook."""

import asyncio
import gc
import signal
from collections.abc import Callable
from contextlib import AsyncExitStack, aclosing, suppress
from contextvars import Context

import click

from console.base.system.event_loop import run_in_new_loop
from console.base.values.address import split
from console.cli.common.echo import echo, ignore_output_errors
from console.cli.common.password_prompt import prepare_passwords
from console.cli.common.settings import DurationRange, UsageError, get_settings, with_common_options
from console.cluster.snapshot import Health
from console.config.clusterfile import ClusterFile
from console.watch.monitor import Monitor
from console.watch.recording.database import RecordingError
from console.watch.recording.notifications import IncidentNotifier, make_receiver
from console.watch.recording.recorder import Recorder
from console.watch.reloading import FileReloader
lazy from console.watch.recording.metrics import serve_metrics

METRICS_HOST = "127.0.0.1"
METRICS_PORT = 9478
GC_THRESHOLD = 10_000
"""The threshold of the garbage collector.

It is lower than for short commands, so that the memory of closed connections is freed soon.
"""
PROBLEM_CHECK_INTERVAL_S = 5.0
HOST_POLL_INTERVAL_FACTOR = 2
"""How many times longer the recorder waits between reads of hosts than a console.

A failure still causes a read of the service at once.
"""
TIMER_RESOLUTION_S = 0.25


@click.command()
@click.option(
    "--metrics",
    "address",
    default=f"{METRICS_HOST}:{METRICS_PORT}",
    show_default=True,
    metavar="[HOST:]PORT",
    help="Serve Prometheus metrics at this address, without a login.",
)
@click.option("--no-metrics", is_flag=True, help="Do not open a port for metrics.")
@click.option("--write-probe", is_flag=True, help="Run the write probe too; it needs the operator's database user.")
@click.option(
    "--for",
    "seconds",
    type=DurationRange(),
    metavar="DURATION",
    help="Stop after this time (default: run until Ctrl-C or SIGTERM).",
)
@with_common_options
def record(address: str, no_metrics: bool, write_probe: bool, seconds: float | None) -> None:
    """Record the cluster without a screen, and serve metrics.

    Read-only credentials are enough. The start and the end of each incident are printed, and sent to the webhook
    in [recording] if there is one.
    """
    listen_address = None if no_metrics else _parse_address(address)
    file = get_settings().read_cluster_file()
    if write_probe and (get_settings().read_only or not (file.table.replica_set or {}).get("write_probe")):
        raise UsageError(
            "--write-probe needs `write_probe = true` in [replica_set], and does not work with --read-only"
        )
    _adapt_file(file, write_probe)
    prepare_passwords(file)
    gc.set_threshold(GC_THRESHOLD)
    with suppress(KeyboardInterrupt, asyncio.CancelledError):
        run_in_new_loop(_record(file, listen_address, write_probe, seconds), CoarseEventLoop)


def _parse_address(address: str) -> tuple[str, int]:
    host, port = split(address if ":" in address else f"{METRICS_HOST}:{address}")
    if not host or port is None or port > 65535:
        raise UsageError(f"--metrics: expected PORT or HOST:PORT, such as 10.0.0.5:{METRICS_PORT}; got '{address}'")
    return host, port


def _adapt_file(file: ClusterFile, write_probe: bool) -> None:
    """Drop the operators' credentials, so that the recorder can share their file without access to their secrets."""
    file.table.watch.hosts_s *= HOST_POLL_INTERVAL_FACTOR
    file.table.watch.services_s *= HOST_POLL_INTERVAL_FACTOR
    file.table.journal.clear()
    if file.table.replica_set and not write_probe:
        file.table.replica_set.pop("operator", None)


async def _record(file: ClusterFile, address: tuple[str, int] | None, write_probe: bool, seconds: float | None) -> None:
    if task := asyncio.current_task():
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    notifier = IncidentNotifier(file.table.name, make_receiver(file), _log, get_settings().state_dir)
    async with aclosing(notifier), AsyncExitStack() as stack:
        monitor = await stack.enter_async_context(Monitor.open(file, get_settings().state_dir, record=True))
        monitor.reloader.adapt_file = lambda edited: _adapt_file(edited, write_probe)
        recorder = monitor.recorder
        assert recorder is not None
        recorder.is_enabled = True
        recorder.listeners.append(notifier.report)
        stack.enter_context(monitor.subscribe(notifier.report_readiness))
        recorder.queue.writer.lock()
        notifier.send_stored()
        if write_probe:
            monitor.start_write_probe()
        if address:
            _log(f"serving metrics at {stack.enter_context(serve_metrics(recorder, *address))}")
        await monitor.refresh()
        _log(f"recording {monitor.cluster} to {recorder.recording.path}")
        await _check_lease_access(monitor)
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await _log_problems(recorder, monitor.reloader)
    if recorder.problem:
        raise RecordingError(recorder.problem)


async def _check_lease_access(monitor: Monitor) -> None:
    if monitor.lease_store and monitor.snapshot.replica_set.primary:
        view = await monitor.lease_store.look()
        if view.health is not Health.UP and not view.is_read_only:
            _log(
                "Warning: cannot read the lease, so planned restarts are reported as incidents. "
                "Update the role of the monitoring user: `watchkeeper config roles --use read-only` prints it"
            )


async def _log_problems(recorder: Recorder, reloader: FileReloader) -> None:
    logged = None
    logged_for_file = ""
    while True:
        await asyncio.sleep(PROBLEM_CHECK_INTERVAL_S)
        if recorder.problem != logged:
            logged = recorder.problem
            _log(logged or "recording continues")
        if (problem := " ".join(finding.message for finding in reloader.findings)) != logged_for_file:
            logged_for_file = problem
            _log(problem or "the current cluster file is in use")


def _log(message: str) -> None:
    with ignore_output_errors():
        echo(message, err=True)


class CoarseEventLoop(asyncio.SelectorEventLoop):
    """An event loop that fires its longer timers together, up to TIMER_RESOLUTION_S late.

    Waking up costs more than the work of most timers.
    """

    def call_at[*CallbackArgs](
        self,
        when: float,
        callback: Callable[[*CallbackArgs], object],
        *args: *CallbackArgs,
        context: Context | None = None,
    ) -> asyncio.TimerHandle:
        if when - self.time() > TIMER_RESOLUTION_S:
            when += -when % TIMER_RESOLUTION_S
        return super().call_at(when, callback, *args, context=context)
