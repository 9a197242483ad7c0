"""The command `config update`."""

import click

from console.cli.commands.change import ask_line, can_ask, open_session
from console.cli.common.blocking import run_blocking
from console.cli.common.echo import echo
from console.cli.common.settings import get_settings, with_common_options
from console.cluster.text import clean
from console.config.clusterfile import ClusterFile
from console.config.node_names import complete_node_name
from console.presentation.lines import capitalize
from console.system.error import OperatorError


@click.command()
@click.argument("node")
@click.option("--yes", is_flag=True, help="Change the cluster file without asking.")
@with_common_options
def update(node: str, yes: bool) -> None:
    """Remove a node from the cluster file, or rename its unit.

    Use it after remove-server or remove-member, or when an upgrade has replaced a unit. Prints the lines that change.
    Exit code 3 if the file was not changed.
    """
    file = get_settings().read_cluster_file()
    if not run_blocking(_update(file, complete_node_name(file.layout, node), yes)):
        raise click.exceptions.Exit(3)


async def _update(file: ClusterFile, node: str, is_confirmed: bool) -> bool:
    """Return whether the file was changed."""
    async with open_session(file, read_only=get_settings().read_only) as session:
        await session.refresh(node)
        try:
            edit = session.draft_file_update(node)
            for line in edit.changed_lines:
                echo(line)
            for note in edit.notes:
                echo(note, err=True)
            question = f"{capitalize(edit.title)}? Type yes to confirm"
            if not is_confirmed and not (can_ask() and await ask_line(question) == "yes"):
                raise OperatorError(f"{file.path} was not changed; --yes makes this edit")
            await session.save_file_update(edit)
        except OperatorError as error:
            echo(clean(str(error), limit=1000), err=True)
            return False
        echo(f"{file.path} was updated", err=True)
        for copy in await session.sync_journal_copies():
            if copy.missing_count or copy.has_diverged:
                echo(clean(copy.summary, limit=1000), err=True)
        return True
