"""Converts the documents of the lease and the holds to values."""

from collections.abc import Sequence
from datetime import datetime

from console import api

from .configuration import Document

APPROVAL_FIELDS = ("owner", "says", "reason", "since", "by", "agreed")
HOLDER_FIELDS = ("owner", "run", "says", "reason", "since")
PRIORITY_HOLD_FIELDS = ("address", "original_priority", "lowered_priority", "owner", "reason", "since")
PRIORITY_HOLD_ID_PREFIX = "priority/"

LEASE_FILTER = {"_id": "cluster"}
"""The filter for the one document that is the lease."""
NON_LEASE_COLLECTIONS = ("holds", "bars", "approvals")
LEASE_VIEW_PIPELINE: Sequence[Document] = [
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
        for name in NON_LEASE_COLLECTIONS
    ),
]
"""Reads all collections with one command."""


def parse_lease_view(rows: Sequence[Document], own_rid: str) -> api.LeaseView:
    """The view from the rows that LEASE_VIEW_PIPELINE returns."""
    stored = {
        name: [row["document"] for row in rows if row["of"] == name] for name in ("lease", *NON_LEASE_COLLECTIONS)
    }
    document: Document = next(iter(stored["lease"]), {})
    state = parse_lease_state(document)
    lease = parse_lease(document, own_rid)
    return api.LeaseView(
        health=api.Health.UP,
        lease=lease if state.holder else None,
        expired=None if state.holder else lease,
        holds=tuple(map(parse_hold, stored["holds"])),
        bars=tuple(parse_freeze(bar) for bar in stored["bars"] if "priority_hold" not in bar),
        priority_holds=tuple(_parse_priority_hold(bar) for bar in stored["bars"] if "priority_hold" in bar),
        approvals=tuple(map(parse_approval, stored["approvals"])),
        set_change=state.set_change,
    )


def parse_lease_state(document: Document) -> api.LeaseState:
    """The lease, by the server's clock."""
    now: datetime | None = document.get("at")
    expires: datetime | None = document.get("expires")
    left_s = (expires - now).total_seconds() if now and expires else 0.0
    return api.LeaseState(
        fence=int(document.get("fence", 0)),
        rid=str(document.get("rid") or ""),
        holder=_parse_holder(document) if left_s > 0 else None,
        left_s=left_s,
        activity=_read_activity(document),
        before=_parse_holder(document.get("before")),
        last=_parse_holder(document.get("last")),
        set_change=_parse_set_change(document.get("set_change"), now),
    )


def _read_activity(document: Document) -> api.Activity | None:
    """The stored activity, unless it is that of a previous holder, with another request ID."""
    stored = document.get("activity")
    if not stored or stored["rid"] != document.get("rid"):
        return None
    return api.Activity(str(stored["action"]), str(stored["target"]), api.read_effect(stored["effect"]))


def _parse_holder(document: Document | None) -> api.Holder | None:
    if not document or not document.get("owner"):
        return None
    return api.Holder(**{name: document[name] for name in HOLDER_FIELDS})


def _parse_set_change(document: Document | None, now: datetime | None) -> api.SetChange | None:
    if not document or now is None:
        return None
    return api.SetChange(**document, ago_s=max(0.0, (now - document["at"]).total_seconds()))


def parse_lease(document: Document, own_rid: str) -> api.Lease | None:
    """The lease as shown to operators, also if it has expired."""
    state = parse_lease_state(document)
    if (holder := _parse_holder(document)) is None:
        return None
    return api.Lease(
        owner=holder.owner,
        run=holder.run,
        says=holder.says,
        activity=state.activity,
        reason=holder.reason,
        fence=state.fence,
        ours=state.rid == own_rid,
        left_s=state.left_s,
    )


def parse_approval(document: Document) -> api.Approval:
    fields = {name: document[name] for name in APPROVAL_FIELDS}
    return api.Approval(id=str(document["_id"]), **fields)


def parse_freeze(document: Document) -> api.Bar:
    return api.Bar(address=str(document["_id"]), until=document["until"])


def _parse_priority_hold(document: Document) -> api.PriorityHold:
    stored = document["priority_hold"]
    required = {name: stored[name] for name in PRIORITY_HOLD_FIELDS}
    return api.PriorityHold(
        **required,
        earlier_lowered_priority=stored.get("earlier_lowered_priority"),
        ends_with_start=bool(stored.get("ends_with_start")),
    )


def parse_hold(document: Document) -> api.Hold:
    stop = document.get("later_stop")
    return api.Hold(
        target=str(document["_id"]),
        admin=api.Admin(document["admin"]),
        owner=document["owner"],
        reason=document["reason"],
        since=document["since"],
        until=document["until"],
        stopped=bool(document.get("stopped")),  # absent in documents of older consoles
        later_stop=api.PlannedStop(owner=stop["owner"], reason=stop["reason"], since=stop["since"]) if stop else None,
        fault=str(document.get("fault", "")),
        is_downtime=bool(document.get("downtime")),
        is_persisted=bool(document.get("persisted")),
        dns_backends=tuple(map(str, document.get("dns_backends", ()))),
        key_marks=tuple(map(str, document.get("key_marks", ()))),
    )
