"""The number of elections in plans, and `--keep-away` from its plan to the end of its hold."""

import asyncio
from copy import replace
from pathlib import Path

import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.planning.planner import find_reversal
from console.change.planning.registry import find_action
from console.change.reports.lasting_changes import list_lasting_changes
from console.change.runbook import Runbook
from console.change.runbook.dry_run import count_elections, dry_run
from console.change.runbook.selectors import select_nodes
from console.change.values.events import EventKind
from console.change.values.plan import Plan
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.cluster import PriorityHold
from console.config.locations import BUNDLED_RUNBOOKS_DIR
from console.ports.protocols import Refused
from console.session import Session
from tests.change.engine.runs import finished, last, reach, read_plan
from tests.change.engine.test_execution_members import start
from tests.change.engine.test_member_drain import MIGRATION
from tests.change.memory_session import memory_session
from tests.cluster.fault_tolerance.grades import make_graded_plan
from tests.cluster.pictures import calm, with_member
from tests.memory import World
from tests.memory.lease import MemoryLease
from tests.memory.replica_set import MemoryReplicaSet

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

PRIORITY = 2.123456789
PREFERRED = with_member(calm(), "db1", priority=2.0)
KEEP_AWAY = {"keep-away": "yes"}
ACTIONS = [("step-down", {}), ("step-down", {"to": "db3"}), ("restart", {}), ("resize", {"memory": "8GiB"})]


def make_plan(snapshot: Snapshot, name: str, target: str, values: dict[str, str]) -> Plan:
    action = find_action(name)
    return make_graded_plan(action, snapshot, target, action.parse_parameters(values))


async def refuse(*arguments: object, **options: object) -> None:
    raise Refused("not now")


async def prefer_db1(session: Session, world: World, priority: float = PRIORITY) -> None:
    world.configure((replace(world.config[0], priority=priority), *world.config[1:]))
    await session.refresh("app1", "app2", "app3", "db1", "db2", "db3")


async def run_on_db1(session: Session, action: str, **values: str) -> Snapshot:
    await session.refresh_for_plan(action, "db1", {})
    run = start(session, action, "db1", **values)
    assert await finished(run) is Outcome.DONE, last(run)
    return await session.refresh()


@pytest.mark.parametrize(("action", "values"), [*ACTIONS, ("stop", {})])
def test_a_plan_counts_the_return_that_it_was_told_to_allow(action: str, values: dict[str, str]) -> None:
    returning = make_plan(PREFERRED, action, "db1", values | {"keep-away": "no"})
    assert "Expected elections: 2." in returning.notes
    assert "db1 becomes Primary again after" in returning.notes[-1]
    assert "Expected elections: 1." in make_plan(PREFERRED, action, "db1", values | KEEP_AWAY).notes
    equal = make_plan(calm(), action, "db1", values | KEEP_AWAY)
    assert "Expected elections: 1." in equal.notes
    assert equal.steps == make_plan(calm(), action, "db1", values).steps


def test_the_form_offers_it_only_where_a_priority_brings_the_member_back() -> None:
    def is_offered(snapshot: Snapshot, target: str) -> bool:
        return any(p.name == "keep-away" for p in find_action("restart").list_parameters(snapshot, target))

    assert [name for name in ("db1", "db2", "app1") if is_offered(PREFERRED, name)] == ["db1"]
    assert not is_offered(calm(), "db1")


def test_a_secondary_that_will_take_over_is_counted_and_comes_first() -> None:
    snapshot = with_member(calm(), "db3", priority=2.0)
    assert "Expected elections: 1." in make_plan(snapshot, "restart", "db3", {}).notes
    assert "Expected elections: 0." in make_plan(snapshot, "restart", "db3", KEEP_AWAY).notes
    assert select_nodes(snapshot, "each member", "") == ("db3", "db2", "db1")


def test_unfreeze_reverses_it_and_names_the_owner_of_the_hold() -> None:
    assert str(find_reversal(make_plan(PREFERRED, "step-down", "db1", KEEP_AWAY), PREFERRED)) == "unfreeze db1"
    address = calm().replica_set.members[0].address
    hold = PriorityHold(
        address=address, original_priority=2, lowered_priority=1, owner="bob", reason="disk", since=calm().at
    )
    plan = make_plan(replace(calm(), priority_holds=(hold,)), "unfreeze", "db1", {})
    assert (plan.overridden_hold_owner, plan.text_to_type, plan.blocking_checks) == ("bob", "db1", ())
    assert len(plan.steps) == 1, "a Primary cannot be frozen"


@pytest.mark.parametrize(("action", "values"), ACTIONS[:3])
async def test_the_hold_lasts_until_unfreeze_restores_the_exact_priority(
    tmp_path: Path, action: str, values: dict[str, str]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        config = world.config
        term = world.term
        snapshot = await run_on_db1(session, action, **values, keep_away="yes")
        assert [member.priority for member in world.config] == [1, 1, 1]
        assert [f.subject for f in snapshot.findings if f.code == "member-kept-away"] == ["db1"]
        assert list_lasting_changes((), snapshot) == ("db1 keeps priority 1 until `unfreeze db1`",)
        await asyncio.sleep(2 * world.takeover_delay_s)
        assert world.term == term + 1
        snapshot = await run_on_db1(session, "unfreeze")
        assert (world.config, snapshot.priority_holds) == (config, ())
        assert config[0].address not in [freeze.address for freeze in snapshot.election_freezes]
        assert (world.primary, world.term) == ("db1", term + 2)


async def test_unfreeze_hands_over_only_to_a_member_that_can_take_over(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        held = await run_on_db1(session, "step-down", keep_away="yes")
    handover = make_plan(held, "unfreeze", "db1", {})
    assert [step.op.moves_primary for step in handover.steps] == [False, False, True, False]
    assert "Expected elections: 1." in handover.notes
    assert "calls an election" not in " ".join(handover.notes)
    for snapshot in (with_member(held, "db1", lag_s=600.0), with_member(held, world.primary, priority=5.0)):
        plan = make_plan(snapshot, "unfreeze", "db1", {})
        assert [step.op.moves_primary for step in plan.steps] == [False, False]
        assert not plan.blocking_checks


async def test_a_failed_handover_keeps_the_hold(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        await run_on_db1(session, "step-down", keep_away="yes")
        monkeypatch.setattr(MemoryReplicaSet, "step_down", refuse)
        run = start(session, "unfreeze", "db1")
        await finished(run)
        assert "Rolled back: step 2" in last(run)
        assert (await session.refresh()).find_priority_hold("db1").original_priority == PRIORITY


async def test_another_priority_ends_the_hold(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        await run_on_db1(session, "step-down", keep_away="yes")
        assert (await run_on_db1(session, "set-priority", priority="1.5")).priority_holds == ()


@pytest.mark.parametrize(
    ("plugin", "method", "outcome"),
    [(MemoryLease, "write_priority_hold", Outcome.REFUSED), (MemoryReplicaSet, "step_down", Outcome.FAILED)],
)
async def test_a_failure_leaves_the_priority_and_no_hold(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, plugin: type, method: str, outcome: Outcome
) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        monkeypatch.setattr(plugin, method, refuse)
        run = start(session, "step-down", "db1", keep_away="yes")
        assert await finished(run) is outcome, last(run)
        assert (world.primary, world.config[0].priority) == ("db1", PRIORITY)
        assert (await session.refresh()).priority_holds == ()


async def test_a_priority_that_the_site_has_set_later_is_the_one_to_restore(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world, 10)
        await run_on_db1(session, "step-down", keep_away="yes")
        await prefer_db1(session, world, 2)
        assert session.snapshot.find_priority_hold("db1") is None
        await run_on_db1(session, "restart", keep_away="yes")
        await run_on_db1(session, "unfreeze")
        assert world.config[0].priority == 2


async def test_the_rollback_of_a_second_hold_leaves_the_first(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world, 5)
        address = world.config[0].address
        first = PriorityHold(
            address=address, original_priority=10, lowered_priority=5, owner="bob", reason="disk", since=calm().at
        )
        world.lease_store.priority_holds[address] = first
        monkeypatch.setattr(MemoryReplicaSet, "step_down", refuse)
        assert await finished(start(session, "step-down", "db1", keep_away="yes")) is Outcome.FAILED
        assert (await session.refresh()).find_priority_hold("db1").original_priority == 10


@pytest.mark.parametrize(
    ("name", "priority", "given", "count"),
    [
        ("rolling-patch", 1, {}, 1),
        ("rolling-patch", 2, {}, 2),
        ("rolling-patch", 2, KEEP_AWAY, 1),
        ("rolling-patch", 2, {"only": "db2"}, 0),
        ("rolling-restart", 2, {}, 2),
        ("rolling-restart", 2, KEEP_AWAY, 1),
        ("vertical-resize", 2, {"memory": "8GiB", **KEEP_AWAY}, 1),
        ("failover-drill", 2, {}, 2),
    ],
)
async def test_a_dry_run_counts_the_elections(
    tmp_path: Path, name: str, priority: float, given: dict[str, str], count: int
) -> None:
    path = BUNDLED_RUNBOOKS_DIR / f"{name}.toml"
    runbook = Runbook.decode(name, path.read_text("utf-8"), path)
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world, priority)
        stages = dry_run(runbook, runbook.resolve_values(given), session.snapshot, session.plan_on_snapshot)
    assert [stage.message for stage in stages if stage.status == "refused"] == []
    assert count_elections(stages) == count


async def test_after_a_plain_step_down_the_primary_stays_moved(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        await run_on_db1(session, "step-down")
        for action in ("restart", "stop", "start"):
            await run_on_db1(session, action)
        await asyncio.sleep(2 * world.takeover_delay_s + 60)
        assert world.primary != "db1"
        assert session.snapshot.find_priority_hold("db1").original_priority == PRIORITY


@pytest.mark.parametrize(
    "changes", [[("restart", {})], [("resize", {"memory": "8GiB"})], [("stop", {}), ("start", {})]], ids=str
)
async def test_a_member_that_runs_again_gets_its_priority_and_the_primary_by_a_step_down(
    tmp_path: Path, changes: list[tuple[str, dict[str, str]]]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        config = world.config
        term = world.term
        for action, values in changes:
            snapshot = await run_on_db1(session, action, **values)
        assert (world.config, snapshot.priority_holds, snapshot.election_freezes) == (config, (), ())
        assert (world.primary, world.term) == ("db1", term + 2)
        assert sum("replSetStepDown" in command for command in world.command_log) == 2


async def test_the_hand_back_asks_the_member_that_has_really_won(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        run = start(session, "restart", "db1")
        await reach(run, 3, EventKind.STEP_VERIFIED)
        winner = "db3" if world.primary == "db2" else "db2"
        world.primary = winner
        world.term += 1
        assert await finished(run) is Outcome.DONE, last(run)
        assert world.primary == "db1"
        assert run.plan.steps[-2].proof.old_primary == winner


async def test_the_start_after_a_crash_hands_back_too_and_needs_no_further_option(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        await run_on_db1(session, "stop", keep_away="no")
        plan = await read_plan(session, "start", "db1")
        assert session.find_required_confirmation(plan).text_to_type is None
        assert await finished(session.start(plan, Confirmation("a test"))) is Outcome.DONE
        assert (world.primary, world.config[0].priority) == ("db1", PRIORITY)
        assert sum("replSetStepDown" in command for command in world.command_log) == 2


@pytest.mark.parametrize("obstacle", ["refusal", "long write"])
async def test_a_restart_stays_done_if_the_primary_cannot_be_handed_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, obstacle: str
) -> None:
    async with memory_session(tmp_path) as (session, world):
        await prefer_db1(session, world)
        run = start(session, "restart", "db1", at_deadline="undo")
        await reach(run, 3, EventKind.STEP_VERIFIED)
        if obstacle == "refusal":
            monkeypatch.setattr(MemoryReplicaSet, "step_down", refuse)
        else:
            world.open_writes.append(MIGRATION)
        assert await finished(run) is Outcome.DONE, last(run)
        assert "The Primary was not handed back" in last(run)
        assert last(run).endswith("run `unfreeze db1`")
        await asyncio.sleep(2 * world.takeover_delay_s)
        assert (world.primary != "db1", world.stopped_nodes) == (True, set())
        assert (await session.refresh()).find_priority_hold("db1").original_priority == PRIORITY


def test_a_step_down_that_cannot_keep_the_primary_away_is_not_safe() -> None:
    limited = replace(PREFERRED, replica_set=replace(PREFERRED.replica_set, can_reconfigure=False))
    plan = make_plan(limited, "step-down", "db1", {})
    assert (plan.blocking_checks, plan.text_to_type) == ((), "db1")
    assert "db1 will call an election" in plan.impact.summary
