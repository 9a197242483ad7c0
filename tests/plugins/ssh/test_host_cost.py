"""Counts processes and entries of sudo on real hosts, so that they cannot grow unnoticed.

tests/change/engine/test_host_requests.py counts how often each action asks.
"""

import os
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from console.api import NodeLine, Shell
from plugins._shared.host import sudo
from plugins._shared.host.facts import CpuCount
from plugins._shared.host.local import LocalShell
from plugins._shared.host.node_commands import CommandRunner
from plugins._shared.host.textfile import TextFile
from plugins.linux.clues import read_host_clues
from plugins.linux.database_access.reader import read_access
from plugins.linux.metrics import HostMetrics
from plugins.ssh import read_machine
from tests.plugins.ssh.test_reads import PrintedNumber, open_host
from tests.plugins.support.log_reading import make_context
from tests.plugins.support.ssh_server import Network
from tests.plugins.support.sudo_host import FULL_SUDO, SudoHost

pytestmark = pytest.mark.thorough
OWN_PROCESS_IDS = "unshare --pid --fork --mount-proc"
NODE = NodeLine(name="app1", address="app1", roles=("app",))
READS: dict[str, tuple[Callable[[Shell], Awaitable[object]], int]] = {
    "a fact": (lambda shell: CommandRunner(shell, 30).read_fact(CpuCount()), 1),
    "metrics": (lambda shell: CommandRunner(shell, 30).read_fact(HostMetrics("app1")), 2),
    "the machine": (lambda shell: read_machine(shell, (), with_containers=False), 4),
    "database access": (lambda shell: read_access(shell, "app1", {"localhost:1": False}, ()), 10),
    "clues": (lambda shell: read_host_clues(make_context(shell, NODE), "app1", 60), 45),
}
"""With the number of processes that each may start."""


async def test_reads_start_few_processes(network: Network) -> None:
    if (await LocalShell().run([*OWN_PROCESS_IDS.split(), "true"])).status:
        pytest.skip("needs the permission to mount")
    (network.folder / "systemctl").symlink_to("/bin/false")  # the counts must not depend on this machine
    counts = {}
    with open_host(network, forced_command=f'{OWN_PROCESS_IDS} sh -c "$SSH_ORIGINAL_COMMAND"') as host:
        for name, (read, _) in READS.items():
            before = await host.read_fact(PrintedNumber("echo $$"))
            await read(host.shell)
            counts[name] = await host.read_fact(PrintedNumber("echo $$")) - before - 1
    assert all(0 < counts[name] <= limit for name, (_, limit) in READS.items()), counts


def take_logged_commands(host: SudoHost) -> list[str]:
    commands = [line.partition("COMMAND=")[2] for line in host.read_log().splitlines()]
    host.write("sudo.log", "")
    return commands


def edit_with_same_size_and_time(path: Path, text: str) -> None:
    before = path.stat()
    assert path.write_text(text) == before.st_size
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


async def test_sudo_reads_only_a_closed_file_and_only_if_it_may_have_changed(sudo_host: SudoHost) -> None:
    shells = sudo_host.connect()
    path = sudo_host.write("file", "one")
    file = TextFile("lb1", shells.on("lb1"), str(path), sudo=True)
    assert (await file.read(), take_logged_commands(sudo_host)) == ("one", [])
    path.chmod(0o600)
    assert await file.read() == "one"
    assert take_logged_commands(sudo_host)
    assert (await file.read(), take_logged_commands(sudo_host)) == ("one", [])
    edit_with_same_size_and_time(path, "two")
    assert (await file.read(), take_logged_commands(sudo_host)) == ("two", [f"/usr/bin/cat -- {path}"])
    shells.require_answers_since(time.monotonic())
    assert (await file.read(), take_logged_commands(sudo_host)) == ("two", [f"/usr/bin/cat -- {path}"])


async def test_sudo_is_asked_again_only_after_its_rules_have_changed(
    sudo_host: SudoHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sudo, "RULES_MAX_AGE_S", 0.0)
    commands = CommandRunner(sudo_host.connect().on("lb1"), 30, sudo=True)
    assert await commands.is_allowed_by_sudo(["id", "-u"])
    take_logged_commands(sudo_host)  # not every version of sudo logs its questions
    await commands.change(["true"])
    assert await commands.is_allowed_by_sudo(["id", "-g"])
    assert take_logged_commands(sudo_host) == ["/usr/bin/true"]
    sudo_host.install(f"{FULL_SUDO}, !/usr/bin/id -g")
    assert [await commands.is_allowed_by_sudo(["id", option]) for option in ("-u", "-g")] == [True, False]


async def test_the_stamp_of_a_host_changes_with_a_file_in_etc(sudo_host: SudoHost) -> None:
    shells = sudo_host.connect()
    before = await shells.read_stamp("lb1")
    sudo_host.install(FULL_SUDO)
    assert "" != before != await shells.read_stamp("lb1")
