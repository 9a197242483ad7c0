"""Memory and CPUs of a container, through the command line that docker and podman share."""

from collections.abc import Mapping
from typing import Any

from console.api import MALFORMED, Context, Permission, Refused, Size, SizeView, Use
from plugins._shared.containers.service import Container, inspected, inspecting
from plugins._shared.host.cgroups import Meter, Usage, cgroup_of, filled, whole_host
from plugins._shared.host.node_commands import Commands, Unread
from plugins._shared.host.sizes import example, require_from_outside
from plugins._shared.host.sudo import Needed, literal

NANO = 1_000_000_000
PERIOD_US = 100_000
"""The scheduler's period in µs if the engine reports none."""
UNLIMITED = -1
"""The swap value for "unlimited"; 0 means "not set"."""


class ContainerSize:
    """Reads and changes the memory and the CPUs of one container."""

    program = ""
    options: tuple[str, ...] = ("--memory", "--memory-swap", "--cpus", "--cpu-quota")
    """Every option of `update` that a new size may need."""

    class Settings(Container, kw_only=True, forbid_unknown_fields=True):
        """The `size` table of a node."""

        live: bool = True
        """A new size takes effect at once; false for a program that reads it at startup, as mongod for its cache."""

    def __init__(self, settings: Settings, context: Context) -> None:
        self._settings = settings
        self._name = settings.container
        self._commands = Commands(context, settings.deadline_s, sudo=settings.sudo)
        self._meter = Meter(self._commands)
        self._host = Size()
        self._limits: Mapping[str, Any] = {}
        """The HostConfig of the container, as last read."""

    async def look(self) -> SizeView:
        """The limits of a running container, or those for the next start of a stopped one."""
        node, live = self._commands.node, self._settings.live
        try:
            container = await inspected(self._commands, self.program, self._name)
            self._limits = container["HostConfig"]
            self._host = await whole_host(self._commands)
            if container["State"].get("Status") == "running":
                usage = await self._meter.read(await cgroup_of(self._commands, int(container["State"].get("Pid") or 0)))
            else:
                usage = Usage(_configured(self._limits), memory_bytes=0)
            size = filled(usage.size, self._host)
            forbidden = await self._unfit() or await self._commands.forbidden([self._words(size)])
        except Unread as problem:
            return SizeView(node=node, size=None, reason=str(problem), live=live)
        except MALFORMED as problem:
            reason = f"unexpected output of {self.program} inspect: {problem}"
            return SizeView(node=node, size=None, reason=reason, live=live)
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
        try:
            unfit = await self._unfit()
            self._limits = (await inspected(self._commands, self.program, self._name))["HostConfig"]
        except Unread as problem:
            raise Refused(f"{self._commands.node}: {problem}; nothing was changed") from None
        if unfit:
            raise Refused(f"{self._commands.node}: {unfit}")
        await self._commands.change(self._words(size))

    def resize_command(self, size: Size) -> str:
        return self._commands.line(self._words(size))

    async def permissions(self, use: Use) -> tuple[Permission, ...]:
        needed = [Needed(inspecting(self.program, self._name))]
        if use is Use.ADMINISTRATOR:
            size = example((await self.look()).size)
            values = f"( ({'|'.join(self.options)}) [0-9.,-]+)+"
            needed.append(Needed(self._words(size), f"update{values} {literal(self._name)}"))
        return await self._commands.permissions(needed)

    async def _unfit(self) -> str:
        """Why this engine cannot change a size, with an alternative; empty: it can. Raises Unread."""
        return ""

    def _words(self, size: Size) -> list[str]:
        require_from_outside(size, self._commands.node, "a container")
        words = [self.program, "update", *self._kept(size)]
        if size.memory_bytes is not None:
            # Both in one call: the engine refuses memory above the current limit of memory and swap.
            words += ["--memory", str(size.memory_bytes), "--memory-swap", str(self._swap_bytes(size.memory_bytes))]
        if size.cpus is not None:
            words += self._cpus(size.cpus)
        return [*words, self._name]

    def _kept(self, size: Size) -> list[str]:
        """Options that repeat current limits which the engine would otherwise reset."""
        return []

    def _cpus(self, cpus: float) -> list[str]:
        return ["--cpus", f"{cpus:g}"]

    def _swap_bytes(self, memory_bytes: int) -> int:
        """The limit of memory and swap together that keeps the current amount of swap."""
        memory, both = self._limits.get("Memory") or 0, self._limits.get("MemorySwap") or 0
        return memory_bytes + both - memory if memory and both >= memory else UNLIMITED


def period_us(limits: Mapping[str, Any]) -> int:
    """The scheduler's period for `CpuQuota`, in µs."""
    return limits.get("CpuPeriod") or PERIOD_US


def _configured(limits: Mapping[str, Any]) -> Size:
    """Memory and CPUs in a HostConfig; 0 means no limit, and CPUs may be a quota per period."""
    cpus = (limits.get("NanoCpus") or 0) / NANO or max(0, limits.get("CpuQuota") or 0) / period_us(limits)
    return Size(cpus=cpus or None, memory_bytes=limits.get("Memory") or None)
