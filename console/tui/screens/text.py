"""Screens with text only: pages, help, questions, and the notice that the terminal is too small."""

from collections.abc import Callable
from functools import cache

from textual.app import ComposeResult
from textual.containers import Horizontal, Vertical, VerticalScroll
from textual.content import Content
from textual.events import Resize
from textual.geometry import Size
from textual.screen import ModalScreen
from textual.widgets import Button

from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.keymap import Keymap
from console.tui.view import View
from console.tui.widgets.common import Draw, KeyBar, TextBlock
from console.tui.widgets.styled_text import KEY, QUIET, Cell, heading, line, paragraph
from console.tui.widgets.table import CHANGED, HERE, MARKED

LEAST = (60, 15)
"""The minimum size of the terminal in columns and lines."""

WHERE = {
    "everywhere": "Everywhere",
    "view": "Views: on every full screen",
    "dashboard": "Dashboard",
    "topology": "Topology",
    "timeline": "Timeline",
    "table": "Tables",
    "detail": "Details of a row",
    "raw": "Raw output",
    "logs": "Log",
    "menu": "Actions",
    "plan": "Plan",
    "progress": "Running change",
    "findings": "Findings",
    "unfinished": "Interrupted runs",
    "journal": "Journal",
    "records": "Journal: records of a change",
    "fleet": "Fleet",
    "connections": "Connections",
    "themes": "Themes",
    "runbooks": "Runbooks",
    "reading": "Runbook, before it starts",
    "guided": "Running runbook",
    "text": "Headroom, events, help",
    "question": "Question",
}


class TextScreen(View[None]):
    """A page of text, updated with each snapshot."""

    BINDINGS = bindings("text", "view")
    where = "text"

    def __init__(self, title: str, draw: Draw, feed: Feed, copied: str = "") -> None:
        super().__init__()
        self._heading = title
        self._draw = draw
        self._feed = feed
        self._copied = copied

    def compose(self) -> ComposeResult:
        """Title, text, keys."""
        from console.tui.screens.head import compose_head  # here, to show the first frame earlier

        yield from compose_head(self._feed, self._heading)
        with VerticalScroll(id="page"):
            yield TextBlock(self._draw, id="text")
        yield from self.foot()

    def on_mount(self) -> None:
        """Follow the cluster."""
        self._feed.changed.subscribe(self, lambda _: self.query_one("#text", TextBlock).show(self._draw))

    @property
    def copied(self) -> str:
        """The given text, or the title."""
        return self._copied or self._heading


class Help(TextScreen):
    """Every key of this console's keymap."""

    def __init__(self, keymap: Keymap, feed: Feed) -> None:
        super().__init__("Help: every key", cache(lambda width: help_lines(width, keymap)), feed)


class TooSmall(ModalScreen[None]):
    """Covers the screen and takes all keys while the terminal is too small."""

    def __init__(self) -> None:
        super().__init__()
        self._left = False

    def compose(self) -> ComposeResult:
        """The current and the minimum size."""
        yield TextBlock(self._says, id="too-small")

    def on_resize(self, event: Resize) -> None:
        """Close when the terminal is large enough."""
        if fits(event.size):
            if not self._left:
                self._left = True  # the next resize may arrive before this screen is closed
                self.dismiss()
        else:
            self.query_one(TextBlock).show(self._says)

    def _says(self, _: int) -> list[Content]:
        width, height = self.app.size
        return [line("too small:"), line(f"{width}x{height};"), line("at least"), line(f"{LEAST[0]}x{LEAST[1]}")]


class Question(ModalScreen[bool]):
    """A question with two answers; the answer that changes nothing has the focus."""

    BINDINGS = bindings("question")

    def __init__(self, asks: str | Callable[[], str], yes: str, no: str, same: str = "") -> None:
        super().__init__()
        self._asks, self._yes, self._no = asks, yes, no
        """A question that can change while it is open is given as a function."""
        self._same = same
        """The equivalent command for yes."""

    def compose(self) -> ComposeResult:
        """The question, the equivalent command and the answers."""
        with Vertical(id="box"):
            yield TextBlock(self._question, id="asks")
            if self._same:
                yield TextBlock(lambda width: [Content(""), paragraph((Cell("$ ", QUIET),), self._same, width)])
            with Horizontal(id="buttons"):
                yield Button(Content(self._no), id="no", compact=True)
                yield Button(Content(self._yes), id="yes", compact=True)
        yield KeyBar("question")

    def on_mount(self) -> None:
        """Keep the question up to date."""
        if not isinstance(self._asks, str):
            self.set_interval(1.0, self.query_one("#asks", TextBlock).draw_again)

    def _question(self, width: int) -> list[Content]:
        says = self._asks if isinstance(self._asks, str) else self._asks()
        return [paragraph((), one, width) for one in says.splitlines()]

    def on_button_pressed(self, event: Button.Pressed) -> None:
        """Return the answer."""
        self.dismiss(event.button.id == "yes")

    def action_back(self) -> None:
        """Answer no."""
        self.dismiss(False)


def fits(size: Size) -> bool:
    """The terminal is large enough for the screens."""
    return size.width >= LEAST[0] and size.height >= LEAST[1]


def help_lines(width: int, keymap: Keymap) -> list[Content]:
    """The signs in tables, and all commands by screen."""
    signs = f"Before a row: {HERE} selected, {MARKED} marked, {CHANGED} just changed."
    lines = [paragraph((Cell("  "),), signs, width, QUIET), Content("")]
    for where, title in WHERE.items():
        lines.append(heading(title, width))
        for keys, command in keymap.listed(where):
            says = Cell(f"  {keys:<12}", KEY), Cell(f"{command.title:<16}", "bold")
            lines.append(paragraph(says, command.help, width))
        lines.append(Content(""))
    return lines
