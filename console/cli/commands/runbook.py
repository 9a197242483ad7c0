"""The command `runbook`: guided maintenance in stages."""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import closing
from pathlib import Path

import click
from msgspec.structs import replace

from console.change.journal import FILE, Journal, Record
from console.change.model.action import Value
from console.change.runbook import Runbook, RunbookError
from console.change.runbook.approval import answer
from console.change.runbook.batch import several
from console.change.runbook.dry_run import check_plans, dry_run, together
from console.change.runbook.estimate import estimate
from console.change.runbook.evidence_reader import evidence
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import runbook_named, runbook_paths
from console.change.runbook.operator import Operator
from console.change.runbook.progress import Progress, progress, read_progress
from console.change.runbook.report import markdown
from console.change.runbook.schema import encoded
from console.cli.commands.change import a_reason
from console.cli.commands.rehearsal import rehearsed
from console.cli.commands.runbook_run import ENDS, Terminal, check_answers, choose_unattended, gone_through
from console.cli.commands.status import look, open_session, waited
from console.cli.common.echo import echo, echo_json
from console.cli.common.settings import JSON_LINES, Mistake, settings, shared
from console.cli.output.runbook_screens import as_page, write_screens
from console.cli.output.tables import format_row, print_facts, print_sections
from console.cluster.snapshot import Approval
from console.cluster.text import clean
from console.ports.protocols import Refused, Unclear
from console.presentation.plan_json import plan_document
from console.presentation.plans import present_impact, present_result
from console.presentation.rows import Row, Section, list_facts, make_remark
from console.presentation.runbooks import DRY_STATUS, present_purpose, present_stages
from console.session import Session

CONFIRM = click.option("--confirm", metavar="CLUSTER", help="Confirm the plans of all stages, with the cluster's name.")


@click.group()
def runbook() -> None:
    """Guided maintenance: a list of stages, each planned when it starts.

    An interrupted run can be resumed at the stage where it stopped; `runbook resume` lists these runs.
    """


@runbook.command(name="list")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object per runbook.")
@shared
def list_runbooks(as_json: bool) -> None:
    """List the bundled runbooks and your own."""
    for name, path in runbook_paths(settings().config_dir).items():
        try:
            found = Runbook.read(path)
        except RunbookError as mistake:
            echo(f"{name}: invalid: {clean(str(mistake), limit=1000)}", err=True)
            continue
        if as_json:
            echo_json({"name": name, "title": found.table.title, "purpose": found.table.purpose, "path": str(path)})
        else:
            echo(f"{name:<18}{found.table.title}")


@runbook.command()
@click.argument("name")
@shared
def show(name: str) -> None:
    """Show the purpose, stages and expected duration of a runbook."""
    found = runbook_named(name, settings().config_dir)
    cluster = settings().file().table.name if settings().cluster else ""
    table, duration = found.table, estimate(_records(), found, cluster=cluster)
    print_facts([Row("", table.title), *present_purpose(found), Row("", f"\n{table.about}\n\n" if table.about else "")])
    parameters = [
        Row(
            f"--param {parameter.name}=… ({parameter.type})",
            parameter.says,
            details=list_facts({"default": parameter.default}),
        )
        for parameter in table.parameters
    ]
    times = {stage.key: [make_remark(f"took {stage.says}")] for stage in duration.stages if stage.took}
    sections = Section("Parameters", parameters), Section("Stages", present_stages(table.stages, {}, times))
    print_sections(section for section in sections if section.rows)
    print_facts([Row("Duration", duration.says)])


@runbook.command()
@click.argument("name", metavar="NAME|ACTION")
@click.argument("targets", nargs=-1, metavar="[TARGET]...")
@click.option(
    "--param", "params", multiple=True, metavar="NAME=VALUE", help="Set a parameter of the runbook. Can be repeated."
)
@click.option("--reason", default="", metavar="TEXT", help="Reason for the run (recorded in the journal). Required.")
@CONFIRM
@click.option("--dry-run", "dry", is_flag=True, help="Plan all stages on the current state, and change nothing.")
@click.option(
    "--rehearse", is_flag=True, help="Run it on a temporary lab instead; missing parameters get suitable values."
)
@JSON_LINES
@shared
def run(
    name: str,
    targets: tuple[str, ...],
    params: tuple[str, ...],
    reason: str,
    confirm: str | None,
    dry: bool,
    rehearse: bool,
    as_json: bool,
) -> None:
    """Run a runbook, or one action on several targets in turn.

    Without a terminal, --confirm is required, and no stage may ask a question; rolling-patch then only restarts.
    """
    given = dict(_param(text) for text in params)
    if targets:
        found = several(waited(look(settings().file())), name, targets)
    else:
        found = runbook_named(name, settings().config_dir)
    if rehearse:
        raise click.exceptions.Exit(waited(rehearsed(found, given, as_json)))
    values = found.values(given)
    if confirm is not None:
        found = choose_unattended(found)
    if dry:
        raise click.exceptions.Exit(waited(_dry(found, values, as_json)))
    reason = a_reason(reason)

    async def begun(session: Session, operator: Operator) -> RunbookRun:
        found.check_names(values, session.snapshot)
        if not targets:  # else they are checked already
            check_plans(found, values, session.snapshot, session.plan_in)
        return await RunbookRun.begin(session, operator, found, values, reason)

    operator = Terminal(reason, plans=confirm is not None)
    raise click.exceptions.Exit(_ended(found, confirm, operator, begun, as_json))


@runbook.command()
@click.argument("run_id", metavar="[RUN]", default="")
@CONFIRM
@click.option("--as-it-is", is_flag=True, help="Resume even if the cluster is in a worse state than before.")
@click.option(
    "--roll-back",
    "--unwind",
    "unwind",
    is_flag=True,
    help="Roll back the completed stages, in reverse order, instead of resuming.",
)
@JSON_LINES
@shared
def resume(run_id: str, confirm: str | None, as_it_is: bool, unwind: bool, as_json: bool) -> None:
    """Resume an interrupted runbook, also one from another console.

    Without RUN, list the interrupted runs.
    """
    with closing(Journal.open(settings().state_dir, settings().file().table.name, read_only=True)) as journal:
        if not run_id:
            for one in progress(journal.read_open_records()):
                if not one.over:
                    echo(one.says)
            return
        left: Progress = read_progress(journal, run_id)

    async def begun(session: Session, operator: Operator) -> RunbookRun:
        gone = await RunbookRun.resume(session, operator, run_id)
        if unwind:
            gone.unwind("the command line")
        return gone

    operator = Terminal(left.reason, plans=confirm is not None, as_it_is=as_it_is)
    found = _without_stages(left.runbook) if unwind or left.unwinding else left.runbook
    raise click.exceptions.Exit(_ended(found, confirm, operator, begun, as_json))


@runbook.command()
@click.argument("run_id", metavar="RUN")
@click.option("--no", "refuses", is_flag=True, help="Reject the request.")
@shared
def approve(run_id: str, refuses: bool) -> None:
    """Approve a stage of another operator's runbook."""

    async def answered() -> Approval:
        async with open_session(settings().file(), read_only=settings().read_only) as session:
            return await answer(session, run_id, agrees=not refuses)

    try:
        found = waited(answered())
    except (Refused, Unclear) as problem:
        raise Mistake(f"Cannot answer the request: {problem}") from None
    echo(f"{'rejected' if refuses else 'approved'} for {found.owner}: {clean(found.says, limit=1000)}")


@runbook.command(name="schema")
def print_schema() -> None:
    """Print the JSON schema of runbook files, for editors.

    To use it, write it to a file and name that on the first line of the runbook: `#:schema ./FILE`.
    """
    echo(encoded().decode(), nl=False)


@runbook.command(name="report")
@click.argument("run_id", metavar="RUN")
@click.option("--html", "as_html", is_flag=True, help="Print one HTML file with screenshots instead.")
@click.option(
    "--svg",
    "folder",
    metavar="DIR",
    type=click.Path(file_okay=False, path_type=Path),
    help="Also write the screenshots to this directory, as SVG.",
)
@shared
def report_run(run_id: str, as_html: bool, folder: Path | None) -> None:
    """Print a report of a runbook's run from the journal, as Markdown."""
    found = evidence(_records(), run_id)
    echo(as_page(found) if as_html else markdown(found), nl=False)
    if folder:
        for path in write_screens(found, folder):
            echo(f"wrote {path}", err=True)


def _without_stages(found: Runbook) -> Runbook:
    """What a rollback asks: only to confirm its plans."""
    return Runbook(found.name, replace(found.table, stages=[]), found.path, found.text)


def _ended(
    found: Runbook,
    confirm: str | None,
    operator: Terminal,
    begun: Callable[[Session, Operator], Awaitable[RunbookRun]],
    as_json: bool,
) -> int:
    """Run it on the selected cluster and return the exit code. Raises Mistake."""
    file = settings().file()
    check_answers(found, file, confirm)

    async def gone() -> RunbookRun:
        async with open_session(file, read_only=settings().read_only) as session:
            return await gone_through(session, operator, begun, as_json)

    return ENDS[waited(gone()).progress.outcome]


async def _dry(found: Runbook, values: Mapping[str, Value], as_json: bool) -> int:
    """Print the plan of every stage, assuming that the previous ones succeed; returns 3 if one would be refused."""
    async with open_session(settings().file()) as session:
        snapshot = await session.look(*(node.name for node in session.file.table.nodes))
        found.check_names(values, snapshot)
        stages = dry_run(found, values, snapshot, session.plan_in)
    for stage in stages:
        if as_json:
            plan = plan_document(stage.plan) if stage.plan else None
            echo_json({"stage": stage.key, "title": stage.title, "word": stage.word, "says": stage.says, "plan": plan})
        else:
            result = stage.says
            if stage.word == "ok" and stage.plan:
                result = format_row(present_result(stage.plan)._replace(label=stage.plan.title))
            print_facts([Row(f"{DRY_STATUS[stage.word].word:<12}{stage.key}  {clean(stage.title)}", result)])
    if (worst := together(stages)) and not as_json:
        impact = present_impact(worst, warned=any(stage.warned for stage in stages))
        echo(f"overall     worst {format_row(impact)}")
    return 3 if any(stage.word == "refused" for stage in stages) else 0


def _records() -> list[Record]:
    """All records of the journal; empty if there is no journal yet."""
    if not (settings().state_dir / FILE).exists():
        return []
    with closing(Journal.open(settings().state_dir, "", read_only=True)) as journal:
        return list(journal.records())


def _param(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not equals:
        raise Mistake(f"--param {text}: expected NAME=VALUE")
    return name, value
