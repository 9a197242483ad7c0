"""The panel NOW, which exists only while something runs or is unfinished."""

from collections.abc import Sequence

from textual.content import Content

from console.base.values.text import clean, pluralize
from console.cluster.history.samples import Sample
from console.tui.feed import SnapshotFeed
from console.tui.widgets import styles
from console.tui.widgets.chart import draw_bar
from console.tui.widgets.panel import PanelContent
from console.tui.widgets.styled_text import Cell, draw_line, draw_paragraph, draw_warning, format_duration
lazy from console.change.engine.run import Run
lazy from console.tui.runbook_driver import RunbookDriver

PROGRESS_BAR_WIDTH = 12
DRAIN_RATE_WINDOW_S = 60.0
"""The period from whose rate the remaining time of a drain is estimated."""


def _draw_current_run(feed: SnapshotFeed, driver: RunbookDriver | None, width: int) -> list[Content]:
    """The runbook, and the changes of this console and of others."""
    lines = []
    if driver and driver.is_active:
        state = ", ".join(filter(None, (driver.position, driver.time_left)))
        text = f"{state} (r). {driver.title}" if state else f"{driver.title} (r)"
        lines.append(draw_paragraph(Cell(" ► runbook  ", styles.CHANGING), text, width))
    run = feed.current_run
    if run is not None and run.outcome is None and not run.is_in_background:
        lines += _draw_progress(feed, run, width)
    elif lease := feed.foreign_lease:
        lines.append(draw_paragraph(Cell(f" ► {lease.owner}  ", styles.CHANGING), lease.says, width))
    for waiting in feed.background_runs:
        lines += _draw_progress(feed, waiting, width)
    for work in feed.foreign_background_runs:
        text = clean(f"{work.all_changes[-1].title}: {work.progress_text}", 400)
        lines.append(draw_paragraph(Cell(f" ► {clean(work.owner)}  ", styles.CHANGING), text, width))
    return lines


def _draw_progress(feed: SnapshotFeed, run: Run, width: int) -> list[Content]:
    """Draw the title of a run, its current step with a bar, its newest event, and the sessions that are left."""
    total = len(run.plan.steps)
    needs_answer = bool(run.events and run.events[-1].choices)
    key = Cell(" answer needed: R ", styles.ALERT) if needs_answer else Cell("R opens it", styles.MUTED)
    lines = [
        draw_line(Cell(f" ► {run.plan.title}  ", styles.CHANGING + " bold"), key if run is feed.current_run else "")
    ]
    if total:
        done = max(0, run.step - 1) / total
        lines.append(
            draw_line(
                Cell(f"   step {run.step} of {total}  "), Cell(draw_bar(done, PROGRESS_BAR_WIDTH), styles.CHANGING)
            )
        )
    if run.events:
        lines.append(draw_paragraph("   ", run.events[-1].message, width, styles.MUTED))
    server = feed.snapshot.find_app_server(run.plan.target) if feed.snapshot else None
    if server is not None and server.sessions and any(pool.admin != "ready" for pool in server.entries):
        left_s = estimate_drain_time_s(feed.session.samples, server.name)
        estimate = f", about {format_duration(left_s)} left" if left_s is not None else ""
        lines.append(draw_line(Cell(f"   {pluralize(server.sessions, 'session')} left{estimate}", styles.BOLD)))
    return lines


def estimate_drain_time_s(samples: Sequence[Sample], server: str) -> float | None:
    """Seconds until a server has no session left, at the rate of the last minute; None if they do not decrease."""
    points = [
        (sample.at_s, entry.sessions)
        for sample in samples
        if sample.at_s >= samples[-1].at_s - DRAIN_RATE_WINDOW_S
        for entry in sample.servers
        if entry.server == server and entry.sessions is not None
    ]
    if not points:
        return None
    (began_s, before) = max(points, key=lambda point: point[1])
    (now_s, now) = points[-1]
    return now * (now_s - began_s) / (before - now) if before > now else None


def draw_activity(feed: SnapshotFeed, driver: RunbookDriver | None, width: int) -> PanelContent:
    """What is running and by whom, and unfinished work; no lines if there is none."""
    lines = _draw_current_run(feed, driver, width)
    title = feed.now_title if lines else "UNFINISHED"
    lines += [draw_warning(notice.text, width) for notice in feed.interrupted_notices]
    return title, [row for text in lines for row in text.split("\n")]  # the panel's height is their number
