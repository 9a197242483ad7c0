"""Memory, open files, tasks and CPU time, against the limits of the units and of the host."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence

from console.api import Clue, ClueKind, Resource
from plugins._shared.host.event_times import SECONDS
from plugins.linux.clues.report import NUMBER, Report, format_size
from plugins.linux.clues.units import Unit, parse_processes

FULL_SHARE = 0.9
"""From this share on, a limit counts as reached. Use moves just below it, as each failed request frees something."""
MIN_AVAILABLE_MEMORY_SHARE = 0.04
BUSY_CPU_SHARE = 0.8
DOMINANT_SHARE = 0.5
MIN_THROTTLED_PERIODS = 2
TICKS_PER_S = 100
HOST = "the host"


def list_limit_clues(report: Report, units: Sequence[Unit]) -> Iterator[Clue]:
    rows: list[tuple[str, Resource | None, str | None]] = []
    for unit in units:
        rows += [
            (unit.name, Resource.MEMORY, _describe_group_memory(report, unit.group)),
            (unit.name, Resource.OPEN_FILES, _describe_open_files(report, unit)),
            (
                unit.name,
                Resource.TASKS,
                _describe_use(unit.get_number("TasksCurrent"), unit.get_number("TasksMax"), "tasks"),
            ),
            (unit.name, Resource.CPU, _describe_throttling(report, unit.group)),
        ]
    files = report.find_number("kernel", r"\S+/file-nr:")
    max_files = report.find_number("kernel", r"\S+/file-nr:\d+\s+\d+\s")
    tracked = report.find_number("kernel", r"\S+/nf_conntrack_count:")
    max_tracked = report.find_number("kernel", r"\S+/nf_conntrack_max:")
    rows += [
        (HOST, Resource.MEMORY, _describe_group_memory(report, "") or _describe_host_memory(report)),
        (HOST, Resource.OPEN_FILES, _describe_use(files, max_files, "open files")),
        (HOST, Resource.CPU, _describe_busy_host(report, units)),
        ("connection tracking", None, _describe_use(tracked, max_tracked, "entries")),
    ]
    for name, resource, text in rows:
        if text:
            yield Clue(kind=ClueKind.RESOURCE, source="kernel", subject=name, text=f"{name} {text}", resource=resource)


def _describe_use(used: int | None, limit: int | None, noun: str) -> str | None:
    return f"uses {used} of {limit} {noun}" if used and limit and used >= limit * FULL_SHARE else None


def _describe_group_memory(report: Report, group: str) -> str | None:
    """Describe a control group whose memory is near its limit; return None for any other.

    Cached files do not count: they fill every limit, and are freed when a program needs the memory.
    """
    counters = ("anon", "total_rss"), ("shmem", "total_shmem")
    used = sum(report.find_group_number(group, f"memory.stat:(?:{'|'.join(names)})") or 0 for names in counters)
    limit = report.find_group_number(group, "memory.(?:max|limit_in_bytes):")
    if limit and used >= limit * FULL_SHARE:
        return f"uses {format_size(used)} of its {format_size(limit)} of memory"
    threshold = report.find_group_number(group, "memory.high:")
    if threshold and used >= threshold * FULL_SHARE:
        return f"uses {format_size(used)} of memory; it is throttled at {format_size(threshold)}"
    return None


def _describe_host_memory(report: Report) -> str | None:
    total_kib = report.find_number("kernel", "/proc/meminfo:MemTotal:")
    available_kib = report.find_number("kernel", "/proc/meminfo:MemAvailable:")
    if not total_kib or available_kib is None or available_kib > total_kib * MIN_AVAILABLE_MEMORY_SHARE:
        return None
    largest = max(parse_processes(report, "after"), key=lambda process: process.memory_pages, default=None)
    text = f"has {format_size(available_kib * 1024)} of memory left"
    return f"{text}; largest process: {largest.name}" if largest else text


def _describe_open_files(report: Report, unit: Unit) -> str | None:
    """Describe a unit with a process near its limit of open files; return None for any other.

    Before Linux 6.2, only the TCP connections of a unit with one process can be counted.
    """
    counts = dict(report.find_pairs("open-files", rf"/proc/(\d+)/fd {NUMBER}"))
    limits = dict(report.find_pairs("file-limits", rf"/proc/(\d+)/limits:Max open files +{NUMBER}"))
    sockets = report.find_rows("connections", rf"sockets {NUMBER} \S*{re.escape(unit.group)}")
    known_minimum = int(sockets[0][0]) if sockets and len(unit.processes) == 1 else 0
    for process in unit.processes:
        count = int(counts.get(process.pid, 0)) or known_minimum
        if text := _describe_use(count, int(limits.get(process.pid, 0)), "open files"):
            return text
    return None


def _find_cpu_quota(report: Report, group: str) -> float | None:
    quota = report.find_group_number(group, "cpu.max:|cpu.cfs_quota_us:")
    period = report.find_group_number(group, r"cpu.max:\d+ |cpu.cfs_period_us:")
    return quota / period if quota and period else None


def _describe_throttling(report: Report, group: str) -> str | None:
    def measure(counter: str) -> int:
        before = report.find_group_number(group, f"cpu.stat:{counter}", "throttling-before")
        after = report.find_group_number(group, f"cpu.stat:{counter}", "throttling-after")
        return 0 if before is None or after is None else after - before

    quota = _find_cpu_quota(report, group)
    if quota and measure("nr_throttled") >= max(MIN_THROTTLED_PERIODS, measure("nr_periods") * DOMINANT_SHARE):
        return f"is throttled by its CPU quota of {quota:.0%}"
    return None


def _describe_busy_host(report: Report, units: Sequence[Unit]) -> str | None:
    """Describe another program that keeps the host's CPUs busy; return None if none does.

    Only the host's own processes count: in a container, the load and /proc/stat include its neighbours.
    """
    times = [
        float(row[0]) for sample in ("before", "after") for row in report.find_rows(f"uptime-{sample}", f"{SECONDS} .*")
    ]
    cpus = report.find_number("cpus", "")
    if not cpus or len(times) != 2 or times[1] <= times[0]:
        return None
    capacity = min(cpus, _find_cpu_quota(report, "") or cpus) * (times[1] - times[0]) * TICKS_PER_S
    before = {process.pid: process.cpu_ticks for process in parse_processes(report, "before")}
    ticks: Counter[str] = Counter()
    for process in parse_processes(report, "after"):
        ticks[process.name] += process.cpu_ticks - before.get(process.pid, process.cpu_ticks)
    if ticks.total() < capacity * BUSY_CPU_SHARE:
        return None
    name, used = ticks.most_common(1)[0]
    if used < capacity * DOMINANT_SHARE or any(process.name == name for unit in units for process in unit.processes):
        return None
    return f"is busy: {name} uses {min(used / capacity, 1):.0%} of its CPU time"
