"""From one cluster to another: by enter, by `:cluster`, and not while something runs that nobody let go of."""

from pathlib import Path

import pytest

from console.change.engine.run import Confirmation
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.tui.screens.fleet import FleetScreen
from console.tui.screens.text import QuestionDialog
from console.watch.fleet import Fleet
from tests.cluster.pictures import calm
from tests.memory import cluster_file
from tests.tui.driver import drive
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.virtual_time


def fleet(folder: Path) -> Fleet:
    (folder / "other.toml").write_text(cluster_file("other"))
    (folder / "bad.toml").write_text("name = 7")
    plugins = PluginLoader((find_bundled_dir("plugins"),))
    paths = {name: folder / f"{name}.toml" for name in ("other", "bad")}
    return Fleet(paths, lambda path: ClusterFile.read(path, plugins), folder)


async def test_enter_leaves_for_another_cluster(tmp_path: Path) -> None:
    app = console_on(StillSession(calm()))
    app.load_fleet = lambda: fleet(tmp_path)
    async with drive(app) as pilot:
        await pilot.press("9")
        await pilot.pause()
        screen = app.screen
        assert isinstance(screen, FleetScreen)
        while (chosen := screen.items.get("other")) is None or chosen.snapshot is None:
            await pilot.pause(0.05)
        await pilot.press("end")
        await pilot.press("enter")
        while app.next_cluster is None:
            await pilot.pause(0.02)
    assert app.next_cluster.table.name == "other"
    assert app.return_code == 0


@pytest.mark.thorough
async def test_a_cluster_whose_file_is_wrong_is_told_and_nothing_is_left(tmp_path: Path) -> None:
    app = console_on(StillSession(calm()))
    app.load_fleet = lambda: fleet(tmp_path)
    async with drive(app) as pilot:
        await pilot.press("colon", *"cluster bad", "enter", "colon", *"cluster nowhere", "enter")
        while len(pilot.notices) < 2:
            await pilot.pause(0.02)
        told = " ".join(pilot.notices)
        assert "$.name" in told
        assert "No cluster 'nowhere'; available: other, bad" in told
        assert app.next_cluster is None


@pytest.mark.thorough
async def test_a_running_change_is_asked_about_before_another_cluster_is_gone_to(tmp_path: Path) -> None:
    session = StillSession(calm())
    app = console_on(session)
    app.load_fleet = lambda: fleet(tmp_path)
    async with drive(app) as pilot:
        session.start(session.make_plan("drain", "app2"), Confirmation("kernel"))
        await pilot.press("colon", *"cluster other", "enter")
        await pilot.until(lambda: isinstance(app.screen, QuestionDialog))
        await pilot.press("escape")
        await pilot.pause()
        assert app.next_cluster is None
