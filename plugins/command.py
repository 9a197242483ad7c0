"""Starts, stops and resizes nodes with the commands and scripts of a site."""

import math
import re
import shlex
from collections.abc import Mapping

import msgspec

from console import api
from plugins._shared.host.node_commands import Commands, Unread
from plugins._shared.host.output import SHOWN_CHARACTERS, first_line
from plugins._shared.host.sudo import Needed, literal

FIELD = re.compile(r"{([a-z_]*)}")
FIELDS = api.Size.__struct_fields__
STATES = {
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
        logs: list[str] = []
        """Command that prints the last `{lines}` lines of the log, oldest first."""
        sudo: bool = False
        """Run commands that change something with `sudo -n`."""
        deadline_s: float = 60.0

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._commands = Commands(context, settings.deadline_s, sudo=settings.sudo)
        self._node = context.name
        self._settings = settings

    async def look(self) -> api.ServiceView:
        try:
            word = (await _printed(self._commands, self._settings.state)).split()[0].lower()
            declared = [argv for argv in (self._settings.stop, self._settings.start) if argv]
            forbidden = await self._commands.forbidden(declared)
        except Unread as problem:
            return api.ServiceView(node=self._node, state=api.ServiceState.UNKNOWN, reason=str(problem))
        state = STATES.get(word, api.ServiceState.UNKNOWN)
        reason = "" if state is api.ServiceState.RUNNING else api.clean(word, SHOWN_CHARACTERS)
        return api.ServiceView(node=self._node, state=state, reason=reason, forbidden=forbidden)

    async def turn(self, verb: api.Verb) -> None:
        await self._commands.change(self._declared(verb))

    def command(self, verb: api.Verb) -> str:
        return self._commands.line(self._declared(verb))

    async def log(self, lines: int) -> str:
        if not self._settings.logs:
            mend = 'add `logs = ["tail", "-n", "{lines}", "/path/of/its.log"]`'
            raise api.ShellError(f"the service table of {self._node} has no `logs`: {mend}")
        return (await self._commands.log(self._log_words(lines))).stdout

    def log_command(self, lines: int) -> str:
        return shlex.join(self._log_words(lines))

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        declared = [] if use is api.Use.READ_ONLY else [self._settings.stop, self._settings.start]
        return await self._commands.permissions([Needed(argv) for argv in declared if argv])

    def _log_words(self, lines: int) -> list[str]:
        return [word.replace("{lines}", str(lines)) for word in self._settings.logs]

    def _declared(self, verb: api.Verb) -> list[str]:
        argv = self._settings.start if verb == "start" else self._settings.stop
        if not argv:
            raise api.Refused(f"the service table of {self._node} has no `{verb}`")
        return argv


class CommandSize:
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
            for name in (name for word in self.set for name in FIELD.findall(word)):
                if name not in FIELDS:
                    raise ValueError(f"set: unknown field {{{name}}}; expected one of {', '.join(FIELDS)}")

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._commands = Commands(context, settings.deadline_s, sudo=settings.sudo)
        self._node = context.name
        self._settings = settings

    async def look(self) -> api.SizeView:
        try:
            values = _parsed(await _printed(self._commands, self._settings.read))
            sized = _size(values)
            forbidden = await self._commands.forbidden([self._filled(sized)] if self._settings.set else [])
        except (Unread, ValueError) as problem:
            return api.SizeView(node=self._node, size=None, reason=str(problem), live=self._settings.live)
        return api.SizeView(
            node=self._node,
            size=sized,
            most=_size(values, "most_", "max_"),
            in_use_bytes=_whole(values.get("in_use_bytes")),
            live=self._settings.live,
            forbidden=forbidden,
        )

    async def resize(self, size: api.Size) -> None:
        await self._commands.change(self._filled(size))

    def resize_command(self, size: api.Size) -> str:
        return self._commands.line(self._filled(size))

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        if use is not api.Use.ADMINISTRATOR or not self._settings.set:
            return ()
        words = ("[0-9.]*".join(map(literal, re.split(r"{[a-z_]*}", word))) for word in self._settings.set[1:])
        size = (await self.look()).size or api.Size()
        return await self._commands.permissions([Needed(self._filled(size), " ".join(words))])

    def _filled(self, size: api.Size) -> list[str]:
        if not self._settings.set:
            raise api.Refused(f"the size table of {self._node} has no `set`")

        def number(name: str) -> str:
            value = getattr(size, name)
            return "" if value is None else f"{value:g}" if isinstance(value, float) else str(value)

        return [FIELD.sub(lambda found: number(found[1]), word) for word in self._settings.set]


async def _printed(commands: Commands, argv: list[str]) -> str:
    """The output of a reading command. Raises Unread with the reason."""
    done = await commands.completed(argv)
    # systemctl is-active reports the state in its exit status too.
    if not done.stdout.strip():
        raise Unread(first_line(done.stderr) or f"exit status {done.status} and no output")
    return done.stdout


def _parsed(text: str) -> dict[str, float]:
    found = {}
    for line in text.splitlines():
        name, equals, value = line.strip().partition("=")
        if equals and value:
            found[name.strip()] = _number(value, line)
    if not found:
        raise ValueError(f"not `key=value` lines: {api.clean(text, SHOWN_CHARACTERS)!r}")
    return found


def _size(values: Mapping[str, float], *prefixes: str) -> api.Size:
    """The size in the keys with the first of these prefixes that is present; by default, without a prefix."""

    def find(name: str) -> float | None:
        return next((values[prefix + name] for prefix in prefixes or ("",) if prefix + name in values), None)

    return api.Size(
        cpus=find("cpus"),
        memory_bytes=_whole(find("memory_bytes")),
        cache_bytes=_whole(find("cache_bytes")),
        workers=_whole(find("workers")),
    )


def _number(value: str, line: str) -> float:
    try:
        number = float(value)
    except ValueError:
        number = math.nan
    if not math.isfinite(number):
        raise ValueError(f"{api.clean(line, SHOWN_CHARACTERS)!r} is not a number")
    return number


def _whole(value: float | None) -> int | None:
    return None if value is None else int(value)


PROVIDES = {"service": CommandService, "size": CommandSize}
