"""Converts the parts of a nested value."""

from collections.abc import Callable
from enum import Enum
from typing import Any

import msgspec
from msgspec.structs import asdict, replace


def map_texts(
    value: Any, convert: Callable[[str], str], convert_struct: Callable[[Any], Any] = lambda struct: struct
) -> Any:
    """Return a copy of a nested value in which `convert` has been applied to each text, except to enum members.

    `convert_struct` is applied to each struct before its fields are converted.
    """
    match value:
        case str() if not isinstance(value, Enum):
            return convert(value)
        case msgspec.Struct():
            fields = asdict(convert_struct(value))
            return replace(value, **map_texts(fields, convert, convert_struct))
        case tuple() | list():
            return tuple(map_texts(item, convert, convert_struct) for item in value)
        case dict():
            return {key: map_texts(item, convert, convert_struct) for key, item in value.items()}
    return value
