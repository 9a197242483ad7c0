"""The commands `config update` and `config add-balancer`."""

from collections.abc import Awaitable, Callable

import click

from console.base.system.error import OperatorError
from console.base.values.text import clean
from console.change.file_update import FileUpdate, draft_new_balancer
from console.cli.commands.change import ask_line, can_ask, open_session
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo
from console.cli.common.settings import get_settings, with_common_options
from console.config.clusterfile import ClusterFile
from console.config.node_names import complete_node_name
from console.presentation.lines import capitalize
from console.session import Session

YES_OPTION = click.option("--yes", is_flag=True, help="Change the cluster file without asking.")


@click.command()
@click.argument("node")
@YES_OPTION
@with_common_options
def update(node: str, yes: bool) -> None:
    """Remove a node from the cluster file, or rename its unit.

    Use it after remove-server, remove-member or the stop of a load balancer, or when an upgrade has replaced a unit.
    Prints the lines that change. Exit code 3 if the file was not changed.
    """
    file = get_settings().read_cluster_file()
    name = complete_node_name(file.layout, node)

    async def draft(session: Session) -> FileUpdate:
        await session.refresh(name)
        return session.draft_file_update(name)

    raise click.exceptions.Exit(run_blocking(_edit(file, draft, yes)))


@click.command("add-balancer")
@click.argument("host", metavar="[NAME=]HOST")
@click.option("--domain", default="", metavar="NAME", help="Its failure domain.")
@YES_OPTION
@with_common_options
def add_balancer(host: str, domain: str, yes: bool) -> None:
    """Add a load balancer to the cluster file.

    It gets the settings of the others. Prints the new lines. Exit code 3 if the file was not changed.
    """

    async def draft(session: Session) -> FileUpdate:
        return await draft_new_balancer(session.file, session.plugins.shells, host, domain)

    raise click.exceptions.Exit(run_blocking(_edit(get_settings().read_cluster_file(), draft, yes)))


async def _edit(file: ClusterFile, draft: Callable[[Session], Awaitable[FileUpdate]], is_confirmed: bool) -> int:
    """Draft an edit of the cluster file, make it if it is confirmed, and return the exit code."""
    async with open_session(file, read_only=get_settings().read_only) as session:
        try:
            if not await confirm_and_save(session, await draft(session), is_confirmed=is_confirmed):
                raise OperatorError(f"{file.path} was not changed; --yes makes this edit")
        except OperatorError as error:
            echo(clean(str(error), limit=1000), err=True)
            return 3
        return 0


async def confirm_and_save(session: Session, edit: FileUpdate, *, is_confirmed: bool = False) -> bool:
    """Print an edit, and return whether it was confirmed and made. Raises OperatorError."""
    for line in edit.changed_lines:
        echo(line)
    for note in edit.notes:
        echo(note, err=True)
    question = f"{capitalize(edit.title)}? Type yes to confirm"
    if not is_confirmed and not (can_ask() and await ask_line(question) == "yes"):
        return False
    await session.save_file_update(edit)
    echo(f"{edit.path} was updated", err=True)
    for copy in await session.sync_journal_copies():
        if copy.missing_count or copy.has_diverged:
            echo(clean(copy.summary, limit=1000), err=True)
    return True
