"""The text around the tables: header, status line, findings and events."""

from collections.abc import Iterable
from datetime import datetime
from functools import lru_cache

from textual.content import Content

from console.cluster.assessment.next_step import next_step
from console.cluster.base.times import format_clock, format_time
from console.cluster.events.changes import Change
from console.cluster.snapshot import Finding, Health, Snapshot
from console.presentation.states import present_finding
from console.tui.feed import Feed
from console.tui.runbook_driver import RunbookDriver
from console.tui.screens.head import environment
from console.tui.widgets.panel import Part
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.styled_text import CHANGING, KEY, LOUD, QUIET, STRONG, UP, WARN, Cell, heading, line
from console.tui.widgets.styled_text import paragraph as wrapped

PRODUCT = Cell(" Watchkeeper ", KEY)
WIDE = 100
"""From this width the header has the date."""
LAID_OUT = 200
"""Findings whose lines are remembered: most are the same in the next snapshot."""
WITH_STEPS = 2
"""If so many findings fit with their next steps, the steps are not left out for more findings."""


def header(feed: Feed, width: int, why_read_only: str, guide: RunbookDriver) -> Content:
    """Cluster and environment, what prevents changes, what is running, and the time at the right."""
    snapshot = feed.snapshot
    if snapshot is None:
        return Content("")
    cells = [Cell(" "), Cell(f"{snapshot.cluster}  ", STRONG)]
    if snapshot.environment:
        cells.append(environment(snapshot.environment))
    if feed.paused:
        cells += [Cell("  "), Cell(f" PAUSED {feed.held_s:.0f} s ", LOUD), Cell(" p resumes", WARN)]
    if why_read_only:
        cells.append(Cell("  READ-ONLY", WARN + " bold"))
        if width >= 100:
            cells.append(Cell(f": {why_read_only}", WARN))
    cells += _running(feed, guide)
    when = f"{format_time(snapshot.at)} " if width >= WIDE else f"{format_clock(snapshot.at)} "
    used = sum(len(cell.text) for cell in cells)
    if used + len(PRODUCT.text) + len(when) + 2 <= width:
        cells, used = [PRODUCT, *cells], used + len(PRODUCT.text)
    if used + len(when) + 2 > width:  # the product's name is omitted first, then the time
        return line(*cells)
    return line(*cells, " " * (width - used - len(when)), when)


def _running(feed: Feed, guide: RunbookDriver) -> list[Cell]:
    """The runbook or the change that is running, here or in another console."""
    run, snapshot = feed.session.run, feed.snapshot
    if guide.going:
        return _guided(guide)
    if run is not None and run.outcome is None:
        answer = "  answer (R)" if run.events and run.events[-1].choices else " (R)"
        return [Cell(f"  ► {run.plan.title}", CHANGING + " bold"), Cell(answer, CHANGING)]
    lease = snapshot.lease if snapshot else None
    if lease and not lease.ours:
        return [Cell(f"  ► {lease.owner}: {lease.says}", CHANGING)]
    left, keys = feed.interrupted, sorted({one[-1] for one in feed.interrupted})
    return [Cell(f"  ▲ {len(left)} not finished ({', '.join(keys)})", WARN)] if left else []


def _guided(guide: RunbookDriver) -> list[Cell]:
    """The state of the runbook, then its stage, which is cut where there is no room."""
    where = guide.task.title if guide.task is not None else guide.title
    if guide.run is not None and guide.run.paused:
        return [Cell(f"  ▲ paused (r): {where}", WARN)]
    if guide.asks is not None or guide.run_asks:
        return [Cell("  "), Cell(" ► answer (r) ", LOUD), Cell(f" {where}", CHANGING)]
    return [Cell("  ► running (r): ", CHANGING + " bold"), Cell(where, CHANGING)]


def _no_findings(snapshot: Snapshot) -> Cell:
    read = snapshot.looked_at and snapshot.replica_set.known
    return Cell("● no findings", UP) if read else Cell("reading…", CHANGING)


def findings(snapshot: Snapshot, width: int, height: int) -> list[Content]:
    """The title and the worst findings, as many as fit."""
    title, lines = FindingsText(snapshot, width).part(height - 1)
    return [heading(title, width), *lines]


class FindingsText:
    """The findings of a snapshot, each laid out when it is first needed."""

    def __init__(self, snapshot: Snapshot, width: int) -> None:
        self.width = width
        self._snapshot = snapshot
        self._steps: dict[int, Content] = {}

    def part(self, height: int) -> Part:
        """The worst first, as many as fit; at least the beginning of the worst."""
        snapshot = self._snapshot
        if not _anything(snapshot):
            says = "The cluster file defines no nodes, no balancers and no replica set."
            return "FINDINGS", wrapped((Cell("  "),), says, self.width, WARN).split("\n")
        if not snapshot.findings:
            return "FINDINGS", [line(Cell("  "), _no_findings(snapshot))]
        total = len(snapshot.findings)
        fitting = [self._fitting(height, with_steps) for with_steps in (total, 1)]
        enough = (found for found in fitting if found[0] >= min(total, WITH_STEPS))
        shown, lines = next(enough, max(fitting, key=lambda found: found[0]))
        keys = ["f shows all"] if shown < total else []
        keys += [] if _answers(snapshot) else ["0 tests the connections"]
        title = "FINDINGS" if shown == total else f"FINDINGS, {shown} of {total}"
        return ": ".join([title, *([", ".join(keys)] if keys else [])]), lines

    def _fitting(self, height: int, with_steps: int) -> tuple[int, list[Content]]:
        """The number of findings that fit, and their lines: the first `with_steps` of them with their next step."""
        lines: list[Content] = []
        for shown, finding in enumerate(self._snapshot.findings):
            rows = [*finding_lines(finding, self.width)]
            if shown < with_steps:
                rows.append(self._next_step(shown))
            room = height - len(lines)
            if len(rows) > room:
                if lines or room < 1:
                    return shown, lines
                step = rows[-1:] if room > 1 else []  # it is worth more than the end of the text
                room -= len(step)
                return 1, [*rows[: room - 1], Content.assemble(rows[room - 1], " …"), *step]
            lines += rows
        return len(self._snapshot.findings), lines

    def _next_step(self, number: int) -> Content:
        if number not in self._steps:
            step = next_step(self._snapshot.findings[number], self._snapshot)
            self._steps[number] = line(Cell(f"{'':14}next: ", QUIET), Cell(step.says))
        return self._steps[number]


def event_lines(
    events: Iterable[tuple[datetime, Change]], width: int, height: int | None = None, *, title: str = "EVENTS"
) -> list[Content]:
    """The title and the events, newest first; one line each where the height is given."""
    title, lines = events_part(events, width, None if height is None else height - 1, title=title)
    return [heading(title, width), *lines]


def events_part(
    events: Iterable[tuple[datetime, Change]], width: int, height: int | None = None, *, title: str = "EVENTS"
) -> Part:
    """Events, newest first; one line each where the height is given."""
    if height == 0:  # room for the title only
        known = tuple(events)
        return f"{title}, {len(known)}: press e" if known else f"{title}: none yet", []
    lines: list[Content] = []
    for at, change in events:
        if height is not None and len(lines) >= height:
            return title, lines
        lead = Cell(f"  {format_clock(at)}  ", QUIET)
        if height is None:
            lines.append(wrapped((lead, Cell(f"{change.kind:<9} ", STRONG)), change.says, width))
            continue
        room = max(1, width - len(lead.text))
        lines.append(line(lead, change.says if len(change.says) <= room else f"{change.says[: room - 1]}…"))
    return title, lines or [line(Cell("  no changes since this console was started", QUIET))]


def _anything(snapshot: Snapshot) -> bool:
    return bool(snapshot.app_servers or snapshot.balancers or snapshot.replica_set.members or snapshot.nodes)


def _answers(snapshot: Snapshot) -> bool:
    """At least one server, balancer or member is up."""
    servers, balancers, members = snapshot.app_servers, snapshot.balancers, snapshot.replica_set.members
    healths = (*(s.health for s in servers), *(b.health for b in balancers), *(m.health for m in members))
    return Health.UP in healths


@lru_cache(maxsize=LAID_OUT)
def finding_lines(finding: Finding, width: int) -> tuple[Content, ...]:
    """Its severity and its whole text."""
    return tuple(draw_rows([present_finding(finding)], width)[0].split("\n"))
