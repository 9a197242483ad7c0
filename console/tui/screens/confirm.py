"""A dialog that asks for a reason and for the confirmation of a plan."""

from collections.abc import Callable

from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.content import Content
from textual.widgets import Input

from console.change.engine.run import Confirmation
from console.tui import shell_command as shell
from console.tui.screens.text import Dialog
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock, make_label, redraw_text_blocks
from console.tui.widgets.fields import ConfirmButton, ConfirmInput, TextField
from console.tui.widgets.styled_text import Cell, draw_paragraph


class ConfirmDialog(Dialog[Confirmation]):
    """A dialog that returns the reason and the confirmation text, or None if it is cancelled."""

    def __init__(
        self,
        question: str,
        label: str,
        confirm_text: str | None = None,
        make_command: Callable[[str], str] | None = None,
    ) -> None:
        super().__init__(ConfirmButton(label, id="go", compact=True))
        self._question = question
        self._confirm_text = confirm_text
        self._make_command = make_command
        """The equivalent command for a reason."""

    def compose_content(self) -> ComposeResult:
        yield TextBlock(lambda width: [draw_paragraph((), self._question, width, styles.BOLD), Content("")], id="asks")
        yield Horizontal(make_label("reason"), TextField(id="why", compact=True), classes="field")
        if self._confirm_text is not None:
            hint = make_label(Cell(f"type {self._confirm_text}", styles.WARNING))
            yield Horizontal(make_label("confirm"), ConfirmInput(id="typed", compact=True), hint, classes="field")
        if self._make_command is not None:
            yield TextBlock(self._draw_shell_command, id="script")

    def on_input_changed(self) -> None:
        """Update the equivalent command."""
        if self._make_command is not None:
            redraw_text_blocks(self, "script")

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Go to the confirmation text, then to the button."""
        event.stop()
        needs_typing = event.input.id == "why" and self._confirm_text is not None
        self.query_one("#typed" if needs_typing else "#go").focus()

    def confirm(self) -> None:
        """Confirm only with a reason and the expected text."""
        reason = self.query_one("#why", Input).value.strip()
        typed = self.query_one("#typed", Input).value if self._confirm_text is not None else None
        if not reason:
            self.query_one("#why", Input).placeholder = "enter a reason (recorded in the journal)"
            self.query_one("#why", Input).focus()
        elif typed != self._confirm_text:
            self.query_one("#typed", Input).focus()
        else:
            self.dismiss(Confirmation(reason=reason, typed_text=typed))

    def _draw_shell_command(self, width: int) -> list[Content]:
        if self._make_command is None:
            return []
        reason = self.query_one("#why", Input).value.strip() if self.is_mounted else ""
        return [Content(""), shell.draw_wrapped_command(self._make_command(reason), width)]
