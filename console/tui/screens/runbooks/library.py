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
from console.change.runbook.approval import answer_approval
from console.change.runbook.estimate import estimate_duration
from console.change.runbook.library import find_runbooks
from console.change.runbook.progress import Progress, list_runbook_runs
from console.cluster.snapshot import Approval
from console.cluster.text import clean, pluralize
from console.ports.protocols import Refused, Unclear
from console.ports.system.error import OperatorError
from console.tui import shell_command as shell
from console.tui.commands import make_bindings
from console.tui.feed import Feed
from console.tui.screens.runbooks.lists import (
    APPROVAL_COLUMNS,
    RUN_COLUMNS,
    RUNBOOK_COLUMNS,
    InvalidRunbook,
    format_estimate,
    make_approval_cells,
    make_run_cells,
    make_runbook_cells,
    present_selection,
    read_runbook,
)
from console.tui.screens.text import QuestionDialog
from console.tui.screens.title import compose_head
from console.tui.view import View
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.rows import draw_sections
from console.tui.widgets.styled_text import DOWN, MUTED, WARN, Cell, paragraph
from console.tui.widgets.table import HEADER_HEIGHT, Table
from console.tui.widgets.table_data import Row, TableData

MIN_DESCRIPTION_HEIGHT = 6


class RunbooksScreen(View[None]):
    """Choose a runbook to read, a run to resume, or an approval to answer."""

    BINDINGS = make_bindings("runbooks", "view")
    AUTO_FOCUS = "#shelf"
    key_scope = "runbooks"

    class Chosen(Message):
        """A runbook was selected, to start it or to resume one of its runs."""

        def __init__(self, runbook: Runbook, resumed_run: Progress | None = None) -> None:
            super().__init__()
            self.runbook, self.resumed_run = runbook, resumed_run

    def __init__(self, feed: Feed, config_dir: Path) -> None:
        super().__init__()
        self._feed = feed
        self._runbooks = {name: read_runbook(path) for name, path in find_runbooks(config_dir).items()}
        self._unfinished: dict[str, Progress] = {}
        self._durations: dict[str, str] = {}
        """By name: the duration, estimated from the journal."""
        self._problem = ""

    def compose(self) -> ComposeResult:
        """Approvals, unfinished runs, runbooks, and the description of the selected row."""
        yield from compose_head(self._feed, "Runbooks")
        yield Table(id="approvals")
        yield Table(id="left")
        yield Table(id="shelf")
        with VerticalScroll(id="about", can_focus=False):
            yield TextBlock(self._draw_description, id="whole")
        yield from self.compose_footer()

    def on_mount(self) -> None:
        """Read the journal in a thread, because it may be long."""
        self._feed.change_signal.subscribe(self, lambda _: self._show())
        self._show()
        self.run_worker(self._read_journal(), exclusive=True)

    def on_resize(self) -> None:
        self._show()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Approvals can be answered, runbooks and runs can be opened."""
        is_approval = isinstance(self._selected, Approval)
        if action in ("agree", "open"):
            return is_approval is (action == "agree")
        return super().check_action(action, parameters)

    def action_agree(self, approve: bool) -> None:
        """Approve or reject another operator's request after a confirmation."""
        if isinstance(request := self._selected, Approval):
            label = "Approve" if approve else "Reject"
            text = clean(
                f"{request.says}, requested by {request.owner} ({request.reason or 'no reason given'}).", limit=400
            )

            def on_answer(yes: bool | None) -> None:
                if yes:
                    self.run_worker(self._answer(request, approve))

            command = shell.format_approval(request.id, approve)
            self.app.push_screen(QuestionDialog(f"{label}? {text}", label, "Cancel", command), on_answer)

    async def _answer(self, request: Approval, approve: bool) -> None:
        try:
            await answer_approval(self._feed.session, request.id, approve=approve)
            self._problem = ""
        except (OperatorError, Refused, Unclear) as error:
            self._problem = str(error)
        self._show()

    def on_descendant_focus(self) -> None:
        """Describe the selected row of the table that has the focus."""
        self.query_one("#whole", TextBlock).show(self._draw_description)
        self.query_one(KeyBar).redraw()

    def on_table_moved(self) -> None:
        """Describe the selected row."""
        self.query_one("#whole", TextBlock).show(self._draw_description)

    def on_table_opened(self) -> None:
        """Open the row on a second click."""
        self.action_open()

    def action_open(self) -> None:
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
    def _selected(self) -> Runbook | InvalidRunbook | Progress | Approval | None:
        table = self.focused if isinstance(self.focused, Table) else self.query_one("#shelf", Table)
        key = table.selected_key or ""
        if table.id == "approvals":
            return next((request for request in self._approvals if request.id == key), None)
        return self._unfinished.get(key) if table.id == "left" else self._runbooks.get(key)

    @property
    def _approvals(self) -> tuple[Approval, ...]:
        snapshot = self._feed.snapshot
        return (
            tuple(request for request in snapshot.approvals if request.agreed is None) if snapshot is not None else ()
        )

    async def _read_journal(self) -> None:
        try:
            self._unfinished, self._durations = await asyncio.to_thread(self._load_runs)
        except JournalError as error:
            self._problem = str(error)
        self._show()
        table = self.query_one("#shelf", Table)
        if (
            self._unfinished and self.is_current and self.focused is table and not table.cursor
        ):  # no row was selected yet
            self.query_one("#left", Table).focus()

    def _load_runs(self) -> tuple[dict[str, Progress], dict[str, str]]:
        """The unfinished runs, newest first, and the duration of each runbook. Raises JournalError."""
        session = self._feed.session
        records = list(session.journal.read_records()) if session.journal is not None else []
        runs = [run for run in list_runbook_runs(records) if not run.is_finished and run.cluster == session.cluster]
        usable = {name: book for name, book in self._runbooks.items() if isinstance(book, Runbook)}
        estimates = {
            name: estimate_duration(records, book, session.snapshot, session.cluster) for name, book in usable.items()
        }
        durations = {name: format_estimate(value) for name, value in estimates.items()}
        return {run.id: run for run in reversed(runs)}, durations

    def _show(self) -> None:
        invalid = sum(isinstance(book, InvalidRunbook) for book in self._runbooks.values())
        summary = Cell(f"{invalid} invalid", DOWN) if invalid else Cell(str(len(self._runbooks)), MUTED)
        rows = tuple(
            Row(name, make_runbook_cells(name, book, self._durations.get(name, "-")))
            for name, book in self._runbooks.items()
        )
        self.query_one("#shelf", Table).show(TableData("RUNBOOKS", summary, RUNBOOK_COLUMNS, rows, "no runbooks"))
        runs = tuple(Row(id, make_run_cells(run)) for id, run in self._unfinished.items())
        self._show_unless_empty(
            "left", TableData("NOT FINISHED", Cell(pluralize(len(runs), "run"), WARN), RUN_COLUMNS, runs)
        )
        approvals = tuple(Row(request.id, make_approval_cells(request)) for request in self._approvals)
        summary = Cell("by another operator", WARN)
        self._show_unless_empty("approvals", TableData("WAITING FOR APPROVAL", summary, APPROVAL_COLUMNS, approvals))
        table = self.query_one("#shelf", Table)
        others = sum(len(rows) + HEADER_HEIGHT + 1 for rows in (runs, approvals) if rows)
        table.styles.height = max(
            HEADER_HEIGHT + 2, min(table.full_height, self.size.height - 3 - others - MIN_DESCRIPTION_HEIGHT)
        )
        self.query_one("#whole", TextBlock).show(self._draw_description)
        self.query_one(KeyBar).redraw()

    def _show_unless_empty(self, id: str, data: TableData) -> None:
        table = self.query_one(f"#{id}", Table)
        table.display = bool(data.rows)
        table.show(data)
        table.styles.height = table.full_height + 1

    def _draw_description(self, width: int) -> list[Content]:
        lines = [paragraph((Cell(" ■ ", DOWN),), self._problem, width, DOWN)] if self._problem else []
        chosen = self._selected if self.is_mounted else None
        return [*lines, *draw_sections(present_selection(chosen) if chosen else (), width)]
