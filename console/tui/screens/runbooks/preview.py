"""A runbook before it is started or resumed: its purpose, and a dry run of each stage."""

import asyncio
from collections.abc import Mapping
from typing import ClassVar

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical, VerticalScroll
from textual.content import Content
from textual.widget import Widget
from textual.widgets import Button, Input

from console.change.runbook import Runbook, RunbookError
from console.change.runbook.batch import is_batch_runbook
from console.change.runbook.confirmation import needs_typed_name
from console.change.runbook.context import describe_running_runbook
from console.change.runbook.dry_run import DryRunStage, predict_targets
from console.change.runbook.library import adapt_to_site
from console.change.runbook.new_hosts import find_adding_action
from console.change.runbook.parameters import ParameterError, ParameterTable
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.proposals import read_proposals
from console.change.runbook.selectors import SELECTOR_BY_PARAMETER_TYPE
from console.change.values.action import ParameterValue
from console.presentation.change_marks import mark_targets
from console.presentation.field_names import name_fields_in_stages
from console.presentation.lines import drop_blank_lines
from console.presentation.rows import Section
from console.presentation.runbooks import present_limits
from console.presentation.short_dry_run import NodesByMachine, list_visited_machines, present_short_dry_run
from console.tui import shell_command as shell
from console.tui.commands import make_bindings
from console.tui.feed import SnapshotFeed
from console.tui.form import CONFIRM_FIELD_NAME, Form, compose_field, draw_confirm_prompt
from console.tui.screens.new_host import NewHostDialog
from console.tui.screens.plan.text import draw_lines
from console.tui.screens.runbooks.layout import RunbookLayout
from console.tui.screens.runbooks.preview_text import (
    DryRunRefusal,
    describe_duration,
    draw_dry_run,
    draw_parameter_hint,
)
from console.tui.screens.runbooks.stages import STOPPED_CELL, ActiveStage, list_dry_run_rows, list_progress_rows
from console.tui.screens.title import compose_header
from console.tui.screens.too_small import is_terminal_large_enough
from console.tui.view import get_navigator
from console.tui.widgets import styles
from console.tui.widgets.common import DrawFunction, KeyBar, TextBlock, make_label, redraw_text_blocks
from console.tui.widgets.fields import ConfirmInput, TextField, ignore_keys_typed_ahead
from console.tui.widgets.rows import draw_sections
from console.tui.widgets.styled_text import Cell, draw_heading, draw_paragraph, draw_problem, draw_warning

DRY_RUN_RETRY_INTERVAL_S = 3.0
"""How often a dry run that has found a problem is repeated."""


class RunbookPreviewScreen(Form[None]):
    """One runbook; starting it needs its parameters, a reason and a confirmation."""

    BINDINGS = make_bindings("reading")
    AUTO_FOCUS = "#page"
    key_scope: ClassVar[str] = "reading"

    def __init__(
        self,
        feed: SnapshotFeed,
        runbook: Runbook,
        resumed_run: RunbookProgress | None = None,
        *,
        values: Mapping[str, str] | None = None,
        reason: str = "",
    ) -> None:
        """Prepare a new run, or one to resume. `values` and `reason` are proposals for the form."""
        super().__init__()
        self._feed = feed
        self._page = VerticalScroll(TextBlock(self._draw_page, id="text"), id="page", can_focus=True)
        self._runbook_layout = RunbookLayout(feed, self._page)
        self._shows_details = False
        self._runbook = runbook if resumed_run else adapt_to_site(runbook, feed.session.snapshot)
        self._resumed = resumed_run
        """The run to resume; None for a new run."""
        self._values: dict[str, ParameterValue] = (
            dict(resumed_run.parameter_values) if resumed_run else runbook.default_values
        )
        declared = {parameter.name for parameter in runbook.table.parameters}
        self._values |= {name: value for name, value in (values or {}).items() if name in declared}
        self._proposed_reason = reason
        self._has_proposed_values = resumed_run is not None
        self._errors: dict[str, str] = {}
        self._dry_stages: tuple[DryRunStage, ...] | None = None
        self._machines: NodesByMachine = {}
        self._dry_run_error = ""
        self._estimate = ""
        """The duration, estimated from the journal."""
        self._estimated_for: dict[str, ParameterValue] | None = None
        """The values for which it was estimated."""
        self.start_requested = False
        """Whether the run was requested already: a second Enter may be queued."""

    @property
    def runbook_name(self) -> str:
        return self._runbook.name

    def compose(self) -> ComposeResult:
        yield from compose_header(self._feed, self._runbook.table.title, self._resumed.id if self._resumed else "")
        yield self._runbook_layout
        yield from self._compose_form()
        yield KeyBar("reading")

    def _compose_form(self) -> ComposeResult:
        with Vertical(id="form"):
            yield TextBlock(self._draw_status, id="state")
            if self._resumed is None:
                for parameter in self._runbook.table.parameters:
                    value = str(self._values.get(parameter.name, ""))
                    yield from compose_field(parameter.name, TextField(value, name=parameter.name, compact=True), ())
                yield from self.compose_reason(self._proposed_reason)
            with Horizontal(id="typed-name", classes="field"):  # a runbook may have a parameter `confirm`
                yield make_label(" confirm")
                yield ConfirmInput(name=CONFIRM_FIELD_NAME, compact=True)
                yield TextBlock(lambda _: draw_confirm_prompt(self._confirm_text), fixed=True)
            yield from self.compose_buttons(self._verb)

    def on_mount(self) -> None:
        """Start a dry run, and go to the first field to fill in; a run to resume needs only its button."""
        self.query_one("#typed-name").display = False
        for parameter in self._runbook.table.parameters if self._resumed is None else ():
            self.query_one(f"#field-{parameter.name}").display = not self._is_option(parameter)
        self.screen_layout_refresh_signal.subscribe(self, self._fit_page)
        self._widen_page()
        self.action_reload()
        self._feed.change_signal.subscribe(self, lambda _: self._follow_cluster())
        self.set_interval(DRY_RUN_RETRY_INTERVAL_S, self._retry_dry_run)
        if self._refusal:
            return
        if self._resumed is None:
            self.set_focus((self.incomplete_fields or [self._get_field("reason")])[0])
        else:
            self.set_focus(self.query_one("#go", Button))

    def on_input_changed(self, event: Input.Changed) -> None:
        """Repeat the dry run with the new values."""
        name = str(event.input.name)
        if isinstance(event.input, ConfirmInput):
            return
        if name == "reason":
            self._show()
        elif event.value != str(self._values.get(name, "")):
            self._values[name] = event.value
            self.action_reload()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Offer options and pages only if there are any."""
        if action == "show_options":
            return bool(self._folded_fields)
        if action == "scroll_pages":
            return self._page.max_scroll_y > 0
        return super().check_action(action, parameters)

    def action_toggle_details(self) -> None:
        self._shows_details = not self._shows_details
        self._widen_page()
        self._page.scroll_home(animate=False)
        self._show()

    def _widen_page(self) -> None:
        """The page of a new patch lists its machines itself, and needs the room for their updates."""
        is_new_patch = self._resumed is None and any(stage.installs_packages for stage in self._runbook.table.stages)
        self._runbook_layout.widen_page(self._shows_details or is_new_patch)

    def _fit_page(self, _: object) -> None:
        if not self._shows_details:
            redraw_text_blocks(self, "text")
        self.query_one(KeyBar).redraw()

    def action_show_options(self) -> None:
        """Show the folded fields. They stay visible from now on: a value that is part of the run must not be hidden."""
        for field in reversed(self._folded_fields.values()):
            field.display = True
            self.set_focus(field.query_one(Input))
        self._show()

    def _is_option(self, parameter: ParameterTable) -> bool:
        """Whether the field of a parameter is folded away, because the runbook can start without a look at it.

        An action on several marked rows folds none.
        """
        alternatives = {
            name for p in self._runbook.table.parameters if p.required_unless for name in (p.name, *p.required_unless)
        }
        is_subject = parameter.name in alternatives or parameter.type in ("command", *SELECTOR_BY_PARAMETER_TYPE)
        has_default = parameter.default is not None and self._values.get(parameter.name) == parameter.default
        return has_default and not (is_subject or is_batch_runbook(self._runbook) or self._find_error(parameter))

    @property
    def _folded_fields(self) -> dict[str, Widget]:
        """The fields that are hidden until the operator asks for the options, by the name of their parameter."""
        names = (parameter.name for parameter in self._runbook.table.parameters)
        return {name: field for name in names for field in self.query(f"#field-{name}") if not field.display}

    @property
    def manual_topic(self) -> str:
        """The name of the runbook, or of its action if it is one action on several targets."""
        return self._runbook.table.stages[0].action if is_batch_runbook(self._runbook) else self._runbook.name

    @property
    def clipboard_text(self) -> str:
        """The equivalent command."""
        if self._resumed is not None:
            return shell.format_runbook_resume_command(self._resumed.id)
        return shell.format_runbook_run_command(self._runbook, self._values, self._reason)

    @property
    def dry_run_pending(self) -> bool:
        return self._dry_stages is None and not self._errors and not self._dry_run_error

    @property
    def _refusal(self) -> str | None:
        return self._feed.session.read_only_refusal or describe_running_runbook(self._feed.session)

    @property
    def _is_rollback(self) -> bool:
        return self._resumed is not None and self._resumed.is_rolling_back

    @property
    def _verb(self) -> str:
        return "Resume" if self._resumed else "Start"

    @property
    def _confirm_text(self) -> str:
        """What to type to start a runbook that would stop early, or that has a plan which is not safe."""
        return self._feed.session.cluster

    @property
    def _early_stop(self) -> DryRunRefusal | None:
        """Where the runbook would stop; None for a run to resume that has stopped at this stage."""
        stop = DryRunRefusal.from_dry_run(self._dry_stages or ())
        return None if stop and self._resumed and not stop.earlier_stages else stop

    @property
    def _needs_name(self) -> bool:
        if stop := self._early_stop:
            return not stop.first_stage_has_no_plan
        return needs_typed_name(self._dry_stages or ())

    @property
    def _unconfirmed_field(self) -> ConfirmInput | None:
        """The confirmation field, if the name must still be typed."""
        field = self.query_one(ConfirmInput)
        return field if self._needs_name and field.value != self._confirm_text else None

    @property
    def _reason(self) -> str:
        return self._get_field("reason").value.strip() if self._resumed is None else self._resumed.reason

    @property
    def incomplete_fields(self) -> list[Input]:
        """The fields that must be filled in or corrected before the runbook can start."""
        names = [*self._errors, *([] if self._reason else ["reason"])]
        return [*map(self._get_field, names), *([self._unconfirmed_field] if self._unconfirmed_field else [])]

    def action_reload(self) -> None:
        """Repeat the dry run on the current state of the cluster."""
        self._errors = self._find_errors()
        self._dry_stages = None
        self._machines = {}
        self._dry_run_error = ""
        self.query_one(ConfirmInput).value = ""  # it confirmed the result of the previous dry run
        if not self._errors:
            self.run_worker(self._do_dry_run(), group="dry", exclusive=True)
        self._show()

    def _retry_dry_run(self) -> None:
        """Repeat a dry run that has found a problem: it may be over. With slow hosts, the last one may still run."""
        if any(worker.node is self and not worker.is_finished for worker in self.workers):
            return
        if self._early_stop and not self.query_one(ConfirmInput).value and not self.start_requested:
            self.run_worker(self._do_dry_run(), group="dry", exclusive=True)

    def _follow_cluster(self) -> None:
        """Show the new state, and check the values again.

        One can become valid without a key, as when its node answers again.
        """
        if self._errors and self._find_errors() != self._errors:
            self.action_reload()
        else:
            self._show_cluster()

    def _find_errors(self) -> dict[str, str]:
        return {p.name: error for p in self._runbook.table.parameters if (error := self._find_error(p))}

    def _find_error(self, parameter: ParameterTable) -> str | None:
        """What is wrong with the value of a field; None when it is valid."""
        session = self._feed.session
        try:
            parameter.check_typed_value(self._values)
            if self._resumed is None:  # its command was tested when the run began
                parameter.check_command(self._values)
            value = parameter.complete_node_names(parameter.resolve_value(self._values), session.file.layout)
            parameter.check_node_name(value, session.snapshot)
        except ParameterError as error:
            may_be_new = self._values.get(parameter.name) and find_adding_action(self._runbook, parameter)
            return f"for a new host, press Enter; {error.problem}" if may_be_new else error.problem
        return None

    def _focus_next_incomplete(self, current: Input) -> None:
        """Go to the next missing value, or first offer to read an unknown spare node in this field as a new host."""

        def use_host(name: str | None) -> None:
            current.value = name or current.value
            self.action_reload()

        for parameter in self._runbook.table.parameters:
            action = find_adding_action(self._runbook, parameter)
            if action and current.value and parameter.name == current.name and current.name in self._errors:
                self.app.push_screen(NewHostDialog(self._feed.session, action, current.value, ""), use_host)
                return
        super()._focus_next_incomplete(current)

    def action_back(self) -> None:
        self._feed.session.discard_unused_hosts()
        super().action_back()

    def _resolve_values(self) -> dict[str, ParameterValue]:
        values = self._runbook.resolve_values(self._values)
        return self._runbook.complete_node_names(values, self._feed.session.file.layout)

    async def _propose_values(self) -> None:
        """Fill in the proposed values; once, and only into empty fields, because the operator may delete a proposal."""
        for name, value in (await read_proposals(self._feed.session, self._runbook)).items():
            if not self._values.get(name):
                self._values[name] = value
                self._get_field(name).value = value
        self._has_proposed_values = True

    async def _do_dry_run(self) -> None:
        if not self._has_proposed_values:
            await self._propose_values()
        values = self._resolve_values()
        session = self._feed.session
        if values != self._estimated_for:
            self._estimate = await asyncio.to_thread(describe_duration, session, self._runbook, values)
            self._estimated_for = values
        try:
            stages = await session.read_and_dry_run(self._runbook, values, self._resumed)
            self._dry_stages = name_fields_in_stages(stages, values.keys())
            self._machines = {} if self._resumed else list_visited_machines(self._runbook, values, session.snapshot)
        except RunbookError as error:
            self._dry_run_error = str(error)
        ignore_keys_typed_ahead(self)
        self._show()

    def _submit(self) -> None:
        if self.start_requested or not is_terminal_large_enough(self.app.size) or self._refusal:
            return
        if self._early_stop and self._early_stop.first_stage_has_no_plan:
            return
        if self._errors:
            self.incomplete_fields[0].focus()
        elif not self._reason:
            self.ask_for_reason()
        elif self.dry_run_pending:
            self._show()  # it says so
        elif self._unconfirmed_field:
            self._unconfirmed_field.focus()
        else:
            self.start_requested = True
            values = self._resolve_values()
            resumed_id = self._resumed.id if self._resumed else ""
            start = get_navigator(self.app).start_runbook
            self.app.call_later(start, self._runbook, values, self._reason, resumed_id, self._dry_stages or ())

    def _show(self) -> None:
        if not self.is_attached:
            return
        self._show_cluster()
        self._show_stages()
        redraw_text_blocks(self, "text", "state", "same")
        self.query_one(KeyBar).redraw()
        button = self.query_one("#go", Button)
        stop = self._early_stop
        button.display = not self._refusal and not (stop and stop.first_stage_has_no_plan)
        label = stop.format_button_label(self._verb) if stop else self._verb
        if str(button.label) != label:
            button.label = Content(label)
        if not self.dry_run_pending:  # a field must not vanish while its value is used for the next dry run
            self.query_one("#typed-name").display = self._needs_name and button.display
            if button.display and not self._needs_name and isinstance(self.focused, ConfirmInput | None):
                self.set_focus(button)  # what had the focus is hidden
            elif self.focused is button and not stop and (field := self._unconfirmed_field):
                self.set_focus(field)
        if self._resumed is None:
            for parameter in self._runbook.table.parameters:
                self.query_one(f"#says-{parameter.name}", TextBlock).show(self._make_hint(parameter))

    def _show_cluster(self) -> None:
        plans = (stage.plan for stage in self._dry_stages or () if stage.plan and stage.status == "ok")
        self._runbook_layout.show_cluster(mark_targets(*plans))

    def _show_stages(self) -> None:
        targets = predict_targets(self._runbook, self._values, self._feed.session.snapshot)
        if self._resumed is None:
            rows = list_dry_run_rows(self._runbook, self._values, targets, self._dry_stages or ())
        else:
            rows = list_progress_rows(
                self._resumed, targets, ActiveStage(self._resumed.current_stage, STOPPED_CELL, lambda _: "")
            )
        self._runbook_layout.stages.show_rows(rows)
        options = f"options: {', '.join(self._folded_fields)}" if self._folded_fields else ""
        self._runbook_layout.show_titles(
            "DETAILS" if self._shows_details else f"BEFORE YOU {self._verb.upper()}", options
        )

    def _draw_page(self, full_width: int) -> list[Content]:
        width = full_width - 1  # text next to the frame is hard to read
        if self._shows_details:
            return self._draw_details(width)
        purpose = draw_paragraph(" ", self._runbook.table.purpose, width)
        if self._errors:
            return [purpose, Content(""), *self._draw_limits(width)]
        if self.dry_run_pending:
            return [purpose, Content(""), draw_paragraph(" ", "dry run in progress…", width, styles.CHANGING)]
        lines = present_short_dry_run(
            self._runbook,
            self._dry_stages or (),
            self._machines,
            width - 1,
            duration="" if self._resumed else self._estimate,
            needs_name=self._needs_name,
        )
        return draw_lines(drop_blank_lines(lines, self._page.size.height), " ")

    def _draw_details(self, width: int) -> list[Content]:
        stages = None if self.dry_run_pending else self._dry_stages or ()
        runbook = self._runbook.choose_stage_kinds(self._values)
        dry_run = [] if self._is_rollback else draw_dry_run(runbook, self._values, stages, width)
        return [
            *dry_run,
            *self._draw_limits(width),
            draw_heading("EQUIVALENT COMMAND", width),
            shell.draw_wrapped_command(self.clipboard_text, width),
        ]

    def _draw_limits(self, width: int) -> list[Content]:
        limits = [row._replace(value=f"· {row.value}") for row in present_limits(self._runbook)]
        return draw_sections([Section("When to use it", limits)], width) if limits else []

    def _draw_status(self, width: int) -> list[Content]:
        if problem := self._refusal or self._dry_run_error:
            return [draw_problem(problem, width)]
        if self._errors:
            errors = [f"{name}: {error}" for name, error in self._errors.items() if name in self._values]
            # Beside its field, a long message is cut.
            return [draw_warning(errors[0] if errors else "Fill in the marked fields.", width)]
        if self.dry_run_pending:
            return [draw_paragraph(Cell(" ► ", styles.BOLD), "Wait for the result of the dry run.", width, styles.BOLD)]
        if self._early_stop:
            return self._early_stop.draw_warning(width)
        start = "To resume, press Enter on [Resume]." if self._resumed else "To start: enter a reason, select [Start]."
        if self._needs_name:
            start = f"To {'resume:' if self._resumed else 'start: enter a reason,'} type {self._confirm_text}."
        scope = "Each rollback asks for confirmation." if self._is_rollback else "This confirms all changes."
        message = f"{scope} {start}"
        return [draw_paragraph(" ", message, width, styles.MUTED)]

    def _make_hint(self, parameter: ParameterTable) -> DrawFunction:
        names = parameter.list_nodes(self._feed.session.snapshot)
        return lambda _: [draw_parameter_hint(parameter, names, self._errors.get(parameter.name, ""), self._values)]
