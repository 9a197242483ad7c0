"""A rollback says what is true of each machine, and is "rolled back" only if all are as before and serve."""

import re
import time
from pathlib import Path

import click
import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.journal.run_state import list_past_changes
from console.change.runbook.execution import RunbookRun
from console.change.runbook.report_reader import read_report
from console.cli.commands.runbook_run import follow_stages
from console.cluster.snapshot import Admin, Health
from console.cluster.snapshot.node import ServicePart
from console.cluster.views import HealthView, ServiceView
from console.ports.protocols.commands import Command
from tests.change.engine.test_service_guard import send_traffic
from tests.change.memory_session import memory_session
from tests.change.runbook.commands import INSTALL, SimulatedHosts, simulate_hosts
from tests.change.runbook.operator import Says, begun, followed
from tests.memory.balancer import MemoryHealth
from tests.memory.nodes import MemoryService

pytestmark = pytest.mark.virtual_time(step_s=0.25)

EXAMPLE = """
title = "Install the PHP settings"
purpose = "A new php.ini takes effect, one server after the other."

[[stages]]
name = "one at a time"
each = "each app server"
  [[stages.stages]]
  name = "take out"
  action = "maint"
  on = "{target}"
  [[stages.stages]]
  name = "install"
  command = ["install", "-b", "-m", "644", "/srv/new/php.ini", "/etc/php.ini"]
  rollback = ["mv", "/etc/php.ini~", "/etc/php.ini"]
  on = "{target}"
  [[stages.stages]]
  name = "restart"
  command = ["systemctl", "restart", "php-fpm"]
  rollback = ["systemctl", "restart", "php-fpm"]
  on = "{target}"
  [[stages.stages]]
  name = "test"
  wait = "one primary"
  timeout = 60
  [[stages.stages]]
  name = "put back"
  action = "ready"
  on = "{target}"
"""
RESTART_ROLLBACK = '  rollback = ["systemctl", "restart", "php-fpm"]\n'
RESTART_COMMAND = '  command = ["systemctl", "restart", "php-fpm"]\n'


class Settings:
    """The servers whose file is the bad one, and those whose process has loaded it."""

    def __init__(self, hosts: SimulatedHosts) -> None:
        self.installed: set[str] = set()
        self.loaded: set[str] = set()
        hosts.work = self._run

    def load(self, name: str) -> None:
        self.loaded = self.loaded - {name} | (self.installed & {name})

    def _run(self, command: Command) -> int:
        if command.argv[0] == "install":
            self.installed.add(command.node)
        elif command.argv[0] == "mv":
            self.installed.discard(command.node)
        else:
            self.load(command.node)
        return 0


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> SimulatedHosts:
    return simulate_hosts(monkeypatch)


@pytest.mark.parametrize(
    ("has_rollback", "code", "outcome", "state", "admin"),
    [
        (True, 0, "rolled back", "as before", Admin.READY),
        (False, 5, "incomplete", "changed: 'restart' has no rollback; ", Admin.MAINT),
    ],
    ids=["a restart as its own rollback", "a restart without a rollback"],
)
async def test_a_machine_is_as_before_only_if_its_process_runs_the_restored_file(
    tmp_path: Path, hosts: SimulatedHosts, has_rollback: bool, code: int, outcome: str, state: str, admin: Admin
) -> None:
    settings = Settings(hosts)
    text = EXAMPLE if has_rollback else EXAMPLE.replace(RESTART_ROLLBACK, "")
    async with memory_session(tmp_path) as (session, world):
        async with send_traffic(session, world, lambda name: name in settings.loaded, 1, 0.25):
            run, _ = await followed(await begun(session, Says(), text))
            run = await RunbookRun.resume(session, Says(), run.progress.id)
            run.roll_back("a test")
            with click.Context(click.Command("resume")):
                exit_code = await follow_stages(session, run, as_json=True, purpose=Outcome.ROLLED_BACK)
        records = list(session.journal.read_records())
    report = read_report(records, run.progress.id)
    [past] = [change for change in list_past_changes(records) if change.is_runbook]
    assert (exit_code, report.outcome, past.outcome) == (code, outcome, outcome)
    assert dict(report.facts)["machine app1"].startswith(state)
    assert (settings.installed, settings.loaded) == (set(), set() if has_rollback else {"app1"})
    assert world.get_admin_states("app1") == {admin}


async def test_a_restart_by_the_console_is_repeated_after_the_file_is_restored(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    text = EXAMPLE.replace(RESTART_COMMAND + RESTART_ROLLBACK, '  action = "restart"\n')
    async with memory_session(tmp_path) as (session, world):
        run, _ = await followed(await begun(session, Says(lambda task: task.key != "1/app1/5"), text))
        run = await RunbookRun.resume(session, operator := Says(), run.progress.id)
        run.roll_back("a test")
        await followed(run)
    assert operator.asked == ["back/1/app1/2/manual", "back/1/app1/3/repeat for app1", "back/1/app1/1/app1"]
    assert (run.progress.outcome, run.progress.state_by_machine) == ("unwound", {"app1": "as before"})
    assert world.get_admin_states("app1") == {Admin.READY}


@pytest.mark.parametrize(
    ("verb", "state"),
    [
        ("restart", "as before"),
        ("reload", "unknown: php-fpm on app1 has not been restarted since the files were restored"),
    ],
)
async def test_a_process_that_is_older_than_the_restored_file_is_noticed(
    tmp_path: Path, hosts: SimulatedHosts, monkeypatch: pytest.MonkeyPatch, verb: str, state: str
) -> None:
    look = MemoryService.look

    async def look_with_process(service: MemoryService) -> ServiceView:
        restarts = sum(command.node == service.name and "restart" in command.argv for command in hosts.started)
        return replace(await look(service), parts=(ServicePart(name="php-fpm", process_id=100 + restarts),))

    monkeypatch.setattr(MemoryService, "look", look_with_process)
    text = EXAMPLE.replace(RESTART_ROLLBACK, RESTART_ROLLBACK.replace("restart", verb))
    async with memory_session(tmp_path) as (session, _):
        run, _ = await followed(await begun(session, Says(lambda task: task.key != "1/app1/5"), text))
        run = await RunbookRun.resume(session, Says(), run.progress.id)
        run.roll_back("a test")
        await followed(run)
    assert run.progress.state_by_machine == {"app1": state}


async def test_what_clients_have_used_stays_and_its_machine_is_changed(tmp_path: Path, hosts: SimulatedHosts) -> None:
    async with memory_session(tmp_path) as (session, _):
        operator = Says(lambda task: task.key != "1/app2/3")
        run, _ = await followed(await begun(session, operator, INSTALL, {"file": "app.conf"}))
        run = await RunbookRun.resume(session, Says(), run.progress.id)
        run.roll_back("a test")
        _, moments = await followed(run)
    assert run.progress.outcome == "incomplete"
    assert "Changed: app1 ('install' is not rolled back). As before: app2" in moments[-1].message


@pytest.mark.parametrize("work", ['manual = "Patch it."', 'command = ["false"]\non = "{target}"'])
async def test_after_work_that_nothing_reverses_the_machine_is_unknown(
    tmp_path: Path, hosts: SimulatedHosts, work: str
) -> None:
    hosts.work = lambda command: 1
    text = re.sub(r"  command = .*\n.*\n.*\n", f"{work}\n", INSTALL)
    async with memory_session(tmp_path) as (session, _):
        run, _ = await followed(await begun(session, Says(lambda task: task.key != "1/app1/3"), text, {"file": "a"}))
        run = await RunbookRun.resume(session, Says(), run.progress.id)
        run.roll_back("a test")
        await followed(run)
    assert run.progress.outcome == "incomplete"
    assert run.progress.state_by_machine == {"app1": "unknown: 'install' has no rollback"}


async def test_a_rollback_goes_on_while_the_fault_that_it_repairs_appears(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    def fails(name: str) -> bool:
        """Without app1, the others are overloaded, and that shows only when the rollback has begun."""
        return len(hosts.started) == 2 and name == "app2" and world.get_admin_states("app1") != {Admin.READY}

    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, fails, 1, 0.25):
        operator = Says(lambda task: task.key != "1/app1/3")
        run, _ = await followed(await begun(session, operator, INSTALL, {"file": "app.conf"}))
        run = await RunbookRun.resume(session, operator, run.progress.id)
        run.roll_back("a test")
        await followed(run)
    assert (operator.problems, run.progress.outcome) == ([], "unwound")


async def test_a_rollback_waits_for_an_application_that_starts_slowly(
    tmp_path: Path, hosts: SimulatedHosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    look = MemoryHealth.look
    answers_at_s: dict[str, float] = {}

    def restart(command: Command) -> int:
        if len(hosts.started) == 4:  # the restart after the restore
            answers_at_s[command.node] = time.monotonic() + 30
        return 0

    async def look_at_slow_server(check: MemoryHealth, server: str, address: str, port: int | None) -> HealthView:
        view = await look(check, server, address, port)
        is_starting = time.monotonic() < answers_at_s.get(server, 0)
        return replace(view, health=Health.DOWN, reason="connection refused") if is_starting else view

    hosts.work = restart
    monkeypatch.setattr(MemoryHealth, "look", look_at_slow_server)
    async with memory_session(tmp_path) as (session, _):
        run, _ = await followed(await begun(session, Says(lambda task: task.key != "1/app1/5"), EXAMPLE))
        run = await RunbookRun.resume(session, operator := Says(), run.progress.id)
        run.roll_back("a test")
        await followed(run)
    assert (list(answers_at_s), operator.problems, run.progress.outcome) == (["app1"], [], "unwound")
