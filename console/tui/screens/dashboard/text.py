"""The text around the tables: header, recent incident, findings and events."""

from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING

from textual.content import Content

from console.cluster.assessment.next_step import suggest_next_step
from console.cluster.base.times import format_time, format_time_of_day
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.snapshot import Finding, Health, Severity, Snapshot
from console.presentation.incidents import describe_recent_incident
from console.presentation.states import present_finding
from console.tui.feed import SnapshotFeed
from console.tui.screens.title import format_environment, format_replay_indicator
from console.tui.widgets import styles
from console.tui.widgets.panel import PanelContent
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.styled_text import Cell, draw_line, draw_note, draw_paragraph

if TYPE_CHECKING:
    from console.tui.runbook_driver import RunbookDriver

PRODUCT_NAME_CELL = Cell(" Watchkeeper ", styles.KEY_HINT)
MIN_WIDTH_FOR_DATE = 100
INCIDENT_SYMBOL = " ○ "
FINDING_CACHE_SIZE = 200
"""Findings whose lines are remembered: most are the same in the next snapshot."""
MIN_FINDINGS_TO_KEEP_NEXT_STEPS = 2
"""If so many findings fit with their next steps, the steps are not left out for more findings."""


def draw_header(feed: SnapshotFeed, width: int, driver: "RunbookDriver | None") -> Content:
    """Cluster and environment, what prevents changes, what is running, and the time at the right."""
    snapshot = feed.snapshot
    if snapshot is None:
        return Content("")
    cells = [Cell(" "), Cell(f"{snapshot.cluster}  ", styles.BOLD)]
    if snapshot.environment:
        cells.append(format_environment(snapshot.environment, snapshot.cluster))
    if feed.is_replay:
        return draw_line(format_replay_indicator(snapshot), *cells, *_describe_activity(feed, driver))
    if feed.paused:
        cells += [
            Cell("  "),
            Cell(f" PAUSED {feed.paused_for_s:.0f} s ", styles.ALERT),
            Cell(" Z resumes", styles.WARNING),
        ]
    if feed.connected and feed.session.read_only:
        cells.append(Cell("  READ-ONLY", styles.WARNING + " bold"))
        if width >= 100:
            cells.append(Cell(f": {feed.session.journal_problem or 'read-only'}", styles.WARNING))
    cells += _describe_activity(feed, driver)
    clock = f"{format_time(snapshot.at)} " if width >= MIN_WIDTH_FOR_DATE else f"{format_time_of_day(snapshot.at)} "
    used = sum(len(cell.text) for cell in cells)
    if used + len(PRODUCT_NAME_CELL.text) + len(clock) + 2 <= width:
        cells = [PRODUCT_NAME_CELL, *cells]
        used = used + len(PRODUCT_NAME_CELL.text)
    if used + len(clock) + 2 > width:  # the product's name is omitted first, then the time
        return draw_line(*cells)
    return draw_line(*cells, " " * (width - used - len(clock)), clock)


def _describe_activity(feed: SnapshotFeed, driver: "RunbookDriver | None") -> list[Cell]:
    """The runbook or the change that is running, here or in another console."""
    run = feed.run
    if driver and driver.is_active:
        return _describe_runbook(driver)
    if run is not None and run.outcome is None:
        answer = "  answer (R)" if run.events and run.events[-1].choices else " (R)"
        return [Cell(f"  ► {run.plan.title}", styles.CHANGING + " bold"), Cell(answer, styles.CHANGING)]
    if lease := feed.foreign_lease:
        return [Cell(f"  ► {lease.owner}: {lease.says}", styles.CHANGING)]
    notices = feed.interrupted_notices
    keys = sorted({notice.shortcut_key for notice in feed.interrupted_notices})
    return [Cell(f"  ▲ {len(notices)} not finished ({', '.join(keys)})", styles.WARNING)] if notices else []


def _describe_runbook(driver: "RunbookDriver") -> list[Cell]:
    """The state of the runbook, then its stage, which is cut where there is no room."""
    title = driver.task.title if driver.task is not None else driver.title
    if driver.run is not None and driver.run.paused:
        return [Cell(f"  ▲ paused (r): {title}", styles.WARNING)]
    if driver.question is not None or driver.is_change_awaiting_answer:
        return [Cell("  "), Cell(" ► answer (r) ", styles.ALERT), Cell(f" {title}", styles.CHANGING)]
    return [Cell("  ► running (r): ", styles.CHANGING + " bold"), Cell(title, styles.CHANGING)]


class FindingsText:
    """The findings of a snapshot, each laid out when it is first needed."""

    def __init__(self, snapshot: Snapshot, width: int) -> None:
        self.width = width
        self._snapshot = snapshot
        self._steps: dict[Finding, Content] = {}

    def with_width(self, width: int) -> "FindingsText":
        return self if width == self.width else FindingsText(self._snapshot, width)

    def draw_panel(self, height: int) -> PanelContent:
        """The worst first, as many as fit; at least the beginning of the worst. Consequences hide no cause."""
        snapshot = self._snapshot
        if not _has_nodes(snapshot):
            message = "The cluster file defines no nodes, no balancers and no replica set."
            return "FINDINGS", draw_paragraph("  ", message, self.width, styles.WARNING).split("\n")
        if not snapshot.findings:
            is_read = snapshot.has_been_read and snapshot.replica_set.is_known
            return "FINDINGS", [
                draw_line("  ", Cell("● no findings", styles.UP) if is_read else Cell("reading…", styles.CHANGING))
            ]
        total = len(snapshot.findings)
        shown, lines = self._choose_layout(snapshot.findings, height)
        if any(not finding.cause and finding.severity is not Severity.INFO for finding in snapshot.findings[shown:]):
            shown, lines = self._choose_layout([finding for finding in snapshot.findings if not finding.cause], height)
        keys = ["f shows all"] if shown < total else []
        keys += [] if _is_any_node_up(snapshot) else ["0 tests the connections"]
        title = "FINDINGS" if shown == total else f"FINDINGS, {shown} of {total}"
        return ": ".join([title, *([", ".join(keys)] if keys else [])]), lines

    def _choose_layout(self, findings: Sequence[Finding], height: int) -> tuple[int, list[Content]]:
        layouts = [self._fit_findings(findings, height, with_steps) for with_steps in (len(findings), 1)]
        enough = (layout for layout in layouts if layout[0] >= min(len(findings), MIN_FINDINGS_TO_KEEP_NEXT_STEPS))
        return next(enough, max(layouts, key=lambda layout: layout[0]))

    def _fit_findings(self, findings: Sequence[Finding], height: int, with_steps: int) -> tuple[int, list[Content]]:
        """The number of findings that fit, and their lines: the first `with_steps` of them with their next step."""
        lines: list[Content] = []
        for shown, finding in enumerate(findings):
            rows = [*draw_finding(finding, self.width)]
            if shown < with_steps and not finding.cause:
                rows.append(self._draw_next_step(finding))
            room = height - len(lines)
            if len(rows) > room:
                if lines or room < 1:
                    return shown, lines
                step = rows[-1:] if room > 1 else []  # it is worth more than the end of the text
                room -= len(step)
                return 1, [*rows[: room - 1], Content.assemble(rows[room - 1], " …"), *step]
            lines += rows
        return len(findings), lines

    def _draw_next_step(self, finding: Finding) -> Content:
        if finding not in self._steps:
            step = suggest_next_step(finding, self._snapshot)
            self._steps[finding] = draw_line(Cell(f"{'':14}next: ", styles.MUTED), Cell(step.label))
        return self._steps[finding]


def draw_events_panel(events: Iterable[TimelineEntry], width: int, height: int | None, empty_text: str) -> PanelContent:
    """Events, newest first; one line each where the height is given."""
    title = "EVENTS"
    if height == 0:  # room for the title only
        all_events = tuple(events)
        return f"{title}, {len(all_events)}: press e" if all_events else f"{title}: none yet", []
    lines: list[Content] = []
    for change in events:
        if height is not None and len(lines) >= height:
            return title, lines
        prefix = Cell(f"  {format_time_of_day(change.at)}  ", styles.MUTED)
        if height is None:
            lines.append(draw_paragraph((prefix, Cell(f"{change.kind:<9} ", styles.BOLD)), change.message, width))
            continue
        room = max(1, width - len(prefix.text))
        lines.append(
            draw_line(prefix, change.message if len(change.message) <= room else f"{change.message[: room - 1]}…")
        )
    return title, lines or [draw_note(f"  {empty_text}")]


def _has_nodes(snapshot: Snapshot) -> bool:
    return bool(snapshot.app_servers or snapshot.balancers or snapshot.replica_set.members or snapshot.nodes)


def _is_any_node_up(snapshot: Snapshot) -> bool:
    servers = snapshot.app_servers
    balancers = snapshot.balancers
    members = snapshot.replica_set.members
    healths = (*(s.health for s in servers), *(b.health for b in balancers), *(m.health for m in members))
    return Health.UP in healths


@lru_cache(maxsize=FINDING_CACHE_SIZE)
def draw_finding(finding: Finding, width: int) -> tuple[Content, ...]:
    """Its severity and its whole text."""
    return tuple(draw_rows([present_finding(finding)], width)[0].split("\n"))


def draw_recent_incident(feed: SnapshotFeed, width: int) -> list[Content]:
    """The line that says what has happened recently, or no line."""
    if feed.tracker is None or feed.snapshot is None:
        return []
    text, others = describe_recent_incident(feed.tracker.incidents, feed.snapshot.at, width - len(INCIDENT_SYMBOL))
    if not text:
        return []
    text = INCIDENT_SYMBOL + text
    hint = f"  e shows {others} more" if others else "  e shows details"
    return [draw_line(Cell(text, styles.WARNING), Cell(hint if len(text + hint) <= width else "", styles.MUTED))]
