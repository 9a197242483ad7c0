"""The plan screen: shows a plan and starts it after a confirmation that depends on its impact."""

import time
from collections.abc import Mapping
from typing import ClassVar

from textual import events
from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical, VerticalScroll
from textual.content import Content
from textual.geometry import Size
from textual.reactive import reactive
from textual.widgets import Button, Input

from console.change.engine.run import Confirmation, Run
from console.change.model.action import Value
from console.change.model.plan import PlanError
from console.change.planning.registry import action_named
from console.cluster.analysis.whatif import Grade
from console.cluster.snapshot import Snapshot
from console.tui import shell_command as equivalent
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.form import CONFIRM, Form, why
from console.tui.screens.head import titled
from console.tui.screens.plan.override import missing_lease, override
from console.tui.screens.plan.parameters import ParameterFields, field
from console.tui.screens.plan.text import confirm_line, plan_lines
from console.tui.screens.text import fits
from console.tui.screens.verdict import VerdictLine
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.styled_text import DOWN, LOUD, STRONG, WARN, Cell, line, paragraph
from console.tui.widgets.text_field import TextField

EXPIRES_S = 120.0
"""A plan older than this must be read again before it can be confirmed."""
DELIBERATE_S = 0.3
"""Enter is ignored for this time after the button or the confirmation field gets the focus."""
AGAIN = "Press Enter again: "


def _deliberate(focused_s: float) -> bool:
    """Whether Enter may confirm, by the time since the focus was received.

    A terminal without bracketed paste sends pasted text as keys: a tab and a newline in it must not confirm.
    """
    return time.monotonic() - focused_s >= DELIBERATE_S


class ConfirmInput(TextField):
    """The field for the confirmation text, which must be typed: pasting is refused, also as keys."""

    _focused_s = float("inf")

    def _on_focus(self, event: events.Focus) -> None:
        self._focused_s = time.monotonic()
        super()._on_focus(event)

    async def action_submit(self) -> None:
        """Enter."""
        if _deliberate(self._focused_s):
            await super().action_submit()
        else:
            self.notify("Enter ignored: the field was only just selected. Press Enter again.", markup=False, timeout=4)

    def _on_paste(self, event: events.Paste) -> None:
        event.stop()
        event.prevent_default()
        self.notify("Pasting is disabled here. Type the text to confirm.", severity="warning", markup=False)


class ConfirmButton(Button):
    """A button that ignores Enter until it has had the focus for `DELIBERATE_S`, and then asks for it again."""

    asks_again: reactive[bool] = reactive(False, layout=True)
    """Whether Enter was ignored."""
    _focused_s = float("inf")

    def _on_focus(self, event: events.Focus) -> None:
        self._focused_s = time.monotonic()
        super()._on_focus(event)

    def on_blur(self) -> None:
        """Show only the label."""
        self.asks_again = False

    def action_press(self) -> None:
        """Enter."""
        self.asks_again = not _deliberate(self._focused_s)
        if not self.asks_again:
            super().action_press()

    def watch_label(self) -> None:
        """Fit the width to the new label."""
        self.refresh(layout=True)

    def get_content_width(self, container: Size, viewport: Size) -> int:
        """The width of the shown text, with a column on each side."""
        return self.render().cell_length + 2

    def render(self) -> Content:
        """The label, after the request to press Enter again."""
        label = Content.from_text(self.label, markup=False)
        return Content.assemble(AGAIN, label) if self.asks_again else label


class PlanScreen(Form[Run | None]):
    """One plan; returns the run that it started, or None."""

    BINDINGS = bindings("plan")
    AUTO_FOCUS = "#cancel"  # of a plan that cannot be started; else the first field to fill in
    where: ClassVar[str] = "plan"

    def __init__(self, feed: Feed, action: str, target: str, given: Mapping[str, Value]) -> None:
        super().__init__()
        self._feed = feed
        self._parameters = ParameterFields(feed.session, action, target, given)
        self._mistake = ""
        self._expired = False
        self._possible = False
        """Whether the plan could be confirmed when it was last shown."""
        self._startable = False
        """Whether the plan could be started at any time since this screen was opened."""
        self._begun = False
        self._read = self._now = self._parameters.plan()
        self._overruled = override(feed.session, self._read)

    def compose(self) -> ComposeResult:
        """The plan, its parameters, the reason, the confirmation."""
        yield TextBlock(self._title, id="title", fixed=True)
        yield VerdictLine(self._feed)
        with VerticalScroll(id="page", can_focus=True):
            yield TextBlock(self._page, id="text")
        with Vertical(id="form"):
            yield TextBlock(self._state, id="state")
            yield self._parameters
            yield from field("reason", TextField(name="reason", compact=True), ("saved in the journal",))
            yield from field("confirm", ConfirmInput(name=CONFIRM, compact=True), ())
            yield TextBlock(self.same, id="same", fixed=True)
            with Horizontal(id="buttons"):
                yield Button("Cancel", id="cancel", compact=True)
                yield ConfirmButton(Content(self._read.title), id="go", compact=True)
        yield KeyBar("plan")

    def on_mount(self) -> None:
        """Follow the cluster and start the timer; older notices would take lines from the plan."""
        self.app.clear_notifications()
        self._feed.changed.subscribe(self, self._look_again)
        self._age = self.set_timer(EXPIRES_S, self._expire)
        self._feed.session.settle(self._read)
        self._show()
        if not self._feed.session.read_only and not self._parameters.enter() and not self._obstacle:
            self.set_focus(self._field("reason"))

    def on_input_changed(self, event: Input.Changed) -> None:
        """Make a new plan when a parameter changes; while somebody types, the plan does not expire."""
        self._age.reset()
        name = str(event.input.name)
        if name == "reason":
            self.query_one("#says-reason", TextBlock).show(why)
        if self._parameters.give(name, event.value):
            self._make()
        self._show()

    def action_again(self) -> None:
        """Make the plan again from the current state of the cluster."""
        self._make()
        self._expired = False
        self._age.stop()
        self._age = self.set_timer(EXPIRES_S, self._expire)
        self.query_one(ConfirmInput).value = ""
        self.query_one("#page").scroll_home(animate=False)
        self._show()

    @property
    def copied(self) -> str:
        """The command that runs this plan."""
        return equivalent.change(self._now, self._reason, self._overruled.words, self._overruled.options)

    @property
    def _reason(self) -> str:
        return self._field("reason").value if self.is_mounted else ""

    @property
    def missing(self) -> list[Input]:
        """The fields that must be filled in before the plan can start."""
        if self._obstacle:
            return self._parameters.settings if self._obstacle == self._parameters.incomplete else []
        reason, confirm = self._field("reason"), self._field("confirm")
        missing = [] if reason.value.strip() else [reason]
        if self.query_one("#field-confirm").display and confirm.value != self._overruled.words:
            missing.append(confirm)
        return missing

    @property
    def _obstacle(self) -> str:
        """Why this plan cannot be confirmed; empty when it can."""
        if why := self._mistake or self._refused:
            return why
        return "" if self._now.steps else self._parameters.incomplete or "No change needed"

    @property
    def _refused(self) -> str:
        session = self._feed.session
        if session.read_only:
            return f"No changes possible: {session.journal_problem or 'this session is read-only'}"
        failed = len(self._now.refusals)
        if not failed and (reason := missing_lease(session)) and action_named(self._now.action).needs_lease:
            return f"Not possible without the lease: {reason}"
        return f"Refused: {failed} of {len(self._now.checks)} checks failed" if failed else ""

    @property
    def _outdated(self) -> str:
        """Why the plan must be read again; empty when it is still current."""
        if self._now.hash != self._read.hash:
            return f"The cluster has changed: {self._read.difference(self._now)}."
        if self._now.confirm_words != self._read.confirm_words:
            return f"The impact has changed to {self._now.impact.grade}: {self._now.impact.says}."
        return f"This plan is more than {EXPIRES_S:g} s old." if self._expired else ""

    def _look_again(self, _: Snapshot) -> None:
        if not self._mistake:
            try:
                self._now = self._parameters.plan()
                safer = self._now.hash == self._read.hash and self._now.impact.grade is Grade.SAFE
                if self._read.refusals or safer:  # what was read was refused, or a warning that is no longer true
                    self._read = self._now
            except PlanError as error:
                self._mistake = str(error)
        self._show()

    def _make(self) -> None:
        try:
            self._read = self._now = self._parameters.plan()
            self._mistake = ""
        except PlanError as error:  # a form has fields, not options
            self._mistake = f"{error.parameter}: {error.problem}" if error.parameter else error.problem

    def _expire(self) -> None:
        self._expired = True
        self._show()

    def _go(self) -> None:
        if self._begun or self._obstacle or self._outdated or not fits(self.app.size):
            self._show()  # it says what prevents the start
            return
        if not self._reason.strip():
            self.want_reason()
            return
        typed, overruled = self.query_one(ConfirmInput), override(self._feed.session, self._read)
        if overruled.words is not None and typed.value != overruled.words:
            typed.focus()
            return
        self._begun = True  # a second Enter may already be queued
        confirmation = Confirmation(
            reason=self._reason.strip(),
            words=overruled.words,
            plan_hash=self._read.hash,
            without_lease=overruled.without_lease,
            again=overruled.again,
            interactive=True,
        )
        self.dismiss(self._feed.session.start(self._read, confirmation))

    def _show(self) -> None:
        self._overruled = override(self._feed.session, self._read)
        words = self._overruled.words
        possible = not self._obstacle and not self._outdated
        # A field must not appear or vanish while someone types: text would go to another one.
        self._startable |= self._obstacle in ("", self._mistake, self._parameters.incomplete)
        self.query_one("#field-reason").display = self._startable
        self.query_one("#field-confirm").display = self._startable and words is not None
        self.query_one("#go", Button).display = possible
        self.query_one("#go", Button).label = Content(self._read.title)
        self._parameters.show(self._now)
        self.query_one("#same").display = not self._obstacle
        self.query_one("#says-confirm", TextBlock).show(
            lambda _: [line(Cell(f"type {words} to confirm", WARN))] if words is not None else []
        )
        self.query_one("#title", TextBlock).show(self._title)
        self.query_one("#text", TextBlock).show(self._page)
        self.query_one("#state", TextBlock).show(self._state)
        self.query_one("#same", TextBlock).show(self.same)
        if possible and not self._possible and (self.focused is None or self.focused.id == "cancel"):
            self.set_focus(next(iter(self.missing), self.query_one("#go")))
        self._possible = possible

    def _page(self, width: int) -> list[Content]:
        return plan_lines(self._now, width, self.copied, incomplete=bool(self._parameters.incomplete))

    def _title(self, width: int) -> list[Content]:
        plan = self._read
        title = plan.title if plan.steps or not self._parameters.incomplete else f"{plan.action} {plan.target}"
        return [titled(title, self._feed, width)]

    def _state(self, width: int) -> list[Content]:
        if self._obstacle and self._obstacle == self._parameters.incomplete:
            return [paragraph((Cell(" ► ", STRONG),), self._obstacle, width, STRONG)]
        if self._obstacle:
            return [paragraph((Cell(" ■ ", DOWN),), self._obstacle, width, DOWN)]
        if self._outdated:
            return [
                paragraph(
                    (Cell(" ! ", LOUD), Cell(" ")), f"{self._outdated} Press Ctrl+R to update the plan.", width, WARN
                )
            ]
        return [confirm_line(self._read, self._overruled, width)]
