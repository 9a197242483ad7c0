"""The actions for the selected rows, with the reason if one is unavailable."""

import asyncio
from functools import partial
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.containers import Vertical
from textual.content import Content
from textual.events import Key, Resize
from textual.screen import ModalScreen
from textual.widgets import OptionList
from textual.widgets.option_list import Option

from console.base.system.error import OperatorError
from console.change.actions.members.promote import resolve_promote_alias
from console.change.planning.data_wait import FreshDataWaiter
from console.change.planning.large_sites import is_large
from console.change.planning.registry import find_action
from console.change.values.action import Action
from console.tui import shell_command as shell
from console.tui.commands import make_bindings
from console.tui.feed import SnapshotFeed
from console.tui.screens.node.offers import (
    filter_actions,
    find_unavailable_reason,
    get_action_label,
    list_available_actions,
)
from console.tui.view import catch_errors
from console.tui.widgets import styles
from console.tui.widgets.common import KeyBar, TextBlock, redraw_text_blocks
from console.tui.widgets.styled_text import Cell, cut_lines, draw_line, draw_note, draw_paragraph
from console.tui.widgets.table import CURSOR_SYMBOL

MAX_NAMES_IN_TITLE = 4
MAX_FILTER_LENGTH = 30
EXPLANATION_HEIGHT = 3
MENU_CHROME_HEIGHT = 10
"""The lines around the list: border, title and footer, as in console.tcss."""
LIST_ACTION_BY_KEY = {
    "down": "cursor_down",
    "up": "cursor_up",
    "pagedown": "page_down",
    "pageup": "page_up",
    "home": "first",
    "end": "last",
}


class ActionMenu(ModalScreen[str | None]):
    """A menu that returns the name of an action to plan; this changes nothing.

    Only keys change the list and the selection, so that a new snapshot moves nothing.
    """

    BINDINGS = make_bindings("menu", "everywhere")
    key_scope: ClassVar[str] = "menu"

    def __init__(self, feed: SnapshotFeed, targets: tuple[str, ...]) -> None:
        super().__init__()
        self._feed = feed
        self._targets = targets
        self._refusals: dict[str, str | None] = {}
        """Why an action is unavailable, or empty; None or missing while it is being checked."""
        self._listed = list_available_actions(feed.session, targets)
        self._offers = self._listed
        self._data_waits = {action.name: FreshDataWaiter(feed.session.plan_on_snapshot) for action in self._offers}
        self._typed = ""
        self._cluster_changed = asyncio.Event()
        self._needs_thread = len(targets) > 1 or is_large(feed.session.snapshot)
        if not self._needs_thread:
            self._check_actions()
        self._options = OptionList(compact=True)
        self._options.add_options(self._make_options())
        self._options.can_focus = False  # this screen handles all keys, in the order in which they were typed
        self._preselected = self._preselect()
        self._options.highlighted = self._preselected

    def compose(self) -> ComposeResult:
        with Vertical(id="box"):
            yield TextBlock(self._draw_title, id="asks", fixed=True)
            yield self._options
            yield TextBlock(self._draw_footer, id="script", fixed=True)
        yield KeyBar("menu")

    def on_mount(self) -> None:
        """Follow the cluster: it decides which actions are available."""
        self._arrange()
        for name in ("scroll_y", "virtual_size"):
            self.watch(self._options, name, self._redraw_footer)
        self.watch(self._options, "highlighted", self._show)
        self._feed.change_signal.subscribe(self, lambda _: self._follow_cluster())
        if self._needs_thread:
            self.run_worker(self._check_in_thread())
        if len(self._targets) == 1:
            self.run_worker(self._read_and_check())

    async def on_key(self, event: Key) -> None:
        """Move the selection, or narrow the list to a typed name."""
        if event.key == "enter":
            self.action_choose()
        elif event.key in LIST_ACTION_BY_KEY:
            await self._options.run_action(LIST_ACTION_BY_KEY[event.key])
        elif event.key in ("j", "k") and not self._typed:  # no action starts with these letters
            await self._options.run_action("cursor_down" if event.key == "j" else "cursor_up")
        elif event.key == "backspace":
            self._filter(self._typed[:-1])
        elif event.is_printable and (self._typed or event.key not in self.active_bindings):
            self._filter(f"{self._typed}{event.character}"[:MAX_FILTER_LENGTH])
        else:
            return
        event.stop()
        event.prevent_default()

    def on_option_list_option_selected(self) -> None:
        """Return the action that was clicked."""
        self.action_choose()

    def action_choose(self) -> None:
        """Return the selected action; a second Enter may already be queued."""
        if (chosen := self._options.highlighted_option) and self.app.screen is self:
            self.dismiss(chosen.id)

    def action_back(self) -> None:
        """Close without selecting an action."""
        self.dismiss(None)

    def _filter(self, typed: str) -> None:
        self._typed = typed
        self._listed = filter_actions(self._offers, typed)
        self._options.set_options(self._make_options())
        self._options.highlighted = 0 if typed else self._preselected
        redraw_text_blocks(self, "asks")
        self._show()

    def _draw_title(self, _: int) -> list[Content]:
        hint = Cell("Type a name, or select with Up and Down", styles.MUTED)
        if not self._offers:
            hint = Cell("no actions available", styles.MUTED)
        elif not self._listed:
            hint = Cell(f"No action '{self._typed}' here; press Backspace", styles.WARNING)
        elif self._typed:
            hint = Cell(f"name: {self._typed}")
        return [draw_line(Cell(f"Actions for {format_targets(self._targets)}", "bold")), draw_line(hint)]

    def _draw_footer(self, width: int) -> list[Content]:
        """The number of actions below the visible ones, and the selected action with its equivalent command."""
        options = self._options
        below = options.option_count - options.scroll_offset.y - self._list_height
        more = draw_line(Cell(f"▼ {below} more", styles.BOLD) if below > 0 else "")
        if options.highlighted is None:
            return [more]
        chosen = self._listed[options.highlighted]
        refusal = self._refusals.get(chosen.name)
        text = f"{chosen.description}." + (f" Unavailable: {refusal}" if refusal else "")
        rows = cut_lines(draw_paragraph((), text, width - 2).split("\n"), EXPLANATION_HEIGHT)  # the plan shows all
        action, targets, values = resolve_promote_alias(chosen.name, self._targets, {})
        args = [f"--{name}={value}" for name, value in values.items()] or self._make_example_option(action)
        command = shell.format_plan_command(action, list(filter(None, targets)), args)
        return [more, *rows, shell.draw_wrapped_command(command, width)]

    def _make_example_option(self, action: str) -> list[str]:
        """The option for the first value that the action changes, with the current one as an example."""
        chosen = find_action(action)
        try:
            settings = chosen.read_current_values(self._feed.session.snapshot, self._targets[0], {})
        except OperatorError:  # the target is gone
            return []
        by_name = {parameter.name: parameter for parameter in chosen.parameters}
        name = next((name for name, setting in settings.items() if setting.value != ""), None)
        return [f"--{name}={by_name[name].format_value(settings[name].value)}"] if name else []

    @property
    def _list_height(self) -> int:
        room = self.app.size.height - sum(bar.line_count for bar in self.query(KeyBar)) - MENU_CHROME_HEIGHT
        return max(1, min(len(self._offers), room))

    @on(Resize)
    @on(KeyBar.HeightChanged)
    def _arrange(self) -> None:
        """Limit the height of the list, so that the footer is visible."""
        self._options.styles.height = self._list_height
        self._redraw_footer()

    def _redraw_footer(self) -> None:
        for footer in self.query("#script").results(TextBlock):  # none while the menu opens or closes
            footer.redraw_text()

    def _preselect(self) -> int | None:
        """The action that returns the rows to service, or else the first; never one that removes or forces."""
        snapshot = self._feed.session.snapshot
        harmless = [action for action in self._offers if not action.is_destructive]
        fixes = [
            action for action in harmless if all(action.would_repair_target(snapshot, name) for name in self._targets)
        ]
        return self._offers.index((fixes or harmless)[0]) if harmless else None

    async def _read_and_check(self) -> None:
        """Read the targets, and check the actions again: services and spares are read rarely, but decide the result."""
        await self._feed.session.refresh_nodes(*self._targets)
        self._follow_cluster()

    def _follow_cluster(self) -> None:
        if self._needs_thread:
            self._cluster_changed.set()
        else:
            self._check_actions()

    def _make_options(self) -> list[Option]:
        return [Option(self._draw_action(action), id=action.name) for action in self._listed]

    def _check_actions(self) -> None:
        """Check every action for one target. While one waits for data, its previous result stays."""
        with self._feed.session.keep_snapshot():
            found = {action.name: self._find_refusal(action) for action in self._offers}
        self._refusals |= {name: refusal for name, refusal in found.items() if refusal is not None}
        self._show()

    async def _check_in_thread(self) -> None:
        """Check the actions in a thread, one round at a time: there are many plans, or they are large."""
        while True:
            self._cluster_changed.clear()
            for action in self._offers:
                with catch_errors(self.app):
                    refusal = await self._feed.session.compute_in_thread(partial(self._find_refusal, action))
                    if refusal is not None:
                        self._refusals[action.name] = refusal
                    self._show()
            await self._cluster_changed.wait()

    def _find_refusal(self, action: Action) -> str | None:
        request = resolve_promote_alias(action.name, self._targets, {})
        return find_unavailable_reason(self._feed.session, *request, self._data_waits[action.name])

    def _show(self) -> None:
        for options in self.query(OptionList):  # none while the menu closes
            for action, option in zip(self._listed, options.options, strict=False):  # none while a filter refills it
                if option.prompt != (prompt := self._draw_action(action)):
                    options.replace_option_prompt(action.name, prompt)
        self._redraw_footer()

    def _draw_action(self, action: Action) -> Content:
        """One line, which the list cuts. As in a table, the selected one has a mark, and not only a colour."""
        selected = self._options.highlighted_option
        mark = draw_line(CURSOR_SYMBOL if selected and selected.id == action.name else " ")
        label = get_action_label(action).ljust(max(len(get_action_label(other)) for other in self._offers) + 2)
        if refusal := self._refusals.get(action.name):
            return mark + draw_note(f"{label}unavailable: {refusal}".replace("`", ""))
        return mark + draw_line(Cell(label, styles.BOLD), "checking…" if refusal is None else action.description)


def format_targets(targets: tuple[str, ...]) -> str:
    """The name of one target, or the number and the first names of several."""
    if len(targets) == 1:
        return targets[0]
    more = " …" if len(targets) > MAX_NAMES_IN_TITLE else ""
    return f"{len(targets)} marked: {', '.join(targets[:MAX_NAMES_IN_TITLE])}{more}"
