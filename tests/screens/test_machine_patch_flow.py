"""rolling-patch by keys and with the real engine: by hand on a shared machine, and with the demo's command."""

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path

import pytest

from console.change.journal import events
from console.change.runbook.operator import Answer
from console.cluster.snapshot.packages import PendingUpdate, UpdatedPart, UpdateState
from console.session import Session
from console.tui.feed import SnapshotFeed
from console.tui.widgets.table import Table
from tests.change.runbook.commands import make_local_port, simulate_hosts
from tests.change.runbook.shared_machines import NODES_BY_MACHINE, list_leftovers, open_site, power_on
from tests.change.sharing.colleagues import CLUSTER, open_console
from tests.screens.approved import Gallery
from tests.screens.test_flows import press_keys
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
    *(f"flow-machine-patch-{picture}" for picture in ("plan", "reboot", "result")),
    *(f"flow-demo-patch-{picture}" for picture in ("plan", "result")),
    *(f"flow-updates-{picture}" for picture in ("plan", "download", "result")),
    "flow-patch-night-plan",
]


@asynccontextmanager
async def open_form(
    folder: Path, monkeypatch: pytest.MonkeyPatch, open_session: Callable[[], AbstractAsyncContextManager[Session]]
) -> AsyncIterator[Driver]:
    skip_unused_work(monkeypatch)
    stopped_clock(monkeypatch)
    # The samples, the states seen on the way, and the order of the history depend on the speed of the machine.
    monkeypatch.setattr("console.watch.monitor.ChangeTracker.detect_changes", lambda *_: ())
    monkeypatch.setattr(SnapshotFeed, "chart_samples", property(lambda feed: (feed.session.take_sample(),)))
    monkeypatch.setattr(Table, "_highlight_changes", lambda *_: None)
    async with drive(make_console(CLUSTER, lambda _: open_session(), folder)) as driver:
        await press_keys(driver, {"r slash p a t c h enter enter": "at worst", "O S": "--reason OS"})
        yield driver


async def compare(driver: Driver, gallery: Gallery, name: str) -> None:
    feed = driver.app.feed
    await feed.session.refresh(*NODES_BY_MACHINE["pw1"])
    feed.refresh()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(feed.change_signal, "publish", lambda _: None)
        await gallery.check_all_sizes(driver, name)


async def test_a_machine_is_patched_by_hand(
    as_approved: Gallery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with open_form(tmp_path, monkeypatch, lambda: open_site(tmp_path)) as driver:
        await driver.press("ctrl+o", *"db1")
        await driver.see("only=db1")
        await driver.see("type shop")
        await compare(driver, as_approved, "flow-machine-patch-plan")
        await driver.press("enter", *"shop", "enter")
        await wait_for_question(driver, "patch")
        await compare(driver, as_approved, "flow-machine-patch-reboot")
        power_on("pw1")
        await driver.app.feed.session.refresh(*NODES_BY_MACHINE["pw1"])
        await driver.press("enter")
        await driver.see("Report: watchkeeper")
        await compare(driver, as_approved, "flow-machine-patch-result")
    assert list_leftovers() == set()


async def test_the_demo_runs_a_harmless_command(
    as_approved: Gallery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    make_local_port(monkeypatch, tmp_path, is_lab=True)
    async with open_form(tmp_path, monkeypatch, lambda: open_console(tmp_path, "ann")) as driver:
        await driver.press("ctrl+o", *"app1")
        await driver.until(lambda: "only=app1" in driver.app.screen.clipboard_text)
        await driver.see("This confirms all changes.")
        await compare(driver, as_approved, "flow-demo-patch-plan")
        await driver.press("enter", "enter")
        await driver.see("Report: watchkeeper")
        await compare(driver, as_approved, "flow-demo-patch-result")
        records = list(driver.app.feed.session.journal.read_records())
    outputs = [record.event.output for record in records if isinstance(record.event, events.StepVerified)]
    assert "0 packages upgraded, because this is a lab" in outputs


async def test_the_updates_are_counted_downloaded_and_named(
    as_approved: Gallery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    hosts = simulate_hosts(monkeypatch)
    kernel = PendingUpdate(name="kernel-core", part=UpdatedPart.KERNEL)
    hosts.offer("pw2", PendingUpdate(name="php", state=UpdateState.HELD))
    hosts.offer("pw3", kernel, PendingUpdate(name="openssl"))
    hosts.work = lambda command: 100 if command is hosts.started[0] else 0
    async with open_form(tmp_path, monkeypatch, lambda: open_site(tmp_path)) as driver:
        await driver.see("type shop")
        await compare(driver, as_approved, "flow-updates-plan")
        await driver.press("enter", *"shop", "enter")
        await wait_for_question(driver, "download the updates")
        await compare(driver, as_approved, "flow-updates-download")
        runbook = driver.app.navigator.runbook_driver
        runbook.submit_answer(runbook.question, Answer(choice="again"))
        await driver.see("Report: watchkeeper")
        await compare(driver, as_approved, "flow-updates-result")


async def test_a_night_with_eight_different_machines_is_confirmed_on_one_screen(
    as_approved: Gallery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    hosts = simulate_hosts(monkeypatch)
    kernel = PendingUpdate(name="kernel-core", part=UpdatedPart.KERNEL)
    monkeypatch.setattr("tests.change.runbook.commands.find_machine", lambda node: node)
    for count, name in enumerate(("app1", "app2", "app3", "db1", "db2", "db3", "lb1", "lb2")):
        hosts.offer(name, kernel, *(PendingUpdate(name=f"lib{number}") for number in range(count)))
    async with open_form(tmp_path, monkeypatch, lambda: open_console(tmp_path, "ann", failover=True)) as driver:
        await driver.see("type shop")
        await compare(driver, as_approved, "flow-patch-night-plan")
        for size in ((100, 30), (120, 40)):
            await driver.resize_terminal(*size)
            await driver.see("reboot, if that is due")
            await driver.until(lambda: driver.app.screen.query_one("#page").max_scroll_y == 0)


async def wait_for_question(driver: Driver, stage: str) -> None:
    runbook = driver.app.navigator.runbook_driver
    await driver.until(lambda: runbook.question and runbook.question.task.stage.name == stage)
    await driver.pause(1.0)


async def confirm(driver: Driver, stage: str) -> None:
    await wait_for_question(driver, stage)
    await driver.press(*(driver.app.navigator.runbook_driver.question.text_to_type or ""), "enter")
