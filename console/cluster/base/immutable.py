"""Immutable values, with the behaviour of frozen dataclasses.

The classes are created 40 times as fast: as dataclasses, they took a tenth of the time until the Primary is shown.
Copy them with `msgspec.structs.replace`. Plugins may also use `replace`, `fields` and `asdict` of `dataclasses`.
"""

from collections.abc import Callable
from dataclasses import Field, field, fields, make_dataclass
from functools import cache
from inspect import Parameter, get_annotations, signature
from operator import attrgetter
from typing import Annotated, Any, ClassVar, TypeVar, dataclass_transform

import msgspec

T = TypeVar("T")
_UNCOMPARED = "not compared"
Uncompared = Annotated[T, _UNCOMPARED]
"""The type of a field that makes no two values different, such as an age."""

_ANNOTATED = type(Uncompared)


class _DataclassFields:
    """What the functions of `dataclasses` need."""

    def __get__(self, _: object, kind: "type[Immutable]") -> dict[str, Field[Any]]:
        return _dataclass_fields(kind)


@dataclass_transform(frozen_default=True, field_specifiers=(msgspec.field,))
class Immutable(msgspec.Struct, frozen=True):
    """The base of immutable values; fields are declared as in a dataclass."""

    __dataclass_fields__: ClassVar[Any] = _DataclassFields()

    def __init_subclass__(cls, **options: Any) -> None:
        """Compare only some fields if others are `Uncompared`."""
        super().__init_subclass__(**options)
        if any(map(_is_uncompared, get_annotations(cls).values())):
            cls.__eq__ = _equal  # type: ignore[method-assign,assignment]
            cls.__hash__ = _hash  # type: ignore[method-assign,assignment]


def types(kind: type[Immutable]) -> dict[str, Any]:
    """The type of each field."""
    return {name: its.__origin__ if _is_uncompared(its) else its for name, its in _annotations(kind).items()}


@cache
def list_compared_fields(kind: type[Immutable]) -> list[str]:
    """The names of the fields that are not `Uncompared`."""
    return [name for name, annotation in _annotations(kind).items() if not _is_uncompared(annotation)]


def _equal(one: Immutable, other: object) -> bool:
    compared = _compared(type(one))
    return type(one) is type(other) and bool(compared(one) == compared(other))


def _hash(one: Immutable) -> int:
    return hash(_compared(type(one))(one))


@cache
def _compared(kind: type[Immutable]) -> Callable[[Any], Any]:
    return attrgetter(*list_compared_fields(kind))


def _annotations(kind: type[Immutable]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for base in reversed(kind.__mro__):
        found |= get_annotations(base)
    return {name: found[name] for name in kind.__struct_fields__}


def _is_uncompared(its: Any) -> bool:
    return type(its) is _ANNOTATED and _UNCOMPARED in its.__metadata__


@cache
def _dataclass_fields(kind: type[Immutable]) -> dict[str, Field[Any]]:
    its, parameters = types(kind), signature(kind).parameters
    made = []
    for declared in msgspec.structs.fields(kind):
        options: dict[str, Any] = {"kw_only": parameters[declared.name].kind is Parameter.KEYWORD_ONLY}
        if declared.default is not msgspec.NODEFAULT:
            options["default"] = declared.default
        elif declared.default_factory is not msgspec.NODEFAULT:
            options["default_factory"] = declared.default_factory
        made.append((declared.name, its[declared.name], field(**options)))
    return {one.name: one for one in fields(make_dataclass(kind.__name__, made))}
