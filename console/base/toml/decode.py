"""Decodes TOML tables into structs; errors name the path, what was expected and the nearest key.

Values are accepted as people type them: `"8080"` for a number, `"2 min"` for seconds, `App` for `app`.
"""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import date, time
from enum import Enum
from typing import Any, get_args, get_type_hints

import msgspec
from msgspec import inspect

from console.base.values.bytesize import SIZE_FORMAT_HINT, ByteSize
from console.base.values.duration import DURATION_FORMAT_HINT, Duration
from console.base.values.text import MAX_QUOTED_LENGTH, clean, format_name_suggestion, shorten_middle

PARSER_AND_HINT_BY_KEY_SUFFIX: Mapping[str, tuple[Callable[[str], int | float], str]] = {
    "_s": (lambda text: float(Duration(text)), DURATION_FORMAT_HINT),
    "_bytes": (lambda text: int(ByteSize(text)), SIZE_FORMAT_HINT),
}
"""The parser of a number and the expected format, by the suffix of its key."""
KEY_ALIASES: Mapping[str, tuple[str, ...]] = {
    "says": ("description",),
    "patience_s": ("timeout", "timeout_s"),
    "deadline_s": ("timeout", "timeout_s"),
    "most_bytes": ("max_bytes",),
}
"""Other names of a key, in each table that has this key and not the other name."""
TYPE_DESCRIPTIONS = {
    "int": "a whole number",
    "float": "a number",
    "str": "a text in quotes",
    "bool": "true or false",
    "array": "a list",
    "object": "a table",
}
"""The words for each type in an error message, by msgspec's name of the type."""
EXAMPLE_VALUES = {"int": "1", "float": "2.5", "str": '"…"', "bool": "true"}


class InvalidValueError(Exception):
    """A value in a file is invalid; the message begins with its path."""

    def __init__(self, path: str, message: str) -> None:
        super().__init__(f"{path}: {message}")
        self.path = path
        self.message = message


def decode_table[DecodedT](
    raw: object, target: type[DecodedT], prefix: str, hook: Callable[[type, Any], Any] | None = None
) -> DecodedT:
    """Decode into a struct; `hook` decodes values of other types. Raises InvalidValueError."""
    with suppress(msgspec.ValidationError):
        return msgspec.convert(raw, target, dec_hook=hook)
    try:
        coerced = _coerce(raw, inspect.type_info(target), prefix, "")
        return msgspec.convert(coerced, target, dec_hook=hook, strict=False)
    except msgspec.ValidationError as error:
        raise InvalidValueError(*_explain_error(str(error), raw, target, prefix)) from None


def restore_key_alias(path: str, raw: object) -> str:
    """Return a path such as `$.stages[0].says` with its last key spelled as in the file, which may use an alias."""
    parent, _, key = path.rpartition(".")
    with suppress(LookupError, TypeError):  # the path leads to no table
        table = _get_value(raw, parent)
        return next((f"{parent}.{name}" for name in (key, *KEY_ALIASES.get(key, ())) if name in table), path)
    return path


def _explain_error(message: str, raw: object, target: type, prefix: str) -> tuple[str, str]:
    """The path and the problem, from msgspec's error message."""
    problem, _, location = message.partition(" - at `")
    location = restore_key_alias(location.rstrip("`"), raw)
    path = prefix + location.removeprefix("$")
    if unknown := re.fullmatch(r"Object contains unknown field `(.*)`", problem):
        key = shorten_middle(unknown[1], MAX_QUOTED_LENGTH)
        names = _list_keys(target, location)
        if key in _collect_keys(target):  # TOML adds a key to the table above it
            hint = "it belongs to another table; a key of the whole file must be above the first table"
        else:
            aliases = [alias for name in names for alias in KEY_ALIASES.get(name, ())]
            hint = format_name_suggestion(key, [*names, *aliases]).rstrip() or f"known keys are: {', '.join(names)}"
        return f"{path}.{key}", f"unknown key; {hint}"
    if missing := re.fullmatch(r"Object missing required field `(.*)`", problem):
        return f"{path}.{missing[1]}", "missing; it is required"
    if wrong := re.fullmatch(r"Expected `(.+)`, got `.+`", problem):
        return path, _describe_expected_type(wrong[1].split(" | "), path, _get_value(raw, location))
    if limit := re.fullmatch(r"Expected `(?:int|float)` ([<>]=) (.+)", problem):
        return path, f"expected at {'least' if limit[1] == '>=' else 'most'} {limit[2].removesuffix('.0')}"
    problem = problem.replace("`", "").replace("Expected", "expected", 1)
    return path, f"{problem[:1].lower()}{problem[1:]}"


def _get_value(raw: Any, path: str) -> Any:
    """The value at msgspec's path, such as `$.nodes[0].port`; None below a key that it does not name."""
    if "[...]" in path:
        return None
    for key, index in re.findall(r"\.([^.\[`]+)|\[(\d+)\]", path):
        raw = raw[key] if key else raw[int(index)]
    return raw


def _list_keys(target: type, path: str) -> list[str]:
    """The keys of the table at msgspec's path, such as `$.nodes[0]`."""
    kind = inspect.type_info(target)
    for key in re.findall(r"\.([^.\[`]+)", path):
        if isinstance(kind, inspect.StructType):
            kind = next(field.type for field in kind.fields if field.encode_name == key)
        while isinstance(kind, inspect.ListType | inspect.UnionType):
            types = [kind.item_type] if isinstance(kind, inspect.ListType) else kind.types
            kind = next((option for option in types if not isinstance(option, inspect.NoneType)), types[0])
    return sorted(field.encode_name for field in kind.fields) if isinstance(kind, inspect.StructType) else []


def _collect_keys(target: type, seen: frozenset[type] = frozenset()) -> set[str]:
    """Every key of the struct and of the structs within it."""
    names: set[str] = set()
    if issubclass(target, msgspec.Struct):
        names |= {field.encode_name for field in msgspec.structs.fields(target)}
    for hint in get_type_hints(target).values():
        for inner in (hint, *get_args(hint)):
            if isinstance(inner, type) and issubclass(inner, msgspec.Struct) and inner not in seen:
                names |= _collect_keys(inner, seen | {target, inner})
    return names


def _coerce(raw: Any, kind: inspect.Type, path: str, key: str) -> Any:
    """The same tables, with texts replaced by the numbers and names that they mean. Raises InvalidValueError."""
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
    """Return one table with its aliases replaced by the keys, and its values converted by `_coerce`."""
    types = {field.encode_name: field.type for field in kind.fields}
    keys = {alias: key for key in types for alias in KEY_ALIASES.get(key, ()) if alias not in types}
    if not kind.forbid_unknown_fields:
        keys = {}  # the table ignores other keys, also when it is decoded without this module
    table: dict[str, Any] = {}
    spellings: dict[str, str] = {}
    for name, value in raw.items():
        key = keys.get(name, name)
        if spellings.setdefault(key, name) != name:
            raise InvalidValueError(f"{path}.{name}", f"means the same as `{spellings[key]}`; delete one of them")
        table[key] = _coerce(value, types[key], f"{path}.{name}", key) if key in types else value
    return table


def _match_choice(raw: str, names: Sequence[str], path: str) -> str:
    """Return the name that equals the text, apart from capitals and surrounding spaces. Raises InvalidValueError."""
    for name in names:
        if name.casefold() == raw.strip().casefold():
            return name
    raise InvalidValueError(
        path, f"'{raw}' is not possible; {format_name_suggestion(raw, names)}possible: {', '.join(names)}"
    )


def _parse_number(raw: str, path: str, key: str) -> str | int | float:
    """Parse a duration or a size if the key ends in `_s` or `_bytes`; return the text of any other key unchanged."""
    for suffix, (parse, expected) in PARSER_AND_HINT_BY_KEY_SUFFIX.items():
        if key.endswith(suffix):
            try:
                return parse(raw)
            except ValueError:
                raise InvalidValueError(path, f"expected {expected}, got '{raw}'") from None
    return raw


def _describe_expected_type(kinds: Sequence[str], path: str, value: object) -> str:
    """What the key at this path needs; `kinds` are msgspec's names of the possible types."""
    message = f"expected {' or '.join(TYPE_DESCRIPTIONS.get(kind, kind) for kind in kinds if kind != 'null')}"
    if "[...]" in path:  # msgspec does not name a key that is not declared
        return message
    table = re.sub(r"\[\d+\]", "", path).removeprefix("$.")
    key = table.rpartition(".")[2]
    in_list = path.endswith("]")
    if "object" in kinds:
        if in_list:
            return f"{message}: write [[{table}]] above the keys of each"
        if "[" in path:
            return f'{message}, as in {key} = {{ plugin = "…" }}'
        return f"expected one table: write [{table}] once, and its keys below it"
    if "array" in kinds:
        if isinstance(value, dict):
            return f"expected a list of tables: write [[{table}]] above the keys of each, with two brackets"
        return f"{message}, as in {key} = [{_make_example('int' if isinstance(value, int) else 'str', key, value)}]"
    if kinds[0] not in EXAMPLE_VALUES:
        return message
    example = _make_example(kinds[0], key, value)
    return f"{message}, as in {key} = {f'[{example}]' if in_list else example}"


def _make_example(kind: str, key: str, value: object) -> str:
    """Return the value as it was probably meant, or else any value of this type, for an error message."""
    if isinstance(value, int | float | str | date | time) and not isinstance(value, bool):
        if kind == "str":
            return json.dumps(clean(str(value), limit=60), ensure_ascii=False)
        if kind == "int" and isinstance(value, int):
            return str(value)
    return "8080" if key == "port" else EXAMPLE_VALUES[kind]
