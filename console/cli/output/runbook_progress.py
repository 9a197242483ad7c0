"""Prints the events of a running runbook for a person at a terminal."""

import time

from console.base.values.text import clean
from console.change.journal.stage_numbers import get_rolled_back_key
from console.change.runbook.operator import RunbookEvent, StageTask
from console.change.runbook.progress import RunbookProgress
from console.change.values.events import Event
from console.cli.common.echo import echo
from console.cli.output import tables
from console.cli.output.plan_text import print_event
from console.cli.output.progress import TransientLines, can_show_progress
from console.cluster.snapshot import Snapshot
from console.presentation.lines import Span, wrap
from console.presentation.plans import present_check
from console.presentation.rows import StatusLevel
from console.presentation.runbook_outlook import RunbookOutlook
from console.presentation.runbooks import describe_event


class RunbookDisplay:
    """Announces only the stages that run, and keeps the state of a wait in one line."""

    def __init__(self, progress: RunbookProgress, snapshot: Snapshot) -> None:
        self._outlook = RunbookOutlook(progress, snapshot)
        self._announced_key = ""
        self._wait_line = TransientLines()
        self._last_message = ""

    def show(self, event: RunbookEvent) -> None:
        self._outlook.add_event(event, time.monotonic())
        task = event.task
        if event.action_event:
            self._show_step(event.action_event)
        elif event.check:
            tables.print_labelled_values([present_check(event.check, is_brief=True)], "  ")
        elif event.kind == "stage" and task:
            if not event.is_omitted:
                self._announce(task, event.message)
        elif event.kind == "left out" and task and task.key != self._announced_key:
            self._report_omission(task, event.message)
        elif event.kind != "plan" and (text := describe_event(event)):
            echo(f"  {clean(text, limit=1000)}")

    def hide_wait(self) -> None:
        """Call this before anything else is printed."""
        self._wait_line.hide()

    def _announce(self, task: StageTask, explanation: str) -> None:
        self._announced_key = task.key
        time_left = self._outlook.describe_time_left(time.monotonic()) if task.target else None
        echo(clean(self._outlook.describe_position(task) + (f" ({time_left})" if time_left else "")))
        for line in explanation.splitlines():  # it may have several paragraphs
            echo(f"  {clean(line, limit=1000)}".rstrip())

    def _report_omission(self, task: StageTask, reason: str) -> None:
        """Only work that the operator may expect: a whole target, a copy, or a rollback."""
        if self._outlook.is_target_omitted(task):
            echo(f"Omitted: {clean(task.target)}: {clean(reason, limit=1000)}")
        elif task.stage.copy or get_rolled_back_key(task.key) != task.key:
            echo(f"Omitted: {clean(task.label)}: {clean(reason, limit=1000)}")

    def _show_step(self, event: Event) -> None:
        if event.is_progress and can_show_progress():
            mark = Span("  ► ", StatusLevel.CHANGING)
            self._wait_line.show_lines(wrap(mark, Span(event.message), tables.stdout.width))
        elif not event.is_minor and not (event.is_progress and event.message == self._last_message):
            self._last_message = event.message
            print_event(event)
