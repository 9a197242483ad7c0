"""At the end of a change, the state files of stopped load balancers are corrected, and failures are reported."""

from collections.abc import Sequence
from pathlib import Path

import pytest

from console.api import Admin, PoolMember, Refused, SavedState, Unclear
from console.base.values.outcome import Outcome
from tests.change.engine.runs import finish, start_as_person
from tests.change.memory_session import memory_session
from tests.memory import PROVIDES, MemoryBalancer

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

Servers = Sequence[tuple[str, str]]


@pytest.fixture
def saved(monkeypatch: pytest.MonkeyPatch) -> dict[str, set[str]]:
    """For each load balancer, the servers that its file keeps out of service."""
    files = {"lb1": {"app1", "app2"}, "lb2": {"app1", "app2"}}

    async def find(plugin: MemoryBalancer, entries: Sequence[PoolMember]) -> Servers:
        return [(entry.backend, entry.server) for entry in entries if entry.server in files[plugin.name]]

    async def remove(plugin: MemoryBalancer, servers: Servers) -> None:
        assert servers
        files[plugin.name] -= {server for _, server in servers}

    class SavingBalancer(MemoryBalancer):
        find_saved_servers = find
        remove_saved_states = remove

    monkeypatch.setitem(PROVIDES, "balancer", SavingBalancer)
    return files


async def drain_without_lb2(folder: Path) -> str:
    async with memory_session(folder) as (session, world):
        world.kill("lb2")
        return await finish(await start_as_person(session, "drain", "app2"))


@pytest.mark.parametrize("listed", [{"app1", "app2"}, {"app2"}])
async def test_only_serving_servers_leave_the_file_of_a_stopped_load_balancer(
    tmp_path: Path, saved: dict[str, set[str]], listed: set[str]
) -> None:
    saved["lb2"] = set(listed)
    assert await drain_without_lb2(tmp_path) == "Drain app2: done"
    assert saved == {"lb1": {"app1", "app2"}, "lb2": {"app2"}}


@pytest.mark.usefixtures("saved")
@pytest.mark.parametrize(("method", "error"), [("find_saved_servers", Refused), ("remove_saved_states", Unclear)])
async def test_a_file_that_was_not_updated_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, method: str, error: type[Exception]
) -> None:
    async def fail(*_: object) -> None:
        raise error("Permission denied")

    monkeypatch.setattr(PROVIDES["balancer"], method, fail)
    _, _, problem = (await drain_without_lb2(tmp_path)).partition("the state file of lb2 was not updated: ")
    assert "Permission denied" in problem


@pytest.mark.parametrize(
    ("admin", "is_foreign", "is_reported"),
    [(Admin.MAINT, False, False), (Admin.READY, False, True), (None, False, True), (Admin.READY, True, False)],
)
async def test_a_state_that_the_console_should_have_saved_is_reported(
    tmp_path: Path, admin: Admin | None, is_foreign: bool, is_reported: bool
) -> None:
    outcome = Outcome.PARTIAL if is_reported else Outcome.DONE
    async with memory_session(tmp_path) as (session, world):
        state = SavedState(path="servers.state", admin=admin, is_foreign=is_foreign)
        world.balancers["lb1"].pool_member_overrides["app", "app2"] = {"saved": state}
        message = await finish(await start_as_person(session, "drain", "app2"), outcome)
    assert ("not saved on lb1, so a reload can revert it" in message) is is_reported
