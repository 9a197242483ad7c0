"""What the dashboard adds to the header and below the verdict: the pause, what is running, and the recent incident."""

from textual.content import Content

from console.presentation.incidents import describe_recent_incident
from console.tui.feed import SnapshotFeed
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell, draw_line, make_key_hint
lazy from console.change.engine.run import Run
lazy from console.tui.runbook_driver import RunbookDriver

INCIDENT_INDENT = "   "


def list_header_notes(feed: SnapshotFeed, driver: RunbookDriver | None) -> list[Cell]:
    """Return the notes on the pause of the screen, and on what is running."""
    if not feed.paused:
        return _describe_activity(feed, driver)
    pause = Cell(f" PAUSED {feed.paused_for_s:.0f} s ", styles.ALERT)
    return [Cell("  "), pause, Cell(" Z resumes", styles.WARNING), *_describe_activity(feed, driver)]


def _describe_activity(feed: SnapshotFeed, driver: RunbookDriver | None) -> list[Cell]:
    """Return the note on what is running here or in another console, or else on what is unfinished."""
    if driver and driver.is_active:
        return _describe_runbook(driver)
    if run := _find_shown_run(feed):
        return _describe_run(run)
    if lease := feed.foreign_lease:
        return [Cell(f"  ► {lease.owner}: {lease.says}", styles.CHANGING)]
    return _describe_unfinished_runs(feed)


def _find_shown_run(feed: SnapshotFeed) -> Run | None:
    """Return the running change of this console. One in the background gives way to that of another console."""
    run = feed.current_run
    if run is None or run.outcome is not None:
        return None
    if run.is_in_background and feed.foreign_lease:
        return None
    return run


def _describe_run(run: Run) -> list[Cell]:
    title = Cell(f"  ► {run.plan.title}", f"{styles.CHANGING} bold")
    if run.events and run.events[-1].choices:
        return [title, Cell("  answer (R)", styles.CHANGING)]
    return [title, Cell(" (R)", styles.CHANGING)]


def _describe_unfinished_runs(feed: SnapshotFeed) -> list[Cell]:
    notices = feed.interrupted_notices
    if not notices:
        return []
    keys = ", ".join(sorted({notice.shortcut_key for notice in notices}))
    return [Cell(f"  ▲ {len(notices)} unfinished ({keys})", styles.WARNING)]


def _describe_runbook(driver: RunbookDriver) -> list[Cell]:
    """Return the state of the runbook, then its stage, which is cut where there is no room."""
    title = driver.task.label if driver.task is not None else driver.title
    if driver.run is not None and driver.run.paused:
        return [Cell(f"  ▲ paused (r): {title}", styles.WARNING)]
    if driver.question is not None or driver.is_change_awaiting_answer:
        return [Cell("  "), Cell("► answer (r):", f"{styles.CHANGING} bold"), Cell(f" {title}", styles.CHANGING)]
    return [Cell("  ► running (r): ", f"{styles.CHANGING} bold"), Cell(title, styles.CHANGING)]


def draw_recent_past(feed: SnapshotFeed, width: int, key: str, last_change: str) -> list[Content]:
    """Return the line of the recent incident, or else of `last_change`.

    There is none while clients are affected, because the card describes that.
    """
    if feed.snapshot is None or feed.snapshot.availability.is_failing:
        return []
    incidents = feed.tracker.incidents if feed.tracker else ()
    text, other_count = describe_recent_incident(incidents, feed.snapshot.at, width - len(INCIDENT_INDENT))
    if text:
        return [_draw_incident(text, other_count, width, key)]
    if last_change:
        return [draw_line(Cell(f"{INCIDENT_INDENT}last change  ", styles.MUTED), last_change)]
    return [Content()]


def _draw_incident(text: str, other_count: int, width: int, key: str) -> Content:
    """Return the line of an incident, with the key of the history if that fits."""
    line = draw_line(INCIDENT_INDENT, text, "  ")
    label = f"history ({other_count} more)" if other_count else "history"
    hint = draw_line(*make_key_hint(key, label))
    if line.cell_length + hint.cell_length > width:
        return line.rstrip()
    return line + hint
