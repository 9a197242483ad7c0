"""The plan and the result of a resize say what a rollback cannot remove."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import SizeView
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.change.values.plan import Plan
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.change.actions.maintenance.planning import make_plan
from tests.change.memory_session import memory_session
from tests.memory.nodes import MemoryNodeResizer

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time(step_s=0.5)]


async def stop_and_roll_back(session: Session, plan: Plan) -> str:
    """Stop a resize of db2 in its second step, roll it back, and return the result."""
    run = start_confirmed(session, plan)
    async for event in run.follow():
        if event.step == 2:
            run.stop("a test")
    rollback = session.undo(run.id, Confirmation("a test", typed_text="db2"))
    assert await rollback.wait() is Outcome.DONE
    return rollback.events[-1].message


async def test_a_first_limit_remains_after_a_rollback(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    look = MemoryNodeResizer.look

    async def look_at_container(resizer: MemoryNodeResizer) -> SizeView:
        return replace(await look(resizer), irremovable_limits=("cpus",), live=False)

    monkeypatch.setattr(MemoryNodeResizer, "look", look_at_container)
    async with memory_session(tmp_path) as (session, _):
        assert "keeps a limit" not in " ".join((await make_plan(session, "resize", "db2", memory="3GiB")).notes)
        plan = await make_plan(session, "resize", "db2", cpus="0.5")
        assert "After a rollback, db2 keeps a limit of" in " ".join(plan.notes)
        message = await stop_and_roll_back(session, plan)
        assert "rolled back; db2 keeps a limit of" in message


async def test_a_new_drop_in_remains_after_a_rollback(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    look = MemoryNodeResizer.look

    async def look_at_unit(resizer: MemoryNodeResizer) -> SizeView:
        return replace(await look(resizer), new_limit_files=(("cpus", "/etc/50-CPUQuota.conf"),), live=False)

    monkeypatch.setattr(MemoryNodeResizer, "look", look_at_unit)
    async with memory_session(tmp_path) as (session, _):
        assert "CPUQuota" not in " ".join((await make_plan(session, "resize", "db2", memory="3GiB")).notes)
        message = await stop_and_roll_back(session, await make_plan(session, "resize", "db2", cpus="0.5"))
    assert "rolled back; db2 has its former size, but keeps /etc/50-CPUQuota.conf" in message
