"""Symbols, words and colours for all states; no state is shown by colour alone, and unknown has its own."""

from console.change.model.events import EventKind, Outcome
from console.cluster.assessment.topology import FailureDomain
from console.cluster.snapshot import Admin, Health, MemberState
from console.presentation.rows import Level, Status
from console.presentation.states import (
    FINDING_SEVERITY_LEVELS,
    SPARE_NODE_STATUS,
    STATUS_BY_HEALTH,
    classify_pool_member,
)
from console.tui.widgets.styled_text import CHANGING, DOWN, INACTIVE, MUTED, UNKNOWN, UP, WARN, Cell

SEVERITY_SYMBOLS = {
    Level.PLAIN: Cell(" "),
    Level.QUIET: Cell("·", MUTED),
    Level.INFO: Cell("·", INACTIVE),
    Level.OK: Cell("●", UP),
    Level.CHANGING: Cell("◎", CHANGING),
    Level.OFF: Cell("○", INACTIVE),
    Level.WARNING: Cell("▲", WARN),
    Level.FAILED: Cell("■", DOWN),
    Level.UNKNOWN: Cell("?", UNKNOWN),
}
MEMBER_STATE_SYMBOLS: dict[str, Cell] = {
    MemberState.PRIMARY: Cell("◆", UP + " bold"),
    MemberState.ARBITER: Cell("○", UP),
}
"""The states with a symbol of their own."""


def format_status(status: Status) -> Cell:
    """The word with the symbol and the colour of its severity."""
    symbol = MEMBER_STATE_SYMBOLS.get(status.label, SEVERITY_SYMBOLS[status.severity])
    return Cell(f"{symbol.text} {status.label}", symbol.style)


CELL_BY_HEALTH = {health: format_status(status) for health, status in STATUS_BY_HEALTH.items()}
SPARE_NODE_CELL = format_status(SPARE_NODE_STATUS)
CELL_BY_SEVERITY = {
    severity: format_status(Status(severity, level)) for severity, level in FINDING_SEVERITY_LEVELS.items()
}
CELL_BY_EVENT_KIND = {
    EventKind.REFUSED: Cell("■ refused", DOWN),
    EventKind.DOING: Cell("► running", CHANGING),
    EventKind.PROVED: Cell("● proved", UP),
    EventKind.FAILED: Cell("■ failed", DOWN),
    EventKind.UNDOING: Cell("◄ rollback", CHANGING),
    EventKind.UNDONE: Cell("○ undone", INACTIVE),
    EventKind.DONE: Cell("● done", UP),
    EventKind.UNKNOWN: Cell("? unknown", UNKNOWN),
}
CELL_BY_OUTCOME = {
    Outcome.REFUSED: Cell("■ REFUSED", DOWN),
    Outcome.DONE: Cell("● DONE", UP),
    Outcome.FAILED: Cell("○ FAILED", WARN),
    Outcome.UNKNOWN: Cell("? UNKNOWN", UNKNOWN),
    Outcome.PARTIAL: Cell("▲ STOPPED between two steps", WARN),
}

CELL_BY_JOURNAL_OUTCOME = {
    "": Cell("◎ not finished", CHANGING),
    "done": Cell("● done", UP),
    "failed": Cell("○ failed, rolled back", WARN),
    "partial": Cell("▲ stopped", WARN),
    "unknown": Cell("? unknown", UNKNOWN),
    "refused": Cell("■ REFUSED", DOWN),
    "taken over": Cell("· taken over", INACTIVE),
    "closed": Cell("· closed", INACTIVE),
    "rolled back": Cell("○ rolled back", INACTIVE),
    "interrupted": Cell("▲ INTERRUPTED", WARN),
    "recorded": Cell("· recorded", INACTIVE),
    "CORRUPT": Cell("■ CORRUPT", DOWN),
}

FAULT_TOLERANCE_SYMBOLS = {True: Cell("●"), False: Cell("■", DOWN), None: Cell("?", UNKNOWN)}
"""Whether service and writes continue without a failure domain."""


def format_domain_failure_impact(domain: FailureDomain) -> Cell:
    """The impact of losing a whole failure domain."""
    symbol = FAULT_TOLERANCE_SYMBOLS[domain.is_loss_tolerated] if domain.name else Cell("", MUTED)
    return Cell(f"{symbol.text} {domain.summary}".strip(), symbol.style)


def format_outcome(outcome: str) -> Cell:
    """The outcome of a run in the journal."""
    return CELL_BY_JOURNAL_OUTCOME.get(outcome, Cell(outcome))


def format_server_state(admin: Admin, check: Health) -> Cell:
    """The state of a server on a load balancer, for a narrow column."""
    level = classify_pool_member(admin, check)
    style = "" if level is Level.OK else SEVERITY_SYMBOLS[level].style
    return Cell(f"{admin} {'?' if check is Health.UNKNOWN else check}", style)
