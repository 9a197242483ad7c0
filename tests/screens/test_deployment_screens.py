"""The changed lines of a copied file: before the run, and in a plan that the run asks for."""

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from console.change.actions.nodes.copy_file import COPY_NAME, make_copy_question
from console.change.runbook import Runbook
from console.change.runbook.dry_run import list_tasks
from console.change.runbook.operator import RunbookEvent, StageQuestion
from console.cluster.evidence.file_difference import list_changed_lines
from console.cluster.snapshot.commands import CommandHost
from console.cluster.snapshot.file_comparison import FileComparison, FileRights
from console.cluster.snapshot.questions import CommandHostQuestion, Inspection
from console.tui.screens.runbooks.preview import RunbookPreviewScreen
from tests.change.runbook.deployed_files import EXAMPLE, NEW, OLD, SERVERS
from tests.cluster.pictures import calm
from tests.screens.approved import Gallery
from tests.screens.test_runbook_screens import EVERY_WAY, runs
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, console_on
from tests.tui.scripted import progress, stopped_clock

pytestmark = pytest.mark.thorough

RUNBOOK = Runbook.decode("settings", EXAMPLE, Path("/home/ann/settings.toml")).choose_stage_kinds({})
TASKS = {task.key: task for task in list_tasks(RUNBOOK, {}, calm())}
SCREENS = ("runbook-reading-copy", "runbook-asked-copy")
RIGHTS = FileRights("root:parse", "640")


def make_session() -> StillSession:
    """app1 has the new file already."""
    inspections = []
    for name in SERVERS:
        mark = "new" if name == "app1" else "old"
        found = FileComparison(source_mark="new", present_mark=mark, rights=RIGHTS, present_rights=RIGHTS)
        copy = make_copy_question(name, TASKS[f"1/{name}/2"].parameters)
        inspections += [
            Inspection(request=CommandHostQuestion(name).request, answer=CommandHost(), age_s=0.0),
            Inspection(request=copy.request, answer=found, age_s=0.0),
        ]
    session = StillSession(replace(calm(), inspections=(*calm().inspections, *inspections)))
    session.plugins.changed_lines["old", "new"] = list_changed_lines(OLD, NEW)
    return session


async def test_the_dry_run(as_approved: Gallery) -> None:
    async def open_preview(pilot: Driver) -> None:
        screen = RunbookPreviewScreen(pilot.app.feed, RUNBOOK, reason="larger uploads")
        await pilot.app.push_screen(screen)
        await pilot.until(lambda: not screen.dry_run_pending)

    await as_approved(console_on(make_session()), "runbook-reading-copy", open_preview)


async def test_the_plan(as_approved: Gallery, monkeypatch: pytest.MonkeyPatch) -> None:
    def ask(session: StillSession) -> dict[str, Any]:
        task = TASKS["1/app2/2"]
        plan = session.make_plan(COPY_NAME, "app2", task.parameters)
        question = StageQuestion(kind="plan", task=task, message=plan.title, plan=plan, choices=EVERY_WAY)
        run = replace(progress(targets={"1": SERVERS}), runbook=RUNBOOK, parameter_values={})
        return {"progress": run, "told": [(0.0, RunbookEvent(kind="stage", task=task))], "asks": question}

    session = make_session()
    follow = runs(ask)(stopped_clock(monkeypatch))
    await as_approved(console_on(session), "runbook-asked-copy", lambda pilot: follow(pilot, session))
