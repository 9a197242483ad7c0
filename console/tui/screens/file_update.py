"""The dialog that shows an edit of the cluster file, and makes it."""

from textual.app import ComposeResult
from textual.containers import VerticalScroll
from textual.content import Content
from textual.widgets import Button

from console.base.system.error import OperatorError
from console.base.values.text import clean
from console.change.file_update import FileUpdate
from console.presentation.lines import capitalize
from console.session import Session
from console.tui.screens.text import Dialog
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock, redraw_text_blocks
from console.tui.widgets.styled_text import Cell, draw_paragraph

MAX_SHORT_EDIT_LINES = 10


class FileUpdateDialog(Dialog[None]):
    """Asks before an edit of the cluster file.

    It stays open after an error, so that the owner can be given the lines.
    """

    def __init__(self, session: Session, update: FileUpdate) -> None:
        super().__init__(Button("Change the file", id="go", compact=True))
        self._session = session
        self._update = update
        self._error = ""
        self._is_working = False

    def compose_content(self) -> ComposeResult:
        yield TextBlock(self._draw_question, id="asks")
        yield VerticalScroll(TextBlock(self._draw_edit), id="page", can_focus=False)

    def on_mount(self) -> None:
        self.set_class(len(self._update.changed_lines) > MAX_SHORT_EDIT_LINES, "long")

    def _draw_question(self, width: int) -> list[Content]:
        question = draw_paragraph((), f"{capitalize(self._update.title)}?", width, styles.BOLD)
        if self._error:
            return [question, draw_paragraph(Cell("■ ", styles.DOWN), self._error, width, styles.DOWN), Content("")]
        return [question, *(draw_paragraph((), note, width) for note in self._update.notes), Content("")]

    def _draw_edit(self, width: int) -> list[Content]:
        return [draw_paragraph(Cell(line[:2], styles.BOLD), line[2:], width) for line in self._update.changed_lines]

    def confirm(self) -> None:
        if not self._is_working:
            self._is_working = True
            self.run_worker(self._save())

    def action_back(self) -> None:
        """Close the dialog, unless an edit is being made: it is not interrupted between its record and the file."""
        if not self._is_working:
            super().action_back()

    async def _save(self) -> None:
        try:
            await self._session.save_file_update(self._update)
        except OperatorError as error:
            self._error = str(error)
            redraw_text_blocks(self, "asks")
        else:
            self.notify(clean(f"{self._update.path} was updated", limit=400), markup=False, timeout=8)
            if self.is_active:
                self.dismiss(None)
        self._is_working = False
