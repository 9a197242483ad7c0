"""Reads input that is much too large or too deeply nested, with little memory, and prints each answer on one line.

python -m tests.faults.limited FOLDER
"""

import asyncio
import resource
import sqlite3
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from console.base.secrets import resolve_secret
from console.change.journal import JOURNAL_FILE, Journal, verify_chain
from console.change.runbook.format import Runbook
from console.config.clusterfile import ClusterFile
from console.config.files import LocalFiles
from console.ports.plugins import PluginLoader
from console.tui.keymap import Keymap
from console.tui.themes import ThemeLibrary
from plugins._shared.host.local import LocalShell
from plugins.ssh import known_hosts
from plugins.ssh.keys import KeySources

SPARE_BYTES = 64 * 2**20
"""Memory that reading may need, besides that of the program."""
HUGE_BYTES = 2**31
TOO_LARGE_BYTES = 80 * 2**20
"""Of a record, which needs real space on the disk."""


def huge(path: Path) -> Path:
    """A file of HUGE_BYTES that needs no space."""
    path.parent.mkdir(exist_ok=True)
    with path.open("wb") as file:
        file.truncate(HUGE_BYTES)
    path.chmod(0o600)
    return path


def written(path: Path, text: str) -> Path:
    """A file with this text."""
    path.write_text(text)
    return path


def make_keys(count: int, dots: int) -> str:
    """TOML with dotted keys."""
    return "".join(f"k{number}{'.a' * dots}=1\n" for number in range(count))


def cluster(path: Path) -> object:
    """Read a cluster file."""
    return ClusterFile.read(path, PluginLoader(()))


async def key(path: Path) -> str | None:
    """Why a key file is not used."""
    async with KeySources(paths=[path], certificates=[path]).load() as offer:
        return offer.skipped_key_reason


def journal(folder: Path) -> object:
    """Verify a journal with a record of TOO_LARGE_BYTES."""
    with closing(Journal.open(folder, "lab")) as opened:
        opened.append_blocking("note")
    with closing(sqlite3.connect(folder / JOURNAL_FILE)) as connection:
        connection.execute("UPDATE record SET body = zeroblob(?)", (TOO_LARGE_BYTES,))
        connection.commit()
    limit_memory()
    return verify_chain(folder / JOURNAL_FILE).problems[0].message


def limit_memory() -> None:
    """Allow SPARE_BYTES more than the program has now."""
    pages = int(Path("/proc/self/statm").read_text("ascii").split()[0])
    used = pages * resource.getpagesize()
    resource.setrlimit(resource.RLIMIT_AS, (used + SPARE_BYTES, resource.RLIM_INFINITY))


def main(folder: Path) -> None:
    """Print the answer to each input."""
    file, brackets, dots = huge(folder / "huge.toml"), "[" * 100_000, "a." * 500_000
    shell = LocalShell()
    inputs: dict[str, Callable[[], object]] = {
        "record": lambda: journal(folder / "state"),
        "cluster file": lambda: cluster(file),
        "nested lists": lambda: cluster(written(folder / "nested.toml", f"name = {brackets}")),
        "dotted key": lambda: cluster(written(folder / "dots.toml", f"{dots}a = 1")),
        "many long keys": lambda: cluster(written(folder / "dots.toml", make_keys(500, 998))),
        "many short keys": lambda: cluster(written(folder / "dots.toml", make_keys(80_000, 18))),
        "runbook": lambda: Runbook.read(file),
        "keys": lambda: Keymap.read(huge(folder / "keys.toml").parent).errors[0],
        "theme": lambda: ThemeLibrary.from_folders([huge(folder / "themes" / "mine.toml").parent]).errors[0],
        "secret": lambda: resolve_secret({"file": str(file)}),
        "SSH key": lambda: asyncio.run(key(file)),
        "known_hosts": lambda: known_hosts.read_known_keys([file], "lb1", 22, ""),
        "configuration of a load balancer": lambda: asyncio.run(LocalFiles().read(str(file))),
        "output of a command": lambda: asyncio.run(shell.run(["head", "-c", "100M", "/dev/zero"])).stdout.strip("\0"),
    }
    for name, read in inputs.items():
        try:
            says = str(read())
        except Exception as problem:  # noqa: BLE001 - printed, and compared by the test
            says = f"{type(problem).__name__}: {problem}"
        print(f"{name}\t{says.strip()}", flush=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
