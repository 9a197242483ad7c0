"""update-with-downtime: one consent, never two versions in service, and no return by itself."""

import asyncio
from pathlib import Path
from unittest.mock import patch

import pytest

from console.base.system.tasks import TaskOwner
from console.change.runbook import Runbook, RunbookError
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, RunbookEvent, StageQuestion, StageTask
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.incidents.tracker import IncidentTracker
from console.cluster.verdict.next_step import suggest_next_step
from console.cluster.verdict.verdict import Condition, assess_cluster
from tests.change.runbook.operator import Says, followed, told
from tests.change.runbook.regular_work import (
    UPDATE,
    do_manual_work,
    equip_plugins,
    find_edition,
    install,
    is_asked_for_restore,
    list_ready_servers,
    open_site,
    roll_back,
    run_until,
    start_runbook,
)
from tests.change.sharing.colleagues import CLUSTER
from tests.memory import world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

SERVERS = ["app1", "app2", "app3"]


@pytest.fixture(autouse=True)
def equipped(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    equip_plugins(monkeypatch, tmp_path)


async def test_one_typed_name_takes_all_servers_out(tmp_path: Path) -> None:
    typed = []
    ready_by_stage = {}

    class Person(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            typed.append(question.text_to_type)
            ready_by_stage[question.task.label] = list_ready_servers()
            return await super().answer(question)

    async with open_site(tmp_path) as session:
        run, events = await followed(await start_runbook(session, Person(do_manual_work), UPDATE))
        assert run.progress.outcome == "done", events[-1].message
        assert session.snapshot.holds == ()
    assert list(filter(None, typed)) == [CLUSTER]
    assert (
        ready_by_stage["update app1"] == ready_by_stage["migrate"] == ready_by_stage["return to service (app1)"] == []
    )
    assert list_ready_servers() == SERVERS


@pytest.mark.parametrize("choice", [CONTINUE_CHOICE, "skip"])
async def test_no_server_leaves_without_the_name(tmp_path: Path, choice: str) -> None:
    class Hasty(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            return Answer(choice=choice) if question.name_to_type else await super().answer(question)

    async with open_site(tmp_path) as session:
        run, _ = await followed(await start_runbook(session, Hasty(), UPDATE))
    assert (run.progress.outcome, world(CLUSTER).command_log) == ("stopped", [])


async def test_the_consent_covers_no_other_plan_and_no_resumed_run(tmp_path: Path) -> None:
    def stop_before_last(run: RunbookRun, event: RunbookEvent) -> None:
        if event.kind == "done" and event.task.label == "take out of service (app2)":
            run.stop("ann")

    async with open_site(tmp_path) as session:
        run, _ = await followed(await start_runbook(session, Says(), UPDATE), stop_before_last)
        [refusal] = session.make_plan("maint", "app3").blocking_checks
        assert refusal.name.startswith("other servers in service")
        await followed(await RunbookRun.resume(session, Says(lambda task: False), run.progress.id))
    assert list_ready_servers() == ["app3"]


async def test_the_consent_waives_no_other_check(tmp_path: Path) -> None:
    def lose_balancer(run: RunbookRun, event: RunbookEvent) -> None:
        if event.kind == "stage" and event.task.label == "take out of service (app3)":
            world(CLUSTER).pause("lb2")

    async with open_site(tmp_path) as session:
        await followed(await start_runbook(session, Says(lambda task: not task.stage.action), UPDATE), lose_balancer)
    assert world(CLUSTER).get_admin_states("app3") == {"ready"}


async def test_a_server_that_would_not_start_refuses_the_dry_run_and_the_run(tmp_path: Path) -> None:
    world(CLUSTER).config_error_by_node["app2"] = "syntax error"
    async with open_site(tmp_path) as session:
        run, events = await run_until(session, "")
        stages = await session.read_and_dry_run(run.progress.runbook, run.progress.parameter_values)
    assert "app2: syntax error" in events[-1].message
    assert [stage.title for stage in stages if stage.status == "refused"] == ["every app server would start"]
    assert world(CLUSTER).command_log == []


async def test_no_update_begins_while_a_task_writes(tmp_path: Path) -> None:
    world(CLUSTER).written_collections.add("pw.tasks")
    async with open_site(tmp_path) as session:
        _, events = await run_until(session, "")
    assert "to pw.tasks" in events[-1].message
    assert find_edition(world(CLUSTER), "app1") == "old"


@pytest.mark.parametrize(
    ("fault", "text"),
    [
        ("old", "app3 is 7.1"),
        ("rekeyed", "key of app3 differs"),
        ("unreadable", "app3 cannot be read"),
        ("dead", "health of app3"),
    ],
)
async def test_the_first_server_waits_for_the_last(tmp_path: Path, fault: str, text: str) -> None:
    def damage(task: StageTask) -> bool:
        if task.stage.action == "ready":  # its plan has passed, and is on screen
            install("app3", fault)
            if fault == "dead":
                world(CLUSTER).kill("app3")
        return do_manual_work(task)

    async with open_site(tmp_path) as session:
        _, events = await followed(await start_runbook(session, Says(damage), UPDATE))
        assert text in events[-1].message
        assert list_ready_servers() == []
        way_on = session.make_plan("ready", "app1")
        assert (way_on.blocking_checks, way_on.impact.grade) == ((), SafetyGrade.DEGRADED)


async def test_a_failed_migration_is_rolled_back_before_any_server_returns(tmp_path: Path) -> None:
    asked = []

    def note(task: StageTask) -> bool:
        asked.append((task.stage.name, len(list_ready_servers())))
        return do_manual_work(task)

    async with open_site(tmp_path) as session:
        run, events = await run_until(session, "migrate")
        assert "all servers are in maintenance, and none returns by itself" in events[-1].message
        assert f"resume {run.progress.id} --roll-back" in events[-1].message
        await roll_back(session, run, Says(note))
        assert session.snapshot.holds == ()
    assert asked[:4] == [("update", 0), ("update", 0), ("update", 0), ("last backup", 0)]
    assert asked[4:] == [("ready", 0), ("ready", 1), ("ready", 2), ("stop the background tasks", 3)]


async def test_a_rollback_returns_no_mix_of_versions(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "update app2")
        events = await roll_back(session, run, Says())
    assert "app1 is 7.2" in events[-1].message
    assert list_ready_servers() == []


async def test_no_restore_is_asked_for_after_clients_have_returned(tmp_path: Path) -> None:
    operator = Says(do_manual_work)
    async with open_site(tmp_path) as session:
        run, _ = await run_until(session, "return to service (app2)")
        events = await roll_back(session, run, operator)
    assert "'last backup' cannot be rolled back: clients may have used its result" in told(events, "left out")
    assert not is_asked_for_restore(operator)
    assert [find_edition(world(CLUSTER), name) for name in list_ready_servers()] == ["new"] * 3


@pytest.mark.parametrize(
    ("label", "condition"),
    [
        ("migrate", Condition.NOT_SERVING),
        ("return to service (app2)", Condition.DEGRADED),
    ],
)
async def test_a_colleague_sees_the_plan_and_no_advice_to_end_it(
    tmp_path: Path, label: str, condition: Condition
) -> None:
    async with open_site(tmp_path) as ann:
        await run_until(ann, label)
    async with open_site(tmp_path, "bob") as bob:
        await asyncio.sleep(30)
        snapshot = await bob.refresh()
    verdict = assess_cluster(snapshot)
    assert verdict.condition is condition
    assert verdict.message.startswith("Planned downtime: version 7.2 (ann@"), snapshot.findings
    assert [step for finding in snapshot.findings if (step := suggest_next_step(finding, snapshot)).action] == []


async def test_the_history_has_one_incident_with_the_reason_and_the_owner(tmp_path: Path) -> None:
    tracker = IncidentTracker()

    async def record() -> None:
        tracker.update(session.snapshot)

    async with open_site(tmp_path) as session, TaskOwner() as tasks:
        tasks.repeat("recording", record, 0.5)
        run, _ = await run_until(session, "migrate")
        await asyncio.sleep(20)
        await followed(await RunbookRun.resume(session, Says(), run.progress.id))
    [incident] = tracker.incidents
    assert incident.cause.text == "planned downtime"
    assert "version 7.2 (ann@" in incident.cause.evidence


@pytest.mark.parametrize(
    ("stage", "error"),
    [
        ('action = "maint"\ndowntime = true', "needs an earlier question"),
        ('action = "stop"\ndowntime = true', "allowed only with maint, ready"),
        ('action = "maint"\nwith = { "planned downtime" = "yes" }', "no parameter of maint"),
    ],
)
def test_a_file_cannot_have_a_downtime_without_its_question(stage: str, error: str) -> None:
    text = f'title = "t"\npurpose = "p"\n[[stages]]\nname = "out"\non = "app1"\n{stage}'
    with pytest.raises(RunbookError, match=error):
        Runbook.decode("own", text, Path("own.toml"))


async def test_only_checks_answers_and_the_plan_read_all_hosts_during_the_downtime(tmp_path: Path) -> None:
    reads = []
    async with open_site(tmp_path) as session:
        refresh = session.poller.read_sources

        async def count(*, background: bool = True, nodes: tuple[str, ...] = (), **options: object) -> object:
            if background and not list_ready_servers():
                reads.append(nodes)
            return await refresh(background=background, nodes=nodes, **options)

        with patch.object(session.poller, "read_sources", count):
            await run_until(session, "return to service (app2)")
    assert reads == [(), (), ("app1",), ("app2",), ("app3",), (), (), ("app1",)]
