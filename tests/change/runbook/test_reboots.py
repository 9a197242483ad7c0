"""rolling-patch knows whether a machine would come back, and its dry run lists all refusals."""

from pathlib import Path

import pytest

from console.change.runbook import Runbook
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import Answer, StageQuestion, StageTask
from console.config.locations import BUNDLED_RUNBOOKS_DIR
from console.ports.protocols.reboot import Kernels
from console.session import Session
from tests.change.actions.maintenance.planning import set_versions
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, followed

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

PATH = BUNDLED_RUNBOOKS_DIR / "rolling-patch.toml"
RUNBOOK = Runbook.decode("rolling-patch", PATH.read_text("utf-8"), PATH)
RISK = '[[accepted_risks]]\ncode = "mount-lost-at-boot"\nsubject = "db2"\nreason = "known"\nuntil = 2999-03-01\n'
NEW_KERNEL = Kernels(running="6.17.0-23-generic", next="7.0.0-14-generic")


async def patch(session: Session, operator: Says, node: str) -> None:
    await session.refresh(node)
    await followed(await RunbookRun.start(session, operator, RUNBOOK, RUNBOOK.resolve_values({"only": node}), "kernel"))


async def test_a_lost_data_mount_refuses_before_any_change_although_it_is_accepted(tmp_path: Path) -> None:
    async with memory_session(tmp_path, more=RISK) as (session, world):
        await session.readiness.test_all()
        world.nodes_with_manual_mount.add("db2")
        operator = Says()
        await patch(session, operator, "db2")
    assert "db2 would lack its data after a reboot" in operator.problems[0].message
    assert (operator.asked, world.command_log) == ([], [])


async def test_the_runbook_continues_once_the_mount_is_corrected(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.nodes_with_manual_mount.add("db2")
        operator = Says(solved=lambda _: world.nodes_with_manual_mount.clear() or Answer(choice="again"))
        await patch(session, operator, "db2")
    assert len(operator.problems) == 1
    assert world.command_log[-1] == "db2: systemctl start db2"


async def test_a_file_that_the_patch_has_broken_is_named_before_the_reboot(tmp_path: Path) -> None:
    warnings = {}

    class Reader(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            warnings[question.kind] = question.warning
            return await super().answer(question)

    def install(task: StageTask) -> bool:
        if task.stage.manual:
            world.config_error_by_node["app2"] = "unknown directive"
        return not task.stage.question

    async with memory_session(tmp_path) as (session, world):
        await patch(session, Reader(install), "app2")
    assert warnings["manual"] == ""
    assert warnings["question"] == "It would not come back from a reboot. app2: unknown directive."


async def test_the_dry_run_names_each_refusal_once(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.config_error_by_node |= {"app2": "unknown directive", "db1": "unreadable key"}
        world.nodes_with_manual_mount |= {"app1", "db3"}
        stages = await session.read_and_dry_run(RUNBOOK, RUNBOOK.resolve_values({}))
    refused = [stage for stage in stages if stage.status == "refused"]
    assert [stage.key for stage in refused] == ["5/app2/1", "6/db3/1", "6/db1/1"]
    assert {stage.status for stage in stages[stages.index(refused[0]) : -1]} == {"refused", "not reached"}
    assert [stage.key for stage in stages if "would not come back" in stage.message] == ["5/app1/2"]


async def test_no_reboot_is_asked_for_after_the_patch_has_installed_a_kernel_that_fails(tmp_path: Path) -> None:
    texts = []

    def install(task: StageTask) -> bool:
        texts.append(task.stage.manual or task.stage.question)
        if task.stage.manual:
            world.kernels_by_node["db2"] = NEW_KERNEL
        return True

    async with memory_session(tmp_path) as (session, world):
        set_versions(world, "8.0", "8.0.23")
        operator = Says(install)
        await patch(session, operator, "db2")
    assert "MongoDB 8.0.23 stops or crashes on kernel 7.0.0-14-generic" in operator.problems[0].message
    [text] = filter(None, texts)
    assert ("apt-get upgrade" in text, "systemctl reboot" in text) == (True, False)


@pytest.mark.parametrize(("version", "refused"), [("8.0.23", ["6/db2/1"]), ("7.0.34", [])])
async def test_a_waiting_kernel_matters_only_for_a_member_that_fails_on_it(
    tmp_path: Path, version: str, refused: list[str]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        set_versions(world, version[:3], version)
        world.kernels_by_node |= {"app1": NEW_KERNEL, "db2": NEW_KERNEL}
        stages = await session.read_and_dry_run(RUNBOOK, RUNBOOK.resolve_values({}))
        keys = [finding.key for finding in session.snapshot.findings if "7.0.0-14-generic" in finding.message]
    assert [stage.key for stage in stages if stage.status == "refused"] == refused
    assert keys == [("next-start-fails", "db2")] * len(refused)
