"""A run that was killed at any point: found, looked at again, and brought to its end, back, or marked as done."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.interrupted import read_for_recovery
from console.change.engine.run import Confirmation
from console.change.journal.record import format_user_at_host
from console.change.values.events import EventKind
from console.change.values.plan import PlanError
from console.cluster.snapshot import Admin, Hold
from console.cluster.snapshot.questions import StartQuestion
from console.session import Session
from tests.change.engine.interrupted_runs import Whole, sent, tell, whole, written
from tests.change.engine.runs import YES, finished, last
from tests.change.memory_session import memory_session
from tests.memory import WORLDS_BY_NAME, World
from tests.memory.lease import MemoryLease

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

HOLD = Hold(
    target="app2",
    admin=Admin.MAINT,
    owner="ann@one",
    reason="kernel",
    since=datetime(2026, 11, 23, tzinfo=UTC),
    until=None,
)
RECORDS = 15
"""Of a maint that is done: confirmed, four steps of three, the hold, finished."""
RESTART_RECORDS = 23
"""Of a restart that is done: confirmed, seven steps of three, finished."""


WHOLE: dict[str, Whole] = {}
"""By action: to carry it out once is enough, the world and the journal are made anew from it."""


@pytest.fixture(autouse=True)
def dead_writers(monkeypatch: pytest.MonkeyPatch) -> None:
    """Whoever wrote the journal before is dead."""
    monkeypatch.setattr("console.change.journal.run_state.is_writer_alive", lambda body: False)


@asynccontextmanager
async def killed(
    tmp_path: Path, after: int, *, applied: bool = True, action: str = "maint"
) -> AsyncIterator[tuple[Session, World, str]]:
    """A new console on the cluster and the journal that a kill after so many records left."""
    run = WHOLE[action] = WHOLE.get(action) or await whole(tmp_path / "whole", action, "app2")
    left = run.records[:after]
    WORLDS_BY_NAME[run.world] = World()
    for command in sent(left, newest_applied=applied):
        tell(WORLDS_BY_NAME[run.world], command)
    written(tmp_path / "killed", run.world, left)
    async with memory_session(tmp_path / "killed", name=run.world) as (session, world):
        yield session, world, run.records[0].run_id or ""


async def test_a_restart_that_is_done_has_so_many_records(tmp_path: Path) -> None:
    assert len((await whole(tmp_path, "restart", "app2")).records) == RESTART_RECORDS


async def test_a_maint_that_is_done_has_so_many_records(tmp_path: Path) -> None:
    assert len((await whole(tmp_path, "maint", "app2")).records) == RECORDS


@pytest.mark.parametrize("applied", [True, False], ids=["applied", "not-applied"])
@pytest.mark.parametrize("after", range(1, RECORDS))
async def test_a_kill_after_any_record_is_resumed_to_the_end(tmp_path: Path, after: int, applied: bool) -> None:
    async with killed(tmp_path, after, applied=applied) as (session, world, run):
        assert [left.run_id for left in session.list_unfinished_runs()] == [run]
        resumed = session.resume(run, Confirmation("a test"))
        assert await finished(resumed) is Outcome.DONE, last(resumed)
        assert world.get_admin_states("app2") == {Admin.MAINT}
        assert world.get_admin_states("app1") == {Admin.READY}
        assert session.list_unfinished_runs() == []
        assert [hold.target for hold in (await session.refresh()).holds] == ["app2"]


@pytest.mark.parametrize("applied", [True, False], ids=["applied", "not-applied"])
@pytest.mark.parametrize("after", range(1, RECORDS))
async def test_a_kill_after_any_record_is_undone_to_the_beginning(tmp_path: Path, after: int, applied: bool) -> None:
    async with killed(tmp_path, after, applied=applied) as (session, world, run):
        undone = session.undo(run, Confirmation("go back"))
        assert await finished(undone) is Outcome.DONE, last(undone)
        assert world.get_admin_states("app2") == {Admin.READY}
        assert session.list_unfinished_runs() == []


async def test_what_is_undone_is_no_longer_held_out(tmp_path: Path) -> None:
    async with killed(tmp_path, RECORDS - 1) as (session, world, run):
        await MemoryLease(world.lease_store, lambda: True).hold(replace(HOLD, owner=format_user_at_host()))
        assert await finished(session.undo(run, YES)) is Outcome.DONE
        assert (await session.refresh()).holds == ()


async def test_without_a_primary_a_run_is_rolled_back_only_after_typing_the_name_of_the_cluster(tmp_path: Path) -> None:
    async with killed(tmp_path, RECORDS - 1) as (session, world, run):
        for member in ("db1", "db2"):
            world.kill(member)
        await session.refresh()
        for confirmation, asks_for in (
            (Confirmation("x"), "give --without-lease"),
            (Confirmation("x", without_lease=True), f"Type {session.cluster} to confirm"),
        ):
            refused = session.undo(run, confirmation)
            assert await finished(refused) is Outcome.REFUSED
            assert asks_for in last(refused)
            assert world.get_admin_states("app2") == {Admin.MAINT}
        undone = session.undo(run, Confirmation("x", typed_text=session.cluster, without_lease=True))
        assert await finished(undone) is Outcome.DONE, last(undone)
        assert world.get_admin_states("app2") == {Admin.READY}


@pytest.mark.parametrize("applied", [True, False], ids=["applied", "not-applied"])
@pytest.mark.parametrize("after", range(8, RESTART_RECORDS))
async def test_a_restart_that_was_killed_leaves_no_server_standing(tmp_path: Path, after: int, applied: bool) -> None:
    async with killed(tmp_path, after, applied=applied, action="restart") as (session, world, run):
        resumed = session.resume(run, Confirmation("a test"))
        assert await finished(resumed) is Outcome.DONE, last(resumed)
        assert world.get_admin_states("app2") == {Admin.READY}
        assert world.stopped_nodes == set()
        assert session.list_unfinished_runs() == []
        newest = {event.step: event.kind for event in resumed.events if event.step}
        assert newest == dict.fromkeys(range(1, len(resumed.plan.steps) + 1), EventKind.STEP_VERIFIED)


async def test_a_restart_that_was_killed_goes_back_too(tmp_path: Path) -> None:
    async with killed(tmp_path, 16, action="restart") as (session, world, run):
        assert world.stopped_nodes == {"app2"}
        undone = session.undo(run, Confirmation("go back"))
        assert await finished(undone) is Outcome.DONE, last(undone)
        assert world.get_admin_states("app2") == {Admin.READY}
        assert world.stopped_nodes == set()


async def test_the_rollback_of_a_restart_does_not_stop_the_service_again(tmp_path: Path) -> None:
    async with killed(tmp_path, RESTART_RECORDS - 4, action="restart") as (session, world, run):
        undone = session.undo(run, Confirmation("go back"))
        assert await finished(undone) is Outcome.DONE, last(undone)
        assert world.get_admin_states("app2") == {Admin.READY}
        assert not [command for command in world.command_log if command.startswith("systemctl stop")]


async def test_a_rollback_that_would_stop_service_is_refused(tmp_path: Path) -> None:
    async with killed(tmp_path, RESTART_RECORDS - 1, action="restart") as (session, world, run):
        world.kill("app1")
        world.kill("app3")
        undone = session.undo(run, Confirmation("go back"))
        assert await finished(undone) is Outcome.REFUSED
        assert "'make app2 ready in every pool' would stop service" in last(undone)
        assert world.get_admin_states("app2") == {Admin.READY}


async def test_what_had_its_effect_is_not_sent_again(tmp_path: Path) -> None:
    async with killed(tmp_path, 9, applied=True) as (session, world, run):
        assert await finished(session.resume(run, YES)) is Outcome.DONE
        assert world.command_log == []


async def test_the_steps_are_told_as_they_are_seen_before_anything_is_done(tmp_path: Path) -> None:
    async with killed(tmp_path, 8, applied=False) as (session, _, run):
        resumed = session.resume(run, YES)
        await finished(resumed)
        first, second, third = [event.message for event in resumed.events[:3]]
        assert first.startswith("drain app2 on every load balancer: applied: app2 is draining on")
        assert second.startswith("wait until app2 has no sessions: applied: no session is counted")
        assert third.startswith("put app2 into maintenance on every load balancer: not applied: ")
        assert session.journal
        found = [r.detail["found"] for r in session.journal.read_records() if r.kind == "step.reconciled"]
        assert found == ["applied", "applied", "not applied"]


async def test_an_unfinished_run_keeps_others_from_its_target_and_says_the_ways_out(tmp_path: Path) -> None:
    async with killed(tmp_path, 3) as (session, world, run):
        refused = session.start(session.make_plan("ready", "app2"), YES)
        assert await finished(refused) is Outcome.REFUSED
        assert f"run {run}: maint app2 by " in last(refused)
        assert f"`watchkeeper journal resume {run}` resumes it, `undo {run}` rolls it back, `close {run}`" in last(
            refused
        )
        assert world.command_log == []
        other = session.start(session.make_plan("drain", "app1"), Confirmation("x", typed_text="app1"))
        assert await finished(other) is Outcome.DONE


async def test_what_is_closed_keeps_nobody_from_anything_and_stands_in_the_journal(tmp_path: Path) -> None:
    async with killed(tmp_path, 3) as (session, _, run):
        await session.close_run(run, "the server is gone")
        assert session.list_unfinished_runs() == []
        assert session.journal
        [closed] = [record for record in session.journal.read_records() if record.kind == "plan.abandoned"]
        assert (closed.run_id, closed.target, closed.reason) == (run, "app2", "the server is gone")
        assert await finished(session.start(session.make_plan("ready", "app2"), YES)) is Outcome.DONE
        with pytest.raises(PlanError, match="outcome abandoned"):
            session.resume(run, YES)


async def test_a_degraded_plan_is_resumed_only_with_its_words(tmp_path: Path) -> None:
    async with memory_session(tmp_path / "whole") as (session, world):
        world.kill("app3")
        await session.refresh()
        done = session.start(session.make_plan("drain", "app2"), Confirmation("x", typed_text="app2"))
        assert await finished(done) is Outcome.DONE
        assert session.journal
        records, cluster = list(session.journal.read_records())[:2], session.cluster
    WORLDS_BY_NAME[cluster] = World()
    WORLDS_BY_NAME[cluster].health = world.health
    written(tmp_path / "killed", cluster, records)
    async with memory_session(tmp_path / "killed", name=cluster) as (session, _):
        refused = session.resume(done.id, YES)
        assert await finished(refused) is Outcome.REFUSED
        assert "Type app2 to confirm" in last(refused)
        assert await finished(session.resume(done.id, Confirmation("x", typed_text="app2"))) is Outcome.DONE


async def test_what_must_hold_is_asked_again_before_a_run_goes_on(tmp_path: Path) -> None:
    async with killed(tmp_path, 2, applied=False) as (session, world, run):
        world.kill("app1")
        world.kill("app3")
        refused = session.resume(run, YES)
        assert await finished(refused) is Outcome.REFUSED
        assert "of app2: 0 (expected: at least 1; " in last(refused)
        assert world.get_admin_states("app2") == {Admin.READY}
        assert [left.run_id for left in session.list_unfinished_runs()] == [run]


async def test_a_kill_while_it_is_resumed_is_found_again(tmp_path: Path) -> None:
    async with killed(tmp_path, 3) as (session, world, run):
        world.set_sessions("app2", 1)
        resumed = session.resume(run, YES)
        async for event in resumed.follow():
            if event.step == 2 and "sessions left" in event.message:
                break
        assert [left.run_id for left in session.list_unfinished_runs()] == [run]
        resumed.stop("the test")
        assert await finished(resumed) is Outcome.PARTIAL


async def test_a_run_that_was_stopped_keeps_nobody_from_anything_and_can_still_go_on_or_back(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        for way, admin in (("undo", Admin.READY), ("resume", Admin.MAINT)):
            world.set_sessions("app2", 1)
            run = session.start(session.make_plan("maint", "app2"), YES)
            async for event in run.follow():
                if event.step == 2:
                    break
            run.stop("SIGHUP")
            assert await finished(run) is Outcome.PARTIAL
            assert f"`watchkeeper journal resume {run.id}` resumes the run, `undo {run.id}` rolls it back" in last(run)
            [left] = session.list_unfinished_runs()
            assert (left.run_id, left.outcome, left.blocks_target) == (run.id, "partial", False)
            assert "stopped after step 1 of 5; last started: " in left.summary
            world.set_sessions("app2", 0)
            assert await finished(getattr(session, way)(run.id, YES)) is Outcome.DONE
            assert session.list_unfinished_runs() == []
            assert world.get_admin_states("app2") == {admin}


async def test_an_unknown_result_keeps_others_from_its_target_until_somebody_has_looked(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.refuse_changes("lb2")
        run = session.start(session.make_plan("drain", "app2"), YES)
        async for event in run.follow():
            if event.kind == "failed" and event.step:
                world.refuse_changes("lb1")
        assert await finished(run) is Outcome.UNKNOWN
        for balancer in ("lb1", "lb2"):
            world.refuse_changes(balancer, "")
        assert [left.outcome for left in session.list_unfinished_runs()] == ["unknown"]
        refused = session.start(session.make_plan("ready", "app2"), YES)
        assert await finished(refused) is Outcome.REFUSED
        assert "outcome unknown" in last(refused)
        assert await finished(session.undo(run.id, YES)) is Outcome.DONE
        assert world.get_admin_states("app2") == {Admin.READY}
        assert session.list_unfinished_runs() == []


@pytest.mark.parametrize("applied", [True, False])
async def test_a_step_down_that_was_killed_is_done_or_sent_once_more(tmp_path: Path, applied: bool) -> None:
    run = await whole(tmp_path / "whole", "step-down", "")
    WORLDS_BY_NAME[run.world] = World()
    written(tmp_path / "killed", run.world, run.records[:2])
    async with memory_session(tmp_path / "killed", name=run.world) as (session, world):
        if applied:
            await world.hand_over_primary("db2")
        id = run.records[0].run_id or ""
        assert await finished(session.resume(id, YES)) is Outcome.DONE
        assert world.term == 2
        assert sum("replSetStepDown" in command for command in world.command_log) == (0 if applied else 1)
        assert "replSetFreeze" in world.command_log[-1]


async def test_a_step_down_that_happened_is_not_undone_and_says_why(tmp_path: Path) -> None:
    run = await whole(tmp_path / "whole", "step-down", "")
    WORLDS_BY_NAME[run.world] = World()
    written(tmp_path / "killed", run.world, run.records[:2])
    async with memory_session(tmp_path / "killed", name=run.world) as (session, world):
        await world.hand_over_primary("db2")
        undone = session.undo(run.records[0].run_id or "", YES)
        assert await finished(undone) is Outcome.REFUSED
        assert "step 1 is applied and cannot be rolled back: only a new step-down moves the Primary back" in last(
            undone
        )


async def test_an_unknown_run_is_told_with_those_that_there_are(tmp_path: Path) -> None:
    async with killed(tmp_path, 3) as (session, _, run):
        with pytest.raises(PlanError, match=f"no run 'ffff' on .* unfinished runs: {run}"):
            session.resume("ffff", YES)


async def test_a_plan_that_the_journal_does_not_have_whole_can_only_be_closed(tmp_path: Path) -> None:
    run = await whole(tmp_path / "whole", "drain", "app2")
    WORLDS_BY_NAME[run.world] = World()
    confirmed = run.records[0]
    written(tmp_path / "killed", run.world, [confirmed])
    async with memory_session(tmp_path / "killed", name=run.world) as (session, _):
        assert session.journal
        await session.journal.append(
            "plan.confirmed", run="0ld", action="drain", target="app3", detail={"steps": 2}, plan_hash="77"
        )
        with pytest.raises(PlanError, match="then run `watchkeeper journal close 0ld`"):
            session.undo("0ld", YES)
        await session.close_run("0ld", "looked at")


async def test_the_start_within_a_restart_is_tested_before_a_resume(session: Session, world: World) -> None:
    plan = session.make_plan("restart", "app2")
    world.config_error_by_node["app2"] = "unknown directive"
    snapshot = await read_for_recovery(session.poller, plan)
    assert "unknown directive" in snapshot.get_inspection(StartQuestion("app2")).answer.verification.detail
