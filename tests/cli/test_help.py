"""The help of every command: grouped by task, in whole sentences."""

import re
from collections.abc import Iterator

import click

from console.cli.command_list import COMMAND_MODULES_BY_TASK
from console.cli.root import root


def list_help_texts(
    command: click.Command = root, name: str = "watchkeeper", parent: click.Context | None = None
) -> Iterator[tuple[str, str]]:
    """Each command with its help, as a terminal of 80 columns shows it."""
    context = click.Context(command, parent, name.split()[-1], terminal_width=78)
    yield name, command.get_help(context)
    if isinstance(command, click.Group):
        for word in command.list_commands(context):
            if below := command.get_command(context, word):
                yield from list_help_texts(below, f"{name} {word}", context)


def test_each_command_is_listed_once_under_its_task_and_before_the_options() -> None:
    _, text = next(list_help_texts())
    commands, _, options = text.partition("Options:")
    sections = re.findall(r"^(\S.*):\n((?:  .*\n)+)", commands, re.MULTILINE)
    listed = {task: re.findall(r"^  (\S+)", rows, re.MULTILINE) for task, rows in sections}
    assert listed == {task: list(modules) for task, modules in COMMAND_MODULES_BY_TASK.items()}
    assert "--read-only" in options


def test_no_summary_is_cut_off_and_no_limit_is_a_formula() -> None:
    faulty = [name for name, text in list_help_texts() if re.search(r"[a-z,;]\.\.\.$|x>=|<=x", text, re.MULTILINE)]
    assert faulty == []
