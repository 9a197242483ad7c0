"""The text of a log: one line for each record, and the complete record."""

import json
from collections.abc import Iterator, Mapping

from textual.content import Content

from console.cluster.base.times import format_clock, format_date
from console.cluster.text import clean
from console.ports.inspection.logs import LINES_LIMIT, Log, described
from console.ports.protocols import Level, LogRecord
from console.tui.widgets.common import Draw
from console.tui.widgets.pager import LINE, Line, logged
from console.tui.widgets.styled_text import DOWN, QUIET, WARN, Cell, paragraph

LEVELS: Mapping[Level, tuple[str, str]] = {
    "fatal": ("fatal", DOWN),
    "error": ("error", DOWN),
    "warning": ("warn", WARN),
    "info": ("info", ""),
    "debug": ("debug", QUIET),
}
"""The word beside a record, and its style."""


def log_lines(log: Log, *, faults: bool = False) -> Iterator[tuple[int, Line]]:
    """The lines to show, each with its index in the log; -1 for a line with the date of the records after it."""
    records = log.records or (None,) * len(log.lines)
    date = ""
    for number, (text, record) in list(enumerate(zip(log.lines, records, strict=True)))[-LINES_LIMIT:]:
        line = _record_line(record) if record else logged(text)
        if faults and line.word not in ("fatal", "error", "warn"):
            continue
        if record and (day := f"{format_date(record.at)} UTC") != date:
            date = day
            yield -1, Line(f"── {day}", QUIET)
        yield number, line


def record_page(text: str) -> Draw:
    """A complete line of a log; JSON is indented."""
    rows = _formatted(text).splitlines()

    def draw(width: int) -> list[Content]:
        return [
            paragraph((Cell(" " * (1 + len(row) - len(row.lstrip()))),), clean(row.strip(), LINE), width - 1)
            for row in rows
        ]

    return draw


def _record_line(record: LogRecord) -> Line:
    word, style = LEVELS[record.level]
    return Line(clean(f"{format_clock(record.at, zone=False)} {described(record)}", LINE), style, word, cut=True)


def _formatted(text: str) -> str:
    """What is before a JSON document, and the document over several lines; any other text as it is."""
    before, brace, rest = text.partition("{")
    try:
        document = json.dumps(json.loads(brace + rest), indent=2, ensure_ascii=False)
    except (ValueError, RecursionError):
        return text
    return f"{before}\n{document}" if before.strip() else document
