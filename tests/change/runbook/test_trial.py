"""A server that a runbook has returned is on trial until that runbook ends."""

import asyncio
import time
from math import inf
from pathlib import Path

import pytest

from console import api
from console.change.engine.service_guard import RECOVERY_TIMEOUT_S
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import CONTINUE_CHOICE, Answer, RunbookEvent, StageQuestion
from console.change.runbook.report_reader import read_report
from console.cluster.snapshot import Admin
from tests.change.engine.runs import finish, start_as_person
from tests.change.engine.test_service_guard import send_traffic
from tests.change.memory_session import memory_session
from tests.change.runbook.commands import INSTALL, simulate_hosts
from tests.change.runbook.operator import Says, begun, followed, told
from tests.change.runbook.test_commands import install_runbook
from tests.change.sharing.colleagues import CLUSTER, open_console, take_over
from tests.memory import MemoryProbe, World
from tests.memory import world as find_world

pytestmark = pytest.mark.virtual_time(step_s=0.25)

SERVERS = ("app1", "app2", "app3")
OUT, IN = {Admin.MAINT}, {Admin.READY}
RESTART = '{ name = "restart", action = "restart", on = "{target}" }'
MAINT = '{ name = "out", action = "maint", on = "{target}" }'
READY = '{ name = "in", action = "ready", on = "{target}" }'
WAIT = '{ name = "wait", wait = "one primary", steady_s = 30 }'
BAD_GATEWAY = api.ProbeReply(status=502, failure=api.ProbeFailure.ERROR, reason=api.Reason("HTTP 502"))
MANUAL = '{ name = "work", manual = "Patch it." }'


def make_runbook(*stages: str) -> str:
    loop = f'[[stages]]\nname = "in turn"\neach = "each app server"\nstages = [{", ".join(stages)}]'
    return f'title = "Turns"\npurpose = "A test."\n{loop}'


def list_states(world: World) -> list[set[Admin]]:
    return [world.get_admin_states(name) for name in SERVERS]


class LateFault:
    """app1 fails from the moment at which app2 leaves, until it is repaired."""

    def __init__(self, world: World) -> None:
        self.is_repaired = False
        self._world = world
        self._has_begun = False

    def fails(self, name: str) -> bool:
        self._has_begun |= self._world.get_admin_states("app2") != IN
        return name == "app1" and self._has_begun and not self.is_repaired


@pytest.mark.parametrize("stages", [(RESTART,), (MAINT, WAIT, READY)], ids=["restart", "maint"])
async def test_after_a_late_fault_the_healthy_server_returns_and_the_failing_one_leaves(
    tmp_path: Path, stages: tuple[str, ...]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        fault = LateFault(world)
        async with send_traffic(session, world, fault.fails, 1, 0.25):
            run, moments = await followed(await begun(session, Says(), make_runbook(*stages)))
            assert (run.progress.outcome, list_states(world)) == ("stopped", [OUT, IN, IN])
            assert moments[-1].message.startswith("app1 has failed ")
            assert "app3" not in run.progress.changed_at_by_target
            assert session.list_unfinished_runs() == []

            _, moments = await followed(await RunbookRun.resume(session, Says(), run.progress.id))
            assert "app1 has failed its clients, and is out of service" in moments[-1].message
            assert list_states(world) == [OUT, IN, IN]

            fault.is_repaired = True
            await finish(await start_as_person(session, "ready", "app1"))
            operator = Says()
            run, _ = await followed(await RunbookRun.resume(session, operator, run.progress.id))
    assert (run.progress.outcome, list_states(world), operator.asked[0]) == ("done", [IN] * 3, "1/app2/1")


async def test_a_server_on_which_work_has_begun_is_not_returned(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    hosts = simulate_hosts(monkeypatch)
    async with memory_session(tmp_path) as (session, world):
        async with send_traffic(session, world, lambda name: name == "app1" and len(hosts.started) == 2, 1, 0.25):
            run, moments = await followed(await begun(session, Says(), INSTALL, {"file": "app.conf"}))
        assert (run.progress.outcome, list_states(world)) == ("stopped", [OUT, OUT, IN])
    assert "so app1 is out of service again" in moments[-1].message


async def test_a_failing_server_leaves_while_a_question_is_open(tmp_path: Path) -> None:
    failing = set()
    states = []

    class Slow(Says):
        async def answer(self, question: StageQuestion) -> Answer:
            if question.kind == "manual" and question.task.target == "app2":
                failing.add("app1")
                await asyncio.sleep(30)
                states.append(list_states(world))
            return await super().answer(question)

    async with (
        memory_session(tmp_path) as (session, world),
        send_traffic(session, world, failing.__contains__, 1, 0.25),
    ):
        run, moments = await followed(await begun(session, Slow(), make_runbook(MAINT, MANUAL, READY)))
    assert (states, run.progress.outcome, list_states(world)) == ([[OUT, OUT, IN]], "stopped", [OUT, IN, IN])
    assert moments[-1].message.startswith("app1 has failed ")


async def test_the_last_server_must_serve_before_the_run_is_done_also_after_a_resume(tmp_path: Path) -> None:
    failing = set()

    def stop_at_end(run: RunbookRun, event: RunbookEvent) -> None:
        if event.kind == "done" and event.task.key == "1/app3/2":
            run.stop("a test")

    text = make_runbook(MAINT, READY) + '\n[[stages]]\nname = "last"\ncheck = "one primary"'
    async with (
        memory_session(tmp_path) as (session, world),
        send_traffic(session, world, failing.__contains__, 1, 0.25),
    ):
        run, _ = await followed(await begun(session, Says(), text), stop_at_end)
        failing.add("app3")
        run, moments = await followed(await RunbookRun.resume(session, Says(), run.progress.id))
    assert (run.progress.outcome, list_states(world)) == ("stopped", [IN, IN, OUT])
    assert moments[-1].message.startswith("app3 has failed ")


async def test_nothing_else_leaves_before_the_server_has_got_requests(tmp_path: Path) -> None:
    answered = []

    def count_requests(_: RunbookRun, event: RunbookEvent) -> None:
        if event.kind == "stage" and event.task.key in ("1/app1/2", "1/app2/1"):
            answered.append(max(world.balancers["lb1"].requests[backend, "app1"] for backend in ("app", "web")))

    async def send() -> None:
        """After its return, app1 gets its first client late, as with sticky sessions."""
        returned_count = 0
        while True:
            returned_count += bool(answered) and world.get_admin_states("app1") == IN
            for name in SERVERS:
                is_chosen = name != "app1" or returned_count > 15
                world.add_requests(name, int(is_chosen and world.get_admin_states(name) == IN))
            await asyncio.sleep(1)

    async with memory_session(tmp_path) as (session, world):
        sender = asyncio.create_task(send())
        _, moments = await followed(await begun(session, Says(), make_runbook(MAINT, READY)), count_requests)
        sender.cancel()
    assert answered[1] > answered[0]
    assert (told(moments, "check"), moments[-1].message) == ([], "Turns: done")


async def test_a_site_without_traffic_finishes_and_is_not_measured(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        run, moments = await followed(await begun(session, Says(), make_runbook(MAINT, READY)))
    assert run.progress.outcome == "done"
    assert moments[-2].message.startswith("Not measured: whether app1, app2 and app3 serve clients")


async def test_the_counts_of_a_resumed_run_cover_all_of_it(tmp_path: Path) -> None:
    def count_errors() -> int:
        return sum(sum(balancer.errors.values()) for balancer in world.balancers.values())

    async with memory_session(tmp_path) as (session, world):
        async with send_traffic(session, world, LateFault(world).fails, 1, 0.25):
            run, _ = await followed(await begun(session, Says(), make_runbook(MAINT, WAIT, READY)))
            world.add_requests("app2", 5, 5)  # while it is stopped
            await asyncio.sleep(5)
            run = await RunbookRun.resume(session, Says(), run.progress.id)
            run.roll_back("a test")
            tally = run.begin_tally()
            await followed(run, lambda _, event: tally.add_event(event, lambda: session.snapshot))
        report = read_report(list(session.journal.read_records()), run.progress.id)
    assert tally.summary.startswith(f"{count_errors()} of ")
    assert dict(report.facts)["requests"].startswith(f"{count_errors()} of ")


async def test_a_colleague_can_take_over_a_run_after_its_failed_trial(tmp_path: Path) -> None:
    text = make_runbook(MAINT, WAIT, READY)
    async with open_console(tmp_path, "ann") as ann:
        site = find_world(CLUSTER)
        async with send_traffic(ann, site, LateFault(site).fails, 1, 0.25):
            await followed(await begun(ann, Says(), text))
    async with open_console(tmp_path, "bob") as bob:
        run = await RunbookRun.resume(bob, Says(), await take_over(bob, install_runbook(tmp_path, text)))
    assert run.progress.failed_servers == {"app1": "1/app1/3"}


async def test_a_server_that_fails_during_the_restart_of_a_member_leaves_without_delay(tmp_path: Path) -> None:
    """Errors are tolerated for a time after the steps of a member, but not those of a server that has failed."""
    member = '[[stages]]\nname = "member"\naction = "restart"\non = "db2"'
    failed_s: list[float] = []

    def fails(name: str) -> bool:
        if any("stop db2" in line for line in world.command_log):
            failed_s.append(time.monotonic())
        return name == "app1" and bool(failed_s)

    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, fails, 1, 0.05):
        run, moments = await followed(await begun(session, Says(), f"{make_runbook(RESTART)}\n{member}"))
        assert (run.progress.outcome, list_states(world)) == ("stopped", [OUT, IN, IN]), moments[-1].message
        assert world.stopped_nodes == set()
        assert time.monotonic() - failed_s[0] < RECOVERY_TIMEOUT_S / 2


class RareFault:
    """Each server fails every `interval`th request after it has been out of service, as after a wrong release."""

    def __init__(self, world: World, interval: int, max_count: float = inf) -> None:
        self._world = world
        self._interval = interval
        self._max_count = max_count
        self._request_counts: dict[str, int] = {}

    def fails(self, name: str) -> bool:
        for server in SERVERS:
            if self._world.get_admin_states(server) != IN:
                self._request_counts[server] = 0
        if name not in self._request_counts:
            return False
        self._request_counts[name] += 1
        count, rest = divmod(self._request_counts[name], self._interval)
        return rest == self._interval // 2 and count < self._max_count


@pytest.mark.parametrize(("interval", "states"), [(10, [OUT, IN, IN]), (20, [OUT, OUT, IN])])
async def test_servers_that_fail_only_a_few_requests_leave_and_an_unchanged_one_stays(
    tmp_path: Path, interval: int, states: list[set[Admin]]
) -> None:
    async with memory_session(tmp_path) as (session, world):
        async with send_traffic(session, world, RareFault(world, interval).fails, 1, 0.25):
            run, moments = await followed(await begun(session, Says(), make_runbook(RESTART)))
        assert (run.progress.outcome, list_states(world)) == ("stopped", states)
        assert "app1 has failed " in moments[-1].message
        assert "app3" not in run.progress.changed_at_by_target


async def test_one_stray_error_of_each_returned_server_stops_no_run(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, world):
        async with send_traffic(session, world, RareFault(world, 20, max_count=1).fails, 1, 0.25):
            run, _ = await followed(await begun(session, Says(), make_runbook(RESTART)))
        assert (run.progress.outcome, list_states(world)) == ("done", [IN, IN, IN])


@pytest.mark.parametrize(("stages", "outcome"), [((RESTART, WAIT), "stopped"), ((RESTART,), "done")])
async def test_refusals_that_stay_undecided_for_long_stop_a_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, stages: tuple[str, ...], outcome: str
) -> None:
    monkeypatch.setattr("console.change.runbook.trial.has_undecided_refusals", lambda snapshot: True)
    async with memory_session(tmp_path) as (session, world):
        async with send_traffic(session, world, lambda name: False, 1, 0.25):
            run, moments = await followed(await begun(session, Says(), make_runbook(*stages)))
        assert (run.progress.outcome, list_states(world)) == (outcome, [IN, IN, IN])
        assert ("refuse more requests than the site did before" in moments[-1].message) is (outcome == "stopped")


@pytest.mark.parametrize("fails_at_start", [False, True])
@pytest.mark.parametrize(("failure_count", "outcome"), [(1, "done"), (inf, "incomplete")])
async def test_a_run_is_not_done_while_probes_fail_now_and_then(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, failure_count: float, outcome: str, fails_at_start: bool
) -> None:
    failure_times_s: list[float] = []

    async def look(probe: MemoryProbe, *_: str) -> api.ProbeReply:
        is_due = len(failure_times_s) < failure_count and time.monotonic() - max(failure_times_s, default=-inf) > 7
        if is_due and run and "app3" in run.progress.changed_at_by_target:
            failure_times_s.append(time.monotonic())
            return BAD_GATEWAY
        if fails_at_start and not run:
            return BAD_GATEWAY
        return api.ProbeReply(status=200, latency_ms=1.0)

    monkeypatch.setattr(MemoryProbe, "look_at", look)
    run = None
    probe = f'[[probes]]\nname = "site"\nplugin = "memory"\nworld = "{tmp_path.name}"\n'
    async with memory_session(tmp_path, name=tmp_path.name, more=probe) as (session, _):
        run = await begun(session, Says(), make_runbook(MAINT, READY))
        _, moments = await followed(run)
    assert (bool(failure_times_s), run.progress.outcome) == (True, outcome)
    assert ("Test requests to site keep failing" in moments[-1].message) is (outcome == "incomplete")


async def test_clients_that_fail_after_a_command_do_not_hold_up_its_rollback(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fails(name: str) -> bool:
        return bool(hosts.started) and world.get_admin_states("app1") == OUT

    def solve(question: StageQuestion) -> Answer:
        if "unwind" in question.choices:
            return Answer(choice="unwind")
        return Answer(choice=CONTINUE_CHOICE if question.regressions else "stop")

    hosts = simulate_hosts(monkeypatch)
    operator = Says(solved=solve)
    async with memory_session(tmp_path) as (session, world), send_traffic(session, world, fails, 1, 0.25):
        run, _ = await followed(await begun(session, operator, INSTALL))
    assert [each.task.key for each in operator.problems if not each.regressions] == ["1/app1/2"]
    assert (run.progress.outcome, list_states(world)) == ("unwound", [IN, IN, IN])
    assert [command.argv[0] for command in hosts.started] == ["install", "rm"]
