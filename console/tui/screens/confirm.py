"""A dialog that asks for a reason and for the confirmation of a plan."""

from collections.abc import Callable

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import Button, Input

from console.change.engine.run import Confirmation
from console.tui import shell_command as shell
from console.tui.commands import make_bindings
from console.tui.screens.plan.screen import ConfirmButton, ConfirmInput
from console.tui.widgets.common import KeyBar, TextBlock, redraw_text_blocks
from console.tui.widgets.styled_text import WARNING_STYLE, Cell, draw_line, draw_paragraph
from console.tui.widgets.text_field import TextField


class ConfirmDialog(ModalScreen[Confirmation | None]):
    """Returns the reason and the confirmation text, or None."""

    BINDINGS = make_bindings("question")

    def __init__(
        self,
        question: str,
        label: str,
        confirm_text: str | None = None,
        make_command: Callable[[str], str] | None = None,
    ) -> None:
        super().__init__()
        self._question, self._label, self._confirm_text = question, label, confirm_text
        self._make_command = make_command
        """The equivalent command for a reason."""

    def compose(self) -> ComposeResult:
        """The question, the fields and the buttons; Cancel comes first."""
        with Vertical(id="box"):
            yield TextBlock(lambda width: [draw_paragraph((), self._question, width, "bold"), Content("")], id="asks")
            with Horizontal(classes="field"):
                yield TextBlock(lambda _: [draw_line("reason")], fixed=True)
                yield TextField(id="why", compact=True)
            if self._confirm_text is not None:
                with Horizontal(classes="field"):
                    yield TextBlock(lambda _: [draw_line("confirm")], fixed=True)
                    yield ConfirmInput(id="typed", compact=True)
                    yield TextBlock(
                        lambda _: [draw_line(Cell(f"type {self._confirm_text}", WARNING_STYLE))], fixed=True
                    )
            if self._make_command is not None:
                yield TextBlock(self._draw_shell_command, id="script")
            with Horizontal(id="buttons"):
                yield Button("Cancel", id="cancel", compact=True)
                yield ConfirmButton(self._label, id="go", compact=True)
        yield KeyBar("question")

    def on_input_changed(self) -> None:
        """Update the equivalent command."""
        if self._make_command is not None:
            redraw_text_blocks(self, "script")

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Go to the confirmation text, then to the button."""
        event.stop()
        needs_typing = event.input.id == "why" and self._confirm_text is not None
        self.query_one("#typed" if needs_typing else "#go").focus()

    def on_button_pressed(self, event: Button.Pressed) -> None:
        """Confirm only with a reason and the expected text."""
        event.stop()
        if event.button.id == "cancel":
            self.dismiss(None)
            return
        reason = self.query_one("#why", Input).value.strip()
        typed = self.query_one("#typed", Input).value if self._confirm_text is not None else None
        if not reason:
            self.query_one("#why", Input).placeholder = "enter a reason (recorded in the journal)"
            self.query_one("#why", Input).focus()
        elif typed != self._confirm_text:
            self.query_one("#typed", Input).focus()
        else:
            self.dismiss(Confirmation(reason=reason, typed_text=typed, interactive=True))

    def _draw_shell_command(self, width: int) -> list[Content]:
        reason = self.query_one("#why", Input).value.strip() if self.is_mounted else ""
        return (
            [Content(""), shell.draw_wrapped_command(self._make_command(reason), width)] if self._make_command else []
        )

    def action_back(self) -> None:
        self.dismiss(None)
