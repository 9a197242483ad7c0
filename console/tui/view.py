"""The bases of all views: filter, copying and selected nodes; `commands.py` has the keys."""

from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from datetime import datetime
from typing import Any, ClassVar, Protocol, cast
lazy from collections.abc import Sequence

from textual.app import App, ComposeResult
from textual.content import Content
from textual.reactive import Reactive
from textual.screen import Screen, ScreenResultType
from textual.widget import Widget
from textual.widgets import Input

from console.base.system.error import OperatorError
from console.tui.commands import make_bindings
from console.tui.widgets.common import KeyBar, Prompt
from console.tui.widgets.table import Table
lazy from console.change.engine.run import Run
lazy from console.change.runbook import Runbook
lazy from console.change.runbook.dry_run import DryRunStage
lazy from console.change.runbook.progress import RunbookProgress
lazy from console.change.values.action import ParameterValue
lazy from console.cluster.snapshot import Finding
lazy from console.config.clusterfile import ClusterFile
lazy from console.tui.runbook_driver import RunbookDriver

FILTER_PLACEHOLDER = "filter: db · !db (without db) · -f abc (letters in order)"


class Navigation(Protocol):
    """What screens and the application need from the navigator, which imports all of them."""

    runbook_driver: "RunbookDriver"  # noqa: UP037 - without quotes, the class would import it

    def create_view(self, name: str) -> Screen[Any]: ...
    def open_page(self, page: str, tier: str, name: str) -> None: ...
    def open_shell(self, node: str) -> None: ...
    def ask_for_secrets(self, refusal_by_question: Mapping[str, str]) -> None: ...
    def open_errors(self) -> None: ...
    def open_action_menu(self, names: tuple[str, ...]) -> None: ...
    def open_plan(self, action: str, target: str, values: Mapping[str, str] | None = None) -> None: ...
    def open_plans(self, action: str, targets: tuple[str, ...]) -> None: ...
    def open_next_step(self, finding: Finding | None = None) -> None: ...
    def open_runbook(self, runbook: Runbook, resumed_run: RunbookProgress | None = None) -> None: ...
    def show_started_run(self, run: Run | None) -> None: ...
    def use_theme(self, name: str, save: bool) -> None: ...
    def draw_replay_bar(self, width: int) -> list[Content]: ...
    async def run_command(self, text: str) -> None: ...
    async def start_runbook(
        self,
        runbook: Runbook,
        values: Mapping[str, ParameterValue],
        reason: str,
        resumed_id: str,
        dry_run: Sequence[DryRunStage],
    ) -> None: ...
    async def open_replay(self, at: datetime) -> None: ...
    async def open_report(self, id: str) -> None: ...
    async def begin_replay(self) -> None: ...
    async def go_to_cluster(self, name: str) -> None: ...
    async def confirm_quit(self, next_cluster: ClusterFile | None) -> None: ...
    async def stop_runs(self, reason: str) -> str: ...


def get_navigator(app: App[Any]) -> Navigation:
    navigator: Navigation = cast(Any, app).navigator
    return navigator


@contextmanager
def show_errors(app: App[Any]) -> Iterator[None]:
    """End the block at an OperatorError, and show its message."""
    try:
        yield
    except OperatorError as error:
        cast(Any, app).show_notice(str(error), "error")


def catch_errors(app: App[Any]) -> AbstractContextManager[None]:
    """Show and log any exception of the block, so that the loop around it goes on."""
    catching: AbstractContextManager[None] = cast(Any, app).catch_errors()
    return catching


class View(Screen[ScreenResultType]):
    """A full screen that can be opened from any other; its own keys override those of all views."""

    key_scope: ClassVar[str]
    """The group of its commands in `commands.py`."""
    further_key_scopes: ClassVar[tuple[str, ...]] = ()
    """The groups of the screens that it has replaced, whose commands keep their ids."""
    focused: Reactive[Widget | None] = Reactive(None, repaint=False)
    """The widget with the focus. A move repaints only the two widgets, where Textual would repaint the whole screen."""

    def __init_subclass__(cls, **options: Any) -> None:
        """Bind the keys of its group, then those of all views."""
        if "key_scope" in vars(cls):
            cls.BINDINGS = make_bindings(cls.key_scope, *cls.further_key_scopes, "view")
        super().__init_subclass__(**options)

    def __init__(self) -> None:
        super().__init__()
        self._prompt_table: Table | None = None
        """The table that had the focus when the prompt was opened."""

    def compose_footer(self) -> ComposeResult:
        """The last lines of the screen: the prompt and the key bar."""
        yield Prompt()
        yield KeyBar(self.key_scope, *self.further_key_scopes, "view")

    @property
    def visible_tables(self) -> Iterator[Table]:
        """The visible tables that can have the focus."""
        return (table for table in self.query(Table) if table.can_focus and table.display)

    @property
    def current_table(self) -> Table | None:
        """The table with the focus, or the first one; None on a page of text."""
        return self.focused if isinstance(self.focused, Table) else next(self.visible_tables, None)

    @property
    def clipboard_text(self) -> str:
        """The text for the clipboard; by default the selected name."""
        return (self.current_table.selected_key or "") if self.current_table else ""

    @property
    def shell_node(self) -> str:
        """The node on which a shell would be opened; empty on a screen that is not about nodes."""
        return ""

    def action_open_shell(self) -> None:
        get_navigator(self.app).open_shell(self.shell_node)

    def action_filter(self) -> None:
        """Open the prompt for a filter of this table."""
        self._prompt_table = self.current_table
        if self._prompt_table is not None:
            self.query_one(Prompt).open(self._prompt_table.filter_text, FILTER_PLACEHOLDER)

    @property
    def selected_time(self) -> datetime | None:
        """When the selected row happened, on screens that list the past."""
        return None

    def action_replay(self) -> None:
        if at := self.selected_time:
            self.app.call_later(get_navigator(self.app).open_replay, at)
        else:
            self.notify("There is no event to replay here. For any time, type :replay 03:10")

    def action_toggle_problems(self) -> None:
        """Show only rows with problems, or all rows again, in all tables, including those hidden for lack of room."""
        enabled = not any(table.problems_only for table in self.visible_tables)
        for table in self.query(Table):
            table.problems_only = enabled

    def action_clear_filters_and_marks(self) -> bool:
        """Clear all filters and marks; returns False if there were none."""
        filtered = [
            table for table in self.query(Table) if table.filter_text or table.marked_names or table.problems_only
        ]
        for table in filtered:
            table.filter_text = ""
            table.marked_names = frozenset()
            table.problems_only = False
        return bool(filtered)

    def action_back(self) -> None:
        """Clear filters and marks; if there are none, close the screen."""
        if not self.action_clear_filters_and_marks():
            self.dismiss()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Disable filters on pages of text, marks where there are no actions, and a filter in an input field."""
        if action == "open_shell":  # otherwise its key sorts a table
            return cast(Any, self.app).is_action_offered(action, parameters) and bool(self.shell_node)
        if action == "filter":
            return not isinstance(self.focused, Input) and self.current_table is not None
        return action != "mark" or hasattr(self, "action_mark")

    def on_descendant_focus(self) -> None:
        """Update the key bar: other commands are possible in an input field."""
        for bar in self.query(KeyBar):
            bar.redraw()

    def on_input_changed(self, event: Input.Changed) -> None:
        if isinstance(event.input, Prompt):
            self.apply_filter(event.value)

    def apply_filter(self, text: str) -> None:
        """Filter the table by the text that has been typed so far."""
        if self._prompt_table is not None:
            self._prompt_table.filter_text = text

    def on_input_submitted(self, event: Input.Submitted) -> None:
        """Close the prompt; the typed filter stays active."""
        self._close_prompt()

    def on_prompt_cancelled(self) -> None:
        """Close the prompt, and clear the filter that was typed in it."""
        self.apply_filter("")
        self._close_prompt()

    def _close_prompt(self) -> None:
        self.query_one(Prompt).display = False
        self.set_focus(self._prompt_table or next(iter(self.focus_chain), None))


class NodesView(View[None]):
    """A view with one table for each tier; the id of a table is the tier."""

    @property
    def selected_node(self) -> tuple[str, str] | None:
        """Tier and name of the selected row."""
        table = self.current_table
        return (table.id or "", table.selected_key) if table is not None and table.selected_key is not None else None

    @property
    def shell_node(self) -> str:
        return self.selected_node[1] if self.selected_node else ""

    @property
    def marked_names(self) -> tuple[str, ...]:
        """The names of the marked rows of all tables, in the order of the screen."""
        return tuple(name for table in self.visible_tables for name in table.marked_keys)

    def action_open_menu(self) -> None:
        """Request the actions for the marked rows, or for the selected one."""
        if names := self.marked_names or (self.selected_node[1:] if self.selected_node else ()):
            get_navigator(self.app).open_action_menu(names)

    def action_mark(self) -> None:
        if self.current_table is not None:
            self.current_table.toggle_mark()

    def action_detail(self) -> None:
        self.action_open_page("detail")

    def action_open_page(self, page: str) -> None:
        """Request a screen for the selected row: `detail`, `raw` or `logs`."""
        if self.selected_node:
            get_navigator(self.app).open_page(page, *self.selected_node)

    def on_table_row_opened(self) -> None:
        """Open the details when a selected row is clicked."""
        self.action_detail()
