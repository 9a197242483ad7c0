"""Down and Up move between the fields and buttons of every form and dialog."""

from typing import Any

from textual.actions import SkipAction
from textual.binding import Binding, BindingType
from textual.screen import Screen
from textual.widgets import Button, Input

from console.tui.widgets.common import Prompt

# With priority, because text that is typed after the key belongs to the next field.
FIELD_BINDINGS: list[BindingType] = [
    Binding("down", "move_focus(1)", show=False, priority=True),
    Binding("up", "move_focus(-1)", show=False, priority=True),
]


def move_focus(screen: Screen[Any], step: int) -> None:
    """Go to the next or previous field. Raises SkipAction outside a form, so that the key keeps its meaning."""
    focused = screen.focused
    if not isinstance(focused, Input | Button) or isinstance(focused, Prompt):
        raise SkipAction
    fields = [widget for widget in screen.focus_chain if isinstance(widget, Input | Button)]
    if focused in fields and 0 <= (index := fields.index(focused) + step) < len(fields):
        screen.set_focus(fields[index])
