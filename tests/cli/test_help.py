"""The help of every command: grouped by task, in whole sentences."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from console.cli.command_list import COMMANDS, COMMANDS_BY_TASK
from console.cli.commands.change import MAIN_ACTIONS
from console.cli.common.help import CommandGroup
from console.cli.examples import EXAMPLES_BY_COMMAND
from console.cli.root import root
from tests.cli.conftest import watchkeeper
from tests.memory import cluster_file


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
    assert listed == {task: list(names) for task, names in COMMANDS_BY_TASK.items()}
    assert "--read-only" in options
    assert next(iter(listed.values()))[:3] == ["status", "plan", "run"]


def test_each_listed_summary_is_the_first_sentence_of_the_command() -> None:
    own = {name: CommandGroup.find_summary(root, click.Context(root), name) for name in COMMANDS}
    assert {name: listed.summary for name, listed in COMMANDS.items()} == own


def test_no_summary_is_cut_off_and_no_limit_is_a_formula() -> None:
    faulty = [name for name, text in list_help_texts() if re.search(r"[a-z,;]\.\.\.$|x>=|<=x", text, re.MULTILINE)]
    assert faulty == []


def test_the_help_of_each_main_command_ends_with_examples_that_fit_80_columns() -> None:
    texts = {name.removeprefix("watchkeeper").strip(): text for name, text in list_help_texts()}
    examples = {name: text.partition("\nExamples:\n")[2].splitlines() for name, text in texts.items()}
    main = {"", "init", *COMMANDS_BY_TASK["Main commands"], *(f"run {action}" for action in MAIN_ACTIONS)}
    assert main <= {name for name, lines in examples.items() if lines} == set(EXAMPLES_BY_COMMAND)
    assert max(len(line) for lines in examples.values() for line in lines) < 80


@pytest.mark.parametrize("example", sorted({line for each in EXAMPLES_BY_COMMAND.values() for line in each.values()}))
def test_each_example_is_a_valid_command(example: str) -> None:
    words = shlex.split(example)
    command: click.Command | None = root
    while isinstance(command, click.Group):
        _, words, _ = command.make_parser(click.Context(command)).parse_args(words)
        command = command.get_command(click.Context(command), words.pop(0))
    assert command is not None
    assert command.make_context(command.name, words).args == []


@pytest.mark.parametrize(
    ("typed", "advice"),
    [
        ("status --read-only", "--read-only belongs before the command: `watchkeeper --read-only status`"),
        ("run drain app2 --operator=ann", "`watchkeeper --operator NAME run drain`"),
        ("journal --cluster shop show", "`watchkeeper --cluster FILE|NAME journal`"),
        ("status --wach", "No such option"),
    ],
)
def test_a_global_option_after_the_command_says_where_it_belongs(tmp_path: Path, typed: str, advice: str) -> None:
    code, out, err = watchkeeper(tmp_path, *typed.split())
    assert (code, out) == (2, "")
    assert advice in err


@pytest.mark.virtual_time
@pytest.mark.parametrize(("options", "exit_code"), [((), 2), (("--yes",), 3)])
def test_the_refusal_of_a_fourth_vote_names_the_option(
    tmp_path: Path, options: tuple[str, ...], exit_code: int
) -> None:
    (path := tmp_path / "shop.toml").write_text(cluster_file())
    words = "--cluster", str(path), "run", "add-secondary", "db4", "--votes", "1", "--reason", "a copy"
    code, out, err = watchkeeper(tmp_path, *words, *options)
    assert code == exit_code
    assert "To avoid the warning: leave out --votes" in (out or err)
