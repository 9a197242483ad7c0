"""Decides whether a test may have failed only because `exec` lacks the variables that an entry point sets.

They cannot be read from the process, because PHP-FPM overwrites them with its title. The entry point is never run,
because it may change data.
"""

import re
from collections.abc import Sequence
from posixpath import dirname

from console.api import clean
from plugins._shared.containers.start_command import StartCommand
from plugins._shared.host.configuration_check import PATH_PATTERN
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.programs import APACHE, HAPROXY, PHP_FPM
from plugins._shared.host.scripts import load_script

LIST_VARIABLES_SCRIPT = load_script(__file__, "list_variables.sh")
OFFICIAL_CONFIG_FOLDER = "/usr/local/etc"
UNKNOWN_SETTING_PATTERN = re.compile(r"(unknown entry|unknown keyword|Invalid command) '\w")
"""The errors that no missing variable explains, because a variable gives a setting its value, not its name."""
APACHE_VARIABLE_PATTERN = re.compile(r"Config variable \$\{(\w+)\} is not defined")


async def describe_missing_variables(
    commands: CommandRunner, exec_argv: Sequence[str], start: StartCommand, error: str, output: str
) -> str | None:
    """Return the variables whose absence may explain an error, such as `PHP_WORKERS from /entry.sh`.

    The result is None if no variable can explain it. Raises ReadError.
    """
    if not start.entry_point or UNKNOWN_SETTING_PATTERN.search(error):
        return None
    if APACHE.is_run_by(start.path):
        used: list[str] | None = APACHE_VARIABLE_PATTERN.findall(output)
    else:
        used = await _read_used_names(commands, exec_argv, start, error)
    missing = "variables" if used is None else ", ".join(sorted(set(used) - start.variable_names))
    return clean(f"{missing} from {start.entry_point}") if missing else None


async def _read_used_names(
    commands: CommandRunner, exec_argv: Sequence[str], start: StartCommand, error: str
) -> list[str] | None:
    """Return the variables of the environment that the program's files use, or None if they cannot be read.

    The files of nginx and mongod cannot use any.
    """
    program = next((program for program in (PHP_FPM, HAPROXY) if program.is_run_by(start.path)), None)
    if program is None:
        return []
    folders = map(dirname, PATH_PATTERN.findall(" ".join([*start.arguments, error])))
    argv = [
        *exec_argv,
        "sh",
        "-c",
        LIST_VARIABLES_SCRIPT,
        "sh",
        OFFICIAL_CONFIG_FOLDER,
        *program.folder_patterns,
        *folders,
    ]
    if commands.uses_sudo and not await commands.is_allowed_by_sudo(argv):
        return None
    result = await commands.run(argv, privileged=True)
    return None if result.status else re.findall(r"\w+", result.stdout)
