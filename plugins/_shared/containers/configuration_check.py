"""Lets the program of a running container test its configuration, with the arguments of its start.

The test runs in the container, because only there the program has its files, its user and its network. It fails only
with an error of the program that the next start would get too: `unknown directive "lisen"` refuses a restart, but
`host not found in upstream "php"` does not, because that name exists only while another container runs.
"""

import re
import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from msgspec.structs import replace

from console import api
from plugins._shared.host.configuration_check import (
    INVALID_CONFIGURATION_FIX,
    MISSING_RULE_FIX,
    TIMEOUT_S,
    find_error,
)
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import describe_failure
from plugins._shared.host.program_tests import find_program
from plugins._shared.host.programs import MONGOD
from plugins._shared.host.services import CRON_PATTERN
from plugins._shared.host.sudo import SudoCommand
from plugins._shared.mongod_options import parse_arguments

MONGOD_ERROR_PATTERN = re.compile(
    r"^((?:Unrecognized option|Error (?:parsing|opening|reading))\b(?!.*__(?:exec|rest)).+)", re.MULTILINE
)
"""The errors of the file alone. Others may come from an argument that the test leaves out, such as `--configExpand`."""
UNKNOWN_HOST_PATTERN = re.compile("host not found|could not resolve address")
TESTABLE_IMAGE_PATTERN = re.compile("nginx|openresty|php|apache|httpd|haproxy")
REPLACED_MOUNT_PATTERN = re.compile(r"//deleted (\S+)")
"""In mountinfo. Most editors replace a file, and a container that mounts only this file keeps the old one."""


class ContainerTest(api.Immutable, kw_only=True):
    """The test for one container. Its methods raise ReadError."""

    container_name: str
    program_name: str
    argv: Sequence[str]
    error_pattern: re.Pattern[str]
    prints_secrets: bool = False
    """Then no sudo rule is offered for it."""

    async def run(self, commands: CommandRunner, process_id: int) -> api.Verification:
        command = f"`{shlex.join(self.argv)}`"
        if not await self._is_allowed(commands):
            fix = "" if self.prints_secrets else MISSING_RULE_FIX
            return api.Verification(None, f"sudo does not allow {command}", fix)
        mounts = await commands.run(["cat", f"/proc/{process_id}/mountinfo"])
        if replaced := REPLACED_MOUNT_PATTERN.search(mounts.stdout):
            detail = f"{self.container_name} sees the new {api.clean(replaced[1])} only after its next start"
            return api.Verification(None, detail, "mount its folder instead of the single file")
        result = await commands.with_deadline(TIMEOUT_S).run(self.argv, privileged=True)
        if not result.status:
            return api.Verification(True, f"accepted by {command}")
        error = find_error(result, self.error_pattern)
        if not error:
            return api.Verification(None, f"{command} cannot be run: {describe_failure(result)}")
        if UNKNOWN_HOST_PATTERN.search(error):
            return api.Verification(None, f"{command} may need a container that is stopped: {error}")
        return api.Verification(False, f"rejected by {command}: {error}", INVALID_CONFIGURATION_FIX)

    async def list_permissions(self, commands: CommandRunner) -> tuple[api.Permission, ...]:
        """The rule allows no more than that for a start, which loads the same files. It is optional."""
        if self.prints_secrets:
            return ()
        *others, rule = await commands.list_permissions([SudoCommand(self.argv, checks_paths=False)])
        if rule.problem:
            note = f"No rule is printed for the test of {self.container_name}: {rule.problem}."
            rule = replace(rule, problem="", note=note)
        elif not await self._is_allowed(commands):
            missing = f"sudo on {rule.host} does not allow the configuration test of {self.container_name}"
            fix = MISSING_RULE_FIX.capitalize()
            rule = replace(rule, missing=f'{missing}, so plans say "not checked"', missing_fix=fix)
        return (*others, rule)

    async def _is_allowed(self, commands: CommandRunner) -> bool:
        return not commands.uses_sudo or await commands.is_allowed_by_sudo(self.argv)


def prepare_test(engine: str, name: str, container: Mapping[str, Any]) -> ContainerTest | None:
    """None for a program without a known test. Raises ReadError if a script hides how it runs such a program.

    The program may follow an entry point, as in `/docker-entrypoint.sh nginx -g 'daemon off;'`.
    """
    words = [container.get("Path") or "", *(container.get("Args") or ())]
    for position, path in enumerate(words):
        if " " in path or (path.startswith("-") and path != "--"):  # what follows is a script or an option's value
            break
        if test := _make_test(engine, name, path, words[position + 1 :]):
            return test
    image = str((container.get("Config") or {}).get("Image", "")).rpartition("/")[2]
    if TESTABLE_IMAGE_PATTERN.search(image) and not any(map(CRON_PATTERN.search, (name, *words))):
        raise ReadError(f"{name} runs {api.clean(words[0])}, so its program and the arguments are unknown")
    return None


def _make_test(engine: str, name: str, path: str, arguments: Sequence[str]) -> ContainerTest | None:
    start = (engine, "exec", name, path)
    if MONGOD.is_run_by(path) and (file := parse_arguments(arguments).get("--config")):
        return ContainerTest(
            container_name=name,
            program_name=MONGOD.name,
            argv=(*start, "--outputConfig", "--config", file),  # its other arguments may hold a password
            error_pattern=MONGOD_ERROR_PATTERN,
            prints_secrets=True,
        )
    if program := find_program(path):
        test = program.make_test(path, arguments, {})
        return ContainerTest(
            container_name=name,
            program_name=program.name,
            argv=(*start, *(test.short_arguments or test.arguments)),
            error_pattern=program.error_pattern,
        )
    return None
