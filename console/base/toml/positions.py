"""Finds where each header, setting and item of a list is in a text that is valid TOML."""

import re
from collections import Counter
from collections.abc import Iterator

from console.base.toml.textfile import parse_toml
from console.base.values.immutable import Immutable

STRING_PATTERN = re.compile(r'''"{3}(?s:\\.|[^\\])*?"{3,5}|'{3}(?s:.)*?'{3,5}|'[^']*'|"[^"\\]*(?:\\.[^"\\]*)*"''')
GAP_PATTERN = re.compile(r"(?:[\s,=]+|#[^\r\n]*)*")
"""What separates keys and values."""
KEY_PATTERN = re.compile(rf"(?:[\w\s.-]+|{STRING_PATTERN.pattern})+")
SCALAR_PATTERN = re.compile(rf"{STRING_PATTERN.pattern}|[^,\]}}#\r\n]*[^,\]}}#\s]")
BRACKETS_PATTERN = re.compile(r"\[+|\]+")

KeyPath = tuple[str | int, ...]
"""The keys and indexes that lead to a value, such as `("nodes", 2, "name")`."""


class Entry(Immutable):
    """A header, a key with its value, or an item of a list."""

    path: KeyPath
    parent: KeyPath | None
    """The path of the header below which it is written, or of the value in whose brackets it is; None for a header."""
    start: int
    value_start: int
    end: int

    @property
    def is_header(self) -> bool:
        return self.parent is None

    def belongs_to(self, path: KeyPath) -> bool:
        return self.path[: len(path)] == path


def list_entries(text: str) -> list[Entry]:
    """Return all entries of a TOML text, in the order in which they end."""
    return list(_Scanner(text).scan())


class _Scanner:
    def __init__(self, text: str) -> None:
        self._text = text
        self._position = 0
        self._table_count_by_array: Counter[KeyPath] = Counter()

    def scan(self) -> Iterator[Entry]:
        table: KeyPath = ()
        while character := self._skip_gap():
            if character == "[":
                header = self._read_header()
                table = header.path
                yield header
            else:
                yield from self._read_entry(table)

    def _read_header(self) -> Entry:
        start = self._position
        is_array = self._read(BRACKETS_PATTERN) == "[["
        keys = self._read_keys()
        self._read(BRACKETS_PATTERN)
        path: KeyPath = ()
        for number, key in enumerate(keys, 1):
            path = (*path, key)
            if is_array and number == len(keys):
                self._table_count_by_array[path] += 1
            if count := self._table_count_by_array[path]:
                path = (*path, count - 1)
        return Entry(path, None, start, start, self._position)

    def _read_entry(self, parent: KeyPath, index: int | None = None) -> Iterator[Entry]:
        """Yield the entries inside the next value, and then its own.

        An item of a list has an index instead of a key.
        """
        start = self._position
        path = (*parent, *self._read_keys()) if index is None else (*parent, index)
        opening = self._skip_gap()
        value_start = self._position
        if opening in ("[", "{"):
            self._position += 1
            count = 0
            while self._skip_gap() not in ("]", "}"):
                yield from self._read_entry(path, count if opening == "[" else None)
                count += 1
            self._position += 1
        else:
            self._read(SCALAR_PATTERN)
        yield Entry(path, parent, start, value_start, self._position)

    def _read_keys(self) -> list[str]:
        """The parts of a dotted key."""
        written = self._read(KEY_PATTERN)
        if not STRING_PATTERN.search(written):
            return [key.strip() for key in written.split(".")]
        keys = []
        table = parse_toml(f"[{written}]")
        while table:
            [(key, table)] = table.items()
            keys.append(key)
        return keys

    def _skip_gap(self) -> str:
        """Skip spaces, separators and comments. Return the next character, or an empty text at the end."""
        self._read(GAP_PATTERN)
        return self._text[self._position : self._position + 1]

    def _read(self, pattern: re.Pattern[str]) -> str:
        match = pattern.match(self._text, self._position)
        assert match, "the text is valid TOML"
        self._position = match.end()
        return match[0]
