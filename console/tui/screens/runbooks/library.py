"""The list of runbooks, and of approvals that other operators requested."""

import asyncio
from pathlib import Path

from textual.app import ComposeResult
from textual.containers import VerticalScroll
from textual.content import Content

from console.base.system.error import OperatorError
from console.base.values.text import clean, join_names
from console.change.journal import JournalError
from console.change.runbook import Runbook
from console.change.runbook.approval import answer_approval
from console.change.runbook.estimate import estimate_duration, read_earlier_runs
from console.change.runbook.progress import RunbookProgress, list_runbook_runs
from console.cluster.snapshot import Approval
from console.config.locations import find_runbooks
from console.ports.protocols import Refused, Unclear
from console.tui import shell_command as shell
from console.tui.feed import SnapshotFeed
from console.tui.screens.runbooks import lists
from console.tui.screens.text import QuestionDialog
from console.tui.screens.title import compose_header
from console.tui.view import View, get_navigator
from console.tui.widgets import styles
from console.tui.widgets.common import KeyBar, TextBlock, redraw_text_blocks
from console.tui.widgets.rows import draw_rows, draw_sections
from console.tui.widgets.styled_text import Cell, draw_line, draw_problem, draw_warning
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import Row, TableData

MIN_DESCRIPTION_HEIGHT = 8
MIN_TABLE_HEIGHT = 5


class RunbooksScreen(View[None]):
    """The screen on which the operator chooses a runbook to read, or an approval to answer."""

    AUTO_FOCUS = "#shelf"
    key_scope = "runbooks"

    def __init__(self, feed: SnapshotFeed, config_dir: Path) -> None:
        super().__init__()
        self._feed = feed
        snapshot = feed.session.snapshot
        self._runbooks = {name: lists.read_runbook(path, snapshot) for name, path in find_runbooks(config_dir).items()}
        self._unfinished: list[RunbookProgress] = []
        self._durations: dict[str, str] = {}
        """The duration of each runbook by name, estimated from the journal."""
        self._problem = ""

    def compose(self) -> ComposeResult:
        """Approvals, unfinished runs, runbooks, and the description of the selected row."""
        yield from compose_header(self._feed, view="runbooks")
        yield TextBlock(self._draw_unfinished, id="left")
        yield Table(id="approvals").add_class("framed")
        yield Table(id="shelf").add_class("framed")
        with VerticalScroll(id="about", classes="framed", can_focus=False):
            yield TextBlock(self._draw_description, id="whole")
        yield from self.compose_footer()

    def on_mount(self) -> None:
        """Read the journal in a thread, because it may be long."""
        self._feed.change_signal.subscribe(self, lambda _: self._show())
        self._show()
        self.run_worker(self._read_journal(), exclusive=True)

    def on_resize(self) -> None:
        self._show()

    @property
    def manual_topic(self) -> str:
        return self._selected.name if isinstance(self._selected, Runbook) else "runbooks"

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable `approve` only for a selected approval, and `open` only for any other row."""
        is_approval = isinstance(self._selected, Approval)
        if action in ("approve", "open"):
            return is_approval is (action == "approve")
        return super().check_action(action, parameters)

    def action_approve(self, approve: bool) -> None:
        """Approve or reject another operator's request after a confirmation."""
        if isinstance(request := self._selected, Approval):
            label = "Approve" if approve else "Reject"
            text = f"{request.says}, requested by {request.owner} ({request.reason or 'no reason given'})."

            def on_answer(yes: bool | None) -> None:
                if yes:
                    self.run_worker(self._answer(request, approve))

            command = shell.format_command("runbook", "approve", request.id, *([] if approve else ["--no"]))
            self.app.push_screen(
                QuestionDialog(f"{label}? {clean(text, limit=400)}", label, "Cancel", command), on_answer
            )

    async def _answer(self, request: Approval, approve: bool) -> None:
        try:
            await answer_approval(self._feed.session, request.id, approve=approve)
            self._problem = ""
        except (OperatorError, Refused, Unclear) as error:
            self._problem = str(error)
        self._show()

    def on_descendant_focus(self) -> None:
        """Describe the selected row of the table that has the focus."""
        redraw_text_blocks(self, "whole")
        self.query_one(KeyBar).redraw()

    def on_table_cursor_moved(self) -> None:
        """Describe the selected row."""
        redraw_text_blocks(self, "whole")

    def on_table_row_opened(self) -> None:
        """Open the row on a second click."""
        self.action_open()

    def action_open(self) -> None:
        if isinstance(chosen := self._selected, Runbook):
            get_navigator(self.app).open_runbook(chosen)

    @property
    def _selected(self) -> Runbook | lists.InvalidRunbook | Approval | None:
        table = self.focused if isinstance(self.focused, Table) else self.query_one("#shelf", Table)
        key = table.selected_key or ""
        if table.id == "approvals":
            return next((request for request in self._approvals if request.id == key), None)
        return self._runbooks.get(key)

    @property
    def _approvals(self) -> tuple[Approval, ...]:
        snapshot = self._feed.snapshot
        return tuple(request for request in snapshot.approvals if request.agreed is None) if snapshot else ()

    async def _read_journal(self) -> None:
        try:
            self._unfinished, self._durations = await asyncio.to_thread(self._load_runs)
        except JournalError as error:
            self._problem = str(error)
        self._show()

    def _load_runs(self) -> tuple[list[RunbookProgress], dict[str, str]]:
        """The unfinished runs, and the duration of each runbook. Raises JournalError."""
        session = self._feed.session
        unfinished = session.journal.read_unfinished_run_records() if session.journal else []
        runs = [run for run in list_runbook_runs(unfinished) if not run.is_finished and run.cluster == session.cluster]
        records = read_earlier_runs(session.journal, session.cluster)
        durations = {
            name: lists.format_estimate(estimate_duration(records, book, session.snapshot, session.cluster))
            for name, book in self._runbooks.items()
            if isinstance(book, Runbook)
        }
        return runs, durations

    def _show(self) -> None:
        invalid = sum(isinstance(book, lists.InvalidRunbook) for book in self._runbooks.values())
        summary = Cell(f"{invalid} invalid", styles.DOWN) if invalid else Cell(str(len(self._runbooks)), styles.MUTED)
        rows = tuple(
            Row(name, lists.make_runbook_cells(name, book, self._durations.get(name, "-")))
            for name, book in self._runbooks.items()
        )
        table = self.query_one("#shelf", Table)
        table.show(TableData("RUNBOOKS", summary, lists.RUNBOOK_COLUMNS, rows, "no runbooks"))
        approvals = tuple(Row(request.id, lists.make_approval_cells(request)) for request in self._approvals)
        summary = Cell("by another operator", styles.WARNING)
        requests = self.query_one("#approvals", Table)
        requests.display = bool(approvals)
        requests.show(TableData("WAITING FOR APPROVAL", summary, lists.APPROVAL_COLUMNS, approvals))
        requests.styles.height = requests.full_height
        self.query_one("#left").display = bool(self._unfinished)
        room = self.size.height - 4 - (requests.full_height if approvals else 0)
        table.styles.height = max(MIN_TABLE_HEIGHT, min(table.full_height, room - MIN_DESCRIPTION_HEIGHT))
        redraw_text_blocks(self, "left", "whole")
        self.query_one(KeyBar).redraw()

    def _draw_unfinished(self, width: int) -> list[Content]:
        names = join_names(run.runbook.name for run in self._unfinished)
        return [draw_warning(f"Unfinished: {names}. To resume or roll back, press u.", width)] if names else []

    def _draw_description(self, width: int) -> list[Content]:
        lines = [draw_problem(self._problem, width)] if self._problem else []
        chosen = self._selected if self.is_mounted else None
        if chosen is None:
            return lines
        (title, rows), *others = lists.describe_selected_row(chosen)
        self.query_one("#about").border_title = draw_line(Cell(title, styles.BOLD))
        return [*lines, *draw_rows(rows, width - 1, indent=1), *draw_sections(others, width - 1)]
