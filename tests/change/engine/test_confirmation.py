"""A confirmation covers the impact that was shown: before a run, between its steps, and when it is resumed."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import Admin
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation, Run
from console.change.values.events import EventKind
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.change.engine.runs import reach
from tests.change.memory_session import memory_session
from tests.change.sharing.colleagues import CLUSTER, kill_run, open_console, take_over
from tests.memory import World

pytestmark = pytest.mark.virtual_time(step_s=0.5)

NOW_DEGRADED = (
    "this plan was safe (2 of 3 application servers stay in service; one more can be lost), "
    "and is now graded CAUTION (1 of 3 application servers stays in service; no more can be lost)"
)


async def describe_end(run: Run) -> str:
    return f"{await run.wait()}: {run.events[-1].message}"


def read_impacts(session: Session) -> list[tuple[str, str]]:
    return [(r.kind, r.detail["grade"]) for r in session.journal.read_records() if "impact" in r.detail]


@pytest.mark.parametrize("typed", [None, "app1", "app2", CLUSTER])
async def test_no_name_covers_a_plan_that_has_become_degraded(tmp_path: Path, typed: str | None) -> None:
    async with memory_session(tmp_path, name=CLUSTER) as (session, world):
        plan = session.make_plan("stop", "app2")
        world.kill("app3")
        end = await describe_end(session.start(plan, Confirmation("a test", typed)))
        assert end == f"refused: {NOW_DEGRADED}. Read the plan again"
        assert (world.command_log, read_impacts(session)) == ([], [])


async def test_the_name_of_the_target_does_not_cover_a_plan_that_has_become_unsafe(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = session.make_plan("add-secondary", "db4", {"votes": 1})
        assert plan.text_to_type == "db4"
        world.spares["db4"] = replace(world.spares["db4"], databases=(("billing", 2**35),))
        end = await describe_end(session.start(plan, Confirmation("a test", "db4")))
        assert end.startswith("refused: this plan was graded CAUTION")
        assert "is now unsafe" in end
        assert end.endswith("Read the plan again")
        assert world.command_log == []


async def test_only_the_name_is_missing_if_the_plan_has_not_changed(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = session.make_plan("add-secondary", "db4", {"votes": 1})
        end = await describe_end(session.start(plan, Confirmation("a test")))
        assert "Type db4 to confirm (`--confirm db4`). To avoid the warning: leave out --votes" in end
        assert end.startswith("refused: this plan is graded CAUTION")
        assert world.command_log == []


async def test_a_plan_that_has_become_safer_runs_with_the_name_that_it_asked_for(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.kill("app3")
        await session.refresh()
        plan = session.make_plan("drain", "app2")
        world.revive("app3")
        run = session.start(plan, Confirmation("a test", "app2", plan.hash))
        assert await run.wait() is Outcome.DONE
        assert read_impacts(session) == [("plan.confirmed", "safe")]


async def test_a_degraded_plan_is_worse_when_the_last_spare_node_is_gone(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.kill("lb2")
        await session.refresh()
        plan = session.make_plan("drain", "app2")
        world.kill("app3")
        result = await describe_end(session.start(plan, Confirmation("a test", "app2", plan.hash)))
        assert result.startswith("refused: this plan was graded CAUTION (2 of 3")
        assert "is now graded CAUTION (1 of 3" in result


async def test_a_server_is_not_stopped_but_put_back_if_another_one_was_lost_while_it_drained(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = start_confirmed(session, session.make_plan("restart", "app2"))
        await reach(run, 2, EventKind.STEP_VERIFIED)
        world.kill("app3")
        assert (
            await describe_end(run) == f"failed: step 3 was not started: {NOW_DEGRADED}. Rolled back; no changes remain"
        )
        assert (world.get_admin_states("app2"), world.stopped_nodes) == ({Admin.READY}, set())


@pytest.mark.parametrize("lost", [("app3",), ("app1", "app3")])
async def test_the_name_of_the_cluster_covers_no_loss_between_steps(tmp_path: Path, lost: tuple[str, ...]) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = session.start(session.make_plan("stop", "app2"), Confirmation("a test", session.cluster))
        await reach(run, 1, EventKind.STEP_VERIFIED)
        for server in lost:
            world.kill(server)
        assert await run.wait() is Outcome.FAILED, run.events[-1].message
        assert world.get_admin_states("app2") == {Admin.READY}


async def test_no_name_covers_a_check_that_fails_between_steps(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = session.make_plan("restart", "app2")
        run = session.start(plan, Confirmation("a test", session.cluster))
        await reach(run, 1, EventKind.STEP_VERIFIED)
        world.config_error_by_node["app2"] = "unknown directive"
        end = await describe_end(run)
        assert "was not started" in end
        assert "unknown directive" in end
        assert world.stopped_nodes == set()


async def test_a_stopped_server_is_started_again_whatever_else_was_lost(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = start_confirmed(session, session.make_plan("restart", "app2"))
        await reach(run, 5, EventKind.STEP_VERIFIED)
        assert world.stopped_nodes == {"app2"}
        world.kill("app3")
        assert await describe_end(run) == "done: Restart app2: done"


async def expect_resume_to_ask_again(session: Session, world: World, run: str) -> None:
    seen_before = session.plan_resume(run)
    world.kill("app3")
    sent = list(world.command_log)
    person = Confirmation("a test")
    assert (
        await describe_end(session.resume(run, person, seen_before)) == f"refused: {NOW_DEGRADED}. Read the plan again"
    )
    assert "Type app2" in await describe_end(session.resume(run, Confirmation("a test")))
    assert world.command_log == sent
    seen_now = session.plan_resume(run)
    assert await session.resume(run, replace(person, typed_text=seen_now.text_to_type), seen_now).wait() is Outcome.DONE
    assert read_impacts(session)[-1] == ("plan.resumed", "degraded")


async def test_a_resumed_run_needs_a_confirmation_of_its_present_impact(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = start_confirmed(session, session.make_plan("stop", "app2"))
        await reach(run, 1, EventKind.STEP_VERIFIED)
        run.stop("a test")
        assert await run.wait() is Outcome.PARTIAL
        await expect_resume_to_ask_again(session, world, run.id)


async def test_a_run_that_was_taken_over_needs_a_confirmation_of_its_present_impact(tmp_path: Path) -> None:
    world = await kill_run(tmp_path, "stop", "app2")
    async with open_console(tmp_path, "bob") as bob:
        await expect_resume_to_ask_again(bob, world, await take_over(bob))
