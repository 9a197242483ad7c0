"""A stage that runs a command: its plan, its failure, its rollback, and a resume or takeover while it runs."""

import asyncio
from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.change.journal import events
from console.change.runbook import Runbook
from console.change.runbook.execution import RunbookRun
from console.change.runbook.operator import Answer, RunbookEvent
from console.change.runbook.progress import has_changed_something
from console.change.values.plan import PlanError
from console.cli.commands.runbook_run import GivenAnswers, TerminalOperator
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.prediction import replace_named
from console.cluster.snapshot import Admin, Health
from console.cluster.snapshot.bypass import Bypass
from console.ports.protocols import Unclear
from console.session import Session
from tests.change.action_cases import read_all
from tests.change.runbook.commands import COMMAND_S, INSTALL, SimulatedHosts, simulate_hosts
from tests.change.runbook.operator import Says, begun, followed, told
from tests.change.runbook.shared_machines import open_site
from tests.change.sharing.colleagues import CLUSTER, collect_kills, open_console, take_over
from tests.memory import world

pytestmark = pytest.mark.virtual_time(step_s=0.5)

VALUES = {"file": "app.conf"}
INSTALLED = [f"{name}: install app.conf /etc/app.conf" for name in ("app1", "app2", "app3")]
ONE_COMMAND = 'title = "t"\npurpose = "p"\n[[stages]]\nname = "s"\ncommand = ["df"]\n'
SCRIPT = GivenAnswers(confirms_plans=True)


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> SimulatedHosts:
    return simulate_hosts(monkeypatch)


def answer_in_turn(*choices: str) -> Says:
    answers: Iterator[str] = iter(choices)
    return Says(solved=lambda _: Answer(choice=next(answers), reason="a test"))


def stop_during_command(run: RunbookRun, event: RunbookEvent) -> None:
    if event.action_event and event.action_event.message == "still running":
        run.stop("a test")


async def run_until_command(session: Session, text: str = INSTALL, **values: str) -> str:
    run, _ = await followed(await begun(session, Says(), text, values or VALUES), stop_during_command)
    return run.progress.id


@pytest.mark.basic
async def test_each_server_gets_the_command_while_it_is_out_of_service(tmp_path: Path, hosts: SimulatedHosts) -> None:
    states = []
    hosts.work = lambda command: states.append(world(CLUSTER).get_admin_states(command.node)) or 0
    async with open_console(tmp_path, "ann") as ann:
        run, moments = await followed(await begun(ann, Says(), INSTALL, VALUES))
        proofs = [r.event for r in ann.journal.read_records() if isinstance(r.event, events.StepVerified)]
    assert (run.progress.outcome, hosts.log, states) == ("done", INSTALLED, [{Admin.MAINT}] * 3)
    plan = next(moment.plan for moment in moments if moment.plan and moment.task.stage.command)
    assert plan.steps[0].description == "on app1, as root, for at most 5 min: install app.conf /etc/app.conf"
    assert (plan.impact.grade, plan.impact.summary) == (SafetyGrade.SAFE, "app1 is out of service")
    outputs = [(proof.evidence, proof.output) for proof in proofs if proof.output]
    assert outputs == [("exit code 0", "Unpacking openssl\nSetting up openssl")] * 3


@pytest.mark.parametrize(
    ("fields", "grade", "node", "user"),
    [
        ('on = "app1"', SafetyGrade.DEGRADED, "app1", "root"),
        ('on = "app1"\nread_only = true\nuser = "you"', SafetyGrade.SAFE, "app1", ""),
        ('on = "this machine"', SafetyGrade.DEGRADED, "", ""),
        ('on = "this machine"\nread_only = true', SafetyGrade.SAFE, "", ""),
    ],
)
async def test_in_service_it_is_safe_only_if_it_only_reads(
    tmp_path: Path, hosts: SimulatedHosts, fields: str, grade: SafetyGrade, node: str, user: str
) -> None:
    async with open_console(tmp_path, "ann") as ann:
        run, moments = await followed(await begun(ann, Says(), ONE_COMMAND + fields))
    assert run.progress.outcome == "done", told(moments, "stopped")
    assert [moment.plan.impact.grade for moment in moments if moment.plan] == [grade]
    assert [(command.node, command.user) for command in hosts.started] == [(node, user)]


async def test_a_failed_command_leaves_its_node_out_and_the_others_untouched(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    hosts.work = lambda command: 100
    async with open_console(tmp_path, "ann") as ann:
        operator = Says()
        run, _ = await followed(await begun(ann, operator, INSTALL, VALUES))
        assert ann.list_unfinished_runs() == []
    [problem] = operator.problems
    assert problem.problem == "the command on app1 has failed with exit code 100"
    assert problem.choices == ("again", "skip", "stop", "unwind")
    assert (run.progress.outcome, hosts.log) == ("stopped", INSTALLED[:1])
    assert [world(CLUSTER).get_admin_states(name) for name in ("app1", "app2")] == [{Admin.MAINT}, {Admin.READY}]


async def test_a_failed_command_counts_as_a_change(tmp_path: Path, hosts: SimulatedHosts) -> None:
    hosts.work = lambda command: 1
    async with open_console(tmp_path, "ann") as ann:
        run, _ = await followed(await begun(ann, Says(), ONE_COMMAND + 'on = "app1"'))
        assert has_changed_something(ann.journal, run.progress)


@pytest.mark.parametrize(
    ("choice", "outcome", "log"),
    [
        ("again", "done", [INSTALLED[0], *INSTALLED]),
        ("skip", "incomplete", INSTALLED),
        ("unwind", "unwound", [INSTALLED[0], "app1: rm /etc/app.conf"]),
    ],
)
async def test_after_a_failure_it_is_retried_skipped_or_rolled_back(
    tmp_path: Path, hosts: SimulatedHosts, choice: str, outcome: str, log: list[str]
) -> None:
    hosts.work = lambda command: int(len(hosts.started) == 1)
    async with open_console(tmp_path, "ann") as ann:
        run, _ = await followed(await begun(ann, answer_in_turn(choice), INSTALL, VALUES))
    assert (run.progress.outcome, hosts.log) == (outcome, log)
    assert world(CLUSTER).get_admin_states("app1") == {Admin.READY}


async def test_a_rollback_runs_no_command_on_a_server_that_has_had_clients_since(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    hosts.work = lambda command: int(len(hosts.started) == 2)
    async with open_console(tmp_path, "ann") as ann:
        _, moments = await followed(await begun(ann, answer_in_turn("unwind"), INSTALL, VALUES))
    assert hosts.log == [*INSTALLED[:2], "app2: rm /etc/app.conf"]
    assert "'install app1' cannot be rolled back: clients may have used its result" in told(moments, "left out")


async def test_a_rollback_waits_for_a_command_that_still_runs(tmp_path: Path, hosts: SimulatedHosts) -> None:
    running = []
    hosts.work = lambda command: running.append(len(hosts.started) - len(hosts.exit_codes)) or 0

    def roll_back(run: RunbookRun, event: RunbookEvent) -> None:
        if event.action_event and event.action_event.message == "still running":
            run.roll_back("a test")

    async with open_console(tmp_path, "ann") as ann:
        run, _ = await followed(await begun(ann, Says(), INSTALL, VALUES), roll_back)
    assert (run.progress.outcome, hosts.log, running) == ("unwound", [INSTALLED[0], "app1: rm /etc/app.conf"], [1, 1])


async def test_a_resume_learns_the_result_without_a_second_start(tmp_path: Path, hosts: SimulatedHosts) -> None:
    async with open_console(tmp_path, "ann") as ann:
        id = await run_until_command(ann)
        assert (hosts.log, hosts.exit_codes) == (INSTALLED[:1], {})
    async with open_console(tmp_path, "ann") as ann:
        operator = Says()
        run, _ = await followed(await RunbookRun.resume(ann, operator, id))
    assert (run.progress.outcome, hosts.log, operator.asked[0]) == ("done", INSTALLED, "1/app1/3")


async def test_a_script_repeats_a_failed_command_only_with_accept(tmp_path: Path, hosts: SimulatedHosts) -> None:
    hosts.work = lambda command: int(len(hosts.started) == 1)
    async with open_console(tmp_path, "ann") as ann:
        id = await run_until_command(ann)
        ends = []
        for given in (SCRIPT, SCRIPT, replace(SCRIPT, accepted_stages=("install",))):
            _, moments = await followed(await RunbookRun.resume(ann, TerminalOperator("a test", given), id))
            ends.append((moments[-1].message, len(hosts.started)))
    assert [count for _, count in ends] == [1, 1, 4]
    assert "exit code 1" in ends[0][0]
    assert "has been started before" in ends[1][0]
    assert "--accept 'install app1'" in ends[1][0]


async def test_a_command_without_a_record_is_started_only_by_a_retry(tmp_path: Path, hosts: SimulatedHosts) -> None:
    async with open_console(tmp_path, "ann") as ann:
        id = await run_until_command(ann)
        hosts.started.clear()
        [change] = ann.list_unfinished_runs()
        assert (await ann.read_recovery_plan(change.run_id, roll_back=False)).blocking_checks
        operator = answer_in_turn("again")
        run, _ = await followed(await RunbookRun.resume(ann, operator, id))
    assert "was started, but its result is lost: app1 has no record of its start" in operator.problems[0].problem
    assert (run.progress.outcome, hosts.log) == ("done", INSTALLED)


@pytest.mark.parametrize(("silent_s", "choices"), [(30, ()), (500, ("again",) * 20)])
async def test_a_lost_connection_only_delays_the_result(
    tmp_path: Path, hosts: SimulatedHosts, silent_s: float, choices: tuple[str, ...]
) -> None:
    def cut(_: RunbookRun, event: RunbookEvent) -> None:
        if event.action_event and event.action_event.message == "still running" and not hosts.exit_codes:
            hosts.silent_nodes.add("app1")
            asyncio.get_running_loop().call_later(silent_s, hosts.silent_nodes.clear)

    class Patient(Says):
        async def answer(self, question):
            await asyncio.sleep(60 if question.kind == "problem" else 0)
            return await super().answer(question)

    answers = iter(choices)
    operator = Patient(solved=lambda _: Answer(choice=next(answers)))
    async with open_console(tmp_path, "ann") as ann:
        run, _ = await followed(await begun(ann, operator, ONE_COMMAND + 'on = "app1"'), cut)
    assert (run.progress.outcome, hosts.log, bool(operator.problems)) == ("done", ["app1: df"], bool(choices))


async def test_if_sudo_refuses_the_stage_is_a_manual_task(tmp_path: Path, hosts: SimulatedHosts) -> None:
    hosts.host = replace(hosts.host, root_refusal="sudo does not let ann run every command on app1")
    async with open_console(tmp_path, "ann") as ann:
        stages = await ann.read_and_dry_run(Runbook.decode("t", INSTALL, Path("t.toml")), VALUES)
        operator = Says()
        run, _ = await followed(await begun(ann, operator, INSTALL, VALUES))
    assert [stage.key for stage in stages if stage.needs_person] == ["1/app1/2", "1/app2/2", "1/app3/2"]
    assert operator.asked[1] == (
        "1/app1/2: This is left to you, because sudo does not let ann run every command on app1.\n"
        "Run this on app1, as root: install app.conf /etc/app.conf"
    )
    assert (run.progress.outcome, hosts.log) == ("done", [])


async def test_a_browser_and_a_read_only_session_run_none(
    tmp_path: Path, hosts: SimulatedHosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("console.watch.inspection.runbook_work.get_browser_login", lambda: "ann")
    async with open_console(tmp_path, "ann") as ann:
        operator = Says()
        await followed(await begun(ann, operator, ONE_COMMAND + 'on = "this machine"'))
        async with Session.open(ann.file, tmp_path / "reader", read_only=True) as reader:
            with pytest.raises(PlanError, match="read-only"):
                await begun(reader, Says(), INSTALL, VALUES)
    assert "runs no commands in a browser" in operator.asked[0]
    assert hosts.log == []


async def test_in_a_lab_echo_prints_the_command(tmp_path: Path, hosts: SimulatedHosts) -> None:
    hosts.host = replace(hosts.host, is_lab=True)
    async with open_console(tmp_path, "ann") as ann:
        await followed(await begun(ann, Says(), ONE_COMMAND + 'on = "app1"'))
    assert [(command.argv, command.user) for command in hosts.started] == [(("echo", "not run:", "df"), "")]


def install_runbook(folder: Path, text: str) -> Path:
    (folder / "runbooks").mkdir()
    (folder / "runbooks" / "turns.toml").write_text(text)
    return folder


async def test_a_colleague_follows_the_command_of_a_killed_console(tmp_path: Path, hosts: SimulatedHosts) -> None:
    async with open_console(tmp_path, "ann") as ann:
        with collect_kills(ann) as kills:
            run = await begun(ann, Says(), INSTALL, VALUES)
            async for event in run.execute():
                if event.action_event and event.action_event.message == "still running":
                    kill = kills[-1]
                    run.stop("a test")
    kill.restore()
    async with open_console(tmp_path, "bob") as bob:
        with pytest.raises(PlanError, match="you have no runbook with the same content"):
            await take_over(bob)
        id = await take_over(bob, install_runbook(tmp_path, INSTALL))
        run, moments = await followed(await RunbookRun.resume(bob, Says(), id))
    assert (run.progress.outcome, hosts.log) == ("done", INSTALLED), told(moments, "stopped")


async def test_after_a_takeover_a_person_must_read_a_shared_argument(tmp_path: Path, hosts: SimulatedHosts) -> None:
    async with open_console(tmp_path, "ann") as ann:
        await run_until_command(ann, file="/etc/shadow")
    async with open_console(tmp_path, "bob") as bob:
        id = await take_over(bob, install_runbook(tmp_path, INSTALL))
        script = TerminalOperator("a test", SCRIPT)
        _, moments = await followed(await RunbookRun.resume(bob, script, id))
    assert "This command has the file from the run of another operator" in moments[-1].message
    assert len(hosts.started) == 1


async def test_a_takeover_never_runs_a_command_that_is_a_parameter(tmp_path: Path, hosts: SimulatedHosts) -> None:
    text = INSTALL.replace('default = "app.conf"', 'type = "command"')
    text = text.replace('["install", "{file}", "/etc/app.conf"]', '"{file}"')
    async with open_console(tmp_path, "ann") as ann:
        await run_until_command(ann, text, file="dnf upgrade -y")
    await asyncio.sleep(COMMAND_S)
    async with open_console(tmp_path, "bob") as bob:
        operator = Says()
        await followed(await RunbookRun.resume(bob, operator, await take_over(bob, install_runbook(tmp_path, text))))
    assert hosts.log == ["app1: dnf upgrade -y"]
    assert "1/app2/2: This is left to you, because the command comes from the run of another" in operator.asked[2]


ONE_SERVER = INSTALL.replace('each = "each app server"', 'each = "each app server"\nonly = "{only}"').replace(
    "[[parameters]]", '[[parameters]]\nname = "only"\ntype = "app servers"\n[[parameters]]'
)
APP1 = {**VALUES, "only": "app1"}


def set_state(server: str, admin: Admin) -> None:
    for balancer in world(CLUSTER).balancers.values():
        balancer.admin_states |= {entry: admin for entry in balancer.admin_states if server in entry}


@pytest.mark.parametrize("moment", ["stage", "plan"], ids=["before its plan", "after its plan"])
async def test_a_script_starts_no_command_on_a_server_that_has_clients_again(
    tmp_path: Path, hosts: SimulatedHosts, moment: str
) -> None:
    text = ONE_COMMAND + 'on = "app1"'

    def return_server(_: RunbookRun, event: RunbookEvent) -> None:
        if event.kind == moment:
            set_state("app1", Admin.READY)

    set_state("app1", Admin.MAINT)
    async with open_console(tmp_path, "ann") as ann:
        run, moments = await followed(await begun(ann, TerminalOperator("a test", SCRIPT), text), return_server)
        assert (run.progress.outcome, hosts.log) == ("stopped", [])
        assert ("clients can reach app1" if moment == "stage" else "app1 is in service") in moments[-1].message
        set_state("app1", Admin.MAINT)
        run, _ = await followed(await RunbookRun.resume(ann, TerminalOperator("a test", SCRIPT), run.progress.id))
    assert (run.progress.outcome, hosts.log) == ("done", ["app1: df"])


@pytest.mark.parametrize("way", ["sticky clients", "open sessions", "a rule", "an unread load balancer"])
async def test_a_command_is_not_safe_while_clients_may_reach_its_server(
    tmp_path: Path, hosts: SimulatedHosts, way: str
) -> None:
    runbook = Runbook.decode("t", ONE_COMMAND + 'on = "app1"', Path("t.toml"))
    set_state("app1", Admin.MAINT)
    async with open_console(tmp_path, "ann") as ann:
        [before] = await ann.read_and_dry_run(runbook, {})
        lb1 = world(CLUSTER).balancers["lb1"]
        if way == "sticky clients":
            set_state("app1", Admin.DRAIN)
        elif way == "open sessions":
            world(CLUSTER).set_sessions("app1", 2)
        elif way == "a rule":
            lb1.pool_member_overrides["app", "app1"] = {"bypasses": (Bypass(route="`force-persist`", fix="delete it"),)}
        await read_all(ann)
        snapshot = ann.snapshot
        if way == "an unread load balancer":
            snapshot = replace(snapshot, balancers=replace_named(snapshot.balancers, "lb1", health=Health.UNKNOWN))
        after = ann.plan_on_snapshot(snapshot, before.plan.action, "app1", before.plan.parameters)
    assert (before.plan.impact.grade, after.impact.grade) == (SafetyGrade.SAFE, SafetyGrade.DEGRADED)
    assert after.impact.is_worse_than(replace(after.impact, exposed_nodes=("db1",)))


async def test_the_risk_of_a_command_explains_another_role_of_its_machine(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    runbook = Runbook.decode("t", ONE_COMMAND + 'on = "app3"', Path("t.toml"))
    set_state("app3", Admin.MAINT)
    async with open_site(tmp_path) as ann:
        [stage] = await ann.read_and_dry_run(runbook, {})
    assert "db3 (member) is in service on the same machine, and" in stage.plan.impact.summary


async def test_the_dry_run_expects_the_sessions_to_end_before_the_command(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    world(CLUSTER).set_sessions("app1", 2)
    async with open_console(tmp_path, "ann") as ann:
        stages = await ann.read_and_dry_run(Runbook.decode("t", ONE_SERVER, Path("t.toml")), APP1)
    assert stages[1].plan.impact.grade is SafetyGrade.SAFE


async def test_of_two_resumes_at_the_same_moment_one_is_refused(tmp_path: Path, hosts: SimulatedHosts) -> None:
    async def resume(session: Session) -> str:
        try:
            return (await followed(await RunbookRun.resume(session, Says(), run.progress.id)))[0].progress.outcome
        except PlanError as refusal:
            return str(refusal)

    async with open_console(tmp_path, "ann") as first, open_console(tmp_path, "ann") as second:
        run, _ = await followed(await begun(first, Says(lambda task: False), ONE_COMMAND + 'on = "app1"'))
        outcome, refusal = await run_together(resume(first), resume(second))
    assert (outcome, hosts.log) == ("done", ["app1: df"])
    assert "another console is resuming" in refusal


async def test_a_command_that_never_arrived_is_not_called_started(
    tmp_path: Path, hosts: SimulatedHosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def lose(_: object) -> None:
        raise Unclear("app1 has not confirmed the start")

    script = TerminalOperator("a test", SCRIPT)
    set_state("app1", Admin.MAINT)
    async with open_console(tmp_path, "ann") as ann:
        with monkeypatch.context() as lost:
            lost.setattr(hosts, "start", lose)
            run, _ = await followed(await begun(ann, script, ONE_COMMAND + 'on = "app1"'))
        if ann.list_unfinished_runs():
            _, moments = await followed(await RunbookRun.resume(ann, script, run.progress.id))
            assert "probably not started" in moments[-1].message
        run, moments = await followed(await RunbookRun.resume(ann, script, run.progress.id))
    assert (run.progress.outcome, hosts.log) == ("done", ["app1: df"]), moments[-1].message


async def test_a_folder_stays_until_colleagues_can_read_its_result(
    tmp_path: Path, hosts: SimulatedHosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(*_: object) -> None:
        raise Unclear("no Primary")

    async with open_console(tmp_path, "ann") as ann:
        with monkeypatch.context() as outage:
            hosts.work = lambda command: outage.setattr(ann.team, "write", fail) or 1
            run, _ = await followed(await begun(ann, Says(), ONE_COMMAND + 'on = "app1"'))
            assert hosts.removed_ids == set()
        await ann.sharing.sync()
        await followed(await RunbookRun.resume(ann, Says(lambda task: False), run.progress.id))
    assert hosts.removed_ids == {hosts.started[0].id}


@pytest.mark.parametrize(("is_held_by_colleague", "outcome"), [(False, "done"), (True, "stopped")])
async def test_after_a_takeover_a_script_ends_only_the_hold_of_its_run(
    tmp_path: Path, hosts: SimulatedHosts, is_held_by_colleague: bool, outcome: str
) -> None:
    async with open_console(tmp_path, "ann") as ann:
        await followed(await begun(ann, Says(lambda task: task.stage.action != "ready"), ONE_SERVER, APP1))
    if is_held_by_colleague:
        async with open_console(tmp_path, "carl") as carl:
            await carl.lease_store.hold(replace(carl.snapshot.find_hold("app1"), owner="carl@bastion"))
    async with open_console(tmp_path, "bob") as bob:
        id = await take_over(bob, install_runbook(tmp_path, ONE_SERVER))
        run, moments = await followed(await RunbookRun.resume(bob, TerminalOperator("a test", SCRIPT), id))
    assert run.progress.outcome == outcome, moments[-1].message
    assert ("by carl" in moments[-1].message) is is_held_by_colleague


async def test_a_run_of_the_release_before_is_resumed_with_the_commands_that_were_confirmed(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    """That release had no shell for a typed command, and has accepted this value in a word with a space."""
    text = ONE_COMMAND.replace('["df"]', '"{work}"') + 'on = "app1"\n[[stages]]\nname = "log"\non = "app1"\n'
    text += 'command = ["logger", "done: {note}"]\n[[parameters]]\nname = "note"\n'
    text += '[[parameters]]\nname = "work"\ntype = "command"\n'
    values = {"work": "echo $HOME", "note": "a b"}
    began = events.RunbookBegan(runbook_id="a1b2c3d4", name="t", text=text, values=values, defaults_version=1)
    async with open_console(tmp_path, "ann") as ann:
        await ann.journal.write(began, reason="a test")
        run = await RunbookRun.resume(ann, Says(), began.runbook_id)
        run.confirm(await ann.read_and_dry_run(run.progress.runbook, run.progress.parameter_values, run.progress))
        await followed(run)
    assert (run.progress.outcome, hosts.log) == ("done", ["app1: echo '$HOME'", "app1: logger 'done: a b'"])
