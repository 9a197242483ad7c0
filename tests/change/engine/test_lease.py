"""The lease as a run holds it: one at a time, asked before each step, and nobody acts on one that is lost."""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime

import pytest

from console.base.system.waiting import wait_until
from console.change.engine.lease import HeldLease, LeaseTaken
from console.ports.protocols import LeaseState, Refused, Unclear
from tests.memory.lease import LeaseStore, MemoryLease

pytestmark = pytest.mark.virtual_time


class Set:
    """A replica set that keeps a lease, and whether it has a Primary."""

    def __init__(self) -> None:
        self.kept = LeaseStore()
        self.leads = True

    def console(self) -> MemoryLease:
        return MemoryLease(self.kept, lambda: self.leads)


@pytest.fixture
def kept() -> Set:
    return Set()


@asynccontextmanager
async def tenure(
    store: MemoryLease, run: str = "aaaa", ttl_s: float = 60.0, words: str = "Drain app2"
) -> AsyncIterator[HeldLease]:
    held = await HeldLease.acquire(
        store, owner="ann@one", run=run, reason="kernel", status=lambda: words, ttl_s=ttl_s, takes_over=(run,)
    )
    try:
        yield held
    finally:
        await held.release()


async def test_a_second_console_is_told_who_has_it_since_when_for_what_and_why(kept: Set) -> None:
    async with tenure(kept.console()):
        with pytest.raises(LeaseTaken) as refused:
            async with tenure(kept.console(), "bbbb"):
                pass
    says = str(refused.value)
    assert "lease held by ann@one since " in says
    assert " UTC: Drain app2 (reason: kernel, run aaaa); it expires in 60 s" in says


async def test_each_grant_has_a_fence_of_its_own_and_what_is_given_back_is_free(kept: Set) -> None:
    fences = []
    for _ in range(3):
        async with tenure(kept.console()) as held:
            fences.append(held.state.fence)
    assert fences == [1, 2, 3]


async def test_a_dead_holder_keeps_it_until_its_time_is_over_and_is_then_told_of(kept: Set) -> None:
    async with tenure(kept.console()):
        with pytest.raises(LeaseTaken):
            async with tenure(kept.console(), "bbbb"):
                pass
        kept.kept.advance_time(61)
        async with tenure(kept.console(), "bbbb") as taken:
            assert taken.state.fence == 2
            assert taken.state.before
            assert (taken.state.before.run, taken.state.before.says) == ("aaaa", "Drain app2")


async def test_a_run_that_is_known_to_be_dead_is_taken_over_at_once(kept: Set) -> None:
    async with tenure(kept.console(), "aaaa"), tenure(kept.console(), "aaaa") as taken:
        assert taken.state.fence == 2


async def test_a_holder_that_slept_past_its_time_finds_it_lost_once_another_has_it(kept: Set) -> None:
    async with tenure(kept.console()) as held:
        kept.kept.grant_to("bob@two")
        assert "the loss of the lease: lease held by bob@two since" in await held.read_loss_reason()
        assert "bob@two" in await held.read_loss_reason()


async def test_a_holder_that_slept_and_was_not_missed_goes_on(kept: Set) -> None:
    async with tenure(kept.console()) as held:
        kept.kept.advance_time(100)
        assert await held.read_loss_reason() is None
        assert (await kept.console().look()).lease is not None


async def test_without_a_primary_it_is_ours_until_its_time_is_over_and_no_longer(kept: Set) -> None:
    async with tenure(kept.console(), ttl_s=1.0) as held:
        kept.leads = False
        assert await held.read_loss_reason() is None
        await asyncio.sleep(1.0)
        assert "could not be renewed: the replica set has no Primary" in await held.read_loss_reason()


class LostAnswers(MemoryLease):
    """Whatever is asked for does not happen, its answer is lost, and the lease is read back as it was."""

    async def renew(self, rid: str, *, ttl_s: float, says: str, changes_set: str = "") -> LeaseState:
        return self._read_state()


async def test_what_is_read_back_after_a_lost_answer_counts_only_as_long_as_it_stands(kept: Set) -> None:
    async with tenure(LostAnswers(kept.kept, lambda: True), ttl_s=1.0) as held:
        assert await held.read_loss_reason() is None
        assert "the loss of the lease: it could not be renewed" in await held.read_loss_reason("step-down db1")
        await asyncio.sleep(0.95)
        assert "the loss of the lease: it could not be renewed" in await held.read_loss_reason()


async def test_a_change_of_the_set_does_not_begin_while_it_cannot_be_written_down(kept: Set) -> None:
    async with tenure(kept.console()) as held:
        kept.leads = False
        assert "could not be renewed" in await held.read_loss_reason("step-down db1")


async def test_a_lost_answer_is_no_grant_and_leaves_nothing_behind(kept: Set) -> None:
    kept.kept.drops_responses = True
    with pytest.raises(Unclear):
        async with tenure(kept.console()):
            pass
    kept.kept.drops_responses = False
    async with tenure(kept.console(), "bbbb") as held:
        assert held.state.fence == 2


async def test_without_a_primary_there_is_none_to_be_had(kept: Set) -> None:
    kept.leads = False
    with pytest.raises(Refused, match="the replica set has no Primary"):
        async with tenure(kept.console()):
            pass


async def test_it_is_renewed_while_the_run_goes_on_and_its_newest_words_reach_the_others(kept: Set) -> None:
    words = ["Drain app2"]
    held = await HeldLease.acquire(
        kept.console(), owner="ann@one", run="aaaa", reason="kernel", status=lambda: words[0], ttl_s=1.2
    )
    began_s = time.monotonic()
    words[0] = "Drain app2: 3 sessions left"
    seen = None
    while time.monotonic() - began_s < 2.0:
        seen = (await kept.console().look()).lease
        assert seen is not None, f"ended after {time.monotonic() - began_s:.2f} s"
        await asyncio.sleep(0.05)
    assert seen
    assert seen.says == "Drain app2: 3 sessions left"
    await held.release()
    assert (await kept.console().look()).lease is None


async def test_ours_is_told_apart_from_that_of_another_console(kept: Set) -> None:
    own = kept.console()
    async with tenure(own):
        assert [(await view.look()).lease.ours for view in (own, kept.console())] == [True, False]  # type: ignore[union-attr]


async def test_a_lease_is_lost_after_a_suspension(kept: Set) -> None:
    lease = await HeldLease.acquire(kept.console(), owner="ann", run="aaaa", reason="", status=str, ttl_s=0.02)
    time.sleep(0.03)  # noqa: ASYNC251 - blocks the console
    assert "suspended or blocked" in await lease.read_loss_reason()
    await lease.release()


async def test_an_unchanged_lease_is_renewed_four_times_in_its_lifetime(kept: Set) -> None:
    lease = await HeldLease.acquire(kept.console(), owner="ann", run="aaaa", reason="", status=str, ttl_s=4)
    expiries = set()
    for _ in range(22):
        await asyncio.sleep(0.2)
        expiries.add(kept.kept.expires_at)
    assert len(expiries) == 1 + 4
    await kept.console().release(lease.state.rid)
    assert "it is free now" in await lease.read_loss_reason()
    await lease.release()


async def test_a_lease_is_released_after_its_renewal_has_crashed(kept: Set) -> None:
    lease = await HeldLease.acquire(
        kept.console(), owner="ann", run="aaaa", reason="", status=["Drain app2"].pop, ttl_s=60
    )
    await asyncio.sleep(0.1)  # the second call for its text raises an error
    await lease.release()
    assert kept.kept.state.holder is None


async def test_a_lease_that_was_given_up_is_not_renewed(kept: Set) -> None:
    lease = await HeldLease.acquire(kept.console(), owner="ann", run="aaaa", reason="", status=str, ttl_s=0.02)
    time.sleep(0.03)  # noqa: ASYNC251 - blocks the console
    assert await lease.read_loss_reason()
    await asyncio.sleep(0.1)
    assert (await kept.console().look()).lease is None
    await lease.release()


async def test_a_new_status_is_published_long_before_the_next_renewal(kept: Set) -> None:
    words = ["old"]
    lease = await HeldLease.acquire(kept.console(), owner="ann", run="a", reason="", status=lambda: words[-1], ttl_s=60)
    await asyncio.sleep(0.1)
    words.append("new")
    await asyncio.sleep(1)
    assert kept.kept.state.holder.says == "new"
    await lease.release()


async def test_a_lease_is_trusted_from_its_last_renewal_until_shortly_before_it_expires(kept: Set) -> None:
    async with tenure(kept.console(), ttl_s=10) as held:
        await asyncio.sleep(3)
        kept.leads = False
        left_s = (kept.kept.expires_at - datetime.now(UTC)).total_seconds()
        assert left_s > 7
        await asyncio.sleep(left_s - 1.5)
        assert await held.read_loss_reason() is None
        await asyncio.sleep(1)
        assert "could not be renewed" in await held.read_loss_reason()


async def test_an_earlier_change_of_the_set_does_not_acknowledge_a_new_one(kept: Set) -> None:
    async with tenure(kept.console()) as held:
        assert await held.read_loss_reason("step-down db1") is None
        kept.kept.writes_take_effect = False
        assert "not acknowledged" in await held.read_loss_reason("step-down db2")


async def test_a_lost_lease_keeps_its_first_reason(kept: Set) -> None:
    async with tenure(kept.console()) as held:
        for owner in ("bob", "eve"):
            kept.kept.grant_to(owner)
            assert "held by bob" in await held.read_loss_reason()


class SlowRenewals(MemoryLease):
    """A renewal takes a second to reach the set."""

    in_flight = False

    async def renew(self, rid: str, *, ttl_s: float, says: str, changes_set: str = "") -> LeaseState:
        self.in_flight = True
        await asyncio.sleep(1)
        self.in_flight = False
        return await super().renew(rid, ttl_s=ttl_s, says=says, changes_set=changes_set)


async def test_a_release_waits_for_a_renewal_in_flight_and_for_nothing_else(kept: Set) -> None:
    store = SlowRenewals(kept.kept, lambda: True)
    async with tenure(store, ttl_s=2):
        await wait_until(lambda: store.in_flight, 2)
        start_s = time.monotonic()
    assert (store.in_flight, kept.kept.state.holder) == (False, None)
    assert time.monotonic() - start_s < 1.1
