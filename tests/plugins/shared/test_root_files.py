"""Files are read, placed and restored through a real sshd, and a sudo that needs a password."""

# ruff: noqa: ASYNC240 - the files are in a temporary folder
import base64
import hashlib
import os
import pwd
import stat
from pathlib import Path

import pytest
from msgspec.structs import replace

from console.api import FileRights, NeededFile, Refused
from console.internal_api import FilePlace
from console.watch.inspection.file_copies import MAX_SOURCE_BYTES
from plugins._shared.host.local import LocalShell
from plugins._shared.host.root_files import MAX_FILE_BYTES, SCRIPT, RootFiles
from tests.plugins.support.sudo_host import FULL_SUDO, USER_ID, SudoHost

KEY = b"\x00\xff the key\n"
ODD_NAME = '-a\' $(touch x) "b"; *'


@pytest.fixture
def files(sudo_host: SudoHost, monkeypatch: pytest.MonkeyPatch) -> RootFiles:
    monkeypatch.setattr("console.cluster.snapshot.preparation.BACKUP_FOLDER", f"{sudo_host.folder}/backups")
    return sudo_host.connect().open_files("db1")


@pytest.fixture
def folder(sudo_host: SudoHost) -> Path:
    path = sudo_host.folder / "etc"
    path.mkdir(mode=0o755)
    return path


def list_contents(folder: Path) -> dict[str, tuple[int, int, bytes]]:
    """Owner, mode and content of everything below it."""
    statuses = {path: path.lstat() for path in folder.rglob("*")}
    return {
        str(path.relative_to(folder)): (status.st_uid, status.st_mode, path.read_bytes() if path.is_file() else b"")
        for path, status in statuses.items()
    }


async def test_a_key_is_copied_without_a_trace(sudo_host: SudoHost, files: RootFiles, folder: Path) -> None:
    (folder / "source").write_bytes(KEY)
    (folder / "source").chmod(0o400)
    before = list_contents(folder)
    target = folder / "new" / "deep" / ODD_NAME
    assert not (await files.describe(str(target))).exists
    needed = NeededFile(path=str(target), owner="nobody", mode="400", backup_number=1)
    for _ in range(2):
        await files.place(needed, await files.read(str(folder / "source")))
    copies = {name: found for name, found in list_contents(folder).items() if found[2] == KEY}
    assert copies.keys() == {"source", f"new/deep/{ODD_NAME}"}
    assert copies[f"new/deep/{ODD_NAME}"][:2] == (pwd.getpwnam("nobody").pw_uid, stat.S_IFREG | 0o400)
    assert not any(text in sudo_host.read_log() for text in ("the key", base64.b64encode(KEY).decode()))
    for _ in range(2):
        await files.restore(needed)
    assert list_contents(folder) == before


async def test_a_file_keeps_its_owner_and_mode_and_every_backup(files: RootFiles, folder: Path) -> None:
    path = folder / "app.conf"
    path.write_bytes(b"first")
    path.chmod(0o640)
    os.chown(path, USER_ID, 7)
    before = list_contents(folder)
    placed = []
    for content in (b"second", b"third"):
        placed.append(NeededFile(path=str(path), backup_number=(await files.describe(str(path))).free_backup_number))
        await files.place(placed[-1], content)
    assert (path.read_bytes(), path.stat().st_uid, path.stat().st_gid) == (b"third", USER_ID, 7)
    assert stat.S_IMODE(path.stat().st_mode) == 0o640
    assert [Path(file.backup_path).read_bytes() for file in placed] == [b"first", b"second"]
    assert list_contents(folder).keys() == {"app.conf"}
    await files.restore(replace(placed[0], backup_number=3))  # of a step that was never sent
    assert path.read_bytes() == b"third"
    for file in reversed(placed):
        await files.restore(file)
    assert list_contents(folder) == before


@pytest.mark.parametrize(("former", "hint"), [(b"old", r"backups/.*/key\.watchkeeper-1"), (b"", "no such file")])
async def test_an_edit_outlasts_a_rollback_and_a_repeated_step(
    files: RootFiles, folder: Path, former: bytes, hint: str
) -> None:
    path = folder / "key"
    if former:
        path.write_bytes(former)
    before = list_contents(folder)
    needed = NeededFile(path=str(path), owner="root", mode="600", backup_number=1)
    await files.place(needed, b"placed")
    path.write_bytes(b"edited")
    edited = list_contents(folder)
    for change in (files.restore(needed), files.place(needed, b"placed")):
        with pytest.raises(Refused, match=f"edited since.*{hint}"):
            await change
    assert list_contents(folder) == edited
    path.rename(folder.parent / "saved")
    await files.restore(needed)
    assert list_contents(folder) == before


async def test_a_backup_of_0_8_beside_its_file_is_restored(files: RootFiles, folder: Path) -> None:
    path = folder / "key"
    path.write_bytes(b"placed")
    (folder / ".key.watchkeeper-1").write_bytes(b"old")
    (folder / ".key.watchkeeper-1.sum").write_text(f"{hashlib.sha256(b'placed').hexdigest()}  -\n")
    assert (await files.describe(str(path))).free_backup_number == 2
    await files.restore(NeededFile(path=str(path), backup_number=1))
    assert {name: found[2] for name, found in list_contents(folder).items()} == {"key": b"old"}


async def test_a_link_is_replaced_and_not_written_through(files: RootFiles, folder: Path) -> None:
    (folder / "other").write_bytes(b"other")
    for name in ("key", ".key.watchkeeper-new"):
        (folder / name).symlink_to("other")
    needed = NeededFile(path=str(folder / "key"), backup_number=1)
    await files.place(needed, KEY)
    assert [(folder / name).read_bytes() for name in ("key", "other")] == [KEY, b"other"]
    await files.restore(needed)
    assert (folder / "key").readlink() == Path("other")


@pytest.mark.parametrize("name", ["link", "own"])
async def test_no_user_can_lead_a_write_into_the_folder_of_another(files: RootFiles, folder: Path, name: str) -> None:
    (folder / "real").mkdir()
    (folder / "link").symlink_to("real")
    os.lchown(folder / "link", USER_ID, -1)
    (folder / "own").symlink_to("link")
    needed = NeededFile(path=f"{folder}/{name}/new/key", owner="root", mode="600", backup_number=1)
    for call in (
        lambda: files.examine(needed.path, ""),
        lambda: files.place(needed, KEY),
        lambda: files.place(replace(needed, is_folder=True), b""),
        lambda: files.restore(needed),
    ):
        with pytest.raises(Refused, match=f"the link {folder}/link belongs neither to root nor"):
            await call()
    assert list_contents(folder / "real") == {}

    for link_owner, folder_owner in ((USER_ID, USER_ID), (0, USER_ID)):
        os.lchown(folder / "link", link_owner, -1)
        os.chown(folder / "real", folder_owner, -1)
        await files.place(needed, KEY)
        assert (folder / "real/new/key").read_bytes() == KEY
        await files.restore(needed)


async def test_a_folder_stays_once_it_has_files(files: RootFiles, folder: Path) -> None:
    needed = NeededFile(path=str(folder / "data"), is_folder=True, owner="nobody", backup_number=1)
    await files.place(needed, b"")
    assert (folder / "data").owner() == "nobody"
    await files.restore(needed)
    assert list_contents(folder) == {}
    await files.place(needed, b"")
    (folder / "data" / "file").touch()
    await files.restore(needed)
    assert list_contents(folder).keys() == {"data", "data/file"}


async def test_only_a_small_file_without_a_foreign_link_is_read(files: RootFiles, folder: Path) -> None:
    (folder / "own").write_bytes(KEY)
    (folder / "large").write_bytes(bytes(MAX_FILE_BYTES + 1))
    (folder / "link").symlink_to("own")
    assert await files.read(str(folder / "link")) == KEY
    os.lchown(folder / "link", USER_ID, -1)
    for name in ("link", "large", "missing", "."):
        with pytest.raises(Refused, match="no regular file, too large, or behind a link"):
            await files.read(f"{folder}/{name}")


async def test_a_closed_folder_makes_a_file_private(files: RootFiles, folder: Path) -> None:
    (folder / "key").write_bytes(KEY)
    (folder / "key").chmod(0o644)
    folder.chmod(0o755)
    assert (await files.describe(str(folder / "key"))).is_public
    folder.chmod(0o750)
    assert not (await files.describe(str(folder / "key"))).is_public


@pytest.mark.parametrize(
    ("rules", "reason"),
    [
        ("ops ALL=(root) /usr/bin/id", "does not let ops run every command"),
        (f"Defaults log_input\n{FULL_SUDO}", "record"),
    ],
)
async def test_nothing_is_run_without_the_rights_or_under_a_recorder(
    sudo_host: SudoHost, files: RootFiles, folder: Path, rules: str, reason: str
) -> None:
    sudo_host.install(f"Defaults iolog_dir={folder}/recorded\n{rules}")
    with pytest.raises(Refused, match=reason):
        await files.place(NeededFile(path=str(folder / "key"), owner="root", mode="400"), KEY)
    assert list_contents(folder) == {}


async def test_content_that_is_cut_off_replaces_nothing(tmp_path: Path) -> None:
    path = tmp_path / "key"
    path.write_bytes(b"old")
    argv = ["sh", "-c", SCRIPT, "sh", "place", str(path), f"{path}.backup", "1", "", "", str(len(KEY))]
    result = await LocalShell().run(argv, stdin=base64.b64encode(KEY)[:8])
    assert "not arrived completely" in result.stderr
    assert {file.read_bytes() for file in tmp_path.iterdir()} == {b"old"}
    await LocalShell().run(["sh", "-c", SCRIPT, "sh", "restore", str(path), f"{path}.backup", "1"])
    assert list(tmp_path.iterdir()) == [path]


async def test_a_copy_is_examined_before_and_after_it_is_placed(files: RootFiles, folder: Path) -> None:
    path = str(folder / ODD_NAME)
    content = os.urandom(MAX_SOURCE_BYTES)
    place = await files.examine(path, "daemon")
    assert place == FilePlace(wanted_owner="daemon:daemon")
    file = NeededFile(path=path, owner=place.wanted_owner, mode="640", backup_number=2**32)
    await files.place(file, content)
    place = await files.examine(path, "0")
    assert (place.wanted_owner, place.rights) == ("root:daemon", FileRights("daemon:daemon", "640"))
    assert (place.digest, await files.has_backup(file)) == (hashlib.sha256(content).hexdigest(), True)
    await files.restore(file)
    assert (list_contents(folder), await files.has_backup(file)) == ({}, False)


async def test_a_place_that_no_copy_can_have_is_refused(files: RootFiles, folder: Path) -> None:
    (folder / "file").touch()
    (folder / "link").symlink_to("file")
    for name, owner, problem in (
        ("link", "", f"it is a link: write {folder}/file"),
        ("file/below", "", "file is no folder"),
        (".", "", "it is a folder"),
        ("file", "root:nosuch", "the host has no group nosuch"),
    ):
        with pytest.raises(Refused, match=problem):
            await files.examine(f"{folder}/{name}", owner)
