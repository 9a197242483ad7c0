"""Widgets of all screens: text blocks, the key bar, and the prompt."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, ClassVar, Protocol

from msgspec.structs import replace
from textual import events
from textual.actions import parse
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.css.styles import RulesMap
from textual.message import Message
from textual.notifications import Notification
from textual.screen import Screen
from textual.strip import Strip
from textual.style import Style
from textual.suggester import Suggester
from textual.visual import RenderOptions, Visual
from textual.widget import Widget
from textual.widgets import Input

from console.tui.commands import Command, commands
from console.tui.keymap import keymap_of
from console.tui.widgets.styled_text import CHANGING, DOWN, KEY, WARN, Cell, line, paragraph
from console.tui.widgets.text_field import TextField

TYPING = (("enter", "accept"), ("tab", "complete"), ("esc", "cancel"))
"""The keys of the prompt."""
Draw = Callable[[int], Sequence[Content]]
"""Returns the lines for a width."""
NOTICES = 4
"""Notices take at most one of so many parts of the height: findings and the selected row stay visible."""
NOTICE = {"information": Cell(" ► ", CHANGING), "warning": Cell(" ▲ ", WARN), "error": Cell(" ■ ", DOWN)}
"""What is before a notice, by severity."""


class RowActionRequested(Message):
    """The user requests the `detail`, `actions`, `raw` output or `logs` of one row."""

    def __init__(self, what: str, tier: str, name: str) -> None:
        super().__init__()
        self.what, self.tier, self.name = what, tier, name


class TextBlock(Widget):
    """Lines that are laid out for the current width; they are never parsed as markup."""

    def __init__(self, draw: Draw = lambda _: (), *, id: str | None = None, fixed: bool = False) -> None:
        super().__init__(id=id, markup=False)
        self._draw = draw
        self._fixed = fixed
        """Whether the height is independent of the text."""
        self._lines: list[Content] = []
        self._width = 0
        """The width of the current lines, in columns."""

    def render(self) -> "Drawn":
        """A visual that requests the lines when its width is known."""
        return Drawn(self.drawn)

    def drawn(self, width: int) -> Content:
        """The lines for this width."""
        if width != self._width:
            self._lines, self._width = self._drawn_lines(width), width
        return Content("\n").join(self._lines)

    def show(self, draw: Draw) -> None:
        """Show other lines; equal lines are not drawn again."""
        self._draw = draw
        lines = self._drawn_lines(self._width) if self._width else []
        if lines != self._lines:
            same_height = self._fixed or _rows(lines) == _rows(self._lines)
            self._lines = lines
            self.refresh(layout=not same_height)

    def draw_again(self) -> None:
        """Draw the lines again: what they depend on has changed."""
        self.show(self._draw)

    def _drawn_lines(self, width: int) -> list[Content]:
        """The lines, or a note if they cannot be drawn: one failing block would leave the whole screen empty."""
        try:
            return list(self._draw(width))
        except Exception as error:  # noqa: BLE001 - any mistake must leave the rest of the screen usable
            self.app._handle_exception(error)
            return [line(Cell(" ■ internal error: this part cannot be shown", DOWN))]


class Drawn(Visual):
    """Lines that are laid out only when the width is known, so that no wrong layout is visible before."""

    def __init__(self, lines: Callable[[int], Content]) -> None:
        self._lines = lines

    def get_optimal_width(self, rules: RulesMap, container_width: int) -> int:
        """The width in columns."""
        return self._lines(container_width).get_optimal_width(rules, container_width)

    def get_height(self, rules: RulesMap, width: int) -> int:
        """The height in lines."""
        return self._lines(width).get_height(rules, width)

    def render_strips(self, width: int, height: int | None, style: Style, options: RenderOptions) -> list[Strip]:
        """Draw the lines."""
        return self._lines(width).render_strips(width, height, style, options)


def _rows(lines: Sequence[Content]) -> int:
    return sum(1 + line.plain.count("\n") for line in lines)


class Instructions(Protocol):
    """Lines above the key bar: the tour of the demo."""

    def lines(self, width: int, height: int) -> list[Content]:
        """The lines for a terminal of this size."""
        ...


class KeyBar(TextBlock):
    """One line with the keys of the screen; above it the tour of the demo, and notices. A click runs the command."""

    class HeightChanged(Message):
        """The bar has more or fewer lines, so that the other parts have less or more room."""

    def __init__(self, *where: str) -> None:
        super().__init__(self._keys, id="keys", fixed=True)
        self._commands = [command for command in commands(*where, "everywhere") if command.shown]
        self._places: list[tuple[int, int, Command]] = []

    def on_click(self, event: events.Click) -> None:
        """Run the command that was clicked, or close the notices."""
        if event.y < self.size.height - 1:
            self.app.clear_notifications()
            return
        for start, end, command in self._places:
            if start <= event.x < end:
                self.app.call_later(self.screen.run_action, command.action)

    def on_mount(self) -> None:
        """Draw the keys; again with each focus, as a field takes the letters."""
        self.redraw()
        self.watch(self.screen, "focused", self.redraw, init=False)

    def on_resize(self) -> None:
        """Draw the keys for the new width."""
        self.redraw()

    def redraw(self) -> None:
        """Draw the commands that are possible now."""
        rows, before = self.rows, self.styles.height
        if before is None or before.value != rows:
            self.styles.height = rows
            self.post_message(self.HeightChanged())
        self.show(self._keys)

    @property
    def rows(self) -> int:
        """Height in lines, including the notices and the tour."""
        return 1 + len(self._above(self.app.size.width))

    def _above(self, width: int) -> list[Content]:
        """The notices, then the tour."""
        height = self.app.size.height
        tour: Instructions | None = getattr(self.app, "tour", None)
        notices = notice_lines(self.app._notifications, width, height // NOTICES)
        return [*notices, *(tour.lines(width, height) if tour is not None else [])]

    def _keys(self, width: int) -> list[Content]:
        if isinstance(self.screen.focused, Prompt):
            self._places = []
            words = [cell for key, does in TYPING for cell in (Cell(f" {key} ", KEY), Cell(f"{does} "))]
            return [*self._above(width), line(*words)]
        keymap = keymap_of(self.app)
        typing = isinstance(self.screen.focused, Input)
        titles: Mapping[str, str] = getattr(self.screen, "key_titles", {})  # those that depend on the selected row
        there = [replace(c, title=titles.get(c.id, c.title)) for c in self._commands if possible(self.screen, c)]
        shown = [(_key(keymap.of_command(c), typing), c) for c in there]
        while sum(len(key) + len(c.title) + 3 for key, c in shown) > width:
            spare = [one for one in shown[1:] if not one[1].always_shown]
            if not spare:
                break
            shown.remove(spare[-1])
        cells, x = [], 0
        self._places = []
        for key, command in shown:
            length = len(key) + len(command.title) + 3
            self._places.append((x, x + length, command))
            cells += [Cell(f" {key} ", KEY), Cell(f"{command.title} ")]
            x += length
        return [*self._above(width), line(*cells)]


def notice_lines(notices: Iterable[Notification], width: int, most: int) -> list[Content]:
    """The newest notices that fit in so many lines, the newest last; of the newest one at least the beginning."""
    lines: list[Content] = []
    for severity, says in reversed(dict.fromkeys((notice.severity, notice.message) for notice in notices)):
        text = paragraph((NOTICE[severity],), says, width).split("\n")
        if lines and len(text) + len(lines) > most:
            break
        if len(text) > most:
            text = [*text[: most - 1], Content.assemble(text[most - 1], " …")]
        lines = [*text, *lines]
    return lines


def _key(keys: str, typing: bool) -> str:
    """The first of the keys of a command; in a field, the first one that does not type a character."""
    first, *others = keys.split()
    return next((key for key in (first, *others) if len(key) > 1), first) if typing else first


def possible(screen: Screen[Any], command: Command) -> bool:
    """Whether a command is available on this screen now."""
    _, name, parameters = parse(command.action)
    return screen.check_action(name, parameters) is not False


class Names(Suggester):
    """Completes commands and names; they are determined once each time the prompt is opened for a command."""

    def __init__(self, names: Callable[[], Sequence[str]]) -> None:
        super().__init__(use_cache=False, case_sensitive=True)
        self._names = names
        self._known: Sequence[str] | None = ()

    def open(self, *, complete: bool) -> None:
        """Complete what is typed from now on, or nothing."""
        self._known = None if complete else ()

    async def get_suggestion(self, value: str) -> str | None:
        """The first name that starts with the typed text."""
        if not value:
            return None
        if self._known is None:
            self._known = self._names()
        return next((name for name in self._known if name.startswith(value)), None)


class Prompt(TextField):
    """The input line at the bottom, for a command or a filter; esc closes it."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "cancel", "cancel", show=False),
        Binding("tab", "cursor_right", "complete", show=False),
    ]

    class Cancelled(Message):
        """The prompt was closed with esc."""

    def __init__(self, names: Callable[[], Sequence[str]]) -> None:
        self._completions = Names(names)
        super().__init__(id="prompt", compact=True, select_on_focus=False, suggester=self._completions)
        self.display = False
        self.mode = ""

    def ask(self, mode: str, value: str = "") -> None:
        """Open the prompt for a command (`:`) or a filter (`/`)."""
        self.mode = mode
        self._completions.open(complete=mode == ":")
        self.placeholder = {
            "/": "filter: db · !db (without db) · -f abc (letters in order)",
            ":": "command: drain app2 · topology · theme NAME",
        }[mode]
        self.value = value
        self.display = True
        self.screen.set_focus(self)  # at once: the next keys must not run commands of the dashboard

    def close(self) -> None:
        """Hide the prompt."""
        self.display = False
        self.mode = ""

    def action_cancel(self) -> None:
        """Close the prompt without a result."""
        self.post_message(self.Cancelled())
