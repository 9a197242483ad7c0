"""Writes Markdown. Names, reasons and other external texts are escaped, so that they cannot become Markdown or HTML."""

import re
from collections.abc import Collection, Iterable, Sequence

SPECIAL_CHARACTERS = re.compile(r"([\\`*_{}\[\]<>#|~&$!])")


def escape(text: str) -> str:
    return SPECIAL_CHARACTERS.sub(r"\\\1", text)


def format_heading(level: int, text: str) -> str:
    return f"{'#' * level} {escape(text)}"


def format_list(items: Iterable[str]) -> str:
    """Return a bulleted list. The items are not escaped, because they are Markdown already."""
    return "\n".join(f"- {item}" for item in items)


def format_table(titles: Sequence[str], rows: Iterable[Sequence[str]], right_aligned: Collection[str] = ()) -> str:
    """Return a table. The cells are not escaped, because they are Markdown already."""
    head, *body = (f"| {' | '.join(row)} |" for row in (titles, *rows))
    rule = "|" + "".join("---:|" if title in right_aligned else "---|" for title in titles)
    return "\n".join([head, rule, *body])


def join_blocks(blocks: Iterable[str]) -> str:
    """A document from headings, paragraphs, lists and tables; empty blocks are left out."""
    return "\n\n".join(filter(None, blocks)) + "\n"
