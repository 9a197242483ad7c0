"""Single rules of the engine, with snapshots and proof results that the tests choose, and a clock without jitter."""

import asyncio
import sys
import time
from collections.abc import AsyncIterator, Callable
from datetime import UTC, datetime
from functools import cache
from math import inf
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from console.api import Refused, Unclear
from console.change.engine.cluster_lock import ClusterLock, LockLost
from console.change.engine.holds import record_maintenance_holds
from console.change.engine.lease import HeldLease, release_stale_lease
from console.change.engine.precondition import wait_for_precondition
from console.change.engine.reconcile import StepState, find_rollback_blocker, observe_steps
from console.change.engine.run import Confirmation, Run, RunRefused
from console.change.engine.sender import OperationSender
from console.change.engine.step_runner import StepRunner
from console.change.journal.host_lock import HostLock
from console.change.model.events import EventKind, Outcome
from console.change.model.operation import Wait
from console.change.model.plan import Plan, PlannedHold, Step
from console.change.model.proof import ProofResult
from console.change.nodes.operations import StartOrStopService
from console.cluster.snapshot import Admin, ServiceState, SetChange
from console.cluster.snapshot.activity import Effect
from plugins.memory.lease import LeaseStore, MemoryLease
from tests.change.engine.test_service_guard_rules import NO_REQUESTS, NO_WRITES, WORKING, make_guard, make_snapshot
from tests.change.planning.test_check_limits import make_plan
from tests.cluster.pictures import draining, with_node, with_pools, with_spares

YES = Confirmation("a test")
START_S = 1000.0
START, STOP = StartOrStopService("app2", "start"), StartOrStopService("app2", "stop")


@cache
def get_plan(command: str = "drain app2") -> Plan:
    return make_plan(WORKING, command)


class Rig:
    """Stands for the connected cluster. Its lease store and its host lock are the usual ones."""

    def __init__(self, folder: Path) -> None:
        self.stored = LeaseStore()
        self.lease_store: MemoryLease | None = MemoryLease(self.stored, lambda: True)
        self.snapshot, self.sharing = WORKING, None
        self.kinds: list[str] = []
        self.forgotten: list[str] = []
        self.locks: list[ClusterLock] = []
        self.write_s, self.secrets, self.plugins = 0.0, (), SimpleNamespace(balancers={})
        self.safety_settings = SimpleNamespace(lease_ttl_s=60, block_s=300)
        self.poller = SimpleNamespace(
            snapshot=lambda: self.snapshot,
            set_holds=lambda holds: None,
            forget_state_lost_on_reload=self.forgotten.append,
        )
        self.journal = SimpleNamespace(
            path=folder / "journal", cluster="prod", append=self.record, list_unfinished_runs=list
        )
        self._start_s = time.monotonic()

    @property
    def now_s(self) -> float:
        return round(time.monotonic() - self._start_s, 2)

    def skip(self, seconds: float) -> None:
        """Advance the clock while no task runs, as in a suspended console."""
        self._start_s -= seconds

    async def record(self, *run_and_kind: Any, **_: object) -> None:
        self.kinds.append(run_and_kind[-1])
        await asyncio.sleep(self.write_s)

    def prove_after(self, seconds: float, **flags: bool) -> Any:
        return SimpleNamespace(
            inspection_request=None, evaluate=lambda *_: ProofResult(self.now_s >= seconds, "seen", **flags)
        )

    def make_step(self, after_s: float = 0, **changes: Any) -> Step:
        return replace(
            Step(description="change", op=make_op(), proof=self.prove_after(after_s), timeout_s=2.0), **changes
        )

    def start(self, *steps: Step, first: int = 1, rolls_back: bool = False, **changes: Any) -> Run:
        async def execute(run: Run) -> tuple[Outcome, str]:
            runner = StepRunner(run, self, self.locks[-1] if self.locks else ClusterLock(run, self))
            async with asyncio.timeout(60):
                return await (runner.roll_back(len(steps)) if rolls_back else runner.run(first))

        return Run(replace(get_plan(), steps=steps, **changes), execute)

    async def lock(
        self, plan: Plan | None = None, confirmation: Confirmation = YES, run_id: str = "aaaa"
    ) -> tuple[Run, ClusterLock]:
        run = Run(plan or get_plan(), lambda _: asyncio.sleep(0, (Outcome.DONE, "done")), run_id, confirmation)
        await run.wait()
        self.locks.append(ClusterLock(run, self))
        await self.locks[-1].acquire()
        return run, self.locks[-1]

    async def lease(self, ttl_s: float, status: Callable[[], str] = str) -> HeldLease:
        self.locks.append(
            await HeldLease.acquire(self.lease_store, owner="ann", run="aaaa", reason="", status=status, ttl_s=ttl_s)
        )
        return self.locks[-1]

    def serve(self, error: Exception | None = None) -> None:
        """Give every node a service manager, which answers with this error."""
        self.plugins.get_service = lambda _: SimpleNamespace(command=str, turn=make_op(error).apply)

    def leave_dead_run(self, run: str = "") -> tuple[str, ...]:
        """Record this run as dead on this machine; return those that were recorded before."""
        lock = HostLock.acquire(self.journal.path.parent, "prod", "test", "")
        replace(lock, crashed_run_ids=(run,)).release(forget_dead=False)
        return lock.crashed_run_ids


def make_op(error: Exception | None = None, duration_s: float = 0, causes_election: bool = False) -> Any:
    async def apply(_: object) -> None:
        await asyncio.sleep(duration_s)
        if error:
            raise error

    return SimpleNamespace(apply=apply, format_command=str, causes_election=causes_election)


REFUSED, LOST = make_op(Refused("denied")), make_op(Unclear("lost"))


@pytest.fixture
async def rig(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Rig]:
    rig = Rig(tmp_path)
    for name in ("lease", "precondition", "proof_reader", "sender", "service_guard", "step_runner"):
        monkeypatch.setattr(
            sys.modules[f"console.change.engine.{name}"], "time", SimpleNamespace(monotonic=lambda: START_S + rig.now_s)
        )
    monkeypatch.setattr("console.change.engine.step_runner.read_log_tail", lambda *_: asyncio.sleep(0, ["log"]))
    yield rig
    for lock in rig.locks:
        await lock.release()


async def finish(run: Run) -> str:
    return f"{await run.wait()}: {run.events[-1].message}"


def list_messages(run: Run) -> list[str]:
    return [event.message for event in run.events[:-1]]


@pytest.mark.parametrize(
    ("after_s", "changes", "end_s", "kinds"),
    [
        (0, {}, 0, "doing proved done"),
        (1, {"stable_for_s": 2.0}, 3, "doing proved done"),
        (inf, {}, 2, "doing failed unknown"),
        (0, {"op": REFUSED}, 0, "doing failed failed"),
        (1, {"op": LOST}, 1, "doing unknown proved done"),
        (inf, {"op": make_op(Refused("denied"), causes_election=True)}, 1.1, "doing failed failed"),
        (0.5, {"op": make_op(Refused("denied"), causes_election=True)}, 0.5, "doing unknown proved done"),
        (0, {"op": make_op(duration_s=99)}, 30, "doing unknown proved done"),
        (0, {"op": make_op(duration_s=35), "timeout_s": 40}, 35, "doing proved done"),
        (3, {"timeout_choices": ("undo",)}, 3.1, "doing doing doing proved done"),
    ],
)
async def test_when_and_how_a_step_ends(
    rig: Rig, after_s: float, changes: dict[str, Any], end_s: float, kinds: str
) -> None:
    run = rig.start(rig.make_step(after_s, **changes))
    await run.wait()
    assert (rig.now_s, [event.kind for event in run.events]) == (end_s, kinds.split())


@pytest.mark.parametrize(
    ("undo", "after_s", "no_data", "end_s", "text"),
    [
        (make_op(), 1.5, False, 1.5, "rolled back; no changes remain"),
        (make_op(), inf, False, 2.1, "rolled back: seen."),
        (REFUSED, inf, False, 1.1, "rolled back: denied; seen."),
        (REFUSED, inf, True, 2.1, "rolled back: denied; seen."),
    ],
)
async def test_when_and_how_a_rollback_ends(
    rig: Rig, undo: Any, after_s: float, no_data: bool, end_s: float, text: str
) -> None:
    step = rig.make_step(undo=undo, undo_proof=rig.prove_after(after_s, is_data_missing=no_data))
    assert text in await finish(rig.start(step, rolls_back=True))
    assert rig.now_s == end_s


async def test_a_precondition_is_given_up_at_its_deadline(rig: Rig) -> None:
    assert await wait_for_precondition(rig.make_step(precondition=rig.prove_after(inf)), rig.poller) == "seen"
    assert rig.now_s == 15


async def test_progress_is_not_reported_without_data(rig: Rig) -> None:
    run = rig.start(rig.make_step(proof=rig.prove_after(1, is_data_missing=True), timeout_choices=("undo",)))
    await run.wait()
    assert [event.kind for event in run.events] == ["doing", "proved", "done"]


async def test_a_resumed_run_that_is_stopped_counts_the_earlier_steps(rig: Rig) -> None:
    run = rig.start(*[rig.make_step()] * 3, first=3)
    run.stop("a test")
    assert "after step 2 of 3" in await finish(run)
    assert (rig.kinds, run.step) == (["session.lost"], 0)


async def test_a_step_without_effect_needs_no_rollback(rig: Rig) -> None:
    step = rig.make_step(proof=rig.prove_after(inf, is_unchanged=True, is_permanent_failure=True))
    assert await finish(rig.start(step)) == "failed: seen. No changes were made"


async def test_a_rollback_continues_after_a_restart_and_reports_its_first_failure(rig: Rig) -> None:
    steps = (
        rig.make_step(undo=REFUSED),
        rig.make_step(undo=REFUSED),
        rig.make_step(undo=make_op(), undo_failure_stops_rollback=True),
    )
    assert "step 2 could not" in await finish(rig.start(*steps, rolls_back=True))
    assert rig.kinds.count("step.undone") == 3


@pytest.mark.parametrize(
    ("op", "text"), [(Wait(), "partial: stopped by the loss"), (make_op(), "Not rolled back: step 2 (change). ")]
)
async def test_the_lease_is_lost_before_a_deadline(rig: Rig, op: Any, text: str) -> None:
    await rig.lock()
    run = rig.start(rig.make_step(), rig.make_step(inf, op=op, undo=make_op()))
    await asyncio.sleep(1)
    rig.stored.grant_to("bob")
    assert text in await finish(run)


@pytest.mark.parametrize("stopped", [False, True])
async def test_a_stop_by_the_operator_is_not_ascribed_to_the_guard(rig: Rig, stopped: bool) -> None:
    run = rig.start(rig.make_step(1))
    await asyncio.sleep(0.5)
    rig.snapshot = NO_REQUESTS
    if stopped:
        run.stop("a test")
    assert "service got worse after step 1" in await finish(run)
    assert run.stopped_by_guard is not stopped
    assert await rig.start(rig.make_step()).wait() is Outcome.DONE  # the errors are older than this run


@pytest.mark.parametrize(
    ("choice", "sent", "text"), [("end-sessions", 2, "failed: timed out"), ("extend", 1, "service got worse")]
)
async def test_errors_are_expected_only_after_sessions_were_ended(rig: Rig, choice: str, sent: int, text: str) -> None:
    step = rig.make_step(inf, op=Wait(), timeout_choices=(choice,), end_sessions_operation=make_op())
    run = rig.start(step, parameters={"at-deadline": choice})
    await asyncio.sleep(3)
    rig.snapshot = NO_REQUESTS
    assert text in await finish(run)
    assert rig.kinds.count("step.intent") == sent


@pytest.mark.parametrize(
    ("op", "error", "shown"), [(START, Refused("denied"), True), (STOP, Refused("denied"), False), (START, None, False)]
)
@pytest.mark.parametrize("rolls_back", [False, True])
async def test_the_log_is_shown_after_a_refused_start(
    rig: Rig, op: Any, error: Any, shown: bool, rolls_back: bool
) -> None:
    rig.serve(error)
    run = rig.start(rig.make_step(undo=op) if rolls_back else rig.make_step(op=op), rolls_back=rolls_back)
    await run.wait()
    assert ("log" in list_messages(run)) is shown


async def test_an_exited_service_fails_neither_a_proof_that_holds_nor_another_rollback(rig: Rig) -> None:
    rig.serve()
    rig.snapshot = with_node(WORKING, "app2", service_state=ServiceState.STOPPED, service_state_age_s=0)
    assert await rig.start(rig.make_step(op=START, stable_for_s=4)).wait() is Outcome.DONE
    first = rig.make_step(undo=make_op(), undo_proof=rig.prove_after(9), timeout_s=9)
    assert await rig.start(first, rig.make_step(undo=START), rolls_back=True).wait() is Outcome.DONE


@pytest.mark.parametrize(
    ("target", "drained", "end_s", "events"), [("app2", True, 3, 3), ("app2", False, 0, 2), ("db2", True, 0, 2)]
)
async def test_a_rollback_waits_for_the_sessions_of_a_drained_server(
    rig: Rig, target: str, drained: bool, end_s: float, events: int
) -> None:
    rig.serve()
    rig.snapshot = draining() if drained else with_pools(WORKING, "app2", sessions=2)
    run = rig.start(rig.make_step(), rig.make_step(undo=STOP, timeout_s=3), rolls_back=True, target=target)
    assert (await run.wait(), rig.now_s, len(list_messages(run))) == (Outcome.DONE, end_s, events)


@pytest.mark.parametrize(
    ("op", "expected"),
    [
        (make_op(), (True, False, "ok")),
        (REFUSED, (False, True, "denied")),
        (LOST, (False, False, "lost")),
        (make_op(duration_s=99), (False, False, "no answer within 30 s")),
        (make_op(ValueError("bug")), (False, False, "internal error: ValueError: bug")),
    ],
)
async def test_the_answer_to_an_operation(rig: Rig, op: Any, expected: tuple[object, ...]) -> None:
    run, lock = await rig.lock()
    sender = OperationSender(run, rig, lock)
    answer = await sender.send(1, op, "change", 1)
    assert ((answer.accepted, answer.refused, answer.message), sender.has_sent_operation) == (expected, True)


@pytest.mark.parametrize(("write_s", "checks"), [(1.0, 1), (1.1, 2)])
async def test_only_a_slow_journal_costs_a_second_check_of_the_lock(rig: Rig, write_s: float, checks: int) -> None:
    run, _ = await rig.lock()
    rig.write_s, steps = write_s, []
    lock = SimpleNamespace(check_held=lambda step, **_: asyncio.sleep(0, steps.append(step)))
    await OperationSender(run, rig, lock).send(1, make_op(), "change", 1)
    assert len(steps) == checks


@pytest.mark.parametrize(
    ("causes_election", "rolls_back", "changes_set"), [(True, False, True), (False, False, False), (True, True, False)]
)
async def test_only_an_election_counts_as_a_change_of_the_set(
    rig: Rig, causes_election: bool, rolls_back: bool, changes_set: bool
) -> None:
    run, _ = await rig.lock()
    lock, operation = SimpleNamespace(check_held=AsyncMock()), make_op(causes_election=causes_election)
    await OperationSender(run, rig, lock).send(1, operation, "change", 1, rolls_back=rolls_back)
    lock.check_held.assert_awaited_once_with(1, changes_set=changes_set)


@pytest.mark.parametrize("without_lease", [False, True])
async def test_only_a_run_with_the_lease_insists_on_sharing_its_intent(rig: Rig, without_lease: bool) -> None:
    run, _ = await rig.lock()
    rig.sharing, operation = SimpleNamespace(share_run=AsyncMock()), make_op()
    operation.format_command = lambda _: "a command"
    lock = SimpleNamespace(check_held=AsyncMock(), without_lease=without_lease)
    await OperationSender(run, rig, lock).send(1, operation, "change", 1)
    rig.sharing.share_run.assert_awaited_once_with(run.id, insist=not without_lease)


@pytest.mark.parametrize(
    ("effect", "rolled_back", "is_stopped"),
    [
        (Effect.STOP, False, True),
        (Effect.STOP, True, False),
        (Effect.START, False, False),
        (Effect.RESTART, False, False),
    ],
)
async def test_only_a_completed_stop_is_added_to_a_hold(
    rig: Rig, effect: Effect, rolled_back: bool, is_stopped: bool
) -> None:
    rig.stored.holds["app2"] = with_spares(WORKING).holds[0]
    run, lock = await rig.lock(replace(get_plan(), effect=effect, hold=None))
    assert await record_maintenance_holds(run, rig, lock, rolled_back=rolled_back) == ""
    assert bool(rig.stored.holds["app2"].later_stop) is is_stopped


@pytest.mark.parametrize(
    ("snapshot", "end_s"), [(make_snapshot(rate=9), 1.5), (make_snapshot(pending=True), 5), (NO_WRITES, 35)]
)
async def test_the_guard_waits_no_longer_than_its_limits(rig: Rig, snapshot: Any, end_s: float) -> None:
    guard = make_guard(
        "step-down db1", 1, WORKING, replace(snapshot, replica_set=replace(snapshot.replica_set, members=()))
    )
    await guard.watch_after_step(1, START_S)
    assert rig.now_s == end_s


@pytest.mark.parametrize(
    ("effect", "admin", "rolled_back", "kinds", "forgotten"),
    [
        (Effect.READY, Admin.READY, False, ["hold.ended"], ["app2"]),
        (Effect.READY, Admin.READY, True, [], []),
        (Effect.REMOVE, Admin.READY, False, ["hold.ended"], []),
        (Effect.START, Admin.MAINT, False, ["hold.begun"], []),
        (Effect.START, None, False, [], []),
        (Effect.DRAIN, Admin.DRAIN, True, ["hold.ended"], []),
    ],
)
async def test_what_a_finished_plan_does_to_holds_and_lost_drains(
    rig: Rig, effect: Effect, admin: Admin | None, rolled_back: bool, kinds: list[str], forgotten: list[str]
) -> None:
    run, lock = await rig.lock(replace(get_plan(), effect=effect, hold=admin and PlannedHold(admin_state=admin)))
    assert await record_maintenance_holds(run, rig, lock, rolled_back=rolled_back) == ""
    assert (rig.kinds, rig.forgotten, bool(rig.stored.holds)) == (kinds, forgotten, "hold.begun" in kinds)


@pytest.mark.parametrize(
    ("admin", "steps", "reasons"),
    [(Admin.DRAIN, 0, ["kernel update"]), (Admin.DRAIN, 2, ["a test"]), (Admin.READY, 0, [])],
)
async def test_an_earlier_hold_is_kept_only_if_nothing_changes(
    rig: Rig, admin: Admin, steps: int, reasons: list[str]
) -> None:
    rig.stored.holds["app2"] = replace(with_spares(WORKING).holds[0], admin=admin)
    run, lock = await rig.lock(replace(get_plan(), steps=get_plan().steps[:steps], hold=PlannedHold(admin_state=admin)))
    await record_maintenance_holds(run, rig, lock, rolled_back=False)
    assert [hold.reason for hold in rig.stored.holds.values()] == reasons


@pytest.mark.parametrize("steps", [0, 1])
async def test_without_the_lease_nothing_is_stored_for_other_consoles(rig: Rig, steps: int) -> None:
    rig.stored.refusal_reason = "denied"
    run, lock = await rig.lock(
        replace(get_plan(), steps=get_plan("freeze db2").steps[:steps]), replace(YES, without_lease=True)
    )
    assert run.events[-1].message == "Could not acquire the lease: denied. Continuing without it, as confirmed"
    assert await record_maintenance_holds(run, rig, lock, rolled_back=False) == ""
    assert rig.kinds == ["lease.degraded", "hold.begun"]


@pytest.mark.parametrize(
    ("command", "rolled_back", "lost", "frozen", "warned"),
    [
        ("freeze db2", False, False, 1, False),
        ("freeze db2", True, False, 0, False),
        ("freeze db2", False, True, 0, True),
        ("step-down db1", True, True, 0, False),
        ("restart db1", False, False, 0, False),
    ],
)
async def test_when_a_freeze_is_stored(
    rig: Rig, command: str, rolled_back: bool, lost: bool, frozen: int, warned: bool
) -> None:
    run, lock = await rig.lock(get_plan(command))
    if lost:
        rig.stored.grant_to("bob")
    message = await record_maintenance_holds(run, rig, lock, rolled_back=rolled_back)
    assert (len(rig.stored.freezes), bool(message)) == (frozen, warned)


@pytest.mark.parametrize(("store", "remaining"), [("works", ()), ("none", ()), ("refuses", ("dead",))])
async def test_a_dead_run_is_forgotten_once_its_lease_is_certainly_gone(
    rig: Rig, store: str, remaining: tuple[str, ...]
) -> None:
    rig.leave_dead_run("dead")
    rig.stored.refusal_reason = "denied" if store == "refuses" else ""
    rig.lease_store = None if store == "none" else rig.lease_store
    await rig.lock(confirmation=replace(YES, without_lease=True))
    await rig.locks.pop().release()
    assert rig.leave_dead_run() == remaining


@pytest.mark.parametrize(("run_id", "ending"), [("aaaa", "run ffff0000)"), ("ffff0000", "done")])
async def test_the_lease_of_a_run_that_died_here_is_taken_over_without_a_question(
    rig: Rig, run_id: str, ending: str
) -> None:
    rig.leave_dead_run("ffff0000")
    rig.stored.grant_to("bob")
    rig.journal.list_unfinished_runs = lambda: [SimpleNamespace(run_id="other", summary="another run")]
    run, _ = await rig.lock(confirmation=replace(YES, interactive=True), run_id=run_id)
    assert run.events[-1].message.endswith(ending)


async def test_a_failed_check_is_named_before_the_missing_lease(rig: Rig) -> None:
    rig.stored.refusal_reason = "denied"
    with pytest.raises(RunRefused, match=r"^Primary: .*Could not acquire the lease"):
        await rig.lock(get_plan("step-down db2"))


async def test_the_set_may_change_again_exactly_after_the_block(rig: Rig) -> None:
    acquire = rig.lease_store.acquire
    change = SetChange(what="step-down", by="bob", run="bbbb", at=datetime.now(UTC), finished=True, ago_s=300)

    async def acquire_after_change(claim: Any) -> Any:
        return replace(await acquire(claim), set_change=change)

    rig.lease_store.acquire = acquire_after_change
    _, lock = await rig.lock(get_plan("step-down db1"))
    await lock.check_held(changes_set=True)
    assert (rig.stored.state.set_change.what, rig.stored.state.holder.says) == ("step-down db1", "Step down db1: done")
    rig.stored.grant_to("bob")
    with pytest.raises(LockLost, match="held by bob"):
        await lock.check_held(changes_set=True)


async def test_a_new_status_is_published_long_before_the_next_renewal(rig: Rig) -> None:
    await rig.lease(60, lambda: "new" if rig.now_s else "old")
    await asyncio.sleep(0.6)
    assert rig.stored.state.holder.says == "new"


async def test_a_lease_is_renewed_after_a_quarter_and_trusted_for_nine_tenths_of_its_time(rig: Rig) -> None:
    lease = await rig.lease(10)
    await asyncio.sleep(2.6)
    rig.stored.refusal_reason = "denied"
    await asyncio.sleep(8.9)
    assert await lease.read_loss_reason() == ""
    await asyncio.sleep(0.1)
    assert "could not be renewed" in await lease.read_loss_reason()


async def test_an_earlier_change_of_the_set_does_not_acknowledge_a_new_one(rig: Rig) -> None:
    lease = await rig.lease(60)
    assert await lease.read_loss_reason("step-down db1") == ""
    rig.stored.writes_take_effect = False
    assert "not acknowledged" in await lease.read_loss_reason("step-down db2")


async def test_a_lost_lease_keeps_its_first_reason(rig: Rig) -> None:
    lease = await rig.lease(60)
    for owner in ("bob", "eve"):
        rig.stored.grant_to(owner)
        assert "held by bob" in await lease.read_loss_reason()


async def test_a_release_waits_for_a_renewal_in_flight_and_for_nothing_else(rig: Rig) -> None:
    lease = await rig.lease(2)
    rig.lease_store.renew = lambda *_, **__: asyncio.sleep(1, lease.state)
    await asyncio.sleep(0.6)
    await lease.release()
    assert (rig.now_s, rig.stored.state.holder) == (1.5, None)


@pytest.mark.parametrize(("run", "released"), [("ffff0000", True), ("other", False)])
async def test_only_the_lease_of_the_closed_run_is_released(rig: Rig, run: str, released: bool) -> None:
    rig.stored.grant_to("bob")
    await release_stale_lease(rig.lease_store, run, "ann")
    assert (rig.stored.state.holder is None) is released


async def test_the_step_that_blocks_a_rollback_is_named(rig: Rig) -> None:
    plan = replace(get_plan(), steps=(rig.make_step(op=Wait()), rig.make_step(undo=make_op()), rig.make_step()))
    observations = observe_steps(plan, 3, WORKING, 1)
    assert {seen.state for seen in observations} == {StepState.APPLIED}
    assert find_rollback_blocker(plan, observations).startswith("step 3 is applied")


async def test_a_run_has_its_own_id_and_knows_its_newest_step(rig: Rig) -> None:
    run, other = rig.start(rig.make_step(), rig.make_step()), rig.start()
    assert [event async for event in run.follow()] == run.events
    assert (run.step, run.confirmation, len({run.id, other.id})) == (2, Confirmation(), 2)
    await run.emit(EventKind.STEP_STARTED, 1, "late", ("wait", "undo"))
    assert [(event.message, event.question) for event in (run.events[0], run.events[-1])] == [
        ("change", ""),
        ("late: wait, undo?", "late"),
    ]


async def test_a_pause_of_exactly_its_lifetime_does_not_lose_the_lease(rig: Rig) -> None:
    lease = await rig.lease(0.5)
    rig.skip(0.5)
    assert await lease.read_loss_reason() == ""


async def test_only_the_step_with_the_election_may_interrupt_service(rig: Rig) -> None:
    run = rig.start(rig.make_step(1), rig.make_step(op=make_op(causes_election=True)))
    await asyncio.sleep(0.5)
    rig.snapshot = NO_REQUESTS
    assert "service got worse after step 1" in await finish(run)
    assert rig.now_s == 1


async def test_the_guard_also_watches_a_step_that_a_later_one_reverses(rig: Rig) -> None:
    reverse = make_op()
    run = rig.start(rig.make_step(1, undo=reverse), rig.make_step(op=reverse))
    await asyncio.sleep(0.5)
    rig.snapshot = NO_REQUESTS
    assert "service got worse after step 1" in await finish(run)
