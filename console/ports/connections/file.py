"""Tests without a connection: the cluster file, its secrets, and the journal."""

import asyncio
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import msgspec

from console.cluster.base.reason import classify
from console.ports.config.clusterfile import ClusterFile, ClusterFileError
from console.ports.connections.row import Failed
from console.ports.instances import PluginInstances
from console.ports.plugins import Plugins
from console.ports.secrets import KINDS, resolve
from console.ports.system.error import OperatorError

LEAST_BYTES = 64 * 2**20
"""Free space that the journal should have."""
JournalCheck = Callable[[Path], str]
"""Tests the journal of a state directory, and returns the text of a success. Raises OperatorError."""


class Found:
    """The cluster file and its plugins, once they have proved valid."""

    def __init__(self, path: Path, plugins: Plugins) -> None:
        self.file: ClusterFile | None = None
        self.reach: PluginInstances | None = None
        self._path = path
        self._plugins = plugins

    async def valid(self) -> str:
        """Read the cluster file again, because an operator may have corrected it. Raises Failed."""
        try:
            self.file = await asyncio.to_thread(ClusterFile.read, self._path, self._plugins)
        except ClusterFileError as mistake:
            if os.access(self._path, os.R_OK):
                raise Failed(str(mistake), f"Edit {self._path}", command="watchkeeper config check") from None
            back = f"Restore {self._path} and make it readable for this user, or give another file with --cluster"
            raise Failed(str(mistake), back) from None
        return f"{self._path} is valid"

    async def usable(self) -> str:
        """Create every plugin with its settings. Raises Failed."""
        assert self.file is not None
        try:
            self.reach = await asyncio.to_thread(PluginInstances.of, self.file)
        except ClusterFileError as mistake:
            raise Failed(str(mistake), f"Edit {self._path}", command="watchkeeper config check") from None
        return "the settings of every plugin are valid"


def named_secrets(file: ClusterFile) -> Iterator[tuple[str, object]]:
    """Every reference to a secret, with its path into the file."""
    table: Any = msgspec.to_builtins(file.table)
    yield from _secrets(table, "$")


def _secrets(value: object, at: str) -> Iterator[tuple[str, object]]:
    match value:
        case dict() if len(value) == 1 and next(iter(value)) in KINDS:
            yield at, value
        case dict():
            for key, inner in value.items():
                yield from _secrets(inner, f"{at}.{key}")
        case list() | tuple():
            for index, inner in enumerate(value):
                yield from _secrets(inner, f"{at}[{index}]")


async def resolved(reference: object) -> str:
    """Read the secret that a reference names. Raises Failed."""
    try:
        await asyncio.to_thread(resolve, reference)
    except ValueError as problem:
        reason = classify(str(problem))
        fix = f"{reason.fix[:1].upper()}{reason.fix[1:]}" or "Create it, or refer to another secret in the cluster file"
        raise Failed(reason.problem, fix) from None
    return "found (not shown)"


async def writable(state_dir: Path) -> str:
    """Test whether the journal can be written. Raises Failed."""
    there = next(folder for folder in (state_dir, *state_dir.parents) if folder.exists())
    journal = state_dir / "journal.sqlite3"
    for path, may in ((there, os.W_OK | os.X_OK), (journal, os.R_OK | os.W_OK)):
        if path.exists() and not os.access(path, may):
            raise Failed(
                f"this user cannot write to {path}: changes need a journal",
                f"Change its owner with chown, or give another directory with --state-dir (now {state_dir})",
            )
    disk = os.statvfs(there)
    if disk.f_bavail * disk.f_frsize < LEAST_BYTES:
        raise Failed(f"the disk of {there} is full", f"Free at least {LEAST_BYTES // 2**20} MiB")
    return f"{state_dir} is writable"


async def try_journal(check: JournalCheck, state_dir: Path) -> str:
    """Test whether the journal accepts records. Raises Failed."""
    try:
        return await asyncio.to_thread(check, state_dir)
    except OperatorError as error:
        raise Failed(str(error), "Changes need a journal: repair it, or use another with --state-dir") from None
