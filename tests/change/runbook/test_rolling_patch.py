"""The bundled runbook rolling-patch: each node stays out of service until the operator confirms the patch."""

from collections.abc import Callable
from copy import replace
from datetime import timedelta
from pathlib import Path

import pytest

from console.change.runbook import Runbook, RunbookError
from console.change.runbook.conditions import TARGET_CONDITIONS
from console.change.runbook.dry_run import DryRunStage, dry_run
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import Answer, RunbookEvent, StageQuestion, StageTask
from console.change.runbook.progress import get_runbook_run
from console.change.runbook.target import describe_target
from console.cluster.snapshot import Admin, Health
from console.config.locations import BUNDLED_RUNBOOKS_DIR
from console.session import Session
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, assert_only_manual_work_remains, followed, told
from tests.cluster.pictures import calm
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


class Patches(Says):
    """Confirms everything, and keeps what was known when a task was asked."""

    def __init__(self, at: Callable[[StageTask], str | bool]) -> None:
        super().__init__(at)
        self.facts: dict[str, tuple[str, ...]] = {}

    async def answer(self, question: StageQuestion) -> Answer:
        if question.kind in ("manual", "question"):
            self.facts[question.task.key] = question.target_details
        return await super().answer(question)


async def begun(session: Session, operator: Says) -> RunbookRun:
    path = BUNDLED_RUNBOOKS_DIR / "rolling-patch.toml"
    runbook = Runbook.decode("rolling-patch", path.read_text("utf-8").replace("steady_s = 2", "steady_s = 0"), path)
    return await RunbookRun.start(session, operator, runbook, runbook.resolve_values({}), "kernel")


def reboot(world: World, node: str) -> None:
    """The host gets a new boot ID, and starts its service."""
    world.boot_ids[node] = "second"
    world.stopped_nodes.discard(node)
    world.revive(node)


async def test_each_node_stays_out_of_service_until_its_patch_is_confirmed(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        out: dict[str, tuple[bool, set[Admin]]] = {}

        def patch(task: StageTask) -> bool:
            if task.stage.manual:
                out[task.target] = task.target in world.stopped_nodes, world.get_admin_states(task.target)
            return True

        run, moments = await followed(await begun(session, Patches(patch)))
        assert told(moments, "problem") == []
        assert run.progress.outcome == "done"
        servers, members = dict.fromkeys(("app1", "app2", "app3"), (True, {Admin.MAINT})), ("db2", "db3", "db1")
        assert out == {**servers, **dict.fromkeys(members, (True, set()))}
        assert not world.stopped_nodes
        assert {admin for name in servers for admin in world.get_admin_states(name)} == {Admin.READY}


async def test_a_reboot_is_noticed_and_a_missing_one_is_said(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):

        def patch(task: StageTask) -> bool:
            if task.key in ("5/app1/2", "6/db2/2"):
                reboot(world, task.target)
            return task.target != "db3"

        operator = Patches(patch)
        _, moments = await followed(await begun(session, operator))
        checks = {moment.task.key: moment.check.actual for moment in moments if moment.check and moment.task}
        assert told(moments, "left out") == ["4", "5/app1/3", "6/db2/4"]
        assert checks["6/db2/5"] == "answers; rebooted: yes"
        assert checks["5/app2/4"] == "answers; rebooted: no, its boot ID is unchanged"
        assert operator.facts["5/app2/3"][-1] == "host of app2 rebooted: no, its boot ID is unchanged"
        assert operator.facts["5/app2/2"][0].startswith("app2 has been out of service for ")


async def test_days_later_another_console_resumes_at_the_node_that_is_still_stopped(tmp_path: Path) -> None:
    async with memory_session(tmp_path, name="patched later") as (session, world):
        first, _ = await followed(await begun(session, Says(lambda task: task.key != "6/db2/2")))
        assert world.stopped_nodes == {"db2"}
        id = first.progress.id
    async with memory_session(tmp_path, name="patched later") as (session, world):
        assert session.journal
        left = get_runbook_run(session.journal.read_records(), id)
        later = replace(session.snapshot, at=session.snapshot.at + timedelta(days=3))
        task = StageTask(key="6/db2/2", stage=left.runbook.table.stages[5].stages[1], target="db2", values={})
        says = describe_target(later, task, left)
        assert says[0].startswith("db2 has been out of service for 3 d, since 20")
        assert says[1].startswith("the oplog covers ")
        reboot(world, "db2")  # by hand, while no console was open: it must not be stopped again
        world.command_log.clear()
        moments: list[RunbookEvent] = []
        operator = Says(lambda task: task.key != "6/db3/1")
        await followed(await RunbookRun.resume(session, operator, id), lambda run, moment: moments.append(moment))
        assert told(moments, "done")[0] == "6/db2/2"
        assert told(moments, "left out") == ["6/db2/4"], "the reboot is noticed"
        [left_out] = [moment.message for moment in moments if moment.kind == "left out"]
        assert left_out == "host of db2 rebooted: yes", "the front ends print the kind before it"
        assert [command for command in world.command_log if command.startswith("db2: systemctl")] == []


async def test_a_member_that_somebody_has_started_is_stopped_again_before_its_patch(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        first, _ = await followed(await begun(session, Says(lambda task: task.key != "6/db2/2")))
        world.stopped_nodes.discard("db2")
        world.revive("db2")
        operator = Says(lambda task: task.key != "6/db2/2")
        _, moments = await followed(await RunbookRun.resume(session, operator, first.progress.id))
        assert "the service of db2 is running. The stage is repeated" in told(moments, "check")[0]
        assert told(moments, "done") == ["6/db2/1"]
        assert world.stopped_nodes == {"db2"}


async def predicted(session: Session, id: str) -> dict[str, DryRunStage]:
    """The dry run of a stopped run, by the keys of its stages."""
    assert session.journal
    snapshot = await session.refresh(*(node.name for node in session.file.table.nodes))
    left = get_runbook_run(session.journal.read_records(), id)
    return {
        stage.key: stage
        for stage in dry_run(left.runbook, left.parameter_values, snapshot, session.plan_on_snapshot, left)
    }


async def test_the_dry_run_of_a_resumed_run_knows_that_a_start_ends_the_hold_of_its_stop(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        run, _ = await followed(await begun(session, Says(lambda task: task.key != "5/app1/2")))
        assert [hold.target for hold in (await session.refresh()).holds] == ["app1"]
        stages = await predicted(session, run.progress.id)
        assert [(stage.key, stage.message) for stage in stages.values() if stage.status == "refused"] == []
        assert stages["7"].status == "ok"


async def test_the_dry_run_of_a_resumed_run_notices_a_reboot(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run, _ = await followed(await begun(session, Says(lambda task: task.key != "5/app1/2")))
        assert (await predicted(session, run.progress.id))["5/app1/3"].status == "asked"
        reboot(world, "app1")
        assert (await predicted(session, run.progress.id))["5/app1/3"].status == "left out"


def test_what_is_unknown_about_a_host_is_not_taken_for_a_reboot() -> None:
    snapshot, reads = calm(), TARGET_CONDITIONS["the host was rebooted"]
    answers = TARGET_CONDITIONS["the host answers"]
    assert reads(snapshot, "db2", "first").actual == "unknown, its boot ID cannot be read"
    known = replace(snapshot, nodes=tuple(replace(node, boot_id="first") for node in snapshot.nodes))
    assert reads(known, "db2", "").actual == "unknown, its boot ID was not read before"
    assert not reads(known, "db2", "first").ok
    assert reads(known, "db2", "zero").ok
    old = replace(known, nodes=tuple(replace(node, age_s=9.0) for node in known.nodes))
    assert reads(old, "db2", "first").actual == "unknown, its boot ID was not read just now"
    down = replace(known, nodes=tuple(replace(n, health=Health.UNKNOWN, reason="no route") for n in known.nodes))
    assert (answers(known, "db2", "").ok, answers(down, "db2", "").ok) == (True, False)
    without_shell = replace(down, nodes=tuple(replace(node, has_shell=False) for node in down.nodes))
    assert answers(without_shell, "db2", "").result == "warning"


def test_conditions_of_a_target_are_only_valid_within_an_each() -> None:
    text = 'title = "t"\npurpose = "p"\n[[stages]]\nname = "s"\ncheck = "the host was rebooted"\n'
    with pytest.raises(
        RunbookError, match="the condition 'the host was rebooted' exists only in the stages of an `each`"
    ):
        Runbook.decode("wrong", text, Path("wrong.toml"))


async def test_a_rollback_starts_the_node_that_is_still_stopped(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        run = await begun(session, Says())

        def at(run: RunbookRun, moment: RunbookEvent) -> None:
            if moment.kind == "stage" and moment.task and moment.task.key == "5/app2/3":
                run.roll_back("a test")

        await followed(run, at)
        assert_only_manual_work_remains(run.progress)
        assert not world.stopped_nodes
        assert world.get_admin_states("app2") == {Admin.READY}
        assert [command for command in world.command_log if command.startswith("app1: systemctl")] == [
            "app1: systemctl stop app1",
            "app1: systemctl start app1",
        ], "a node that is in service again is left alone"


async def test_the_stop_of_a_rebooted_member_ends_without_a_question(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        asked: list[str] = []

        def patch(task: StageTask) -> bool:
            asked.append(task.key)
            if task.key == "6/db2/2":
                reboot(world, "db2")
            return task.target != "db3"

        await followed(await begun(session, Says(patch)))
        assert asked[-3:] == ["6/db2/1", "6/db2/2", "6/db3/1"]
        assert not (await session.refresh()).holds
