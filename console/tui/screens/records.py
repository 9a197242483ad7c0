"""The journal records of one change; Enter shows a record in full."""

import json
from functools import partial

from textual.app import ComposeResult
from textual.content import Content

from console.change.journal import PastChange, Record
from console.cluster.base.times import format_clock, format_time
from console.cluster.text import clean, count
from console.presentation.records import present_record, summarize_record
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.screens.head import compose_head
from console.tui.screens.text import TextScreen
from console.tui.view import View
from console.tui.widgets.common import TextBlock
from console.tui.widgets.rows import draw_sections
from console.tui.widgets.sheet import Column, Row, Sheet
from console.tui.widgets.styled_text import CHANGING, DOWN, OFF, QUIET, UP, WARN, Cell, paragraph
from console.tui.widgets.symbols import outcome_cell
from console.tui.widgets.table import Table

COLUMNS = (
    Column("UTC", 8, 8),
    Column("record", 6, 17),
    Column("step", 4, 4, right=True, weight=4),
    Column("outcome", 7, 8, weight=5),
    Column("message", 18, rest=True),
)
STYLES = {"success": UP, "done": UP, "failure": DOWN, "failed": WARN, "unknown": DOWN, "refused": DOWN, "partial": WARN}


class RecordsScreen(View[None]):
    """Who made the change, when, why and with which result, and each of its records."""

    BINDINGS = bindings("records", "view")
    where = "records"

    def __init__(self, feed: Feed, change: PastChange) -> None:
        super().__init__()
        self._feed = feed
        self._change = change
        self._records = {str(record.seq): record for record in change.records}

    def compose(self) -> ComposeResult:
        """The change, then its records, the oldest first."""
        yield from compose_head(self._feed, self._change.title or self._change.what)
        yield TextBlock(lambda width: change_lines(self._change, width), id="whole")
        yield Table(id="records")
        yield from self.foot()

    def on_mount(self) -> None:
        """Show the records."""
        rows = tuple(Row(key, _cells(record)) for key, record in self._records.items())
        summary = Cell(count(len(rows), "record"), QUIET)
        self.query_one(Table).show(Sheet("RECORDS", summary, COLUMNS, rows))

    def action_detail(self) -> None:
        """Open the complete record."""
        if record := self._records.get(self.query_one(Table).selected or ""):
            draw = partial(draw_sections, present_record(record))
            self.app.push_screen(TextScreen(f"Record {record.seq}", draw, self._feed, copied=self.copied))

    def on_table_opened(self) -> None:
        """Open the record on a second click."""
        self.action_detail()

    @property
    def copied(self) -> str:
        """The complete record as JSON."""
        record = self._records.get(self.query_one(Table).selected or "")
        return json.dumps(dict(record.body), indent=2, sort_keys=True, ensure_ascii=False) if record else ""


def change_lines(change: PastChange, width: int) -> list[Content]:
    """A change in full: who and when, why, and how it ended."""
    run = f", run {change.run}" if change.run else ""
    when = f"{format_time(change.at)} by {change.who or 'unknown'}{run}"
    facts = ((Cell(" when  ", QUIET), when), (Cell(" why   ", QUIET), change.why))
    lines = [paragraph((name,), clean(text, 1000), width) for name, text in facts if text]
    result = outcome_cell(change.outcome)
    return [*lines, paragraph((Cell(f" {result.text}  ", result.style),), clean(change.says, 1000), width)]


def _cells(record: Record) -> tuple[Cell, ...]:
    says = summarize_record(record)
    outcome = Cell(clean(record.outcome or ""), STYLES.get(record.outcome or "", CHANGING))
    if record.corrupt:
        outcome, says = Cell("CORRUPT", DOWN), record.corrupt
    kind = Cell(clean(record.kind), OFF if record.kind.startswith("plan") else "")
    step = Cell(str(record.step or ""))
    return (Cell(format_clock(record.at, zone=False)), kind, step, outcome, Cell(clean(says, limit=400)))
