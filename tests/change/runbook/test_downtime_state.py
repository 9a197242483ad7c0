"""A planned downtime is a state of the site: what happens outside its run counts too."""

import asyncio
from pathlib import Path

import pytest

from console.api import Admin
from console.base.system.tasks import TaskOwner
from console.base.values.outcome import Outcome
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, RunbookEvent, StageQuestion, StageTask
from console.cli.commands.runbook_run import GivenAnswers, TerminalOperator
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.routing.downtime import is_in_downtime
from console.presentation.card import present_card
from console.session import Session
from tests.change.engine.runs import finish, read_plan, start_as_person
from tests.change.runbook.operator import Says, followed, told
from tests.change.runbook.regular_work import (
    UPDATE,
    do_manual_work,
    equip_plugins,
    find_edition,
    is_asked_for_restore,
    list_ready_servers,
    open_site,
    roll_back,
    run_until,
    start_runbook,
)
from tests.change.sharing.colleagues import CLUSTER
from tests.memory import World, world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

SERVERS = ["app1", "app2", "app3"]
NO_RESTORE = "'last backup' cannot be rolled back: clients may have used its result"


@pytest.fixture(autouse=True)
def shop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> World:
    equip_plugins(monkeypatch, tmp_path)
    return world(CLUSTER)


async def return_by_hand(session: Session, *names: str) -> None:
    for name in names:
        await finish(await start_as_person(session, "ready", name))


def set_on_socket(shop: World, admin: Admin, *balancers: str) -> None:
    """As a person does without a console; the holds stay."""
    for name in balancers:
        states = shop.balancers[name].admin_states
        states |= dict.fromkeys(states, admin)


def list_disabled_lines(shop: World) -> set[str]:
    lines = (item for balancer in shop.balancers.values() for item in balancer.config_lines.items())
    return {server for (_, server), line in lines if "disabled" in line}


async def finish_update_without_app3(session: Session) -> None:
    def skip_app3(task: StageTask) -> str | bool:
        return "later" if task.label == "return to service (app3)" else do_manual_work(task)

    operator = Says(skip_app3, lambda _: Answer(choice="skip", reason="app3 returns later"))
    run, events = await followed(await start_runbook(session, operator, UPDATE))
    assert (run.progress.outcome, list_ready_servers()) == ("incomplete", ["app1", "app2"]), events[-1].message


@pytest.mark.parametrize("way", ["ready", "socket", "socket and out again", "new server"])
async def test_no_restore_is_offered_after_clients_have_reached_a_server(tmp_path: Path, shop: World, way: str) -> None:
    operator = Says(do_manual_work)
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "return to service (app1)")
        if way == "ready":
            await return_by_hand(session, "app1", "app2")
        elif way == "new server":
            await finish(await start_as_person(session, "add-server", "app4"))
        else:
            set_on_socket(shop, Admin.READY, "lb1")
            shop.add_requests("app2", 5, 0)
            await asyncio.sleep(1)
        if way == "socket and out again":
            set_on_socket(shop, Admin.MAINT, "lb1")
        events = await roll_back(session, run, operator)
    assert NO_RESTORE in told(events, "left out")
    assert not is_asked_for_restore(operator)
    assert {find_edition(shop, name) for name in SERVERS} == {"new"}


@pytest.mark.parametrize("answer", [True, False, "keep the new version"], ids=["yes", "no", "skip"])
async def test_the_rollback_asks_once_if_clients_may_have_reached_a_server(
    tmp_path: Path, shop: World, answer: bool | str
) -> None:
    operator = Says(lambda task: answer if task.stage.question else do_manual_work(task))
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "migrate")
        shop.reload("lb1")
        await roll_back(session, run, operator)
    [question] = (text for text in operator.asked if "It is unknown whether clients" in text)
    assert question == operator.asked[0]
    assert "lb1 was restarted" in question
    assert is_asked_for_restore(operator) is (answer is True)
    assert {find_edition(shop, name) for name in SERVERS} == {"old" if answer is True else "new"}


@pytest.mark.parametrize("choice", [CONTINUE_CHOICE, "again"])
async def test_clients_who_arrive_during_the_rollback_end_the_offer(tmp_path: Path, shop: World, choice: str) -> None:
    def let_clients_in(task: StageTask) -> bool:
        if task.key.startswith("back/") and task.target == "app1" and task.stage.manual:
            set_on_socket(shop, Admin.READY, "lb1", "lb2")
        return True

    operator = Says(let_clients_in, lambda _: Answer(choice=choice))
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "migrate")
        events = await roll_back(session, run, operator)
    assert NO_RESTORE in told(events, "left out")
    assert not is_asked_for_restore(operator)


@pytest.mark.parametrize(
    ("action", "target"),
    [
        ("ready", "app1"),
        ("add-server", "app4"),
        ("reload", "lb1"),
        ("restart", "lb2"),
        ("start", "lb1"),
    ],
)
async def test_whatever_may_let_clients_in_names_the_downtime_and_needs_a_name(
    tmp_path: Path, shop: World, action: str, target: str
) -> None:
    async with open_site(tmp_path) as ann:
        await run_until(ann, "migrate")
    if action == "start":
        shop.stopped_nodes |= {"lb1", "lb2"}
        shop.kill("lb1")
        shop.kill("lb2")
    async with open_site(tmp_path, "bob") as bob:
        plan = await read_plan(bob, action, target)
    assert "has begun a planned downtime (version 7.2)" in plan.impact.summary
    assert not plan.is_confirmed_by(None)


@pytest.mark.parametrize(("action", "target"), [("restart", "app1"), ("step-down", "db1"), ("maint", "app1")])
async def test_other_work_is_not_held_back(tmp_path: Path, action: str, target: str) -> None:
    async with open_site(tmp_path) as session:
        await run_until(session, "migrate")
        plan = await read_plan(session, action, target)
    assert "downtime" not in plan.impact.summary
    assert plan.blocking_checks == ()


async def test_a_restarted_load_balancer_keeps_the_servers_out_until_any_ready(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path) as ann:
        await run_until(ann, "migrate")
    shop.reload("lb1")
    assert list_ready_servers() == []
    async with open_site(tmp_path, "bob") as bob:
        await finish(await start_as_person(bob, "maint", "app1", until="1h"))
        await return_by_hand(bob, *SERVERS)
    assert list_disabled_lines(shop) == set()


async def test_a_load_balancer_that_has_missed_the_return_starts_without_its_lines(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path) as session:
        await run_until(session, "migrate")
        await finish(await start_as_person(session, "stop", "lb2"))
        await return_by_hand(session, *SERVERS)
        await finish(await start_as_person(session, "start", "lb2"))
        assert list_disabled_lines(shop) == set()


async def test_a_configuration_that_disables_all_servers_in_service_is_reported(tmp_path: Path, shop: World) -> None:
    async def list_endangered_balancers() -> list[str]:
        await asyncio.sleep(70)
        findings = (await session.refresh()).findings
        return [finding.subject for finding in findings if finding.code == "reload-empties-backend"]

    lines = shop.balancers["lb2"].config_lines
    lines |= {entry: f"{line} disabled" for entry, line in lines.items()}
    async with open_site(tmp_path) as session:
        assert await list_endangered_balancers() == ["lb2"]
        for name in SERVERS:
            await finish(await start_as_person(session, "ready", name, persist="force"))
        assert (await list_endangered_balancers(), list_disabled_lines(shop)) == ([], set())


@pytest.mark.parametrize("is_writable", [True, False])
async def test_the_consent_does_not_cover_a_downtime_that_a_restart_would_end(
    tmp_path: Path, shop: World, is_writable: bool
) -> None:
    asked = []

    class Reader(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.plan and question.plan.action == "maint":
                asked.append(question.plan.impact.summary)
            return await super().answer(question)

    shop.balancers["lb2"].config_read_only_reason = "" if is_writable else "permission denied"
    async with open_site(tmp_path) as session:
        run, events = await followed(await start_runbook(session, Reader(do_manual_work), UPDATE))
    assert run.progress.outcome == "done", events[-1].message
    assert ["the next reload of lb2 puts" in summary for summary in asked] == ([] if is_writable else [True] * 3)
    assert list_disabled_lines(shop) == set()


async def test_a_standby_that_forgets_the_states_does_not_end_the_downtime(tmp_path: Path, shop: World) -> None:
    class Slow(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.task.label == "migrate":
                shop.reload("lb2")
                await asyncio.sleep(10)
                assert (is_in_downtime(session.snapshot), list_ready_servers()) == (True, [])
            return await super().answer(question)

    shop.balancers["lb2"].config_read_only_reason = "permission denied"
    async with open_site(tmp_path) as session:
        run, events = await followed(await start_runbook(session, Slow(do_manual_work), UPDATE))
    assert run.progress.outcome == "done", events[-1].message


@pytest.mark.parametrize(
    ("label", "first_question"),
    [("migrate", "confirm the downtime"), ("return to service (app1)", "start the background tasks")],
)
async def test_a_resume_after_the_end_of_the_downtime_does_not_stop_the_site(
    tmp_path: Path, label: str, first_question: str
) -> None:
    """`runbook resume RUN --confirm shop`. If only the return was left, no second downtime is needed."""
    questions = []

    class Terminal(TerminalOperator):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.kind == "plan":
                return await super().answer(question)
            questions.append(question.task.label)
            return Answer(choice="stop")

    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, label)
        await return_by_hand(session, *SERVERS)
    async with open_site(tmp_path) as later:
        await followed(
            await RunbookRun.resume(later, Terminal("version 7.2", GivenAnswers(confirms_plans=True)), run.progress.id)
        )
    assert (questions, list_ready_servers()) == ([first_question], SERVERS)


async def test_a_new_consent_takes_the_servers_out_again(tmp_path: Path) -> None:
    def work(task: StageTask) -> bool:
        assert task.label != "migrate" or not list_ready_servers()
        return do_manual_work(task)

    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "migrate")
        await return_by_hand(session, *SERVERS)
        run, events = await followed(await RunbookRun.resume(session, Says(work), run.progress.id))
    assert (run.progress.outcome, list_ready_servers()) == ("done", SERVERS), events[-1].message


@pytest.mark.parametrize("way", ["control", "finished", "stopped"])
async def test_a_former_downtime_does_not_hide_the_last_server(tmp_path: Path, shop: World, way: str) -> None:
    async with open_site(tmp_path) as session:
        if way == "control":
            await finish(await start_as_person(session, "maint", "app3"))
        elif way == "finished":
            await finish_update_without_app3(session)
        else:
            await run_until(session, "return to service (app3)")
        shop.kill("app2")
        await asyncio.sleep(20)
        [finding] = (each for each in (await session.refresh()).findings if each.code == "last-serving-server")
    assert finding.cause != ("planned-downtime", CLUSTER)


async def test_the_mark_ends_with_its_run(tmp_path: Path, shop: World) -> None:
    async with open_site(tmp_path) as session:
        await finish_update_without_app3(session)
        snapshot = await session.refresh()
        assert [(hold.target, hold.is_downtime) for hold in snapshot.holds] == [("app3", False)]
        assert "planned-downtime" not in [finding.code for finding in snapshot.findings]
        assert (await read_plan(session, "reload", "lb2")).impact.grade is SafetyGrade.SAFE
        await return_by_hand(session, "app3")
    assert list_disabled_lines(shop) == set()


async def test_the_card_waits_only_for_a_runbook_that_runs(tmp_path: Path) -> None:
    steps = []

    async def read_step(user: str) -> None:
        async with open_site(tmp_path, user) as session:
            steps.append(present_card(await session.refresh()).texts["Now"])

    class Watched(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.task.label != "migrate":
                return await super().answer(question)
            steps.append(present_card(await ann.refresh()).texts["Now"])
            return Answer(choice="stop")

    async with open_site(tmp_path) as ann:
        await followed(await start_runbook(ann, Watched(do_manual_work), UPDATE))
    await read_step("ann")
    await read_step("bob")
    assert "ait for the runbook of ann" in steps[0]
    assert all("esume or roll back the stopped runbook of ann" in step for step in steps[1:]), steps


async def run_with_clients(session: Session, shop: World, failures: int) -> tuple[RunbookRun, list[RunbookEvent]]:
    """After its update, app1 passes its health check, and fails so many of ten requests."""

    async def send_requests() -> None:
        for name in list_ready_servers():
            shop.add_requests(name, 10, failures if (name, find_edition(shop, name)) == ("app1", "new") else 0)

    async with TaskOwner() as tasks:
        tasks.repeat("sending requests", send_requests, 0.5)
        return await followed(await start_runbook(session, Says(do_manual_work), UPDATE))


async def test_the_first_return_needs_a_successful_request(tmp_path: Path, shop: World) -> None:
    operator = Says(do_manual_work)
    async with open_site(tmp_path, has_probe=False) as session:
        run, events = await run_with_clients(session, shop, failures=10)
        assert "app1 has failed" in events[-1].message
        assert (run.progress.outcome, list_ready_servers()) == ("stopped", [])
        assert (is_in_downtime(session.snapshot), list_disabled_lines(shop)) == (True, set(SERVERS))
        await roll_back(session, run, operator)
    assert "reached a server and failed" in operator.asked[0]
    assert is_asked_for_restore(operator)


async def test_a_first_return_by_hand_is_kept_but_not_done(tmp_path: Path, shop: World) -> None:
    async def send_requests() -> None:
        for name in list_ready_servers():
            shop.add_requests(name, 10, 10)

    async with open_site(tmp_path, has_probe=False) as session, TaskOwner() as tasks:
        await run_until(session, "migrate")
        tasks.repeat("sending requests", send_requests, 0.5)
        await finish(await start_as_person(session, "ready", "app1"), Outcome.PARTIAL)
    assert list_ready_servers() == ["app1"]
