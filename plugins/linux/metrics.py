"""Size, load and CPU time of a host."""

from collections.abc import Sequence

from console import api
from plugins._shared.host.facts import Fact, ReadError
from plugins._shared.host.scripts import load_script

BOOT_ID_FILE = "/proc/sys/kernel/random/boot_id"
HOST_METRICS_COMMAND = ("sh", "-c", load_script(__file__, "metrics.sh"))
MAX_EXCERPT_LENGTH = 60
TICKS_PER_S = 100
"""The unit of /proc/stat, USER_HZ: the same on every architecture that is in use."""


class CpuTime(api.Immutable):
    """CPU seconds used so far by a whole machine or one container."""

    boot_id: str
    """The boot ID of the kernel: two nodes with the same one run on one machine."""
    cgroup: str
    """The container that was measured; empty for the whole machine."""
    used_s: float
    uptime_s: float

    def includes_cpu_time_of(self, other: CpuTime) -> bool:
        """Whether the CPU time of another node is a part of this one."""
        return self.boot_id == other.boot_id and self.cgroup in ("", other.cgroup)


class HostMetrics(Fact[tuple[api.HostView, CpuTime | None]]):
    """The size, load and CPU time of a host. The kernel has them in its memory, so no disk can delay the read."""

    node: str

    may_fail = True

    def make_argv(self) -> Sequence[str]:
        return HOST_METRICS_COMMAND

    def parse(self, result: api.Completed) -> tuple[api.HostView, CpuTime | None]:
        try:
            return parse_host_view(self.node, result.stdout), parse_cpu_time(result.stdout)
        except ValueError as problem:
            stderr = result.stderr.strip()[:MAX_EXCERPT_LENGTH]
            raise ReadError(f"unexpected output: {problem}" + (f"; on stderr: {stderr}" if stderr else "")) from None


class RootDisk(Fact[tuple[int, int]]):
    """The usable size of the root file system, and its used part, in bytes.

    The blocks that are reserved for root do not count, because a service finds the disk full without them.
    """

    def make_argv(self) -> Sequence[str]:
        return "df", "-P", "-k", "/"

    def parse(self, result: api.Completed) -> tuple[int, int]:
        [line] = [line for line in result.stdout.splitlines() if line.endswith(" /")]
        _, _, used_kib, available_kib, _, _ = line.rsplit(maxsplit=5)
        used_bytes = _parse_int(used_kib) * 1024
        return used_bytes + _parse_int(available_kib) * 1024, used_bytes


def parse_host_view(node: str, text: str) -> api.HostView:
    """The observation from the output of the command. Raises ValueError."""
    lines = text.splitlines()
    memory_kib = dict(_parse_meminfo_line(line) for line in lines if line.startswith(("MemTotal:", "MemAvailable:")))
    load = [fields for line in lines if len(fields := line.split()) == 5 and "/" in fields[3]]
    if len(memory_kib) != 2 or len(load) != 1:
        excerpt = text[:MAX_EXCERPT_LENGTH]
        raise ValueError(f"a value of nproc, /proc/meminfo or /proc/loadavg is missing in {excerpt!r}")
    return api.HostView(
        node=node,
        health=api.Health.UP,
        cpus=_parse_int(lines[0]),
        memory_bytes=memory_kib["MemTotal"] * 1024,
        # Without the kernel's caches: they are freed when a program needs the memory.
        memory_used_bytes=(memory_kib["MemTotal"] - memory_kib["MemAvailable"]) * 1024,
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
