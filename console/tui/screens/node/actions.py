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

from console.change.members.step_down_to import successors
from console.change.model.action import Action, Value
from console.change.planning.registry import action_named
from console.change.runbook.batch import several
from console.change.runbook.dry_run import dry_run
from console.ports.system.error import OperatorError
from console.session import Session
from console.tui import shell_command as equivalent
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.widgets.common import KeyBar, TextBlock
from console.tui.widgets.styled_text import QUIET, STRONG, WARN, Cell, line, paragraph

BOX = 96
"""The maximum width of the box; as in console.tcss."""
SORTED_S = 0.5
"""After the order has changed, Enter is ignored for this time: it was meant for another action."""
READ_S = 1.0
"""After this time, the user may have read the list and decided, so its order stays."""
SHORT = 30
"""A shorter reason is written for every action that it prevents."""
NAMED = 4
"""The maximum number of names of marked rows in the title."""

HANDOVER = "step-down"
"""Offered for the Primary, and for a secondary to make it Primary."""


class Menu(ModalScreen[str | None]):
    """Returns the name of an action to plan; this changes nothing."""

    BINDINGS = bindings("menu")
    where: ClassVar[str] = "menu"

    def __init__(self, feed: Feed, targets: tuple[str, ...]) -> None:
        super().__init__()
        self._feed = feed
        self._targets = targets
        self._why_not: dict[str, str] = {}
        """Why an action is unavailable, or empty, for the actions checked so far."""
        self._successor = targets[0] if len(targets) == 1 and targets[0] in successors(feed.session.snapshot) else ""
        """The secondary that `step-down` makes Primary here; empty for other rows."""
        self._offered = self._actions = [*offered(feed.session, targets), *self._handover()]
        if len(targets) == 1:
            self._check()
        self._actions = sorted(self._offered, key=self._rank)
        self._preselected = self._unless_drastic(0)
        self._moved = False
        """Whether the user has moved the selection; then the list keeps its order."""
        self._sorted_s = float("-inf")
        """When the order of the list was last changed."""
        self._asks_again = False
        """Whether Enter was ignored because of that."""
        self._cluster_changed = asyncio.Event()

    def compose(self) -> ComposeResult:
        """The list of actions."""
        with Vertical(id="box"):
            yield TextBlock(self._title, id="asks", fixed=True)
            if not self._actions:
                yield TextBlock(lambda _: [line(Cell("no actions available", QUIET))])
            options = OptionList(*self._options(), compact=True)
            options.highlighted = self._preselected
            yield options
            yield TextBlock(self._script, id="script")
        yield KeyBar("menu")

    def on_mount(self) -> None:
        """Follow the cluster: it decides which actions are available."""
        for name in ("scroll_y", "virtual_size"):
            self.watch(self.query_one(OptionList), name, self._count_again)
        if len(self._targets) > 1:
            self._feed.changed.subscribe(self, lambda _: self._cluster_changed.set())
            self.run_worker(self._weigh())
        else:
            self._feed.changed.subscribe(self, lambda _: self._check())
            # Services are read rarely, but decide which actions are available.
            self.run_worker(self._look())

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
        self.query_one("#script", TextBlock).show(self._script)
        self._arrange()

    def on_option_list_option_selected(self, event: OptionList.OptionSelected) -> None:
        """Return the action selected by Enter or by the mouse."""
        if time.monotonic() - self._sorted_s < SORTED_S:
            self._asks_again = True
            self.query_one("#asks", TextBlock).draw_again()
        else:
            self.dismiss(event.option_id)

    def action_choose(self) -> None:
        """Do nothing: the list handles Enter."""

    def action_back(self) -> None:
        """Close without selecting an action."""
        self.dismiss(None)

    def planned(self, action: str) -> tuple[tuple[str, ...], dict[str, Value]]:
        """The targets and the parameters for the plan of an action."""
        if action == HANDOVER and self._successor:
            return ("",), {"to": self._successor}  # whichever member is the Primary then
        return self._targets, {}

    def _handover(self) -> list[Action]:
        does = f"Make {self._successor} Primary: the current Primary steps down in its favour"
        return [replace(action_named(HANDOVER), does=does)] if self._successor else []

    def _title(self, _: int) -> list[Content]:
        again = "▲ The order has changed. Press Enter again." if self._asks_again else ""
        return [line(Cell(f"Actions for {named(self._targets)}", "bold")), line(Cell(again, WARN))]

    def _script(self, width: int) -> list[Content]:
        """The number of actions below the visible ones, and the equivalent command of the selected action."""
        options = self.query_one(OptionList)
        more = line(Cell(f"▼ {below} more", STRONG) if (below := self._below(options)) else "")
        chosen = options.highlighted_option
        if chosen is None or chosen.id is None:
            return [more]
        targets, given = self.planned(chosen.id)
        values = [f"--{name}={value}" for name, value in given.items()] or self._value(chosen.id)
        return [more, equivalent.shown(equivalent.planned(chosen.id, list(filter(None, targets)), values), width)]

    def _below(self, options: OptionList) -> int:
        """How many actions are not completely visible, and follow the visible ones."""
        ends = accumulate(1 + str(option.prompt).count("\n") for option in options.options)
        return sum(end > options.scroll_offset.y + options.size.height for end in ends) if options.size else 0

    def _value(self, action: str) -> list[str]:
        """The option for the first value that the action changes, with the current one as an example."""
        chosen = action_named(action)
        try:
            settings = chosen.settings(self._feed.session.snapshot, self._targets[0], {})
        except OperatorError:  # the target is gone
            return []
        known = {parameter.name: parameter for parameter in chosen.parameters}
        values = [
            f"--{name}={known[name].written(setting.now)}" for name, setting in settings.items() if setting.now != ""
        ]
        return values[:1]

    def _arrange(self) -> None:
        """Limit the height of the list, so that the equivalent command is complete."""
        width, height = min(BOX, self.size.width * 8 // 10), (self.size.height - self.query_one(KeyBar).rows) * 9 // 10
        rows = sum(1 + row.plain.count("\n") for row in self._script(width - 4))
        self.query_one(OptionList).styles.max_height = max(3, height - 4 - rows)
        self._count_again()

    def _count_again(self) -> None:
        """Draw the number of actions that follow, when the list has its new height."""
        self.call_after_refresh(self.query_one("#script", TextBlock).draw_again)

    def _rank(self, action: Action) -> int:
        """What repairs the rows, other actions, those that remove or force something, and unavailable ones."""
        if not action.drastic and all(action.fixes(self._feed.session.snapshot, target) for target in self._targets):
            return 0
        return 3 if self._why_not.get(action.name) else 2 if action.drastic else 1

    def _unless_drastic(self, index: int) -> int | None:
        """The action to preselect; None if it removes or forces something."""
        return None if not self._actions or self._actions[index].drastic else index

    async def _look(self) -> None:
        """Read the service again; then sort the actions, and preselect the first available one.

        Both only if the user has not moved the selection, and has not had the time to read it: an action must not move
        while it is being selected.
        """
        began_s = time.monotonic()
        await self._feed.session.watch.look(background=False, nodes=self._targets)
        self._check()
        if self._moved or time.monotonic() - began_s > READ_S:
            return
        before, self._actions = self._actions, sorted(self._offered, key=self._rank)
        if self._actions != before:
            self._sorted_s = time.monotonic()
        available = (n for n, action in enumerate(self._actions) if not self._why_not[action.name])
        self._preselected = self._unless_drastic(next(available, 0))
        options = self.query_one(OptionList)
        options.set_options(self._options())
        options.highlighted = self._preselected
        self.query_one("#script", TextBlock).show(self._script)

    def _options(self) -> list[Option]:
        return [Option(self._line(action), id=action.name) for action in self._actions]

    def _check(self) -> None:
        """Check every action for one target."""
        self._why_not = {action.name: self._refusal(action) for action in self._actions}
        self._show()

    async def _weigh(self) -> None:
        """Check the actions in a thread, one round at a time: each target needs its own plan."""
        while True:
            self._cluster_changed.clear()
            for action in self._actions:
                self._why_not[action.name] = await asyncio.to_thread(self._refusal, action)
                self._show()
            await self._cluster_changed.wait()

    def _refusal(self, action: Action) -> str:
        return refusal(self._feed.session, action.name, *self.planned(action.name))

    def _show(self) -> None:
        for options in self.query(OptionList):  # none while the menu closes
            for action in self._actions:
                if options.get_option(action.name).prompt != (prompt := self._line(action)):
                    options.replace_option_prompt(action.name, prompt)

    def _line(self, action: Action) -> Content:
        why_not = self._why_not.get(action.name, "checking…")
        width = min(BOX, self.app.size.width * 8 // 10) - 8
        margin = max(len(one.name) for one in self._actions) + 2
        head = Cell(action.name.ljust(margin), QUIET if why_not else STRONG)
        lines = [paragraph((head,), action.does, width, QUIET if why_not else "")]
        if why_not:
            first = next(one.name for one in self._actions if self._why_not.get(one.name, "checking…") == why_not)
            says = why_not if first == action.name or len(why_not) < SHORT else f"same reason as {first}"
            lines.append(paragraph((Cell(" " * margin),), f"unavailable: {says}", width, QUIET))
        return Content("\n").join(lines)


def named(targets: tuple[str, ...]) -> str:
    """The name of one target, or the number and the first names of several."""
    if len(targets) == 1:
        return targets[0]
    more = " …" if len(targets) > NAMED else ""
    return f"{len(targets)} marked: {', '.join(targets[:NAMED])}{more}"


def offered(session: Session, targets: tuple[str, ...]) -> list[Action]:
    """The actions that all targets support."""
    return [action for action in session.actions if set(targets) <= set(action.targets(session.snapshot))]


def refusal(
    session: Session, action: str, targets: tuple[str, ...], given: Mapping[str, Value] = MappingProxyType({})
) -> str:
    """The first reason why an action is unavailable for these targets; empty when it is available."""
    if session.read_only:
        return session.journal_problem or "this session is read-only"
    try:
        current = [action_named(action).with_current(session.snapshot, target, given) for target in targets]
        if len(targets) == 1 or any(current):
            plans = [session.plan(action, target, given) for target, given in zip(targets, current, strict=True)]
            refused = next((check for plan in plans for check in plan.refusals), None)
            if refused is not None:
                return refused.describe()
            # An action with settings asks for a new value on the next screen.
            return "" if any(current) or plans[0].steps else "no change needed"
        runbook = several(session.snapshot, action, targets)
        stages = dry_run(runbook, runbook.values({}), session.snapshot, session.plan_in)
    except OperatorError as error:
        return str(error)
    if all(stage.word == "so already" for stage in stages):
        return "no change needed"
    return next((f"{stage.title}: {stage.says}" for stage in stages if stage.word == "refused"), "")
