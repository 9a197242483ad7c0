import asyncio
from datetime import UTC, datetime
from pathlib import Path

import pytest

from console.cluster.verdict.verdict import Condition, assess_cluster
from tests.memory import world
from tests.watch.recording.consoles import open_console

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.2)]


async def test_each_event_has_its_snapshot_and_charts_have_no_holes(tmp_path: Path) -> None:
    async with open_console(tmp_path) as session:
        await asyncio.sleep(11)
        world("shop").reload("lb1")
        await asyncio.sleep(11)
    recording = session.recorder.recording
    [period], [change, *_] = recording.list_periods(), recording.read_events()
    assert (change.kind, recording.read_frame(change.at).snapshot.find_balancer("lb1").reloads) == ("reload", 1)
    assert len(recording.read_samples(period.start, period.end)) in (5, 6)


async def test_a_failure_is_a_finding_and_its_events_are_stored_later(tmp_path: Path) -> None:
    (tmp_path / "recordings").touch(mode=0o600)
    async with open_console(tmp_path) as session:
        world("shop").reload("lb1")
        await asyncio.sleep(6)
        assert "not-recording" in [finding.code for finding in session.snapshot.findings]
        assert assess_cluster(session.snapshot).condition is Condition.HEALTHY
        (tmp_path / "recordings").unlink()
        await asyncio.sleep(6)
        assert session.recorder.problem is None
    assert "reload" in [change.kind for change in session.recorder.recording.read_events()]


async def test_a_console_takes_over_when_the_other_writer_ends(tmp_path: Path) -> None:
    async with open_console(tmp_path) as first, open_console(tmp_path) as second:
        world("shop").kill("app2")
        await asyncio.sleep(10)
        assert (second.recorder.problem, second.recorder.queue.stored_at_s) == (None, 0)
        await first.recorder.aclose()
        await asyncio.sleep(10)
        world("shop").revive("app2")
        await asyncio.sleep(30)
    assert [incident.is_open for incident in second.recorder.recording.read_incidents()] == [False]


async def test_an_open_incident_is_continued_by_the_next_console(tmp_path: Path) -> None:
    async with open_console(tmp_path) as first:
        world("shop").kill("app2")
        await asyncio.sleep(10)
    [begun] = first.recorder.recording.read_incidents(start=datetime.now(UTC))
    await asyncio.sleep(60)
    async with open_console(tmp_path) as second:
        assert begun.id in [incident.id for incident in second.recorder.incidents]
        world("shop").revive("app2")
        await asyncio.sleep(30)
    ended, gap = second.recorder.recording.read_incidents()
    assert (ended.id, ended.cause.subjects, ended.is_open) == (begun.id, ("app2",), False)
    assert (gap.cause.code, gap.duration_s) == ("not-observed", pytest.approx(62, abs=3))


async def test_recording_can_be_turned_off(tmp_path: Path) -> None:
    async with open_console(tmp_path, "console = false"):
        await asyncio.sleep(1)
    assert not (tmp_path / "recordings").exists()
