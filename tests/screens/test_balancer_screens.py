"""From the finding of a holder whose load balancer is down to the move, and the other plans for load balancers."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.engine.run import Confirmation
from console.change.values.events import Event, EventKind
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.prediction import simulate_node_stopped, simulate_server_in_maint
from console.cluster.snapshot import ServiceState, Snapshot
from console.cluster.snapshot.failover import FailoverStatus, StandbyResult
from console.cluster.snapshot.questions import Inspection, InspectionRequest, InspectionTopic
from console.ports.plugins import Context
from plugins.keepalived import Keepalived
from tests.cluster.pictures import AT, BACKENDS, calm, with_backend, with_balancer
from tests.memory.election import VIRTUAL_ADDRESS, VrrpElection
from tests.screens.approved import Gallery
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.thorough

FLOW = ("dashboard-holder-down", "plan-move-address", "progress-move-address")
PLANS = ("plan-restart-balancer", "plan-reload-balancer", "plan-reload-holder")
SCREENS = (*FLOW, *PLANS)


def make_session(snapshot: Snapshot, stopped: str = "") -> StillSession:
    for name, router in VrrpElection().routers.items():
        host = FailoverStatus(
            node=name, program="keepalived", state=ServiceState.RUNNING, starts_at_boot=True, age_s=0.5
        )
        host = replace(
            host, addresses=(VIRTUAL_ADDRESS,), held_addresses=(VIRTUAL_ADDRESS,) * (name == "lb1"), routers=(router,)
        )
        host = replace(host, standby_result=StandbyResult(node=name, age_s=0.5))
        snapshot = with_balancer(snapshot, name, failover=host, reason="connection refused" * (name == stopped))
    nodes = tuple(replace(node, has_service=True, service_state=ServiceState.RUNNING) for node in snapshot.nodes)
    inspection = Inspection(request=InspectionRequest(InspectionTopic.RELOAD, "lb1"), age_s=0.5)
    session = StillSession(
        assess_snapshot(simulate_node_stopped(replace(snapshot, nodes=nodes, inspections=(inspection,)), stopped))
    )
    plugin = Keepalived(
        Keepalived.Settings(addresses=[VIRTUAL_ADDRESS]), Context(name="lb1", shells=session.plugins.shells)
    )
    session.plugins = replace(session.plugins, failover_plugins={"lb1": plugin})
    return session


@pytest.mark.parametrize("name", FLOW)
async def test_the_finding_leads_to_the_move(name: str, as_approved: Gallery, tmp_path: Path) -> None:
    session = make_session(calm(), stopped="lb1")

    async def before(pilot: Driver) -> None:
        if name != FLOW[0]:
            await pilot.press("f", "enter")
            await pilot.pause()
        if name == FLOW[2]:
            run = session.start(session.make_plan("move-address", "lb1"), Confirmation("lb1 is down"))
            run.events.append(
                Event(
                    at=AT, run_id=run.id, kind=EventKind.STEP_VERIFIED, step=1, message=f"lb2 holds {VIRTUAL_ADDRESS}"
                )
            )
            await pilot.press("escape", "escape", "R")

    await as_approved(console_on(session, tmp_path), name, before)


@pytest.mark.parametrize("name", PLANS)
async def test_the_plan_is_as_approved(name: str, as_approved: Gallery, tmp_path: Path) -> None:
    async def before(pilot: Driver) -> None:
        pilot.app.navigator.open_plan(name.split("-")[1], "lb1", {})

    snapshot = calm() if name.endswith("holder") else simulate_server_in_maint(calm(), "app2")
    if name == "plan-reload-balancer":  # only then must the address move
        for backend in BACKENDS:
            snapshot = with_backend(snapshot, "lb1", backend, refuses_lines="this user has no write permission")
    await as_approved(console_on(make_session(snapshot), tmp_path), name, before)
