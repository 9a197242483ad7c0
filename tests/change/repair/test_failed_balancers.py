"""A load balancer that has failed gets its virtual address back only with evidence that it works."""

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest

from console.api import Clue, ClueKind, ProbeFailure, ProbeReply, describe_timeout
from console.base.system.waiting import wait_until
from console.change.values.plan import describe_blocking_checks
from console.cluster.verdict.verdict import Condition, assess_cluster
from console.presentation.card import present_card
from console.session import Session
from console.watch.polling.starvation import StallDetector
from tests.change.action_cases import start_confirmed
from tests.change.actions.balancers.pair import make_plan, run_action
from tests.change.repair.card_follower import CardFollower
from tests.change.repair.site import Site
from tests.memory.election import VIRTUAL_ADDRESS
from tests.memory.nodes import MemoryProbe

pytestmark = pytest.mark.virtual_time(step_s=0.25)

PROBE_DEADLINE_S = 3.0
SILENT = ProbeReply(failure=ProbeFailure.UNREACHED, reason=describe_timeout(PROBE_DEADLINE_S))


class HangingSite(Site):
    """Silence takes as long as in a real probe, and a new process ends a hang."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.hanging_processes: dict[str, int] = {}
        self.firewalls: set[str] = set()
        """The load balancers whose own addresses only the console cannot reach."""

    def hang_like_nginx(self, name: str = "lb1") -> None:
        """The console reads only its files and processes, so it stays up."""
        self.hanging_processes[name] = self.world.balancers[name].process_id
        self.world.vrrp_election.replies[name, VIRTUAL_ADDRESS] = SILENT

    def hang_like_haproxy(self) -> None:
        self.hang_like_nginx()
        self.world.pause("lb1")

    def suspend_behind_firewalls(self) -> None:
        self.firewalls = {"lb1", "lb2"}
        self.hang_like_nginx()
        self.world.clues["lb1"] = [Clue(kind=ClueKind.EXIT, source="kernel", subject="lb1", text="lb1 is suspended")]

    def drop_packets_for_virtual_address(self) -> None:
        replies = self.world.vrrp_election.replies
        replies["lb1", VIRTUAL_ADDRESS] = SILENT
        self.corrections["lb1"] = replies.clear

    def is_silent(self, address: str) -> bool:
        election = self.world.vrrp_election
        for name, process_id in list(self.hanging_processes.items()):
            if process_id != self.world.balancers[name].process_id:
                del self.hanging_processes[name], election.replies[name, VIRTUAL_ADDRESS]
                self.world.clues.pop(name, None)
        if address == VIRTUAL_ADDRESS:
            return any((name, address) in election.replies for name in election.elect_master_hosts())
        return address in self.hanging_processes or address in self.firewalls


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> HangingSite:
    site = HangingSite(tmp_path.name)
    look_at = MemoryProbe.look_at

    async def look_until_deadline(probe: MemoryProbe, address: str) -> ProbeReply:
        if not site.is_silent(address):
            return await look_at(probe, address)
        await asyncio.sleep(PROBE_DEADLINE_S)
        return SILENT

    monkeypatch.setattr(MemoryProbe, "look_at", look_until_deadline)
    return site


async def move_address_after(cause_fault: Callable[[], object], session: Session) -> None:
    cause_fault()
    await asyncio.sleep(15)
    await run_action(session, "move-address", "lb1")
    await asyncio.sleep(20)


def read_step(session: Session) -> str:
    card = present_card(session.snapshot)
    assert card
    assert "next: start" not in card.texts.get("Also", "")
    return card.texts["Now"]


async def read_refusal(session: Session, action: str, target: str) -> str:
    return describe_blocking_checks((await make_plan(session, action, target)).blocking_checks)


@pytest.mark.thorough
@pytest.mark.parametrize("preempts", [True, False])
@pytest.mark.parametrize(
    ("cause_fault", "repair"),
    [
        (HangingSite.hang_like_nginx, ["restart lb1"]),
        (HangingSite.hang_like_haproxy, ["restart lb1"]),
        (
            HangingSite.suspend_behind_firewalls,
            ["restart lb1", "find and correct the fault on lb1, unless the restart has ended it"],
        ),
        (HangingSite.drop_packets_for_virtual_address, ["find and correct the fault on lb1"]),
    ],
)
async def test_the_repair_comes_between_the_move_and_the_return(
    site: HangingSite, tmp_path: Path, cause_fault: Callable[[HangingSite], None], repair: list[str], preempts: bool
) -> None:
    async with site.open_console(tmp_path) as session:
        site.world.vrrp_election.configure(preempts=preempts)
        cause_fault(site)
        await asyncio.sleep(15)
        follower = CardFollower(session, site.work_on)
        is_repaired = await follower.follow(lambda: site.is_healthy(session), 150)
    assert (follower.steps, follower.refusals, is_repaired) == (["move-address lb1", *repair, "start lb1"], [], True)


@pytest.mark.parametrize("hang", [HangingSite.hang_like_nginx, HangingSite.hang_like_haproxy])
async def test_no_console_starts_a_load_balancer_that_still_hangs(
    site: HangingSite, tmp_path: Path, hang: Callable[[HangingSite], None]
) -> None:
    async with site.open_console(tmp_path / "first") as session:
        await move_address_after(lambda: hang(site), session)
        assert read_step(session) == "restart lb1"
        assert "`restart lb1`" in await read_refusal(session, "start", "lb1")
    await asyncio.sleep(3600)  # the move no longer counts as an attempt
    async with site.open_console(tmp_path / "second") as session:
        assert read_step(session) == "restart lb1"
        assert "`restart lb1`" in await read_refusal(session, "start", "lb1")
        await run_action(session, "restart", "lb1")
        plan = await make_plan(session, "start", "lb1")
    assert (plan.blocking_checks, plan.text_to_type) == ((), None)


@pytest.mark.parametrize("action", ["move-address", "stop"])
async def test_a_test_that_passed_during_the_fault_is_no_evidence(
    site: HangingSite, tmp_path: Path, action: str
) -> None:
    async with site.open_console(tmp_path) as session:
        site.drop_packets_for_virtual_address()
        await asyncio.sleep(15)
        await run_action(session, action, "lb1")
        await asyncio.sleep(20)
        plan = await make_plan(session, "start", "lb1")
    assert (plan.blocking_checks, plan.text_to_type) == ((), "lb1")
    assert plan.impact.summary == "lb1 failed its requests, and has not been seen to work since"


async def test_a_move_during_a_fault_of_the_servers_blames_no_load_balancer(site: HangingSite, tmp_path: Path) -> None:
    async with site.open_console(tmp_path) as session:
        await move_address_after(lambda: site.break_servers("app2"), session)
        assert session.snapshot.find_hold("lb1").fault == ""


async def test_a_firewall_for_all_load_balancers_changes_nothing(site: HangingSite, tmp_path: Path) -> None:
    site.firewalls = {"lb1", "lb2"}
    async with site.open_console(tmp_path) as session:
        assert session.snapshot.findings == ()
        await run_action(session, "move-address", "lb1")
        assert (await make_plan(session, "start", "lb1")).text_to_type is None
        await run_action(session, "start", "lb1")
        assert await wait_until(lambda: not session.snapshot.findings, 30)


async def test_a_firewall_for_one_load_balancer_is_named_with_the_way_on(site: HangingSite, tmp_path: Path) -> None:
    site.firewalls = {"lb2"}
    async with site.open_console(tmp_path) as session:
        assert read_step(session) == "check whether lb2 hangs, or its firewall blocks this console"
        assert "let this console through its firewall" in await read_refusal(session, "move-address", "lb1")
        site.firewalls.clear()
        await run_action(session, "move-address", "lb1")


async def test_a_busy_console_calls_no_load_balancer_silent(
    site: HangingSite, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(StallDetector, "explains_timeout", lambda *_: True)
    site.firewalls = {"lb2"}
    async with site.open_console(tmp_path) as session:
        result = session.snapshot.find_balancer("lb2").failover.standby_result
    assert (result.fault, result.has_passed) == ("", False)


@pytest.mark.parametrize("cause_fault", [HangingSite.hang_like_nginx, HangingSite.drop_packets_for_virtual_address])
async def test_the_verdict_is_never_healthy_while_a_failed_load_balancer_returns(
    site: HangingSite, tmp_path: Path, cause_fault: Callable[[HangingSite], None]
) -> None:
    async with site.open_console(tmp_path) as session:
        await move_address_after(lambda: cause_fault(site), session)
        plan = await make_plan(session, "start", "lb1")
        if plan.blocking_checks:
            site.world.vrrp_election.stopped_hosts.clear()  # by hand
        else:
            start_confirmed(session, plan)
        conditions = set()
        for _ in range(120):
            await asyncio.sleep(0.25)
            conditions.add(assess_cluster(session.snapshot).condition)
    assert Condition.HEALTHY not in conditions


async def test_a_move_does_not_wait_while_all_requests_fail(site: HangingSite, tmp_path: Path) -> None:
    async with site.open_console(tmp_path) as session:
        site.suspend_behind_firewalls()
        site.world.balancers["lb1"].sessions["web", "app1"] = 3
        await asyncio.sleep(15)
        [wait, _] = (await make_plan(session, "move-address", "lb1")).steps
        assert wait.proof.evaluate(session.snapshot, 0.0).is_satisfied


async def test_a_standby_in_maintenance_returns_for_a_hanging_holder(site: HangingSite, tmp_path: Path) -> None:
    async with site.open_console(tmp_path) as session:
        await run_action(session, "move-address", "lb1")
        site.hang_like_nginx("lb2")
        await asyncio.sleep(20)
        assert read_step(session).startswith("start lb1")
