"""A plan that has changed says why in one sentence, and a first reading is no change."""

from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.review.shown_plan import ShownPlan
from console.cluster.snapshot import Health, Size, Snapshot
from tests.change.memory_session import memory_session
from tests.cluster.pictures import calm, with_node, with_pools, with_server
from tests.tui.fakes import StillSession

pytestmark = pytest.mark.virtual_time


def explain(before: Snapshot, now: Snapshot, action: str, target: str) -> str | None:
    session = StillSession(before)
    shown = ShownPlan(session, partial(session.make_plan, action, target))
    session.picture = now
    shown.recheck()
    return shown.stale_reason


async def test_the_node_that_went_down_is_named() -> None:
    down = with_server(with_pools(calm(), "app3", check=Health.DOWN), "app3", health=Health.DOWN)
    assert explain(calm(), down, "drain", "app2") == "app3 went down, so this plan is now graded CAUTION."


async def test_a_first_reading_is_no_change() -> None:
    assert explain(with_node(calm(), "db1", size=None), calm(), "restart", "db1") is None


@pytest.mark.parametrize(("size", "text"), [(Size(cpus=1.0), "has changed"), (None, "can no longer be read")])
async def test_a_changed_value_is_never_shown_as_it_is_stored(size: Size | None, text: str) -> None:
    reason = explain(calm(), with_node(calm(), "db1", size=size), "restart", "db1")
    assert reason == f"The cluster has changed: db1 size {text}."


@pytest.mark.parametrize(("stored", "outcome"), [("None", Outcome.DONE), ("Size(cpus=1.0)", Outcome.REFUSED)])
async def test_the_engine_accepts_a_first_reading_but_no_other_value(
    stored: str, outcome: Outcome, tmp_path: Path
) -> None:
    async with memory_session(tmp_path) as (session, _):
        await session.refresh_for_plan("restart", "db2")
        plan = session.make_plan("restart", "db2")
        plan = replace(plan, state_fingerprint=tuple({**dict(plan.state_fingerprint), "db2 size": stored}.items()))
        run = session.start(plan, Confirmation("a test", "db2", plan.hash))
        assert await run.wait() is outcome, run.events[-1].message


async def test_a_script_may_get_other_steps_after_a_first_reading(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, _):
        plan = session.make_plan("step-down", "db1")
        unread = tuple({**dict(plan.state_fingerprint), "config version": "None"}.items())
        run = session.start(
            replace(plan, state_fingerprint=unread, steps=plan.steps * 2), Confirmation("a test", "db1")
        )
        assert await run.wait() is Outcome.DONE, run.events[-1].message
