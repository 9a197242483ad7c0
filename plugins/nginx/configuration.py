"""Changes nginx's configuration on a host: a change is loaded, or the file is restored.

With Rust coreutils 0.0.30 on the host, an edit in the same second as the last reload is taken for loaded.
"""

import asyncio
import re
import shlex
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from console import api
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import get_first_line
from plugins._shared.host.processes import ProcessListError
from plugins._shared.host.sudo import DENIAL_PATTERN, PASSWORD_FIX, SudoCommand, escape_regex
from plugins._shared.host.textfile import TextFile
from plugins._shared.web_servers.nginx_statements import ParseError

from .dump import parse_dump, run_dump
from .errors import describe_error
from .process import CLOCK_TOLERANCE_S, NginxProcesses, read_processes
from .routing import Routing, parse_routing
from .upstreams import ServerLine, Upstream, explain_managed_file, parse_upstreams

REREAD_INTERVAL_S = 30.0
"""Seconds after which it is read again even if no known file changed, because a file may have been added."""
CHECK_TIMEOUT_S = 20.0
"""Seconds for nginx to check its configuration, which includes resolving the names of all servers."""
MAX_EXCERPT_LENGTH = 60
PATH_ARGUMENTS_PATTERN = "( /[^ ]+)+"
DEFAULT_CONFIG_PATH = "/etc/nginx/nginx.conf"
DENIED_INTERVAL_S = 30.0
SUDO_SETTING_FIX = "set `sudo = true` in its [[balancers]] table"
SUDO_DENIED_REASON = api.Reason(
    "sudo does not allow `nginx -T`",
    api.ReasonCode.PERMISSION_DENIED,
    fix=f"{PASSWORD_FIX}, or see `watchkeeper config roles`",
)
NO_SUDO_NOTES = (
    "The user of the commands needs to read every file that `nginx -T` reads, keys included; or set `sudo = true`.",
    "The user of the commands needs to read every file that `nginx -T` reads, keys included, to write the files with "
    "upstreams, and to signal nginx; or set `sudo = true`.",
)
"""The notes without sudo: the first for reading, and the second for changes."""
READ_SUDO_NOTE = (
    "`nginx -T` shows the whole configuration with its secrets, and loads it as root: a user who can change one of its "
    "files can run any command as root. The rule for `stat` shows times, owner and size of any file."
)
UNKNOWN_FILES_MESSAGE = "the files with upstreams are not known yet: allow these lines, then run this command again"

LineSelector = Callable[[Upstream], ServerLine | None]
"""Selects the line to edit, or None if the upstream needs no change. Raises Refused."""
LineEditor = Callable[[str, ServerLine], str]
"""Returns the new text of the file with that line."""


class ConfigOnDisk(api.Immutable):
    """The configuration on disk."""

    files: dict[str, str]
    changed_at_s: dict[str, float]
    """When each file was changed, by the host's wall clock."""
    upstreams: dict[str, Upstream]
    routing: Routing
    refusal_by_upstream: dict[str, str | None]
    """Why the lines of each upstream are left to another tool; None if they may be edited."""

    def list_changed_since(self, time_s: float) -> list[str]:
        return [file for file, changed_s in self.changed_at_s.items() if changed_s > time_s]


class ConfigManager:
    """The files of one nginx, and whether its workers have loaded them."""

    def __init__(
        self, host: str, shell: api.Shell, program: Sequence[str], pid_file: str, *, sudo: bool, deadline_s: float
    ) -> None:
        self._host = host
        self.commands = CommandRunner(shell, deadline_s, sudo=sudo, host=host)
        self._nginx_commands = self.commands.with_deadline(CHECK_TIMEOUT_S).with_masked_keys()
        self._program = tuple(program)
        self._reload_argv = (*program, "-s", "reload")
        self._pid_file = pid_file
        self._cached: ConfigOnDisk | None = None
        self._paths = [DEFAULT_CONFIG_PATH]
        """The files that `nginx -T` has shown last, also if their times could not be read."""
        self._read_at_s = float("-inf")
        self._denied_until_s = float("-inf")
        self._loaded: tuple[frozenset[int], dict[str, str]] | None = None
        """The workers, and the files that they have loaded."""
        self._edit_lock = asyncio.Lock()

    @property
    def reload_command(self) -> str:
        """The command as typed on the host."""
        return self.commands.format_command(self._reload_argv)

    async def read_version(self) -> str:
        """Return the version as `nginx -v` prints it, such as `nginx/1.29.6`; empty if that fails. Raises ReadError."""
        result = await self.commands.run((*self._program, "-v"))
        return get_first_line(result.stderr).partition("version: ")[2] if not result.status else ""

    async def read_processes(self) -> NginxProcesses:
        return await read_processes(self.commands, self._pid_file)

    async def poll(self) -> ConfigOnDisk:
        """Return the configuration like `read`, but pause after a refusal of sudo, which reports each one to root."""
        if time.monotonic() < self._denied_until_s:
            raise ReadError(SUDO_DENIED_REASON)
        return await self.read()

    async def read_again(self) -> ConfigOnDisk:
        """Return the configuration like `poll`, but not from the cache, so that a newly added file is found."""
        self._read_at_s = float("-inf")
        return await self.poll()

    async def read(self) -> ConfigOnDisk:
        """The configuration on disk now. Raises ReadError."""
        cached = self._cached
        if cached and time.monotonic() < self._read_at_s + REREAD_INTERVAL_S:
            changed_s = await self._read_ctimes(cached.files)
            if changed_s == cached.changed_at_s:
                return cached
        files = await self._read_files()
        self._paths = list(files)
        changed_s = await self._read_ctimes(files)
        try:
            if cached and cached.files == files:
                config = replace(cached, changed_at_s=changed_s)
            else:
                config = await asyncio.to_thread(_parse_config, files, changed_s)
        except (ParseError, KeyError) as problem:
            raise ReadError(f"cannot read the configuration: {problem}") from None
        self._cached = config
        self._read_at_s = time.monotonic()
        return config

    def list_files_pending_reload(self, process: NginxProcesses, config: ConfigOnDisk) -> list[str]:
        """The files that were changed after the workers had started."""
        if self._loaded == (process.worker_pids, config.files):
            return []  # touched, or rewritten with the same text
        newer = config.list_changed_since(process.config_loaded_at_s + CLOCK_TOLERANCE_S)
        if not newer:
            self._loaded = process.worker_pids, config.files
        return newer

    async def check(self) -> None:
        """Raise Refused unless nginx accepts its files."""
        result = await self._run_nginx("-t")
        if result.status:
            raise api.Refused(f"{self._host}: `nginx -t` failed: {describe_error(result)}")

    async def find_write_problem(self, upstreams: Sequence[Upstream]) -> str | None:
        """Why the files cannot be changed, by a dry run; None: they can."""
        files = dict.fromkeys(file for upstream in upstreams for file in upstream.files)
        for file in files:
            if reason := await self._make_file(file).find_write_problem():
                return reason
        try:
            if self.commands.uses_sudo and not await self.commands.is_allowed_by_sudo(self._reload_argv):
                return f"sudo does not allow this user to run '{shlex.join(self._reload_argv)}' without a password"
        except ReadError as problem:
            return str(problem)
        return None

    async def list_permissions(self, use: api.Use, names: Sequence[str]) -> tuple[api.Permission, ...]:
        """The lines for sudoers to read the configuration, and to change the files with these upstreams."""
        if not self.commands.uses_sudo:
            note = NO_SUDO_NOTES[use is not api.Use.READ_ONLY]
            return (api.Permission(where=f"files of nginx on {self._host}", note=note, host=self._host),)
        with suppress(ReadError):
            await self.read()
        runner = self.commands.with_deadline(CHECK_TIMEOUT_S)
        dump = SudoCommand((*self._program, "-T"), note=READ_SUDO_NOTE)
        commands = [dump, await self._make_ctime_command(self._paths)]
        if use is api.Use.READ_ONLY:
            return await runner.list_permissions(commands)
        edited = self._list_upstream_files(names)
        for file in edited:
            commands += await self._make_file(file).list_sudo_commands(restores=True)
        commands += [SudoCommand((*self._program, *args)) for args in (("-t",), ("-s", "reload"))]
        rules = await runner.list_permissions(commands)
        return rules if edited else (*rules, replace(rules[0], text="", problem=UNKNOWN_FILES_MESSAGE))

    def _list_upstream_files(self, names: Sequence[str]) -> list[str]:
        """The files that contain these upstreams, or any if none are given; empty while they are unknown."""
        upstreams = self._cached.upstreams.values() if self._cached else ()
        return list(dict.fromkeys(file for u in upstreams if not names or u.name in names for file in u.files))

    async def edit(self, name: str, select: LineSelector, change: LineEditor, timeout_s: float) -> None:
        """Change one file and reload nginx; on failure restore the file. Raises Refused or Unclear."""
        async with self._edit_lock:
            try:
                process = await self.read_processes()
                self._cached = None
                config = await self.read()
            except ReadError as problem:
                raise api.Refused(f"{self._host}: {problem}; nothing was changed") from None
            if unloaded := self.list_files_pending_reload(process, config):
                raise api.Refused(f"{self._host}: {describe_files_pending_reload(unloaded)}; nothing was changed")
            if managed := config.refusal_by_upstream.get(name):
                raise api.Refused(f"{self._host}: {managed}")
            if (line := select(await self._find_upstream(config.files, name))) is None:
                return
            file = self._make_file(line.file)
            before = await file.read()
            line = select(await self._find_upstream({**config.files, file.path: before}, name))
            after = change(before, line) if line else before
            if after != before:
                await file.replace(before, after)
                await self._reload_or_restore(file, timeout_s)
            self._cached = None

    async def _find_upstream(self, files: dict[str, str], name: str) -> Upstream:
        try:
            upstream = (await asyncio.to_thread(parse_upstreams, files)).get(name)
        except ParseError as problem:
            raise api.Refused(f"{self._host}: {problem}; nothing was changed") from None
        if upstream is None or not upstream.servers:
            raise api.Refused(f"{self._host}: no upstream '{name}' with servers")
        return upstream

    async def _reload_or_restore(self, file: TextFile, timeout_s: float) -> None:
        """Load the new text; if that fails, restore and load the old one."""
        reason = await self._reload(timeout_s)
        if not reason:
            return
        try:
            await file.restore()
        except (api.Refused, api.Unclear) as problem:
            raise api.Unclear(f"{self._host}: {reason}; {problem}") from None
        if error := await self._reload(timeout_s):
            raise api.Unclear(f"{self._host}: {reason}; {file.path} was restored, but not loaded: {error}")
        raise api.Refused(f"{self._host}: {reason}; {file.path} was restored")

    async def _reload(self, timeout_s: float) -> str | None:
        """Test the files and reload nginx; return why no new workers have started, or None."""
        try:
            workers = (await self.read_processes()).worker_pids
            if (test := await self._run_nginx("-t")).status:
                return f"`nginx -t` failed: {describe_error(test)}"
            reload = await self._nginx_commands.send_change(self._reload_argv)
            if reload.status:
                return f"`nginx -s reload` failed: {describe_error(reload)}"
            if await api.wait_until(partial(self._are_replaced, workers), timeout_s, holds=bool, interval_s=0.1):
                return None
        except (ReadError, api.Unclear) as problem:
            return str(problem)
        return f"no new worker processes started within {timeout_s:g} s of the reload"

    async def _are_replaced(self, workers: frozenset[int]) -> bool:
        try:
            return workers.isdisjoint((await self.read_processes()).worker_pids)
        except ProcessListError:  # there may be no worker for a moment
            return False

    def _make_file(self, path: str) -> TextFile:
        return TextFile(self._host, self.commands.shell, path, self.commands.uses_sudo, masks_keys=True)

    async def _make_ctime_command(self, files: Iterable[str]) -> SudoCommand:
        """Return the command that prints when these files were changed.

        It prints the times of the inodes, because a file that was moved here keeps the time at which it was written.
        """
        options = ("-L", "-c", "%.9Z %n" if await self.commands.can_pass_spaces() else "%.9Z:%n", "--")
        pattern = escape_regex(" ".join(options)) + PATH_ARGUMENTS_PATTERN
        return SudoCommand(("stat", *options, *files), pattern, checks_paths=False)

    async def _read_ctimes(self, files: dict[str, str]) -> dict[str, float]:
        """Return when each file was changed.

        sudo is used only if needed: a rule without a regular expression no longer matches once a file is added.
        """
        command = await self._make_ctime_command(files)
        result = await self.commands.run(command.argv)
        if result.status and self.commands.uses_sudo:
            if problem := await self.commands.find_sudo_problem([command.argv], command.arguments_regex):
                raise ReadError(problem)
            result = await self.commands.run(command.argv, privileged=True)
        lines = (re.split("[ :]", line, maxsplit=1) for line in result.stdout.splitlines())
        try:
            return {name: float(changed) for changed, name in lines}
        except ValueError:
            excerpt = api.clean(result.stdout, MAX_EXCERPT_LENGTH)
            raise ReadError(f"unexpected output of `stat`: {excerpt!r}") from None

    async def _read_files(self) -> dict[str, str]:
        """Return the text of each file, from `nginx -T`. Raises ReadError with the fix."""
        dump = await run_dump(self._nginx_commands, (*self._program, "-T"), privileged=True)
        if dump.status and DENIAL_PATTERN.search(dump.stderr):
            self._denied_until_s = time.monotonic() + DENIED_INTERVAL_S
            raise ReadError(SUDO_DENIED_REASON)
        if dump.status and not self.commands.uses_sudo and "Permission denied" in (error := describe_error(dump)):
            problem = f"`nginx -T` needs `sudo = true`: {error}"
            raise ReadError(api.Reason(problem, api.ReasonCode.PERMISSION_DENIED, fix=SUDO_SETTING_FIX))
        return parse_dump("`nginx -T`", dump)

    async def _run_nginx(self, *options: str) -> api.Completed:
        return await self._nginx_commands.run((*self._program, *options), privileged=True)


def describe_files_pending_reload(files: Sequence[str]) -> str:
    """What to do about files that were changed and not loaded."""
    fix = "run `nginx -s reload`, or restore the file and reload"
    problem = f"nginx has not loaded the changes in {', '.join(files)}"
    return api.Reason(problem, api.ReasonCode.CONFIGURATION, fix=fix, separator=": ")


def _parse_config(files: dict[str, str], changed_at_s: dict[str, float]) -> ConfigOnDisk:
    """Return the configuration that these files have. Raises ParseError."""
    upstreams = parse_upstreams(files)
    refusals = {name: explain_managed_file(files, upstream) for name, upstream in upstreams.items()}
    return ConfigOnDisk(files, changed_at_s, upstreams, parse_routing(files, upstreams), refusals)
