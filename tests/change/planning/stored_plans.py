"""Plans with every kind of operation and proof."""

import types
from collections.abc import Mapping
from datetime import UTC, datetime
from enum import Enum
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.planning.plan_storage import index_classes_by_tag
from console.change.planning.registry import find_action
from console.change.values.operation import Operation, Wait
from console.change.values.plan import Plan
from console.change.values.proof import Proof
from tests.cluster.pictures import calm

OPS, PROOFS = index_classes_by_tag(Operation), index_classes_by_tag(Proof)


def example(kind: Any, of_class: type[Any]) -> Any:
    """A value of a type that is not its default, however it is put together."""
    if kind in (Operation, Proof):
        return Wait() if kind is Operation else example(next(iter(PROOFS.values())), of_class)
    origin, args = get_origin(kind), get_args(kind)
    if origin in (Union, types.UnionType):
        return example(next(one for one in args if one is not type(None)), of_class)
    if origin is Literal:
        return args[-1]
    if origin is tuple:
        return tuple(example(one, of_class) for one in args if one is not Ellipsis)
    if origin is not None and issubclass(origin, Mapping):
        return {example(args[0], of_class): example(args[1], of_class)}
    if isinstance(kind, type) and issubclass(kind, Immutable):
        return built(kind)
    if isinstance(kind, type) and issubclass(kind, Enum):
        return list(kind)[-1]
    plain = {str: "lb1: §", int: 7, float: 2.5, bool: True, datetime: datetime(2026, 1, 2, tzinfo=UTC)}
    assert kind in plain, f"{of_class.__name__} has a field of type {kind}: the journal cannot keep it"
    return plain[kind]


def built(kind: type[Any]) -> Any:
    hints = get_type_hints(kind)
    return kind(**{name: example(hints[name], kind) for name in kind.__struct_fields__})


def plan_with(**parts: Any) -> Plan:
    drain = find_action("drain")
    base = drain.make_plan(calm(), "app2", drain.parse_parameters({}))
    return replace(base, steps=(replace(base.steps[0], **parts),))
