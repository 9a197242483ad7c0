"""Decodes TOML tables into structs; errors name the path, what was expected and the nearest key."""

import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any, TypeVar, get_args, get_type_hints

import msgspec
from msgspec import inspect

from console.cluster.text import meant
from console.ports.toml.typed import ALIASES, UnknownValue, understood
from console.ports.toml.wrong_type import expected

T = TypeVar("T")


class Mistake(Exception):
    """A value in a file is invalid; the message begins with its path."""

    def __init__(self, path: str, says: str) -> None:
        super().__init__(f"{path}: {says}")
        self.path = path
        self.says = says


def convert(raw: object, into: type[T], at: str, hook: Callable[[type, Any], Any] | None = None) -> T:
    """Decode into a struct; `hook` decodes values of other types. Raises Mistake."""
    with suppress(msgspec.ValidationError):
        return msgspec.convert(raw, into, dec_hook=hook)
    try:
        return msgspec.convert(understood(raw, into, at), into, dec_hook=hook, strict=False)
    except UnknownValue as error:
        raise Mistake(error.path, str(error)) from None
    except msgspec.ValidationError as error:
        path, says = _explained(str(error), raw, into, at)
        raise Mistake(path, says) from None


def spell_as_written(path: str, raw: object) -> str:
    """A path such as `$.stages[0].says`, ending with the alias of its key if the file uses one."""
    parent, _, key = path.rpartition(".")
    with suppress(LookupError, TypeError):  # the path leads to no table
        table = _value_at(raw, parent)
        return next((f"{parent}.{name}" for name in (key, *ALIASES.get(key, ())) if name in table), path)
    return path


def _explained(message: str, raw: object, into: type, at: str) -> tuple[str, str]:
    """The path and the problem, from msgspec's error message."""
    what, _, where = message.partition(" - at `")
    where = spell_as_written(where.rstrip("`"), raw)
    path = at + where.removeprefix("$")
    if unknown := re.fullmatch(r"Object contains unknown field `(.*)`", what):
        key, names = unknown[1], _keys_at(into, where)
        if key in _field_names(into):  # TOML adds a key to the table above it
            hint = "it belongs to another table; a key of the whole file must be above the first table"
        else:
            aliases = [alias for name in names for alias in ALIASES.get(name, ())]
            hint = meant(key, [*names, *aliases]).rstrip() or f"known keys are: {', '.join(names)}"
        return f"{path}.{key}", f"unknown key; {hint}"
    if missing := re.fullmatch(r"Object missing required field `(.*)`", what):
        return f"{path}.{missing[1]}", "missing; it is required"
    if wrong := re.fullmatch(r"Expected `(.+)`, got `.+`", what):
        return path, expected(wrong[1].split(" | "), path, _value_at(raw, where))
    if limit := re.fullmatch(r"Expected `(?:int|float)` ([<>]=) (.+)", what):
        return path, f"expected at {'least' if limit[1] == '>=' else 'most'} {limit[2].removesuffix('.0')}"
    what = what.replace("`", "").replace("Expected", "expected", 1)
    return path, f"{what[:1].lower()}{what[1:]}"


def _value_at(raw: Any, path: str) -> Any:
    """The value at msgspec's path, such as `$.nodes[0].port`; None below a key that it does not name."""
    if "[...]" in path:
        return None
    for key, index in re.findall(r"\.([^.\[`]+)|\[(\d+)\]", path):
        raw = raw[key] if key else raw[int(index)]
    return raw


def _keys_at(into: type, path: str) -> list[str]:
    """The keys of the table at msgspec's path, such as `$.nodes[0]`."""
    kind = msgspec.inspect.type_info(into)
    for key in re.findall(r"\.([^.\[`]+)", path):
        if isinstance(kind, inspect.StructType):
            kind = next(field.type for field in kind.fields if field.encode_name == key)
        while isinstance(kind, inspect.ListType | inspect.UnionType):
            types = [kind.item_type] if isinstance(kind, inspect.ListType) else kind.types
            kind = next((one for one in types if not isinstance(one, inspect.NoneType)), types[0])
    return sorted(field.encode_name for field in kind.fields) if isinstance(kind, inspect.StructType) else []


def _field_names(into: type, known: frozenset[type] = frozenset()) -> set[str]:
    """Every key of the struct and of the structs within it."""
    names: set[str] = set()
    if issubclass(into, msgspec.Struct):
        names |= {field.encode_name for field in msgspec.structs.fields(into)}
    for hint in get_type_hints(into).values():
        for inner in (hint, *get_args(hint)):
            if isinstance(inner, type) and issubclass(inner, msgspec.Struct) and inner not in known:
                names |= _field_names(inner, known | {into, inner})
    return names
