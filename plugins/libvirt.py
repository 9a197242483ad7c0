"""libvirt: a virtual machine as the service, size and disk of a node, through virsh on its hypervisor."""

import re
import time
from functools import partial

import msgspec

from console import api
from plugins._shared.disk.port import (
    CommandVolume,
    NodeDisk,
)
from plugins._shared.host.cgroups import MIN_SAMPLE_INTERVAL_S, CpuMeter, make_example_size, reject_config_only_fields
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import make_node_runner
from plugins._shared.host.sudo import SudoCommand
from plugins.systemd.boot import verify_guest_boot

SERVICE_STATES = {
    "running": api.ServiceState.RUNNING,
    "idle": api.ServiceState.RUNNING,
    "paused": api.ServiceState.RUNNING,
    "shut off": api.ServiceState.STOPPED,
    "crashed": api.ServiceState.STOPPED,
}
"""The states for the output of domstate; `in shutdown` and `pmsuspended` mean unknown."""
KIB = 1024
POLL_INTERVAL_S = 0.5
READ_DEFINITION_ARGUMENTS = ("dumpxml", "--inactive")
VCPU_COUNT_PATTERN = re.compile(r"^(maximum|current)\s+(config|live)\s+(\d+)$", re.MULTILINE)


class _DomainSettings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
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

    def __init__(self, settings: _DomainSettings, context: api.Context) -> None:
        self.name = settings.domain
        self.deadline_s = settings.deadline_s
        self.commands = make_node_runner(context, settings.deadline_s, host=settings.host, sudo=settings.sudo)
        self._connect = settings.connect

    def make_argv(self, verb: str, *arguments: str) -> list[str]:
        """The command with its arguments, without sudo."""
        return ["virsh", "--quiet", "--connect", self._connect, verb, self.name, *arguments]

    async def read(self, verb: str, *arguments: str) -> str:
        """The output of virsh. Raises ReadError."""
        return (await self.commands.read(self.make_argv(verb, *arguments), privileged=True)).strip()


class LibvirtService:
    """Starts and shuts down one virtual machine, without ever forcing it off."""

    class Settings(_DomainSettings, kw_only=True, forbid_unknown_fields=True):
        """The `service` table of a node."""

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._virsh = _Virsh(settings, context)
        self._node = context.name
        self._context = context
        self.service_name = f"libvirt {settings.domain}"
        self.hypervisor = f"{context.hosts.get(settings.host, settings.host)} {settings.connect}"
        self._change_argvs = [self._make_argv("stop"), self._make_argv("start")]

    async def look(self) -> api.ServiceView:
        try:
            output = await self._virsh.read("domstate", "--reason")
            forbidden = await self._virsh.commands.find_sudo_problem(self._change_argvs)
        except ReadError as problem:
            return api.ServiceView(node=self._node, state=api.ServiceState.UNKNOWN, reason=str(problem))
        status = re.sub(r" \(.*\)$", "", output)
        state = SERVICE_STATES.get(status, api.ServiceState.UNKNOWN)
        reason = "" if status == "running" else output
        return api.ServiceView(node=self._node, state=state, reason=reason, forbidden=forbidden or "")

    async def turn(self, verb: api.Verb) -> None:
        read_state = partial(self._virsh.read, "domstate")
        timeout_s = self._virsh.deadline_s
        target = api.ServiceState.RUNNING if verb == "start" else api.ServiceState.STOPPED
        try:
            if SERVICE_STATES.get(await read_state()) is target:
                return
            await self._virsh.commands.change(self._make_argv(verb))
            # `shutdown` only sends a request to the guest.
            state = await api.wait_until(
                read_state,
                timeout_s,
                holds=lambda state: SERVICE_STATES.get(state) is target,
                interval_s=POLL_INTERVAL_S,
            )
            if SERVICE_STATES.get(state) is not target:
                raise api.Unclear(f"{self._virsh.name}: still {state} {timeout_s:g} s after `{verb}`")
        except ReadError as problem:
            raise api.Unclear(f"{self._virsh.name}: {problem}") from None

    def command(self, verb: api.Verb) -> str:
        return self._virsh.commands.format_command(self._make_argv(verb))

    async def verify_configuration(self, node: str) -> api.Verification | None:
        return await verify_guest_boot(self, self._context)

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        reads = [self._virsh.make_argv("domstate", "--reason"), self._virsh.make_argv("domstate")]
        changes = [] if use is api.Use.READ_ONLY else self._change_argvs
        return await self._virsh.commands.list_permissions([SudoCommand(argv) for argv in (*reads, *changes)])

    def _make_argv(self, verb: api.Verb) -> list[str]:
        return self._virsh.make_argv("start" if verb == "start" else "shutdown")


class LibvirtResizer:
    """Memory and CPUs of one virtual machine, changed live up to its maximum and in its configuration."""

    class Settings(_DomainSettings, kw_only=True, forbid_unknown_fields=True):
        """The `size` table of a node."""

        live: bool = True
        """Change the size while it runs; false: shut it down first, which allows sizes above its current maximum."""

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._live = settings.live
        self._cpu = CpuMeter(MIN_SAMPLE_INTERVAL_S)
        self._virsh = _Virsh(settings, context)
        self._node = context.name
        self._fixed_maximums: frozenset[str] = frozenset()
        """The fields of a size whose maximum virsh cannot change, as last read."""

    async def look(self) -> api.SizeView:
        """The size of a running machine, or the configured size of one that is off."""
        try:
            info = _parse_pairs(await self._virsh.read("dominfo"))
            running = SERVICE_STATES.get(info.get("State", "")) is api.ServiceState.RUNNING
            counts = {(a, b): int(c) for a, b, c in VCPU_COUNT_PATTERN.findall(await self._virsh.read("vcpucount"))}
            scope = "live" if running else "config"
            size = api.Size(cpus=float(counts["current", scope]), memory_bytes=_parse_bytes(info["Used memory"]))
            max_size = api.Size(cpus=float(counts["maximum", scope]), memory_bytes=_parse_bytes(info["Max memory"]))
            in_use_bytes = await self._read_used_bytes() if running else 0
            used_s = info.get("CPU time", "").removesuffix("s")
            cpus_used = self._cpu.measure(info["Id"], time.monotonic(), float(used_s) if running and used_s else None)
            notes = () if self._live else await self._read_fixed_maximums()
            forbidden = await self._virsh.commands.find_sudo_problem(self._make_argvs(size))
        except api.MALFORMED as problem:
            reason = f"unexpected output of virsh: {problem}"
            return api.SizeView(node=self._node, size=None, reason=reason, live=self._live)
        except ReadError as problem:
            return api.SizeView(node=self._node, size=None, reason=str(problem), live=self._live)
        return api.SizeView(
            node=self._node,
            size=size,
            in_use_bytes=in_use_bytes,
            cpus_used=cpus_used,
            most=max_size
            if self._live
            else api.Size(**{name: getattr(max_size, name) for name in self._fixed_maximums}),
            live=self._live,
            forbidden=forbidden or "",
            notes=notes,
        )

    async def resize(self, size: api.Size) -> None:
        for position, argv in enumerate(self._make_argvs(size)):
            await self._virsh.commands.change(argv, is_first=position == 0)

    def resize_command(self, size: api.Size) -> str:
        return "\n".join(self._virsh.commands.format_command(argv) for argv in self._make_argvs(size))

    async def permissions(self, use: api.Use) -> tuple[api.Permission, ...]:
        commands = [SudoCommand(self._virsh.make_argv(verb)) for verb in ("dominfo", "vcpucount", "dommemstat")]
        if use is api.Use.ADMINISTRATOR:
            size = make_example_size((await self.look()).size)
            commands += [] if self._live else [SudoCommand(self._virsh.make_argv(*READ_DEFINITION_ARGUMENTS))]
            commands += [SudoCommand.with_number_wildcards(argv) for argv in self._make_argvs(size)]
        return await self._virsh.commands.list_permissions(commands)

    def _make_argvs(self, size: api.Size) -> list[list[str]]:
        reject_config_only_fields(size, self._node, "a virtual machine")
        if size.cpus is not None and size.cpus != int(size.cpus):
            raise api.Refused(f"{self._node}: a virtual machine needs a whole number of CPUs, not {size.cpus:g}")
        maximums = {}
        commands = []
        if size.memory_bytes is not None:
            kib = str(size.memory_bytes // KIB)
            maximums["memory_bytes"] = self._virsh.make_argv("setmaxmem", kib, "--config")
            commands += [self._virsh.make_argv("setmem", kib, scope) for scope in self._scopes]
        if size.cpus is not None:
            count = str(int(size.cpus))
            maximums["cpus"] = self._virsh.make_argv("setvcpus", count, "--maximum", "--config")
            commands += [self._virsh.make_argv("setvcpus", count, scope) for scope in self._scopes]
        # That of the CPUs comes first: if libvirt refuses it for a topology that was not read, nothing has changed.
        names = () if self._live else sorted(maximums.keys() - self._fixed_maximums)
        return [*(maximums[name] for name in names), *commands]

    async def _read_fixed_maximums(self) -> tuple[str, ...]:
        """Note which maximums NUMA cells or a CPU topology fix, and return the notes for a plan. Raises ReadError."""
        name = self._virsh.name
        if await self._virsh.commands.find_sudo_problem([self._virsh.make_argv(*READ_DEFINITION_ARGUMENTS)]):
            fix = "`watchkeeper config roles --use administrator` prints the sudo rule"
            return (f"Not checked: a CPU topology or NUMA cells of {name} may forbid the new size; {fix}.",)
        definition = await self._virsh.read(*READ_DEFINITION_ARGUMENTS)
        cpu = "".join(re.findall(r"^  <cpu[ >].*?^  </cpu>", definition, re.MULTILINE | re.DOTALL))
        if "<numa>" in cpu:
            self._fixed_maximums = frozenset({"cpus", "memory_bytes"})
            return (f"The NUMA cells of {name} limit its memory and CPUs; for more, use `virsh edit {name}`.",)
        if "<topology " in cpu:
            self._fixed_maximums = frozenset({"cpus"})
            return (f"The CPU topology of {name} limits its CPUs; for more, use `virsh edit {name}`.",)
        self._fixed_maximums = frozenset()
        return ()

    @property
    def _scopes(self) -> tuple[str, ...]:
        """The options that say where a size is set, with the configuration last.

        Each gets its own command, because some drivers do not accept both at once.
        """
        return ("--live", "--config") if self._live else ("--config",)

    async def _read_used_bytes(self) -> int | None:
        """Memory in use by the guest, as its balloon driver reports it; None without one."""
        result = await self._virsh.commands.run(self._virsh.make_argv("dommemstat"), privileged=True)
        memory = dict(line.split() for line in result.stdout.splitlines() if len(line.split()) == 2)
        if "available" not in memory or not (unused := memory.get("usable", memory.get("unused"))):
            return None
        return (int(memory["available"]) - int(unused)) * KIB


class _Drive(CommandVolume):
    def __init__(self, virsh: _Virsh, name: str) -> None:
        def make_grow_argv(size_bytes: int) -> list[str]:
            return virsh.make_argv("blockresize", name, f"{size_bytes}B")  # a number alone means KiB

        super().__init__(virsh.commands, make_grow_argv, [virsh.make_argv("domblkinfo", name)])
        self._read_info = partial(virsh.read, "domblkinfo", name)

    async def read_size(self) -> int:
        await super().read_size()
        return int(_parse_pairs(await self._read_info())["Capacity"])


class LibvirtDisk(NodeDisk):
    """Enlarges a drive of a running machine, and the layers on it."""

    class Settings(_DomainSettings, kw_only=True, forbid_unknown_fields=True):
        """The `disk` table of a node."""

        drive: str
        """Its target in `virsh domblklist`, such as `vdb`."""
        device: str = ""
        """Its path inside the node; needed if several disks have the same size."""
        node_sudo: bool = True
        """Run the commands inside the node with `sudo -n`."""

        def __post_init__(self) -> None:
            super().__post_init__()
            if not re.fullmatch(r"[sv]d[a-z]+", self.drive):
                raise ValueError(f"drive {self.drive!r}: expected a VirtIO or SCSI target, such as vdb or sda")

    def __init__(self, settings: Settings, context: api.Context) -> None:
        drive = _Drive(_Virsh(settings, context), settings.drive)
        super().__init__(context, drive, sudo=settings.node_sudo, device=settings.device)


def _parse_pairs(text: str) -> dict[str, str]:
    pairs = (line.partition(":") for line in text.splitlines() if ":" in line)
    return {name.strip(): value.strip() for name, _, value in pairs}


def _parse_bytes(text: str) -> int:
    number, unit = text.split()
    if unit != "KiB":
        raise ValueError(f"{text!r} is not in KiB")
    return int(number) * KIB


PROVIDES = {"service": LibvirtService, "size": LibvirtResizer, "disk": LibvirtDisk}
