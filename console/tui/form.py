"""The base of the screens that start a plan or a runbook: a page of text above a form."""

import asyncio
from collections.abc import Collection
from contextlib import suppress
from typing import ClassVar

from textual.binding import Binding, BindingType
from textual.containers import VerticalScroll
from textual.content import Content
from textual.screen import Screen, ScreenResultType
from textual.widget import Widget
from textual.widgets import Button, Input

from console.tui import shell_command as equivalent
from console.tui.widgets.common import TextBlock
from console.tui.widgets.styled_text import QUIET, WARN, Cell, line

CONFIRM = "confirm"
"""The name of the field for the confirmation text: Enter in it starts the action."""
NARROW = [(0, "-narrow"), (76, "-roomy")]
"""Widths in columns; on a narrow screen, the note beside a field takes less room."""

SETTLES_S = 2.0
"""The longest wait for the effects of typed keys."""


class Form(Screen[ScreenResultType]):
    """A page of text above a form with a reason, buttons and the equivalent shell command."""

    HORIZONTAL_BREAKPOINTS = NARROW
    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "accept", "next field", show=False, priority=True)]

    def on_mount(self) -> None:
        """Mark the field with the focus."""
        self.watch(self, "focused", self._mark)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enter in a field is handled before the next key: text typed after it belongs to the next field."""
        if action == "accept":
            return isinstance(self.focused, Input) and self.focused.name != CONFIRM
        return super().check_action(action, parameters)

    async def action_accept(self) -> None:
        """Go to the next missing value, or to the button."""
        left = self.focused
        if isinstance(left, Input):
            await self._settled(left)
            self.onward(left, self.missing)

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Confirm."""
        event.stop()
        self._go()

    def on_button_pressed(self, event: Button.Pressed) -> None:
        """Cancel or confirm."""
        event.stop()
        if event.button.id == "cancel":
            self.action_back()
        else:
            self._go()

    def action_back(self) -> None:
        """Close without starting anything."""
        self.dismiss()

    def _go(self) -> None:
        raise NotImplementedError

    def _field(self, name: str) -> Input:
        return self.query_one(f"#field-{name} Input", Input)

    @property
    def missing(self) -> Collection[Input]:
        """The fields that must be filled in or corrected before the action can start."""
        raise NotImplementedError

    @property
    def copied(self) -> str:
        """The shell command that does the same."""
        raise NotImplementedError

    def action_turn(self, pages: int) -> None:
        """Scroll the text by pages; this works wherever the focus is."""
        page = self.query_one("#page", VerticalScroll)
        page.scroll_relative(y=pages * max(1, page.size.height - 1), animate=False)

    def same(self, width: int) -> list[Content]:
        """The shell command, shortened to one line beside the buttons; the page shows all of it."""
        return [equivalent.beside(self.copied, width)]

    def onward(self, left: Input, missing: Collection[Input]) -> None:
        """Enter in a field: go to the next of the missing ones; without any, to the button that starts the action."""
        fields = list(self.query(Input))
        here = fields.index(left) + 1
        following = next((field for field in fields[here:] + fields[:here] if field in missing), None)
        go = self.query_one("#go", Button)
        if following is left and left.name == "reason":
            self.want_reason()
        elif following is not None:
            self.set_focus(following)  # `focus()` would wait until the next keys are handled
        elif go.display:
            self.set_focus(go)

    def _mark(self, focused: Widget | None) -> None:
        for field in self.query(".field"):
            field.set_class(focused is not None and focused in field.children, "here")

    async def _settled(self, typed: Input) -> None:
        """Wait until the keys typed before are handled, and this screen has received the changes."""
        with suppress(TimeoutError):
            async with asyncio.timeout(SETTLES_S):
                for node in (typed, *typed.ancestors_with_self):  # a field first handles its keys, then their changes
                    handled = asyncio.Event()
                    node.call_later(handled.set)
                    await handled.wait()
                    if node is self:
                        break

    def want_reason(self) -> None:
        """Ask for the missing reason, and go to its field."""
        self.query_one("#says-reason", TextBlock).show(lambda _: [line(Cell("▲ enter a reason", WARN))])
        self.set_focus(self._field("reason"))


def why(_: int) -> list[Content]:
    """The note beside the field for the reason."""
    return [line(Cell("saved in the journal", QUIET))]
