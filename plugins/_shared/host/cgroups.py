"""Memory and CPUs of a host and of a service, whose limits and usage are read from its cgroup (v2 or v1)."""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import PurePosixPath

from console.api import Completed, Immutable, Refused, Size, SizeView, run_together
from plugins._shared.host.facts import CpuCount, Fact, ReadError, TotalMemory
from plugins._shared.host.node_commands import CommandRunner, reject_malformed

CGROUP_ROOT = "/sys/fs/cgroup"
LIMIT_FILES = (
    "{}/memory.max",
    "{}/cpu.max",
    "memory/{}/memory.limit_in_bytes",
    "cpu/{}/cpu.cfs_quota_us",
    "cpu/{}/cpu.cfs_period_us",
)
"""The files of cgroup v2, then those of v1."""
USAGE_FILES = (
    *("{}/memory.current", "{}/memory.stat", "{}/cpu.stat"),
    *("memory/{}/memory.usage_in_bytes", "memory/{}/memory.stat", "cpuacct/{}/cpuacct.usage"),
)
UPTIME_FILE = "/proc/uptime"
MIN_SAMPLE_INTERVAL_S = 1.0
"""The shortest time over which CPU use is measured. The host's uptime has a resolution of only 0.01 s."""
UNLIMITED_BYTES = 2**62
"""Values from here on mean "no limit" in v1."""
GIB = 2**30
CONFIG_ONLY_FIELDS = {"cache_bytes": "cache", "workers": "workers"}
"""Fields of a size that cannot be set without editing the configuration of the service."""


async def read_host_size(commands: CommandRunner) -> Size:
    """Return the CPUs and the memory of a host. Raises ReadError."""
    cpus, memory_bytes = await run_together(commands.read_fact(CpuCount()), commands.read_fact(TotalMemory()))
    return Size(cpus=float(cpus), memory_bytes=memory_bytes)


class KernelFiles(Fact[dict[str, str]]):
    """The beginning of those of these files that exist, by path."""

    paths: Sequence[str]

    may_fail = True

    def make_argv(self) -> Sequence[str]:
        return "head", "-v", "-n", "100", *self.paths

    def parse(self, result: Completed) -> dict[str, str]:
        return _parse_head_output(result.stdout)


async def find_cgroup(commands: CommandRunner, process_id: int) -> str:
    """The cgroup path of a process; that of the memory controller if there are several. Raises ReadError."""
    lines = (await commands.read(["cat", f"/proc/{process_id}/cgroup"])).splitlines()
    groups = {names: path for _, names, path in (line.split(":", 2) for line in lines if line.count(":") >= 2)}
    if cgroup := groups.get("memory") or groups.get(""):
        return cgroup
    raise ReadError(f"cannot find the cgroup of process {process_id} on {commands.host_label}")


class CgroupUsage(Immutable):
    """Limits and usage of a service."""

    limits: Size
    """Its limits; None without a limit."""
    used_memory_bytes: int | None = None
    """Memory in use, without the page cache; None if the kernel does not count it."""
    used_cpus: float | None = None
    """CPUs used since the previous reading; None for the first one, or if the kernel does not count them."""

    def to_view(self, node: str, host: Size, *, live: bool, forbidden: str) -> SizeView:
        return SizeView(
            node=node,
            size=get_effective_size(self.limits, host),
            in_use_bytes=self.used_memory_bytes,
            cpus_used=self.used_cpus,
            most=host,
            live=live,
            forbidden=forbidden,
        )


class CpuMeter:
    """Measures the CPUs in use from a counter of CPU time."""

    def __init__(self, min_interval_s: float) -> None:
        self._min_interval_s = min_interval_s
        self._previous: tuple[str, float, float] | None = None
        """The previous reading: counter ID, time and CPU time, both in seconds."""
        self._cpus: float | None = None

    def measure(self, counter_id: str, now_s: float, used_s: float | None) -> float | None:
        """CPUs used since the previous reading; None for the first one, and after a restart."""
        if used_s is None:
            self._previous = None
            self._cpus = None
            return None
        last_id, last_s, last_used_s = self._previous or ("", 0.0, 0.0)
        if last_id != counter_id or now_s < last_s or used_s < last_used_s:  # the service or its host has restarted
            self._previous = (counter_id, now_s, used_s)
            self._cpus = None
        elif now_s - last_s >= self._min_interval_s:
            self._previous = (counter_id, now_s, used_s)
            self._cpus = (used_s - last_used_s) / (now_s - last_s)
        return self._cpus


class CgroupMeter:
    """Reads the cgroup of one service, and measures its CPU use between two readings."""

    def __init__(self, commands: CommandRunner) -> None:
        self._commands = commands
        self._cpu = CpuMeter(MIN_SAMPLE_INTERVAL_S)

    async def read(self, cgroup: str) -> CgroupUsage:
        """Limits and usage, read with one command. Raises ReadError."""
        group = PurePosixPath(cgroup.strip("/"))
        parents = [parent for parent in group.parents if parent.name]
        paths = [UPTIME_FILE, *_list_paths(group, LIMIT_FILES + USAGE_FILES)]
        paths += [path for parent in parents for path in _list_paths(parent, LIMIT_FILES)]
        contents = await self._commands.read_fact(KernelFiles(paths))  # each version has only some of them
        with reject_malformed(f"cannot read the limits of {cgroup} on {self._commands.host_label}"):
            # The limits of parent groups apply too, such as those of a systemd slice.
            limits = [_parse_limits(_select_values(level, contents)) for level in (group, *parents)]
            values = _select_values(group, contents)
            uptime_s = float(contents.get(UPTIME_FILE, "0").split()[0])
            cpus = self._cpu.measure(cgroup, uptime_s, _parse_cpu_s(values))
            return CgroupUsage(_find_lowest(limits), _parse_memory_bytes(values), cpus)


def get_effective_size(size: Size, host: Size) -> Size:
    """The size of the service; without a limit that of the whole host."""
    return Size(
        cpus=host.cpus if size.cpus is None else size.cpus,
        memory_bytes=host.memory_bytes if size.memory_bytes is None else min(size.memory_bytes, host.memory_bytes or 0),
    )


def reject_config_only_fields(size: Size, node: str, kind: str) -> None:
    """Raises Refused for values that a `kind` (a unit, a container) does not have."""
    for field, label in CONFIG_ONLY_FIELDS.items():
        if getattr(size, field) is not None:
            raise Refused(f"{node}: {kind} has no {label}: set it in the configuration file of the service")


def make_example_size(size: Size | None) -> Size:
    """Memory and CPUs for an example of a change: those of this size, if they are known."""
    return Size(memory_bytes=(size and size.memory_bytes) or GIB, cpus=(size and size.cpus) or 1.0)


def _list_paths(group: PurePosixPath, files: Iterable[str]) -> list[str]:
    return [f"{CGROUP_ROOT}/{file.format(group)}" for file in files]


def _select_values(group: PurePosixPath, contents: Mapping[str, str]) -> dict[str, str]:
    """The values found for one cgroup, by file name."""
    paths = _list_paths(group, LIMIT_FILES + USAGE_FILES)
    return {path.rpartition("/")[2]: contents[path] for path in paths if path in contents}


def _find_lowest(limits: Sequence[Size]) -> Size:
    return Size(
        cpus=min((size.cpus for size in limits if size.cpus is not None), default=None),
        memory_bytes=min((size.memory_bytes for size in limits if size.memory_bytes is not None), default=None),
    )


def _parse_head_output(text: str) -> dict[str, str]:
    """The text of each file, by path, from the output of `head -v`."""
    contents = dict[str, str]()
    path = ""
    for line in text.splitlines():
        if line.startswith("==> ") and line.endswith(" <=="):
            path = line[4:-4]
        elif line and path:
            contents[path] = "\n".join((contents.get(path, ""), line)).strip()
    return contents


def _parse_limits(values: Mapping[str, str]) -> Size:
    return _parse_v2(values) if "memory.max" in values or "cpu.max" in values else _parse_v1(values)


def _parse_v2(values: Mapping[str, str]) -> Size:
    limit = values.get("memory.max", "max")
    (quota, _, period) = values.get("cpu.max", "max").partition(" ")
    return Size(
        cpus=None if quota == "max" else int(quota) / int(period),
        memory_bytes=None if limit == "max" else int(limit),
    )


def _parse_v1(values: Mapping[str, str]) -> Size:
    limit = int(values.get("memory.limit_in_bytes", UNLIMITED_BYTES))
    quota = int(values.get("cpu.cfs_quota_us", -1))
    return Size(
        cpus=quota / int(values["cpu.cfs_period_us"]) if quota > 0 else None,
        memory_bytes=limit if limit < UNLIMITED_BYTES else None,
    )


def _parse_memory_bytes(values: Mapping[str, str]) -> int | None:
    """Return the memory in use without cached files, which the kernel drops to meet a lower limit.

    Its counter `file` is not used, because that also includes shared memory.
    """
    current = values.get("memory.current", values.get("memory.usage_in_bytes"))
    counters = dict(line.split() for line in values.get("memory.stat", "").splitlines())
    # In v1, only the totals include the groups below this one.
    cached = (counters.get(f"total_{name}", counters.get(name, "0")) for name in ("active_file", "inactive_file"))
    return None if current is None else max(0, int(current) - sum(map(int, cached)))


def _parse_cpu_s(values: Mapping[str, str]) -> float | None:
    """CPU time of the group's processes since it was created."""
    if values.get("cpu.stat", "").startswith("usage_usec "):  # v1 has a file of that name with other contents
        return int(values["cpu.stat"].split()[1]) / 1e6
    return int(values["cpuacct.usage"]) / 1e9 if "cpuacct.usage" in values else None
