"""A running runbook: its stages, the current stage, the live cluster, and the question to answer."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical, VerticalScroll
from textual.content import Content
from textual.events import Key
from textual.screen import Screen
from textual.widgets import Button, Input

from console.base.values.text import clean
from console.change.actions.nodes import run_command
from console.change.engine.run import Confirmation
from console.change.review.shown_plan import ShownPlan
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, OperatorChoice, StageQuestion
from console.presentation.card import present_card
from console.presentation.change_marks import ANY_TIER, ChangeMarks, MarkedRow, mark_targets
from console.presentation.lines import capitalize, drop_blank_lines
from console.tui.commands import COMMANDS_BY_ID, make_bindings, make_finder_bindings
from console.tui.feed import SnapshotFeed
from console.tui.form import compose_field, draw_confirm_prompt
from console.tui.keymap import get_keymap
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.confirm import ConfirmDialog
from console.tui.screens.dashboard.card import draw_card
from console.tui.screens.dashboard.text import draw_events_panel
from console.tui.screens.runbooks.layout import RunbookLayout
from console.tui.screens.runbooks.stages import list_progress_rows
from console.tui.screens.runbooks.status import draw_run_keys, draw_status
from console.tui.screens.runbooks.text import (
    BLANK_LINE,
    describe_page,
    draw_clients_so_far,
    draw_details,
    draw_stage,
    get_active_stage,
)
from console.tui.screens.text import QuestionDialog
from console.tui.screens.title import compose_header
from console.tui.screens.too_small import is_terminal_large_enough
from console.tui.widgets.common import KeyBar, TextBlock, redraw_text_blocks
from console.tui.widgets.fields import ConfirmButton, ConfirmInput, ignore_keys_typed_ahead
from console.tui.widgets.panel import draw_with_heading
from console.tui.widgets.styled_text import format_duration

MAX_CARD_LINES = 9
MAX_EVENT_LINES = 14
CONTINUE_LABELS = {"question": "Yes, continue", "manual": "Done, continue"}
CONFIRM_QUESTIONS: dict[OperatorChoice, tuple[str, str]] = {
    "stop": ("Stop the runbook? Completed changes remain, and the run can be resumed later.", "Stop the runbook"),
    "unwind": (
        "Stop the runbook and roll back its changes, newest first? Each rollback is a plan that you confirm.",
        "Stop and roll back",
    ),
}
"""The question before each action, and the label of its button."""
SCROLL_BINDINGS: list[BindingType] = [
    Binding("up", "app.scroll_page(-1)", show=False),
    Binding("down", "app.scroll_page(1)", show=False),
]
"""The keys that scroll the page. The button has the focus, so the page does not get them itself."""


class StageConfirmInput(ConfirmInput):
    """The confirmation field of a stage.

    While it is empty, the key that stops the runbook works, unless the expected name begins with that key.
    """

    expected_text = ""

    async def _on_key(self, event: Key) -> None:
        stop = COMMANDS_BY_ID["guided.stop"]
        is_stop_key = event.character in get_keymap(self.app).format_keys(stop).split()
        if is_stop_key and not self.value and event.character != self.expected_text[:1]:
            event.stop()
            event.prevent_default()
            await self.screen.run_action(stop.action)


class RunbookRunScreen(Screen[None]):
    """Follows a runbook and sends the answers; closing this screen does not stop it."""

    BINDINGS = make_bindings("guided") + make_finder_bindings() + SCROLL_BINDINGS
    AUTO_FOCUS = ""  # each question sets the focus
    key_scope: ClassVar[str] = "guided"

    def __init__(self, feed: SnapshotFeed, driver: RunbookDriver) -> None:
        super().__init__()
        self._feed = feed
        self._driver = driver
        self._question: StageQuestion | None = None
        """The question that the form shows."""
        self._stale_reason = ""
        """Why the plan to confirm must be made again; empty when it is current."""
        self._shows_details = False
        self._page = VerticalScroll(TextBlock(self._draw_page, id="text"), id="page", can_focus=True)
        self._runbook_layout = RunbookLayout(feed, self._page, self._make_form())

    def compose(self) -> ComposeResult:
        yield from compose_header(
            self._feed, self._driver.title, self._driver.run.progress.id if self._driver.run else ""
        )
        yield self._runbook_layout
        yield KeyBar("guided")

    def _make_form(self) -> Vertical:
        return Vertical(
            TextBlock(lambda width: draw_status(self, self._driver, self._stale_reason, width), id="state"),
            *compose_field("confirm", StageConfirmInput(name="confirm", compact=True), ()),
            Horizontal(
                Button("No, stop", id="no", compact=True),
                ConfirmButton("Yes, continue", id="go", compact=True),
                id="buttons",
            ),
            id="form",
        )

    def on_mount(self) -> None:
        self._driver.change_signal.subscribe(self, lambda _: self._show())
        self._feed.change_signal.subscribe(self, lambda _: self._show())
        self.screen_layout_refresh_signal.subscribe(self, self._fit_page)
        self.watch(self, "focused", self._show_keys, init=False)
        self._reset_form()
        self._show()

    def on_screen_resume(self) -> None:
        """Ignore keys that were typed ahead: a second Enter for a dialog must not confirm the stage below it."""
        ignore_keys_typed_ahead(self)

    @property
    def manual_topic(self) -> str:
        plan = self._driver.plan
        return plan.action if plan and plan.action != run_command.NAME else "runbooks"

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable the actions that are possible now; letters that are typed into a field are no commands."""
        is_typing = isinstance(self.focused, Input) and (self.focused.value or parameters != ("stop",))
        if action in ("answer", "pause", "unpause") and is_typing:
            return False
        run = self._driver.run
        question = self._driver.question
        active = self._driver.is_active and run is not None
        if action == "answer":
            choice = str(parameters[0])
            if question is not None and choice in question.choices:
                return question.kind == "problem" or choice != CONTINUE_CHOICE
            can_end = choice == "stop" or (choice == "unwind" and run is not None and not run.progress.is_rolling_back)
            return active and not self._driver.requested_end and can_end
        if action == "focus_answer":
            return question is not None and not (
                question.kind == "problem" or question.is_no_by_default or self._stale_reason
            )
        if action == "scroll_pages":
            return self._page.max_scroll_y > 0
        if action in ("pause", "unpause"):
            return active and run is not None and run.paused is (action == "unpause")
        return action != "show_progress" or bool(self._feed.session.open_runs)

    @property
    def key_titles(self) -> dict[str, str]:
        """The title `refresh` in place of `retry` while a plan is shown, because that plan has not run yet."""
        return {"guided.again": "refresh"} if self._question and self._question.plan else {}

    def action_answer(self, choice: OperatorChoice) -> None:
        """Answer a problem; stopping and rolling back need a confirmation."""
        question = self._driver.question
        task = self._driver.task
        title = task.label if task else "this stage"

        def skip(answer: Confirmation | None) -> None:
            if answer:
                self._driver.submit_answer(question, Answer(choice="skip", reason=answer.reason))

        if choice in ("stop", "unwind"):
            message, label = CONFIRM_QUESTIONS[choice]
            self.app.push_screen(
                QuestionDialog(message, label, "Cancel"),
                lambda yes: self._driver.request_end(choice, "the operator") if yes else None,
            )
        elif choice == "skip":
            self.app.push_screen(ConfirmDialog(f"Skip '{title}'?", "Skip this stage"), skip)
        else:
            self._driver.submit_answer(question, Answer(choice=choice))

    def action_focus_answer(self) -> None:
        """Move the focus to where the next Enter answers the question."""
        if question := self._question:
            button = self.query_one("#no" if question.is_no_by_default else "#go")
            self.set_focus(self.query_one(ConfirmInput) if question.text_to_type else button, scroll_visible=False)

    def action_toggle_details(self) -> None:
        self._shows_details = not self._shows_details
        self._page.scroll_home(animate=False)
        self._show()

    def action_scroll_pages(self, pages: int) -> None:
        self._page.scroll_relative(y=pages * max(1, self._page.size.height - 1), animate=False)

    def action_pause(self) -> None:
        """Pause before the next stage."""
        if self._driver.run is not None:
            self._driver.run.pause()
            self._show()

    def action_unpause(self) -> None:
        """End the pause."""
        if self._driver.run is not None:
            self._driver.run.unpause()
            self._show()

    def action_back(self) -> None:
        """Close the screen; the runbook continues."""
        self.dismiss()

    def on_input_changed(self) -> None:
        self._show_keys()

    def on_input_submitted(self) -> None:
        """Confirm in the confirmation field."""
        self._submit()

    def on_button_pressed(self, event: Button.Pressed) -> None:
        """Continue or stop."""
        event.stop()
        if event.button.id == "no":
            self.action_answer("stop")
        else:
            self._submit()

    def _submit(self) -> None:
        question = self._question
        run = self._driver.run
        if question is None or run is None or self._stale_reason or not is_terminal_large_enough(self.app.size):
            return
        field = self.query_one(ConfirmInput)
        if answer := question.confirm(run.progress.reason, field.value):
            self._driver.submit_answer(question, answer)
        else:
            field.focus()

    def _follow_plan(self, shown: ShownPlan) -> None:
        session = self._feed.session
        with session.keep_snapshot():
            if not shown.needs_recheck(session.snapshot):
                session.keep_reading_for(shown.latest)
            elif shown.can_recheck_in_background:
                self.run_worker(shown.recheck_in_background())  # the next snapshot shows its result
            else:
                shown.recheck()

    def _show(self) -> None:
        if not self.is_attached:
            return
        if self._driver.question is not self._question:
            self._question = self._driver.question
            self._stale_reason = ""
            self._shows_details = False  # the next question must not be hidden
            self._reset_form()
        was_stale = bool(self._stale_reason)
        self._stale_reason = ""
        if self._question and (shown := self._question.shown_plan):
            self._follow_plan(shown)
            self._stale_reason = shown.stale_reason or ""
            self.query_one("#buttons").display = not self._stale_reason
            self.query_one("#field-confirm").display = bool(self._question.text_to_type) and not self._stale_reason
            if was_stale and not self._stale_reason:
                self._reset_form()  # the hidden field has lost the focus, so the letters of a name would be commands
        has_ended = self._driver.run is not None and not self._driver.is_active
        self.query_one("#state").display = bool(self._driver.problem) or not has_ended
        redraw_text_blocks(self, "text", "state")
        self._runbook_layout.show_cluster(self._mark_nodes())
        self._runbook_layout.widen_page(self._shows_details)
        self._show_stages()
        self._show_keys()

    def _show_stages(self) -> None:
        driver = self._driver
        if driver.run is None or driver.outlook is None:
            return
        active = get_active_stage(driver)
        title = capitalize(driver.time_left or f"STAGES  {format_duration(driver.elapsed_s)} so far")
        rows = list_progress_rows(driver.run.progress, driver.outlook.expected_targets, active)
        self._runbook_layout.stages.show_rows(rows, title if driver.is_active else "STAGES")
        following = driver.outlook.find_next_task(active.key, self._feed.session.snapshot) if driver.is_active else None
        self._runbook_layout.show_titles(describe_page(driver), f"next: {following.label}" if following else "")

    def _show_keys(self) -> None:
        self._runbook_layout.stages.border_subtitle = draw_run_keys(self) or None
        self.query_one(KeyBar).redraw()

    def _mark_nodes(self) -> ChangeMarks:
        driver = self._driver
        if not driver.is_active or driver.task is None:
            return ChangeMarks()
        if driver.plan:
            return mark_targets(driver.plan)
        return ChangeMarks(tuple(MarkedRow(ANY_TIER, name) for name in driver.task.nodes))

    def _reset_form(self) -> None:
        """Reset the form for a new question."""
        question = self._question
        expected = question.text_to_type if question else None
        field = self.query_one(StageConfirmInput)
        field.value = ""
        field.expected_text = expected or ""
        self.query_one("#field-confirm").display = expected is not None
        self.query_one("#says-confirm", TextBlock).show(lambda _: draw_confirm_prompt(expected))
        button = self.query_one("#go", ConfirmButton)
        button.display = question is not None and question.kind != "problem"
        self.query_one("#no").display = question is not None and question.kind in CONTINUE_LABELS
        self.query_one("#buttons").display = button.display
        if question is not None:
            label = clean(question.plan.title) if question.plan else CONTINUE_LABELS.get(question.kind, "")
            button.label = Content(label)
        ignore_keys_typed_ahead(self)
        if button.display:
            self.action_focus_answer()
        else:
            self.set_focus(self._page, scroll_visible=False)
        self._page.scroll_home(animate=False)

    def _fit_page(self, _: object) -> None:
        redraw_text_blocks(self, "text")
        self.query_one(KeyBar).redraw()

    def _draw_page(self, full_width: int) -> list[Content]:
        """Draw the current stage, or the details.

        Blank lines and the figures so far give way if the stage needs the room.
        """
        width = full_width - 1  # text next to the frame is hard to read
        driver = self._driver
        if self._shows_details:
            events = draw_events_panel(self._feed.events, width, MAX_EVENT_LINES, self._feed.no_events_text)
            return [*draw_details(driver, width), *self._draw_card(width), *draw_with_heading(events, width)]
        lines = draw_stage(driver, self._feed.snapshot, width)
        has_problem = driver.question is not None and driver.question.kind == "problem"
        if has_problem or not driver.is_active:
            lines += [BLANK_LINE, *self._draw_card(width)]
        rows = _split_rows(lines)
        with_clients = rows + _split_rows(draw_clients_so_far(driver, width))
        height = self._page.size.height
        return drop_blank_lines(with_clients if len(with_clients) <= height else rows, height)

    def _draw_card(self, width: int) -> list[Content]:
        card = present_card(self._feed.snapshot) if self._feed.snapshot else None
        return draw_card(card, width, MAX_CARD_LINES) if card else []


def _split_rows(lines: list[Content]) -> list[Content]:
    return [row for line in lines for row in line.split("\n", allow_blank=True)]
