"""Converts the documents of the lease and the holds to values."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from console.api import Activity, Admin, Approval, Bar, Hold, Holder, Lease, LeaseState, SetChange, read_effect

APPROVAL_FIELDS = ("owner", "says", "reason", "since", "by", "agreed")
HOLDER_FIELDS = ("owner", "run", "says", "reason", "since")

ONLY = {"_id": "cluster"}
"""The lease is one document."""
BESIDE = ("holds", "bars", "approvals")
"""The other collections."""
EVERYTHING: Sequence[Mapping[str, Any]] = [
    {"$match": ONLY},
    {"$set": {"at": "$$NOW"}},
    {"$replaceWith": {"of": "lease", "document": "$$ROOT"}},
    *(
        {
            "$unionWith": {
                "coll": name,
                "pipeline": [{"$sort": {"_id": 1}}, {"$replaceWith": {"of": name, "document": "$$ROOT"}}],
            }
        }
        for name in BESIDE
    ),
]
"""Reads all collections with one command."""


def state_of(document: Mapping[str, Any]) -> LeaseState:
    """The lease, by the server's clock."""
    at: datetime | None = document.get("at")
    expires: datetime | None = document.get("expires")
    left_s = (expires - at).total_seconds() if at and expires else 0.0
    return LeaseState(
        fence=int(document.get("fence", 0)),
        rid=str(document.get("rid") or ""),
        holder=_holder(document) if left_s > 0 else None,
        left_s=left_s,
        activity=_read_activity(document),
        before=_holder(document.get("before")),
        last=_holder(document.get("last")),
        set_change=_set_change(document.get("set_change"), at),
    )


def _read_activity(document: Mapping[str, Any]) -> Activity | None:
    """An older console leaves the activity of the previous holder in the document, so the request ID must match."""
    stored = document.get("activity")
    if not stored or stored["rid"] != document.get("rid"):
        return None
    return Activity(str(stored["action"]), str(stored["target"]), read_effect(stored["effect"]))


def _holder(document: Mapping[str, Any] | None) -> Holder | None:
    if not document or not document.get("owner"):
        return None
    return Holder(**{name: document[name] for name in HOLDER_FIELDS})


def _set_change(document: Mapping[str, Any] | None, at: datetime | None) -> SetChange | None:
    if not document or at is None:
        return None
    return SetChange(**document, ago_s=max(0.0, (at - document["at"]).total_seconds()))


def lease_of(document: Mapping[str, Any], own_rid: str) -> Lease | None:
    """The lease as shown to operators, also if it has expired."""
    state = state_of(document)
    if (holder := _holder(document)) is None:
        return None
    return Lease(
        owner=holder.owner,
        run=holder.run,
        says=holder.says,
        activity=state.activity,
        reason=holder.reason,
        fence=state.fence,
        ours=state.rid == own_rid,
        left_s=state.left_s,
    )


def approval_of(document: Mapping[str, Any]) -> Approval:
    """One request for approval by another operator."""
    fields = {name: document[name] for name in APPROVAL_FIELDS}
    return Approval(id=str(document["_id"]), **fields)


def bar_of(document: Mapping[str, Any]) -> Bar:
    """One frozen member, which does not seek election."""
    return Bar(address=str(document["_id"]), until=document["until"])


def hold_of(document: Mapping[str, Any]) -> Hold:
    """One server that is out of service, with its hold."""
    return Hold(
        target=str(document["_id"]),
        admin=Admin(document["admin"]),
        owner=document["owner"],
        reason=document["reason"],
        since=document["since"],
        until=document["until"],
        stopped=bool(document.get("stopped")),  # absent in documents of older consoles
    )
