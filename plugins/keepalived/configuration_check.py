"""Tests keepalived.conf with `keepalived -t`.

Its exit status says little: it is 0 for a missing file, and not 0 for mere advice. So its messages decide, and they
count only if a file has changed since the running process started.
"""

import re
import shlex
from posixpath import dirname

from console import api
from plugins._shared.host.configuration_check import ERROR_STATUSES, MISSING_RULE_FIX, OWN_FAILURE_PATTERN
from plugins._shared.host.facts import ReadError
from plugins._shared.host.loaded_files import find_changeable_path, has_newer_files, list_loaded_files
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import describe_failure
from plugins._shared.host.programs import KEEPALIVED
from plugins._shared.host.sudo import SudoCommand
from plugins.systemd.start_command import expand_arguments, read_environment, read_start_command
from plugins.systemd.unit_files import verify_unit_files

DEFAULT_FILE = "/etc/keepalived/keepalived.conf"
FILE_OPTION_PATTERN = re.compile(r"(?:^| )(?:-f ?|--use-file[ =])(/\S+)")
ID_OPTION_PATTERN = re.compile(r"(?:^| )(?:-i ?|--config-id[ =])(\S+)")
ADVICE_PATTERN = re.compile(
    r"SECURITY VIOLATION|Truncating auth_pass|default user|NOTICE|deprecated|resolved by path search|is not used"
    r"|Unsafe permissions(?!.*disabling)"
)
ACCESS_PATTERN = re.compile(
    r"accessible|insecure|Permission denied|not permitted|Config files missing|Unable to|Failed to open"
)
"""Errors that, without root, may only mean that a file is closed, or that the test cannot become a script's user."""


async def verify_configuration(commands: CommandRunner, unit: str) -> api.Verification:
    """Check the unit's files, and test keepalived.conf if it may be newer than the process. Raises ReadError."""
    unit_result, (file, argv) = await api.run_together(verify_unit_files(commands, unit), _find_test(commands, unit))
    if unit_result.is_passed is False:
        return unit_result
    if not await has_newer_files(commands, unit, [argv[0], file, dirname(file)]):
        return api.Verification(True, f"keepalived has started with the present {file}")
    return await run_test(commands, argv)


async def list_test_commands(commands: CommandRunner, unit: str) -> list[SudoCommand]:
    """Return the test as a command for a sudo rule.

    There is none if a user could let it include any file, whose words its errors would quote. Raises ReadError.
    """
    file, argv = await _find_test(commands, unit)
    files = await list_loaded_files(commands, [file], dirname(file))
    if await find_changeable_path(commands, [argv[0], *files], "root"):
        return []
    return [SudoCommand(argv, checks_paths=False)]


async def _find_test(commands: CommandRunner, unit: str) -> tuple[str, list[str]]:
    """The main file, and the command that tests it."""
    start = await read_start_command(commands, unit)
    if not KEEPALIVED.is_run_by(start.program) or "/init.d/" in start.program:  # a script might start it instead
        raise ReadError(f"unit {unit} does not run keepalived directly")
    options = " ".join(expand_arguments(start, await read_environment(commands, start)))
    file = next(iter(FILE_OPTION_PATTERN.findall(options)), DEFAULT_FILE)
    return file, [start.program, "-t", "-f", file, *(f"--config-id={n}" for n in ID_OPTION_PATTERN.findall(options))]


async def run_test(commands: CommandRunner, argv: list[str]) -> api.Verification:
    """Run `keepalived -t`, and return its verdict. sudo is used only if the result depends on it. Raises ReadError."""
    command = f"`{shlex.join(argv)}`"
    result = await commands.run(argv)
    if ACCESS_PATTERN.search(_find_error(result)):
        if not commands.uses_sudo or not await commands.is_allowed_by_sudo(argv):
            return api.Verification(None, f"{command} needs root: {_find_error(result)}", MISSING_RULE_FIX)
        result = await commands.run(argv, privileged=True)
    if result.status not in (0, *ERROR_STATUSES) or OWN_FAILURE_PATTERN.search(result.stderr):
        return api.Verification(None, f"{command} cannot be run: {describe_failure(result)}")
    if error := _find_error(result):
        return api.Verification(False, f"rejected by {command}: {error}", "correct the file", program="keepalived")
    return api.Verification(True, f"accepted by {command}")


def _find_error(result: api.Completed) -> str:
    return next((line for line in result.stderr.splitlines() if line and not ADVICE_PATTERN.search(line)), "")
