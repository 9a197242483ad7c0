"""A run that waits for a copy of data holds no lock, and checks again before it goes on."""

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from copy import replace
from math import inf
from pathlib import Path
from typing import Any
from unittest.mock import patch

import click
import pytest

from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.engine.proof_reader import ProofEvaluator
from console.change.engine.run import MAX_EVENTS_WITH_PROGRESS, Confirmation, Run
from console.change.planning.registry import find_action
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import load_runbook
from console.change.values.events import EventKind
from console.change.values.proof import ProofResult
from console.cli.commands.change import follow_run
from console.ports.protocols import Unclear
from console.session import Session
from tests.change.engine.runs import add_hold, finish, reach, read_kinds, read_plan, recover_as_person, start_as_person
from tests.change.runbook.operator import Says, followed
from tests.change.sharing.colleagues import CLUSTER, NO_CONFIG, open_console, take_over
from tests.memory import World
from tests.memory import world as find_world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

SYNCS = [("add-secondary", "db4"), ("resync", "db3")]
DEFAULT_LIMIT_S = 30.0


@pytest.fixture
async def session(tmp_path: Path) -> AsyncIterator[Session]:
    async with open_console(tmp_path, "ann") as session:
        find_world(CLUSTER).sync_duration_s = inf
        yield session
        session.stop_runs("the end of the test")


@pytest.fixture
def short_default() -> Iterator[None]:
    """An hour of virtual time would take too long."""
    action = find_action("add-secondary")
    parse = type(action).parse_parameters

    def parse_with_short_default(self: Any, given: Any) -> Any:
        return parse(self, {"deadline": DEFAULT_LIMIT_S, **given} if self is action else given)

    with patch.object(type(action), "parse_parameters", parse_with_short_default):
        yield


@contextmanager
def report(results: list[ProofResult]) -> Iterator[None]:
    """While the list is not empty, its last item is the result of a wait for a copy."""
    evaluate = ProofEvaluator.evaluate

    async def evaluate_or_report(reader: ProofEvaluator, **options: Any) -> ProofResult:
        result = await evaluate(reader, **options)
        return results[-1] if results and reader._proof.waits_for_copy else result

    with patch.object(ProofEvaluator, "evaluate", evaluate_or_report):
        yield


async def wait_for_background(run: Run) -> Run:
    assert await wait_until(lambda: run.is_in_background, 60), run.events[-1].message
    await asyncio.sleep(2)
    return run


async def start_sync(session: Session, action: str = "add-secondary", target: str = "db4", **parameters: Any) -> Run:
    """A new member gets a vote, so that the run has a step after its wait."""
    vote = {"votes": 1} if action == "add-secondary" else {}
    return await wait_for_background(await start_as_person(session, action, target, **(vote | parameters)))


async def start_long_drain(session: Session, world: World) -> Run:
    """It holds the lock until app2 has no session."""
    world.set_sessions("app2", 3)
    drain = await start_as_person(session, "drain", "app2", deadline=600)
    await reach(drain, 2)
    return drain


def get_votes(world: World, name: str = "db4") -> int | None:
    config = world.find_config(name)
    return config.votes if config else None


def end_cooldown(world: World) -> None:
    world.lease_store.state = replace(world.lease_store.state, set_change=None)


def change_member(world: World, name: str, **values: Any) -> None:
    world.configure(replace(line, **values) if line.address == f"{name}:27017" else line for line in world.config)


@pytest.mark.parametrize(("action", "target"), SYNCS)
async def test_other_changes_run_from_every_console(
    session: Session, world: World, tmp_path: Path, action: str, target: str
) -> None:
    run = await start_sync(session, action, target)
    assert (await session.refresh()).lease is None
    assert session.activity is None
    await finish(await start_as_person(session, "drain", "app2"))
    assert session.current_run is run
    for user, other in (("ann", ("ready", "app2")), ("bob", ("drain", "app1"))):
        async with open_console(tmp_path, user) as console:
            await finish(await start_as_person(console, *other))
    world._finish_sync(target)
    await finish(run)
    assert get_votes(world, target) == 1
    assert session.run is run
    assert (await session.refresh()).lease is None


@pytest.mark.parametrize("user", ["", "ann", "bob"], ids=["same console", "same journal", "colleague"])
async def test_the_vote_waits_for_the_lock(session: Session, world: World, tmp_path: Path, user: str) -> None:
    run = await start_sync(session)
    async with open_console(tmp_path, user or "eve") as other:
        drain = await start_long_drain(other if user else session, world)
        world._finish_sync("db4")
        await asyncio.sleep(20)
        assert get_votes(world) == 0
        assert run.events[-1].message.startswith("waiting to continue: another change is running")
        world.set_sessions("app2", 0)
        await finish(drain)
    await finish(run)
    assert get_votes(world) == 1


async def test_the_wait_for_the_lock_can_be_stopped(session: Session, world: World) -> None:
    run = await start_sync(session)
    drain = await start_long_drain(session, world)
    world._finish_sync("db4")
    await asyncio.sleep(5)
    run.stop("Ctrl-C")
    await finish(run, Outcome.PARTIAL)
    assert (get_votes(world), session.active_run) == (0, drain)


async def test_a_member_that_is_behind_again_gets_no_vote(session: Session, world: World) -> None:
    run = await start_sync(session)
    drain = await start_long_drain(session, world)
    world._finish_sync("db4")
    await asyncio.sleep(5)
    world._start_sync("db4")
    world.set_sessions("app2", 0)
    await finish(drain)
    await asyncio.sleep(10)
    assert (get_votes(world), run.is_in_background, (await session.refresh()).lease) == (0, True, None)
    world._finish_sync("db4")
    await finish(run)


@pytest.mark.parametrize("has_recovered", [False, True])
async def test_a_rollback_waits_for_the_lock_and_checks_again(
    session: Session, world: World, has_recovered: bool
) -> None:
    results: list[ProofResult] = []
    with report(results):
        run = await start_sync(session)
        drain = await start_long_drain(session, world)
        results.append(ProofResult(False, "db4 has died", is_permanent_failure=True))
        await asyncio.sleep(5)
        assert "db4" in world.members
        if has_recovered:
            results.clear()
            world._finish_sync("db4")
        world.set_sessions("app2", 0)
        await finish(drain)
        message = await finish(run, Outcome.DONE if has_recovered else Outcome.FAILED)
    assert get_votes(world) == (1 if has_recovered else None)
    assert "no changes remain" not in message


async def test_a_resync_that_cannot_succeed_moves_no_data_back(session: Session, world: World) -> None:
    results: list[ProofResult] = []
    with report(results):
        run = await start_sync(session, "resync", "db3")
        commands = list(world.command_log)
        results.append(ProofResult(False, "the disk of db3 is full", is_permanent_failure=True))
        message = await finish(run, Outcome.PARTIAL)
    assert world.command_log == commands
    assert message.startswith("the disk of db3 is full. Still in effect: step 1")


async def test_the_vote_waits_for_the_cooldown_after_a_reconfiguration(session: Session, world: World) -> None:
    run = await start_sync(session)
    await finish(await start_as_person(session, "set-priority", "db2", priority=0.5))
    world._finish_sync("db4")
    await asyncio.sleep(5)
    assert "set-priority db2" in run.events[-1].message
    assert run.events[-1].message.endswith("of the pause are left")
    end_cooldown(world)
    await finish(run)
    assert [line.priority for line in world.config] == [1, 0.5, 1, 1]


async def test_a_changed_member_keeps_its_copy_and_gets_no_vote(session: Session, world: World) -> None:
    run = await start_sync(session)
    change_member(world, "db4", hidden=True)
    world._finish_sync("db4")
    assert "db4:27017 has hidden true instead of false" in await finish(run, Outcome.PARTIAL)
    assert get_votes(world) == 0


async def test_a_vote_that_has_become_worse_is_confirmed_again(session: Session, world: World) -> None:
    change_member(world, "db3", votes=0, priority=0.0)
    run = await start_sync(session)
    change_member(world, "db3", votes=1, priority=1.0)
    world._finish_sync("db4")
    assert "4 voters is an even number" in await finish(run, Outcome.PARTIAL)
    assert get_votes(world) == 0
    await finish(await recover_as_person(session, "resume", run.id))
    assert get_votes(world) == 1


@pytest.mark.parametrize("verb", ["resume", "undo"])
@pytest.mark.parametrize("user", ["ann", "bob"])
async def test_an_unfinished_run_keeps_what_others_have_changed(
    session: Session, world: World, tmp_path: Path, user: str, verb: str
) -> None:
    run = await start_sync(session)
    run.stop("Ctrl-C")
    await finish(run, Outcome.PARTIAL)
    change_member(world, "db2", priority=0.5)
    async with open_console(tmp_path, user) as console:
        if user == "bob":
            await take_over(console)
        recovery = await recover_as_person(console, verb, run.id)
        if verb == "resume":
            await wait_for_background(recovery)
            world._finish_sync("db4")
        message = await finish(recovery)
    assert [line.priority for line in world.config] == ([1, 0.5, 1, 1] if verb == "resume" else [1, 0.5, 1])
    assert ("can continue to copy" in message) is (verb == "undo")


@pytest.mark.parametrize(
    ("action", "target", "is_named"),
    [
        ("step-down", "db1", True),
        ("restart", "db1", True),
        ("stop", "db4", True),
        ("remove-member", "db4", True),
        ("restart", "db2", False),
        ("drain", "app2", False),
    ],
)
async def test_a_plan_names_the_sync_that_it_disturbs(
    session: Session, tmp_path: Path, action: str, target: str, is_named: bool
) -> None:
    await start_sync(session)
    async with open_console(tmp_path, "bob") as bob:
        plan = await read_plan(bob, action, target)
    warnings = [check.name for check in plan.checks if check.result == "warning"]
    assert ("initial sync of db4" in warnings) is is_named
    assert ("running changes of db4" in warnings) is (target == "db4")


@pytest.mark.usefixtures("short_default")
async def test_the_default_limit_counts_from_the_last_advance(session: Session, world: World) -> None:
    results = [ProofResult(False, "copying", is_advancing=True)]
    with report(results), click.Context(click.Command("run")):
        run = await start_sync(session)
        script = asyncio.create_task(follow_run(run, as_json=True))
        await asyncio.sleep(DEFAULT_LIMIT_S * 1.5)
        results.append(ProofResult(False, "standing still"))
        await asyncio.sleep(DEFAULT_LIMIT_S * 0.8)
        assert "db4" in world.members
        assert await script == 4
    assert "db4" not in world.members


@pytest.mark.usefixtures("short_default")
@pytest.mark.parametrize("parameters", [{"deadline": 10}, {"deadline": DEFAULT_LIMIT_S}, {"at-deadline": "undo"}])
async def test_a_given_limit_holds_for_a_member_that_advances(
    session: Session, world: World, parameters: dict[str, Any]
) -> None:
    plan = session.make_plan("add-secondary", "db4", parameters)
    confirmation = Confirmation("a test", CLUSTER, has_deadline=parameters.get("deadline") == DEFAULT_LIMIT_S)
    with report([ProofResult(False, "copying", is_advancing=True)]), click.Context(click.Command("run")):
        run = session.start(plan, confirmation)
        assert await follow_run(run, as_json=True) == 4
    assert "db4" not in world.members
    assert run.events[-1].message.endswith("and can continue to copy until its mongod is stopped")


async def test_a_log_gets_few_lines_and_the_journal_none(session: Session, capsys: pytest.CaptureFixture[str]) -> None:
    results: list[ProofResult] = []
    with report(results), click.Context(click.Command("run")):
        run = await start_sync(session)
        script = asyncio.create_task(follow_run(run, as_json=True))
        records = read_kinds(session)
        for second in range(60):
            results.append(ProofResult(False, f"copying from db2: {second} MiB, about {90 - second} s left"))
            await asyncio.sleep(1)
        assert "59 MiB" in run.events[-1].message
        results.append(ProofResult(False, "copying from db3: 59 MiB, about 31 s left"))
        await asyncio.sleep(1)
        assert read_kinds(session) == records
        run.stop("a test")
        await script
    output = capsys.readouterr().out
    assert 5 <= output.count("copying from db2") <= 7
    assert output.count("copying from db3") == 1


async def test_the_events_of_a_wait_are_limited(session: Session) -> None:
    run = await start_sync(session)
    for number in range(10 * MAX_EVENTS_WITH_PROGRESS):
        await run.emit_progress(2, f"{number} MiB", is_minor=False)
    assert len(run.events) == MAX_EVENTS_WITH_PROGRESS + 1


async def test_a_runbook_waits_without_the_lock_too(session: Session, world: World) -> None:
    world.kill("db3")
    runbook = load_runbook("replace-member", NO_CONFIG)
    values = runbook.resolve_values({"failed": "db3", "prepared": "db4"})
    work = asyncio.create_task(followed(await RunbookRun.start(session, Says(), runbook, values, "a test")))
    [run] = await wait_until(lambda: session.open_runs, 60)
    await wait_for_background(run)
    await finish(await start_as_person(session, "drain", "app2"))
    await finish(await start_as_person(session, "ready", "app2"))
    world._finish_sync("db4")
    ended, _ = await work
    assert ended.progress.result.is_completed
    assert world.members == ("db1", "db2", "db4")


async def test_a_run_is_taken_over_after_the_removal_of_another_member(
    session: Session, world: World, tmp_path: Path
) -> None:
    run = await start_sync(session)
    await finish(await start_as_person(session, "remove-member", "db3"))
    run.stop("Ctrl-C")
    await finish(run, Outcome.PARTIAL)
    world._finish_sync("db4")
    world.kill("db3")
    async with open_console(tmp_path, "bob") as bob:
        await take_over(bob)
        end_cooldown(world)
        await finish(await recover_as_person(bob, "resume", run.id))
    assert (world.members, get_votes(world)) == (("db1", "db2", "db4"), 1)


async def test_a_failed_release_is_repeated(session: Session, world: World) -> None:
    run = await start_as_person(session, "add-secondary", "db4")
    await reach(run, 1, EventKind.STEP_VERIFIED)
    with patch.object(session.lease_store, "release", side_effect=Unclear("no Primary")):
        await wait_for_background(run)
        assert (await session.refresh()).lease
    await asyncio.sleep(5)
    assert (await session.refresh()).lease is None


async def test_a_stale_new_member_is_removed_and_its_next_plan_names_the_same_way_on(session: Session) -> None:
    world = find_world(CLUSTER)
    run = await start_sync(session, "add-secondary", "db4")
    world.syncing_members.discard("db4")
    world.make_stale("db4")
    message = await finish(run, Outcome.FAILED)
    await session.refresh()
    [check] = (await read_plan(session, "add-secondary", "db4")).blocking_checks
    assert "move the files of its data directory aside" in check.fix
    assert message.endswith(f"{check.fix}. Rolled back; db4 keeps its data")


async def test_the_way_on_after_a_resync_that_ends_too_stale_is_accepted(session: Session) -> None:
    world = find_world(CLUSTER)
    run = await start_sync(session, "resync", "db3")
    await finish(await start_as_person(session, "resize-oplog", "db2", hours=100))
    world.syncing_members.discard("db3")
    world.make_stale("db3")
    message = await finish(run, Outcome.PARTIAL)
    assert "`resize-oplog` for the other members, `delete-old-data db3`, and `resync db3`" in message
    await session.close_run(run.id, "a new copy follows")
    world.sync_duration_s = 1.0
    await finish(await start_as_person(session, "resize-oplog", "db1", hours=100))
    await finish(await start_as_person(session, "delete-old-data", "db3"))
    await finish(await start_as_person(session, "resync", "db3"))


async def start_emptied_member(session: Session, world: World, **parameters: Any) -> Run:
    world.stopped_nodes.add("db3")
    world.kill("db3")
    world.files["db3"].is_data_directory_empty = True
    return await wait_for_background(await start_as_person(session, "start", "db3", **parameters))


async def test_a_start_that_meets_a_sync_waits_without_the_lock(session: Session, world: World, tmp_path: Path) -> None:
    world.sync_duration_s = 40.0
    change_member(world, "db3", priority=2.0)
    run = await start_emptied_member(session, world)
    assert "db3 is copying collections" in run.events[-1].message
    async with open_console(tmp_path, "bob") as bob:
        await finish(await start_as_person(bob, "set-priority", "db2", priority=0.5))
        assert [work.all_changes[-1].run for work in bob.team.list_waiting_runs()] == [run.id]
    end_cooldown(world)
    await finish(run)
    assert ([line.priority for line in world.config], world.primary) == ([1, 0.5, 2], "db3")


@pytest.mark.parametrize(("at_deadline", "is_kept"), [("ask", True), ("undo", False)])
async def test_a_start_does_not_stop_a_sync_unasked(
    session: Session, world: World, at_deadline: str, is_kept: bool
) -> None:
    run = await start_emptied_member(session, world, **{"deadline": 30, "at-deadline": at_deadline})
    with click.Context(click.Command("run")):
        assert await follow_run(run, as_json=True) == (5 if is_kept else 4)
    assert world.is_up("db3") is is_kept
    if is_kept:
        assert f"undo {run.id}" not in run.events[-1].message
        world._finish_sync("db3")
        await finish(await recover_as_person(session, "resume", run.id))


async def test_the_answer_undo_stops_a_sync_like_the_option(session: Session, world: World) -> None:
    run = await start_emptied_member(session, world, deadline=30)
    async for event in run.follow():
        if event.choices:
            assert "A rollback stops db3" in event.question
            run.answer("undo")
    assert "Rolled back" in await finish(run, Outcome.FAILED)
    assert not world.is_up("db3")


async def test_a_restart_that_is_stopped_during_a_sync_names_its_start(session: Session, world: World) -> None:
    world.files["db3"].is_data_directory_empty = True
    run = await wait_for_background(await start_as_person(session, "restart", "db3"))
    run.stop("a test")
    advice, in_effect = (await finish(run, Outcome.PARTIAL)).split("Still in effect")
    assert "start the service of db3" in in_effect
    assert "undo" not in advice
    world._finish_sync("db3")
    await finish(await recover_as_person(session, "resume", run.id))


async def test_a_start_without_the_lease_ends_without_it(session: Session, world: World) -> None:
    world.lease_store.refusal_reason = "no permission"
    run = await start_emptied_member(session, world)
    world._finish_sync("db3")
    await finish(run)


async def test_a_restart_that_begins_a_sync_waits_without_the_lock(session: Session, world: World) -> None:
    world.files["db3"].is_data_directory_empty = True
    run = await wait_for_background(await start_as_person(session, "restart", "db3"))
    await finish(await start_as_person(session, "drain", "app2"))
    world._finish_sync("db3")
    await finish(run)


async def test_a_member_without_a_vote_is_not_restarted_during_its_sync(session: Session, world: World) -> None:
    change_member(world, "db3", votes=0, priority=0.0)
    await start_sync(session, "resync", "db3")
    [check] = (await read_plan(session, "restart", "db3")).blocking_checks
    assert check.name == "initial sync of db3"
    assert not (await read_plan(session, "stop", "db3")).blocking_checks


async def test_the_stop_of_a_colleague_is_named_and_ends_no_wait(session: Session, world: World) -> None:
    run = await start_sync(session)
    world.lease_store.holds["db4"] = add_hold(world, target="db4", stopped=True)
    del world.lease_store.holds["app2"]
    world.kill("db4")
    await asyncio.sleep(30)
    assert "db4 was stopped by bob" in run.events[-1].message
    world.revive("db4")
    world._finish_sync("db4")
    await finish(run)
    assert get_votes(world) == 1


@pytest.mark.parametrize(
    ("action", "target", "outcome"), [("add-secondary", "db4", Outcome.FAILED), ("resync", "db3", Outcome.PARTIAL)]
)
async def test_the_removal_of_its_member_ends_the_run_at_once(
    session: Session, world: World, tmp_path: Path, action: str, target: str, outcome: Outcome
) -> None:
    run = await start_sync(session, action, target)
    async with open_console(tmp_path, "bob") as bob:
        await finish(await start_as_person(bob, "remove-member", target))
    commands = list(world.command_log)
    await asyncio.sleep(5)
    assert (run.outcome, world.command_log) == (outcome, commands)
    assert run.events[-1].message.startswith(f"{target} was removed from the replica set")


async def test_a_member_that_was_added_again_unseen_gets_no_vote(session: Session, world: World) -> None:
    run = await start_sync(session)
    state = world.lease_store.state
    world.lease_store.state = replace(state, set_change=replace(state.set_change, run="ffff0000", by="bob"))
    world._finish_sync("db4")
    assert "added again (add-secondary db4 by bob)" in await finish(run, Outcome.FAILED)
    assert get_votes(world) == 0


async def test_a_member_that_has_got_tags_gets_no_vote(session: Session, world: World) -> None:
    run = await start_sync(session)
    change_member(world, "db4", options=("_id=3", 'tags.use="backup"'))
    world._finish_sync("db4")
    assert "tags.use" in await finish(run, Outcome.PARTIAL)
    assert get_votes(world) == 0
