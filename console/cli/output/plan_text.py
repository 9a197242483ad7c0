"""Text output of plans, the events of a run, and the comparison after a change."""

import re
import sys
from collections.abc import Iterable

from rich.text import Text

from console.base.values.text import clean
from console.base.values.times import format_time_of_day
from console.change.reports.aftercare import ChangeVerdict, PostChangeReport
from console.change.review.required_confirmation import RequiredConfirmation
from console.change.values.events import Event, EventKind
from console.change.values.plan import Plan
from console.cli.common.echo import echo
from console.cli.output import tables
from console.cli.output.tables import make_text, print_labelled_values, print_line, print_sections
from console.presentation.lines import Line
from console.presentation.plans import present_notes, present_plan, present_result, present_verdict
from console.presentation.preparation import SHELL_INDENT, list_instructions
from console.presentation.rows import Row, StatusLevel, make_note_row
from console.presentation.short_plan import is_shown_as_sentence, present_short_plan

STYLE_BY_LEVEL = {**tables.CELL_STYLES, StatusLevel.CHANGING: "cyan", StatusLevel.OFF: "dim"}
WORD_BY_SYMBOL = str.maketrans({"●": "ok:", "▲": "warning:", "■": "failed:", "→": "to"})
"""The words that replace symbols for screen readers, and for terminals without them."""


def has_symbols() -> bool:
    return not tables.is_plain_output and tables.stdout.encoding.startswith("utf")


def convert_lines(lines: Iterable[Line]) -> Text:
    """Lines in the colours of the terminal."""
    return Text("\n").join(
        Text().join(make_text(span.text, STYLE_BY_LEVEL.get(span.level, "")) for span in line) for line in lines
    )


def print_plan(plan: Plan, *, details: bool = False, hint: str = "", needs_name: bool = False) -> None:
    """Print the short form at a terminal. Otherwise, and with `details`, print everything; `hint` says how."""
    print_line(make_text(f"{plan.title} on {plan.cluster}", "bold"))
    if details or not sys.stdout.isatty():
        _print_details(plan, is_for_people=sys.stdout.isatty(), needs_name=needs_name)
    else:
        print_lines([*present_short_plan(plan, tables.stdout.width, hint, needs_name=needs_name), ()])


def print_lines(lines: Iterable[Line]) -> None:
    if has_symbols():
        print_line(convert_lines(lines))
    else:
        for line in filter(None, lines):
            echo(_spell_out(line))


def _spell_out(line: Line) -> str:
    """Return a line without symbols and columns. A symbol before a word in capitals is dropped: it only repeats it."""
    text = "".join(clean(span.text, limit=4000) for span in line).strip()
    if line[0] is SHELL_INDENT:
        return text
    text = re.sub(r"^[●▲■] ([A-Z][A-Z ]+[A-Z])  ", r"\1: ", text)
    text = re.sub(r"^(\d+)  ", r"step \1: ", text)
    return re.sub(r"  +", "; ", text).translate(WORD_BY_SYMBOL)


def _print_details(plan: Plan, *, is_for_people: bool, needs_name: bool) -> None:
    """Print the impact, the checks with their values, and the steps with exact commands and rollbacks."""
    result = present_verdict(plan, needs_name=needs_name) if is_for_people else present_result(plan)
    print_labelled_values([result, *([Row("impact", plan.impact.summary)] if plan.blocking_checks else [])])
    print_labelled_values([*map(make_note_row, plan.impact.considerations), *present_notes(plan)], "  ")
    print_sections(present_plan(plan, is_brief=is_for_people))
    for instruction in list_instructions(plan):
        print_line(make_text(instruction.text, "bold"))
        for line in instruction.lines:
            print_line(make_text(SHELL_INDENT.text + line))
    print_line(make_text(f"plan {plan.hash}"))


def print_event(event: Event) -> None:
    if clients := event.client_impact and event.client_impact.describe():  # scripts read the outcome in the last line
        print_line(make_text(f"{format_time_of_day(event.at)}  {'':<8} {clients}"))
    step = f"step {event.step}: " if event.step else ""
    style = str(event.kind) if event.kind is not EventKind.STEP_STARTED else ""
    print_line(make_text(f"{format_time_of_day(event.at)}  {event.kind:<8} {step}{event.message}", style))


def print_post_change_report(aftercare: PostChangeReport) -> None:
    """Print the comparison of before and after a change, and how to roll back the change if it made things worse."""
    style = {ChangeVerdict.WORSE: "down", ChangeVerdict.SAME: "up", ChangeVerdict.UNKNOWN: "unknown"}[aftercare.verdict]
    print_line(make_text(aftercare.summary, style))
    if aftercare.verdict is ChangeVerdict.WORSE and aftercare.reversal:
        print_line(make_text(f"to roll back the change: watchkeeper plan {aftercare.reversal}"))


def print_plan_to_confirm(required: RequiredConfirmation, *, details: bool = False, hint: str = "") -> None:
    """Print the plan, and the safeguard that its confirmation overrules."""
    print_plan(required.plan, details=details, hint=hint, needs_name=required.text_to_type is not None)
    if required.warning:
        echo(f"warning: {clean(required.warning, limit=1000)}", err=True)


def list_warnings(plan: Plan) -> list[str]:
    """The lines for a plan that is confirmed without being shown: the notes and warnings of its short form."""
    notes = (f"note: {clean(note, limit=1000)}" for note in plan.notes if is_shown_as_sentence(note))
    warnings = (f"warning: {clean(check.describe(), limit=1000)}" for check in plan.checks if check.result == "warning")
    return [*(() if plan.blocking_checks else notes), *warnings]
