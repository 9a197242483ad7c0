"""The list of runbooks, of their unfinished runs, and of approvals that other operators requested."""

import asyncio
from collections.abc import Mapping
from pathlib import Path

from textual.app import ComposeResult
from textual.containers import VerticalScroll
from textual.content import Content
from textual.message import Message

from console.change.journal import JournalError
from console.change.runbook import Runbook
from console.change.runbook.approval import answer
from console.change.runbook.estimate import estimate
from console.change.runbook.library import runbook_paths
from console.change.runbook.progress import Progress, progress
from console.cluster.snapshot import Approval
from console.cluster.text import clean, count
from console.ports.protocols import Refused, Unclear
from console.ports.system.error import OperatorError
from console.tui import shell_command as equivalent
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.screens.head import compose_head
from console.tui.screens.runbooks.lists import (
    APPROVAL_COLUMNS,
    COLUMNS,
    RUN_COLUMNS,
    Unusable,
    approval_cells,
    duration,
    opened,
    present_choice,
    run_cells,
    runbook_cells,
)
from console.tui.screens.text import Question
from console.tui.view import View
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.rows import draw_sections
from console.tui.widgets.sheet import Row, Sheet
from console.tui.widgets.styled_text import DOWN, QUIET, WARN, Cell, paragraph
from console.tui.widgets.table import HEAD, Table

ABOUT_LEAST = 6
"""The minimum number of lines for the description of the selected row."""


class RunbooksScreen(View[None]):
    """Choose a runbook to read, a run to resume, or an approval to answer."""

    BINDINGS = bindings("runbooks", "view")
    AUTO_FOCUS = "#shelf"
    where = "runbooks"

    class Chosen(Message):
        """A runbook was selected, to start it or to resume one of its runs."""

        def __init__(self, runbook: Runbook, left: Progress | None = None) -> None:
            super().__init__()
            self.runbook, self.left = runbook, left

    def __init__(self, feed: Feed, config_dir: Path) -> None:
        super().__init__()
        self._feed = feed
        self._there = {name: opened(path) for name, path in runbook_paths(config_dir).items()}
        self._left: dict[str, Progress] = {}
        self._takes: dict[str, str] = {}
        """By name: the duration, estimated from the journal."""
        self._problem = ""

    def compose(self) -> ComposeResult:
        """Approvals, unfinished runs, runbooks, and the description of the selected row."""
        yield from compose_head(self._feed, "Runbooks")
        yield Table(id="approvals")
        yield Table(id="left")
        yield Table(id="shelf")
        with VerticalScroll(id="about", can_focus=False):
            yield TextBlock(self._about, id="whole")
        yield from self.foot()

    def on_mount(self) -> None:
        """Read the journal in a thread, because it may be long."""
        self._feed.changed.subscribe(self, lambda _: self._show())
        self._show()
        self.run_worker(self._read(), exclusive=True)

    def on_resize(self) -> None:
        """Arrange the tables for the new size."""
        self._show()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Approvals can be answered, runbooks and runs can be opened."""
        asked = isinstance(self._selected, Approval)
        if action in ("agree", "open"):
            return asked is (action == "agree")
        return super().check_action(action, parameters)

    def action_agree(self, agrees: bool) -> None:
        """Approve or reject another operator's request after a confirmation."""
        if isinstance(asked := self._selected, Approval):
            word = "Approve" if agrees else "Reject"
            says = clean(f"{asked.says}, requested by {asked.owner} ({asked.reason or 'no reason given'}).", limit=400)

            def sure(yes: bool | None) -> None:
                if yes:
                    self.run_worker(self._answer(asked, agrees))

            same = equivalent.approved(asked.id, agrees)
            self.app.push_screen(Question(f"{word}? {says}", word, "Cancel", same), sure)

    async def _answer(self, asked: Approval, agrees: bool) -> None:
        try:
            await answer(self._feed.session, asked.id, agrees=agrees)
            self._problem = ""
        except (OperatorError, Refused, Unclear) as error:
            self._problem = str(error)
        self._show()

    def on_descendant_focus(self) -> None:
        """Describe the selected row of the table that has the focus."""
        self.query_one("#whole", TextBlock).show(self._about)
        self.query_one(KeyBar).redraw()

    def on_table_moved(self) -> None:
        """Describe the selected row."""
        self.query_one("#whole", TextBlock).show(self._about)

    def on_table_opened(self) -> None:
        """Open the row on a second click."""
        self.action_open()

    def action_open(self) -> None:
        """Open the selected runbook or run."""
        chosen = self._selected
        if isinstance(chosen, Progress):
            self.post_message(self.Chosen(chosen.runbook, chosen))
        elif isinstance(chosen, Runbook):
            self.post_message(self.Chosen(chosen))

    @property
    def key_titles(self) -> Mapping[str, str]:
        """Titles in the key bar that depend on the selected row, by command."""
        return {"runbooks.open": "resume"} if isinstance(self._selected, Progress) else {}

    @property
    def _selected(self) -> Runbook | Unusable | Progress | Approval | None:
        table = self.focused if isinstance(self.focused, Table) else self.query_one("#shelf", Table)
        key = table.selected or ""
        if table.id == "approvals":
            return next((one for one in self._approvals if one.id == key), None)
        return self._left.get(key) if table.id == "left" else self._there.get(key)

    @property
    def _approvals(self) -> tuple[Approval, ...]:
        snapshot = self._feed.snapshot
        return tuple(one for one in snapshot.approvals if one.agreed is None) if snapshot is not None else ()

    async def _read(self) -> None:
        try:
            self._left, self._takes = await asyncio.to_thread(self._from_journal)
        except JournalError as error:
            self._problem = str(error)
        self._show()
        shelf = self.query_one("#shelf", Table)
        if self._left and self.is_current and self.focused is shelf and not shelf.cursor:  # no row was selected yet
            self.query_one("#left", Table).focus()

    def _from_journal(self) -> tuple[dict[str, Progress], dict[str, str]]:
        """The unfinished runs, newest first, and the duration of each runbook. Raises JournalError."""
        session = self._feed.session
        records = list(session.journal.records()) if session.journal is not None else []
        left = [run for run in progress(records) if not run.over and run.cluster == session.cluster]
        usable = {name: one for name, one in self._there.items() if isinstance(one, Runbook)}
        found = {name: estimate(records, one, session.snapshot, session.cluster) for name, one in usable.items()}
        takes = {name: duration(one) for name, one in found.items()}
        return {run.id: run for run in reversed(left)}, takes

    def _show(self) -> None:
        wrong = sum(isinstance(one, Unusable) for one in self._there.values())
        summary = Cell(f"{wrong} invalid", DOWN) if wrong else Cell(str(len(self._there)), QUIET)
        rows = tuple(
            Row(name, runbook_cells(name, one, self._takes.get(name, "-"))) for name, one in self._there.items()
        )
        self.query_one("#shelf", Table).show(Sheet("RUNBOOKS", summary, COLUMNS, rows, "no runbooks"))
        runs = tuple(Row(id, run_cells(run)) for id, run in self._left.items())
        self._show_some("left", Sheet("NOT FINISHED", Cell(count(len(runs), "run"), WARN), RUN_COLUMNS, runs))
        asked = tuple(Row(one.id, approval_cells(one)) for one in self._approvals)
        summary = Cell("by another operator", WARN)
        self._show_some("approvals", Sheet("WAITING FOR APPROVAL", summary, APPROVAL_COLUMNS, asked))
        shelf = self.query_one("#shelf", Table)
        others = sum(len(rows) + HEAD + 1 for rows in (runs, asked) if rows)
        shelf.styles.height = max(HEAD + 2, min(shelf.lines, self.size.height - 3 - others - ABOUT_LEAST))
        self.query_one("#whole", TextBlock).show(self._about)
        self.query_one(KeyBar).redraw()

    def _show_some(self, id: str, sheet: Sheet) -> None:
        """Show a table only while it has rows."""
        table = self.query_one(f"#{id}", Table)
        table.display = bool(sheet.rows)
        table.show(sheet)
        table.styles.height = table.lines + 1

    def _about(self, width: int) -> list[Content]:
        lines = [paragraph((Cell(" ■ ", DOWN),), self._problem, width, DOWN)] if self._problem else []
        chosen = self._selected if self.is_mounted else None
        return [*lines, *draw_sections(present_choice(chosen) if chosen else (), width)]
