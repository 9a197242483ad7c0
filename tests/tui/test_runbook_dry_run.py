"""The runbook screen and `--dry-run` make the same prediction, from recent tests on the hosts."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.change.runbook import Runbook
from console.config.locations import BUNDLED_RUNBOOKS_DIR
from console.session import Session
from tests.change.memory_session import memory_session
from tests.cluster.pictures import calm
from tests.tui.driver import drive
from tests.tui.fakes import StillSession, console_on
from tests.tui.test_runbook_driver import opened

pytestmark = pytest.mark.thorough


@pytest.mark.virtual_time(step_s=0.25)
async def test_the_runbook_screen_shows_the_refusal_that_dry_run_prints(tmp_path: Path) -> None:
    async with opened(tmp_path) as (pilot, console, world):
        world.config_error_by_node["app3"] = "syntax error in line 3"
        await console.feed.session.refresh("app1", "app2", "app3", "db1", "db2", "db3")
        await pilot.press("r")
        pilot.select_row("shelf", "rolling-restart")
        await pilot.press("enter")
        await pilot.until(lambda: not console.screen.dry_run_pending)
        assert "Would stop" in pilot.read("state")


@pytest.mark.virtual_time(step_s=0.5)
async def test_an_old_console_makes_the_same_dry_run_as_a_new_one(tmp_path: Path) -> None:
    path = BUNDLED_RUNBOOKS_DIR / "rolling-restart.toml"
    runbook = Runbook.decode("rolling-restart", path.read_text("utf-8"), path)

    async def list_refusals(session: Session) -> list[str]:
        stages = await session.read_and_dry_run(runbook, runbook.resolve_values({}))
        return [stage.message for stage in stages if stage.status == "refused"]

    async with memory_session(tmp_path / "old", name="site") as (old, world):
        assert await list_refusals(old) == []
        world.config_error_by_node["app3"] = "syntax error in line 3"
        await asyncio.sleep(300)
        async with memory_session(tmp_path / "new", name="site") as (new, _):
            expected = await list_refusals(new)
        assert expected
        assert await list_refusals(old) == expected


@pytest.mark.virtual_time
async def test_a_refused_node_is_accepted_without_a_key_once_it_is_available() -> None:
    complete = calm()
    others = tuple(node for node in complete.nodes if node.name != "db3")
    members = replace(complete.replica_set, members=complete.replica_set.members[:2])
    session = StillSession(replace(complete, nodes=others, replica_set=members))
    async with drive(console_on(session)) as pilot:
        await pilot.app.navigator.run_command("runbook rolling-restart")
        await pilot.press("ctrl+o", *"db3")
        await pilot.see("no available node 'db3'")
        session.picture = complete
        pilot.app.feed.publish(complete)
        await pilot.until(lambda: "no available node" not in pilot.words)
