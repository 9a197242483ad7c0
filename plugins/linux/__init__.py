"""Size, load and CPU use of a Linux host, read by one command through its shell."""

import asyncio
import shlex
from collections.abc import Mapping, Sequence
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from console import api
from plugins._shared.host.cgroups import CpuMeter
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.text import fetch_raw_document
from plugins.linux.clues import read_host_clues
from plugins.linux.data_disk import DataDiskMeter
from plugins.linux.installation import LinuxInstallation

BOOT_ID_FILE = "/proc/sys/kernel/random/boot_id"
HOST_METRICS_COMMAND = (
    *("sh", "-c"),
    "nproc; cat /proc/meminfo /proc/loadavg; df -P -k /; cd /sys/fs/cgroup; ls -di . cpuacct/; "
    f"grep -sm 1 '' /proc/stat /proc/uptime {BOOT_ID_FILE} "
    "cgroup.type cpu.stat cpuacct/cgroup.sane_behavior cpuacct/cpuacct.usage",
)
MAX_EXCERPT_LENGTH = 60
TICKS_PER_S = 100
"""The unit of /proc/stat, USER_HZ: the same on every architecture that is in use."""
MIN_SAMPLE_INTERVAL_S = 2.0
"""Over a shorter interval, a single short task looks like a busy host."""


class CpuTime(api.Immutable):
    """CPU seconds used so far by a whole machine or one container."""

    boot_id: str
    """The boot ID of the kernel: two nodes with the same one run on one machine."""
    cgroup: str
    """The container that was measured; empty for the whole machine."""
    used_s: float
    uptime_s: float

    def includes_cpu_time_of(self, other: "CpuTime") -> bool:
        """Whether the CPU time of another node is a part of this one."""
        return self.boot_id == other.boot_id and self.cgroup in ("", other.cgroup)


class Linux:
    """Reads CPUs, memory, the root disk, a member's data disk, the load and the CPU use."""

    class Settings(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
        """The `[facts]` table."""

        deadline_s: float = 5.0

        def __post_init__(self) -> None:
            if self.deadline_s <= 0:
                raise ValueError("deadline_s must be more than 0")

    def __init__(self, settings: Settings, context: api.Context) -> None:
        self._deadline_s = settings.deadline_s
        self._context = context
        self._cpu_times: dict[str, CpuTime] = {}
        self._meters: dict[str, CpuMeter] = {}
        self._disk_meters = {line.name: DataDiskMeter(line) for line in context.lines if "member" in line.roles}

    async def look(self, node: str, shell: api.Shell) -> api.HostView:
        meter = self._disk_meters.get(node)
        try:
            completed = await self._read_metrics(shell, meter)
            view = parse_host_view(node, completed.stdout)
            view = replace(view, data_disk=meter.parse(completed.stdout) if meter else None)
            return replace(view, cpus_used=self._measure_cpus(node, parse_cpu_time(completed.stdout)))
        except api.ShellError as problem:
            reason = str(problem)
        except ValueError as problem:
            stderr = completed.stderr.strip()[:MAX_EXCERPT_LENGTH]
            reason = f"unexpected output: {problem}" + (f"; on stderr: {stderr}" if stderr else "")
        return api.HostView(node=node, health=api.Health.UNKNOWN, reason=reason)

    def _measure_cpus(self, node: str, time: CpuTime | None) -> float | None:
        """Busy CPUs since the previous reading; None for the first one, or if the number includes other nodes."""
        if time is None:
            self._cpu_times.pop(node, None)
            self._meters.pop(node, None)
            return None
        self._cpu_times[node] = time
        meter = self._meters.setdefault(node, CpuMeter(MIN_SAMPLE_INTERVAL_S))
        cpus = meter.measure(f"{time.boot_id} {time.cgroup}", time.uptime_s, time.used_s)
        others = (other for name, other in self._cpu_times.items() if name != node)
        return None if any(map(time.includes_cpu_time_of, others)) else cpus

    async def read_clues(self, node: str, period_s: float, paths: Sequence[str] = ()) -> list[api.Clue]:
        return await read_host_clues(self._context, node, period_s, paths)

    async def read_database_access(
        self, node: str, is_running_by_address: Mapping[str, bool], node_plugins: Sequence[object]
    ) -> api.DatabaseAccess:
        from plugins.linux.database_access.reader import read_access  # noqa: PLC0415 - no start needs it

        shells = self._context.shells
        if shells is None or node not in self._context.hosts:
            raise api.ShellError(f"{node} has no shell: set `ssh` of the node")
        return await read_access(shells.on(self._context.hosts[node]), node, is_running_by_address, node_plugins)

    async def raw(self, node: str) -> tuple[api.RawDocument, ...]:
        title = f"{shlex.join(HOST_METRICS_COMMAND)}  on {node}"
        shells = self._context.shells
        host = self._context.hosts.get(node)
        if shells is None or host is None:
            return (api.RawDocument(title=title, problem=f"{node} has no shell: set `ssh` of the node"),)

        async def fetch() -> str:
            result = await self._read_metrics(shells.on(host))
            parts = [result.stdout, f"(exit status {result.status})" if result.status else "", result.stderr]
            return "\n".join(part.strip("\n") for part in parts if part)

        return (await fetch_raw_document(title, fetch, (api.ShellError,)),)

    async def _read_metrics(self, shell: api.Shell, meter: DataDiskMeter | None = None) -> api.Completed:
        """Without the extra seconds of a CommandRunner. Raises ShellError."""
        try:
            async with asyncio.timeout(self._deadline_s):
                if meter:
                    with suppress(TimeoutError):  # half of the time is left for the facts
                        async with asyncio.timeout(self._deadline_s / 2):
                            await meter.search_path(CommandRunner(shell, self._deadline_s))
                argv = meter.extend_command(HOST_METRICS_COMMAND) if meter else HOST_METRICS_COMMAND
                return await shell.run(argv, timeout_s=self._deadline_s)
        except TimeoutError:
            raise api.ShellError(api.describe_timeout(self._deadline_s)) from None


def parse_host_view(node: str, text: str) -> api.HostView:
    """The observation from the output of the command. Raises ValueError."""
    lines = text.splitlines()
    memory_kib = dict(_parse_meminfo_line(line) for line in lines if line.startswith(("MemTotal:", "MemAvailable:")))
    load = [fields for line in lines if len(fields := line.split()) == 5 and "/" in fields[3]]
    disk = [line.rsplit(maxsplit=5) for line in lines if line.endswith(" /")]
    if len(memory_kib) != 2 or len(load) != 1 or len(disk) != 1 or len(disk[0]) != 6:
        excerpt = text[:MAX_EXCERPT_LENGTH]
        raise ValueError(f"a value of nproc, /proc/meminfo, /proc/loadavg or df is missing in {excerpt!r}")
    _, disk_kib, disk_used_kib, *_ = disk[0]
    return api.HostView(
        node=node,
        health=api.Health.UP,
        cpus=_parse_int(lines[0]),
        memory_bytes=memory_kib["MemTotal"] * 1024,
        # Without the kernel's caches: they are freed when a program needs the memory.
        memory_used_bytes=(memory_kib["MemTotal"] - memory_kib["MemAvailable"]) * 1024,
        disk_bytes=_parse_int(disk_kib) * 1024,
        disk_used_bytes=_parse_int(disk_used_kib) * 1024,
        load1=float(load[0][0]),
        boot_id=next((line.partition(":")[2] for line in lines if line.startswith(f"{BOOT_ID_FILE}:")), ""),
    )


def parse_cpu_time(text: str) -> CpuTime | None:
    """The CPU time in the output: of the container that the shell is in, else of the whole machine."""
    lines = text.splitlines()
    files = {path: value for path, colon, value in (line.partition(":") for line in lines) if colon}
    inodes = {fields[1]: fields[0] for line in lines if len(fields := line.split()) == 2}
    try:
        boot_id = files[BOOT_ID_FILE]
        uptime_s = float(files["/proc/uptime"].split()[0])
        # Linux has cgroup.type in every group but the root group, and v1's cgroup.sane_behavior in the root group only.
        if "cgroup.type" in files:
            return CpuTime(boot_id, inodes["."], int(files["cpu.stat"].removeprefix("usage_usec ")) / 1e6, uptime_s)
        if "cpuacct/cpuacct.usage" in files and "cpuacct/cgroup.sane_behavior" not in files:
            return CpuTime(boot_id, inodes["cpuacct/"], int(files["cpuacct/cpuacct.usage"]) / 1e9, uptime_s)
        user, nice, system, _idle, _iowait, irq, softirq = map(int, files["/proc/stat"].split()[1:8])
        return CpuTime(boot_id, "", (user + nice + system + irq + softirq) / TICKS_PER_S, uptime_s)
    except api.MALFORMED:
        return None


def _parse_int(text: str) -> int:
    if (number := api.parse_digits(text)) is None:
        raise ValueError(f"{text[:MAX_EXCERPT_LENGTH]!r} is not a number")
    return number


def _parse_meminfo_line(line: str) -> tuple[str, int]:
    match line.replace(":", " ").split():
        case [name, amount, "kB"]:
            return name, _parse_int(amount)
    raise ValueError(f"{line[:MAX_EXCERPT_LENGTH]!r} is not a line of /proc/meminfo")


PROVIDES = {"application": LinuxInstallation, "facts": Linux}
