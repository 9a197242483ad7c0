"""How systemd would start a unit. It is read from the unit, not from a process, so the unit may be down."""

import re
import shlex
from collections.abc import Mapping, Sequence
from contextlib import suppress

from console.api import Immutable
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner

from .units import read_properties

OWN_FILES_PROPERTIES = ("RootDirectory", "RootImage")
MOUNT_PROPERTIES = ("BindPaths", "BindReadOnlyPaths")
FURTHER_RIGHTS_PROPERTIES = ("SupplementaryGroups", "AmbientCapabilities")
PARENT_BY_DIRECTORY_PROPERTY = {
    "RuntimeDirectory": "/run",
    "StateDirectory": "/var/lib",
    "CacheDirectory": "/var/cache",
    "LogsDirectory": "/var/log",
}
START_PROPERTIES = (
    *("ExecStart", "ExecStartPre", "Environment", "EnvironmentFiles", "WorkingDirectory"),
    *("User", "Group", "DynamicUser"),
    *OWN_FILES_PROPERTIES,
    *MOUNT_PROPERTIES,
    *FURTHER_RIGHTS_PROPERTIES,
    *PARENT_BY_DIRECTORY_PROPERTY,
)
CREDENTIALS_FOLDER = "/run/credentials"
COMMAND_PATTERN = re.compile(r"path=(\S+) ; argv\[\]=\S+(.*?) ; ignore_errors=")
ENVIRONMENT_FILE_PATTERN = re.compile(r"^(/.*) \(ignore_errors=(yes|no)\)$", re.MULTILINE)
ASSIGNMENT_PATTERN = re.compile(r"""^[ \t]*(\w+)[ \t]*=[ \t]*(?:'([^']*)'|"((?:\\.|[^"\\])*)"|(.*))""", re.MULTILINE)
VARIABLE_PATTERN = re.compile(r"^\$(\w+)$|\$\{(\w+)\}")
READ_FILES_SCRIPT = 'IFS=; for file in $1; do LC_ALL=C cat -- "$file" || exit; echo; done'
"""Prints the environment files with this name, which may have wildcards."""


class StartCommand(Immutable, kw_only=True):
    """The settings of a unit that decide which files its program reads, and with which rights."""

    program: str
    arguments: tuple[str, ...]
    """Its arguments, with the variables not yet replaced. systemctl shows an argument with spaces as several."""
    preparations: tuple[tuple[str, ...], ...]
    """The commands that run before it."""
    variables: Mapping[str, str]
    environment_files: tuple[tuple[str, bool], ...]
    """The path of each file with variables, and whether it may be missing."""
    directory: str
    user: str
    has_further_rights: bool
    """Whether it gets groups or capabilities that its user may not have."""
    isolation_setting: str
    """The setting with which it has files or a user that do not exist outside of it; empty without one."""
    created_folders: tuple[str, ...]
    """The folders that systemd creates at the start."""
    mounted_paths: tuple[str, ...]
    """The paths at which the unit sees other files. Debian's HAProxy gets /dev/log in its chroot in this way."""

    @property
    def argument_variables(self) -> set[str]:
        return {bare or braced for word in self.arguments for bare, braced in VARIABLE_PATTERN.findall(word)}


class Environment(Immutable):
    """The variables of the next start. Their values may be secret."""

    variables: Mapping[str, str]
    unreadable_file: str = ""
    missing_file: str = ""
    """An environment file that is missing, and without which the unit does not start."""


async def read_start_command(commands: CommandRunner, unit: str) -> StartCommand:
    """Return how systemd would start a unit. Raises ReadError."""
    properties = dict.fromkeys(START_PROPERTIES, "")
    properties |= await read_properties(commands, unit, ("LoadState",), START_PROPERTIES)
    program, *arguments = next(iter(_parse_commands(properties["ExecStart"])), ("",))
    user = "root" if properties["User"] in ("", "0") else properties["User"]
    has_rights = properties["Group"] not in ("", user) or any(properties[name] for name in FURTHER_RIGHTS_PROPERTIES)
    isolating = (name for name in (*OWN_FILES_PROPERTIES, "DynamicUser") if properties[name] not in ("", "no"))
    files = ENVIRONMENT_FILE_PATTERN.findall(properties["EnvironmentFiles"])
    directory = properties["WorkingDirectory"].lstrip("!-")
    folders = (
        f"{parent}/{folder}"
        for name, parent in PARENT_BY_DIRECTORY_PROPERTY.items()
        for folder in properties[name].split()
    )
    mounts = (mount.lstrip("-").split(":") for name in MOUNT_PROPERTIES for mount in properties[name].split())
    return StartCommand(
        program=program,
        arguments=tuple(arguments),
        preparations=_parse_commands(properties["ExecStartPre"]),
        variables=dict(word.split("=", 1) for word in _split_words(properties["Environment"]) if "=" in word),
        environment_files=tuple((path, optional == "yes") for path, optional in files),
        directory=directory if directory.startswith("/") else "/",
        user=f"#{user}" if user.isdigit() else user,
        has_further_rights=user != "root" and has_rights,
        isolation_setting=next(isolating, ""),
        created_folders=(CREDENTIALS_FOLDER, *folders),
        mounted_paths=tuple(paths[1] for paths in mounts if len(paths) > 1 and paths[1] != paths[0]),
    )


async def read_environment(commands: CommandRunner, start: StartCommand) -> Environment:
    """Return the variables of the next start.

    Files override `Environment=`, and later files earlier ones. Raises ReadError.
    """
    variables = dict(start.variables)
    unreadable = ""
    missing = ""
    for path, is_optional in start.environment_files:
        result = await commands.run(["sh", "-c", READ_FILES_SCRIPT, "sh", path])
        if not result.status:
            variables |= parse_environment_file(result.stdout)
        elif "No such file" not in result.stderr:
            unreadable = path
        elif not is_optional:
            missing = path
    return Environment(variables, unreadable, missing)


def parse_environment_file(text: str) -> dict[str, str]:
    assignments = ASSIGNMENT_PATTERN.findall(text.replace("\\\n", ""))
    return {
        name: literal or re.sub(r'\\([\\"`$])', r"\1", quoted) or re.sub(r"\\(.)", r"\1", bare.strip())
        for name, literal, quoted, bare in assignments
    }


def expand_arguments(start: StartCommand, environment: Environment) -> list[str]:
    """Return the arguments with their variables replaced.

    As in systemd.service(5), `$NAME` is split into words, and `${NAME}` is not. Raises ReadError.
    """
    if start.argument_variables and environment.unreadable_file:
        raise ReadError(f"its arguments depend on {environment.unreadable_file}, which this user may not read")
    arguments: list[str] = []
    for word in start.arguments:
        expanded = VARIABLE_PATTERN.sub(lambda match: environment.variables.get(match[1] or match[2], ""), word)
        arguments += _split_words(expanded) if re.fullmatch(r"\$\w+", word) else [expanded]
    return list(filter(None, arguments))


def _parse_commands(text: str) -> tuple[tuple[str, ...], ...]:
    return tuple((program, *arguments.split()) for program, arguments in COMMAND_PATTERN.findall(text))


def _split_words(text: str) -> Sequence[str]:
    with suppress(ValueError):  # a quote that is not closed
        return shlex.split(text)
    return text.split()
