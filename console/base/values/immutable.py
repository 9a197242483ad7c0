"""Immutable values, which are declared like frozen dataclasses.

The classes are created 40 times as fast: as dataclasses, they took a tenth of the time until the Primary is shown.
Copy them with `msgspec.structs.replace`.
"""

from annotationlib import Format, get_annotations
from collections.abc import Callable
from functools import cache
from operator import attrgetter
from typing import Annotated, Any, TypeVar, dataclass_transform

import msgspec

FieldT = TypeVar("FieldT")
_UNCOMPARED = "not compared"
Uncompared = Annotated[FieldT, _UNCOMPARED]
"""Marks a field that `==` and `hash` ignore, such as an age."""

_ANNOTATED_TYPE = type(Uncompared)


@dataclass_transform(frozen_default=True, field_specifiers=(msgspec.field,))
class Immutable(msgspec.Struct, frozen=True):
    """The base of immutable values; fields are declared as in a dataclass."""

    def __init_subclass__(cls, **options: Any) -> None:
        """Compare only some fields if others are `Uncompared`."""
        super().__init_subclass__(**options)
        if any(map(_is_uncompared, get_annotations(cls, format=Format.FORWARDREF).values())):
            cls.__eq__ = _is_equal  # type: ignore[method-assign,assignment]
            cls.__hash__ = _hash  # type: ignore[method-assign,assignment]


def get_field_types(kind: type[Immutable]) -> dict[str, Any]:
    """Return the type of each field by name, without the mark `Uncompared`."""
    return {
        name: hint.__origin__ if _is_uncompared(hint) else hint for name, hint in _collect_annotations(kind).items()
    }


@cache
def list_compared_fields(kind: type[Immutable]) -> list[str]:
    """The names of the fields that are not `Uncompared`."""
    return [name for name, annotation in _collect_annotations(kind).items() if not _is_uncompared(annotation)]


def _is_equal(value: Immutable, other: object) -> bool:
    key = _make_comparison_key(type(value))
    return type(value) is type(other) and bool(key(value) == key(other))


def _hash(value: Immutable) -> int:
    return hash(_make_comparison_key(type(value))(value))


@cache
def _make_comparison_key(kind: type[Immutable]) -> Callable[[Any], Any]:
    return attrgetter(*list_compared_fields(kind))


def _collect_annotations(kind: type[Immutable]) -> dict[str, Any]:
    annotations: dict[str, Any] = {}
    for base in reversed(kind.__mro__):
        annotations |= get_annotations(base)
    return {name: annotations[name] for name in kind.__struct_fields__}


def _is_uncompared(hint: Any) -> bool:
    return type(hint) is _ANNOTATED_TYPE and _UNCOMPARED in hint.__metadata__
