"""A session on a cluster in memory, for the tests of engine and session."""

import itertools
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path

from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.memory import World, cluster_file, world

_numbers = itertools.count()


@asynccontextmanager
async def memory_session(
    state_dir: Path, *, read_only: bool = False, name: str = "", more: str = "", failover: bool = False
) -> AsyncIterator[tuple[Session, World]]:
    """A session, looked at once, and the world that it shows: one of its own, or that of a name."""
    plugins = PluginLoader((find_bundled_dir("plugins"),))
    name = name or f"world{next(_numbers)}"
    file = ClusterFile.decode(cluster_file(name, failover=failover) + more, Path("memory.toml"), plugins)
    async with Session.open(file, state_dir, read_only=read_only) as session:
        await session.refresh("app2", "db1", "db2", "db4")
        yield session, world(name)


def open_cluster_file(folder: Path, text: str) -> AbstractAsyncContextManager[Session]:
    """A session on a cluster file with this text, which it can edit."""
    path = folder / "shop.toml"
    path.write_text(text, encoding="utf-8")
    return Session.open(ClusterFile.read(path, PluginLoader((find_bundled_dir("plugins"),))), folder / "state")
