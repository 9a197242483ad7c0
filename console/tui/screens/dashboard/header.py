"""What the dashboard adds to the header and below the verdict: the pause, what is running, and the recent incident."""

from textual.content import Content

from console.presentation.incidents import describe_recent_incident
from console.tui.feed import SnapshotFeed
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_line, make_key_hint
lazy from console.tui.runbook_driver import RunbookDriver

INCIDENT_INDENT = "   "


def list_header_notes(feed: SnapshotFeed, driver: RunbookDriver | None) -> list[Cell]:
    if not feed.paused:
        return _describe_activity(feed, driver)
    pause = Cell(f" PAUSED {feed.paused_for_s:.0f} s ", styles.ALERT)
    return [Cell("  "), pause, Cell(" Z resumes", styles.WARNING), *_describe_activity(feed, driver)]


def _describe_activity(feed: SnapshotFeed, driver: RunbookDriver | None) -> list[Cell]:
    """The runbook or the change that is running, here or in another console."""
    run = feed.current_run
    if driver and driver.is_active:
        return _describe_runbook(driver)
    if run is not None and run.outcome is None and not (run.is_in_background and feed.foreign_lease):
        answer = "  answer (R)" if run.events and run.events[-1].choices else " (R)"
        return [Cell(f"  ► {run.plan.title}", styles.CHANGING + " bold"), Cell(answer, styles.CHANGING)]
    if lease := feed.foreign_lease:
        return [Cell(f"  ► {lease.owner}: {lease.says}", styles.CHANGING)]
    notices = feed.interrupted_notices
    keys = sorted({notice.shortcut_key for notice in feed.interrupted_notices})
    return [Cell(f"  ▲ {len(notices)} unfinished ({', '.join(keys)})", styles.WARNING)] if notices else []


def _describe_runbook(driver: RunbookDriver) -> list[Cell]:
    """The state of the runbook, then its stage, which is cut where there is no room."""
    title = driver.task.label if driver.task is not None else driver.title
    if driver.run is not None and driver.run.paused:
        return [Cell(f"  ▲ paused (r): {title}", styles.WARNING)]
    if driver.question is not None or driver.is_change_awaiting_answer:
        return [Cell("  "), Cell("► answer (r):", f"{styles.CHANGING} bold"), Cell(f" {title}", styles.CHANGING)]
    return [Cell("  ► running (r): ", styles.CHANGING + " bold"), Cell(title, styles.CHANGING)]


def draw_recent_past(feed: SnapshotFeed, width: int, key: str, last_change: str) -> list[Content]:
    """The recent incident, or else `last_change`; empty while clients are affected, which the card describes."""
    if feed.snapshot is None or feed.snapshot.availability.is_failing:
        return []
    incidents = feed.tracker.incidents if feed.tracker else ()
    text, others = describe_recent_incident(incidents, feed.snapshot.at, width - len(INCIDENT_INDENT))
    if not text and last_change:
        return [draw_line(Cell(f"{INCIDENT_INDENT}last change  ", styles.MUTED), last_change)]
    line = draw_line(INCIDENT_INDENT, text, "  ")
    hint = draw_line(*make_key_hint(key, f"history ({others} more)" if others else "history"))
    return [line + hint if text and line.cell_length + hint.cell_length <= width else line.rstrip()]
