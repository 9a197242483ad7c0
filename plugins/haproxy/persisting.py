"""Writes haproxy.cfg on the host of the load balancer, only if HAProxy accepts the new file."""

import asyncio
import re
import shlex
import time
from collections.abc import Mapping, Sequence
from typing import Protocol

from msgspec.structs import replace

from console.api import Backend, Completed, Context, LineChange, Permission, Refused, Shell, ShellError, clean
from plugins._shared.host.local import LocalShell
from plugins._shared.host.output import message_of
from plugins._shared.host.sudo import Needed, as_run, permissions
from plugins._shared.host.textfile import TextFile

from .lines import Lines, edited, read_lines
from .runtime import Runtime

CHECK_S = 20.0
"""Seconds for HAProxy to check a configuration; this includes resolving the host names of the servers."""
CHECKED_EVERY_S = 600.0
"""An unchanged configuration is checked again after this time: a certificate that it names may be missing by then."""
FIELD = "{config}"
ALERT = re.compile(r"^\[ALERT\][^:\n]*: (?:config : )?(.+)", re.MULTILINE)


class Settings(Protocol):
    """The settings of a `[[balancers]]` table for haproxy.cfg."""

    config: str
    checker: tuple[str, ...]
    sudo: bool


class ConfigurationFile:
    """One haproxy.cfg that can be changed."""

    def __init__(self, host: str, shell: Shell, path: str, checker: Sequence[str], *, sudo: bool) -> None:
        self._host = host
        self._shell = shell
        self._checker = tuple(checker)
        self._sudo = sudo
        self._file = TextFile(host, shell, path, sudo)
        self._writing = asyncio.Lock()
        self._accepted: tuple[str, float] = ("", 0.0)
        """The text that could be written when this was last checked, and when that was."""

    async def lines(self) -> tuple[str, Mapping[str, Lines]]:
        """Why the file cannot be written, from a dry run, and the lines by backend.

        The dry run starts several programs, so it is not repeated soon after a success with the same text.
        """
        try:
            text = await self._file.read()
        except Refused as refusal:
            return str(refusal), {}
        accepted, at_s = self._accepted
        if text != accepted or time.monotonic() >= at_s + CHECKED_EVERY_S:
            if refuses := await self._file.refuses_edits() or await self._complains(self._file.path):
                return refuses, read_lines(text)
            self._accepted = text, time.monotonic()
        return "", read_lines(text)

    async def write(self, changes: Sequence[LineChange]) -> None:
        """Make all changes or none. Raises Refused or Unclear."""
        async with self._writing:
            self._accepted = "", 0.0
            before = await self._file.read()
            after = edited(before, changes)
            if after != before:
                await self._file.replace(before, after, self._complains)

    async def permissions(self) -> tuple[Permission, ...]:
        """The lines for sudoers to write and check the file; none without sudo."""
        needed = await self._file.needed()
        new = next((one.argv[-1] for one in needed if one.argv[0] == "rm"), "")
        checks = [Needed([word.replace(FIELD, path) for word in self._checker]) for path in (self._file.path, new)]
        return await permissions(self._shell.run, self._host, [*needed, *checks]) if needed else ()

    def command(self, changes: Sequence[LineChange]) -> str:
        """The changed lines and the check command, one per line."""
        lines = [_described(change) for change in changes]
        return "\n".join([*(f"{self._file.path}: {line}" for line in lines), shlex.join(self._check(self._file.path))])

    async def _complains(self, path: str) -> str:
        try:
            done = await self._shell.run(self._check(path), timeout_s=CHECK_S)
        except ShellError as problem:
            return str(problem)
        return f"{self._host}: `{self._checker[0]} -c` failed: {complaint(done)}" if done.status else ""

    def _check(self, path: str) -> tuple[str, ...]:
        return as_run([word.replace(FIELD, path) for word in self._checker], sudo=self._sudo)


def complaint(done: Completed) -> str:
    """The first error of HAProxy's check, without notices, warnings and the process ID."""
    error = ALERT.search(f"{done.stderr}\n{done.stdout}")
    return clean(error[1]) if error else message_of(done)


class Written:
    """The configuration file of one load balancer, if it is accessible."""

    def __init__(self, settings: Settings, context: Context, runtime: Runtime) -> None:
        self._file: ConfigurationFile | None = None
        self._refuses = "set `config` to the path of haproxy.cfg, and `socket` to a unix:// or ssh:// address"
        self._lines: Mapping[str, Lines] = {}
        self.outdated = False
        """The file may have been written since the last read."""
        shell = runtime.shell or (LocalShell() if runtime.local else None)
        if settings.config and shell:
            self._file = ConfigurationFile(context.name, shell, settings.config, settings.checker, sudo=settings.sudo)
            self._refuses = "the configuration has not been read yet"

    @property
    def file(self) -> ConfigurationFile:
        """The file. Raises Refused if it is not accessible."""
        if self._file is None:
            raise Refused(f"cannot write haproxy.cfg: {self._refuses}")
        return self._file

    async def permissions(self) -> tuple[Permission, ...]:
        """The lines for sudoers to write the file, if it is accessible."""
        return await self._file.permissions() if self._file else ()

    async def read(self, deadline_s: float) -> None:
        """Read the lines again, and whether the file can be written."""
        if self._file is None:
            return
        self.outdated = False
        try:
            async with asyncio.timeout(deadline_s):
                self._refuses, self._lines = await self._file.lines()
        except TimeoutError:
            self._refuses = f"the check whether haproxy.cfg is writable did not finish within {deadline_s:g} s"

    def with_lines(self, backend: Backend) -> Backend:
        """The backend with its configuration lines, or the reason why they cannot be changed."""
        lines = self._lines.get(backend.name)
        if lines is None:
            refuses = self._refuses or "no section for this backend in haproxy.cfg"
            return replace(backend, refuses_lines=refuses)
        return replace(backend, refuses_lines=self._refuses or lines.refuses, written=lines.written)


def _described(change: LineChange) -> str:
    where = f"backend {change.backend}"
    if change.after is None:
        return f"in {where} without `{change.before}`"
    if change.before is None:
        return f"in {where} with `{change.after}`"
    return f"in {where} `{change.after}` instead of `{change.before}`"
