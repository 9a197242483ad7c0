"""The input fields and the confirming button of all forms, dialogs and prompts."""

import math
import time
from functools import cached_property, partial
from typing import Any, cast

from textual import events
from textual.content import Content
from textual.geometry import Size
from textual.reactive import reactive
from textual.screen import Screen
from textual.widget import Widget
from textual.widgets import Button, Input

from console.tui.terminal.app import TerminalApp

CONFIRM_DELAY_S = 0.3
"""How long Enter is ignored after the button or the confirmation field gets the focus."""
PRESS_AGAIN_LABEL_PREFIX = "Press Enter again: "


class TextField(Input):
    """An input that applies all keys in the order in which they were typed.

    Textual inserts letters at once, but handles keys such as backspace later. On a slow connection, several keys arrive
    together: the letters after a backspace were inserted before it, and then deleted by it.
    """

    cursor_blink = reactive(False, init=False)
    """Whether the cursor blinks. It does not, because that would draw the screen twice a second."""

    async def _on_key(self, event: events.Key) -> None:
        if event.is_printable:
            return  # Input inserts it
        for binding in self._bindings.key_to_bindings.get(event.key, ()):
            if await self.app.run_action(binding.action, self):
                event.stop()
                event.prevent_default()
                return


class ConfirmationGuard:
    """Decides whether Enter may confirm: only if it has arrived after the terminal showed what it confirms.

    It must also arrive `CONFIRM_DELAY_S` after the focus. A terminal without bracketed paste sends pasted text as keys:
    a tab and a newline in it must not confirm.
    """

    def __init__(self, widget: Widget) -> None:
        self._widget = widget
        self._started_s = math.inf
        self._shown_s = math.inf

    def restart(self) -> None:
        """Begin the wait again, because the widget has got the focus, or there is something new to confirm."""
        self._started_s = time.monotonic()
        self._shown_s = math.inf
        self._ask_terminal()

    def check_enter(self) -> bool:
        if self._shown_s == math.inf:
            self._ask_terminal()  # its answer may have been lost
        return self._app.key_arrival_s >= self._shown_s and self._app.key_arrival_s - self._started_s >= CONFIRM_DELAY_S

    @property
    def _app(self) -> TerminalApp:
        return cast(TerminalApp, self._widget.app)

    def _ask_terminal(self) -> None:
        self._app.call_when_shown(partial(self._record_shown, self._started_s))

    def _record_shown(self, started_s: float) -> None:
        if started_s == self._started_s:
            self._shown_s = min(self._shown_s, time.monotonic())


class ConfirmInput(TextField):
    """The field for the confirmation text, which must be typed: pasting is refused, also as keys."""

    @cached_property
    def guard(self) -> ConfirmationGuard:
        return ConfirmationGuard(self)

    def _on_focus(self, event: events.Focus) -> None:
        self.guard.restart()
        super()._on_focus(event)

    async def action_submit(self) -> None:
        if self.guard.check_enter():
            await super().action_submit()
        else:
            self.notify("Enter ignored: the field was only just selected. Press Enter again.", markup=False, timeout=4)

    def _on_paste(self, event: events.Paste) -> None:
        event.stop()
        event.prevent_default()
        self.notify("Pasting is disabled here. Type the text to confirm.", severity="warning", markup=False)


class ConfirmButton(Button):
    """A button that ignores an Enter that was typed ahead, and then asks for it again."""

    was_pressed_too_soon: reactive[bool] = reactive(False, layout=True)

    @cached_property
    def guard(self) -> ConfirmationGuard:
        return ConfirmationGuard(self)

    def _on_focus(self, event: events.Focus) -> None:
        self.guard.restart()
        super()._on_focus(event)

    def on_blur(self) -> None:
        """Show only the label."""
        self.was_pressed_too_soon = False

    def action_press(self) -> None:
        self.was_pressed_too_soon = not self.guard.check_enter()
        if not self.was_pressed_too_soon:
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
        return Content.assemble(PRESS_AGAIN_LABEL_PREFIX, label) if self.was_pressed_too_soon else label


def ignore_keys_typed_ahead(screen: Screen[Any]) -> None:
    """Ignore an Enter that was typed before now, because the screen has something new to confirm.

    The focus may already be where Enter confirms.
    """
    if isinstance(screen.focused, ConfirmInput | ConfirmButton):
        screen.focused.guard.restart()
