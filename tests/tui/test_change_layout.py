"""The cluster stays in sight during a change, and the change keeps the room that it needs."""

import re

import pytest

from console.cluster.snapshot import Snapshot
from console.presentation.change_marks import predict_marks
from console.tui.screens.dashboard.layout import TIERS
from tests.cluster.pictures import calm, draining, large, with_spare
from tests.tui.driver import Driver, drive
from tests.tui.fakes import StillSession, console_on, opened

pytestmark = pytest.mark.virtual_time


def list_marked_nodes(pilot: Driver) -> list[str]:
    return re.findall(r"►([a-z]\S+)", "\n".join(pilot.lines))


def list_visible_tiers(pilot: Driver) -> list[str]:
    return re.findall("BALANCERS|SERVERS|REPLICA SET", "\n".join(pilot.lines))


@pytest.mark.parametrize(
    ("snapshot", "action", "target", "transitions"),
    [
        (calm(), "drain", "app2", ("app2 ready → maint",)),
        (calm(), "restart", "app2", ()),
        (calm(), "restart", "db1", ("db1 PRIMARY → SECONDARY", "db2 SECONDARY → PRIMARY")),
        (with_spare(calm()), "add-secondary", "db4", ("db4 spare → SECONDARY",)),
    ],
)
def test_a_plan_marks_its_target_and_names_the_states_that_change(
    snapshot: Snapshot, action: str, target: str, transitions: tuple[str, ...]
) -> None:
    marks = predict_marks(snapshot, StillSession(snapshot).make_plan(action, target))
    assert (marks.rows[0].name, marks.transitions) == (target, transitions)


async def test_the_tiers_keep_their_place_and_follow_the_cluster() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:

        def list_regions() -> list[object]:
            return [pilot.app.screen.query_one(f"#{tier}").region for tier in TIERS]

        await pilot.until(lambda: "REPLICA SET" in pilot.lines[3])
        on_dashboard = list_regions()
        pilot.app.navigator.open_plan("drain", "app2")
        await pilot.until(lambda: list_marked_nodes(pilot) == ["app2"] and list_regions() == on_dashboard)
        assert "3 → 2 of 3 serving" in pilot.lines[3]
        await pilot.confirm()
        await pilot.run()
        session.picture = draining()
        pilot.app.feed.publish(session.picture)
        await pilot.until(lambda: re.search("►app2 .* drain +drain", "\n".join(pilot.lines)))
        assert list_regions() == on_dashboard


async def test_an_equal_snapshot_causes_no_new_layout() -> None:
    async with opened(StillSession(calm())) as pilot:
        pilot.app.navigator.open_plan("drain", "app2")
        await pilot.until(lambda: list_marked_nodes(pilot) == ["app2"])
        await pilot.pause(1)
        layouts: list[object] = []
        pilot.app.screen.screen_layout_refresh_signal.subscribe(pilot.app, layouts.append)
        pilot.app.feed.refresh()
        await pilot.pause(1)
        assert layouts == []


@pytest.mark.thorough
async def test_a_smaller_terminal_shows_the_tiers_for_which_it_has_room() -> None:
    async with drive(console_on(StillSession(calm())), (100, 40)) as pilot:
        pilot.app.navigator.open_plan("step-down", "db1")
        await pilot.until(lambda: list_marked_nodes(pilot) == ["db1", "db2"] and len(list_visible_tiers(pilot)) == 3)
        await pilot.resize_terminal(80, 24)
        await pilot.until(lambda: not list_visible_tiers(pilot))
        await pilot.confirm()
        await pilot.run()
        await pilot.until(lambda: list_visible_tiers(pilot) == ["REPLICA SET"])


@pytest.mark.thorough
@pytest.mark.parametrize("count", [60, 200])
async def test_the_target_is_in_sight_among_many_servers(count: int) -> None:
    snapshot = large(count)
    target = [server.name for server in snapshot.app_servers if server.is_serving][-2]
    async with opened(StillSession(snapshot)) as pilot:
        pilot.app.navigator.open_plan("drain", target)
        await pilot.until(lambda: list_marked_nodes(pilot) == [target] and "Cancel" in "".join(pilot.lines))


async def test_the_values_to_change_come_first_and_stay_there_when_the_plan_appears() -> None:
    async with drive(console_on(StillSession(calm())), (80, 24)) as pilot:
        pilot.app.navigator.open_plan("resize", "db2")
        await pilot.until(lambda: "Nothing to change yet" in "".join(pilot.lines[:9]))
        assert pilot.lines[3].startswith(" memory")
        await pilot.press(*"8GiB")
        await pilot.until(lambda: "checks passed" in "".join(pilot.lines))
        assert pilot.lines[3].startswith(" memory")
