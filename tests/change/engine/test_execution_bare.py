"""Beside a balancer that drains and checks, one that does neither: what there is not is not waited for, nor claimed."""

from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.cluster.snapshot import Admin, Health
from console.session import Session
from tests.change.engine.runs import YES, finished
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


async def bare(session: Session, world: World, *balancers: str) -> None:
    for name in balancers:
        world.balancers[name].supports_only_maint = True
    await session.refresh("app2")


def told(world: World, balancer: str) -> list[str]:
    return [command.removeprefix(f"{balancer}: ") for command in world.command_log if command.startswith(balancer)]


async def test_a_server_of_a_mixed_set_is_drained_where_it_can_be_and_in_maintenance_everywhere(
    tmp_path: Path,
) -> None:
    async with memory_session(tmp_path) as (session, world):
        await bare(session, world, "lb2")
        plan = session.make_plan("maint", "app2")
        assert not plan.blocking_checks
        assert [step.description for step in plan.steps] == [
            "drain app2 on lb1",
            "wait until app2 has no sessions",
            "put app2 into maintenance on every load balancer",
            "wait until app2 has no requests in flight",
            "disable app2 in the configuration",
        ]
        assert await finished(session.start(plan, YES)) is Outcome.DONE
        assert world.get_admin_states("app2") == {Admin.MAINT}
        assert told(world, "lb2") == ["set server app/app2 state maint", "set server web/app2 state maint"]


async def test_where_nothing_drains_maintenance_is_followed_by_a_grace_period(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await bare(session, world, "lb1", "lb2")
        run = session.start(session.make_plan("maint", "app2"), YES)
        assert await finished(run) is Outcome.DONE
        assert len(run.plan.steps) == 2
        output = "\n".join(event.message for event in run.events)
        assert "the sessions of app2 on lb1 cannot be seen: the grace period of 30 s is over" in output
        assert "no session left" not in output


async def test_a_drain_ends_in_maintenance_if_one_load_balancer_has_no_drain(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await bare(session, world, "lb2")
        run = session.start(session.make_plan("drain", "app2", {"sticky": "keep", "persist": "no"}), YES)
        assert await finished(run) is Outcome.DONE
        assert world.get_admin_states("app2") == {Admin.MAINT}


@pytest.mark.parametrize("balancers", [("lb2",), ("lb1", "lb2")])
async def test_what_is_ready_again_without_a_check_is_proved_by_its_own_word_and_the_proof_says_so(
    tmp_path: Path, balancers: tuple[str, ...]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        await bare(session, world, *balancers)
        assert await finished(session.start(session.make_plan("maint", "app2"), YES)) is Outcome.DONE
        await session.refresh()
        run = session.start(session.make_plan("ready", "app2"), YES)
        assert await finished(run) is Outcome.DONE
        proof = run.plan.steps[0].proof.description
        assert (
            proof
            == {
                1: "app2 is healthy and up on lb1, and ready on lb2 (no health check there)",
                2: "app2 is healthy and ready on lb1 and lb2 (no health check there)",
            }[len(balancers)]
        )


async def test_what_is_not_well_by_its_own_word_is_not_put_back_on_trust(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await bare(session, world, "lb1", "lb2")
        assert await finished(session.start(session.make_plan("maint", "app2"), YES)) is Outcome.DONE
        await session.refresh()
        plan = session.make_plan("ready", "app2")
        world.balancers["lb1"].before_command_hook = lambda command: world.kill("app2")
        run = session.start(plan, YES)
        assert await finished(run) is Outcome.FAILED
        assert run.events[-1].message.endswith("Rolled back; no changes remain")
        assert world.get_admin_states("app2") == {Admin.MAINT}


async def test_a_server_joins_and_leaves_a_mixed_set(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await bare(session, world, "lb2")
        plan = session.make_plan("add-server", "app4", {"hold": 1})
        assert not [note for note in plan.notes if "will not survive a reload of" in note and "lb2" in note]
        assert await finished(session.start(plan, YES)) is Outcome.DONE
        assert [command for command in told(world, "lb2") if "app/app4" in command] == [
            "add server app/app4 app4:8080 check inter 500ms fall 2 rise 2 weight 10",
            "set server app/app4 state ready",
            "set server app/app4 weight 50",
            "set server app/app4 weight 100",
        ]
        await session.refresh()
        plan = session.make_plan("remove-server", "app4")
        assert await finished(session.start(plan, YES)) is Outcome.DONE
        assert world.get_pool_entries("app4") == set()


async def test_a_server_that_is_not_well_when_it_joins_a_mixed_set_is_gone_again(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await bare(session, world, "lb1", "lb2")
        plan = session.make_plan("add-server", "app4", {"hold": 1})
        world.balancers["lb2"].before_command_hook = lambda command: world.kill("app4")
        assert await finished(session.start(plan, YES)) is Outcome.FAILED
        assert world.get_pool_entries("app4") == set()


async def test_a_restart_of_a_server_waits_although_sessions_are_not_counted(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await bare(session, world, "lb1", "lb2")
        plan = session.make_plan("restart", "app2")
        assert [step.description for step in plan.steps][:3] == [
            "put app2 into maintenance on every load balancer",
            "wait until app2 has no requests in flight",
            "stop the service of app2",
        ]
        run = session.start(plan, YES)
        assert await finished(run) is Outcome.DONE
        assert world.get_admin_states("app2") == {Admin.READY}


async def test_sessions_that_one_balancer_does_not_tell_are_not_known_and_not_none(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.set_sessions("app2", 3)
        await bare(session, world, "lb2")
        server = session.snapshot.find_app_server("app2")
        assert server
        assert server.sessions is None
        assert [pool.sessions for pool in server.entries] == [3, 3, None, None]
        assert {pool.check for pool in server.entries} == {Health.UP, Health.UNKNOWN}
