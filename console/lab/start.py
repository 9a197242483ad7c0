"""Starts the processes of a lab in order, and waits until it is healthy."""

import time
from collections.abc import Callable
from contextlib import suppress

from console.lab import control, files, health, ledger, nodes, processes, replica_set
from console.lab import size as sizes
from console.lab.error import LabError
from console.lab.layout import NODES, SPARES, Layout, of_role
from console.lab.record import Record

PATIENCE_S = 60.0  # for each step; all of them take about 6 s on two cores

Say = Callable[[str], None]


def start(record: Record, *, say: Say, traffic: bool, owned: bool) -> None:
    """Start every process of a lab, report the progress, and wait until it is healthy.

    Raises:
        LabError: a process ended, or a step timed out.
    """
    starting = _Starting(record, say)
    layout = record.layout
    record.sizes = {node.name: size for node in NODES if (size := sizes.at_start(node))}
    record.save()
    files.write(layout, record.haproxy)
    if owned:
        starting.spawn("guard", processes.python("guard", layout.dir, *map(str, processes.this())))
    for node in of_role("member"):
        nodes.begin(record, node)
    starting.spawn("hosts", processes.python("hosts", layout.dir))
    starting.until("the relays and SSH servers listen", lambda: _hosts_answer(layout))
    starting.report("network and SSH servers are up")
    for node in of_role("app"):
        nodes.begin(record, node)
    replica_set.initiate(layout, starting.must_live, PATIENCE_S)
    starting.report("replica set has a Primary")
    for node in SPARES:  # here, because the replica set is mostly waiting for heartbeats now
        nodes.begin(record, node)
    primary = replica_set.settle(layout, starting.must_live, PATIENCE_S)
    starting.report(f"all members are up to date, Primary is {primary}")
    # The load balancers start last, so that their history does not begin with DOWN servers.
    for node in of_role("balancer"):
        nodes.begin(record, node)
    starting.until("all application servers are UP on both load balancers", lambda: health.pools_up(layout))
    starting.report("application servers are UP on both load balancers")
    if traffic:
        starting.spawn("traffic", processes.python("traffic", layout.dir))
        written = layout.path(ledger.FILE)
        starting.until("a write is acknowledged", lambda: written.exists() and written.stat().st_size > 0)
        starting.report("test traffic is running")
    starting.until("the spare nodes are up", lambda: all(nodes.listens(record, node) for node in SPARES))
    starting.report("spare nodes are up")
    record.ready = True
    record.save()


class _Starting:
    """A start in progress; fails if a started process ends."""

    def __init__(self, record: Record, say: Say) -> None:
        self._record = record
        self._say = say
        self._began_s = time.monotonic()

    def report(self, text: str) -> None:
        """Print a completed step with the seconds since the start."""
        self._say(f"{time.monotonic() - self._began_s:4.1f} s  {text}")

    def spawn(self, job: str, argv: list[str]) -> None:
        """Start and record a process that is not a node."""
        self._record.processes[job] = processes.start(argv, self._record.layout.path(), job)
        self._record.save()

    def must_live(self) -> None:
        """Raise LabError with the last lines of the log if a process has ended."""
        for job, started in self._record.processes.items():
            if processes.life(started) == "dead":
                lines = _last_lines(self._record.layout, job)
                raise LabError(f"{job} ended during the start of the lab; end of its log: {lines}")

    def until(self, what: str, met: Callable[[], bool]) -> None:
        """Wait for a condition. Raises LabError after PATIENCE_S."""
        deadline = time.monotonic() + PATIENCE_S
        while not met():
            self.must_live()
            if time.monotonic() > deadline:
                raise LabError(
                    f"Timeout after {PATIENCE_S:.0f} s, waiting until {what}. Try again when the machine is less busy"
                )
            time.sleep(0.03)


def _hosts_answer(layout: Layout) -> bool:
    try:
        control.ask(layout, "list")
    except LabError:
        return False
    return True


def _last_lines(layout: Layout, job: str) -> str:
    with suppress(OSError):
        lines = layout.path(f"{job}.log").read_text(errors="replace").strip().splitlines()
        return " | ".join(line[:300] for line in lines[-3:]) or "none"
    return "none"
