"""The runs of other operators on the command line: the command `journal team`, and the question before a takeover."""

import sys
from collections.abc import AsyncIterator, Collection, Iterable, Mapping
from contextlib import asynccontextmanager, redirect_stdout, suppress
from functools import partial

import click

from console.base.system.error import OperatorError
from console.base.system.files import is_missing
from console.base.values.text import clean
from console.base.values.times import format_time
from console.change.journal import JOURNAL_FILE, Record
from console.change.journal.past_changes import read_newest_records
from console.change.planning.rules.team import check_cluster_files_match
from console.change.sharing.sharing import list_team_problems
from console.change.sharing.work import list_shared_changes
from console.change.takeover.transfer import Takeover, TakeoverRefused, read_shared_records
from console.cli.commands.change import open_session
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo, echo_json
from console.cli.common.questions import ask_operator
from console.cli.common.settings import JSON_LINES_OPTION, UsageError, get_settings, with_common_options
from console.cli.output.history_page import lay_out_changes, lay_out_records
from console.cli.output.page import BLANK_LINE, can_show_page, get_page_width, lay_out_status, print_page
from console.cli.output.tables import print_sections
from console.presentation.records import change_to_json, summarize_change, summarize_record
from console.presentation.rows import Status, StatusLevel
from console.presentation.team import present_takeover
from console.session import Session
from console.watch.team.board import UNSUPPORTED_REASON
from console.watch.team.summaries import SharedRun

TAKE_OVER_OPTION = click.option("--take-over", is_flag=True, help="Confirm the takeover of another operator's run.")


class TakeoverError(click.ClickException):
    """A takeover was refused, and nothing was changed."""

    exit_code = 3


@click.command(name="team")
@click.argument("run", default="")
@JSON_LINES_OPTION
@with_common_options
def show_team(run: str, as_json: bool) -> None:
    """Show the changes and unfinished runs of all operators, or the steps of one RUN.

    They are read from the replica set. Changes of this journal that are not there yet are sent first.
    """
    run_blocking(_print_steps(run, as_json) if run else _print_changes(as_json))


def print_unfinished_team_runs() -> None:
    """Name the unfinished runs of other operators on stderr, if a cluster is selected."""

    async def print_work() -> None:
        async with _open_team() as session:
            for line in (*session.team.list_problems(), *map(_describe_work, session.team.list_unfinished_runs())):
                echo(clean(line, limit=1000), err=True)

    with suppress(UsageError, OperatorError, OSError):  # the local journal can be read without a cluster file
        run_blocking(print_work())


def read_shared_run_records(run: str) -> list[Record]:
    """The shared records of a run; empty if it belongs to this journal, or if they cannot be read."""
    journal_ids = {record.journal_id for record in read_newest_records(None, get_settings().state_dir, count=1)}
    with suppress(UsageError):  # no cluster is selected
        try:
            return run_blocking(_read_team_records(run, journal_ids))
        except (OperatorError, OSError) as error:
            echo(clean(f"Only the local journal is used. {error}", limit=1000), err=True)
    return []


async def prepare_takeover(session: Session, run: str, *, is_runbook: bool, needs_plan: bool = True) -> Takeover | None:
    """Review and print the run of another operator; None for a run of this journal. Raises TakeoverError."""
    if session.sharing:
        await session.sharing.sync()
    if (work := session.team.find_run_of_others(run)) is None:
        _print_problems(session)
        return None
    if work.is_unfinished and (work.id, work.is_runbook) != (run, is_runbook):
        raise UsageError(clean(f"{run} belongs to {work.summary}. Use `{work.resume_command}`", limit=1000))
    try:
        takeover = await Takeover.prepare(session, work, get_settings().config_dir)
        if needs_plan:
            takeover.require_rebuilt_plan()
    except TakeoverRefused as refusal:
        raise TakeoverError(str(refusal)) from None
    with redirect_stdout(sys.stderr):  # stdout may be JSON
        echo(clean(f"{work.main_change.action_and_target} belongs to {work.owner}"))
        print_sections(present_takeover(takeover.review))
    return takeover


async def confirm_takeover(session: Session, takeover: Takeover, reason: str, *, is_confirmed: bool) -> None:
    """Ask, and take the run over. Raises UsageError or TakeoverError."""
    owner = clean(takeover.review.work.owner)
    if not is_confirmed:
        if not sys.stdin.isatty():
            raise UsageError(f"Not confirmed: give --take-over to take this run over from {owner}")
        prompt = f"Type {session.cluster} to take this run over from {owner}"
        typed = await ask_operator(partial(click.prompt, prompt, default="", show_default=False, err=True))
        if typed != session.cluster:
            raise TakeoverError("Not confirmed: nothing was changed")
    try:
        await takeover.complete(reason)
    except TakeoverRefused as refusal:
        raise TakeoverError(str(refusal)) from None
    echo(f"taken over from {owner}", err=True)


@asynccontextmanager
async def _open_team() -> AsyncIterator[Session]:
    settings = get_settings()
    read_only = settings.read_only or is_missing(settings.state_dir / JOURNAL_FILE)
    async with open_session(settings.read_cluster_file(), read_only=read_only) as session:
        await session.team.refresh()
        if session.sharing and not session.team.problem:
            await session.sharing.sync()
        yield session


async def _read_team_records(run: str, ignored_journal_ids: Collection[str] = ()) -> list[Record]:
    """Return the shared records of a run; none if it is not shared. Raises UsageError or OperatorError."""
    async with _open_team() as session:
        work = session.team.find_run(run)
        if work and work.journal_id not in ignored_journal_ids:
            return await read_shared_records(session.team, work.id, session.cluster)
        _print_problems(session)
        return []


async def _print_changes(as_json: bool) -> None:
    async with _open_team() as session:
        board = session.team
        if board.problem or not board.is_supported:
            raise UsageError(clean(f"Cannot read the changes of the team: {board.problem or UNSUPPORTED_REASON}", 1000))
        works = {work.id: work for work in board.list_runs()}
        if not works:
            echo("no changes were shared yet", err=True)
        if works and can_show_page() and not as_json:
            _print_changes_page(session.cluster, works.values(), board.list_unfinished_runs())
        else:
            _print_change_lines(works, board.list_unfinished_runs(), as_json)
        for check in check_cluster_files_match(board, session.file.layout):
            echo(f"warning: {check.describe()}", err=True)
        _print_problems(session)


def _print_changes_page(cluster: str, works: Iterable[SharedRun], unfinished: Iterable[SharedRun]) -> None:
    width = get_page_width()
    for work in unfinished:
        level = StatusLevel.CHANGING if work.is_running else StatusLevel.WARNING
        print_page([*lay_out_status(Status(_describe_work(work), level), width), BLANK_LINE])
    print_page(lay_out_changes(f"All operators of {cluster}", list_shared_changes(works), width))


def _print_change_lines(works: Mapping[str, SharedRun], unfinished: Iterable[SharedRun], as_json: bool) -> None:
    for change in reversed(list_shared_changes(works.values())):
        if as_json:
            work = works.get(change.run_id)
            state = {"owner": work.owner, "position": work.progress_text} if work and work.is_unfinished else None
            echo_json({**change_to_json(change), "run": change.run_id, "unfinished": state})
        else:
            echo(clean(f"{change.run_id}  {summarize_change(change)}", limit=1000))
    for work in unfinished:
        echo(clean(_describe_work(work), limit=1000), err=as_json)


async def _print_steps(run: str, as_json: bool) -> None:
    records = await _read_team_records(run)
    if not records:
        raise UsageError(f"No shared run '{clean(run)}'; `watchkeeper journal team` lists them")
    records = [record for record in records if record.run_id == run] or records
    if can_show_page() and not as_json:
        print_page(lay_out_records(records, get_page_width()))
        return
    for record in records:
        if as_json:
            echo_json(record)
            continue
        step = f"step {record.step}" if record.step else ""
        columns = format_time(record.at), record.operator, record.kind, step, record.outcome, summarize_record(record)
        echo(clean("  ".join(filter(None, columns)), limit=1000))


def _describe_work(work: SharedRun) -> str:
    return work.summary if work.is_running else f"{work.summary}; `{work.resume_command}` takes it over"


def _print_problems(session: Session) -> None:
    for problem in list_team_problems(session.team, session.sharing):
        echo(clean(problem, limit=1000), err=True)
