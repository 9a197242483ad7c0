"""The main changes, by keys from the dashboard to their result, with the real engine on the cluster in memory."""

from pathlib import Path
from typing import NamedTuple

import pytest
from textual.pilot import Pilot

from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from console.tui.feed import SnapshotFeed
from console.tui.widgets.table import Table
from tests.memory import cluster_file, world
from tests.screens.approved import PICTURE_SIZE, Gallery, list_files, make_extension
from tests.tui.driver import Driver, make_console
from tests.tui.shortcuts import skip_unused_work

pytestmark = [pytest.mark.virtual_time(step_s=0.25), pytest.mark.usefixtures("fixed_names_and_times")]

CLUSTER = "shop"


class Flow(NamedTuple):
    """Each part is a series of keys, and words that the screen has after them."""

    to_plan: dict[str, str]
    to_result: dict[str, str]
    silent_nodes: tuple[str, ...] = ()


FLOWS = {
    "drain": Flow({"down a enter": "Drain app2", "O S enter": "--reason OS"}, {"enter": "● Done in"}),
    "unreachable": Flow(
        {"down a enter": "Drain app2", "O S enter": "--confirm shop"}, {"s h o p enter": "● Done in"}, ("lb1",)
    ),
    "step-down": Flow({"tab a s t e enter": "Step down db1", "O S enter": "--reason OS"}, {"enter": "● Done in"}),
    "add-secondary": Flow({"tab end a enter": "Add db4", "O S enter": "--reason OS"}, {"enter": "● Done in"}),
    "resize": Flow(
        {"tab down a r e s i enter": "Nothing to change yet", "8 G i B enter O S enter": "--reason OS"},
        {"enter": "● Done in"},
    ),
    "runbook": Flow(
        {"r slash m o v e minus enter enter": "When to use it", "d b 2 enter O S enter": "at worst"},
        {"enter": "Report: watchkeeper"},
    ),
}
MEMBERS = ("db1", "db2", "db3", "db4")
"""Their sizes are read on request, because the console reads each for the first time at a random moment."""
SCREENS = [f"flow-{name}-{picture}" for name in FLOWS for picture in ("plan", "result")]


@pytest.mark.parametrize("name", FLOWS)
def test_plan_and_result_are_as_approved(
    name: str, as_approved: Gallery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    """`snap_compare` takes its picture at the end, so the other screens are compared on the way."""

    async def run_flow(pilot: Pilot[int]) -> None:
        driver = Driver(pilot)
        await driver.connect()
        await press_keys(driver, FLOWS[name].to_plan)
        # The checks show the age of their data: it is new, and the screen gets no later data until it is compared.
        await app.feed.session.refresh(*MEMBERS)
        app.feed.refresh()
        with monkeypatch.context() as patch:
            patch.setattr(app.feed.change_signal, "publish", lambda _: None)
            await as_approved.check_all_sizes(driver, f"flow-{name}-plan")
        await press_keys(driver, FLOWS[name].to_result)
        await app.feed.session.refresh(*MEMBERS)
        app.feed.refresh()
        monkeypatch.setattr(app.feed.change_signal, "publish", lambda _: None)
        await as_approved.check_all_sizes(driver, f"flow-{name}-result")

    skip_unused_work(monkeypatch)
    # The number of samples, and the states that a table has seen on the way, depend on the speed of the machine.
    monkeypatch.setattr(SnapshotFeed, "chart_samples", property(lambda feed: (feed.session.take_sample(),)))
    monkeypatch.setattr(Table, "_highlight_changes", lambda *_: None)
    result = list_files(f"flow-{name}-result")[PICTURE_SIZE]
    monkeypatch.setattr("pytest_textual_snapshot.SVGImageExtension", make_extension(result))
    snap_compare = request.getfixturevalue("snap_compare")  # after the patch, which says where the picture is
    file = ClusterFile.decode(cluster_file(CLUSTER), Path("shop.toml"), PluginLoader((find_bundled_dir("plugins"),)))
    for node in FLOWS[name].silent_nodes:
        world(CLUSTER).pause(node)
    app = make_console(CLUSTER, lambda _: Session.open(file, tmp_path), tmp_path)
    assert snap_compare(app, terminal_size=(120, 40), run_before=run_flow)


async def press_keys(driver: Driver, words_by_keys: dict[str, str]) -> None:
    for keys, words in words_by_keys.items():
        await driver.press(*keys.split())
        await driver.see(words)
