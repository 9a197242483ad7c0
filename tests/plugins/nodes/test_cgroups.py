"""Limits and usage of a service in both versions of cgroups."""

import asyncio
from collections.abc import Mapping

import pytest

from console.cluster.snapshot import Size
from console.ports.plugins import Context
from plugins._shared.host.cgroups import MIN_SAMPLE_INTERVAL_S, CgroupMeter
from plugins._shared.host.node_commands import make_node_runner
from tests.contract.fake_vendors.host import GIB, ReplayHost
from tests.contract.podman import PodmanHost

GROUP = "/system.slice/app.service"


class Host(ReplayHost):
    """A host with one cgroup, whose files are replaced for each reading."""

    def __init__(self) -> None:
        super().__init__({})

    def now(self, uptime_s: float, files: Mapping[str, str]) -> None:
        self.files = {"/proc/uptime": f"{uptime_s:.2f} 1.00\n"}
        self.files |= {f"/sys/fs/cgroup/{path}": text for path, text in files.items()}


def v2(cpu_s: float) -> dict[str, str]:
    folder = GROUP.strip("/")
    return {
        f"{folder}/memory.max": "max\n",
        f"{folder}/memory.current": f"{GIB}\n",
        f"{folder}/cpu.max": "150000 100000\n",
        f"{folder}/cpu.stat": f"usage_usec {cpu_s * 1e6:.0f}\nuser_usec 1\n",
    }


def v1(cpu_s: float) -> dict[str, str]:
    folder = GROUP.strip("/")
    return {
        f"memory/{folder}/memory.limit_in_bytes": "9223372036854771712\n",
        f"memory/{folder}/memory.usage_in_bytes": f"{GIB}\n",
        f"cpu/{folder}/cpu.cfs_quota_us": "150000\n",
        f"cpu/{folder}/cpu.cfs_period_us": "100000\n",
        f"cpu/{folder}/cpu.stat": "nr_periods 7\n",
        f"cpuacct/{folder}/cpuacct.usage": f"{cpu_s * 1e9:.0f}\n",
    }


@pytest.mark.parametrize("files", [v2, v1])
async def test_cpu_use_is_the_difference_between_two_readings(files: type[dict[str, str]]) -> None:
    host = Host()
    meter = CgroupMeter(make_node_runner(Context(name="app1", shells=host), 5.0))
    host.now(100.0, files(40.0))
    first = await meter.read(GROUP)
    assert (first.limits, first.used_memory_bytes, first.used_cpus) == (Size(cpus=1.5), GIB, None)
    host.now(110.0, files(47.5))
    assert (await meter.read(GROUP)).used_cpus == pytest.approx(0.75)


@pytest.mark.parametrize("files", [v2, v1])
async def test_a_service_has_no_more_than_the_groups_that_it_is_in(files: type[dict[str, str]]) -> None:
    host = Host()
    limited = {"system.slice/memory.max": f"{2 * GIB}\n", "system.slice/cpu.max": "100000 100000\n"}
    if files is v1:
        limited = {"memory/system.slice/memory.limit_in_bytes": f"{2 * GIB}\n"}
        limited |= {"cpu/system.slice/cpu.cfs_quota_us": "100000\n", "cpu/system.slice/cpu.cfs_period_us": "100000\n"}
    host.now(100.0, files(1.0) | limited)
    usage = await CgroupMeter(make_node_runner(Context(name="app1", shells=host), 5.0)).read(GROUP)
    assert (usage.limits, usage.used_memory_bytes) == (Size(cpus=1.0, memory_bytes=2 * GIB), GIB)


async def test_two_readings_at_once_keep_the_measured_value() -> None:
    host = Host()
    meter = CgroupMeter(make_node_runner(Context(name="app1", shells=host), 5.0))
    for uptime_s, cpu_s in ((100.0, 40.0), (110.0, 50.0), (110.0 + MIN_SAMPLE_INTERVAL_S / 2, 50.0)):
        host.now(uptime_s, v2(cpu_s))
        usage = await meter.read(GROUP)
    assert usage.used_cpus == pytest.approx(1.0)


@pytest.mark.parametrize(("uptime_s", "cpu_s"), [(110.0, 0.2), (5.0, 41.0)], ids=["service", "host"])
async def test_after_a_restart_cpu_use_is_unknown_until_the_next_reading(uptime_s: float, cpu_s: float) -> None:
    host = Host()
    meter = CgroupMeter(make_node_runner(Context(name="app1", shells=host), 5.0))
    host.now(100.0, v2(40.0))
    await meter.read(GROUP)
    host.now(uptime_s, v2(cpu_s))
    assert (await meter.read(GROUP)).used_cpus is None
    host.now(uptime_s + 10, v2(cpu_s + 5))
    assert (await meter.read(GROUP)).used_cpus == pytest.approx(0.5)


async def test_a_kernel_that_does_not_count_cpu_time_leaves_it_unknown() -> None:
    host = Host()
    meter = CgroupMeter(make_node_runner(Context(name="app1", shells=host), 5.0))
    for uptime_s in (100.0, 110.0):
        host.now(uptime_s, {path: text for path, text in v2(1.0).items() if not path.endswith("cpu.stat")})
        assert (await meter.read(GROUP)).used_cpus is None


@pytest.mark.thorough
async def test_the_real_kernel_counts_the_cpu_time_of_all_processes() -> None:
    meter = CgroupMeter(make_node_runner(Context(name="here", shells=PodmanHost(())), 5.0))
    assert (await meter.read("/")).used_cpus is None
    async with asyncio.timeout(30):
        while (usage := await meter.read("/")).used_cpus is None:
            sum(range(100_000))
    assert usage.used_cpus > 0


@pytest.mark.parametrize(
    ("files", "folder", "counters"),
    [
        (v2, "", "anon 5\nfile 900\nshmem 200\ninactive_file 300\nactive_file 400\n"),
        (v1, "memory/", "cache 9\ninactive_file 1\nactive_file 1\ntotal_inactive_file 300\ntotal_active_file 400\n"),
    ],
)
async def test_the_page_cache_is_not_in_use_but_shared_memory_is(files: type, folder: str, counters: str) -> None:
    host = Host()
    host.now(100.0, files(1.0) | {f"{folder}{GROUP.strip('/')}/memory.stat": counters})
    usage = await CgroupMeter(make_node_runner(Context(name="app1", shells=host), 5.0)).read(GROUP)
    assert usage.used_memory_bytes == GIB - 700
