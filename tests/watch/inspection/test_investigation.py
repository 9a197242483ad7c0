"""An open console asks the hosts only while a fault lasts, and nothing waits for their answers."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import patch

import pytest

from console.api import LogEntry
from console.base.system.tasks import list_recent_failures
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.presentation.card import present_card
from console.presentation.incidents import present_incident
from console.session import Session
from tests.change.action_cases import start_confirmed
from tests.memory import World, cluster_file, world

pytestmark = pytest.mark.virtual_time(step_s=0.25)


@asynccontextmanager
async def open_console(folder: Path) -> AsyncIterator[tuple[Session, World]]:
    plugins = PluginLoader((find_bundled_dir("plugins"),))
    file = ClusterFile.decode(cluster_file(folder.name), Path("memory.toml"), plugins)
    async with Session.open(file, folder, record=True) as session:
        await session.refresh()
        await asyncio.sleep(10)
        yield session, world(folder.name)


def crash(cluster: World, message: str = "checksum error") -> None:
    cluster.log_entries["db3"] = [LogEntry(at=datetime.now(UTC), level="fatal", source="mongod", message=message)]
    cluster.kill("db3")


async def test_logs_are_read_only_during_a_fault_and_its_incident_keeps_the_quote(tmp_path: Path) -> None:
    async with open_console(tmp_path) as (session, cluster):
        await start_confirmed(session, session.make_plan("drain", "app2", {})).wait()
        await asyncio.sleep(20)
        assert cluster.log_reads == []
        crash(cluster)
        await asyncio.sleep(15)
        texts = present_card(session.snapshot).texts
        assert texts["Error"] == "mongod: checksum error"
        assert texts["Seen"].startswith("once at")
        assert "Before" not in texts
        cluster.revive("db3")
        await asyncio.sleep(5)
        cluster.log_reads.clear()
        await asyncio.sleep(60)
        assert (cluster.log_reads, session.snapshot.evidence) == ([], ())
        (incident,) = session.recorder.incidents
        assert any("mongod on db3: checksum error" in row.value for row in present_incident(incident))


@pytest.mark.thorough
async def test_a_change_in_the_same_tier_is_named(tmp_path: Path) -> None:
    async with open_console(tmp_path) as (session, cluster):
        await start_confirmed(session, session.make_plan("drain", "app2", {})).wait()
        await asyncio.sleep(20)
        cluster.kill("app1")
        await asyncio.sleep(15)
        assert present_card(session.snapshot).texts["Before"].endswith("ran drain app2")


@pytest.mark.thorough
async def test_a_hanging_host_delays_neither_the_finding_nor_a_command(tmp_path: Path) -> None:
    async with open_console(tmp_path) as (session, cluster):
        with patch.object(session.plugins.host_facts, "read_logs", hang):
            crash(cluster)
            await asyncio.sleep(3)
            card = present_card(await session.investigation.wait_for_evidence(session.snapshot))
        assert card.title.label.startswith("db3 is down")
        assert card.texts.get("Logs") == "db3 has not answered yet", card


@pytest.mark.thorough
async def test_a_long_fault_is_asked_about_less_often(tmp_path: Path) -> None:
    async with open_console(tmp_path) as (session, cluster):
        crash(cluster)
        await asyncio.sleep(400)
        cluster.log_reads.clear()
        await asyncio.sleep(130)
        assert 1 <= cluster.log_reads.count("db3") <= 3
        assert present_card(session.snapshot).texts["Error"] == "mongod: checksum error"
        assert not list_recent_failures()


async def hang(*_: object) -> None:
    await asyncio.Event().wait()
