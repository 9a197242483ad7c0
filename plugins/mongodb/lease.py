"""The lease and the holds, stored in the replica set with majority writes and the server's clock."""

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from datetime import datetime
from typing import Any

from bson.codec_options import CodecOptions
from bson.errors import BSONError
from msgspec import to_builtins
from pymongo import ReturnDocument
from pymongo.asynchronous.collection import AsyncCollection
from pymongo.errors import PyMongoError, ServerSelectionTimeoutError
from pymongo.read_concern import ReadConcern
from pymongo.write_concern import WriteConcern

from console.api import MALFORMED, Approval, Claim, Health, Hold, LeaseState, LeaseView, Reason, Refused, Unclear

from .client import Client
from .errors import (
    AUTHENTICATION_FAILED,
    NOT_PRIMARY,
    UNAUTHORIZED,
    error_code,
    error_message,
    refused_login,
)
from .lease_documents import (
    APPROVAL_FIELDS,
    BESIDE,
    EVERYTHING,
    HOLDER_FIELDS,
    ONLY,
    approval_of,
    bar_of,
    hold_of,
    lease_of,
    state_of,
)

DATABASE = "watchkeeper"
DEADLINE_S = 4.0
"""Time limit in seconds: a majority acknowledgement is slow on a busy machine, and no screen waits for it."""
READ_BACK_S = 3.0
"""Seconds to read back the result after a lost answer; a planned election takes about 1 s."""
ASK_AGAIN_S = 0.1

Document = dict[str, Any]
Collection = AsyncCollection[Document]

NOBODY = {"$eq": [{"$ifNull": ["$owner", None]}, None]}
HOLDER = {name: f"${name}" for name in HOLDER_FIELDS}


class MongoLease:
    """One document for the lease, one per server for the holds; `leading` returns the Primary, `opened` its client."""

    def __init__(
        self,
        leading: Callable[[], Awaitable[str | None]],
        opened: Callable[[str], Awaitable[Client]],
        user: str,
        build_grant: Callable[[], str],
    ) -> None:
        self._leading = leading
        self._opened = opened
        self._user = user
        self._build_grant = build_grant
        self._client: tuple[str, Client] | None = None
        self._connecting = asyncio.Lock()
        self._looking: asyncio.Task[LeaseView] | None = None
        self._own_rid = ""
        """The request ID of the newest lease granted to this console."""

    async def look(self) -> LeaseView:
        """The lease, holds, freezes and approvals, with one majority read; on failure, the reason.

        The call itself is never cancelled, because PyMongo turns a cancellation into a different error.
        """
        self._looking = asyncio.get_running_loop().create_task(self._look())
        return await asyncio.shield(self._looking)

    async def _look(self) -> LeaseView:
        try:
            async with self._collection("lease") as leases:
                found: dict[str, list[Document]] = {name: [] for name in ("lease", *BESIDE)}
                async for one in await leases.aggregate(EVERYTHING):
                    found[one["of"]].append(one["document"])
                document = next(iter(found["lease"]), {})
                state, lease = state_of(document), lease_of(document, self._own_rid)
                return LeaseView(
                    health=Health.UP,
                    lease=lease if state.holder else None,
                    expired=None if state.holder else lease,
                    holds=tuple(map(hold_of, found["holds"])),
                    bars=tuple(map(bar_of, found["bars"])),
                    approvals=tuple(map(approval_of, found["approvals"])),
                    set_change=state.set_change,
                )
        except (Refused, Unclear) as problem:
            return LeaseView(health=Health.UNKNOWN, reason=str(problem))

    async def acquire(self, claim: Claim) -> LeaseState:
        free = {"$or": [NOBODY, {"$lte": ["$expires", "$$NOW"]}, {"$in": ["$run", _as_is(list(claim.takes_over))]}]}
        granted = {
            "fence": {"$add": [{"$ifNull": ["$fence", 0]}, 1]},
            "before": {"$cond": [NOBODY, None, HOLDER]},
            **{name: _as_is(getattr(claim, name)) for name in ("owner", "run", "rid", "says", "reason")},
            "activity": _as_is(claim.activity and {**to_builtins(claim.activity), "rid": claim.rid}),
            "since": "$$NOW",
            "expires": _from_now(claim.ttl_s),
        }
        state = await self._asked(
            ONLY,
            [
                {"$set": {"free": free}},
                {"$replaceWith": {"$cond": ["$free", {"$mergeObjects": ["$$ROOT", granted]}, "$$ROOT"]}},
                {"$set": {"at": "$$NOW"}},
                {"$unset": "free"},
            ],
            upsert=True,
        )
        if state.rid == claim.rid:
            self._own_rid = claim.rid
        elif state.holder is None:
            raise Unclear("the answer to the lease request was lost, and the lease is not held")
        return state

    async def renew(self, rid: str, *, ttl_s: float, says: str, changes_set: str = "") -> LeaseState:
        """Extend the lease if its request ID is unchanged, even if it has expired."""
        fields: Document = {"expires": _from_now(ttl_s), "says": _as_is(says), "at": "$$NOW"}
        if changes_set:
            change = {"what": _as_is(changes_set), "by": "$owner", "run": "$run", "at": "$$NOW", "finished": False}
            fields["set_change"] = change
        return await self._asked({**ONLY, "rid": rid}, [{"$set": fields}])

    async def release(self, rid: str) -> None:
        finished = {"$mergeObjects": ["$set_change", {"finished": True, "at": "$$NOW"}]}
        own = {"$eq": ["$set_change.run", "$run"]}
        fields = {
            "last": HOLDER,
            "set_change": {"$cond": [own, finished, "$set_change"]},
            **{"owner": None, "rid": None, "expires": "$$NOW", "at": "$$NOW"},
        }
        async with self._collection("lease") as leases:
            await leases.update_one({**ONLY, "rid": rid}, [{"$set": fields}])

    async def hold(self, hold: Hold) -> None:
        fields = {"admin": str(hold.admin), "owner": hold.owner, "reason": hold.reason, "stopped": hold.stopped}
        async with self._collection("holds") as holds:
            await holds.replace_one(
                {"_id": hold.target}, {**fields, "since": hold.since, "until": hold.until}, upsert=True
            )

    async def bar(self, address: str, until: datetime | None) -> None:
        async with self._collection("bars") as bars:
            if until is None:
                await bars.delete_one({"_id": address})
            else:
                await bars.replace_one({"_id": address}, {"until": until}, upsert=True)

    async def ask(self, approval: Approval) -> None:
        fields = {name: getattr(approval, name) for name in APPROVAL_FIELDS}
        async with self._collection("approvals") as approvals:
            await approvals.replace_one({"_id": approval.id}, fields, upsert=True)

    async def agree(self, id: str, by: str, *, agreed: bool) -> None:
        async with self._collection("approvals") as approvals:
            await approvals.update_one({"_id": id}, {"$set": {"by": by, "agreed": agreed}})

    async def forget(self, id: str) -> None:
        async with self._collection("approvals") as approvals:
            await approvals.delete_one({"_id": id})

    async def let_go(self, target: str) -> None:
        async with self._collection("holds") as holds:
            await holds.delete_one({"_id": target})

    async def close(self) -> None:
        """Wait for the current read, then close the client."""
        if self._looking:
            await asyncio.wait([self._looking])
        if self._client:
            await self._client[1].close()

    async def _asked(self, where: Document, update: list[Document], *, upsert: bool = False) -> LeaseState:
        """Send an update once; after a lost answer, read the result back instead of repeating the update."""
        try:
            async with self._collection("lease") as leases:
                found = await leases.find_one_and_update(
                    where, update, upsert=upsert, return_document=ReturnDocument.AFTER
                )
                return state_of(found if found else await _read(leases))
        except Unclear as lost:
            return await self._read_back(lost)

    async def _read_back(self, lost: Unclear) -> LeaseState:
        ends_s = time.monotonic() + READ_BACK_S
        while True:
            try:
                async with self._collection("lease") as leases:
                    return state_of(await _read(leases))
            except (Refused, Unclear):
                if time.monotonic() > ends_s:
                    raise lost from None
            await asyncio.sleep(ASK_AGAIN_S)

    @asynccontextmanager
    async def _collection(self, name: str) -> AsyncIterator[Collection]:
        """A collection on the Primary, for one call. Raises Refused or Unclear."""
        address = await self._leading()
        if address is None:
            raise Refused("no Primary found")
        client = await self._connected(address)
        try:
            yield client.get_database(
                DATABASE,
                codec_options=CodecOptions(tz_aware=True),
                read_concern=ReadConcern("majority"),
                write_concern=WriteConcern("majority"),
            )[name]
        except (PyMongoError, RuntimeError) as error:
            raise self._problem(error, address) from None
        except (BSONError, *MALFORMED) as error:
            raise Unclear(f"unexpected document in {DATABASE}.{name}: {type(error).__name__}: {error}") from None

    async def _connected(self, address: str) -> Client:
        """The client for all calls; replaced when another member becomes Primary. Raises Refused."""
        async with self._connecting:
            if self._client is None or self._client[0] != address:
                opened = await self._opened(address)
                if self._client:
                    await self._client[1].close()
                self._client = (address, opened)
            return self._client[1]

    def _problem(self, error: PyMongoError | RuntimeError, address: str) -> Refused | Unclear:
        code = error_code(error)
        if code == AUTHENTICATION_FAILED:
            return Refused(refused_login(error, self._user))
        if code == UNAUTHORIZED:
            grant = self._build_grant()
            problem = f"user '{self._user}' may not write the lease; run on the Primary, as an administrator"
            return Refused(Reason(problem, fix=grant, separator=": "))
        if code in NOT_PRIMARY:
            return Refused(f"{address} is no longer Primary")
        if isinstance(error, ServerSelectionTimeoutError):
            return Refused(f"cannot connect to {address}")
        return Unclear(f"{address} did not acknowledge the write: {error_message(error)}")


async def _read(leases: Collection) -> Mapping[str, Any]:
    """The majority-committed document with the server's time; empty if it does not exist."""
    cursor = await leases.aggregate([{"$match": ONLY}, {"$set": {"at": "$$NOW"}}])
    return next(iter(await cursor.to_list()), {})


def _as_is(value: object) -> Document:
    """A literal value: without this, the server reads a leading `$` as a field name."""
    return {"$literal": value}


def _from_now(seconds: float) -> Document:
    return {"$add": ["$$NOW", int(seconds * 1000)]}
