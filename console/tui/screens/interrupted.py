"""Interrupted runs: the current state of each step; resume, roll back or close the run."""

from functools import partial
from typing import Literal

from textual.app import ComposeResult
from textual.content import Content

from console.change.engine.reconcile import StepObservation, StepState
from console.change.engine.run import Confirmation, Run
from console.change.journal import JournalError, RecordedRun
from console.change.model.plan import PlanError
from console.cluster.base.times import format_time
from console.cluster.text import pluralize
from console.tui import shell_command as shell
from console.tui.commands import make_bindings
from console.tui.feed import Feed
from console.tui.screens.confirm import ConfirmDialog
from console.tui.screens.title import compose_header
from console.tui.view import View
from console.tui.widgets.common import TextBlock, redraw_blocks
from console.tui.widgets.styled_text import CHANGING, DOWN, MUTED, UNKNOWN, UP, WARN, Cell, heading, line, paragraph
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import Column, Row, TableData

COLUMNS = (
    Column("run", 8, 8),
    Column("change", 8, 30),
    Column("who", 3, 14, priority=4),
    Column("started UTC", 19, 19, priority=5),
    Column("steps", 5, align_right=True),
    Column("last step", 20, expands=True),
)
STEP_STATE_CELLS = {
    StepState.APPLIED: Cell("● applied", UP),
    StepState.NOT_APPLIED: Cell("○ not applied", WARN),
    StepState.INDETERMINATE: Cell("? unknown", UNKNOWN),
}
Recovery = Literal["resume", "undo", "close"]
RECOVERY_TEXTS: dict[Recovery, tuple[str, str]] = {
    "resume": ("Resume", "Resume this run after its last completed change"),
    "undo": ("Roll back", "Roll back every started step of this run, in reverse order"),
    "close": ("Close", "Close this run without changing the cluster"),
}
"""For each choice: the label of its button, and what it does."""


class InterruptedRunsScreen(View[Run | None]):
    """Returns the run that was resumed or rolled back, or None."""

    BINDINGS = make_bindings("unfinished", "view")
    key_scope = "unfinished"

    def __init__(self, feed: Feed) -> None:
        super().__init__()
        self._feed = feed
        self._runs: dict[str, RecordedRun] = {}
        self._observations: dict[str, tuple[StepObservation, ...]] = {}
        self._requested_run = ""
        """The run whose state was requested last."""
        self._problem = ""
        self._only_runbooks = False
        """There are no interrupted runs, but stopped runbooks."""

    def compose(self) -> ComposeResult:
        """The runs, and the current state of the selected one."""
        yield from compose_header(self._feed, "Interrupted runs")
        yield Table(id="records")
        yield TextBlock(self._draw_state, id="whole")
        yield from self.compose_footer()

    def on_mount(self) -> None:
        """Read the journal and remove the notification about interrupted runs."""
        self.app.clear_notifications()
        self._read_journal()

    def on_table_moved(self) -> None:
        """Read the current state of the selected run."""
        redraw_blocks(self, "whole")
        run = self.query_one(Table).selected_key
        if run and run not in (*self._observations, self._requested_run):
            self._requested_run = run
            self.run_worker(self._reconcile(run), exclusive=True)

    async def action_resume(self) -> None:
        """Resume the selected run; without runs, show the stopped runbooks."""
        if self._only_runbooks:
            await self.run_action("app.view('runbooks')")
        else:
            self._confirm("resume")

    def action_undo(self) -> None:
        self._confirm("undo")

    def action_close(self) -> None:
        self._confirm("close")

    def _read_journal(self) -> None:
        try:
            self._runs = {change.run: change for change in self._feed.session.list_unfinished_runs()}
            self._only_runbooks = not self._runs and bool(self._feed.session.list_stopped_runbooks())
            self._problem = ""
        except JournalError as error:
            self._runs, self._only_runbooks, self._problem = {}, False, str(error)
        rows = tuple(Row(run, _make_cells(change)) for run, change in self._runs.items())
        summary, empty_text = Cell(pluralize(len(rows), "run"), WARN if rows else UP), "● no interrupted runs"
        if self._only_runbooks:
            empty_text += "; stopped runbooks: press r"
        if self._problem:
            summary, empty_text = Cell("? unknown", UNKNOWN), "the journal cannot be read"
        self.query_one(Table).show(TableData("INTERRUPTED", summary, COLUMNS, rows, empty_text))
        self.on_table_moved()

    async def _reconcile(self, run: str) -> None:
        try:
            self._observations[run] = await self._feed.session.reconcile(run)
            self._problem = ""
        except (PlanError, JournalError) as error:
            self._problem = str(error)
        redraw_blocks(self, "whole")

    def _confirm(self, choice: Recovery) -> None:
        run = self.query_one(Table).selected_key
        if run is None:
            return
        change = self._runs[run]
        try:
            confirm_text = None if choice == "close" else self._feed.session.load_interrupted_plan(run).confirm_text
        except (PlanError, JournalError) as error:
            self._problem = str(error)
            redraw_blocks(self, "whole")
            return

        label, description = RECOVERY_TEXTS[choice]

        def on_answer(confirmation: Confirmation | None) -> None:
            if confirmation is not None:
                self.run_worker(self._recover(choice, run, confirmation))

        make_command = partial(shell.format_recovery, choice, run, confirm_text)
        question = f"{description}: {change.action} {change.target}."
        self.app.push_screen(ConfirmDialog(question, label, confirm_text, make_command), on_answer)

    async def _recover(self, choice: Recovery, run: str, confirmation: Confirmation) -> None:
        session = self._feed.session
        try:
            if choice == "close":
                await session.close_run(run, confirmation.reason)
                self._read_journal()
            else:
                self.dismiss((session.resume if choice == "resume" else session.undo)(run, confirmation))
        except (PlanError, JournalError) as error:
            self._problem = str(error)
            redraw_blocks(self, "whole")

    def _draw_state(self, width: int) -> list[Content]:
        run = self.query_one(Table).selected_key if self.is_mounted else None
        lines = [paragraph(Cell(" ■ ", DOWN), self._problem, width, DOWN)] if self._problem else []
        if run is None or run not in self._runs:
            return lines
        lines = [heading("CURRENT STATE", width), paragraph("  ", self._runs[run].summary, width), *lines]
        if run not in self._observations:
            return [*lines, line(Cell("  reading the state of the cluster…", CHANGING))]
        for observed in self._observations[run]:
            label = STEP_STATE_CELLS[observed.state]
            prefix = (Cell(f"  {observed.step}  ", "bold"), Cell(f"{label.text:<17} ", label.style))
            lines.append(paragraph(prefix, f"{observed.description}: {observed.evidence}", width))
        return lines if self._observations[run] else [*lines, line(Cell("  no step was started", MUTED))]


def _make_cells(change: RecordedRun) -> tuple[Cell, ...]:
    return (
        Cell(change.run),
        Cell(f"{change.action} {change.target}", "bold"),
        Cell(change.user),
        Cell(format_time(change.started_at, zone=False)),
        Cell(f"{change.verified_steps}/{change.step_count}"),
        Cell(change.last_intent or "none", "" if change.last_intent else MUTED),
    )
