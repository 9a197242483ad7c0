"""A real replica set whose members hang, are cut off or lose their majority, as a console sees it."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from console.change.engine.run import Confirmation
from console.change.engine.sender import Answer, Sender
from console.change.model.events import Outcome
from console.change.model.operation import Op
from console.change.model.plan import Plan
from console.cluster.snapshot import Health, Snapshot
from console.session import Session
from tests.conftest import RunningLab
from tests.live.test_members import refusal, session_on, until

pytestmark = [pytest.mark.live, pytest.mark.slow, pytest.mark.timeout(300)]


def roles(snapshot: Snapshot) -> tuple[str, list[str]]:
    """The Primary and the secondaries."""
    primary = snapshot.replica_set.primary
    assert primary
    return primary.name, [member.name for member in snapshot.replica_set.members if member is not primary]


def confirmed(plan: Plan) -> Confirmation:
    return Confirmation("a test", words=plan.confirm_words, again=True)


async def whole(session: Session) -> Snapshot:
    """Wait until three members are up, one of them Primary."""
    return await until(
        session,
        lambda now: (
            now.replica_set.primary is not None and [m.health for m in now.replica_set.members] == [Health.UP] * 3
        ),
    )


async def test_a_hanging_primary_is_unknown_and_not_stepped_down(broken_lab: RunningLab, tmp_path: Path) -> None:
    """The sockets of a paused process stay open, so only a deadline of the console can notice it."""
    async with session_on(broken_lab, tmp_path) as session:
        primary, _ = roles(await whole(session))
        await asyncio.to_thread(broken_lab.pause, primary)
        async for now in session.follow():
            hanging = now.member(primary)
            if hanging is None or hanging.health is Health.UP:
                continue
            reported_down = [peer.health for _, peer in hanging.seen_by] == [Health.DOWN] * 2
            assert hanging.health is Health.UNKNOWN or reported_down
            if roles_differ(now, primary):
                break
            assert session.plan("step-down", "").refusals
        successor, _ = roles(now)
        await asyncio.to_thread(broken_lab.resume, primary)
        assert roles(await whole(session))[0] == successor


def unknown(now: Snapshot, names: list[str]) -> bool:
    """Whether the health of all these members is unknown."""
    return all(member.health is Health.UNKNOWN for member in now.replica_set.members if member.name in names)


def roles_differ(now: Snapshot, primary: str) -> bool:
    """Whether another member is Primary."""
    return now.replica_set.primary is not None and now.replica_set.primary.name != primary


async def test_a_console_that_sees_a_minority_changes_nothing(broken_lab: RunningLab, tmp_path: Path) -> None:
    async with session_on(broken_lab, tmp_path) as session:
        primary, others = roles(await whole(session))
        for name in others:
            await asyncio.to_thread(broken_lab.partition, name)
        alone = await until(session, lambda now: unknown(now, others))
        assert alone.tolerates.members == 0
        for action, target in (("step-down", ""), ("add-secondary", "db4"), ("restart", primary)):
            assert refusal(session.plan(action, target)), action
        found = await until(session, lambda now: now.replica_set.primary is None)
        assert [finding for finding in found.findings if finding.severity == "critical"]


async def test_a_change_right_after_an_election_is_done_or_refused(broken_lab: RunningLab, tmp_path: Path) -> None:
    """The configuration of a new term is not committed at first."""
    async with session_on(broken_lab, tmp_path) as session:
        primary, _ = roles(await whole(session))
        [step] = session.plan("step-down", "").steps
        await step.op.apply(session.reach)
        await until(session, lambda now: roles_differ(now, primary))
        plan = session.plan("set-priority", primary, {"priority": 0.5})
        run = session.start(plan, confirmed(plan))
        outcome = await asyncio.wait_for(run.finished(), 100)
        assert outcome in (Outcome.DONE, Outcome.REFUSED, Outcome.FAILED), run.events[-1].says
        found = (await whole(session)).member(primary)
        assert found
        assert found.priority == (0.5 if outcome is Outcome.DONE else 1.0)
        if outcome is Outcome.DONE:
            back = session.plan("set-priority", primary, {"priority": 1.0})
            assert await asyncio.wait_for(session.start(back, confirmed(back)).finished(), 100) is Outcome.DONE


async def test_a_majority_lost_at_a_reconfiguration_is_not_reported_as_done(
    broken_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply: Callable[[Sender, Op, float], Awaitable[Answer]] = Sender._apply
    others: list[str] = []

    async def at_its_loss(sender: Sender, op: Op, deadline_s: float) -> Answer:
        while others:
            await asyncio.to_thread(broken_lab.pause, others.pop())
        return await apply(sender, op, deadline_s)

    monkeypatch.setattr(Sender, "_apply", at_its_loss)
    async with session_on(broken_lab, tmp_path) as session:
        _, secondaries = roles(await whole(session))
        others += secondaries
        plan = session.plan("set-priority", secondaries[0], {"priority": 0.5})
        run = session.start(plan, confirmed(plan))
        outcome = await asyncio.wait_for(run.finished(), 200)
        assert outcome in (Outcome.FAILED, Outcome.UNKNOWN), run.events[-1].says
        for name in secondaries:
            await asyncio.to_thread(broken_lab.resume, name)
        found = (await whole(session)).member(secondaries[0])
        assert found
        if outcome is Outcome.FAILED:
            assert found.priority == 1.0
        elif found.priority != 1.0:
            back = session.plan("set-priority", secondaries[0], {"priority": 1.0})
            assert await asyncio.wait_for(session.start(back, confirmed(back)).finished(), 100) is Outcome.DONE
