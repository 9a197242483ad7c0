"""The command `replace`: the guided replacement of a machine."""

from typing import NoReturn

import click

from console.base.values.outcome import Outcome
from console.change.replacement.guide import ReplacementGuide, ReplacementProgress
from console.change.replacement.machines import define_replacement
from console.change.replacement.steps import ReplacementStep
from console.cli.commands.change import (
    DETAILS_OPTION,
    EXIT_CODES,
    ask_line,
    can_ask,
    confirm_plan,
    follow_run,
    open_session,
)
from console.cli.commands.config_update import confirm_and_save
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo
from console.cli.common.settings import UsageError, get_settings, make_reason_option, with_common_options
from console.cli.output import tables
from console.cli.output.plan_text import print_lines, print_plan
from console.presentation.replacement import describe_enter, present_next_step, present_steps
from console.session import Session


@click.command()
@click.argument("old")
@click.argument("new")
@click.option("--domain", default="", metavar="NAME", help="Failure domain of the new machine.")
@make_reason_option("Reason for the changes (recorded in the journal).")
@click.option("--dry-run", "is_dry", is_flag=True, help="Print the steps and the next one, and change nothing.")
@DETAILS_OPTION
@with_common_options
def replace(old: str, new: str, domain: str, reason: str, is_dry: bool, details: bool) -> None:
    """Replace a machine, alive or dead, step by step.

    NEW is a host with the packages and the application: [NAME=]HOST. You confirm each change, and each edit of the
    cluster file. To continue after a break, repeat the command.
    """
    file = get_settings().read_cluster_file()
    if not is_dry and not can_ask():
        raise UsageError("`replace` asks questions: run it in a terminal. --dry-run prints its steps")

    async def follow() -> None:
        async with open_session(file, read_only=is_dry or get_settings().read_only) as session:
            if session.read_only and not is_dry:
                raise UsageError(session.read_only_refusal)
            snapshot = await session.refresh(*file.layout.names)  # the hosts show which nodes share a machine
            replacement = define_replacement(file.layout, snapshot, old, new, domain)
            guide = ReplacementGuide(session, replacement)
            progress = await guide.read_progress()
            echo(f"{replacement.title} on {session.cluster}")
            print_lines(present_steps(progress, tables.stdout.width))
            while True:
                print_lines([(), *present_next_step(replacement, progress, tables.stdout.width)])
                if is_dry or progress.next_step is None:
                    return
                await _do_step(session, guide, progress, reason.strip() or replacement.title, details=details)
                progress = await guide.read_progress()

    run_blocking(follow())


async def _do_step(
    session: Session, guide: ReplacementGuide, progress: ReplacementProgress, reason: str, *, details: bool
) -> None:
    """Do the next step: an edit of the file, an action, or a wait for the operator's work on a host.

    Raises Exit if the operator declines, or a change fails.
    """
    step = progress.next_step
    if progress.file_update:
        if not await confirm_and_save(session, progress.file_update):
            _stop()
    elif step and step.action and not step.obstacle:
        await _run_action(session, step, reason, details=details)
    else:
        await _wait_for_enter(describe_enter(progress))
        guide.accept_host_work()


async def _run_action(session: Session, step: ReplacementStep, reason: str, *, details: bool) -> None:
    await session.refresh_for_plan(step.action, step.target, step.parameters)
    plan = await session.wait_for_plan(step.action, step.target, step.parameters)
    if plan.blocking_checks:
        print_plan(plan, details=details)
        await _wait_for_enter("Correct this in another terminal. Then press Enter to check it.")
        return
    required = session.find_required_confirmation(plan)
    confirmation = await confirm_plan(required, reason, yes=False, confirm=None, details=details)
    if exit_code := await follow_run(session.start(plan, confirmation), as_json=False, details=details):
        raise click.exceptions.Exit(exit_code)


async def _wait_for_enter(instruction: str) -> None:
    if await ask_line(f"{instruction} Or type stop"):
        _stop()


def _stop() -> NoReturn:
    echo("Stopped. To continue, repeat this command", err=True)
    raise click.exceptions.Exit(EXIT_CODES[Outcome.REFUSED])
