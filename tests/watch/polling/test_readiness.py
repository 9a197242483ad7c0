"""When the tests of readiness run."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from console.cluster.snapshot.inspection import Verification
from console.watch.inspection.reboot import RebootInspection
from console.watch.inspection.site_certificates import WARNING_FIX, SiteCertificateCheck
from console.watch.monitor import Monitor
from console.watch.polling import readiness
from console.watch.recording.metrics import ClusterCollector
from tests.change.memory_session import memory_session
from tests.memory import world
from tests.memory.nodes import MemoryService
from tests.memory.reboot import MemoryBoot
from tests.watch.recording.consoles import make_file

pytestmark = [pytest.mark.thorough, pytest.mark.virtual_time]


async def test_the_recorder_tests_once_and_then_only_after_a_change(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tested: list[RebootInspection] = []
    run = RebootInspection.run
    monkeypatch.setattr(RebootInspection, "run", lambda self: tested.append(self) or run(self))
    monkeypatch.setattr(readiness, "LOOK_INTERVAL_S", 5.0)
    async with Monitor.open(make_file(""), tmp_path, record=True) as monitor:
        await monitor.refresh()
        assert not tested
        await asyncio.sleep(20)
        assert len(tested) == 8

        world("shop").nodes_with_manual_mount.add("db2")
        await asyncio.sleep(20)
        assert len(tested) == 9
        [metric] = (each for each in ClusterCollector(monitor.recorder).collect() if each.name == "watchkeeper_finding")
        assert [sample.labels["code"] for sample in metric.samples] == ["mount-lost-at-boot"]

        world("shop").nodes_with_manual_mount.clear()
        world("shop").boot_ids["app1"] = "second"
        await monitor.refresh()
        await asyncio.sleep(20)
        assert len(tested) == 11
        assert monitor.snapshot.findings == ()


async def test_a_host_that_hangs_spoils_only_its_own_results_and_keeps_its_fault(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with memory_session(tmp_path) as (session, cluster):
        cluster.nodes_with_manual_mount |= {"db2", "db3"}
        await session.readiness.test_all()
        cluster.silent_hosts.add("db3")
        await session.refresh()
        answer = MemoryBoot.list_used_paths
        monkeypatch.setattr(
            MemoryBoot, "list_used_paths", lambda self: asyncio.Event().wait() if "2" in self._node else answer(self)
        )
        await session.readiness.test_all()
        reports = session.snapshot.reboot_reports
    spoiled = {report.node: report.mounts.is_passed for report in reports if not report.is_settled}
    assert spoiled == {"app2": None, "lb2": None, "db2": False, "db3": False}


async def test_a_reboot_does_not_rely_on_an_old_result(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def disable(_: MemoryBoot) -> Verification:
        return Verification(False, "it has no restart policy")

    monkeypatch.setattr(readiness, "MAX_AGE_FOR_REBOOT_S", 5.0)
    async with memory_session(tmp_path) as (session, _):
        await session.readiness.test_all()
        monkeypatch.setattr(MemoryBoot, "verify_autostart", disable)
        await asyncio.sleep(6)
        await session.update_reboot_reports(["app1"])
        assert session.snapshot.find_reboot_report("app1").autostart.is_passed is False


async def test_a_fault_stays_while_its_container_is_stopped(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with memory_session(tmp_path) as (session, cluster):
        cluster.config_error_by_node["app1"] = "unknown directive"
        await session.readiness.test_all()
        monkeypatch.setattr(MemoryService, "verify_configuration", AsyncMock(return_value=None))
        await session.readiness.test_all()
        assert session.snapshot.find_reboot_report("app1").configuration.is_passed is False


async def test_a_program_that_would_not_start_with_its_virtual_machine_fails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    warning = Verification(True, "app1 would stay down", "enable it")
    monkeypatch.setattr(MemoryService, "verify_configuration", AsyncMock(return_value=warning))
    monkeypatch.setattr(MemoryService, "make_service_boot", lambda _: None)
    async with memory_session(tmp_path) as (session, _):
        node = session.snapshot.find_node("app1")
        node = replace(node, service_identity=replace(node.service_identity, virtual_machine="101"))
        report = await RebootInspection(session.plugins, session.file.layout.nodes, session.snapshot, node).run()
    assert (report.autostart.is_passed, report.configuration.is_passed) == (False, None)


async def test_a_change_in_a_closed_folder_is_noticed_with_few_tests(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tested: list[str] = []
    verify = MemoryBoot.verify_autostart
    monkeypatch.setattr(MemoryBoot, "verify_autostart", lambda self: tested.append(self._node) or verify(self))
    async with Monitor.open(make_file(""), tmp_path, record=True) as monitor:
        world("shop").nodes_with_closed_folder.add("app2")
        await monitor.refresh()
        await asyncio.sleep(20)
        world("shop").config_error_by_node["app2"] = "cannot load certificate key"
        await asyncio.sleep(readiness.HIDDEN_FILES_INTERVAL_S + 20)
        assert [finding.key for finding in monitor.snapshot.findings] == [("next-start-fails", "app2")]
        assert (tested.count("app1"), tested.count("app2")) == (1, 2)

        monitor.readiness.watch()
        world("shop").config_error_by_node.clear()
        await asyncio.sleep(readiness.WATCHED_INTERVAL_S + 20)
        assert monitor.snapshot.findings == ()

        await asyncio.sleep(readiness.WATCH_PERIOD_S)
        tested.clear()
        await asyncio.sleep(readiness.HIDDEN_FILES_INTERVAL_S)
        assert tested == ["app2"]


async def test_a_reboot_does_not_rely_on_a_look_at_a_closed_folder(tmp_path: Path) -> None:
    async with memory_session(tmp_path) as (session, cluster):
        cluster.nodes_with_closed_folder.add("app1")
        await session.readiness.test_all()
        cluster.config_error_by_node["app1"] = "cannot load certificate key"
        await session.update_reboot_reports(["app1"])
        assert session.snapshot.find_reboot_report("app1").configuration.is_passed is False


async def test_a_certificate_with_a_defect_does_not_pass(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    warning = Verification(True, "front.pem: it has expired", WARNING_FIX)
    monkeypatch.setattr(SiteCertificateCheck, "verify", AsyncMock(return_value=warning))
    async with memory_session(tmp_path) as (session, _):
        await session.readiness.test_all()
        unknown = replace(warning, is_passed=None, detail=f"it is unknown whether clients get {warning.detail}")
        assert session.snapshot.find_reboot_report("lb1").certificate == unknown
