"""rolling-patch with the proposed command: it looks first, proves the patch, and names every machine."""

import asyncio
from itertools import count
from pathlib import Path

import pytest

from console.change.journal import events
from console.change.runbook import Runbook, RunbookError
from console.change.runbook.execution import RunbookRun
from console.change.runbook.library import adapt_to_site, load_runbook
from console.change.runbook.machine_log import MachineRow
from console.change.runbook.markdown_report import render_markdown
from console.change.runbook.operator import Answer, RunbookEvent
from console.change.runbook.package_lists import PackageChange, pack_packages, unpack_packages
from console.change.runbook.progress import get_runbook_run, has_changed_something
from console.change.runbook.report_reader import read_report
from console.cluster.snapshot.packages import PendingUpdate, UpdatedPart, UpdateState
from console.ports.protocols import Refused
from console.ports.protocols.commands import Command
from console.ports.protocols.reboot import Kernels
from console.presentation.runbooks import list_dry_run_warnings, present_hosts
from console.session import Session
from tests.change.runbook.commands import PROPOSED, SimulatedHosts, find_machine, simulate_hosts
from tests.change.runbook.operator import Says, followed, told
from tests.change.runbook.shared_machines import (
    NODES_BY_MACHINE,
    REBOOT_S,
    Rebooter,
    list_leftovers,
    open_site,
    power_on,
)
from tests.change.runbook.test_commands import stop_during_command
from tests.change.runbook.test_patch_night import confirm_once, install_kernel
from tests.change.sharing.colleagues import CLUSTER, NO_CONFIG, open_console
from tests.memory import world

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough, pytest.mark.timeout(600)]

OPENSSL = PendingUpdate(name="openssl")
HELD = PendingUpdate(name="php", state=UpdateState.HELD)
KERNEL = PendingUpdate(name="kernel", part=UpdatedPart.KERNEL)
NEW_SERIES = PendingUpdate(name="db", part=UpdatedPart.DATABASE, installed_version="7.0.3-1", new_version="8.0.1-1")


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> SimulatedHosts:
    return simulate_hosts(monkeypatch)


def get_rows(run: RunbookRun) -> dict[str, MachineRow]:
    return {row.name: row for row in run.progress.machines.list_rows()}


def list_stops() -> list[str]:
    return [line.partition(":")[0] for line in world(CLUSTER).command_log if "systemctl stop" in line]


async def read_hosts(session: Session, **given: str) -> tuple[dict[str, str], list[str]]:
    """What the dry run says about each host, and its warnings and refusals."""
    runbook = adapt_to_site(load_runbook("rolling-patch", NO_CONFIG), session.snapshot)
    stages = await session.read_and_dry_run(runbook, runbook.resolve_values(given))
    refusals = [stage.message for stage in stages if stage.status == "refused"]
    return {row.label: row.value for row in present_hosts(stages)}, [*refusals, *list_dry_run_warnings(stages)]


async def test_the_dry_run_counts_the_updates_and_downloads_nothing(tmp_path: Path, hosts: SimulatedHosts) -> None:
    balancer = PendingUpdate(name="nginx", part=UpdatedPart.BALANCER)
    hosts.offer("pw1", OPENSSL, KERNEL, balancer, HELD)
    hosts.offer("pw3", balancer)
    async with open_site(tmp_path) as session:
        notes, _ = await read_hosts(session, command=PROPOSED)
    first = "3 pending, with a kernel and the load balancer; 1 held back"
    spares = dict.fromkeys(("app4", "db4"), "left out: a spare, or not in use")
    counts = {"pw1": first, "pw2": "none pending", "pw3": "1 pending"}
    assert notes == {name: f"{count} (before a refresh)" for name, count in counts.items()} | spares
    assert hosts.started == []


async def test_only_hosts_with_work_are_stopped_after_all_have_downloaded(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    hosts.offer("pw1", OPENSSL, HELD)
    world(CLUSTER).kernels_by_node |= dict.fromkeys(NODES_BY_MACHINE["pw2"], Kernels(running="6.1", next="6.2"))
    async with open_site(tmp_path) as session:
        operator = Says()
        run, moments = await followed(await confirm_once(session, operator, command=PROPOSED))
        records = list(session.journal.read_records())
    assert (run.progress.outcome, operator.asked, list_leftovers()) == ("done", [], set()), moments[-1].message
    assert hosts.most_running == 3
    assert [line.partition(": ")[2] for line in hosts.log] == [
        *["watchkeeper-download"] * 3,
        PROPOSED,
        "reboot",
        PROPOSED,
    ]
    assert {"app3", "db3"}.isdisjoint(list_stops())
    rows = get_rows(run)
    only_kernel = "no (only the kernel was compared)"
    assert rows["pw3"].cells == {"packages": "nothing to install", "reboot": only_kernel, "out of service": "never"}
    assert rows["pw2"].cells["reboot"] == "yes, kernel 6.2 runs"
    assert rows["pw1"].cells["packages"] == "1 changed; held back: php"
    assert rows["pw1"].packages == (PackageChange("openssl", "1", "2"),)
    assert rows["pw1"].cells["out of service"].endswith(" s")
    assert list(read_report(records, run.progress.id).machines) == list(rows.values())


async def test_a_run_without_any_update_is_done_and_stops_nothing(tmp_path: Path, hosts: SimulatedHosts) -> None:
    async with open_console(tmp_path, "ann", failover=True) as session:
        run, _ = await followed(await confirm_once(session, Says(), command=PROPOSED))
    assert (run.progress.outcome, list_stops()) == ("done", [])
    assert {"lb1", "lb2"} < {command.node for command in hosts.started}


@pytest.mark.parametrize("fault", ["repository", "series"])
async def test_a_fault_of_the_last_host_stops_the_run_before_any_stop(
    tmp_path: Path, hosts: SimulatedHosts, fault: str
) -> None:
    def download(command: Command) -> int:
        hosts.offer("pw1", NEW_SERIES)
        return 100 if (fault, find_machine(command.node)) == ("repository", "pw1") else 0

    hosts.offer("pw2", OPENSSL)
    hosts.work = download
    async with open_site(tmp_path) as session:
        operator = Says()
        run, _ = await followed(await confirm_once(session, operator, command=PROPOSED))
        assert (run.progress.outcome, has_changed_something(session.journal, run.progress)) == ("stopped", False)
        expected = "pw1 would get another series" if fault == "series" else "failed with exit code 100"
        assert (expected in operator.problems[0].problem, list_stops()) == (True, [])

        hosts.work = lambda command: 0
        hosts.offer("pw1")
        resumed, _ = await followed(await RunbookRun.resume(session, Says(), run.progress.id))
    assert (resumed.progress.outcome, get_rows(resumed)["pw2"].cells["packages"]) == ("done", "1 changed")


async def test_a_new_series_in_the_present_lists_refuses_the_dry_run(tmp_path: Path, hosts: SimulatedHosts) -> None:
    hosts.offer("pw3", NEW_SERIES)
    async with open_site(tmp_path) as session:
        _, [refusal, *_] = await read_hosts(session, command=PROPOSED)
    assert "db 8.0.1-1 in place of 7.0.3-1" in refusal


@pytest.mark.parametrize("others", [(), (OPENSSL,)])
async def test_an_update_that_stays_pending_is_named_and_the_run_is_not_done(
    tmp_path: Path, hosts: SimulatedHosts, others: tuple[PendingUpdate, ...]
) -> None:
    hosts.offer("pw3", PendingUpdate(name="glibc", state=UpdateState.BLOCKED), HELD, *others)
    async with open_site(tmp_path) as session:
        run, _ = await followed(await confirm_once(session, Says(), command=PROPOSED))
    assert (run.progress.outcome, run.progress.result_reasons) == ("incomplete", ["Still pending on pw3: glibc"])
    assert list_leftovers() == set()


async def test_the_proposed_command_is_proved_also_if_a_takeover_leaves_it_to_the_operator(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    hosts.offer("pw3", OPENSSL)
    async with open_site(tmp_path) as session:
        run = await confirm_once(session, Says(), command=PROPOSED, only="pw3")
        run.progress.was_taken_over = True
        await followed(run)
    assert (run.progress.outcome, run.progress.result_reasons) == ("incomplete", ["Still pending on pw3: openssl"])


async def test_a_reboot_into_the_old_kernel_is_not_done(
    tmp_path: Path, hosts: SimulatedHosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tests.change.runbook.shared_machines.start_next_kernel", lambda node: None)
    hosts.work = install_kernel
    async with open_site(tmp_path) as session:
        run, _ = await followed(await confirm_once(session, Says(), command="update", only="pw3"))
    assert run.progress.outcome == "incomplete"
    assert get_rows(run)["pw3"].cells["reboot"] == "yes, kernel 6.12.0 runs, but 6.12.1 is installed"


@pytest.mark.parametrize(("mode", "reboot"), [("auto", "yes, kernel 6.12.0 runs"), ("never", "no, but due (glibc)")])
async def test_the_system_can_ask_for_a_reboot(tmp_path: Path, hosts: SimulatedHosts, mode: str, reboot: str) -> None:
    hosts.reboot_reason = "glibc"
    async with open_site(tmp_path) as session:
        run, _ = await followed(await confirm_once(session, Says(), command="update", only="pw3", reboot=mode))
    assert get_rows(run)["pw3"].cells["reboot"] == reboot
    assert (run.progress.outcome, "pw3 still needs a reboot" in run.progress.result_notes) == ("done", mode == "never")


@pytest.mark.parametrize("reboots_first", [False, True], ids=["no reboot", "a reboot before the patch"])
async def test_a_due_reboot_that_the_operator_has_not_done_is_not_done(
    tmp_path: Path, hosts: SimulatedHosts, reboots_first: bool
) -> None:
    hosts.reboot_reason = "glibc"
    async with open_site(tmp_path) as session:
        run, _ = await followed(await confirm_once(session, Rebooter() if reboots_first else Says(), only="pw3"))
    assert (run.progress.outcome, run.progress.result_reasons) == ("incomplete", ["pw3 still needs a reboot"])
    assert list_leftovers() == set()


async def test_a_reboot_before_the_retry_of_a_patch_does_not_count(tmp_path: Path, hosts: SimulatedHosts) -> None:
    def install_glibc(command: Command) -> int:
        hosts.reboot_reason = "glibc"
        return 0

    hosts.work = lambda command: 1
    async with open_site(tmp_path) as session:
        run, _ = await followed(await confirm_once(session, Says(), command="update", only="pw3"))
        power_on("pw3")
        world(CLUSTER).boot_ids |= dict.fromkeys(NODES_BY_MACHINE["pw3"], "by hand")
        await asyncio.sleep(REBOOT_S)
        hosts.work = install_glibc
        resumed, moments = await followed(await RunbookRun.resume(session, Says(), run.progress.id))
    assert (resumed.progress.outcome, list_leftovers()) == ("done", set()), moments[-1].message
    assert hosts.log == ["app3: update", "app3: update", "app3: reboot"]


@pytest.mark.parametrize(
    ("failing_reads", "outcome", "sentence"),
    [
        ({2}, "done", None),
        ({2, 3}, "incomplete", "It is unknown which packages of pw3 have changed: no answer"),
        ({1, 2, 3}, "done", "Not checked: the packages of pw3"),
    ],
    ids=["once", "only afterwards", "never"],
)
async def test_packages_that_cannot_be_read(
    tmp_path: Path, hosts: SimulatedHosts, failing_reads: set[int], outcome: str, sentence: str | None
) -> None:
    numbers = count(1)

    async def read_packages(node: str) -> frozenset[str]:
        if next(numbers) in failing_reads:
            raise Refused("no answer")
        return frozenset({"bash 5"})

    hosts.read_packages = read_packages
    async with open_site(tmp_path) as session:
        run, _ = await followed(await confirm_once(session, Says(), command="update", only="pw3"))
    said = (*run.progress.result_reasons, *run.progress.result_notes)
    assert (run.progress.outcome, next((text for text in said if "packages" in text), None)) == (outcome, sentence)


async def test_a_patch_without_ssh_is_done_and_says_what_was_not_checked(tmp_path: Path) -> None:
    async with open_console(tmp_path, "ann", lambda text: text.replace("\nroles", '\nssh = ""\nroles')) as session:
        run, _ = await followed(await confirm_once(session, Says(), only="app1"))
    assert run.progress.outcome == "done"
    assert "Not checked: the packages of app1; whether a reboot is due on app1" in run.progress.result_notes


async def test_another_command_is_compared_also_after_a_failure_and_a_resume(
    tmp_path: Path, hosts: SimulatedHosts
) -> None:
    many = {f"library-with-a-long-name-{number} 1.2.3-4.el9_5" for number in range(2000)}

    def install(command: Command) -> int:
        is_first = len(hosts.started) == 1
        hosts.get_packages(command.node).update(many if is_first else {"last 1"})
        return int(is_first)

    hosts.work = install
    async with open_site(tmp_path) as session:
        run = await confirm_once(session, Says(), command="update", only="pw3")
        await followed(run, stop_during_command)
        assert get_rows(run)["pw3"].cells["out of service"].startswith("since ")
        operator = Says(solved=lambda question: Answer(choice="again"))
        resumed, _ = await followed(await RunbookRun.resume(session, operator, run.progress.id))
        stored = get_runbook_run(session.journal.read_records(), run.progress.id)
    assert (resumed.progress.outcome, get_rows(resumed)["pw3"].cells["packages"]) == ("done", "2001 changed")
    assert stored.machines.list_rows() == resumed.progress.machines.list_rows()


@pytest.mark.parametrize(
    ("failover", "given", "reason"),
    [
        (True, {}, None),
        (True, {"balancers": "none"}, "not chosen"),
        (True, {"only": "app1"}, "not chosen"),
        (False, {}, "a load balancer without a virtual address that can move"),
    ],
)
async def test_load_balancers_are_patched_or_named(
    tmp_path: Path, hosts: SimulatedHosts, failover: bool, given: dict[str, str], reason: str | None
) -> None:
    async with open_console(tmp_path, "ann", failover=failover) as session:
        notes, _ = await read_hosts(session, command="update", **given)
        run, moments = await followed(await confirm_once(session, Says(), command="update", **given))
        report = render_markdown(read_report(list(session.journal.read_records()), run.progress.id).omit_details())
    assert (run.progress.outcome, "lb1: update" in hosts.log) == ("done", reason is None), moments[-1].message
    assert notes.get("lb1") == (reason and f"left out: {reason}")
    assert any("lb1" in note for note in run.progress.result_notes) == (reason is not None)
    assert f"| lb1 | {f'left out ({reason})' if reason else 'none changed'} |" in report
    assert len(report.splitlines()) <= 60


async def test_the_machine_of_the_console_comes_last(
    tmp_path: Path, hosts: SimulatedHosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("console.change.runbook.own_machine.read_boot_id", lambda: "that of the console")
    world(CLUSTER).boot_ids["app1"] = "that of the console"
    async with open_console(tmp_path, "ann") as session:
        _, warnings = await read_hosts(session, command="update")
        run, moments = await followed(await confirm_once(session, Says(), command="update"))
    warning = "This console runs on app1. After its reboot, it stays out of service until you run `watchkeeper runbook"
    assert f"{warning} resume`" in warnings
    assert f"{warning} resume {run.progress.id}`" in [moment.message for moment in moments]
    assert hosts.log[-2:] == ["db1: update", "app1: update"]


async def test_a_download_that_outlasts_its_console_is_followed(tmp_path: Path, hosts: SimulatedHosts) -> None:
    def stop(run: RunbookRun, event: RunbookEvent) -> None:
        if event.output:
            run.stop("a test")

    async with open_site(tmp_path) as session:
        run, _ = await followed(await confirm_once(session, Says(), command=PROPOSED, only="pw3"), stop)
        resumed, moments = await followed(await RunbookRun.resume(session, Says(), run.progress.id))
        kinds = [type(record.event) for record in session.journal.read_records()]
    assert (run.progress.outcome, resumed.progress.outcome, len(hosts.started)) == ("stopped", "done", 1)
    assert (told(moments, "left out"), kinds.count(events.DownloadStarted)) == (["5/pw3/1"], 2)


def test_a_damaged_list_of_packages_is_unknown() -> None:
    packed = pack_packages(["a 1", "b 2"])
    assert unpack_packages(packed) == {"a 1", "b 2"}
    assert [unpack_packages(text) for text in (packed[:-8], f"{packed[:20]}…", "zlib-2:")] == [None] * 3


@pytest.mark.parametrize(
    ("stages", "problem"),
    [
        ('download = "apt-get update"', "expected a parameter in braces with proposal"),
        ('each = "each member"\n[[stages.stages]]\nname = "d"\ndownload = "{command}"', "put it before the `each`"),
        ('check = "one primary"\npackages = true', "allowed only with command or manual"),
    ],
)
def test_mistakes_in_a_runbook(stages: str, problem: str) -> None:
    head = (
        'title = "t"\npurpose = "p"\n[[parameters]]\nname = "command"\ntype = "command"\nproposal = "package updates"'
    )
    with pytest.raises(RunbookError, match=problem):
        Runbook.decode("t", f'{head}\n[[stages]]\nname = "s"\n{stages}', Path("t.toml"))
