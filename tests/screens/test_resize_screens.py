"""From the finding of a full disk to its plan, and a live resize in which the cache follows the memory."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import Size, Snapshot
from console.cluster.snapshot.questions import Inspection, InspectionRequest, InspectionTopic
from tests.cluster.pictures import calm, with_member, with_node
from tests.memory.member_files import DEFAULT_CACHE, DEFAULT_DISK, GIB
from tests.screens.approved import Gallery
from tests.tui.driver import Driver
from tests.tui.fakes import StillSession, console_on

pytestmark = pytest.mark.thorough

SCREENS = {"plan-resize-disk": (*["tab"] * 3, *"200GiB"), "plan-resize-cache": tuple("8GiB")}


def make_snapshot() -> Snapshot:
    usage = {"disk_bytes": 100 * GIB, "disk_used_bytes": 94 * GIB}
    snapshot, size = with_member(calm(), "db3", cache_bytes=8 * GIB, **usage), Size(cpus=8.0, memory_bytes=16 * GIB)
    snapshot = with_node(
        snapshot, "db3", size=size, can_resize_live=True, has_disk_config=True, disk_usage_is_for_data_dir=True, **usage
    )
    facts = {
        InspectionTopic.CACHE: replace(DEFAULT_CACHE, size_bytes=8 * GIB, configured_bytes=8 * GIB),
        InspectionTopic.DISK: replace(DEFAULT_DISK, used_bytes=94 * GIB),
    }
    inspections = tuple(
        Inspection(request=InspectionRequest(topic, "db3"), answer=facts.get(topic)) for topic in InspectionTopic
    )
    return assess_snapshot(replace(snapshot, inspections=inspections))


@pytest.mark.parametrize("name", SCREENS)
async def test_the_finding_leads_to_the_form(name: str, as_approved: Gallery, tmp_path: Path) -> None:
    async def before(pilot: Driver) -> None:
        await pilot.press("f", "enter")
        await pilot.pause()
        await pilot.press(*SCREENS[name])

    await as_approved(console_on(StillSession(make_snapshot()), tmp_path), name, before)
