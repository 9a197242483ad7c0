"""Screens with text only: pages and questions."""

from collections.abc import Callable
from datetime import datetime

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical, VerticalScroll
from textual.content import Content
from textual.screen import ModalScreen, ScreenResultType
from textual.widgets import Button

from console.tui.commands import make_bindings
from console.tui.feed import SnapshotFeed
from console.tui.screens.title import compose_header
from console.tui.view import View
from console.tui.widgets import styles
from console.tui.widgets.common import DrawFunction, KeyBar, TextBlock, redraw_text_blocks
from console.tui.widgets.styled_text import Cell, draw_paragraph


class TextScreen(View[None]):
    """A page of text, updated with each snapshot."""

    key_scope = "text"

    def __init__(
        self, title: str, draw: DrawFunction, feed: SnapshotFeed, clipboard_text: str = "", at: datetime | None = None
    ) -> None:
        super().__init__()
        self._heading = title
        self._draw = draw
        self._feed = feed
        self._clipboard_text = clipboard_text
        self._at = at

    def compose(self) -> ComposeResult:
        yield from compose_header(self._feed, self._heading)
        with VerticalScroll(id="page", classes="framed"):
            yield TextBlock(self._draw, id="text")
        yield from self.compose_footer()

    def on_mount(self) -> None:
        self._feed.change_signal.subscribe(self, lambda _: redraw_text_blocks(self, "text"))

    @property
    def clipboard_text(self) -> str:
        """The given text, or the title."""
        return self._clipboard_text or self._heading

    @property
    def selected_time(self) -> datetime | None:
        return self._at

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Enable the replay only on a page about the past."""
        return self.selected_time is not None if action == "replay" else super().check_action(action, parameters)


class Dialog(ModalScreen[ScreenResultType | None]):
    """A box with a question and two buttons; the one that changes nothing comes first, and returns None."""

    BINDINGS = make_bindings("question", "page")

    def __init__(self, button: Button, cancel_label: str = "Cancel") -> None:
        super().__init__()
        self._buttons = Button(Content(cancel_label), id="cancel", compact=True), button

    def compose(self) -> ComposeResult:
        with Vertical(id="box"):
            yield from self.compose_content()
            yield Horizontal(*self._buttons, id="buttons")
        yield KeyBar("question")

    def compose_content(self) -> ComposeResult:
        raise NotImplementedError

    def confirm(self) -> None:
        """Act on the second button."""
        raise NotImplementedError

    def on_button_pressed(self, event: Button.Pressed) -> None:
        event.stop()
        if event.button.id == "cancel":
            self.action_back()
        else:
            self.confirm()

    def action_back(self) -> None:
        self.dismiss(None)


class QuestionDialog(Dialog[bool]):
    """A question that is answered with yes or no."""

    def __init__(self, question: str | Callable[[], str], yes: str, no: str, command: str = "") -> None:
        super().__init__(Button(Content(yes), id="go", compact=True), no)
        self._question = question
        """The question, or a function that returns it if it can change while the dialog is open."""
        self._command = command
        """The equivalent command for yes."""

    def compose_content(self) -> ComposeResult:
        yield TextBlock(self._draw_question, id="asks")
        if self._command:
            yield TextBlock(lambda width: [Content(""), draw_paragraph(Cell("$ ", styles.MUTED), self._command, width)])

    def on_mount(self) -> None:
        """Keep the question up to date."""
        if not isinstance(self._question, str):
            self.set_interval(1.0, self.query_one("#asks", TextBlock).redraw_text)

    def _draw_question(self, width: int) -> list[Content]:
        text = self._question if isinstance(self._question, str) else self._question()
        return [draw_paragraph((), row, width) for row in text.splitlines()]

    def confirm(self) -> None:
        self.dismiss(True)
