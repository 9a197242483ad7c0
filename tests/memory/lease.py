"""The lease and the holds of a simulated cluster."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console import api


@dataclass(slots=True)
class LeaseStore:
    """The stored lease, holds, freezes and approvals, shared by all consoles."""

    state: api.LeaseState = field(default_factory=lambda: api.LeaseState(fence=0, rid="", holder=None, left_s=0.0))
    expires_at: datetime = field(default_factory=lambda: datetime.now(UTC))
    holds: dict[str, api.Hold] = field(default_factory=dict)
    freezes: dict[str, datetime] = field(default_factory=dict)
    priority_holds: dict[str, api.PriorityHold] = field(default_factory=dict)
    approvals: dict[str, api.Approval] = field(default_factory=dict)
    documents: dict[str, tuple[api.SharedDocument, datetime]] = field(default_factory=dict)
    """The shared documents by key, each with the time of its last write."""
    refusal_reason: str = ""
    """The error for all requests, although there is a Primary; empty: none."""
    drops_responses: bool = False
    writes_take_effect: bool = True
    """Whether a request is carried out although its answer is lost; it cannot be read back."""

    def advance_time(self, seconds: float) -> None:
        """Move the end of the lease closer by some seconds, and make the documents older."""
        self.documents = {key: (item, at - timedelta(seconds=seconds)) for key, (item, at) in self.documents.items()}
        self.expires_at -= timedelta(seconds=seconds)

    def grant_to(self, owner: str) -> None:
        """Grant the lease to another operator."""
        holder = api.Holder(owner=owner, run="ffff0000", says="Drain app1", reason="kernel", since=datetime.now(UTC))
        self.state = replace(self.state, fence=self.state.fence + 1, rid="another", holder=holder, activity=None)
        self.expires_at = datetime.now(UTC) + timedelta(seconds=60)


class MemoryLease:
    """One console's access to the simulated lease."""

    def __init__(self, store: LeaseStore, has_primary: Callable[[], bool]) -> None:
        self._store = store
        self._has_primary = has_primary
        self._own_rid = ""

    async def look(self) -> api.LeaseView:
        try:
            state = self._read_state()
        except api.Refused as problem:
            return api.LeaseView(health=api.Health.UNKNOWN, reason=problem.reason)
        lease = None
        holds = tuple(self._store.holds[name] for name in sorted(self._store.holds))
        if holder := self._store.state.holder:
            fields = {"owner": holder.owner, "run": holder.run, "says": holder.says, "reason": holder.reason}
            ours = state.rid == self._own_rid
            lease = api.Lease(**fields, activity=state.activity, fence=state.fence, ours=ours, left_s=state.left_s)
        freezes = tuple(api.Bar(address=address, until=until) for address, until in sorted(self._store.freezes.items()))
        return api.LeaseView(
            health=api.Health.UP,
            lease=lease if state.holder else None,
            expired=None if state.holder else lease,
            holds=holds,
            bars=freezes,
            priority_holds=tuple(self._store.priority_holds.values()),
            approvals=tuple(self._store.approvals.values()),
            set_change=state.set_change,
        )

    async def acquire(self, claim: api.Claim) -> api.LeaseState:
        state = self._read_state()
        previous = self._store.state.holder
        if state.holder is None or state.holder.run in claim.takes_over:
            now = datetime.now(UTC)
            holder = api.Holder(owner=claim.owner, run=claim.run, says=claim.says, reason=claim.reason, since=now)
            granted = replace(
                state, fence=state.fence + 1, rid=claim.rid, holder=holder, before=previous, activity=claim.activity
            )
            self._write(granted, claim.ttl_s)
            self._own_rid = claim.rid
        return self._read_state()

    async def renew(self, rid: str, *, ttl_s: float, says: str, changes_set: str = "") -> api.LeaseState:
        state = self._read_state()
        previous = self._store.state.holder
        if state.rid == rid and previous:
            renewed = replace(state, holder=replace(previous, says=says))
            if changes_set:
                now = datetime.now(UTC)
                change = api.SetChange(
                    what=changes_set, by=previous.owner, run=previous.run, at=now, finished=False, ago_s=0.0
                )
                renewed = replace(renewed, set_change=change)
            self._write(renewed, ttl_s)
        return self._read_state()

    async def release(self, rid: str) -> None:
        state = self._read_state()
        previous = self._store.state.holder
        if state.rid != rid or previous is None:
            return
        change = state.set_change
        if change and change.run == previous.run:
            change = replace(change, finished=True, at=datetime.now(UTC))
        self._write(replace(state, rid="", holder=None, last=previous, set_change=change), 0.0)

    async def hold(self, hold: api.Hold) -> None:
        self._read_state()
        self._store.holds[hold.target] = hold

    async def bar(self, address: str, until: datetime | None) -> None:
        self._read_state()
        self._store.freezes.pop(address, None)
        if until is not None:
            self._store.freezes[address] = until

    async def write_priority_hold(self, hold: api.PriorityHold) -> None:
        self._read_state()
        self._store.priority_holds[hold.address] = hold

    async def delete_priority_hold(self, address: str) -> None:
        self._read_state()
        self._store.priority_holds.pop(address, None)

    async def ask(self, approval: api.Approval) -> None:
        self._read_state()
        self._store.approvals[approval.id] = approval

    async def agree(self, id: str, by: str, *, agreed: bool) -> None:
        self._read_state()
        if approval := self._store.approvals.get(id):
            self._store.approvals[id] = replace(approval, by=by, agreed=agreed)

    async def forget(self, id: str) -> None:
        self._read_state()
        self._store.approvals.pop(id, None)

    async def let_go(self, target: str) -> None:
        self._read_state()
        self._store.holds.pop(target, None)

    async def list_documents(self, max_age_s: float | None = None) -> list[api.SharedDocument]:
        documents = self._read_documents().values()
        return [replace(item, content=None) for item in documents if max_age_s is None or item.age_s <= max_age_s]

    async def read_document(self, key: str) -> api.SharedDocument | None:
        return self._read_documents().get(key)

    async def write_document(self, document: api.SharedDocument) -> bool:
        old = self._read_documents().get(document.key)
        if document.revision != (old.revision if old else 0) + 1:
            return False
        if self._store.writes_take_effect:
            content = old.content if old and document.content is None else document.content
            self._store.documents[document.key] = replace(document, content=content), datetime.now(UTC)
        if self._store.drops_responses:
            raise api.Unclear("the Primary did not acknowledge the write: timed out")
        return True

    async def renew_with_document(
        self, rid: str, document: api.SharedDocument, *, ttl_s: float, says: str, changes_set: str = ""
    ) -> bool:
        state = await self.renew(rid, ttl_s=ttl_s, says=says, changes_set=changes_set)
        return await self.write_document(document) and state.rid == rid

    def _read_documents(self) -> dict[str, api.SharedDocument]:
        self._read_state()
        now = datetime.now(UTC)
        stored = self._store.documents.values()
        return {item.key: replace(item, age_s=(now - at).total_seconds()) for item, at in stored}

    def _read_state(self) -> api.LeaseState:
        """The current state. Raises Refused without a Primary."""
        if not self._has_primary():
            raise api.Refused("the replica set has no Primary")
        if self._store.refusal_reason:
            raise api.Refused(self._store.refusal_reason)
        now = datetime.now(UTC)
        state = self._store.state
        left_s = (self._store.expires_at - now).total_seconds()
        if change := state.set_change:
            change = replace(change, ago_s=(now - change.at).total_seconds())
        return replace(state, left_s=left_s, holder=state.holder if left_s > 0 else None, set_change=change)

    def _write(self, state: api.LeaseState, ttl_s: float) -> None:
        if self._store.writes_take_effect:
            self._store.state = state
            self._store.expires_at = datetime.now(UTC) + timedelta(seconds=ttl_s)
        if self._store.drops_responses:
            raise api.Unclear("the Primary did not acknowledge the write: timed out")
