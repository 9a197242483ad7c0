"""Facts about a Linux host, from literal output and from this machine."""

import asyncio
import shutil
from collections.abc import Sequence
from pathlib import Path

import pytest

from console.cluster.snapshot import Health
from console.cluster.views import HostView
from console.ports.plugins import Context
from console.ports.protocols import Completed, HostFacts, Shell, ShellError
from plugins.linux import Linux
from plugins.linux.metrics import parse_host_view

SAID = """\
4
MemTotal:       8000000 kB
MemFree:         500000 kB
MemAvailable:   6000000 kB
HugePages_Total:       0
0.42 0.30 0.10 3/312 24153
Filesystem     1024-blocks     Used Available Capacity Mounted on
/dev/sda1         1000000   250000    700000      27% /
"""


MACHINE = """\
1 .
1 cpuacct/
/proc/stat:cpu  {user} 100 100 90000 500 50 50 700 0 0
/proc/uptime:{uptime_s} 900.00
/proc/sys/kernel/random/boot_id:{boot_id}
"""
"""300 ticks in addition to those of user processes; idle, iowait and steal do not count."""
CGROUP_V2 = """\
{inode} .
/proc/stat:cpu  {user} 100 100 90000 500 50 50 700 0 0
/proc/uptime:{uptime_s} 900.00
/proc/sys/kernel/random/boot_id:{boot_id}
cgroup.type:domain
cpu.stat:usage_usec {usage_us}
"""
CGROUP_V1 = """\
1 .
{inode} cpuacct/
/proc/stat:cpu  {user} 100 100 90000 500 50 50 700 0 0
/proc/uptime:{uptime_s} 900.00
/proc/sys/kernel/random/boot_id:{boot_id}
cpuacct/cpuacct.usage:{usage_ns}
"""


def cpu(
    form: str, uptime_s: float, user_s: float = 0.0, service_s: float = 0.0, inode: int = 7, boot_id: str = "one"
) -> str:
    """The output of a host after this CPU time of its user processes, and of its container."""
    usage = {"usage_us": round(service_s * 1e6), "usage_ns": round(service_s * 1e9)}
    return SAID + form.format(uptime_s=uptime_s, user=round(user_s * 100), inode=inode, boot_id=boot_id, **usage)


class Host:
    """A shell with one fixed answer."""

    def __init__(self, said: str = "", *, stderr: str = "", error: str = "", silent: bool = False) -> None:
        self.said, self.stderr, self.error, self.silent = said, stderr, error, silent

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        if self.error:
            raise ShellError(self.error)
        if self.silent:
            await asyncio.Event().wait()
        return Completed(status=0, stdout=self.said, stderr=self.stderr)

    async def open_unix(self, path: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        raise NotImplementedError


class ThisMachine(Host):
    """A shell on the machine that the test runs on."""

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        child = await asyncio.create_subprocess_exec(*argv, stdout=asyncio.subprocess.PIPE)
        stdout, _ = await child.communicate()
        return Completed(status=child.returncode or 0, stdout=stdout.decode(), stderr="")


def facts(deadline_s: float = 5.0) -> Linux:
    return Linux(Linux.Settings(deadline_s=deadline_s), Context(name="facts"))


async def look(host: Shell, deadline_s: float = 5.0) -> HostView:
    return await facts(deadline_s).look("app1", host)


def test_it_is_what_reads_host_facts() -> None:
    assert isinstance(facts(), HostFacts)


async def test_every_fact_is_read_in_its_unit() -> None:
    view = await look(Host(SAID))
    assert (view.node, view.health, view.reason) == ("app1", Health.UP, "")
    assert (view.cpus, view.load1) == (4, 0.42)
    assert (view.memory_bytes, view.memory_used_bytes) == (8_000_000 * 1024, 2_000_000 * 1024)
    assert (view.disk_bytes, view.disk_used_bytes) == (950_000 * 1024, 250_000 * 1024)


async def test_a_root_disk_is_full_when_only_the_blocks_for_root_are_left() -> None:
    view = await look(Host(SAID.replace("250000    700000      27%", "950000         0     100%")))
    assert view.disk_used_bytes == view.disk_bytes == 950_000 * 1024


async def test_a_device_with_a_space_in_its_name_moves_no_column() -> None:
    assert (await look(Host(SAID.replace("/dev/sda1", "//nas/my share")))).disk_bytes == 950_000 * 1024


@pytest.mark.parametrize("line", range(8))
async def test_an_answer_without_one_of_its_lines_is_unknown_unless_nothing_needs_it(line: int) -> None:
    lines = SAID.splitlines()
    view = await look(Host("\n".join(lines[:line] + lines[line + 1 :])))
    needed = lines[line].startswith(("4", "MemTotal", "MemAvailable", "0.42"))
    assert (view.health is Health.UNKNOWN) == needed


@pytest.mark.parametrize(
    "said",
    [
        "",
        "\n",
        "\x00" * 1000,
        SAID.replace("4\n", "four\n"),
        SAID.replace("8000000 kB", "8000000 MB"),
        SAID.replace("8000000 kB", "kB"),
        SAID.replace("0.42", "much"),
        SAID * 2,
    ],
)
async def test_an_answer_that_cannot_be_read_is_unknown_with_a_short_reason(said: str) -> None:
    view = await look(Host(said, stderr="df: /: broken"))
    assert view.health is Health.UNKNOWN
    assert view.reason.startswith("unexpected output: ")
    assert view.reason.endswith("; on stderr: df: /: broken")
    assert view.cpus is None
    assert len(view.reason) < 500


async def test_garbage_from_df_spoils_only_the_disk() -> None:
    view = await look(Host(SAID.replace("250000", "-")))
    assert (view.health, view.cpus, view.disk_bytes, view.disk_used_bytes) == (Health.UP, 4, None, None)


async def test_a_host_that_cannot_be_reached_is_unknown_in_the_words_of_the_shell() -> None:
    view = await look(Host(error="app1 refused the connection"))
    assert (view.health, view.reason) == (Health.UNKNOWN, "app1 refused the connection")


async def test_a_host_that_says_nothing_is_unknown_at_the_deadline() -> None:
    view = await look(Host(silent=True), deadline_s=0.05)
    assert (view.health, view.reason) == (Health.UNKNOWN, "no answer within 0.05 s")


@pytest.mark.skipif(not Path("/proc/meminfo").exists() or not shutil.which("nproc"), reason="needs Linux")
async def test_this_machine_can_be_read() -> None:
    view = await look(ThisMachine())
    assert view.health is Health.UP
    assert view.cpus is not None
    assert view.memory_bytes is not None
    disk = shutil.disk_usage("/")
    assert view.disk_bytes == disk.used + disk.free


async def used(plugin: Linux, *looks: tuple[str, str]) -> list[float | None]:
    """The CPUs in use at each reading, from the node and the output of its host."""
    return [(await plugin.look(node, Host(said))).cpus_used for node, said in looks]


async def test_cpu_use_is_the_average_since_the_look_before() -> None:
    looks = [("app1", cpu(MACHINE, 100, user_s=50)), ("app1", cpu(MACHINE, 110, user_s=65))]
    assert await used(facts(), *looks) == [None, 1.5]


@pytest.mark.parametrize("form", [CGROUP_V1, CGROUP_V2])
async def test_in_a_container_only_its_own_cpu_use_counts(form: str) -> None:
    looks = [("app1", cpu(form, at_s, user_s=at_s * 9, service_s=at_s / 4)) for at_s in (100, 110)]
    assert await used(facts(), *looks) == [None, 0.25]


async def test_a_look_right_after_another_keeps_the_average() -> None:
    times = ((100, 50), (110, 60), (110.1, 60.4), (120, 65))
    looks = [("app1", cpu(MACHINE, uptime_s, user_s=user_s)) for uptime_s, user_s in times]
    assert await used(facts(), *looks) == [None, 1.0, 1.0, 0.5]


async def test_after_a_reboot_cpu_use_is_unknown_until_the_next_look() -> None:
    looks = [
        ("app1", cpu(MACHINE, 100, user_s=50)),
        ("app1", cpu(MACHINE, 200, user_s=60, boot_id="two")),
        ("app1", cpu(MACHINE, 210, user_s=70, boot_id="two")),
    ]
    assert await used(facts(), *looks) == [None, None, 1.0]


async def test_the_cpu_use_of_a_machine_that_runs_several_nodes_is_that_of_none() -> None:
    names = ("app1", "app2")
    machine = [(name, cpu(MACHINE, at_s, user_s=at_s)) for at_s in (100, 110) for name in names]
    assert await used(facts(), *machine) == [None] * 4
    group = [(name, cpu(CGROUP_V2, at_s, service_s=at_s)) for at_s in (100, 110) for name in names]
    assert await used(facts(), *group) == [None] * 4
    apart = [(name, cpu(CGROUP_V2, at_s, service_s=at_s, inode=ord(name[-1]))) for at_s in (100, 110) for name in names]
    assert await used(facts(), *apart) == [None, None, 1.0, 1.0]


async def test_the_machine_below_a_container_includes_it() -> None:
    looks = [
        look
        for at_s in (100, 110)
        for look in (("app1", cpu(CGROUP_V2, at_s, service_s=at_s)), ("db1", cpu(MACHINE, at_s, user_s=at_s)))
    ]
    assert await used(facts(), *looks) == [None, None, 1.0, None]


@pytest.mark.parametrize("lost", ["/proc/stat", "/proc/uptime", "/proc/sys"])
async def test_without_a_counter_the_rest_is_still_known(lost: str) -> None:
    said = "\n".join(line for line in cpu(MACHINE, 100).splitlines() if not line.startswith(lost))
    view = await look(Host(said))
    assert (view.health, view.cpus, view.cpus_used) == (Health.UP, 4, None)


@pytest.mark.skipif(not Path("/proc/stat").exists(), reason="needs Linux")
async def test_this_machine_counts_its_cpu_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("plugins.linux.MIN_SAMPLE_INTERVAL_S", 0.02)
    plugin = facts()
    await plugin.look("app1", ThisMachine())
    await asyncio.sleep(0.1)
    view = await plugin.look("app1", ThisMachine())
    assert view.cpus_used is not None
    assert view.cpus_used >= 0


def test_a_deadline_that_nothing_can_keep_is_refused() -> None:
    with pytest.raises(ValueError, match="more than 0"):
        Linux.Settings(deadline_s=0)


def test_the_boot_id_is_read() -> None:
    assert (parse_host_view("db1", cpu(MACHINE, 100.0)).boot_id, parse_host_view("db1", SAID).boot_id) == ("one", "")
