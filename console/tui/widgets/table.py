"""A live table that redraws only the rows that changed."""

import textwrap
from collections.abc import Sequence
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

from console.cluster.base.matching import matches, problem
from console.cluster.text import clean
from console.tui.commands import bindings
from console.tui.widgets.columns import Columns
from console.tui.widgets.panel import framed
from console.tui.widgets.recent import RecentChanges
from console.tui.widgets.sheet import Column, Order, Row, Sheet, keys_of, ordered
from console.tui.widgets.styled_text import Cell, line

__all__ = ["HEAD", "Column", "Row", "Sheet", "Table"]

HEAD = 2
HERE = "▌"
"""Marks the selected row."""
MARKED = "*"
CHANGED = "~"
"""Marks a row that has just changed."""


class Table(ScrollView, can_focus=True):
    """A live table with a selected row, filter, sorting and marks."""

    BINDINGS = bindings("table")
    COMPONENT_CLASSES: ClassVar[set[str]] = {"table--title", "table--here", "table--columns", "table--cursor"}
    cursor: reactive[int] = reactive(0, repaint=False)
    words: reactive[str] = reactive("", repaint=False)
    """The filter; an empty one shows all rows."""
    order: reactive[Order | None] = reactive(None, repaint=False)
    """The sort order; None keeps the original one."""
    faults: reactive[bool] = reactive(False, repaint=False)
    """Whether only rows with problems are shown."""
    marks: reactive[frozenset[str]] = reactive(frozenset(), repaint=False)
    """The names of the marked rows; an action applies to all of them."""

    class Moved(Message):
        """Another row was selected."""

    class Opened(Message):
        """The selected row was clicked."""

    def __init__(self, id: str, *, tells_changes: bool = False) -> None:
        super().__init__(id=id)
        self._tells_changes = tells_changes
        """Whether changed rows are marked for a moment; this is for tables of nodes, not of events."""
        self._sheet = Sheet("", Cell(""), (), (), "loading…")
        self._rows: Sequence[Row] = ()
        self._changed = RecentChanges()
        self._settles: Timer | None = None
        """The timer that removes the next mark."""
        self._framed = False
        """Whether the title is in the frame instead of the first line."""
        self._in_frame: tuple[Cell, ...] = ()
        """The title in the frame."""
        self._columns = Columns()
        self._strips: dict[int, Strip] = {}
        self._styles: dict[tuple[str, str], Style] = {}

    @property
    def selected(self) -> str | None:
        """The name of the selected row."""
        return keys_of(self._rows)[self.cursor] if self.cursor < len(self._rows) else None

    @property
    def marked(self) -> tuple[str, ...]:
        """The names of the marked rows in table order, including rows that a filter hides."""
        return tuple(key for key in keys_of(self._sheet.rows) if key in self.marks)

    @property
    def lines(self) -> int:
        """The height that shows all rows, in lines; a frame has one more below."""
        rows = self._rows if self._sheet.many else self._sheet.rows
        return HEAD + max(1, len(rows)) + self._framed

    @property
    def _head(self) -> int:
        """The lines above the first row, without a frame."""
        return HEAD - self._framed

    def show(self, sheet: Sheet) -> None:
        """Show other contents; only the differences are drawn."""
        was, rows, key = self._sheet, self._rows, self.selected
        self._sheet = sheet
        self._rows = self._shown(sheet)
        self._note_changes(was, rows)
        keys = keys_of(self._rows)
        if self.marks:  # rows that no longer exist lose their marks
            self.set_reactive(Table.marks, self.marks & {*keys_of(sheet.rows)})
        self.set_reactive(Table.cursor, keys.index(key) if key in keys else min(self.cursor, max(0, len(keys) - 1)))
        if self.selected != key:  # the selected row has disappeared
            self.post_message(self.Moved())
        if self._measure() or len(rows) != len(self._rows) or not keys or key != self.selected:
            self._strips.clear()
            self._set_height()
            self._show_title()
            self.refresh()
            return
        if self._framed:
            self._show_title()
        elif (was.title, was.summary) != (sheet.title, sheet.summary):
            self.refresh(Region(0, 0, self.size.width, 1))
        visible = self._visible
        self._strips = {number: strip for number, strip in self._strips.items() if number in visible}
        for number in visible:
            if rows[number] != self._rows[number]:
                self._repaint(number)

    @property
    def _visible(self) -> range:
        """The numbers of the rows on screen."""
        top = self.scroll_offset.y
        return range(top, min(len(self._rows), top + max(0, self.size.height - self._head)))

    def _shown(self, sheet: Sheet) -> Sequence[Row]:
        """The rows that filters and the number of rows leave, sorted."""
        rows, few = sheet.rows, sheet.many and not self.words and self.order is None
        if (few or self.faults) and sheet.differing is not None:
            wanted = sheet.differing | self.marks
            rows = [rows[number] for number, key in enumerate(keys_of(rows)) if key in wanted]
        if self.words:
            matching = matches(self.words)
            rows = [row for row in rows if matching(row.text)]
        if self.faults:
            rows = [row for row in rows if row.wrong]
        elif few:
            rows = [row for row in rows if row.unusual or row.key in self.marks]
        return rows if self.order is None else ordered(rows, self.order)

    def watch_words(self) -> None:
        """Apply the new filter."""
        self._redraw_rows()

    def watch_faults(self) -> None:
        """Show all rows, or only those with problems."""
        self._redraw_rows()

    def watch_order(self) -> None:
        """Apply the new sort order."""
        self._redraw_rows()

    def watch_marks(self) -> None:
        """Draw the new marks."""
        self._redraw_rows()

    def action_sort(self, letter: str) -> None:
        """Sort by the column that starts with the letter; again: in reverse; a third time: in the original order."""
        there = [n for n, column in enumerate(self._sheet.columns) if column.title.lower().startswith(letter)]
        steps = [Order(number, down) for number in there for down in (False, True)]
        if steps:
            following = steps.index(self.order) + 1 if self.order in steps else 0
            self.order = steps[following] if following < len(steps) else None

    def toggle_mark(self) -> None:
        """Mark or unmark the selected row, and go to the next one."""
        if self.selected is not None:
            self.marks = self.marks ^ {self.selected}
            self.select(self.cursor + 1)

    def _note_changes(self, was: Sheet, rows: Sequence[Row]) -> None:
        """Mark visible rows that have changed for a moment."""
        if not self._tells_changes or was.columns != self._sheet.columns:
            return
        first, last = self._visible.start, self._visible.stop
        self._changed.compare(self._sheet.columns, rows[first:last], self._rows[first:last])
        self._await_settling()

    def _await_settling(self) -> None:
        """Start the timer that removes the next mark, unless it runs."""
        ends_s = self._changed.next_end_s
        if ends_s is not None and self._settles is None:
            self._settles = self.set_timer(ends_s, self._settle)

    def _settle(self) -> None:
        """Remove the marks whose time is over."""
        self._settles = None
        over = self._changed.take_over()
        self._await_settling()
        for number in self._visible:
            if self._rows[number].key in over:
                self._repaint(number)

    def _redraw_rows(self) -> None:
        self._strips.clear()
        self.show(self._sheet)
        self.refresh()

    def watch_cursor(self, old: int, new: int) -> None:
        """Draw the previously and the newly selected row."""
        self._show_row(new)
        self._repaint(old)
        self._repaint(new)
        self.post_message(self.Moved())

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        """Update the number of rows below the visible ones."""
        super().watch_scroll_y(old_value, new_value)
        self._show_title()

    def _show_row(self, row: int) -> None:
        top, height = self.scroll_offset.y, self.size.height - self._head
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
            there = tables.index(self) + rows if self in tables else -1
            if 0 <= there < len(tables):
                tables[there].select(0 if rows > 0 else len(tables[there]._rows))
                tables[there].focus()

    def select(self, row: int) -> None:
        """Select a row, or the nearest one that exists."""
        self.cursor = max(0, min(len(self._rows) - 1, row))

    def action_page(self, pages: int) -> None:
        """Move the selection by pages."""
        self.action_move(pages * max(1, self.size.height - self._head))

    def on_click(self, event: events.Click) -> None:
        """Select a row, or open the selected one."""
        y = event.y - self._framed
        number = y - self._head + self.scroll_offset.y
        if y >= self._head and number < len(self._rows):
            if number == self.cursor:
                self.post_message(self.Opened())
            self.cursor = number

    def on_focus(self) -> None:
        """The cursor is seen where the keys go."""
        self._clear_strips()

    def on_blur(self) -> None:
        """The cursor is seen where the keys go."""
        self._clear_strips()

    def _set_height(self) -> None:
        """Set the height for scrolling; it stays the same while all rows fit, because a new one costs a new layout."""
        self.virtual_size = Size(self.size.width, max(self.size.height, self._head + max(1, len(self._rows))))

    def on_resize(self) -> None:
        """Lay out the columns again, and keep the selected row visible."""
        self._measure()
        self._set_height()
        self._clear_strips()
        self._show_row(self.cursor)

    def notify_style_update(self) -> None:
        """Draw everything in the new theme, or with another frame."""
        super().notify_style_update()
        if framed(self) != self._framed:
            self._framed, self._in_frame = not self._framed, ()
            self._set_height()
            self._redraw_rows()
        self._clear_strips()

    def render_line(self, y: int) -> Strip:
        """Draw one line, from the cache if possible."""
        if y == 0 and not self._framed:
            return self._strip_of(self._title(), "table--here" if self.has_focus else "table--title")
        if y == self._head - 1:
            titles = [Cell(self._heading(number)) for number in range(len(self._sheet.columns))]
            return self._strip(titles, "table--columns", " ")
        number = y - self._head + self.scroll_offset.y
        if number >= len(self._rows):
            text = self._sheet.nothing
            if self._sheet.rows:
                alike = f"● all {len(self._sheet.rows)} are in normal operation. / finds one."
                usual = alike if self._sheet.many and not self.faults else "● no problems"
                text = f"no rows match /{self.words}" if self.words else usual
            rows = textwrap.wrap(clean(text), max(10, self.size.width - 2))
            return self._strip_of([Cell(f" {rows[number]}" if number < len(rows) else "", "$quiet")], "")
        if number not in self._strips:
            here = self.has_focus and number == self.cursor
            row = self._rows[number]
            changed = CHANGED if row.key in self._changed else " "
            mark = MARKED if row.key in self.marks else HERE if here else changed
            self._strips[number] = self._strip(row.cells, "table--cursor" if here else "", mark)
        return self._strips[number]

    def _show_title(self) -> None:
        """Write the title into the frame."""
        words = tuple(self._title()) if self._framed else ()
        if words != self._in_frame:
            self._in_frame = words
            self.border_title = line(*words) if words else None

    def _title(self) -> list[Cell]:
        """The title, active filters and marks, and the summary."""
        sheet, flags = self._sheet, []
        if self.marks:
            flags.append(Cell(f"{MARKED} {len(self.marks)} marked  ", "$accent bold"))
        if self.faults:
            flags.append(Cell("! faults  ", "$warning bold"))
        if self.words:
            why = problem(self.words)
            flags.append(Cell(f"/{clean(self.words)}{f' ({why})' if why else ''}  ", "$warning bold"))
        here = "►" if self.has_focus else "" if self._framed else " "
        below = len(self._rows) - self._visible.stop
        more = [Cell(f"  ▼ {below} more", "bold")] if below > 0 and self.size.height > self._head else []
        return [Cell(f"{here}{sheet.title}  ", "bold"), *flags, sheet.summary, *more]

    def _heading(self, number: int) -> str:
        """The title of a column, with an arrow if the rows are sorted by it."""
        title = self._sheet.columns[number].title
        if self.order is None or self.order.column != number:
            return title
        return f"{title}{'▼' if self.order.down else '▲'}"

    def _strip(self, cells: Sequence[Cell], part: str, mark: str) -> Strip:
        words = [Cell(mark, "$accent")]
        for number, width in self._columns.widths:
            text = clean(cells[number].text)
            if cell_len(text) > width:
                text = set_cell_size(text, width - 1) + "…"
            space = " " * (width - cell_len(text))
            padded = space + text if self._sheet.columns[number].right else text + space
            words += [Cell(padded, cells[number].style), Cell(" " * self._columns.gap)]
        return self._strip_of(words, part)

    def _strip_of(self, cells: Sequence[Cell], part: str) -> Strip:
        segments = [Segment(cell.text, self._style(cell.style, part)) for cell in cells]
        return Strip(segments).adjust_cell_length(self.size.width, self._style("", part))

    def _style(self, style: str, part: str) -> Style:
        if (style, part) not in self._styles:
            base = self.get_visual_style(part) if part else self.visual_style
            self._styles[style, part] = (base + self.app.stylesheet.parse_style(style)).rich_style
        return self._styles[style, part]

    def _measure(self) -> bool:
        """Set the widths of the columns that fit; returns whether they have changed."""
        columns, rows = self._sheet.columns, self._sheet.rows
        headings = [self._heading(number) for number in range(len(columns))]
        seen = self._rows[self._visible.start : self._visible.stop]
        scrolls = self._head + len(self._rows) > self.size.height > 0
        return self._columns.fit(columns, headings, rows, seen, self.size.width - 1 - scrolls)

    def _repaint(self, number: int) -> None:
        self._strips.pop(number, None)
        y = number - self.scroll_offset.y + self._head
        if self._head <= y < self.size.height:
            self.refresh(Region(0, y, self.size.width, 1))

    def _clear_strips(self) -> None:
        self._show_title()
        self._strips.clear()
        self._styles.clear()
        self.refresh()
