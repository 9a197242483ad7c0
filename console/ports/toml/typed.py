"""Values in TOML files as people type them: `"8080"` for a number, `"2 min"` for seconds, `App` for `app`."""

from collections.abc import Callable, Mapping, Sequence
from enum import Enum
from typing import Any

import msgspec
from msgspec import inspect

from console.cluster.base import bytesize, duration
from console.cluster.base.bytesize import ByteSize
from console.cluster.base.duration import Duration
from console.cluster.text import meant

UNITS: Mapping[str, tuple[Callable[[str], int | float], str]] = {
    "_s": (lambda text: float(Duration(text)), duration.EXPECTED),
    "_bytes": (lambda text: int(ByteSize(text)), bytesize.EXPECTED),
}
"""Types of numbers by the end of their key."""
ALIASES: Mapping[str, tuple[str, ...]] = {
    "says": ("description",),
    "patience_s": ("timeout", "timeout_s"),
    "deadline_s": ("timeout", "timeout_s"),
    "most_bytes": ("max_bytes",),
}
"""Other names of a key, in each table that has this key and not the other name."""


class UnknownValue(ValueError):
    """A text is none of the possible values of its key."""

    def __init__(self, path: str, says: str) -> None:
        super().__init__(says)
        self.path = path


def understood(raw: Any, into: type, at: str) -> Any:
    """The same tables, with texts replaced by the numbers and names that they mean. Raises UnknownValue."""
    return _value(raw, msgspec.inspect.type_info(into), at, "")


def _value(raw: Any, kind: inspect.Type, at: str, key: str) -> Any:
    if isinstance(kind, inspect.UnionType):
        others = [one for one in kind.types if not isinstance(one, inspect.NoneType)]
        return _value(raw, others[0], at, key) if len(others) == 1 else raw
    match raw, kind:
        case dict(), inspect.StructType():
            return _read_table(raw, kind, at)
        case list(), inspect.ListType():
            return [_value(value, kind.item_type, f"{at}[{number}]", key) for number, value in enumerate(raw)]
        case str() | int() | float(), inspect.LiteralType():
            return _name(str(raw), [str(value) for value in kind.values], at)
        case str(), inspect.EnumType():
            return _name(raw, [str(one.value) for one in kind.cls if isinstance(one, Enum)], at)
        case str(), inspect.IntType() | inspect.FloatType():
            return _number(raw, at, key)
    return raw


def _read_table(raw: Mapping[str, Any], kind: inspect.StructType, at: str) -> dict[str, Any]:
    types = {field.encode_name: field.type for field in kind.fields}
    keys = {alias: key for key in types for alias in ALIASES.get(key, ()) if alias not in types}
    if not kind.forbid_unknown_fields:
        keys = {}  # the table ignores other keys, also when it is decoded without this module
    table: dict[str, Any] = {}
    spellings: dict[str, str] = {}
    for name, value in raw.items():
        key = keys.get(name, name)
        if spellings.setdefault(key, name) != name:
            raise UnknownValue(f"{at}.{name}", f"means the same as `{spellings[key]}`; delete one of them")
        table[key] = _value(value, types[key], f"{at}.{name}", key) if key in types else value
    return table


def _name(raw: str, names: Sequence[str], at: str) -> str:
    for name in names:
        if name.casefold() == raw.strip().casefold():
            return name
    raise UnknownValue(at, f"'{raw}' is not possible; {meant(raw, names)}possible: {', '.join(names)}")


def _number(raw: str, at: str, key: str) -> str | int | float:
    for end, (read, expected) in UNITS.items():
        if key.endswith(end):
            try:
                return read(raw)
            except ValueError:
                raise UnknownValue(at, f"expected {expected}, got '{raw}'") from None
    return raw
