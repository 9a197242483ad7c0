"""The behaviours of every replica set plugin that stores the lease, holds, freezes and approvals."""

import asyncio
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, cast

from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.cli.contract.behaviour import PluginFixture, Suite, expect, expect_equal
from console.cluster.snapshot import Admin, Approval, Health, Hold
from console.cluster.snapshot.cluster import PriorityHold
from console.ports.protocols import (
    Claim,
    LeaseState,
    LeaseStore,
    PriorityHoldStore,
    RenewsWithDocument,
    SharedDocument,
    SharedDocumentStore,
)

TEST_MAINTENANCE_HOLD = Hold(
    target="trial",
    admin=Admin.DRAIN,
    owner="ann@one",
    reason="kernel",
    since=datetime(2026, 11, 23, 3, 0, tzinfo=UTC),
    until=datetime(2026, 11, 23, 4, 0, tzinfo=UTC),
)
TEST_MEMBER_ADDRESS = "trial.invalid:27017"
QUERY_INJECTION_TEXTS = ("$owner", "$$NOW", "{$literal: 1}", "a.b", "x" * 2000)
"""Texts that a database could interpret as expressions."""
CONCURRENT_CLAIM_COUNT = 6


def make_claim(rid: str, run: str = "aaaa", ttl_s: float = 30.0, says: str = "Drain app2", **extra: Any) -> Claim:
    """A request for the lease by the operator ann."""
    fields = {"owner": "ann@one", "reason": "kernel", **extra}
    return Claim(run=run, rid=rid, says=says, ttl_s=ttl_s, **fields)


class LeaseFixture(PluginFixture, kw_only=True):
    """The same free lease, as seen by two consoles."""

    tested_plugin: LeaseStore
    other_store: LeaseStore

    async def restore(self) -> None:
        """Release the lease, delete the hold and the freeze, and finish the change of the replica set."""
        for number in range(CONCURRENT_CLAIM_COUNT):
            await self.tested_plugin.release(f"r{number}")
        # An open change of the replica set would block the next run.
        await self.tested_plugin.acquire(make_claim("r9"))
        await self.tested_plugin.renew("r9", ttl_s=30, says="on", changes_set="nothing")
        await self.tested_plugin.release("r9")
        await self.tested_plugin.let_go(TEST_MAINTENANCE_HOLD.target)
        await self.tested_plugin.bar(TEST_MEMBER_ADDRESS, None)

    async def read_holds(self, store: LeaseStore) -> Sequence[Hold]:
        """The holds of the test server."""
        return [hold for hold in (await store.look()).holds if hold.target == TEST_MAINTENANCE_HOLD.target]


LEASE_SUITE: Suite[LeaseFixture] = Suite("lease")


def _expect_holder(state: LeaseState, rid: str) -> LeaseState:
    expect(state.rid == rid, f"expected {rid} to hold the lease, got {state.rid}")
    return state


@LEASE_SUITE.register_behaviour(changes=True)
async def other_consoles_see_the_holder_of_the_lease_and_the_reason(subject: LeaseFixture) -> None:
    granted = _expect_holder(await subject.tested_plugin.acquire(make_claim("r1")), "r1")
    denied = _expect_holder(await subject.other_store.acquire(make_claim("r2", "bbbb", says="Drain app1")), "r1")
    holder = denied.holder
    details = holder and (holder.owner, holder.run, holder.says, holder.reason)
    expect(details == ("ann@one", "aaaa", "Drain app2", "kernel"), f"expected the holder and the reason, got {details}")
    expect(denied.fence == granted.fence, "expected the same fence after a refused request")
    expect(20 < denied.left_s <= 30, f"expected the remaining part of 30 s, got {denied.left_s:g} s")
    for store, ours in ((subject.tested_plugin, True), (subject.other_store, False)):
        lease = (await store.look()).lease
        actual = lease and (lease.owner, lease.run, lease.ours, lease.fence)
        expect_equal(actual, ("ann@one", "aaaa", ours, granted.fence))


@LEASE_SUITE.register_behaviour(changes=True)
async def the_fence_increases_only_when_the_lease_is_granted(subject: LeaseFixture) -> None:
    ann = subject.tested_plugin
    bob = subject.other_store
    first = (await ann.acquire(make_claim("r1"))).fence
    await bob.acquire(make_claim("r2", "bbbb"))
    await ann.renew("r1", ttl_s=30, says="Drain app2: on")
    await ann.release("r1")
    second = await bob.acquire(make_claim("r2", "bbbb"))
    expect(second.fence == first + 1, f"expected fence {first + 1}, got {second.fence}")
    expect(second.before is None, "expected no previous holder after a release")
    last = second.last and (second.last.run, second.last.says)
    expect(last == ("aaaa", "Drain app2: on"), f"expected the run that released the lease, got {last}")


@LEASE_SUITE.register_behaviour(changes=True)
async def a_released_lease_is_free(subject: LeaseFixture) -> None:
    await subject.tested_plugin.acquire(make_claim("r1"))
    await subject.tested_plugin.release("r1")
    view = await subject.other_store.look()
    expect(view.health is Health.UP, f"expected a readable lease: {view.reason}")
    expect(view.lease is None, f"expected a free lease, got {view.lease}")


@LEASE_SUITE.register_behaviour(changes=True)
async def the_lease_expires_by_the_clock_of_the_replica_set(subject: LeaseFixture) -> None:
    ann = subject.tested_plugin
    bob = subject.other_store
    fence = (await ann.acquire(make_claim("r1", ttl_s=0.4))).fence
    await asyncio.sleep(0.6)
    expect((await bob.look()).lease is None, "expected an expired lease")
    taken = _expect_holder(await bob.acquire(make_claim("r2", "bbbb")), "r2")
    expect(taken.fence == fence + 1, f"expected fence {fence + 1}, got {taken.fence}")
    before = taken.before and (taken.before.owner, taken.before.run)
    expect(before == ("ann@one", "aaaa"), f"expected the previous holder, got {before}")
    lost = _expect_holder(await ann.renew("r1", ttl_s=30, says="on"), "r2")
    expect(lost.holder and lost.holder.run == "bbbb", f"expected the current holder, got {lost.holder}")


@LEASE_SUITE.register_behaviour(changes=True)
async def an_expired_lease_can_be_renewed_if_it_is_still_free(subject: LeaseFixture) -> None:
    fence = (await subject.tested_plugin.acquire(make_claim("r1", ttl_s=0.2))).fence
    await asyncio.sleep(0.4)
    renewed = _expect_holder(await subject.tested_plugin.renew("r1", ttl_s=30, says="on"), "r1")
    expect(renewed.fence == fence, f"expected fence {fence}, got {renewed.fence}")
    expect(renewed.left_s > 20, f"expected a new duration of 30 s, got {renewed.left_s:g} s")


@LEASE_SUITE.register_behaviour(changes=True)
async def the_lease_of_a_dead_run_can_be_taken_over(subject: LeaseFixture) -> None:
    await subject.tested_plugin.acquire(make_claim("r1"))
    _expect_holder(await subject.other_store.acquire(make_claim("r2", "bbbb", takes_over=("dead",))), "r1")
    _expect_holder(await subject.other_store.acquire(make_claim("r2", "bbbb", takes_over=("dead", "aaaa"))), "r2")


@LEASE_SUITE.register_behaviour(changes=True)
async def only_the_holder_can_release_the_lease(subject: LeaseFixture) -> None:
    await subject.tested_plugin.acquire(make_claim("r1"))
    await subject.other_store.release("r2")
    expect((await subject.other_store.look()).lease is not None, "expected the lease to be still held")


@LEASE_SUITE.register_behaviour(changes=True)
async def texts_are_stored_literally(subject: LeaseFixture) -> None:
    for text in QUERY_INJECTION_TEXTS:
        await subject.tested_plugin.acquire(make_claim("r1", says=text, reason=text))
        await subject.tested_plugin.renew("r1", ttl_s=30, says=text, changes_set=text)
        view = await subject.other_store.look()
        actual = view.lease and view.set_change and (view.lease.says, view.lease.reason, view.set_change.what)
        expect(actual == (text, text, text), f"expected {text!r} unchanged, got {actual}")
        await subject.tested_plugin.release("r1")


@LEASE_SUITE.register_behaviour(changes=True)
async def a_change_is_unfinished_until_its_run_releases_the_lease(subject: LeaseFixture) -> None:
    ann = subject.tested_plugin
    bob = subject.other_store
    await ann.acquire(make_claim("r1"))
    await ann.renew("r1", ttl_s=30, says="on", changes_set="step-down db1")
    change = (await bob.look()).set_change
    actual = change and (change.what, change.by, change.run, change.finished)
    expect(actual == ("step-down db1", "ann@one", "aaaa", False), f"expected an open change, got {actual}")
    await ann.release("r1")
    state = await bob.acquire(make_claim("r2", "bbbb"))
    change = state.set_change
    expect(change and change.finished and 0 <= change.ago_s < 10, f"expected a finished change, got {change}")
    await bob.release("r2")
    expect((await ann.look()).set_change is not None, "expected the finished change to be kept")


@LEASE_SUITE.register_behaviour(changes=True)
async def a_run_does_not_finish_the_open_change_of_another_run(subject: LeaseFixture) -> None:
    await subject.tested_plugin.acquire(make_claim("r1", ttl_s=0.2))
    await subject.tested_plugin.renew("r1", ttl_s=0.2, says="on", changes_set="step-down db1")
    await asyncio.sleep(0.4)
    await subject.other_store.acquire(make_claim("r2", "bbbb"))
    await subject.other_store.release("r2")
    change = (await subject.other_store.look()).set_change
    expect(change and not change.finished, f"expected an open change, got {change}")


@LEASE_SUITE.register_behaviour(changes=True)
async def holds_are_stored_completely_until_they_are_deleted(subject: LeaseFixture) -> None:
    ann = subject.tested_plugin
    bob = subject.other_store
    newer = replace(TEST_MAINTENANCE_HOLD, admin=Admin.MAINT, owner="bob@two", reason="$x", until=None, stopped=True)
    for store, reader, hold in ((ann, bob, TEST_MAINTENANCE_HOLD), (bob, ann, newer)):
        await store.hold(hold)
        actual = await subject.read_holds(reader)
        expect(actual == [hold], f"expected {hold}, got {actual}")
    await ann.let_go(TEST_MAINTENANCE_HOLD.target)
    await ann.let_go(TEST_MAINTENANCE_HOLD.target)
    expect(not await subject.read_holds(bob), "expected the hold to be deleted")


@LEASE_SUITE.register_behaviour(changes=True)
async def a_freeze_is_visible_to_every_console_until_it_is_deleted(subject: LeaseFixture) -> None:
    ann = subject.tested_plugin
    bob = subject.other_store
    until = datetime.now(UTC).replace(microsecond=0) + timedelta(minutes=1)
    await ann.bar(TEST_MEMBER_ADDRESS, until + timedelta(minutes=1))
    await ann.bar(TEST_MEMBER_ADDRESS, until)
    actual = [bar.until for bar in (await bob.look()).bars if bar.address == TEST_MEMBER_ADDRESS]
    expect(actual == [until], f"expected a freeze until {until}, got {actual}")
    await bob.bar(TEST_MEMBER_ADDRESS, None)
    await bob.bar(TEST_MEMBER_ADDRESS, None)
    expect(
        all(bar.address != TEST_MEMBER_ADDRESS for bar in (await ann.look()).bars), "expected the freeze to be deleted"
    )


@LEASE_SUITE.register_behaviour(changes=True)
async def a_request_for_approval_can_be_answered_and_deleted(subject: LeaseFixture) -> None:
    ann = subject.tested_plugin
    bob = subject.other_store
    since = datetime.now(UTC).replace(microsecond=0)
    request = Approval(id="ffff0000/2", owner="ann@one", says="Restart $db1", reason="a test", since=since)
    await ann.ask(request)
    expect(request in (await bob.look()).approvals, f"expected the request {request}")
    await bob.agree(request.id, "bob@two", agreed=True)
    actual = [(item.by, item.agreed) for item in (await ann.look()).approvals if item.id == request.id]
    expect(actual == [("bob@two", True)], f"expected the approval of bob@two, got {actual}")
    await ann.forget(request.id)
    await bob.agree(request.id, "bob@two", agreed=True)
    remaining = [item for item in (await ann.look()).approvals if item.id == request.id]
    expect(not remaining, f"expected the request to stay deleted, got {remaining}")


@LEASE_SUITE.register_behaviour(changes=True)
async def exactly_one_of_several_simultaneous_requests_gets_the_lease(subject: LeaseFixture) -> None:
    stores = (subject.tested_plugin, subject.other_store)
    claims = [make_claim(f"r{number}", f"run{number}") for number in range(CONCURRENT_CLAIM_COUNT)]
    states = await run_together(*(stores[number % 2].acquire(claim) for number, claim in enumerate(claims)))
    answers = {(state.rid, state.fence) for state in states}
    expect(len(answers) == 1, f"expected the same holder for all requests, got {answers}")


@LEASE_SUITE.register_behaviour(needs=(PriorityHoldStore,), changes=True)
async def a_priority_hold_is_visible_to_every_console_and_outlasts_a_freeze(subject: LeaseFixture) -> None:
    store = cast(PriorityHoldStore, subject.tested_plugin)
    since = datetime.now(UTC).replace(microsecond=0)
    hold = PriorityHold(
        address=TEST_MEMBER_ADDRESS, original_priority=2.125, lowered_priority=1, owner="ann", reason="$5", since=since
    )
    try:
        await store.write_priority_hold(hold)
        await subject.other_store.bar(hold.address, None)
        actual = (await subject.other_store.look()).priority_holds
        expect(hold in actual, f"expected {hold}, got {actual}")
    finally:
        await store.delete_priority_hold(hold.address)
    expect(hold not in (await subject.other_store.look()).priority_holds, "expected the hold to be deleted")


@LEASE_SUITE.register_behaviour(needs=(SharedDocumentStore,), changes=True)
async def exactly_one_of_several_simultaneous_writes_of_a_document_is_stored(subject: LeaseFixture) -> None:
    stores = cast(SharedDocumentStore, subject.tested_plugin), cast(SharedDocumentStore, subject.other_store)
    old = await stores[0].read_document("trial")
    for revision, content in enumerate((b"\0content", None), old.revision + 1 if old else 1):
        documents = [
            SharedDocument(key="trial", revision=revision, summary=text, content=content)
            for text in QUERY_INJECTION_TEXTS
        ]
        results = await run_together(*(stores[n % 2].write_document(item) for n, item in enumerate(documents)))
        expect(sum(results) == 1, f"expected one accepted write, got {results}")
        winner = documents[results.index(True)]
        stored = await stores[1].read_document("trial")
        is_kept = stored is not None and replace(stored, age_s=0.0) == replace(winner, content=b"\0content")
        expect(is_kept, f"expected the accepted summary with the first content, got {stored}")
        listed = [replace(item, age_s=0.0) for item in await stores[0].list_documents(max_age_s=600)]
        expect(replace(winner, content=None) in listed, "expected the document in the list, without its content")


@LEASE_SUITE.register_behaviour(needs=(SharedDocumentStore, RenewsWithDocument), changes=True)
async def a_renewal_with_a_document_succeeds_only_if_both_are_stored(subject: LeaseFixture) -> None:
    store = cast(RenewsWithDocument, subject.tested_plugin)
    other = cast(SharedDocumentStore, subject.other_store)
    old = await other.read_document("trial")
    document = SharedDocument(key="trial", revision=old.revision + 1 if old else 1, summary="$both")
    await subject.tested_plugin.acquire(make_claim("r1"))
    is_stored = await store.renew_with_document("r1", document, ttl_s=90, says="$on", changes_set="step-down db1")
    expect(is_stored, "expected True for the holder and the next revision")
    state = await subject.other_store.acquire(make_claim("r2", "bbbb"))
    renewal = state.holder and state.holder.says, state.set_change and state.set_change.what, state.left_s > 30
    expect_equal(renewal, ("$on", "step-down db1", True))
    stored = await other.read_document("trial")
    expect_equal(stored and stored.summary, "$both")
    is_stored = await store.renew_with_document("r1", document, ttl_s=30, says="on")
    expect(not is_stored, "expected False for a revision that is already stored")
    newer = replace(document, revision=document.revision + 1)
    is_stored = await store.renew_with_document("r2", newer, ttl_s=30, says="on")
    expect(not is_stored, "expected False for a request that does not hold the lease")
