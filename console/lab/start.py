"""Starts the processes of a lab in order, and waits until it is healthy."""

import time
from collections.abc import Callable
from contextlib import suppress

from console.lab import control, files, health, ledger, nodes, processes, replica_set
from console.lab.error import LabError
from console.lab.layout import NODES, SPARE_NODES, Layout, list_initial_nodes
from console.lab.programs import ProgressCallback
from console.lab.record import LabRecord
from console.lab.size import get_initial_size

STEP_TIMEOUT_S = 60.0  # for each step; all of them take about 6 s on two cores


def start_lab(record: LabRecord, *, report: ProgressCallback, traffic: bool) -> None:
    """Start every process of a lab, report the progress, and wait until it is healthy.

    Raises LabError if a process ended, or a step timed out.
    """
    startup = _Startup(record, report)
    layout = record.layout
    record.sizes = {node.name: size for node in NODES if (size := get_initial_size(node))}
    record.save()
    files.write_lab_files(layout, record.haproxy_path)
    if record.owner_pid:
        startup.spawn(
            "guard", processes.make_python_argv("guard", layout.dir, *map(str, processes.identify_current_process()))
        )
    for node in list_initial_nodes("member"):
        nodes.start_service(record, node)
    startup.spawn("hosts", processes.make_python_argv("hosts", layout.dir))
    startup.wait_until("the relays and SSH servers listen", lambda: _is_network_up(layout))
    startup.report("network and SSH servers are up")
    for node in list_initial_nodes("app"):
        nodes.start_service(record, node)
    replica_set.initiate(layout, startup.wait_until)
    startup.report("replica set has a Primary")
    for node in SPARE_NODES:  # here, because the replica set is mostly waiting for heartbeats now
        nodes.start_service(record, node)
    primary = replica_set.finish_setup(layout, startup.wait_until)
    startup.report(f"all members are up to date, Primary is {primary}")
    # The load balancers start last, so that their history does not begin with DOWN servers.
    for node in list_initial_nodes("balancer"):
        nodes.start_service(record, node)
    startup.wait_until("all application servers are UP on both load balancers", lambda: health.are_pools_up(layout))
    startup.report("application servers are UP on both load balancers")
    if traffic:
        startup.spawn("traffic", processes.make_python_argv("traffic", layout.dir))
        writes = layout.get_path(ledger.LEDGER_FILE)
        startup.wait_until("a write is acknowledged", lambda: writes.exists() and writes.stat().st_size > 0)
        startup.report("test traffic is running")
    startup.wait_until("the spare nodes are up", lambda: all(nodes.is_listening(record, node) for node in SPARE_NODES))
    startup.report("spare nodes are up")
    record.ready = True
    record.save()


class _Startup:
    """A start in progress; fails if a started process ends."""

    def __init__(self, record: LabRecord, report: ProgressCallback) -> None:
        self._record = record
        self._report = report
        self._started_s = time.monotonic()

    def report(self, text: str) -> None:
        """Print a completed step with the seconds since the start."""
        self._report(f"{time.monotonic() - self._started_s:4.1f} s  {text}")

    def spawn(self, job: str, argv: list[str]) -> None:
        """Start and record a process that is not a node."""
        self._record.processes[job] = processes.start(argv, self._record.layout.get_path(), job)
        self._record.save()

    def _check_alive(self) -> None:
        """Raise LabError with the last lines of the log if a process has ended."""
        for job, started in self._record.processes.items():
            if processes.read_state(started) == "dead":
                lines = _read_log_tail(self._record.layout, job)
                raise LabError(f"{job} ended during the start of the lab; end of its log: {lines}")

    def wait_until(self, goal: str, is_met: Callable[[], object]) -> None:
        """Wait for a condition. Raises LabError after STEP_TIMEOUT_S."""
        for _ in processes.yield_until_timeout(STEP_TIMEOUT_S, 0.03):
            if is_met():
                return
            self._check_alive()
        problem = f"Timeout after {STEP_TIMEOUT_S:.0f} s, waiting until {goal}"
        raise LabError(f"{problem}. Try again when the machine is less busy")


def _is_network_up(layout: Layout) -> bool:
    try:
        control.send_partition_command(layout, "list")
    except LabError:
        return False
    return True


def _read_log_tail(layout: Layout, job: str) -> str:
    with suppress(OSError):
        lines = layout.get_path(f"{job}.log").read_text(errors="replace").strip().splitlines()
        return " | ".join(line[:300] for line in lines[-3:]) or "none"
    return "none"
