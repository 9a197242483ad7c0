"""The list of a runbook's stages: its rows, and that they keep their places."""

from pathlib import Path

import pytest

from console.tui.screens.runbooks.stage_list import StageRow, draw_stage_rows
from console.tui.screens.runbooks.stages import ActiveStage, list_progress_rows
from console.tui.widgets.styled_text import Cell
from tests.tui.driver import Driver
from tests.tui.scripted import progress
from tests.tui.test_runbook_driver import opened

pytestmark = pytest.mark.thorough


def test_a_target_is_done_although_its_question_about_a_reboot_was_not_needed() -> None:
    run = progress(targets={"5": ("app1", "app2")})
    for number in range(1, 7):
        run.stage_outcomes[f"5/app1/{number}"] = "left out" if number == 3 else "done"
        run.stage_outcomes[f"5/app2/{number}"] = "left out"
    rows = list_progress_rows(run, {}, ActiveStage("", Cell(""), lambda keys: f"{10 * len(keys)} s"))
    assert [(row.name, row.status.text) for row in rows[5:7]] == [("app1", "● 50 s"), ("app2", "○ omitted")]


@pytest.mark.parametrize("height", [6, 14, 18])
def test_a_long_list_always_shows_the_current_row_and_its_neighbours(height: int) -> None:
    names = [f"app{number:02}" for number in range(40)]
    for index, current in enumerate(names):
        rows = [StageRow("", name, Cell("·"), is_current=name == current) for name in names]
        lines = [line.plain for line in draw_stage_rows(rows, 28, height)]
        assert len(lines) == height
        assert all(name in "".join(lines) for name in names[max(0, index - 1) : index + 2]), lines
        hidden = sum(int(line.split()[0]) for line in lines if " more " in line)
        assert hidden + sum("app" in line for line in lines) == len(names)


def test_a_wide_name_keeps_the_remarks_aligned() -> None:
    rows = [StageRow("", name, Cell("● 14 s")) for name in ("app1", "東京1")]
    assert [line.cell_length for line in draw_stage_rows(rows, 28, 10)] == [27, 27]


def locate_stages(pilot: Driver) -> dict[str, tuple[int, int]]:
    """Where the terminal shows some names in the list of stages."""
    frame = pilot.app.screen.query_one("#stages").region
    lines = [line[: frame.right] for line in pilot.lines]
    return {
        name: next((y, line.index(name)) for y, line in enumerate(lines) if y > frame.y and name in line)
        for name in ("every app server serves", "app1", "app3", "secondaries first", "db2", "db3")
    }


@pytest.mark.virtual_time(step_s=0.25)
@pytest.mark.timeout(600)
@pytest.mark.parametrize("size", [(80, 24), (120, 40)])
async def test_no_stage_moves_from_the_preview_to_the_result(tmp_path: Path, size: tuple[int, int]) -> None:
    async with opened(tmp_path, size) as (pilot, console, _):
        driver = console.navigator.runbook_driver
        await pilot.press("r")
        pilot.select_row("shelf", "rolling-restart")
        await pilot.press("enter")
        await pilot.see("at worst: can still lose 1 server; cannot lose another member")
        await pilot.pause()
        places = locate_stages(pilot)
        await pilot.press("x", "enter")
        await pilot.pause(1)
        await pilot.press("enter")
        await pilot.until(lambda: driver.is_active and console.screen.key_scope == "guided")
        await pilot.pause()
        frame = console.screen.query_one("#stages").region
        while driver.is_active:
            assert (locate_stages(pilot), console.screen.query_one("#stages").region) == (places, frame)
            assert driver.question is None
            await pilot.pause(0.25)
        await pilot.see("DONE in")
        assert locate_stages(pilot) == places
        assert "writes paused for" in pilot.words.lower()
