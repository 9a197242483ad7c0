"""Drop-ins that overrule a resize. The files and the script that reads them are real; systemctl is a stand-in."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import Completed, Size
from console.change.planning.registry import find_action
from console.change.values.plan import Check
from plugins.systemd.drop_ins import UNIT_DIRS, list_folders
from tests.cluster.fault_tolerance.grades import make_graded_plan
from tests.cluster.pictures import calm, with_node
from tests.contract.fake_vendors.host import GIB, said
from tests.contract.fake_vendors.systemd import UNIT, Systemd
from tests.contract.nodes import made

OWN = f"/etc/systemd/system/{UNIT}.d"
OVERRIDE = f"{OWN}/override.conf"
SAVED = f"/etc/systemd/system.control/{UNIT}.d/50-MemoryMax.conf"
RUNTIME = f"/run/systemd/system/{UNIT}.d/zz.conf"
NEW_LINE = f"`MemoryMax={7 * GIB}`"


class Host(Systemd):
    """A host whose drop-ins are below `root`."""

    def __init__(self, root: Path, files: dict[str, str], **properties: str) -> None:
        super().__init__()
        self.root = root
        self.boot_properties |= properties
        self.output = ""
        self._programs["sh"] = self._run_script
        for path, lines in files.items():
            self.write(path, f"[Service]\n{lines}\n")

    def write(self, path: str, text: str) -> None:
        file = Path(f"{self.root}{path}")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def _run_script(self, arguments: list[str]) -> Completed:
        argv = ["sh", *(f"{self.root}{word}" if word.startswith("/") else word for word in arguments)]
        result = subprocess.run(argv, capture_output=True, text=True, check=False)
        self.output = result.stdout.replace(str(self.root), "")
        return said(self.output, result.returncode, result.stderr)

    async def list_refusals(self, *, persistent: bool = True, **size: str) -> list[Check]:
        view = await made("systemd", "size", {"unit": UNIT, "sudo": False, "persistent": persistent}, self).look()
        assert view.size, view.reason
        snapshot = with_node(calm(), "app2", size_definition=view.definition)
        plan = make_graded_plan(find_action("resize"), snapshot, "app2", size or {"memory": "7GiB"})
        return [check for check in plan.checks if not check.ok and not check.is_warning_only]


async def test_a_resize_is_refused_until_the_later_drop_in_has_the_new_size(tmp_path: Path) -> None:
    host = Host(tmp_path, {OVERRIDE: "Environment=PASSWORD=secret\nMemoryMax=2G"})
    [check] = await host.list_refusals()
    assert (check.name, check.actual, check.fix) == (
        "size of app2 after `systemctl daemon-reload` or a reboot",
        "2 GiB of memory",
        f"set {NEW_LINE} in {OVERRIDE}:3 for {UNIT}",
    )
    assert "secret" not in host.output
    assert await host.list_refusals(cpus="1") == []
    host.write(OVERRIDE, f"[Service]\n{NEW_LINE.strip('`')}\n")
    assert await host.list_refusals() == []


async def test_each_limit_is_named_with_its_own_file(tmp_path: Path) -> None:
    host = Host(tmp_path, {OVERRIDE: "MemoryMax=2G", f"{OWN}/cpu.conf": "CPUQuota="})
    [check] = await host.list_refusals(memory="7GiB", cpus="1.5")
    assert check.fix == f"set `CPUQuota=150%` in {OWN}/cpu.conf:2 and {NEW_LINE} in {OVERRIDE}:2 for {UNIT}"
    host.write(f"{OWN}/cpu.conf", "[Service]\nCPUQuota=150%\n")
    assert await host.list_refusals(cpus="1.5") == []


@pytest.mark.parametrize(
    "files",
    [
        {},
        {OVERRIDE: " MemoryMax = 7G\r"},
        {OVERRIDE: "MemoryMax=2G\nMemoryMax=7168M"},
        {OVERRIDE: "#MemoryMax=2G\nMemoryLimit=2G\n[Unit]\nMemoryMax=2G"},
        {f"{OWN}/10-size.conf": "MemoryMax=2G", SAVED: "MemoryMax=2G", f"{OVERRIDE}.bak": "MemoryMax=2G"},
        {OVERRIDE: "MemoryMax=2G", f"{OWN}/zz.conf": "MemoryMax=7G"},
        {OVERRIDE: "", f"/lib/systemd/system/{UNIT}.d/override.conf": "MemoryMax=2G"},
    ],
)
async def test_a_line_that_does_not_win_is_no_obstacle(tmp_path: Path, files: dict[str, str]) -> None:
    assert await Host(tmp_path, files).list_refusals() == []


@pytest.mark.parametrize(
    "folder",
    [
        "/etc/systemd/system/service.d",
        "/etc/systemd/system/db-shop@.service.d",
        "/etc/systemd/system/db-.service.d",
        "/etc/systemd/system/alias@1.service.d",
        "/usr/lib/systemd/system/db-shop@1.service.d",
    ],
)
async def test_the_file_of_a_package_or_of_several_units_is_hidden_by_a_copy(tmp_path: Path, folder: str) -> None:
    unit = "db-shop@1.service"
    own = f"/etc/systemd/system/{unit}.d"
    host = Host(tmp_path, {f"{folder}/size.conf": "MemoryMax=50%"}, Id=unit, Names=f"alias@1.service {unit}")
    [check] = await host.list_refusals()
    assert check.fix == f"set {NEW_LINE} in a copy of {folder}/size.conf:2 in {own} for {unit}"
    host.write(f"{own}/size.conf", "[Service]\nMemoryMax=7G\n")
    assert await host.list_refusals() == []


@pytest.mark.parametrize("path", [OVERRIDE, SAVED])
async def test_a_size_until_the_next_reboot_must_survive_a_reload(tmp_path: Path, path: str) -> None:
    [check] = await Host(tmp_path, {path: "MemoryMax=2G"}).list_refusals(persistent=False)
    assert check.fix == f"set {NEW_LINE} in {path}:2 for {UNIT}"


async def test_a_line_in_run_hides_another_only_until_the_reboot(tmp_path: Path) -> None:
    host = Host(tmp_path, {OVERRIDE: "MemoryMax=2G", RUNTIME: "MemoryMax=7G"})
    [check] = await host.list_refusals()
    assert check.actual == f"unknown: {OVERRIDE}:2 and {RUNTIME}:2 have different values"
    assert await host.list_refusals(persistent=False) == []


async def test_a_value_that_is_not_understood_refuses_only_its_own_limit(tmp_path: Path) -> None:
    host = Host(tmp_path, {OVERRIDE: "MemoryMax=7 gigabytes"})
    [check] = await host.list_refusals()
    assert check.actual == f"unknown: the value in {OVERRIDE}:2 is not understood"
    assert await host.list_refusals(cpus="1") == []


async def test_a_file_that_cannot_be_read_refuses_only_if_it_sorts_later(tmp_path: Path) -> None:
    host = Host(tmp_path, {f"{OWN}/other.conf": ""})
    file = tmp_path / OVERRIDE.lstrip("/")
    file.symlink_to("missing")  # root may read a file with any mode
    [check] = await host.list_refusals()
    assert check.actual == f"unknown: this user may not read {OVERRIDE}"
    assert check.fix == "make that file readable, or put `10-` before its name"
    file.rename(file.with_name("10-override.conf"))
    assert await host.list_refusals() == []


async def test_the_deprecated_limit_does_not_replace_the_whole_host(tmp_path: Path) -> None:
    host = Host(tmp_path, {}, MemoryLimit=str(2 * GIB))
    host.state = "inactive"
    resizer = made("systemd", "size", {"unit": UNIT, "sudo": False}, host)
    view = await resizer.look()
    assert view.size == replace(view.most, memory_bytes=2 * GIB)
    await resizer.resize(Size(memory_bytes=view.most.memory_bytes))
    assert host.memory == str(view.most.memory_bytes)


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="needs systemd")
@pytest.mark.parametrize("unit", ["mongod.service", "a-b-c.service", "a-b@c-d.service"])
def test_systemd_prefers_the_folders_in_the_same_order(tmp_path: Path, unit: str) -> None:
    """File N is in folder N and in all later ones, so systemd reads it from folder N only if the order is right."""
    searched = (UNIT_DIRS[0], "/etc/systemd/system", "/usr/lib/systemd/system")
    folders = [folder for folder in list_folders([unit]) if folder.rpartition("/")[0] in searched]
    host = Host(tmp_path, {f"{searched[1]}/{unit}": "ExecStart=/bin/true"})
    for position, folder in enumerate(folders):
        for number in range(position + 1):
            host.write(f"{folder}/{number:02}.conf", "")
    search_path = ":".join(f"{tmp_path}{folder}" for folder in searched)
    result = subprocess.run(
        ["systemd-analyze", "verify", "--man=no", unit],
        env={**os.environ, "SYSTEMD_LOG_LEVEL": "debug", "SYSTEMD_UNIT_PATH": search_path},
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=False,
    )
    assert re.findall(rf"DropIn Path: {re.escape(str(tmp_path))}(.+)/", result.stdout) == folders
