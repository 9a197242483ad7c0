"""The details of one server, balancer, member or node: facts, charts, events and changes."""

import asyncio
from datetime import timedelta
from pathlib import Path

from textual.app import ComposeResult
from textual.containers import Container, VerticalScroll
from textual.content import Content

from console.change.journal import JournalError, PastChange, recent
from console.cluster.assessment.next_step import findings_about
from console.cluster.base.times import format_with_age
from console.cluster.history.samples import EVERY_S, KEPT_S
from console.cluster.history.series import KINDS, MEASURES, series
from console.cluster.snapshot import Snapshot
from console.presentation.nodes import present_node
from console.presentation.rows import Row, Section
from console.presentation.states import present_finding
from console.tui.commands import bindings
from console.tui.feed import Feed
from console.tui.screens.dashboard.text import event_lines
from console.tui.screens.head import compose_head
from console.tui.terminal.glyphs import CharacterSet
from console.tui.view import View
from console.tui.widgets.chart import LABEL, chart
from console.tui.widgets.common import RowActionRequested, TextBlock
from console.tui.widgets.rows import draw_sections
from console.tui.widgets.styled_text import QUIET, UNKNOWN, Cell, heading, line, paragraph
from console.tui.widgets.symbols import outcome_cell

WIDE = 120
"""From this width the charts are beside the text."""
HEIGHT = {True: 5, False: 3}
"""The height of a chart beside the text, and between the text."""
SHOWN = 8
"""The maximum number of events and of changes."""


class DetailScreen(View[None]):
    """The details of one row, updated with each snapshot."""

    BINDINGS = bindings("detail", "view")
    where = "detail"

    def __init__(self, feed: Feed, tier: str, name: str, folder: Path) -> None:
        super().__init__()
        self._feed = feed
        self._tier = tier
        self._about = name
        self._folder = folder
        """The directory of the journal."""
        self._changes: tuple[PastChange, ...] | None = None
        self._problem = ""
        self._drawn_s: float | None = None
        """The time of the newest sample in the charts."""
        self._ran: object = None
        """The last run that had ended when the journal was read."""

    def compose(self) -> ComposeResult:
        """Charts are on the right of a wide screen, and between facts and events on a narrow one."""
        yield from compose_head(self._feed, f"{self._about}, {KINDS[self._tier]}")
        with VerticalScroll(id="page"), Container(id="sides"):
            with Container(id="side"):
                yield TextBlock(self._facts, id="facts")
                yield TextBlock(self._charts, id="charts-between")
                yield TextBlock(self._events, id="changed")
                yield TextBlock(self._actions, id="done")
            yield TextBlock(self._charts, id="charts")
        yield from self.foot()

    def on_mount(self) -> None:
        """Follow the cluster."""
        self.set_class(self.app.size.width >= WIDE, "wide")
        self._feed.changed.subscribe(self, self._show)

    def on_resize(self) -> None:
        """Arrange the parts for the new size."""
        self.set_class(self.size.width >= WIDE, "wide")

    def on_screen_resume(self) -> None:
        """Read the journal again: there may be new records."""
        self.run_worker(self._read(), group="journal", exclusive=True)

    def action_wanted(self, what: str) -> None:
        """Open the actions, the raw output or the log."""
        self.post_message(RowActionRequested(what, self._tier, self._about))

    @property
    def copied(self) -> str:
        """The name of the row."""
        return self._about

    def _show(self, _: Snapshot) -> None:
        self.query_one("#facts", TextBlock).show(self._facts)
        samples = self._feed.session.history
        if samples and samples[-1].at_s != self._drawn_s:  # there are several snapshots between two samples
            self._drawn_s = samples[-1].at_s
            self.query_one("#charts" if self.has_class("wide") else "#charts-between", TextBlock).show(self._charts)
        self.query_one("#changed", TextBlock).show(self._events)
        self.query_one("#done", TextBlock).show(self._actions)
        run = self._feed.session.run
        if run is not None and run.outcome is not None and run.id != self._ran:
            self._ran = run.id
            self.on_screen_resume()

    async def _read(self) -> None:
        session = self._feed.session
        try:
            self._changes = await asyncio.to_thread(recent, session.journal, self._folder, session.cluster, self._about)
            self._problem = ""
        except JournalError as error:
            self._problem = str(error)
        self.query_one("#done", TextBlock).show(self._actions)

    def _facts(self, width: int) -> list[Content]:
        """The findings, which may contain the command that fixes them, and the facts."""
        snapshot = self._feed.snapshot
        if snapshot is None:
            return []
        findings = [present_finding(finding) for finding in findings_about(snapshot, self._tier, self._about)]
        gone = Section("Facts", [Row("", f"{self._about} is no longer in the cluster")])
        sections = [Section("Findings", findings), *(present_node(snapshot, self._tier, self._about) or [gone])]
        return [drawn for part in sections if part.rows for drawn in (*draw_sections([part], width), Content(""))]

    def _charts(self, width: int) -> list[Content]:
        """One chart per line on a wide screen, two on a narrow one."""
        snapshot, samples = self._feed.snapshot, self._feed.session.history
        if snapshot is None or self._tier not in MEASURES or width < 40:
            return []
        wide = self.has_class("wide")
        title = heading(f"LAST {KEPT_S / 60:.0f} MIN", width)
        if not samples:
            says = f"collecting data: first sample after {EVERY_S:g} s"
            return [title, paragraph((Cell("  "),), says, width, QUIET), Content("")]
        measured = series(samples, self._tier, self._about)
        if not any(one.known for one in measured):
            return [title, line(Cell("  no data in this period", QUIET)), Content("")]
        now_s = samples[-1].at_s
        dots = "⣿" not in getattr(self.app, "repertoire", CharacterSet()).lacks
        own = width if wide else (width - 2) // 2
        drawn = [chart(one, now_s, own, HEIGHT[wide], dots) for one in measured]
        rows = drawn if wide else [[*map(_beside, *pair)] for pair in _pairs(drawn, own)]
        lines = [title, *(line(*row) for one in rows for row in one)]
        return [*lines, *_axis(snapshot, now_s - samples[0].at_s, own, width), Content("")]

    def _events(self, width: int) -> list[Content]:
        own = self._feed.events.about(self._about)
        lines = event_lines(own[:SHOWN], width, title="RECENT EVENTS")
        if len(own) > SHOWN:
            lines.append(line(Cell(f"  and {len(own) - SHOWN} more: press e on the dashboard", QUIET)))
        return [*lines, Content("")]

    def _actions(self, width: int) -> list[Content]:
        lines = [heading("RECENT CHANGES", width)]
        if self._problem:
            return [*lines, paragraph((Cell("  ? unknown  ", UNKNOWN),), self._problem, width)]
        if self._changes is None:
            return [*lines, line(Cell("  reading the journal…", QUIET))]
        for one in self._changes[:SHOWN]:
            lines += self._change(one, width)
        if len(self._changes) > SHOWN:
            lines.append(line(Cell(f"  and {len(self._changes) - SHOWN} more: press j on the dashboard", QUIET)))
        if not self._changes:
            lines.append(line(Cell("  none in the newest journal records", QUIET)))
        return lines

    def _change(self, one: PastChange, width: int) -> list[Content]:
        now = self._feed.snapshot.at if self._feed.snapshot else one.at
        when = f"  {format_with_age(one.at, now)}  "
        head = line(Cell(when, QUIET), outcome_cell(one.outcome), Cell(f"  {one.does} by {one.who}"))
        return [head, paragraph((Cell("    "),), one.reason, width, QUIET)] if one.reason else [head]


def _axis(snapshot: Snapshot, over_s: float, chart_width: int, width: int) -> list[Content]:
    ends = f"{'':{LABEL + 1}}-{KEPT_S / 60:.0f} min"
    axis = line(Cell(f"{ends}{'now':>{max(3, chart_width - len(ends))}}", QUIET))
    if over_s >= 0.95 * KEPT_S:
        return [axis]
    since = snapshot.at - timedelta(seconds=over_s)
    says = f"data since {format_with_age(since, snapshot.at)}, when this console was started"
    return [axis, paragraph((Cell("  "),), says, width, QUIET)]


def _pairs(charts: list[list[list[Cell]]], width: int) -> list[tuple[list[list[Cell]], list[list[Cell]]]]:
    nothing = [[Cell(" " * width)]] * (len(charts[0]) if charts else 0)
    return [(charts[n], charts[n + 1] if n + 1 < len(charts) else nothing) for n in range(0, len(charts), 2)]


def _beside(left: list[Cell], right: list[Cell]) -> list[Cell]:
    return [*left, Cell("  "), *right]
