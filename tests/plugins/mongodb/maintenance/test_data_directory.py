"""The script that moves a member's files, on real directories."""

import fcntl
import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import DataDirectory, OldDataState, Refused
from plugins.mongodb.maintenance.data_directory import (
    OLD_DATA_DIR_NAME,
    inspect_data_directory,
    run_directory_operation,
)
from plugins.mongodb.maintenance.host import MemberHost
from plugins.mongodb.maintenance.process import MongodProcess

pytestmark = pytest.mark.real_time

PID = 4711
PROCESS = MongodProcess(hostname=socket.gethostname(), pid=PID, argv=(), options={}, status={})
DATA_FILES = ("WiredTiger.wt", "index-1.wt", "journal/WiredTigerLog.1", "-my shop/collection/2.wt", "storage.bson")
OTHER_FILES = ("mongod.lock", "keyfile", "logs/mongod.log", "lost+found/3.wt", "rollback/a.bson", ".profile")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    for name in (*DATA_FILES, *OTHER_FILES):
        path = tmp_path / "data" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"{PID}\n")
    return tmp_path / "data"


@contextmanager
def hold_lock(folder: Path) -> Iterator[None]:
    with (folder / "mongod.lock").open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


async def identify(host: MemberHost, folder: Path, **fields: object) -> DataDirectory:
    with hold_lock(folder):
        return (await inspect_data_directory(host, str(folder), replace(PROCESS, **fields))).directory


def read_files(folder: Path) -> dict[str, str]:
    return {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.parametrize("tasks", [("move_aside", "move_aside", "move_back", "move_back"), ("move_back",)])
async def test_an_interrupted_move_is_completed_or_reversed(host: MemberHost, folder: Path, tasks: tuple[str]) -> None:
    before, directory = read_files(folder), await identify(host, folder)
    (folder / f"{OLD_DATA_DIR_NAME}.moving").mkdir()
    (folder / "WiredTiger.wt").rename(folder / f"{OLD_DATA_DIR_NAME}.moving/WiredTiger.wt")
    assert (await inspect_data_directory(host, directory.path)).old_data_state is OldDataState.PARTLY_MOVED
    for task in tasks:
        await run_directory_operation(host, directory, task)
        assert read_files(folder / OLD_DATA_DIR_NAME).keys() == (
            {*DATA_FILES, ".lock"} if task == "move_aside" else set()
        )
    assert read_files(folder) == before


async def test_new_data_is_never_moved_overwritten_or_deleted(host: MemberHost, folder: Path) -> None:
    directory = await identify(host, folder)
    await run_directory_operation(host, directory, "move_aside")
    moved_at_s = (await inspect_data_directory(host, directory.path)).old_data_moved_epoch_s
    with pytest.raises(Refused, match="no new data yet"):
        await run_directory_operation(host, directory, "delete", moved_at_s)
    (folder / "WiredTiger.wt").write_text("new")
    await run_directory_operation(host, directory, "move_aside")
    with pytest.raises(Refused, match="already has new data"):
        await run_directory_operation(host, directory, "move_back")
    with pytest.raises(Refused, match="has changed since"):
        await run_directory_operation(host, directory, "delete", moved_at_s - 1)
    await run_directory_operation(host, directory, "delete", moved_at_s)
    assert read_files(folder).keys() == {*OTHER_FILES, "WiredTiger.wt"}
    assert (folder / "WiredTiger.wt").read_text() == "new"


async def test_only_the_directory_of_the_running_process_is_identified(host: MemberHost, folder: Path) -> None:
    link = folder.with_name("link")
    link.symlink_to(folder)
    assert await identify(host, link) == await identify(host, folder)
    for attempt in (identify(host, folder, pid=PID + 1), inspect_data_directory(host, str(folder), PROCESS)):
        with pytest.raises(Refused, match="does not use"):
            await attempt
    with pytest.raises(Refused, match="runs on another-host, not here"):
        await identify(host, folder, hostname="another-host")


async def test_a_directory_in_use_or_a_replaced_one_is_not_moved(host: MemberHost, folder: Path) -> None:
    before, directory = read_files(folder), await identify(host, folder)
    with hold_lock(folder), pytest.raises(Refused, match="a running mongod"):
        await run_directory_operation(host, directory, "move_aside")
    shutil.copytree(folder.rename(folder.with_name("first")), folder)  # noqa: ASYNC240
    with pytest.raises(Refused, match="another host or file system"):
        await run_directory_operation(host, directory, "move_aside")
    assert read_files(folder) == before


@pytest.mark.parametrize("name", ["diagnostic.data", "shop", "journal/more", OLD_DATA_DIR_NAME])
async def test_a_symbolic_link_among_the_data_is_refused(host: MemberHost, folder: Path, name: str) -> None:
    (folder / name).symlink_to(shutil.copytree(folder / "-my shop", folder.with_name("elsewhere")))
    with pytest.raises(Refused, match="symbolic link"):
        await identify(host, folder)


async def test_a_copy_inside_the_directory_is_refused(host: MemberHost, folder: Path) -> None:
    shutil.copy(folder / "WiredTiger.wt", folder / "logs")
    with pytest.raises(Refused, match="another database"):
        await identify(host, folder)


async def test_the_temporary_database_of_newer_versions_is_moved_too(host: MemberHost, folder: Path) -> None:
    (folder / "_tmp/spilldb").mkdir(parents=True)
    shutil.copy(folder / "WiredTiger.wt", folder / "_tmp/spilldb")
    await run_directory_operation(host, await identify(host, folder), "move_aside")
    assert "_tmp/spilldb/WiredTiger.wt" in read_files(folder / OLD_DATA_DIR_NAME)


async def test_a_conflict_does_not_quote_the_configuration_file(host: MemberHost, folder: Path) -> None:
    (folder / "mongod.conf").write_text("certificateKeyFilePassword: secret\n")
    with pytest.raises(Refused, match=r"changed in the meantime: make a new plan$"):
        await (await host.open_file(str(folder / "mongod.conf"))).replace("old\n", "new\n")


@contextmanager
def bind_mount(path: Path) -> Iterator[None]:
    if subprocess.run(["mount", "--bind", path, path], capture_output=True, check=False).returncode:
        pytest.skip("needs the permission to mount")
    try:
        yield
    finally:
        subprocess.run(["umount", path], check=True)


@pytest.mark.hosts
async def test_it_may_be_a_mount_point_but_not_contain_one(host: MemberHost, folder: Path) -> None:
    with bind_mount(folder / "journal"), pytest.raises(Refused, match="mount point"):
        await identify(host, folder)
    with bind_mount(folder):
        await run_directory_operation(host, await identify(host, folder), "move_aside")
    assert (folder / OLD_DATA_DIR_NAME / "WiredTiger.wt").exists()


async def test_the_paths_of_a_process_that_is_not_on_the_host_are_not_used(host: MemberHost, folder: Path) -> None:
    options = {"config": str(folder / "keyfile"), "storage": {"dbPath": str(folder)}}
    process = replace(PROCESS, pid=os.getpid(), options=options)
    for attempt in (host.find_data_path(process), host.open_config(process)):
        with pytest.raises(Refused, match="container"):
            await attempt
