"""Encodes plans for the journal and decodes them, so that another process or a later version can resume a run.

Stored names are fixed. If a class or an attribute is renamed in the code, its line here keeps the stored name.
"""

from collections.abc import Mapping
from typing import Any

import msgspec

from console.change.members.configuration_proofs import ConfigurationIs, Outside, StaysSecondary, Synced
from console.change.members.election_proofs import CanHandOver, NewPrimary
from console.change.members.operations import ForceReconfigure, Freeze, Reconfigure, StepDown
from console.change.model.operation import Op, Wait
from console.change.model.plan import Plan
from console.change.model.proof import Proof
from console.change.nodes.operations import Resize, TurnService
from console.change.nodes.proofs import Answers, Healthy, Rejoined, Replicates, ServiceIs, SizeIs, Spared
from console.change.pools.configuration_operations import WriteLines
from console.change.pools.configuration_proofs import LinesRead, LinesUndone
from console.change.pools.join_proofs import Gone, Passes, ServesWell, Stands
from console.change.pools.operations import (
    AddServers,
    BackendServer,
    DeleteServers,
    EndSessions,
    SetAdmin,
    SetWeights,
)
from console.change.pools.proofs import AdminIs, NoSessions, Serves, WeightIs
from console.cluster.base.immutable import Immutable

TAG = "is"

OPERATIONS: Mapping[str, type[Any]] = {
    "AddServers": AddServers,
    "DeleteServers": DeleteServers,
    "EndSessions": EndSessions,
    "ForceReconfigure": ForceReconfigure,
    "Freeze": Freeze,
    "Reconfigure": Reconfigure,
    "Resize": Resize,
    "SetAdmin": SetAdmin,
    "SetWeights": SetWeights,
    "StepDown": StepDown,
    "TurnService": TurnService,
    "Wait": Wait,
    "WriteLines": WriteLines,
}
PROOFS: Mapping[str, type[Any]] = {
    "AdminIs": AdminIs,
    "Answers": Answers,
    "CanHandOver": CanHandOver,
    "ConfigurationIs": ConfigurationIs,
    "Gone": Gone,
    "Healthy": Healthy,
    "LinesRead": LinesRead,
    "LinesUndone": LinesUndone,
    "NewPrimary": NewPrimary,
    "NoSessions": NoSessions,
    "Outside": Outside,
    "Passes": Passes,
    "Rejoined": Rejoined,
    "Replicates": Replicates,
    "Serves": Serves,
    "ServesWell": ServesWell,
    "ServiceIs": ServiceIs,
    "SizeIs": SizeIs,
    "Spared": Spared,
    "Stands": Stands,
    "StaysSecondary": StaysSecondary,
    "Synced": Synced,
    "WeightIs": WeightIs,
}
KINDS: Mapping[type[Any], Mapping[str, type[Any]]] = {Op: OPERATIONS, Proof: PROOFS}
"""The classes that a field of this type may hold, by their stored names."""
PARTS: Mapping[str, type[Any]] = {"Place": BackendServer}
"""Other classes in a plan, where their stored name is not that of the class."""
TAGS = {kind: tag for known in (*KINDS.values(), PARTS) for tag, kind in known.items()}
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
    if data is None:
        raise NotStored("the journal does not contain the complete plan")
    try:
        return msgspec.convert(_with_attributes(data), Plan, dec_hook=_of_kind)
    except (msgspec.ValidationError, NotImplementedError, UnicodeEncodeError) as error:  # half a surrogate pair
        raise NotStored(f"cannot read the plan from the journal: {error}") from None


def _plain(value: Any) -> Any:
    if isinstance(value, Immutable):
        tag = TAGS.get(type(value), type(value).__name__)  # nothing reads the tags of other classes
        stored = ATTRIBUTES.get(tag, {})
        own = {stored.get(name, name): _plain(getattr(value, name)) for name in value.__struct_fields__}
        return {TAG: tag, **own}
    if isinstance(value, tuple | list):
        return [_plain(item) for item in value]
    if isinstance(value, Mapping):
        return {key: _plain(item) for key, item in value.items()}
    return msgspec.to_builtins(value)


def _with_attributes(data: Any) -> Any:
    """The same values under the current attribute names."""
    if isinstance(data, list):
        return [_with_attributes(item) for item in data]
    if isinstance(data, Mapping):
        renamed = {stored: name for name, stored in ATTRIBUTES.get(str(data.get(TAG)), {}).items()}
        return {renamed.get(key, key): _with_attributes(item) for key, item in data.items()}
    return data


def _of_kind(kind: type[Any], data: Any) -> Any:
    known = KINDS.get(kind)
    if known is None:
        raise NotImplementedError(f"no rule to decode {kind.__name__}")
    tag = str(data.get(TAG)) if isinstance(data, Mapping) else ""
    if tag not in known:
        raise NotImplementedError(f"this version has no {kind.__name__.lower()} '{tag}'")
    return msgspec.convert(data, known[tag], dec_hook=_of_kind)
