"""The data disk of a member is measured on its host."""

import os
from pathlib import Path
from unittest.mock import patch

import pytest

from console.api import Context, Health, NodeLine
from plugins._shared.host.local import LocalShell
from plugins.linux import Linux
from plugins.linux.data_disk import parse_usage


@pytest.mark.real_time
@pytest.mark.parametrize(("name", "is_measured"), [("a $(b)", True), ("missing/data", False)])
async def test_a_directory_of_this_machine(tmp_path: Path, name: str, is_measured: bool) -> None:
    (tmp_path / "a $(b)").mkdir(mode=0o000)
    node = NodeLine(name="db1", address="db1", roles=("member",), data_path=str(tmp_path / name))
    view = await Linux(Linux.Settings(), Context("facts", lines=(node,))).look("db1", LocalShell())
    (tmp_path / "a $(b)").rmdir()
    assert (view.health, view.data_disk is not None) == (Health.UP, is_measured)
    if is_measured:
        assert 0 < view.data_disk.usable_bytes <= os.statvfs(tmp_path).f_blocks * os.statvfs(tmp_path).f_frsize


@pytest.mark.real_time
async def test_the_path_of_a_member_is_searched_once(tmp_path: Path) -> None:
    node = NodeLine(name="db1", address="db1", roles=("member",), service_units=("mongod",))
    linux, shell = Linux(Linux.Settings(), Context("facts", lines=(node,))), LocalShell()
    with patch("plugins.linux.data_disk.find_path_option", return_value=str(tmp_path)) as search:
        views = [await linux.look("db1", shell) for _ in range(3)]
    assert all(view.data_disk for view in views)
    assert search.call_count == 1


@pytest.mark.thorough
@pytest.mark.real_time
async def test_a_hung_disk_does_not_hide_the_other_facts() -> None:
    node = NodeLine(name="db1", address="db1", roles=("member",), data_path="/data")
    linux = Linux(Linux.Settings(deadline_s=30), Context("facts", lines=(node,)))
    with patch("plugins.linux.data_disk.USAGE_SCRIPT", "exec sleep 60"):
        view = await linux.look("db1", LocalShell())
    assert (view.health, view.data_disk) == (Health.UP, None)


def test_space_that_is_reserved_for_root_is_not_free() -> None:
    disk = parse_usage("/data", "You are on db1\nusage 4096 10000000 500000 0 9000 8000\n")
    assert (disk.is_full, disk.used_bytes) == (True, disk.usable_bytes)
    assert parse_usage("/data", "usage 4096 ?") is None
