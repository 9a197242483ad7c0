"""An open plan is made again only when an input has changed, and says once if the console is too slow."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from console.base.values.freshness import MAX_OBSERVATION_AGE_S
from console.base.values.reason import describe_timeout
from console.change.values.plan import Plan, describe_blocking_checks
from console.cluster.snapshot import Admin, ConsoleState, Health, Snapshot
from console.presentation.short_plan import present_short_plan
from console.tui.screens.dashboard.screen import Dashboard
from tests.change.memory_session import memory_session
from tests.cluster.pictures import calm, with_balancer, with_member, with_pools, with_server
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, opened
from tests.tui.test_plan_screen import because, planned, show

pytestmark = pytest.mark.virtual_time

OLD_S = 2 * MAX_OBSERVATION_AGE_S


class CountingSession(StillSession):
    plan_count = 0
    kept_count = 0

    def make_plan(self, *arguments: Any) -> Plan:
        self.plan_count += 1
        return super().make_plan(*arguments)

    def keep_reading_for(self, plan: Plan) -> None:
        self.kept_count += 1


async def publish(pilot: Driver, session: StillSession, picture: Snapshot) -> None:
    """With the answers of the hosts, as a real session publishes it."""
    session.picture = picture
    pilot.app.feed.publish(session.snapshot)
    await pilot.pause()


@pytest.mark.parametrize(
    ("change", "plan_count"),
    [
        pytest.param(lambda now: with_pools(now, "app1", requests_s=77.0), 0, id="rate"),
        pytest.param(lambda now: with_pools(now, "app1", sessions=77), 0, id="sessions"),
        pytest.param(lambda now: with_pools(now, "app1", sessions=None), 1, id="unknown sessions"),
        pytest.param(lambda now: with_balancer(now, "lb1", age_s=MAX_OBSERVATION_AGE_S / 2), 0, id="age"),
        pytest.param(lambda now: with_balancer(now, "lb1", age_s=OLD_S), 1, id="age beyond its limit"),
        pytest.param(lambda now: with_pools(now, "app3", admin=Admin.MAINT), 1, id="state"),
        pytest.param(lambda now: with_member(now, "db3", lag_s=120.0), 1, id="lag"),
    ],
)
async def test_only_a_changed_input_makes_a_new_plan(change: Callable[[Snapshot], Snapshot], plan_count: int) -> None:
    session = CountingSession(calm())
    async with planned(session) as pilot:
        await publish(pilot, session, calm())
        session.plan_count = session.kept_count = 0
        await publish(pilot, session, change(calm()))
        assert (session.plan_count, session.kept_count) == (plan_count, 1 - plan_count)


async def test_a_plan_is_never_older_than_an_observation_may_be() -> None:
    session = CountingSession(calm())
    async with planned(session) as pilot:
        await publish(pilot, session, calm())
        before = session.plan_count
        await asyncio.sleep(OLD_S)
        await publish(pilot, session, calm())
        assert session.plan_count == before + 1


async def test_the_button_checks_again_what_no_snapshot_has_shown_yet() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        because(pilot)
        session.picture = with_pools(calm(), "app3", admin=Admin.MAINT)
        pilot.app.screen.query_one("#go").press()
        await pilot.see("so this plan is now graded CAUTION")
        assert session.started == []


async def test_a_plan_that_is_not_made_again_still_gets_new_answers_of_its_host(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        before = await session.refresh_for_plan("restart", "db2")
        plan = session.make_plan("restart", "db2")
        await asyncio.sleep(10 * OLD_S)
        session.keep_reading_for(plan)
        await asyncio.sleep(1)
        ages_s = [inspection.age_s for inspection in session.snapshot.inspections]
        assert len(ages_s) == len(before.inspections) > 0
        assert max(ages_s) < OLD_S


async def test_the_dashboard_catches_up_with_what_has_happened_below_a_plan() -> None:
    session = StillSession(calm())
    async with planned(session) as pilot:
        await show(pilot, session, with_server(calm(), "app3", health=Health.DOWN))
        await pilot.resize_terminal(80, 24)
        await pilot.press("escape")
        await pilot.until(lambda: isinstance(pilot.app.screen, Dashboard))
        await pilot.until(lambda: any("app3" in line and "DOWN" in line.upper() for line in pilot.lines))
        assert pilot.app.screen.size == (80, 24)


async def test_the_menu_offers_nothing_before_it_is_checked() -> None:
    session = StillSession(with_balancer(calm(), "lb1", age_s=OLD_S))
    async with opened(session) as pilot:
        pilot.app.navigator.open_action_menu(("app2",))
        await pilot.until(lambda: any("▌drain " in line and "checking…" in line for line in pilot.lines))
        await show(pilot, session, calm())
        assert not any("checking…" in line for line in pilot.lines)


def miss_all_members(*, is_starved: bool) -> Snapshot:
    snapshot = calm()
    for name in ("db1", "db2", "db3"):
        snapshot = with_member(snapshot, name, health=Health.UNKNOWN, reason=describe_timeout(2), age_s=OLD_S)
    return replace(snapshot, console_state=ConsoleState(is_cpu_starved=is_starved))


def read_short_plan(plan: Plan) -> list[str]:
    return ["".join(span.text for span in line) for line in present_short_plan(plan, 80)]


@pytest.mark.parametrize("action", ["restart", "step-down"])
def test_a_slow_console_is_named_once_in_place_of_the_checks_that_it_fails(action: str) -> None:
    cut_off = StillSession(miss_all_members(is_starved=False)).make_plan(action, "db1")
    slow = StillSession(miss_all_members(is_starved=True)).make_plan(action, "db1")
    failures = [line for line in read_short_plan(slow) if line.startswith("■ ") and "REFUSED" not in line]
    assert failures == ["■ this console is too slow to check: too little CPU time"]
    assert "db1" not in describe_blocking_checks(slow.blocking_checks)
    assert len(slow.blocking_checks) == len(cut_off.blocking_checks) + 1 > 2, "the details have them all"
    assert "too slow" not in " ".join(read_short_plan(cut_off))


def test_a_slow_console_that_reads_everything_hides_no_refusal() -> None:
    last = with_pools(with_pools(calm(), "app1", admin=Admin.MAINT), "app3", admin=Admin.MAINT)
    slow = replace(last, console_state=ConsoleState(is_cpu_starved=True))
    plans = [StillSession(snapshot).make_plan("drain", "app2") for snapshot in (last, slow)]
    assert plans[0].blocking_checks == plans[1].blocking_checks != ()
