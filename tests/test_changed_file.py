"""The cluster file is edited while a console is running."""

import asyncio
from pathlib import Path

from console.change.engine.run import Confirmation
from console.change.model.events import Outcome
from console.cluster.snapshot import Admin
from console.ports.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from plugins.memory import cluster_file, world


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
        assert world("edited").get_admin_states("app2") == {Admin.DRAIN}
        assert world("other").commands == []
        path.write_text(cluster_file("edited"))
        await until_reported(session, reported=False)
