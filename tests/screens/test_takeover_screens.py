"""bob takes over ann's run, with the real engine on the cluster in memory."""

from pathlib import Path

import pytest

from console.tui.app import Console
from console.tui.screens.recovery import RunTakeoverDialog
from tests.change.sharing.colleagues import CLUSTER, kill_run, open_console, stop_patch, take_over
from tests.memory import world
from tests.screens.approved import Gallery
from tests.tui.driver import Driver, drive, make_console

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time, pytest.mark.usefixtures("fixed_names_and_times")]

SCREENS = ("takeover-list", "takeover-journal", "takeover-runbook", "takeover-run", "takeover-refused")


def make_bobs_console(folder: Path) -> Console:
    return make_console(CLUSTER, lambda _: open_console(folder, "bob"), folder / "bob")


async def open_dialog(pilot: Driver, key: str = "enter") -> None:
    await pilot.press("u", key)
    await pilot.until(lambda: isinstance(pilot.app.screen, RunTakeoverDialog))
    await pilot.pause()
    await pilot.press(*"ill", "enter", *CLUSTER)


async def confirm_dialog(pilot: Driver) -> None:
    for _ in ("field", "button"):
        await pilot.pause(1)
        await pilot.press("enter")


@pytest.mark.parametrize("name", SCREENS)
async def test_screen(as_approved: Gallery, tmp_path: Path, name: str) -> None:
    async def go_to_screen(pilot: Driver) -> None:
        if key := {"takeover-list": "u", "takeover-journal": "6"}.get(name):
            await pilot.press(key)
            return
        await open_dialog(pilot)
        if name == "takeover-refused":
            async with open_console(tmp_path, "eve") as eve:
                await take_over(eve)
            await confirm_dialog(pilot)

    await (kill_run(tmp_path, "restart", "app2") if name == "takeover-run" else stop_patch(tmp_path))
    await as_approved(make_bobs_console(tmp_path), name, go_to_screen)


@pytest.mark.parametrize(("key", "stage"), [("enter", "5/app1/2"), ("b", "back/5/app1/1/app1")])
async def test_the_runbook_continues_with_a_question(tmp_path: Path, key: str, stage: str) -> None:
    await stop_patch(tmp_path)
    async with drive(app := make_bobs_console(tmp_path), (80, 24)) as pilot:
        await pilot.until(lambda: bool(app.feed.interrupted_notices))
        assert app.feed.interrupted_notices[0].text.startswith(
            "runbook rolling-patch by ann@bastion is stopped at stage"
        )
        await open_dialog(pilot, key)
        await confirm_dialog(pilot)
        await pilot.until(lambda: app.navigator.runbook_driver.question is not None)
        assert (app.screen.key_scope, app.navigator.runbook_driver.question.task.key) == ("guided", stage)
        assert world(CLUSTER).stopped_nodes == {"app1"}


async def test_a_single_run_is_rolled_back(tmp_path: Path) -> None:
    await kill_run(tmp_path, "maint", "app2")
    async with drive(app := make_bobs_console(tmp_path), (80, 24)) as pilot:
        await pilot.press("6")
        await pilot.pause(1)
        await pilot.press("enter")
        await pilot.until(lambda: app.screen.key_scope == "journal")
        await pilot.see("Steps")
        await open_dialog(pilot, "b")
        await confirm_dialog(pilot)
        await pilot.until(lambda: world(CLUSTER).get_admin_states("app2") == {"ready"})
        assert app.screen.key_scope == "progress"
