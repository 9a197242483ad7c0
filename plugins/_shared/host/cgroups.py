"""Limits and usage of a service, read from its cgroup (v2 or v1), and the size of the whole host."""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import PurePosixPath

from console.api import MALFORMED, Immutable, Size, parse_digits
from plugins._shared.host.node_commands import Commands, Unread

ROOT = "/sys/fs/cgroup"
LIMITS = (
    "{}/memory.max",
    "{}/cpu.max",
    "memory/{}/memory.limit_in_bytes",
    "cpu/{}/cpu.cfs_quota_us",
    "cpu/{}/cpu.cfs_period_us",
)
"""The files of cgroup v2, then those of v1."""
USAGE = ("{}/memory.current", "{}/cpu.stat", "memory/{}/memory.usage_in_bytes", "cpuacct/{}/cpuacct.usage")
UPTIME = "/proc/uptime"
MEASURED_S = 1.0
"""The shortest interval in seconds for measuring CPU use; the host's uptime has a resolution of 0.01 s."""
KIB = 1024
BEYOND_BYTES = 2**62
"""Values from here on mean "no limit" in v1."""


async def whole_host(commands: Commands) -> Size:
    """Memory and CPUs of the whole host. Raises Unread."""
    memory = await commands.read(["cat", "/proc/meminfo"])
    kib = next(
        (parse_digits(words[1]) for line in memory.splitlines() if (words := [*line.split(), ""])[0] == "MemTotal:"),
        None,
    )
    cpus = parse_digits((await commands.read(["nproc", "--all"])).strip())
    if kib is None or cpus is None:
        raise Unread(f"cannot read the memory and the number of CPUs of {commands.where}")
    return Size(cpus=float(cpus), memory_bytes=kib * KIB)


async def cgroup_of(commands: Commands, process_id: int) -> str:
    """The cgroup path of a process; that of the memory controller if there are several. Raises Unread."""
    lines = (await commands.read(["cat", f"/proc/{process_id}/cgroup"])).splitlines()
    groups = {names: path for _, names, path in (line.split(":", 2) for line in lines if line.count(":") >= 2)}
    if found := groups.get("memory") or groups.get(""):
        return found
    raise Unread(f"cannot find the cgroup of process {process_id} on {commands.where}")


class Usage(Immutable):
    """Limits and usage of a service."""

    size: Size
    """Its limits; None without a limit."""
    memory_bytes: int | None = None
    """Memory in use; None if the kernel does not count it."""
    cpus: float | None = None
    """CPUs used since the previous reading; None for the first one, or if the kernel does not count them."""


class CpuUse:
    """Measures the CPUs in use from a counter of CPU time."""

    def __init__(self) -> None:
        self._since: tuple[str, float, float] | None = None
        """The previous reading: what was counted, the time, and the CPU time, both in seconds."""
        self._cpus: float | None = None

    def at(self, counted: str, now_s: float, used_s: float | None) -> float | None:
        """CPUs used since the previous reading; None for the first one, and after a restart."""
        if used_s is None:
            self._since = self._cpus = None
            return None
        name, then_s, used_then_s = self._since or ("", 0.0, 0.0)
        if name != counted or now_s < then_s or used_s < used_then_s:  # the service or its host has restarted
            self._since, self._cpus = (counted, now_s, used_s), None
        elif now_s - then_s >= MEASURED_S:
            self._since, self._cpus = (counted, now_s, used_s), (used_s - used_then_s) / (now_s - then_s)
        return self._cpus


class Meter:
    """Reads the cgroup of one service, and measures its CPU use between two readings."""

    def __init__(self, commands: Commands) -> None:
        self._commands = commands
        self._cpu = CpuUse()

    async def read(self, cgroup: str) -> Usage:
        """Limits and usage, read with one command. Raises Unread."""
        group = PurePosixPath(cgroup.strip("/"))
        above = [one for one in group.parents if one.name]
        paths = [UPTIME, *_paths(group, LIMITS + USAGE), *(path for one in above for path in _paths(one, LIMITS))]
        # Each version has only some of these files: `head` prints those that exist.
        found = _files((await self._commands.completed(["head", "-v", "-n", "1", *paths])).stdout)
        try:
            # The limits of parent groups apply too, such as those of a systemd slice.
            limits = [_limits(_values(one, found)) for one in (group, *above)]
            values, uptime_s = _values(group, found), float(found.get(UPTIME, "0").split()[0])
            return Usage(_least(limits), _memory_bytes(values), self._cpu.at(cgroup, uptime_s, _cpu_s(values)))
        except MALFORMED as problem:
            where = self._commands.where
            raise Unread(f"cannot read the limits of {cgroup} on {where}: {problem}") from None


def filled(size: Size, host: Size) -> Size:
    """The size of the service; without a limit that of the whole host."""
    return Size(
        cpus=host.cpus if size.cpus is None else size.cpus,
        memory_bytes=host.memory_bytes if size.memory_bytes is None else min(size.memory_bytes, host.memory_bytes or 0),
    )


def _paths(group: PurePosixPath, files: Iterable[str]) -> list[str]:
    return [f"{ROOT}/{file.format(group)}" for file in files]


def _values(group: PurePosixPath, found: Mapping[str, str]) -> dict[str, str]:
    """The values found for one cgroup, by file name."""
    return {path.rpartition("/")[2]: found[path] for path in _paths(group, LIMITS + USAGE) if path in found}


def _least(limits: Sequence[Size]) -> Size:
    return Size(
        cpus=min((one.cpus for one in limits if one.cpus is not None), default=None),
        memory_bytes=min((one.memory_bytes for one in limits if one.memory_bytes is not None), default=None),
    )


def _files(text: str) -> dict[str, str]:
    """The first line of each file, by path, from the output of `head -v`."""
    found, path = {}, ""
    for line in text.splitlines():
        if line.startswith("==> ") and line.endswith(" <=="):
            path = line[4:-4]
        elif line and path:
            found[path] = line.strip()
    return found


def _limits(values: Mapping[str, str]) -> Size:
    return _v2(values) if "memory.max" in values or "cpu.max" in values else _v1(values)


def _v2(values: Mapping[str, str]) -> Size:
    limit, (quota, _, period) = values.get("memory.max", "max"), values.get("cpu.max", "max").partition(" ")
    return Size(
        cpus=None if quota == "max" else int(quota) / int(period),
        memory_bytes=None if limit == "max" else int(limit),
    )


def _v1(values: Mapping[str, str]) -> Size:
    limit, quota = int(values.get("memory.limit_in_bytes", BEYOND_BYTES)), int(values.get("cpu.cfs_quota_us", -1))
    return Size(
        cpus=quota / int(values["cpu.cfs_period_us"]) if quota > 0 else None,
        memory_bytes=limit if limit < BEYOND_BYTES else None,
    )


def _memory_bytes(values: Mapping[str, str]) -> int | None:
    current = values.get("memory.current", values.get("memory.usage_in_bytes"))
    return None if current is None else int(current)


def _cpu_s(values: Mapping[str, str]) -> float | None:
    """CPU time of the group's processes since it was created."""
    if values.get("cpu.stat", "").startswith("usage_usec "):  # v1 has a file of that name with other contents
        return int(values["cpu.stat"].split()[1]) / 1e6
    return int(values["cpuacct.usage"]) / 1e9 if "cpuacct.usage" in values else None
