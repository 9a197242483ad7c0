"""The data shared by all consoles in the replica set: the lease, holds, barred members, approvals and documents."""

from collections.abc import Sequence
from datetime import datetime
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.cluster.snapshot import Approval, Hold, SetChange
from console.cluster.snapshot.activity import Activity
from console.cluster.snapshot.cluster import PriorityHold
from console.cluster.views import LeaseView
from console.ports.protocols.declaration import register_capability


class Claim(Immutable, kw_only=True):
    """A request for the lease."""

    owner: str
    """The user and the host: `ann@bastion1`."""
    run: str
    rid: str
    """An ID that is unique to this request, and identifies it after a lost answer."""
    says: str
    activity: Activity | None = None
    """What `Lease.activity` returns while this request holds the lease."""
    reason: str
    ttl_s: float
    takes_over: Sequence[str] = ()
    """Runs that are known to have died: their lease can be taken over at once."""


class Holder(Immutable, kw_only=True):
    """The present or a former holder of the lease."""

    owner: str
    run: str
    says: str
    reason: str
    since: datetime


class LeaseState(Immutable, kw_only=True):
    """The lease after a request."""

    fence: int
    rid: str
    """The ID of the request that was granted last."""
    holder: Holder | None
    """The present holder; None if the lease was released or has expired."""
    left_s: float
    activity: Activity | None = None
    before: Holder | None = None
    """The holder whose lease was taken over, because it had expired or its run had died."""
    last: Holder | None = None
    """The last holder that released it."""
    set_change: SetChange | None = None


class LeaseStore(Protocol):
    """The lease and the holds. Every write is acknowledged by a majority.

    A change raises Refused without a Primary or permission, and Unclear if it was sent and cannot be read back.
    """

    async def look(self) -> LeaseView:
        """Return the lease, holds, barred members and approvals, or UNKNOWN with the reason. Never raises."""

    async def acquire(self, claim: Claim) -> LeaseState:
        """Take the lease atomically if it is free, expired or in `takes_over`, and increase its fence.

        Return its state, which has the claim's `rid` only if it was granted. Raises Refused or Unclear.
        """

    async def renew(self, rid: str, *, ttl_s: float, says: str, changes_set: str = "") -> LeaseState:
        """Renew the lease for `ttl_s` if it still belongs to `rid`, and return its state.

        `changes_set` describes the change of the replica set that begins now. Raises Refused or Unclear.
        """

    async def release(self, rid: str) -> None:
        """Release the lease if it belongs to `rid`, and finish its run's `set_change`. Raises Refused or Unclear."""

    async def hold(self, hold: Hold) -> None:
        """Store the hold of a server, replacing an older one. Raises Refused or Unclear."""

    async def bar(self, address: str, until: datetime | None) -> None:
        """Store until when a member cannot be elected; None removes it. Raises Refused or Unclear."""

    async def ask(self, approval: Approval) -> None:
        """Store a request for approval, replacing an older one. Raises Refused or Unclear."""

    async def agree(self, id: str, by: str, *, agreed: bool) -> None:
        """Answer a request for approval, if it still exists. Raises Refused or Unclear."""

    async def forget(self, id: str) -> None:
        """Remove a request for approval. Raises Refused or Unclear."""

    async def let_go(self, target: str) -> None:
        """Remove the hold of a server. Raises Refused or Unclear."""


@register_capability("lease", "replica_set")
@runtime_checkable
class KeepsLease(Protocol):
    """A replica set that keeps the lease of its cluster."""

    @property
    def lease(self) -> LeaseStore:
        """Return the store of the lease."""


@runtime_checkable
class PriorityHoldStore(Protocol):
    """A `LeaseStore` that also keeps the original priorities of members; `look` returns them."""

    async def write_priority_hold(self, hold: PriorityHold) -> None:
        """Store the hold of a member's priority, replacing an older one. Raises Refused or Unclear."""

    async def delete_priority_hold(self, address: str) -> None:
        """Remove the hold of a member's priority, if it has one. Raises Refused or Unclear."""


class SharedDocument(Immutable, kw_only=True):
    """A short summary, and a content of up to 8 MiB that is read only on request.

    Most revisions change only a few lines of the summary, and add to the end of the content.
    """

    key: str
    revision: int
    """Counts the writes, from 1."""
    summary: str
    content: bytes | None = None
    """The content; None if it was not read, or is not to be changed."""
    age_s: float = 0.0
    """Seconds since it was written, by the clock of the store."""


@runtime_checkable
class SharedDocumentStore(Protocol):
    """A `LeaseStore` that also keeps the progress of runs; it does not interpret the documents."""

    async def list_documents(self, max_age_s: float | None = None) -> Sequence[SharedDocument]:
        """Return all documents, or those up to this age, without their contents. Raises Refused or Unclear."""

    async def read_document(self, key: str) -> SharedDocument | None:
        """Return a document with its content; None if there is none. Raises Refused or Unclear."""

    async def write_document(self, document: SharedDocument) -> bool:
        """Store it atomically if it has the next revision, or else return False. Raises Refused or Unclear."""


@runtime_checkable
class RenewsWithDocument(Protocol):
    """A `SharedDocumentStore` that saves a round trip before each operation of a run."""

    async def renew_with_document(
        self, rid: str, document: SharedDocument, *, ttl_s: float, says: str, changes_set: str = ""
    ) -> bool:
        """Do `renew` and `write_document` with one request, and return whether both are stored.

        After False, one of them may be stored. Raises Refused or Unclear.
        """
