"""The rows that every front end draws: a label, a value, and a status with its severity."""

from collections.abc import Mapping, Sequence
from enum import Enum
from typing import NamedTuple

StatusLevel = Enum("StatusLevel", "PLAIN PROMINENT QUIET INFO OK CHANGING OFF WARNING FAILED UNKNOWN")
"""The severity of a status; each front end has its own symbols and colours for it."""


class Status(NamedTuple):
    """A short label for a state; without a label, the severity is that of the row's value."""

    label: str = ""
    severity: StatusLevel = StatusLevel.PLAIN


class Row(NamedTuple):
    """One fact, with further rows below it; each part may be empty."""

    label: str
    value: str = ""
    status: Status = Status()
    details: Sequence[Row] = ()


class Verbatim(str):
    """The value of a row in which backticks mark nothing, such as a line of a file."""

    __slots__ = ()


class Section(NamedTuple):
    """Rows below a title."""

    title: str
    rows: Sequence[Row]


def make_labelled_rows(values: Mapping[str, object]) -> list[Row]:
    """A row for each label, except those whose value is None or empty."""
    return [Row(label, format_value(value)) for label, value in values.items() if value not in (None, "")]


def format_value(value: object) -> str:
    """Return a value as people read it: `yes`, `no`, `unknown`, `db1, db2`, `none`, or its own text."""
    if isinstance(value, list | tuple):
        return ", ".join(map(format_value, value)) or "none"
    if isinstance(value, bool):
        return "yes" if value else "no"
    return "unknown" if value is None else str(value)


def format_number(number: float | None, template: str, unknown: str = "unknown") -> str:
    """The number in a template such as `{:.0f} ms`."""
    return unknown if number is None else template.format(number)


def make_note_row(text: str) -> Row:
    """A row of little importance, such as the reason why a section is empty."""
    return Row("", text, Status(severity=StatusLevel.QUIET))
