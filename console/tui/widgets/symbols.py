"""Symbols, words and colours for all states; no state is shown by colour alone, and unknown has its own."""

from console.change.model.events import EventKind, Outcome
from console.cluster.assessment.topology import FailureDomain
from console.cluster.snapshot import Admin, Health, MemberState
from console.presentation.rows import Level, Status
from console.presentation.states import FINDING_LEVELS, HEALTH_STATUS, SPARE_STATUS, classify_entry
from console.tui.widgets.styled_text import CHANGING, DOWN, INACTIVE, MUTED, UNKNOWN, UP, WARN, Cell

LEVEL_SYMBOLS = {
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
    symbol = MEMBER_STATE_SYMBOLS.get(status.label, LEVEL_SYMBOLS[status.severity])
    return Cell(f"{symbol.text} {status.label}", symbol.style)


HEALTH_CELLS = {health: format_status(status) for health, status in HEALTH_STATUS.items()}
SPARE_CELL = format_status(SPARE_STATUS)
SEVERITY_CELLS = {severity: format_status(Status(severity, level)) for severity, level in FINDING_LEVELS.items()}
EVENT_CELLS = {
    EventKind.REFUSED: Cell("■ refused", DOWN),
    EventKind.DOING: Cell("► running", CHANGING),
    EventKind.PROVED: Cell("● proved", UP),
    EventKind.FAILED: Cell("■ failed", DOWN),
    EventKind.UNDOING: Cell("◄ rollback", CHANGING),
    EventKind.UNDONE: Cell("○ undone", INACTIVE),
    EventKind.DONE: Cell("● done", UP),
    EventKind.UNKNOWN: Cell("? unknown", UNKNOWN),
}
OUTCOME_CELLS = {
    Outcome.REFUSED: Cell("■ REFUSED", DOWN),
    Outcome.DONE: Cell("● DONE", UP),
    Outcome.FAILED: Cell("○ FAILED", WARN),
    Outcome.UNKNOWN: Cell("? UNKNOWN", UNKNOWN),
    Outcome.PARTIAL: Cell("▲ STOPPED between two steps", WARN),
}

JOURNAL_OUTCOME_CELLS = {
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

DOMAIN_LOSS_SYMBOLS = {True: Cell("●"), False: Cell("■", DOWN), None: Cell("?", UNKNOWN)}
"""Whether service and writes continue without a failure domain."""


def format_domain_loss(domain: FailureDomain) -> Cell:
    """The impact of losing a whole failure domain."""
    symbol = DOMAIN_LOSS_SYMBOLS[domain.is_loss_tolerated] if domain.name else Cell("", MUTED)
    return Cell(f"{symbol.text} {domain.summary}".strip(), symbol.style)


def format_outcome(outcome: str) -> Cell:
    """The outcome of a run in the journal."""
    return JOURNAL_OUTCOME_CELLS.get(outcome, Cell(outcome))


def format_server_state(admin: Admin, check: Health) -> Cell:
    """The state of a server on a load balancer, for a narrow column."""
    level = classify_entry(admin, check)
    style = "" if level is Level.OK else LEVEL_SYMBOLS[level].style
    return Cell(f"{admin} {'?' if check is Health.UNKNOWN else check}", style)
