"""A running runbook: its stages, the current stage, the live cluster, and the question to answer."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical, VerticalScroll
from textual.content import Content
from textual.screen import Screen
from textual.widgets import Button, Input

from console.change.engine.run import Confirmation
from console.change.runbook.operator import CONTINUE, Answer, Asks, Way
from console.cluster.text import clean
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.confirm import ConfirmDialog
from console.tui.screens.dashboard import text as dashboard_text
from console.tui.screens.dashboard.screen import TIERS, WIDE
from console.tui.screens.dashboard.tables import SHEETS
from console.tui.screens.head import titled
from console.tui.screens.plan.parameters import field
from console.tui.screens.plan.screen import ConfirmButton, ConfirmInput
from console.tui.screens.runbooks.offer import Offered
from console.tui.screens.runbooks.stages import progress_lines
from console.tui.screens.runbooks.text import event_lines, now, stage_lines, state
from console.tui.screens.text import Question, fits
from console.tui.screens.verdict import VerdictLine
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.styled_text import WARN, Cell, heading, line
from console.tui.widgets.table import Table

FOUND_MOST = 8
"""The maximum number of lines of findings, and of events."""
STAGES_MOST = 14
"""The maximum number of lines in the list of stages."""
BUTTONS = {"question": "Yes, continue", "manual": "Done, continue"}
SURE: dict[Way, tuple[str, str]] = {
    "stop": ("Stop the runbook? Completed changes remain, and the run can be resumed later.", "Stop the runbook"),
    "unwind": (
        "Stop the runbook and roll back its changes, newest first? Each rollback is a plan that you confirm.",
        "Stop and roll back",
    ),
}
"""The question before each action, and the label of its button."""


class RunbookRunScreen(Screen[None]):
    """Follows a runbook and sends the answers; closing this screen does not stop it."""

    BINDINGS = bindings("guided")
    AUTO_FOCUS = ""  # focus would scroll the page; it gets the focus with each question
    where: ClassVar[str] = "guided"

    def __init__(self, feed: Feed, guide: RunbookDriver) -> None:
        super().__init__()
        self._feed = feed
        self._guide = guide
        self._asked: Asks | None = None
        """The question that the form shows."""
        self._offered: Offered | None = None
        self._outdated = ""
        """Why the plan to confirm must be made again; empty when it is current."""

    def compose(self) -> ComposeResult:
        """The runbook, the live cluster, and the answer."""
        yield TextBlock(self._title, id="title", fixed=True)
        yield VerdictLine(self._feed)
        with VerticalScroll(id="guided", can_focus=False):
            with Vertical(id="runbook"):
                yield TextBlock(self._stages, id="stages")
                with VerticalScroll(id="page", can_focus=True):
                    yield TextBlock(self._page, id="text")
            with Vertical(id="cluster"):
                for tier in TIERS:
                    table = Table(tier, tells_changes=True)
                    table.can_focus = False  # Tab goes to the form
                    yield table
                yield TextBlock(self._found, id="found")
        with Vertical(id="form"):
            yield TextBlock(self._state, id="state")
            yield from field("confirm", ConfirmInput(name="confirm", compact=True), ())
            with Horizontal(id="buttons"):
                yield Button("No, stop the runbook", id="no", compact=True)
                yield ConfirmButton("Yes, continue", id="go", compact=True)
        yield KeyBar("guided")

    def on_mount(self) -> None:
        """Follow the runbook and the cluster."""
        self.set_class(self.app.size.width >= WIDE, "wide")
        self._guide.changed.subscribe(self, lambda _: self._show())
        self._feed.changed.subscribe(self, lambda _: self._show())
        self._ask()
        self._show()

    def on_resize(self) -> None:
        """Arrange the parts for the new size."""
        self.set_class(self.size.width >= WIDE, "wide")
        self._show()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable the actions that are possible now; letters that are typed into a field are no commands."""
        if action in ("way", "pause", "carry_on") and isinstance(self.focused, Input):
            return False
        run, asks = self._guide.run, self._guide.asks
        going = self._guide.going and run is not None
        if action == "way":
            way = str(parameters[0])
            if asks is not None and way in asks.ways:
                return asks.kind == "problem" or way != CONTINUE
            ends = way == "stop" or (way == "unwind" and run is not None and not run.progress.unwinding)
            return going and not self._guide.ending and ends
        if action in ("pause", "carry_on"):
            return going and run is not None and run.paused is (action == "carry_on")
        return action != "progress" or (self._feed.session.run is not None and self._feed.session.run.outcome is None)

    def action_way(self, way: Way) -> None:
        """Answer a problem; stopping and rolling back need a confirmation."""
        asks, task = self._guide.asks, self._guide.task
        title = task.title if task else "this stage"
        if way in ("stop", "unwind"):
            says, word = SURE[way]
            self.app.push_screen(
                Question(says, word, "Cancel"), lambda yes: self._guide.end(way, "the operator") if yes else None
            )
        elif way == "skip":
            self.app.push_screen(
                ConfirmDialog(f"Skip {title}.", "Skip this stage"),
                lambda yes: self._guide.reply(asks, Answer(way="skip", reason=yes.reason)) if yes else None,
            )
        else:
            self._guide.reply(asks, Answer(way=way))

    def action_pause(self) -> None:
        """Pause before the next stage."""
        if self._guide.run is not None:
            self._guide.run.pause()
            self._show()

    def action_carry_on(self) -> None:
        """End the pause."""
        if self._guide.run is not None:
            self._guide.run.carry_on()
            self._show()

    def action_back(self) -> None:
        """Close the screen; the runbook continues."""
        self.dismiss()

    def on_input_submitted(self) -> None:
        """Confirm in the confirmation field."""
        self._go()

    def on_button_pressed(self, event: Button.Pressed) -> None:
        """Continue or stop."""
        event.stop()
        if event.button.id == "no":
            self.action_way("stop")
        else:
            self._go()

    def _go(self) -> None:
        asks, run = self._asked, self._guide.run
        if asks is None or run is None or self._outdated or not fits(self.app.size):
            return
        if asks.plan is None:
            self._guide.reply(asks, Answer(way=CONTINUE))
            return
        typed, words = self.query_one(ConfirmInput), asks.plan.confirm_words
        if words is not None and typed.value != words:
            typed.focus()
            return
        # `again`: the previous stage may have changed the replica set a moment ago.
        yes = Confirmation(run.progress.reason, words=words, plan_hash=asks.plan.hash, again=True, interactive=True)
        self._guide.reply(asks, Answer(way=CONTINUE, confirmation=yes))

    def _show(self) -> None:
        if not self.is_mounted:
            return
        if self._guide.asks is not self._asked:
            self._asked = self._guide.asks
            self._ask()
        self._outdated = self._offered.outdated if self._offered is not None else ""
        if self._offered is not None:
            self.query_one("#buttons").display = not self._outdated
            self.query_one("#field-confirm").display = (
                not self._outdated and self._offered.plan.confirm_words is not None
            )
        for id in ("title", "stages", "text", "found", "state"):
            self.query_one(f"#{id}", TextBlock).draw_again()
        if self._feed.snapshot is not None:
            for tier in TIERS:
                table = self.query_one(f"#{tier}", Table)
                table.show(SHEETS[tier](self._feed.snapshot))
                table.styles.height = table.lines + 1
        self.query_one("#stages").display = self.has_class("wide")
        self.query_one(KeyBar).redraw()

    def _ask(self) -> None:
        """Reset the form for a new question."""
        asks = self._asked
        self._offered = Offered.of(self._feed.session, asks)
        words = asks.plan.confirm_words if asks is not None and asks.plan is not None else None
        self.query_one(ConfirmInput).value = ""
        self.query_one("#field-confirm").display = words is not None
        self.query_one("#says-confirm", TextBlock).show(
            lambda _: [line(Cell(f"type {words} to confirm", WARN))] if words is not None else []
        )
        go = self.query_one("#go", ConfirmButton)
        go.display = asks is not None and asks.kind != "problem"
        self.query_one("#no").display = asks is not None and asks.kind in BUTTONS
        self.query_one("#buttons").display = go.display
        if asks is not None:
            go.label = Content(clean(asks.plan.title) if asks.plan is not None else BUTTONS.get(asks.kind, ""))
        (self.query_one("#page") if words is None else self.query_one(ConfirmInput)).focus(scroll_visible=False)
        for id in ("#page", "#guided"):  # on a narrow terminal, the outer one scrolls
            self.query_one(id, VerticalScroll).scroll_home(animate=False)

    def _title(self, width: int) -> list[Content]:
        run = self._guide.run
        return [titled(self._guide.title, self._feed, width, run.progress.id if run else "")]

    def _stages(self, width: int) -> list[Content]:
        if self._guide.run is None:
            return []
        lines, here = progress_lines(self._guide.run.progress, now(self._guide), width)
        if len(lines) <= STAGES_MOST:
            return [heading("STAGES", width), *lines]
        first = max(0, min(here - STAGES_MOST // 2, len(lines) - STAGES_MOST))
        more = f"STAGES, lines {first + 1} to {first + STAGES_MOST} of {len(lines)}"
        return [heading(more, width), *lines[first : first + STAGES_MOST]]

    def _page(self, whole: int) -> list[Content]:
        width = whole - 1  # text next to the scrollbar is hard to read
        lines = stage_lines(self._guide, self._feed.snapshot, width)
        if self._guide.run is not None and not self.has_class("wide"):
            lines += [heading("STAGES", width), *progress_lines(self._guide.run.progress, now(self._guide), width)[0]]
        return [*lines, *event_lines(self._guide, width)]

    def _found(self, width: int) -> list[Content]:
        """The findings and the events."""
        snapshot = self._feed.snapshot
        if snapshot is None:
            return []
        return [
            *dashboard_text.findings(snapshot, width, FOUND_MOST),
            Content(""),
            *dashboard_text.event_lines(self._feed.events, width, FOUND_MOST),
        ]

    def _state(self, width: int) -> list[Content]:
        return state(self, self._guide, self._outdated, width)
