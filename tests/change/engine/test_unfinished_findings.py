"""A failed or half-done run is a finding in every console, and its next step works."""

import asyncio
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.cluster.snapshot import Admin, Finding, Snapshot
from console.cluster.verdict.next_step import suggest_next_step
from console.cluster.verdict.verdict import Condition, assess_cluster
from console.session import Session
from console.watch.monitor import Monitor
from tests.change.engine.runs import finish, reach, recover_as_person, start_as_person, stop_after_step
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.25)]


def list_run_findings(snapshot: Snapshot) -> list[Finding]:
    return [finding for finding in snapshot.findings if finding.code.startswith("run-")]


async def read_elsewhere(session: Session, folder: Path) -> Snapshot:
    """As `check` on another machine."""
    async with Monitor.open(session.file, folder / "other", once=True) as monitor:
        return await monitor.refresh("app2")


@pytest.mark.parametrize("verb", ["resume", "undo"])
async def test_a_restart_whose_service_does_not_start(
    session: Session, world: World, tmp_path: Path, verb: str
) -> None:
    world.unstartable_nodes.add("app2")
    run = await start_as_person(session, "restart", "app2")
    await finish(run, Outcome.UNKNOWN)
    for snapshot in (session.snapshot, await read_elsewhere(session, tmp_path)):
        [finding] = list_run_findings(snapshot)
        assert finding.key == ("run-unfinished", "app2")
        assert finding.message.startswith("The run 'restart app2' ended with an unknown result.")
        assert f"journal resume {run.id}" in finding.message
        assert assess_cluster(snapshot).condition is Condition.DEGRADED
        steps = [suggest_next_step(other, snapshot) for other in snapshot.findings if other.subject == "app2"]
        assert all(step.opens_unfinished_runs for step in steps)
    world.unstartable_nodes.clear()
    await finish(await recover_as_person(session, verb, run.id))
    assert world.get_admin_states("app2") == {Admin.READY}
    for snapshot in (session.snapshot, await read_elsewhere(session, tmp_path)):
        assert assess_cluster(snapshot).condition is Condition.HEALTHY


@pytest.mark.parametrize("verb", ["resume", "undo"])
@pytest.mark.parametrize("pause_s", [0, 30])
async def test_a_stopped_handover_names_the_raised_priority(
    session: Session, world: World, verb: str, pause_s: int
) -> None:
    """After the pause, db3 has taken over because of that priority."""
    run_id = await stop_after_step(session, 1, "step-down", "db1", to="db3")
    assert "Still in effect: step 1 (raise the priority of db3 to 2" in session.run.events[-1].message
    await asyncio.sleep(pause_s)
    [finding] = list_run_findings(session.snapshot)
    assert "raise the priority of db3 to 2" in finding.message
    await finish(await recover_as_person(session, verb, run_id))
    assert {member.priority for member in world.config} == {1}
    assert list_run_findings(session.snapshot) == []


async def test_a_running_change_is_no_finding(session: Session, world: World, tmp_path: Path) -> None:
    world.set_sessions("app2", 1)
    await reach(await start_as_person(session, "drain", "app2"), 2)
    await asyncio.sleep(15)
    assert list_run_findings(session.snapshot) == list_run_findings(await read_elsewhere(session, tmp_path)) == []


async def test_the_journal_is_enough_and_closing_the_run_ends_the_finding(tmp_path: Path) -> None:
    async with memory_session(tmp_path, more="[safety]\nlease = false\n") as (session, _):
        run_id = await stop_after_step(session, 1, "maint", "app2")
        assert [finding.key for finding in list_run_findings(session.snapshot)] == [("run-stopped", "app2")]
        await session.close_run(run_id, "a test")
        assert list_run_findings(session.snapshot) == []
