"""Interrupted runs: the current state of each step; resume, roll back or close the run."""

from functools import partial
from typing import Literal

from textual.app import ComposeResult
from textual.content import Content

from console.change.engine.reconcile import StepObservation, StepState
from console.change.engine.run import Confirmation, Run
from console.change.journal import JournalError, Unfinished
from console.change.model.plan import PlanError
from console.cluster.base.times import format_time
from console.cluster.text import count
from console.tui import shell_command as equivalent
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.screens.confirm import ConfirmDialog
from console.tui.screens.head import compose_head
from console.tui.view import View
from console.tui.widgets.common import TextBlock
from console.tui.widgets.sheet import Column, Row, Sheet
from console.tui.widgets.styled_text import CHANGING, DOWN, QUIET, UNKNOWN, UP, WARN, Cell, heading, line, paragraph
from console.tui.widgets.table import Table

COLUMNS = (
    Column("run", 8, 8),
    Column("change", 8, 30),
    Column("who", 3, 14, weight=4),
    Column("started UTC", 19, 19, weight=5),
    Column("steps", 5, right=True),
    Column("last step", 20, rest=True),
)
FOUND = {
    StepState.APPLIED: Cell("● applied", UP),
    StepState.NOT_APPLIED: Cell("○ not applied", WARN),
    StepState.INDETERMINATE: Cell("? unknown", UNKNOWN),
}
Way = Literal["resume", "undo", "close"]
WAYS: dict[Way, tuple[str, str]] = {
    "resume": ("Resume", "Resume this run after its last completed change"),
    "undo": ("Roll back", "Roll back every started step of this run, in reverse order"),
    "close": ("Close", "Close this run without changing the cluster"),
}
"""For each choice: the label of its button, and what it does."""


class InterruptedRunsScreen(View[Run | None]):
    """Returns the run that was resumed or rolled back, or None."""

    BINDINGS = bindings("unfinished", "view")
    where = "unfinished"

    def __init__(self, feed: Feed) -> None:
        super().__init__()
        self._feed = feed
        self._left: dict[str, Unfinished] = {}
        self._observations: dict[str, tuple[StepObservation, ...]] = {}
        self._looking = ""
        """The run whose state was requested last."""
        self._problem = ""
        self._runbooks = False
        """There are no interrupted runs, but stopped runbooks."""

    def compose(self) -> ComposeResult:
        """The runs, and the current state of the selected one."""
        yield from compose_head(self._feed, "Interrupted runs")
        yield Table(id="records")
        yield TextBlock(self._seen, id="whole")
        yield from self.foot()

    def on_mount(self) -> None:
        """Read the journal and remove the notification about interrupted runs."""
        self.app.clear_notifications()
        self._read()

    def on_table_moved(self) -> None:
        """Read the current state of the selected run."""
        self.query_one("#whole", TextBlock).show(self._seen)
        run = self.query_one(Table).selected
        if run and run not in (*self._observations, self._looking):
            self._looking = run
            self.run_worker(self._look(run), exclusive=True)

    async def action_resume(self) -> None:
        """Resume the selected run; without runs, show the stopped runbooks."""
        if self._runbooks:
            await self.run_action("app.view('runbooks')")
        else:
            self._ask("resume")

    def action_undo(self) -> None:
        """Roll back the selected run."""
        self._ask("undo")

    def action_close(self) -> None:
        """Close the selected run."""
        self._ask("close")

    def _read(self) -> None:
        try:
            self._left = {left.run: left for left in self._feed.session.unfinished()}
            self._runbooks = not self._left and bool(self._feed.session.stopped_runbooks())
            self._problem = ""
        except JournalError as error:
            self._left, self._runbooks, self._problem = {}, False, str(error)
        rows = tuple(Row(run, _cells(left)) for run, left in self._left.items())
        summary, nothing = Cell(count(len(rows), "run"), WARN if rows else UP), "● no interrupted runs"
        if self._runbooks:
            nothing += "; stopped runbooks: press r"
        if self._problem:
            summary, nothing = Cell("? unknown", UNKNOWN), "the journal cannot be read"
        self.query_one(Table).show(Sheet("INTERRUPTED", summary, COLUMNS, rows, nothing))
        self.on_table_moved()

    async def _look(self, run: str) -> None:
        try:
            self._observations[run] = await self._feed.session.reconcile(run)
            self._problem = ""
        except (PlanError, JournalError) as error:
            self._problem = str(error)
        self.query_one("#whole", TextBlock).show(self._seen)

    def _ask(self, way: Way) -> None:
        run = self.query_one(Table).selected
        if run is None:
            return
        left = self._left[run]
        try:
            words = None if way == "close" else self._feed.session.interrupted_plan(run).confirm_words
        except (PlanError, JournalError) as error:
            self._problem = str(error)
            self.query_one("#whole", TextBlock).show(self._seen)
            return

        word, does = WAYS[way]

        def answered(confirmation: Confirmation | None) -> None:
            if confirmation is not None:
                self.run_worker(self._do(way, run, confirmation))

        same = partial(equivalent.interrupted, way, run, words)
        self.app.push_screen(ConfirmDialog(f"{does}: {left.action} {left.target}.", word, words, same), answered)

    async def _do(self, way: Way, run: str, confirmation: Confirmation) -> None:
        session = self._feed.session
        try:
            if way == "close":
                await session.close_run(run, confirmation.reason)
                self._read()
            else:
                self.dismiss((session.resume if way == "resume" else session.undo)(run, confirmation))
        except (PlanError, JournalError) as error:
            self._problem = str(error)
            self.query_one("#whole", TextBlock).show(self._seen)

    def _seen(self, width: int) -> list[Content]:
        run = self.query_one(Table).selected if self.is_mounted else None
        lines = [paragraph((Cell(" ■ ", DOWN),), self._problem, width, DOWN)] if self._problem else []
        if run is None or run not in self._left:
            return lines
        lines = [heading("CURRENT STATE", width), paragraph((Cell("  "),), self._left[run].says, width), *lines]
        if run not in self._observations:
            return [*lines, line(Cell("  reading the state of the cluster…", CHANGING))]
        for observed in self._observations[run]:
            word = FOUND[observed.found]
            lead = (Cell(f"  {observed.step}  ", "bold"), Cell(f"{word.text:<17} ", word.style))
            lines.append(paragraph(lead, f"{observed.does}: {observed.seen}", width))
        return lines if self._observations[run] else [*lines, line(Cell("  no step was started", QUIET))]


def _cells(left: Unfinished) -> tuple[Cell, ...]:
    return (
        Cell(left.run),
        Cell(f"{left.action} {left.target}", "bold"),
        Cell(left.who),
        Cell(format_time(left.began, zone=False)),
        Cell(f"{left.proved}/{left.steps}"),
        Cell(left.intent or "none", "" if left.intent else QUIET),
    )
