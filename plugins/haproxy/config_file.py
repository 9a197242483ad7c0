"""Edits the files of HAProxy's configuration on its host, only if HAProxy accepts the result."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from console import api
from console.api import Backend, LineChange, Permission, Reason, ReasonCode, Refused, Shell, UneditableLine, Use
from plugins._shared.host.managing_tools import find_managing_tool
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.sudo import SudoCommand
from plugins._shared.host.textfile import COMMAND_TIMEOUT_S, Copies, TextFile

from .checker import CHECK_TIMEOUT_S, Checker, Configuration, Settings, list_config_paths
from .checker import DEFAULT_CHECKER as DEFAULT_CHECKER
from .config import SUFFIX, list_files, make_listing_argv, read_files
from .sections import SourceFile, list_variable_names
from .server_lines import BackendServerLines, apply_changes, parse_server_lines, unescape_line
from .state_setup import describe_template_lines
from .tokenizer import ProcessFacts

RECHECK_INTERVAL_S = 600.0
"""The time after which an unchanged configuration is checked again: a certificate in it may be missing by then."""
NO_CONFIG_REASON = Reason(
    "its configuration is not known",
    fix="set `config` to the path of haproxy.cfg, and `socket` to a unix:// or ssh:// address",
    separator=": ",
)
FileLister = Callable[[], Awaitable[Sequence[str]]]
"""Returns the files and folders that HAProxy loads; none if they are unknown. Raises Refused if no edit can last."""
FactReader = Callable[[Collection[str]], Awaitable[ProcessFacts]]
"""Returns the version of HAProxy, and the values of these variables."""


class ConfigurationFile:
    """The configuration of one load balancer, in one file or several; without `config` or a shell, it is unknown."""

    def __init__(
        self,
        host: str,
        shell: Shell | None,
        settings: Settings,
        list_loaded_files: FileLister | None = None,
        read_process_facts: FactReader | None = None,
    ) -> None:
        self._host = host
        self._settings = settings
        self._list_loaded_files = list_loaded_files
        self._read_process_facts = read_process_facts
        self._commands: CommandRunner | None = None
        self._refusal = NO_CONFIG_REASON
        """Why no file can be written."""
        if settings.config and shell:
            self._commands = CommandRunner(shell, COMMAND_TIMEOUT_S, sudo=settings.sudo, host=host)
            self._refusal = Reason("the configuration has not been read yet", ReasonCode.NOT_READ)
        self._refusal_by_backend: Mapping[str, str] = {}
        self._lines: Mapping[str, BackendServerLines] = {}
        self._configuration = Configuration(paths=list_config_paths(settings))
        self._write_lock = asyncio.Lock()
        self._accepted: tuple[Configuration | None, float] = (None, 0.0)
        """What could be written when this was last checked, and when that was."""
        self.outdated = False
        """Whether a file may have been written since the last read."""

    async def read(self, deadline_s: float, *, waits_for_check: bool = False) -> None:
        """Read the lines again, and whether their files can be written.

        That check runs several programs. With `waits_for_check`, only the reading of the files has this deadline.
        """
        if self._commands is None:
            return
        was_outdated = self.outdated
        self.outdated = False
        configuration = None
        try:
            async with asyncio.timeout(deadline_s) as limit:
                configuration = await self._read_configuration()
                if waits_for_check:
                    deadline_s = CHECK_TIMEOUT_S
                    limit.reschedule(asyncio.get_running_loop().time() + deadline_s)
                self._lines = self._parse_lines(configuration)
                self._configuration = configuration
                self._refusal, self._refusal_by_backend = await self._find_write_problems(configuration, self._lines)
        except Refused as refusal:
            self._refusal = refusal.reason
            self._lines = {}
        except TimeoutError:
            self.outdated |= was_outdated and configuration is None  # a proof waits for the new lines
            problem = f"the check whether haproxy.cfg is writable did not finish within {deadline_s:g} s"
            self._refusal = Reason(problem, ReasonCode.NO_ANSWER)

    async def check(self) -> None:
        """Raise Refused unless the files are accessible, and HAProxy accepts them."""
        checker = self._make_checker("test")
        await self.read(CHECK_TIMEOUT_S)  # they have probably been edited
        if reason := await checker.find_error(self._configuration):
            raise Refused(reason)

    async def write(self, changes: Sequence[LineChange]) -> None:
        """Make all changes or none. Raises Refused or Unclear."""
        checker = self._make_checker("write")
        async with self._write_lock:
            accepted = self._accepted[0]
            self._accepted = None, 0.0
            before = await self._read_configuration()
            after = replace(before, files=tuple(apply_changes(before.files, changes, before.process)))
            lines = self._parse_lines(before)
            owners = (self._find_owner(before, lines[change.backend]) for change in changes)
            if after != before and (refusal := next(filter(None, owners), None)):
                raise Refused(refusal)
            await self._write_files(checker, before, after)
            if accepted == before or len(before.files) == 1:  # the proof must not wait for another dry run
                self._accepted = after, time.monotonic()

    async def list_permissions(self, use: Use) -> tuple[Permission, ...]:
        """The lines for sudoers to read, check and write the files; none without sudo.

        Writing gives root access. An administrator needs it to add servers; an operator has the state file.
        """
        if self._commands is None or not self._settings.sudo:
            return ()
        checker = self._make_checker("test")
        configuration = await self._read_as_far_as_allowed(self._commands)
        folders = (path for path in configuration.paths if not path.endswith(SUFFIX))
        commands = [SudoCommand(make_listing_argv(folder), checks_paths=False) for folder in folders]
        with_servers = {lines.header.path for lines in parse_server_lines(configuration.files).values()}
        for file in configuration.files:
            list_checks = partial(checker.list_argvs, configuration, file.path)
            for command in await self._open(file.path).list_sudo_commands(restores=True, list_checks=list_checks):
                if command.argv[0] in ("readlink", "stat", "cat") and file.path in command.argv:
                    commands.append(replace(command, note=""))
                elif file.path in with_servers or not file.text:
                    commands.append(replace(command, is_opt_in=use is not Use.ADMINISTRATOR))
        commands.append(SudoCommand(checker.make_argv(configuration), checks_paths=False))
        return await self._commands.list_permissions(commands)

    def describe_changes(self, changes: Sequence[LineChange]) -> str:
        """The changed lines and the check command, one per line."""
        checker = self._make_checker("write")
        lines = [f"{self._find_path(change.backend)}: {_describe_change(change)}" for change in changes]
        return "\n".join([*lines, checker.format_command(self._configuration)])

    def with_config_lines(self, backend: Backend, disabled_at_start: Mapping[str, bool] | None = None) -> Backend:
        """The backend with its lines, or the reason why they cannot be changed.

        `disabled_at_start` has its running servers, and whether their lines disabled them when HAProxy started.
        """
        if lines := self._lines.get(backend.name):
            obstacle = self._refusal or self._refusal_by_backend.get(backend.name, "")
            return replace(backend, refuses_lines=obstacle, written=lines.servers, uneditable=lines.uneditable)
        problem = f"no section for this backend in {api.join_names(self._configuration.paths)}"
        fix = "set `config` to all files and folders that HAProxy gets with `-f`"
        refusal = self._refusal or Reason(problem, ReasonCode.CONFIGURATION, fix=fix)
        unread = (name for name, is_disabled in (disabled_at_start or {}).items() if is_disabled or self._commands)
        uneditable = tuple(UneditableLine(server=name, reason=refusal) for name in unread)
        return replace(backend, refuses_lines=refusal, uneditable=uneditable)

    def _parse_lines(self, configuration: Configuration) -> Mapping[str, BackendServerLines]:
        if self._lines and configuration == self._configuration:
            return self._lines
        return parse_server_lines(configuration.files, configuration.process)

    def _find_path(self, backend: str) -> str:
        return self._lines[backend].header.path if backend in self._lines else self._configuration.paths[0]

    def _require_commands(self, verb: str) -> CommandRunner:
        if self._commands is None:
            raise Refused(f"cannot {verb} haproxy.cfg: {self._refusal}")
        return self._commands

    def _make_checker(self, verb: str) -> Checker:
        return Checker(self._require_commands(verb), self._settings)

    def _open(self, path: str) -> TextFile:
        return TextFile(self._host, self._require_commands("read").shell, path, self._settings.sudo, keeps_bytes=True)

    async def _list_paths(self) -> tuple[str, ...]:
        loaded = await self._list_loaded_files() if self._list_loaded_files else ()
        return tuple(loaded) or list_config_paths(self._settings)

    async def _read_configuration(self) -> Configuration:
        """Return the files that HAProxy loads, with its version and the variables that they use. Raises Refused."""
        paths = await self._list_paths()
        files = await read_files(self._require_commands("read"), paths, lambda path: self._open(path).read())
        process = ProcessFacts()
        if self._read_process_facts:
            process = await self._read_process_facts(list_variable_names(files))
        return Configuration(paths=paths, files=tuple(files), process=process)

    async def _read_as_far_as_allowed(self, commands: CommandRunner) -> Configuration:
        """Return the configuration, or only the names of its files if the sudo rules for reading are still missing."""
        with suppress(Refused):
            return await self._read_configuration()
        paths = list_config_paths(self._settings)
        names = list(paths)
        with suppress(Refused):
            paths = await self._list_paths()
            names = await list_files(commands, paths)
        return Configuration(paths=paths, files=tuple(SourceFile(name, "") for name in names))

    async def _write_files(self, checker: Checker, before: Configuration, after: Configuration) -> None:
        """Write each file that has changed. If one is refused, those before it get their old text again."""
        written: list[TextFile] = []
        try:
            for old, new in zip(before.files, after.files, strict=True):
                if old == new:
                    continue
                file = self._open(old.path)
                is_tested = await self._replace_file(checker, before, old, new)
                written.append(file)
                if not is_tested and (reason := await checker.find_error(after)):
                    raise Refused(reason)
        except Refused:
            for file in reversed(written):
                await file.restore()
            raise

    async def _replace_file(
        self, checker: Checker, configuration: Configuration, old: SourceFile, new: SourceFile
    ) -> bool:
        """Replace one file, and return whether the new text was tested first.

        A checker in a container, for example, cannot see the copy with that text.
        """
        is_tested = checker.can_test_copy(configuration, old.path)

        async def validate(copies: Copies) -> str:
            nonlocal is_tested
            edited = replace(configuration, files=tuple(new if file == old else file for file in configuration.files))
            reason = await checker.find_error(edited, old.path, copies.new)
            if reason and await checker.fails_only_as_copy(configuration, old.path, copies.backup):
                is_tested = False
                return ""
            return reason or ""

        await self._open(old.path).replace(old.text, new.text, validate if is_tested else None)
        return is_tested

    async def _find_write_problems(
        self, configuration: Configuration, backends: Mapping[str, BackendServerLines]
    ) -> tuple[Reason, dict[str, str]]:
        """Why no file can be written, and why that of each backend cannot.

        This dry run starts several programs, so it is not repeated soon after a success with the same texts.
        """
        owned = {name: owner for name, lines in backends.items() if (owner := self._find_owner(configuration, lines))}
        path_by_backend = {name: lines.header.path for name, lines in backends.items() if name not in owned}
        accepted, at_s = self._accepted
        if not path_by_backend or (configuration == accepted and time.monotonic() < at_s + RECHECK_INTERVAL_S):
            return api.NO_REASON, owned
        paths = list(dict.fromkeys(path_by_backend.values()))
        results = await api.run_together(*(self._open(path).find_write_problem() for path in paths))
        problem_by_path = dict(zip(paths, results, strict=True))
        error = "" if all(results) else await self._make_checker("test").find_error(configuration)
        if not error and not any(results):
            self._accepted = configuration, time.monotonic()
        return api.classify(error or ""), owned | {
            name: problem_by_path[path] or "" for name, path in path_by_backend.items()
        }

    def _find_owner(self, configuration: Configuration, lines: BackendServerLines) -> str | None:
        """Why the lines of a backend are left to the tool that writes them."""
        path = lines.header.path
        text = next(file.text for file in configuration.files if file.path == path)
        if tool := find_managing_tool(text, lines.header.number, lines.last_number):
            fix = describe_template_lines(configuration.files[0].path)
            return Reason(f"{tool} manages {path}, so it is not edited", ReasonCode.CONFIGURATION, fix=fix)
        return None


def _describe_change(change: LineChange) -> str:
    section = f"backend {change.backend}"
    texts = change.before, change.after
    before, after = (api.clean(unescape_line(line or ""), api.WrittenLine.max_text_length) for line in texts)
    if change.after is None:
        return f"in {section} without `{before}`"
    if change.before is None:
        return f"in {section} with `{after}`"
    return f"in {section} `{after}` instead of `{before}`"
