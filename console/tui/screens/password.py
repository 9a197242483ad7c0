"""Asks for a password while the console is open."""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial

from textual.app import App, ComposeResult
from textual.containers import Horizontal
from textual.content import Content
from textual.widgets import Button, Input

from console.base.secrets import Secret
from console.base.system.error import OperatorError
from console.base.values.text import clean
from console.session import Session
from console.tui.screens.text import Dialog
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock, make_label, redraw_text_blocks
from console.tui.widgets.fields import TextField
from console.tui.widgets.styled_text import Cell, draw_paragraph
from console.watch.instances.sudo_password import require_sudo_passwords
from console.watch.instances.typed_secrets import list_questions

HINT = "It is not stored, and goes only to the hosts of this cluster."


class PasswordDialog(Dialog[None]):
    """Asks for a password, and stays open after a wrong one.

    `use` tries the password, and returns a message or raises OperatorError.
    """

    def __init__(self, question: str, use: Callable[[Secret], Awaitable[str]], error: str = "") -> None:
        super().__init__(Button("Use it", id="go", compact=True))
        self._question = question
        self._use = use
        self._field = TextField(password=True, id="password", compact=True)
        self._error = error
        self._is_testing = False

    def compose_content(self) -> ComposeResult:
        title = clean(self._question)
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
            result = await self._use(password)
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


def ask_for_sudo_password(app: App[int], session: Session) -> None:
    """Open the dialog for the sudo password. Raises OperatorError if this console does not use one."""
    require_sudo_passwords(session.file)
    app.push_screen(PasswordDialog(f"Your sudo password for {session.cluster}", session.reloader.use_sudo_password))


def ask_for_secrets(app: App[int], session: Session, refusal_by_question: Mapping[str, str]) -> None:
    """Ask for these secrets, in one dialog after the other. A cancelled dialog keeps the old secret."""
    if refusal_by_question:
        (question, refusal), *others = refusal_by_question.items()
        use = partial(session.reloader.use_typed_secret, question)
        dialog = PasswordDialog(f"{question} for {session.cluster}", use, refusal)
        app.push_screen(dialog, lambda _: ask_for_secrets(app, session, dict(others)))


def renew_passwords(app: App[int], session: Session) -> None:
    """Read the stored secrets again, and ask for the others."""
    questions = list_questions(session.file, session.snapshot)

    async def reconnect() -> None:
        try:
            result = await session.reloader.reconnect()
        except OperatorError as error:
            app.notify(clean(str(error), limit=400), markup=False, severity="error")
        else:
            if not questions:
                app.notify(result)

    app.run_worker(reconnect())
    ask_for_secrets(app, session, questions)
