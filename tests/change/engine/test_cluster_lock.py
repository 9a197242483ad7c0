"""One change at a time: whoever comes second is told who is first, and what is allowed without a Primary is said."""

import asyncio
import re
import subprocess
import sys
import time
from contextlib import aclosing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.journal import Journal
from console.change.journal.host_lock import HostLock, HostLockTaken
from console.change.values.events import EventKind
from console.cluster.snapshot import Admin, Lease, SetChange
from console.ports.protocols import Refused
from console.session import Session
from tests.change.engine.altered_plans import make_step, start_steps
from tests.change.engine.runs import (
    DRAIN_ONLY,
    NAMED,
    YES,
    finish,
    finished,
    interrupt,
    last,
    read_details,
    read_kinds,
    start_as_person,
)
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


async def seen(session: Session, words: str) -> Lease:
    """The lease of another console, when it is seen to say that."""
    async with asyncio.timeout(10), aclosing(session.follow()) as pictures:
        async for snapshot in pictures:
            if snapshot.lease and words in snapshot.lease.says:
                return snapshot.lease
    raise AssertionError("the watch has ended")


async def test_two_consoles_on_two_machines_only_one_acts_and_the_other_says_who_and_why(tmp_path: Path) -> None:
    async with (
        memory_session(tmp_path / "one") as (one, world),
        memory_session(tmp_path / "two", name=one.cluster) as (two, _),
    ):
        runs = [s.start(s.make_plan("drain", "app2", DRAIN_ONLY), Confirmation("kernel 6.18")) for s in (one, two)]
        outcomes = [await finished(run) for run in runs]
        assert sorted(outcomes) == [Outcome.DONE, Outcome.REFUSED]
        refused = runs[outcomes.index(Outcome.REFUSED)]
        done = runs[outcomes.index(Outcome.DONE)]
        assert "another change is running: " in last(refused)
        assert " UTC: Drain app2 (reason: " in last(refused)
        assert f"reason: kernel 6.18, run {done.id}" in last(refused)
        assert len(world.command_log) == 4


async def test_the_last_two_servers_are_not_drained_by_two_consoles_one_each(tmp_path: Path) -> None:
    async with (
        memory_session(tmp_path / "one") as (one, world),
        memory_session(tmp_path / "two", name=one.cluster) as (two, _),
    ):
        world.kill("app3")
        for session in (one, two):
            await session.refresh()
        first = one.start(one.make_plan("drain", "app1"), Confirmation("x", typed_text="app1"))
        second = two.start(two.make_plan("drain", "app2"), Confirmation("x", typed_text="app2"))
        assert sorted([await finished(first), await finished(second)]) == [Outcome.DONE, Outcome.REFUSED]
        await two.refresh()
        again = two.start(two.make_plan("drain", "app2"), Confirmation("x", typed_text=two.cluster))
        assert await finished(again) is Outcome.REFUSED
        assert {Admin.READY} in [world.get_admin_states("app1"), world.get_admin_states("app2")]


async def test_other_consoles_see_who_has_the_lease_and_follow_the_run(tmp_path: Path) -> None:
    async with (
        memory_session(tmp_path / "one") as (one, world),
        memory_session(tmp_path / "two", name=one.cluster) as (two, _),
    ):
        world.set_sessions("app2", 3)
        run = one.start(one.make_plan("drain", "app2"), Confirmation("kernel"))
        lease = await seen(two, "Drain app2: 12 sessions left")
        assert (lease.run, lease.reason, lease.ours, lease.fence) == (run.id, "kernel", False, 1)
        [check] = [c for c in two.make_plan("drain", "app1").checks if c.name == "other running changes"]
        assert run.id in check.actual
        run.stop("the test")
        await finished(run)


async def test_a_lease_that_is_lost_stops_the_run_before_its_next_step(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.set_sessions("app2", 1)
        run = session.start(session.make_plan("maint", "app2"), YES)
        async for event in run.follow():
            if event.step == 2:
                break
        world.lease_store.grant_to("bob@two")
        world.set_sessions("app2", 0)
        assert await finished(run) is Outcome.PARTIAL
        assert "stopped by the loss of the lease: lease held by bob@two since" in last(run)
        assert world.get_admin_states("app2") == {Admin.DRAIN}
        assert "lease.lost" in read_kinds(session)
        assert world.lease_store.state.rid == "another"


async def test_a_holder_that_died_elsewhere_is_refused_in_its_time_and_told_of_after_it(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.lease_store.grant_to("bob@two")
        run = session.start(session.make_plan("drain", "app2"), YES)
        assert await finished(run) is Outcome.REFUSED
        assert "lease held by bob@two since" in last(run)
        assert "it expires in 60 s unless it is renewed" in last(run)
        world.lease_store.advance_time(61)
        await session.refresh()
        run = session.start(session.make_plan("drain", "app2"), replace(YES, typed_text=session.cluster))
        assert await finished(run) is Outcome.DONE
        assert "lease taken over from bob@two, who did not finish" in run.events[0].message
        assert "lease.taken_over" in read_kinds(session)


async def test_without_a_primary_a_server_is_changed_only_when_that_is_confirmed_in_words(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        for member in ("db1", "db2"):
            world.kill(member)
        await session.refresh()
        plan = session.make_plan("drain", "app2")
        run = session.start(plan, YES)
        assert await finished(run) is Outcome.REFUSED
        assert "Could not acquire the lease: the replica set has no Primary" in last(run)
        assert f"give --without-lease and type {session.cluster}" in last(run)
        run = session.start(plan, Confirmation("x", without_lease=True))
        assert await finished(run) is Outcome.REFUSED
        assert f"Type {session.cluster} to confirm" in last(run)
        assert world.command_log == []
        run = session.start(plan, Confirmation("x", typed_text=session.cluster, without_lease=True))
        assert await finished(run) is Outcome.DONE
        assert "lease.degraded" in read_kinds(session)


async def test_without_a_primary_the_set_is_not_changed_whatever_is_confirmed(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        plan = session.make_plan("step-down", "db1")
        world.lease_store.refusal_reason = "the user 'operator' may not keep it"
        run = session.start(plan, Confirmation("x", typed_text=session.cluster, without_lease=True))
        assert await finished(run) is Outcome.REFUSED
        assert "you can only move clients, or repair nodes that have failed" in last(run)
        assert world.command_log == []


async def test_a_lease_that_another_has_is_not_gone_round_by_going_without(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.lease_store.grant_to("bob@two")
        confirmation = Confirmation("x", typed_text=session.cluster, without_lease=True)
        assert await finished(session.start(session.make_plan("drain", "app2"), confirmation)) is Outcome.REFUSED
        assert world.command_log == []


async def test_a_cluster_that_keeps_no_lease_is_changed_without_a_word_of_it(tmp_path: Path) -> None:
    async with memory_session(tmp_path, more="\n[safety]\nlease = false\n") as (session, world):
        world.lease_store.grant_to("bob@two")
        run = session.start(session.make_plan("drain", "app2"), YES)
        assert await finished(run) is Outcome.DONE
        assert not [event for event in run.events if "lease" in event.message]


async def test_a_set_that_was_just_changed_is_left_alone_unless_that_is_acknowledged(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        assert await finished(session.start(session.make_plan("step-down", ""), YES)) is Outcome.DONE
        await session.refresh()
        run = session.start(session.make_plan("step-down", ""), YES)
        assert await finished(run) is Outcome.REFUSED
        assert "the replica set has just been changed: step-down db1 by " in last(run)
        assert "less than 300 s. Wait, or check the set and give --again" in last(run)
        run = session.start(session.make_plan("step-down", ""), Confirmation("back to db1", skip_cooldown=True))
        assert await finished(run) is Outcome.DONE
        assert "override" in read_kinds(session)
        assert await finished(session.start(session.make_plan("drain", "app2"), YES)) is Outcome.DONE


async def test_a_change_of_the_set_that_died_blocks_the_next_whatever_time_has_passed(tmp_path: Path) -> None:
    async with memory_session(tmp_path, more="\n[safety]\nblock_s = 0\n") as (session, world):
        assert await finished(session.start(session.make_plan("step-down", ""), YES)) is Outcome.DONE
        change = world.lease_store.state.set_change
        assert change
        assert change.finished
        world.lease_store.state = replace(
            world.lease_store.state, set_change=replace(change, finished=False, run="dead")
        )
        await session.refresh()
        run = session.start(session.make_plan("step-down", ""), YES)
        assert await finished(run) is Outcome.REFUSED
        assert "and its run has not ended" in last(run)


async def test_a_set_that_elects_again_and_again_is_not_changed(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        for _ in range(3):
            successor = world.find_successor(world.primary, 10)
            assert successor
            await world.hand_over_primary(successor)
            await session.refresh()
        plan = session.make_plan("step-down", "")
        assert [(c.name, c.actual) for c in plan.blocking_checks] == [("elections in the last minute", "3")]
        assert not session.make_plan("drain", "app2").blocking_checks


async def test_the_lease_is_given_back_whatever_the_outcome(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.refuse_changes("lb2")
        assert await finished(session.start(session.make_plan("drain", "app2"), YES)) is Outcome.FAILED
        world.kill("app1")
        world.kill("app3")
        await session.refresh()
        refused = session.start(session.make_plan("drain", "app2"), Confirmation("x", typed_text=session.cluster))
        assert await finished(refused) is Outcome.REFUSED
        assert world.lease_store.state.holder is None
        assert [event.kind for event in refused.events] == [EventKind.REFUSED]


def test_of_two_on_one_machine_one_has_the_turn_and_clusters_do_not_disturb_each_other(tmp_path: Path) -> None:
    first = HostLock.acquire(tmp_path, "prod", "aaaa", "drain app2")
    with pytest.raises(HostLockTaken, match=r"drain app2 \(run aaaa, by .*\) in another console on this machine"):
        HostLock.acquire(tmp_path, "prod", "bbbb", "drain app1")
    other = HostLock.acquire(tmp_path, "staging", "cccc", "drain app1")
    first.release(forget_dead=True)
    again = HostLock.acquire(tmp_path, "prod", "bbbb", "drain app1")
    assert again.crashed_run_ids == ()
    again.release(forget_dead=True)
    other.release(forget_dead=True)
    assert {path.stat().st_mode & 0o777 for path in tmp_path.iterdir()} == {0o600}


DYING = """
import os, signal, sys
from pathlib import Path
from console.change.journal.host_lock import HostLock
HostLock.acquire(Path(sys.argv[1]), sys.argv[3], sys.argv[2], "drain app2")
os.kill(os.getpid(), signal.SIGKILL)
"""


@pytest.mark.real_time
def test_whoever_died_having_the_turn_is_told_to_the_next_until_that_is_settled(tmp_path: Path) -> None:
    for run in ("aaaa", "bbbb"):
        subprocess.run([sys.executable, "-c", DYING, str(tmp_path), run, "prod"], check=False)
    lock = HostLock.acquire(tmp_path, "prod", "cccc", "drain app1")
    assert lock.crashed_run_ids == ("aaaa", "bbbb")
    lock.release(forget_dead=False)
    lock = HostLock.acquire(tmp_path, "prod", "cccc", "drain app1")
    assert lock.crashed_run_ids == ("aaaa", "bbbb")
    lock.release(forget_dead=True)
    assert HostLock.acquire(tmp_path, "prod", "cccc", "drain app1").crashed_run_ids == ()


async def test_a_run_that_died_on_this_machine_is_not_shown_as_running(tmp_path: Path) -> None:
    async with (
        memory_session(tmp_path / "here") as (here, world),
        memory_session(tmp_path / "elsewhere", name=here.cluster) as (elsewhere, _),
    ):
        world.lease_store.grant_to("ann@one")
        run = world.lease_store.state.holder.run if world.lease_store.state.holder else ""
        lock = HostLock.acquire(tmp_path / "here", here.cluster, run, "drain app2")
        lease = (await here.refresh()).lease
        assert lease
        assert lease.run == run, "its process is alive"
        lock.release(forget_dead=True)
        words = [str(tmp_path / "here"), run, here.cluster]
        await asyncio.to_thread(subprocess.run, [sys.executable, "-c", DYING, *words], check=False)
        assert (await here.refresh()).lease is None
        assert not [c for c in here.make_plan("drain", "app1").checks if c.name == "other running changes"]
        assert (await elsewhere.refresh()).lease
        [check] = [c for c in elsewhere.make_plan("drain", "app1").checks if c.name == "other running changes"]
        assert re.search(r"lease until \d\d:\d\d:\d\d UTC unless renewed", check.actual)


RACING = """
import sys, time
from pathlib import Path
from console.change.journal.host_lock import HostLock, HostLockTaken
while time.time() < float(sys.argv[2]):
    pass
try:
    HostLock.acquire(Path(sys.argv[1]), "prod", sys.argv[3], "drain app2")
    print("mine", flush=True)
    sys.stdin.read()
except HostLockTaken:
    print("taken")
"""


@pytest.mark.real_time
def test_of_many_that_ask_at_the_same_moment_exactly_one_gets_it(tmp_path: Path) -> None:
    at = str(time.time() + 2.0)
    racers = [
        subprocess.Popen(
            [sys.executable, "-c", RACING, str(tmp_path), at, str(n)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        for n in range(6)
    ]
    said = [racer.stdout.readline().strip() for racer in racers if racer.stdout]
    for racer in racers:  # the holder keeps the lock until all have tried
        racer.communicate(timeout=30)
    assert sorted(said) == ["mine", *["taken"] * 5]


async def test_holds_are_told_to_every_console_until_the_server_is_ready(tmp_path: Path) -> None:
    async with (
        memory_session(tmp_path / "one") as (one, _),
        memory_session(tmp_path / "two", name=one.cluster) as (two, _),
    ):
        run = one.start(one.make_plan("drain", "app2", {"until": "30m"}), Confirmation("kernel"))
        assert await finished(run) is Outcome.DONE
        assert "; hold until " in last(run)
        await two.refresh()
        [hold] = two.snapshot.holds
        assert (hold.target, hold.admin, hold.reason) == ("app2", Admin.MAINT, "kernel")
        assert hold.until
        assert (hold.until - hold.since).total_seconds() == 1800
        assert await finished(two.start(two.make_plan("ready", "app2"), YES)) is Outcome.DONE
        await one.refresh()
        assert one.snapshot.holds == ()


async def test_a_hold_that_the_set_cannot_keep_does_not_undo_the_drain(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        world.set_sessions("app2", 1)
        run = session.start(session.make_plan("drain", "app2", DRAIN_ONLY), YES)
        async for event in run.follow():
            if event.step == 2:
                break
        for member in ("db1", "db2"):
            world.kill(member)
        world.set_sessions("app2", 0)
        assert await finished(run) is Outcome.DONE
        assert (
            "recorded in the local journal only, other consoles will not show it: the replica set has no Primary"
            in last(run)
        )
        assert world.get_admin_states("app2") == {Admin.DRAIN}
        assert "hold.begun" in read_kinds(session)


async def test_a_journal_keeps_the_fence_and_the_whole_plan(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        await finished(session.start(session.make_plan("drain", "app2", DRAIN_ONLY), YES))
        journal: Journal | None = session.journal
        assert journal
        [confirmed] = [record for record in journal.read_records() if record.kind == "plan.confirmed"]
        assert confirmed.detail["fence"] == 1
        assert [step["op"]["is"] for step in confirmed.detail["plan"]["steps"]] == ["SetAdmin", "Wait"]


@pytest.mark.parametrize("was_shown", [True, False])
async def test_a_run_takes_over_only_if_its_plan_has_named_the_unfinished_change(
    tmp_path: Path, was_shown: bool
) -> None:
    async with memory_session(tmp_path) as (session, world):
        confirmation = Confirmation("a test", session.cluster)
        plan = session.make_plan("drain", "app2")
        world.lease_store.grant_to("bob@two")
        world.lease_store.advance_time(61)
        if was_shown:
            await session.refresh()
            plan = session.make_plan("drain", "app2")
            [warning] = [check for check in plan.checks if not check.ok]
            assert warning.actual.startswith("Drain app1 by bob@two")
        else:
            run = session.start(plan, confirmation)
            assert await finished(run) is Outcome.REFUSED
            assert re.search("did not finish: lease held by bob@two .*: Drain app1", last(run))
            assert world.command_log == []
        assert await finished(session.start(plan, confirmation)) is Outcome.DONE
        assert read_kinds(session).count("lease.taken_over") == 1
        assert (await session.refresh()).expired_lease is None


@pytest.mark.parametrize("without_lease", [False, True])
async def test_capacity_is_checked_again_after_another_console_has_drained(tmp_path: Path, without_lease: bool) -> None:
    async with (
        memory_session(tmp_path / "ann") as (ann, world),
        memory_session(tmp_path / "bob", name=ann.cluster) as (bob, _),
    ):
        world.kill("app3")
        world.lease_store.refusal_reason = "the replica set has no Primary" if without_lease else ""
        await asyncio.gather(ann.refresh(), bob.refresh())
        first, second = ann.make_plan("drain", "app1"), bob.make_plan("drain", "app2")
        assert not second.blocking_checks
        for session, plan, outcome in ((ann, first, Outcome.DONE), (bob, second, Outcome.REFUSED)):
            words = session.cluster if without_lease else plan.target
            run = session.start(plan, Confirmation("a test", words, without_lease=without_lease))
            assert await finished(run) is outcome
        assert "other servers in service in every backend of app2: 0" in last(run)
        assert world.get_admin_states("app2") == {Admin.READY}


@pytest.mark.parametrize(
    ("margin_s", "finished", "outcome"),
    [(1, True, Outcome.DONE), (-1, True, Outcome.REFUSED), (1, False, Outcome.REFUSED)],
)
async def test_the_time_between_two_changes_of_the_set(
    session: Session, world: World, margin_s: int, finished: bool, outcome: Outcome
) -> None:
    changed_at = datetime.now(UTC) - timedelta(seconds=session.file.table.safety.block_s + margin_s)
    change = SetChange(what="step-down db2", by="ann", run="ffff", at=changed_at, finished=finished, ago_s=0)
    world.lease_store.state = replace(world.lease_store.state, set_change=change)
    assert await session.start(session.make_plan("step-down", "db1"), NAMED).wait() is outcome


async def test_a_pool_change_does_not_delay_the_next_change_of_the_set(session: Session, world: World) -> None:
    await interrupt(session, world)
    assert world.lease_store.state.set_change is None


async def test_a_resumed_run_is_not_delayed_by_its_own_change_of_the_set(session: Session, world: World) -> None:
    run = session.start(session.make_plan("step-down", "db1", {"to": "db3"}), NAMED)
    async for event in run.follow():
        if event.step:
            run.stop("a test")
    assert (run.outcome, world.lease_store.state.set_change.run) == (Outcome.PARTIAL, run.id)
    await finish(session.resume(run.id, NAMED))
    assert world.primary == "db3"


async def test_a_takeover_records_how_far_the_previous_run_got(session: Session, world: World) -> None:
    stopped = await interrupt(session, world)
    world.lease_store.state = replace(
        world.lease_store.state, holder=world.lease_store.state.last
    )  # expired, but not released
    await finish(await start_as_person(session, "ready", "app2"))
    assert f"run {stopped}: maint app2" in read_details(session, "lease.taken_over")[0]["says"]


def exchange_dead_run(state_dir: Path, cluster: str, run: str = "") -> tuple[str, ...]:
    """Record this run as dead on this machine; return those that were recorded before."""
    lock = HostLock.acquire(state_dir, cluster, "test", "")
    dead = lock.crashed_run_ids
    lock.crashed_run_ids = (run,)
    lock.release(forget_dead=False)
    return dead


@pytest.mark.parametrize(("store", "remaining"), [("works", ()), ("none", ()), ("refuses", ("dead",))])
async def test_a_dead_run_is_forgotten_once_its_lease_is_certainly_gone(
    tmp_path: Path, store: str, remaining: tuple[str, ...]
) -> None:
    async with memory_session(tmp_path, more="\n[safety]\nlease = false\n" if store == "none" else "") as (
        session,
        world,
    ):
        exchange_dead_run(tmp_path, session.cluster, "dead")
        world.lease_store.refusal_reason = "denied" if store == "refuses" else ""
        confirmation = Confirmation("a test", session.cluster, without_lease=True)
        await finish(session.start(session.make_plan("ready", "app2"), confirmation))
        assert exchange_dead_run(tmp_path, session.cluster) == remaining


async def test_the_lease_of_a_run_that_died_here_is_taken_over_without_a_question(
    session: Session, world: World, tmp_path: Path
) -> None:
    await interrupt(session, world)  # an unfinished run that the message must not name
    plan = session.make_plan("ready", "app1")
    world.lease_store.grant_to("bob")
    exchange_dead_run(tmp_path, session.cluster, world.lease_store.state.holder.run)
    run = session.start(plan, YES)
    await finish(run)
    assert re.fullmatch(r"lease taken over .* \(run ffff0000\)", run.events[0].message)


async def test_a_lease_that_could_not_be_released_blocks_only_other_machines(tmp_path: Path) -> None:
    async with (
        memory_session(tmp_path / "one") as (one, _),
        memory_session(tmp_path / "two", name=one.cluster) as (two, _),
    ):
        with patch.object(type(one.lease_store), "release", side_effect=Refused("no Primary")):
            await finish(one.start(one.make_plan("drain", "app2"), YES))
        await finish(two.start(two.make_plan("drain", "app1"), YES), Outcome.REFUSED)
        await finish(one.start(one.make_plan("ready", "app2"), YES))
        assert exchange_dead_run(tmp_path / "one", one.cluster) == ()


async def test_a_resumed_run_takes_its_own_lease_back_without_a_report(session: Session, world: World) -> None:
    stopped = await interrupt(session, world, "drain")
    store = world.lease_store
    store.state = replace(store.state, holder=store.state.last)
    store.advance_time(-60)
    await finish(session.resume(stopped, YES))
    assert "lease.taken_over" not in read_kinds(session)
    assert read_details(session, "plan.resumed")[0]["fence"] == 2


async def test_a_failed_check_is_named_before_the_missing_lease(session: Session, world: World) -> None:
    world.lease_store.refusal_reason = "denied"
    run = session.start(session.make_plan("step-down", "db2"), YES)
    assert re.match(r"Primary: .*Could not acquire the lease", await finish(run, Outcome.REFUSED))


async def test_the_set_is_not_changed_after_the_lease_was_lost(session: Session, world: World) -> None:
    world.balancers["lb1"].before_command_hook = lambda _: world.lease_store.grant_to("bob")
    run = start_steps(session, make_step(), *session.make_plan("step-down", "db1").steps)
    assert "lease held by bob" in await finish(run, Outcome.PARTIAL)
    assert (world.primary, world.lease_store.state.set_change) == ("db1", None)
