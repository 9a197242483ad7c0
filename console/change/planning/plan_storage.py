"""Encodes plans for the journal and decodes them, so that another process or a later version can resume a run.

Stored names are fixed: a renamed class keeps its `tag`, and a renamed attribute gets a line in ATTRIBUTES.
"""

from collections.abc import Mapping
from importlib import import_module
from typing import Any

import msgspec

from console.change.model.plan import Plan
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot.activity import read_effect

TAG = "is"

ATTRIBUTES: Mapping[str, Mapping[str, str]] = {"Step": {"stops_rollback": "bears"}}
"""By tag, the stored names of attributes that were renamed since they were first stored."""


class NotStored(Exception):
    """A plan cannot be restored from the journal; the message gives the reason."""


def encoded(plan: Plan) -> dict[str, Any]:
    """Plain values under their stored names."""
    data: dict[str, Any] = _plain(plan)
    return data


def decoded(data: object) -> Plan:
    """Restore a plan. Raises NotStored."""
    if not isinstance(data, Mapping):
        raise NotStored("the journal does not contain the complete plan")
    if isinstance(data, Mapping):
        data = {**data, "effect": read_effect(data.get("effect"), data.get("action"))}
    try:
        return msgspec.convert(_with_attributes({"hash_version": 1, **data}), Plan, dec_hook=_of_kind)
    except (msgspec.ValidationError, NotImplementedError, UnicodeEncodeError) as error:  # half a surrogate pair
        raise NotStored(f"cannot read the plan from the journal: {error}") from None


def list_tagged(base: type[Any]) -> dict[str, type[Any]]:
    """All operations or all proofs, by their tags."""
    import_module("console.change.planning.registry")  # which imports each of them
    return {kind.__struct_config__.tag: kind for kind in base.__subclasses__()}


def _plain(value: Any) -> Any:
    if isinstance(value, Immutable):
        tag = str(value.__struct_config__.tag or type(value).__name__)
        stored = ATTRIBUTES.get(tag, {})
        own = {stored.get(name, name): _plain(getattr(value, name)) for name in value.__struct_fields__}
        return {TAG: tag, **own}
    if isinstance(value, tuple | list):
        return [_plain(item) for item in value]
    if isinstance(value, Mapping):
        return {key: _plain(item) for key, item in value.items()}
    return msgspec.to_builtins(value, enc_hook=str.__str__)  # a Reason as plain text


def _with_attributes(data: Any) -> Any:
    """The same values under the current attribute names."""
    if isinstance(data, list):
        return [_with_attributes(item) for item in data]
    if isinstance(data, Mapping):
        renamed = {stored: name for name, stored in ATTRIBUTES.get(str(data.get(TAG)), {}).items()}
        return {renamed.get(key, key): _with_attributes(item) for key, item in data.items()}
    return data


def _of_kind(kind: type[Any], data: Any) -> Any:
    known = list_tagged(kind)
    tag = str(data.get(TAG)) if isinstance(data, Mapping) else ""
    if tag not in known:
        raise NotImplementedError(f"this version has no {kind.__name__.lower()} '{tag}'")
    return msgspec.convert(data, known[tag], dec_hook=_of_kind)
