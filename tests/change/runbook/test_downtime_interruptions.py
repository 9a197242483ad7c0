"""A planned downtime stays right through second runs, resumes, faults and the work of colleagues."""

import asyncio
from pathlib import Path

import pytest

from console.api import Admin, Refused
from console.base.system.tasks import TaskOwner
from console.change.engine.run import Confirmation
from console.change.runbook.dry_run import dry_run
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import Answer, StageQuestion
from console.cli.commands.runbook_run import GivenAnswers, TerminalOperator
from console.cluster.routing.downtime import is_in_downtime
from console.presentation.card import present_card
from console.session import Session
from tests.change.engine.runs import finish, finished, last, read_plan, start_as_person
from tests.change.runbook.operator import Says, followed, told
from tests.change.runbook.regular_work import (
    UPDATE,
    do_manual_work,
    equip_plugins,
    find_edition,
    list_ready_servers,
    open_site,
    roll_back,
    run_until,
    start_runbook,
)
from tests.change.runbook.test_downtime_state import (
    SERVERS,
    is_asked_for_restore,
    list_disabled_lines,
    return_by_hand,
    run_with_clients,
    set_on_socket,
)
from tests.change.sharing.colleagues import CLUSTER
from tests.memory import World, world
from tests.memory.balancer import MemoryBalancer

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


@pytest.fixture(autouse=True)
def shop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> World:
    equip_plugins(monkeypatch, tmp_path)
    return world(CLUSTER)


def skip(_: StageQuestion) -> Answer:
    return Answer(choice="skip", reason="known")


def stop_at(label: str, solved=lambda _: Answer(choice="stop")) -> Says:
    return Says(lambda task: task.label != label and do_manual_work(task), solved)


async def interrupt_change(session: Session, label: str, step: int) -> tuple[RunbookRun, str]:
    """Ctrl-C during this step of this stage. Returns the run of the runbook, and the id of its unfinished change."""

    def interrupt(run: RunbookRun, event) -> None:
        if event.kind == "event" and event.task.label == label and event.action_event.step == step:
            run.stop("Ctrl-C")

    run, _ = await followed(await start_runbook(session, Says(do_manual_work), UPDATE), interrupt)
    [change] = session.list_unfinished_runs()
    return run, change.run_id


async def test_no_restore_in_a_second_run_that_found_the_servers_out(tmp_path: Path, shop: World) -> None:
    operator = Says(do_manual_work)
    async with open_site(tmp_path) as session:
        await run_until(session, "last backup")
        run, _ = await followed(await start_runbook(session, stop_at("migrate", skip), UPDATE))
        await return_by_hand(session, *SERVERS)
        shop.add_requests("app1", 500, 0)
        await roll_back(session, run, operator)
    assert list_ready_servers() == SERVERS
    assert not is_asked_for_restore(operator), operator.asked


@pytest.mark.parametrize("is_answered_before", [False, True])
async def test_no_restore_after_successes_that_a_restarted_balancer_has_counted(
    tmp_path: Path, shop: World, is_answered_before: bool
) -> None:
    operator = Says(do_manual_work)
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "migrate")
        shop.reload("lb1")
        if is_answered_before:
            await roll_back(session, run, Says(lambda task: bool(task.stage.question)))
            shop.reload("lb1")
        set_on_socket(shop, Admin.READY, "lb1")
        shop.balancers["lb1"].requests["app", "app2"] += 5000
        await asyncio.sleep(5)
        set_on_socket(shop, Admin.MAINT, "lb1")
        await roll_back(session, run, operator)
    assert not is_asked_for_restore(operator), operator.asked


async def test_no_restore_after_a_new_server_has_come_and_gone(tmp_path: Path, shop: World) -> None:
    operator = Says(do_manual_work)
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "migrate")
        await finish(await start_as_person(session, "add-server", "app4"))
        shop.add_requests("app4", 500, 0)
        await asyncio.sleep(5)
        for balancer in shop.balancers.values():
            for backend in ("app", "web"):
                balancer.delete((backend, "app4"))
        await roll_back(session, run, operator)
    assert "It is unknown" in operator.asked[0] or not is_asked_for_restore(operator), operator.asked


@pytest.mark.parametrize("returned", [SERVERS, ["app1", "app2"]], ids=["control", "two-of-three"])
async def test_a_second_downtime_waits_for_idle_servers_and_a_new_backup(
    tmp_path: Path, shop: World, returned: list[str]
) -> None:
    operator = Says(do_manual_work)
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "migrate")
        await return_by_hand(session, *returned)
        shop.add_requests("app1", 500, 0)
        run, events = await followed(await RunbookRun.resume(session, operator, run.progress.id))
    assert run.progress.outcome == "done", events[-1].message
    assert any("Back up the database now" in text for text in operator.asked), operator.asked


async def test_a_failed_migration_of_a_second_downtime_can_be_restored(tmp_path: Path, shop: World) -> None:
    operator = Says(do_manual_work)
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "last backup")
        await return_by_hand(session, *SERVERS)
        shop.add_requests("app1", 500, 0)
        second = stop_at("migrate")
        await followed(await RunbookRun.resume(session, second, run.progress.id))
        assert any("Back up the database now" in text for text in second.asked)
        events = await roll_back(session, run, operator)
    assert is_asked_for_restore(operator), (told(events, "left out"), events[-1].message, list_ready_servers())


@pytest.mark.parametrize("persist", [{}, {"persist": "no"}], ids=["default", "persist-no"])
async def test_a_line_that_cannot_be_written_does_not_keep_the_site_down(
    tmp_path: Path, shop: World, monkeypatch: pytest.MonkeyPatch, persist: dict[str, str]
) -> None:
    write = MemoryBalancer.write_lines

    async def refuse_on_standby(balancer: MemoryBalancer, changes) -> None:
        if balancer.name == "lb2":
            raise Refused("lb2: No space left on device")
        await write(balancer, changes)

    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "migrate")
        monkeypatch.setattr(MemoryBalancer, "write_lines", refuse_on_standby)
        await followed(await RunbookRun.resume(session, Says(do_manual_work), run.progress.id))
        ready = await start_as_person(session, "ready", "app1", **persist)
        await finished(ready)
    assert "app1" in list_ready_servers(), last(ready)


async def test_a_rollback_does_not_take_out_the_only_server_with_the_old_consent(tmp_path: Path, shop: World) -> None:
    questions = []

    class Terminal(TerminalOperator):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.kind == "plan":
                return await super().answer(question)
            questions.append(question.message)
            return Answer(choice="stop")

    async with open_site(tmp_path) as session:
        run, _ = await interrupt_change(session, "return to service (app1)", 1)
    shop.add_requests("app1", 500, 0)
    assert list_ready_servers() == ["app1"]
    serving = []
    async with open_site(tmp_path) as later:
        resumed = await RunbookRun.resume(later, Terminal("back", GivenAnswers(confirms_plans=True)), run.progress.id)
        resumed.roll_back("ann")
        _, events = await followed(resumed, lambda *_: serving.append(list_ready_servers()))
    assert all(serving), (questions, events[-1].message, list_ready_servers())


@pytest.mark.parametrize(
    ("verb", "label"), [("undo", "return to service (app1)"), ("resume", "take out of service (app3)")]
)
async def test_journal_commands_do_not_use_a_consent_that_has_ended(
    tmp_path: Path, shop: World, verb: str, label: str
) -> None:
    async with open_site(tmp_path) as session:
        _, change = await interrupt_change(session, label, 1)
    if verb == "resume":
        for balancer in shop.balancers.values():
            balancer.admin_states |= {(backend, "app3"): Admin.READY for backend in ("app", "web")}
    async with open_site(tmp_path) as later:
        assert len(list_ready_servers()) == 1
        assert not is_in_downtime(later.snapshot)
        plan = await later.read_recovery_plan(change, roll_back=verb == "undo")
        await finished(getattr(later, verb)(change, Confirmation("x", "shop"), plan))
    assert list_ready_servers(), [check.describe() for check in plan.checks if "downtime" in check.actual]


async def test_an_undo_that_lets_clients_in_names_the_downtime(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path) as session:
        _, change = await interrupt_change(session, "take out of service (app3)", 3)
        assert is_in_downtime(await session.refresh())
        plan = await session.read_recovery_plan(change, roll_back=True)
        await finished(session.undo(change, Confirmation("x"), plan))
    assert list_ready_servers() == [], (plan.impact.grade, plan.impact.summary, plan.text_to_type)


async def test_the_first_return_fails_if_clients_fail_although_the_probe_passes(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path) as session:
        _, events = await run_with_clients(session, shop, failures=10)
    ends = [e.action_event.message for e in events if e.kind == "event" and e.task.label == "return to service (app1)"]
    assert list_ready_servers() == [], (ends[-1], events[-1].message)


async def test_a_resumed_first_return_needs_a_successful_request(tmp_path: Path, shop: World) -> None:
    async def send_requests() -> None:
        for name in list_ready_servers():
            shop.add_requests(name, 10, 10 if find_edition(shop, name) == "new" else 0)

    async with open_site(tmp_path, has_probe=False) as session:
        run, _ = await interrupt_change(session, "return to service (app1)", 1)
    async with TaskOwner() as tasks:
        tasks.repeat("sending requests", send_requests, 0.5)
        async with open_site(tmp_path, has_probe=False) as later:
            _, events = await followed(await RunbookRun.resume(later, Says(do_manual_work), run.progress.id))
    ends = {e.task.label: e.action_event.message for e in events if e.kind == "event"}
    assert list_ready_servers() in ([], ["app1"]), (ends, events[-1].message)


async def test_the_downtime_keeps_the_hold_of_a_colleague(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path, "bob") as bob:
        await finish(await start_as_person(bob, "maint", "app3", until="2d"))
    async with open_site(tmp_path) as ann:
        operator = stop_at("migrate", skip)
        await followed(await start_runbook(ann, operator, UPDATE))
        hold = (await ann.refresh()).find_hold("app3")
    assert hold.owner.startswith("bob"), (hold.describe(), operator.asked)


async def test_the_mark_ends_with_a_run_whose_failed_return_was_skipped(tmp_path: Path, shop: World) -> None:
    async def send_requests() -> None:
        for name in list_ready_servers():
            shop.add_requests(name, 10, 10 if (name, find_edition(shop, name)) == ("app3", "new") else 0)

    async with open_site(tmp_path) as session, TaskOwner() as tasks:
        tasks.repeat("sending requests", send_requests, 0.5)
        run, events = await followed(await start_runbook(session, Says(do_manual_work, skip), UPDATE))
        assert (run.progress.outcome, list_ready_servers()) == ("incomplete", ["app1", "app2"]), events[-1].message
        plan = await read_plan(session, "reload", "lb2")
        card = present_card(await session.refresh()).texts
    assert not any(hold.is_downtime for hold in shop.lease_store.holds.values()), (plan.impact.summary, card)


@pytest.mark.parametrize("fault", ["balancers", "address"])
async def test_a_later_outage_is_no_planned_downtime(tmp_path: Path, shop: World, fault: str) -> None:
    async with open_site(tmp_path) as session:
        await run_until(session, "migrate")
        await return_by_hand(session, "app1", "app2")
        await asyncio.sleep(10)
        shop.vrrp_election.stopped_hosts |= {"lb1", "lb2"}
        if fault == "balancers":
            shop.kill("lb1")
            shop.kill("lb2")
        await asyncio.sleep(70)
        snapshot = await session.refresh()
    assert not is_in_downtime(snapshot), (
        present_card(snapshot).texts,
        [(f.severity, f.message) for f in snapshot.findings],
    )


async def test_a_reload_by_a_script_works_after_the_downtime_has_ended(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path) as session:
        await run_until(session, "migrate")
        await return_by_hand(session, "app1", "app2")
        plan = await read_plan(session, "reload", "lb1")
    assert plan.is_confirmed_by(None), plan.impact.summary


async def test_a_resume_without_a_primary_does_not_claim_that_clients_reach_a_server(
    tmp_path: Path, shop: World
) -> None:
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "migrate")
    shop.kill("db1")
    shop.kill("db2")
    async with open_site(tmp_path) as later:
        operator = Says(lambda _: False)
        _, events = await followed(await RunbookRun.resume(later, operator, run.progress.id))
    assert list_ready_servers() == []
    assert not any("clients can reach a server" in event.message for event in events), operator.asked


async def test_a_return_without_a_primary_names_the_downtime_and_reverts_its_line(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path) as session:
        await run_until(session, "migrate")
    shop.kill("db1")
    shop.kill("db2")
    async with open_site(tmp_path) as later:
        plan = await read_plan(later, "ready", "app1")
        run = await start_as_person(later, "ready", "app1")
        await finish(run)
        card = present_card(await later.refresh()).texts
    assert ("downtime" in plan.impact.summary, "app1" in list_disabled_lines(shop)) == (True, False), (
        plan.impact.summary,
        plan.notes,
        card,
    )


async def test_a_move_to_a_standby_with_ready_servers_names_the_downtime(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path) as session:
        await run_until(session, "migrate")
        set_on_socket(shop, Admin.READY, "lb2")
        for action in ("move-address", "stop"):
            plan = await read_plan(session, action, "lb1")
            assert plan.blocking_checks or "downtime" in plan.impact.summary, (action, plan.impact)


async def test_a_balancer_that_was_down_at_the_start_is_named_in_the_question(tmp_path: Path, shop: World) -> None:
    facts = []

    class Reader(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            facts.extend(question.target_details if question.name_to_type else ())
            return await super().answer(question)

    shop.stopped_nodes.add("lb1")
    shop.kill("lb1")
    shop.vrrp_election.stopped_hosts.add("lb1")
    async with open_site(tmp_path) as session:
        operator = Reader(lambda task: task.label != "migrate" and do_manual_work(task), skip)
        await followed(await start_runbook(session, operator, UPDATE))
    assert "lb1" in " ".join(facts), (facts, [p.message for p in operator.problems], shop.balancers["lb1"].config_lines)


async def test_a_return_names_the_downtime_if_the_run_has_ended_with_all_servers_out(
    tmp_path: Path, shop: World
) -> None:
    operator = Says(lambda task: "later" if task.label.startswith("return") else do_manual_work(task), skip)
    async with open_site(tmp_path) as session:
        await followed(await start_runbook(session, operator, UPDATE))
        plan = await read_plan(session, "ready", "app1")
    assert list_ready_servers() == []
    assert "downtime" in plan.impact.summary


async def test_a_maint_by_hand_does_not_become_the_owner_of_the_downtime(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path) as ann:
        await run_until(ann, "migrate")
    async with open_site(tmp_path, "bob") as bob:
        await finish(await start_as_person(bob, "maint", "app1", until="1h"))
        card = present_card(await bob.refresh()).texts
    assert "runbook of ann" in card["Now"]


async def test_the_dry_run_of_a_resume_shows_the_second_downtime(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "migrate")
        await return_by_hand(session, *SERVERS)
        progress = run.progress
        planner = session.plan_on_snapshot
        stages = dry_run(progress.runbook, progress.parameter_values, await session.refresh(), planner, progress)
    assert "confirm the downtime" in [stage.title for stage in stages]
