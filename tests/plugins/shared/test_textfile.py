"""Replacing a text file atomically, with real files on this machine."""

import os
from collections.abc import Sequence
from pathlib import Path

import pytest

from console.ports.protocols import Completed, Refused, ShellError, Unclear
from plugins._shared.host.local import LocalShell
from plugins._shared.host.textfile import OVERWRITE_SCRIPT, TextFile


class Shell(LocalShell):
    """Runs commands, and fails for one of them."""

    def __init__(self, program: str = "", answer: Completed | ShellError | None = None) -> None:
        self._program = program
        self._answer = answer
        self.ran: list[tuple[str, ...]] = []

    async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
        self.ran.append(tuple(argv))
        is_chosen = self._program == (argv[2] if argv[0] == "sh" else argv[0]) and "iflag=nofollow" not in argv
        if is_chosen and self._answer is not None:
            answer, self._answer = self._answer, None
            if isinstance(answer, ShellError):
                raise answer
            return answer
        return await super().run(argv, timeout_s=timeout_s, stdin=stdin)


class Disk:
    """A directory with one file that contains `old`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.path = folder / "app.conf"
        self.write(b"old\n")
        self.path.chmod(0o640)

    def write(self, content: bytes) -> None:
        self.path.write_bytes(content)

    def reads(self, name: str = "app.conf") -> bytes:
        return (self.folder / name).read_bytes()

    def mode(self) -> int:
        return self.path.stat().st_mode & 0o777

    def names(self) -> list[str]:
        return sorted(path.name for path in self.folder.iterdir())

    def read_copies(self) -> list[bytes]:
        return [path.read_bytes() for path in self.folder.parent.glob("watchkeeper-edits-*/*/*")]

    def link(self, name: str) -> Path:
        made = self.folder / name
        made.symlink_to("app.conf")
        return made


def file(disk: Disk, shell: LocalShell | None = None) -> TextFile:
    return TextFile("lb1", shell or LocalShell(), str(disk.path))


@pytest.fixture
def disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Disk:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    (tmp_path / "etc").mkdir()
    return Disk(tmp_path / "etc")


async def test_a_file_is_replaced_with_its_mode_and_the_old_text_is_kept(disk: Disk) -> None:
    await file(disk).replace("old\n", "new ü\r\n")
    assert disk.reads() == "new ü\r\n".encode()
    assert disk.mode() == 0o640
    assert disk.names() == ["app.conf"]
    assert disk.read_copies() == [b"old\n"]


@pytest.mark.parametrize(
    "new", ["", "n\n", "new\n", "a longer text\n" * 9000], ids=["empty", "shorter", "equal", "longer"]
)
async def test_the_file_keeps_its_identity_for_mounts_links_and_attributes(disk: Disk, new: str) -> None:
    (disk.folder / "hard").hardlink_to(disk.path)
    inode = disk.path.stat().st_ino
    await file(disk).replace("old\n", new)
    assert (disk.path.stat().st_ino, disk.reads("hard")) == (inode, new.encode())


async def test_other_encodings_are_kept_on_request(disk: Disk) -> None:
    disk.write(b"# gr\xfcn\nold\n")
    latin = TextFile("lb1", LocalShell(), str(disk.path), keeps_bytes=True)
    text = await latin.read()
    await latin.replace(text, text.replace("old", "newer"))
    assert disk.reads() == b"# gr\xfcn\nnewer\n"


async def test_it_is_restored_to_the_byte(disk: Disk) -> None:
    await file(disk).replace("old\n", "new\n")
    await file(disk).restore()
    assert disk.reads() == b"old\n"


async def test_a_link_stays_and_what_it_points_to_is_edited(disk: Disk) -> None:
    link = disk.link("enabled")
    await TextFile("lb1", LocalShell(), str(link)).replace("old\n", "new\n")
    assert link.is_symlink()
    assert disk.reads() == b"new\n"


async def test_what_another_changed_meanwhile_stays(disk: Disk) -> None:
    disk.write(b"theirs\n")
    with pytest.raises(Refused, match=r"was changed in the meantime: - old; \+ theirs"):
        await file(disk).replace("old\n", "new\n")
    assert disk.reads() == b"theirs\n"
    assert len(disk.read_copies()) <= 1, "only the backup"


async def test_a_full_disk_changes_nothing(disk: Disk) -> None:
    full = Completed(status=1, stdout="", stderr="dd: .app.conf: No space left on device\n")
    with pytest.raises(Refused, match="No space left on device"):
        await file(disk, Shell("dd", full)).replace("old\n", "new\n")
    assert disk.reads() == b"old\n"
    assert len(disk.read_copies()) <= 1, "only the backup"


async def test_a_write_that_was_cut_short_changes_nothing(disk: Disk) -> None:
    class ShortWrites(LocalShell):
        async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
            return await super().run(argv, timeout_s=timeout_s, stdin=stdin[:2])

    with pytest.raises(Refused, match="differs from what was written: check for a full disk"):
        await file(disk, ShortWrites()).replace("old\n", "new\n")
    assert disk.reads() == b"old\n"


async def test_a_connection_that_is_lost_in_the_last_step_is_unclear(disk: Disk) -> None:
    with pytest.raises(Unclear, match="the connection was lost"):
        await file(disk, Shell(OVERWRITE_SCRIPT, ShellError("lb1: the connection was lost"))).replace("old\n", "new\n")


async def test_a_connection_that_is_lost_before_it_has_changed_nothing(disk: Disk) -> None:
    with pytest.raises(Refused, match="the connection was lost"):
        await file(disk, Shell("dd", ShellError("lb1: the connection was lost"))).replace("old\n", "new\n")
    assert disk.reads() == b"old\n"


@pytest.mark.parametrize("content", [b"\xff\xfe", "ä".encode("latin-1")])
async def test_what_could_not_be_written_again_as_it_is_is_not_edited(disk: Disk, content: bytes) -> None:
    disk.write(content)
    with pytest.raises(Refused, match="it is not UTF-8 text"):
        await file(disk).read()


async def test_a_file_that_is_not_there_is_told(disk: Disk) -> None:
    disk.path.unlink()
    with pytest.raises(Refused, match="No such file"):
        await file(disk).read()


async def test_the_dry_run_says_yes_and_leaves_nothing(disk: Disk) -> None:
    assert await file(disk).find_write_problem() is None
    assert disk.names() == ["app.conf"]


@pytest.mark.basic  # in CI, only `make test` runs without root
@pytest.mark.skipif(os.geteuid() == 0, reason="root may write everywhere")
async def test_the_dry_run_says_no_where_this_user_may_not_write(disk: Disk) -> None:
    disk.path.chmod(0o400)
    assert "this user has no write permission; set `sudo = true`" in await file(disk).find_write_problem()


async def test_a_sudo_that_asks_for_a_password_is_told_by_the_dry_run(disk: Disk) -> None:
    class Sudo(LocalShell):
        async def run(self, argv: Sequence[str], *, timeout_s: float = 10.0, stdin: bytes = b"") -> Completed:
            if argv[0] == "sh":
                return Completed(status=0, stdout="ops\nSudo version 1.9.13p3\n/usr/bin/dd\n", stderr="")
            assert (argv[0] == "sudo") == ("-l" in argv), "a readable file is read without sudo"
            if "-l" in argv:
                return Completed(status=1, stdout="", stderr="sudo: a password is required")
            return await super().run(argv, timeout_s=timeout_s, stdin=stdin)

    says = await TextFile("lb1", Sudo(), str(disk.path), sudo=True).find_write_problem()
    assert says.startswith("sudo requires a password for 'dd if=")
    assert "'; add `ops ALL=(root) NOPASSWD: /usr/bin/dd if" in says
