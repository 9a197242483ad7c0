"""A change lasts through a reload, or its plan or its result is not a plain success."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Run
from console.change.planning.plan_storage import decode_plan, encode_plan
from console.change.planning.planner import find_reversal
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import Admin
from console.ports.protocols import Refused
from console.session import Session
from tests.change.engine.runs import YES, finish, finished, last, recover_as_person, start_as_person
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

LINE = "server app4 app4:8080 check inter 500ms fall 2 rise 2 weight 100"
CHANGES: list[tuple[str, str, dict[str, Any]]] = [
    ("add-server", "app4", {"hold": 1}),
    ("remove-server", "app2", {}),
    ("set-weight", "app2", {"weight": 30}),
    ("maint", "app2", {}),
    ("drain", "app2", {}),
    ("stop", "app2", {}),
]
EACH = pytest.mark.parametrize(("action", "target", "given"), CHANGES, ids=[change[0] for change in CHANGES])
EACH_WITHOUT_STATE = pytest.mark.parametrize(("action", "target", "given"), CHANGES[:3])
READ_ONLY = "this user may not write there"


async def change(session: Session, action: str, target: str, given: dict[str, Any]) -> Run:
    run = await start_as_person(session, action, target, **given)
    await finished(run)
    await session.refresh(target)
    return run


def lines(world: World) -> list[dict[tuple[str, str], str]]:
    return [balancer.config_lines.copy() for balancer in world.balancers.values()]


def states(world: World) -> list[Any]:
    return [(b.admin_states.copy(), b.weights.copy(), b.config_lines.copy()) for b in world.balancers.values()]


def reload(world: World) -> None:
    for balancer in tuple(world.balancers):
        world.reload(balancer)


def refuse_writes(world: World) -> None:
    def refuse(command: str) -> None:
        if command.startswith("write "):
            raise Refused("lb2: haproxy -c says no")

    world.balancers["lb2"].before_command_hook = refuse


def disable_by_hand(world: World) -> None:
    world.balancers["lb1"].config_lines["app", "app2"] += " disabled"
    world.reload("lb1")


@EACH
async def test_a_plain_change_is_safe_and_lasts(
    tmp_path: Path, action: str, target: str, given: dict[str, Any]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        before = states(world)
        run = await change(session, action, target, given)
        assert (run.outcome, run.plan.impact.grade) == (Outcome.DONE, SafetyGrade.SAFE)
        assert all(check.ok for check in run.plan.checks)
        assert not [note for note in run.plan.notes if "reload" in note]
        after = states(world)
        reload(world)
        assert states(world) == after != before


async def test_an_added_server_gets_a_line_like_its_peers(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await change(session, *CHANGES[0])
        assert {b.config_lines["app", "app4"] for b in world.balancers.values()} == {LINE}


@pytest.mark.parametrize(("out", "back"), [("drain", "ready"), ("maint", "ready"), ("stop", "start")])
@pytest.mark.parametrize("persist", ["yes", "no"])
async def test_a_return_removes_what_the_console_wrote(tmp_path: Path, out: str, back: str, persist: str) -> None:
    async with memory_session(tmp_path) as (session, world):
        before = states(world)
        await change(session, out, "app2", {})
        run = await change(session, back, "app2", {"persist": persist})
        assert (run.outcome, run.plan.text_to_type) == (Outcome.DONE, None)
        reload(world)
        assert states(world) == before


async def test_a_line_that_was_disabled_by_hand_is_enabled_only_by_force(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        original = lines(world)
        disable_by_hand(world)
        edited = lines(world)
        await change(session, "maint", "app2", {})
        plain = await change(session, "ready", "app2", {})
        assert (plain.plan.text_to_type, lines(world)) == ("app2", edited)
        assert "the next reload of lb1 can take app2 out again" in plain.plan.impact.summary
        forced = await change(session, "ready", "app2", {"persist": "force"})
        assert "app2 was disabled by hand on lb1" in forced.plan.impact.summary
        assert lines(world) == original


@pytest.mark.parametrize("action", ["drain", "maint"])
async def test_a_failed_write_leaves_the_server_out_of_service_and_is_no_success(tmp_path: Path, action: str) -> None:
    async with memory_session(tmp_path) as (session, world):
        refuse_writes(world)
        run = await change(session, action, "app2", {})
        assert (run.outcome, world.get_admin_states("app2")) == (Outcome.PARTIAL, {Admin.MAINT})
        assert "A reload can put app2 back into service" in last(run)


async def test_the_rollback_of_a_stop_restores_the_lines(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        before = states(world)
        run = await start_as_person(session, "stop", "app2")
        world.balancers["lb2"].before_command_hook = lambda command: "write " in command and run.stop("a test")
        await finish(run, Outcome.PARTIAL)
        assert lines(world) != [state[-1] for state in before]
        await finished(await recover_as_person(session, "undo", run.id))
        assert states(world) == before


@EACH_WITHOUT_STATE
async def test_where_the_second_configuration_cannot_be_written_all_is_as_it_was(
    tmp_path: Path, action: str, target: str, given: dict[str, Any]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        before = states(world)
        refuse_writes(world)
        run = await change(session, action, target, given)
        assert run.outcome is Outcome.FAILED
        assert run.events[-1].message.endswith(". Rolled back; no changes remain")
        assert states(world) == before


@EACH_WITHOUT_STATE
async def test_a_line_that_changed_since_the_plan_is_not_overwritten(
    tmp_path: Path, action: str, target: str, given: dict[str, Any]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = session.make_plan(action, target, given)

        def write(command: str) -> None:
            if not command.startswith("write "):
                world.balancers["lb1"].config_lines["app", target] = f"server {target} elsewhere:1 check weight 5"

        world.balancers["lb1"].before_command_hook = write
        run = session.start(plan, YES)
        assert await asyncio.wait_for(run.wait(), 60) is Outcome.FAILED
        assert "the line was changed in the meantime" in run.events[-1].message
        assert "elsewhere:1" in world.balancers["lb1"].config_lines["app", target]


@EACH
@pytest.mark.parametrize("is_set_in_file", [False, True])
async def test_a_change_that_need_not_last_writes_nothing_and_is_safe(
    tmp_path: Path, action: str, target: str, given: dict[str, Any], is_set_in_file: bool
) -> None:
    async with memory_session(tmp_path, more="[safety]\npersist = false\n" if is_set_in_file else "") as (
        session,
        world,
    ):
        before = lines(world)
        run = await change(session, action, target, given if is_set_in_file else {**given, "persist": "no"})
        assert (run.outcome, run.plan.text_to_type, lines(world)) == (Outcome.DONE, None, before)
        assert all(check.ok for check in run.plan.checks)


@EACH
async def test_a_change_that_cannot_last_needs_a_typed_name_and_says_how_to_change_that(
    tmp_path: Path, action: str, target: str, given: dict[str, Any]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.balancers["lb2"].config_read_only_reason = READ_ONLY
        run = await change(session, action, target, given)
        [warning] = [check for check in run.plan.checks if not check.ok]
        assert (run.outcome, run.plan.text_to_type) == (Outcome.DONE, target)
        assert warning.actual == f"not on lb2: {READ_ONLY}"
        assert "`persist = false`" in warning.fix


async def test_what_writes_itself_needs_no_line(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.balancers["lb2"].supports_only_maint = True
        await session.refresh()
        run = await change(session, "maint", "app2", {})
        assert run.outcome is Outcome.DONE
        assert not [command for command in world.command_log if command.startswith("lb2: write")]
        assert [command for command in world.command_log if command.startswith("lb1: write")]


@pytest.mark.parametrize(("persist", "option"), [("yes", ""), ("no", " --persist no")])
async def test_a_reversal_lasts_only_if_the_change_does(tmp_path: Path, persist: str, option: str) -> None:
    async with memory_session(tmp_path) as (session, _):
        plan = session.make_plan("set-weight", "app2", {"weight": 30, "persist": persist})
        assert str(find_reversal(plan, session.snapshot)) == f"set-weight app2 --weight 100{option}"


@pytest.mark.parametrize(
    ("change_index", "code"), [(0, "added-server-gone"), (1, "removed-server-back")], ids=["added", "removed"]
)
async def test_every_console_reports_a_change_that_a_reload_has_reverted(
    tmp_path: Path, change_index: int, code: str
) -> None:
    action, target, given = CHANGES[change_index]

    async def list_fixes() -> list[str]:
        async with memory_session(tmp_path / "other", name=session.cluster) as (other, _):
            return [finding.fix_action for finding in (await other.refresh()).findings if finding.code == code]

    async with memory_session(tmp_path / "own") as (session, world):
        await change(session, action, target, {**given, "persist": "no"})
        assert await list_fixes() == []
        reload(world)
        assert await list_fixes() == [f"{action} {target}"]
        await change(session, action, target, given)
        reload(world)
        assert await list_fixes() == []


async def test_ready_accepts_a_removed_server_that_is_back(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await change(session, "remove-server", "app2", {"persist": "no"})
        reload(world)
        assert "removed-server-back" in {finding.code for finding in (await session.refresh()).findings}
        await change(session, "ready", "app2", {})
        assert "removed-server-back" not in {finding.code for finding in (await session.refresh()).findings}


async def test_a_plan_that_writes_is_kept_in_the_journal_whole(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        plan = session.make_plan("maint", "app2")
        assert decode_plan(json.loads(json.dumps(encode_plan(plan)))) == plan
