"""libvirt: a virtual machine as the service and size of a node, through virsh on its hypervisor."""

import asyncio
import re
import time

import msgspec

from console import api
from plugins._shared.host.cgroups import CpuUse
from plugins._shared.host.node_commands import Commands, Unread
from plugins._shared.host.sizes import example, require_from_outside
from plugins._shared.host.sudo import Needed

STATES = {
    "running": api.ServiceState.RUNNING,
    "idle": api.ServiceState.RUNNING,
    "paused": api.ServiceState.RUNNING,
    "shut off": api.ServiceState.STOPPED,
    "crashed": api.ServiceState.STOPPED,
}
"""The states for the output of domstate; `in shutdown` and `pmsuspended` mean unknown."""
KIB = 1024
LOOK_EVERY_S = 0.5
COUNTS = re.compile(r"^(maximum|current)\s+(config|live)\s+(\d+)$", re.MULTILINE)


class _Domain(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    domain: str
    """The name of the virtual machine."""
    host: str
    """The host that runs virsh, by node name or SSH name: the hypervisor, or one that can connect to it."""
    connect: str = "qemu:///system"
    """The libvirt connection URI of the hypervisor."""
    sudo: bool = False
    """Run virsh with `sudo -n`; needed if the user is not in the group libvirt."""
    deadline_s: float = 60.0

    def __post_init__(self) -> None:
        if not self.domain or self.domain.startswith("-"):
            raise ValueError(f"domain {self.domain!r}: expected the name of a virtual machine")


class _Virsh:
    """Runs virsh commands for one domain."""

    def __init__(self, settings: _Domain, context: api.Context) -> None:
        self.name = settings.domain
        self.deadline_s = settings.deadline_s
        self.commands = Commands(context, settings.deadline_s, host=settings.host, sudo=settings.sudo)
        self._connect = settings.connect

    def words(self, verb: str, *arguments: str) -> list[str]:
        """The command with its arguments, without sudo."""
        return ["virsh", "--quiet", "--connect", self._connect, verb, self.name, *arguments]

    async def ask(self, verb: str, *arguments: str) -> str:
        """The output of virsh. Raises Unread."""
        return (await self.commands.read(self.commands.words(self.words(verb, *arguments)))).strip()

    async def state(self) -> str:
        """The state as `domstate` prints it. Raises Unread."""
        return await self.ask("domstate")


class LibvirtService:
    """Starts and shuts down one virtual machine, without ever forcing it off."""

    class Settings(_Domain, kw_only=True, forbid_unknown_fields=True):
        """The `service` table of a node."""

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._virsh = _Virsh(settings, context)
        self._node = context.name

    async def look(self) -> api.ServiceView:
        try:
            said = await self._virsh.ask("domstate", "--reason")
            forbidden = await self._virsh.commands.forbidden([self._words("stop"), self._words("start")])
        except Unread as problem:
            return api.ServiceView(node=self._node, state=api.ServiceState.UNKNOWN, reason=str(problem))
        word = re.sub(r" \(.*\)$", "", said)
        state = STATES.get(word, api.ServiceState.UNKNOWN)
        return api.ServiceView(
            node=self._node, state=state, reason="" if word == "running" else said, forbidden=forbidden
        )

    async def turn(self, verb: api.Verb) -> None:
        until_s = time.monotonic() + self._virsh.deadline_s
        wanted = api.ServiceState.RUNNING if verb == "start" else api.ServiceState.STOPPED
        try:
            if STATES.get(await self._virsh.state()) is wanted:
                return
            await self._virsh.commands.change(self._words(verb))
            # `shutdown` only sends a request to the guest.
            while STATES.get(said := await self._virsh.state()) is not wanted:
                if time.monotonic() > until_s:
                    raise api.Unclear(f"{self._virsh.name}: still {said} {self._virsh.deadline_s:g} s after `{verb}`")
                await asyncio.sleep(LOOK_EVERY_S)
        except Unread as problem:
            raise api.Unclear(f"{self._virsh.name}: {problem}") from None

    def command(self, verb: api.Verb) -> str:
        return self._virsh.commands.line(self._words(verb))

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        reads = [self._virsh.words("domstate", "--reason"), self._virsh.words("domstate")]
        changes = [] if use is api.Use.READ_ONLY else [self._words("stop"), self._words("start")]
        return await self._virsh.commands.permissions([Needed(argv) for argv in (*reads, *changes)])

    def _words(self, verb: api.Verb) -> list[str]:
        return self._virsh.words("start" if verb == "start" else "shutdown")


class LibvirtSize:
    """Memory and CPUs of one virtual machine, changed live up to its maximum and in its configuration."""

    class Settings(_Domain, kw_only=True, forbid_unknown_fields=True):
        """The `size` table of a node."""

        live: bool = True
        """Change the size while it runs; false: shut it down first, which allows sizes above its current maximum."""

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._live = settings.live
        self._cpu = CpuUse()
        self._virsh = _Virsh(settings, context)
        self._node = context.name

    async def look(self) -> api.SizeView:
        """The size of a running machine, or the configured size of one that is off."""
        try:
            info = dict(_pairs(await self._virsh.ask("dominfo")))
            on = STATES.get(info.get("State", "")) is api.ServiceState.RUNNING
            counts = {(a, b): int(c) for a, b, c in COUNTS.findall(await self._virsh.ask("vcpucount"))}
            which = "live" if on else "config"
            size = api.Size(cpus=float(counts["current", which]), memory_bytes=_kib(info["Used memory"]))
            most = api.Size(cpus=float(counts["maximum", which]), memory_bytes=_kib(info["Max memory"]))
            in_use_bytes = await self._in_use_bytes() if on else 0
            used_s = info.get("CPU time", "").removesuffix("s")
            cpus_used = self._cpu.at(info["Id"], time.monotonic(), float(used_s) if on and used_s else None)
            forbidden = await self._virsh.commands.forbidden(self._words(size))
        except api.MALFORMED as problem:
            reason = f"unexpected output of virsh: {problem}"
            return api.SizeView(node=self._node, size=None, reason=reason, live=self._live)
        except Unread as problem:
            return api.SizeView(node=self._node, size=None, reason=str(problem), live=self._live)
        return api.SizeView(
            node=self._node,
            size=size,
            in_use_bytes=in_use_bytes,
            cpus_used=cpus_used,
            most=most if self._live else api.Size(),
            live=self._live,
            forbidden=forbidden,
        )

    async def resize(self, size: api.Size) -> None:
        for words in self._words(size):
            await self._virsh.commands.change(words)

    def resize_command(self, size: api.Size) -> str:
        return "\n".join(self._virsh.commands.line(words) for words in self._words(size))

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        needed = [Needed(self._virsh.words(verb)) for verb in ("dominfo", "vcpucount", "dommemstat")]
        if use is api.Use.ADMINISTRATOR:
            size = example((await self.look()).size)
            needed += [Needed.with_numbers(argv) for argv in self._words(size)]
        return await self._virsh.commands.permissions(needed)

    def _words(self, size: api.Size) -> list[list[str]]:
        require_from_outside(size, self._node, "a virtual machine")
        if size.cpus is not None and size.cpus != int(size.cpus):
            raise api.Refused(f"{self._node}: a virtual machine needs a whole number of CPUs, not {size.cpus:g}")
        commands = []
        if size.memory_bytes is not None:
            kib = str(size.memory_bytes // KIB)
            most = [] if self._live else [self._virsh.words("setmaxmem", kib, "--config")]
            commands += [*most, *(self._virsh.words("setmem", kib, where) for where in self._where)]
        if size.cpus is not None:
            count = str(int(size.cpus))
            most = [] if self._live else [self._virsh.words("setvcpus", count, "--maximum", "--config")]
            commands += [*most, *(self._virsh.words("setvcpus", count, where) for where in self._where)]
        return commands

    @property
    def _where(self) -> tuple[str, ...]:
        """Separate commands, because some drivers do not accept both at once; the configuration is changed last."""
        return ("--live", "--config") if self._live else ("--config",)

    async def _in_use_bytes(self) -> int | None:
        """Memory in use by the guest, as its balloon driver reports it; None without one."""
        done = await self._virsh.commands.completed(self._virsh.commands.words(self._virsh.words("dommemstat")))
        memory = dict(line.split() for line in done.stdout.splitlines() if len(line.split()) == 2)
        if "available" not in memory or not (unused := memory.get("usable", memory.get("unused"))):
            return None
        return (int(memory["available"]) - int(unused)) * KIB


def _pairs(text: str) -> list[tuple[str, str]]:
    pairs = (line.partition(":") for line in text.splitlines() if ":" in line)
    return [(name.strip(), value.strip()) for name, _, value in pairs]


def _kib(text: str) -> int:
    number, unit = text.split()
    if unit != "KiB":
        raise ValueError(f"{text!r} is not in KiB")
    return int(number) * KIB


PROVIDES = {"service": LibvirtService, "size": LibvirtSize}
