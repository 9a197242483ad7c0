"""What holds and present faults keep from the webhook."""

import asyncio
from datetime import timedelta
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import ServiceState, Snapshot
from console.cluster.snapshot.inspection import Verification
from console.session import Session
from console.watch.recording.readiness_events import ReadinessChanges
from tests.change.engine.runs import finish, start_as_person
from tests.change.memory_session import open_cluster_file
from tests.change.sharing.colleagues import CLUSTER
from tests.cluster.pictures import calm
from tests.cluster.readiness.sites import ADDRESS, BAD_FILE, with_address, with_reports
from tests.memory import cluster_file, world

pytestmark = pytest.mark.virtual_time(step_s=0.5)

THREE_RACKS = cluster_file(CLUSTER, failover=True)
TWO_RACKS = THREE_RACKS.replace("rack-c", "rack-b")


async def list_reported(session: Session) -> list[tuple[str, str]]:
    changes = ReadinessChanges()
    reported = []
    await session.refresh()
    await session.readiness.test_all()
    for _ in range(6):
        reported += [finding.key for _, finding in changes.list_changes(await session.refresh())]
        await asyncio.sleep(20)
    return reported


def list_events(*snapshots: Snapshot) -> list[tuple[str, str]]:
    """Each state lasts for two minutes."""
    changes = ReadinessChanges()
    timed = (
        replace(each, at=each.at + timedelta(minutes=2 * n + m)) for n, each in enumerate(snapshots) for m in (0, 1)
    )
    return [(phase, finding.subject) for snapshot in timed for phase, finding in changes.list_changes(snapshot)]


@pytest.mark.parametrize("has_hold", [False, True], ids=["control", "one-drained-server"])
async def test_a_hold_does_not_silence_the_webhook_for_other_tiers(tmp_path: Path, has_hold: bool) -> None:
    """Two of the three members are in one rack."""
    async with open_cluster_file(tmp_path, TWO_RACKS) as session:
        if has_hold:
            await finish(await start_as_person(session, "drain", "app3"))
        assert ("takeover-fails", "rack-b") in await list_reported(session)


async def test_a_failed_server_does_not_silence_the_webhook_for_other_tiers(tmp_path: Path) -> None:
    async with open_cluster_file(tmp_path, TWO_RACKS) as session:
        world(CLUSTER).stopped_nodes.add("app3")
        assert ("takeover-fails", "rack-b") in await list_reported(session)


@pytest.mark.parametrize("targets", [["app2", "app3"], ["db3"], ["lb2"]])
async def test_a_hold_excuses_its_own_tier(tmp_path: Path, targets: list[str]) -> None:
    async with open_cluster_file(tmp_path, THREE_RACKS) as session:
        for target in targets:
            await finish(await start_as_person(session, "stop", target))
        assert await list_reported(session) == []


def test_a_further_fault_of_the_same_node_is_reported() -> None:
    one = with_reports(calm(), lb2={"configuration": BAD_FILE})
    two = with_reports(calm(), lb2={"configuration": BAD_FILE, "certificate": Verification(False, "it has expired")})
    assert list_events(one, two, one) == [("failed", "lb2"), ("failed", "lb2")]


def test_a_fault_is_not_cleared_while_its_host_cannot_be_read() -> None:
    faulty = assess_snapshot(with_address(calm(), starts_at_boot=False))
    unread = assess_snapshot(with_address(calm(), state=ServiceState.UNKNOWN, reason="no answer"))
    assert list_events(faulty, unread) == [("failed", ADDRESS)]
    assert list_events(faulty, unread, assess_snapshot(with_address(calm())))[1:] == [("cleared", ADDRESS)]
