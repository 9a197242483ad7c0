"""The tables in the list of runbooks: their columns and cells."""

from pathlib import Path

from console.change.runbook import Runbook, RunbookError
from console.change.runbook.estimate import Estimate
from console.change.runbook.progress import Progress
from console.cluster.base.immutable import Immutable
from console.cluster.base.times import format_time
from console.cluster.snapshot import Approval
from console.presentation.rows import Row, Section
from console.presentation.runbooks import present_purpose, present_stages
from console.tui.widgets.sheet import Column
from console.tui.widgets.styled_text import DOWN, QUIET, WARN, Cell, span

COLUMNS = (
    Column("name", 8, 20),
    Column("stages", right=True, weight=5),
    Column("takes", 6, right=True, weight=6),
    Column("description", 24, rest=True),
)
RUN_COLUMNS = (
    Column("run", 8, 8),
    Column("runbook", 8, 20),
    Column("who", 3, 14, weight=4),
    Column("started UTC", 16, 16, weight=5),
    Column("status", 12, rest=True),
)

APPROVAL_COLUMNS = (
    Column("run", 8, 8),
    Column("requested by", 8, 24),
    Column("since UTC", 16, 16, weight=5),
    Column("change", 12, rest=True),
)


class Unusable(Immutable):
    """A runbook file with an error."""

    path: Path
    mistake: str


def opened(path: Path) -> Runbook | Unusable:
    """The runbook in a file, or its error."""
    try:
        return Runbook.read(path)
    except RunbookError as error:
        return Unusable(path, str(error))


def duration(one: Estimate) -> str:
    """The expected duration as text; `-` if it is unknown."""
    if not one.known:
        return "-"
    return f"{'over ' if one.known < len(one.stages) else ''}{span(one.median_s)}"


def runbook_cells(name: str, one: Runbook | Unusable, takes: str) -> tuple[Cell, ...]:
    """The row of a runbook."""
    if isinstance(one, Unusable):
        return Cell(name), Cell("-", QUIET), Cell("-", QUIET), Cell("■ invalid", DOWN)
    return Cell(name, "bold"), Cell(str(len(one.table.stages))), Cell(takes), Cell(one.table.title)


def approval_cells(one: Approval) -> tuple[Cell, ...]:
    """The row of a request for approval."""
    return Cell(one.run), Cell(one.owner, "bold"), Cell(format_time(one.since, "minutes", zone=False)), Cell(one.says)


def run_cells(one: Progress) -> tuple[Cell, ...]:
    """The row of an unfinished run."""
    state = f"{one.outcome or 'interrupted'} at stage {one.reached or '1'}"
    if one.elsewhere:
        state = f"running in another console, stage {one.reached or '1'}"
    return (
        Cell(one.id),
        Cell(one.runbook.name, "bold"),
        Cell(one.who),
        Cell(format_time(one.began, "minutes", zone=False)),
        Cell(state, WARN),
    )


def present_choice(choice: Runbook | Unusable | Progress | Approval) -> list[Section]:
    """The description of the selected row."""
    if isinstance(choice, Unusable):
        return [Section("Invalid runbook", [Row("", choice.mistake)])]
    if isinstance(choice, Runbook):
        stages = [row._replace(details=()) for row in present_stages(choice.table.stages, {}, {})]
        return [Section("Purpose", present_purpose(choice)), Section("Stages", stages)]
    reason = Row("reason", choice.reason or "no reason given")
    if isinstance(choice, Approval):
        return [Section("Approval requested", [Row("", f"{choice.says}, requested by {choice.owner}"), reason])]
    return [Section("Run to resume", [Row("", choice.says), reason])]
