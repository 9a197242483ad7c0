"""The text of a plan: its short form, and all checks and each step with command, proof and rollback."""

from collections.abc import Iterable

from textual.content import Content

from console.change.values.plan import Plan
from console.cluster.fault_tolerance.impact import Impact
from console.presentation.impact import present_impact_table
from console.presentation.lines import Line
from console.presentation.plans import present_notes, present_plan, present_verdict
from console.presentation.rows import Row, make_note_row
from console.tui.widgets import styles
from console.tui.widgets.rows import draw_rows, draw_sections
from console.tui.widgets.styled_text import Cell, draw_line, draw_paragraph
from console.tui.widgets.symbols import SYMBOL_BY_STATUS_LEVEL, format_status


def draw_lines(lines: Iterable[Line], margin: str = "") -> list[Content]:
    """Lines of `console.presentation` in the colours of the theme."""
    return [
        draw_line(margin, *(Cell(text, SYMBOL_BY_STATUS_LEVEL[level].style) for text, level in line)) for line in lines
    ]


def draw_plan(plan: Plan, width: int, *, needs_name: bool = False) -> list[Content]:
    """Impact, notes, checks and steps."""
    phase = "during" if plan.is_impact_temporary else "after"
    impact = draw_impact(plan.impact, present_verdict(plan, needs_name=needs_name), width, phase)
    notes = draw_rows([*present_notes(plan), *map(make_note_row, plan.impact.considerations)], width)
    return [*impact, *notes, *draw_sections(present_plan(plan, is_brief=True), width)]


def draw_impact(impact: Impact, result: Row, width: int, phase: str) -> list[Content]:
    """Capacity, votes and writes now, `phase`, and after one more loss."""
    status = format_status(result.status)
    headline = draw_paragraph(Cell(f"  {status.text.upper()}  ", status.style), result.value, width, styles.BOLD)
    return [headline, *draw_lines(present_impact_table(impact, phase, width))]
