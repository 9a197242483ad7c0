"""A dialog that asks for a reason and for the confirmation of a plan."""

from collections.abc import Callable

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import Button, Input

from console.change.engine.run import Confirmation
from console.tui import shell_command as equivalent
from console.tui.commands import bindings
from console.tui.screens.plan.screen import ConfirmButton, ConfirmInput
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.styled_text import WARN, Cell, line, paragraph
from console.tui.widgets.text_field import TextField


class ConfirmDialog(ModalScreen[Confirmation | None]):
    """Returns the reason and the confirmation text, or None."""

    BINDINGS = bindings("question")

    def __init__(self, asks: str, way: str, words: str | None = None, same: Callable[[str], str] | None = None) -> None:
        super().__init__()
        self._asks, self._way, self._words = asks, way, words
        self._same = same
        """The equivalent command for a reason."""

    def compose(self) -> ComposeResult:
        """The question, the fields and the buttons; Cancel comes first."""
        with Vertical(id="box"):
            yield TextBlock(lambda width: [paragraph((), self._asks, width, "bold"), Content("")], id="asks")
            with Horizontal(classes="field"):
                yield TextBlock(lambda _: [line("reason")], fixed=True)
                yield TextField(id="why", compact=True)
            if self._words is not None:
                with Horizontal(classes="field"):
                    yield TextBlock(lambda _: [line("confirm")], fixed=True)
                    yield ConfirmInput(id="typed", compact=True)
                    yield TextBlock(lambda _: [line(Cell(f"type {self._words}", WARN))], fixed=True)
            if self._same is not None:
                yield TextBlock(self._script, id="script")
            with Horizontal(id="buttons"):
                yield Button("Cancel", id="cancel", compact=True)
                yield ConfirmButton(self._way, id="go", compact=True)
        yield KeyBar("question")

    def on_input_changed(self) -> None:
        """Update the equivalent command."""
        if self._same is not None:
            self.query_one("#script", TextBlock).show(self._script)

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Go to the confirmation text, then to the button."""
        event.stop()
        typing = event.input.id == "why" and self._words is not None
        self.query_one("#typed" if typing else "#go").focus()

    def on_button_pressed(self, event: Button.Pressed) -> None:
        """Confirm only with a reason and the expected text."""
        event.stop()
        if event.button.id == "cancel":
            self.dismiss(None)
            return
        reason = self.query_one("#why", Input).value.strip()
        typed = self.query_one("#typed", Input).value if self._words is not None else None
        if not reason:
            self.query_one("#why", Input).placeholder = "enter a reason (recorded in the journal)"
            self.query_one("#why", Input).focus()
        elif typed != self._words:
            self.query_one("#typed", Input).focus()
        else:
            self.dismiss(Confirmation(reason=reason, words=typed, interactive=True))

    def _script(self, width: int) -> list[Content]:
        reason = self.query_one("#why", Input).value.strip() if self.is_mounted else ""
        return [Content(""), equivalent.shown(self._same(reason), width)] if self._same is not None else []

    def action_back(self) -> None:
        """Cancel."""
        self.dismiss(None)
