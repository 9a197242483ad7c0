"""The text of a runbook before it is started: its purpose, its dry run, and the notes beside its fields."""

from collections.abc import Mapping, Sequence

from textual.content import Content

from console.change.journal import JournalError
from console.change.model.action import Value
from console.change.runbook import Runbook
from console.change.runbook.dry_run import DryStage, together
from console.change.runbook.estimate import estimate
from console.change.runbook.parameters import ParameterTable
from console.change.runbook.progress import Progress
from console.presentation.plans import present_impact
from console.presentation.rows import Section, list_facts
from console.presentation.runbooks import group_dry_stages, present_purpose, present_stages
from console.session import Session
from console.tui.screens.plan.text import impact_lines
from console.tui.screens.runbooks.stages import progress_lines
from console.tui.widgets.rows import draw_rows, draw_sections
from console.tui.widgets.styled_text import CHANGING, DOWN, QUIET, Cell, heading, line


def about(runbook: Runbook, takes: str, left: Progress | None, width: int) -> list[Content]:
    """The purpose, the expected duration, and the progress of a run to resume."""
    lines = draw_sections([Section("Purpose", [*present_purpose(runbook), *list_facts({"duration": takes})])], width)
    if left is not None:
        lines += [heading("PROGRESS", width), *progress_lines(left, None, width)[0]]
    return lines


def expected(session: Session, runbook: Runbook, values: Mapping[str, Value]) -> str:
    """The duration, estimated from the journal."""
    try:
        records = session.journal.records() if session.journal is not None else ()
        return estimate(records, runbook, session.snapshot, session.cluster, values).says
    except JournalError as error:
        return f"unknown: {error}"


def dry_lines(
    runbook: Runbook, values: Mapping[str, Value], dry: Sequence[DryStage] | None, width: int
) -> list[Content]:
    """The largest impact, and each stage with its result; `dry` is None while the dry run is in progress."""
    lines: list[Content] = []
    if impact := together(dry or ()):
        lines.append(heading("LARGEST IMPACT DURING THE RUN", width))
        warned = any(stage.warned for stage in dry or ())
        lines += impact_lines(impact, present_impact(impact, warned=warned), width, "at worst")
    lines.append(heading("STAGES, WITH A DRY RUN", width))
    if dry is None:
        lines.append(line(Cell("  dry run in progress…", CHANGING)))
    return [*lines, *draw_rows(present_stages(runbook.table.stages, values, group_dry_stages(dry or ())), width)]


def note(parameter: ParameterTable, there: Sequence[str], mistake: str, given: Mapping[str, Value]) -> Content:
    """The description of a parameter with its possible values, or what is wrong with its value."""
    names = f" ({', '.join(there)})" if there and (not mistake or parameter.name not in given) else ""
    if mistake:
        return line(Cell(f"■ {mistake}{names}", DOWN))
    listed = all(choice in parameter.says for choice in parameter.choices)
    says = parameter.says if listed else ": ".join(filter(None, (parameter.says, ", ".join(parameter.choices))))
    return line(Cell(f"{says}{names}", QUIET))
