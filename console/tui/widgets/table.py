"""A live table that redraws only the rows that changed."""

import textwrap
from collections.abc import Sequence
from functools import partial
from typing import ClassVar

from rich.cells import cell_len, set_cell_size
from rich.segment import Segment
from rich.style import Style
from textual import events
from textual.geometry import Region, Size
from textual.message import Message
from textual.reactive import reactive
from textual.scroll_view import ScrollView
from textual.strip import Strip
from textual.timer import Timer

from console.base.values.row_filter import find_pattern_error, make_matcher
from console.base.values.text import clean
from console.tui.commands import make_bindings
from console.tui.widgets import styles
from console.tui.widgets.columns import ColumnLayout
from console.tui.widgets.panel import has_frame
from console.tui.widgets.styled_text import Cell, draw_line
from console.tui.widgets.table_data import IMPORTANT_PRIORITY, Row, SortOrder, TableData, list_row_keys, sort_rows

HEADER_HEIGHT = 2
CURSOR_SYMBOL = "▌"
MARKED_ROW_SYMBOL = "*"
CHANGED_ROW_SYMBOL = "~"
PLANNED_ROW_SYMBOL = "►"
HIGHLIGHT_DURATION_S = 5.0
CHANGE_LEGEND = (Cell(CHANGED_ROW_SYMBOL, "$accent"), Cell(" just changed", styles.MUTED))


class Table(ScrollView, can_focus=True):
    """A live table with a selected row, filter, sorting and marks."""

    BINDINGS = make_bindings("table")
    COMPONENT_CLASSES: ClassVar[set[str]] = {"table--title", "table--here", "table--columns", "table--cursor"}
    cursor: reactive[int] = reactive(0, repaint=False)
    filter_text: reactive[str] = reactive("", repaint=False)
    """The filter; an empty one shows all rows."""
    row_order: reactive[SortOrder | None] = reactive(None, repaint=False)
    """The sort order; None keeps the original one."""
    problems_only: reactive[bool] = reactive(False, repaint=False)
    marked_names: reactive[frozenset[str]] = reactive(frozenset(), repaint=False)
    """The names of the marked rows; an action applies to all of them."""

    class CursorMoved(Message):
        """Another row was selected."""

    class RowOpened(Message):
        """The selected row was clicked."""

    def __init__(self, id: str, *, title: str = "", mark_changes: bool = False) -> None:
        super().__init__(id=id)
        self._mark_changes = mark_changes
        """Whether changed rows are marked for a moment; this is for tables of nodes, not of events."""
        self._data = TableData(title, Cell(""), (), (), "loading…")
        self._rows: Sequence[Row] = ()
        self._highlight_timers: dict[str, Timer] = {}
        """The rows that have just changed, by key, each with the timer that removes its mark."""
        self._framed = False
        """Whether the title is in the frame instead of the first line."""
        self._frame_title: tuple[Cell, ...] = ()
        """The title in the frame."""
        self._columns = ColumnLayout()
        self._drawn_size = Size(0, 0)
        self._strips: dict[int, Strip] = {}
        self._styles: dict[tuple[str, str], Style] = {}

    @property
    def selected_key(self) -> str | None:
        return list_row_keys(self._rows)[self.cursor] if self.cursor < len(self._rows) else None

    @property
    def marked_keys(self) -> tuple[str, ...]:
        """The names of the marked rows in table order, including rows that a filter hides."""
        return tuple(key for key in list_row_keys(self._data.rows) if key in self.marked_names)

    @property
    def has_changed_rows(self) -> bool:
        """Whether a row is marked because it has just changed."""
        return bool(self._highlight_timers)

    @property
    def full_height(self) -> int:
        """The height that shows all rows, in lines; a frame has two more."""
        return self._data.measure_height(is_framed=self._framed)

    @property
    def _header_height(self) -> int:
        """The lines above the first row, without a frame."""
        return 1 if self._framed or self._data.title_columns else HEADER_HEIGHT

    @property
    def _title_width(self) -> int:
        """The room for the title in the line of the headings; 0 if it is not there."""
        if self._framed or not self._data.title_columns:
            return 0
        free = self.size.width - 2 - self._data.measure_essential_width(self._data.title_columns, IMPORTANT_PRIORITY)
        return max(24, min(32, free))

    def show(self, data: TableData) -> None:
        """Show other contents; only the differences are drawn."""
        old = self._data
        rows = self._rows
        key = data.planned_keys[0] if data.planned_keys else self.selected_key
        cursor = self.cursor
        self._data = data
        if self.row_order is not None and self.row_order.column >= len(data.columns):  # `wgt` exists only at times
            self.set_reactive(Table.row_order, None)
        self._rows = self._filter_rows(data)
        visible = self._visible_rows
        self._highlight_changes(old, rows, slice(visible.start, visible.stop))
        keys = list_row_keys(self._rows)
        if self.marked_names:  # rows that no longer exist lose their marks
            self.set_reactive(Table.marked_names, self.marked_names & {*list_row_keys(data.rows)})
        self.set_reactive(Table.cursor, keys.index(key) if key in keys else min(self.cursor, max(0, len(keys) - 1)))
        if self.selected_key != key:  # the selected row has disappeared
            self.post_message(self.CursorMoved())
        if data.planned_keys and self.cursor != cursor:
            self.call_after_refresh(self._scroll_to_row, self.cursor)
        if (
            self._fit_columns()
            or old.columns != data.columns
            or old.planned_keys != data.planned_keys
            or len(rows) != len(self._rows)
            or not keys
            or key != self.selected_key
        ):
            self._strips.clear()
            self._set_height()
            self._show_title()
            self.refresh()
            return
        if self._framed:
            self._show_title()
        elif (old.title, old.tabs, old.summary) != (data.title, data.tabs, data.summary):
            self.refresh(Region(0, 0, self.size.width, 1))
        self._strips = {index: strip for index, strip in self._strips.items() if index in visible}
        for index in visible:
            if rows[index] != self._rows[index]:
                self._repaint(index)

    @property
    def _visible_rows(self) -> range:
        """The numbers of the rows on screen."""
        top = self.scroll_offset.y
        return range(top, min(len(self._rows), top + max(0, self.size.height - self._header_height)))

    def _filter_rows(self, data: TableData) -> Sequence[Row]:
        """The rows to show, filtered and sorted."""
        rows = data.rows
        collapsed = data.hide_normal_rows and not self.filter_text and self.row_order is None
        marked = self.marked_names.union(data.planned_keys)
        if (collapsed or self.problems_only) and data.abnormal_row_keys is not None:
            keys = data.abnormal_row_keys | marked
            rows = [rows[index] for index, key in enumerate(list_row_keys(rows)) if key in keys]
        if self.filter_text:
            is_match = make_matcher(self.filter_text)
            rows = [row for row in rows if is_match(row.text)]
        if self.problems_only:
            rows = [row for row in rows if row.has_problem]
        elif collapsed:
            rows = [row for row in rows if row.has_abnormal_state or row.key in marked]
        return rows if self.row_order is None else sort_rows(rows, self.row_order)

    def action_sort(self, letter: str) -> None:
        """Sort by the column that starts with the letter; again: in reverse; a third time: in the original order."""
        columns = [n for n, column in enumerate(self._data.columns) if column.title.lower().startswith(letter)]
        self._select_next_order(columns)

    def _sort_by_column_at(self, x: int) -> None:
        start = 1
        for index, width in self._columns.widths:
            if start <= x < start + width and self._data.columns[index].title:
                self._select_next_order([index])
            start += width + self._columns.gap

    def _select_next_order(self, columns: Sequence[int]) -> None:
        orders = [SortOrder(index, descending) for index in columns for descending in (False, True)]
        if orders:
            position = orders.index(self.row_order) + 1 if self.row_order in orders else 0
            self.row_order = orders[position] if position < len(orders) else None

    def toggle_mark(self) -> None:
        """Mark or unmark the selected row, and go to the next one."""
        if self.selected_key is not None:
            self.marked_names = self.marked_names ^ {self.selected_key}
            self.select(self.cursor + 1)

    def _highlight_changes(self, old: TableData, rows: Sequence[Row], visible: slice) -> None:
        """Mark for a moment the visible rows that differ in more than numbers and ages; new rows are not changes."""
        if not self._mark_changes or old.columns != self._data.columns:
            return
        watched = [index for index, column in enumerate(old.columns) if column.highlights_changes]
        before = {row.key: row.cells for row in rows[visible]}
        for row in self._rows[visible]:
            if row.key in before and any(before[row.key][index] != row.cells[index] for index in watched):
                if timer := self._highlight_timers.get(row.key):
                    timer.stop()
                remove = partial(self._remove_highlight, row.key)
                self._highlight_timers[row.key] = self.set_timer(HIGHLIGHT_DURATION_S, remove)
                self.border_subtitle = draw_line(*CHANGE_LEGEND)

    def _remove_highlight(self, key: str) -> None:
        self._highlight_timers.pop(key, None)
        if not self._highlight_timers:
            self.border_subtitle = None
        if key in (keys := list_row_keys(self._rows)):
            self._repaint(keys.index(key))

    def _redraw_rows(self) -> None:
        self._strips.clear()
        self.show(self._data)
        self.refresh()

    watch_filter_text = _redraw_rows
    watch_problems_only = _redraw_rows
    watch_row_order = _redraw_rows
    watch_marked_names = _redraw_rows

    def watch_cursor(self, old: int, new: int) -> None:
        """Draw the previously and the newly selected row."""
        self._scroll_to_row(new)
        self._repaint(old)
        self._repaint(new)
        self.post_message(self.CursorMoved())

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        """Update the number of rows below the visible ones."""
        super().watch_scroll_y(old_value, new_value)
        self._show_title()

    def _scroll_to_row(self, row: int) -> None:
        top = self.scroll_offset.y
        height = self.size.height - self._header_height
        if row < top:
            self.scroll_to(y=row, animate=False, immediate=True)
        elif row >= top + height > top:
            self.scroll_to(y=row - height + 1, animate=False, immediate=True)

    def action_move(self, rows: int) -> None:
        """Move the selection by rows; one row beyond the end, go to the next table."""
        before = self.cursor
        self.select(before + rows)
        if self.cursor == before and abs(rows) == 1:
            tables = [widget for widget in self.screen.focus_chain if isinstance(widget, Table)]
            index = tables.index(self) + rows if self in tables else -1
            if 0 <= index < len(tables):
                tables[index].select(0 if rows > 0 else len(tables[index]._rows))
                self.screen.set_focus(tables[index])  # `focus()` would wait until the next keys are handled

    def select(self, row: int) -> None:
        """Select a row, or the nearest one that exists."""
        self.cursor = max(0, min(len(self._rows) - 1, row))

    def action_page(self, pages: int) -> None:
        self.action_move(pages * max(1, self.size.height - self._header_height))

    def on_click(self, event: events.Click) -> None:
        """Select a row, open the selected one, or sort by a column."""
        y = event.y - self._framed
        if y == self._header_height - 1:
            self._sort_by_column_at(event.x - self._framed)
        index = y - self._header_height + self.scroll_offset.y
        if y >= self._header_height and index < len(self._rows):
            if index == self.cursor:
                self.post_message(self.RowOpened())
            self.cursor = index

    def on_focus(self) -> None:
        """Draw the rows again, because only the table with the focus shows its cursor."""
        self._scroll_to_row(self.cursor)
        self._clear_strips()

    def on_blur(self) -> None:
        if self._data.title_columns:  # the spares at its end must not hide the first rows
            self._scroll_to_row(0)
        self._clear_strips()

    def _set_height(self) -> None:
        """Set the height for scrolling; it stays the same while all rows fit, because a new one costs a new layout."""
        self.virtual_size = Size(self.size.width, max(self.size.height, self._header_height + max(1, len(self._rows))))

    def on_resize(self) -> None:
        """Lay out the columns again, and keep the selected row visible."""
        self._fit_columns()
        self._set_height()
        self._clear_strips()
        self._scroll_to_row(self.cursor)

    def notify_style_update(self) -> None:
        """Draw everything in the new theme, or with another frame."""
        super().notify_style_update()
        if has_frame(self) != self._framed:
            self._framed = not self._framed
            self._frame_title = ()
            self._set_height()
            self._redraw_rows()
        self._clear_strips()

    def render_lines(self, crop: Region) -> list[Strip]:
        """Fit columns and title to the size before drawing: a frame can be drawn before the event about a new size."""
        if self.size != self._drawn_size:
            self._drawn_size = self.size
            self._fit_columns()
            self._strips.clear()
            self._show_title()
        return super().render_lines(crop)

    def render_line(self, y: int) -> Strip:
        """Draw one line, from the cache if possible."""
        if y == 0 and not self._framed:
            return self._draw_title_line()
        if y == self._header_height - 1:
            return self._draw_headings("table--columns")
        index = y - self._header_height + self.scroll_offset.y
        if index >= len(self._rows):
            text = self._data.empty_text
            if self._data.rows:
                all_normal = f"● all {len(self._data.rows)} are in normal operation. / finds one."
                no_problems = all_normal if self._data.hide_normal_rows and not self.problems_only else "● no problems"
                text = f"no rows match /{self.filter_text}" if self.filter_text else no_problems
            rows = textwrap.wrap(clean(text), max(10, self.size.width - 2))
            return self._make_strip([Cell(f" {rows[index]}" if index < len(rows) else "", "$quiet")], "")
        if index not in self._strips:
            is_selected = self.has_focus and index == self.cursor
            row = self._rows[index]
            mark = CHANGED_ROW_SYMBOL if row.key in self._highlight_timers else " "
            if row.key in self.marked_names:
                mark = MARKED_ROW_SYMBOL
            elif row.key in self._data.planned_keys:
                mark = PLANNED_ROW_SYMBOL
            elif is_selected:
                mark = CURSOR_SYMBOL
            component = "table--here" if mark == PLANNED_ROW_SYMBOL else ""
            self._strips[index] = self._draw_row(row.cells, "table--cursor" if is_selected else component, mark)
        return self._strips[index]

    def _draw_headings(self, component: str) -> Strip:
        titles = [Cell(self._format_heading(index), styles.MUTED) for index in range(len(self._data.columns))]
        return self._draw_row(titles, component, " ")

    def _draw_title_line(self) -> Strip:
        component = "table--here" if self.has_focus else "table--title"
        cells = self._draw_title()
        title = self._make_strip(cells, component)
        if not self._title_width:
            return title
        end = max(self._title_width, sum(cell_len(cell.text) for cell in cells))
        return Strip.join([title.crop(0, end), self._draw_headings(component).crop(end)])

    def _show_title(self) -> None:
        """Write the title into the frame."""
        title = tuple(self._draw_title()) if self._framed else ()
        if title != self._frame_title:
            self._frame_title = title
            self.border_title = draw_line(*title) if title else None

    def _draw_title(self) -> list[Cell]:
        """The title, active filters and marks, and the summary."""
        data = self._data
        flags = []
        if self.marked_names:
            flags.append(Cell(f"{MARKED_ROW_SYMBOL} {len(self.marked_names)} marked  ", "$accent bold"))
        if self.problems_only:
            flags.append(Cell("! faults  ", "$warning bold"))
        if self.filter_text:
            error = find_pattern_error(self.filter_text)
            flags.append(Cell(f"/{clean(self.filter_text)}{f' ({error})' if error else ''}  ", "$warning bold"))
        if self._title_width and self.row_order and self.row_order.column < data.title_columns:
            flags.append(Cell(f"{self._format_heading(self.row_order.column)}  ", styles.MUTED))
        visible = self._visible_rows
        hidden = {"▲": visible.start, "▼": len(self._rows) - visible.stop}
        more = [Cell(f"{arrow} {count} more  ", "bold") for arrow, count in hidden.items() if count > 0]
        margin = "" if self._framed else " "
        pointer = "►" if self.has_focus else margin
        summary = [] if self._title_width and (flags or more) else [Cell(f"{data.summary.text}  ", data.summary.style)]
        if self._framed and data.frame_note and not (flags or more):
            summary = [Cell(f"{data.summary.text} ", data.summary.style), Cell(data.frame_note, styles.MUTED)]
        cells = [Cell(f"{pointer}{data.title}  ", "bold"), *data.tabs, *flags, *summary, *more]
        return [*cells[:-1], Cell(cells[-1].text.rstrip(), cells[-1].style)]

    def _format_heading(self, index: int) -> str:
        """The title of a column, with an arrow if the rows are sorted by it."""
        title = self._data.columns[index].title
        if self.row_order is None or self.row_order.column != index:
            return title
        return f"{title}{'▼' if self.row_order.descending else '▲'}"

    def _draw_row(self, cells: Sequence[Cell], component: str, mark: str) -> Strip:
        parts = [Cell(mark, "$accent")]
        for index, width in self._columns.widths:
            text = clean(cells[index].text)
            if cell_len(text) > width:
                text = set_cell_size(text, width - 1) + "…"
            space = " " * (width - cell_len(text))
            padded = space + text if self._data.columns[index].align_right else text + space
            cell = Cell(padded, cells[index].style)
            if cell.style == styles.UP and padded.startswith("●"):  # what is normal is grey, apart from its symbol
                parts.append(Cell("●", styles.UP))
                cell = Cell(padded[1:], styles.MUTED)
            parts += [cell, Cell(" " * self._columns.gap)]
        return self._make_strip(parts, component)

    def _make_strip(self, cells: Sequence[Cell], component: str) -> Strip:
        segments = [Segment(cell.text, self._resolve_style(cell.style, component)) for cell in cells]
        return Strip(segments).adjust_cell_length(self.size.width, self._resolve_style("", component))

    def _resolve_style(self, style: str, component: str) -> Style:
        if (style, component) not in self._styles:
            base = self.get_visual_style(component) if component else self.visual_style
            self._styles[style, component] = (base + self.app.stylesheet.parse_style(style)).rich_style
        return self._styles[style, component]

    def _fit_columns(self) -> bool:
        """Set the widths of the columns that fit; returns whether they have changed."""
        headings = [self._format_heading(index) for index in range(len(self._data.columns))]
        visible = [self._rows[index] for index in self._visible_rows]
        scrolls = self._header_height + len(self._data.rows) > self.size.height > 0
        width = self.size.width or self.app.size.width  # the first frame can be drawn before its size is known
        return self._columns.fit_to_width(self._data, headings, visible, width - 1 - scrolls, self._title_width)

    def _repaint(self, index: int) -> None:
        self._strips.pop(index, None)
        y = index - self.scroll_offset.y + self._header_height
        if self._header_height <= y < self.size.height:
            self.refresh(Region(0, y, self.size.width, 1))

    def _clear_strips(self) -> None:
        self._show_title()
        self._strips.clear()
        self._styles.clear()
        self.refresh()
