"""Symbols, words and colours for all states; no state is shown by colour alone, and unknown has its own."""

from console.change.model.events import EventKind, Outcome
from console.cluster.assessment.topology import Domain
from console.cluster.snapshot import Admin, Health, MemberState
from console.presentation.rows import Level, Status
from console.presentation.states import FINDING_LEVELS, HEALTH_STATUS, SPARE_STATUS, rate_entry
from console.tui.widgets.styled_text import CHANGING, DOWN, OFF, QUIET, UNKNOWN, UP, WARN, Cell

LEVEL = {
    Level.PLAIN: Cell(" "),
    Level.QUIET: Cell("·", QUIET),
    Level.INFO: Cell("·", OFF),
    Level.OK: Cell("●", UP),
    Level.CHANGING: Cell("◎", CHANGING),
    Level.OFF: Cell("○", OFF),
    Level.WARNING: Cell("▲", WARN),
    Level.FAILED: Cell("■", DOWN),
    Level.UNKNOWN: Cell("?", UNKNOWN),
}
STATE: dict[str, Cell] = {MemberState.PRIMARY: Cell("◆", UP + " bold"), MemberState.ARBITER: Cell("○", UP)}
"""The states with a symbol of their own."""


def mark_status(status: Status) -> Cell:
    """The word with the symbol and the colour of its severity."""
    symbol = STATE.get(status.word, LEVEL[status.severity])
    return Cell(f"{symbol.text} {status.word}", symbol.style)


HEALTH = {health: mark_status(status) for health, status in HEALTH_STATUS.items()}
SPARE = mark_status(SPARE_STATUS)
SEVERITY = {severity: mark_status(Status(severity, level)) for severity, level in FINDING_LEVELS.items()}
EVENT = {
    EventKind.REFUSED: Cell("■ refused", DOWN),
    EventKind.DOING: Cell("► running", CHANGING),
    EventKind.PROVED: Cell("● proved", UP),
    EventKind.FAILED: Cell("■ failed", DOWN),
    EventKind.UNDOING: Cell("◄ rollback", CHANGING),
    EventKind.UNDONE: Cell("○ undone", OFF),
    EventKind.DONE: Cell("● done", UP),
    EventKind.UNKNOWN: Cell("? unknown", UNKNOWN),
}
OUTCOME = {
    Outcome.REFUSED: Cell("■ REFUSED", DOWN),
    Outcome.DONE: Cell("● DONE", UP),
    Outcome.FAILED: Cell("○ FAILED", WARN),
    Outcome.UNKNOWN: Cell("? UNKNOWN", UNKNOWN),
    Outcome.PARTIAL: Cell("▲ STOPPED between two steps", WARN),
}

DEED = {
    "": Cell("◎ not finished", CHANGING),
    "done": Cell("● done", UP),
    "failed": Cell("○ failed, rolled back", WARN),
    "partial": Cell("▲ stopped", WARN),
    "unknown": Cell("? unknown", UNKNOWN),
    "refused": Cell("■ REFUSED", DOWN),
    "closed": Cell("· closed", OFF),
    "rolled back": Cell("○ rolled back", OFF),
    "interrupted": Cell("▲ INTERRUPTED", WARN),
    "recorded": Cell("· recorded", OFF),
    "CORRUPT": Cell("■ CORRUPT", DOWN),
}

OUTLASTED = {True: Cell("●"), False: Cell("■", DOWN), None: Cell("?", UNKNOWN)}
"""Whether service and writes continue without a failure domain."""


def lost(domain: Domain) -> Cell:
    """The impact of losing a whole failure domain."""
    word = OUTLASTED[domain.outlasted] if domain.name else Cell("", QUIET)
    return Cell(f"{word.text} {domain.says}".strip(), word.style)


def outcome_cell(outcome: str) -> Cell:
    """The outcome of a run in the journal."""
    return DEED.get(outcome, Cell(outcome))


def admin_and_check(admin: Admin, check: Health) -> Cell:
    """The state of a server on a load balancer, for a narrow column."""
    level = rate_entry(admin, check)
    return Cell(f"{admin} {'?' if check is Health.UNKNOWN else check}", "" if level is Level.OK else LEVEL[level].style)
