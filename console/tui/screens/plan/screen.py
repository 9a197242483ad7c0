"""The plan screen: shows a plan and starts it after a confirmation that depends on its impact."""

from collections.abc import Mapping
from enum import Enum, auto
from typing import ClassVar

from msgspec.structs import replace
from textual.app import ComposeResult
from textual.containers import Vertical, VerticalScroll
from textual.content import Content
from textual.widgets import Button, Input

from console.change.engine.run import Run
from console.change.planning.host_checks import list_questions
from console.change.review.shown_plan import ShownPlan
from console.change.values.action import ParameterValue
from console.change.values.plan import Plan
from console.cluster.snapshot import Snapshot
from console.cluster.verdict.verdict import Condition
from console.presentation.change_marks import mark_targets
from console.presentation.field_names import name_fields, name_fields_in_plan
from console.presentation.lines import drop_blank_lines
from console.presentation.plans import describe_risk, format_form_title
from console.presentation.preparation import format_lines_to_copy
from console.presentation.short_plan import present_short_plan
from console.tui import shell_command as shell
from console.tui.commands import make_bindings
from console.tui.feed import SnapshotFeed
from console.tui.form import CONFIRM_FIELD_NAME, Form, compose_field, draw_confirm_prompt
from console.tui.screens.plan.layout import ChangeLayout
from console.tui.screens.plan.parameters import ParameterFields
from console.tui.screens.plan.text import draw_lines, draw_plan
from console.tui.screens.title import draw_title
from console.tui.screens.too_small import is_terminal_large_enough
from console.tui.screens.verdict import AutoRefreshLine, draw_verdict
from console.tui.widgets import styles
from console.tui.widgets.common import KeyBar, TextBlock, redraw_text_blocks
from console.tui.widgets.fields import ConfirmInput, ignore_keys_typed_ahead
from console.tui.widgets.styled_text import Cell, draw_alert, draw_paragraph, draw_problem, draw_warning

WAITING_TEXT = "Waiting for fresh data; the plan is shown when it has arrived"
FAILED_CHECKS_TEXT = "This plan cannot run while checks fail; they are repeated while it is open"
BRIEF_VERDICT_WIDTH = 40


class Blocker(Enum):
    """Why a plan cannot be confirmed."""

    NO_PLAN = auto()
    WAITING = auto()
    FAILED_CHECKS = auto()
    REFUSED = auto()
    MISSING_VALUE = auto()
    NO_CHANGE = auto()


class PlanScreen(Form[Run | None]):
    """One plan; returns the run that it started, or None."""

    BINDINGS = make_bindings("plan")
    DEFAULT_CSS = """
    PlanScreen .planned .note, PlanScreen #says-reason { visibility: hidden; }
    PlanScreen .planned .here > .note, PlanScreen .here > #says-reason { visibility: visible; }
    PlanScreen .outdated { text-opacity: 50%; }
    """
    AUTO_FOCUS = "#cancel"  # of a plan that cannot be started; else the first field to fill in
    key_scope: ClassVar[str] = "plan"

    def __init__(
        self,
        feed: SnapshotFeed,
        action: str,
        target: str,
        values: Mapping[str, ParameterValue],
        reason: str = "",
        notes: tuple[str, ...] = (),
    ) -> None:
        """Make the first plan. `notes` are shown before those of the plan, such as what a rollback leaves."""
        super().__init__()
        self._notes = notes
        self._feed = feed
        self._proposed_reason = reason
        self._change_layout = ChangeLayout(feed, self._compose_change)
        self._parameters = ParameterFields(feed.session, action, target, values)
        self._can_start = False
        """Whether the plan could be confirmed when it was last shown."""
        self._was_startable = False
        """Whether the plan could be started at any time since this screen was opened."""
        self._started = False
        self._shows_details = False
        self._room = self.app.size.height
        self._shown = ShownPlan(feed.session, self._parameters.make_plan)
        self._required = feed.session.find_required_confirmation(self._shown.plan)

    def compose(self) -> ComposeResult:
        yield TextBlock(self._draw_title, id="title", fixed=True)
        yield AutoRefreshLine(self._feed, self._draw_verdict, "verdict-line")
        yield self._change_layout
        yield KeyBar("plan")

    def _compose_change(self) -> ComposeResult:
        """The plan, its parameters, the reason, the confirmation."""
        with VerticalScroll(id="page", can_focus=True):
            yield TextBlock(self._draw_page, id="text")
        yield TextBlock(self._draw_status, id="state")
        yield self._parameters
        with Vertical(id="form"):
            yield from self.compose_reason(self._proposed_reason)
            yield from compose_field("confirm", ConfirmInput(name=CONFIRM_FIELD_NAME, compact=True), ())
            yield from self.compose_buttons("Run")

    def on_mount(self) -> None:
        """Follow the cluster; older notices would take lines from the plan."""
        self.app.clear_notifications()
        self.screen_layout_refresh_signal.subscribe(self, self._fit_page)
        self._feed.change_signal.subscribe(self, self._follow_cluster)
        self._show()
        if self._shown.is_waiting:
            self.run_worker(self._read_and_recheck())
        may_start = self._blocker in (None, Blocker.WAITING)
        if not self._feed.session.read_only and not self._parameters.focus_first_setting() and may_start:
            self.set_focus(self._get_field("reason"))

    def on_input_changed(self, event: Input.Changed) -> None:
        """Make a new plan when a parameter changes; while somebody types, the plan does not expire."""
        self._shown.postpone_expiry()
        is_current = event.value == event.input.value  # a value that follows another one may have replaced it
        if is_current and self._parameters.set_value(str(event.input.name), event.value):
            self._shown.renew()
        self._show()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer options and pages only if there are any."""
        if action == "show_options":
            return bool(self._parameters.folded_fields)
        if action == "scroll_pages":
            return any(page.max_scroll_y for page in self.query("#page"))
        return super().check_action(action, parameters)

    def action_toggle_details(self) -> None:
        self._shows_details = not self._shows_details
        self.query_one("#page").scroll_home(animate=False)
        self._show()

    def action_show_options(self) -> None:
        """Show the folded options.

        They stay visible from now on: a value that is part of the plan must not be hidden.
        """
        for field in reversed(self._parameters.folded_fields):
            field.display = True
            self.set_focus(field.query_one(Input))
        self._show()

    def action_reload(self) -> None:
        """Make the plan again from the current state of the cluster."""
        self._shown.renew()
        self.query_one(ConfirmInput).value = ""
        self.query_one("#page").scroll_home(animate=False)
        self._show()
        ignore_keys_typed_ahead(self)

    @property
    def plan(self) -> Plan:
        return self._shown.plan

    @property
    def manual_topic(self) -> str:
        return self.plan.action

    @property
    def clipboard_text(self) -> str:
        """The command that runs this plan; for an unprepared host, the lines that prepare it."""
        return format_lines_to_copy(self._shown.latest) or self._run_command

    @property
    def _run_command(self) -> str:
        return shell.format_run_command(
            self._shown.latest, self._reason, self._required.text_to_type, self._required.cli_options
        )

    @property
    def _reason(self) -> str:
        return self._get_field("reason").value if self.is_mounted else ""

    @property
    def incomplete_fields(self) -> list[Input]:
        """The fields that must be filled in before the plan can start."""
        if self._blocker not in (None, Blocker.WAITING):
            return self._parameters.setting_inputs if self._needs_value else []
        reason = self._get_field("reason")
        confirm = self._get_field("confirm")
        missing = [] if reason.value.strip() else [reason]
        if self.query_one("#field-confirm").display and not self._required.accepts(confirm.value):
            missing.append(confirm)
        return missing

    @property
    def _blocker(self) -> Blocker | None:
        """Why this plan cannot be confirmed; None when it can."""
        if self._shown.error:
            return Blocker.NO_PLAN
        if refusal := self._refusal:
            return refusal
        if self._shown.latest.steps:
            return None
        return Blocker.MISSING_VALUE if self._parameters.missing_value_hint else Blocker.NO_CHANGE

    @property
    def _needs_value(self) -> bool:
        return self._blocker is Blocker.MISSING_VALUE

    @property
    def _refusal(self) -> Blocker | None:
        if not self._feed.session.read_only:
            if self._shown.is_waiting:
                return Blocker.WAITING
            if self._shown.latest.blocking_checks:
                return Blocker.FAILED_CHECKS
        return Blocker.REFUSED if self._required.refusal else None

    def _describe_blocker(self, blocker: Blocker) -> str:
        return {
            Blocker.NO_PLAN: self._shown.error_text,
            Blocker.WAITING: WAITING_TEXT,
            Blocker.FAILED_CHECKS: FAILED_CHECKS_TEXT,
            Blocker.REFUSED: self._required.refusal,
            Blocker.MISSING_VALUE: self._parameters.missing_value_hint or "",
            Blocker.NO_CHANGE: "No change needed",
        }[blocker]

    async def _read_and_recheck(self) -> None:
        """Read the target and check the plan again. The hosts of a refused plan are asked anew.

        The operator may have just corrected what a host has reported for an earlier plan.
        """
        session = self._feed.session
        plan = self._shown.plan
        for question in list_questions(plan) if plan.blocking_checks else ():
            session.poller.inspector.request(question, interval_s=0.0)
        await session.refresh_nodes(plan.target)
        self._recheck()

    def _recheck(self) -> None:
        with self._feed.session.keep_snapshot():
            self._shown.recheck()
            self._show()

    def _follow_cluster(self, shown: Snapshot) -> None:
        """Check the plan again if the newest snapshot needs that, also while the screens are paused."""
        if not self._shown.needs_recheck(self._feed.newest_snapshot or shown):
            self._feed.session.keep_reading_for(self._shown.latest)
            self._change_layout.follow_cluster()
            redraw_text_blocks(self, "title")
        elif self._shown.can_recheck_in_background:
            self.run_worker(self._recheck_in_background())
        else:
            self._recheck()

    async def _recheck_in_background(self) -> None:
        await self._shown.recheck_in_background()
        self._show()

    def _submit(self) -> None:
        self._shown.recheck()
        if self._started or self._blocker or self._shown.stale_reason or not is_terminal_large_enough(self.app.size):
            self._show()  # it says what prevents the start
            if self._blocker is Blocker.WAITING:  # that can pass before it is read
                self.notify("Enter ignored: the plan was waiting for fresh data. Press Enter again.", markup=False)
            return
        if not self._reason.strip():
            self.ask_for_reason()
            return
        field = self.query_one(ConfirmInput)
        if not self._required.accepts(field.value):
            field.focus()
            return
        self._started = True  # a second Enter may already be queued
        self.dismiss(self._feed.session.start(self._shown.plan, self._required.confirm(self._reason, field.value)))

    def _show(self) -> None:
        self._required = self._feed.session.find_required_confirmation(self._shown.plan)
        confirm_text = self._required.text_to_type
        can_start = not self._blocker and not self._shown.stale_reason
        # A field must not appear or vanish while someone types: text would go to another one.
        self._was_startable |= self._blocker in (None, Blocker.WAITING, Blocker.NO_PLAN, Blocker.MISSING_VALUE)
        self.query_one("#field-reason").display = self._was_startable
        has_confirm_field = confirm_text is not None or isinstance(self.focused, ConfirmInput)
        self.query_one("#field-confirm").display = self._was_startable and has_confirm_field
        self.query_one("#go", Button).display = can_start
        self._parameters.update_from_plan(self._shown.latest, self._shown.snapshot)
        self._parameters.set_class(bool(self._parameters.missing_value_hint) and not self._blocker, "planned")
        self._arrange()
        self.query_one("#same").display = can_start
        self.query_one("#state").display = not can_start or bool(describe_risk(self._required))
        self.query_one("#text").set_class(self._shown.is_outdated, "outdated")
        is_typed = can_start and self._required.accepts(self.query_one(ConfirmInput).value)
        self.query_one("#says-confirm", TextBlock).show(lambda _: draw_confirm_prompt(confirm_text, is_typed=is_typed))
        redraw_text_blocks(self, "title", "text", "state", "same")
        if can_start and (self.focused is None or not (self._can_start or isinstance(self.focused, Input))):
            self.set_focus(next(iter(self.incomplete_fields), self.query_one("#go")))
        if can_start and not self._can_start:
            ignore_keys_typed_ahead(self)
        self._can_start = can_start

    def _arrange(self) -> None:
        """Place the fields and mark the nodes of the change.

        Values that must be entered are above the plan, where they do not move while it changes with each key.
        """
        change = self.query_one("#change")
        if self._parameters.missing_value_hint and change.children[0] is not self._parameters:
            change.move_child(self._parameters, before=0)
            self.query_one("#page").can_focus = False  # Tab goes from the last value to the reason
        if self._blocker or self._shown.is_outdated:
            self._change_layout.show(self._form_title, mark_targets(self._shown.plan))
        else:
            self._change_layout.show_plan(self._form_title, self._shown.latest)

    @property
    def _form_title(self) -> str:
        return format_form_title(self._shown.plan, self._parameters.missing_value_hint or "")

    def _fit_page(self, _: object) -> None:
        self._room = self._change_layout.fit_page()
        redraw_text_blocks(self, "text")
        self.query_one(KeyBar).redraw()

    def _draw_page(self, width: int) -> list[Content]:
        if self._shown.is_waiting:
            return [draw_paragraph(Cell("◎ READING  ", styles.CHANGING), "the nodes that this plan depends on", width)]
        plan = self._shown.plan if self._shown.is_outdated else self._shown.latest
        plan = name_fields_in_plan(replace(plan, notes=(*self._notes, *plan.notes)), self._parameters.names)
        needs_name = self._required.text_to_type is not None
        if self._shows_details:
            details = draw_plan(plan, width, needs_name=needs_name)
            return [*details, Content(""), shell.draw_wrapped_command(self._run_command, width)]
        has_no_value = self._parameters.missing_value_hint and not (plan.steps or plan.blocking_checks)
        lines = [] if has_no_value else present_short_plan(plan, width, needs_name=needs_name)
        return draw_lines(drop_blank_lines([*lines, ()], self._room))

    def _draw_verdict(self, width: int) -> Content:
        """Draw the verdict; while all is well without its figures, because the plan has its own."""
        is_healthy = self._feed.verdict and self._feed.verdict.condition is Condition.HEALTHY
        return draw_verdict(self._feed, BRIEF_VERDICT_WIDTH if is_healthy else width)

    def _draw_title(self, width: int) -> list[Content]:
        return [draw_title(self._form_title, self._feed, width)]

    def _draw_status(self, width: int) -> list[Content]:
        if blocker := self._blocker:
            text = self._describe_blocker(blocker)
            if blocker in (Blocker.WAITING, Blocker.MISSING_VALUE):
                return [draw_paragraph(Cell(" ► ", styles.BOLD), text, width, styles.BOLD)]
            return [draw_problem(name_fields(text, self._parameters.names), width)]
        if self._shown.stale_reason:
            message = f"{self._shown.stale_reason} Ctrl+R shows the new plan."
            return [draw_alert("!", message, width, styles.WARNING)]
        return [draw_warning(risk, width)] if (risk := describe_risk(self._required)) else []
