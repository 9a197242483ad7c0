"""How often a console shows its note, and reads those of the others."""

import asyncio
from collections.abc import AsyncIterator
from functools import partial

import pytest

from console.base.system.tasks import TaskOwner
from console.cluster.availability.team_probes import MAX_REPORT_AGE_S
from console.cluster.layout import Layout
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Health
from console.cluster.views import BalancerView
from console.watch.polling.publisher import IDLE_METRICS_INTERVAL_S
from console.watch.team.probe_notes import IDLE_INTERVAL_S, ProbeNotes, encode_note

pytestmark = pytest.mark.virtual_time


class Console:
    """Its state, and its calls of the replica set."""

    def __init__(self) -> None:
        self.is_idle = True
        self.other_notes: list[str] = []
        self.read_count = 0
        self.durations_s: list[float] = []

    async def show_note(self, text: str, duration_s: float) -> None:
        self.durations_s.append(duration_s)
        await asyncio.sleep(duration_s)

    async def list_notes(self) -> list[str]:
        self.read_count += 1
        return self.other_notes

    async def count_reads(self, period_s: float) -> int:
        before = self.read_count
        await asyncio.sleep(period_s)
        return self.read_count - before


@pytest.fixture
async def console() -> AsyncIterator[Console]:
    console = Console()
    store = ObservationStore(Layout(cluster="shop", nodes=()))
    store.put(BalancerView(balancer="lb1", health=Health.UP), 0.0)
    notes = ProbeNotes(store, lambda: {"site": 3.0}, lambda: IDLE_METRICS_INTERVAL_S, lambda: console.is_idle)
    async with TaskOwner() as tasks:
        tasks.keep_running("reading", partial(notes.read_forever, console, ["site"]))
        tasks.keep_running("showing", partial(notes.show_forever, console))
        await asyncio.sleep(IDLE_INTERVAL_S + 1)
        yield console


async def test_an_idle_console_that_is_alone_rarely_calls_the_replica_set(console: Console) -> None:
    assert 8 <= await console.count_reads(10 * IDLE_INTERVAL_S) <= 10
    assert set(console.durations_s) == {IDLE_INTERVAL_S}


async def test_an_idle_console_finds_a_colleague_and_then_keeps_the_report_from_expiring(console: Console) -> None:
    console.other_notes = [encode_note("shop", "ann", {"site": 3.0})]
    assert await console.count_reads(IDLE_INTERVAL_S + IDLE_METRICS_INTERVAL_S)
    for _ in range(10):
        assert await console.count_reads(MAX_REPORT_AGE_S / 2)


async def test_a_console_that_is_no_longer_idle_reads_soon_and_shows_short_notes(console: Console) -> None:
    await asyncio.sleep(IDLE_METRICS_INTERVAL_S)
    console.is_idle = False
    assert await console.count_reads(IDLE_METRICS_INTERVAL_S)
    await asyncio.sleep(IDLE_INTERVAL_S)
    assert console.durations_s[-1] == IDLE_METRICS_INTERVAL_S
