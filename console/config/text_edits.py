"""Sets, adds and removes values in a TOML text. Each edit raises ValueError.

1. Only the characters of that value change. A library that writes the whole text again would regroup its tables.
2. Lines with only a comment always stay, because nothing tells what they are about.
3. A result counts only if it has exactly the intended values.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any

lazy import tomlkit

from console.base.toml.positions import STRING_PATTERN, Entry, KeyPath, list_entries
from console.base.toml.textfile import decode_text, parse_toml

NEWLINE_PATTERN = re.compile(r"\r\n?|\n")
COMMENT_LINE_PATTERN = re.compile(rf"(?<=[\r\n])([^\S\r\n]*#[^\r\n]*[\r\n]+)|#[^\r\n]*|{STRING_PATTERN.pattern}")
"""Captures a line with only a comment. Other comments and strings match too, so that their content is skipped."""
LINE_END_PATTERN = re.compile(r"(?>[^\S\r\n]*)(?P<comma>,?)[^\S\r\n]*(?:#[^\r\n]*)?(?:\r\n?|\n|\Z)")
"""What can follow the last value of a line."""
NEXT_COMMA_PATTERN = re.compile(r"\A(?P<gap>(?:\s|#[^\r\n]*[\r\n])*),[ \t]*")
EMPTY_LINES_PATTERN = re.compile(r"\A\s*[\r\n]")


def parse_text(text: str) -> dict[str, Any]:
    """The values of a text with any line ends."""
    return parse_toml(decode_text(text.encode()))


def format_table(array: str, settings: Mapping[str, Any]) -> str:
    return f"[[{array}]]\n" + "".join(f"{_format_setting((key,), value)}\n" for key, value in settings.items())


def set_value(text: str, path: KeyPath, value: object) -> str:
    """Return the text with a new value at this path; None removes the value.

    The text stays as it is if it lacks the table for this value.
    """
    values = parse_text(text)
    parent: Any = values
    for key in path[:-1]:
        parent = _get_child(parent, key)
    old = _get_child(parent, path[-1])
    if parent is None or old == value:
        return text
    if value is None:
        del parent[path[-1]]
    else:
        parent[path[-1]] = value
    return _require_values(_change(text, path, old, value), values)


def add_table(text: str, array: str, settings: Mapping[str, Any], *, at_end: bool = False) -> str:
    """The text with a new table after the last of this array, in the same form; with `at_end`, after all text."""
    values = parse_text(text)
    values.setdefault(array, []).append(settings)
    entries = [entry for entry in list_entries(text) if entry.belongs_to((array,))]
    if entries and not entries[0].is_header:
        return _require_values(_add(text, (array, len(values[array]) - 1), settings), values)
    position = _find_next_line(text, entries[-1].end) if entries and not at_end else len(text)
    return _require_values(_insert_lines(text, position, f"\n{format_table(array, settings)}"), values)


def _get_child(parent: Any, key: str | int) -> Any:
    return parent[key] if isinstance(key, int) else (parent or {}).get(key)


def _require_values(text: str, values: Mapping[str, Any]) -> str:
    """Return the edited text if it has exactly these values, or else raise ValueError.

    An array whose last header was removed counts as empty.
    """
    empty_arrays = {key: value for key, value in values.items() if value == []}
    if empty_arrays | parse_text(text) != values:
        raise ValueError("the edit would also change other settings")
    return text


def _change(text: str, path: KeyPath, old: object, new: object) -> str:
    """Return the text with `new` instead of `old`. Of a table or a list, only the parts that differ are rewritten."""
    if old == new:
        return text
    if old is None:
        return _add(text, path, new)
    if new is None:
        return _remove(text, path)
    if isinstance(old, dict) and isinstance(new, dict) and new:
        for key in new | old:
            text = _change(text, (*path, key), old.get(key), new.get(key))
        return text
    entry = next((entry for entry in list_entries(text) if entry.path == path and not entry.is_header), None)
    if entry is None:  # it is written with headers or dotted keys
        return _add(_remove(text, path), path, new)
    if isinstance(old, list) and isinstance(new, list):
        return _change_list(text, path, old, new)
    return _replace_value(text, entry, new)


def _replace_value(text: str, entry: Entry, value: object) -> str:
    """Return the text with a new value for an entry. A string keeps its kind of quotes, if it needs no escapes."""
    written = _format_value(value)
    if text[entry.value_start] == "'" and written == f'"{value}"' and "'" not in written:
        written = f"'{value}'"
    return text[: entry.value_start] + written + _insert_after_line(text[entry.end :], _find_comment_lines(text, entry))


def _change_list(text: str, path: KeyPath, old: Sequence[object], new: Sequence[object]) -> str:
    """Return the text with a changed list: surplus items are removed first, then the others are changed or added."""
    kept = list(old)
    while len(kept) > len(new):
        index = next((index for index, item in enumerate(new) if item != kept[index]), len(new))
        text = _remove(text, (*path, index))
        del kept[index]
    for index, item in enumerate(new):
        text = _change(text, (*path, index), kept[index] if index < len(kept) else None, item)
    return text


def _add(text: str, path: KeyPath, value: object) -> str:
    """Return the text with a new value after the last one of its table or list.

    It goes before any comments there, because these may be about what follows.
    """
    entries = list_entries(text)
    ancestors = (entry for entry in entries if entry.path == path[: len(entry.path)])
    parent = max(ancestors, key=lambda entry: len(entry.path), default=None)
    if parent is None:
        return _insert_lines(text, 0, f"{_format_setting(path, value)}\n")
    is_item = isinstance(path[-1], int)
    addition = _format_value(value) if is_item else _format_setting(path[len(parent.path) :], value)
    last = next((entry for entry in reversed(entries) if entry.parent == parent.path), parent)
    if parent.is_header:
        return _insert_lines(text, _find_next_line(text, last.end), f"{_get_line_before(text, last)}{addition}\n")
    if last is parent:
        return _insert(text, parent.value_start + 1, addition)
    line_end = _match_own_line_end(text, last)
    if line_end is None:
        return _insert(text, last.end, f", {addition}")
    text = _insert_lines(text, line_end.end(), f"{_get_line_before(text, last)}{addition}{line_end['comma']}\n")
    return text if line_end["comma"] else _insert(text, last.end, ",")


def _remove(text: str, path: KeyPath) -> str:
    entries = [entry for entry in list_entries(text) if entry.belongs_to(path)]
    value_paths = {entry.path for entry in entries if not entry.is_header}
    for entry in reversed(entries):
        if entry.parent not in value_paths:
            text = _remove_entry(text, entry)
    return text


def _remove_entry(text: str, entry: Entry) -> str:
    """Return the text without an entry and one comma. Its lines go too if they have no other value."""
    comments = _find_comment_lines(text, entry)
    before = text[: entry.start]
    after, comma_count = NEXT_COMMA_PATTERN.subn(r"\g<gap>", text[entry.end :])
    if _match_own_line_end(text, entry):
        before = before.removesuffix(_get_line_before(text, entry))
        after = after[_find_next_line(after, 0) :]
        if entry.is_header and before.endswith(_find_newline(text) * 2):
            after = EMPTY_LINES_PATTERN.sub("", after)
        return before + comments + after
    if not comma_count and before.rstrip(" \t").endswith(","):
        before = before.rstrip(" \t").removesuffix(",")
    return before + _insert_after_line(after, comments)


def _find_comment_lines(text: str, entry: Entry) -> str:
    return "".join(COMMENT_LINE_PATTERN.findall(text, entry.start, entry.end))


def _match_own_line_end(text: str, entry: Entry) -> re.Match[str] | None:
    """Match the rest of an entry's line; return None if the entry shares its line with another value or a bracket."""
    return None if _get_line_before(text, entry).strip() else LINE_END_PATTERN.match(text, entry.end)


def _get_line_before(text: str, entry: Entry) -> str:
    start = max(text.rfind(character, 0, entry.start) for character in "\r\n") + 1
    return text[start : entry.start]


def _find_next_line(text: str, position: int) -> int:
    newline = NEWLINE_PATTERN.search(text, position)
    return newline.end() if newline else len(text)


def _find_newline(text: str) -> str:
    newline = NEWLINE_PATTERN.search(text)
    return newline[0] if newline else "\n"


def _insert_lines(text: str, position: int, lines: str) -> str:
    if position and text[position - 1] not in "\r\n":
        lines = f"\n{lines}"
    return _insert(text, position, lines.replace("\n", _find_newline(text)))


def _insert_after_line(text: str, addition: str) -> str:
    return _insert(text, _find_next_line(text, 0), addition)


def _insert(text: str, position: int, addition: str) -> str:
    return text[:position] + addition + text[position:]


def _format_setting(keys: KeyPath, value: object) -> str:
    return f"{tomlkit.key(map(str, keys)).as_string()} = {_format_value(value)}"


def _format_value(value: object) -> str:
    if isinstance(value, Mapping):
        return "{" + ", ".join(_format_setting((key,), item) for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(_format_value, value)) + "]"
    return tomlkit.item(value).as_string()
