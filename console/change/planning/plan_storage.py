"""Encodes plans for the journal and decodes them, so that another process or a later version can resume a run.

Stored names are fixed: a renamed class keeps its `tag`, and a renamed field its stored `name`.
"""

from collections.abc import Mapping
from importlib import import_module
from typing import Any

import msgspec

from console.base.values.immutable import Immutable
from console.change.values.plan import Plan
from console.cluster.snapshot.activity import read_effect

TYPE_TAG_KEY = "is"


class PlanDecodeError(Exception):
    """A plan cannot be restored from the journal; the message gives the reason."""


def encode_plan(plan: Plan) -> dict[str, Any]:
    """Plain values under their stored names."""
    data: dict[str, Any] = _encode_value(plan)
    del data["changed_lines"]  # the masking may have missed a secret
    return data


def decode_plan(data: object) -> Plan:
    if not isinstance(data, Mapping):
        raise PlanDecodeError("the journal does not contain the complete plan")
    data = {"hash_version": 1, **data, "effect": read_effect(data.get("effect"), data.get("action"))}
    try:
        return msgspec.convert(data, Plan, dec_hook=_decode_tagged)
    except (msgspec.ValidationError, NotImplementedError, UnicodeEncodeError) as error:  # half a surrogate pair
        raise PlanDecodeError(f"cannot read the plan from the journal: {error}") from None


def index_classes_by_tag(base: type[Any]) -> dict[str, type[Any]]:
    """All operations or all proofs, by their tags."""
    import_module("console.change.planning.registry").load_all_actions()  # which imports each of them
    kinds = [each for kind in base.__subclasses__() for each in (kind, *kind.__subclasses__())]
    return {kind.__struct_config__.tag: kind for kind in kinds}


def _encode_value(value: Any) -> Any:
    if isinstance(value, Immutable):
        tag = str(value.__struct_config__.tag or type(value).__name__)
        fields = zip(value.__struct_encode_fields__, msgspec.structs.astuple(value), strict=True)
        return {TYPE_TAG_KEY: tag, **{name: _encode_value(item) for name, item in fields}}
    if isinstance(value, tuple | list):
        return [_encode_value(item) for item in value]
    if isinstance(value, Mapping):
        return {key: _encode_value(item) for key, item in value.items()}
    return msgspec.to_builtins(value, enc_hook=str.__str__)  # a Reason as plain text


def _decode_tagged(kind: type[Any], data: Any) -> Any:
    classes = index_classes_by_tag(kind)
    tag = str(data.get(TYPE_TAG_KEY)) if isinstance(data, Mapping) else ""
    if tag not in classes:
        raise NotImplementedError(f"this version has no {kind.__name__.lower()} '{tag}'")
    return msgspec.convert(data, classes[tag], dec_hook=_decode_tagged)
