"""One sick host does not take sudo from the others, and has it again when it has recovered."""

import asyncio

import pytest

from console.api import Completed, HostCommand, Secret, ShellError, SudoPasswords
from plugins.ssh.sudo_password import VERIFIED_PERIOD_S, SudoAccess
from tests.plugins.support.sick_sudo import PASSWORD, SimulatedSudoHost

pytestmark = pytest.mark.virtual_time(step_s=0.5)


def make_access() -> tuple[SudoAccess, SimulatedSudoHost]:
    hosts = {"app1": SimulatedSudoHost(), "db1": SimulatedSudoHost()}
    return SudoAccess(SudoPasswords(latest=Secret(PASSWORD)), hosts.__getitem__), hosts["app1"]


async def can_use_sudo(access: SudoAccess, host: str) -> bool:
    try:
        return (
            await access.run(host, HostCommand(argv=("true",), uses_sudo=True), access._get_shell(host))
        ).status == 0
    except ShellError:
        return False


@pytest.mark.parametrize("was_healthy", [True, False])
@pytest.mark.parametrize(("status", "error"), [(143, "Terminated"), (2, "sh: 1: Cannot fork"), (1, "sudo: no memory")])
async def test_a_failure_is_no_rejection(status: int, error: str, was_healthy: bool) -> None:
    access, app1 = make_access()
    assert await can_use_sudo(access, "db1")
    if was_healthy:
        assert await can_use_sudo(access, "app1")
    await asyncio.sleep(VERIFIED_PERIOD_S + 1)
    app1.failure = Completed(status=status, stdout="", stderr=error)
    assert not await can_use_sudo(access, "app1")
    assert await can_use_sudo(access, "db1")
    app1.failure = None
    assert await can_use_sudo(access, "app1")


async def test_the_others_do_not_keep_waiting_for_a_sudo_that_hangs() -> None:
    access, app1 = make_access()
    assert [await can_use_sudo(access, host) for host in ("app1", "db1")] == [True, True]
    await asyncio.sleep(VERIFIED_PERIOD_S + 1)
    app1.is_hanging = True
    assert not await can_use_sudo(access, "app1")
    hanging = asyncio.create_task(can_use_sudo(access, "app1"))
    await asyncio.sleep(1)
    assert await asyncio.wait_for(can_use_sudo(access, "db1"), 2)
    assert not await hanging
