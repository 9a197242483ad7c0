"""Findings and unmet requirements, worst first; Enter opens the next step of the selected one."""

from itertools import groupby
from typing import ClassVar

from textual.app import ComposeResult
from textual.content import Content
from textual.message import Message

from console.cluster.assessment.next_step import next_step
from console.cluster.diagnoses.finding import NextStep
from console.cluster.diagnoses.requirements import check as requirements
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.text import count
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.screens.dashboard.text import titled
from console.tui.screens.verdict import VerdictLine, evidence_lines
from console.tui.view import View
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.sheet import Column, Row, Sheet
from console.tui.widgets.styled_text import CHANGING, DOWN, QUIET, UP, WARN, Cell, heading, paragraph
from console.tui.widgets.symbols import SEVERITY
from console.tui.widgets.table import Table

COLUMNS = (
    Column("severity", 11),
    Column("about", 4, 18, weight=5),
    Column("message", 30, rest=True),
    Column("next step", 9, 26),
)
"""Where there is little room, `about` is hidden: the messages name their subject."""


class FindingsScreen(View[None]):
    """The list of findings, and the selected one in full."""

    BINDINGS = bindings("findings", "view")
    where: ClassVar[str] = "findings"

    class Chosen(Message):
        """The operator opens the next step of a finding."""

        def __init__(self, finding: Finding) -> None:
            super().__init__()
            self.finding = finding

    def __init__(self, feed: Feed) -> None:
        super().__init__()
        self._feed = feed
        self._found: dict[str, Finding] = {}
        self._steps: dict[str, NextStep] = {}

    def compose(self) -> ComposeResult:
        """The list, and the complete message of the selected finding."""
        yield TextBlock(self._title, id="title", fixed=True)
        yield VerdictLine(self._feed)
        yield TextBlock(self._evidence, id="evidence")
        yield Table(id="records")
        yield TextBlock(self._whole, id="whole")
        yield from self.foot()

    def on_mount(self) -> None:
        """Follow the cluster."""
        self._feed.changed.subscribe(self, self._show)
        if self._feed.snapshot is not None:
            self._show(self._feed.snapshot)

    def on_table_moved(self) -> None:
        """Show the selected finding."""
        self.query_one("#whole", TextBlock).show(self._whole)
        self.query_one(KeyBar).redraw()

    def on_table_opened(self) -> None:
        """Open the next step on a second click."""
        self.action_mend()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable the key only if there is a finding."""
        if action == "mend":
            return self._selected is not None
        return super().check_action(action, parameters)

    def action_mend(self) -> None:
        """Open the next step; this changes nothing."""
        if self._selected:
            self.post_message(self.Chosen(self._selected))

    @property
    def copied(self) -> str:
        """The complete message."""
        return self._selected.says if self._selected else ""

    @property
    def _selected(self) -> Finding | None:
        key = self.query_one(Table).selected if self.is_mounted else None
        return self._found.get(key) if key else None

    def _show(self, snapshot: Snapshot) -> None:
        unmet = requirements(snapshot)
        # Not by message: its numbers change, and the cursor must stay on the finding.
        groups = groupby((*snapshot.findings, *unmet), lambda found: f"{found.code} {found.severity} {found.subject}")
        self._found = {f"{key} {index}": found for key, group in groups for index, found in enumerate(group)}
        self.query_one("#evidence", TextBlock).draw_again()
        self._steps = {key: next_step(one, snapshot) for key, one in self._found.items()}
        rows = tuple(Row(key, _cells(one, self._steps[key])) for key, one in self._found.items())
        says = f"{count(len(snapshot.findings), 'finding')}, {count(len(unmet), 'unmet requirement')}"
        summary = Cell(says, (WARN if snapshot.findings else QUIET) if rows else UP)
        self.query_one(Table).show(Sheet("FINDINGS", summary, COLUMNS, rows, "● no findings, all requirements met"))
        self.on_table_moved()

    def _title(self, width: int) -> list[Content]:
        return [titled("Findings, worst first", self._feed, width)]

    def _evidence(self, width: int) -> list[Content]:
        return evidence_lines(self._feed.snapshot.service, width) if self._feed.snapshot else []

    def _whole(self, width: int) -> list[Content]:
        key = self.query_one(Table).selected if self.is_mounted else None
        if key is None or key not in self._found:
            return []
        one, step = self._found[key], self._steps[key]
        word = SEVERITY[one.severity]
        return [
            heading(one.code, width),
            paragraph((Cell(f" {word.text}  ", word.style),), one.says, width),
            paragraph((Cell(" ► next      ", CHANGING),), step.says, width, CHANGING),
        ]


def _cells(one: Finding, step: NextStep) -> tuple[Cell, ...]:
    word = SEVERITY[one.severity]
    style = CHANGING if step.action or step.runbook else ""
    return (word, Cell(one.subject), Cell(one.says, DOWN if word.style == DOWN else ""), Cell(step.says, style))
