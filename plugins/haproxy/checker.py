"""Lets HAProxy test its files together, also with an edited copy in the place of one of them."""

import re
import shlex
from collections.abc import Sequence
from posixpath import dirname, normpath
from typing import Protocol

from console.api import Completed, Immutable, Reason, ReasonCode
from plugins._shared.host.configuration_check import HAPROXY_ERROR_PATTERN, find_error, judge_result
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import describe_failure
from plugins._shared.host.own_rights import ANY_SCRIPT
from plugins._shared.host.textfile import Copies

from .sections import SourceFile, list_variable_names
from .tokenizer import ProcessFacts

CHECK_TIMEOUT_S = 20.0
"""Seconds for HAProxy to check a configuration; this includes resolving the host names of the servers."""
PATH_PLACEHOLDER = "{config}"
DEFAULT_CHECKER = ("/usr/sbin/haproxy", "-c", "-f", PATH_PLACEHOLDER)
ENVIRONMENT_SCRIPT = 'eval "$(cat)" && exec "$@"'
"""Runs a command with the variables from its input. They may be secret, and neither `ps` nor sudo's log shows that."""
PLACE_PATTERN = re.compile(r"\[(/[^\]]+):(\d+)\]")
SUMMARY_PATTERN = re.compile(r"Error\(s\) found in configuration|Fatal errors found")


class Settings(Protocol):
    """The settings of a `[[balancers]]` table for haproxy.cfg."""

    config: str | tuple[str, ...]
    checker: tuple[str, ...]
    sudo: bool


class Configuration(Immutable, kw_only=True):
    """All that a start of HAProxy reads, except its state file."""

    paths: tuple[str, ...]
    """The values of `-f`."""
    files: tuple[SourceFile, ...] = ()
    process: ProcessFacts = ProcessFacts()


class Checker:
    """Runs the test command `checker` on one host.

    A command that the site has chosen gets only the paths of `config`.
    """

    def __init__(self, commands: CommandRunner, settings: Settings) -> None:
        self._commands = commands.with_deadline(CHECK_TIMEOUT_S)
        self._settings = settings

    def make_argv(self, configuration: Configuration, path: str = "", copy: str = "") -> list[str]:
        """The command that tests the files, with `copy` in the place of `path`. Empty folders are left out."""
        is_default = self._settings.checker == DEFAULT_CHECKER
        named = configuration.paths if is_default else list_config_paths(self._settings)
        arguments: list[str] = []
        for name in named:
            files = [file.path for file in configuration.files if normpath(name) in (file.path, dirname(file.path))]
            if path in files or path == name:
                arguments += [copy if file == path else file for file in files or [name]]
            elif files or not is_default or any(file.path == name for file in configuration.files):
                arguments.append(name)
        return make_check_argv(self._settings.checker, *(arguments or named))

    def list_argvs(self, configuration: Configuration, path: str, copies: Copies) -> list[list[str]]:
        """The commands that an edit of one file may need."""
        if not self.can_test_copy(configuration, path):
            return []
        return [self.make_argv(configuration, path, copy) for copy in (copies.new, copies.backup)]

    def format_command(self, configuration: Configuration) -> str:
        return self._commands.format_command(self.make_argv(configuration))

    def can_test_copy(self, configuration: Configuration, path: str) -> bool:
        """Whether the command names that file at all."""
        return self.make_argv(configuration, path, f"{path}.copy") != self.make_argv(configuration, path, path)

    async def fails_only_as_copy(self, configuration: Configuration, path: str, unchanged_copy: str) -> bool:
        """Whether the place of a copy is what fails, as with `default-path config`."""
        has_failed = await self.find_error(configuration, path, unchanged_copy)
        return bool(has_failed) and not await self.find_error(configuration)

    async def find_error(self, configuration: Configuration, path: str = "", copy: str = "") -> str | None:
        """Why HAProxy rejects the files, or cannot test them; None: it accepts them."""
        argv = self.make_argv(configuration, path, copy)
        try:
            if len(configuration.files) > 1 and (problem := await self._commands.find_sudo_problem([argv])):
                return f"{self._commands.host}: cannot test all files of HAProxy together: {problem}"
            result, has_environment = await self._run(argv, configuration)
            if not result.status:
                return None
            if not has_environment and _blames_only_variables(result, configuration, path, copy):
                return None
            return await self._explain(argv, result)
        except ReadError as problem:
            return str(problem)

    async def _run(self, argv: Sequence[str], configuration: Configuration) -> tuple[Completed, bool]:
        """The result, and whether the test had all variables. Passing them needs the right to run a shell."""
        environment = configuration.process.environment
        is_complete = list_variable_names(configuration.files) <= environment.keys()
        exports = [f"export {name}={shlex.quote(value)}" for name, value in environment.items() if value is not None]
        if not exports:
            return await self._commands.run(argv, privileged=True), is_complete
        if self._commands.uses_sudo and not await self._commands.is_allowed_by_sudo(ANY_SCRIPT):
            return await self._commands.run(argv, privileged=True), False
        wrapped = ["sh", "-c", ENVIRONMENT_SCRIPT, "sh", *argv]
        return await self._commands.run(wrapped, privileged=True, stdin="\n".join(exports)), is_complete

    async def _explain(self, argv: Sequence[str], result: Completed) -> str:
        """Return why a test has failed. Only an error that the service would get too counts as a fault of the files."""
        commands = self._commands
        problem = f"{commands.host}: `{self._settings.checker[0]} -c` failed: {extract_error(result)}"
        if not find_error(result, HAPROXY_ERROR_PATTERN):
            return problem
        is_root = commands.uses_sudo or (await commands.run(["id", "-u"])).stdout.strip() == "0"
        verdict = await judge_result(
            commands, "HAProxy", argv, result, HAPROXY_ERROR_PATTERN, "" if is_root else "root"
        )
        if verdict.is_passed is False:
            return Reason(problem, ReasonCode.CONFIGURATION, fix="correct the configuration")
        return problem


def list_config_paths(settings: Settings) -> tuple[str, ...]:
    """The files and folders of the setting `config`, the main file first."""
    paths = (settings.config,) if isinstance(settings.config, str) else settings.config
    return tuple(filter(None, paths))


def make_check_argv(checker: Sequence[str], path: str, *further_paths: str) -> list[str]:
    further = [argument for each in further_paths for argument in ("-f", each)]
    return [*(arg.replace(PATH_PLACEHOLDER, path) for arg in checker), *further]


def extract_error(result: Completed) -> str:
    """The first error of HAProxy's check, without notices, warnings and the process ID."""
    return find_error(result, HAPROXY_ERROR_PATTERN) or describe_failure(result)


def _blames_only_variables(result: Completed, configuration: Configuration, path: str, copy: str) -> bool:
    """Whether each error is in a line with a variable, which the test lacked and the service has."""
    texts = {file.path: file.text for file in configuration.files}
    if path in texts:
        texts[copy] = texts[path]
    alerts = HAPROXY_ERROR_PATTERN.findall(f"{result.stderr}\n{result.stdout}")
    places = [PLACE_PATTERN.search(alert) for alert in alerts if not SUMMARY_PATTERN.search(alert)]

    def has_variable(file: str, number: int) -> bool:
        line = "".join(texts.get(file, "").split("\n")[number - 1 : number])
        return bool(list_variable_names([SourceFile(file, line)]))

    return bool(places) and all(place and has_variable(place[1], int(place[2])) for place in places)
