"""A runbook before it is started or resumed: its purpose, and a dry run of each stage."""

import asyncio
from typing import ClassVar

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical, VerticalScroll
from textual.content import Content
from textual.message import Message
from textual.widgets import Button, Input

from console.change.model.action import Value
from console.change.runbook import Runbook, RunbookError
from console.change.runbook.dry_run import DryStage, dry_run
from console.change.runbook.parameters import ParameterError, ParameterTable
from console.change.runbook.progress import Progress
from console.tui import shell_command as equivalent
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.form import CONFIRM, Form, why
from console.tui.screens.head import compose_head
from console.tui.screens.plan.parameters import field
from console.tui.screens.plan.screen import ConfirmButton, ConfirmInput
from console.tui.screens.runbooks.early_stop import EarlyStop
from console.tui.screens.runbooks.preview_text import about, dry_lines, expected, note
from console.tui.screens.text import fits
from console.tui.widgets.common import Draw, KeyBar, TextBlock
from console.tui.widgets.styled_text import DOWN, QUIET, WARN, Cell, heading, line, paragraph
from console.tui.widgets.text_field import TextField

REPEATED_S = 3.0
"""How often a dry run that has found a problem is repeated."""


class RunbookPreviewScreen(Form[None]):
    """One runbook; starting it needs its parameters, a reason and a confirmation."""

    BINDINGS = bindings("reading")
    AUTO_FOCUS = "#page"
    where: ClassVar[str] = "reading"

    class Begun(Message):
        """The operator started or resumed the runbook."""

        def __init__(self, runbook: Runbook, values: dict[str, Value], reason: str, left: Progress | None) -> None:
            super().__init__()
            self.runbook, self.values, self.reason, self.left = runbook, values, reason, left

    def __init__(self, feed: Feed, runbook: Runbook, left: Progress | None = None) -> None:
        super().__init__()
        self._feed = feed
        self._runbook = runbook
        self._left = left
        """The run to resume; None for a new run."""
        self._given: dict[str, Value] = dict(left.values) if left else _defaults(runbook)
        self._mistakes: dict[str, str] = {}
        self._dry: tuple[DryStage, ...] | None = None
        self._dry_problem = ""
        self._takes = ""
        """The duration, estimated from the journal."""
        self._takes_with: dict[str, Value] | None = None
        """The values for which it was estimated."""
        self.begun = False
        """The run was requested: a second Enter may already be queued."""

    def compose(self) -> ComposeResult:
        """The description, then the form."""
        yield from compose_head(self._feed, self._runbook.table.title, self._left.id if self._left else "")
        with VerticalScroll(id="page", can_focus=True):
            yield TextBlock(self._page, id="text")
        with Vertical(id="form"):
            yield TextBlock(self._state, id="state")
            if self._left is None:
                for parameter in self._runbook.table.parameters:
                    value = str(self._given.get(parameter.name, ""))
                    yield from field(parameter.name, Input(value, name=parameter.name, compact=True), ())
                yield from field("reason", TextField(name="reason", compact=True), ("saved in the journal",))
            with Horizontal(id="stops-early", classes="field"):  # a runbook may have a parameter `confirm`
                yield TextBlock(lambda _: [line(" confirm")], fixed=True)
                yield ConfirmInput(name=CONFIRM, compact=True)
                yield TextBlock(lambda _: [line(Cell(f"type {self._words} to confirm", WARN))], fixed=True)
            yield TextBlock(self.same, id="same", fixed=True)
            with Horizontal(id="buttons"):
                yield Button("Cancel", id="cancel", compact=True)
                yield ConfirmButton(self._verb, id="go", compact=True)
        yield KeyBar("reading")

    def on_mount(self) -> None:
        """Start a dry run, and go to the first field to fill in; a run to resume needs only its button."""
        self.query_one("#stops-early").display = False
        self._read()
        self.set_interval(REPEATED_S, self._repeat)
        if self._feed.session.read_only:
            return
        if self._left is None:
            self.set_focus((self.missing or [self._field("reason")])[0])
        else:
            self.set_focus(self.query_one("#go", Button))

    def on_input_changed(self, event: Input.Changed) -> None:
        """Repeat the dry run with the new values."""
        name = str(event.input.name)
        if isinstance(event.input, ConfirmInput):
            return
        if name == "reason":
            self.query_one("#says-reason", TextBlock).show(why)
            self._show()
        elif event.value != str(self._given.get(name, "")):
            self._given[name] = event.value
            self._read()

    def action_again(self) -> None:
        """Repeat the dry run on the current state of the cluster."""
        self._read()

    @property
    def copied(self) -> str:
        """The equivalent command."""
        if self._left is not None:
            return equivalent.gone_on(self._left.id)
        return equivalent.guided(self._runbook, self._given, self._reason)

    @property
    def reading(self) -> bool:
        """The dry run is still in progress."""
        return self._dry is None and not self._mistakes and not self._dry_problem

    @property
    def _rolls_back(self) -> bool:
        """The run to resume is being rolled back."""
        return self._left is not None and self._left.unwinding

    @property
    def _verb(self) -> str:
        return "Resume" if self._left else "Start"

    @property
    def _words(self) -> str:
        """What to type to start a runbook that would stop early, as for an unsafe plan."""
        return self._feed.session.cluster

    @property
    def _stops(self) -> EarlyStop | None:
        """Where the runbook would stop; None for a run to resume that has stopped at this stage."""
        found = EarlyStop.of(self._dry or ())
        return None if found and self._left and not found.before else found

    @property
    def _unconfirmed(self) -> ConfirmInput | None:
        """The confirmation field, if the name must still be typed."""
        typed = self.query_one(ConfirmInput)
        return typed if self._stops and not self._stops.at_once and typed.value != self._words else None

    @property
    def _reason(self) -> str:
        return self._field("reason").value.strip() if self._left is None else self._left.reason

    @property
    def missing(self) -> list[Input]:
        """The fields that must be filled in or corrected before the runbook can start."""
        names = [*self._mistakes, *([] if self._reason else ["reason"])]
        return [*(self._field(name) for name in names), *([self._unconfirmed] if self._unconfirmed else [])]

    def _read(self) -> None:
        self._mistakes = {p.name: says for p in self._runbook.table.parameters if (says := self._mistake(p))}
        self._dry, self._dry_problem = None, ""
        self.query_one(ConfirmInput).value = ""  # it confirmed the result of the previous dry run
        if not self._mistakes:
            self.run_worker(self._go_dry(), group="dry", exclusive=True)
        self._show()

    def _repeat(self) -> None:
        """Repeat a dry run that has found a problem: it may be over."""
        if self._stops and not self.query_one(ConfirmInput).value and not self.begun:
            self.run_worker(self._go_dry(), group="dry", exclusive=True)

    def _mistake(self, parameter: ParameterTable) -> str:
        """What is wrong with the value of a field; empty when it is valid."""
        try:
            parameter.check_name(parameter.value(self._given), self._feed.session.snapshot)
        except ParameterError as error:
            return error.problem
        return ""

    async def _go_dry(self) -> None:
        """Do the dry run in a thread: a large cluster has many stages."""
        values, session = self._runbook.values(self._given), self._feed.session
        if values != self._takes_with:
            self._takes, self._takes_with = await asyncio.to_thread(expected, session, self._runbook, values), values
        try:
            self._dry = await asyncio.to_thread(
                dry_run, self._runbook, values, session.snapshot, session.plan_in, self._left
            )
        except RunbookError as error:
            self._dry_problem = str(error)
        self._show()

    def _go(self) -> None:
        if self.begun or not fits(self.app.size) or self._feed.session.read_only:
            return
        if self._stops and self._stops.at_once:
            return
        if self._mistakes:
            self.missing[0].focus()
        elif not self._reason:
            self.want_reason()
        elif self.reading:
            self.notify("The dry run is still in progress. Press Enter again when its result is shown.", markup=False)
        elif self._unconfirmed:
            self._unconfirmed.focus()
        else:
            self.begun = True
            values = self._runbook.values(self._given)
            self.post_message(self.Begun(self._runbook, values, self._reason, self._left))

    def _show(self) -> None:
        if not self.is_attached:
            return
        self.query_one("#text", TextBlock).show(self._page)
        self.query_one("#state", TextBlock).show(self._state)
        self.query_one("#same", TextBlock).show(self.same)
        go, stops = self.query_one("#go", Button), self._stops
        go.display = not self._feed.session.read_only and not (stops and stops.at_once)
        label = stops.button(self._verb) if stops else self._verb
        if str(go.label) != label:
            go.label = Content(label)
            go.refresh(layout=True)  # a new label alone keeps the width
        if not self.reading:  # a field must not vanish while its value is used for the next dry run
            self.query_one("#stops-early").display = stops is not None and go.display
        if self._left is None:
            for parameter in self._runbook.table.parameters:
                self.query_one(f"#says-{parameter.name}", TextBlock).show(self._beside(parameter))

    def _page(self, whole: int) -> list[Content]:
        width = whole - 1  # text next to the scrollbar is hard to read
        lines = about(self._runbook, self._takes, self._left, width)
        if not self._rolls_back:
            lines += dry_lines(self._runbook, self._given, None if self.reading else self._dry or (), width)
        return [*lines, heading("EQUIVALENT COMMAND", width), equivalent.shown(self.copied, width)]

    def _state(self, width: int) -> list[Content]:
        session = self._feed.session
        if session.read_only:
            says = f"No changes possible: {session.journal_problem or 'this session is read-only'}"
            return [paragraph((Cell(" ■ ", DOWN),), says, width, DOWN)]
        if self._dry_problem:
            return [paragraph((Cell(" ■ ", DOWN),), self._dry_problem, width, DOWN)]
        if self._mistakes:
            typed = [f"{name}: {says}" for name, says in self._mistakes.items() if name in self._given]
            # Beside its field, a long message is cut.
            return [paragraph((Cell(" ▲ ", WARN),), (typed or ["Correct the marked fields first."])[0], width, WARN)]
        if self._stops:
            return self._stops.lines(width)
        start = "To resume, press Enter on [Resume]." if self._left else "To start: enter a reason, select [Start]."
        says = f"Each {'rollback' if self._rolls_back else 'stage'} asks for confirmation. {start}"
        return [paragraph((Cell(" "),), says, width, QUIET)]

    def _beside(self, parameter: ParameterTable) -> Draw:
        there = parameter.names(self._feed.session.snapshot)
        return lambda _: [note(parameter, there, self._mistakes.get(parameter.name, ""), self._given)]


def _defaults(runbook: Runbook) -> dict[str, Value]:
    return {p.name: p.default for p in runbook.table.parameters if p.default is not None}
