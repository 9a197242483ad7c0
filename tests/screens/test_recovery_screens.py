"""From the card of a half-done run to its rollback, with the real engine on the cluster in memory."""

from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.tui.app import Console
from console.tui.screens.interrupted import InterruptedRunsScreen
from console.tui.screens.recovery import RecoveryDialog
from console.tui.screens.text import TextScreen
from tests.change.engine.runs import finish, start_as_person, stop_after_step
from tests.change.sharing.colleagues import CLUSTER, open_console
from tests.memory import world
from tests.screens.approved import Gallery
from tests.tui.driver import Driver, drive, make_console

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time, pytest.mark.usefixtures("fixed_names_and_times")]

SCREENS = ("recovery-card", "recovery-rollback", "recovery-refused", "recovery-blocked")


async def open_after_stopped_start(folder: Path, *, is_primary: bool = False) -> Console:
    async with open_console(folder, "ann") as ann:
        await finish(await start_as_person(ann, "stop", "db3"))
        await stop_after_step(ann, 1, "start", "db3")
        if is_primary:
            await finish(await start_as_person(ann, "step-down", "db1", to="db3"))
    return make_console(CLUSTER, lambda _: open_console(folder, "ann"), folder / "ann")


async def open_after_failed_restart(folder: Path) -> Console:
    async with open_console(folder, "ann") as ann:
        world(CLUSTER).unstartable_nodes.add("db3")
        await finish(await start_as_person(ann, "restart", "db3"), Outcome.UNKNOWN)
    return make_console(CLUSTER, lambda _: open_console(folder, "ann"), folder / "ann")


async def ask_for_rollback(pilot: Driver) -> None:
    [finding] = [finding for finding in pilot.app.feed.session.snapshot.findings if finding.code == "run-stopped"]
    pilot.app.navigator.open_next_step(finding)
    await pilot.until(lambda: isinstance(pilot.app.screen, InterruptedRunsScreen))
    await pilot.pause()
    await pilot.press("b")
    await pilot.until(lambda: isinstance(pilot.app.screen, RecoveryDialog | TextScreen))
    await pilot.pause()


@pytest.mark.parametrize("name", SCREENS)
async def test_screen(as_approved: Gallery, tmp_path: Path, name: str) -> None:
    async def go_to_screen(pilot: Driver) -> None:
        await pilot.until(lambda: bool(pilot.app.feed.interrupted_notices))
        if name in ("recovery-rollback", "recovery-refused"):
            await ask_for_rollback(pilot)

    if name == "recovery-blocked":
        app = await open_after_failed_restart(tmp_path)
    else:
        app = await open_after_stopped_start(tmp_path, is_primary=name == "recovery-refused")
    await as_approved(app, name, go_to_screen)


async def test_the_confirmed_rollback_runs(tmp_path: Path) -> None:
    async with drive(app := await open_after_stopped_start(tmp_path), (80, 24)) as pilot:
        await pilot.until(lambda: bool(app.feed.interrupted_notices))
        await ask_for_rollback(pilot)
        await pilot.press(*"disk", "enter")
        await pilot.pause(1)
        await pilot.press("enter")
        await pilot.until(lambda: app.feed.session.run is not None)
        assert "rolled back" in await finish(app.feed.session.run)
        assert world(CLUSTER).stopped_nodes == {"db3"}
