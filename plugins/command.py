"""Starts, stops and resizes nodes with the commands and scripts of a site."""

import math
import re
import shlex
from collections.abc import Mapping

import msgspec

from console import api
from plugins._shared.disk.port import (
    CommandVolume,
    NodeDisk,
)
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner, make_node_runner
from plugins._shared.host.output import MAX_EXCERPT_LENGTH, describe_failure
from plugins._shared.host.service_processes import ServiceScope, verify_service_process
from plugins._shared.host.sudo import SudoCommand, escape_regex

PLACEHOLDER_PATTERN = re.compile(r"{([a-z_]*)}")
SUDO_NOTE = (
    "The commands from the cluster file run as root, in a directory that the user chooses. They give root access if "
    "they start a pager or an editor, or use a relative path or a file that other users can change."
)
SIZE_FIELDS = api.Size.__struct_fields__
SERVICE_STATES = {
    **dict.fromkeys(("running", "active"), api.ServiceState.RUNNING),
    **dict.fromkeys(("stopped", "inactive", "failed", "dead"), api.ServiceState.STOPPED),
}
"""The states for the first word of the output; any other word, such as `deactivating`, means unknown."""


class CommandService:
    """A service that is started and stopped by commands."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The `service` table of a node."""

        state: list[str]
        """Command that prints running or active; stopped, inactive, failed or dead; anything else means unknown."""
        start: list[str] = []
        stop: list[str] = []
        reload: list[str] = []
        """Command that reloads a load balancer."""
        pid: list[str] = []
        """Command that prints the ID of its main process; before a stop, the node must run in it or below it."""
        logs: list[str] = []
        """Command that prints the last `{lines}` lines of the log, oldest first."""
        sudo: bool = False
        """Run commands that change something with `sudo -n`."""
        deadline_s: float = 60.0

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._commands = make_node_runner(context, settings.deadline_s, sudo=settings.sudo)
        self._node = context.name
        self._settings = settings

    async def look(self) -> api.ServiceView:
        try:
            status = (await _read_output(self._commands, self._settings.state)).split()[0].lower()
            argvs = [argv for argv in (self._settings.stop, self._settings.start) if argv]
            forbidden = await self._commands.find_sudo_problem(argvs)
        except ReadError as problem:
            return api.ServiceView(node=self._node, state=api.ServiceState.UNKNOWN, reason=str(problem))
        state = SERVICE_STATES.get(status, api.ServiceState.UNKNOWN)
        reason = "" if state is api.ServiceState.RUNNING else api.clean(status, MAX_EXCERPT_LENGTH)
        return api.ServiceView(node=self._node, state=state, reason=reason, forbidden=forbidden or "")

    async def turn(self, verb: api.Verb) -> None:
        await self._commands.change(self._get_argv(verb))

    def command(self, verb: api.Verb) -> str:
        return self._commands.format_command(self._get_argv(verb))

    async def verify_process(self, process: api.NodeProcess) -> api.Verification:
        pid = api.parse_digits((await _read_output(self._commands, self._get_argv("pid"))).strip())
        if not pid:
            raise api.Refused(f"`pid` in the service table of {self._node} printed no process ID")
        return await verify_service_process(self._commands, ServiceScope(label="its service", main_pid=pid), process)

    async def require_reload_permission(self) -> None:
        await self._commands.require_sudo(self._get_argv("reload"))

    async def reload(self) -> None:
        await self._commands.change(self._get_argv("reload"))

    def reload_command(self) -> str:
        return self._commands.format_command(self._get_argv("reload"))

    async def log(self, lines: int) -> str:
        if not self._settings.logs:
            fix = 'add `logs = ["tail", "-n", "{lines}", "/path/of/its.log"]`'
            raise api.ShellError(f"the service table of {self._node} has no `logs`: {fix}")
        return (await self._commands.read_log(self._make_log_argv(lines))).stdout

    def log_command(self, lines: int) -> str:
        return shlex.join(self._make_log_argv(lines))

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        argvs = [] if use is api.Use.READ_ONLY else [self._settings.stop, self._settings.start, self._settings.reload]
        return await self._commands.list_permissions([SudoCommand(argv, note=SUDO_NOTE) for argv in argvs if argv])

    def _make_log_argv(self, lines: int) -> list[str]:
        return [arg.replace("{lines}", str(lines)) for arg in self._settings.logs]

    def _get_argv(self, verb: str) -> list[str]:
        argv: list[str] = getattr(self._settings, verb)
        if not argv:
            raise api.Refused(f"the service table of {self._node} has no `{verb}`")
        return argv


class CommandResizer:
    """The size of a node, read and changed by commands."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The `size` table of a node."""

        read: list[str]
        """Command that prints `key=value` lines: cpus, memory_bytes, cache_bytes, workers, in_use_bytes.

        If there are limits, also max_cpus, max_memory_bytes, max_cache_bytes, max_workers; `most_` means `max_`.
        """
        set: list[str] = []
        """Command with `{cpus}`, `{memory_bytes}`, `{cache_bytes}`, `{workers}`: numbers, or empty if unchanged."""
        live: bool = False
        """A new size takes effect at once; otherwise at the next start of the service."""
        sudo: bool = False
        """Run commands that change something with `sudo -n`."""
        deadline_s: float = 60.0

        def __post_init__(self) -> None:
            for name in (name for arg in self.set for name in PLACEHOLDER_PATTERN.findall(arg)):
                if name not in SIZE_FIELDS:
                    raise ValueError(f"set: unknown field {{{name}}}; expected one of {', '.join(SIZE_FIELDS)}")

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._commands = make_node_runner(context, settings.deadline_s, sudo=settings.sudo)
        self._node = context.name
        self._settings = settings

    async def look(self) -> api.SizeView:
        try:
            values = _parse_values(await _read_output(self._commands, self._settings.read))
            size = _make_size(values)
            forbidden = await self._commands.find_sudo_problem([self._make_argv(size)] if self._settings.set else [])
        except (ReadError, ValueError) as problem:
            return api.SizeView(node=self._node, size=None, reason=str(problem), live=self._settings.live)
        return api.SizeView(
            node=self._node,
            size=size,
            most=_make_size(values, "most_", "max_"),
            in_use_bytes=_to_int(values.get("in_use_bytes")),
            live=self._settings.live,
            forbidden=forbidden or "",
        )

    async def resize(self, size: api.Size) -> None:
        await self._commands.change(self._make_argv(size))

    def resize_command(self, size: api.Size) -> str:
        return self._commands.format_command(self._make_argv(size))

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        if use is not api.Use.ADMINISTRATOR or not self._settings.set:
            return ()
        patterns = ("[0-9.]*".join(map(escape_regex, re.split(r"{[a-z_]*}", arg))) for arg in self._settings.set[1:])
        size = (await self.look()).size or api.Size()
        rule = SudoCommand(self._make_argv(size), " ".join(patterns), note=SUDO_NOTE)
        return await self._commands.list_permissions([rule])

    def _make_argv(self, size: api.Size) -> list[str]:
        if not self._settings.set:
            raise api.Refused(f"the size table of {self._node} has no `set`")
        texts = {name: f"{value:g}" if isinstance(value, float) else str(value) for name, value in size.known.items()}
        return _fill_placeholders(self._settings.set, texts)


class CommandDisk(NodeDisk):
    """A disk that a command of the site enlarges, and the layers on it."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The `disk` table of a node."""

        grow: list[str] = []
        """Command that enlarges the disk of `{node}` to `{disk_bytes}`; empty: the operator does that first."""
        host: str = ""
        """Where that command runs; empty: on the node."""
        sudo: bool = False
        """Run that command with `sudo -n`."""
        deadline_s: float = 60.0
        node_sudo: bool = True
        """Run the commands for the other layers with `sudo -n`."""

        def __post_init__(self) -> None:
            if self.grow and set(PLACEHOLDER_PATTERN.findall(" ".join(self.grow))) - {"node"} != {"disk_bytes"}:
                raise ValueError("grow: expected a command with {disk_bytes}, and no other field than {node}")
            if any("+{disk_bytes}" in argument for argument in self.grow):
                raise ValueError("grow: {disk_bytes} is the whole new size: remove the + before it")

    def __init__(self, settings: Settings, context: api.Context) -> None:
        def make_grow_argv(size_bytes: int) -> list[str]:
            return _fill_placeholders(settings.grow, {"disk_bytes": str(size_bytes), "node": context.name})

        commands = make_node_runner(context, settings.deadline_s, host=settings.host, sudo=settings.sudo)
        volume = CommandVolume(commands, make_grow_argv, sudo_note=SUDO_NOTE) if settings.grow else None
        super().__init__(context, volume, sudo=settings.node_sudo)


def _fill_placeholders(argv: list[str], values: Mapping[str, str]) -> list[str]:
    """Return the command with these values in its placeholders. A placeholder without a value becomes empty."""
    return [PLACEHOLDER_PATTERN.sub(lambda match: values.get(match[1], ""), argument) for argument in argv]


async def _read_output(commands: CommandRunner, argv: list[str]) -> str:
    result = await commands.run(argv)
    # systemctl is-active reports the state in its exit status too.
    if not result.stdout.strip():
        raise ReadError(
            describe_failure(result) if result.stderr.strip() else f"exit status {result.status} and no output"
        )
    return result.stdout


def _parse_values(text: str) -> dict[str, float]:
    values = {}
    for line in text.splitlines():
        name, equals, value = line.strip().partition("=")
        if equals and value:
            values[name.strip()] = _parse_number(value, line)
    if not values:
        raise ValueError(f"not `key=value` lines: {api.clean(text, MAX_EXCERPT_LENGTH)!r}")
    return values


def _make_size(values: Mapping[str, float], *prefixes: str) -> api.Size:
    """The size in the keys with the first of these prefixes that is present; by default, without a prefix."""

    def find(name: str) -> float | None:
        return next((values[prefix + name] for prefix in prefixes or ("",) if prefix + name in values), None)

    return api.Size(
        cpus=find("cpus"),
        memory_bytes=_to_int(find("memory_bytes")),
        cache_bytes=_to_int(find("cache_bytes")),
        workers=_to_int(find("workers")),
    )


def _parse_number(value: str, line: str) -> float:
    try:
        number = float(value)
    except ValueError:
        number = math.nan
    if not math.isfinite(number):
        raise ValueError(f"{api.clean(line, MAX_EXCERPT_LENGTH)!r} is not a number")
    return number


def _to_int(value: float | None) -> int | None:
    return None if value is None else int(value)


PROVIDES = {"service": CommandService, "size": CommandResizer, "disk": CommandDisk}
