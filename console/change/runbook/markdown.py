"""Runbooks in Markdown: TOML front matter between two lines `+++`, then texts.

The text under a heading `## name` is the description of the stage with that name. The text before the first heading is
the longer description of the runbook.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise

lazy from markdown_it import MarkdownIt

from console.base.toml.decode import InvalidValueError
from console.base.values.immutable import Immutable

FRONT_MATTER_DELIMITER = "+++"
MARKDOWN_SUFFIX = ".md"


class TextSection(Immutable):
    """The text under one heading."""

    heading: str
    """The text of the heading; empty before the first one."""
    text: str
    line: int
    """Line in the file, counted from 1."""

    @property
    def error_location(self) -> str:
        """Identifies the section in error messages."""
        return f"## {self.heading}" if self.heading else "$.about"


def split_front_matter(text: str) -> tuple[str, tuple[TextSection, ...]]:
    """Split a file into TOML, with unchanged line numbers, and texts. Raises InvalidValueError."""
    lines = [line.rstrip("\r") for line in text.split("\n")]
    fences = [index for index, line in enumerate(lines) if line.rstrip() == FRONT_MATTER_DELIMITER]
    if not fences or fences[0] != 0:
        raise InvalidValueError(
            "$",
            f"expected a first line {FRONT_MATTER_DELIMITER}, then TOML, then another line {FRONT_MATTER_DELIMITER}",
        )
    if len(fences) < 2:
        raise InvalidValueError("$", f"expected another line {FRONT_MATTER_DELIMITER} after the TOML")
    return "\n".join(["", *lines[1 : fences[1]]]), tuple(_split_sections(lines, fences[1] + 1))


def _split_sections(lines: Sequence[str], first: int) -> Iterator[TextSection]:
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
        yield TextSection("", before, first + 1)
    for (start, after, heading), end in zip(headings, starts[1:], strict=True):
        yield TextSection(heading, "\n".join(body[after:end]).strip(), first + start + 1)
