"""A standby is tested before anything relies on it, and an address returns if clients fail after its move."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.operations.balancers.checks import check_standby
from console.change.values.plan import describe_blocking_checks
from console.cluster.findings.console_state import detect_nodes_not_read_yet
from console.cluster.snapshot import Health, ProbeFailure
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.verdict.next_step import suggest_next_step
from console.ports.protocols import ProbeReply
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.change.actions.balancers.pair import make_plan, open_pair, run_action
from tests.change.engine.test_service_guard import send_traffic
from tests.change.memory_session import memory_session
from tests.cluster.pictures import with_balancer
from tests.memory import World
from tests.memory.election import VIRTUAL_ADDRESS
from tests.memory.nodes import MemoryFailover, MemoryProbe

pytestmark = pytest.mark.virtual_time(step_s=0.25)

EXPIRED = ProbeReply(failure=ProbeFailure.EXPIRED, reason="TLS: certificate has expired")
NO_CHAIN = ProbeReply(failure=ProbeFailure.UNREACHED, reason="TLS: unable to get local issuer certificate")
ERROR = ProbeReply(failure=ProbeFailure.ERROR, reason="HTTP 503", status=503)
FORBIDDEN = ProbeReply(reason="HTTP 403", status=403, is_inconclusive=True)
LIMITED = ProbeReply(failure=ProbeFailure.ERROR, reason="HTTP 429", status=429)
SILENT = ProbeReply(failure=ProbeFailure.UNREACHED, reason="no answer within 3 s")
REFUSED = ProbeReply(failure=ProbeFailure.UNREACHED, reason="connection refused")


@asynccontextmanager
async def open_site(folder: Path) -> AsyncIterator[tuple[Session, World]]:
    probe = f'[[probes]]\nname = "site"\nplugin = "memory"\nworld = "{folder.name}"\n'
    async with memory_session(folder, name=folder.name, more=probe, failover=True) as opened:
        yield opened


def damage(world: World, name: str, reply: ProbeReply) -> None:
    world.vrrp_election.replies |= {(name, name): reply, (name, VIRTUAL_ADDRESS): reply}


async def read_refusal(session: Session, action: str, target: str) -> str:
    return describe_blocking_checks((await make_plan(session, action, target)).blocking_checks)


async def run_to_end(session: Session, action: str) -> tuple[Outcome | None, str]:
    run = start_confirmed(session, await make_plan(session, action, "lb1"))
    return await run.wait(), f"{run.events[-1].message}. {run.client_impact.describe()}"


@pytest.mark.parametrize(("action", "has_moved"), [("move-address", True), ("restart", True), ("reload", False)])
async def test_the_result_says_that_a_move_is_not_in_the_count(tmp_path: Path, action: str, has_moved: bool) -> None:
    async with open_site(tmp_path) as (session, _):
        outcome, text = await run_to_end(session, action)
        assert (outcome, "lb1 lost any open connections when" in text) == (Outcome.DONE, has_moved)


async def test_a_faulty_standby_is_not_started_beside_a_holder_that_cannot_be_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    look = MemoryFailover.look

    async def hide_holder(self: MemoryFailover, *, thorough: bool = False) -> FailoverStatus:
        unread = FailoverStatus(node="lb1", addresses=(VIRTUAL_ADDRESS,), reason="no answer")
        return unread if self.name == "lb1" else await look(self)

    monkeypatch.setattr(MemoryFailover, "look", hide_holder)
    async with open_site(tmp_path) as (session, world):
        world.vrrp_election.stopped_hosts.add("lb2")
        damage(world, "lb2", EXPIRED)
        assert "test request to lb2" in await read_refusal(session, "start", "lb2")
        world.kill("lb1")
        await asyncio.sleep(8)
        assert not await read_refusal(session, "start", "lb2")


async def test_an_unchecked_election_and_a_failing_check_only_warn(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    look = MemoryFailover.look

    async def look_partly(self: MemoryFailover, *, thorough: bool = False) -> FailoverStatus:
        return replace(await look(self), unchecked_reason="an old rule")

    monkeypatch.setattr(MemoryFailover, "look", look_partly)
    async with open_site(tmp_path) as (session, world):
        world.vrrp_election.configure("lb2", failing_checks=("haproxy",))
        plan = await make_plan(session, "move-address", "lb1")
        assert [check.actual for check in plan.checks if not check.ok] == ["not checked: an old rule", "haproxy"]
        assert (await run_to_end(session, "move-address"))[0] is Outcome.DONE


async def test_the_address_leaves_a_holder_that_drops_packets(tmp_path: Path) -> None:
    async with open_site(tmp_path) as (session, world):
        world.vrrp_election.configure("lb1", drops_packets=True)
        world.vrrp_election.configure(preempts=False)
        world.vrrp_election.replies["lb1", VIRTUAL_ADDRESS] = SILENT
        await asyncio.sleep(30)
        step = suggest_next_step(session.snapshot.findings[0], session.snapshot)
        assert (step.action, step.target) == ("move-address", "lb1")
        await run_action(session, step.action, step.target)
        assert world.vrrp_election.elect_master_hosts() == ["lb2"]


async def test_an_ordinary_standby_passes(tmp_path: Path) -> None:
    async with open_site(tmp_path) as (session, _):
        checks = (await make_plan(session, "move-address", "lb1")).checks
        assert "test request to lb2" in [check.name for check in checks]
        assert all(check.ok for check in checks)
        outcome, text = await run_to_end(session, "restart")
        assert (outcome, "test request" in text) == (Outcome.DONE, False)


@pytest.mark.parametrize("reply", [EXPIRED, NO_CHAIN, ERROR, FORBIDDEN], ids=lambda reply: reply.reason)
async def test_a_fault_is_found_by_a_plan_and_refuses_it(tmp_path: Path, reply: ProbeReply) -> None:
    async with open_site(tmp_path) as (session, world):
        damage(world, "lb2", reply)
        for action in ("move-address", "stop", "restart"):
            refusal = await read_refusal(session, action, "lb1")
            assert f"test request to lb2: {reply.reason}" in refusal
        assert "`restart lb2`" in refusal
        assert not await read_refusal(session, "restart", "lb2")
        world.supports_live_resize = False
        resize = await make_plan(session, "resize", "lb1", cpus=4)
        assert reply.reason in describe_blocking_checks(resize.blocking_checks)


@pytest.mark.thorough
async def test_a_proved_fault_keeps_its_fix_when_it_only_warns(tmp_path: Path) -> None:
    async with open_site(tmp_path) as (session, world):
        damage(world, "lb2", EXPIRED)
        await make_plan(session, "stop", "lb1")
        [check] = check_standby(with_balancer(session.snapshot, "lb1", health=Health.DOWN), "lb2")
    assert (check.result, check.fix) == ("warning", "correct that on lb2, then run `reload lb2` or `restart lb2`")


@pytest.mark.thorough
async def test_a_fault_is_a_finding_until_its_repair(tmp_path: Path) -> None:
    async with open_site(tmp_path) as (session, world):
        await asyncio.sleep(20)
        damage(world, "lb2", EXPIRED)
        await asyncio.sleep(40)
        assert [finding.key for finding in session.snapshot.findings] == [("standby-failing", "lb2")]
        assert session.snapshot.fault_tolerance.balancers == 0
        world.vrrp_election.replies.clear()
        await asyncio.sleep(8)
        assert (session.snapshot.findings, session.snapshot.fault_tolerance.balancers) == ((), 1)


@pytest.mark.parametrize("slow_host", ["lb1", "lb2"])
async def test_a_slow_answer_hides_no_fault(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, slow_host: str) -> None:
    look_at = MemoryProbe.look_at
    timeouts = {slow_host: SILENT, VIRTUAL_ADDRESS: SILENT}

    async def time_out_once(probe: MemoryProbe, address: str) -> ProbeReply:
        return timeouts.pop(address, None) or await look_at(probe, address)

    async with open_site(tmp_path) as (session, world):
        damage(world, "lb2", EXPIRED)
        monkeypatch.setattr(MemoryProbe, "look_at", time_out_once)
        snapshot = await session.poller.read_standbys()
        assert slow_host not in timeouts
        assert ("standby-failing", "lb2") in [finding.key for finding in snapshot.findings]


async def test_silence_is_no_fault_if_another_probe_succeeds_there(tmp_path: Path) -> None:
    site = f'[[probes]]\nname = "site"\nplugin = "memory"\nworld = "{tmp_path.name}"\n'
    own = site.replace('"site"', '"own"') + 'balancer = "lb2"\n'
    async with memory_session(tmp_path, name=tmp_path.name, more=site + own, failover=True) as (session, world):
        world.vrrp_election.replies["lb2", "lb2"] = SILENT
        assert not await read_refusal(session, "move-address", "lb1")


async def test_a_standby_that_is_read_late_is_still_tested(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    look = MemoryFailover.look
    is_slow = True

    async def look_unless_slow(plugin: MemoryFailover, *, thorough: bool = False) -> object:
        if is_slow:
            raise TimeoutError
        return await look(plugin, thorough=thorough)

    monkeypatch.setattr(MemoryFailover, "look", look_unless_slow)
    async with open_site(tmp_path) as (session, world):
        damage(world, "lb2", EXPIRED)
        is_slow = False
        assert ("standby-failing", "lb2") in [finding.key for finding in (await session.refresh()).findings]


async def test_check_does_not_pass_before_the_standbys_are_tested(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(MemoryFailover, "list_listeners", lambda *_: asyncio.sleep(25))
    async with open_site(tmp_path) as (session, _):
        [finding] = detect_nodes_not_read_yet(session.snapshot)
        assert "lb1 and lb2 is unknown" in finding.message


async def test_a_fault_after_the_confirmation_refuses_the_run(tmp_path: Path) -> None:
    async with open_site(tmp_path) as (session, world):
        plan = await make_plan(session, "stop", "lb1")
        damage(world, "lb2", EXPIRED)
        assert (await start_confirmed(session, plan).wait(), world.command_log) == (Outcome.REFUSED, [])


@pytest.mark.parametrize(
    ("replies", "listeners", "result", "text"),
    [
        ({"lb2": REFUSED}, {"lb2": (VIRTUAL_ADDRESS,)}, "warning", "only on the virtual address"),
        ({"lb2": NO_CHAIN}, {"lb2": (VIRTUAL_ADDRESS, "192.0.2.2")}, "warning", "only on the virtual address"),
        ({"lb2": SILENT}, {}, "failed", "no answer within 3 s"),
        ({"lb2": SILENT}, {"lb2": (VIRTUAL_ADDRESS,)}, "warning", "only on the virtual address"),
        ({"lb1": SILENT, "lb2": SILENT}, {}, "warning", "this console cannot reach"),
        ({"lb1": ERROR, "lb2": SILENT}, {}, "warning", "this console cannot reach"),
        ({"lb2": REFUSED}, {}, "warning", "this console cannot reach"),
        ({"lb2": LIMITED}, {}, "warning", "HTTP 429"),
        ({"lb1": NO_CHAIN, "lb2": NO_CHAIN}, {}, "warning", "no other load balancer does better"),
        ({"lb1": REFUSED, "lb2": EXPIRED}, {"lb1": (VIRTUAL_ADDRESS,)}, "failed", "expired"),
        ({"lb2": REFUSED}, {"lb2": ()}, "failed", "nothing listens on port 443"),
        ({}, {"lb2": ("192.0.2.2",)}, "failed", "nothing listens on port 443"),
        ({"lb1": NO_CHAIN}, {}, "ok", "answered"),
    ],
)
async def test_only_what_clients_would_meet_is_a_fault(
    tmp_path: Path, replies: dict[str, ProbeReply], listeners: dict[str, tuple[str, ...]], result: str, text: str
) -> None:
    async with open_site(tmp_path) as (session, world):
        world.vrrp_election.replies |= {(name, name): reply for name, reply in replies.items()}
        world.vrrp_election.listeners |= listeners
        [check] = (c for c in (await make_plan(session, "stop", "lb1")).checks if c.name == "test request to lb2")
        assert (check.result, text in check.actual) == (result, True)
        assert bool(session.poller.snapshot().findings) == (result == "failed")
        assert result != "warning" or check.fix == "check the certificate and the answer of lb2 yourself"


@pytest.mark.thorough
@pytest.mark.parametrize("preempts", [True, False])
async def test_the_address_leaves_a_faulty_holder_until_its_repair(tmp_path: Path, preempts: bool) -> None:
    async with open_site(tmp_path) as (session, world):
        world.vrrp_election.configure(preempts=preempts)
        damage(world, "lb1", EXPIRED)
        await asyncio.sleep(6)
        step = suggest_next_step(session.snapshot.findings[0], session.snapshot)
        await run_action(session, step.action, step.target)
        assert world.vrrp_election.elect_master_hosts() == ["lb2"]
        assert "test request to lb1: TLS" in await read_refusal(session, "start", "lb1")
        assert session.snapshot.findings[0].code == "standby-failing"
        world.vrrp_election.replies.clear()
        await run_action(session, "start", "lb1")


@pytest.mark.parametrize(("action", "preempts", "reply"), [("stop", True, EXPIRED), ("move-address", False, SILENT)])
async def test_the_address_returns_if_clients_fail(
    tmp_path: Path, action: str, preempts: bool, reply: ProbeReply
) -> None:
    async with open_site(tmp_path) as (session, world):
        election = world.vrrp_election
        election.configure(preempts=preempts)
        election.replies["lb2", VIRTUAL_ADDRESS] = reply
        outcome, text = await run_to_end(session, action)
        assert (outcome, election.elect_master_hosts(), election.stopped_hosts) == (Outcome.FAILED, ["lb1"], set())
        assert f"clients failed after step 2 (site: {reply.reason})" in text
        assert "test requests to the site failed" in text
        assert ("lb2: stop failover" in world.command_log) != preempts
        assert "lb1: systemctl stop lb1" not in world.command_log


@pytest.mark.thorough
@pytest.mark.parametrize(("address", "text"), [("lb1", "test request to lb1"), (VIRTUAL_ADDRESS, "clients failed")])
async def test_a_load_balancer_that_restarts_with_a_fault_stays_out(tmp_path: Path, address: str, text: str) -> None:
    async with open_site(tmp_path) as (session, world):
        world.service_start_stop_delay_s = 1.0
        running = asyncio.ensure_future(run_to_end(session, "restart"))
        assert await wait_until(lambda: "lb1" in world.stopped_nodes, 60)
        world.vrrp_election.replies["lb1", address] = EXPIRED
        outcome, message = await running
        assert (outcome, text in message) == (Outcome.PARTIAL, True)
        assert (world.vrrp_election.elect_master_hosts(), world.stopped_nodes) == (["lb2"], set())
        world.vrrp_election.replies.clear()
        await run_action(session, "reload", "lb1")
        await run_action(session, "start", "lb1")
        assert world.vrrp_election.elect_master_hosts() == ["lb1"]


@pytest.mark.thorough
@pytest.mark.parametrize(("reply", "outcome"), [(SILENT, Outcome.DONE), (NO_CHAIN, Outcome.FAILED)])
async def test_served_clients_outweigh_only_a_missing_answer(
    tmp_path: Path, reply: ProbeReply, outcome: Outcome
) -> None:
    async with open_site(tmp_path) as (session, world), send_traffic(session, world, lambda _: False):
        world.vrrp_election.replies["lb2", VIRTUAL_ADDRESS] = reply
        assert (await run_to_end(session, "move-address"))[0] is outcome


@pytest.mark.thorough
async def test_without_probes_counted_errors_return_the_address(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as (session, world):
        election = world.vrrp_election
        async with send_traffic(session, world, lambda _: election.master_host == "lb2"):
            outcome, text = await run_to_end(session, "move-address")
        assert (outcome, "the new holder counts errors" in text, election.master_host) == (Outcome.FAILED, True, "lb1")


@pytest.mark.thorough
async def test_the_errors_of_test_requests_are_no_outage_even_after_the_repair(tmp_path: Path) -> None:
    async with open_site(tmp_path) as (session, world):
        standby = world.balancers["lb2"]
        damage(world, "lb2", ERROR)
        await session.refresh("lb2")
        for second in range(20):
            if second < 8:
                standby.requests["web", "app1"] += 1
                standby.errors["web", "app1"] += 1
            elif second == 8:
                world.vrrp_election.replies.clear()
                await session.refresh("lb2")
            await asyncio.sleep(1)
            assert {finding.code for finding in session.snapshot.findings} <= {"standby-failing"}


@pytest.mark.parametrize(("has_old_connections", "grade", "step_count"), [(False, "safe", 1), (True, "degraded", 2)])
async def test_an_address_leaves_at_once_if_no_client_accepts_its_holder(
    tmp_path: Path, has_old_connections: bool, grade: str, step_count: int
) -> None:
    async with open_site(tmp_path) as (session, world):
        damage(world, "lb1", NO_CHAIN)
        for _ in range(10):
            world.add_requests("app1", int(has_old_connections), 0)
            await asyncio.sleep(1)
        plan = await make_plan(session, "move-address", "lb1")
        assert (plan.impact.grade, len(plan.steps)) == (grade, step_count)
