"""The screen of interrupted runs, and its dialog."""

import pytest

from console.change.engine.run import Confirmation
from console.change.journal import Journal
from console.tui.screens.confirm import ConfirmDialog
from console.tui.screens.interrupted import InterruptedRunsScreen
from console.tui.screens.plan.screen import ConfirmButton
from console.tui.screens.runbooks.library import RunbooksScreen
from tests.cluster.pictures import calm
from tests.tui.fakes import StillSession, opened
from tests.tui.keyboard import pause_before_enter
from tests.tui.records import FixedJournal
from tests.tui.scripted import earlier_runs


@pytest.mark.parametrize(
    ("kept", "says", "then"),
    [
        (earlier_runs(calm().cluster), "● no interrupted runs; stopped runbooks: press r", RunbooksScreen),
        (FixedJournal(), "● no interrupted runs", InterruptedRunsScreen),
    ],
)
async def test_without_interrupted_runs_the_screen_leads_to_stopped_runbooks(
    kept: Journal, says: str, then: type[object]
) -> None:
    async with opened(StillSession(calm(), kept)) as pilot:
        await pilot.press("u")
        await pilot.pause()
        lines = "\n".join(strip.text for strip in pilot.app.screen._compositor.render_strips())
        assert next(line for line in lines.splitlines() if "no interrupted" in line).strip() == says
        await pilot.press("r")
        await pilot.pause()
        assert isinstance(pilot.app.screen, then)


async def test_enter_leads_from_the_reason_through_the_confirmation_to_the_button(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    pause_before_enter(monkeypatch)
    async with opened(StillSession(calm())) as pilot:
        answers: list[Confirmation | None] = []
        await pilot.app.push_screen(ConfirmDialog("Resume: drain app2.", "Resume", "app2"), answers.append)
        await pilot.pause()
        await pilot.press(*"kernel", "enter", *"app2", "enter")
        assert isinstance(pilot.app.focused, ConfirmButton)
        pilot.app.focused.press()
        await pilot.pause()
        assert answers == [Confirmation(reason="kernel", typed_name="app2", interactive=True)]
