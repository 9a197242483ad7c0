"""The same keys always choose the same action, and a plan waits for fresh data."""

import asyncio

import pytest
from msgspec.structs import replace
from textual.widgets import Input, OptionList

from console.change.planning.data_wait import MAX_WAIT_S
from console.change.planning.registry import ACTIONS, LOADER_BY_NAME, find_action
from console.cluster.snapshot import Admin, Health, Snapshot
from console.cluster.snapshot.activity import Effect
from console.tui.screens.dashboard.tables import make_server_table
from console.tui.screens.node.offers import filter_actions
from tests.change.actions.nodes.stopped_nodes import stopped
from tests.cluster.pictures import calm, with_balancer, with_pools, with_server, with_spare
from tests.tui.fakes import StillSession, opened

pytestmark = pytest.mark.virtual_time

LATE = with_balancer(calm(), "lb1", age_s=6.0)


async def list_menu(snapshot: Snapshot, *targets: str) -> tuple[list[str], str | None]:
    """The actions in their order, and the preselected one."""
    async with opened(StillSession(snapshot)) as pilot:
        pilot.app.navigator.open_action_menu(targets)
        await pilot.pause()
        menu = pilot.app.screen.query_one(OptionList)
        chosen = menu.highlighted_option
        return [str(option.id) for option in menu.options], chosen.id if chosen else None


def test_every_action_that_removes_or_forces_something_is_marked() -> None:
    assert all(action.is_destructive for action in ACTIONS if action.effect is Effect.REMOVE or "force" in action.name)


@pytest.mark.parametrize(
    ("snapshot", "target", "preselected"),
    [
        (LATE, "app2", "drain"),
        (with_pools(calm(), "app2", admin=Admin.DRAIN), "app2", "ready"),
        (with_server(calm(), "app2", health=Health.DOWN), "app2", "start"),
        (stopped("app2", with_pools(calm(), "app2", admin=Admin.MAINT)), "app2", "start"),
        (stopped("db2"), "db2", "start"),
    ],
)
@pytest.mark.thorough
async def test_the_order_is_fixed_and_a_repair_is_preselected(
    snapshot: Snapshot, target: str, preselected: str
) -> None:
    names, _ = await list_menu(calm(), target)
    assert await list_menu(snapshot, target) == (names, preselected)
    assert names.index("resize") < names.index("remove-server" if target == "app2" else "remove-member")


@pytest.mark.thorough
async def test_add_secondary_stays_first_when_the_data_of_a_spare_is_old() -> None:
    snapshot = with_spare(calm(), age_s=25.0)
    node = replace(snapshot.find_node("db3"), name="db4", is_spare=True)
    names, first = await list_menu(replace(snapshot, nodes=(*snapshot.nodes, node)), "db4")
    assert (names[0], first, "restart" in names) == ("add-secondary", "add-secondary", True)


@pytest.mark.thorough
async def test_an_action_that_removes_something_is_never_preselected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "console.tui.screens.node.offers.ACTIONS", [action for action in ACTIONS if action.name == "remove-member"]
    )
    assert await list_menu(calm(), "db2") == (["remove-member"], None)


@pytest.mark.parametrize(
    ("typed", "title"),
    [
        ("astart", "Start db2"),
        ("apromote", "in favour of db2"),
        ("amake P", "in favour of db2"),
        (":promote db2", "in favour of db2"),
    ],
)
@pytest.mark.thorough
async def test_a_name_can_be_typed_ahead(typed: str, title: str) -> None:
    async with opened(StillSession(calm())) as pilot:
        for key in (*["down"] * 4, "shift+tab", "tab", *typed, "enter"):
            pilot.send(key)
        await pilot.until(lambda: pilot.app.screen.key_scope == "plan")
        await pilot.pause()
        assert title in pilot.read("title")


async def test_an_unknown_name_selects_nothing() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("a", "d", "q", "enter")
        assert "No action 'dq'" in pilot.read("asks")
        await pilot.press("backspace")
        assert "plan drain app1" in pilot.read("script")


@pytest.mark.thorough
async def test_a_row_that_goes_away_leaves_the_menu_usable() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        await pilot.press("down", "a")
        session.picture = with_server(calm(), "app2", name="app9")
        pilot.app.feed.publish(session.picture)
        await pilot.press("down", "down", "down")
        assert "no application server 'app2'" in " ".join(pilot.read("script").split())


@pytest.mark.thorough
async def test_a_long_menu_shows_how_many_actions_follow(monkeypatch: pytest.MonkeyPatch) -> None:
    actions = [replace(find_action("drain"), name=f"drain{number}") for number in range(20)]
    for action in actions:
        monkeypatch.setitem(LOADER_BY_NAME, action.name, lambda action=action: action)
    monkeypatch.setattr("console.tui.screens.node.offers.ACTIONS", actions)
    async with opened(StillSession(calm())) as pilot:
        await pilot.resize_terminal(80, 24)
        await pilot.press("a")
        await pilot.until(lambda: "▼ 7 more" in pilot.read("script"))
        await pilot.press("end")
        await pilot.until(lambda: "more" not in pilot.read("script"))


@pytest.mark.thorough
async def test_down_and_up_move_between_fields() -> None:
    async with opened(StillSession(calm())) as pilot:
        pilot.app.navigator.open_plan("resize", "db2")
        await pilot.pause()
        await pilot.press("up", "down", "down", "up", "4")
        assert [field.value for field in pilot.app.screen.query(Input)][:2] == ["16 GiB", "4"]


@pytest.mark.thorough
async def test_a_plan_waits_for_fresh_data_but_not_for_ever() -> None:
    session = StillSession(LATE)
    async with opened(session) as pilot:

        async def show(snapshot: Snapshot) -> str:
            session.picture = snapshot
            pilot.app.feed.publish(snapshot)
            await pilot.pause()
            return pilot.read("text").split()[1]

        pilot.app.navigator.open_plan("drain", "app2")
        await pilot.pause()
        assert [await show(snapshot) for snapshot in (LATE, calm(), LATE)] == ["READING", "SAFE", "SAFE"]
        await asyncio.sleep(MAX_WAIT_S + 1)
        assert [await show(snapshot) for snapshot in (LATE, calm())] == ["REFUSED", "SAFE"]
        assert await show(with_balancer(LATE, "lb2", writable=False)) == "REFUSED"


def test_weights_are_shown_only_if_they_are_unequal() -> None:
    equal, unequal = make_server_table(calm()), make_server_table(with_pools(calm(), "app2", weight=10))
    assert len(unequal.columns) == len(equal.columns) + 1
    assert [row.cells[-1].text for row in unequal.rows] == ["100", "10", "100"]


@pytest.mark.thorough
async def test_the_question_mark_opens_the_help_and_is_no_part_of_a_name() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("a", "?")
        assert "Help" in pilot.read("title")
        await pilot.press("escape")
        assert "Type a name" in pilot.read("asks")


def test_an_action_is_found_by_a_word_of_its_description() -> None:
    assert [action.name for action in filter_actions(list(ACTIONS), "workers")] == ["resize"]
    assert [action.name for action in filter_actions(list(ACTIONS), "dra")] == ["drain"]
