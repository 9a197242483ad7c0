"""The table WHAT IF, and the tests of its selected row."""

import re
from collections.abc import Iterable, Sequence
from typing import ClassVar

from rich.cells import cell_len
from textual.binding import BindingType
from textual.content import Content

from console.base.values.text import shorten_middle
from console.presentation.joined_readiness import JoinedRow
from console.presentation.joined_tests import (
    Answer,
    count_passed_tests,
    list_domain_answers,
    list_main_answers,
    list_passed_answers,
)
from console.presentation.readiness import FAILURE_TITLE, REBOOT_TITLE
from console.presentation.rows import StatusLevel
from console.tui.commands import make_bindings
from console.tui.screens.what_if.assessment import Assessment
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, cut_lines, draw_paragraph
from console.tui.widgets.symbols import SYMBOL_BY_STATUS_LEVEL, format_status
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import Column, Row, TableData

TITLE = "WHAT IF"
MARGINS_WIDTH = 6
"""The width of the frame, the cursor, the gaps between the columns and the scroll bar."""
MIN_NAMES_WIDTH = 11
MAX_NAMES_WIDTH = 48
MIN_FAILURE_WIDTH = 30
WRAPPING_LOSS = 10
"""The characters of a line that its symbol and the wrapping usually take."""
FOLDERS_PATTERN = re.compile(r"(?<![\w:/])/[\w./-]+/")


class LossesTable(Table):
    """The table of what each loss and each reboot would do.

    It binds the keys `readiness.*` once more, because the screen gives Enter and Esc to `topology.*`. One widget cannot
    have both: Textual removes all commands of a key if `keys.toml` moves one of them.
    """

    BINDINGS: ClassVar[list[BindingType]] = make_bindings("readiness")

    def __init__(self) -> None:
        super().__init__("losses", title=TITLE)
        self.add_class("framed")
        self._row_by_key: dict[str, JoinedRow] = {}

    @property
    def selected_row(self) -> JoinedRow | None:
        return self._row_by_key.get(self.selected_key or "")

    def show_rows(self, joined_rows: Sequence[JoinedRow], summary: Cell) -> None:
        """Show these rows. A filter also finds the names for which a row has no room."""
        self._row_by_key = {_make_key(joined): joined for joined in joined_rows}
        columns = _fit_columns(joined_rows, self.app.size.width - MARGINS_WIDTH)
        rows = [
            Row(key, _draw_cells(joined, columns[0].max_width), " ".join(joined.names))
            for key, joined in self._row_by_key.items()
        ]
        self.show(TableData(TITLE, summary, columns, rows, "the cluster file has no nodes"))


def draw_tests(assessment: Assessment, joined: JoinedRow, width: int, height: int) -> list[Content]:
    """Draw the tests of a row. Those that have passed are only counted, unless there is room for all of them."""
    answers = [*list_main_answers(joined), *list_domain_answers(joined, assessment.domains)]
    lines = _draw_answers(answers[: height + 1], width, height)
    passed = _draw_answers(list_passed_answers(joined)[: height + 1], width, height)
    if len(lines) + len(passed) <= height:
        return [*lines, *passed]
    return [*lines, *_draw_answers(filter(None, [count_passed_tests(joined)]), width, height)]


def _make_key(joined: JoinedRow) -> str:
    """Return the key of a row. That of a failure domain has a prefix, because a machine may have the same name."""
    first = joined.rows[0].prediction
    return first.name if first.kind == "machine" else f"all of {first.name}"


def _fit_columns(joined_rows: Sequence[JoinedRow], room: int) -> tuple[Column, ...]:
    """Return the columns for this room. The answers get theirs first, because the panel below has all names."""
    failure_width = max([MIN_FAILURE_WIDTH, *(cell_len(joined.failure.label) + 2 for joined in joined_rows)])
    reboot_width = max([len(REBOOT_TITLE), *(cell_len(joined.reboot.label) + 2 for joined in joined_rows)])
    longest_name = max((cell_len(joined.format_names(0)) for joined in joined_rows), default=0)
    least_names_width = min(max(MIN_NAMES_WIDTH, longest_name), room // 3)
    names_width = max(least_names_width, min(MAX_NAMES_WIDTH, room - failure_width - reboot_width))
    rest = room - names_width
    failure_width = min(failure_width, max(rest - reboot_width, min(MIN_FAILURE_WIDTH, rest - len(REBOOT_TITLE))))
    return (
        Column("lost", 4, names_width),
        Column(FAILURE_TITLE, failure_width, failure_width),
        Column(REBOOT_TITLE, len(REBOOT_TITLE), expands=True),
    )


def _draw_cells(joined: JoinedRow, names_width: int) -> tuple[Cell, ...]:
    return Cell(joined.format_names(names_width)), format_status(joined.failure), format_status(joined.reboot)


def _draw_answers(answers: Iterable[Answer], width: int, height: int) -> list[Content]:
    return [line for answer in answers for line in _draw_answer(answer, width, height)]


def _draw_answer(answer: Answer, width: int, height: int) -> list[Content]:
    """Draw an answer with its advice.

    A long one loses its folders, then its middle, so that the advice stays visible.
    """
    level, text, advice = answer
    symbol = SYMBOL_BY_STATUS_LEVEL[level]
    prefix = Cell(f" {symbol.text} ", symbol.style)
    style = styles.MUTED if level in (StatusLevel.OK, StatusLevel.QUIET) else ""
    label = Cell("   " if level is StatusLevel.OFF else "   next: ", styles.MUTED)
    advice_lines = draw_paragraph(label, advice, width).split("\n") if advice else []
    room = max(1, height - len(advice_lines))
    lines = draw_paragraph(prefix, text, width, style).split("\n")
    if len(lines) > room:
        text = shorten_middle(FOLDERS_PATTERN.sub("", text), room * (width - WRAPPING_LOSS))
        lines = draw_paragraph(prefix, text, width - 2, style).split("\n")
    return [*cut_lines(lines, room), *advice_lines]
