"""Lets mongod print the settings of its next start."""

import re
import shlex
from collections.abc import Sequence
from contextlib import suppress

from console import api
from plugins._shared.host.output import MAX_EXCERPT_LENGTH, describe_failure
from plugins._shared.host.scripts import load_script
from plugins._shared.mongod_options import parse_arguments

from .files import FileReader

INVALID_OPTIONS_STATUSES = (1, 2)
RUN_MONGOD_SCRIPT = load_script(__file__, "run_mongod.sh")
LOGGED_ERROR_PATTERN = re.compile(r'"errmsg":"((?:[^"\\]|\\.)*)"')
FATAL_MESSAGE_PATTERN = re.compile(r'^{.*"s":"F",.*?"msg":"([^"]*)"', re.MULTILINE)
"""Matches a fatal message in mongod's log. After some of these, the exit status is 0."""


async def run_output_config(reader: FileReader, argv: Sequence[str]) -> api.Completed:
    """Run `mongod --outputConfig` as the SSH user; if that is not enough, as mongod's user where sudo allows it.

    Raises Refused unless mongod has accepted or rejected its options.
    """
    program, *arguments = argv
    if not (path := parse_arguments(arguments).get("--config", "/")).startswith("/"):
        raise api.Refused(f"the path {path} is relative")
    if any(argument.partition("=")[0] == "--configExpand" for argument in arguments):
        raise api.Refused("with --configExpand, a test would run the commands in the file")
    variables = {"pid": reader.pid, "program": program, "mode": "--outputConfig", "arguments": shlex.join(arguments)}
    result = await reader.host.run_script(RUN_MONGOD_SCRIPT, **variables)
    if not _is_conclusive(result):
        with suppress(api.Refused):
            result = await (await reader.open_shell_as_mongod()).run_script(RUN_MONGOD_SCRIPT, **variables)
    if not _is_conclusive(result):
        raise api.Refused(describe_error(result))
    return result


async def read_version(reader: FileReader, program: str) -> str:
    """Return the version of the mongod that is installed now, or an empty text if it is unknown."""
    result = await reader.host.run_script(
        RUN_MONGOD_SCRIPT, pid=reader.pid, program=program, mode="--version", arguments=""
    )
    return result.stdout.partition("db version v")[2].partition("\n")[0]


def is_rejected(result: api.Completed) -> bool:
    return bool(result.status or FATAL_MESSAGE_PATTERN.search(result.stdout))


def _is_conclusive(result: api.Completed) -> bool:
    is_denied = "Permission denied" in describe_error(result)
    return not result.status or (result.status in INVALID_OPTIONS_STATUSES and not is_denied)


def describe_error(result: api.Completed) -> str:
    logged = LOGGED_ERROR_PATTERN.search(result.stdout) or FATAL_MESSAGE_PATTERN.search(result.stdout)
    return api.clean(logged[1], MAX_EXCERPT_LENGTH) if logged else describe_failure(result)
