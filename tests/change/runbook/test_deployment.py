"""The example of the guide deploys a file, leaves unchanged servers alone, and goes back on all servers."""

import hashlib
import re
from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import Health, HealthView, Verb
from console.change.operations.nodes import service_steps
from console.change.runbook import Runbook, RunbookError
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import Answer, RunbookEvent
from console.change.sharing.content import PlanInput, compress_json, decompress_json
from console.cluster.snapshot import Admin
from console.presentation.runbooks import present_files
from console.session import Session
from tests.change.runbook.deployed_files import EXAMPLE, NEW, OLD, SERVERS, DeployedFiles, simulate_files, write_example
from tests.change.runbook.operator import Says, followed, told
from tests.change.sharing.colleagues import CLUSTER, collect_kills, open_console, take_over
from tests.memory import world
from tests.memory.balancer import MemoryHealth
from tests.memory.nodes import MemoryService

pytestmark = pytest.mark.virtual_time(step_s=0.25)

WITHOUT_MAINT = re.sub(r'.*action = "(maint|ready)".*\n', "", EXAMPLE)


@pytest.fixture
def site(monkeypatch: pytest.MonkeyPatch) -> DeployedFiles:
    return simulate_files(monkeypatch)


async def deploy(
    session: Session, runbook: Runbook, operator: Says, at: Callable[[RunbookEvent], object] = lambda event: None
) -> tuple[RunbookRun, list[RunbookEvent]]:
    """With one confirmation of the dry run."""
    dry_run = await session.read_and_dry_run(runbook, {})
    run = await RunbookRun.start(session, operator, runbook, {}, "a test")
    run.confirm(dry_run)

    def observe(_: RunbookRun, event: RunbookEvent) -> None:
        assert sum(world(CLUSTER).get_admin_states(name) != {Admin.READY} for name in SERVERS) <= 1
        at(event)

    return await followed(run, observe)


async def test_only_the_servers_with_another_file_are_touched_and_no_content_is_stored(
    tmp_path: Path, site: DeployedFiles
) -> None:
    site.files["app1"] = site.files["app3"] = NEW
    runbook = write_example(tmp_path)
    async with open_console(tmp_path, "ann") as session:
        dry_run = await session.read_and_dry_run(runbook, {})
        [plan] = [stage.plan for stage in dry_run if stage.key == "1/app2/2" and stage.plan]
        shared = decompress_json(compress_json(PlanInput.from_plan(plan, session.snapshot)), dict)
        run, moments = await deploy(session, runbook, operator := Says())
        stored = repr([record.body for record in session.journal.read_records()]) + repr(shared)
    [file] = present_files(dry_run)
    assert [row.value for row in file.details] == [
        '-   3    "masterKey": ***',
        '-   4    "maxUploadSize": "20mb"',
        '+   3    "masterKey": ***',
        '+   4    "maxUploadSize": "50mb"',
    ]
    assert (run.progress.outcome, operator.asked, site.log) == ("done", [], ["copy app2", "start app2"])
    assert told(moments, "left out") == ["1/app1/1", "1/app3/1"]
    assert run.progress.machines.get_work("app2").files == ["/etc/parse/config.json"]
    assert not [line for line in world(CLUSTER).command_log if "app1" in line or "app3" in line]
    assert [(command.user, command.folder) for command in site.commands.started] == [("parse", "/etc/parse")]
    digests = (hashlib.sha256(content).hexdigest()[:12] for content in (OLD, NEW))
    assert [text for text in ("50mb", "20mb", "-master", *digests) if text in stored] == []


@pytest.mark.parametrize("fails_before", [False, True], ids=["a test for both versions", "a test for the new one"])
async def test_a_rollback_restores_restarts_and_tests_also_the_server_that_has_returned(
    tmp_path: Path, site: DeployedFiles, fails_before: bool
) -> None:
    site.failing = {("app2", NEW), *((name, OLD) for name in SERVERS if fails_before)}
    operator = Says(solved=lambda question: Answer(choice="unwind"))
    async with open_console(tmp_path, "ann") as session:
        run, moments = await deploy(session, write_example(tmp_path), operator)
    assert (run.progress.outcome, set(run.progress.state_by_machine.values())) == ("unwound", {"as before"})
    assert site.files == site.loaded == dict.fromkeys(SERVERS, OLD)
    assert site.log[4:] == ["restore app2", "start app2", "restore app1", "start app1"]
    app1 = [key.rpartition("/")[2] for key in told(moments, "done") if key.startswith("back/1/app1")]
    test = [] if fails_before else ["test again"]
    assert app1 == ["app1 out again", "restore on app1", "repeat for app1", *test, "app1"]
    assert [moment.message for moment in moments if "cannot be rolled back" in moment.message] == []
    assert {row.cells["files"] for row in run.progress.machines.list_rows()} == {"/etc/parse/config.json (restored)"}
    assert {state for name in SERVERS for state in world(CLUSTER).get_admin_states(name)} == {Admin.READY}


@pytest.mark.virtual_time(step_s=1.0)
@pytest.mark.parametrize("service_ends", [False, True], ids=["under a process manager", "the service ends"])
@pytest.mark.parametrize("text", [EXAMPLE, WITHOUT_MAINT], ids=["taken out before", "taken out by the restart"])
async def test_a_file_with_which_the_application_cannot_start_is_rolled_back(
    tmp_path: Path, site: DeployedFiles, monkeypatch: pytest.MonkeyPatch, service_ends: bool, text: str
) -> None:
    look, turn = MemoryHealth.look, MemoryService.turn

    async def look_at_broken_server(check: MemoryHealth, server: str, address: str, port: int | None) -> HealthView:
        view = await look(check, server, address, port)
        is_broken = server == "app2" and site.loaded[server] == NEW
        return replace(view, health=Health.DOWN, reason="connection refused") if is_broken else view

    async def turn_and_end(service: MemoryService, verb: Verb) -> None:
        await turn(service, verb)
        if service_ends and (verb, service.name, site.files[service.name]) == ("start", "app2", NEW):
            await turn(service, "stop")

    monkeypatch.setattr(service_steps.make_start_step, "__defaults__", (10.0,))  # its timeout
    monkeypatch.setattr(service_steps, "MIN_STOP_TIMEOUT_S", 10.0)
    monkeypatch.setattr(MemoryHealth, "look", look_at_broken_server)
    monkeypatch.setattr(MemoryService, "turn", turn_and_end)
    operator = Says(solved=lambda question: Answer(choice="unwind" if "unwind" in question.choices else "stop"))
    async with open_console(tmp_path, "ann") as session:
        run, _ = await deploy(session, write_example(tmp_path, text), operator)
        assert not session.list_unfinished_runs(), [each.problem for each in operator.problems]
    assert (run.progress.outcome, set(run.progress.state_by_machine.values())) == ("unwound", {"as before"})
    assert site.files == site.loaded == dict.fromkeys(SERVERS, OLD)
    assert {state for name in SERVERS for state in world(CLUSTER).get_admin_states(name)} == {Admin.READY}


async def test_a_lost_backup_is_no_rollback(tmp_path: Path, site: DeployedFiles) -> None:
    site.failing = {("app1", NEW)}

    def go_back(question: object) -> Answer:
        choice = "unwind" if site.backups else "stop"
        site.backups.clear()
        return Answer(choice=choice)

    async with open_console(tmp_path, "ann") as session:
        run, _ = await deploy(session, write_example(tmp_path), operator := Says(solved=go_back))
    assert "former state of /etc/parse/config.json on app1: none" in operator.problems[1].problem
    assert run.progress.state_by_machine["app1"].startswith("changed: /etc/parse/config.json is not restored")
    assert world(CLUSTER).get_admin_states("app1") == {Admin.MAINT}


async def test_a_source_that_changes_is_confirmed_again_and_the_run_is_incomplete(
    tmp_path: Path, site: DeployedFiles
) -> None:
    site.files["app3"] = newer = NEW.replace(b"50mb", b"90mb")

    def edit(event: RunbookEvent) -> None:
        if event.kind == "done" and event.task and event.task.key == "1/app1/6":
            (tmp_path / "config.json").write_bytes(newer)

    async with open_console(tmp_path, "ann") as session:
        run, moments = await deploy(session, write_example(tmp_path), operator := Says(), edit)
    assert (operator.asked, run.progress.outcome) == (["1/app2/2"], "incomplete")
    assert "/etc/parse/config.json on app1 differs from" in moments[-1].message


@pytest.mark.parametrize("user", ["ann", "bob"])
async def test_a_file_that_a_stopped_run_has_copied_is_loaded_by_the_next_one(
    tmp_path: Path, site: DeployedFiles, user: str
) -> None:
    site.files["app2"] = site.files["app3"] = NEW
    runbook = write_example(tmp_path, WITHOUT_MAINT)
    async with open_console(tmp_path, "ann") as session:
        operator = Says(lambda task: task.stage.action != "restart")
        stopped, _ = await followed(await RunbookRun.start(session, operator, runbook, {}, "a test"))
        assert (stopped.progress.outcome, site.log) == ("stopped", ["copy app1"])
    async with open_console(tmp_path, user) as session:
        before = await session.read_and_dry_run(runbook, {})
        run, _ = await deploy(session, runbook, Says())
        after = await session.read_and_dry_run(runbook, {})
    assert (run.progress.outcome, site.loaded["app1"]) == ("done", NEW)
    assert [stage.key for stage in before if stage.status == "left out"] == ["1/app2/1", "1/app3/1"]
    assert [stage.status for stage in after] == ["left out"] * 3


async def test_a_missing_source_takes_no_server_out(tmp_path: Path, site: DeployedFiles) -> None:
    runbook = write_example(tmp_path)
    (tmp_path / "config.json").unlink()
    async with open_console(tmp_path, "ann") as session:
        first, *_ = await session.read_and_dry_run(runbook, {})
        await deploy(session, runbook, operator := Says())
    assert first.status == "refused"
    assert "config.json on this machine: No such file" in operator.problems[0].problem
    assert not [line for line in world(CLUSTER).command_log if "app1" in line]


async def test_equal_files_omit_neither_other_work_nor_a_server_that_is_out(
    tmp_path: Path, site: DeployedFiles
) -> None:
    site.files = dict.fromkeys(SERVERS, NEW)
    for balancer in world(CLUSTER).balancers.values():
        balancer.admin_states |= {key: Admin.MAINT for key in balancer.admin_states if key[1] == "app1"}
    async with open_console(tmp_path, "ann") as session:
        plain = await session.read_and_dry_run(write_example(tmp_path), {})
        with_work = await session.read_and_dry_run(
            write_example(tmp_path, EXAMPLE.replace(", read_only = true", "")), {}
        )
    assert [stage.key for stage in plain if stage.status == "left out"] == ["1/app2/1", "1/app3/1"]
    assert [stage.key for stage in with_work if stage.status == "left out"] == []


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ('to = "/etc/parse/config.json"', 'to = "/etc/parse/"', "to: expected the absolute path of the file"),
        ('to = "/etc/parse/config.json"', 'to = "/etc/../x"', "to: expected the absolute path of the file"),
        ('to = "/etc/parse/config.json", ', "", "to: missing"),
        ('mode = "640"', 'mode = "rw"', "mode: expected octal digits"),
        ('mode = "640"', "mode = 640", "mode: expected a text in quotes"),
        ('owner = "root:parse"', 'owner = "-R"', 'owner: expected "USER" or "USER:GROUP"'),
        ('folder = "/etc/parse"', 'folder = "parse"', "folder: expected an absolute path"),
        ('"maint", on = "{target}"', '"maint", on = "{host}"', 'on: expected a node: write "{target}"'),
        ('{ file = "~/api.key" }', '"hunter2"', "X-Parse-REST-API-Key seems to have a secret"),
        ('{ file = "~/api.key" }', '{ file = "api.key" }', "needs an absolute path"),
        ('"shop"', '"a\\r\\nb"', "only printable ASCII"),
    ],
)
def test_a_mistake_is_refused_before_the_run(tmp_path: Path, old: str, new: str, problem: str) -> None:
    with pytest.raises(RunbookError) as error:
        write_example(tmp_path, EXAMPLE.replace(old, new)).check_commands({})
    assert problem in str(error.value)
    assert "hunter2" not in str(error.value)


async def test_a_colleague_restores_a_copy_that_was_cut_off_but_makes_none(tmp_path: Path, site: DeployedFiles) -> None:
    (tmp_path / "runbooks").mkdir()
    runbook = write_example(tmp_path / "runbooks")
    async with open_console(tmp_path, "ann") as ann:
        with collect_kills(ann) as kills:
            operator = Says(lambda task: task.key != "1/app1/3")
            await followed(await RunbookRun.start(ann, operator, runbook, {}, "a test"))
    [kill for kill in kills if kill.stage == "1/app1/2"][3].restore()
    async with open_console(tmp_path, "bob") as bob:
        run = await RunbookRun.resume(bob, Says(), await take_over(bob, tmp_path))
        assert [each.action for each in bob.list_unfinished_runs()] == ["copy-file"]
        rest = await bob.read_and_dry_run(run.progress.runbook, {}, run.progress)
        run.roll_back("a test")
        _, moments = await followed(run)
    assert "on the machine of the operator who has started the run" in rest[0].message
    assert (run.progress.outcome, site.log) == ("unwound", ["copy app1", "restore app1"]), moments[-1].message
