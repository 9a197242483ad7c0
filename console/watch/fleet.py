"""Several clusters, each read at intervals by a monitor of its own."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from console.base.secrets import describe_error
from console.base.system.tasks import TaskOwner, run_together
from console.base.values.immutable import Immutable
from console.cluster.snapshot import Finding, Severity, Snapshot
from console.config.clusterfile import ClusterFile, ClusterFileError
from console.watch.monitor import Monitor

POLL_INTERVAL_S = 10.0
READ_TIMEOUT_S = 20.0
"""The longest that the read of one cluster may take, with all its connections."""
MAX_CONCURRENT_READS = 8


class ClusterStatus(Immutable, kw_only=True):
    """The result of one read of a cluster; without snapshot and problem, the first read is still running."""

    name: str
    path: Path
    snapshot: Snapshot | None = None
    problem: str = ""
    """Why the cluster cannot be read: a mistake in its file, or a timeout."""
    at: datetime | None = None

    @property
    def worst_finding(self) -> Finding | None:
        return self.snapshot.findings[0] if self.snapshot and self.snapshot.findings else None

    @property
    def sort_key(self) -> tuple[int, int, str]:
        """Sort key, the worst first; an unreadable cluster counts as critical, one that was not read yet comes last."""
        if self.snapshot is None:
            return (0, 0, self.name) if self.problem else (4, 0, self.name)
        severity = list(Severity).index(self.worst_finding.severity) if self.worst_finding else 3
        rank = 0 if self.snapshot.availability.is_failing else severity
        return rank, self.snapshot.fault_tolerance.lowest_count, self.name


class Fleet:
    """The clusters of one operator, by name."""

    def __init__(self, paths: Mapping[str, Path], read_file: Callable[[Path], ClusterFile], state_dir: Path) -> None:
        self.paths = dict(paths)
        self.read_file = read_file
        """The function that reads a cluster file. It raises ClusterFileError."""
        self._state_dir = state_dir

    async def read_all(self) -> tuple[ClusterStatus, ...]:
        """Read each cluster once, and return the results, the worst first. Never raises."""
        slots = asyncio.Semaphore(MAX_CONCURRENT_READS)
        statuses = await run_together(*(self._read_cluster(name, slots) for name in self.paths))
        return sort_worst_first(statuses)

    async def follow(self) -> AsyncGenerator[tuple[ClusterStatus, ...]]:
        """Yield all clusters, the worst first, and again after each read."""
        statuses = {name: ClusterStatus(name=name, path=path) for name, path in self.paths.items()}
        results: asyncio.Queue[ClusterStatus] = asyncio.Queue()
        slots = asyncio.Semaphore(MAX_CONCURRENT_READS)
        async with TaskOwner() as tasks:
            for name in self.paths:
                tasks.keep_running(f"reading the cluster {name}", partial(self._poll, name, slots, results))
            yield sort_worst_first(statuses.values())
            while True:
                status = await results.get()
                statuses[status.name] = status
                yield sort_worst_first(statuses.values())

    async def _poll(self, name: str, slots: asyncio.Semaphore, results: asyncio.Queue[ClusterStatus]) -> None:
        while True:
            await results.put(await self._read_cluster(name, slots))
            await asyncio.sleep(POLL_INTERVAL_S)

    async def _read_cluster(self, name: str, slots: asyncio.Semaphore) -> ClusterStatus:
        path = self.paths[name]
        snapshot = None
        problem = ""
        async with slots:
            try:
                async with asyncio.timeout(READ_TIMEOUT_S):
                    file = await asyncio.to_thread(self.read_file, path)
                    async with Monitor.open(file, self._state_dir) as monitor:
                        snapshot = await monitor.refresh()
            except ClusterFileError as file_error:
                problem = str(file_error)
            except TimeoutError:
                problem = f"not read within {READ_TIMEOUT_S:g} s"
            except Exception as error:  # noqa: BLE001 - an error in one cluster must not hide the others
                problem = describe_error(error)
        return ClusterStatus(name=name, path=path, snapshot=snapshot, problem=problem, at=datetime.now(UTC))


def sort_worst_first(statuses: Iterable[ClusterStatus]) -> tuple[ClusterStatus, ...]:
    return tuple(sorted(statuses, key=lambda status: status.sort_key))
