"""Starts the processes of a lab in order, and waits until it is healthy."""

import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from console.lab import control, files, ledger, nodes, processes, replica_set
from console.lab.error import LabError
from console.lab.layout import SPARE_NODES, Layout, list_initial_nodes
from console.lab.programs import ProgressCallback
from console.lab.record import LabRecord
from console.lab.size import get_initial_sizes
from console.lab.status import are_pools_up

STEP_TIMEOUT_S = 60.0  # for each step; all of them take about 6 s on two cores


def start_lab(record: LabRecord, *, report: ProgressCallback, traffic: bool, is_demo: bool) -> None:
    """Start every process of a lab, report the progress, and wait until it is healthy.

    Raises LabError if a process ended, or a step timed out.
    """
    layout = record.layout
    started_s = time.monotonic()
    wait_until = partial(_wait_until, record)

    def report_step(text: str) -> None:
        report(f"{time.monotonic() - started_s:4.1f} s  {text}")

    record.sizes = get_initial_sizes()
    record.save()
    files.write_lab_files(layout, record.haproxy_path, with_state_files=is_demo)
    if record.owner_pid:
        _start_job(record, "guard", str(record.owner_pid), str(processes.identify(record.owner_pid).start_ticks))
    for node in list_initial_nodes("member"):
        nodes.start_service(record, node)
    _start_job(record, "hosts")
    wait_until("the relays and SSH servers listen", lambda: _is_network_up(layout))
    report_step("network and SSH servers are up")
    for node in list_initial_nodes("app"):
        nodes.start_service(record, node)
    replica_set.initiate(layout, wait_until)
    report_step("replica set has a Primary")
    for node in SPARE_NODES:  # here, because the replica set is mostly waiting for heartbeats now
        nodes.start_service(record, node)
    primary = replica_set.finish_setup(layout, wait_until)
    report_step(f"all members are up to date, Primary is {primary}")
    # The load balancers start last, so that their history does not begin with DOWN servers.
    for node in list_initial_nodes("balancer"):
        nodes.start_service(record, node)
    wait_until("all application servers are UP on both load balancers", lambda: are_pools_up(layout))
    report_step("application servers are UP on both load balancers")
    if traffic:
        _start_job(record, "traffic")
        writes = layout.get_path(ledger.LEDGER_FILE)
        wait_until("a write is acknowledged", lambda: writes.exists() and writes.stat().st_size > 0)
        report_step("test traffic is running")
    wait_until("the spare nodes are up", lambda: all(nodes.is_listening(record, node) for node in SPARE_NODES))
    report_step("spare nodes are up")
    record.ready = True
    record.save()


def _start_job(record: LabRecord, module: str, *arguments: str) -> None:
    """Start and record a process that is not a node."""
    argv = processes.make_python_argv(module, record.layout.dir, *arguments)
    record.processes[module] = processes.start(argv, record.layout.get_path(), module)
    record.save()


def _wait_until(record: LabRecord, goal: str, is_met: Callable[[], object]) -> None:
    """Wait for a condition. Raises LabError after STEP_TIMEOUT_S, or if a process of the lab has ended."""
    for _ in processes.yield_until_timeout(STEP_TIMEOUT_S, 0.03):
        if is_met():
            return
        for job, process in record.processes.items():
            if not process.is_alive():
                lines = _read_log_tail(record.layout, job)
                raise LabError(f"{job} ended during the start of the lab; end of its log: {lines}")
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
        lines = layout.get_path(f"{job}.log").read_text("utf-8", "replace").strip().splitlines()
        return " | ".join(line[:300] for line in lines[-3:]) or "none"
    return "none"
