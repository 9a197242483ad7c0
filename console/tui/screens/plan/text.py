"""The text of a plan: its impact, its checks, and each step with command, verification and rollback."""

from textual.content import Content

from console.change.model.plan import Check, Plan
from console.cluster.analysis.whatif import Grade, Impact, Standing
from console.tui import shell_command as equivalent
from console.tui.screens.plan.override import Override
from console.tui.widgets.styled_text import DOWN, QUIET, STRONG, UNKNOWN, UP, WARN, Cell, heading, line, paragraph
from console.tui.widgets.symbols import GRADE

MARGIN = 12
NUMBER = 16
MARGIN_OF_ROWS = 24
ROOMY = 65
"""From this width the column titles are written in full."""

NOT_KNOWN = Cell("unknown", UNKNOWN)

TEMPORARY = ("resize", "restart")
"""These put the node back into service: their impact ends with them."""


def plan_lines(plan: Plan, width: int, command: str, *, incomplete: bool = False) -> list[Content]:
    """The page to read before confirming the plan; `incomplete`: without steps, it needs a new value."""
    if incomplete and not plan.steps and not plan.refusals:
        return _checks(plan, width)  # the form below says what to enter
    shortened = [heading("EQUIVALENT COMMAND", width), equivalent.shown(command, width)]
    return [*plan_page(plan, width), *(shortened if equivalent.shortens(command, width) else ())]


def confirm_line(plan: Plan, overruled: Override, width: int) -> Content:
    """What leaves this plan unconfirmed, and how to run it."""
    if overruled.words is None:
        says = f"Not started. To run it: enter a reason, then select [{plan.title}]."
        return paragraph((Cell(" "),), says, width, QUIET)
    says = " ".join(
        filter(None, (leaves(plan), overruled.says, f"To run it, enter a reason and type {overruled.words}."))
    )
    return paragraph((Cell(" ▲ ", WARN),), says, width, WARN)


def leaves(plan: Plan) -> str:
    """The state of the cluster during or after the change; empty if it is safe."""
    grade = plan.impact.grade
    if grade is Grade.SAFE:
        return ""
    if plan.action in TEMPORARY:
        return f"While this runs, the cluster is {grade}."
    return f"This change leaves the cluster {grade}."


def plan_page(plan: Plan, width: int) -> list[Content]:
    """Impact, notes, checks and steps."""
    grade, *numbers = _outcome(plan, width)
    return [
        grade,
        *(paragraph((Cell("  ▲ note     ", WARN),), note, width) for note in plan.notes),
        *numbers,
        *_checks(plan, width),
        heading("STEPS", width),
        *_steps(plan, width),
    ]


def _checks(plan: Plan, width: int) -> list[Content]:
    return [
        heading("CHECKS", width),
        *(check_line(check, width) for check in sorted(plan.checks, key=_urgency) if not check.ok),
        *(check_line(check, width) for check in plan.checks if check.ok),
    ]


def verdict(plan: Plan) -> Cell:
    """The result of planning: refused, no change needed, or the grade of the impact; never safe with a failed check."""
    if plan.refusals:
        return Cell("■ REFUSED", DOWN)
    if not plan.steps:
        return Cell("● NO CHANGE NEEDED", UP)
    return grade_word(plan.impact, warned=plan.warned)


def grade_word(impact: Impact, *, warned: bool) -> Cell:
    """The grade of an impact; a safe one with a failed check is only a warning."""
    return Cell("▲ WARNING", WARN) if warned and impact.grade is Grade.SAFE else GRADE[impact.grade]


def _outcome(plan: Plan, width: int) -> list[Content]:
    target = f"{plan.target} is" if plan.target else "the cluster is"
    says = plan.impact.says if plan.steps else f"{target} already in the requested state"
    if plan.refusals:
        says = check_text(plan.refusals[0])
    return impact_lines(plan.impact, verdict(plan), says, width, "during" if plan.action in TEMPORARY else "after")


def impact_lines(impact: Impact, word: Cell, says: str, width: int, then: str) -> list[Content]:
    """Capacity, votes and writes now, `then`, and after one more loss."""
    states = (impact.before, impact.after, impact.after_one_more)
    titles = ("now", then, "after one more loss" if width >= ROOMY else "one more loss")
    column = max(11, min(NUMBER, (width - MARGIN_OF_ROWS - len(titles[-1])) // 2))
    head = [Cell(f"{'':<{_margin(column)}}", QUIET), *(Cell(f"{title:<{column}}", QUIET) for title in titles)]
    return [
        paragraph((Cell(f"  {word.text}  ", word.style),), says, width, "bold"),
        line(*head),
        _row("app servers serving", [_serving(s) for s in states], column),
        _row("capacity", [_capacity(s) for s in states], column),
        _row("votes up", [_votes(s) for s in states], column),
        _row("writes possible", [_writes(s) for s in states], column),
    ]


def _row(name: str, cells: list[Cell], column: int) -> Content:
    head = Cell(f"  {name}".ljust(_margin(column)))
    return line(head, *(Cell(f"{cell.text:<{column}}", cell.style) for cell in cells))


def _margin(column: int) -> int:
    return MARGIN_OF_ROWS if column == NUMBER else MARGIN_OF_ROWS - 2


def _serving(state: Standing) -> Cell:
    if not state.servers_known:
        return NOT_KNOWN
    return Cell(f"{state.serving} of {state.app_servers}", UP if state.serving else DOWN)


def _capacity(state: Standing) -> Cell:
    return Cell(f"{state.capacity:.0%}", UP if state.capacity else DOWN) if state.servers_known else NOT_KNOWN


def _writes(state: Standing) -> Cell:
    if state.writes_stand:
        return Cell("yes", UP)
    return Cell("NO", DOWN) if state.votes_known else NOT_KNOWN


def _votes(state: Standing) -> Cell:
    if not state.votes_known:
        return NOT_KNOWN
    return Cell(f"{state.votes_up}, needs {state.majority}", UP if state.votes_up >= state.majority else DOWN)


def check_line(check: Check, width: int) -> Content:
    """The result of a check, with the value that was found and the one that is expected."""
    word = Cell("● ok", UP) if check.ok else Cell("▲ warning", WARN) if check.warns else Cell("■ failed", DOWN)
    style = "" if check.ok else WARN if check.warns else STRONG
    return paragraph((Cell(f"  {word.text:<9}  ", word.style),), check_text(check), width, style)


def check_text(check: Check) -> str:
    """`NAME: FOUND (expected: EXPECTED)`."""
    expected = f" (expected: {check.expected})" if check.limit else ""
    return f"{check.says}: {check.value}{expected}"


def _urgency(check: Check) -> int:
    return 1 if check.warns else 0


def _steps(plan: Plan, width: int) -> list[Content]:
    if not plan.steps:
        return [line(Cell("  none", QUIET))]
    lines: list[Content] = []
    for number, step in enumerate(plan.steps, 1):
        lines.append(paragraph((Cell(f"  {number}  ", STRONG),), step.does, width, STRONG))
        sends = [paragraph((Cell(f"{'':5}command   ", QUIET),), sent, width) for sent in step.command.splitlines()[:1]]
        sends += [paragraph((Cell(f"{'':15}"),), sent, width) for sent in step.command.splitlines()[1:]]
        timeout = f" (within {step.patience_s:g} s)"
        lines += sends
        lines.append(paragraph((Cell(f"{'':5}verify    ", QUIET),), step.proof.says + timeout, width))
        rollback = step.undone.says if step.undone else step.undo_says or "none"
        lines.append(paragraph((Cell(f"{'':5}rollback  ", QUIET),), rollback, width))
    return lines
