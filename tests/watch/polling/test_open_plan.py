"""A plan that stays open is read as often as its checks demand, and no more often."""

import asyncio
import time
from collections.abc import AsyncIterator
from itertools import pairwise

import pytest

from console.base.values.freshness import MAX_OBSERVATION_AGE_S, MAX_SPARE_MEMBER_AGE_S
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Health, SpareMember
from console.cluster.snapshot.questions import ExtraReads
from console.cluster.views import MemberView, SpareView
from console.config.clusterfile import WatchTable
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.polling.members import MEMBER_POLL_INTERVAL_S
from console.watch.polling.pace import RECENT_CHANGE_WINDOW_S
from console.watch.polling.polling import Poller
from console.watch.polling.source import MIN_SPARE_POLL_INTERVAL_S
from tests.watch.polling.test_polling import LAYOUT, ReplicaSet

pytestmark = pytest.mark.virtual_time

PERIOD_S = 60


class TimedReplicaSet(ReplicaSet):
    """A replica set with a spare member. It notes when each read began."""

    spares = ("db4",)

    def __init__(self) -> None:
        super().__init__()
        self.read_duration_s = 0.0
        self.spare_health = Health.UP
        self.member_reads_s: list[float] = []
        self.spare_reads_s: list[float] = []

    async def look(self) -> tuple[MemberView, ...]:
        self.member_reads_s.append(time.monotonic())
        await asyncio.sleep(self.read_duration_s)
        return ()

    async def look_at_spare(self, name: str) -> SpareView:
        self.spare_reads_s.append(time.monotonic())
        await asyncio.sleep(self.read_duration_s)
        return SpareView(itself=SpareMember(name=name, address="10.0.0.4:27017", health=self.spare_health))


@pytest.fixture
def replica_set() -> TimedReplicaSet:
    return TimedReplicaSet()


@pytest.fixture
async def poller(replica_set: TimedReplicaSet) -> AsyncIterator[Poller]:
    plugins = PluginInstances(balancers={}, shell_name_by_node={}, replica_set=replica_set)
    async with Poller(plugins, ObservationStore(LAYOUT), WatchTable()) as poller:
        yield poller


async def keep_plan_open(poller: Poller, replica_set: TimedReplicaSet) -> None:
    """Only the reads of the last PERIOD_S stay noted."""
    for seconds in (2 * int(RECENT_CHANGE_WINDOW_S), PERIOD_S):
        replica_set.member_reads_s.clear()
        replica_set.spare_reads_s.clear()
        for _ in range(seconds):
            poller.record_planning("db4")
            await asyncio.sleep(1)


def find_longest_gap_s(reads_s: list[float]) -> float:
    return max(later - earlier for earlier, later in pairwise(reads_s))


async def test_nothing_is_read_more_than_twice_within_its_maximum_age(
    poller: Poller, replica_set: TimedReplicaSet
) -> None:
    await keep_plan_open(poller, replica_set)
    assert len(replica_set.member_reads_s) <= 2 * PERIOD_S / MAX_OBSERVATION_AGE_S
    assert len(replica_set.spare_reads_s) <= 2 * PERIOD_S / MAX_SPARE_MEMBER_AGE_S


@pytest.mark.parametrize("read_duration_s", [0.0, 0.5, 1.5, 2.4])
async def test_nothing_gets_too_old_for_a_check(
    poller: Poller, replica_set: TimedReplicaSet, read_duration_s: float
) -> None:
    replica_set.read_duration_s = read_duration_s
    await keep_plan_open(poller, replica_set)
    assert find_longest_gap_s(replica_set.member_reads_s) + read_duration_s < MAX_OBSERVATION_AGE_S
    assert find_longest_gap_s(replica_set.spare_reads_s) + read_duration_s < MAX_SPARE_MEMBER_AGE_S


async def test_a_source_without_an_answer_is_read_often(poller: Poller, replica_set: TimedReplicaSet) -> None:
    replica_set.spare_health = Health.UNKNOWN
    await keep_plan_open(poller, replica_set)
    assert find_longest_gap_s(replica_set.spare_reads_s) < 2 * MIN_SPARE_POLL_INTERVAL_S


async def test_a_change_does_not_wait_for_the_pause_of_its_plan(poller: Poller, replica_set: TimedReplicaSet) -> None:
    await keep_plan_open(poller, replica_set)
    replica_set.member_reads_s.clear()
    while not replica_set.member_reads_s:
        poller.record_planning("db4")
        await asyncio.sleep(0.1)
    with poller.poll_fast("db4", ExtraReads.ALL):
        await asyncio.sleep(3 * MEMBER_POLL_INTERVAL_S)
    assert len(replica_set.member_reads_s) >= 3
