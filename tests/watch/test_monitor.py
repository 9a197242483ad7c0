"""The one stream of snapshots and events."""

import asyncio
from pathlib import Path

import pytest

from console.cluster.snapshot import Snapshot
from console.watch.monitor import Events, Monitor
from console.watch.polling.attention import IDLE_AFTER_S
from console.watch.polling.publisher import IDLE_METRICS_INTERVAL_S
from tests.memory import world
from tests.watch.recording.consoles import make_file

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]


async def test_all_listeners_and_the_recording_get_the_same_snapshots_and_events(tmp_path: Path) -> None:
    first: list[tuple[Snapshot, Events]] = []
    second: list[tuple[Snapshot, Events]] = []
    async with Monitor.open(make_file(""), tmp_path, record=True) as monitor:
        with (
            monitor.subscribe(lambda *update: first.append(update)),
            monitor.subscribe(lambda *update: second.append(update)),
        ):
            await monitor.refresh()
            assert not any(events for _, events in first)  # the first read is no change
            world("shop").reload("lb1")
            await asyncio.sleep(3)
    assert all(a[0] is b[0] and a[1] is b[1] for a, b in zip(first, second, strict=True))
    seen = [event for snapshot, events in first for event in events if event.at == snapshot.at]
    assert "reload" in [event.kind for event in seen]
    assert monitor.recorder
    assert monitor.recorder.recording.read_events() == seen


async def test_from_its_second_minute_on_an_idle_monitor_makes_one_snapshot_in_each_step(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with Monitor.open(make_file(""), tmp_path, record=True) as monitor:
        await monitor.refresh()
        await asyncio.sleep(IDLE_AFTER_S + 2 * IDLE_METRICS_INTERVAL_S)
        made: list[Snapshot] = []
        make_snapshot = monitor.poller.snapshot
        monkeypatch.setattr(monitor.poller, "snapshot", lambda: made.append(make_snapshot()) or made[-1])
        await asyncio.sleep(4 * IDLE_METRICS_INTERVAL_S)
        assert len(made) == 4
