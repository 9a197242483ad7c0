"""From the finding on a dead machine to its replacement, with the real engine on the cluster in memory."""

import asyncio
from pathlib import Path

import pytest

from console import api
from console.presentation.card import list_causes
from console.session import Session
from plugins.keepalived.new_host import compare_hosts
from tests.change.replacement.site import (
    NEW_HOST,
    copy_balancer_files,
    cut_power_of_pw1,
    do_step,
    make_guide,
    write_site,
)
from tests.memory import PROVIDES
from tests.memory.nodes import MemoryFailover
from tests.plugins.new_hosts import TwoHosts
from tests.screens.approved import Gallery
from tests.tui.driver import Driver, drive, make_console
from tests.tui.shortcuts import skip_unused_work

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.virtual_time(step_s=0.25),
    pytest.mark.usefixtures("fixed_names_and_times"),
]

SCREENS = [f"replace-{state}" for state in ("host", "edit", "steps", "lines", "done")]


async def do_steps_in_another_console(driver: Driver, count: int) -> None:
    session = driver.app.feed.session
    guide = make_guide(session)
    for _ in range(count):
        await do_step(session, guide, await guide.read_progress())
    await driver.press("ctrl+r")


async def test_the_screens_are_as_approved(
    as_approved: Gallery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def compare_keepalived(*_: object) -> api.Preparation:
        return await compare_hosts("pw2", hosts.new, "keepalived.service", sudo=False)

    async def check(state: str, words: str) -> None:
        await driver.see(words)
        driver.app.clear_notifications()
        driver.app.feed.refresh()
        await as_approved.check_all_sizes(driver, f"replace-{state}")

    class ComparingFailover(MemoryFailover):
        compare_new_balancer = compare_keepalived

    hosts = TwoHosts(tmp_path)
    skip_unused_work(monkeypatch)
    monkeypatch.setitem(PROVIDES, "failover", ComparingFailover)
    monkeypatch.chdir(tmp_path)
    file = write_site(Path())
    async with drive(make_console("shop", lambda _: Session.open(file, tmp_path), tmp_path), (80, 24)) as driver:
        await cut_power_of_pw1()
        [finding] = list_causes(await driver.app.feed.session.refresh())
        await driver.press("u")  # a background without ages and charts
        driver.app.navigator.open_next_step(finding)
        await check("host", "Which machine replaces pw1?")
        await driver.confirm(host=NEW_HOST)
        await driver.see("to see the edit")
        await driver.press("enter")
        await check("edit", "Add pw4 to shop.toml?")
        await driver.confirm()
        await check("steps", "Step 2 of 11")
        await driver.press("enter")
        await driver.see("Remove db1 from the replica set")
        await driver.press("escape")
        await do_steps_in_another_console(driver, 2)
        await driver.see("Step 4 of 11")
        await driver.press("enter")
        await driver.see("to the backends of app1")
        await driver.press("escape")
        await do_steps_in_another_console(driver, 2)
        await driver.see("Step 6 of 11")
        await asyncio.sleep(30)  # until the simulated requests of the new server no longer count
        copy_balancer_files()
        await driver.press("enter")
        await check("lines", "Step 7 of 11")
        await driver.press("c", "c")
        assert driver.app.clipboard.startswith("sed -i")
        hosts.copy_files(found := await compare_keepalived())
        hosts.enter_lines(found, "pw2", "pw4")
        await do_steps_in_another_console(driver, 5)
        await check("done", "pw4 has replaced pw1")
