"""Sessions that record the cluster in memory."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.memory import cluster_file


def make_file(settings: str) -> ClusterFile:
    text = f"{cluster_file('shop')}\n[recording]\n{settings}"
    return ClusterFile.decode(text, Path("shop.toml"), PluginLoader((find_bundled_dir("plugins"),)))


@asynccontextmanager
async def open_console(state_dir: Path, settings: str = "") -> AsyncIterator[Session]:
    """A session that is used as the screens use it."""
    async with Session.open(make_file(settings), state_dir, read_only=True, record=True) as session:
        await session.refresh()
        yield session
