"""Which holds, stops and freezes a run stores, and what a colleague must type to end them."""

import asyncio
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.journal.record import identify_writer
from console.change.values.plan import PlannedHold, Step
from console.cli.commands.change import confirm_from_options
from console.cluster.snapshot import Admin
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.cluster import PlannedStop
from console.cluster.verdict.next_step import suggest_next_step
from console.presentation.nodes import present_node
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.change.engine.altered_plans import alter_plan, make_step, start_plan, start_steps, stop_after
from tests.change.engine.runs import (
    NAMED,
    YES,
    add_hold,
    finish,
    interrupt,
    last,
    read_details,
    read_kinds,
    start_as_person,
)
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

SetOperator = Callable[[str], None]


@pytest.fixture
def set_operator(monkeypatch: pytest.MonkeyPatch) -> Iterator[SetOperator]:
    def set_name(name: str) -> None:
        monkeypatch.setenv("WATCHKEEPER_OPERATOR", name)
        identify_writer.cache_clear()

    set_name("Ann")
    yield set_name
    identify_writer.cache_clear()


async def run_action(session: Session, action: str, target: str, reason: str = "disk swap") -> None:
    await session.refresh(target)
    plan = session.make_plan(action, target)
    started = session.start(plan, Confirmation(reason, plan.text_to_type))
    assert await started.wait() is Outcome.DONE, started.events[-1].message


@pytest.mark.parametrize("target", ["db3", "db1", "app2"])
async def test_a_colleague_sees_a_stop_and_must_type_to_end_it(
    tmp_path: Path, set_operator: SetOperator, target: str
) -> None:
    async with memory_session(tmp_path / "a", name="w") as (ann, _), memory_session(tmp_path, name="w") as (bob, _):
        await run_action(ann, "stop", target)
        assert ann.make_plan("start", target).text_to_type is None
        assert ann.journal
        assert all(record.operator.endswith("(stated: Ann)") for record in ann.journal.read_records())
        set_operator("Bob")
        snapshot = await bob.refresh(target)
        [finding] = [finding for finding in snapshot.findings if "disk swap" in finding.message]
        assert "(stated: Ann) at " in finding.message
        assert suggest_next_step(finding, snapshot).label.startswith("wait until ")
        assert "disk swap" in present_node(snapshot, "node", target)[0].rows[0].value
        plan = bob.make_plan("start", target)
        assert (plan.text_to_type, plan.is_safe_with_warnings) == (target, True)
        assert await bob.start(plan, Confirmation("not typed")).wait() is Outcome.REFUSED
        await run_action(bob, "start", target)
        assert not (await ann.refresh()).holds


@pytest.mark.parametrize("terminal", [True, False])
async def test_yes_never_ends_the_hold_of_a_colleague(
    tmp_path: Path, set_operator: SetOperator, monkeypatch: pytest.MonkeyPatch, terminal: bool
) -> None:
    monkeypatch.setattr("sys.stdin.isatty", lambda: terminal)
    async with memory_session(tmp_path) as (session, _):
        await run_action(session, "stop", "db3")
        set_operator("Bob")
        plan = session.make_plan("start", "db3")
        assert await session.start(plan, confirm_from_options(plan, "nightly", True, None)).wait() is Outcome.REFUSED


async def test_a_stop_during_a_hold_keeps_both_reasons(tmp_path: Path, set_operator: SetOperator) -> None:
    async with memory_session(tmp_path) as (session, _):
        await run_action(session, "drain", "app2", "kernel")
        before = session.snapshot.holds
        set_operator("Bob")
        await run_action(session, "stop", "app2")
        assert "kernel; stopped by " in session.snapshot.holds[0].describe()
        assert not session.make_plan("start", "app2").overridden_hold_owner
        set_operator("Ann")
        assert "Bob" in session.make_plan("start", "app2").overridden_hold_owner
        await run_action(session, "start", "app2")
        assert session.snapshot.holds == before


async def test_start_ends_the_stop_of_a_member_that_a_reboot_has_started(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        await run_action(session, "stop", "db3")
        await session.plugins.get_service("db3").turn("start")
        await asyncio.sleep(5)
        assert "node-stopped" in [finding.code for finding in (await session.refresh("db3")).findings]
        await run_action(session, "start", "db3")
        assert not session.snapshot.holds


@pytest.mark.parametrize("reloaded", [("lb1",), ("lb1", "lb2")])
async def test_a_lost_drain_ends_in_every_console(tmp_path: Path, reloaded: tuple[str, ...]) -> None:
    async with memory_session(tmp_path / "a", name="w") as (ann, _), memory_session(tmp_path, name="w") as (bob, world):
        await finish(await start_as_person(ann, "maint", "app2", persist="no"))
        await bob.refresh()
        for balancer in reloaded:
            world.reload(balancer)
        assert "drain-lost" in [finding.code for finding in (await bob.refresh()).findings]
        await run_action(ann, "ready", "app2")
        await asyncio.sleep(10)
        assert not [finding for finding in bob.snapshot.findings if finding.subject == "app2"]


async def test_a_lost_drain_without_a_hold_ends_in_every_console(tmp_path: Path) -> None:
    async def is_reported(session: Session) -> bool:
        return "drain-lost" in [finding.code for finding in (await session.refresh()).findings]

    async with (
        memory_session(tmp_path / "a", name="w") as (ann, world),
        memory_session(tmp_path, name="w", read_only=True) as (bob, _),
    ):

        async def lose_drain() -> None:
            await ann.make_plan("drain", "app2").steps[0].op.apply(ann.plugins)
            await asyncio.sleep(5)
            for balancer in ("lb1", "lb2"):
                world.reload(balancer)
            assert (await is_reported(ann), await is_reported(bob), bob.snapshot.holds) == (True, True, ())

        await lose_drain()
        assert ann.make_plan("ready", "app2").steps, "the console only runs a plan with steps"
        await run_action(ann, "ready", "app2")
        assert (await is_reported(ann), await is_reported(bob)) == (False, False)


async def test_a_repeated_drain_keeps_the_hold_unless_it_sets_an_end(session: Session, world: World) -> None:
    for target, reason in (("app1", "other server"), ("app2", "kernel"), ("app2", "again")):
        message = await finish(session.start(session.make_plan("drain", target), Confirmation(reason, target)))
    assert "kernel" in message
    assert world.lease_store.holds["app2"].reason == "kernel"
    assert "hold until" in await finish(session.start(session.make_plan("drain", "app2", {"until": "1h"}), NAMED))
    ends = [detail["until"] for detail in read_details(session, "hold.begun")]
    assert ends == [None, None, world.lease_store.holds["app2"].until.isoformat()]


async def test_a_stopped_drain_records_no_hold(session: Session, world: World) -> None:
    await interrupt(session, world, "drain")
    assert world.lease_store.holds == {}


def lose_lease_at_command(world: World) -> None:
    world.balancers["lb1"].before_command_hook = lambda _: world.lease_store.grant_to("eve")


@pytest.mark.parametrize(
    ("effect", "rolls_back", "is_stopped"),
    [
        (Effect.STOP, False, True),
        (Effect.STOP, True, False),
        (Effect.START, False, False),
        (Effect.RESTART, False, False),
    ],
)
async def test_only_a_completed_stop_is_added_to_a_hold(
    session: Session, world: World, effect: Effect, rolls_back: bool, is_stopped: bool
) -> None:
    add_hold(world)
    assert "other consoles" not in await complete_or_roll_back(session, rolls_back, effect=effect)
    assert bool(world.lease_store.holds["app2"].later_stop) is is_stopped


async def complete_or_roll_back(session: Session, rolls_back: bool, **changes: Any) -> str:
    """The last message of a plan with one step and these fields."""
    if rolls_back:
        return await finish(session.undo(await stop_after(session, make_step(), **changes), YES))
    return await finish(start_steps(session, make_step(), **changes))


@pytest.mark.parametrize(
    ("effect", "admin", "rolls_back", "kinds", "stays_lost"),
    [
        (Effect.READY, Admin.READY, False, ["hold.ended"], False),
        (Effect.READY, Admin.READY, True, [], True),
        (Effect.REMOVE, Admin.READY, False, ["hold.ended"], True),
        (Effect.START, Admin.MAINT, False, ["hold.begun"], True),
        (Effect.START, None, False, [], True),
        (Effect.DRAIN, Admin.DRAIN, True, ["hold.ended"], True),
    ],
)
async def test_what_a_finished_plan_does_to_holds_and_lost_drains(
    session: Session,
    world: World,
    effect: Effect,
    admin: Admin | None,
    rolls_back: bool,
    kinds: list[str],
    stays_lost: bool,
) -> None:
    await session.make_plan("drain", "app2").steps[0].op.apply(session.plugins)
    await session.refresh()
    for balancer in ("lb1", "lb2"):
        world.reload(balancer)
    await session.refresh()
    await complete_or_roll_back(session, rolls_back, effect=effect, hold=admin and PlannedHold(admin_state=admin))
    assert [kind for kind in read_kinds(session) if kind.startswith("hold.")] == kinds
    assert bool(world.lease_store.holds) is ("hold.begun" in kinds)
    assert any(finding.code == "drain-lost" for finding in session.snapshot.findings) is stays_lost


@pytest.mark.parametrize(
    ("admin", "steps", "reasons"),
    [(Admin.DRAIN, (), ["kernel"]), (Admin.DRAIN, (make_step(),), ["a test"]), (Admin.READY, (), [])],
)
async def test_an_earlier_hold_is_kept_only_if_nothing_changes(
    session: Session, world: World, admin: Admin, steps: tuple[Step, ...], reasons: list[str]
) -> None:
    add_hold(world, admin=admin)
    await finish(start_steps(session, *steps, hold=PlannedHold(admin_state=admin)))
    assert [hold.reason for hold in world.lease_store.holds.values()] == reasons


@pytest.mark.parametrize("freezes", [False, True])
async def test_without_the_lease_nothing_is_stored_for_other_consoles(
    session: Session, world: World, freezes: bool
) -> None:
    steps = session.make_plan("freeze", "db2").steps if freezes else ()
    plan = alter_plan(session, *steps, hold=PlannedHold(admin_state=Admin.DRAIN))
    world.lease_store.refusal_reason = "denied"
    run = start_plan(session, plan, Confirmation("a test", session.cluster, without_lease=True))
    assert ";" not in await finish(run)
    assert run.events[0].message == "Could not acquire the lease: denied. Continuing without it, as confirmed"
    assert "hold.begun" in read_kinds(session)


@pytest.mark.parametrize(("command", "frozen"), [("freeze db2", ["db2:27017"]), ("restart db1", [])])
async def test_a_freeze_is_stored_unless_a_restart_ends_it(
    session: Session, world: World, command: str, frozen: list[str]
) -> None:
    await finish(start_confirmed(session, session.make_plan(*command.split())))
    assert list(world.lease_store.freezes) == frozen


async def test_a_freeze_that_is_rolled_back_is_no_longer_stored(session: Session, world: World) -> None:
    stopped = await stop_after(session, *session.make_plan("freeze", "db2").steps)
    world.lease_store.freezes["db2:27017"] = datetime.now(UTC) + timedelta(minutes=5)
    await finish(session.undo(stopped, YES))
    assert world.lease_store.freezes == {}


async def test_a_freeze_is_not_stored_after_the_lease_was_lost(session: Session, world: World) -> None:
    lose_lease_at_command(world)
    run = start_steps(session, *session.make_plan("freeze", "db2").steps, make_step())
    assert "other consoles will not show which member cannot be elected" in await finish(run)
    assert world.lease_store.freezes == {}


@pytest.mark.parametrize(
    ("effect", "target", "steps"),
    [(Effect.STOP, "app2", ()), (Effect.RESTART, "app2", (make_step(),)), (Effect.START, "app1", (make_step(),))],
)
async def test_the_record_of_a_stop_changes_only_if_its_server_is_stopped_or_started(
    session: Session, world: World, effect: Effect, target: str, steps: tuple[Step, ...]
) -> None:
    hold = add_hold(world, later_stop=PlannedStop(owner="bob", reason="disk", since=datetime.now(UTC)))
    await finish(start_steps(session, *steps, effect=effect, target=target))
    assert world.lease_store.holds == {"app2": hold}


async def test_a_stop_with_its_own_hold_is_not_also_recorded_as_a_later_stop(session: Session, world: World) -> None:
    await run_action(session, "stop", "app2")
    hold = world.lease_store.holds["app2"]
    assert (hold.stopped, hold.later_stop) == (True, None)


@pytest.mark.parametrize(
    ("admin", "warning"),
    [
        (None, "; other consoles will not show this change: "),
        (Admin.MAINT, "; the hold was recorded in the local journal only"),
        (Admin.READY, "; the end of the hold was recorded in the local journal only"),
    ],
)
async def test_the_stored_holds_do_not_change_after_the_lease_was_lost(
    session: Session, world: World, admin: Admin | None, warning: str
) -> None:
    hold = add_hold(world)
    lose_lease_at_command(world)
    run = start_steps(session, make_step(), effect=Effect.STOP, hold=admin and PlannedHold(admin_state=admin))
    assert warning in await finish(run)
    assert "elected" not in last(run)
    assert world.lease_store.holds == {"app2": hold}


async def test_the_next_plan_knows_a_hold_without_the_next_background_read(session: Session) -> None:
    await run_action(session, "drain", "app2")
    assert [hold.target for hold in session.poller.snapshot().holds] == ["app2"]
