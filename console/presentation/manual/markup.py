"""Adapts the Markdown of docs/ to a terminal. Code blocks always stay as they are."""

import posixpath
import re
from collections.abc import Callable
from functools import partial
from pathlib import PurePosixPath

CODE_BLOCK = r"^ *```(?s:.*?)^ *```$"
LINK = r"\[(?P<label>(?:`[^`]*`|[^\[\]`])+)\]\((?P<target>[^)\s]+)\)"
TABLE = r"(?:^\|.*\n)+"
IMAGE_OR_COMMENT = r"^!\[.*\)\n|^<!--.*-->\n"

TableRow = list[tuple[str, str]]
"""For each cell, the title of its column and its text."""


def find_in_prose(pattern: str, text: str) -> list[re.Match[str]]:
    """The matches outside code blocks, in which a comment looks like a heading."""
    return [match for match in _compile(pattern).finditer(text) if not match["code"]]


def replace_in_prose(pattern: str, replace: Callable[[re.Match[str]], str], text: str) -> str:
    return _compile(pattern).sub(lambda match: match["code"] or replace(match), text)


def _compile(pattern: str) -> re.Pattern[str]:
    return re.compile(f"(?P<code>{CODE_BLOCK})|{pattern}", re.MULTILINE)


def make_topic_name(link: str) -> str:
    """Return the topic for a link: `actions/drain` for `reference/actions.md#drain`.

    The name has no `#`, because that begins a comment in plain mode.
    """
    file, _, anchor = link.partition("#")
    page = PurePosixPath(file).stem.lower().replace("readme", "contents")
    return f"{page}/{anchor}" if anchor else page


def adapt_page(path: str, text: str) -> str:
    """The page without images, and with the names of topics as the targets of its links."""
    text = replace_in_prose(IMAGE_OR_COMMENT, lambda _: "", text)
    return replace_in_prose(LINK, partial(_adapt_link, path), text)


def _adapt_link(path: str, link: re.Match[str]) -> str:
    """Return a link to a page as a link to its topic. Any other link becomes text: no program may be started for it."""
    if "://" in link["target"]:
        return f"{link['label']} (`{link['target']}`)"
    file, _, anchor = link["target"].partition("#")
    target = posixpath.normpath(PurePosixPath(path).parent / file) if file else path
    if target.startswith("docs/") and target.endswith(".md"):
        return f"[{link['label']}]({make_topic_name(f'{target}#{anchor}')})"
    return link["label"] if target in link["label"] else f"{link['label']} (`{target}`)"


def remove_markup(text: str) -> str:
    """The words of a text, on one line."""
    text = replace_in_prose(LINK, lambda link: link["label"], text)
    return " ".join(re.sub(r"```\w*|`|\*\*|\|[-:|]*", "", text).split())


def list_table_rows(text: str) -> list[TableRow]:
    """The rows of all tables in a text."""
    rows = []
    for table in find_in_prose(TABLE, text):
        titles, _, *body = map(_split_cells, table[0].splitlines())
        rows += [list(zip(titles, cells, strict=False)) for cells in body]
    return rows


def _split_cells(line: str) -> list[str]:
    return [cell.strip().replace(r"\|", "|") for cell in re.split(r"(?<!\\)\|", line)[1:-1]]


def unfold_tables(text: str) -> str:
    """Turn each row of a table into a paragraph: columns of sentences fit neither 80 characters nor a screen reader."""
    return replace_in_prose(TABLE, lambda table: "".join(map(format_row, list_table_rows(table[0]))), text)


def format_row(row: TableRow) -> str:
    """A line for each cell, with the title of its column; the first cell is bold."""
    (first_title, subject), *others = row
    cells = [(first_title, f"**{subject}**"), *others] if subject else others
    lines = [f"*{title}:* {text}" if title else text for title, text in cells if text]
    return "  \n".join(lines) + "\n\n"
