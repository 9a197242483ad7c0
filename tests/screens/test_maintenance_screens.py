"""From the finding of a stale member to its resync, and the plans of the other maintenance actions."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.engine.run import Confirmation
from console.change.operations.maintenance.data_proofs import MemberResynced
from console.change.values.events import Event, EventKind
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import MemberState, ServiceState, Snapshot, SyncProgress
from console.cluster.snapshot.inspection import OldDataState
from console.cluster.snapshot.questions import Inspection, InspectionRequest, InspectionTopic
from tests.cluster.pictures import AT, calm, with_member
from tests.memory.member_files import DEFAULT_DATA_DIRECTORY, DEFAULT_OPLOG, GIB, RENEWED_CERTIFICATE
from tests.screens.approved import Gallery
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.thorough

SCREENS = ("plan-resync", "progress-resync", "plan-delete-old-data", "plan-resize-oplog", "plan-rotate-certificates")


def make_snapshot(old_data: OldDataState, **db3: object) -> Snapshot:
    snapshot = with_member(calm(), "db3", data_bytes=2 * GIB, disk_bytes=100 * GIB, disk_used_bytes=20 * GIB, **db3)
    certificate = replace(RENEWED_CERTIFICATE, defects=("it is not for db3, but for db2",))
    facts = {
        InspectionTopic.DATA: replace(DEFAULT_DATA_DIRECTORY, old_data_state=old_data),
        InspectionTopic.OPLOG: DEFAULT_OPLOG,
        InspectionTopic.CERTIFICATE: certificate,
    }
    requests = [InspectionRequest(topic, "db3") for topic in InspectionTopic if topic is not InspectionTopic.STOP]
    inspections = tuple(Inspection(request=request, answer=facts.get(request.topic)) for request in requests)
    nodes = tuple(replace(node, has_service=True, service_state=ServiceState.RUNNING) for node in snapshot.nodes)
    return assess_snapshot(replace(snapshot, nodes=nodes, inspections=inspections))


def start_sync(session: StillSession) -> None:
    """Start the run, with the events up to the middle of its last step."""
    run = session.start(session.make_plan("resync", "db3"), Confirmation("too stale"))
    progress = SyncProgress(copied_bytes=GIB, total_bytes=2 * GIB, remaining_s=50, bytes_per_s=GIB / 45)
    syncing = make_snapshot(OldDataState.MOVED, state=MemberState.STARTUP2, progress=progress)
    events = [(EventKind.STEP_VERIFIED, step.proof.description) for step in run.plan.steps[:-1]]
    events.append((EventKind.STEP_STARTED, MemberResynced("db3").evaluate(syncing, 5).message))
    for step, (kind, message) in enumerate(events, 1):
        run.events.append(Event(at=AT.replace(second=step), run_id=run.id, kind=kind, step=step, message=message))


@pytest.mark.parametrize("name", SCREENS[:2])
async def test_the_finding_leads_to_the_resync(name: str, as_approved: Gallery, tmp_path: Path) -> None:
    session = StillSession(make_snapshot(OldDataState.NONE, too_stale=True, state=MemberState.RECOVERING))

    async def before(pilot: Driver) -> None:
        await pilot.press("f", "enter")
        await pilot.pause()
        if name == "progress-resync":
            start_sync(session)
            await pilot.press("escape", "escape", "R")

    await as_approved(console_on(session, tmp_path), name, before)


@pytest.mark.parametrize("name", SCREENS[2:])
async def test_the_plan_is_as_approved(name: str, as_approved: Gallery, tmp_path: Path) -> None:
    async def before(pilot: Driver) -> None:
        pilot.app.navigator.open_plan(name.removeprefix("plan-"), "db3", {"hours": "72"} if "oplog" in name else {})

    await as_approved(console_on(StillSession(make_snapshot(OldDataState.MOVED)), tmp_path), name, before)
