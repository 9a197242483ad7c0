"""The behaviours of every replica set plugin that stores the lease, holds, freezes and approvals."""

import asyncio
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any

from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Admin, Approval, Health, Hold
from console.contract.behaviour import Suite, expect
from console.ports.protocols import Claim, LeaseState, LeaseStore

HOLD = Hold(
    target="trial",
    admin=Admin.DRAIN,
    owner="ann@one",
    reason="kernel",
    since=datetime(2026, 11, 23, 3, 0, tzinfo=UTC),
    until=datetime(2026, 11, 23, 4, 0, tzinfo=UTC),
)
BARRED = "trial.invalid:27017"
WORDS = ("$owner", "$$NOW", "{$literal: 1}", "a.b", "x" * 2000)
"""Texts that a database could interpret as expressions."""
ASKERS = 6


def claim(rid: str, run: str = "aaaa", ttl_s: float = 30.0, says: str = "Drain app2", **more: Any) -> Claim:
    """A request for the lease by the operator ann."""
    about = {"owner": "ann@one", "reason": "kernel", **more}
    return Claim(run=run, rid=rid, says=says, ttl_s=ttl_s, **about)


class LeaseSubject(Immutable, kw_only=True):
    """The same free lease, as seen by two consoles."""

    port: LeaseStore
    other: LeaseStore

    async def restore(self) -> None:
        """Release the lease, delete the hold and the freeze, and finish the change of the replica set."""
        for number in range(ASKERS):
            await self.port.release(f"r{number}")
        # An open change of the replica set would block the next run.
        await self.port.acquire(claim("r9"))
        await self.port.renew("r9", ttl_s=30, says="on", changes_set="nothing")
        await self.port.release("r9")
        await self.port.let_go(HOLD.target)
        await self.port.bar(BARRED, None)

    async def holds(self, store: LeaseStore) -> Sequence[Hold]:
        """The holds of the test server."""
        return [hold for hold in (await store.look()).holds if hold.target == HOLD.target]


LEASE: Suite[LeaseSubject] = Suite("lease")


def _granted(state: LeaseState, rid: str) -> LeaseState:
    expect(state.rid == rid, f"expected {rid} to hold the lease, got {state.rid}")
    return state


@LEASE.behaviour(changes=True)
async def other_consoles_see_the_holder_of_the_lease_and_the_reason(subject: LeaseSubject) -> None:
    granted = _granted(await subject.port.acquire(claim("r1")), "r1")
    other = _granted(await subject.other.acquire(claim("r2", "bbbb", says="Drain app1")), "r1")
    holder = other.holder
    seen = holder and (holder.owner, holder.run, holder.says, holder.reason)
    expect(seen == ("ann@one", "aaaa", "Drain app2", "kernel"), f"expected the holder and the reason, got {seen}")
    expect(other.fence == granted.fence, "expected the same fence after a refused request")
    expect(20 < other.left_s <= 30, f"expected the remaining part of 30 s, got {other.left_s:g} s")
    for store, ours in ((subject.port, True), (subject.other, False)):
        lease = (await store.look()).lease
        found = lease and (lease.owner, lease.run, lease.ours, lease.fence)
        wanted = ("ann@one", "aaaa", ours, granted.fence)
        expect(found == wanted, f"expected {wanted}, got {found}")


@LEASE.behaviour(changes=True)
async def the_fence_increases_only_when_the_lease_is_granted(subject: LeaseSubject) -> None:
    one, two = subject.port, subject.other
    first = (await one.acquire(claim("r1"))).fence
    await two.acquire(claim("r2", "bbbb"))
    await one.renew("r1", ttl_s=30, says="Drain app2: on")
    await one.release("r1")
    second = await two.acquire(claim("r2", "bbbb"))
    expect(second.fence == first + 1, f"expected fence {first + 1}, got {second.fence}")
    expect(second.before is None, "expected no previous holder after a release")
    last = second.last and (second.last.run, second.last.says)
    expect(last == ("aaaa", "Drain app2: on"), f"expected the run that released the lease, got {last}")


@LEASE.behaviour(changes=True)
async def a_released_lease_is_free(subject: LeaseSubject) -> None:
    await subject.port.acquire(claim("r1"))
    await subject.port.release("r1")
    view = await subject.other.look()
    expect(view.health is Health.UP, f"expected a readable lease: {view.reason}")
    expect(view.lease is None, f"expected a free lease, got {view.lease}")


@LEASE.behaviour(changes=True)
async def the_lease_expires_by_the_clock_of_the_replica_set(subject: LeaseSubject) -> None:
    one, two = subject.port, subject.other
    fence = (await one.acquire(claim("r1", ttl_s=0.4))).fence
    await asyncio.sleep(0.6)
    expect((await two.look()).lease is None, "expected an expired lease")
    taken = _granted(await two.acquire(claim("r2", "bbbb")), "r2")
    expect(taken.fence == fence + 1, f"expected fence {fence + 1}, got {taken.fence}")
    before = taken.before and (taken.before.owner, taken.before.run)
    expect(before == ("ann@one", "aaaa"), f"expected the previous holder, got {before}")
    lost = _granted(await one.renew("r1", ttl_s=30, says="on"), "r2")
    expect(lost.holder and lost.holder.run == "bbbb", f"expected the current holder, got {lost.holder}")


@LEASE.behaviour(changes=True)
async def an_expired_lease_can_be_renewed_if_it_is_still_free(subject: LeaseSubject) -> None:
    fence = (await subject.port.acquire(claim("r1", ttl_s=0.2))).fence
    await asyncio.sleep(0.4)
    renewed = _granted(await subject.port.renew("r1", ttl_s=30, says="on"), "r1")
    expect(renewed.fence == fence, f"expected fence {fence}, got {renewed.fence}")
    expect(renewed.left_s > 20, f"expected a new duration of 30 s, got {renewed.left_s:g} s")


@LEASE.behaviour(changes=True)
async def the_lease_of_a_dead_run_can_be_taken_over(subject: LeaseSubject) -> None:
    await subject.port.acquire(claim("r1"))
    _granted(await subject.other.acquire(claim("r2", "bbbb", takes_over=("dead",))), "r1")
    _granted(await subject.other.acquire(claim("r2", "bbbb", takes_over=("dead", "aaaa"))), "r2")


@LEASE.behaviour(changes=True)
async def only_the_holder_can_release_the_lease(subject: LeaseSubject) -> None:
    await subject.port.acquire(claim("r1"))
    await subject.other.release("r2")
    expect((await subject.other.look()).lease is not None, "expected the lease to be still held")


@LEASE.behaviour(changes=True)
async def texts_are_stored_literally(subject: LeaseSubject) -> None:
    for words in WORDS:
        await subject.port.acquire(claim("r1", says=words, reason=words))
        await subject.port.renew("r1", ttl_s=30, says=words, changes_set=words)
        view = await subject.other.look()
        found = view.lease and view.set_change and (view.lease.says, view.lease.reason, view.set_change.what)
        expect(found == (words, words, words), f"expected {words!r} unchanged, got {found}")
        await subject.port.release("r1")


@LEASE.behaviour(changes=True)
async def a_change_is_open_until_its_run_releases_the_lease(subject: LeaseSubject) -> None:
    one, two = subject.port, subject.other
    await one.acquire(claim("r1"))
    await one.renew("r1", ttl_s=30, says="on", changes_set="step-down db1")
    change = (await two.look()).set_change
    found = change and (change.what, change.by, change.run, change.finished)
    expect(found == ("step-down db1", "ann@one", "aaaa", False), f"expected an open change, got {found}")
    await one.release("r1")
    state = await two.acquire(claim("r2", "bbbb"))
    change = state.set_change
    expect(change and change.finished and 0 <= change.ago_s < 10, f"expected a finished change, got {change}")
    await two.release("r2")
    expect((await one.look()).set_change is not None, "expected the finished change to be kept")


@LEASE.behaviour(changes=True)
async def a_run_does_not_finish_the_open_change_of_another_run(subject: LeaseSubject) -> None:
    await subject.port.acquire(claim("r1", ttl_s=0.2))
    await subject.port.renew("r1", ttl_s=0.2, says="on", changes_set="step-down db1")
    await asyncio.sleep(0.4)
    await subject.other.acquire(claim("r2", "bbbb"))
    await subject.other.release("r2")
    change = (await subject.other.look()).set_change
    expect(change and not change.finished, f"expected an open change, got {change}")


@LEASE.behaviour(changes=True)
async def holds_are_stored_completely_until_they_are_deleted(subject: LeaseSubject) -> None:
    one, two = subject.port, subject.other
    newer = replace(HOLD, admin=Admin.MAINT, owner="bob@two", reason="$x", until=None, stopped=True)
    for store, reader, hold in ((one, two, HOLD), (two, one, newer)):
        await store.hold(hold)
        found = await subject.holds(reader)
        expect(found == [hold], f"expected {hold}, got {found}")
    await one.let_go(HOLD.target)
    await one.let_go(HOLD.target)
    expect(not await subject.holds(two), "expected the hold to be deleted")


@LEASE.behaviour(changes=True)
async def a_freeze_is_visible_to_every_console_until_it_is_deleted(subject: LeaseSubject) -> None:
    one, two = subject.port, subject.other
    until = datetime.now(UTC).replace(microsecond=0) + timedelta(minutes=1)
    await one.bar(BARRED, until + timedelta(minutes=1))
    await one.bar(BARRED, until)
    found = [bar.until for bar in (await two.look()).bars if bar.address == BARRED]
    expect(found == [until], f"expected a freeze until {until}, got {found}")
    await two.bar(BARRED, None)
    await two.bar(BARRED, None)
    expect(not [bar for bar in (await one.look()).bars if bar.address == BARRED], "expected the freeze to be deleted")


@LEASE.behaviour(changes=True)
async def a_request_for_approval_can_be_answered_and_deleted(subject: LeaseSubject) -> None:
    one, two = subject.port, subject.other
    since = datetime.now(UTC).replace(microsecond=0)
    asked = Approval(id="ffff0000/2", owner="ann@one", says="Restart $db1", reason="a test", since=since)
    await one.ask(asked)
    expect(asked in (await two.look()).approvals, f"expected the request {asked}")
    await two.agree(asked.id, "bob@two", agreed=True)
    found = [(each.by, each.agreed) for each in (await one.look()).approvals if each.id == asked.id]
    expect(found == [("bob@two", True)], f"expected the approval of bob@two, got {found}")
    await one.forget(asked.id)
    await two.agree(asked.id, "bob@two", agreed=True)
    left = [each for each in (await one.look()).approvals if each.id == asked.id]
    expect(not left, f"expected the request to stay deleted, got {left}")


@LEASE.behaviour(changes=True)
async def exactly_one_of_several_simultaneous_requests_gets_the_lease(subject: LeaseSubject) -> None:
    stores = (subject.port, subject.other)
    asked = [stores[number % 2].acquire(claim(f"r{number}", f"run{number}")) for number in range(ASKERS)]
    states = await asyncio.gather(*asked)
    answers = {(state.rid, state.fence) for state in states}
    expect(len(answers) == 1, f"expected the same holder for all requests, got {answers}")
