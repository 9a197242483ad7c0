"""A screen that follows the cluster goes on after an exception, instead of showing an old state for good."""

from pathlib import Path
from unittest.mock import patch

import pytest

from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.tui.screens.fleet import FleetScreen
from console.tui.screens.node.actions import ActionMenu
from console.watch.fleet import Fleet
from tests.cluster.pictures import calm
from tests.memory import cluster_file
from tests.tui.driver import drive
from tests.tui.fakes import StillSession, console_on, opened

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

MISTAKE = "a mistake in a screen"


async def test_the_fleet_is_read_again_after_an_exception(tmp_path: Path) -> None:
    path = tmp_path / "other.toml"
    path.write_text(cluster_file("other"))
    plugins = PluginLoader((find_bundled_dir("plugins"),))
    app = console_on(StillSession(calm()))
    app.load_fleet = lambda: Fleet({"other": path}, lambda path: ClusterFile.read(path, plugins), tmp_path)
    async with drive(app) as pilot:
        with patch("console.tui.screens.fleet._make_cells", side_effect=ValueError(MISTAKE)):
            await pilot.press("9")
            await pilot.until(lambda: any(MISTAKE in notice for notice in pilot.notices))
        screen = app.screen
        assert isinstance(screen, FleetScreen)
        await pilot.until(lambda: screen.items["other"].snapshot is not None)


async def test_an_exception_in_the_check_of_one_action_does_not_end_the_checks_of_a_menu() -> None:
    checked = []

    def find_refusal(_: ActionMenu, action: object) -> str:
        checked.append(action)
        if len(checked) == 1:
            raise ValueError(MISTAKE)
        return ""

    async with opened(StillSession(calm())) as pilot:
        with patch.object(ActionMenu, "_find_refusal", find_refusal):
            pilot.app.navigator.open_action_menu(("app1", "app2"))
            await pilot.until(lambda: any(MISTAKE in notice for notice in pilot.notices))
            await pilot.until(lambda: len(checked) > 1)
