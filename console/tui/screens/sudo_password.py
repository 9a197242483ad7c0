"""Asks for the sudo password while the console is open."""

from textual.app import ComposeResult
from textual.containers import Horizontal
from textual.content import Content
from textual.widgets import Button, Input

from console.cluster.text import clean
from console.ports.secrets import Secret
from console.session import Session
from console.system.error import OperatorError
from console.tui.screens.text import Dialog
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock, make_label, redraw_text_blocks
from console.tui.widgets.fields import TextField
from console.tui.widgets.styled_text import Cell, draw_paragraph

HINT = "It is not stored, and goes only to the hosts of this cluster."


class SudoPasswordDialog(Dialog[None]):
    """It stays open after a wrong password."""

    def __init__(self, session: Session) -> None:
        super().__init__(Button("Use it", id="go", compact=True))
        self._session = session
        self._field = TextField(password=True, id="password", compact=True)
        self._error = ""
        self._is_testing = False

    def compose_content(self) -> ComposeResult:
        title = f"Your sudo password for {self._session.cluster}"
        yield TextBlock(lambda width: [draw_paragraph((), title, width, styles.BOLD), Content("")], id="asks")
        yield Horizontal(make_label("password"), self._field, classes="field")
        yield TextBlock(lambda width: [Content(""), self._draw_status(width)], id="script")

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        self.confirm()

    def confirm(self) -> None:
        if self._field.value and not self._is_testing:
            self._is_testing = True
            self.app.run_worker(self._submit(Secret(self._field.value)))  # closing the dialog does not end the test
            self._field.clear()
            redraw_text_blocks(self, "script")
        self.set_focus(self._field)

    async def _submit(self, password: Secret) -> None:
        self._error = ""
        try:
            result = await self._session.reloader.use_sudo_password(password)
        except OperatorError as error:
            result = str(error)
            self._error = result
        self._is_testing = False
        if self._error and self.is_active:
            redraw_text_blocks(self, "script")
            return
        self.app.notify(clean(result, limit=400), markup=False, timeout=8)
        if self.is_active:
            self.dismiss(None)

    def _draw_status(self, width: int) -> Content:
        if self._is_testing:
            return draw_paragraph((), "Testing it on the hosts…", width)
        if self._error:
            return draw_paragraph(Cell("■ ", styles.DOWN), self._error, width, styles.DOWN)
        return draw_paragraph((), HINT, width, styles.MUTED)
