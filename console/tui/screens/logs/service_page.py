"""The page with the last lines of the service log of one node."""

import asyncio

from msgspec.structs import replace
from textual.content import Content

from console.base.values.text import pluralize
from console.tui.feed import SnapshotFeed
from console.tui.screens.logs.page import LogPage
from console.tui.screens.logs.text import RecordLine, format_log
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_note, draw_paragraph
from console.watch.inspection.logs import DEFAULT_LINE_COUNT, FOLLOW_INTERVAL_S, LogTail


class ServicePage(LogPage):
    """The last lines of a service log. They have no age limit, so they also show why a service ended long ago."""

    def __init__(self, feed: SnapshotFeed, node: str) -> None:
        super().__init__(feed, f"{node}: service log")
        self.node = node
        self.line_count = DEFAULT_LINE_COUNT
        """The number of lines to read."""
        self.shows_connections = False
        self._log: LogTail | None = None

    @property
    def may_have_more(self) -> bool:
        return self._log is not None and len(self._log.lines) >= self.line_count == DEFAULT_LINE_COUNT

    @property
    def has_connection_lines(self) -> bool:
        return self._log is not None and self._log.omits_client_connection_logs is not None

    async def read(self, *, follow: bool) -> None:
        await self._read_once()
        while follow:
            await asyncio.sleep(FOLLOW_INTERVAL_S)
            await self._read_once()

    async def _read_once(self) -> None:
        log = await self._feed.session.read_log(self.node, self.line_count, connections=self.shows_connections)
        if log.problem and self._log and self._log.lines:  # keep the previous lines and their age
            self._log = replace(self._log, problem=log.problem)
        else:
            self._log = log
            self.read_at = log.read_at
        self.has_changed = True

    def list_lines(self, pattern: str) -> list[RecordLine]:
        return list(format_log(self._log, problems_only=self.problems_only)) if self._log else []

    def list_details(self) -> list[Cell]:
        count = pluralize(len(self._log.lines) if self._log else 0, "line")
        return [Cell(f"   {count}: m reads more" if self.may_have_more else f"   {count}", styles.MUTED)]

    def draw_missing(self, width: int) -> list[Content]:
        if self._log is None:
            return []
        if self._log.problem:
            return [draw_paragraph(Cell(" ? not read  ", styles.UNKNOWN), self._log.problem, width)]
        note = self._log.note
        notes = [draw_paragraph(Cell(" ▲ incomplete  ", styles.WARNING), note, width)] if note else []
        if self._log.omits_client_connection_logs:
            return [*notes, draw_note(" lines about connections are hidden: o shows them")]
        return notes if self._log.lines else [*notes, draw_note(" the log is empty")]
