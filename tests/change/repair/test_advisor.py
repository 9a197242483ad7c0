"""Looking for a step costs a healthy cluster nothing, changes nothing, and gives every console the same step."""

import asyncio
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import patch

import click
import pytest

from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.repair.search import RepairSearch
from console.change.review.shown_plan import ShownPlan
from console.cli.commands.status import list_checked_findings, read_snapshot
from console.cli.common.settings import Settings
from console.cli.root import root
from console.cluster.evidence.clues import Clue, ClueKind, Resource
from console.cluster.snapshot import Health
from console.presentation.card import list_causes, present_card
from console.presentation.status_json import finding_to_json
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.change.memory_session import memory_session
from tests.change.repair.site import SERVERS, Site
from tests.memory import SPARE_MEMBERS

pytestmark = [pytest.mark.virtual_time(step_s=0.5), pytest.mark.thorough]


async def run(session: Session, action: str, target: str) -> Outcome:
    await session.refresh_for_plan(action, target)
    outcome = await start_confirmed(session, await session.wait_for_plan(action, target, {})).wait()
    await asyncio.sleep(15)
    return outcome


async def read_steps(session: Session, state_dir: Path) -> list[dict]:
    """The first step in the open console, and that of `status` and `check`."""
    with click.Context(root, obj=Settings(state_dir_option=state_dir)).scope():
        snapshots = session.snapshot, await read_snapshot(session.file, faults=True)
    return [finding_to_json(list_causes(snapshot)[0], snapshot)["next"] for snapshot in snapshots]


async def test_nothing_is_planned_or_asked_while_the_cluster_is_healthy(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    with patch.object(RepairSearch, "find_repair") as search:
        async with site.open_console(tmp_path) as session:
            await asyncio.sleep(30)
            assert session.snapshot.inspections == ()
            assert await run(session, "drain", "app2") is Outcome.DONE
            assert site.is_healthy(session)
    search.assert_not_called()


async def test_looking_for_steps_changes_nothing_and_takes_no_lease(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        before = await session.lease_store.look(), list(session.journal.read_records())
        site.cause_two_faults()
        with patch.object(type(session.lease_store), "acquire") as take_lease:
            await asyncio.sleep(30)
            own, other = await read_steps(session, tmp_path / "other")
        assert (own["action"], own["grade"], other) == ("maint", "safe", own)
        assert (await session.lease_store.look(), list(session.journal.read_records())) == before
    assert (site.world.command_log, take_lease.call_count) == ([], 0)


async def test_a_failed_server_keeps_its_fault_and_no_console_repeats_what_did_not_help(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.break_servers("app2")
        await asyncio.sleep(12)
        outcomes = [await run(session, action, "app2") for action in ("maint", "restart", "ready")]
        assert outcomes == [Outcome.DONE, Outcome.DONE, Outcome.FAILED]
        assert not site.is_healthy(session)
        assert present_card(session.snapshot).title.label == "app2 is in maintenance because it failed its requests"
        for step in await read_steps(session, tmp_path / "other"):
            assert (step["hosts"], step["obstacle"], step["grade"]) == (["app2"], "ready app2 has failed", "")


async def test_a_restart_is_offered_again_for_a_later_fault(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        await run(session, "restart", "db3")
        await asyncio.sleep(25)
        site.world.pause("db3")
        await asyncio.sleep(10)
        assert [step["says"] for step in await read_steps(session, tmp_path)] == ["restart db3", "restart db3"]


@pytest.mark.parametrize(
    ("lost", "runbook", "parameters"),
    [
        (["db3"], "replace-member", {"failed": "db3", "prepared": "db4"}),
        (["db1", "db2"], "recover-majority", {"survivor": "db3"}),
    ],
)
async def test_a_runbook_follows_the_attempt_to_bring_members_back(
    lost: list[str], runbook: str, parameters: dict[str, str], tmp_path: Path
) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.cut_power(*lost)
        await asyncio.sleep(170)  # the answers of the hosts are now renewed less often than a plan needs them
        for step in await read_steps(session, tmp_path):
            assert (step["hosts"], step["runbook"], step["parameters"]) == (lost, runbook, parameters), step


async def test_a_runbook_that_would_be_refused_is_not_offered(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.cut_power("db3", *SPARE_MEMBERS)
        await asyncio.sleep(45)
        texts = present_card(session.snapshot).texts
        assert (texts["Now"], texts.get("Then")) == ("check the power and network of db3", None)


async def test_nothing_is_to_be_corrected_while_requests_recover(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.break_servers(*SERVERS)
        await asyncio.sleep(12)
        site.failures.clear()
        assert await wait_until(lambda: session.snapshot.availability.requests.is_recovering, 10)
        session.publish()
        assert present_card(session.snapshot).texts["Now"] == "wait a few seconds: the newest requests have succeeded"


async def test_a_hanging_server_is_not_awaited_for_long(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.world.pause("app2")
        await asyncio.sleep(10)
        for step in await read_steps(session, tmp_path):
            assert (step["says"], step["parameters"]) == ("restart app2", {"deadline": "10s"})


async def test_a_server_is_to_return_when_it_passes_the_check_that_it_failed(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.world.kill("app2")
        await asyncio.sleep(10)
        await run(session, "maint", "app2")
        site.world.revive("app2")
        await asyncio.sleep(10)
        now = present_card(session.snapshot).texts["Now"]
        assert now == "put app2 back into service: it passes its health check again"


async def test_the_balancers_get_some_time_to_use_a_repaired_server(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.world.kill("app2")
        for balancer in site.world.balancers.values():
            balancer.pool_member_overrides |= {e: {"check": Health.DOWN} for e in balancer.admin_states if "app2" in e}
        await asyncio.sleep(10)
        site.world.revive("app2")
        await asyncio.sleep(6)
        assert present_card(session.snapshot).texts["Now"].startswith("wait a few seconds")
        await asyncio.sleep(20)
        assert not present_card(session.snapshot).texts["Now"].startswith("wait")


async def test_a_member_that_its_host_keeps_restarting_is_corrected_first(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.world.clues["db3"] = [Clue(kind=ClueKind.EXIT, source="Docker", subject="mongod", text="ended")]
        site.world.pause("db3")
        await asyncio.sleep(10)
        assert present_card(session.snapshot).texts["Now"] == "find and correct the fault on db3"


async def test_a_shortage_is_corrected_before_the_start(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        end = Clue(kind=ClueKind.EXIT, source="systemd", subject="mongod", text="killed", resource=Resource.MEMORY)
        site.world.clues["db3"] = [end]
        site.stop("db3")
        await asyncio.sleep(10)
        texts = present_card(session.snapshot).texts
        assert (texts["Now"], texts["Then"]) == ("give db3 more memory, or lower its use", "start db3")


async def test_the_error_of_a_member_is_corrected_before_a_start_can_lead_to_a_resync(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        end = Clue(kind=ClueKind.EXIT, source="systemd", subject="mongod", text="status 14", is_own_failure=True)
        site.world.clues["db3"] = [end]
        site.stop("db3")
        await asyncio.sleep(10)
        texts = present_card(session.snapshot).texts
        assert (texts["Now"], texts["Then"]) == ("find and correct the fault on db3", "start db3")


@pytest.mark.parametrize(
    ("holders", "step"),
    [
        (["lb1", "lb2"], "check that lb1 and lb2 can exchange VRRP packets"),
        ([], "check the tracked interfaces and scripts on lb1 and lb2"),
    ],
)
async def test_a_fault_of_the_address_is_corrected_on_its_hosts(holders: list[str], step: str, tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        with patch.object(type(site.world.vrrp_election), "elect_master_hosts", return_value=holders):
            await asyncio.sleep(30)
            assert present_card(session.snapshot).texts["Now"] == step


@pytest.mark.parametrize("pause_s", [0.1, 20])
async def test_a_reopened_plan_does_not_show_its_old_refusal(tmp_path: Path, pause_s: float) -> None:
    site = Site(tmp_path.name)
    site.break_configuration("db3")
    async with memory_session(tmp_path, name=site.name) as (session, _):
        await session.refresh_for_plan("start", "db3")
        assert session.make_plan("start", "db3").blocking_checks
        await asyncio.sleep(pause_s)
        await site.work_on("db3")
        shown = ShownPlan(session, lambda: session.make_plan("start", "db3"))
        assert shown.is_waiting
        for _ in range(7):
            await asyncio.sleep(1)
            shown.recheck()
            assert shown.is_waiting or not shown.plan.blocking_checks
        assert (shown.is_waiting, shown.plan.blocking_checks) == (False, ())


async def test_every_console_asks_the_host_that_an_error_names(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        end = Clue(
            kind=ClueKind.EXIT, source="systemd", subject="redis", text="killed", at=datetime.now(UTC), is_main=False
        )
        site.world.clues["db3"] = [end]
        with patch("tests.change.repair.site.CACHE_ERROR", "Connection refused [tcp://db3:6379]"):
            site.break_servers(*SERVERS)
            await asyncio.sleep(15)
            assert [step["says"] for step in await read_steps(session, tmp_path)] == ["start redis on db3"] * 2


async def test_the_card_says_that_a_text_is_the_reason_of_a_stop(tmp_path: Path) -> None:
    async with Site(tmp_path.name).open_console(tmp_path) as session:
        assert await run(session, "stop", "db3") is Outcome.DONE
        assert present_card(session.snapshot).texts["Details"].startswith("reason: ")


async def test_check_begins_with_the_cause_of_the_card(tmp_path: Path) -> None:
    site = Site(tmp_path.name)
    async with site.open_console(tmp_path) as session:
        site.cut_power("lb1")
        site.stop("lb2")
        await asyncio.sleep(30)
        snapshot = session.snapshot
        assert list_checked_findings(snapshot)[0].subject == list_causes(snapshot)[0].subject == "lb2"
