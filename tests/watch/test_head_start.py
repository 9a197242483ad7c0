"""The time in which a command imports its modules counts as the first interval of the rates."""

import asyncio
import time
from pathlib import Path

import pytest

from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from console.watch.head_start import take_head_start
from console.watch.polling.first_rates import RATE_SAMPLE_INTERVAL_S
from tests.memory import cluster_file, world
from tests.memory.balancer import MemoryBalancer

pytestmark = pytest.mark.virtual_time


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ClusterFile:
    monkeypatch.setattr(MemoryBalancer, "has_own_counters", True, raising=False)
    path = tmp_path / "shop.toml"
    path.write_text(cluster_file(tmp_path.name))
    return ClusterFile.read(path, PluginLoader((find_bundled_dir("plugins"),)))


@pytest.mark.parametrize("imported_share", [0.0, 0.5, 1.0, 3.0])
async def test_only_the_rest_of_the_interval_is_awaited(
    file: ClusterFile, tmp_path: Path, imported_share: float
) -> None:
    head_start = await take_head_start(file)
    for server in ("app1", "app2", "app3"):
        world(tmp_path.name).add_requests(server, 10)
    await asyncio.sleep(imported_share * RATE_SAMPLE_INTERVAL_S)
    async with Session.open(file, tmp_path, head_start=head_start) as session:
        snapshot = await session.refresh_for_plan("drain", "app2")
        intervals = (time.monotonic() - head_start.read_s) / RATE_SAMPLE_INTERVAL_S
    assert intervals == pytest.approx(max(1.0, imported_share), abs=0.2)
    assert snapshot.availability.requests.totals.answered >= 30
    assert not snapshot.availability.needs_more_readings


@pytest.mark.parametrize("hangs", [False, True])
async def test_a_failed_reading_is_left_to_the_poller(
    file: ClusterFile, monkeypatch: pytest.MonkeyPatch, hangs: bool
) -> None:
    async def fail(_: object) -> None:
        await asyncio.sleep(3600 if hangs else 0)
        raise ValueError

    monkeypatch.setattr(MemoryBalancer, "look", fail)
    head_start = await take_head_start(file)
    async with head_start.plugins:
        assert head_start.views == ()
