"""A condition that has tested nothing never passes as ok."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.runbook.conditions import CONDITIONS, SAME_FILES_CONDITION, START_CONDITION, TARGET_CONDITIONS
from console.cluster.snapshot import Health, MemberState, Snapshot
from console.presentation.plans import present_check
from console.tui.screens.runbooks.stages import WAITING_CELL, ActiveStage, list_progress_rows
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says, begun, followed
from tests.cluster.pictures import calm


def make_unread() -> Snapshot:
    snapshot = calm()
    unknown = {"health": Health.UNKNOWN, "state": MemberState.UNKNOWN, "writable": False}
    members = tuple(replace(member, **unknown) for member in snapshot.replica_set.members)
    return replace(snapshot, replica_set=replace(snapshot.replica_set, members=members), findings=())


@pytest.mark.parametrize(
    ("condition", "result"),
    [
        ("no primary", "failed"),
        ("nothing critical", "warning"),
        (START_CONDITION, "warning"),
        (SAME_FILES_CONDITION, "warning"),
    ],
)
def test_a_condition_without_data(condition: str, result: str) -> None:
    assert CONDITIONS[condition](make_unread()).result == result


def test_a_host_without_a_shell_is_not_known_to_answer() -> None:
    assert TARGET_CONDITIONS["the host answers"](replace(calm(), nodes=()), "app1", "").result == "warning"


@pytest.mark.virtual_time
async def test_a_run_goes_on_after_the_warning(tmp_path: Path) -> None:
    text = f'title = "t"\npurpose = "p"\n[[stages]]\nname = "files"\ncheck = "{SAME_FILES_CONDITION}"'
    async with memory_session(tmp_path) as (session, _):
        run, events = await followed(await begun(session, Says(), text))
        [stage] = await session.read_and_dry_run(run.progress.runbook, {})
    [row] = (present_check(event.check, is_brief=True) for event in events if event.check)
    assert (run.progress.outcome, row.status.label) == ("done", "warning")
    assert "add [application]" in row.value
    assert (
        list_progress_rows(run.progress, {}, ActiveStage("", WAITING_CELL, lambda _: ""))[0].status.text
        == "▲ not checked"
    )
    assert (stage.status, stage.has_warnings) == ("ok", True)
