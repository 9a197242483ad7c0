"""Values in TOML files as people type them: `"8080"` for a number, `"2 min"` for seconds, `App` for `app`."""

from collections.abc import Callable, Mapping, Sequence
from enum import Enum
from typing import Any

import msgspec
from msgspec import inspect

from console.cluster.base import bytesize, duration
from console.cluster.base.bytesize import ByteSize
from console.cluster.base.duration import Duration
from console.cluster.text import format_name_suggestion

PARSER_AND_HINT_BY_KEY_SUFFIX: Mapping[str, tuple[Callable[[str], int | float], str]] = {
    "_s": (lambda text: float(Duration(text)), duration.DURATION_FORMAT_HINT),
    "_bytes": (lambda text: int(ByteSize(text)), bytesize.SIZE_FORMAT_HINT),
}
"""The parser of a number and the expected format, by the suffix of its key."""
KEY_ALIASES: Mapping[str, tuple[str, ...]] = {
    "says": ("description",),
    "patience_s": ("timeout", "timeout_s"),
    "deadline_s": ("timeout", "timeout_s"),
    "most_bytes": ("max_bytes",),
}
"""Other names of a key, in each table that has this key and not the other name."""


class UnknownValueError(ValueError):
    """A text is none of the possible values of its key."""

    def __init__(self, path: str, message: str) -> None:
        super().__init__(message)
        self.path = path


def coerce_values(raw: Any, target: type, path: str) -> Any:
    """The same tables, with texts replaced by the numbers and names that they mean. Raises UnknownValueError."""
    return _coerce(raw, msgspec.inspect.type_info(target), path, "")


def _coerce(raw: Any, kind: inspect.Type, path: str, key: str) -> Any:
    if isinstance(kind, inspect.UnionType):
        others = [option for option in kind.types if not isinstance(option, inspect.NoneType)]
        return _coerce(raw, others[0], path, key) if len(others) == 1 else raw
    match raw, kind:
        case dict(), inspect.StructType():
            return _read_table(raw, kind, path)
        case list(), inspect.ListType():
            return [_coerce(value, kind.item_type, f"{path}[{index}]", key) for index, value in enumerate(raw)]
        case str() | int() | float(), inspect.LiteralType():
            return _match_choice(str(raw), [str(value) for value in kind.values], path)
        case str(), inspect.EnumType():
            return _match_choice(raw, [str(option.value) for option in kind.cls if isinstance(option, Enum)], path)
        case str(), inspect.IntType() | inspect.FloatType():
            return _parse_number(raw, path, key)
    return raw


def _read_table(raw: Mapping[str, Any], kind: inspect.StructType, path: str) -> dict[str, Any]:
    types = {field.encode_name: field.type for field in kind.fields}
    keys = {alias: key for key in types for alias in KEY_ALIASES.get(key, ()) if alias not in types}
    if not kind.forbid_unknown_fields:
        keys = {}  # the table ignores other keys, also when it is decoded without this module
    table: dict[str, Any] = {}
    spellings: dict[str, str] = {}
    for name, value in raw.items():
        key = keys.get(name, name)
        if spellings.setdefault(key, name) != name:
            raise UnknownValueError(f"{path}.{name}", f"means the same as `{spellings[key]}`; delete one of them")
        table[key] = _coerce(value, types[key], f"{path}.{name}", key) if key in types else value
    return table


def _match_choice(raw: str, names: Sequence[str], path: str) -> str:
    for name in names:
        if name.casefold() == raw.strip().casefold():
            return name
    raise UnknownValueError(
        path, f"'{raw}' is not possible; {format_name_suggestion(raw, names)}possible: {', '.join(names)}"
    )


def _parse_number(raw: str, path: str, key: str) -> str | int | float:
    for suffix, (parse, expected) in PARSER_AND_HINT_BY_KEY_SUFFIX.items():
        if key.endswith(suffix):
            try:
                return parse(raw)
            except ValueError:
                raise UnknownValueError(path, f"expected {expected}, got '{raw}'") from None
    return raw
