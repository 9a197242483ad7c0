"""Who can save a drain, with a real HAProxy, sshd and sudo."""

import os
from collections.abc import Iterator, Sequence
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from console.api import Admin, Completed, ShellError, Unclear
from plugins._shared.host.local import LocalShell
from plugins.haproxy.state_access import StateFileAccess
from tests.plugins.haproxy.saving_balancer import Balancer
from tests.plugins.support.ssh_server import Network
from tests.plugins.support.sudo_host import FULL_SUDO, PASSWORD, SudoHost, run_sudo_host

pytestmark = pytest.mark.live

RESTRICTED_SUDO = "ops ALL=(root) NOPASSWD: /usr/bin/systemctl reload haproxy"
USER_GROUP_ID = 65534


class FaultyHost(LocalShell):
    """This machine, behind a connection that can fail."""

    unreadable_path = ""
    input_limit: int | None = None

    def on(self, host: str) -> FaultyHost:
        return self

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        if self.unreadable_path in argv:
            raise ShellError("lb1: the connection was lost")
        return await super().run(argv, timeout_s=timeout_s, stdin=stdin[: self.input_limit])


@pytest.fixture
def host(network: Network) -> Iterator[SudoHost]:
    with run_sudo_host(network) as running:
        yield running


@pytest.mark.parametrize(
    ("rules", "password", "group_id", "mode"),
    [
        pytest.param(FULL_SUDO, PASSWORD, 0, 0o2775, id="password"),
        pytest.param(f"Defaults timestamp_timeout=0\n{FULL_SUDO}", PASSWORD, 0, 0o700, id="hardened"),
        pytest.param("ops ALL=(ALL) NOPASSWD: ALL", "", 0, 0o2775, id="no password"),
        pytest.param(RESTRICTED_SUDO, "", USER_GROUP_ID, 0o2775, id="group"),
    ],
)
async def test_a_drain_lasts_with_sudo_or_the_group(
    balancer: Balancer, host: SudoHost, *, rules: str, password: str, group_id: int, mode: int
) -> None:
    host.install(rules)
    os.chown(balancer.state_file.parent, 0, group_id)
    balancer.state_file.parent.chmod(mode)
    balancer.socket.chmod(0o666)
    async with AsyncExitStack() as stack:
        shells = host.connect(password)
        stack.push_async_callback(shells.close)
        plugin = await balancer.connect(shells, sudo=True)
        assert "# saved in" in plugin.admin_command("app", "app2", Admin.DRAIN)
        await plugin.set_admin("app", "app2", Admin.DRAIN)
    await balancer.restart()
    assert (await balancer.read("app2")).admin is Admin.DRAIN
    assert balancer.state_file.stat().st_mode & 0o777 == 0o644
    assert ("COMMAND=" in host.read_log()) is (group_id == 0)
    assert host.count_failures() == 0


async def test_an_account_with_neither_is_told_so_and_runs_no_forbidden_command(
    balancer: Balancer, host: SudoHost
) -> None:
    host.install(RESTRICTED_SUDO)
    balancer.socket.chmod(0o666)
    async with AsyncExitStack() as stack:
        shells = host.connect("")
        stack.push_async_callback(shells.close)
        plugin = await balancer.connect(shells, sudo=True)
        assert "saved" not in plugin.admin_command("app", "app2", Admin.DRAIN)
        with pytest.raises(Unclear, match="join the group of that folder, or use an account with full sudo"):
            await plugin.set_admin("app", "app2", Admin.DRAIN)
    assert (await balancer.read("app2")).admin is Admin.DRAIN
    assert "COMMAND=/" not in host.read_log()


async def test_a_link_in_the_place_of_the_file_is_not_followed(balancer: Balancer, tmp_path: Path) -> None:
    text = balancer.state_file.read_text()
    other = tmp_path / "other"
    other.write_text(text)
    balancer.state_file.unlink()
    balancer.state_file.symlink_to(other)
    with pytest.raises(Unclear, match="is a symbolic link"):
        await balancer.set_admin("app2", Admin.DRAIN)
    access = StateFileAccess("lb1", LocalShell(), 30, sudo=False)  # as if the link had appeared after the read
    assert "not a file of Watchkeeper" in await access.write(str(balancer.state_file), "new")
    assert other.read_text() == text


async def test_a_text_that_arrives_in_part_is_not_saved(balancer: Balancer) -> None:
    host = FaultyHost()
    host.input_limit = 40
    before = balancer.state_file.read_text()
    with pytest.raises(Unclear, match="incomplete"):
        await (await balancer.connect(host)).set_admin("app", "app2", Admin.DRAIN)
    assert [file.read_text() for file in balancer.state_file.parent.iterdir()] == [before]


async def test_an_unread_configuration_does_not_mean_that_there_is_no_state_file(balancer: Balancer) -> None:
    await balancer.set_admin("app2", Admin.MAINT)
    host = FaultyHost()
    host.unreadable_path = str(balancer.config)
    plugin = await balancer.connect(host)
    with pytest.raises(Unclear, match="its state file is unknown"):
        await plugin.set_admin("app", "app2", Admin.READY)
    host.unreadable_path = ""
    await plugin.set_admin("app", "app2", Admin.READY)
    await balancer.restart()
    assert (await balancer.read("app2")).admin is Admin.READY
