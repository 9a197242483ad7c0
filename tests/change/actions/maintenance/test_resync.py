"""The checks and failures of `resync`."""

from collections.abc import Callable
from math import inf
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.base.values.reason import Reason, ReasonCode
from console.change.engine.run import Confirmation
from console.change.operations.maintenance.data_proofs import MemberResynced
from console.cluster.findings import diagnose
from console.cluster.snapshot import Health, MemberState
from console.cluster.snapshot.inspection import DataDirectory, OldDataState
from tests.change.action_cases import complete, start_confirmed
from tests.change.actions.maintenance.planning import make_plan, read_refusals
from tests.change.memory_session import memory_session
from tests.cluster.pictures import with_member
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.5)]


def change_data(**fields: object) -> Callable[[World], None]:
    return lambda world: setattr(
        world.files["db2"], "data_directory", replace(world.files["db2"].data_directory, **fields)
    )


@pytest.mark.parametrize(
    ("target", "arrange", "refusal"),
    [
        ("db1", lambda world: None, "run `step-down` first"),
        ("db1", lambda world: world.stale_members.update(("db2", "db3")), "db1 may have the only current copy"),
        ("db2", lambda world: world.kill("db3"), "current data: db1 (expected: at least 2"),
        ("db2", lambda world: world.set_lag("db3", 60), "current data: db1 (expected: at least 2"),
        ("db2", lambda world: world.kill("db2"), "run `stop db2` first"),
        ("db2", lambda world: world.backup_locked_members.add("db2"), "backup lock on db2"),
        ("db2", change_data(free_bytes=2**31), "free disk space of db2: 2 GiB"),
        ("db2", change_data(primary_data_bytes=None), "which is unknown"),
        ("db2", change_data(old_data_state=OldDataState.MOVED), "run `delete-old-data db2` first"),
    ],
)
async def test_refusals(tmp_path: Path, target: str, arrange: Callable[[World], None], refusal: str) -> None:
    async with memory_session(tmp_path) as (session, world):
        arrange(world)
        assert refusal in await read_refusals(session, "resync", target)


@pytest.mark.parametrize(("member", "is_refused"), [("db2", False), ("db3", True)])
async def test_only_the_oplogs_of_the_others_count(tmp_path: Path, member: str, is_refused: bool) -> None:
    async with memory_session(tmp_path) as (session, _):
        snapshot = with_member(await session.refresh_for_plan("resync", "db2"), member, oplog_full_s=60.0)
        assert bool(session.plan_on_snapshot(snapshot, "resync", "db2", {}).blocking_checks) == is_refused


async def test_nothing_is_moved_if_the_stopped_service_was_another_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(World, "kill", lambda world, name: None)
    async with memory_session(tmp_path) as (session, world):
        run = start_confirmed(session, await make_plan(session, "resync", "db2"))
        assert await run.wait() is Outcome.FAILED
        assert "db2 still answers" in run.events[-1].message
        assert world.command_log == ["db2: systemctl stop db2", "db2: systemctl start db2"]


async def test_nothing_is_moved_if_another_member_fails_during_the_stop(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = start_confirmed(session, await make_plan(session, "resync", "db2"))
        async for event in run.follow():
            if event.step == 1:
                world.make_stale("db3")
        assert world.command_log == ["db2: systemctl stop db2", "db2: systemctl start db2"]


async def test_an_interrupted_sync_is_not_rolled_back_or_resumed_in_another_directory(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.sync_duration_s = inf
        run = start_confirmed(session, await make_plan(session, "resync", "db2"))
        async for event in run.follow():
            if "1.0 of 2.0 GiB, 50 %" in event.message:
                run.stop("a test")
        sent, confirmation = list(world.command_log), Confirmation("a test", typed_text="db2")
        assert await session.undo(run.id, confirmation).wait() is Outcome.REFUSED
        change_data(directory=DataDirectory("/var/lib/mongodb", "second disk"))(world)
        resumed = session.resume(run.id, confirmation)
        assert await resumed.wait() is Outcome.REFUSED
        assert "another host or file system" in resumed.events[-1].message
        assert world.command_log == sent


async def test_a_member_without_users_is_reported_as_syncing(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.syncing_members.add("db2")
        snapshot = with_member(await session.refresh(), "db2", health=Health.UNKNOWN, state=MemberState.UNKNOWN)
    assert [finding.code for finding in diagnose(snapshot) if finding.subject == "db2"] == ["member-syncing"]
    assert "copying collections" in MemberResynced("db2").evaluate(snapshot, 5).message


async def test_a_refused_login_is_no_error_before_the_peers_see_the_sync(tmp_path: Path) -> None:
    reason = Reason("MongoDB refused the user 'watchkeeper': wrong password", ReasonCode.LOGIN_REFUSED)
    async with memory_session(tmp_path) as (session, _):
        snapshot = with_member(await session.refresh(), "db2", health=Health.UNKNOWN, reason=reason)
    assert MemberResynced("db2").evaluate(snapshot, 5).message == "db2 has started, and prepares its sync"


async def test_other_actions_inspect_nothing(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        assert (await complete(session, await make_plan(session, "freeze", "db2"))).inspections == ()


@pytest.mark.parametrize(("step", "outcome"), [(1, Outcome.REFUSED), (2, Outcome.REFUSED), (3, Outcome.DONE)])
async def test_a_resume_needs_free_space_until_the_sync_has_begun(tmp_path: Path, step: int, outcome: Outcome) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = start_confirmed(session, await make_plan(session, "resync", "db2"))
        async for event in run.follow():
            if event.step == step:
                run.stop("a test")
        change_data(free_bytes=2**30)(world)
        resumed = session.resume(run.id, Confirmation("a test", typed_text="db2"))
        assert await resumed.wait() is outcome
        assert ("free disk space" in resumed.events[-1].message) == (outcome is Outcome.REFUSED)


async def test_the_plan_names_what_stays(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        change_data(other_files=("backup.tar", "salvage/"))(world)
        notes = (await make_plan(session, "resync", "db2")).notes
    assert any(note.endswith("stay in /var/lib/mongodb: backup.tar, salvage/.") for note in notes)


async def test_a_service_that_has_started_on_another_directory_is_not_done(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        change_data(is_in_use=False)(world)
        run = start_confirmed(session, await make_plan(session, "resync", "db2"))
        assert await run.wait() is not Outcome.DONE
    assert any("has no new data in /var/lib/mongodb" in event.message for event in run.events)
