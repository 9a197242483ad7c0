"""The line of the dashboard that says what has happened recently."""

from textual.content import Content

from console.presentation.incidents import describe_recent_incident
from console.tui.feed import Feed
from console.tui.widgets.styled_text import MUTED, WARN, Cell, line

INCIDENT_SYMBOL = " ○ "


def draw_recent_incident(feed: Feed, width: int) -> list[Content]:
    """One line, or none."""
    if feed.tracker is None or feed.snapshot is None:
        return []
    text, others = describe_recent_incident(feed.tracker.incidents, feed.snapshot.at, width - len(INCIDENT_SYMBOL))
    if not text:
        return []
    text, hint = INCIDENT_SYMBOL + text, f"  e shows {others} more" if others else "  e shows details"
    return [line(Cell(text, WARN), Cell(hint if len(text + hint) <= width else "", MUTED))]
