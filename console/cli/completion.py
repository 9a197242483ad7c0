"""Answers the shell when Tab is pressed, without network access.

Loading all commands takes several times as long as a shell should wait. So their outline is kept in the cache
directory, and click completes commands that are rebuilt from it.
"""

import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import click
import msgspec
import platformdirs
from click.shell_completion import CompletionItem, shell_complete

import console
from console.base.system.error import OperatorError
from console.base.system.files import read_limited, write_atomically
from console.base.toml.textfile import decode_text, parse_toml
from console.base.values.immutable import Immutable
from console.cli.common.settings import APP_NAME, Settings
from console.config.clusterfile import MAX_FILE_BYTES
from console.config.locations import find_runbooks
lazy from console.cli.root import root

CACHE_VERSION = 1
NODE_PARAMETERS = ("target", "targets", "node", "nodes", "member", "to", "host")
SAFE_NAME = re.compile(r"[\w.:@+-]+")
"""A name that may be completed. The shell inserts it as it is, so it must not contain anything that needs quotes."""


class ParameterOutline(Immutable):
    """An option, or an argument if it has no flags."""

    name: str
    flags: tuple[str, ...]
    help: str
    is_flag: bool
    is_repeated: bool
    value_kind: str
    """What is completed for it: `nodes`, `runbooks`, `clusters`, `files` or `choices`."""
    choices: tuple[str, ...]


class CommandOutline(Immutable):
    """A command, with all that completion needs of it."""

    name: str
    help: str
    parameters: tuple[ParameterOutline, ...]
    commands: tuple[CommandOutline, ...]


class CachedOutline(Immutable):
    """The file in the cache directory."""

    version: int
    installation: str
    root: CommandOutline


def describe_command(command: click.Command, context: click.Context) -> CommandOutline:
    """The outline of a command and its subcommands; this loads all of them."""
    commands = []
    if isinstance(command, click.Group):
        found = (command.get_command(context, name) for name in command.list_commands(context))
        commands = [
            describe_command(child, click.Context(child, context, child.name))
            for child in found
            if child and not child.hidden
        ]
    parameters = [_describe_parameter(p, context) for p in command.params if not getattr(p, "hidden", False)]
    return CommandOutline(str(command.name), command.get_short_help_str(80), tuple(parameters), tuple(commands))


def _describe_parameter(parameter: click.Parameter, context: click.Context) -> ParameterOutline:
    is_option = isinstance(parameter, click.Option)
    if isinstance(parameter.type, click.Choice):
        choices = [str(choice) for choice in parameter.type.choices]
    elif re.fullmatch(r"[a-z-]+(\|[a-z-]+)+", parameter.metavar or ""):  # such as ask|wait|extend
        choices = str(parameter.metavar).split("|")
    else:
        choices = []
    return ParameterOutline(
        name=str(parameter.name),
        flags=(*parameter.opts, *parameter.secondary_opts) if is_option else (),
        help=getattr(parameter, "help", None) or "",
        is_flag=getattr(parameter, "is_flag", False),
        is_repeated=parameter.multiple or parameter.nargs == -1,
        value_kind=_find_value_kind(parameter, context.command_path.split()[1:]),
        choices=tuple(choices),
    )


def _find_value_kind(parameter: click.Parameter, command_names: list[str]) -> str:
    if isinstance(parameter.type, click.Path):
        return "files"
    if parameter.name == "cluster":
        return "clusters"
    if parameter.name == "name" and command_names[:1] == ["runbook"]:
        return "runbooks"
    if parameter.name in NODE_PARAMETERS and command_names not in (["serve"], ["replay"]):  # an address, and a time
        return "nodes"
    return "choices"


def _build_command(outline: CommandOutline) -> click.Command:
    parameters = [_build_parameter(parameter) for parameter in outline.parameters]
    if not outline.commands:
        return click.Command(outline.name, params=parameters, short_help=outline.help)
    return _OutlineGroup(outline, parameters)


class _OutlineGroup(click.Group):
    def __init__(self, outline: CommandOutline, parameters: list[click.Parameter]) -> None:
        super().__init__(outline.name, params=parameters, short_help=outline.help)
        self._outlines = {command.name: command for command in outline.commands}

    def list_commands(self, context: click.Context) -> list[str]:
        return sorted(self._outlines)

    def get_command(self, context: click.Context, name: str) -> click.Command | None:
        return _build_command(self._outlines[name]) if name in self._outlines else None


def _build_parameter(outline: ParameterOutline) -> click.Parameter:
    def complete(context: click.Context, parameter: click.Parameter, typed: str) -> list[CompletionItem[str]]:
        if outline.value_kind == "files" or (outline.value_kind == "clusters" and "/" in typed):
            return [CompletionItem(typed, type="file")]
        names: Iterable[str] = ()
        with suppress(OperatorError, click.ClickException, OSError, ValueError):  # the command itself reports these
            names = _list_values(outline, context)
        return [CompletionItem(name) for name in names if name.startswith(typed) and SAFE_NAME.fullmatch(name)]

    if not outline.flags:
        return click.Argument([outline.name], nargs=-1 if outline.is_repeated else 1, shell_complete=complete)
    return click.Option(
        [outline.name, *outline.flags],
        is_flag=outline.is_flag,
        multiple=outline.is_repeated,
        help=outline.help,
        shell_complete=complete,
    )


def _list_values(outline: ParameterOutline, context: click.Context) -> Iterable[str]:
    state_dir = _find_given_value(context, "state_dir_option")
    settings = Settings(_find_given_value(context, "cluster"), Path(state_dir) if state_dir else None)
    match outline.value_kind:
        case "clusters":
            return [*settings.find_clusters(), "lab"]
        case "runbooks":
            return sorted(find_runbooks(settings.config_dir))
        case "nodes":
            return _read_node_names(settings.find_cluster_path())
    return outline.choices


def _find_given_value(context: click.Context | None, name: str) -> str | None:
    """The value of an option that is allowed before and after any command."""
    while context is not None:
        if isinstance(value := context.params.get(name), str):
            return value
        context = context.parent
    return None


class _NamedTable(Immutable):
    name: str = ""


class _NamesInClusterFile(Immutable):
    nodes: tuple[_NamedTable, ...] = ()
    balancers: tuple[_NamedTable, ...] = ()


def _read_node_names(path: Path) -> list[str]:
    """Return the names of the nodes and load balancers. Only they are read: the complete file would load plugins."""
    if not path.is_file():  # a pipe would block the shell
        return []
    names = msgspec.convert(parse_toml(decode_text(read_limited(path, MAX_FILE_BYTES))), _NamesInClusterFile)
    return sorted({table.name for table in (*names.nodes, *names.balancers)})


def _load_outline() -> CommandOutline:
    """The outline from the cache, which is written again after an update."""
    package = Path(console.__file__)
    installation = f"{console.__version__} {package} {package.stat().st_mtime_ns}"
    path = platformdirs.user_cache_path(APP_NAME) / "commands.json"
    with suppress(OSError, msgspec.DecodeError):
        cached = msgspec.json.decode(path.read_bytes(), type=CachedOutline)
        if (cached.version, cached.installation) == (CACHE_VERSION, installation):
            return cached.root
    outline = describe_command(root, click.Context(root, info_name=APP_NAME))
    with suppress(OSError):  # completion is only slower without it
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(path, msgspec.json.encode(CachedOutline(CACHE_VERSION, installation, outline)), sync=False)
    return outline


def answer_shell(variable: str, instruction: str) -> int:
    """Follow an instruction of click's completion scripts, such as `bash_complete`; returns the exit code."""
    return shell_complete(_build_command(_load_outline()), {}, APP_NAME, variable, instruction)
