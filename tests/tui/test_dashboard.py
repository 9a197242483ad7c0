"""The dashboard shows what is running, trends with changes, and the state of the cluster."""

from dataclasses import replace
from datetime import timedelta

import pytest

from console.change.engine.run import Confirmation
from console.change.model.events import Event, EventKind
from console.change.reports.aftercare import Baseline
from console.cluster.base.outcome import Outcome
from console.tui.screens.dashboard.running import estimate_drain_time_s
from tests.cluster.pictures import AT, calm, draining, primary_lost, unknown
from tests.tui.fakes import StillSession, opened
from tests.tui.samples import samples

pytestmark = pytest.mark.virtual_time

TRENDS = ["requests", "errors", "latency", "lag"]


@pytest.mark.thorough
async def test_the_seconds_without_a_primary_are_counted_on_every_screen() -> None:
    async with opened(StillSession(calm())) as pilot:
        assert "HEALTHY" in pilot.read("standing")
        pilot.app.feed.publish(primary_lost())
        pilot.app.feed.publish(replace(primary_lost(), at=AT + timedelta(seconds=8)))
        await pilot.pause()
        assert "NO PRIMARY for 8 s" in pilot.read("standing")
        await pilot.press("l")
        await pilot.pause()
        pilot.app.feed.publish(replace(primary_lost(), at=AT + timedelta(seconds=9)))
        await pilot.pause()
        assert "NO PRIMARY for 9 s" in pilot.read("verdict-line")


async def test_a_running_change_has_its_step_and_the_sessions_that_are_left() -> None:
    session = StillSession(calm())
    async with opened(session) as pilot:
        assert "nothing is running" in pilot.read("now")
        run = session.start(session.make_plan("drain", "app2"), Confirmation("kernel update"))
        run.events.append(
            Event(at=AT, run_id=run.id, kind=EventKind.STEP_STARTED, step=2, message="waiting for sessions")
        )
        session.picture = draining()
        pilot.app.feed.refresh()
        await pilot.pause()
        now = pilot.read("now")
        assert "Drain app2" in now
        assert "step 2 of 2" in now
        assert "8 sessions left" in now
        session._baseline = run, Baseline(snapshot=calm(), samples=())
        session.end(Outcome.DONE, "done")
        await run.wait()
        pilot.app.feed.refresh()
        await pilot.pause()
        assert "b ready app2" in pilot.read("now")
        assert " b roll back" in pilot.read("keys")


@pytest.mark.thorough
async def test_what_is_in_service_is_unknown_without_the_load_balancers() -> None:
    async with opened(StillSession(unknown())) as pilot:
        assert "what is in service is unknown" in pilot.read("now")
        assert "nothing is" not in pilot.read("now")


@pytest.mark.thorough
async def test_trends_have_current_values_and_mark_changes() -> None:
    session = StillSession(calm())
    session.samples = samples(calm())
    async with opened(session) as pilot:
        pilot.app.feed.publish(draining())
        await pilot.pause()
        told = pilot.read("trends").splitlines()
        assert [word for word in told[0].split() if len(word) > 2 and word.isalpha()] == TRENDS
        assert told[-1].count("▲") == 4


def test_the_time_until_a_server_has_no_sessions_is_estimated_from_their_decrease() -> None:
    falling = [
        replace(sample, at_s=5.0 * n, servers=tuple(replace(one, sessions=40 - 4 * n) for one in sample.servers))
        for n, sample in enumerate(samples(calm(), 6, range(0)))
    ]
    assert estimate_drain_time_s(falling, "app2") == 25.0
    assert estimate_drain_time_s(falling[:1], "app2") is None
    assert estimate_drain_time_s([], "app2") is None
