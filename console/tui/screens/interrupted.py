"""Unfinished runs and runbooks, also those of other operators: their state; resume, roll back or close them."""

import asyncio
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Literal

from msgspec.structs import replace
from textual.app import ComposeResult
from textual.content import Content

from console.base.system.error import OperatorError
from console.base.values.text import pluralize
from console.base.values.times import format_time, format_time_of_day
from console.change.engine.reconcile import StepObservation, StepState
from console.change.engine.run import Confirmation
from console.change.journal import JournalError, RunState
from console.change.journal.stage_numbers import describe_stage_key
from console.change.runbook.context import check_no_runbook_is_running
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.stage_keys import get_stage_title
from console.change.sharing.sharing import list_team_problems
from console.change.sharing.work import list_shared_changes
from console.change.takeover.transfer import Takeover
from console.change.values.plan import Plan, PlanError, describe_blocking_checks
from console.tui import shell_command as shell
from console.tui.feed import SnapshotFeed
from console.tui.list_view import ListView
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.confirm import ConfirmDialog
from console.tui.screens.recovery import RecoveryDialog, RunTakeoverDialog, draw_short_plan
from console.tui.screens.text import QuestionDialog, TextScreen
from console.tui.screens.title import compose_header
from console.tui.view import get_navigator
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock, redraw_text_blocks
from console.tui.widgets.styled_text import Cell, draw_line, draw_paragraph, draw_problem, draw_warning
from console.tui.widgets.symbols import format_outcome
from console.tui.widgets.table_data import Column, Row, TableData
from console.watch.team.summaries import SharedRun

COLUMNS = (
    Column("started UTC", 5, 16, priority=5),
    Column("who", 3, 14, priority=6),
    Column("what", 8, 30),
    Column("progress", 20, expands=True),
)
STEP_STATE_CELLS = {
    StepState.APPLIED: Cell("● applied", styles.UP),
    StepState.NOT_APPLIED: Cell("○ not applied", styles.WARNING),
    StepState.INDETERMINATE: Cell("? unknown", styles.UNKNOWN),
}
SHARED_RUNS_POLL_INTERVAL_S = 1.0
MAX_LISTED_CHANGES = 4
UnfinishedRun = RunState | RunbookProgress | SharedRun
RecoveryChoice = Literal["resume", "undo", "close"]
RECOVERY_TEXTS: dict[RecoveryChoice, tuple[str, str]] = {
    "resume": ("Resume", "Resume this run after its last completed change"),
    "undo": ("Roll back", "Roll back every started step of this run, the newest first"),
    "close": ("Close", "Close this run without changing the cluster"),
}
"""The label of the button and the description of each choice."""


class InterruptedRunsScreen(ListView[UnfinishedRun]):
    """The one list of unfinished work."""

    key_scope = "unfinished"
    manual_topic = "resume-a-run"
    open_action = "recover('resume')"

    def __init__(self, feed: SnapshotFeed, driver: RunbookDriver, config_dir: Path) -> None:
        super().__init__()
        self._feed = feed
        self._driver = driver
        self._config_dir = config_dir
        self._shared: list[SharedRun] = []
        self._observations: dict[str, tuple[StepObservation, ...]] = {}
        self._requested_run = ""
        """The run whose state was requested last."""
        self._problem = ""

    def compose(self) -> ComposeResult:
        yield from compose_header(self._feed, "Unfinished work")
        yield TextBlock(self._draw_problems, id="evidence")
        yield from self.compose_list()

    def on_mount(self) -> None:
        """Read the journal and remove the notification about unfinished work."""
        self.app.clear_notifications()
        self.set_interval(SHARED_RUNS_POLL_INTERVAL_S, self._follow_team)
        self._read_journal()

    def on_table_cursor_moved(self) -> None:
        """Read the current state of the selected run."""
        super().on_table_cursor_moved()
        run = self.selected_item
        if isinstance(run, RunState) and run.run_id not in (*self._observations, self._requested_run):
            self._requested_run = run.run_id
            self.run_worker(self._reconcile(run.run_id), exclusive=True)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return self.selected_item is not None if action == "recover" else super().check_action(action, parameters)

    def _follow_team(self) -> None:
        if self._feed.session.team.list_unfinished_runs() != self._shared:
            self._read_journal()

    def _read_journal(self) -> None:
        session = self._feed.session
        runs: dict[str, UnfinishedRun] = {}
        try:
            changes, runbooks = session.list_interrupted_runs_and_runbooks()
            runs |= {change.run_id: change for change in changes}
            runs |= {runbook.id: runbook for runbook in runbooks}
            self._problem = ""
        except JournalError as error:
            self._problem = str(error)
        self._shared = session.team.list_unfinished_runs()
        self.items = runs | {work.id: work for work in self._shared}
        rows = tuple(Row(id, _make_cells(run, session.snapshot.at)) for id, run in self.items.items())
        summary = Cell(pluralize(len(rows), "run"), styles.WARNING if rows else styles.UP)
        empty_text = "● nothing is unfinished"
        if self._problem:
            summary = Cell("? unknown", styles.UNKNOWN)
            empty_text = "the journal cannot be read"
        self.show_table(TableData("UNFINISHED", summary, COLUMNS, rows, empty_text))
        self._show_problem(self._problem)

    async def _reconcile(self, run: str) -> None:
        try:
            self._observations[run] = await self._feed.session.reconcile(run)
            self._show_problem("")
        except (PlanError, JournalError) as error:
            self._show_problem(str(error))

    def _show_problem(self, problem: str) -> None:
        self._problem = problem
        redraw_text_blocks(self, "evidence", "whole")

    def action_recover(self, choice: RecoveryChoice) -> None:
        run = self.selected_item
        is_runbook = run.is_runbook if isinstance(run, SharedRun) else isinstance(run, RunbookProgress)
        if is_runbook and choice == "close":
            self._show_problem("A runbook cannot be closed. Resume it or roll it back; you can skip each stage.")
        elif isinstance(run, SharedRun):
            self.run_worker(self._take_over(choice, run), group="recovery", exclusive=True)
        elif isinstance(run, RunbookProgress) and choice == "resume":
            get_navigator(self.app).open_runbook(run.runbook, run)
        elif isinstance(run, RunbookProgress):
            self.run_worker(self._roll_back_runbook(run))
        elif run:
            self.run_worker(self._recover_own_run(choice, run), group="recovery", exclusive=True)

    async def _take_over(self, choice: RecoveryChoice, work: SharedRun) -> None:
        session = self._feed.session
        try:
            if work.is_runbook:
                check_no_runbook_is_running(session)
            takeover = await Takeover.prepare(session, work, self._config_dir)
            if choice != "close":
                takeover.require_rebuilt_plan()
            plan = None
            if choice != "close" and (single := takeover.review.runs.get(work.id)) and single.plan:
                plan = await session.read_recovery_plan_of(single.state, single.plan, roll_back=choice == "undo")
                if plan.blocking_checks:
                    self._show_refusal(plan)
                    return
            dialog = RunTakeoverDialog(takeover.review, RECOVERY_TEXTS[choice][0].lower(), session.cluster, plan)
            if (confirmation := await self.app.push_screen_wait(dialog)) is None:
                return
            await asyncio.shield(takeover.complete(confirmation.reason))  # also if this screen is closed
            if work.is_runbook:
                await self._continue_runbook(work.id, roll_back=choice == "undo")
            else:  # the name of the cluster confirms every grade
                typed_name = plan.text_to_type if plan else None
                await self._recover(choice, work.id, replace(confirmation, typed_text=typed_name), plan)
        except OperatorError as error:
            self._read_journal()
            self._show_problem(str(error))

    async def _roll_back_runbook(self, run: RunbookProgress) -> None:
        question = f"Roll back {run.runbook.name}, newest change first? Each rollback is a plan that you confirm."
        if await self.app.push_screen_wait(QuestionDialog(question, "Roll back", "Cancel")):
            await self._continue_runbook(run.id, roll_back=True)

    async def _continue_runbook(self, id: str, *, roll_back: bool) -> None:
        try:
            await self._driver.resume(self._feed.session, id, roll_back=roll_back)
        except OperatorError as error:
            self._show_problem(str(error))
        else:
            await self.run_action("app.open_view('runbooks')")

    async def _recover_own_run(self, choice: RecoveryChoice, change: RunState) -> None:
        session = self._feed.session
        run = change.run_id
        label, description = RECOVERY_TEXTS[choice]
        question = f"{description}: {change.action} {change.target}."
        try:
            if choice == "close":
                dialog = ConfirmDialog(question, label, None, partial(shell.format_close_command, run))
                if answer := await self.app.push_screen_wait(dialog):
                    await self._recover(choice, run, answer)
                return
            plan = await session.read_recovery_plan(run, roll_back=choice == "undo")
            required = session.find_required_confirmation(plan, run)
            if required.refusal:
                raise PlanError(required.refusal)
            if plan.blocking_checks:
                self._show_refusal(plan)
                return
            make_command = partial(shell.format_recovery_command, choice, run, required)
            if answer := await self.app.push_screen_wait(RecoveryDialog(question, label, required, make_command)):
                await self._recover(choice, run, required.confirm(answer.reason, answer.typed_text or ""), plan)
        except OperatorError as error:
            self._show_problem(str(error))

    def _show_refusal(self, plan: Plan) -> None:
        reasons = describe_blocking_checks(plan.blocking_checks)
        self.app.push_screen(TextScreen(plan.title, partial(draw_short_plan, plan), self._feed, reasons))

    async def _recover(
        self, choice: RecoveryChoice, run: str, confirmation: Confirmation, shown: Plan | None = None
    ) -> None:
        """Close, resume or roll back a run after its confirmation. Raises OperatorError."""
        session = self._feed.session
        if choice == "close":
            await session.close_run(run, confirmation.reason)
            self._read_journal()
            return
        started = (session.resume if choice == "resume" else session.undo)(run, confirmation, shown)
        self.dismiss()
        get_navigator(self.app).show_started_run(started)

    def _draw_problems(self, width: int) -> list[Content]:
        team_problems = list_team_problems(self._feed.session.team, self._feed.session.sharing)
        lines = [draw_problem(self._problem, width)] if self._problem else []
        return [*lines, *(draw_warning(problem, width) for problem in team_problems)] or [Content("")]

    def name_item(self, item: UnfinishedRun) -> str:
        return "CURRENT STATE"

    def draw_item(self, item: UnfinishedRun, width: int) -> list[Content]:
        lines = [draw_paragraph("  ", item.summary, width)]
        if not isinstance(item, RunState):
            return [*lines, *_draw_shared_work(item, width)] if isinstance(item, SharedRun) else lines
        if item.run_id not in self._observations:
            return [*lines, draw_line(Cell("  reading the state of the cluster…", styles.CHANGING))]
        for observed in self._observations[item.run_id]:
            label = STEP_STATE_CELLS[observed.state]
            prefix = (Cell(f"  {observed.step}  ", "bold"), Cell(f"{label.text:<17} ", label.style))
            lines.append(draw_paragraph(prefix, f"{observed.description}: {observed.evidence}", width))
        return lines if self._observations[item.run_id] else [*lines, draw_line("  no step was started")]


def _draw_shared_work(work: SharedRun, width: int) -> list[Content]:
    hint = "It can be taken over when it is stopped, or its console has died."
    if not work.is_running:
        hint = "To take it over, choose resume or roll back. You are asked first."
    changes = list_shared_changes([work])
    rows = [
        draw_line(
            Cell(f"  {format_time_of_day(change.at)}  ", styles.MUTED),
            Cell(f"{change.action_and_target}  "),
            format_outcome(change.outcome),
        )
        for change in reversed(changes[:MAX_LISTED_CHANGES])
        if change.run_id != work.id
    ]
    return [*rows, draw_paragraph("  ", hint, width, styles.MUTED)]


def _make_cells(run: UnfinishedRun, now: datetime) -> tuple[Cell, ...]:
    if isinstance(run, SharedRun):
        at = run.main_change.at
        who = run.owner
        what = run.main_change.action_and_target
        position = f"{run.state_label} at {run.progress_text}"
    elif isinstance(run, RunbookProgress):
        at = run.started_at
        who = run.operator
        what = f"runbook {run.runbook.name}"
        key = run.current_stage or "1"
        position = f"{describe_stage_key(key)}: {get_stage_title(run.runbook, key)}"
    else:
        at = run.at
        who = run.user
        what = run.action_and_target
        position = (
            f"{run.verified_step_count} of {run.step_count} steps done; last: {run.last_step_description or 'none'}"
        )
    return Cell(format_time(at, "minutes", now, zone=False)), Cell(who), Cell(what, "bold"), Cell(position)
