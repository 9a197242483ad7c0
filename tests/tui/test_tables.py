"""Filters, sorting and marks of tables."""

import asyncio
import base64
import threading
from copy import replace

import pytest
from textual.widgets import Input

from console.base.values.row_filter import find_pattern_error, make_matcher
from console.change.engine.run import Confirmation
from console.change.runbook.batch import make_batch_runbook
from console.tui.screens.dashboard.tables import format_usage_meter, make_node_table
from console.tui.screens.node.actions import ActionMenu, find_unavailable_reason
from console.tui.screens.runbooks.preview import RunbookPreviewScreen
from console.tui.terminal.app import make_clipboard_sequence
from console.tui.widgets.styled_text import Cell
from console.tui.widgets.table import HEADER_HEIGHT, HIGHLIGHT_DURATION_S, Table
from console.tui.widgets.table_data import Column, LazyRows, Row, SortOrder, TableData, sort_rows
from tests.cluster.pictures import calm, crowd, large, primary_lost
from tests.tui.driver import drive
from tests.tui.fakes import StillSession, checking, console_on, opened

pytestmark = pytest.mark.virtual_time


@pytest.mark.parametrize(
    ("words", "text", "is_shown"),
    [
        ("app1", "app1 ● up", True),
        ("APP", "app1 ● up", False),
        ("app", "APP1", True),
        ("^app[12] ", "app2 up", True),
        ("^app[12] ", "app3 up", False),
        ("!up", "app1 down", True),
        ("!up", "app1 up", False),
        ("! down|drain", "app1 drain", False),
        ("-f ap3", "app-server-3", True),
        ("-f 3pa", "app-server-3", False),
        ("[", "a [ b", True),
        ("[", "a b", False),
    ],
)
def test_a_filter_is_a_pattern_a_negated_pattern_or_letters_in_order(words: str, text: str, is_shown: bool) -> None:
    assert make_matcher(words)(text) is is_shown


def test_an_invalid_pattern_is_reported_with_the_reason() -> None:
    assert find_pattern_error("[") == "not a valid pattern: unterminated character set"
    assert find_pattern_error("! (") is not None
    assert find_pattern_error("-f [") is None
    assert find_pattern_error("app1") is None


@pytest.mark.parametrize(
    ("least_first", "down"),
    [
        (["app2", "app9", "app10", "-"], ["app10", "app9", "app2", "-"]),
        (["3 s", "50 s", "3 min", "2 h", "1 d", "-"], ["1 d", "2 h", "3 min", "50 s", "3 s", "-"]),
        (["9 % of 8 GiB", "12 % of 4 GiB"], ["12 % of 4 GiB", "9 % of 8 GiB"]),
        (["0.5", "2.25", "10.0"], ["10.0", "2.25", "0.5"]),
        (["10.0.1.9", "10.0.1.11"], ["10.0.1.11", "10.0.1.9"]),
    ],
)
def test_numbers_are_sorted_by_value_and_unknown_values_come_last(least_first: list[str], down: list[str]) -> None:
    rows = [Row(text, (Cell(text),)) for text in sorted(least_first)]
    assert [row.key for row in sort_rows(rows, SortOrder(0, descending=False))] == least_first
    assert [row.key for row in sort_rows(rows, SortOrder(0, descending=True))] == down


def test_meters_are_sorted_by_their_percentage() -> None:
    rows = [Row(str(used), (format_usage_meter(used, 100),)) for used in (50, 5, 120, 10, 90)]
    assert [row.key for row in sort_rows(rows, SortOrder(0, descending=False))] == ["5", "10", "50", "90", "120"]


@pytest.mark.thorough
async def test_sorting_ends_when_its_column_disappears() -> None:
    async with opened(StillSession(calm())) as pilot:
        table = pilot.app.screen.query_one("#app", Table)
        table.show(TableData("", Cell(""), (Column("name"), Column("seen")), [Row("a", (Cell("a"), Cell("9 s")))]))
        table.action_sort("s")
        table.show(TableData("", Cell(""), (Column("name"),), [Row("b", (Cell("b"),))]))
        assert (table.row_order, table.selected_key) == (None, "b")


@pytest.mark.thorough
async def test_a_letter_sorts_by_its_column_then_in_reverse_then_resets() -> None:
    async with drive(console_on(StillSession(calm())), (160, 45)) as pilot:
        table = pilot.app.screen.query_one("#app", Table)
        before = pilot.read_names("app")
        await pilot.press("S")
        assert pilot.read_names("app") == ["app1", "app2", "app3"]
        assert "sess▲" in table.render_line(0).text
        await pilot.press("S")
        assert pilot.read_names("app") == ["app3", "app2", "app1"]
        assert table.selected_key == "app1"
        await pilot.press("S")
        assert pilot.read_names("app") == before
        assert table.row_order is None


@pytest.mark.thorough
async def test_the_sort_order_is_kept_when_the_cluster_changes() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        await pilot.press("N", "N")
        servers = session.picture.app_servers
        session.picture = replace(session.picture, app_servers=(*servers, replace(servers[0], name="app4")))
        pilot.app.feed.publish(session.picture)
        await pilot.pause()
        assert pilot.read_names("app") == ["app4", "app3", "app2", "app1"]


async def test_an_action_applies_to_all_marked_rows_and_shows_their_combined_impact() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("space", "space")
        table = pilot.app.screen.query_one("#app", Table)
        assert table.marked_keys == ("app1", "app2")
        assert "* 2 marked" in str(table.border_title)
        await pilot.press("a")
        assert isinstance(pilot.app.screen, ActionMenu)
        assert "2 marked: app1, app2" in pilot.read("asks")
        assert "watchkeeper runbook run drain app1 app2 --dry-run" in pilot.read("script")
        await pilot.press("enter")
        await pilot.pause()
        screen = pilot.app.screen
        assert isinstance(screen, RunbookPreviewScreen)
        await pilot.until(lambda: not screen.dry_run_pending)
        await pilot.press("ctrl+e")
        text = " ".join(pilot.read("text").split())
        assert "Drain app1: 2 of 3 application servers stay in service" in text
        assert "Drain app2: 1 of 3 application servers stays in service; no more can be lost" in text
        assert "watchkeeper runbook run drain app1 app2 --reason" in text


@pytest.mark.real_time
@pytest.mark.thorough
async def test_plans_for_many_targets_are_made_in_the_background(monkeypatch: pytest.MonkeyPatch) -> None:
    asked, may_go = threading.Event(), threading.Event()

    def slowly(*_: object) -> str:
        asked.set()
        assert may_go.wait(60)
        return ""

    monkeypatch.setattr("console.tui.screens.node.actions.find_unavailable_reason", slowly)
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("space", "space", "a")
        menu = pilot.app.screen
        assert isinstance(menu, ActionMenu)
        assert await asyncio.to_thread(asked.wait, 60)
        await pilot.press("down", "up")
        assert "watchkeeper runbook run drain app1 app2 --dry-run" in pilot.read("script")
        assert checking(menu)
        may_go.set()
        await pilot.until(lambda: not checking(menu))


@pytest.mark.thorough
async def test_an_action_is_refused_if_no_server_would_be_left_after_it() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        await pilot.press("space", "space", "space", "a")
        menu = pilot.app.screen
        assert isinstance(menu, ActionMenu)
        await pilot.until(lambda: not checking(menu))
        assert "unavailable: drain app3: other servers in service in every backend of app3: 0" in " ".join(
            str(pilot.app.screen.query_one("OptionList").get_option("drain").prompt).split()
        )
    assert find_unavailable_reason(session, "drain", ("app1", "app2")) == ""
    assert find_unavailable_reason(session, "ready", ("app1", "app2")) == "no change needed"


@pytest.mark.thorough
async def test_esc_clears_filter_and_marks_and_a_removed_row_loses_its_mark() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        table = pilot.app.screen.query_one("#app", Table)
        await pilot.press("space", "space")
        session.picture = replace(session.picture, app_servers=session.picture.app_servers[1:])
        pilot.app.feed.publish(session.picture)
        await pilot.pause()
        assert table.marked_keys == ("app2",)
        await pilot.press("escape")
        assert not table.marked_names


@pytest.mark.thorough
async def test_only_rows_with_problems_can_be_shown() -> None:
    async with opened(StillSession(primary_lost())) as pilot:
        await pilot.press("exclamation_mark")
        assert pilot.read_names("replica_set") == ["db1"]
        assert any("! faults" in line for line in pilot.lines)
        assert pilot.read_rows("app") == [" ● no problems"]
        await pilot.press("escape")
        assert pilot.read_names("replica_set") == ["db1", "db2", "db3"]
        assert pilot.read_names("app") == ["app1", "app2", "app3"]


@pytest.mark.thorough
async def test_changed_rows_are_marked_for_a_moment() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        assert [row[0] for row in pilot.read_rows("replica_set")] == [" ", " ", " "]
        pilot.app.feed.publish(primary_lost())
        await pilot.pause(HIGHLIGHT_DURATION_S - 1)
        assert [row[0] for row in pilot.read_rows("replica_set")] == ["~", " ", " "]
        await pilot.pause(2)
        assert [row[0] for row in pilot.read_rows("replica_set")] == [" ", " ", " "]


@pytest.mark.thorough
async def test_only_visible_rows_of_a_large_table_are_made() -> None:
    made: list[int] = []

    def make_row(index: int) -> Row:
        made.append(index)
        return Row(f"node{index}", (Cell(f"node{index}"),))

    assert isinstance(make_node_table(calm()).rows, LazyRows)
    async with opened(StillSession(calm())) as pilot:
        rows = LazyRows([f"node{index}" for index in range(300)], make_row)
        pilot.app.screen.query_one("#node", Table).show(TableData("", Cell(""), (Column("name"),), rows))
        await pilot.pause()
        assert len(pilot.read_rows("node")) == len(made) < 30


def test_one_action_for_several_targets_is_a_runbook_that_can_be_parsed_again() -> None:
    runbook = make_batch_runbook(calm(), "resize", ("db2", "db3", "db2"))
    again = type(runbook).decode(runbook.name, runbook.text, runbook.path)
    assert [stage.on for stage in again.table.stages] == ["db2", "db3"]
    assert {parameter.name for parameter in again.table.parameters} >= {"memory", "cache"}
    assert "workers" not in {parameter.name for parameter in again.table.parameters}


def test_an_invalid_target_is_reported_with_the_valid_ones() -> None:
    with pytest.raises(Exception, match="drain is not possible for db1; possible targets: app1, app2, app3"):
        make_batch_runbook(calm(), "drain", ("app1", "db1"))


@pytest.mark.thorough
async def test_c_copies_the_selected_name_to_the_terminal_s_clipboard() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("down", "c")
        assert pilot.app.clipboard == "app2"
        await pilot.press("a", "escape", "f", "c")
        assert pilot.app.clipboard == "app2"
        assert any("Nothing to copy" in notice for notice in pilot.notices)


def test_copying_works_through_tmux_and_screen() -> None:
    plain = f"\x1b]52;c;{base64.b64encode('Größe'.encode()).decode()}\a"
    assert make_clipboard_sequence("Größe", {}) == plain
    assert (
        make_clipboard_sequence("Größe", {"TMUX": "/tmp/tmux-0/default,1,0"}) == f"{plain}\x1bPtmux;\x1b{plain}\x1b\\"
    )
    pieces = make_clipboard_sequence("x" * 3000, {"STY": "1.pts"}).split("\x1b\\")
    assert all(piece.startswith("\x1bP") and len(piece) <= 260 for piece in pieces[:-1])
    assert "".join(piece[2:] for piece in pieces[:-1]) == make_clipboard_sequence("x" * 3000, {})


async def test_numbers_open_views_and_brackets_go_back_and_forward() -> None:
    app = console_on(StillSession(large()))
    async with drive(app) as pilot:
        seen = []
        for key in ("4", "6", "left_square_bracket", "left_square_bracket", "right_square_bracket", "7", "1"):
            await pilot.press(key)
            seen.append(getattr(app.screen, "key_scope", ""))
        assert seen == ["findings", "timeline", "findings", "dashboard", "findings", "text", "dashboard"]
        assert len(app.screen_stack) == 1


@pytest.mark.thorough
async def test_a_command_that_arrives_in_one_piece_is_read_completely() -> None:
    async with opened(StillSession(calm())) as pilot:
        pilot.send(*":drain app2")
        await pilot.pause()
        assert pilot.app.screen.query_one(Input).value == "drain app2"
        await pilot.press("slash", "colon")
        assert pilot.app.screen.query_one(Input).value == "drain app2/:"
        pilot.send("enter")
        await pilot.pause()
        assert any("is not possible for" in notice or "app2/:" in notice for notice in pilot.notices)


@pytest.mark.thorough
async def test_an_unambiguous_beginning_of_a_command_is_enough() -> None:
    async with opened(StillSession(calm())) as pilot:
        await pilot.press("colon", *"find", "enter")
        await pilot.pause()
        assert pilot.app.screen.key_scope == "findings"
        await pilot.press("colon", *"drain app2", "enter")
        await pilot.pause()
        assert pilot.app.screen.key_scope == "plan"


@pytest.mark.thorough
async def test_the_selected_row_stays_visible_in_a_smaller_window() -> None:
    async with opened(StillSession(large(150))) as pilot:
        table = pilot.app.screen.query_one("#app", Table)
        await pilot.press("end")
        await pilot.resize_terminal(80, 24)
        while table.size.width > 80:
            await pilot.pause()
        seen = table.size.height - HEADER_HEIGHT
        assert table.scroll_offset.y <= table.cursor < table.scroll_offset.y + seen


@pytest.mark.thorough
async def test_of_many_servers_only_those_that_differ_have_rows_until_a_filter_or_an_order_is_set() -> None:
    async with opened(StillSession(crowd())) as pilot:
        table = pilot.app.screen.query_one("#app", Table)
        assert pilot.read_names("app") == ["app48", "app98"]
        _, *grid = pilot.read("grid").splitlines()
        assert [line.split()[0] for line in grid] == ["rack-a", "rack-b", "rack-c"]
        assert "".join(grid).count("●") == 198
        assert "▼" in grid[1]
        assert "■" in grid[2]
        await pilot.press("slash", *"app77", "enter")
        assert table.selected_key == "app77"
        await pilot.press("escape", "S")
        await pilot.press("end")
        assert table.cursor == 199


@pytest.mark.thorough
async def test_marks_are_removed_after_an_action_has_started() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        table = pilot.app.screen.query_one("#app", Table)
        await pilot.press("space")
        assert table.marked_names
        run = session.start(session.make_plan("drain", "app1"), Confirmation("a test"))
        pilot.app.navigator.show_started_run(run)
        assert not table.marked_names


@pytest.mark.thorough
async def test_the_arrow_keys_go_from_table_to_table() -> None:
    async with opened(StillSession(calm())) as pilot:
        for key, tier in (("right", "replica_set"), ("left", "app"), ("left", "balancer")):
            await pilot.press(key)
            assert pilot.app.focused is pilot.app.screen.query_one(f"#{tier}")


@pytest.mark.thorough
async def test_the_selection_continues_in_the_table_below_and_above() -> None:
    async with opened(StillSession(calm())) as pilot:
        app, members = (pilot.app.screen.query_one(f"#{tier}", Table) for tier in ("app", "replica_set"))
        await pilot.press("down", "down", "down")
        assert (pilot.app.focused, members.selected_key) == (members, "db1")
        await pilot.press("up")
        assert (pilot.app.focused, app.selected_key) == (app, "app3")
