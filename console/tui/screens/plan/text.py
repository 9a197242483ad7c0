"""The text of a plan: its impact, its checks, and each step with command, proof and rollback."""

from collections.abc import Iterator

from textual.content import Content

from console.change.model.plan import Plan
from console.cluster.analysis.whatif import Grade, Impact, Standing
from console.presentation.plans import present_notes, present_plan, present_result
from console.presentation.rows import Row
from console.tui import shell_command as equivalent
from console.tui.screens.plan.override import Override
from console.tui.widgets.rows import draw_rows, draw_sections
from console.tui.widgets.styled_text import DOWN, QUIET, UNKNOWN, UP, WARN, Cell, heading, line, paragraph
from console.tui.widgets.symbols import mark_status

NUMBER = 16
MARGIN_OF_ROWS = 24
ROOMY = 65
"""From this width the column titles are written in full."""
FIGURES = ("", "app servers serving", "capacity", "votes up", "writes possible")


def plan_lines(plan: Plan, width: int, command: str, *, incomplete: bool = False) -> list[Content]:
    """The page to read before confirming the plan; `incomplete`: without steps, it needs a new value."""
    if incomplete and not plan.steps and not plan.refusals:
        return draw_sections(present_plan(plan)[:1], width)  # only the checks: the form below says what to enter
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
    if plan.effect.is_temporary:
        return f"While this runs, the cluster is {grade}."
    return f"This change leaves the cluster {grade}."


def plan_page(plan: Plan, width: int) -> list[Content]:
    """Impact, notes, checks and steps."""
    moment = "during" if plan.effect.is_temporary else "after"
    result, *numbers = impact_lines(plan.impact, present_result(plan), width, moment)
    return [result, *draw_rows(present_notes(plan), width), *numbers, *draw_sections(present_plan(plan), width)]


def impact_lines(impact: Impact, result: Row, width: int, then: str) -> list[Content]:
    """Capacity, votes and writes now, `then`, and after one more loss."""
    word = mark_status(result.status)
    states = (impact.before, impact.after, impact.after_one_more)
    titles = ("now", then, "after one more loss" if width >= ROOMY else "one more loss")
    column = max(11, min(NUMBER, (width - MARGIN_OF_ROWS - len(titles[-1])) // 2))
    margin = MARGIN_OF_ROWS if column == NUMBER else MARGIN_OF_ROWS - 2
    columns = [(Cell(title, QUIET), *_list_figures(state)) for title, state in zip(titles, states, strict=True)]
    rows = [
        line(f"  {label}".ljust(margin), *(Cell(cell.text.ljust(column), cell.style) for cell in cells))
        for label, cells in zip(FIGURES, zip(*columns, strict=True), strict=True)
    ]
    return [paragraph((Cell(f"  {word.text.upper()}  ", word.style),), result.value, width, "bold"), *rows]


def _list_figures(state: Standing) -> Iterator[Cell]:
    for text, enough, known in (
        (f"{state.serving} of {state.app_servers}", state.serving > 0, state.servers_known),
        (f"{state.capacity:.0%}", state.capacity > 0, state.servers_known),
        (f"{state.votes_up}, needs {state.majority}", state.votes_up >= state.majority, state.votes_known),
        ("yes" if state.writes_stand else "NO", state.writes_stand, state.writes_stand or state.votes_known),
    ):
        yield Cell(text, UP if enough else DOWN) if known else Cell("unknown", UNKNOWN)
