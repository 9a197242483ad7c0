"""Writes haproxy.cfg on the host of the load balancer, only if HAProxy accepts the new file."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Protocol

from msgspec.structs import replace

from console.api import Backend, Completed, LineChange, Permission, Reason, ReasonCode, Refused, Shell, Use
from plugins._shared.host.configuration_check import HAPROXY_ERROR_PATTERN, find_error
from plugins._shared.host.facts import ReadError
from plugins._shared.host.output import describe_failure
from plugins._shared.host.sudo import SudoCommand
from plugins._shared.host.textfile import TextFile
from plugins.haproxy.server_lines import BackendServerLines, apply_changes, parse_server_lines

CHECK_TIMEOUT_S = 20.0
"""Seconds for HAProxy to check a configuration; this includes resolving the host names of the servers."""
RECHECK_INTERVAL_S = 600.0
"""An unchanged configuration is checked again after this time: a certificate that it names may be missing by then."""
PATH_PLACEHOLDER = "{config}"
DEFAULT_CHECKER = ("/usr/sbin/haproxy", "-c", "-f", PATH_PLACEHOLDER)
FileLister = Callable[[], Awaitable[Sequence[str]]]


class Settings(Protocol):
    """The settings of a `[[balancers]]` table for haproxy.cfg."""

    config: str
    checker: tuple[str, ...]
    sudo: bool


class ConfigurationFile:
    """The haproxy.cfg of one load balancer; without `config` or a shell, every change is refused."""

    def __init__(
        self, host: str, shell: Shell | None, settings: Settings, list_loaded_files: FileLister | None = None
    ) -> None:
        self._list_loaded_files = list_loaded_files
        self._checker = settings.checker
        self._file: TextFile | None = None
        self._refusal = "set `config` to the path of haproxy.cfg, and `socket` to a unix:// or ssh:// address"
        if settings.config and shell:
            self._file = TextFile(host, shell, settings.config, settings.sudo)
            self._refusal = Reason("the configuration has not been read yet", ReasonCode.NOT_READ)
        self._lines: Mapping[str, BackendServerLines] = {}
        self._write_lock = asyncio.Lock()
        self._accepted: tuple[str, float] = ("", 0.0)
        """The text that could be written when this was last checked, and when that was."""
        self.outdated = False
        """The file may have been written since the last read."""

    async def read(self, deadline_s: float, *, waits_for_check: bool = False) -> None:
        """Read the lines again, and whether the file can be written.

        That check runs several programs. With `waits_for_check`, only the reading of the file has this deadline.
        """
        if self._file is None:
            return
        was_outdated = self.outdated
        self.outdated = False
        text = None
        try:
            async with asyncio.timeout(deadline_s) as limit:
                text = await self._file.read()
                if waits_for_check:
                    deadline_s = CHECK_TIMEOUT_S
                    limit.reschedule(asyncio.get_running_loop().time() + deadline_s)
                self._lines = parse_server_lines(text)
                self._refusal = await self._find_write_problem(self._file, text)
        except Refused as refusal:
            self._refusal = str(refusal)
            self._lines = {}
        except TimeoutError:
            self.outdated |= was_outdated and text is None  # a proof waits for the new lines
            self._refusal = f"the check whether haproxy.cfg is writable did not finish within {deadline_s:g} s"

    async def check(self) -> None:
        """Raises Refused unless the file is accessible, and HAProxy accepts it."""
        file = self._require_file("test")
        await self.read(CHECK_TIMEOUT_S)  # it has probably been edited
        if reason := await self._validate(file, file.path):
            raise Refused(reason)

    async def write(self, changes: Sequence[LineChange]) -> None:
        """Make all changes or none. Raises Refused or Unclear."""
        file = self._require_file("write")
        async with self._write_lock:
            self._accepted = "", 0.0
            before = await file.read()
            after = apply_changes(before, changes)
            if after != before:
                await file.replace(before, after, partial(self._validate, file))
                self._accepted = after, time.monotonic()  # the proof must not wait for another dry run

    async def list_permissions(self, use: Use) -> tuple[Permission, ...]:
        """The lines for sudoers to write and check the file; none without sudo."""
        if self._file is None:
            return ()
        commands = await self._file.list_sudo_commands(make_check_argv=partial(make_check_argv, self._checker))
        if commands and (make_argv := await self._find_check_of_all_files(self._file)):
            further = await self._file.list_sudo_commands(make_check_argv=make_argv)
            commands += [command for command in further if command not in commands]
        return await self._file.commands.list_permissions(
            [self._mark_if_writing(self._file, each, use) for each in commands]
        )

    def _mark_if_writing(self, file: TextFile, command: SudoCommand, use: Use) -> SudoCommand:
        """Writing gives root access. An administrator needs it to add servers; an operator has the state file."""
        is_read = command.argv[0] in ("readlink", "stat", "cat", self._checker[0]) and file.path in command.argv
        return replace(command, note="") if is_read else replace(command, is_opt_in=use is not Use.ADMINISTRATOR)

    def describe_changes(self, changes: Sequence[LineChange]) -> str:
        """The changed lines and the check command, one per line."""
        file = self._require_file("write")
        lines = [f"{file.path}: {_describe_change(change)}" for change in changes]
        return "\n".join([*lines, file.commands.format_command(make_check_argv(self._checker, file.path))])

    def with_config_lines(self, backend: Backend) -> Backend:
        """The backend with its configuration lines, or the reason why they cannot be changed."""
        lines = self._lines.get(backend.name)
        if lines is None:
            return replace(backend, refuses_lines=self._refusal or "no section for this backend in haproxy.cfg")
        return replace(backend, refuses_lines=self._refusal or lines.read_only_reason, written=lines.servers)

    def _require_file(self, verb: str) -> TextFile:
        if self._file is None:
            raise Refused(f"cannot {verb} haproxy.cfg: {self._refusal}")
        return self._file

    async def _find_write_problem(self, file: TextFile, text: str) -> str:
        """This dry run starts several programs, so it is not repeated soon after a success with the same text."""
        accepted, at_s = self._accepted
        if text != accepted or time.monotonic() >= at_s + RECHECK_INTERVAL_S:
            if reason := await file.find_write_problem() or await self._validate(file, file.path):
                return reason
            self._accepted = text, time.monotonic()
        return ""

    async def _validate(self, file: TextFile, path: str) -> str:
        """A file that is not valid alone is tested with the others that HAProxy loads, if sudo allows that."""
        commands = file.commands.with_deadline(CHECK_TIMEOUT_S)
        try:
            result = await commands.run(make_check_argv(self._checker, path), privileged=True)
            if result.status and (make_argv := await self._find_check_of_all_files(file)):
                if problem := await commands.find_sudo_problem([make_argv(path)]):
                    return f"{file.host}: cannot test all files of HAProxy together: {problem}"
                result = await commands.run(make_argv(path), privileged=True)
        except ReadError as problem:
            return str(problem)
        return f"{file.host}: `{self._checker[0]} -c` failed: {extract_error(result)}" if result.status else ""

    async def _find_check_of_all_files(self, file: TextFile) -> Callable[[str], list[str]] | None:
        """Makes the command that tests a path in the place of this file; None if HAProxy loads no other files."""
        if self._list_loaded_files is None or self._checker != DEFAULT_CHECKER:
            return None
        loaded = await self._list_loaded_files()
        if len(loaded) < 2 or file.path not in loaded:
            return None
        return lambda path: make_check_argv(self._checker, *(path if each == file.path else each for each in loaded))


def make_check_argv(checker: Sequence[str], path: str, *further_paths: str) -> list[str]:
    further = [argument for each in further_paths for argument in ("-f", each)]
    return [*(arg.replace(PATH_PLACEHOLDER, path) for arg in checker), *further]


def extract_error(result: Completed) -> str:
    """The first error of HAProxy's check, without notices, warnings and the process ID."""
    return find_error(result, HAPROXY_ERROR_PATTERN) or describe_failure(result)


def _describe_change(change: LineChange) -> str:
    section = f"backend {change.backend}"
    if change.after is None:
        return f"in {section} without `{change.before}`"
    if change.before is None:
        return f"in {section} with `{change.after}`"
    return f"in {section} `{change.after}` instead of `{change.before}`"
