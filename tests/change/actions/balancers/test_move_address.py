"""`move-address`, and the findings on virtual addresses."""

import asyncio
from pathlib import Path

import pytest

from console.change.values.plan import PlanError, describe_blocking_checks
from console.cluster.incidents.tracker import IncidentTracker
from console.cluster.snapshot import Admin, SuccessState
from console.cluster.verdict.next_step import suggest_next_step
from tests.change.actions.balancers.pair import make_plan, open_pair, run_action
from tests.change.cases.move_address import Fault, configure
from tests.change.memory_session import memory_session
from tests.memory import World

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.5)]


def split(world: World) -> None:
    world.vrrp_election.is_partitioned = True


@pytest.mark.parametrize("action", ["move-address", "stop", "restart"])
@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        (configure("lb2", can_become_master=False), "on lb2: fault"),
        (configure("lb2", drops_packets=True), "lb2 cannot serve the clients: it drops packets"),
        (lambda world: world.vrrp_election.stopped_hosts.add("lb2"), "run `start lb2` first"),
        (lambda world: world.kill("lb2"), "lb2 cannot serve the clients: down"),
        (lambda world: world.balancers["lb1"].admin_states.update({("web", "app2"): Admin.MAINT}), "`maint app2`"),
        (lambda world: (lb := world.balancers["lb2"]).weights.update(dict.fromkeys(lb.weights, 0)), "no server of app"),
        (split, "lb1 and lb2 (expected: exactly one; repair the network"),
    ],
)
async def test_the_other_host_is_checked(tmp_path: Path, action: str, fault: Fault, expected: str) -> None:
    async with open_pair(tmp_path) as (session, world):
        fault(world)
        assert expected in describe_blocking_checks((await make_plan(session, action, "lb1")).blocking_checks)


async def test_a_standby_that_drops_packets_can_be_restarted(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as (session, world):
        world.vrrp_election.configure("lb2", drops_packets=True)
        assert "`restart lb2`" in describe_blocking_checks((await make_plan(session, "stop", "lb1")).blocking_checks)
        await run_action(session, "restart", "lb2")
        assert "lb2: start failover" in world.command_log


async def test_the_plan_announces_broken_requests(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as (session, _):
        plan = await make_plan(session, "move-address", "lb1")
        assert (plan.text_to_type, "requests in flight break" in plan.impact.summary) == ("lb1", True)
        assert not (await make_plan(session, "move-address", "lb2")).steps


@pytest.mark.parametrize(("target", "expected"), [("lb1", "add `failover`"), ("app1", "no load balancer 'app1'")])
async def test_a_wrong_target_gives_no_plan(tmp_path: Path, target: str, expected: str) -> None:
    async with memory_session(tmp_path) as (session, _):
        with pytest.raises(PlanError, match=expected):
            session.make_plan("move-address", target)


@pytest.mark.parametrize(
    "fault", [lambda world: world.kill("lb1"), lambda world: world.vrrp_election.stopped_hosts.update(world.balancers)]
)
async def test_the_next_step_ends_the_outage(tmp_path: Path, fault: Fault) -> None:
    async with open_pair(tmp_path) as (session, world):
        fault(world)
        await asyncio.sleep(8)
        snapshot = session.snapshot
        assert snapshot.availability.requests.result is SuccessState.NO
        assert snapshot.findings[0].code in ("address-holder-down", "address-without-holder")
        step = suggest_next_step(snapshot.findings[0], snapshot)
        await run_action(session, step.action, step.target)
        assert world.is_up(*world.vrrp_election.elect_master_hosts())
        assert not session.snapshot.availability.requests.is_failing


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        (configure(check_weights=(-51,)), ""),
        (configure(check_weights=(51,)), ""),
        (configure(preempts=False), ""),
        (split, "lb1 and lb2 have 192.0.2.100 at the same time"),
        (configure("lb2", can_become_master=False), "lb2 cannot take over"),
        (configure(check_weights=()), "lb1 and lb2 keep it if the load balancer stops"),
        (configure(check_weights=(), has_reversed_check=True), "a failed check raises the priority"),
        (configure(check_weights=(-100,), preempts=False), "no effect with nopreempt"),
        (configure(check_weights=(2,)), "falls only to 150, not below 102"),
        (configure("lb2", failing_checks=("haproxy",)), "on lb2 fails its check haproxy"),
        (configure("lb2", drops_packets=True), "lb2 drops the packets of clients"),
        (configure("lb2", router_id=52), "router IDs differ"),
        (configure("lb2", addresses=("192.0.2.7",)), "not in the configuration of memory on lb2"),
    ],
)
async def test_findings(tmp_path: Path, fault: Fault, expected: str) -> None:
    async with open_pair(tmp_path) as (session, world):
        fault(world)
        await asyncio.sleep(8)
        assert [expected in finding.message for finding in session.snapshot.findings] == [True] * bool(expected)


async def test_reads_from_before_and_after_a_move_raise_no_alarm(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as (session, world):
        for priority in (200, 100) * 2:
            world.vrrp_election.configure("lb2", priority=priority)
            for _ in range(10):
                await asyncio.sleep(0.5)
                assert not session.snapshot.findings


async def test_an_incident_is_named_after_the_lost_address(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as (session, world):
        tracker = IncidentTracker()
        tracker.update(session.snapshot)
        world.vrrp_election.stopped_hosts.update(world.balancers)
        for _ in range(15):
            await asyncio.sleep(1)
            tracker.update(session.snapshot)
        assert [incident.cause.code for incident in tracker.incidents] == ["address-without-holder"]


async def test_the_stop_is_recorded_until_the_start(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as (session, _):
        await run_action(session, "move-address", "lb1")
        snapshot = await session.refresh("lb1")
        stop, [finding] = snapshot.find_planned_stop("lb1"), snapshot.findings
        assert stop
        assert finding.code == "failover-unavailable"
        assert stop.describe(snapshot.at) in finding.message
        assert suggest_next_step(finding, snapshot).label == (
            f"wait until the work on lb1 is done ({stop.owner}: {stop.reason}), then start it"
        )
        await run_action(session, "start", "lb1")
        assert (await session.refresh("lb1")).holds == ()


async def test_a_failing_check_is_a_finding_on_its_host(tmp_path: Path) -> None:
    async with open_pair(tmp_path) as (session, world):
        configure("lb2", failing_checks=("haproxy",))(world)
        findings = (await session.refresh("lb2")).findings
        assert ("failover-check-failing", "lb2") in [finding.key for finding in findings]
