"""Decodes TOML tables into structs; errors name the path, what was expected and the nearest key."""

import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any, TypeVar, get_args, get_type_hints

import msgspec
from msgspec import inspect

from console.cluster.text import format_name_suggestion
from console.ports.toml.coercion import KEY_ALIASES, UnknownValueError, coerce_values
from console.ports.toml.wrong_type import describe_expected_type

DecodedT = TypeVar("DecodedT")


class InvalidValueError(Exception):
    """A value in a file is invalid; the message begins with its path."""

    def __init__(self, path: str, message: str) -> None:
        super().__init__(f"{path}: {message}")
        self.path = path
        self.message = message


def decode_table(
    raw: object, target: type[DecodedT], prefix: str, hook: Callable[[type, Any], Any] | None = None
) -> DecodedT:
    """Decode into a struct; `hook` decodes values of other types. Raises InvalidValueError."""
    with suppress(msgspec.ValidationError):
        return msgspec.convert(raw, target, dec_hook=hook)
    try:
        return msgspec.convert(coerce_values(raw, target, prefix), target, dec_hook=hook, strict=False)
    except UnknownValueError as error:
        raise InvalidValueError(error.path, str(error)) from None
    except msgspec.ValidationError as error:
        path, message = _explain_error(str(error), raw, target, prefix)
        raise InvalidValueError(path, message) from None


def restore_key_alias(path: str, raw: object) -> str:
    """A path such as `$.stages[0].says`, ending with the alias of its key if the file uses one."""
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
        key, names = unknown[1], _list_keys(target, location)
        if key in _collect_keys(target):  # TOML adds a key to the table above it
            hint = "it belongs to another table; a key of the whole file must be above the first table"
        else:
            aliases = [alias for name in names for alias in KEY_ALIASES.get(name, ())]
            hint = format_name_suggestion(key, [*names, *aliases]).rstrip() or f"known keys are: {', '.join(names)}"
        return f"{path}.{key}", f"unknown key; {hint}"
    if missing := re.fullmatch(r"Object missing required field `(.*)`", problem):
        return f"{path}.{missing[1]}", "missing; it is required"
    if wrong := re.fullmatch(r"Expected `(.+)`, got `.+`", problem):
        return path, describe_expected_type(wrong[1].split(" | "), path, _get_value(raw, location))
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
    kind = msgspec.inspect.type_info(target)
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
