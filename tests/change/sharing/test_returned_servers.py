"""A resumed run leaves a server in service that a colleague has returned since the run began."""

from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.cluster.snapshot import Admin
from tests.change.action_cases import read_all, start_confirmed
from tests.change.actions.balancers.pair import run_action
from tests.change.engine.runs import reach
from tests.change.sharing.colleagues import CLUSTER, confirm, open_console, take_over
from tests.memory import world

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.5)]


async def stop_start_of_balancer(folder: Path) -> str:
    """ann stops `start lb1`; returns the id of the run."""
    async with open_console(folder, "ann", failover=True) as ann:
        await run_action(ann, "stop", "lb1")
        run = start_confirmed(ann, await ann.wait_for_plan("start", "lb1", {}))
        await reach(run, 1)
        run.stop("ann")
        await run.wait()
    assert run.outcome is Outcome.PARTIAL
    return run.id


async def resume_without_peer(folder: Path, run: str, user: str) -> set[Admin]:
    """Returns the states that app2 then has on lb1."""
    async with open_console(folder, user, failover=True) as session:
        await session.plugins.get_service("lb2").turn("stop")
        await read_all(session)
        await session.team.refresh()
        if user == "bob":
            await take_over(session)
        resumed = session.resume(run, confirm(session, run))
        await resumed.wait()
    assert resumed.outcome is Outcome.DONE, resumed.events[-1].message
    states = world(CLUSTER).balancers["lb1"].admin_states
    return {admin for (_, server), admin in states.items() if server == "app2"}


@pytest.mark.parametrize("resuming_user", ["ann", "bob"])
@pytest.mark.parametrize(("is_returned", "state"), [(True, Admin.READY), (False, Admin.MAINT)])
async def test_a_load_balancer_without_a_peer_gets_the_newest_state(
    tmp_path: Path, resuming_user: str, is_returned: bool, state: Admin
) -> None:
    async with open_console(tmp_path, "ann", failover=True) as ann:
        await run_action(ann, "maint", "app2")
    run = await stop_start_of_balancer(tmp_path)
    if is_returned:
        async with open_console(tmp_path, "bob", failover=True) as bob:
            await run_action(bob, "ready", "app2")
    assert await resume_without_peer(tmp_path, run, resuming_user) == {state}


@pytest.mark.parametrize(("has_hold", "state"), [(True, Admin.READY), (False, Admin.MAINT)])
async def test_the_start_of_a_server_returns_it_only_if_it_ends_a_hold(
    tmp_path: Path, has_hold: bool, state: Admin
) -> None:
    async with open_console(tmp_path, "ann", failover=True) as ann:
        await run_action(ann, "stop", "app2", persist="no")
    if not has_hold:  # as if it had been disabled and stopped by hand
        del world(CLUSTER).lease_store.holds["app2"]
    run = await stop_start_of_balancer(tmp_path)
    async with open_console(tmp_path, "bob", failover=True) as bob:
        await run_action(bob, "start", "app2")
    assert await resume_without_peer(tmp_path, run, "ann") == {state}
