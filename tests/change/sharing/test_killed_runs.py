"""A console is killed, and another operator finishes its run or rolls it back."""

import asyncio
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.journal import verify_chain
from console.change.operations.pools.persist_option import TEMPORARY
from console.change.runbook.execution import RunbookRun
from console.cluster.snapshot import Admin
from tests.change.action_cases import Example, complete, list_differences, parametrize_examples, read_all
from tests.change.runbook.operator import Says, assert_only_manual_work_remains, followed
from tests.change.sharing.colleagues import (
    CLUSTER,
    collect_kills,
    collect_kills_between_commands,
    confirm,
    kill_run,
    open_console,
    start_patch,
    take_over,
)
from tests.memory import world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


@pytest.mark.parametrize("everywhere", [False, pytest.param(True, marks=pytest.mark.slow)])
@pytest.mark.timeout(900)
@pytest.mark.parametrize("rolls_back", [False, True])
async def test_rolling_patch_has_no_step_twice_and_none_left_out(
    tmp_path: Path, rolls_back: bool, everywhere: bool, record_property: Callable[..., None]
) -> None:
    async with open_console(tmp_path, "ann") as ann:
        with collect_kills(ann) as kills:
            whole, _ = await followed(await start_patch(ann, Says(), "app1,db1" if everywhere else "app1"))
    commands = world(CLUSTER).command_log
    if not everywhere:  # check, manual task, question, wait, and each operation
        first = [next(kill for kill in kills if kill.stage == key) for key in ("1", "5/app1/2", "5/app1/3", "5/app1/4")]
        kills = first + [kill for kill in kills if kill.kind == "step.result"]
    for number, kill in enumerate(kills):
        state, place = kill.restore(), f"kill {number} at stage {kill.stage}, {kill.kind}"
        async with open_console(tmp_path / str(number), "bob") as bob:
            run = await RunbookRun.resume(bob, Says(), await take_over(bob))
            if rolls_back:
                run.roll_back("bob")
            _, events = await followed(run)
            if rolls_back:
                assert_only_manual_work_remains(run.progress)
            else:
                assert run.progress.outcome == "done", (place, events[-1].message)
            assert bob.list_interrupted_runs_and_runbooks() == ([], []), place
            assert verify_chain(bob.journal.path).ok
        assert (state.stopped_nodes, state.get_admin_states("app1"), state.lease_store.holds) == (
            set(),
            {Admin.READY},
            {},
        ), place
        if not rolls_back:
            assert state.command_log == commands, place
            ends = Counter(r.detail["stage"] for r in bob.journal.read_records() if r.kind == "runbook.ended")
            assert ends == Counter(list(whole.progress.stage_outcomes)), place
    record_property("kills", len(kills))


@pytest.mark.parametrize("everywhere", [False, pytest.param(True, marks=pytest.mark.slow)])
@parametrize_examples(without="force-reconfigure")  # nothing is shared without a Primary
async def test_each_action_is_planned_again_and_finished(
    tmp_path: Path, action: str, example: Example, everywhere: bool
) -> None:
    async with open_console(tmp_path, "ann", failover=example.failover) as ann:
        plan = await example.prepare(ann, action)
        with collect_kills(ann) as kills:
            await complete(ann, plan)
    commands = world(CLUSTER).command_log
    after_operations = list(
        {len(kill.state.command_log): kill for kill in kills if kill.kind == "step.result"}.values()
    )
    for number, kill in enumerate(after_operations if everywhere else after_operations[-1:]):
        state = kill.restore()
        async with open_console(tmp_path / str(number), "bob", failover=example.failover) as bob:
            id = await take_over(bob)
            run = bob.resume(id, confirm(bob, id))
            assert await asyncio.wait_for(run.wait(), 120) is Outcome.DONE, run.events[-1].message
            assert run.plan.steps == ann.run.plan.steps
        assert state.command_log == commands


@pytest.mark.parametrize("rolls_back", [False, pytest.param(True, marks=pytest.mark.slow)])
@parametrize_examples("app")
async def test_an_operation_that_was_cut_off_is_finished_or_rolled_back(
    tmp_path: Path, action: str, example: Example, rolls_back: bool
) -> None:
    async with open_console(tmp_path, "ann", failover=example.failover) as ann:
        plan = await example.prepare(ann, action)
        before = await read_all(ann)
        kills = collect_kills_between_commands()
        after = await complete(ann, plan)
    for number, kill in enumerate(kills):
        kill.restore()
        async with open_console(tmp_path / str(number), "bob", failover=example.failover) as bob:
            id = await take_over(bob)
            run = (bob.undo if rolls_back else bob.resume)(id, confirm(bob, id))
            assert await run.wait() is Outcome.DONE, (kill.kind, run.events[-1].message)
            assert not list_differences(before if rolls_back else after, await read_all(bob)), kill.kind


async def test_a_partly_deleted_server_that_serves_again_is_not_deleted(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann") as ann:
        kills = collect_kills_between_commands()
        await complete(ann, ann.make_plan("remove-server", "app1", TEMPORARY))
    state = kills[-1].restore()
    state.balancers["lb2"].admin_states["web", "app1"] = Admin.READY
    commands = list(state.command_log)
    async with open_console(tmp_path, "bob") as bob:
        id = await take_over(bob)
        run = bob.resume(id, confirm(bob, id))
        assert await run.wait() is Outcome.REFUSED
    assert "run `remove-server app1` again" in run.events[-1].message
    assert state.command_log == commands


async def test_a_single_run_is_rolled_back(tmp_path: Path) -> None:
    state = await kill_run(tmp_path, "restart", "app2")
    assert state.get_admin_states("app2") == {Admin.DRAIN}
    async with open_console(tmp_path, "bob") as bob:
        assert any("restart app2 by ann@" in check.actual for check in bob.make_plan("ready", "app2").checks)
        id = await take_over(bob)
        assert await bob.undo(id, confirm(bob, id)).wait() is Outcome.DONE
        assert [work.main_change.outcome for work in bob.team.list_runs()] == ["rolled back"]
    assert state.get_admin_states("app2") == {Admin.READY}


async def test_the_stop_of_a_primary_is_rolled_back_after_its_step_down(tmp_path: Path) -> None:
    state = await kill_run(tmp_path, "stop", "db1")
    async with open_console(tmp_path, "bob") as bob:
        id = await take_over(bob)
        run = bob.undo(id, confirm(bob, id))
        assert await run.wait() is Outcome.DONE
    assert run.events[-1].message.startswith("Stop db1: rolled back; the Primary was not moved back")
    assert (state.stopped_nodes, state.primary == "db1") == (set(), False)


async def test_a_hold_that_the_killed_run_has_ended_needs_no_name(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann") as ann:
        await complete(ann, ann.make_plan("stop", "db3"))
    state = await kill_run(tmp_path, "start", "db3")
    del state.lease_store.holds["db3"]
    async with open_console(tmp_path, "bob") as bob:
        id = await take_over(bob)
        assert (await bob.read_recovery_plan(id, roll_back=False)).text_to_type is None
        run = bob.resume(id, Confirmation("ann is ill", skip_cooldown=True))
        assert await run.wait() is Outcome.DONE, run.events[-1].message
