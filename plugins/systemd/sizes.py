"""The size of a systemd unit: its limits, read back from the kernel."""

import math

from msgspec.structs import replace

from console.api import Context, Permission, Refused, Size, SizeView, Unclear, Use, parse_digits
from plugins._shared.host.cgroups import Meter, Usage, filled, whole_host
from plugins._shared.host.node_commands import Commands, Unread
from plugins._shared.host.sizes import example, require_from_outside
from plugins._shared.host.sudo import Needed, literal

from .units import Unit, shown

LIMITS = ("LoadState", "ActiveState", "ControlGroup", "MainPID", "MemoryMax", "CPUQuotaPerSecUSec")
UNLIMITED = "infinity"
SECONDS = {"us": 1e-6, "ms": 1e-3, "s": 1.0, "min": 60.0}
"""The parts of a systemd time span, such as `1min 30s`."""
DROP_INS, RUNTIME_DROP_INS = "/etc/systemd/system.control", "/run/systemd/system.control"
"""The directory in which `set-property` saves its settings."""
ANY_SIZE = "( (MemoryMax|CPUQuota)=[a-z0-9.%]*)+"
"""A regular expression for the limits of any size; short enough for a message."""


class SystemdSize:
    """The memory and CPU limits of one unit, now and for later starts."""

    class Settings(Unit, kw_only=True, forbid_unknown_fields=True):
        """The `size` table of a node."""

        live: bool = True
        """A new size takes effect at once; false for a service that reads it at startup, as mongod for its cache."""
        persistent: bool = True
        """Keep the size after a restart of the host; false: set it with `--runtime`."""

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._unit = settings.unit
        self._commands = Commands(context, settings.deadline_s, sudo=settings.sudo)
        self._meter = Meter(self._commands)
        self._host = Size()
        """The size of the whole host, which applies to a unit without limits."""

    async def look(self) -> SizeView:
        """The limits of a running unit in the kernel, or the configured ones of a stopped unit."""
        node, live = self._commands.node, self._settings.live
        try:
            unit = await shown(self._commands, self._unit, LIMITS)
            self._host = await whole_host(self._commands)
            if unit["ActiveState"] == "active" and unit["ControlGroup"]:
                usage = await self._meter.read(unit["ControlGroup"])
                if usage.memory_bytes is None:
                    usage = replace(usage, memory_bytes=await self._resident_bytes(unit["MainPID"]))
            else:
                usage = Usage(_configured(unit), memory_bytes=0)
            size = filled(usage.size, self._host)
            forbidden = await self._commands.forbidden([self._words(size)], self._any_size)
        except (Unread, ValueError) as problem:
            return SizeView(node=node, size=None, reason=str(problem), live=live)
        return SizeView(
            node=node,
            size=size,
            in_use_bytes=usage.memory_bytes,
            cpus_used=usage.cpus,
            most=self._host,
            live=live,
            forbidden=forbidden,
        )

    async def resize(self, size: Size) -> None:
        """Change the size. Raises Refused with the error of systemd, or if the size was not saved; or Unclear."""
        words, node = self._words(size), self._commands.node
        try:
            unit = await shown(self._commands, self._unit, ("Id", *LIMITS))
            before = filled(_configured(unit), await whole_host(self._commands))
        except (Unread, ValueError) as problem:
            raise Refused(f"{node}: {problem}; nothing was changed") from None
        await self._commands.change(words)
        # systemd reports success even if it could not write its drop-in; such a limit is lost at the next reload.
        if lost := await self._not_kept(unit["Id"], size):
            await self._commands.change(self._words(before.only(size)))
            raise Refused(f"{node}: {lost}; the previous size was restored")

    async def _not_kept(self, unit: str, size: Size) -> str:
        """Why the new size was not saved; empty: it was. Raises Unclear."""
        folder = f"{DROP_INS if self._settings.persistent else RUNTIME_DROP_INS}/{unit}.d"
        for limit in self._limits(size):
            name, _, value = limit.partition("=")
            path = f"{folder}/50-{name}.conf"
            try:
                kept = (await self._commands.read(["cat", path], statuses=(0, 1))).splitlines()
            except Unread as problem:
                raise Unclear(
                    f"{self._commands.node}: {name} was set, but whether it persists is unknown: {problem}"
                ) from None
            if not any(_is_saved_as(value, line.partition("=")[2]) for line in kept if line.startswith(f"{name}=")):
                return f"{limit} was not saved in {path}, and systemd reported no error: check for a full disk"
        return ""

    def resize_command(self, size: Size) -> str:
        return self._commands.line(self._words(size))

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        if use is not Use.ADMINISTRATOR:
            return ()
        size = example((await self.look()).size)
        return await self._commands.permissions([Needed(self._words(size), self._any_size)])

    @property
    def _any_size(self) -> str:
        """A regular expression for the arguments that set any size."""
        return literal(" ".join(self._set_property())) + ANY_SIZE

    async def _resident_bytes(self, main_pid: str) -> int | None:
        """Usage of the main process and its children, if the kernel does not count it for the unit."""
        done = await self._commands.completed(["ps", "-o", "rss=", "--pid", main_pid, "--ppid", main_pid])
        words = done.stdout.split()
        kib = [number for word in words if (number := parse_digits(word)) is not None]
        return sum(kib) * 1024 if kib and len(kib) == len(words) else None

    def _words(self, size: Size) -> list[str]:
        require_from_outside(size, self._commands.node, "a unit")
        return ["systemctl", *self._set_property(), *self._limits(size)]

    def _set_property(self) -> list[str]:
        return ["set-property", *([] if self._settings.persistent else ["--runtime"]), self._unit]

    def _limits(self, size: Size) -> list[str]:
        words = []
        if size.memory_bytes is not None:
            most = self._host.memory_bytes
            limit = UNLIMITED if most is not None and size.memory_bytes >= most else str(size.memory_bytes)
            words.append(f"MemoryMax={limit}")
        if size.cpus is not None:
            whole = self._host.cpus is not None and size.cpus >= self._host.cpus
            words.append("CPUQuota=" if whole else f"CPUQuota={size.cpus * 100:g}%")
        return words


def _is_saved_as(value: str, saved: str) -> bool:
    """Older versions of systemd round CPUQuota to whole percent; newer ones save two decimals."""
    if not value.endswith("%"):
        return saved == value
    percent = float(value.removesuffix("%"))
    return saved in (f"{percent:.0f}%", f"{percent:.2f}%")


def _configured(unit: dict[str, str]) -> Size:
    memory, quota = unit["MemoryMax"], unit["CPUQuotaPerSecUSec"]
    return Size(
        cpus=None if quota in (UNLIMITED, "") else _seconds(quota),
        memory_bytes=parse_digits(memory),
    )


def _seconds(text: str) -> float:
    """Seconds of a time span such as `1min 30s` or `500ms`. Raises ValueError."""
    total = 0.0
    for word in text.split():
        number = word.rstrip("abcdefghijklmnopqrstuvwxyz")
        total += float(number) * SECONDS.get(word[len(number) :], math.nan)
    if math.isnan(total):
        raise ValueError(f"{text!r} is not a systemd time span")
    return total
