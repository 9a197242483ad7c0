"""The same function of the console twice: by its keys on the screens, and by its line in plain mode."""

import asyncio
import io
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from console.cli.commands.plain import run_plain_mode
from console.cli.common.settings import Settings
from console.cli.output import tables
from console.cli.root import root
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.memory import cluster_file
from tests.tui.driver import Driver, drive, make_console


def by_keys(folder: Path, name: str, use: Callable[[Driver], Awaitable[None]]) -> None:
    """Use the console on a world until its change has ended."""

    folder.mkdir(exist_ok=True)
    file = _file(folder, name)

    async def run() -> None:
        async with drive(app := make_console(name, lambda _: Session.open(file, folder), folder), (160, 60)) as screens:
            await use(screens)
            if change := app.feed.session.run:
                await change.wait()

    asyncio.run(run())


def by_lines(folder: Path, name: str, lines: list[str], patched: pytest.MonkeyPatch) -> list[str]:
    """Type lines in plain mode on the same world; returns the output of each."""
    folder.mkdir(exist_ok=True)
    out = io.StringIO()
    outputs: list[str] = []
    waiting = [*lines]

    class Typed:
        """Gives one line after the other, and collects what was printed since the one before."""

        def isatty(self) -> bool:
            return False

        def readline(self) -> str:
            outputs.append(" ".join(out.getvalue().split()))
            out.seek(0)
            out.truncate()
            return f"{waiting.pop(0)}\n" if waiting else ""

    with patched.context() as now:
        for name_of, stream in {"stdin": Typed(), "stdout": out, "stderr": out}.items():
            now.setattr(sys, name_of, stream)
        for changed in ("stdout", "is_plain_output"):  # plain mode prints lines instead of tables from then on
            now.setattr(tables, changed, getattr(tables, changed))
        run_plain_mode(_file(folder, name), Settings(state_dir_option=folder), root, keep_going=True)
    return outputs[1:]


def _file(folder: Path, name: str) -> ClusterFile:
    path = folder / f"{name}.toml"
    path.write_text(cluster_file(name))
    return ClusterFile.read(path, PluginLoader((find_bundled_dir("plugins"),)))
