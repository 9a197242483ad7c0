"""The real apt, dnf and zypper: what they report, what the download changes, and what the proposed command installs."""

import asyncio
import fcntl
import os
import shutil
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.cluster.snapshot.commands import CommandState
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.packages import PendingUpdate, UpdatedPart, UpdateState
from console.ports.protocols.commands import DOWNLOAD_ARGV, SHELL_PROGRAM
from plugins._commands import facts
from plugins._commands import port as port_module
from plugins._commands.port import Commands
from tests.change.runbook.commands import make_command, make_local_port
from tests.plugins.packages.hosts import AptHost, DnfHost, PackageHost, RpmHost, ZypperHost

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.skipif(
        os.geteuid() != 0 or not all(map(shutil.which, ("apt-get", "dnf", "zypper", "rpmbuild", "createrepo_c"))),
        reason="needs root, apt, dnf, zypper, rpm and createrepo-c",
    ),
]
all_managers = pytest.mark.parametrize("kind", [AptHost, DnfHost, ZypperHost])
DATABASE = "percona-server-mongodb-server"


@pytest.fixture
def port(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Commands:
    return make_local_port(monkeypatch, tmp_path)


@pytest.fixture
def host(kind: type[PackageHost], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> PackageHost:
    host = kind(tmp_path)
    monkeypatch.setenv("PATH", str(host.path))
    host.publish("7.0.1", "plain")
    host.install("plain")
    return host


async def run(port: Commands, *argv: str) -> tuple[int | None, str]:
    """The exit code and the output of a command that installs packages."""
    command = replace(make_command(*argv), user="root", installs_packages=argv != DOWNLOAD_ARGV)
    await port.start(command)

    async def read() -> tuple[CommandState, str]:
        return await port.read_state(command.node, command.id)

    state, output = await wait_until(read, 100, holds=lambda result: not result[0].is_running, interval_s=0.2)
    return state.exit_code, output


async def run_proposal(port: Commands) -> tuple[int | None, str]:
    return await run(port, SHELL_PROGRAM, (await port.inspect_host("app1")).update_command)


@all_managers
async def test_the_download_finds_the_updates_and_the_proposal_installs_them(host: PackageHost, port: Commands) -> None:
    kernel = "linux-image-amd64" if host.manager == "apt-get" else "kernel-default"
    names = ("frozen", kernel, DATABASE)
    host.publish("7.0.1", *names)
    host.run("sh", "-c", port_module.DOWNLOAD_SCRIPT)
    host.install(*names)
    host.hold("frozen")
    before = await port.read_packages("app1")
    assert before == {f"{name} 7.0.1-1" for name in ("plain", *names)}
    host.publish("8.0.2", "plain", *names)
    assert await port.read_updates("app1") == ()  # it asks no repository

    assert (await run(port, *DOWNLOAD_ARGV))[0] == 0
    held = PendingUpdate(name="frozen", state=UpdateState.HELD)
    assert await port.read_packages("app1") == before
    assert await port.read_updates("app1") == (
        held,
        PendingUpdate(name=kernel, part=UpdatedPart.KERNEL),
        PendingUpdate(name=DATABASE, part=UpdatedPart.DATABASE, installed_version="7.0.1-1", new_version="8.0.2-1"),
        PendingUpdate(name="plain"),
    )

    assert (await run_proposal(port))[0] == 0
    assert await port.read_packages("app1") - before == {f"{name} 8.0.2-1" for name in ("plain", kernel, DATABASE)}
    assert await port.read_updates("app1") == (held,)


@all_managers
async def test_the_proposal_reads_new_lists_and_fails_without_its_repository(host: PackageHost, port: Commands) -> None:
    host.publish("7.0.2", "plain")
    assert (await run_proposal(port))[0] == 0
    assert await port.read_packages("app1") == {"plain 7.0.2-1"}
    host.break_repository()
    assert (await run(port, *DOWNLOAD_ARGV))[0] not in (0, None)
    assert (await run_proposal(port))[0] not in (0, None)


@pytest.mark.parametrize(("platform", "is_proposed"), [("el9", True), ("al2023", False)])
async def test_nothing_is_proposed_for_a_system_that_is_locked_to_its_release(
    port: Commands, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, platform: str, is_proposed: bool
) -> None:
    (tmp_path / "os-release").write_text(f'PLATFORM_ID="platform:{platform}"\n')
    monkeypatch.setattr(facts, "SYSTEM_SCRIPT", facts.SYSTEM_SCRIPT.replace("/etc/", f"{tmp_path}/"))
    assert bool((await port.inspect_host("app1")).update_command) == is_proposed


@pytest.mark.parametrize("kind", [AptHost, ZypperHost])
async def test_an_update_that_nobody_holds_back_stays_pending(host: PackageHost, port: Commands) -> None:
    host.publish("7.0.2", "plain", requires="absent")
    assert (await run_proposal(port))[0] == 0
    assert await port.read_updates("app1") == (PendingUpdate(name="plain", state=UpdateState.BLOCKED),)


@pytest.mark.parametrize("kind", [DnfHost, ZypperHost])
async def test_a_package_that_replaces_another_is_pending_until_it_is_installed(host: RpmHost, port: Commands) -> None:
    host.publish("8", "successor", replaces="plain")
    assert (await run(port, *DOWNLOAD_ARGV))[0] == 0
    updates = await port.read_updates("app1")
    assert (await run_proposal(port))[0] == 0
    assert await port.read_packages("app1") == {"successor 8-1"}
    assert (updates, await port.read_updates("app1")) == ((PendingUpdate(name="successor"),), ())


@pytest.mark.parametrize("kind", [DnfHost])
async def test_a_replacement_can_be_held_back(host: RpmHost, port: Commands) -> None:
    host.publish("8", "successor", replaces="plain")
    host.hold("successor")
    assert (await run_proposal(port))[0] == 0
    assert await port.read_updates("app1") == (PendingUpdate(name="successor", state=UpdateState.HELD),)


@pytest.mark.parametrize("kind", [AptHost])
async def test_an_update_that_needs_a_held_package_is_held_too(host: PackageHost, port: Commands) -> None:
    host.publish("1", "library")
    host.install("library")
    host.hold("library")
    host.publish("2", "library")
    host.publish("7.0.2", "plain", requires="library (>= 2)")
    await run(port, *DOWNLOAD_ARGV)
    assert [update.state for update in await port.read_updates("app1")] == [UpdateState.HELD] * 2


@pytest.mark.parametrize("kind", [AptHost])
async def test_a_package_that_a_failed_patch_has_only_unpacked_is_pending(host: PackageHost, port: Commands) -> None:
    status = host.root / "var/lib/dpkg/status"
    status.write_text(status.read_text().replace("ok installed", "ok unpacked"))
    assert await port.read_updates("app1") == (PendingUpdate(name="plain"),)
    assert (await run_proposal(port))[0] == 0
    assert await port.read_updates("app1") == ()


@pytest.mark.parametrize("kind", [AptHost])
async def test_the_download_fails_if_the_updates_would_not_fit(host: AptHost, port: Commands) -> None:
    host.installed_size_kib = shutil.disk_usage("/usr").total // 1024
    host.publish("7.0.2", "plain")
    code, output = await run(port, *DOWNLOAD_ARGV)
    assert (code, f"the updates need {host.installed_size_kib} KiB in /usr" in output) == (1, True)


@pytest.mark.parametrize("kind", [AptHost, ZypperHost])
async def test_the_proposal_waits_for_the_lock(
    host: PackageHost, port: Commands, monkeypatch: pytest.MonkeyPatch
) -> None:
    """apt itself would fail at once at the lock of its lists."""
    host.publish("7.0.2", "plain")
    monkeypatch.setattr(port_module, "LOCK_SCRIPT", port_module.LOCK_SCRIPT.replace(" /var/", f" {host.root}/var/"))
    host.write("var/lib/apt/lists/lock", "")
    holder = await asyncio.create_subprocess_exec("sleep", "600")  # zypper waits for the end of the lock's process
    host.write("run/zypp.pid", f"{holder.pid}\n")
    with (host.root / "var/lib/apt/lists/lock").open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        patch = asyncio.create_task(run_proposal(port))
        done, _ = await asyncio.wait([patch], timeout=4)
    holder.kill()
    await holder.wait()
    assert (done, (await patch)[0]) == (set(), 0)
    assert await port.read_packages("app1") == {"plain 7.0.2-1"}


@pytest.mark.parametrize("kind", [ZypperHost])
async def test_zypper_says_whether_a_reboot_is_due(host: PackageHost, port: Commands) -> None:
    assert (await port.ask_reboot_need("app1")).is_passed is True
    host.write("run/reboot-needed", "")
    assert (await port.ask_reboot_need("app1")).is_passed is False


@pytest.mark.parametrize("kind", [DnfHost])
async def test_needs_restarting_says_whether_a_reboot_is_due(host: DnfHost, port: Commands) -> None:
    assert await port.ask_reboot_need("app1") is None
    if not host.add_needs_restarting():
        pytest.skip("apt cannot download dnf-plugins-core")
    assert await port.ask_reboot_need("app1") == Verification(True, "needs-restarting found no reason")
    host.publish("2.28", "glibc")
    host.run("dnf", "install", "-y", "--refresh", "glibc")
    assert await port.ask_reboot_need("app1") == Verification(False, "needs-restarting asks for it because of glibc")


@pytest.mark.parametrize(
    ("codes", "exit_code", "count"), [("102", 0, 1), ("103 102", 0, 2), ("103 4", 1, 2), ("4", 4, 1)]
)
async def test_the_codes_of_zypper_patch(
    port: Commands, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, codes: str, exit_code: int, count: int
) -> None:
    """A local repository cannot offer the patches for which zypper(8) names these codes."""
    program = tmp_path / "zypper"
    program.write_text(f'#!/bin/sh\necho called >>"$0.log"; exit $(echo {codes} | cut -d" " -f$(wc -l <"$0.log"))\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    assert (await run(port, SHELL_PROGRAM, "zypper patch\ntrue"))[0] == exit_code
    assert len((tmp_path / "zypper.log").read_text().split()) == count


@pytest.mark.parametrize(
    ("program", "output", "detail"),
    [
        ("needs-restarting", "  glibc -> 2.17-3\nReboot is required", "needs-restarting asks for it because of glibc"),
        ("needrestart", "NEEDRESTART-VER: 3.6\nNEEDRESTART-KSTA: 1", "needrestart found no reason"),
        (
            "needrestart",
            "NEEDRESTART-VER: 3.6\nNEEDRESTART-KSTA: 2\nNEEDRESTART-SVC: dbus.service",
            "needrestart asks for it because of the kernel, dbus.service",
        ),
    ],
)
async def test_the_answers_of_the_other_tools(
    port: Commands, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, program: str, output: str, detail: str | None
) -> None:
    """From their sources; the first is that of yum-utils."""
    for name in ("sh", "id", "sed", "env"):
        (tmp_path / name).symlink_to(shutil.which(name))
    (tmp_path / program).write_text(f"#!/bin/sh\necho '{output}'\n")
    (tmp_path / program).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    result = await port.ask_reboot_need("app1")
    assert (result and result.detail) == detail
