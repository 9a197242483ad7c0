"""The base of the screens that start a plan or a runbook: a page of text above a form."""

import asyncio
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, VerticalScroll
from textual.content import Content
from textual.screen import Screen, ScreenResultType
from textual.widget import Widget
from textual.widgets import Button, Input

from console.tui import shell_command as shell
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock, make_label
from console.tui.widgets.fields import ConfirmButton, TextField
from console.tui.widgets.styled_text import Cell, draw_line, draw_note

CONFIRM_FIELD_NAME = "confirm"
"""The name of the field for the confirmation text: Enter in it starts the action."""
WIDTH_BREAKPOINTS = [(0, "-narrow"), (76, "-roomy")]
"""The style for each width in columns. On a narrow screen, the note beside a field takes less room."""
REASON_HINT = "required"
KEY_HANDLING_TIMEOUT_S = 2.0


class Form(Screen[ScreenResultType]):
    """A page of text above a form with a reason, buttons and the equivalent shell command."""

    HORIZONTAL_BREAKPOINTS = WIDTH_BREAKPOINTS
    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "accept", "next field", show=False, priority=True)]

    def compose_reason(self, proposal: str = "") -> ComposeResult:
        yield from compose_field("reason", TextField(proposal, name="reason", compact=True), (REASON_HINT,))

    def compose_buttons(self, label: str) -> ComposeResult:
        """The shell command in one line, and the buttons."""
        yield TextBlock(lambda width: [shell.draw_truncated_command(self.clipboard_text, width)], id="same", fixed=True)
        with Horizontal(id="buttons"):
            yield Button("Cancel", id="cancel", compact=True)
            yield ConfirmButton(Content(label), id="go", compact=True)

    def on_mount(self) -> None:
        """Mark the field with the focus."""
        self.watch(self, "focused", self._highlight_field)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable `accept`, which takes Enter before the next key, in every field but that of the confirmation.

        Text that is typed after Enter belongs to the next field.
        """
        if action == "accept":
            return isinstance(self.focused, Input) and self.focused.name != CONFIRM_FIELD_NAME
        return super().check_action(action, parameters)

    async def action_accept(self) -> None:
        """Go to the next missing value, or to the button."""
        current = self.focused
        if isinstance(current, Input):
            await self._wait_for_keys(current)
            self._focus_next_incomplete(current)

    @on(Input.Changed, "#field-reason Input")
    def _reset_reason_hint(self) -> None:
        self.query_one("#says-reason", TextBlock).show(lambda _: [draw_note(REASON_HINT)])

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        self._submit()

    def on_button_pressed(self, event: Button.Pressed) -> None:
        event.stop()
        if event.button.id == "cancel":
            self.action_back()
        else:
            self._submit()

    def action_back(self) -> None:
        """Close without starting anything."""
        self.dismiss()

    def _submit(self) -> None:
        raise NotImplementedError

    def _get_field(self, name: str) -> Input:
        return self.query_one(f"#field-{name} Input", Input)

    @property
    def incomplete_fields(self) -> Collection[Input]:
        """The fields that must be filled in or corrected before the action can start."""
        raise NotImplementedError

    @property
    def clipboard_text(self) -> str:
        """The shell command that does the same."""
        raise NotImplementedError

    def action_scroll_pages(self, pages: int) -> None:
        """Scroll the text by pages; this works wherever the focus is."""
        page = self.query_one("#page", VerticalScroll)
        page.scroll_relative(y=pages * max(1, page.size.height - 1), animate=False)

    def _focus_next_incomplete(self, current: Input) -> None:
        """Go to the next field that lacks a value, or else to the button that starts the action."""
        missing = self.incomplete_fields
        fields = list(self.query(Input))
        start = fields.index(current) + 1
        next_field = next((field for field in fields[start:] + fields[:start] if field in missing), None)
        button = self.query_one("#go", Button)
        if next_field is current and current.name == "reason":
            self.ask_for_reason()
        elif next_field is not None:
            self.set_focus(next_field)  # `focus()` would wait until the next keys are handled
        elif button.display:
            self.set_focus(button)

    def _highlight_field(self, focused: Widget | None) -> None:
        for field in self.query(".field"):
            field.set_class(focused is not None and focused in field.children, "here")

    async def _wait_for_keys(self, field: Input) -> None:
        """Wait until the keys typed before are handled, and this screen has received the changes."""
        with suppress(TimeoutError):
            async with asyncio.timeout(KEY_HANDLING_TIMEOUT_S):
                for node in (field, *field.ancestors_with_self):  # a field first handles its keys, then their changes
                    handled = asyncio.Event()
                    node.call_later(handled.set)
                    await handled.wait()
                    if node is self:
                        break

    def ask_for_reason(self) -> None:
        """Ask for the missing reason, and go to its field."""
        self.query_one("#says-reason", TextBlock).show(lambda _: [draw_line(Cell("▲ enter a reason", styles.WARNING))])
        self.set_focus(self._get_field("reason"))


def draw_confirm_prompt(confirm_text: str | None, *, is_typed: bool = False) -> list[Content]:
    if confirm_text is not None and is_typed:
        return [draw_line(Cell("press Enter to run it", styles.CHANGING))]
    return [] if confirm_text is None else [draw_line(Cell(f"type {confirm_text}", styles.WARNING))]


def compose_field(name: str, widget: Input, hints: Sequence[str], *, below_settings: bool = False) -> ComposeResult:
    """One line of a form: the name, the field, and a note; in the columns of the settings if it is below them."""
    note = TextBlock(lambda width: [draw_note(_join_choices(hints, width))], id=f"says-{name}", fixed=True)
    parts = (make_label(f" {name}"), *([TextBlock(fixed=True)] if below_settings else []), widget, note)
    yield Horizontal(*parts, id=f"field-{name}", classes="field setting" if below_settings else "field")


def _join_choices(choices: Sequence[str], width: int) -> str:
    """Separated by commas, or by `|` where that is too long."""
    text = ", ".join(choices)
    return text if len(text) <= width else "|".join(choices)
