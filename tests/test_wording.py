"""Screens and help texts use the words of the glossary, and show no markup or Python value."""

import re
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from console.cli.root import root
from tests.screens.approved import APPROVED, ROOT, SCREENSHOTS, extract_text

GLOSSARY = Path(__file__).parents[1] / "docs/development/wording.md"
PYTHON_VALUE = r"(?<=[a-z:=] )(None|True|False)\b|\b[A-Z]\w+\(\w+=|<\w+(\.\w+)+|\['"
STAGE_KEY = r"\b\d+/[a-z][\w-]*/\d+\b"
FIXED_NAMES = re.compile(
    r"watchkeeper( [\w.-]+)+|--[\w-]+|[\w-]+(\.[\w-]+)+|(extend|sessions),( or)? undo|reverse (order|proxy)"
    r"|(state of \w+|ready) in every pool|the pool state of"
)
"""Commands, options, their values, ids and file names never change, nor do the steps in an old plan's hash."""
SCREENS_WITH_FOREIGN_TEXT = ("logs", "raw")


def list_replaced_words() -> list[str]:
    table = GLOSSARY.read_text("utf-8").partition("| word | instead of |\n|---|---|\n")[2].partition("\n\n")[0]
    return [word.strip() for row in table.splitlines() for word in row.split("|")[2].split(",")]


def find_faults(text: str) -> list[str]:
    words = rf"(?i:\b({'|'.join(list_replaced_words())})(s|d|ed)?\b)"
    prose = FIXED_NAMES.sub("", " ".join(text.split()))
    found = re.finditer(f"{words}|{PYTHON_VALUE}|{STAGE_KEY}|`", prose)
    return [prose[max(0, match.start() - 20) : match.end() + 10] for match in found]


def list_help_sentences(command: click.Command) -> Iterator[str]:
    yield command.help or ""
    yield from (option.help or "" for option in command.params if isinstance(option, click.Option))
    if isinstance(command, click.Group):
        context = click.Context(command)
        for below in filter(None, (command.get_command(context, name) for name in command.list_commands(context))):
            yield from list_help_sentences(below)


@pytest.mark.parametrize(
    "text",
    [
        "in every Pool",
        "press b to reverse it",
        "is not\nfinished",
        "size was None",
        "Size(cpus=2)",
        "`ready`",
        "4/app1/1",
    ],
)
def test_each_kind_of_fault_is_found(text: str) -> None:
    assert find_faults(text)


def test_names_that_never_change_are_no_faults() -> None:
    assert find_faults("$ watchkeeper journal undo 4f3a --export view.timeline, in reverse order") == []


def test_the_help_uses_the_words_of_the_glossary() -> None:
    sentences = {re.sub("`[^`]+`", "", sentence) for sentence in list_help_sentences(root)}
    assert sorted(fault for sentence in sentences for fault in find_faults(sentence)) == []


def test_the_approved_screens_use_the_words_of_the_glossary() -> None:
    faults = {}
    for path in sorted([*SCREENSHOTS.glob("*/*"), *APPROVED.glob("*/*")]):
        if path.suffix in (".txt", ".svg") and path.parent.name not in SCREENS_WITH_FOREIGN_TEXT:
            content = path.read_text("utf-8")
            text = extract_text(content) if path.suffix == ".svg" else content
            faults |= {fault: str(path.relative_to(ROOT)) for fault in find_faults(text)}
    assert not faults, "\n".join(f"{path}: {fault}" for fault, path in faults.items())
