"""Reads the Linux host of a known node: its load, application, request path, next boot, and clues to faults."""

import asyncio
import shlex
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from console import api
from console.internal_api import NamedService, RequestPath
from plugins._shared.host.cgroups import CpuMeter
from plugins._shared.host.facts import ReadError
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.text import fetch_raw_document
from plugins.linux.clues import read_host_clues
from plugins.linux.data_disk import DataDiskMeter
from plugins.linux.installation import LinuxInstallation
lazy from plugins.linux.database_access.reader import read_access
lazy from plugins.linux.reboot import LinuxBoot
lazy from plugins.linux.request_path.reader import read_application_start, read_request_path

from .metrics import HOST_METRICS_COMMAND, CpuTime, HostMetrics, RootDisk

MIN_SAMPLE_INTERVAL_S = 2.0
"""The shortest time over which CPU use is measured. In a shorter one, a single short task looks like a busy host."""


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
        """Return the size and the load of a host.

        A disk that cannot be read is left out, and does not hide the rest.
        """
        commands = CommandRunner(shell, self._deadline_s)
        try:
            view, (disk_bytes, used_bytes), data_disk = await api.run_together(
                self._read_metrics(commands, node), self._read_root_disk(commands), self._read_data_disk(commands, node)
            )
        except ReadError as problem:
            return api.HostView(node=node, health=api.Health.UNKNOWN, reason=problem.reason)
        return replace(view, disk_bytes=disk_bytes, disk_used_bytes=used_bytes, data_disk=data_disk)

    async def read_request_path(
        self, node: str, ports: Collection[int], services: Sequence[NamedService]
    ) -> RequestPath:
        return await read_request_path(self._context, node, ports, services)

    async def read_application_start(
        self, node: str, ports: Collection[int], services: Sequence[NamedService]
    ) -> api.ApplicationStart:
        return await read_application_start(self._context, node, ports, services)

    async def _read_metrics(self, commands: CommandRunner, node: str) -> api.HostView:
        """Return the metrics within the deadline, without the extra seconds of a CommandRunner. Raises ReadError."""
        try:
            async with asyncio.timeout(self._deadline_s):
                view, cpu_time = await commands.read_fact(HostMetrics(node))
        except TimeoutError:
            raise ReadError(api.describe_timeout(self._deadline_s)) from None
        return replace(view, cpus_used=self._measure_cpus(node, cpu_time))

    async def _read_root_disk(self, commands: CommandRunner) -> tuple[int | None, int | None]:
        with suppress(ReadError, TimeoutError):
            async with asyncio.timeout(self._deadline_s):
                return await commands.read_fact(RootDisk())
        return None, None

    async def _read_data_disk(self, commands: CommandRunner, node: str) -> api.DataDiskUsage | None:
        meter = self._disk_meters.get(node)
        return await meter.measure(commands, self._deadline_s) if meter else None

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
        shells = self._context.shells
        if shells is None or node not in self._context.hosts:
            raise api.ShellError(f"{node} has no shell: set `ssh` of the node")
        return await read_access(shells.on(self._context.hosts[node]), node, is_running_by_address, node_plugins)

    def make_host_boot(self, node: str) -> LinuxBoot:
        return LinuxBoot(self._context, node)

    async def raw(self, node: str) -> tuple[api.RawDocument, ...]:
        argvs = HOST_METRICS_COMMAND, RootDisk().make_argv()
        title = f"nproc, /proc/meminfo, /proc/loadavg, CPU time; {shlex.join(argvs[1])}  on {node}"
        shells = self._context.shells
        host = self._context.hosts.get(node)
        if shells is None or host is None:
            return (api.RawDocument(title=title, problem=f"{node} has no shell: set `ssh` of the node"),)

        async def fetch() -> str:
            parts = []
            for result in await api.run_together(*map(CommandRunner(shells.on(host), self._deadline_s).run, argvs)):
                parts += [result.stdout, f"(exit status {result.status})" if result.status else "", result.stderr]
            return "\n".join(part.strip("\n") for part in parts if part)

        return (await fetch_raw_document(title, fetch, (api.ShellError,)),)


PROVIDES = {"application": LinuxInstallation, "facts": Linux}
