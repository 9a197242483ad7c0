"""The size of a systemd unit: its limits, read back from the kernel."""

import math
import shlex

from msgspec.structs import replace

from console.api import (
    Context,
    Permission,
    Refused,
    Size,
    SizeDefinition,
    SizeView,
    Unclear,
    Use,
    parse_digits,
    run_together,
)
from console.internal_api import NamedService
from plugins._shared.host.cgroups import (
    CgroupMeter,
    CgroupUsage,
    get_effective_size,
    make_example_size,
    read_host_size,
    reject_config_only_fields,
)
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import make_node_runner
from plugins._shared.host.sudo import SudoCommand, escape_regex

from .drop_ins import PROPERTY_BY_FIELD, get_saved_path, read_definition
from .units import UnitSettings, read_properties

LIMIT_PROPERTIES = ("LoadState", "ActiveState", "ControlGroup", "MainPID", "MemoryMax", "CPUQuotaPerSecUSec")
OPTIONAL_PROPERTIES = ("Id", "Names", "DropInPaths", "MemoryLimit")
"""The deprecated MemoryLimit applies only while MemoryMax is `infinity`, whichever of them systemd reads later."""
UNLIMITED_VALUE = "infinity"
SECONDS_PER_UNIT = {"us": 1e-6, "ms": 1e-3, "s": 1.0, "min": 60.0}
"""The parts of a systemd time span, such as `1min 30s`."""
LIMIT_ARGUMENTS_PATTERN = "( (MemoryMax|CPUQuota)=[a-z0-9.%]*)+"
"""A regular expression for the limits of any size; short enough for a message."""


class SystemdResizer:
    """The memory and CPU limits of one unit, now and for later starts."""

    class Settings(UnitSettings, kw_only=True, forbid_unknown_fields=True):
        """The `size` table of a node."""

        live: bool = True
        """A new size takes effect at once; false for a service that reads it at startup, as mongod for its cache."""
        persistent: bool = True
        """Keep the size after a restart of the host; false: set it with `--runtime`."""

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._unit = settings.unit
        self._commands = make_node_runner(context, settings.deadline_s, sudo=settings.sudo)
        self._meter = CgroupMeter(self._commands)
        self._host_size = Size()
        """The size of the whole host, which applies to a unit without limits."""
        self._deprecated_limit_bytes: int | None = None
        """The unit's MemoryLimit, as last read."""

    def get_named_service(self) -> NamedService:
        return NamedService(plugin="systemd", name=self._unit)

    async def look(self) -> SizeView:
        """The limits of a running unit in the kernel, or the configured ones of a stopped unit."""
        node = self._commands.node
        live = self._settings.live
        try:
            unit = await self._read_unit()
            if unit["ActiveState"] == "active" and unit["ControlGroup"]:
                usage = await self._meter.read(unit["ControlGroup"])
                if usage.used_memory_bytes is None:
                    usage = replace(usage, used_memory_bytes=await self._read_rss_bytes(unit["MainPID"]))
            else:
                usage = CgroupUsage(_parse_limits(unit), used_memory_bytes=0)
            size = get_effective_size(usage.limits, self._host_size)
            forbidden, definition = await run_together(
                self._commands.find_sudo_problem([self._make_argv(size)], self._args_pattern),
                self._read_definition(unit),
            )
        except (ReadError, ValueError) as problem:
            return SizeView(node=node, size=None, reason=str(problem), live=live)
        view = usage.to_view(node, self._host_size, live=live, forbidden=forbidden or "")
        # Only `systemctl revert` removes a drop-in, together with all that an administrator has written.
        unit_id = unit.get("Id", self._unit)
        paths = ((field, self._get_drop_in_path(unit_id, name)) for field, name in PROPERTY_BY_FIELD.items())
        new_files = tuple((field, path) for field, path in paths if path not in unit.get("DropInPaths", "").split())
        return replace(view, subject=self._unit, new_limit_files=new_files, definition=definition)

    async def _read_unit(self) -> dict[str, str]:
        """Return the properties of the unit, and note what the arguments of a resize depend on. Raises ReadError."""
        unit, self._host_size = await run_together(
            read_properties(self._commands, self._unit, LIMIT_PROPERTIES, OPTIONAL_PROPERTIES),
            read_host_size(self._commands),
        )
        self._deprecated_limit_bytes = parse_digits(unit.get("MemoryLimit", ""))
        return unit

    async def _read_definition(self, unit: dict[str, str]) -> SizeDefinition | None:
        names = tuple(dict.fromkeys([unit.get("Id", self._unit), *shlex.split(unit.get("Names", ""))]))
        unlimited = get_effective_size(Size(memory_bytes=self._deprecated_limit_bytes), self._host_size)
        is_persistent = self._settings.persistent
        return await read_definition(self._commands, names, unlimited, self._host_size, is_persistent=is_persistent)

    def _get_drop_in_path(self, unit: str, name: str) -> str:
        return get_saved_path(unit, name, is_persistent=self._settings.persistent)

    async def resize(self, size: Size) -> None:
        """Change the size. Raises Refused with the error of systemd, or if the size was not saved; or Unclear."""
        node = self._commands.node
        try:
            unit = await self._read_unit()
            before = get_effective_size(_parse_limits(unit), self._host_size)
        except (ReadError, ValueError) as problem:
            raise Refused(f"{node}: {problem}; nothing was changed") from None
        await self._commands.change(self._make_argv(size))
        # systemd reports success even if it could not write its drop-in; such a limit is lost at the next reload.
        if reason := await self._check_saved(unit.get("Id", self._unit), size):
            await self._commands.change(self._make_argv(before.only(size)))
            raise Refused(f"{node}: {reason}; the previous size was restored")

    async def _check_saved(self, unit: str, size: Size) -> str | None:
        """Why the new size was not saved; None: it was. Raises Unclear."""
        for limit in self._format_limits(size):
            name, _, value = limit.partition("=")
            path = self._get_drop_in_path(unit, name)
            try:
                lines = (await self._commands.read(["cat", path], statuses=(0, 1))).splitlines()
            except ReadError as problem:
                node = self._commands.node
                raise Unclear(f"{node}: {name} was set, but whether it persists is unknown: {problem}") from None
            if not any(_is_saved_as(value, line.partition("=")[2]) for line in lines if line.startswith(f"{name}=")):
                return f"{limit} was not saved in {path}, and systemd reported no error: check for a full disk"
        return None

    def resize_command(self, size: Size) -> str:
        return self._commands.format_command(self._make_argv(size))

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        if use is not Use.ADMINISTRATOR:
            return ()
        size = make_example_size((await self.look()).size)
        return await self._commands.list_permissions([SudoCommand(self._make_argv(size), self._args_pattern)])

    @property
    def _args_pattern(self) -> str:
        """A regular expression for the arguments that set any size."""
        return escape_regex(" ".join(self._make_base_args())) + LIMIT_ARGUMENTS_PATTERN

    async def _read_rss_bytes(self, main_pid: str) -> int | None:
        """Usage of the main process and its children, if the kernel does not count it for the unit."""
        result = await self._commands.run(["ps", "-o", "rss=", "--pid", main_pid, "--ppid", main_pid])
        fields = result.stdout.split()
        kib = [number for part in fields if (number := parse_digits(part)) is not None]
        return sum(kib) * 1024 if kib and len(kib) == len(fields) else None

    def _make_argv(self, size: Size) -> list[str]:
        reject_config_only_fields(size, self._commands.node, "a unit")
        return ["systemctl", *self._make_base_args(), *self._format_limits(size)]

    def _make_base_args(self) -> list[str]:
        return ["set-property", *([] if self._settings.persistent else ["--runtime"]), self._unit]

    def _format_limits(self, size: Size) -> list[str]:
        limits = []
        if size.memory_bytes is not None:
            # With `infinity`, the unit would get its MemoryLimit instead of the whole host.
            maximum = None if self._deprecated_limit_bytes else self._host_size.memory_bytes
            limit = UNLIMITED_VALUE if maximum is not None and size.memory_bytes >= maximum else str(size.memory_bytes)
            limits.append(f"MemoryMax={limit}")
        if size.cpus is not None:
            unlimited = self._host_size.cpus is not None and size.cpus >= self._host_size.cpus
            limits.append("CPUQuota=" if unlimited else f"CPUQuota={size.cpus * 100:g}%")
        return limits


def _is_saved_as(value: str, saved: str) -> bool:
    """Whether a drop-in has this limit.

    Older versions of systemd round CPUQuota to whole percent; newer ones save two decimals.
    """
    if not value.endswith("%"):
        return saved == value
    percent = float(value.removesuffix("%"))
    return saved in (f"{percent:.0f}%", f"{percent:.2f}%")


def _parse_limits(unit: dict[str, str]) -> Size:
    memory_bytes = parse_digits(unit["MemoryMax"]) or parse_digits(unit.get("MemoryLimit", ""))
    quota = unit["CPUQuotaPerSecUSec"]
    return Size(cpus=None if quota in (UNLIMITED_VALUE, "") else _parse_seconds(quota), memory_bytes=memory_bytes)


def _parse_seconds(text: str) -> float:
    """Seconds of a time span such as `1min 30s` or `500ms`. Raises ValueError."""
    total = 0.0
    for part in text.split():
        number = part.rstrip("abcdefghijklmnopqrstuvwxyz")
        total += float(number) * SECONDS_PER_UNIT.get(part[len(number) :], math.nan)
    if math.isnan(total):
        raise ValueError(f"{text!r} is not a systemd time span")
    return total
