"""On a large site, the plans of runs, open screens and menus are made beside the event loop."""

import asyncio
import threading
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path

import pytest

from console import session as session_module
from console.change.planning import large_sites
from console.change.review.shown_plan import ShownPlan
from console.cluster.snapshot import Health
from console.session import Session
from console.tui.screens.node.actions import ActionMenu
from tests.change.engine.runs import NAMED, finish
from tests.change.memory_session import memory_session
from tests.cluster.pictures import calm, large
from tests.memory import World
from tests.tui.fakes import opened

pytestmark = pytest.mark.virtual_time


@pytest.fixture
async def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[tuple[Session, World]]:
    monkeypatch.setattr(large_sites, "MIN_LARGE_ENTRY_COUNT", 1)
    async with memory_session(tmp_path) as opened_site:
        yield opened_site


@pytest.fixture
def plans_in_loop(monkeypatch: pytest.MonkeyPatch) -> list[bool]:
    """Whether each plan of the session was made in the thread of the event loop."""
    make_plan = session_module.make_plan
    found = []

    def note_thread(*arguments: object) -> object:
        found.append(threading.current_thread() is threading.main_thread())
        return make_plan(*arguments)

    monkeypatch.setattr(session_module, "make_plan", note_thread)
    return found


def test_only_a_site_with_many_servers_is_large() -> None:
    assert not large_sites.is_large(calm())
    assert large_sites.is_large(large(100))


async def test_a_run_makes_no_plan_in_the_event_loop(site: tuple[Session, World], plans_in_loop: list[bool]) -> None:
    session, _ = site
    await finish(session.start(await session.wait_for_plan("restart", "app2", {}), NAMED))
    assert len(plans_in_loop) > 3
    assert not any(plans_in_loop)


async def test_an_open_plan_follows_a_fault(site: tuple[Session, World], plans_in_loop: list[bool]) -> None:
    session, world = site
    await session.refresh_for_plan("drain", "app2")
    shown = ShownPlan(session, partial(session.make_plan, "drain", "app2"))
    plans_in_loop.clear()
    world.health["app3"] = Health.DOWN
    await asyncio.sleep(3)
    assert shown.can_recheck_in_background
    await shown.recheck_in_background()
    assert "app3" in shown.stale_reason
    assert plans_in_loop == [False]


async def test_a_plan_that_was_made_meanwhile_stays(site: tuple[Session, World]) -> None:
    session, _ = site
    parameters = {"weight": 10}
    shown = ShownPlan(session, partial(session.make_plan, "set-weight", "app2", parameters))
    recheck = asyncio.create_task(shown.recheck_in_background())
    await asyncio.sleep(0)
    parameters["weight"] = 20
    shown.renew()
    await recheck
    assert shown.latest.parameters["weight"] == 20


async def test_the_menu_checks_its_actions_in_a_thread(site: tuple[Session, World], plans_in_loop: list[bool]) -> None:
    session, _ = site
    async with opened(session) as pilot:
        menu = ActionMenu(pilot.app.feed, ("app2",))
        await pilot.app.push_screen(menu)
        await pilot.pause(2)
        assert "no change needed" in str(menu._options.get_option("ready").prompt)
    assert plans_in_loop
    assert not any(plans_in_loop)
