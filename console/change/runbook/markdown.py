"""Runbooks in Markdown: TOML front matter between two lines `+++`, then texts.

The text under a heading `## name` is the description of the stage with that name. The text before the first heading is
the longer description of the runbook.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import Protocol

from markdown_it import MarkdownIt

from console.change.runbook.toml_lines import place
from console.cluster.base.immutable import Immutable
from console.cluster.text import meant
from console.ports.toml.decode import Mistake

FENCE = "+++"
SUFFIX = ".md"


class Stage(Protocol):
    """A stage that can get a description."""

    name: str
    says: str

    @property
    def stages(self) -> Sequence["Stage"]: ...  # noqa: D102 - a StageTable's own


class Table(Protocol):
    """The decoded runbook."""

    about: str

    @property
    def stages(self) -> Sequence[Stage]: ...  # noqa: D102 - a RunbookTable's own


class Words(Immutable):
    """The text under one heading."""

    heading: str
    """Empty: before the first heading."""
    text: str
    line: int
    """Line in the file, counted from 1."""

    @property
    def path(self) -> str:
        """Place in the file, for errors."""
        return f"## {self.heading}" if self.heading else "$.about"


def parted(text: str) -> tuple[str, tuple[Words, ...]]:
    """Split a file into TOML, with unchanged line numbers, and texts. Raises Mistake."""
    lines = [line.rstrip("\r") for line in text.split("\n")]
    fences = [index for index, line in enumerate(lines) if line.rstrip() == FENCE]
    if not fences or fences[0] != 0:
        raise Mistake("$", f"expected a first line {FENCE}, then TOML, then another line {FENCE}")
    if len(fences) < 2:
        raise Mistake("$", f"expected another line {FENCE} after the TOML")
    return "\n".join(["", *lines[1 : fences[1]]]), tuple(_words(lines, fences[1] + 1))


def fill(table: Table, words: Iterable[Words]) -> dict[str, int]:
    """Add the texts to the runbook; return the line of each by its path. Raises Mistake."""
    places, named = {}, list(_named("$", table.stages))
    for one in words:
        if not one.heading:
            if table.about:
                raise Mistake(one.path, "is both in the TOML and below it; delete one")
            table.about = one.text
            continue
        found = [(at, stage) for at, stage in named if stage.name == one.heading]
        if not found:
            names = [stage.name for _, stage in named]
            hint = meant(one.heading, names).rstrip() or "use ### for headings within a text"
            raise Mistake(one.path, f"no stage has that name; {hint}")
        if len(found) > 1:
            raise Mistake(one.path, f"{len(found)} stages have that name; use unique names")
        [(at, stage)] = found
        if stage.says:
            raise Mistake(one.path, f"duplicate text: here and in {place(f'{at}.says')}, or twice here; delete one")
        stage.says = one.text
        places[f"{at}.says"] = one.line
    return places


def _words(lines: Sequence[str], first: int) -> Iterator[Words]:
    """Split at second-level headings, except those in code blocks."""
    body = lines[first:]
    tokens = MarkdownIt("commonmark").parse("\n".join(body))
    headings = [
        (token.map[0], token.map[1], inline.content)
        for token, inline in pairwise(tokens)
        if token.type == "heading_open" and token.tag == "h2" and token.level == 0 and token.map
    ]
    starts = [*(start for start, _, _ in headings), len(body)]
    if before := "\n".join(body[: starts[0]]).strip():
        yield Words("", before, first + 1)
    for (start, after, heading), end in zip(headings, starts[1:], strict=True):
        yield Words(heading, "\n".join(body[after:end]).strip(), first + start + 1)


def _named(at: str, stages: Sequence[Stage]) -> Iterator[tuple[str, Stage]]:
    for index, stage in enumerate(stages):
        here = f"{at}.stages[{index}]"
        yield here, stage
        yield from _named(here, stage.stages)
