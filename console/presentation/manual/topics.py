"""Divides a page of docs/ into topics: the page, its sections, and the actions, runbooks and findings that it lists.

Nothing is listed by hand. A new action or finding is a topic as soon as `make documents` has written its row.
"""

import re
from collections.abc import Iterator

from console.base.values.immutable import Immutable
from console.presentation.manual.markup import (
    LINK,
    TABLE,
    adapt_page,
    find_in_prose,
    list_table_rows,
    make_topic_name,
    remove_markup,
    replace_in_prose,
)

HEADING = r"^(?P<level>#+) (?P<title>.+)\n"
KIND_BY_TABLE = {("actions", "action"): "action", ("runbooks", "name"): "runbook", ("findings", "code"): "finding"}
"""The tables in which each row is a topic, by their page and the title of their first column."""


class Topic(Immutable, kw_only=True):
    """A part of the manual that has a name."""

    name: str
    """What the reader types: `drain`, `install` or `install/completion`."""
    kind: str
    """`action`, `runbook`, `finding`, or the folder of its page, such as `how-to`."""
    title: str
    text: str
    """Markdown, with its heading and its subsections."""
    own_text: str
    """Its text without the heading, and without the subsections and rows that are topics of their own."""

    @property
    def page_name(self) -> str:
        return self.name.partition("/")[0]

    @property
    def linked_names(self) -> list[str]:
        return list(dict.fromkeys(link["target"] for link in find_in_prose(LINK, self.text)))


def split_page(path: str, source: str) -> Iterator[Topic]:
    """The topics of the page at a path such as `docs/how-to/install.md`."""
    text = adapt_page(path, source)
    yield from _list_sections(path, text)
    yield from _list_row_topics(make_topic_name(path), text)


def _list_sections(path: str, text: str) -> Iterator[Topic]:
    """Yield a topic for each heading of a page. The first one is the whole page."""
    headings = find_in_prose(HEADING, text)
    for index, heading in enumerate(headings):
        following = headings[index + 1 :]
        own_end = following[0].start() if following else None
        end = next((other.start() for other in following if len(other["level"]) <= len(heading["level"])), None)
        title = remove_markup(heading["title"])
        anchor = re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")  # as on GitHub
        yield Topic(
            name=make_topic_name(f"{path}#{anchor}" if index else path),
            kind=path.split("/")[-2],
            title=f"{remove_markup(headings[0]['title'])}: {title}" if index else title,
            text=text[heading.start() : end],
            own_text=_remove_topic_tables(make_topic_name(path), text[heading.end() : own_end]),
        )


def _remove_topic_tables(page_name: str, text: str) -> str:
    return replace_in_prose(TABLE, lambda table: "" if any(_list_row_topics(page_name, table[0])) else table[0], text)


def _list_row_topics(page_name: str, text: str) -> Iterator[Topic]:
    for (column, usage), *cells in list_table_rows(text):
        if kind := KIND_BY_TABLE.get((page_name, column)):
            name = remove_markup(usage).split()[0]
            body = "".join(f"**{title.capitalize()}:** {cell}\n\n" for title, cell in cells if cell)
            title = f"{kind.capitalize()} {name}"
            yield Topic(name=name, kind=kind, title=title, text=f"# {title}\n\n{body}", own_text=body)
