"""A cluster in memory whose file lacks the spare nodes."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.memory import WORLDS_BY_NAME, cluster_file

TEXT = "# Ask Ann first.\n" + cluster_file("growing").partition('\n[[nodes]]\nname = "app4"')[0]


@asynccontextmanager
async def open_without_spares(folder: Path) -> AsyncIterator[Session]:
    WORLDS_BY_NAME.pop("growing", None)
    (folder / "shop.toml").write_text(TEXT)
    file = ClusterFile.read(folder / "shop.toml", PluginLoader((find_bundled_dir("plugins"),)))
    async with Session.open(file, folder / "state") as session:
        await session.refresh()
        yield session
