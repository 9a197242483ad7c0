"""The lease and the holds, stored in the replica set with majority writes and the server's clock."""

import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager, suppress
from datetime import datetime
from typing import Any

import pymongo
from bson.codec_options import CodecOptions
from bson.errors import BSONError
from msgspec import to_builtins
from msgspec.structs import asdict, replace
from pymongo import ReturnDocument, UpdateOne
from pymongo.errors import PyMongoError, ServerSelectionTimeoutError
from pymongo.read_concern import ReadConcern
from pymongo.write_concern import WriteConcern

from console import api

from . import errors, shared_documents
from .kept_client import KeptClient
from .lease_documents import (
    APPROVAL_FIELDS,
    HOLDER_FIELDS,
    LEASE_FILTER,
    LEASE_VIEW_PIPELINE,
    PRIORITY_HOLD_ID_PREFIX,
    parse_lease_state,
    parse_lease_view,
)
from .shared_documents import Collection

DATABASE = "watchkeeper"
CALL_TIMEOUT_S = 4.0
"""Time limit in seconds: a majority acknowledgement is slow on a busy machine, and no screen waits for it."""
READ_BACK_TIMEOUT_S = 3.0
"""Seconds to read back the result after a lost answer; a planned election takes about 1 s."""
RETRY_DELAY_S = 0.1
PAUSE_AFTER_REFUSAL_S = 60.0
"""The pause after the monitoring user was refused a read of the lease. Each refusal is a line in the server's log."""

ClientGetter = Callable[[str], Awaitable[KeptClient]]
Document = dict[str, Any]

NO_OWNER_EXPR = {"$eq": [{"$ifNull": ["$owner", None]}, None]}
HOLDER_EXPR = {name: f"${name}" for name in HOLDER_FIELDS}


class MongoLease:
    """The store of the lease and the holds: one document for the lease, and one per server for the holds."""

    def __init__(
        self,
        find_primary: Callable[[], Awaitable[str | None]],
        get_client: ClientGetter,
        user: str,
        build_grant: Callable[[], str],
        count_copies: Callable[[str], int | None],
    ) -> None:
        """Prepare the store. `count_copies` is `count_remaining_copies` for the Primary with the given address."""
        self._count_copies = count_copies
        self._find_primary = find_primary
        self._get_client = get_client
        self._user = user
        self._build_grant = build_grant
        self._reads = api.TaskOwner()
        self._reader: MongoLease | None = None
        self._reader_paused_until_s = 0.0
        self._own_rid = ""
        """The request ID of the newest lease granted to this console."""

    def set_read_only_client_factory(self, get_client: ClientGetter) -> None:
        """Read with this client if the operator's fails, so that the monitoring user still sees other consoles."""
        self._reader = MongoLease(self._find_primary, get_client, self._user, self._build_grant, self._count_copies)

    async def look(self) -> api.LeaseView:
        """The lease, holds, freezes and approvals, with one majority read; on failure, the reason.

        The call itself is never cancelled, because PyMongo turns a cancellation into a different error.
        """
        return await self._reads.run_shielded(self._read_view())

    async def _read_view(self) -> api.LeaseView:
        try:
            async with self._open_collection("lease", is_read=True) as leases:
                rows = [row async for row in await leases.aggregate(LEASE_VIEW_PIPELINE)]
                return parse_lease_view(rows, self._own_rid)
        except (api.Refused, api.Unclear) as error:
            reason = error.reason
        if self._reader and time.monotonic() >= self._reader_paused_until_s:
            view = await self._reader.look()
            if view.health is api.Health.UP:
                return replace(view, health=api.Health.UNKNOWN, reason=reason, is_read_only=True)
            if view.reason.code in (api.ReasonCode.MISSING_ROLE, api.ReasonCode.LOGIN_REFUSED):
                self._reader_paused_until_s = time.monotonic() + PAUSE_AFTER_REFUSAL_S
        return api.LeaseView(health=api.Health.UNKNOWN, reason=reason)

    async def acquire(self, claim: api.Claim) -> api.LeaseState:
        has_died = {"$in": ["$run", _to_literal(list(claim.takes_over))]}
        free = {"$or": [NO_OWNER_EXPR, {"$lte": ["$expires", "$$NOW"]}, has_died]}
        granted = {
            "fence": {"$add": [{"$ifNull": ["$fence", 0]}, 1]},
            "before": {"$cond": [NO_OWNER_EXPR, None, HOLDER_EXPR]},
            **{name: _to_literal(getattr(claim, name)) for name in ("owner", "run", "rid", "says", "reason")},
            "activity": _to_literal(claim.activity and {**to_builtins(claim.activity), "rid": claim.rid}),
            "since": "$$NOW",
            "expires": _from_now(claim.ttl_s),
        }
        update: list[Document] = [
            {"$set": {"free": free}},
            {"$replaceWith": {"$cond": ["$free", {"$mergeObjects": ["$$ROOT", granted]}, "$$ROOT"]}},
            {"$set": {"at": "$$NOW"}},
            {"$unset": "free"},
        ]
        state = await self._update(LEASE_FILTER, update, upsert=True)
        if state.rid == claim.rid:
            self._own_rid = claim.rid
        elif state.holder is None:
            raise api.Unclear("the answer to the lease request was lost, and the lease is not held")
        return state

    async def renew(self, rid: str, *, ttl_s: float, says: str, changes_set: str = "") -> api.LeaseState:
        """Extend the lease if its request ID is unchanged, even if it has expired."""
        return await self._update({**LEASE_FILTER, "rid": rid}, _make_renewal(ttl_s, says, changes_set))

    async def renew_with_document(
        self, rid: str, document: api.SharedDocument, *, ttl_s: float, says: str, changes_set: str = ""
    ) -> bool:
        renewal = UpdateOne({**LEASE_FILTER, "rid": rid}, _make_renewal(ttl_s, says, changes_set))
        async with self._open_collection("lease") as leases:
            return await shared_documents.write_document(leases, document, renewal)

    async def release(self, rid: str) -> None:
        finished = {"$mergeObjects": ["$set_change", {"finished": True, "at": "$$NOW"}]}
        own = {"$eq": ["$set_change.run", "$run"]}
        fields = {
            "last": HOLDER_EXPR,
            "set_change": {"$cond": [own, finished, "$set_change"]},
            **{"owner": None, "rid": None, "expires": "$$NOW", "at": "$$NOW"},
        }
        async with self._open_collection("lease") as leases:
            await leases.update_one({**LEASE_FILTER, "rid": rid}, [{"$set": fields}])

    async def hold(self, hold: api.Hold) -> None:
        fields = {"admin": str(hold.admin), "owner": hold.owner, "reason": hold.reason, "stopped": hold.stopped}
        times = {"since": hold.since, "until": hold.until}
        stop = {"later_stop": asdict(hold.later_stop)} if hold.later_stop else {}
        optional = {
            "fault": hold.fault,
            "downtime": hold.is_downtime,
            "persisted": hold.is_persisted,
            "dns_backends": hold.dns_backends,
            "key_marks": hold.key_marks,
        }
        marks = {name: value for name, value in optional.items() if value}
        async with self._open_collection("holds") as holds:
            await holds.replace_one({"_id": hold.target}, fields | times | stop | marks, upsert=True)

    async def bar(self, address: str, until: datetime | None) -> None:
        async with self._open_collection("bars") as bars:
            if until is None:
                await bars.delete_one({"_id": address})
            else:
                await bars.replace_one({"_id": address}, {"until": until}, upsert=True)

    async def write_priority_hold(self, hold: api.PriorityHold) -> None:
        """Store the hold in the form of an expired freeze, because the printed roles allow that collection."""
        document = {"until": hold.since, "priority_hold": asdict(hold)}
        async with self._open_collection("bars") as bars:
            await bars.replace_one({"_id": PRIORITY_HOLD_ID_PREFIX + hold.address}, document, upsert=True)

    async def delete_priority_hold(self, address: str) -> None:
        async with self._open_collection("bars") as bars:
            await bars.delete_one({"_id": PRIORITY_HOLD_ID_PREFIX + address})

    async def ask(self, approval: api.Approval) -> None:
        fields = {name: getattr(approval, name) for name in APPROVAL_FIELDS}
        async with self._open_collection("approvals") as approvals:
            await approvals.replace_one({"_id": approval.id}, fields, upsert=True)

    async def agree(self, id: str, by: str, *, agreed: bool) -> None:
        async with self._open_collection("approvals") as approvals:
            await approvals.update_one({"_id": id}, {"$set": {"by": by, "agreed": agreed}})

    async def forget(self, id: str) -> None:
        async with self._open_collection("approvals") as approvals:
            await approvals.delete_one({"_id": id})

    async def let_go(self, target: str) -> None:
        async with self._open_collection("holds") as holds:
            await holds.delete_one({"_id": target})

    async def list_documents(self, max_age_s: float | None = None) -> list[api.SharedDocument]:
        return await self._read_documents(lambda leases: shared_documents.list_documents(leases, max_age_s))

    async def read_document(self, key: str) -> api.SharedDocument | None:
        return await self._read_documents(lambda leases: shared_documents.read_document(leases, key))

    async def write_document(self, document: api.SharedDocument) -> bool:
        async with self._open_collection("lease") as leases:
            return await shared_documents.write_document(leases, document)

    async def close(self) -> None:
        """Wait for the current reads."""
        try:
            await self._reads.finish()
        finally:
            if self._reader:
                await self._reader.close()

    async def _read_documents[ResultT](self, read: Callable[[Collection], Awaitable[ResultT]]) -> ResultT:
        try:
            async with self._open_collection("lease", is_read=True) as leases:
                return await read(leases)
        except api.Refused:
            if self._reader is None or time.monotonic() < self._reader_paused_until_s:
                raise
        return await self._reader._read_documents(read)

    async def _update(self, query: Document, update: list[Document], *, upsert: bool = False) -> api.LeaseState:
        """Send an update once; after a lost answer, read the result back instead of repeating the update."""
        try:
            async with self._open_collection("lease") as leases:
                document = await leases.find_one_and_update(
                    query, update, upsert=upsert, return_document=ReturnDocument.AFTER
                )
                return parse_lease_state(document if document else await _read(leases))
        except api.Unclear as error:
            return await self._read_back(error)

    async def _read_back(self, error: api.Unclear) -> api.LeaseState:
        async def read_state() -> api.LeaseState | None:
            with suppress(api.Refused, api.Unclear):
                async with self._open_collection("lease") as leases:
                    return parse_lease_state(await _read(leases))
            return None

        state = await api.wait_until(read_state, READ_BACK_TIMEOUT_S, holds=bool, interval_s=RETRY_DELAY_S)
        if state is None:
            raise error
        return state

    @asynccontextmanager
    async def _open_collection(self, name: str, *, is_read: bool = False) -> AsyncIterator[Collection]:
        """A collection on the Primary, for one call. Raises Refused or Unclear."""
        address = await self._find_primary()
        if address is None:
            raise api.Refused("no Primary found")
        kept = await self._get_client(address)
        copies = self._count_copies(address)
        database = kept.client.get_database(
            DATABASE,
            codec_options=CodecOptions(tz_aware=True),
            read_concern=ReadConcern("local" if copies else "majority"),
            write_concern=WriteConcern(copies or "majority"),
        )
        try:
            async with kept.turns.take():
                with pymongo.timeout(CALL_TIMEOUT_S):
                    yield database[name]
        except (PyMongoError, RuntimeError) as error:
            raise self._convert_error(error, address, is_read) from None
        except (BSONError, *api.MALFORMED) as error:
            raise api.Unclear(f"unexpected document in {DATABASE}.{name}: {type(error).__name__}: {error}") from None

    def _convert_error(
        self, error: PyMongoError | RuntimeError, address: str, is_read: bool
    ) -> api.Refused | api.Unclear:
        code = errors.get_error_code(error)
        if code == errors.AUTHENTICATION_FAILED_CODE:
            return api.Refused(errors.describe_login_error(error, self._user))
        if code == errors.UNAUTHORIZED_CODE:
            grant = self._build_grant()
            access = "read the lease and the holds" if is_read else "write the lease"
            fix = f"run on the Primary, as an administrator: {grant}"
            return api.Refused(
                api.Reason(f"user '{self._user}' may not {access}", api.ReasonCode.MISSING_ROLE, fix=fix)
            )
        if code in errors.NOT_PRIMARY_CODES:
            return api.Refused(f"{address} is no longer Primary")
        if isinstance(error, ServerSelectionTimeoutError):
            return api.Refused(api.Reason(f"cannot connect to {address}", api.ReasonCode.NO_ANSWER))
        if is_read:
            return api.Unclear(errors.classify_connection_error(error, CALL_TIMEOUT_S)[1].add_context(address))
        return api.Unclear(f"{address} did not acknowledge the write: {errors.get_error_message(error)}")


async def _read(leases: Collection) -> Mapping[str, Any]:
    """The majority-committed document with the server's time; empty if it does not exist."""
    cursor = await leases.aggregate([{"$match": LEASE_FILTER}, {"$set": {"at": "$$NOW"}}])
    return next(iter(await cursor.to_list()), {})


def _make_renewal(ttl_s: float, says: str, changes_set: str) -> list[Document]:
    fields: Document = {"expires": _from_now(ttl_s), "says": _to_literal(says), "at": "$$NOW"}
    if changes_set:
        change = {"what": _to_literal(changes_set), "by": "$owner", "run": "$run", "at": "$$NOW", "finished": False}
        fields["set_change"] = change
    return [{"$set": fields}]


def _to_literal(value: object) -> Document:
    """A literal value: without this, the server reads a leading `$` as a field name."""
    return {"$literal": value}


def _from_now(seconds: float) -> Document:
    return {"$add": ["$$NOW", int(seconds * 1000)]}
