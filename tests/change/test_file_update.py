"""When the cluster file may follow the cluster, and what is then written."""

import asyncio
from pathlib import Path
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.base.values.outcome import Outcome
from console.change.file_update import draft_file_update
from console.change.journal import Journal, JournalError
from console.change.journal.past_changes import read_newest_records
from console.cluster.findings import diagnose
from console.cluster.snapshot import Finding, Health, ReplicaSet, Severity, Snapshot
from console.cluster.verdict.next_step import suggest_next_step
from console.cluster.views import ServiceView
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader
from console.presentation.card import present_card
from console.session import Session
from tests.change.new_nodes import TEXT, open_without_spares
from tests.cluster.pictures import begun, calm, with_member, with_node, with_server
from tests.memory.nodes import MemoryService

pytestmark = pytest.mark.virtual_time

SERVER_OUT = with_server(calm(), "app2", entries=())
MEMBER_OUT = with_member(calm(), "db3", configured=False, votes=0)
MEMBER_SILENT = with_member(MEMBER_OUT, "db3", health=Health.UNKNOWN)
MEMBER_DOWN = with_member(MEMBER_OUT, "db3", health=Health.DOWN)
UNFINISHED = Finding(code="run-unfinished", severity=Severity.WARNING, subject="db3", message="")


def write_file(folder: Path, text: str = TEXT) -> ClusterFile:
    (folder / "shop.toml").write_text(text)
    return ClusterFile.read(folder / "shop.toml", PluginLoader(()))


async def run_action(session: Session, action: str, target: str) -> None:
    await session.refresh_for_plan(action, target)
    plan = await session.wait_for_plan(action, target, {})
    required = session.find_required_confirmation(plan)
    run = session.start(plan, required.confirm("test", required.text_to_type or "yes"))
    assert await run.wait() is Outcome.DONE, run.events[-1].message
    await session.refresh(target)


@pytest.mark.parametrize(
    ("snapshot", "name", "reason"),
    [
        (calm(), "app2", "Run `remove-server app2` first"),
        (calm(), "db3", "Run `remove-member db3` first"),
        (calm(), "lb1", "Run `stop lb1` first"),
        (calm(), "app22", "no node 'app22'"),
        (begun(), "app2", "no load balancer can be read"),
        (replace(MEMBER_DOWN, replica_set=ReplicaSet()), "db3", "replica set cannot be read"),
        (MEMBER_OUT, "db3", "may still run"),
        (MEMBER_SILENT, "db3", "may still run"),
        (with_node(SERVER_OUT, "app2", identity_problem="its name is ambiguous"), "app2", "ambiguous"),
        (replace(MEMBER_DOWN, findings=(UNFINISHED,)), "db3", "a run is unfinished"),
    ],
)
def test_a_node_that_may_be_needed_stays(tmp_path: Path, snapshot: Snapshot, name: str, reason: str) -> None:
    with pytest.raises(OperatorError, match=reason):
        draft_file_update(write_file(tmp_path), snapshot, name)
    finding = Finding(code="member-outside", severity=Severity.INFO, subject=name, message="")
    assert not suggest_next_step(finding, snapshot).node_to_update


@pytest.mark.parametrize("text", [TEXT, TEXT.replace("[[nodes]]", "# A node.\n[[nodes]]")])
def test_the_shown_lines_are_the_table_of_the_node(tmp_path: Path, text: str) -> None:
    lines = draft_file_update(write_file(tmp_path, text), SERVER_OUT, "app2").changed_lines
    assert (lines[:2], len(lines)) == (["- [[nodes]]", '- name = "app2"'], 7)


def test_a_node_through_which_another_is_reached_stays(tmp_path: Path) -> None:
    file = write_file(tmp_path, TEXT.replace('address = "app1"', 'address = "app1"\nssh = "ops@app2,app1"'))
    with pytest.raises(OperatorError, match="reaches a host by the name app2"):
        draft_file_update(file, with_node(SERVER_OUT, "app2", address="10.0.0.2"), "app2")


@pytest.mark.parametrize(
    ("snapshot", "name", "label"),
    [
        (MEMBER_DOWN, "db3", "remove db3 from the cluster file"),
        (with_node(MEMBER_SILENT, "db3", health=Health.UNKNOWN), "db3", "remove db3 from the cluster file"),
        (with_server(SERVER_OUT, "app2", health=Health.DOWN), "app2", "remove app2 from the cluster file"),
        (SERVER_OUT, "app2", "add-server app2"),
    ],
)
def test_the_next_step_removes_only_a_node_that_is_off(snapshot: Snapshot, name: str, label: str) -> None:
    causes = [finding for finding in diagnose(snapshot) if finding.subject == name and not finding.cause]
    assert {suggest_next_step(finding, snapshot).label for finding in causes} == {label}


def test_a_renamed_unit_is_a_finding_whose_step_is_the_edit(tmp_path: Path) -> None:
    text = TEXT.replace('service = { plugin = "memory"', 'service = { unit = "php8.2-fpm", plugin = "memory"')
    snapshot = with_node(calm(), "app2", renamed_units=(("php8.2-fpm", "php8.3-fpm"),))
    [finding] = diagnose(snapshot)
    assert (finding.code, suggest_next_step(finding, snapshot).node_to_update) == ("unit-renamed", "app2")
    old, new = draft_file_update(write_file(tmp_path, text), snapshot, "app2").changed_lines
    assert (old[0], new) == ("-", "+" + old[1:].replace("8.2", "8.3"))


async def test_a_unit_that_is_renamed_during_a_stop_is_on_the_card_before_the_start(tmp_path: Path) -> None:
    renamed_units = {}
    look = MemoryService.look

    async def look_with_new_names(service: MemoryService) -> ServiceView:
        return replace(await look(service), renamed_units=renamed_units.get(service.name, ()))

    with patch.object(MemoryService, "look", look_with_new_names):
        async with open_without_spares(tmp_path) as session:
            with session.subscribe(lambda *_: None):
                await run_action(session, "stop", "app2")
                renamed_units["app2"] = (("php8.2-fpm", "php8.3-fpm"),)
                await asyncio.sleep(15)
            assert present_card(session.snapshot).texts["Now"] == "update the unit of app2 in the cluster file"


async def test_a_removed_member_leaves_the_file_when_it_is_stopped(tmp_path: Path) -> None:
    async with open_without_spares(tmp_path) as session:
        await run_action(session, "remove-member", "db3")
        assert session.run
        assert session.find_update_after(session.run) is None
        await run_action(session, "stop", "db3")
        await session.save_file_update(session.draft_file_update("db3"))
        assert [finding for finding in (await session.refresh()).findings if finding.subject == "db3"] == []
    assert (tmp_path / "shop.toml").read_text().rstrip() == TEXT.rpartition("[[nodes]]")[0].rstrip()
    [record] = (record for record in read_newest_records(None, tmp_path / "state") if record.kind == "file.edit")
    assert (record.target, '- name = "db3"' in str(record.event)) == ("db3", True)


async def test_only_the_shown_and_recorded_edit_is_made(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def fail(*_: object, **__: object) -> None:
        raise JournalError("the disk is full")

    async with open_without_spares(tmp_path) as session:
        await run_action(session, "remove-server", "app3")
        shown = session.draft_file_update("app3")
        with monkeypatch.context() as patch:
            patch.setattr(Journal, "write", fail)
            with pytest.raises(JournalError):
                await session.save_file_update(shown)
        assert session.file.path.read_text() == TEXT
        session.file.path.write_text(f"# new\n{TEXT}")
        with pytest.raises(OperatorError, match="has changed since"):
            await session.save_file_update(shown)
        assert session.file.path.read_text() == f"# new\n{TEXT}"
