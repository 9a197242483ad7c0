"""Symbols, words and colours for all states; no state is shown by colour alone, and unknown has its own."""

from console.change.model.events import EventKind, Outcome
from console.cluster.analysis.whatif import Grade
from console.cluster.assessment.topology import Domain
from console.cluster.snapshot import Admin, Health, Member, MemberState, Severity
from console.tui.widgets.styled_text import CHANGING, DOWN, OFF, QUIET, UNKNOWN, UP, WARN, Cell

HEALTH = {Health.UP: Cell("● up", UP), Health.DOWN: Cell("■ down", DOWN), Health.UNKNOWN: Cell("? unknown", UNKNOWN)}
STATE = {
    MemberState.PRIMARY: Cell("◆ PRIMARY", UP + " bold"),
    MemberState.SECONDARY: Cell("● SECONDARY", UP),
    MemberState.ARBITER: Cell("○ ARBITER", UP),
    MemberState.DOWN: Cell("■ DOWN", DOWN),
    MemberState.REMOVED: Cell("■ REMOVED", DOWN),
    MemberState.UNKNOWN: Cell("? UNKNOWN", UNKNOWN),
}
SPARE = Cell("○ spare", OFF)
SEVERITY = {
    Severity.CRITICAL: Cell("■ critical", DOWN),
    Severity.WARNING: Cell("▲ warning", WARN),
    Severity.INFO: Cell("· info", OFF),
}
GRADE = {Grade.SAFE: Cell("● SAFE", UP), Grade.DEGRADED: Cell("▲ DEGRADED", WARN), Grade.UNSAFE: Cell("■ UNSAFE", DOWN)}
EVENT = {
    EventKind.REFUSED: Cell("■ refused", DOWN),
    EventKind.DOING: Cell("► running", CHANGING),
    EventKind.PROVED: Cell("● verified", UP),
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
    """The administrative state and the health of a server, as reported by a load balancer."""
    word = {Health.UP: "up", Health.DOWN: "down", Health.UNKNOWN: "?"}[check]
    normal = "" if check is Health.UP else HEALTH[check].style
    style = {Admin.READY: normal, Admin.DRAIN: CHANGING, Admin.MAINT: OFF}[admin]
    return Cell(f"{admin} {word}", DOWN if check is Health.DOWN and admin is not Admin.MAINT else style)


def member_state(member: Member) -> Cell:
    """The state of a member; a transitional state such as RECOVERING is neither up nor down."""
    if member.health is Health.DOWN and member.state is not MemberState.REMOVED:
        return STATE[MemberState.DOWN]
    return STATE.get(member.state, Cell(f"◎ {member.state}", CHANGING))
