"""rolling-patch where machines have several roles: all roles leave before the one reboot, and all return."""

import asyncio
from pathlib import Path

import pytest

from console.change.runbook import Runbook, RunbookError
from console.change.runbook.dry_run import combine_impacts, count_elections, predict_machines
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import BY_MACHINE_DIR, adapt_to_machines, load_runbook
from console.change.runbook.operator import StageTask
from console.cluster.findings.steps import UNREPAIRED_CODE
from console.cluster.snapshot import Severity
from console.presentation.card import list_causes
from tests.change.actions.balancers.pair import make_plan, run_action
from tests.change.runbook.operator import Says, assert_only_manual_work_remains, followed, told
from tests.change.runbook.shared_machines import (
    NODES_BY_MACHINE,
    Rebooter,
    list_leftovers,
    open_site,
    power_off,
    power_on,
    start_patch,
)
from tests.change.sharing.colleagues import CLUSTER, NO_CONFIG, collect_kills, take_over
from tests.cluster.pictures import calm
from tests.cluster.small_site import make_small_site
from tests.memory import world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

BY_NODE = load_runbook("rolling-patch", NO_CONFIG)
BY_MACHINE = Runbook.read(BY_MACHINE_DIR / "rolling-patch.toml")


def stop_at_first_question() -> Rebooter:
    return Rebooter(lambda task: bool(task.stage.action))


async def test_three_machines_get_three_reboots(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        stages = await session.read_and_dry_run(BY_MACHINE, BY_MACHINE.resolve_values({}))
        assert [stage.message for stage in stages if stage.status == "refused"] == []
        assert "requests in flight break" in combine_impacts(stages).summary
        term = world(CLUSTER).term
        operator = Rebooter()
        run, events = await followed(await start_patch(session, operator))
    assert run.progress.outcome == "done", events[-1].message
    assert {event.plan.title for event in events if event.plan and event.plan.text_to_type} <= {"Stop lb1", "Start lb1"}
    announced = {event.task.key for event in events if event.kind == "stage" and not event.is_omitted}
    omitted = {event.task.key for event in events if event.kind == "left out"}
    assert (announced & omitted, "5/pw3/2" in omitted) == (set(), True)
    assert operator.rebooted == ["pw2", "pw3", "pw1"]
    assert world(CLUSTER).term - term == count_elections(stages) == 1
    assert (list_leftovers(), operator.warnings, told(events, "changed")) == (set(), [], [])
    assert [notice for notice in operator.notices if not notice.startswith("keeping ")] == []


async def test_the_address_returns_after_the_election_that_a_high_priority_causes(tmp_path: Path) -> None:
    primary_by_stage = {}

    def record_primary(task: StageTask) -> bool:
        primary_by_stage[task.stage.name] = world(CLUSTER).primary
        if task.stage.name == "start the member":  # in memory, only a new configuration causes a takeover
            asyncio.get_running_loop().call_later(20, world(CLUSTER)._elect, "db1")
        return True

    async with open_site(tmp_path) as session:
        await run_action(session, "set-priority", "db1", priority=2)
        stages = await session.read_and_dry_run(BY_MACHINE, BY_MACHINE.resolve_values({"only": "pw1"}))
        assert (count_elections(stages), stages[-1].status) == (2, "ok")
        await followed(await start_patch(session, Says(record_primary), only="pw1"))
    assert (primary_by_stage["start the member"], primary_by_stage["start the load balancer"]) == ("db2", "db1")
    assert list_leftovers() == set()


@pytest.mark.parametrize(
    ("only", "balancers", "machines"),
    [
        ("", "none", ["pw2", "pw3", "pw1"]),
        ("all", "all", ["edge", "pw2", "pw3", "pw1"]),
        ("db1,app1,pw3", "none", ["pw3", "pw1"]),
        ("lb1", "lb2", ["edge", "pw1"]),
        ("none", "all", ["edge", "pw1"]),
        ("none", "none", []),
    ],
)
def test_any_role_chooses_its_whole_machine_once(only: str, balancers: str, machines: list[str]) -> None:
    snapshot = make_small_site(lb2="edge")
    values = BY_MACHINE.resolve_values({"only": only, "balancers": balancers})
    BY_MACHINE.check_node_names(values, snapshot)
    chosen = predict_machines(BY_MACHINE, values, snapshot)
    assert list(chosen) == machines
    assert not machines or set(chosen["pw1"]) == NODES_BY_MACHINE["pw1"]


def test_an_unknown_machine_is_refused() -> None:
    with pytest.raises(RunbookError, match=r"no available machine 'pw9'.*there are: pw1, pw2, pw3"):
        BY_MACHINE.check_node_names(BY_MACHINE.resolve_values({"only": "pw9"}), make_small_site())


def test_only_a_site_with_shared_machines_gets_other_stages_and_the_parameters_are_the_same() -> None:
    assert adapt_to_machines(BY_NODE, calm().nodes) is BY_NODE
    assert adapt_to_machines(BY_NODE, make_small_site().nodes).table == BY_MACHINE.table
    assert BY_MACHINE.default_values == BY_NODE.default_values


@pytest.mark.parametrize(
    ("removed", "message"),
    [
        ((), "also: is allowed only with"),
        (('also = "{balancers}"',), "a parameter of type 'machines' is allowed only with"),
        (('also = "{balancers}"', 'only = "{only}"'), "'its app servers' is allowed only with"),
    ],
)
def test_what_needs_a_machine_is_refused_in_other_loops(removed: tuple[str, ...], message: str) -> None:
    lines = BY_MACHINE.text.replace("each machine", "each member").replace("{nodes}", "").splitlines()
    with pytest.raises(RunbookError, match=message):
        Runbook.decode("wrong", "\n".join(line for line in lines if line not in removed), Path("wrong.toml"))


async def test_a_copy_of_the_runbook_keeps_its_stages_and_warns_before_the_reboot(tmp_path: Path) -> None:
    copy = Runbook.decode("rolling-patch", BY_NODE.text, tmp_path / "rolling-patch.toml")
    operator = stop_at_first_question()
    async with open_site(tmp_path) as session:
        assert adapt_to_machines(copy, session.snapshot.nodes) is copy
        await followed(await RunbookRun.start(session, operator, copy, copy.resolve_values({}), "kernel"))
    assert world(CLUSTER).stopped_nodes == {"app1"}
    assert operator.warnings == ["In service on pw1: db1 and lb1. A reboot now can make clients fail."]


@pytest.mark.parametrize(("stage", "node"), [(1, "app1"), (2, "lb1"), (3, "db1")])
async def test_a_role_whose_stop_was_skipped_is_named_before_the_patch(tmp_path: Path, stage: int, node: str) -> None:
    operator = Rebooter(lambda task: "no time" if task.key == f"5/pw1/{stage}" else bool(task.stage.action))
    async with open_site(tmp_path) as session:
        await followed(await start_patch(session, operator, only="pw1"))
    assert operator.asked[-1].startswith("5/pw1/4: A role of pw1 is still in service")
    assert operator.warnings[0].startswith(f"In service on pw1: {node}.")


async def test_a_load_balancer_without_a_virtual_address_is_left_to_the_operator(tmp_path: Path) -> None:
    operator = stop_at_first_question()
    async with open_site(tmp_path, failover=False) as session:
        await followed(await start_patch(session, operator, only="app2"))
    assert world(CLUSTER).stopped_nodes == {"app2", "db2"}
    assert operator.warnings[0].startswith("In service on pw2: lb2.")


async def test_every_role_has_a_hold_so_the_reboot_is_no_alarm(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        await followed(await start_patch(session, stop_at_first_question(), only="db1"))
        assert set(world(CLUSTER).lease_store.holds) == NODES_BY_MACHINE["pw1"]
        for change in (power_off, power_on):
            change("pw1")
            await asyncio.sleep(20)
            findings = list_causes(await session.refresh())
            assert [finding.message for finding in findings if finding.severity is Severity.CRITICAL] == []


async def test_the_stop_of_one_role_names_the_others_and_its_start_works_after_a_reboot(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        plan = await make_plan(session, "stop", "app2")
        assert "This does not stop db2 and lb2 on the same machine: do not reboot it yet." in plan.notes
        await run_action(session, "stop", "app2")
        power_on("pw2")
        await run_action(session, "start", "app2")
    assert list_leftovers() == set()


async def test_a_stopped_server_is_not_called_faulty_when_a_load_balancer_forgets_its_state(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        await run_action(session, "stop", "app2")
        world(CLUSTER).reload("lb2")
        await session.refresh()
        world(CLUSTER).balancers["lb2"].admin_states |= world(CLUSTER).balancers["lb1"].admin_states
        findings = (await session.refresh()).findings
    assert [finding.message for finding in findings if finding.code == UNREPAIRED_CODE] == []


async def test_the_name_of_a_machine_means_the_node_that_a_parameter_needs(tmp_path: Path) -> None:
    async with open_site(tmp_path) as session:
        layout = session.file.layout
    runbook = load_runbook("decommission", NO_CONFIG)
    named = runbook.complete_node_names({**runbook.default_values, "server": "pw3", "member": "pw3"}, layout)
    values = {name: named[name] for name in ("server", "member")}
    assert values == {"server": "app3", "member": "db3"}


@pytest.mark.parametrize("rolls_back", [False, True])
async def test_a_machine_that_was_rebooted_without_a_console_is_not_stopped_again(
    tmp_path: Path, rolls_back: bool
) -> None:
    async with open_site(tmp_path) as session:
        operator = Rebooter(lambda task: task.key != "5/pw1/5")
        first, _ = await followed(await start_patch(session, operator, only="pw3,pw1"))
    power_on("pw1")
    world(CLUSTER).command_log.clear()
    async with open_site(tmp_path) as session:
        stages = await session.read_and_dry_run(BY_MACHINE, first.progress.parameter_values, first.progress)
        assert [stage.message for stage in stages if stage.status == "refused"] == []
        run = await RunbookRun.resume(session, Rebooter(), first.progress.id)
        if rolls_back:
            run.roll_back("a test")
        _, events = await followed(run)
    if rolls_back:
        assert_only_manual_work_remains(run.progress)
    else:
        assert run.progress.outcome == "done", events[-1].message
    assert [command for command in world(CLUSTER).command_log if "stop" in command] == []
    assert list_leftovers() == set()


@pytest.mark.timeout(900)
@pytest.mark.parametrize("rolls_back", [False, pytest.param(True, marks=pytest.mark.slow)])
async def test_a_console_that_is_killed_in_any_stage_is_followed_by_another(tmp_path: Path, rolls_back: bool) -> None:
    async with open_site(tmp_path) as ann:
        with collect_kills(ann) as kills:
            await followed(await start_patch(ann, Rebooter(), only="pw1"))
    commands = list_service_commands()
    # At the start of each stage, and after each operation, before its result is recorded.
    first_kills = {(k.stage, len(k.state.command_log)): k for k in reversed(kills) if k.stage.startswith("5/")}
    assert len({stage for stage, _ in first_kills}) == len(BY_MACHINE.table.stages[4].stages)
    for number, kill in enumerate(first_kills.values()):
        kill.restore()
        place = f"kill {number} at stage {kill.stage}, {kill.kind}"
        async with open_site(tmp_path / str(number), "bob") as bob:
            run = await RunbookRun.resume(bob, Rebooter(), await take_over(bob))
            if rolls_back:
                run.roll_back("bob")
            _, events = await followed(run)
        if rolls_back:
            assert_only_manual_work_remains(run.progress)
        else:
            assert run.progress.outcome == "done", (place, events[-1].message)
        assert list_leftovers() == set(), place
        assert rolls_back or list_service_commands() == commands, place


def list_service_commands() -> list[str]:
    return [command for command in world(CLUSTER).command_log if "set server" not in command]
