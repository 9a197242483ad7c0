"""The line of the dashboard that says what has happened recently."""

from textual.content import Content

from console.presentation.incidents import describe_recent_incident
from console.tui.feed import SnapshotFeed
from console.tui.widgets.styled_text import MUTED_STYLE, WARNING_STYLE, Cell, draw_line

INCIDENT_SYMBOL = " ○ "


def draw_recent_incident(feed: SnapshotFeed, width: int) -> list[Content]:
    """One line, or none."""
    if feed.tracker is None or feed.snapshot is None:
        return []
    text, others = describe_recent_incident(feed.tracker.incidents, feed.snapshot.at, width - len(INCIDENT_SYMBOL))
    if not text:
        return []
    text, hint = INCIDENT_SYMBOL + text, f"  e shows {others} more" if others else "  e shows details"
    return [draw_line(Cell(text, WARNING_STYLE), Cell(hint if len(text + hint) <= width else "", MUTED_STYLE))]
