"""rolling-patch with a command, and one confirmation for a whole runbook."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.journal import list_past_changes
from console.change.runbook.confirmation import needs_typed_name
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import adapt_to_site, load_runbook
from console.change.runbook.operator import RunbookEvent
from console.change.runbook.proposals import read_proposals
from console.cli.commands.runbook_run import GivenAnswers, TerminalOperator
from console.cluster.snapshot import Admin
from console.ports.protocols.commands import Command
from console.ports.protocols.reboot import Kernels
from console.presentation.records import summarize_change
from console.session import Session
from tests.change.runbook.commands import PROPOSED, SimulatedHosts, simulate_hosts
from tests.change.runbook.operator import Says, followed, told
from tests.change.runbook.shared_machines import NODES_BY_MACHINE, REBOOT_S, list_leftovers, open_site
from tests.change.runbook.test_commands import stop_during_command
from tests.change.sharing.colleagues import CLUSTER, NO_CONFIG, open_console
from tests.memory import world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]

UPGRADE = "dnf upgrade -y"


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> SimulatedHosts:
    return simulate_hosts(monkeypatch)


def install_kernel(command: Command) -> int:
    nodes = next(nodes for nodes in NODES_BY_MACHINE.values() if command.node in nodes)
    world(CLUSTER).kernels_by_node |= dict.fromkeys(nodes, Kernels(running="6.12.0", next="6.12.1"))
    return 0


async def confirm_once(session: Session, operator: Says, name: str = "rolling-patch", **given: str) -> RunbookRun:
    runbook = adapt_to_site(load_runbook(name, NO_CONFIG), session.snapshot)
    values = runbook.resolve_values(given)
    dry_run = await session.read_and_dry_run(runbook, values)
    assert [stage.message for stage in dry_run if stage.status == "refused"] == []
    run = await RunbookRun.start(session, operator, runbook, values, "a test")
    run.confirm(dry_run)
    return run


async def test_three_machines_are_patched_and_rebooted_with_one_confirmation(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    hosts.work = install_kernel
    async with open_site(tmp_path) as session:
        operator = Says()
        run, moments = await followed(await confirm_once(session, operator, command=UPGRADE))
    assert (run.progress.outcome, operator.asked) == ("done", []), moments[-1].message
    assert hosts.log == [f"{node}: {work}" for node in ("app2", "app3", "app1") for work in (UPGRADE, "reboot")]
    reasons = [moment.message for moment in moments if moment.kind == "check" and moment.task and moment.message]
    assert reasons == ["a reboot is due: kernel 6.12.1 is installed, but 6.12.0 runs"] * 3
    assert list_leftovers() == set()


@pytest.mark.parametrize(
    ("mode", "has_kernel", "is_rebooted"), [("auto", False, False), ("always", False, True), ("never", True, False)]
)
async def test_it_reboots_if_that_is_due_or_asked_for(
    tmp_path: Path, hosts: SimulatedHosts, mode: str, has_kernel: bool, is_rebooted: bool
) -> None:
    hosts.work = install_kernel if has_kernel else lambda command: 0
    async with open_site(tmp_path) as session:
        run, events = await followed(await confirm_once(session, Says(), command=UPGRADE, only="pw3", reboot=mode))
        lines = [summarize_change(change) for change in list_past_changes(session.journal.read_records())]
    assert any("  reboot app3  done" in line for line in lines) == is_rebooted
    assert (run.progress.outcome, "app3: reboot" in hosts.log) == ("done", is_rebooted)
    announced = {event.task.key for event in events if event.kind == "stage" and not event.is_omitted}
    assert not announced & {event.task.key for event in events if event.kind == "left out"}


async def test_a_patch_that_changes_the_series_stops_the_run(tmp_path: Path, hosts: SimulatedHosts) -> None:
    def upgrade_database(command: Command) -> int:
        world(CLUSTER).files["db3"].version = "8.0.23"
        return install_kernel(command)

    hosts.work = upgrade_database
    for name in ("db1", "db2", "db3"):
        world(CLUSTER).files[name].version = "7.0.30"
    async with open_site(tmp_path) as session:
        operator = Says()
        await followed(await confirm_once(session, operator, command=UPGRADE, only="pw3"))
    assert "db3 ran 7.0.30, but 8.0.23 is installed now" in operator.problems[0].problem
    assert (hosts.log, world(CLUSTER).stopped_nodes) == ([f"app3: {UPGRADE}"], {"app3", "db3"})


async def test_a_machine_that_would_not_come_back_is_not_rebooted_unasked(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    def break_configuration(command: Command) -> int:
        world(CLUSTER).config_error_by_node["app3"] = "unknown directive"
        return install_kernel(command)

    hosts.work = break_configuration
    async with open_site(tmp_path) as session:
        operator = Says(lambda task: False)
        run, _ = await followed(await confirm_once(session, operator, command=UPGRADE, only="pw3"))
        script = TerminalOperator("a test", GivenAnswers(confirms_plans=True))
        _, moments = await followed(await RunbookRun.resume(session, script, run.progress.id))
    assert len(operator.asked) == 1
    assert "It would not come back from a reboot. app3: unknown directive" in moments[-1].message
    assert hosts.log == [f"app3: {UPGRADE}"]


async def test_a_member_that_its_package_has_started_is_stopped_before_the_reboot(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    def start_member(command: Command) -> int:
        world(CLUSTER).stopped_nodes.discard("db3")
        world(CLUSTER).revive("db3")
        return install_kernel(command)

    hosts.work = start_member
    async with open_site(tmp_path) as session:
        operator = Says()
        run, moments = await followed(await confirm_once(session, operator, command=UPGRADE, only="pw3"))
    assert (run.progress.outcome, operator.asked) == ("done", []), moments[-1].message
    assert hosts.log == [f"app3: {UPGRADE}", "app3: reboot"]
    assert world(CLUSTER).command_log.count("db3: systemctl stop db3") == 2


async def test_a_run_that_was_stopped_during_the_reboot_does_not_reboot_again(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    def stop(run: RunbookRun, event: RunbookEvent) -> None:
        if event.action_event and "waiting for its boot" in event.action_event.message:
            run.stop("a test")

    async with open_site(tmp_path) as session:
        run = await confirm_once(session, Says(), command=UPGRADE, only="pw3", reboot="always")
        await followed(run, stop)
        assert run.progress.outcome == "stopped"
        _, moments = await followed(await RunbookRun.resume(session, Says(), run.progress.id))
        assert "Retry when it answers" in moments[-1].message
        await asyncio.sleep(REBOOT_S)
        resumed, moments = await followed(await RunbookRun.resume(session, Says(), run.progress.id))
    assert resumed.progress.outcome == "done", moments[-1].message
    assert hosts.log == [f"app3: {UPGRADE}", "app3: reboot"]


async def test_one_confirmation_covers_a_run_that_is_resumed_during_its_command(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    async with open_site(tmp_path) as session:
        run = await confirm_once(session, Says(), command=UPGRADE, only="pw2", reboot="never")
        await followed(run, stop_during_command)
        operator = Says()
        progress = run.progress
        dry_run = await session.read_and_dry_run(progress.runbook, progress.parameter_values, progress)
        resumed = await RunbookRun.resume(session, operator, progress.id)
        resumed.confirm(dry_run)
        await followed(resumed)
    assert (resumed.progress.outcome, operator.asked, hosts.log) == ("done", [], [f"app2: {UPGRADE}"])


async def test_without_a_command_only_the_manual_work_is_asked(tmp_path: Path, hosts: SimulatedHosts) -> None:
    async with open_console(tmp_path, "ann") as session:
        operator = Says()
        await followed(await confirm_once(session, operator, only="app1"))
    assert [asked.partition(":")[0] for asked in operator.asked] == ["5/app1/2", "5/app1/3"]
    assert hosts.log == []


async def test_rolling_update_and_upgrade_mongodb_take_a_command(tmp_path: Path, hosts: SimulatedHosts) -> None:
    def install(command: Command) -> int:
        world(CLUSTER).files[command.node].version = "8.0.23"
        return 0

    hosts.work = install
    world(CLUSTER).compatibility_version = "8.0"
    for name in ("db1", "db2", "db3"):
        world(CLUSTER).files[name].version = "8.0.1"
    async with open_console(tmp_path, "ann") as session:
        operator = Says()
        for name, given in (("rolling-update", {"only": "app2"}), ("upgrade-mongodb", {"version": "8.0.23"})):
            run, moments = await followed(await confirm_once(session, operator, name, command="update", **given))
            assert run.progress.outcome == "done", moments[-1].message
    assert hosts.log == [f"{node}: update" for node in ("app2", "db2", "db3", "db1")]
    assert ["backup" in asked for asked in operator.asked] == [True, True]


async def test_a_stage_that_is_worse_than_shown_is_asked(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann") as session:
        runbook = load_runbook("rolling-restart", NO_CONFIG)
        values = runbook.resolve_values({"only": "app1"})
        runbook.table.stages[0] = replace(runbook.table.stages[0], check="one primary")
        dry_run = await session.read_and_dry_run(runbook, values)
        assert not needs_typed_name(dry_run)
        for balancer in world(CLUSTER).balancers.values():
            balancer.admin_states |= {key: Admin.DRAIN for key in balancer.admin_states if key[1] == "app3"}
        operator = Says(lambda task: False)
        run = await RunbookRun.start(session, operator, runbook, values, "a test")
        run.progress.runbook = runbook
        run.confirm(dry_run)
        _, moments = await followed(run)
    assert (operator.asked, told(moments, "problem")) == (["4/app1/1"], [])
    assert "app1: systemctl stop app1" not in world(CLUSTER).command_log


async def test_the_proposal_is_the_command_of_the_hosts(tmp_path: Path, hosts: SimulatedHosts) -> None:
    async with open_site(tmp_path) as session:
        assert await read_proposals(session, load_runbook("rolling-patch", NO_CONFIG)) == {"command": PROPOSED}
        assert await read_proposals(session, load_runbook("rolling-update", NO_CONFIG)) == {}
        hosts.host = replace(hosts.host, update_command="")
        assert await read_proposals(session, load_runbook("rolling-patch", NO_CONFIG)) == {}
