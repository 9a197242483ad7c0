"""A run that was stopped: what is checked before it is resumed, rolled back or closed."""

import asyncio
import time
from collections.abc import Callable
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.change.operations.pools.proofs import HasAdminState
from console.change.values.plan import PlanError
from console.change.values.proof import ProofResult
from console.cluster.snapshot import Admin, Health
from console.session import Session
from tests.change.engine.altered_plans import ALWAYS, make_step, make_wait, start_steps, stop_after
from tests.change.engine.runs import NAMED, YES, fill_disk, finish, finished, interrupt, reach, read_details
from tests.change.memory_session import memory_session
from tests.change.sharing.colleagues import open_console, take_over
from tests.memory import WORLDS_BY_NAME, World

pytestmark = [pytest.mark.virtual_time, pytest.mark.thorough]


async def test_a_run_cannot_be_closed_while_it_runs_or_from_another_cluster(
    session: Session, world: World, tmp_path: Path
) -> None:
    stopped = await interrupt(session, world)
    async with memory_session(tmp_path) as (other, _):
        with pytest.raises(PlanError, match="unfinished runs: none"):
            await other.close_run(stopped, "checked")
    run = session.resume(stopped, NAMED)
    await asyncio.sleep(0.7)
    with pytest.raises(PlanError, match="running in another console"):
        await session.close_run(stopped, "checked")
    run.stop("a test")
    assert "plan" not in read_details(session, "plan.resumed")[0]


@pytest.mark.parametrize("continue_run", [Session.resume, Session.undo])
async def test_a_load_balancer_that_fails_after_the_confirmation_refuses_the_run(
    session: Session, world: World, continue_run: Callable[[Session, str, Confirmation], Run]
) -> None:
    run = continue_run(session, await interrupt(session, world), NAMED)
    world.kill("lb2")
    assert "has changed since this plan was shown" in await finish(run, Outcome.REFUSED)


async def test_a_resumed_run_needs_a_valid_confirmation_and_other_servers(session: Session, world: World) -> None:
    stopped = await interrupt(session, world, "restart")
    assert "out of date" in await finish(session.resume(stopped, replace(NAMED, plan_hash="0" * 16)), Outcome.REFUSED)
    world.kill("app1")
    world.kill("app3")
    assert "other servers in service" in await finish(session.resume(stopped, NAMED), Outcome.REFUSED)


async def test_a_rollback_without_the_lease_needs_the_name_of_the_cluster(session: Session, world: World) -> None:
    stopped = await interrupt(session, world)
    world.lease_store.refusal_reason = "denied"
    run = session.undo(stopped, replace(NAMED, without_lease=True))
    assert f"Type {session.cluster} to confirm" in await finish(run, Outcome.REFUSED)


@pytest.mark.parametrize(
    ("applied_after_s", "state", "wait_s"), [(0, "applied", 0), (0.5, "applied", 1), (9, "not applied", 2)]
)
async def test_the_last_operation_of_an_interrupted_run_gets_time_to_take_effect(
    session: Session, world: World, monkeypatch: pytest.MonkeyPatch, applied_after_s: float, state: str, wait_s: float
) -> None:
    stopped, start_s = await interrupt(session, world), time.monotonic()

    def evaluate(proof: object, snapshot: object, since_s: float) -> ProofResult:
        assert since_s <= time.monotonic() - start_s
        return ProofResult(since_s >= applied_after_s, "seen")

    monkeypatch.setattr(HasAdminState, "evaluate", evaluate)
    assert [seen.state for seen in await session.reconcile(stopped)] == [state]
    assert time.monotonic() - start_s == pytest.approx(wait_s, abs=0.6)


async def test_closing_a_run_releases_its_lease(session: Session, world: World) -> None:
    stopped, store = await interrupt(session, world), world.lease_store
    store.state = replace(store.state, holder=store.state.last)
    await session.close_run(stopped, "checked")
    assert store.state.holder is None


async def test_closing_a_run_leaves_the_lease_of_another(session: Session, world: World) -> None:
    stopped = await interrupt(session, world)
    world.lease_store.grant_to("bob")
    await session.close_run(stopped, "checked")
    assert world.lease_store.state.holder.owner == "bob"


async def test_a_rollback_skips_a_load_balancer_that_is_down(session: Session, world: World) -> None:
    stopped = await interrupt(session, world)
    world.kill("lb2")
    await session.refresh()
    run = session.undo(stopped, NAMED)
    await finish(run)
    assert (run.events[0].kind, ": applied: " in run.events[0].message) == ("doing", True)


async def test_the_rollback_of_a_degraded_plan_needs_no_typed_name(session: Session, world: World) -> None:
    world.kill("app3")
    await session.refresh()
    await finish(session.undo(await interrupt(session, world), Confirmation("a test")))
    assert world.get_admin_states("app2") == {Admin.READY}


async def test_a_warning_does_not_prevent_a_resumed_restart(session: Session, world: World) -> None:
    stopped = await interrupt(session, world, "restart")
    world.kill("lb2")
    await session.refresh()
    run = session.resume(stopped, NAMED)
    run.stop("a test")
    assert "after step 1" in await finish(run, Outcome.PARTIAL)


async def test_the_checks_of_a_run_do_not_wait_for_background_sources(session: Session, world: World) -> None:
    async def hang(*_: object) -> None:
        await asyncio.Event().wait()

    with patch.object(session.plugins.host_facts, "look", hang):
        async with asyncio.timeout(1.5):
            await session.reconcile(await interrupt(session, world))


async def test_a_resumed_run_reports_a_step_that_a_later_one_has_replaced(session: Session, world: World) -> None:
    run = session.start(session.make_plan("maint", "app2"), NAMED)
    world.balancers["lb2"].before_command_hook = lambda command: command.endswith("maint") and run.stop("a test")
    await finish(run, Outcome.PARTIAL)
    resumed = session.resume(run.id, NAMED)
    await finish(resumed)
    assert resumed.events[0].message.endswith("completed before the interruption")
    assert [(event.kind, event.step) for event in resumed.events[:3]] == [("proved", 1), ("proved", 2), ("proved", 3)]


@pytest.mark.parametrize(("history", "first"), [("n", 1), ("aan", 3), ("na", 3), ("aw", 2), ("awa", 4)])
async def test_a_run_is_resumed_after_its_last_change_that_is_in_effect(
    session: Session, world: World, history: str, first: int
) -> None:
    """Each letter is a step: applied, no longer applied, or a wait."""
    letters = {f"app{number}": letter for number, letter in enumerate(history, 1)}
    steps = [make_wait(proof=ALWAYS) if letter == "w" else make_step(server=name) for name, letter in letters.items()]
    stopped = await stop_after(session, *steps)
    world.balancers["lb1"].weights |= {("app", name): 100 for name, letter in letters.items() if letter == "n"}
    run = session.resume(stopped, YES)
    await finished(run)
    assert next(event.step for event in run.events if event.message in ("change", "wait")) == first


async def test_a_run_is_checked_with_the_inspections_of_its_proofs(session: Session, tmp_path: Path) -> None:
    await session.refresh_for_plan("rotate-certificates", "db1")
    stopped = await stop_after(session, *session.make_plan("rotate-certificates", "db1").steps)
    async with memory_session(tmp_path, name=session.cluster) as (other, _):
        seen, *_ = await other.reconcile(stopped)
    assert seen.state == "applied"
    assert read_details(session, "step.reconciled")[0] == {
        "does": seen.description,
        "found": "applied",
        "seen": seen.evidence,
    }


@pytest.mark.parametrize("continue_run", [Session.resume, Session.undo])
async def test_a_run_that_skips_a_load_balancer_is_refused_after_that_has_returned(
    session: Session, world: World, continue_run: Callable[[Session, str, Confirmation], Run]
) -> None:
    stopped = await interrupt(session, world)
    world.kill("lb2")
    await session.refresh()
    run = continue_run(session, stopped, NAMED)
    world.revive("lb2")
    assert "has changed since this plan was shown: lb2" in await finish(run, Outcome.REFUSED)


async def test_colleagues_see_at_once_that_a_run_was_closed(session: Session, world: World, tmp_path: Path) -> None:
    stopped = await interrupt(session, world)
    async with memory_session(tmp_path / "bob", name=session.cluster) as (bob, _):
        await bob.team.refresh()
        assert [work.id for work in bob.team.list_unfinished_runs()] == [stopped]
        await session.close_run(stopped, "checked")
        await bob.team.refresh()
        assert not bob.team.list_unfinished_runs()


async def test_the_former_owner_of_a_run_cannot_close_it(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann") as ann:
        stopped = await interrupt(ann, WORLDS_BY_NAME[ann.cluster])
        async with open_console(tmp_path, "bob") as bob:
            await take_over(bob)
        with pytest.raises(OperatorError, match=r"bob.* has taken over"):
            await ann.close_run(stopped, "checked")
        assert "closed; the cluster was not changed" not in [d["says"] for d in read_details(ann, "plan.abandoned")]


async def test_runs_can_be_resumed_rolled_back_and_closed_without_sharing(session: Session, world: World) -> None:
    async with Session.open(session.file, session.journal.path.parent, once=True) as once:
        await once.refresh()
        await finish(once.undo(await interrupt(once, world, "drain"), YES))
        await finish(once.resume(await interrupt(once, world, "drain"), YES))
        await once.close_run(await interrupt(once, world, "ready"), "checked")
        assert (once.sharing, once.list_unfinished_runs()) == (None, [])


@pytest.mark.parametrize(("has_steps_left", "outcome"), [(True, Outcome.REFUSED), (False, Outcome.DONE)])
async def test_a_resumed_run_is_checked_only_if_a_step_remains(
    session: Session, world: World, has_steps_left: bool, outcome: Outcome
) -> None:
    with fill_disk(session, lambda kind: kind == "step.verified"):
        run = start_steps(session, *[make_step()] * (2 if has_steps_left else 1))
        await finish(run, Outcome.UNKNOWN)
    world.kill("app1")
    world.kill("app3")
    await finish(session.resume(run.id, YES), outcome)


@pytest.mark.parametrize(("is_readable", "outcome"), [(True, Outcome.DONE), (False, Outcome.REFUSED)])
async def test_a_step_down_blocks_a_rollback_unless_it_certainly_had_no_effect(
    session: Session, world: World, is_readable: bool, outcome: Outcome
) -> None:
    world.drop_member_responses(applied=False)
    with fill_disk(session, lambda kind: kind == "step.result"):
        run = session.start(session.make_plan("step-down", "db1"), YES)
        await finish(run, Outcome.UNKNOWN)
    if not is_readable:
        world.health |= dict.fromkeys(world.members, Health.UNKNOWN)
    start_s = time.monotonic()
    message = await finish(session.undo(run.id, YES), outcome)
    assert ("step 1 is indeterminate" in message) is not is_readable
    assert (time.monotonic() - start_s < 1) is is_readable, "only an open result is waited for"


async def test_a_wait_gets_no_time_to_take_effect(session: Session, world: World) -> None:
    run = start_steps(session, make_wait())
    await reach(run, 1)
    run.stop("a test")
    await finish(run, Outcome.PARTIAL)
    async with asyncio.timeout(1):
        assert [seen.state for seen in await session.reconcile(run.id)] == ["not applied"]
