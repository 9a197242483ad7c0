"""The menu lists first what repairs the row, and never preselects an action that removes or forces something."""

import asyncio

import pytest
from textual.widgets import OptionList

from console.change.planning.registry import ACTIONS
from console.cluster.snapshot import Admin, Health, MemberState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.tui.app import Console
from console.tui.screens.node.actions import ActionMenu
from tests.change.nodes.test_start import DOWN, stopped
from tests.cluster.pictures import calm, with_member, with_pools, with_server
from tests.tui.changing import until
from tests.tui.fakes import StillSession, opened, shown


async def listed(snapshot: Snapshot, *targets: str) -> tuple[list[str], str | None]:
    """The actions in their order, and the preselected one."""
    async with opened(StillSession(snapshot)) as pilot:
        assert isinstance(pilot.app, Console)
        pilot.app.open_actions(targets)
        await pilot.pause()
        menu = pilot.app.screen.query_one(OptionList)
        chosen = menu.highlighted_option
        return [str(option.id) for option in menu.options], chosen.id if chosen else None


def test_every_action_that_removes_or_forces_something_is_marked() -> None:
    marked = [action.name for action in ACTIONS if action.is_destructive]
    assert marked == [action.name for action in ACTIONS if action.effect is Effect.REMOVE or "force" in action.name]


async def test_what_removes_a_server_is_after_the_other_available_actions() -> None:
    names, first = await listed(calm(), "app2")
    expected = ["drain", "maint", "set-weight", "restart", "stop", "resize", "remove-server", "ready", "start"]
    assert [name for name in names if name in expected] == expected
    assert first == "drain"


async def test_ready_is_first_for_a_drained_server() -> None:
    names, first = await listed(with_pools(calm(), "app2", admin=Admin.DRAIN), "app2")
    assert (names[0], first) == ("ready", "ready")


@pytest.mark.parametrize("target", ["app2", "db2", "lb1"])
async def test_start_is_first_for_a_node_with_a_stopped_service(target: str) -> None:
    names, first = await listed(stopped(target), target)
    assert (names[0], first) == ("start", "start")


@pytest.mark.parametrize("moved", [False, True])
async def test_the_list_is_sorted_again_when_the_service_was_read_unless_the_selection_was_moved(moved: bool) -> None:
    killed = with_member(calm(), "db2", **DOWN, state=MemberState.DOWN, writable=False, lag_s=None)
    session, read = StillSession(killed), asyncio.Event()

    async def look(**_: object) -> Snapshot:
        await read.wait()
        session.picture = stopped("db2")
        return session.picture

    async with opened(session) as pilot:
        session.watch.refresh = look  # type: ignore[method-assign]
        assert isinstance(pilot.app, Console)
        pilot.app.open_actions(("db2",))
        await pilot.pause()
        menu = pilot.app.screen.query_one(OptionList)
        before = [option.id for option in menu.options]
        assert before[0] == "restart"
        if moved:
            await pilot.press("down", "up")
        read.set()
        while "unavailable" in str(menu.get_option("start").prompt):
            await pilot.pause(0.02)
        await pilot.pause()
        assert menu.highlighted_option is not None
        assert menu.highlighted_option.id == ("restart" if moved else "start")
        assert menu.options[0].id == menu.highlighted_option.id


async def test_restart_is_first_for_a_server_that_is_down_while_its_service_runs() -> None:
    names, _ = await listed(with_server(calm(), "app2", health=Health.DOWN, reason="mongodb: fail"), "app2")
    assert names[0] == "restart"


async def test_several_drained_servers_can_be_made_ready_first() -> None:
    drained = with_pools(with_pools(calm(), "app2", admin=Admin.DRAIN), "app3", admin=Admin.MAINT)
    names, first = await listed(drained, "app2", "app3")
    assert (names[0], names[-1], first) == ("ready", "remove-server", "ready")


async def test_a_secondary_can_be_made_primary_from_its_row() -> None:
    async with opened(StillSession(calm())) as pilot:
        assert isinstance(pilot.app, Console)
        pilot.app.open_actions(("db2",))
        await pilot.pause()
        menu = pilot.app.screen.query_one(OptionList)
        assert "Make db2 Primary" in str(menu.get_option("step-down").prompt)
        assert "unavailable" not in str(menu.get_option("step-down").prompt)
        menu.highlighted = menu.get_option_index("step-down")
        await pilot.pause()
        assert "watchkeeper plan step-down --to=db2" in shown(pilot, "script")
        await pilot.press("enter")
        await pilot.pause()
        assert "Step down db1 in favour of db2" in shown(pilot, "title")


async def test_a_row_that_goes_away_leaves_the_menu_usable() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        assert isinstance(pilot.app, Console)
        pilot.app.open_actions(("app2",))
        await pilot.pause()
        session.picture = with_server(calm(), "app2", name="app9")
        pilot.app.feed.publish(session.picture)
        await pilot.press(*["down"] * 7)
        options = pilot.app.screen.query_one(OptionList)
        reasons = [" ".join(str(option.prompt).split()).partition("unavailable: ")[2] for option in options.options]
        assert sum("no application server 'app2'" in reason for reason in reasons) == 1
        assert any(reason.startswith("same reason as ") for reason in reasons)


async def test_an_action_that_removes_something_is_never_preselected(monkeypatch: pytest.MonkeyPatch) -> None:
    def only_removing(_: object, action: str, *__: object) -> str:
        return "" if action == "remove-member" else "no"

    monkeypatch.setattr("console.tui.screens.node.actions.find_refusal", only_removing)
    names, first = await listed(with_member(calm(), "db2", priority=0.0), "db2")
    assert (names[0], first) == ("remove-member", None)


async def test_a_small_menu_shows_how_many_actions_follow() -> None:
    async with opened(StillSession(calm())) as pilot:
        assert isinstance(pilot.app, Console)
        await pilot.resize_terminal(80, 24)
        pilot.app.open_actions(("db2",))
        await pilot.pause()
        hidden = pilot.app.screen.query_one(OptionList).option_count - 7
        await until(lambda: f"▼ {hidden} more" in shown(pilot, "script"))
        await pilot.press("end")
        await until(lambda: "more" not in shown(pilot, "script"))


async def test_enter_right_after_a_new_order_is_ignored_and_asked_for_again() -> None:
    async with opened(StillSession(calm())) as pilot:
        assert isinstance(pilot.app, Console)
        pilot.app.open_actions(("app2",))
        await pilot.pause()
        menu = pilot.app.screen
        assert isinstance(menu, ActionMenu)
        menu._sorted_s = float("inf")
        await pilot.press("enter")
        assert "Press Enter again." in shown(pilot, "asks")
        menu._sorted_s = float("-inf")
        await pilot.press("enter")
        assert not menu.is_current
