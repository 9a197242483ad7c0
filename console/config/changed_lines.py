"""The lines in which two texts of a cluster file differ.

They are compared table by table: a comparison of whole texts would mix up the equal lines of neighbouring nodes.
"""

import difflib
import re
from collections import Counter
from collections.abc import Iterator

NAME_LINE_PATTERN = re.compile(r"\s*name\s*=")
TABLE_START_PATTERN = re.compile(r"(?<=[\r\n])(?=[ \t]*\[(?![ \t]*(?:nodes|balancers|probes)\.))")

Table = tuple[str, ...]
"""The lines of one table, without those that are empty or only a comment: no edit changes a comment line."""


def list_changed_lines(old_text: str, new_text: str) -> Iterator[str]:
    """Yield the removed lines after a `-`, and the added lines after a `+`.

    If several tables change, a line that begins with a space says which one follows.
    """
    pairs = list(_pair_changed_tables(_split_tables(old_text), _split_tables(new_text)))
    for old, new in pairs:
        if old and new and len(pairs) > 1:
            yield f"  {_get_heading(new)}"
        _, _, *lines = difflib.unified_diff(old, new, n=0)
        yield from (f"{line[0]} {line[1:]}" for line in lines if line[0] != "@")


def _split_tables(text: str) -> list[Table]:
    return [
        tuple(line for line in table.splitlines() if line.strip() and not line.lstrip().startswith("#"))
        for table in TABLE_START_PATTERN.split(text)
    ]


def _pair_changed_tables(old_tables: list[Table], new_tables: list[Table]) -> Iterator[tuple[Table, Table]]:
    """Yield the old and the new form of each changed table. An added or removed one is paired with an empty table."""
    old_counts = Counter(filter(None, old_tables))
    new_counts = Counter(filter(None, new_tables))
    unpaired = list((new_counts - old_counts).elements())
    for old in (old_counts - new_counts).elements():
        new = next((table for table in unpaired if _get_heading(table) == _get_heading(old)), ())
        if new:
            unpaired.remove(new)
        yield old, new
    yield from (((), new) for new in unpaired)


def _get_heading(table: Table) -> str:
    """Return the header and the name of a table as one line: `[[nodes]] name = "db1"`."""
    return " ".join(line.strip() for line in (table[0], *filter(NAME_LINE_PATTERN.match, table[1:])))
