"""The actions for the selected rows, with the reason if one is unavailable."""

import asyncio
import time
from collections.abc import Mapping
from itertools import accumulate
from types import MappingProxyType
from typing import ClassVar

from msgspec.structs import replace
from textual.app import ComposeResult
from textual.containers import Vertical
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import OptionList
from textual.widgets.option_list import Option

from console.change.members.step_down_to import list_successors
from console.change.model.action import Action, Value
from console.change.planning.registry import find_action
from console.change.runbook.batch import make_batch_runbook
from console.change.runbook.dry_run import dry_run
from console.ports.system.error import OperatorError
from console.session import Session
from console.tui import shell_command as shell
from console.tui.commands import make_bindings
from console.tui.feed import Feed
from console.tui.widgets.common import KeyBar, TextBlock, redraw_blocks
from console.tui.widgets.styled_text import BOLD, MUTED, WARN, Cell, line, paragraph

MAX_MENU_WIDTH = 96
"""The maximum width of the box; as in console.tcss."""
IGNORE_ENTER_AFTER_SORT_S = 0.5
"""After the order has changed, Enter is ignored for this time: it was meant for another action."""
FREEZE_ORDER_AFTER_S = 1.0
"""After this time, the user may have read the list and decided, so its order stays."""
MAX_REPEATED_REASON_LENGTH = 30
"""A shorter reason is written for every action that it prevents."""
MAX_NAMES_IN_TITLE = 4

STEP_DOWN_ACTION = "step-down"
"""Offered for the Primary, and for a secondary to make it Primary."""


class ActionMenu(ModalScreen[str | None]):
    """Returns the name of an action to plan; this changes nothing."""

    BINDINGS = make_bindings("menu")
    key_scope: ClassVar[str] = "menu"

    def __init__(self, feed: Feed, targets: tuple[str, ...]) -> None:
        super().__init__()
        self._feed = feed
        self._targets = targets
        self._refusals: dict[str, str] = {}
        """Why an action is unavailable, or empty, for the actions checked so far."""
        can_be_primary = len(targets) == 1 and targets[0] in list_successors(feed.session.snapshot)
        self._successor = targets[0] if can_be_primary else ""
        """The secondary that `step-down` makes Primary here; empty for other rows."""
        self._offered = self._actions = [*list_common_actions(feed.session, targets), *self._list_step_down()]
        if len(targets) == 1:
            self._check_actions()
        self._actions = sorted(self._offered, key=self._rank)
        self._preselected = self._preselect(0)
        self._moved = False
        """Whether the user has moved the selection; then the list keeps its order."""
        self._sorted_s = float("-inf")
        """When the order of the list was last changed."""
        self._enter_ignored = False
        """Whether Enter was ignored because of that."""
        self._cluster_changed = asyncio.Event()

    def compose(self) -> ComposeResult:
        with Vertical(id="box"):
            yield TextBlock(self._draw_title, id="asks", fixed=True)
            if not self._actions:
                yield TextBlock(lambda _: [line(Cell("no actions available", MUTED))])
            options = OptionList(*self._make_options(), compact=True)
            options.highlighted = self._preselected
            yield options
            yield TextBlock(self._draw_footer, id="script")
        yield KeyBar("menu")

    def on_mount(self) -> None:
        """Follow the cluster: it decides which actions are available."""
        for name in ("scroll_y", "virtual_size"):
            self.watch(self.query_one(OptionList), name, self._redraw_footer)
        if len(self._targets) > 1:
            self._feed.change_signal.subscribe(self, lambda _: self._cluster_changed.set())
            self.run_worker(self._check_in_thread())
        else:
            self._feed.change_signal.subscribe(self, lambda _: self._check_actions())
            # Services are read rarely, but decide which actions are available.
            self.run_worker(self._read_and_sort())

    def on_resize(self) -> None:
        """Wrap the texts for the new width."""
        self._show()
        self._arrange()

    def on_key_bar_height_changed(self) -> None:
        """Keep the equivalent command visible."""
        self._arrange()

    def on_option_list_option_highlighted(self, event: OptionList.OptionHighlighted) -> None:
        """Show the equivalent command of the selected action."""
        self._moved = self._moved or event.option_index != self._preselected
        redraw_blocks(self, "script")
        self._arrange()

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        """Return the action selected by Enter or by the mouse."""
        if time.monotonic() - self._sorted_s < IGNORE_ENTER_AFTER_SORT_S:
            self._enter_ignored = True
            redraw_blocks(self, "asks")
        else:
            self.dismiss(event.option_id)

    def action_choose(self) -> None:
        """Do nothing: the list handles Enter."""

    def action_back(self) -> None:
        """Close without selecting an action."""
        self.dismiss(None)

    def get_plan_arguments(self, action: str) -> tuple[tuple[str, ...], dict[str, Value]]:
        """The targets and the parameters for the plan of an action."""
        if action == STEP_DOWN_ACTION and self._successor:
            return ("",), {"to": self._successor}  # whichever member is the Primary then
        return self._targets, {}

    def _list_step_down(self) -> list[Action]:
        description = f"Make {self._successor} Primary: the current Primary steps down in its favour"
        return [replace(find_action(STEP_DOWN_ACTION), description=description)] if self._successor else []

    def _draw_title(self, _: int) -> list[Content]:
        warning = "▲ The order has changed. Press Enter again." if self._enter_ignored else ""
        return [line(Cell(f"Actions for {format_targets(self._targets)}", "bold")), line(Cell(warning, WARN))]

    def _draw_footer(self, width: int) -> list[Content]:
        """The number of actions below the visible ones, and the equivalent command of the selected action."""
        options = self.query_one(OptionList)
        more = line(Cell(f"▼ {below} more", BOLD) if (below := self._count_below(options)) else "")
        chosen = options.highlighted_option
        if chosen is None or chosen.id is None:
            return [more]
        targets, values = self.get_plan_arguments(chosen.id)
        args = [f"--{name}={value}" for name, value in values.items()] or self._make_example_option(chosen.id)
        return [more, shell.draw_wrapped(shell.format_plan(chosen.id, list(filter(None, targets)), args), width)]

    def _count_below(self, options: OptionList) -> int:
        """How many actions are not completely visible, and follow the visible ones."""
        ends = accumulate(1 + str(option.prompt).count("\n") for option in options.options)
        return sum(end > options.scroll_offset.y + options.size.height for end in ends) if options.size else 0

    def _make_example_option(self, action: str) -> list[str]:
        """The option for the first value that the action changes, with the current one as an example."""
        chosen = find_action(action)
        try:
            settings = chosen.read_settings(self._feed.session.snapshot, self._targets[0], {})
        except OperatorError:  # the target is gone
            return []
        by_name = {parameter.name: parameter for parameter in chosen.parameters}
        name = next((name for name, setting in settings.items() if setting.value != ""), None)
        return [f"--{name}={by_name[name].format_value(settings[name].value)}"] if name else []

    def _arrange(self) -> None:
        """Limit the height of the list, so that the equivalent command is complete."""
        width = min(MAX_MENU_WIDTH, self.size.width * 8 // 10)
        height = (self.size.height - self.query_one(KeyBar).line_count) * 9 // 10
        rows = sum(1 + row.plain.count("\n") for row in self._draw_footer(width - 4))
        self.query_one(OptionList).styles.max_height = max(3, height - 4 - rows)
        self._redraw_footer()

    def _redraw_footer(self) -> None:
        """Draw the number of actions that follow, when the list has its new height."""
        self.call_after_refresh(self.query_one("#script", TextBlock).redraw_text)

    def _rank(self, action: Action) -> int:
        """What repairs the rows, other actions, those that remove or force something, and unavailable ones."""
        session = self._feed.session
        if not action.is_destructive and all(action.is_fix_for(session.snapshot, target) for target in self._targets):
            return 0
        return 3 if self._refusals.get(action.name) else 2 if action.is_destructive else 1

    def _preselect(self, index: int) -> int | None:
        """The action to preselect; None if it removes or forces something."""
        return None if not self._actions or self._actions[index].is_destructive else index

    async def _read_and_sort(self) -> None:
        """Read the service again; then sort the actions, and preselect the first available one.

        Both only if the user has not moved the selection, and has not had the time to read it: an action must not move
        while it is being selected.
        """
        began_s = time.monotonic()
        await self._feed.session.watch.refresh(background=False, nodes=self._targets)
        self._check_actions()
        if self._moved or time.monotonic() - began_s > FREEZE_ORDER_AFTER_S:
            return
        before, self._actions = self._actions, sorted(self._offered, key=self._rank)
        if self._actions != before:
            self._sorted_s = time.monotonic()
        available = (n for n, action in enumerate(self._actions) if not self._refusals[action.name])
        self._preselected = self._preselect(next(available, 0))
        options = self.query_one(OptionList)
        options.set_options(self._make_options())
        options.highlighted = self._preselected
        redraw_blocks(self, "script")

    def _make_options(self) -> list[Option]:
        return [Option(self._draw_action(action), id=action.name) for action in self._actions]

    def _check_actions(self) -> None:
        """Check every action for one target."""
        self._refusals = {action.name: self._find_refusal(action) for action in self._actions}
        self._show()

    async def _check_in_thread(self) -> None:
        """Check the actions in a thread, one round at a time: each target needs its own plan."""
        while True:
            self._cluster_changed.clear()
            for action in self._actions:
                self._refusals[action.name] = await asyncio.to_thread(self._find_refusal, action)
                self._show()
            await self._cluster_changed.wait()

    def _find_refusal(self, action: Action) -> str:
        return find_refusal(self._feed.session, action.name, *self.get_plan_arguments(action.name))

    def _show(self) -> None:
        for options in self.query(OptionList):  # none while the menu closes
            for action in self._actions:
                if options.get_option(action.name).prompt != (prompt := self._draw_action(action)):
                    options.replace_option_prompt(action.name, prompt)

    def _draw_action(self, action: Action) -> Content:
        refusal = self._refusals.get(action.name, "checking…")
        width = min(MAX_MENU_WIDTH, self.app.size.width * 8 // 10) - 8
        margin = max(len(other.name) for other in self._actions) + 2
        head = Cell(action.name.ljust(margin), MUTED if refusal else BOLD)
        lines = [paragraph(head, action.description, width, MUTED if refusal else "")]
        if refusal:
            first = next((other for other in self._actions if self._refusals.get(other.name) == refusal), action)
            is_repeated = first is not action and len(refusal) >= MAX_REPEATED_REASON_LENGTH
            reason = f"same reason as {first.name}" if is_repeated else refusal
            lines.append(paragraph(" " * margin, f"unavailable: {reason}", width, MUTED))
        return Content("\n").join(lines)


def format_targets(targets: tuple[str, ...]) -> str:
    """The name of one target, or the number and the first names of several."""
    if len(targets) == 1:
        return targets[0]
    more = " …" if len(targets) > MAX_NAMES_IN_TITLE else ""
    return f"{len(targets)} marked: {', '.join(targets[:MAX_NAMES_IN_TITLE])}{more}"


def list_common_actions(session: Session, targets: tuple[str, ...]) -> list[Action]:
    """The actions that all targets support."""
    return [action for action in session.actions if set(targets) <= set(action.list_targets(session.snapshot))]


def find_refusal(
    session: Session, action: str, targets: tuple[str, ...], values: Mapping[str, Value] = MappingProxyType({})
) -> str:
    """The first reason why an action is unavailable for these targets; empty when it is available."""
    if session.read_only:
        return session.journal_problem or "this session is read-only"
    try:
        current = [find_action(action).with_current_values(session.snapshot, target, values) for target in targets]
        if len(targets) == 1 or any(current):
            plans = [session.make_plan(action, target, values) for target, values in zip(targets, current, strict=True)]
            refused = next((check for plan in plans for check in plan.refusals), None)
            if refused is not None:
                return refused.describe()
            # An action with settings asks for a new value on the next screen.
            return "" if any(current) or plans[0].steps else "no change needed"
        runbook = make_batch_runbook(session.snapshot, action, targets)
        stages = dry_run(runbook, runbook.resolve_values({}), session.snapshot, session.plan_on_snapshot)
    except OperatorError as error:
        return str(error)
    if all(stage.status == "so already" for stage in stages):
        return "no change needed"
    return next((f"{stage.title}: {stage.message}" for stage in stages if stage.status == "refused"), "")
