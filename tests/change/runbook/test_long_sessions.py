"""A rolling restart of a server whose sessions never end by themselves, as with WebSockets."""

from pathlib import Path

import pytest

from console.change import runbook
from tests.change.memory_session import open_cluster_file
from tests.change.runbook.operator import Says, begun, followed
from tests.memory import cluster_file
from tests.memory.world import WORLDS_BY_NAME, World

pytestmark = pytest.mark.virtual_time(step_s=0.5)

ROLLING_RESTART = Path(runbook.__file__).with_name("bundled") / "rolling-restart.toml"


async def test_the_parameter_ends_them_at_the_deadline(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    world = World()
    monkeypatch.setitem(WORLDS_BY_NAME, "sockets", world)
    world.set_sessions("app1", 3)
    async with open_cluster_file(tmp_path, cluster_file("sockets")) as session:
        await session.refresh()
        values = {"only": "app1", "deadline": "3", "at-deadline": "end-sessions", "keep-away": "", "balancers": "none"}
        run, _ = await followed(await begun(session, Says(), ROLLING_RESTART.read_text(), values))
    assert run.progress.outcome == "done"
    assert "lb1: shutdown sessions server app/app1" in world.command_log
