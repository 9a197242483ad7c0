"""Converts the documents of the lease and the holds to values."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from console.api import Activity, Admin, Approval, Bar, Hold, Holder, Lease, LeaseState, SetChange, read_effect

APPROVAL_FIELDS = ("owner", "says", "reason", "since", "by", "agreed")
HOLDER_FIELDS = ("owner", "run", "says", "reason", "since")

LEASE_FILTER = {"_id": "cluster"}
"""The lease is one document."""
OTHER_COLLECTIONS = ("holds", "bars", "approvals")
READ_ALL_PIPELINE: Sequence[Mapping[str, Any]] = [
    {"$match": LEASE_FILTER},
    {"$set": {"at": "$$NOW"}},
    {"$replaceWith": {"of": "lease", "document": "$$ROOT"}},
    *(
        {
            "$unionWith": {
                "coll": name,
                "pipeline": [{"$sort": {"_id": 1}}, {"$replaceWith": {"of": name, "document": "$$ROOT"}}],
            }
        }
        for name in OTHER_COLLECTIONS
    ),
]
"""Reads all collections with one command."""


def parse_state(document: Mapping[str, Any]) -> LeaseState:
    """The lease, by the server's clock."""
    now: datetime | None = document.get("at")
    expires: datetime | None = document.get("expires")
    left_s = (expires - now).total_seconds() if now and expires else 0.0
    return LeaseState(
        fence=int(document.get("fence", 0)),
        rid=str(document.get("rid") or ""),
        holder=_parse_holder(document) if left_s > 0 else None,
        left_s=left_s,
        activity=_read_activity(document),
        before=_parse_holder(document.get("before")),
        last=_parse_holder(document.get("last")),
        set_change=_parse_set_change(document.get("set_change"), now),
    )


def _read_activity(document: Mapping[str, Any]) -> Activity | None:
    """An older console leaves the activity of the previous holder in the document, so the request ID must match."""
    stored = document.get("activity")
    if not stored or stored["rid"] != document.get("rid"):
        return None
    return Activity(str(stored["action"]), str(stored["target"]), read_effect(stored["effect"]))


def _parse_holder(document: Mapping[str, Any] | None) -> Holder | None:
    if not document or not document.get("owner"):
        return None
    return Holder(**{name: document[name] for name in HOLDER_FIELDS})


def _parse_set_change(document: Mapping[str, Any] | None, now: datetime | None) -> SetChange | None:
    if not document or now is None:
        return None
    return SetChange(**document, ago_s=max(0.0, (now - document["at"]).total_seconds()))


def parse_lease(document: Mapping[str, Any], own_rid: str) -> Lease | None:
    """The lease as shown to operators, also if it has expired."""
    state = parse_state(document)
    if (holder := _parse_holder(document)) is None:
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


def parse_approval(document: Mapping[str, Any]) -> Approval:
    fields = {name: document[name] for name in APPROVAL_FIELDS}
    return Approval(id=str(document["_id"]), **fields)


def parse_freeze(document: Mapping[str, Any]) -> Bar:
    return Bar(address=str(document["_id"]), until=document["until"])


def parse_hold(document: Mapping[str, Any]) -> Hold:
    return Hold(
        target=str(document["_id"]),
        admin=Admin(document["admin"]),
        owner=document["owner"],
        reason=document["reason"],
        since=document["since"],
        until=document["until"],
        stopped=bool(document.get("stopped")),  # absent in documents of older consoles
    )
