"""Real files and real commands, for the servers of the cluster in memory."""

import hashlib
from pathlib import Path

import msgspec
import pytest

from console.base.values.outcome import Outcome
from console.change.engine.run import Confirmation
from console.cluster.findings.requirements import check_requirements
from console.cluster.installations import list_differences
from console.cluster.snapshot import Admin
from console.cluster.snapshot.installation import ComparedItem, ComparedItemKind, Installation
from console.config.clusterfile import ClusterFileError
from plugins._shared.host.local import LocalShell
from tests.change.memory_session import memory_session
from tests.change.new_nodes import TEXT, open_without_spares
from tests.change.refusals import refusal, warned
from tests.cluster.pictures import calm, with_pools
from tests.memory.nodes import MemoryShells

pytestmark = [pytest.mark.real_time, pytest.mark.thorough]


@pytest.fixture
def table(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setattr(MemoryShells, "on", lambda self, host: LocalShell())
    for node in ("app1", "app2", "app3", "app4"):
        (tmp_path / node / "tasks").mkdir(parents=True)
        for name, text in {"key": "right-key", "config": "A=1", "version": "release 7.1.4"}.items():
            (tmp_path / node / name).write_text(text)
    return f"""
        [application]
        directory = "{tmp_path}/{{node}}"
        key_files = ["key"]
        equal_files = ["config"]
        version_file = "version"
        tasks_directory = "tasks"
        sudo = false
    """


@pytest.mark.parametrize(("action", "target"), [("add-server", "app4"), ("ready", "app2")])
async def test_a_key_that_changes_after_the_plan_is_refused(
    tmp_path: Path, table: str, action: str, target: str
) -> None:
    async with memory_session(tmp_path / "state", more=table) as (session, world):
        plan = session.make_plan(action, target)
        assert all(check.ok for check in plan.checks)
        (tmp_path / target / "key").write_text("wrong-key")
        assert await session.start(plan, Confirmation("a test")).wait() is Outcome.REFUSED
        assert "differs from that of app1" in refusal(session.make_plan(action, target))
        assert not world.command_log
        finding = session.snapshot.findings[0]
        assert (finding.code, finding.severity, finding.subject) == ("server-key-differs", "critical", target)
        stored = msgspec.json.encode(session.snapshot.installations, enc_hook=str.__str__)
        assert b"wrong-key" not in stored
        assert hashlib.sha256(b"wrong-key").hexdigest()[:12].encode() not in stored


async def test_a_resumed_run_compares_the_key_again(tmp_path: Path, table: str) -> None:
    async with memory_session(tmp_path / "state", more=table) as (session, world):
        run = session.start(session.make_plan("add-server", "app4"), Confirmation("a test"))
        async for event in run.follow():
            if event.step:
                run.stop("a test")
        (tmp_path / "app4" / "key").write_text("wrong-key")
        resumed = session.resume(run.id, Confirmation("a test"))
        assert await resumed.wait() is Outcome.REFUSED
        assert "differs from that of app1" in resumed.events[-1].message
        assert Admin.READY not in world.get_admin_states("app4")


async def test_an_unread_key_refuses_and_other_differences_and_the_only_task_server_warn(
    tmp_path: Path, table: str
) -> None:
    (tmp_path / "app4/key").unlink()
    (tmp_path / "app4/config").write_text("A=2")
    (tmp_path / "app4/version").write_text("7.2.0")
    (tmp_path / "app2/tasks/task-1.log").touch()
    async with memory_session(tmp_path / "state", more=table) as (session, _):
        plan = session.make_plan("add-server", "app4")
        [refusal] = plan.blocking_checks
        assert (refusal.name, refusal.actual) == ("encryption key of app4", "not compared: no such file")
        assert "encryption key" not in warned(session.make_plan("ready", "app2"))
        for text in ("config of app4: differs", "is 7.2.0, but 7.1.4"):
            assert text in warned(plan)
        assert [finding.code for finding in session.snapshot.findings].count("server-files-differ") == 2
        assert "server-files-not-checked" in [finding.code for finding in check_requirements(session.snapshot)]
        assert "background tasks" in warned(session.make_plan("stop", "app2"))
        (tmp_path / "app1/tasks/task-1.log").touch()
        await session.refresh("app1")
        assert not warned(session.make_plan("stop", "app2"))


@pytest.mark.parametrize(
    ("keys", "drained", "expected"),
    [
        ("aab", "", {"app3": False}),
        ("abb", "23", {"app2": False, "app3": False}),
        ("ab", "", {"app1": False, "app2": False}),
        ("ab", "123", {"app1": True, "app2": True}),
    ],
)
def test_the_servers_in_service_are_the_reference(keys: str, drained: str, expected: dict[str, bool]) -> None:
    installations = tuple(
        Installation(node=f"app{number}", items=(ComparedItem(kind=ComparedItemKind.KEY_FILE, path="/key", value=key),))
        for number, key in enumerate(keys, 1)
    )
    snapshot = msgspec.structs.replace(calm(), installations=installations)
    for number in drained:
        snapshot = with_pools(snapshot, f"app{number}", admin=Admin.DRAIN)
    assert {
        difference.node: difference.is_expected_value_unknown for difference in list_differences(snapshot)
    } == expected


@pytest.mark.parametrize("setting", ['key_files = ["key"]', 'key_files = ["/a/*"]', 'task_servers = ["x"]', "keys = 1"])
async def test_a_wrong_setting_names_its_table(tmp_path: Path, setting: str) -> None:
    with pytest.raises(ClusterFileError, match=r"\$\.application"):
        async with memory_session(tmp_path, more=f"[application]\n{setting}"):
            pass


async def test_an_edited_cluster_file_ends_the_comparisons_that_it_no_longer_has(tmp_path: Path, table: str) -> None:
    async with open_without_spares(tmp_path) as session:
        without_app3 = "[[nodes]]".join(part for part in TEXT.split("[[nodes]]") if 'name = "app3"' not in part)
        for text, count in ((TEXT + table, 3), (without_app3 + table, 2), (TEXT, 0)):
            session.file.path.write_text(text)
            await session.reloader.reload()
            assert len(session.snapshot.installations) == count
