"""How a systemd unit would start mongod. Every user may read this, also while the unit is stopped."""

import posixpath
import re
import shlex
from collections.abc import Mapping, Sequence
from itertools import takewhile

from console import api
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.units import UnitProperties

ROOT_BY_DIRECTORY_PROPERTY = {"RuntimeDirectory": "/run", "StateDirectory": "/var/lib", "LogsDirectory": "/var/log"}
FILE_VIEW_PROPERTIES = ("RootDirectory", "RootImage", "BindPaths", "BindReadOnlyPaths")
PROPERTIES = (
    *("ExecStart", "ExecStartPre", "Environment", "EnvironmentFiles", "Type", "WorkingDirectory"),
    *("User", "Group", "SupplementaryGroups", *ROOT_BY_DIRECTORY_PROPERTY, *FILE_VIEW_PROPERTIES),
)
COMMAND_PATTERN = re.compile(r"argv\[\]=(.*?) ; ignore_errors=")
VARIABLE_PATTERN = re.compile(r"\$\{?(\w+)\}?")
ASSIGNMENT_PATTERN = re.compile(r"""^[ \t]*(\w+)=(["']?)(.*)\2[ \t]*$""", re.MULTILINE)
REDIRECTION_PATTERN = re.compile(r"\d?[<>|&;]")
LAUNCH_WORD_PATTERN = re.compile(r"numactl|env|sh|bash|exec|nice|ionice|taskset|all|[-\d].*|\w+=.*")
"""Programs that run mongod with the unit's user and files, unlike `podman` or `su`; and their options."""
FILE_PROGRAMS = frozenset({"mkdir", "chown", "chmod", "install", "cp", "touch"})
"""Programs that change only the paths in their arguments."""
PATHS_BY_KNOWN_SCRIPT = {"percona-server-mongodb-helper.sh": ("/var/log/mongo", "/var/log/mongodb", "/run/mongod.pid")}
"""The scripts of vendors' units, with all that they prepare among the files of mongod."""


class MongodUnit(api.Immutable, kw_only=True):
    """The unit of a mongod as systemd has loaded it, which applies to the next start."""

    name: str
    argv: tuple[str, ...]
    user: str = "root"
    groups: tuple[str, ...] = ()
    """The groups that mongod gets in addition to those of its user."""
    directory: str = "/"
    expects_fork: bool = False
    forbids_fork: bool = False
    """Whether systemd would take the end of the first process for the end of the service."""
    prepared_paths: tuple[str, ...] = ()
    """The paths that are created or corrected at each start, so that their present state proves nothing."""
    may_change_any_file: bool = False
    """Whether the unit runs a script before mongod, or gives mongod other files than those of the host."""

    @property
    def has_other_options(self) -> bool:
        """Whether its command line has more than the file, and so may overrule that."""
        return sum(argument.startswith("-") for argument in self.argv) > 1


async def read_unit(host: CommandRunner, names: Sequence[str]) -> MongodUnit:
    """The first of these units that starts mongod. Raises Refused."""
    if unit := await find_unit(host, names):
        return unit
    raise api.Refused(f"ExecStart of {api.join_names(names)} does not run mongod directly")


async def find_unit(host: CommandRunner, names: Sequence[str]) -> MongodUnit | None:
    """Return the first of these units that runs mongod directly, or None. Raises Refused if they cannot be read."""
    for name in names:
        properties = dict.fromkeys(PROPERTIES, "") | await host.read_fact(UnitProperties(name, PROPERTIES))
        if unit := parse_unit(name, properties, await _read_environment(host, properties)):
            return unit
    return None


def parse_unit(name: str, properties: Mapping[str, str], environment: Mapping[str, str]) -> MongodUnit | None:
    """Convert the properties of a unit; return None if the arguments of mongod are not in it."""
    command = next(iter(COMMAND_PATTERN.findall(properties["ExecStart"])), "")
    words = VARIABLE_PATTERN.sub(lambda match: environment.get(match[1], ""), command).split()
    programs = [posixpath.basename(word) for word in words]
    launch = takewhile(lambda program: program != "mongod", programs)
    if "mongod" not in programs or "/init.d/" in command or not all(map(LAUNCH_WORD_PATTERN.fullmatch, launch)):
        return None
    preparations = [line.split() for line in COMMAND_PATTERN.findall(properties["ExecStartPre"])]
    prepared = [posixpath.normpath(word) for argv in preparations for word in argv[1:] if word.startswith("/")]
    for key, root in ROOT_BY_DIRECTORY_PROPERTY.items():
        prepared += [f"{root}/{directory}" for directory in properties[key].split()]
    preparing_programs = {posixpath.basename(argv[0]) for argv in preparations}
    prepared += [path for program in preparing_programs for path in PATHS_BY_KNOWN_SCRIPT.get(program, ())]
    runs_script = bool(preparing_programs - FILE_PROGRAMS - PATHS_BY_KNOWN_SCRIPT.keys())
    ignores_fork = "MONGODB_CONFIG_OVERRIDE_NOFORK" in environment
    return MongodUnit(
        name=name,
        argv=_restore_arguments(words[programs.index("mongod") :]),
        user=properties["User"] or "root",
        groups=(*properties["Group"].split(), *properties["SupplementaryGroups"].split()),
        directory=properties["WorkingDirectory"].lstrip("!-") or "/",
        expects_fork=properties["Type"] == "forking" and programs[0] == "mongod",
        forbids_fork=properties["Type"] in ("simple", "exec") and not ignores_fork,
        prepared_paths=(*prepared, "/run/credentials"),
        may_change_any_file=runs_script or any(properties[key] for key in FILE_VIEW_PROPERTIES),
    )


def _restore_arguments(words: Sequence[str]) -> tuple[str, ...]:
    """Join the words of a command line into its arguments.

    systemctl prints no quotes. An option has at most one value, so further words belong to that value.
    """
    argv = [words[0]]
    for word in takewhile(lambda word: not REDIRECTION_PATTERN.match(word), words[1:]):
        if word.startswith("-") or word == "run" or re.fullmatch(r"-[^=]+", argv[-1]):
            argv.append(word)
        else:
            argv[-1] += f" {word}"
    return tuple(argument.strip("\"'") for argument in argv)


async def _read_environment(host: CommandRunner, properties: Mapping[str, str]) -> dict[str, str]:
    environment = dict(word.partition("=")[::2] for word in shlex.split(properties["Environment"]))
    for line in properties["EnvironmentFiles"].splitlines():
        path = line.rpartition(" (")[0]
        result = await host.run(["env", "LC_ALL=C", "cat", "--", path])
        if result.status and "No such file" not in result.stderr and "$" in properties["ExecStart"]:
            raise api.Refused(f"this user cannot read {api.clean(path)}, which may have arguments of mongod")
        assignments = ASSIGNMENT_PATTERN.findall(result.stdout.replace("\\\n", ""))
        environment |= {name: value for name, _, value in assignments}
    return environment
