"""The lease of one run: renewed while it runs, checked before each operation, released at the end.

A lease alone cannot exclude a second writer, so each change is also compared and set at its target.
"""

import asyncio
import secrets
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from console.base.system.tasks import TaskOwner
from console.base.system.waiting import wait_until
from console.base.values.times import format_time_of_day
from console.cluster.snapshot.activity import Activity
from console.ports.capabilities import supports
from console.ports.protocols import (
    Claim,
    Holder,
    LeaseState,
    LeaseStore,
    Refused,
    RenewsWithDocument,
    SharedDocument,
    Unclear,
)
from console.watch.team.board import DocumentWriter

TTL_MARGIN_FRACTION = 0.1
"""Part of the lease time that the holder does not use, as a reserve."""
RENEWALS_PER_TTL = 4
STATUS_INTERVAL_S = 0.5
"""Shortest interval between two updates of the text that other consoles show."""
CLEANUP_LEASE_TTL_S = 10.0
RELEASE_TIMEOUT_S = 3.0
"""Limit for the release, so that a process without a terminal ends soon even if the set does not answer."""
RELEASE_RETRY_TIMEOUT_S = 60.0
"""How long a failed release is repeated: long enough for an election."""

RunStatusCallback = Callable[[], str]
"""Returns what the run does now."""


class LeaseTaken(Exception):
    """Another run holds the lease; the message names holder, time, action, reason and run."""


class HeldLease:
    """The lease while one run holds it."""

    def __init__(
        self, store: LeaseStore, state: LeaseState, sent_s: float, ttl_s: float, status: RunStatusCallback
    ) -> None:
        self.state = state
        """The state of the lease as it was granted."""
        self.is_released = False
        """Whether the set has confirmed the release."""
        self._store = store
        self._claim_id = state.rid
        self._ttl_s = ttl_s
        self._expires_s = self._compute_expiry_s(sent_s, state.left_s)
        self._sent_s = sent_s
        self._renewed_s = time.monotonic()
        self._status = status
        self._published_status = ""
        self._loss_reason = ""
        self._releasing = asyncio.Event()
        self._tasks = TaskOwner()
        """The owner of the renewals.

        It is never closed: one in flight must end before a release that outlasts the run.
        """
        self._renewals = self._tasks.keep_running("renewing the lease", self._keep_renewing)

    @classmethod
    async def acquire(
        cls,
        store: LeaseStore,
        *,
        owner: str,
        run: str,
        reason: str,
        status: RunStatusCallback,
        ttl_s: float,
        takes_over: Sequence[str] = (),
        activity: Activity | None = None,
    ) -> HeldLease:
        """Acquire the lease. Raises LeaseTaken, Refused or Unclear."""
        claim = Claim(
            owner=owner,
            run=run,
            rid=secrets.token_hex(8),
            says=status(),
            activity=activity,
            reason=reason,
            ttl_s=ttl_s,
            takes_over=takes_over,
        )
        sent_s = time.monotonic()
        try:
            state = await store.acquire(claim)
        except Unclear:
            with suppress(Refused, Unclear):  # it may have been granted, and would block others until it expires
                await store.release(claim.rid)
            raise
        if state.rid != claim.rid:
            raise LeaseTaken(f"{_describe_state(state)}; it expires in {state.left_s:.0f} s unless it is renewed")
        return cls(store, state, sent_s, ttl_s, status)

    @property
    def is_in_doubt(self) -> bool:
        """Whether it is known to be lost, or was not renewed in time."""
        return bool(self._loss_reason) or time.monotonic() > self._expires_s

    def make_renewing_writer(self, changes_set: str, on_renewed: Callable[[], None]) -> DocumentWriter | None:
        """A function that renews the lease in the request that writes a document; None if the store cannot do that."""
        if not supports(store := self._store, RenewsWithDocument):
            return None

        async def write(document: SharedDocument) -> bool:
            sent_s = self._begin_renewal()
            is_stored = await store.renew_with_document(
                self._claim_id, document, ttl_s=self._ttl_s, says=self._published_status, changes_set=changes_set
            )
            if is_stored:
                self._note_renewal(sent_s, self._ttl_s)
                on_renewed()
            return is_stored

        return write

    async def read_loss_reason(self, changes_set: str = "") -> str | None:
        """Why the lease is lost, as the set reports it; None while this run holds it.

        While the set does not answer, the lease is valid until it expires: no other run can acquire it before.
        """
        if self._loss_reason:
            return self._loss_reason
        problem = "not acknowledged by the replica set"
        try:
            renewed = await self._renew(changes_set)
        except (Refused, Unclear) as error:
            renewed = False
            problem = str(error)
        if not self._loss_reason and (time.monotonic() > self._expires_s or (changes_set and not renewed)):
            return f"the loss of the lease: it could not be renewed: {problem}"
        return self._loss_reason or None

    async def release(self) -> None:
        """Release the lease; if that fails within RELEASE_TIMEOUT_S, it expires."""
        self._releasing.set()
        await asyncio.wait([self._tasks.start("releasing the lease", self._release())], timeout=RELEASE_TIMEOUT_S)

    async def keep_releasing(self) -> None:
        """Repeat a failed release for a run that continues: an expired lease would look like that of a dead run."""
        await wait_until(self._release, RELEASE_RETRY_TIMEOUT_S, interval_s=RELEASE_TIMEOUT_S)

    async def _release(self) -> bool:
        await asyncio.wait([self._renewals])
        with suppress(Refused, Unclear):
            await self._store.release(self._claim_id)
            self.is_released = True
        return self.is_released

    async def _keep_renewing(self) -> None:
        """Renew the lease regularly and whenever its text changes; retry if the set does not answer."""
        if self._releasing.is_set():  # it was started again after an error
            return
        self._published_status = self._status()
        while not self._loss_reason:
            with suppress(TimeoutError):
                async with asyncio.timeout(min(STATUS_INTERVAL_S, self._ttl_s / RENEWALS_PER_TTL)):
                    await self._releasing.wait()
                    return
            is_due = time.monotonic() - self._renewed_s >= self._ttl_s / RENEWALS_PER_TTL
            if is_due or self._status() != self._published_status:
                with suppress(Refused, Unclear):
                    await self._renew()

    async def _renew(self, changes_set: str = "") -> bool:
        """Renew the lease; return whether the set has stored `changes_set`, which a lost answer leaves open."""
        sent_s = self._begin_renewal()
        state = await self._store.renew(
            self._claim_id, ttl_s=self._ttl_s, says=self._published_status, changes_set=changes_set
        )
        if state.rid != self._claim_id:
            self._loss_reason = f"the loss of the lease: {_describe_state(state)}"
            return False
        self._note_renewal(sent_s, state.left_s)
        return state.set_change is not None and state.set_change.what == changes_set

    def _begin_renewal(self) -> float:
        """Note the text and the time of a request; return that time."""
        sent_s = time.monotonic()
        if sent_s - self._sent_s > self._ttl_s:  # even if no other run took it, the checks of the plan are outdated
            self._loss_reason = "the loss of the lease: it expired while this console was suspended or blocked"
        self._sent_s = sent_s
        self._published_status = self._status()
        return sent_s

    def _note_renewal(self, sent_s: float, left_s: float) -> None:
        self._renewed_s = time.monotonic()
        self._expires_s = max(self._expires_s, self._compute_expiry_s(sent_s, left_s))

    def _compute_expiry_s(self, sent_s: float, left_s: float) -> float:
        """Expiry by the monotonic clock, counted from before the request: never later than the set's own."""
        return sent_s + left_s - self._ttl_s * TTL_MARGIN_FRACTION


async def release_stale_lease(store: LeaseStore, run: str, owner: str) -> None:
    """Release the lease of a dead run, if that is possible."""
    claim_id = secrets.token_hex(8)
    status = "mark the run as done"
    claim = Claim(
        owner=owner, run=run, rid=claim_id, says=status, reason="", ttl_s=CLEANUP_LEASE_TTL_S, takes_over=(run,)
    )
    with suppress(Refused, Unclear):
        if (await store.acquire(claim)).rid == claim_id:
            await store.release(claim_id)


def _describe_state(state: LeaseState) -> str:
    return describe_holder(state.holder) if state.holder else "another run held it in the meantime; it is free now"


def describe_holder(holder: Holder) -> str:
    since = format_time_of_day(holder.since)
    return f"lease held by {holder.owner} since {since}: {holder.says} (reason: {holder.reason}, run {holder.run})"
