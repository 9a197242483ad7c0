"""Notices that the processes of a unit keep ending, while a process manager such as PM2 keeps that unit active.

No manager is asked. The processes of the unit are compared with those of the reading before:

1. A *worker* is any process but the main one, unless it is as small as a shell or `sleep`.
2. Workers of one name keep ending if none of them is old, a young one has ended, and a newer one has followed it.
3. The finding lasts until they stay: a worker has grown old, or none has been replaced for that time.
4. One short reading may see no end. It then reports only that all workers are much newer than their manager.

A pool that only renews some of its workers has old ones too, so rule 2 does not apply to it.
"""

import asyncio
import re
import time
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from math import inf

from msgspec.structs import replace

from console import api
from plugins._shared.host.facts import Fact
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.scripts import load_script

SCRIPT = load_script(__file__, "list_workers.sh")
STATUS_PATTERN = re.compile(r"(\d+) \((.*)\) (?:\S+ ){19}(\d+) \d+ (\d+) .*")
"""ID, name, start and resident pages in /proc/PID/stat."""
MIN_WORKER_BYTES = 8 * 2**20
MAX_YOUNG_AGE_S = 30.0
MAX_START_S = 10.0
"""The time within which a manager starts its first workers."""
WATCH_S = 2.5
"""How long a first reading waits for the end of young workers. `check` gives all hosts only 5 s."""
WATCH_INTERVAL_S = 0.5


class Worker(api.Immutable):
    """One process of a unit. Its start is in seconds since the boot."""

    process_id: int
    name: str
    started_s: float


class UnitWorkers(api.Immutable):
    """The workers of a unit at one moment."""

    uptime_s: float = 0.0
    main_process_id: int = 0
    workers: tuple[Worker, ...] = ()
    main_started_s: float = inf

    @property
    def are_all_replaced(self) -> bool:
        """Whether all workers are young, and much newer than their manager (rule 4 of this module)."""
        since_s = max(self.main_started_s + MAX_START_S, self.uptime_s - MAX_YOUNG_AGE_S)
        return bool(self.workers) and all(worker.started_s > since_s for worker in self.workers)

    def list_young(self) -> list[Worker]:
        """Return the workers whose name no old worker has."""
        old_names = {worker.name for worker in self.workers if self.uptime_s - worker.started_s > MAX_YOUNG_AGE_S}
        return [worker for worker in self.workers if worker.name not in old_names]


class WorkersFact(Fact[UnitWorkers]):
    """The workers of a unit. There are none if /proc hides the processes of other users."""

    unit: str

    def make_argv(self) -> Sequence[str]:
        return "sh", "-c", SCRIPT, "sh", self.unit

    def parse(self, result: api.Completed) -> UnitWorkers:
        head, *lines = result.stdout.splitlines()
        uptime_s, ticks_per_s, page_bytes, main_id = map(float, head.split())
        rows = [match.groups() for match in map(STATUS_PATTERN.fullmatch, lines) if match]
        workers = (
            Worker(int(id), name, int(ticks) / ticks_per_s)
            for id, name, ticks, pages in rows
            if int(id) != main_id and int(pages) * page_bytes >= MIN_WORKER_BYTES
        )
        main_started_s = next((int(ticks) / ticks_per_s for id, _, ticks, _ in rows if int(id) == main_id), inf)
        return UnitWorkers(uptime_s, int(main_id), tuple(workers), main_started_s)


class WorkerEnds:
    """What the readings of one unit have shown so far."""

    def __init__(self) -> None:
        self.newest = UnitWorkers()
        self._young: list[Worker] = []
        """The young workers of the last reading that had any: a manager may wait before it starts the next ones."""
        self._replaced_s: float | None = None

    def add(self, reading: UnitWorkers) -> None:
        if reading.main_process_id != self.newest.main_process_id or reading.uptime_s < self.newest.uptime_s:
            self._young = []
            self._replaced_s = None
        self.newest = reading
        young = reading.list_young()
        present = {(worker.process_id, worker.started_s) for worker in reading.workers}
        # One that was last seen long ago may have had a long life.
        recent = (worker for worker in self._young if reading.uptime_s - worker.started_s < 3 * MAX_YOUNG_AGE_S)
        ended = [worker for worker in recent if (worker.process_id, worker.started_s) not in present]
        successors = [new for new in young for old in ended if new.name == old.name and new not in self._young]
        if successors:
            self._replaced_s = max(worker.started_s for worker in successors)
        self._young = young if successors else list(dict.fromkeys([*young, *ended]))

    @property
    def replaced_ago_s(self) -> float | None:
        """The time since the last replacement; None unless the workers keep ending (rules 2 and 3)."""
        ago_s = None if self._replaced_s is None else self.newest.uptime_s - self._replaced_s
        return ago_s if ago_s is not None and ago_s <= MAX_YOUNG_AGE_S else None


async def find_crash_loop(commands: CommandRunner, unit: str, ends: WorkerEnds) -> api.Clue | None:
    """Add new readings to `ends`; return the clue if its workers keep ending. Raises ReadError."""
    until_s = time.monotonic() + WATCH_S
    ends.add(await commands.read_fact(WorkersFact(unit)))
    while ends.replaced_ago_s is None and ends.newest.list_young() and time.monotonic() + WATCH_INTERVAL_S < until_s:
        await asyncio.sleep(WATCH_INTERVAL_S)
        ends.add(await commands.read_fact(WorkersFact(unit)))
    name = unit.removesuffix(".service")
    text = f"{name} is active, but has just replaced all its processes"
    clue = api.Clue(kind=api.ClueKind.EXIT, source="kernel", subject=name, text=text, is_hidden_crash_loop=True)
    if (ago_s := ends.replaced_ago_s) is None:
        return clue if ends.newest.are_all_replaced else None
    return replace(
        clue,
        text=f"{name} is active, but its processes keep ending and restarting",
        at=datetime.now(UTC) - timedelta(seconds=ago_s),
        is_own_failure=True,
        restart_count=1,
    )
