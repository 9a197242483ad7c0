"""Only a member that can return by itself counts for the majority that a lasting stop leaves."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.planning.lasting_stops import grade_later_harm
from console.cluster.fault_tolerance.whatif import SafetyGrade
from console.cluster.layout import ServiceIdentity
from console.cluster.snapshot import ServiceState
from tests.change.engine.runs import read_plan
from tests.change.runbook.shared_machines import open_site

pytestmark = pytest.mark.virtual_time


@pytest.mark.parametrize(("machine_state", "grade"), [("running", "safe"), ("stopped", "degraded")])
async def test_a_member_on_a_stopped_virtual_machine_cannot_return(
    tmp_path: Path, machine_state: str, grade: str
) -> None:
    async with open_site(tmp_path) as session:
        plan = await read_plan(session, "stop", "db2")
        snapshot = session.snapshot
    machine = ServiceIdentity(parts=("pw3",), virtual_machine="pw3")
    changes = {
        "app3": {"service_identity": machine, "service_state": ServiceState(machine_state)},
        "db3": {"service_state": ServiceState.UNKNOWN},
    }
    snapshot = replace(snapshot, nodes=tuple(replace(node, **changes.get(node.name, {})) for node in snapshot.nodes))
    harmless = replace(plan, impact=replace(plan.impact, grade=SafetyGrade.SAFE))
    assert grade_later_harm(snapshot, harmless).impact.grade == grade
