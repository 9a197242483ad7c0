"""Symbols, words and colours for all states; no state is shown by colour alone, and unknown has its own."""

from console.base.values.outcome import Outcome
from console.change.values.events import EventKind
from console.cluster.snapshot import MemberState
from console.presentation.rows import Status, StatusLevel
from console.presentation.states import (
    FINDING_SEVERITY_LEVELS,
    SPARE_NODE_STATUS,
    STATUS_BY_HEALTH,
)
from console.presentation.symbols import SYMBOL_BY_LEVEL, SYMBOL_BY_MEMBER_STATE
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell

STYLE_BY_STATUS_LEVEL = {
    StatusLevel.PLAIN: "",
    StatusLevel.PROMINENT: styles.BOLD,
    StatusLevel.QUIET: styles.MUTED,
    StatusLevel.INFO: styles.INACTIVE,
    StatusLevel.OK: styles.UP,
    StatusLevel.CHANGING: styles.CHANGING,
    StatusLevel.OFF: styles.INACTIVE,
    StatusLevel.WARNING: styles.WARNING,
    StatusLevel.FAILED: styles.DOWN,
    StatusLevel.UNKNOWN: styles.UNKNOWN,
}
SYMBOL_BY_STATUS_LEVEL = {level: Cell(SYMBOL_BY_LEVEL[level], style) for level, style in STYLE_BY_STATUS_LEVEL.items()}
MEMBER_STATE_SYMBOLS: dict[str, Cell] = {
    MemberState.PRIMARY: Cell(SYMBOL_BY_MEMBER_STATE[MemberState.PRIMARY], styles.KEY_HINT),
    MemberState.ARBITER: Cell(SYMBOL_BY_MEMBER_STATE[MemberState.ARBITER], styles.UP),
}
"""The states with a symbol of their own."""


def format_status(status: Status) -> Cell:
    """The word with the symbol and the colour of its severity."""
    symbol = MEMBER_STATE_SYMBOLS.get(status.label, SYMBOL_BY_STATUS_LEVEL[status.severity])
    return Cell(f"{symbol.text} {status.label}", symbol.style)


CELL_BY_HEALTH = {health: format_status(status) for health, status in STATUS_BY_HEALTH.items()}
SPARE_NODE_CELL = format_status(SPARE_NODE_STATUS)
CELL_BY_SEVERITY = {
    severity: format_status(Status(severity, level)) for severity, level in FINDING_SEVERITY_LEVELS.items()
}
CELL_BY_EVENT_KIND = {
    EventKind.REFUSED: Cell("■ refused", styles.DOWN),
    EventKind.STEP_STARTED: Cell("► running", styles.CHANGING),
    EventKind.STEP_VERIFIED: Cell("● proved", styles.UP),
    EventKind.FAILED: Cell("■ failed", styles.DOWN),
    EventKind.UNDOING: Cell("◄ rollback", styles.CHANGING),
    EventKind.UNDONE: Cell("○ rolled back", styles.INACTIVE),
    EventKind.DONE: Cell("● done", styles.UP),
    EventKind.UNKNOWN: Cell("? unknown", styles.UNKNOWN),
}
CELL_BY_OUTCOME = {
    Outcome.REFUSED: Cell("■ REFUSED", styles.DOWN),
    Outcome.DONE: Cell("● DONE", styles.UP),
    Outcome.FAILED: Cell("○ FAILED", styles.WARNING),
    Outcome.UNKNOWN: Cell("? UNKNOWN", styles.UNKNOWN),
    Outcome.PARTIAL: Cell("▲ STOPPED between two steps", styles.WARNING),
}

CELL_BY_JOURNAL_OUTCOME = {
    "": Cell("◎ unfinished", styles.CHANGING),
    "done": Cell("● done", styles.UP),
    "failed": Cell("○ failed, rolled back", styles.WARNING),
    "partial": Cell("▲ stopped", styles.WARNING),
    "incomplete": Cell("▲ incomplete", styles.WARNING),
    "unknown": Cell("? unknown", styles.UNKNOWN),
    "refused": Cell("■ REFUSED", styles.DOWN),
    "taken over": Cell("· taken over", styles.INACTIVE),
    "closed": Cell("· closed", styles.INACTIVE),
    "rolled back": Cell("○ rolled back", styles.INACTIVE),
    "interrupted": Cell("▲ UNFINISHED", styles.WARNING),
    "recorded": Cell("· recorded", styles.INACTIVE),
    "CORRUPT": Cell("■ CORRUPT", styles.DOWN),
}


def format_outcome(outcome: str) -> Cell:
    """The outcome of a run in the journal."""
    return CELL_BY_JOURNAL_OUTCOME.get(outcome, Cell(outcome))
