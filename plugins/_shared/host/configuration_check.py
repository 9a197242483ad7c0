"""Lets a program test its configuration, and tells an invalid one from a test that could not be made."""

import re
import shlex
from collections.abc import Sequence

from console.api import Completed, Verification, clean
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.output import describe_failure
from plugins._shared.host.scripts import load_script

TIMEOUT_S = 20.0
"""The time limit of a test, which also resolves the host names in the configuration."""
ERROR_STATUSES = range(1, 125)
"""The exit statuses of a program's own errors. With a higher one, it was not started or was killed."""
MAX_ERROR_LENGTH = 400
OWN_FAILURE_PATTERN = re.compile(r"^(sudo|sudo-rs|runuser): |Too many open files")
"""Errors of the way in which a test is run; a service may have a higher limit for open files."""
DENIAL_PATTERN = re.compile(r"permission denied|not permitted", re.IGNORECASE)
FILE_ERROR_PATTERN = re.compile(
    r"(cannot|could not|couldn't|unable to|failed to) (open|load|read|stat|access)|error opening", re.IGNORECASE
)
"""Errors that do not say whether a file is missing or closed to this user."""
PATH_PATTERN = re.compile(r"(?<![\w/.])/[^\s'\"<>()\[\],:;]*[\w*]")
INSPECT_PATHS_SCRIPT = load_script(__file__, "inspect_paths.sh")
INVALID_CONFIGURATION_FIX = "correct the file first: the service would not start again"
MISSING_RULE_FIX = "add the sudo rule that `watchkeeper config roles` prints"
HAPROXY_ERROR_PATTERN = re.compile(r"^\[ALERT\][^:\n]*: (?:config : )?(.+)", re.MULTILINE)
NGINX_ERROR_PATTERN = re.compile(r"\[emerg\] (?:\d+#\d+: )?(.+)")
NGINX_PARSED_PATTERN = re.compile(r"syntax is ok$", re.MULTILINE)


async def run_configuration_test(
    commands: CommandRunner, program: str, argv: Sequence[str], error_pattern: re.Pattern[str]
) -> tuple[Verification, Completed]:
    """Run a program's test, and return the verdict and the output.

    sudo is used only if it allows the command. Raises ReadError.
    """
    commands = commands.with_deadline(TIMEOUT_S)
    sudo = commands.uses_sudo and await commands.is_allowed_by_sudo(argv)
    result = await commands.with_masked_keys().run(argv, privileged=sudo)
    lacks_root = bool(result.status) and not sudo and (await commands.run(["id", "-u"])).stdout.strip() != "0"
    return await judge_result(commands, program, argv, result, error_pattern, "root" if lacks_root else ""), result


async def judge_result(
    commands: CommandRunner,
    program: str,
    argv: Sequence[str],
    result: Completed,
    error_pattern: re.Pattern[str],
    missing_rights: str,
) -> Verification:
    """Return the verdict of a test. It fails only with an error that the service would get too.

    `missing_rights` names the rights that the service has and the test did not have; it is empty if the test had them.
    Raises ReadError.
    """
    command = f"`{shlex.join(argv)}`"
    if not result.status:
        return Verification(True, f"accepted by {command}")
    error = find_error(result, error_pattern) or describe_failure(result)
    if result.status not in ERROR_STATUSES or OWN_FAILURE_PATTERN.search(error):
        return Verification(None, f"{command} cannot be run: {error}")
    if not missing_rights or not await _may_depend_on_rights(commands, error):
        return Verification(False, f"rejected by {command}: {error}", INVALID_CONFIGURATION_FIX, program=program)
    if NGINX_PARSED_PATTERN.search(result.stderr):  # then it opens its PID file and logs
        return Verification(True, f"syntax accepted by {command}")
    return Verification(None, f"{command} needs {missing_rights}: {error}")


def find_error(result: Completed, pattern: re.Pattern[str]) -> str | None:
    """The first error in the program's own format, because later ones may follow from it; None without one."""
    error = pattern.search(f"{result.stderr}\n{result.stdout}")
    return clean(" ".join(error[1].split()), MAX_ERROR_LENGTH) if error else None


async def _may_depend_on_rights(commands: CommandRunner, error: str) -> bool:
    """Whether an error may come from the rights of this user.

    The file system is asked, because programs report a file in a closed folder as missing, empty or without a key.
    """
    if DENIAL_PATTERN.search(error):
        return True
    states = (await commands.read(["sh", "-c", INSPECT_PATHS_SCRIPT, "sh", *PATH_PATTERN.findall(error)])).split()
    return "closed" in states or ("missing" not in states and FILE_ERROR_PATTERN.search(error) is not None)
