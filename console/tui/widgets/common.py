"""Widgets of all screens: text blocks, the key bar, and the prompt."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, ClassVar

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
from textual.visual import RenderOptions, Visual
from textual.widget import Widget
from textual.widgets import Input

from console.tui.commands import Command, list_commands
from console.tui.keymap import get_keymap
from console.tui.widgets import styles
from console.tui.widgets.fields import TextField
from console.tui.widgets.styled_text import Cell, cut_lines, draw_line, draw_paragraph, make_key_hint

PROMPT_KEYS = (("enter", "accept"), ("esc", "cancel"))
DrawFunction = Callable[[int], Sequence[Content]]
"""Returns the lines for a width."""
NOTICE_MAX_HEIGHT_DIVISOR = 5
"""Notices take at most the height divided by this number, so that the tiers and the card stay visible."""
NOTICE_PREFIXES = {
    "information": Cell(" ► ", styles.CHANGING),
    "warning": Cell(" ▲ ", styles.WARNING),
    "error": Cell(" ■ ", styles.DOWN),
}
"""What is before a notice, by severity."""


class TextBlock(Widget):
    """Lines that are laid out for the current width; they are never parsed as markup."""

    def __init__(self, draw: DrawFunction = lambda _: (), *, id: str | None = None, fixed: bool = False) -> None:
        super().__init__(id=id, markup=False)
        self.auto_links = False  # there are no links, and Textual would search each line for them
        self._draw = draw
        self._fixed_height = fixed
        """Whether the height is independent of the text."""
        self._lines: list[Content] = []
        self._width = 0
        """The width of the current lines, in columns."""

    def render(self) -> LazyVisual:
        """A visual that requests the lines when its width is known."""
        return LazyVisual(self.get_content)

    def get_content(self, width: int) -> Content:
        """The lines for this width."""
        if width != self._width:
            self._lines = self._draw_safely(width)
            self._width = width
        return Content("\n").join(self._lines)

    def show(self, draw: DrawFunction) -> None:
        """Show other lines; equal lines are not drawn again."""
        self._draw = draw
        lines = self._draw_safely(self._width) if self._width else []
        if lines != self._lines:
            same_height = self._fixed_height or _count_rows(lines) == _count_rows(self._lines)
            self._lines = lines
            if not same_height:
                self._box_model_cache.clear()  # `refresh` keeps the old height if a layout is already requested
            self.refresh(layout=not same_height)

    def redraw_text(self) -> None:
        """Draw the lines again: what they depend on has changed."""
        self.show(self._draw)

    def _draw_safely(self, width: int) -> list[Content]:
        """The lines, or a note if they cannot be drawn: one failing block would leave the whole screen empty."""
        try:
            return list(self._draw(width))
        except Exception as error:  # noqa: BLE001 - any mistake must leave the rest of the screen usable
            self.app._handle_exception(error)
            return [draw_line(Cell(" ■ internal error: this part cannot be shown", styles.DOWN))]


def make_label(text: Cell | str, id: str | None = None) -> TextBlock:
    """One line that never changes."""
    return TextBlock(lambda _: [draw_line(text)], id=id, fixed=True)


def redraw_text_blocks(parent: Widget, *ids: str) -> None:
    """Draw the text blocks with these ids again."""
    for id in ids:
        parent.query_one(f"#{id}", TextBlock).redraw_text()


class LazyVisual(Visual):
    """Lines that are laid out only when the width is known, so that no wrong layout is visible before."""

    def __init__(self, lines: Callable[[int], Content]) -> None:
        self._lines = lines

    def get_optimal_width(self, rules: RulesMap, container_width: int) -> int:
        return self._lines(container_width).get_optimal_width(rules, container_width)

    def get_height(self, rules: RulesMap, width: int) -> int:
        return self._lines(width).get_height(rules, width)

    def render_strips(self, width: int, height: int | None, style: Style, options: RenderOptions) -> list[Strip]:
        return self._lines(width).render_strips(width, height, style, options)


def _count_rows(lines: Sequence[Content]) -> int:
    return sum(1 + line.plain.count("\n") for line in lines)


class KeyBar(TextBlock):
    """One line with the keys of the screen; above it the tour of the demo, and notices. A click runs the command."""

    class HeightChanged(Message):
        """The bar has more or fewer lines, so that the other parts have less or more room."""

    def __init__(self, *scopes: str) -> None:
        super().__init__(self._draw_keys, id="keys", fixed=True)
        self._commands = [command for command in list_commands(*scopes, "everywhere") if command.in_key_bar]
        self._click_areas: list[tuple[int, int, Command]] = []

    def on_click(self, event: events.Click) -> None:
        """Run the command that was clicked, or close the notices."""
        if event.y < self.size.height - 1:
            self.app.clear_notifications()
            return
        for start, end, command in self._click_areas:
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
        rows = self.line_count
        before = self.styles.height
        if before is None or before.value != rows:
            self.styles.height = rows
            self.post_message(self.HeightChanged())
        self.show(self._draw_keys)

    @property
    def line_count(self) -> int:
        """Height in lines, including the notices and the tour."""
        return 1 + len(self._draw_notices(self.app.size.width))

    def _draw_notices(self, width: int) -> list[Content]:
        """The notices, then the bar of a replay or the tour."""
        notices = draw_notices(self.app._notifications, width, self.app.size.height // NOTICE_MAX_HEIGHT_DIVISOR)
        draw_guide: DrawFunction = getattr(self.app, "draw_guide", lambda _: ())
        return [*notices, *draw_guide(width)]

    def _draw_keys(self, width: int) -> list[Content]:
        if isinstance(self.screen.focused, Prompt):
            self._click_areas = []
            hints = [cell for key, label in PROMPT_KEYS for cell in make_key_hint(key, label)]
            return [*self._draw_notices(width), draw_line(*hints)]
        keymap = get_keymap(self.app)
        typing = isinstance(self.screen.focused, Input)
        titles: Mapping[str, str] = getattr(self.screen, "key_titles", {})  # an empty one hides its command
        commands = [replace(c, title=titles.get(c.id, c.title)) for c in self._commands]
        offered = [c for c in commands if c.title and is_command_enabled(self.screen, c)]
        shown = [(_choose_key(keymap.format_keys(c), typing), c) for c in offered if keymap.get_main_key(c)]
        while sum(len(key) + len(c.title) + 3 for key, c in shown) > width:
            optional = [pair for pair in shown[1:] if not pair[1].always_in_key_bar]
            if not optional:
                break
            shown.remove(optional[-1])
        cells: list[Cell] = []
        x = 0
        self._click_areas = []
        for key, command in shown:
            length = len(key) + len(command.title) + 3
            self._click_areas.append((x, x + length, command))
            cells += make_key_hint(key, command.title)
            x += length
        return [*self._draw_notices(width), draw_line(*cells)]


def draw_notices(notices: Iterable[Notification], width: int, max_lines: int) -> list[Content]:
    """The newest notices that fit in so many lines, the newest last; of the newest one at least the beginning."""
    lines: list[Content] = []
    for severity, message in reversed(dict.fromkeys((notice.severity, notice.message) for notice in notices)):
        text = draw_paragraph(NOTICE_PREFIXES[severity], message, width).split("\n")
        if lines and len(text) + len(lines) > max_lines:
            break
        lines = [*cut_lines(text, max_lines), *lines]
    return lines


def _choose_key(keys: str, typing: bool) -> str:
    """The first of the keys of a command; in a field, the first one that does not type a character."""
    first, *others = keys.split()
    return next((key for key in (first, *others) if len(key) > 1), first) if typing else first


def is_command_enabled(screen: Screen[Any], command: Command) -> bool:
    """Whether a command is available on this screen now."""
    _, name, parameters = parse(command.action)
    is_offered = getattr(screen.app, "is_action_offered", lambda *_: True)
    return is_offered(name, parameters) and screen.check_action(name, parameters) is not False


class Prompt(TextField):
    """The input line at the bottom, for a filter or a search; esc closes it."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "cancel", "cancel", show=False),
        Binding("tab", "end", "end", show=False),
    ]

    class Cancelled(Message):
        """The prompt was closed with esc."""

    def __init__(self) -> None:
        super().__init__(id="prompt", compact=True, select_on_focus=False)
        self.display = False

    def open(self, value: str, placeholder: str) -> None:
        self.placeholder = placeholder
        self.value = value
        self.cursor_position = len(value)
        self.display = True
        self.screen.set_focus(self)  # at once: the next keys must not run commands of the dashboard

    def action_cancel(self) -> None:
        """Close the prompt without a result."""
        self.post_message(self.Cancelled())
