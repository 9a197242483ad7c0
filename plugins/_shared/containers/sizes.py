"""Memory and CPUs of a container, through the command line that docker and podman share."""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from console.api import MALFORMED, Context, Permission, Refused, Size, SizeView, Use, clean
from console.internal_api import NamedService
from plugins._shared.containers.compose import DEFAULT_CPU_PERIOD_US, PROJECT_LABEL, ComposeService
from plugins._shared.containers.service import (
    INSPECT_SUDO_NOTE,
    SYSTEMD_UNIT_LABEL,
    ContainerSettings,
    inspect_container,
    make_inspect_argv,
)
from plugins._shared.host.cgroups import (
    CgroupMeter,
    CgroupUsage,
    find_cgroup,
    get_effective_size,
    make_example_size,
    read_host_size,
    reject_config_only_fields,
)
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import make_node_runner
from plugins._shared.host.sudo import SudoCommand, escape_regex

NANOCPUS_PER_CPU = 1_000_000_000
UNLIMITED_SWAP = -1
"""The value of `--memory-swap` for no limit. In contrast, 0 means that it is not set."""


class ContainerResizer:
    """Reads and changes the memory and the CPUs of one container."""

    engine_command = ""
    update_options: tuple[str, ...] = ("--memory", "--memory-swap", "--cpus", "--cpu-quota")
    """Every option of `update` that a new size may need."""

    class Settings(ContainerSettings, kw_only=True, forbid_unknown_fields=True):
        """The `size` table of a node."""

        live: bool = True
        """A new size takes effect at once; false for a program that reads it at startup, as mongod for its cache."""

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._name = settings.container
        self._commands = make_node_runner(context, settings.deadline_s, sudo=settings.sudo)
        self._meter = CgroupMeter(self._commands)
        self._limits: Mapping[str, Any] = {}
        """The HostConfig of the container, as last read."""
        self._host_size = Size()
        self._compose: ComposeService | None = None

    def get_named_service(self) -> NamedService:
        return NamedService(plugin=self.engine_command, name=self._name)

    async def look(self) -> SizeView:
        """The limits of a running container, or those for the next start of a stopped one."""
        node = self._commands.node
        live = self._settings.live
        try:
            container = await inspect_container(self._commands, self.engine_command, self._name)
            self._limits = container["HostConfig"]
            self._host_size = await read_host_size(self._commands)
            if container["State"].get("Status") == "running":
                cgroup = await find_cgroup(self._commands, int(container["State"].get("Pid") or 0))
                usage = await self._meter.read(cgroup)
            else:
                usage = CgroupUsage(_parse_limits(self._limits), used_memory_bytes=0)
            labels = _get_labels(container)
            self._compose = (
                ComposeService(self._commands, self.engine_command, labels) if PROJECT_LABEL in labels else None
            )
            definition = await self._compose.read_definition(self._host_size) if self._compose else None
            size = get_effective_size(usage.limits, self._host_size)
            forbidden = _check_creator(self._name, labels) or await self._check_engine() or await self._check_sudo(size)
            irremovable = self._list_irremovable_limits(size)
        except ReadError as problem:
            return SizeView(node=node, size=None, reason=str(problem), live=live)
        except MALFORMED as problem:
            reason = f"unexpected output of {self.engine_command} inspect: {problem}"
            return SizeView(node=node, size=None, reason=reason, live=live)
        view = usage.to_view(node, self._host_size, live=live, forbidden=forbidden or "")
        return replace(view, definition=definition, irremovable_limits=irremovable, subject=self._name)

    async def resize(self, size: Size) -> None:
        try:
            refusal = await self._check_engine()
            self._limits = (await inspect_container(self._commands, self.engine_command, self._name))["HostConfig"]
        except ReadError as problem:
            raise Refused(f"{self._commands.node}: {problem}; nothing was changed") from None
        if refusal:
            raise Refused(f"{self._commands.node}: {refusal}")
        await self._commands.change(self._make_argv(size))

    def resize_command(self, size: Size) -> str:
        return self._commands.format_command(self._make_argv(size))

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        inspect = await make_inspect_argv(self._commands, self.engine_command, self._name)
        commands = [SudoCommand(inspect, note=INSPECT_SUDO_NOTE)]
        if use is Use.ADMINISTRATOR:
            size = make_example_size((await self.look()).size)
            values = f"( ({'|'.join(self.update_options)}) [0-9.,-]+)+"
            commands.append(SudoCommand(self._make_argv(size), f"update{values} {escape_regex(self._name)}"))
            commands += await self._compose.list_sudo_commands() if self._compose else []
        return await self._commands.list_permissions(commands)

    async def _check_engine(self) -> str | None:
        """Why this engine cannot change a size, with an alternative; None: it can. Raises ReadError."""
        return None

    async def _check_sudo(self, size: Size) -> str | None:
        """The missing rule, if any. Raises ReadError."""
        return await self._commands.find_sudo_problem([self._make_argv(size)])

    def _list_irremovable_limits(self, size: Size) -> tuple[str, ...]:
        """Return the limits that the container does not have yet, and could not lose again once they are set.

        For `update`, 0 means "unchanged".
        """
        return tuple(name for name in size.known if name not in _parse_limits(self._limits).known)

    def _make_argv(self, size: Size) -> list[str]:
        reject_config_only_fields(size, self._commands.node, "a container")
        argv = [self.engine_command, "update", *self._repeat_limits(size)]
        if size.memory_bytes is not None:
            argv += self._make_memory_options(size.memory_bytes)
        if size.cpus is not None:
            argv += self._make_cpu_options(size.cpus)
        return [*argv, self._name]

    def _repeat_limits(self, size: Size) -> list[str]:
        """Options that repeat current limits which the engine would otherwise reset."""
        return []

    def _make_memory_options(self, memory_bytes: int) -> list[str]:
        """Return the options for memory and swap.

        Both are set in one call, because the engine refuses memory above the current limit of memory and swap.
        """
        return ["--memory", str(memory_bytes), "--memory-swap", str(self._get_swap_bytes(memory_bytes))]

    def _make_cpu_options(self, cpus: float) -> list[str]:
        return ["--cpus", f"{cpus:g}"]

    def _get_swap_bytes(self, memory_bytes: int) -> int:
        """The limit of memory and swap together that keeps the current amount of swap."""
        memory = self._limits.get("Memory") or 0
        total = self._limits.get("MemorySwap") or 0
        return memory_bytes + total - memory if memory and total >= memory else UNLIMITED_SWAP


def get_cpu_period_us(limits: Mapping[str, Any]) -> int:
    """The scheduler's period for `CpuQuota`, in µs."""
    return limits.get("CpuPeriod") or DEFAULT_CPU_PERIOD_US


def _get_labels(container: Mapping[str, Any]) -> Mapping[str, str]:
    return (container.get("Config") or {}).get("Labels") or {}


def _check_creator(name: str, labels: Mapping[str, str]) -> str | None:
    """Why a new size would be lost at the next start; None: it stays. podman-compose sets both labels."""
    if SYSTEMD_UNIT_LABEL not in labels or PROJECT_LABEL in labels:
        return None
    setting = f'size = {{ plugin = "systemd", unit = "{clean(labels[SYSTEMD_UNIT_LABEL])}" }}'
    return f"{name} loses a new size when systemd creates it again: set {setting} in its [[nodes]] table"


def _parse_limits(limits: Mapping[str, Any]) -> Size:
    """Memory and CPUs in a HostConfig; 0 means no limit, and CPUs may be a quota per period."""
    quota_cpus = max(0, limits.get("CpuQuota") or 0) / get_cpu_period_us(limits)
    cpus = (limits.get("NanoCpus") or 0) / NANOCPUS_PER_CPU or quota_cpus
    return Size(cpus=cpus or None, memory_bytes=limits.get("Memory") or None)
