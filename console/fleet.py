"""Several clusters, each read at intervals in a read-only session of its own."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping
from datetime import UTC, datetime
from pathlib import Path

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Finding, Severity, Snapshot
from console.ports.config.clusterfile import ClusterFile, ClusterFileError
from console.ports.secrets import describe_error
from console.session import Session

PACE_S = 10.0
"""Pause between two looks at the same cluster."""
DEADLINE_S = 20.0
"""Timeout for one look, with all its connections."""
AT_ONCE = 8
"""Clusters that are read at the same time."""


class Look(Immutable, kw_only=True):
    """The result of one look at a cluster; without snapshot and problem, the first look is still running."""

    name: str
    path: Path
    snapshot: Snapshot | None = None
    problem: str = ""
    """Why the cluster cannot be read: a mistake in its file, or a timeout."""
    at: datetime | None = None

    @property
    def worst(self) -> Finding | None:
        """The most severe finding."""
        return self.snapshot.findings[0] if self.snapshot and self.snapshot.findings else None

    @property
    def rank(self) -> tuple[int, int, str]:
        """Sort key, the worst first; an unreadable cluster counts as critical, one that was not read yet comes last."""
        if self.snapshot is None:
            return (0, 0, self.name) if self.problem else (4, 0, self.name)
        left = self.snapshot.tolerates
        severity = list(Severity).index(self.worst.severity) if self.worst else 3
        return 0 if self.snapshot.service.failing else severity, min(left.app_servers, left.members), self.name


class Fleet:
    """The clusters of one operator, by name."""

    def __init__(self, paths: Mapping[str, Path], read: Callable[[Path], ClusterFile], state_dir: Path) -> None:
        self.paths = dict(paths)
        self.read = read
        """Raises ClusterFileError."""
        self._state_dir = state_dir

    async def once(self) -> tuple[Look, ...]:
        """Read each cluster once; the worst first; never raises."""
        room = asyncio.Semaphore(AT_ONCE)
        looks = await asyncio.gather(*(self._look(name, room) for name in self.paths))
        return in_order(looks)

    async def follow(self) -> AsyncGenerator[tuple[Look, ...]]:
        """All clusters, the worst first; again after each look."""
        looks = {name: Look(name=name, path=path) for name, path in self.paths.items()}
        came: asyncio.Queue[Look] = asyncio.Queue()
        room = asyncio.Semaphore(AT_ONCE)
        tasks = [asyncio.create_task(self._again(name, room, came)) for name in self.paths]
        try:
            yield in_order(looks.values())
            while True:
                look = await came.get()
                looks[look.name] = look
                yield in_order(looks.values())
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _again(self, name: str, room: asyncio.Semaphore, came: "asyncio.Queue[Look]") -> None:
        while True:
            await came.put(await self._look(name, room))
            await asyncio.sleep(PACE_S)

    async def _look(self, name: str, room: asyncio.Semaphore) -> Look:
        path, snapshot, problem = self.paths[name], None, ""
        async with room:
            try:
                async with asyncio.timeout(DEADLINE_S):
                    file = await asyncio.to_thread(self.read, path)
                    async with Session.open(file, self._state_dir, read_only=True) as session:
                        snapshot = await session.look()
            except ClusterFileError as mistake:
                problem = str(mistake)
            except TimeoutError:
                problem = f"not read within {DEADLINE_S:g} s"
            except Exception as error:  # noqa: BLE001 - an error in one cluster must not hide the others
                problem = describe_error(error)
        return Look(name=name, path=path, snapshot=snapshot, problem=problem, at=datetime.now(UTC))


def in_order(looks: Iterable[Look]) -> tuple[Look, ...]:
    """The worst first."""
    return tuple(sorted(looks, key=lambda look: look.rank))
