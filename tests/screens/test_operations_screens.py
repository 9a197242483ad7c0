"""From the dashboard to the end of a slow query, and to the release of a backup lock."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.engine.run import Confirmation
from console.change.values.events import Event, EventKind
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import Health
from console.cluster.snapshot.questions import (
    BackupLock,
    Inspection,
    InspectionRequest,
    InspectionTopic,
    OperationSearch,
)
from tests.cluster.pictures import AT, calm, with_member
from tests.cluster.running import SLOW_QUERY, WRITE
from tests.memory import WORLDS_BY_NAME, World
from tests.screens.approved import Gallery
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.thorough

SCREENS = (
    *("operations", "plan-end-operation", "progress-end-operation"),
    *("operations-backup-lock", "plan-release-backup-lock"),
)
INSPECTIONS = (
    Inspection(
        request=InspectionRequest(InspectionTopic.OPERATION, "db1", operation=SLOW_QUERY.id),
        answer=OperationSearch(SLOW_QUERY),
    ),
    Inspection(request=InspectionRequest(InspectionTopic.BACKUP_LOCK, "db1"), answer=BackupLock("first")),
)


@pytest.mark.parametrize("name", SCREENS)
async def test_the_flow(name: str, as_approved: Gallery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(WORLDS_BY_NAME, "still", world := World())
    world.operations["db1"] = [SLOW_QUERY, WRITE]
    if is_locked := name.endswith("lock"):
        world.backup_locked_members, world.health["db3"] = {"db1"}, Health.UNKNOWN
    snapshot = replace(with_member(calm(), "db1", backup_lock=is_locked), inspections=INSPECTIONS)
    session = StillSession(assess_snapshot(snapshot))

    async def before(pilot: Driver) -> None:
        await pilot.press("o")
        await pilot.see("COLLSCAN")
        if name.startswith("plan"):
            await pilot.press("enter")
        elif name.startswith("progress"):
            run = session.start(session.make_plan("end-operation", "db1", {"id": SLOW_QUERY.id}), Confirmation("slow"))
            [step] = run.plan.steps
            for kind, message in (
                (EventKind.STEP_STARTED, step.description),
                (EventKind.STEP_VERIFIED, step.proof.description),
            ):
                run.events.append(Event(at=AT, run_id=run.id, kind=kind, step=1, message=message))
            await pilot.press("escape", "R")

    await as_approved(console_on(session, tmp_path), name, before)
