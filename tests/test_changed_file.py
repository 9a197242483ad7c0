"""The cluster file is edited while a console is running."""

import asyncio
from contextlib import aclosing
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from console.api import Verification
from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.cluster.snapshot import Admin
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from tests.change.new_nodes import TEXT, open_without_spares
from tests.change.runbook.operator import Says, begun
from tests.memory import cluster_file, world
from tests.memory.world import MemoryPort
from tests.virtual_time import TASK_FACTORIES

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]

ONE_QUESTION = 'title = "Ask"\npurpose = "A test."\n[[stages]]\nname = "ask"\nquestion = "Continue?"\n'


async def until_reported(session: Session, *, reported: bool) -> None:
    async with asyncio.timeout(30):
        async for snapshot in session.follow():
            if ("cluster-file-changed" in [finding.code for finding in snapshot.findings]) is reported:
                return


async def test_it_is_reported_and_not_applied_to_a_running_change(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"
    path.write_text(cluster_file("edited"))
    file = ClusterFile.read(path, PluginLoader((find_bundled_dir("plugins"),)))
    async with Session.open(file, tmp_path / "state") as session:
        await session.refresh("app2")
        world("edited").set_sessions("app2", 1)
        run = session.start(session.make_plan("drain", "app2"), Confirmation("a test"))
        async for event in run.follow():
            if event.step == 2:
                break
        path.write_text(cluster_file("other"))
        await until_reported(session, reported=True)
        world("edited").set_sessions("app2", 0)
        assert await asyncio.wait_for(run.wait(), 30) is Outcome.DONE
        assert world("edited").get_admin_states("app2") == {Admin.MAINT}
        assert world("other").command_log == []
        path.write_text(cluster_file("edited"))
        await until_reported(session, reported=False)


async def test_it_is_applied_after_a_runbook_without_a_gap(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        findings = session.snapshot.findings
        runbook = await begun(session, Says(), ONE_QUESTION)
        async with aclosing(runbook.execute()) as events:
            await anext(events)
            session.file.path.write_text(TEXT.replace("rack-a", "rack-z"))
            await until_reported(session, reported=True)
            assert session.snapshot.nodes[0].domain == "rack-a"
        await session.reloader.reload()
        assert (session.snapshot.nodes[0].domain, session.snapshot.findings) == ("rack-z", findings)
        run = session.start(session.make_plan("drain", "app2"), Confirmation("a test"))
        session.file.path.write_text(TEXT)
        await session.reloader.reload()
        assert session.snapshot.nodes[0].domain == "rack-z"
        assert await run.wait() is Outcome.DONE
        await asyncio.sleep(30)
        assert session.snapshot.nodes[0].domain == "rack-a"


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("[health]", "[health", "not valid TOML"),
        ('plugin = "memory"', 'plugin = "memry"', "did you mean 'memory'"),
        ('address = "app1"', 'address = "http://app1"', "$.nodes[0].address"),
    ],
)
async def test_a_broken_file_leaves_the_former_one_in_use(tmp_path: Path, old: str, new: str, problem: str) -> None:
    async with open_without_spares(tmp_path) as session:
        session.file.path.write_text(TEXT.replace(old, new))
        await asyncio.sleep(10)
        [finding] = [finding for finding in (await session.refresh()).findings if finding.code.startswith("cluster-")]
        assert finding.code == "cluster-file-invalid"
        assert problem in finding.message
        assert not session.make_plan("drain", "app2").blocking_checks
        session.file.path.write_text(TEXT)
        await asyncio.sleep(10)
        assert finding not in session.snapshot.findings


async def test_new_settings_of_the_recording_ask_for_a_restart(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        session.file.path.write_text(TEXT.replace("rack-a", "rack-z") + "[recording]\nconsole = false\n")
        await until_reported(session, reported=True)
        assert session.snapshot.nodes[0].domain == "rack-z"
        assert await session.reloader.propose_node("member", "db4=db4") == "db4"


@pytest.mark.parametrize("task_factory", TASK_FACTORIES)
async def test_inspections_and_shared_runs_continue_with_the_new_plugins(tmp_path: Path, task_factory: Any) -> None:
    asyncio.get_running_loop().set_task_factory(task_factory)
    async with open_without_spares(tmp_path) as session:
        session.file.path.write_text(TEXT.replace("rack-a", "rack-z"))
        await asyncio.sleep(30)
        session.make_plan("resync", "db3")
        run = session.start(session.make_plan("drain", "app2"), Confirmation("a test"))
        assert await run.wait() is Outcome.DONE
        assert {inspection.problem for inspection in session.snapshot.inspections} == {""}
        assert session.team.find_run(run.id)


async def test_an_inspection_that_began_with_the_former_file_is_read_again(tmp_path: Path) -> None:
    has_begun = asyncio.Event()

    async def ask_former_host(*_: object) -> Verification:
        has_begun.set()
        await asyncio.sleep(10)
        return Verification(False, "the answer of the former host")

    async with open_without_spares(tmp_path) as session:
        with patch.object(MemoryPort, "verify_configuration", ask_former_host):
            reading = asyncio.create_task(session.refresh_for_plan("stop", "app2"))
            await has_begun.wait()
        session.file.path.write_text(TEXT.replace("rack-a", "rack-z"))
        await reading
        assert [check.describe() for check in session.make_plan("stop", "app2").checks if not check.ok] == []
