"""A run that has lost the lease or the lock of its machine sends nothing more, not even a rollback."""

import asyncio
import itertools
from collections.abc import Callable
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Run
from console.change.operations.pools.operations import SetAdminState
from console.change.operations.pools.persist_option import TEMPORARY
from console.change.values.operation import Operation, Wait
from console.cluster.snapshot import Admin
from console.session import Session
from console.watch.instances.plugin_instances import PluginInstances
from tests.change.engine.runs import NAMED, YES, before_each_record, confirm_as_person, finish, finished
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

LOSSES = ("lease", "host lock")


@pytest.fixture
def during(monkeypatch: pytest.MonkeyPatch) -> dict[int, Callable[[], None]]:
    """What happens while the nth operation is sent, counted from 1; `0` is called with every operation."""
    events: dict[int, Callable[[], None]] = {}
    numbers = itertools.count(1)

    def observe(kind: type[Operation]) -> None:
        apply = kind.apply

        async def call_and_apply(op: Operation, plugins: PluginInstances) -> None:
            events[0]()
            events.get(next(numbers), lambda: None)()
            await apply(op, plugins)

        monkeypatch.setattr(kind, "apply", call_and_apply)

    observe(SetAdminState)
    observe(Wait)
    return events


def lose(what: str, world: World, state_dir: Path) -> None:
    if what == "lease":
        world.lease_store.grant_to("bob@two")
    else:
        [path] = state_dir.glob("turn-*.lock")
        path.unlink()


def recorded(session: Session, run: Run) -> tuple[str, str]:
    """Outcome and message of the newest end of a run, and whether the loss was recorded before it."""
    assert session.journal
    records = [record for record in session.journal.read_records() if record.run_id == run.id]
    assert "lease.lost" in [record.kind for record in records]
    assert records[-1].kind == "plan.finished"
    return str(records[-1].outcome), str(records[-1].detail["says"])


@pytest.mark.parametrize("what", LOSSES)
@pytest.mark.parametrize(
    ("last", "outcome", "remains"),
    [
        (1, Outcome.PARTIAL, "of 4. Completed steps remain"),
        (2, Outcome.PARTIAL, "after step 2 of 4. Completed steps remain"),
        (
            3,
            Outcome.UNKNOWN,
            "Not rolled back: step 1 (drain app2 on every load balancer), "
            "step 3 (put app2 into maintenance on every load balancer)",
        ),
        (4, Outcome.UNKNOWN, "Not rolled back: step 1 (drain app2 on every load balancer)"),
    ],
)
async def test_nothing_is_sent_after_the_loss_and_the_outcome_shows_what_remains(
    tmp_path: Path, during: dict[int, Callable[[], None]], what: str, last: int, outcome: Outcome, remains: str
) -> None:
    async with memory_session(tmp_path) as (session, world):
        sent: list[int] = []
        during[0] = lambda: sent.append(len(sent) + 1)
        during[3] = lambda: world.refuse_changes(
            "lb2"
        )  # step 3 fails; operations 4 and 5 are its rollback and that of step 1
        during[4] = lambda: world.refuse_changes("lb2", "")
        at_loss = during.get(last, lambda: None)
        during[last] = lambda: (at_loss(), lose(what, world, tmp_path))[0]
        run = session.start(session.make_plan("maint", "app2", TEMPORARY), YES)
        assert await finished(run) is outcome
        only_waited = (what, last) == ("lease", 1)  # a wait sends nothing, so it does not ask for the lease
        assert sent[-1] == (2 if only_waited else last)
        message = run.events[-1].message
        assert outcome is not Outcome.PARTIAL or f"after step {sent[-1]} of 4" in message
        assert f"stopped by the loss of the {'lease' if what == 'lease' else 'lock on this machine'}: " in message
        assert f"{remains}" in message
        assert f"`watchkeeper journal resume {run.id}` resumes the run, `undo {run.id}` rolls it back" in message
        assert recorded(session, run) == (outcome, message)


async def test_a_rollback_that_was_stopped_is_completed_with_a_new_lease(
    tmp_path: Path, during: dict[int, Callable[[], None]]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        during[0] = lambda: None
        during[3] = lambda: (world.refuse_changes("lb2"), lose("lease", world, tmp_path))[0]
        during[4] = lambda: lose("lease", world, tmp_path)
        run = session.start(session.make_plan("maint", "app2"), YES)
        assert await finished(run) is Outcome.UNKNOWN
        world.refuse_changes("lb2", "")
        for expected in (Outcome.UNKNOWN, Outcome.DONE):
            assert [left.run_id for left in session.list_unfinished_runs()] == [run.id]
            world.lease_store.advance_time(61)
            plan = await session.read_recovery_plan(run.id, roll_back=True)
            assert await finished(session.undo(run.id, confirm_as_person(session, plan, run.id), plan)) is expected
        assert world.get_admin_states("app2") == {Admin.READY}
        assert session.list_unfinished_runs() == []


async def test_a_hold_is_not_stored_for_other_consoles_after_the_loss(
    tmp_path: Path, during: dict[int, Callable[[], None]]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        during[0] = lambda: None
        during[4] = lambda: lose("lease", world, tmp_path)
        run = session.start(session.make_plan("maint", "app2", TEMPORARY), YES)
        assert await finished(run) is Outcome.DONE
        assert "the hold was recorded in the local journal only" in run.events[-1].message
        assert world.lease_store.holds == {}


async def test_a_change_that_times_out_without_its_lease_is_not_reported_as_harmless(
    session: Session, world: World
) -> None:
    world.drop_responses("lb2", applied=False)
    world.balancers["lb2"].before_command_hook = lambda _: world.lease_store.grant_to("bob")
    assert "Not rolled back: step 1" in await finish(
        session.start(session.make_plan("drain", "app2"), NAMED), Outcome.UNKNOWN
    )


async def test_nothing_is_sent_if_the_lease_is_lost_while_the_intent_is_written(session: Session, world: World) -> None:
    async def lose_lease(kind: str) -> None:
        if kind == "step.intent":
            await asyncio.sleep(2)
            world.lease_store.grant_to("bob@two")

    with before_each_record(session, lose_lease):
        await finish(session.start(session.make_plan("drain", "app2"), YES), Outcome.PARTIAL)
    assert world.command_log == []
