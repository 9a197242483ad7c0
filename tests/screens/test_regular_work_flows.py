"""The update with a downtime and the renewal of the certificate, by keys and with the real engine."""

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from console.tui.feed import SnapshotFeed
from console.tui.runbook_driver import RunbookDriver
from console.tui.widgets.table import Table
from tests.change.runbook.regular_work import equip_plugins, install, list_ready_servers, open_site
from tests.change.sharing.colleagues import CLUSTER
from tests.memory import world
from tests.screens.approved import Gallery
from tests.screens.test_flows import press_keys
from tests.screens.test_machine_patch_flow import confirm, wait_for_question
from tests.tui.driver import Driver, drive, make_console
from tests.tui.scripted import stopped_clock
from tests.tui.shortcuts import skip_unused_work

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.virtual_time(step_s=0.25),
    pytest.mark.usefixtures("fixed_names_and_times"),
    pytest.mark.timeout(600),
]

SCREENS = [
    "flow-downtime-consent",
    "flow-downtime-tasks",
    "flow-downtime-backup",
    "flow-downtime-doubt",
    "flow-renewal-refused",
]


def fix_request_counts(monkeypatch: pytest.MonkeyPatch) -> None:
    """The number of test requests that fit into a stage depends on the speed of the machine."""
    read_summary = RunbookDriver.client_summary.fget
    fixed_summary = property(lambda driver: re.sub(r"\d+ of \d+", "13 of 51", read_summary(driver)))
    monkeypatch.setattr(RunbookDriver, "client_summary", fixed_summary)


@asynccontextmanager
async def start_by_keys(folder: Path, monkeypatch: pytest.MonkeyPatch, word: str) -> AsyncIterator[Driver]:
    equip_plugins(monkeypatch, folder)
    skip_unused_work(monkeypatch)
    stopped_clock(monkeypatch)
    fix_request_counts(monkeypatch)
    # The samples, the states seen on the way, and the order of the history depend on the speed of the machine.
    monkeypatch.setattr("console.watch.monitor.ChangeTracker.detect_changes", lambda *_: ())
    monkeypatch.setattr(SnapshotFeed, "chart_samples", property(lambda feed: (feed.session.take_sample(),)))
    monkeypatch.setattr(Table, "_highlight_changes", lambda *_: None)
    async with drive(make_console(CLUSTER, lambda _: open_site(folder), folder)) as driver:
        await press_keys(driver, {f"r slash {' '.join(word)} enter enter": "at worst", "Q 1": "--reason Q1"})
        await driver.press("enter", *(CLUSTER if f"type {CLUSTER}" in driver.words else ""), "enter")
        yield driver


async def compare(driver: Driver, gallery: Gallery, stage: str, name: str) -> None:
    await wait_for_question(driver, stage)
    feed = driver.app.feed
    await feed.session.refresh()
    feed.refresh()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(feed.change_signal, "publish", lambda _: None)
        await gallery.check_all_sizes(driver, name)


async def test_the_downtime(as_approved: Gallery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with start_by_keys(tmp_path, monkeypatch, "downtime") as driver:
        await wait_for_question(driver, "backup")
        await driver.press("enter")
        await wait_for_question(driver, "confirm the downtime")
        await driver.press("enter")  # not enough
        await compare(driver, as_approved, "confirm the downtime", "flow-downtime-consent")
        await confirm(driver, "confirm the downtime")
        await compare(driver, as_approved, "stop the background tasks", "flow-downtime-tasks")
        await driver.press("enter")
        await compare(driver, as_approved, "last backup", "flow-downtime-backup")
        assert list_ready_servers() == []
        world(CLUSTER).reload("lb1")
        await driver.press("b", "shift+tab", "enter")
        await compare(driver, as_approved, "clients may have written", "flow-downtime-doubt")
        await driver.press("enter")
        await driver.see("Stop the runbook?")  # one key never loses data


async def test_the_renewal(as_approved: Gallery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with start_by_keys(tmp_path, monkeypatch, "renew") as driver:
        await wait_for_question(driver, "install the files")
        install("lb2", "wrong")
        await driver.press("enter")
        await compare(driver, as_approved, "test the files", "flow-renewal-refused")
