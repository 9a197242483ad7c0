"""Lets the program of a running container test its configuration, with the arguments of its start.

The test runs in the container, because only there the program has its files, its user and its network. It fails only
with an error of the program that the next start would get too: `unknown directive "lisen"` refuses a restart, but
`host not found in upstream "php"` does not, because that name exists only while another container runs. Nor
does an error that may come from the old version of a replaced file, or from a variable that only the entry point sets.
"""

import re
import shlex
from collections.abc import Mapping, Sequence
from functools import partial
from posixpath import basename
from typing import Any

from msgspec.structs import replace

from console import api
from plugins._shared.containers.start_command import StartCommand, find_start_command
from plugins._shared.containers.variables import describe_missing_variables
from plugins._shared.host.configuration_check import (
    INVALID_CONFIGURATION_FIX,
    MISSING_RULE_FIX,
    TIMEOUT_S,
    find_error,
)
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import describe_failure
from plugins._shared.host.program_tests import find_program
from plugins._shared.host.programs import MONGOD
from plugins._shared.host.sudo import SudoCommand
from plugins._shared.mongod_options import parse_arguments

MONGOD_ERROR_PATTERN = re.compile(
    r"^((?:Unrecognized option|Error (?:parsing|opening|reading))\b(?!.*__(?:exec|rest)).+)", re.MULTILINE
)
"""The errors of mongod that its file alone causes.

Others may come from an argument that the test leaves out, such as `--configExpand`.
"""
UNKNOWN_HOST_PATTERN = re.compile("host not found|could not resolve address")
REPLACED_MOUNT_PATTERN = re.compile(r"//deleted (\S+)")
"""A mounted file that the host has replaced, in mountinfo.

Most editors replace a file, and a container that mounts only this file keeps the old one.
"""
TIME_ZONE_PATHS = ("/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo/")
"""The replaced files that are ignored: upgrades replace them often, and no test depends on them."""
CONFIG_SUFFIXES = (".conf", ".cfg", ".ini")
FILE_AND_LINE_PATTERN = re.compile(r"/\S+:\d+|line \d+ of /")
SINGLE_FILE_FIX = "mount its folder instead of the single file"


class ContainerTest(api.Immutable, kw_only=True):
    """The configuration test of one container. Its methods raise ReadError."""

    container_name: str
    program_name: str
    start: StartCommand
    exec_argv: Sequence[str]
    arguments: Sequence[str]
    mount_points: Sequence[str]
    error_pattern: re.Pattern[str]
    rule_arguments: Sequence[str] = ()
    """The arguments of a weaker test for the sudo rule, if `arguments` would print secrets."""

    @property
    def argv(self) -> Sequence[str]:
        return (*self.exec_argv, self.start.path, *self.arguments)

    @property
    def command(self) -> str:
        return f"`{shlex.join(self.argv)}`"

    async def run(self, commands: CommandRunner, process_id: int) -> api.Verification:
        if not await self._is_allowed(commands):
            if self.rule_arguments:
                return await self._make_rule_test().run(commands, process_id)
            return api.Verification(None, f"sudo does not allow {self.command}", MISSING_RULE_FIX)
        mounts = await commands.run(["cat", f"/proc/{process_id}/mountinfo"])
        replaced = [
            path for path in REPLACED_MOUNT_PATTERN.findall(mounts.stdout) if not path.startswith(TIME_ZONE_PATHS)
        ]
        result = await commands.with_deadline(TIMEOUT_S).with_masked_keys().run(self.argv, privileged=True)
        if result.status:
            return await self._judge_failure(commands, result, replaced)
        if replaced:
            return self._describe_old_file(replaced[0])
        if mounts.status and (file := next(filter(self._is_configuration, self.mount_points), "")):
            detail = f"it is unknown whether {self.container_name} sees the current {api.clean(file)}"
            return api.Verification(None, f"{detail}: {describe_failure(mounts)}", SINGLE_FILE_FIX)
        return api.Verification(True, f"accepted by {self.command}")

    async def list_permissions(self, commands: CommandRunner) -> tuple[api.Permission, ...]:
        """Return the optional sudo rule for this test.

        It allows no more than the rule for a start, which loads the same files.
        """
        if self.rule_arguments:
            return await self._make_rule_test().list_permissions(commands)
        *others, rule = await commands.list_permissions([SudoCommand(self.argv, checks_paths=False)])
        if rule.problem:
            note = f"No rule is printed for the test of {self.container_name}: {rule.problem}."
            rule = replace(rule, problem="", note=note)
        elif not await self._is_allowed(commands):
            missing = f"sudo on {rule.host} does not allow the configuration test of {self.container_name}"
            fix = MISSING_RULE_FIX.capitalize()
            rule = replace(rule, missing=f'{missing}, so plans say "not checked"', missing_fix=fix)
        return (*others, rule)

    def _make_rule_test(self) -> ContainerTest:
        return replace(self, arguments=self.rule_arguments, rule_arguments=())

    async def _judge_failure(
        self, commands: CommandRunner, result: api.Completed, replaced: Sequence[str]
    ) -> api.Verification:
        error = find_error(result, self.error_pattern)
        if not error:
            return api.Verification(None, f"{self.command} cannot be run: {describe_failure(result)}")
        if file := next((path for path in replaced if self._may_cause(path, error)), ""):
            return self._describe_old_file(file)
        if UNKNOWN_HOST_PATTERN.search(error):
            return api.Verification(None, f"{self.command} may need a container that is stopped: {error}")
        if missing := await describe_missing_variables(commands, self.exec_argv, self.start, error, result.stderr):
            fix = "correct the file, or set its variables in the definition of the container"
            return api.Verification(None, f"{self.command} may need {missing}: {error}", fix)
        fix = INVALID_CONFIGURATION_FIX
        if file := next(filter(self._is_configuration, replaced), ""):
            fix += f"; if the new {api.clean(file)} corrects this, restart {self.container_name} by hand"
        return api.Verification(False, f"rejected by {self.command}: {error}", fix, program=self.program_name)

    def _may_cause(self, path: str, error: str) -> bool:
        """Whether an error may come from this file.

        An error without a line can come from any configuration file. A link may give a file another folder.
        """
        is_named = re.search(rf"/{re.escape(basename(path))}(?![\w./-])", error) is not None
        return is_named or (self._is_configuration(path) and not FILE_AND_LINE_PATTERN.search(error))

    def _is_configuration(self, path: str) -> bool:
        return path.endswith(CONFIG_SUFFIXES) or path in self.arguments

    def _describe_old_file(self, path: str) -> api.Verification:
        detail = f"{self.container_name} sees the new {api.clean(path)} only after its next start"
        return api.Verification(None, detail, SINGLE_FILE_FIX)

    async def _is_allowed(self, commands: CommandRunner) -> bool:
        return not commands.uses_sudo or await commands.is_allowed_by_sudo(self.argv)


def prepare_test(engine: str, name: str, container: Mapping[str, Any]) -> ContainerTest | None:
    """Return the test of a container, or None if its program has no known test.

    Raises ReadError if a script hides how the container runs such a program.
    """
    start = find_start_command(name, container)
    if start is None:
        return None
    mount_points = [mount["Destination"] for mount in container.get("Mounts") or ()]
    make_test = partial(
        ContainerTest, container_name=name, start=start, exec_argv=(engine, "exec", name), mount_points=mount_points
    )
    if program := find_program(start.path):
        test = program.make_test(start.path, start.arguments, {})
        arguments = test.short_arguments or test.arguments
        return make_test(program_name=program.name, arguments=arguments, error_pattern=program.error_pattern)
    if file := parse_arguments(start.arguments).get("--config"):
        return make_test(
            program_name=MONGOD.name,
            arguments=("--outputConfig", "--config", file),  # its other arguments may hold a password
            error_pattern=MONGOD_ERROR_PATTERN,
            rule_arguments=("--version", "--config", file),  # it parses the file first
        )
    return None
