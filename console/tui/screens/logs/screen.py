"""The log view: its keys and widgets. It reads only the page that it shows."""

from collections.abc import Sequence
from datetime import datetime
from functools import partial

from textual.app import ComposeResult
from textual.content import Content

from console.base.values.text import clean
from console.presentation.cluster_logs import ErrorSummary
from console.tui.commands import COMMANDS_BY_ID
from console.tui.feed import SnapshotFeed
from console.tui.keymap import get_keymap
from console.tui.screens.logs.cluster_pages import ErrorsPage, LinesPage
from console.tui.screens.logs.group import GroupScreen
from console.tui.screens.logs.page import LogPage
from console.tui.screens.logs.service_page import ServicePage
from console.tui.screens.logs.text import RecordLine, draw_error, draw_log_record
from console.tui.screens.node.output import OutputScreen
from console.tui.screens.text import TextScreen
from console.tui.view import FILTER_PLACEHOLDER
from console.tui.widgets import styles
from console.tui.widgets.common import KeyBar, Prompt, TextBlock, redraw_text_blocks
from console.tui.widgets.log_pager import LogPager
from console.tui.widgets.styled_text import Cell, draw_note
from console.tui.widgets.table import Table
from console.watch.inspection import logs, node_logs
from console.watch.inspection.cluster_logs import choose_nodes

DRAW_INTERVAL_S = 0.25
"""How often new answers are drawn; those within this time are drawn together."""
NOTES_HEIGHT_DIVISOR = 4
"""The notes on what is missing take at most the height divided by this number."""


class LogScreen(OutputScreen):
    """Three pages: the errors of all nodes, all their lines, and the service log of `node`."""

    key_scope = "logs"
    timeout_s = node_logs.READ_TIMEOUT_S

    def __init__(
        self, feed: SnapshotFeed, node: str, *, shows_errors: bool = False, fault_onset: datetime | None = None
    ) -> None:
        super().__init__(feed, "")
        sample = choose_nodes(feed.session.snapshot, node)
        self._errors = ErrorsPage(feed, sample, fault_onset)
        self._all_lines = LinesPage(feed, sample)
        self._service = ServicePage(feed, node)
        self._page: LogPage = self._errors if shows_errors else self._service
        self._table = Table("records")
        self._pager = LogPager()
        self._shown_lines: Sequence[RecordLine] = ()
        self._pattern = ""
        """The filter of both pages about all nodes."""
        self._is_following = False

    def compose_body(self) -> ComposeResult:
        """Yield the table, the pager and the notes.

        These are at the bottom: they come and go, and must not move rows.
        """
        yield self._table
        yield self._pager
        yield TextBlock(self._draw_selected_error, id="whole")
        yield TextBlock(self._draw_missing, id="missing")

    def _begin(self) -> None:
        self.set_interval(DRAW_INTERVAL_S, self._show_changes)
        self._open_page(self._page)

    @property
    def clipboard_text(self) -> str:
        """The newest entry of the selected group, or all lines."""
        if error := self._selected_error:
            return error.newest.text or error.newest.message
        if self._page is self._service:
            return "\n".join(line.record for line in self._shown_lines if line.record)
        return "\n".join(line.shown.text for line in self._shown_lines if line.record)

    @property
    def key_titles(self) -> dict[str, str]:
        if self._page is self._service:
            return {"logs.node": "all nodes"}
        titles = {"logs.search": "filter", "logs.node": clean(self._service.node, 16)}
        return titles | ({"logs.record": "lines"} if self._page is self._errors else {"logs.lines": "errors"})

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer only the keys that have an effect on this page."""
        is_service = self._page is self._service
        has_lines = self._page is not self._errors
        is_possible = {
            "toggle_connections": is_service and self._service.has_connection_lines,
            "read_more": is_service and self._service.may_have_more,
            "go_to_match": is_service,
            "toggle_lines": not is_service,
            "toggle_node": bool(self._service.node),
            "toggle_problems": has_lines,
            "wrap": has_lines,
        }
        return is_possible.get(action, True) and super().check_action(action, parameters)

    def action_toggle_lines(self) -> None:
        self._open_page(self._all_lines if self._page is self._errors else self._errors)

    def action_toggle_node(self) -> None:
        self._open_page(self._errors if self._page is self._service else self._service)

    def action_reload(self) -> None:
        """Read again, and sort the errors again."""
        if self._page is self._errors:
            self._sort_errors()
        self._start_reading()

    def action_follow(self) -> None:
        """Start to follow the logs, or stop after one more read."""
        self._is_following = not self._is_following
        if self._is_following:
            self._pager.action_move(len(self._shown_lines))
        self._start_reading()
        self._show_status()

    def action_toggle_problems(self) -> None:
        """Show only errors and warnings, of as many lines as possible, or all lines again."""
        self._page.problems_only = not self._page.problems_only
        if self._page.problems_only and self.check_action("read_more", ()):
            self.action_read_more()
        self._show_page(end=self._pager.is_at_end)

    def action_toggle_connections(self) -> None:
        self._service.shows_connections = not self._service.shows_connections
        self._start_reading()

    def action_read_more(self) -> None:
        """Read as many lines as possible."""
        self._service.line_count = logs.MAX_LINES
        self._start_reading()

    def action_search(self) -> None:
        """Ask for a text to find in the log of one node, or for a filter on the logs of all nodes."""
        if self._page is self._service:
            super().action_search()
        else:
            self.query_one(Prompt).open(self._pattern, FILTER_PLACEHOLDER)

    def _search(self, text: str) -> None:
        if self._page is self._service:
            super()._search(text)

    def apply_filter(self, text: str) -> None:
        if self._page is not self._service and text != self._pattern:
            self._pattern = text
            self._sort_errors()

    def action_back(self) -> None:
        """Clear the filter; without one, close the view."""
        if self._pattern and self._page is not self._service:
            self.apply_filter("")
        else:
            self.dismiss()

    def action_open_record(self) -> None:
        """Show the complete entries of the selected group, or the complete record of the selected line."""
        if error := self._selected_error:
            self._errors.keeps_order = True
            entries = self._errors.buffer.list_complete_entries(error.key)
            self.app.push_screen(GroupScreen(self._feed, error, entries, self._read_at))
        elif self._shown_lines and (line := self._shown_lines[self._pager.cursor]).record:
            draw = partial(draw_log_record, line.record)
            self.app.push_screen(TextScreen(f"{line.node}: log record", draw, self._feed, line.record))

    on_log_pager_line_opened = action_open_record
    on_table_row_opened = action_open_record

    def on_table_cursor_moved(self) -> None:
        self._errors.keeps_order |= self._table.cursor > 0
        redraw_text_blocks(self, "whole")

    @property
    def _selected_error(self) -> ErrorSummary | None:
        return self._errors.errors.get(self._table.selected_key or "") if self._page is self._errors else None

    @property
    def _is_paused(self) -> bool:
        """Whether the followed lines stay as they are, because the operator reads further up."""
        return self._is_following and bool(self._shown_lines) and not self._pager.is_at_end

    def _open_page(self, page: LogPage) -> None:
        self._page = page
        self._heading = page.title
        self._requested_at = self._now
        self._search_status = ""
        self._pager.start_search("")
        self._table.display = page is self._errors
        self._pager.display = page is not self._errors
        self.query_one("#whole").display = page is self._errors
        self.set_focus(self._table if page is self._errors else self._pager)
        self._show_page(end=True)
        self._start_reading()

    async def _read(self) -> None:
        await self._page.read(follow=self._is_following)
        self._show_changes()

    def _sort_errors(self) -> None:
        self._errors.keeps_order = False
        self._show_page(end=True)

    def _show_changes(self) -> None:
        if not self._page.has_changed:
            return
        if self._is_paused:
            self._show_status()
        else:
            self._show_page(end=self._pager.is_at_end)

    def _show_page(self, *, end: bool) -> None:
        self._page.has_changed = False
        self._read_at = self._page.read_at
        self._shown_lines = self._page.list_lines(self._pattern)
        self._pager.show([line.shown for line in self._shown_lines], end=end)
        if self._page is self._errors:
            self._table.show(self._errors.update_table(self._pattern, self._table.cursor, self._get_key("logs.again")))
            if not self._errors.keeps_order:
                self._table.select(0)
            self._errors.keeps_order |= self._is_following
        self._show_status()

    def _show_status(self) -> None:
        super()._show_status()
        self.query_one("#missing").display = bool(self._draw_missing(self.app.size.width))
        redraw_text_blocks(self, "title", "whole", "missing")
        self.query_one(KeyBar).redraw()

    def _get_key(self, command_id: str) -> str:
        return get_keymap(self.app).format_keys(COMMANDS_BY_ID[command_id]).split()[0]

    def _list_details(self) -> list[Cell]:
        cells = self._page.list_details()
        if self._pattern and self._page is not self._service:
            cells.insert(0, Cell(f"   /{self._pattern}", "$warning bold"))
        if self._page.problems_only:
            none = "" if self._shown_lines else ": none in these lines"
            cells.append(Cell(f"   ! errors and warnings{none}", styles.WARNING))
        if self._is_following:
            text = f"paused: {self._get_key('table.last')} follows" if self._is_paused else "following"
            cells.append(Cell(f"   {text}", styles.CHANGING))
        elif self._page is not self._service:
            cells.append(Cell(f"   {self._get_key('logs.follow')} follows", styles.MUTED))
        return cells

    def _draw_selected_error(self, width: int) -> list[Content]:
        return draw_error(self._selected_error, self._now, width) if self._selected_error else [Content("")]

    def _draw_problem(self, width: int) -> list[Content]:
        return self._page.draw_missing(width) if self._page is self._service else []

    def _draw_missing(self, width: int) -> list[Content]:
        notes = [] if self._page is self._service else self._page.draw_missing(width)
        lines = [line for note in notes for line in note.split("\n")]
        height = self.app.size.height // NOTES_HEIGHT_DIVISOR
        if len(lines) <= height:
            return lines
        return [*lines[: height - 1], draw_note(" … more is missing; the command watchkeeper logs lists all")]
