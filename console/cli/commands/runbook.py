"""The command `runbook`: guided maintenance in stages."""

import sys
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

import click
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.base.values.text import clean
from console.change.journal import list_past_changes
from console.change.journal.past_changes import (
    read_newest_changes,
    read_runbook_records,
    read_unfinished_records,
)
from console.change.runbook import Runbook, RunbookError
from console.change.runbook.approval import answer_approval
from console.change.runbook.batch import make_batch_runbook
from console.change.runbook.context import require_journal
from console.change.runbook.dry_run import DryRunStage, validate_stage_arguments
from console.change.runbook.estimate import estimate_duration
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import adapt_to_machines, adapt_to_site, adapt_to_unmanaged_balancer, load_runbook
from console.change.runbook.markdown_report import render_markdown
from console.change.runbook.new_hosts import propose_new_hosts
from console.change.runbook.progress import RunbookProgress, list_runbook_runs, read_progress
from console.change.runbook.report_reader import read_report
from console.change.runbook.schema import encode_schema
from console.change.runbook.tier_state import read_until_known
from console.change.values.action import ParameterValue
from console.cli.commands.change import open_session, require_reason
from console.cli.commands.rehearsal import run_rehearsal
from console.cli.commands.runbook_preview import (
    check_no_person_is_needed,
    confirm_dry_run,
    print_dry_run,
    print_dry_run_json,
)
from console.cli.commands.runbook_run import (
    GivenAnswers,
    TerminalOperator,
    check_questions_answerable,
    follow_stages,
)
from console.cli.commands.team import (
    TAKE_OVER_OPTION,
    confirm_takeover,
    prepare_takeover,
    print_unfinished_team_runs,
    read_shared_run_records,
)
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.help import CommandGroup
from console.cli.common.password_prompt import confirm_new_host
from console.cli.common.settings import (
    EVIDENCE_OPTION,
    JSON_LINES_OPTION,
    UsageError,
    get_settings,
    make_reason_option,
    with_common_options,
)
from console.cli.output.report_svg import render_html_report, write_screenshots
from console.cli.output.tables import print_labelled_values, print_sections
from console.cluster.evidence.omission import omit_quotes
from console.cluster.snapshot import Approval
from console.config.locations import find_runbooks
from console.ports.flags import KeepsFlags
from console.ports.protocols import Refused, Unclear
from console.presentation.rows import Row, Section, make_labelled_rows, make_note_row
from console.presentation.runbooks import present_purpose, present_stages
from console.session import Session

ENDS_OF_ALL_STAGES = (Outcome.DONE, Outcome.INCOMPLETE, Outcome.ROLLED_BACK)
CONFIRM_OPTION = click.option(
    "--confirm",
    metavar="CLUSTER",
    help="Confirm the plans of all stages, unless one is UNSAFE or ends a colleague's hold.",
)
ACCEPT_OPTION = click.option(
    "--accept", "accepted", multiple=True, metavar="STAGE", help="Confirm such a stage, by its name. Can be repeated."
)
AGAIN_OPTION = click.option("--again", is_flag=True, help="Run even if the replica set was changed a short time ago.")


@click.group(cls=CommandGroup)
def runbook() -> None:
    """Run maintenance in guided stages, such as a rolling restart.

    An unfinished run can be resumed at the stage where it stopped; `runbook resume` lists these runs.
    """


@runbook.command(name="list")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object per runbook.")
@with_common_options
def list_runbooks(as_json: bool) -> None:
    """List the bundled runbooks and your own."""
    for name, path in find_runbooks(get_settings().config_dir).items():
        try:
            book = Runbook.read(path)
        except RunbookError as error:
            echo(f"{name}: invalid: {clean(str(error), limit=1000)}", err=True)
            continue
        if as_json:
            echo_json({"name": name, "title": book.table.title, "purpose": book.table.purpose, "path": str(path)})
        else:
            echo(f"{name:<22}  {book.table.title}")


@runbook.command()
@click.argument("name")
@with_common_options
def show(name: str) -> None:
    """Show the purpose, stages and expected duration of a runbook."""
    book = load_runbook(name, get_settings().config_dir)
    cluster = ""
    if get_settings().cluster:
        file = get_settings().read_cluster_file()
        cluster = file.table.name
        book = adapt_to_machines(book, file.layout.nodes)
        plugins = (file.plugins.load(line.plugin, "balancer") for line in file.layout.balancers)
        if all(issubclass(plugin, KeepsFlags) for plugin in plugins):
            book = adapt_to_unmanaged_balancer(book)
    table = book.table
    earlier = read_newest_changes(None, get_settings().state_dir, cluster)
    duration = estimate_duration(earlier.records, book, cluster=cluster)
    print_labelled_values(
        [Row("", table.title), *present_purpose(book), Row("", f"\n{table.about}\n\n" if table.about else "")]
    )
    parameters = [
        Row(
            f"--param {param.name}=… ({param.type})", param.says, details=make_labelled_rows({"default": param.default})
        )
        for param in table.parameters
    ]
    times = {stage.key: [make_note_row(f"took {stage.summary}")] for stage in duration.stages if stage.duration}
    sections = Section("Parameters", parameters), Section("Stages", present_stages(table.stages, {}, times))
    print_sections(section for section in sections if section.rows)
    print_labelled_values([Row("Duration", duration.summary)])


@runbook.command()
@click.argument("name", metavar="NAME|ACTION")
@click.argument("targets", nargs=-1, metavar="[TARGET]...")
@click.option(
    "--param", "params", multiple=True, metavar="NAME=VALUE", help="Set a parameter of the runbook. Can be repeated."
)
@make_reason_option("Reason for the run (recorded in the journal). Required.")
@CONFIRM_OPTION
@ACCEPT_OPTION
@AGAIN_OPTION
@click.option("--dry-run", "dry", is_flag=True, help="Plan all stages on the current state, and change nothing.")
@click.option(
    "--rehearse", is_flag=True, help="Run it on a temporary lab instead; missing parameters get suitable values."
)
@JSON_LINES_OPTION
@with_common_options
def run(
    name: str,
    targets: tuple[str, ...],
    params: tuple[str, ...],
    reason: str,
    confirm: str | None,
    accepted: tuple[str, ...],
    again: bool,
    dry: bool,
    rehearse: bool,
    as_json: bool,
) -> None:
    """Run a runbook, or one action on several targets in turn.

    It shows a dry run, which you confirm once. Without a terminal, --confirm is required, and no stage may ask.
    """
    given = dict(_parse_param(text) for text in params)
    book = run_blocking(_make_batch(name, targets)) if targets else load_runbook(name, get_settings().config_dir)
    for parameter in book.table.parameters:
        parameter.check_typed_value(given)
    if rehearse:
        raise click.exceptions.Exit(run_blocking(run_rehearsal(book, given, as_json)))
    values = book.resolve_values(given)
    file = get_settings().read_cluster_file()
    values = book.complete_node_names(values, file.layout)
    if dry:
        raise click.exceptions.Exit(run_blocking(_print_dry_run(book, values, as_json)))
    reason = require_reason(reason)
    check_questions_answerable(book.choose_stage_kinds(values), file, confirm)
    answers = GivenAnswers(confirms_plans=confirm is not None, accepted_stages=accepted, skips_cooldown=again)
    operator = TerminalOperator(reason, answers)

    async def execute() -> int:
        async with open_session(file, read_only=get_settings().read_only) as session:
            named = await _watch_new_hosts(session, book, values)
            adapted = adapt_to_site(book, await read_until_known(session.refresh))
            adapted.check_node_names(named, session.snapshot)
            if not targets:  # else they are checked already
                validate_stage_arguments(adapted, named, session.snapshot, session.plan_on_snapshot)
            dry_run = await _preview(session, adapted, named, None, is_confirmed=confirm is not None)
            started = await RunbookRun.start(session, operator, adapted, named, reason)
            started.confirm(dry_run)
            return await follow_stages(session, started, as_json)

    raise click.exceptions.Exit(run_blocking(execute()))


@runbook.command()
@click.argument("run_id", metavar="[RUN]", default="")
@CONFIRM_OPTION
@ACCEPT_OPTION
@AGAIN_OPTION
@click.option(
    "--as-it-is", "accept_state", is_flag=True, help="Resume even if the cluster is in a worse state than before."
)
@click.option(
    "--roll-back", is_flag=True, help="Roll back the completed stages, in reverse order, instead of resuming."
)
@TAKE_OVER_OPTION
@JSON_LINES_OPTION
@with_common_options
def resume(
    run_id: str,
    confirm: str | None,
    accepted: tuple[str, ...],
    again: bool,
    accept_state: bool,
    roll_back: bool,
    take_over: bool,
    as_json: bool,
) -> None:
    """Resume an unfinished runbook, also that of another operator.

    Without RUN, list the unfinished runs.
    """
    file = get_settings().read_cluster_file()
    if not run_id:
        print_unfinished_team_runs()
        for progress in list_runbook_runs(read_unfinished_records(get_settings().state_dir)):
            if not progress.is_finished:
                echo(progress.summary)
        return

    async def execute() -> int:
        async with open_session(file, read_only=get_settings().read_only) as session:
            await session.refresh()
            takeover = await prepare_takeover(session, run_id, is_runbook=True)
            shared = takeover.review.progress if takeover else None
            progress = shared or read_progress(require_journal(session), run_id)
            goes_back = roll_back or progress.is_rolling_back
            book = _drop_stages(progress.runbook) if goes_back else progress.runbook
            check_questions_answerable(book, file, confirm)
            if takeover:
                await confirm_takeover(session, takeover, progress.reason, is_confirmed=take_over)
            else:  # only this operator may choose a host to connect to
                await _watch_new_hosts(session, book, progress.parameter_values)
            answers = GivenAnswers(
                confirms_plans=confirm is not None,
                accepted_stages=accepted,
                skips_cooldown=again,
                accepts_state=accept_state,
            )
            dry_run: Sequence[DryRunStage] = ()
            progress = read_progress(require_journal(session), run_id)  # now with its takeover
            if progress.is_resumable and not goes_back:
                values = progress.parameter_values
                dry_run = await _preview(session, book, values, progress, is_confirmed=confirm is not None)
            resumed = await RunbookRun.resume(session, TerminalOperator(progress.reason, answers), run_id)
            resumed.confirm(dry_run)
            if roll_back:
                resumed.roll_back("the command line")
            return await follow_stages(session, resumed, as_json, Outcome.ROLLED_BACK if goes_back else Outcome.DONE)

    raise click.exceptions.Exit(run_blocking(execute()))


@runbook.command()
@click.argument("run_id", metavar="RUN")
@click.option("--no", "reject", is_flag=True, help="Reject the request.")
@with_common_options
def approve(run_id: str, reject: bool) -> None:
    """Approve a stage of another operator's runbook."""

    async def send_answer() -> Approval:
        async with open_session(get_settings().read_cluster_file(), read_only=get_settings().read_only) as session:
            return await answer_approval(session, run_id, approve=not reject)

    try:
        request = run_blocking(send_answer())
    except (Refused, Unclear) as error:
        raise UsageError(f"Cannot answer the request: {error}") from None
    echo(f"{'rejected' if reject else 'approved'} for {request.owner}: {clean(request.says, limit=1000)}")


@runbook.command(name="schema")
def print_schema() -> None:
    """Print the JSON schema of runbook files, for editors.

    To use it, write it to a file and name that on the first line of the runbook: #:schema ./FILE
    """
    echo(encode_schema().decode(), nl=False)


@runbook.command(name="report")
@click.argument("run_id", metavar="RUN")
@click.option("--details", "with_details", is_flag=True, help="Also print each stage with its checks and steps.")
@click.option("--html", "as_html", is_flag=True, help="Print one HTML file with screenshots instead.")
@click.option(
    "--svg",
    "folder",
    metavar="DIR",
    type=click.Path(file_okay=False, path_type=Path),
    help="Also write the screenshots to this directory, as SVG.",
)
@EVIDENCE_OPTION
@with_common_options
def report_run(run_id: str, with_details: bool, as_html: bool, folder: Path | None, with_quotes: bool) -> None:
    """Print a report of a runbook's run from the journal, as Markdown.

    It has who, why and when, what clients got, and one row for each machine.
    The run of another operator is read from the replica set.
    """
    records = read_runbook_records(get_settings().state_dir, run_id)
    own = list_past_changes(record for record in records if record.run_or_runbook_id == run_id)
    has_ended_here = any(state.is_runbook and state.outcome in ENDS_OF_ALL_STAGES for state in own)
    shared = [] if has_ended_here else read_shared_run_records(run_id)
    report = replace(read_report(shared or records, run_id), is_from_shared_records=bool(shared))
    if not with_quotes:
        report = omit_quotes(report)
    shown = report if with_details else report.omit_details()
    echo(render_html_report(shown) if as_html else render_markdown(shown), nl=False)
    if folder:
        for path in write_screenshots(report, folder):
            echo(f"wrote {path}", err=True)


async def _preview(
    session: Session,
    book: Runbook,
    values: Mapping[str, ParameterValue],
    progress: RunbookProgress | None,
    *,
    is_confirmed: bool,
) -> Sequence[DryRunStage]:
    """The dry run that a person has confirmed; empty if `--confirm` does that. Raises UsageError or Exit."""
    require_journal(session)
    if not sys.stdin.isatty():
        await check_no_person_is_needed(session, book, values, progress)
    return () if is_confirmed else await confirm_dry_run(session, book, values, progress)


async def _make_batch(action: str, targets: tuple[str, ...]) -> Runbook:
    async with open_session(get_settings().read_cluster_file()) as session:
        snapshot = await session.refresh()
        return make_batch_runbook(snapshot, action, [session.complete_target(action, typed) for typed in targets])


async def _watch_new_hosts(
    session: Session, book: Runbook, values: Mapping[str, ParameterValue]
) -> dict[str, ParameterValue]:
    return await propose_new_hosts(book, values, partial(session.reloader.propose_node, ask=confirm_new_host))


def _drop_stages(book: Runbook) -> Runbook:
    """A copy without stages, because a rollback asks none of their questions."""
    return Runbook(book.name, replace(book.table, stages=[]), book.path, book.text)


async def _print_dry_run(book: Runbook, values: Mapping[str, ParameterValue], as_json: bool) -> int:
    """Print the plan of every stage, assuming that the previous ones succeed; returns 3 if one would be refused."""
    async with open_session(get_settings().read_cluster_file()) as session:
        values = await _watch_new_hosts(session, book, values)
        book = adapt_to_site(book, await read_until_known(session.refresh))
        stages = await session.read_and_dry_run(book, values)
        session.discard_unused_hosts()
        if as_json:
            print_dry_run_json(stages)
        else:
            await print_dry_run(session, book, values, stages)
    return 3 if any(stage.status == "refused" for stage in stages) else 0


def _parse_param(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not equals:
        raise UsageError(f"--param {text}: expected NAME=VALUE")
    return name, value
