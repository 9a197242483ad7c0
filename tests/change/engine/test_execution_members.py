"""The replica set's actions through the engine: members come and go, and nobody's change is lost."""

import asyncio
from copy import replace
from pathlib import Path
from typing import Any

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.change.values.events import EventKind
from console.ports.protocols import Refused
from console.session import Session
from tests.change.engine.runs import finished, last
from tests.change.memory_session import memory_session
from tests.memory import World
from tests.memory.replica_set import MemoryReplicaSet

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

FOREVER = float("inf")


def start(session: Session, action: str, target: str, **parameters: str | int | float) -> Run:
    plan = session.make_plan(action, target, {name.replace("_", "-"): value for name, value in parameters.items()})
    assert not plan.blocking_checks, plan.blocking_checks
    return session.start(plan, Confirmation("a test", typed_text=plan.text_to_type, skip_cooldown=True))


def votes(world: World) -> dict[str, int]:
    return {name: line.votes for name in world.members if (line := world.find_config(name))}


async def until(run: Run, step: int) -> None:
    async for event in run.follow():
        if event.step == step:
            return


async def test_a_spare_member_joins_copies_and_votes(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.sync_duration_s = 1.0
        run = start(session, "add-secondary", "db4", votes=1)
        assert await finished(run) is Outcome.DONE, last(run)
        assert votes(world) == {"db1": 1, "db2": 1, "db3": 1, "db4": 1}
        told = [event.message for event in run.events if event.step == 2]
        assert "db4 is copying collections: 1.0 of 2.0 GiB, 50 %" in told
        assert not any("100 %" in says for says in told)
        snapshot = await session.refresh()
        assert snapshot.spare_members == ()
        assert [member.name for member in snapshot.replica_set.members] == ["db1", "db2", "db3", "db4"]


async def test_a_copy_that_does_not_end_is_a_question_and_undo_takes_the_member_out_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.sync_duration_s = FOREVER
        run = start(session, "add-secondary", "db4", deadline=1)
        async for event in run.follow():
            if event.choices:
                assert event.choices == ("wait", "extend", "undo")
                run.answer("undo")
        assert run.outcome is Outcome.FAILED
        assert last(run).endswith("and can continue to copy until its mongod is stopped")
        assert world.members == ("db1", "db2", "db3")


async def test_the_vote_keeps_what_another_has_changed_meanwhile(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.sync_duration_s = FOREVER
        run = start(session, "add-secondary", "db4", votes=1)
        await until(run, 2)
        world.configure(replace(line, priority=3.0) if line.address == "db1:27017" else line for line in world.config)
        world._finish_sync("db4")
        assert await finished(run) is Outcome.DONE, last(run)
        assert votes(world) == {"db1": 1, "db2": 1, "db3": 1, "db4": 1}
        line = world.find_config("db1")
        assert line
        assert line.priority == 3.0


async def test_a_foreign_change_before_the_yes_is_refused_with_the_difference(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = session.make_plan("remove-member", "db3")
        world.configure(replace(line, priority=0.5) if line.address == "db2:27017" else line for line in world.config)
        run = session.start(plan, Confirmation("a test", typed_text="db3"))
        assert await finished(run) is Outcome.REFUSED
        assert "db2:27017 in the configuration was votes 1 priority 1, is votes 1 priority 0.5" in last(run)
        assert world.command_log == []


async def test_a_higher_version_alone_is_no_foreign_change(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = session.make_plan("remove-member", "db3")
        world.configure(world.config)
        run = session.start(plan, Confirmation("a test", typed_text="db3"))
        assert await finished(run) is Outcome.DONE, last(run)


async def test_a_removed_spare_may_join_again_with_its_data(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        for action in ("add-secondary", "remove-member", "add-secondary"):
            run = start(session, action, "db4", **({"votes": 1} if action == "add-secondary" else {}))
            assert await finished(run) is Outcome.DONE, last(run)
            await session.refresh("db4")
        assert world.spares["db4"].former
        assert votes(world)["db4"] == 1


async def test_a_removed_member_that_is_no_spare_is_a_finding(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        run = start(session, "remove-member", "db3")
        assert await finished(run) is Outcome.DONE, last(run)
        snapshot = await session.refresh()
        [found] = [finding for finding in snapshot.findings if finding.code == "member-outside"]
        assert (found.subject, "REMOVED" in found.message) == ("db3", True)
        assert (snapshot.replica_set.votes, snapshot.replica_set.majority) == (2, 2)


@pytest.mark.parametrize(("applied", "outcome", "left"), [(True, Outcome.DONE, 2), (False, Outcome.FAILED, 3)])
async def test_a_lost_answer_is_judged_by_what_is_seen(
    tmp_path: Path, applied: bool, outcome: Outcome, left: int
) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.drop_member_responses(applied=applied)
        run = start(session, "remove-member", "db3")
        assert await finished(run) is outcome
        assert EventKind.UNKNOWN in [event.kind for event in run.events]
        assert len(world.config) == left


async def test_a_refused_reconfiguration_changes_nothing_and_is_no_unknown(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.reconfig_refusal_reason = "another reconfiguration is in progress; try again when it has finished"
        run = start(session, "set-priority", "db2", priority=0.5)
        assert await finished(run) is Outcome.FAILED
        assert last(run).startswith("another reconfiguration is in progress")
        assert world.config_version == 1


async def test_a_priority_above_the_primarys_moves_the_role(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.takeover_delay_s = 0.05
        run = start(session, "set-priority", "db3", priority=2)
        assert await finished(run) is Outcome.DONE, last(run)
        await asyncio.sleep(0.1)
        assert world.primary == "db3"


async def test_the_chosen_successor_leads_and_every_priority_is_as_before(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        before = world.config
        run = start(session, "step-down", "", to="db3")
        assert await finished(run) is Outcome.DONE, last(run)
        assert world.primary == "db3"
        assert world.config == before
        assert [event.step for event in run.events if event.kind is EventKind.STEP_VERIFIED] == [1, 2, 3, 4]


async def test_a_step_down_that_is_refused_sets_the_priority_back(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        before = world.config
        run = start(session, "step-down", "", to="db3")
        await until(run, 1)
        world.set_lag("db3", 99.0)
        world.set_lag("db2", 99.0)
        assert await finished(run) is Outcome.FAILED
        assert world.primary == "db1"
        assert world.config == before


async def test_a_step_down_is_done_when_the_set_elects_the_chosen_member_by_itself(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with memory_session(tmp_path) as (session, world):
        step_down = MemoryReplicaSet.step_down

        async def too_late(self: MemoryReplicaSet, address: str, **how: Any) -> None:
            await step_down(self, address, **how)
            raise Refused("db1 is no longer Primary")

        monkeypatch.setattr(MemoryReplicaSet, "step_down", too_late)
        before = world.config
        run = start(session, "step-down", "", to="db3")
        assert await finished(run) is Outcome.DONE, last(run)
        assert (world.primary, world.config) == ("db3", before)


async def test_a_former_primary_can_take_over_again_after_its_period(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        assert await finished(start(session, "step-down", "", to="db3", period=60)) is Outcome.DONE
        await asyncio.sleep(world.freeze_seconds_by_member["db1"] + 30)
        run = start(session, "step-down", "", to="db1")
        assert await finished(run) is Outcome.DONE, last(run)
        assert world.primary == "db1"


async def test_a_freeze_is_done_by_its_answer(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = start(session, "freeze", "db2", seconds=300)
        assert await finished(run) is Outcome.DONE, last(run)
        assert world.freeze_seconds_by_member == {"db2": 300}
        assert "a freeze cannot be read back" in next(
            e.message for e in run.events if e.kind is EventKind.STEP_VERIFIED
        )
        run = start(session, "unfreeze", "db2")
        assert await finished(run) is Outcome.DONE, last(run)
        assert world.freeze_seconds_by_member == {}


async def test_a_freeze_whose_answer_is_lost_is_never_called_done(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.drop_member_responses(applied=True)
        run = start(session, "freeze", "db2", seconds=300)
        assert await finished(run) is Outcome.UNKNOWN
        assert "whether the freeze is active cannot be read back" in last(run)
        assert world.command_log[-1] == "db.adminCommand({replSetFreeze: 0})  on db2:27017"


async def test_after_a_lost_majority_the_one_that_is_left_is_forced_to_go_on(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.kill("db1")
        world.kill("db3")
        await session.refresh()
        plan = session.make_plan("force-reconfigure", "db2")
        run = session.start(plan, Confirmation("a test", typed_text=session.cluster))
        assert await finished(run) is Outcome.REFUSED
        assert "give --without-lease" in last(run)
        run = session.start(plan, Confirmation("a test", typed_text=session.cluster, without_lease=True))
        assert await finished(run) is Outcome.DONE, last(run)
        assert (world.primary, world.members) == ("db2", ("db2",))
        assert world.command_log == ["force on db2:27017: db1:27017 is missing; db3:27017 is missing"]
        world.revive("db1")
        snapshot = await session.refresh()
        outside = {f.subject: f.severity for f in snapshot.findings if f.code == "member-outside"}
        assert outside == {"db1": "warning", "db3": "info"}, "db1 runs again"


async def test_force_without_the_clusters_name_is_refused(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.kill("db1")
        world.kill("db3")
        await session.refresh()
        confirmation = Confirmation("a test", typed_text="db2", without_lease=True)
        run = session.start(session.make_plan("force-reconfigure", "db2"), confirmation)
        assert await finished(run) is Outcome.REFUSED
        assert f"Type {session.cluster} to confirm" in last(run)
        assert world.command_log == []


async def test_a_step_down_while_the_primary_is_unknown_is_refused_with_the_reason(tmp_path: Path) -> None:
    async with memory_session(tmp_path, more="\n[safety]\nlease = false\n") as (session, world):
        for name in ("db1", "db2"):
            world.pause(name)
        await session.refresh()
        plan = session.make_plan("step-down", "")
        run = session.start(plan, Confirmation("a test", typed_text=plan.text_to_type, skip_cooldown=True))
        assert await finished(run) is Outcome.REFUSED
        assert "Primary: unknown, no answer from db1 and db2" in last(run)


async def test_a_lag_that_passes_before_the_step_down_refuses_nothing(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        for name in ("db2", "db3"):
            world.set_lag(name, 12.0)
        await session.refresh()
        run = start(session, "step-down", "")
        await asyncio.sleep(0.3)
        assert world.primary == "db1"
        world.set_lag("db3", 0.0)
        assert await finished(run) is Outcome.DONE, last(run)
        assert world.primary == "db3"


async def test_a_member_joins_a_lone_one_and_its_arbiter_and_votes_before_it_may_lead(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        db1, _, db3 = world.config
        world.configure((db1, replace(db3, arbiter=True, priority=0.0)))
        await session.refresh("db4")
        run = start(session, "add-secondary", "db4", votes=1)
        assert await finished(run) is Outcome.DONE, last(run)
        assert len(run.plan.steps) == 4
        assert votes(world) == {"db1": 1, "db3": 1, "db4": 1}
