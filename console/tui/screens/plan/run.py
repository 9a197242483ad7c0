"""A running change: its steps, its events, and the choice that it offers at a timeout."""

from collections.abc import Sequence
from typing import ClassVar

from textual.app import ComposeResult
from textual.containers import VerticalScroll
from textual.content import Content
from textual.screen import Screen

from console.change.engine.run import Run
from console.change.model.events import Event, Outcome
from console.change.model.plan import Plan
from console.cluster.base.times import format_clock
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.keymap import keymap_of
from console.tui.screens.head import compose_head
from console.tui.screens.text import Question
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.styled_text import CHANGING, KEY, LOUD, QUIET, STRONG, Cell, heading, line, paragraph
from console.tui.widgets.symbols import EVENT, OUTCOME

WAITING = Cell("· waiting", QUIET)
ROLL_BACK_OR_RESUME = " ► to roll it back or resume it: Esc, then u"
CONSEQUENCES = {
    Outcome.REFUSED: ": nothing was changed",
    Outcome.FAILED: ": all changes were rolled back",
    Outcome.UNKNOWN: ": check the state of the cluster first",
}
SURE = {
    "end-sessions": ("End the remaining sessions now? Their users are disconnected.", "End sessions"),
    "undo": ("Roll back this change now?", "Roll back"),
}
"""The choices that are confirmed, because text that is typed here would choose them too; with the button for yes."""


class RunScreen(Screen[None]):
    """Follows a run; closing this screen does not stop it."""

    BINDINGS = bindings("progress")
    where: ClassVar[str] = "progress"

    def __init__(self, feed: Feed, run: Run) -> None:
        super().__init__()
        self._feed = feed
        self._run = run
        self._answered = 0

    def compose(self) -> ComposeResult:
        """Steps, events, and the question."""
        yield from compose_head(self._feed, self._run.plan.title, self._run.id)
        with VerticalScroll(id="page"):
            yield TextBlock(self._steps, id="text")
        yield TextBlock(self._state, id="question")
        yield KeyBar("progress")

    def on_mount(self) -> None:
        """Follow the run."""
        self.run_worker(self._follow(), exclusive=True)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable only the choices that the run offers now."""
        return action != "decide" or (bool(parameters) and parameters[0] in self._choices)

    def action_decide(self, choice: str) -> None:
        """Send the choice to the run, if necessary after a question."""

        def answered(yes: bool | None) -> None:
            if yes and choice in self._choices:
                self._answered = len(self._run.events)
                self._run.decide(choice)
                self._show()

        if choice in SURE:
            asks, button = SURE[choice]
            self.app.push_screen(Question(asks, button, "Cancel"), answered)
        else:
            answered(True)

    def action_back(self) -> None:
        """Close the screen; the run continues."""
        self.dismiss()

    @property
    def _choices(self) -> tuple[str, ...]:
        events = self._run.events
        asked = events and self._run.outcome is None and len(events) > self._answered
        return events[-1].choices if asked else ()

    async def _follow(self) -> None:
        async for _ in self._run.follow():
            self._show()
        self._show()

    def _show(self) -> None:
        self.query_one("#text", TextBlock).show(self._steps)
        self.query_one("#question", TextBlock).show(self._state)
        self.query_one(KeyBar).redraw()

    def _steps(self, width: int) -> list[Content]:
        lines = [
            *step_lines(self._run.plan, self._run.events, width),
            Content(""),
            heading("EVENTS, newest first", width),
        ]
        return lines + [event_line(event, width) for event in reversed(self._run.events)]

    def _state(self, width: int) -> list[Content]:
        if self._run.outcome is not None:
            word = OUTCOME[self._run.outcome]
            says = self._run.events[-1].says if self._run.events else ""
            return [
                heading("RESULT", width),
                line(Cell(f" {word.text}{CONSEQUENCES.get(self._run.outcome, '')}", word.style)),
                paragraph((Cell("   "),), says, width),
                *([line(Cell(ROLL_BACK_OR_RESUME, CHANGING))] if self._run.outcome is Outcome.PARTIAL else []),
            ]
        if not self._choices:
            says = "running: Esc closes this screen, R on the dashboard reopens it"
            return [paragraph((Cell(" ► ", CHANGING),), says, width, CHANGING)]
        asks = self._run.events[-1].question
        return [
            paragraph((Cell(" INPUT NEEDED ", LOUD), Cell(" ")), asks, width, STRONG),
            *(
                paragraph((Cell(f"   {keys}  ", KEY), Cell(f"{command.title:<14}", STRONG)), command.help, width)
                for keys, command in keymap_of(self.app).listed("progress")
                if any(command.action.endswith(f"decide({choice!r})") for choice in self._choices)
            ),
        ]


def step_lines(plan: Plan, events: Sequence[Event], width: int) -> list[Content]:
    """Each step of a plan with its state and its latest event."""
    lines = [heading("STEPS", width)]
    for number, step in enumerate(plan.steps, 1):
        own = [event for event in events if event.step == number]
        word = EVENT[own[-1].kind] if own else WAITING
        lines.append(paragraph((Cell(f"  {number}  {word.text:<10} ", word.style),), step.does, width, STRONG))
        if own and not own[-1].says.endswith(step.does):
            lines.append(paragraph((Cell(f"{'':16}"),), own[-1].says, width))
    return lines


def event_line(event: Event, width: int) -> Content:
    """One event with its time and step."""
    word = EVENT[event.kind]
    step = f"step {event.step}  " if event.step else ""
    lead = (Cell(f"  {format_clock(event.at)}  ", QUIET), Cell(f"{word.text:<10} ", word.style), Cell(step, QUIET))
    return paragraph(lead, event.says, width)
