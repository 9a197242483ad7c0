"""Keyboard use of the console: tables, filter, menu, commands and terminal size."""

from typing import cast

import pytest
from msgspec.structs import replace
from textual.widgets import Input, OptionList

from console.cluster.snapshot import Admin, Snapshot
from console.tui.commandline import InvalidCommandError, parse_command
from console.tui.commands import Command
from console.tui.screens.dashboard.screen import Dashboard
from console.tui.screens.node.actions import ActionMenu
from console.tui.screens.node.screen import DetailScreen
from console.tui.screens.plan.screen import PlanScreen
from console.tui.screens.too_small import TooSmallScreen
from console.tui.widgets.table import Table
from tests.cluster.pictures import calm, draining, large, primary_lost, with_pools
from tests.tui.driver import Driver, drive
from tests.tui.fakes import StillSession, never_connected, opened

pytestmark = pytest.mark.virtual_time


def table(pilot: Driver, id: str) -> Table:
    return pilot.app.screen.query_one(f"#{id}", Table)


@pytest.mark.thorough
async def test_the_console_shows_connecting_until_there_is_a_session() -> None:
    async with drive(never_connected(), connect=False) as pilot:
        assert pilot.read("standing").strip() == "connecting…"


async def test_tab_moves_between_the_tiers_and_enter_opens_the_details() -> None:
    async with opened(StillSession(primary_lost())) as pilot:
        order = [cast(Table, pilot.app.focused).id]
        for _ in range(3):
            await pilot.press("tab")
            order.append(cast(Table, pilot.app.focused).id)
        assert order == ["app", "replica_set", "node", "balancer"]
        await pilot.press("shift+tab", "shift+tab", "enter")
        assert isinstance(pilot.app.screen, DetailScreen)
        await pilot.pause()
        assert "db2" in pilot.read("facts")
        await pilot.press("escape")
        assert isinstance(pilot.app.screen, Dashboard)


@pytest.mark.thorough
async def test_a_filter_shows_matching_rows_and_esc_clears_it() -> None:
    async with opened(StillSession(large(199))) as pilot:
        await pilot.press("slash", "1", "9", "9", "enter")
        assert pilot.read_names("app") == ["app199"]
        assert pilot.app.focused is table(pilot, "app")
        await pilot.press("escape", "end")
        assert table(pilot, "app").cursor == 198


@pytest.mark.thorough
async def test_a_filter_with_an_exclamation_mark_hides_matching_rows() -> None:
    async with opened(StillSession(draining())) as pilot:
        await pilot.press("slash", "exclamation_mark", *"drain")
        assert pilot.read_names("app") == ["app1", "app3"]
        await pilot.press("escape")
        assert pilot.read_names("app") == ["app1", "app2", "app3"]


async def test_the_menu_opens_a_plan_and_changes_nothing() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        await pilot.press("down", "a")
        assert isinstance(pilot.app.screen, ActionMenu)
        await pilot.press("enter")
        await pilot.pause()
        assert isinstance(pilot.app.screen, PlanScreen)
        assert "Drain app2" in pilot.read("title")
        assert session.started == []


@pytest.mark.thorough
async def test_an_action_that_cannot_run_shows_its_first_refusal() -> None:
    alone = with_pools(with_pools(calm(), "app1", admin=Admin.MAINT), "app3", admin=Admin.MAINT)
    async with opened(StillSession(alone)) as pilot:
        await pilot.press("down", "a")
        says = " ".join(str(pilot.app.screen.query_one(OptionList).get_option("drain").prompt).split())
        assert "unavailable: other servers in service in every backend of app2: 0" in says


@pytest.mark.thorough
async def test_no_single_key_of_the_dashboard_starts_a_change() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        for key in "abcdefghiklmnoprstuvwxyz":
            await pilot.press(key)
            if not isinstance(pilot.app.screen, Dashboard):
                await pilot.press("escape")
        assert session.started == []


@pytest.mark.thorough
async def test_a_typed_command_accepts_options_and_abbreviations() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("colon", *"dra app2 --until 30m", "enter")
        await pilot.pause()
        screen = pilot.app.screen
        assert isinstance(screen, PlanScreen)
        assert "Drain app2" in pilot.read("title")
        assert screen.query_one("#field-until Input", Input).value == "30m"
        await pilot.press("escape", "colon", *"step-down --to db2", "enter")
        await pilot.pause()
        assert "Step down db1" in pilot.read("title")
        await pilot.press("escape", "colon", *"drain app2 --untl 30m", "enter")
        await pilot.pause()
        assert isinstance(pilot.app.screen, Dashboard)


@pytest.mark.thorough
async def test_a_typed_command_accepts_the_host_name_of_a_node() -> None:
    session = StillSession(calm())
    nodes = tuple(replace(node, address=f"{node.name}.example.com") for node in session.file.layout.nodes)
    session.file.layout = replace(session.file.layout, nodes=nodes)
    async with opened(session) as pilot:
        await pilot.press("colon", *"drain app2.example.com", "enter")
        await pilot.until(lambda: isinstance(pilot.app.screen, PlanScreen))
        await pilot.pause()
        assert "Drain app2" in pilot.read("title")


@pytest.mark.thorough
async def test_a_typed_command_opens_the_plan_of_its_target() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("colon", *"drain", "space", *"app3", "enter")
        await pilot.pause()
        assert "Drain app3" in pilot.read("title")


@pytest.mark.thorough
async def test_the_command_line_completes() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("colon", *"theme", "space", "h")
        await pilot.pause(0.1)
        await pilot.press("tab")
        assert pilot.app.screen.query_one(Input).value == "theme high-contrast"
        await pilot.press("enter")
        await pilot.pause()
        assert pilot.app.theme == "high-contrast"


@pytest.mark.parametrize(
    ("typed", "id"),
    [
        ("timeline", "view.timeline"),
        ("unfinished", "view.unfinished"),
        ("journal resume 9041087a", "view.unfinished"),
        ("watchkeeper journal undo 9041087a", "view.unfinished"),
        ("watchkeeper --cluster prod journal undo 9041087a", "view.unfinished"),
        ("roll", "dashboard.wayback"),
    ],
)
def test_titles_and_suggested_shell_commands_can_be_typed(typed: str, id: str) -> None:
    command = parse_command(typed)
    assert isinstance(command, Command)
    assert command.id == id


async def test_a_mistyped_action_with_a_target_is_recognized() -> None:
    with pytest.raises(InvalidCommandError, match=r"Nothing matches 'drian app1'; did you mean 'drain'\?"):
        parse_command("drian app1")


@pytest.mark.thorough
async def test_the_key_bar_keeps_help_and_quit_when_it_is_narrow() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.resize_terminal(60, 20)
        await pilot.pause()
        line = pilot.read("keys")
        assert "? help" in line
        assert "q quit" in line
        assert len(line) <= 60


async def test_a_terminal_that_is_too_small_shows_a_notice_until_it_is_resized() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.resize_terminal(20, 5)
        await pilot.pause()
        assert isinstance(pilot.app.screen, TooSmallScreen)
        assert pilot.read("too-small").split("\n")[1] == "20x5;"
        await pilot.resize_terminal(80, 24)
        await pilot.pause()
        assert isinstance(pilot.app.screen, Dashboard)


@pytest.mark.thorough
async def test_changes_appear_in_the_history_with_their_time() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        pilot.app.feed.publish(draining())
        await pilot.until(lambda: "03:00 · app2 is set to drain on lb1 and lb2" in pilot.read("events"))


@pytest.mark.thorough
async def test_only_changed_rows_are_redrawn() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        before: dict[int, object] = dict(table(pilot, "app")._strips)
        show(pilot, with_pools(calm(), "app2", admin=Admin.DRAIN))
        await pilot.pause()
        after = table(pilot, "app")._strips
        assert after[0] is before[0]
        assert after[2] is before[2]
        assert after[1] is not before[1]


def show(pilot: Driver, snapshot: Snapshot) -> None:
    pilot.app.feed.publish(snapshot)
