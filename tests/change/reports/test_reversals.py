"""A session rolls back one change after the other, the newest first."""

from pathlib import Path

import pytest

from console.change.engine.run import Confirmation
from console.session import Session
from tests.change.memory_session import memory_session

pytestmark = pytest.mark.virtual_time


async def done(session: Session, action: str, target: str, **given: int) -> None:
    await session.refresh()
    plan = session.make_plan(action, target, given)
    await session.start(plan, Confirmation("a test", typed_text=plan.text_to_type)).wait()


async def test_each_reversal_leads_to_the_change_before_it(tmp_path: Path) -> None:
    async with memory_session(tmp_path, name="reversals") as (session, _):
        assert session.next_reversal is None
        await done(session, "set-weight", "app1", weight=50)
        assert str(session.next_reversal) == "set-weight app1 --weight 100"
        await done(session, "set-weight", "app1", weight=20)
        assert str(session.next_reversal) == "set-weight app1 --weight 50"
        await done(session, "maint", "app2")
        assert str(session.next_reversal) == "ready app2"
        await done(session, "ready", "app2")
        assert str(session.next_reversal) == "set-weight app1 --weight 50"
        await done(session, "set-weight", "app1", weight=50)
        assert str(session.next_reversal) == "set-weight app1 --weight 100"
        await done(session, "set-weight", "app1", weight=100)
        assert session.next_reversal is None
