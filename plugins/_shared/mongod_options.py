"""Options of a mongod, by their names on the command line; they are read on its host, without a login."""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import pairwise

from console.api import Refused
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.processes import Processes, ProcessListError
from plugins._shared.host.services import list_units

lazy from . import mongod_config

DEFAULT_CONFIG_PATH = "/etc/mongod.conf"
DEFAULT_DATA_PATH = "/data/db"
DEFAULT_PORT = 27017
STREAM_PREFIXES = ("/dev/std", "/dev/fd/", "/dev/null", "/proc/")
"""The paths of a log that is no file: another process would read its own output there."""
PRINTING_OPTIONS = frozenset({"--outputConfig", "--version"})
"""The options of a mongod that only prints, and is no server.

The checks of a plan run such processes at the same time.
"""
COMMAND_TIMEOUT_S = 8.0
UNIT_PATTERNS = ("mongod*",)
DEFAULT_MONGOD_ARGUMENTS = ("--config", DEFAULT_CONFIG_PATH)
DEFAULT_PORT_BY_ROLE = {"shardsvr": 27018, "configsvr": 27019}
SETTING_BY_OPTION = {"--port": "net.port", "--dbpath": "storage.dbPath", "--logpath": "systemLog.path"}
ENABLING_VALUES = frozenset({"", "true", "yes", "on", "1"})
DECIMAL_PATTERN = re.compile(r"([1-9][0-9]*)?")
"""A decimal number without a leading zero, or no value. mongod reads 027017 as an octal number."""
ARGUMENT_PATTERN = re.compile(r"--?(?P<name>config|port|dbpath|logpath)(?:=(?P<value>.*))?|-f(?P<path>(?!ork$).+)?")


def parse_arguments(arguments: Sequence[str]) -> dict[str, str]:
    """Return the configuration file, the port, the paths and the role in a sharded cluster, from a command line."""
    options = {}
    for argument, following in pairwise([*arguments, ""]):
        if match := ARGUMENT_PATTERN.fullmatch(argument):
            options[f"--{match['name'] or 'config'}"] = match["value"] or match["path"] or following
        elif argument.lstrip("-") in DEFAULT_PORT_BY_ROLE:
            options["role"] = argument.lstrip("-")
    return options


def parse_config(text: str) -> dict[str, str]:
    """Return the options of `parse_arguments` that a mongod.conf sets. Raises Refused with line and cause."""
    if mongod_config.find_ini_line(text):
        return parse_arguments([_convert_to_argument(*setting) for setting in mongod_config.parse_ini(text)])
    settings = mongod_config.parse_nodes(text)
    if not DECIMAL_PATTERN.fullmatch(mongod_config.get_text(settings, "net.port")):
        raise Refused(f"line {mongod_config.get_line(settings['net.port'])}: net.port is not a decimal number")
    names = {**SETTING_BY_OPTION, "role": "sharding.clusterRole"}
    return {option: value for option, name in names.items() if (value := mongod_config.get_text(settings, name))}


def _convert_to_argument(line: int, name: str, value: str) -> str:
    """A setting of the old format as on the command line."""
    if name == "port" and not DECIMAL_PATTERN.fullmatch(value):
        raise Refused(f"line {line}: port is not a decimal number")
    is_role = name in DEFAULT_PORT_BY_ROLE and value.lower() in ENABLING_VALUES
    return f"--{name}" if is_role else f"--{name}={value}"


def add_defaults(options: Mapping[str, str]) -> dict[str, str]:
    port = DEFAULT_PORT_BY_ROLE.get(options.get("role", ""), DEFAULT_PORT)
    return {"--port": str(port), "--dbpath": DEFAULT_DATA_PATH, **options}


async def find_path_option(commands: CommandRunner, port: int, option: str) -> str | None:
    """Return the path that an option such as `--dbpath` has for the mongod with this port; None if it is unknown.

    If no mongod runs, the configuration of the package is read. Raises ReadError.
    """
    commands = commands.with_deadline(COMMAND_TIMEOUT_S)
    found = [await _read_options(commands, arguments) for arguments in await _list_arguments(commands)]
    paths = [options.get(option, "") for options in found if add_defaults(options)["--port"] == str(port)]
    path = paths[0] if len(paths) == 1 else ""
    return path if path.startswith("/") and not path.startswith(STREAM_PREFIXES) else None


async def _list_arguments(commands: CommandRunner) -> Sequence[Sequence[str]]:
    """Return the arguments of each mongod outside of containers.

    If /proc hides the processes, the units that name their file are asked.
    """
    try:
        processes = await commands.read_fact(Processes("^mongod$"))
    except ProcessListError:
        units = await list_units(commands.shell, UNIT_PATTERNS)
        argvs = [u.arguments for u in units if parse_arguments(u.arguments).get("--config", "").startswith("/")]
        return argvs or [DEFAULT_MONGOD_ARGUMENTS]
    processes = [p for p in processes if p.arguments and PRINTING_OPTIONS.isdisjoint(p.arguments)]
    return [p.arguments for p in processes if not p.in_container] if processes else [DEFAULT_MONGOD_ARGUMENTS]


async def _read_options(commands: CommandRunner, arguments: Sequence[str]) -> dict[str, str]:
    options = parse_arguments(arguments)
    if not options.get("--config", "").startswith("/"):
        return options
    text = (await commands.run(["cat", options["--config"]])).stdout
    with suppress(Refused):
        return parse_config(text) | options
    return options
