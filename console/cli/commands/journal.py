"""The command `journal`: show, verify, export and copy records, and handle interrupted runs."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import closing
from pathlib import Path

import click
from msgspec.structs import replace

from console.change.engine.run import Confirmation
from console.change.journal import (
    FILE,
    CopyState,
    Journal,
    JournalError,
    PastChange,
    Record,
    VerificationResult,
    export,
    past_changes,
    verify,
    verify_copies,
)
from console.change.model.plan import Plan, PlanError
from console.change.runbook.progress import progress
from console.cli.commands.change import CONFIRMING, OVERRIDING, a_reason, agreed, followed
from console.cli.commands.status import open_session, waited
from console.cli.common.echo import echo, echo_encoded, echo_json
from console.cli.common.settings import JSON_DOCUMENT, JSON_LINES, settings, shared
from console.cluster.base.times import format_time
from console.cluster.text import clean, count, form
from console.ports.instances import PluginInstances
from console.presentation.records import summarize_change, summarize_record
from console.session import Session


@click.group(invoke_without_command=True)
@click.pass_context
def journal(context: click.Context) -> None:
    """Show and verify the journal; resume or roll back interrupted runs.

    The journal records each change: who, when, why, and the result of each step. Without a command, the newest
    records are shown.
    """
    if context.invoked_subcommand is None:
        context.invoke(show)


@journal.command()
@JSON_LINES
@click.option("--last", type=click.IntRange(min=1), default=50, show_default=True, help="Number of records to show.")
@click.option("--changes", is_flag=True, help="Show one line for each change instead of its records.")
@shared
def show(as_json: bool = False, last: int = 50, changes: bool = False) -> None:
    """Show the newest records, in order of time."""
    opened = _open()
    if opened is None:
        echo("the journal is empty: no changes were made from here", err=True)
        return
    with closing(opened):
        if changes:
            for change in reversed(past_changes(opened.records())[:last]):
                _say_change(change, as_json)
            return
        for record in opened.newest(last):
            _say(record, as_json)


@journal.command(name="verify")
@click.option("--copies", is_flag=True, help="Also compare the journal with its copies, if they can be read.")
@JSON_DOCUMENT
@shared
def verify_journal(copies: bool, as_json: bool) -> None:
    """Check that no record was changed, removed or reordered.

    Exit code 0: unchanged; 1: changed; 2: unreadable; 3: unchanged as far as can be checked without the anchor file.
    """
    verdict = verify(_path())
    if copies:
        verdict = waited(_compared(verdict))
    if as_json:
        problems = [{"seq": p.seq, "kind": p.kind, "says": p.says} for p in verdict.problems]
        echo_json({"ok": verdict.ok, "records": verdict.records, "head": verdict.head, "problems": problems})
    else:
        for problem in verdict.problems:
            echo(problem.says)
        if verdict.exit_code != 2:
            result = "CHANGED since they were written" if verdict.exit_code == 1 else "unchanged"
            echo(f"{verdict.records} records, {result}")
    raise click.exceptions.Exit(verdict.exit_code)


@journal.command()
@JSON_LINES
@shared
def unfinished(as_json: bool) -> None:
    """List interrupted runs, for example after a crash or a power failure.

    Runbooks are not included: `runbook resume` lists those.
    """
    opened = _open()
    if opened is None:
        return
    with closing(opened):
        for run in opened.unfinished():
            if as_json:
                echo_json(run)
            else:
                echo(clean(run.says, limit=1000))
        if left := sum(run.resumable for run in progress(opened.read_open_records())):
            runs = count(left, "runbook run")
            echo(f"{runs} can be resumed; to list {form(left, 'it', 'them')}: `watchkeeper runbook resume`", err=True)


@journal.command(name="export")
@shared
def export_journal() -> None:
    """Print all records as JSON lines, with their hashes."""
    for record in export(_path()):
        echo_encoded(record)


@journal.command(name="copies")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object per copy.")
@shared
def copies_of_journal(as_json: bool) -> None:
    """Send missing records to the copies, and show how far each one is.

    Exit code 4 if a copy is behind, or differs from the journal.
    """
    states = waited(_copied())
    for state in states:
        if as_json:
            echo_json(state)
        else:
            echo(clean(state.says, limit=1000))
    if not states:
        echo("no copies: the cluster file has no [[journal]] table", err=True)
    if any(state.behind or state.forked for state in states):
        raise click.exceptions.Exit(4)


async def _copied() -> tuple[CopyState, ...]:
    async with open_session(settings().file(), read_only=False) as session:
        if session.journal is None:
            raise JournalError(session.journal_problem)
        return await session.copy_now()


async def _compared(verdict: VerificationResult) -> VerificationResult:
    reach = await asyncio.to_thread(PluginInstances.of, settings().file())
    try:
        return await verify_copies(_path(), verdict, reach.copies)
    finally:
        await reach.close()


def _recovery(verb: str, does: str) -> click.Command:
    def command(
        run: str, reason: str, yes: bool, confirm: str | None, without_lease: bool, again: bool, as_json: bool
    ) -> None:
        async def said(plan: Plan) -> Confirmation:
            answer = await agreed(plan, reason, yes, confirm)
            return replace(answer, plan_hash=None, without_lease=without_lease, again=again)

        raise click.exceptions.Exit(waited(_go(verb, run, said, as_json)))

    body = command
    for option in reversed((click.argument("run"), *CONFIRMING, *OVERRIDING, JSON_LINES, shared)):
        body = option(body)
    return click.command(verb, help=does)(body)


async def _go(verb: str, run: str, said: Callable[[Plan], Awaitable[Confirmation]], as_json: bool) -> int:
    """Resume or roll back a run; first check which of its steps are in effect."""
    async with open_session(settings().file(), read_only=settings().read_only) as session:
        await session.look()
        if settings().asks:
            await _say_sights(session, run)
        confirmation = await said(session.interrupted_plan(run))
        started = (session.resume if verb == "resume" else session.undo)(run, confirmation)
        return await followed(started, as_json)


journal.add_command(_recovery("resume", "Resume an interrupted run after its last completed step."))
journal.add_command(_recovery("undo", "Roll back the steps of an interrupted run, in reverse order."))


@journal.command()
@click.argument("run")
@click.option(
    "--reason", default="", metavar="TEXT", help="Reason for closing the run (recorded in the journal). Required."
)
@shared
def close(run: str, reason: str) -> None:
    """Close an interrupted run without changing the cluster."""
    waited(_close(run, a_reason(reason)))


async def _close(run: str, reason: str) -> None:
    async with open_session(settings().file(), read_only=settings().read_only) as session:
        await session.look()
        await _say_sights(session, run)
        await session.close_run(run, reason)
    echo(f"run {run} is closed", err=True)


async def _say_sights(session: Session, run: str) -> None:
    try:
        for sight in await session.reconcile(run):
            echo(clean(f"step {sight.step}: {sight.says}", limit=1000))
    except (PlanError, JournalError) as problem:
        echo(clean(f"cannot check its steps: {problem}", limit=1000), err=True)


def _path() -> Path:
    return settings().state_dir / FILE


def _open() -> Journal | None:
    if not _path().exists():
        return None
    return Journal.open(settings().state_dir, cluster="", read_only=True)


def _say(record: Record, as_json: bool) -> None:
    if as_json:
        echo_json(record)
        return
    run = record.run or str(record.detail.get("runbook_run", ""))
    subject = " ".join(filter(None, (record.action, record.target, f"step {record.step}" if record.step else "")))
    columns = (str(record.seq), format_time(record.at), record.who, run, record.kind)
    echo(clean("  ".join((*columns, *filter(None, (subject, record.outcome, summarize_record(record))))), limit=1000))


def _say_change(change: PastChange, as_json: bool) -> None:
    if as_json:
        names = ("at", "who", "what", "why", "outcome", "says", "run", "cluster")
        echo_json({name: getattr(change, name) for name in names})
    else:
        echo(clean(summarize_change(change), limit=1000))
