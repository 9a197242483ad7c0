"""The history, newest first: incidents with their repairs, changes, and other events."""

import asyncio
from datetime import datetime
from functools import partial
from pathlib import Path

from msgspec.structs import replace
from textual.app import ComposeResult
from textual.content import Content
from textual.worker import WorkType

from console.base.values.times import format_time
from console.change.journal import RunState
from console.change.takeover.transfer import read_shared_records
from console.cluster.incidents.incident import Incident
from console.presentation import history
from console.presentation.history import TABS, HistoryEntry, present_entry
from console.presentation.incidents import describe_election_history_error
from console.presentation.replay.player import find_detection_time
from console.presentation.replay.report_formats import save_history, save_report
from console.tui.feed import SnapshotFeed
from console.tui.keymap import get_keymap
from console.tui.list_view import ListView
from console.tui.live_history import LiveHistory, mark_entry
from console.tui.screens.records import ChangeScreen, JournalRecordsScreen
from console.tui.screens.report import read_report
from console.tui.screens.text import TextScreen
from console.tui.screens.title import compose_header
from console.tui.view import get_navigator, show_errors
from console.tui.widgets import styles
from console.tui.widgets.common import TextBlock, redraw_text_blocks
from console.tui.widgets.rows import draw_rows, draw_sections
from console.tui.widgets.styled_text import Cell, draw_paragraph, draw_warning
from console.tui.widgets.table_data import Column, Row, TableData

TAB_STYLES = {True: "$background on $primary bold", False: styles.MUTED}
"""The style of a tab, by whether it is the current one."""
ENTRY_KINDS = {
    "incidents": "What failed, for how long, and what clients got. Each has a report and a replay.",
    "changes": "Who changed what, and why, also from other consoles.",
    "events": "Elections, and the periods in which no console or recorder was watching.",
}


class HistoryScreen(ListView[HistoryEntry]):
    """The list of the history. Enter shows the report of an incident, and the steps of a change."""

    key_scope = "timeline"
    hides_open_key = True
    max_list_share = 0.5
    future_items = ENTRY_KINDS

    def __init__(self, feed: SnapshotFeed, folder: Path, cluster: str, tab: str) -> None:
        super().__init__()
        self._feed = feed
        self._folder = folder
        """The directory of the journal and of saved files."""
        self._cluster = cluster
        self._tab = tab
        self._history = LiveHistory(feed, folder, cluster, self._fill_table)

    def compose(self) -> ComposeResult:
        yield from compose_header(self._feed, view="timeline")
        yield TextBlock(self._draw_warnings, id="since")
        yield from self.compose_list()

    def on_mount(self) -> None:
        self._feed.change_signal.subscribe(self, lambda _: self._update())
        self._update()
        if self._feed.snapshot:
            now = self._feed.snapshot.at
            self.select_row(history.find_first_key(self.items.values(), now, is_replay=self._feed.is_replay))

    @property
    def selected_failure(self) -> Incident | None:
        """The incident whose report Enter shows."""
        return self.selected_item.failure if self.selected_item and not self.selected_item.change else None

    @property
    def key_titles(self) -> dict[str, str]:
        """The titles of Enter and `x` in the key bar, which depend on the selected row."""
        return {
            "timeline.detail": "report" if self.selected_failure else "details",
            "timeline.export": "save" if self.selected_item and self.selected_item.failure else "save list",
        }

    @property
    def selected_time(self) -> datetime | None:
        if failure := self.selected_failure:
            return find_detection_time(failure)
        return self.selected_item.at if self.selected_item else None

    @property
    def clipboard_text(self) -> str:
        return self.selected_item.summary if self.selected_item else ""

    def action_switch_tab(self, step: int) -> None:
        self._tab = TABS[(TABS.index(self._tab) + step) % len(TABS)]
        self._fill_table()

    async def action_detail(self) -> None:
        """Open the report of an incident, or else all that is known about the row."""
        entry = self.selected_item
        if self.selected_failure:
            await self.action_report()
        elif entry and entry.change and not entry.change.records and self._feed.connected:
            self.run_worker(self._open_shared_change(entry, entry.change), group="shared", exclusive=True)
        elif entry and entry.change and self._history.has_journal:
            self.app.push_screen(ChangeScreen(self._feed, entry, self._folder))
        elif entry:
            draw = partial(draw_sections, present_entry(entry))
            self.app.push_screen(TextScreen(entry.title, draw, self._feed, entry.summary, entry.at))

    async def action_report(self) -> None:
        if self.selected_item and self.selected_item.failure:
            await get_navigator(self.app).open_report(self.selected_item.failure.id)

    def action_records(self) -> None:
        if self._history.has_journal:
            change = self.selected_item.change if self.selected_item else None
            self.app.push_screen(JournalRecordsScreen(self._feed, change, self._folder))

    async def action_save(self) -> None:
        """Save the report of the selected incident; on other rows, the whole history as Markdown."""
        failure = self.selected_item.failure if self.selected_item else None
        now = self._feed.snapshot.at if self._feed.snapshot else None
        with show_errors(self.app):
            if failure:
                saved = await asyncio.to_thread(save_report, await read_report(self._feed, failure.id), self._folder)
            else:
                saved = await asyncio.to_thread(save_history, self._folder, self._cluster, self._history.timeline, now)
            self.notify(saved, markup=False, timeout=12)

    def name_item(self, item: HistoryEntry) -> str:
        return item.subject

    def draw_item(self, item: HistoryEntry, width: int) -> list[Content]:
        summary = [row for _, rows in present_entry(item)[:1] for row in rows]
        return draw_rows(summary, width, 1)

    async def _open_shared_change(self, entry: HistoryEntry, change: RunState) -> None:
        """Show a colleague's change with its records from the replica set; without them, only its summary."""
        team = self._feed.session.team
        work = team.find_run(change.run_id)
        with show_errors(self.app):
            records = await read_shared_records(team, work.id if work else change.run_id, self._cluster)
            own = tuple(record for record in records if record.run_id == change.run_id) or tuple(records)
            entry = replace(entry, change=replace(change, records=own))
        self.app.push_screen(ChangeScreen(self._feed, entry, self._folder))

    def _update(self) -> None:
        self._history.merge_sources()
        redraw_text_blocks(self, "since")
        work: WorkType[None] = self._history.read_journal
        self.run_worker(work)

    def _fill_table(self) -> None:
        self.items = {entry.key: entry for entry in history.select_entries(self._history.entries, self._tab)}
        now = self._feed.snapshot.at if self._feed.snapshot else None
        rows = tuple(Row(key, _make_cells(entry, now)) for key, entry in self.items.items())
        what = Column("what", 24, 80, max_share=0.45)
        columns = Column("UTC", 5, 16), Column(""), what, Column("result", 12, expands=True)
        empty_text = "the journal has not been read" if self._history.problem else "nothing yet"
        tabs = tuple(Cell(f" {self._label_tab(tab)} ", TAB_STYLES[tab == self._tab]) for tab in TABS)
        hint = Cell(f"  {get_keymap(self.app).keys.get('timeline.next', 'tab')} switches", styles.MUTED)
        self.show_table(TableData("HISTORY", hint, columns, rows, empty_text, tabs=tabs))
        redraw_text_blocks(self, "since")

    def _label_tab(self, tab: str) -> str:
        """Return the name of a tab with the number of its entries.

        A journal that was not read is not said to have none.
        """
        count = history.count_entries(self._history.entries, tab)
        return tab if self._history.problem and not count else f"{tab} {count}"

    def _draw_warnings(self, width: int) -> list[Content]:
        """What is missing, and what needs the operator."""
        gap = self._feed.tracker.monitoring_gap_reason if self._feed.tracker else ""
        problems = (
            self._history.problem,
            *self._feed.damage,
            gap and f"Not observed at present: {gap}.",
            describe_election_history_error(self._feed.snapshot),
            "" if self._feed.snapshot else "Not connected yet: only changes from the journal are shown.",
            *history.list_journal_warnings(self._history.entries),
        )
        lines = [draw_warning(problem, width) for problem in problems if problem]
        if self._history.omission:
            lines.append(draw_paragraph(" ", self._history.omission, width, styles.MUTED))
        return lines or [Content("")]


def _make_cells(entry: HistoryEntry, now: datetime | None) -> tuple[Cell, ...]:
    time = format_time(entry.at, "minutes", now, zone=False)
    mark, result = mark_entry(entry)
    if entry.parent:
        return Cell(""), Cell(""), Cell(f"└ {time} {entry.title}", styles.MUTED), result
    title = Cell(entry.title, styles.BOLD if entry.is_incident else "")
    return Cell(time, styles.MUTED), mark, title, result
