"""A file always has one whole text, and keeps what mounts and links need. The kills and mounts are real."""

import os
import shutil
import signal
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from plugins._shared.host.scripts import REPLACE_FILE_PATH, load_functions
from tests.plugins.support.sudo_rules import needs_root

FUNCTIONS = load_functions(REPLACE_FILE_PATH)
REPLACE = 'replace_text "$1" "$2" "$1-spare"'
MOVE = 'move_file "$1" "$2"'
OLD = b"old\n" * 2000
both_functions = pytest.mark.parametrize("call", [REPLACE, MOVE], ids=["replace_text", "move_file"])


class Files:
    """A file with the text `OLD`, and a complete copy in another folder."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.path = folder / "etc" / f"{folder.name} {os.getpid()}.conf"  # no other test mounts this name
        self.copy = folder / "copies" / "new"
        for path, text in ((self.path, OLD), (self.copy, b"new\n")):
            path.parent.mkdir()
            path.write_bytes(text)
        self.inode = self.path.stat().st_ino

    def start(self, script: str, *wrapper: str) -> subprocess.Popen[bytes]:
        argv = [*wrapper, "sh", "-c", FUNCTIONS + script, "sh", self.copy, self.path]
        environment = {"PATH": f"{self.folder}/bin:{os.environ['PATH']}"}
        return subprocess.Popen(argv, env=environment, start_new_session=True)

    def run_with_own_mounts(self, script: str) -> int:
        return self.start(script, "unshare", "--mount").wait()

    def add_link(self) -> None:
        (self.folder / "link").hardlink_to(self.path)

    def wrap_program(self, name: str, script: str) -> None:
        """The script calls the real program as `$real`."""
        wrapper = self.folder / "bin" / name
        wrapper.parent.mkdir(exist_ok=True)
        wrapper.write_text(f"#!/bin/sh\nreal={shutil.which(name)}\n{script}\n")
        wrapper.chmod(0o755)


@pytest.fixture
def files(tmp_path: Path) -> Files:
    return Files(tmp_path)


@pytest.fixture
def may_mount() -> None:
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode:
        pytest.skip("needs the permission to mount")


def test_a_plain_file_is_replaced_by_a_rename_and_keeps_its_attributes(files: Files) -> None:
    files.path.chmod(0o604)
    os.utime(files.path, (0, 0))
    with suppress(OSError):  # not every file system has them
        os.setxattr(files.path, "user.label", b"kept")
    attributes = os.listxattr(files.path)
    with files.path.open("rb") as reader:
        assert files.start(REPLACE).wait() == 0
        assert reader.read() == OLD
    assert (files.path.read_bytes(), files.path.stat().st_mode & 0o777) == (b"new\n", 0o604)
    assert os.listxattr(files.path) == attributes
    assert files.path.stat().st_mtime > 0
    assert [*files.copy.parent.iterdir(), *files.path.parent.iterdir()] == [files.path]


@both_functions
def test_a_hard_link_gets_the_new_text(files: Files, call: str) -> None:
    files.add_link()
    assert files.start(call).wait() == 0
    assert (files.folder / "link").read_bytes() == b"new\n"
    assert list(files.copy.parent.iterdir()) == []


@both_functions
@pytest.mark.usefixtures("may_mount")
def test_a_container_that_has_mounted_the_file_gets_the_new_text(files: Files, call: str) -> None:
    (inside := files.folder / "inside").touch()
    script = 'mount --bind "$0" "$1" && echo && read -r _; cat "$1"'
    argv = ["unshare", "--mount", "sh", "-c", script, files.path, inside]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as container:
        container.stdout.readline()
        assert files.start(call).wait() == 0
        assert container.communicate()[0] == b"new\n"


@both_functions
@pytest.mark.usefixtures("may_mount")
def test_a_copy_on_another_mount_is_not_moved(files: Files, call: str) -> None:
    """The device is the same, but mv would delete the file, and then copy."""
    assert files.run_with_own_mounts(f'mount --bind "${{1%/*}}" "${{1%/*}}" && {call}') == 0
    assert (files.path.read_bytes(), files.path.stat().st_ino) == (b"new\n", files.inode)


@pytest.mark.usefixtures("may_mount")
def test_a_new_file_is_created_from_another_mount(files: Files) -> None:
    files.path.unlink()
    assert files.run_with_own_mounts(f'mount --bind "${{1%/*}}" "${{1%/*}}" && {MOVE}') == 0
    assert [path.read_bytes() for path in files.path.parent.iterdir()] == [b"new\n"]


@pytest.mark.usefixtures("may_mount")
def test_a_full_disk_leaves_the_old_text(files: Files) -> None:
    files.copy.write_bytes(OLD * 10)
    script = f"""mount -t tmpfs -o size=16k small "${{2%/*}}" && yes old | head -n 2000 >"$2"
        {REPLACE}; [ $? = 1 ] && cp "$2" "$1" """
    assert files.run_with_own_mounts(script) == 0
    assert files.copy.read_bytes() == OLD


@needs_root
def test_root_does_not_write_through_a_hard_link_in_the_folder_of_another_user(files: Files) -> None:
    files.add_link()
    shutil.chown(files.path.parent, "nobody")
    assert files.start(MOVE).wait() == 0
    assert (files.path.read_bytes(), (files.folder / "link").read_bytes()) == (b"new\n", OLD)


@pytest.mark.parametrize("has_link", [False, True], ids=["renamed", "in place"])
@pytest.mark.parametrize("new", [b"n\n", b"a longer text\n" * 2000], ids=["shorter", "longer"])
def test_a_kill_after_any_program_leaves_one_whole_text(tmp_path: Path, new: bytes, has_link: bool) -> None:
    for last_call in range(1, 20):
        (folder := tmp_path / str(last_call)).mkdir()
        files = Files(folder)
        files.copy.write_bytes(new)
        if has_link:
            files.add_link()
        kill = f'[ "$(wc -l <{folder}/calls)" != {last_call} ] || kill -KILL "-$(cat {folder}/group)"'
        for name in ("cp", "dd", "mv", "rm", "truncate"):
            files.wrap_program(name, f'$real "$@" || exit; echo >>{folder}/calls; {kill}')
        status = files.start(f"echo $$ >{folder}/group; {REPLACE}").wait()
        assert files.path.read_bytes().rstrip() in (OLD.rstrip(), new.rstrip())
        if status != -signal.SIGKILL:
            break
    assert (status, files.path.read_bytes()) == (0, new)
    assert last_call > 3


def test_a_kill_of_the_script_does_not_end_a_write_that_has_begun(files: Files) -> None:
    files.add_link()
    files.copy.write_bytes(new := OLD.upper())
    half = '$real "$1" "$2" bs=4096 count=1 conv=notrunc status=none'
    files.wrap_program("dd", f'{half}; kill -KILL "-$(cat {files.folder}/group)"; exec $real "$@"')
    lock = files.folder / "lock"
    assert files.start(f"echo $$ >{files.folder}/group; {REPLACE}", "flock", "--no-fork", str(lock)).wait() < 0
    subprocess.run(["flock", lock, "true"], check=True)  # the writer has inherited the lock
    assert files.path.read_bytes() == new


def test_a_writer_that_is_killed_half_way_is_started_again(files: Files) -> None:
    files.add_link()
    files.copy.write_bytes(new := OLD.upper())
    half = '$real "$1" "$2" bs=4096 count=1 conv=notrunc status=none'
    files.wrap_program("dd", f'if mkdir "$0.once" 2>/dev/null; then {half}; kill -KILL $$; fi; exec $real "$@"')
    assert files.start(REPLACE).wait() == 0
    assert files.path.read_bytes() == new
