"""The lease of one run: renewed while it runs, checked before each step, released at the end.

A lease alone cannot exclude a second writer, so each change is also compared and set at its target.
"""

import asyncio
import secrets
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from console.cluster.base.times import format_clock
from console.cluster.snapshot.activity import Activity
from console.ports.protocols import Claim, Holder, LeaseState, LeaseStore, Refused, Unclear

MARGIN = 0.1
"""Part of the lease time that the holder does not use, as a reserve."""
RENEWALS = 4
"""Renewals within one lease time."""
NEWS_EVERY_S = 0.5
"""Shortest interval between two updates of the text that other consoles show."""
SETTLE_TTL_S = 10.0
END_WITHIN_S = 3.0
"""Limit for the release, so that a process without a terminal ends soon even if the set does not answer."""

Words = Callable[[], str]
"""Returns what the run does now."""


class NotGranted(Exception):
    """Another run holds the lease; the message names holder, time, action, reason and run."""


class HeldLease:
    """The lease while one run holds it."""

    def __init__(self, store: LeaseStore, state: LeaseState, asked_s: float, ttl_s: float, words: Words) -> None:
        self.state = state
        """As it was granted."""
        self._store = store
        self._rid = state.rid
        self._ttl_s = ttl_s
        self._until_s = self._end_s(asked_s, state)
        self._asked_s = asked_s
        self._words = words
        self._gone = ""
        self._ending = asyncio.Event()
        self._release_task: asyncio.Task[None] | None = None
        self._task = asyncio.get_running_loop().create_task(self._keep())

    @classmethod
    async def begin(
        cls,
        store: LeaseStore,
        *,
        owner: str,
        run: str,
        reason: str,
        words: Words,
        ttl_s: float,
        takes_over: Sequence[str] = (),
        activity: Activity | None = None,
    ) -> "HeldLease":
        """Acquire the lease. Raises NotGranted, Refused or Unclear."""
        claim = Claim(
            owner=owner,
            run=run,
            rid=secrets.token_hex(8),
            says=words(),
            activity=activity,
            reason=reason,
            ttl_s=ttl_s,
            takes_over=takes_over,
        )
        asked_s = time.monotonic()
        try:
            state = await store.acquire(claim)
        except Unclear:
            with suppress(Refused, Unclear):  # it may have been granted, and would block others until it expires
                await store.release(claim.rid)
            raise
        if state.rid != claim.rid:
            raise NotGranted(f"{_holder(state)}; it expires in {state.left_s:.0f} s unless it is renewed")
        return cls(store, state, asked_s, ttl_s, words)

    async def lost(self, changes_set: str = "") -> str:
        """Why the lease is lost, as the set reports it; empty while this run holds it.

        While the set does not answer, the lease is valid until it expires: no other run can acquire it before.
        """
        if self._gone:
            return self._gone
        problem = "not acknowledged by the replica set"
        try:
            renewed = await self._renew(changes_set)
        except (Refused, Unclear) as why:
            renewed, problem = False, str(why)
        if not self._gone and (time.monotonic() > self._until_s or (changes_set and not renewed)):
            return f"the loss of the lease: it could not be renewed: {problem}"
        return self._gone

    async def end(self) -> None:
        """Release it; if that fails within END_WITHIN_S, it expires."""
        self._ending.set()
        self._release_task = asyncio.get_running_loop().create_task(self._release())
        await asyncio.wait([self._release_task], timeout=END_WITHIN_S)

    async def _release(self) -> None:
        await asyncio.gather(self._task, return_exceptions=True)  # it may have failed, or been cancelled
        with suppress(Exception):  # a plugin may raise anything, and must not hide how the run itself ended
            await self._store.release(self._rid)

    async def _keep(self) -> None:
        """Renew it regularly and whenever its text changes; retry if the set does not answer."""
        published, renewed_s = self._words(), time.monotonic()
        while not self._ending.is_set() and not self._gone:
            with suppress(TimeoutError):
                async with asyncio.timeout(min(NEWS_EVERY_S, self._ttl_s / RENEWALS)):
                    await self._ending.wait()
                    return
            if self._words() != published or time.monotonic() - renewed_s >= self._ttl_s / RENEWALS:
                published = self._words()
                with suppress(Refused, Unclear):
                    await self._renew()
                    renewed_s = time.monotonic()

    async def _renew(self, changes_set: str = "") -> bool:
        """Renew it; return whether everything was written, which a lost answer leaves open."""
        asked_s = time.monotonic()
        if asked_s - self._asked_s > self._ttl_s:  # even if no other run took it, the checks of the plan are outdated
            self._gone = "the loss of the lease: it expired while this console was suspended or blocked"
        self._asked_s = asked_s
        state = await self._store.renew(self._rid, ttl_s=self._ttl_s, says=self._words(), changes_set=changes_set)
        if state.rid != self._rid:
            self._gone = f"the loss of the lease: {_holder(state)}"
            return False
        self._until_s = max(self._until_s, self._end_s(asked_s, state))
        return not changes_set or (state.set_change is not None and state.set_change.what == changes_set)

    def _end_s(self, asked_s: float, state: LeaseState) -> float:
        """Expiry by the monotonic clock, counted from before the request: never later than the set's own."""
        return asked_s + state.left_s - self._ttl_s * MARGIN


async def settle(store: LeaseStore, run: str, owner: str) -> None:
    """Release the lease of a dead run, if that is possible."""
    claim = Claim(
        owner=owner,
        run=run,
        rid=secrets.token_hex(8),
        says="mark the run as done",
        reason="",
        ttl_s=SETTLE_TTL_S,
        takes_over=(run,),
    )
    with suppress(Refused, Unclear):
        if (await store.acquire(claim)).rid == claim.rid:
            await store.release(claim.rid)


def _holder(state: LeaseState) -> str:
    """The present holder, as text."""
    return holder_says(state.holder) if state.holder else "another run held it in the meantime; it is free now"


def holder_says(holder: Holder) -> str:
    """Holder, time, action, reason and run, as text."""
    since = format_clock(holder.since)
    return f"lease held by {holder.owner} since {since}: {holder.says} (reason: {holder.reason}, run {holder.run})"
