"""Only a member that can return by itself counts for the majority that a lasting stop leaves."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.cluster.layout import ServiceIdentity
from console.cluster.prediction import replace_member
from console.cluster.site_model.readings import State
from console.cluster.site_model.site import read_site
from console.cluster.snapshot import Health, ServiceState
from tests.change.runbook.shared_machines import open_site

pytestmark = pytest.mark.virtual_time


@pytest.mark.parametrize(("machine_state", "state"), [("running", State.DOWN), ("stopped", State.STOPPED)])
async def test_a_member_on_a_stopped_virtual_machine_cannot_return(
    tmp_path: Path, machine_state: str, state: State
) -> None:
    async with open_site(tmp_path) as session:
        await session.refresh()
        snapshot = replace_member(session.snapshot, "db3", health=Health.DOWN, seen_by=())
    machine = ServiceIdentity(parts=("pw3",), virtual_machine="pw3")
    changes = {
        "app3": {"service_identity": machine, "service_state": ServiceState(machine_state)},
        "db3": {"service_state": ServiceState.UNKNOWN},
    }
    snapshot = replace(snapshot, nodes=tuple(replace(node, **changes.get(node.name, {})) for node in snapshot.nodes))
    assert read_site(snapshot).members["db3"].state is state
