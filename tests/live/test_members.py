"""The replica set's actions on a real set: members come and go under traffic, and what must not join does not."""

import asyncio
from pathlib import Path

import pytest

from console import lab as labs
from console.base.values.outcome import Outcome
from console.change.actions.members.member_settings import describe_special_settings
from console.change.engine.run import Confirmation, Run
from console.change.replacement.guide import find_past_settings
from console.change.values.events import EventKind
from console.cluster.snapshot import MemberState
from console.session import Session
from tests.conftest import RunningLab
from tests.live.mongod import initiate_once
from tests.live.sessions import refusal, session_on, until
from tests.live.spare_member import Mongod, mongod, network

pytestmark = [pytest.mark.live, pytest.mark.slow, pytest.mark.timeout(400)]


async def carried_out(session: Session, action: str, target: str, **parameters: str | int | float) -> Run:
    """Run an action to its end."""
    plan = session.make_plan(action, target, parameters)
    run = session.start(plan, Confirmation("a test", typed_text=plan.text_to_type, skip_cooldown=True))
    outcome = await asyncio.wait_for(run.wait(), 300)
    assert outcome is Outcome.DONE, [event.message for event in run.events]
    return run


async def test_a_member_joins_leaves_and_joins_again_without_a_failed_request(lab: RunningLab, tmp_path: Path) -> None:
    labs.wait_until_healthy(lab.name, lab.state_dir)
    before = labs.read_traffic_report(lab.name, lab.state_dir)
    async with session_on(lab, tmp_path) as session:
        for _ in range(2):
            run = await carried_out(session, "add-secondary", "db4")
            assert [event.step for event in run.events if event.kind is EventKind.STEP_VERIFIED] == [1, 2, 3]
            snapshot = await session.refresh()
            joined = snapshot.find_member("db4")
            assert joined
            assert (joined.state, joined.voting, joined.priority) == (MemberState.SECONDARY, True, 1.0)
            assert (snapshot.spare_members, snapshot.replica_set.majority) == ((), 3)
            await carried_out(session, "remove-member", "db4")
            snapshot = await until(session, lambda now: any(spare.former for spare in now.spare_members))
            assert [member.name for member in snapshot.replica_set.members] == ["db1", "db2", "db3"]
            assert snapshot.spare_members[0].empty is False
            age = next(c for c in session.make_plan("add-secondary", "db4").checks if c.name.startswith("age of"))
            assert age.actual.startswith("within the oplog of")
    after = labs.read_traffic_report(lab.name, lab.state_dir)
    assert after["failed"] == before["failed"]
    assert after["lost"] == 0


async def test_a_member_joins_with_priority_0_and_tags(lab: RunningLab, tmp_path: Path) -> None:
    labs.wait_until_healthy(lab.name, lab.state_dir)
    async with session_on(lab, tmp_path) as session:
        await until(session, lambda now: any(spare.process_id for spare in now.spare_members))
        await carried_out(session, "add-secondary", "db4", priority=0, tags="site=b,rack=2")
        await session.refresh()
        await carried_out(session, "remove-member", "db4")
        snapshot = await until(session, lambda now: any(spare.former for spare in now.spare_members))
        settings = find_past_settings(await session.read_newest_records(), snapshot, session.file.layout, "db4")
    assert settings
    assert (settings.votes, settings.priority, settings.tags) == (1, 0, (("rack", "2"), ("site", "b")))
    assert describe_special_settings(settings) is None


async def test_the_chosen_member_becomes_primary_and_all_priorities_are_restored(
    lab: RunningLab, tmp_path: Path
) -> None:
    labs.wait_until_healthy(lab.name, lab.state_dir)
    async with session_on(lab, tmp_path) as session:
        snapshot = await session.refresh()
        leading = snapshot.replica_set.primary
        assert leading
        chosen = [m.name for m in snapshot.replica_set.members if m is not leading][-1]
        await carried_out(session, "step-down", "", to=chosen, period=30)
        after = await session.refresh()
        assert after.replica_set.primary
        assert after.replica_set.primary.name == chosen
        assert {m.priority for m in after.replica_set.members} == {1.0}


async def test_freeze_and_priority_are_set_and_reset(lab: RunningLab, tmp_path: Path) -> None:
    labs.wait_until_healthy(lab.name, lab.state_dir)
    async with session_on(lab, tmp_path) as session:
        snapshot = await session.refresh()
        leading = snapshot.replica_set.primary
        secondary = next(m.name for m in snapshot.replica_set.members if m is not leading)
        await carried_out(session, "freeze", secondary, seconds=30)
        await carried_out(session, "unfreeze", secondary)
        for priority in (0.5, 1.0):
            await carried_out(session, "set-priority", secondary, priority=priority)
            found = (await session.refresh()).find_member(secondary)
            assert found
            assert found.priority == priority


async def test_of_two_changes_at_once_one_is_refused(lab: RunningLab, tmp_path: Path) -> None:
    """The second change does not overwrite the first by using a higher version number."""
    labs.wait_until_healthy(lab.name, lab.state_dir)
    async with session_on(lab, tmp_path) as session:
        snapshot = await session.refresh()
        leading = snapshot.replica_set.primary
        one, two = (m.name for m in snapshot.replica_set.members if m is not leading)
        steps = [session.make_plan("set-priority", name, {"priority": 0.5}).steps[0] for name in (one, two)]
        results = await asyncio.gather(*(step.op.apply(session.plugins) for step in steps), return_exceptions=True)
        refused = [result for result in results if isinstance(result, Exception)]
        assert len(refused) == 1, results
        lowered = [m.name for m in (await session.refresh()).replica_set.members if m.priority == 0.5]
        assert lowered == [(one, two)[results.index(None)]]
        await carried_out(session, "set-priority", lowered[0], priority=1.0)


async def test_a_member_under_another_address_is_refused(lab: RunningLab, tmp_path: Path) -> None:
    """MongoDB would accept it, and the real member would lose its place."""
    labs.wait_until_healthy(lab.name, lab.state_dir)
    db3 = next(node for node in lab.status.nodes if node.name == "db3")
    behind_the_relay = f"{network(lab)}.{int(db3.address.rpartition('.')[2]) + 100}"
    async with session_on(lab, tmp_path, Mongod(behind_the_relay, db3.port)) as session:
        words = refusal(session.make_plan("add-secondary", "dbx"))
        assert "already member db3" in words
        assert "current replica set of dbx: rs0" in words


@pytest.mark.parametrize("set_name", ["rs9", "rs0"])
async def test_a_member_of_another_set_is_refused_whatever_its_name(
    lab: RunningLab, short_dir: Path, tmp_path: Path, set_name: str
) -> None:
    """A member reports its set while it runs in it; started without it, its data still has the other configuration."""
    labs.wait_until_healthy(lab.name, lab.state_dir)
    home = short_dir / f"other-{set_name}"
    with mongod(lab, home, 152, set_name) as other:
        with other.client() as client:
            initiate_once(client.admin.command, [{"host": other.host}], set_name)
        async with session_on(lab, tmp_path, other) as session:
            assert f"current replica set of dbx: {set_name}" in refusal(session.make_plan("add-secondary", "dbx"))
    with mongod(lab, home, 153, set_name) as moved:
        async with session_on(lab, tmp_path, moved) as session:
            found = next(spare for spare in session.snapshot.spare_members if spare.name == "dbx")
            assert (found.set_name, found.empty, found.former) == ("", False, False)
            assert "another, or one that cannot be identified" in refusal(session.make_plan("add-secondary", "dbx"))


async def test_a_mongod_without_a_set_and_a_closed_port_are_refused(
    lab: RunningLab, short_dir: Path, tmp_path: Path
) -> None:
    """MongoDB would accept both."""
    labs.wait_until_healthy(lab.name, lab.state_dir)
    with mongod(lab, short_dir / "alone", 154, "") as alone:
        async with session_on(lab, tmp_path, alone) as session:
            assert "started without --replSet" in refusal(session.make_plan("add-secondary", "dbx"))
    async with session_on(lab, tmp_path, Mongod(f"{network(lab)}.155", 27017)) as session:
        words = refusal(session.make_plan("add-secondary", "dbx"))
        assert "health of dbx: down" in words
        assert "db1 cannot connect; db2 cannot connect; db3 cannot connect" in words


async def test_after_a_forced_reconfiguration_a_returning_member_is_a_finding(short_dir: Path, tmp_path: Path) -> None:
    state_dir = short_dir / "forced"
    status = labs.up("forced", state_dir, lambda text: None, traffic=False)
    lab = RunningLab("forced", state_dir, status)
    try:
        async with session_on(lab, tmp_path) as session:
            leading = session.snapshot.replica_set.primary
            assert leading
            assert "with a majority no force is needed" in "".join(
                check.fix for check in session.make_plan("force-reconfigure", "db3").blocking_checks
            )
            lost = [member.name for member in session.snapshot.replica_set.members if member.name != "db3"]
            for name in lost:
                lab.kill(name)
            await until(session, lambda _: not session.make_plan("force-reconfigure", "db3").blocking_checks)
            plan = session.make_plan("force-reconfigure", "db3")
            confirmation = Confirmation("a test", typed_text=session.cluster, skip_cooldown=True, without_lease=True)
            run = session.start(plan, confirmation)
            assert await asyncio.wait_for(run.wait(), 120) is Outcome.DONE, [event.message for event in run.events]
            lab.heal(lost[0])
            running = ("member-outside", "warning")  # the member that is still down is only an info
            snapshot = await until(session, lambda now: running in [(f.code, f.severity) for f in now.findings])
            assert [f.subject for f in snapshot.findings if (f.code, f.severity) == running] == [lost[0]]
            assert snapshot.replica_set.primary
            assert snapshot.replica_set.primary.name == "db3"
    finally:
        labs.down("forced", state_dir)
