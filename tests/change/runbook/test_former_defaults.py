"""A run that was stored before the defaults changed continues with the options that its operator has confirmed."""

from pathlib import Path

import pytest

from console.change.journal import events
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.change.runbook.progress import read_progress
from console.change.runbook.stage_keys import list_stage_positions
from tests.change.memory_session import memory_session
from tests.change.runbook.operator import Says

pytestmark = pytest.mark.virtual_time


@pytest.mark.parametrize(("given", "expected"), [({}, "no"), ({"keep-away": "yes"}, "{keep-away}")])
async def test_only_a_run_without_a_version_gets_the_former_defaults(
    tmp_path: Path, given: dict[str, str], expected: str
) -> None:
    runbook = load_runbook("rolling-restart", tmp_path)
    values = runbook.resolve_values(given)
    async with memory_session(tmp_path) as (session, _):
        stored = events.RunbookBegan(runbook_id="0ld", name=runbook.name, text=runbook.text, values=values)
        await session.journal.write(stored, reason="a test")
        old = read_progress(session.journal, "0ld").runbook
        new = (await RunbookRun.start(session, Says(), runbook, values, "a test")).progress.runbook
    [options] = [p.stage.parameters for p in list_stage_positions(old) if p.number == "5.1"]
    assert (options["keep-away"], options["long-reads"]) == (expected, "cut-off")
    assert new.table == runbook.table


async def test_a_stored_downtime_still_lasts_through_a_reload(tmp_path: Path) -> None:
    runbook = load_runbook("update-with-downtime", tmp_path)
    async with memory_session(tmp_path) as (session, _):
        stored = events.RunbookBegan(runbook_id="0ld", name=runbook.name, text=runbook.text, values={})
        await session.journal.write(stored, reason="a test")
        stages = [p.stage for p in list_stage_positions(read_progress(session.journal, "0ld").runbook)]
    assert {stage.parameters["persist"] for stage in stages if stage.action and stage.downtime} == {"yes"}
