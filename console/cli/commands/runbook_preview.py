"""The dry run of a runbook on the command line: printed by itself, or confirmed once before the run."""

import shlex
import sys
from collections.abc import Mapping, Sequence
from functools import partial

import click

from console.base.values.outcome import Outcome
from console.base.values.text import clean
from console.change.journal.stage_numbers import format_stage_number
from console.change.runbook import Runbook
from console.change.runbook.confirmation import needs_typed_name
from console.change.runbook.dry_run import DryRunStage, combine_impacts, count_elections
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.proposals import read_proposals
from console.change.runbook.stage_keys import get_stage_title
from console.change.values.action import ParameterValue
from console.cli.commands.change import EXIT_CODES
from console.cli.common.echo import echo, echo_json
from console.cli.common.questions import ask_operator
from console.cli.common.settings import UsageError
from console.cli.output import tables
from console.cli.output.plan_text import print_lines
from console.cli.output.tables import format_row, print_labelled_values
from console.presentation.lines import Span
from console.presentation.plan_json import plan_to_json
from console.presentation.plans import present_impact, present_result
from console.presentation.rows import Row, StatusLevel
from console.presentation.runbooks import (
    DRY_RUN_STATUS,
    list_dry_run_warnings,
    present_commands,
    present_files,
    present_hosts,
    present_machines,
)
from console.presentation.short_dry_run import (
    NodesByMachine,
    list_visited_machines,
    present_outline,
    present_short_dry_run,
)
from console.presentation.short_plan import describe_reserves
from console.session import Session

DETAILS_ANSWER = "details"


def print_dry_run_json(stages: Sequence[DryRunStage]) -> None:
    for stage in stages:
        plan = plan_to_json(stage.plan) if stage.plan else None
        fields = {"stage": stage.key, "title": stage.title, "word": stage.status, "says": stage.message, "plan": plan}
        echo_json({**fields, "hosts": dict(stage.host_notes)} if stage.host_notes else fields)


async def print_dry_run(
    session: Session, book: Runbook, values: Mapping[str, ParameterValue], stages: Sequence[DryRunStage]
) -> None:
    """Print the machines, the result of each stage, the commands, the files, and the worst moment."""
    is_for_people = sys.stdout.isatty()
    for machine in present_machines(book, values, session.snapshot):
        print_labelled_values([machine._replace(label=f"machine     {machine.label}")])
    for stage in stages:
        print_labelled_values([_present_stage(book, stage, is_for_people=is_for_people)])
    for kind, rows in (("updates", present_hosts(stages)), ("command", present_commands(stages))):
        print_labelled_values([row._replace(label=f"{kind:<12}{row.label}") for row in rows])
    for file in present_files(stages):
        print_labelled_values([file._replace(value=f"file        {file.value}")])
    if elections := count_elections(stages):
        echo(f"elections   {elections} expected")
    if worst := combine_impacts(stages):
        has_warnings = any(stage.has_warnings for stage in stages)
        impact = present_impact(worst, has_warnings=has_warnings, is_for_people=is_for_people)
        if is_for_people:
            impact = impact._replace(value=describe_reserves(worst))
        echo(f"overall     worst {format_row(impact)}")
    if is_for_people:
        await _print_proposals(session, book, values)


def _print_short_dry_run(
    book: Runbook, stages: Sequence[DryRunStage], machines: NodesByMachine, *, needs_name: bool
) -> None:
    width = tables.stdout.width
    summary = present_short_dry_run(book, stages, machines, width, needs_name=needs_name)
    hint = (Span(f"The answer {DETAILS_ANSWER} shows the result of every stage.", StatusLevel.QUIET),)
    print_lines([*summary, (), *present_outline(book, stages, width), (), hint])


async def _print_proposals(session: Session, book: Runbook, values: Mapping[str, ParameterValue]) -> None:
    if not all(values[p.name] for p in book.table.parameters if p.proposal):
        for name, line in (await read_proposals(session, book)).items():
            echo(f"To let the console do the work, add: --param {shlex.quote(f'{name}={line}')}")


def _present_stage(book: Runbook, stage: DryRunStage, *, is_for_people: bool) -> Row:
    result = stage.message
    if stage.status == "ok" and stage.plan:
        result = format_row(present_result(stage.plan, is_for_people=is_for_people)._replace(label=stage.plan.title))
    title = f"{stage.key}  {stage.title}"
    if is_for_people:
        title = f"{format_stage_number(stage.key):<5}{get_stage_title(book, stage.key) or stage.title}"
    status = "warning" if stage.is_untested else DRY_RUN_STATUS[stage.status].label
    return Row(f"{status:<12}{clean(title)}", result)


async def confirm_dry_run(
    session: Session, book: Runbook, values: Mapping[str, ParameterValue], progress: RunbookProgress | None = None
) -> Sequence[DryRunStage]:
    """Print the dry run, ask once, and return its stages. Raises Exit if it is not confirmed, or RunbookError."""
    stages = await session.read_and_dry_run(book, values, progress)
    if not any(stage.status == "ok" and stage.plan for stage in stages):
        return ()
    would_stop = any(stage.status == "refused" for stage in stages)
    expected = session.cluster if would_stop or needs_typed_name(stages) else "yes"
    if sys.stdout.isatty():
        machines = {} if progress else list_visited_machines(book, values, session.snapshot)
        _print_short_dry_run(book, stages, machines, needs_name=expected != "yes")
        await _print_proposals(session, book, values)
    else:
        await print_dry_run(session, book, values, stages)
        for warning in list_dry_run_warnings(stages):
            echo(f"warning: {clean(warning, limit=1000)}", err=True)
    prompt = f"Type {expected} to run {'the stages up to the refused one' if would_stop else 'all stages'}"
    ask = partial(click.prompt, prompt, default="", show_default=False, err=True)
    while (typed := await ask_operator(ask)) == DETAILS_ANSWER != session.cluster:
        await print_dry_run(session, book, values, stages)
    if typed not in (expected, session.cluster):
        echo("Not confirmed: nothing was changed", err=True)
        raise click.exceptions.Exit(EXIT_CODES[Outcome.REFUSED])
    return stages


async def check_no_person_is_needed(
    session: Session, book: Runbook, values: Mapping[str, ParameterValue], progress: RunbookProgress | None = None
) -> None:
    """Raise UsageError if a stage that asks only in some runs would ask in this one.

    This is checked before the start, so that no node is left out.
    """
    if not book.choose_stage_kinds(values).may_ask:
        return
    stages = await session.read_and_dry_run(book, values, progress)
    if stage := next((stage for stage in stages if stage.needs_person), None):
        problem = f"{book.name} asks questions: run it in a terminal"
        raise UsageError(f"{problem}. {stage.title}: {clean(stage.message, limit=1000)}")
