"""The journal's files: owned by this user, without links, on a local disk."""

import fcntl
import os
import stat
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from console.base.system.files import write_atomically
from console.change.journal.record import JournalError

NETWORK_FILESYSTEMS = ("nfs", "nfs4", "cifs", "smb3", "smbfs", "9p", "fuse.sshfs", "ceph", "glusterfs", "afs", "lustre")
MOUNTINFO_PATH = Path("/proc/self/mountinfo")
"""The list of mounts, one in each line: `ID PARENT MAJOR:MINOR … - TYPE SOURCE OPTIONS`."""
RESERVED_SPACE_FILE = "journal.reserve"
RESERVED_SPACE_BYTES = 64 * 1024
"""The space that is freed if the disk is full when the result of an operation must be written."""
LOCK_TIMEOUT_S = 1.0


def ensure_private_folder(folder: Path) -> None:
    """Create the state directory with mode 0700, or check an existing one. Raises JournalError."""
    try:
        if not folder.exists():
            folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            folder.chmod(0o700)
        info = folder.stat()
    except OSError as error:
        raise JournalError(
            f"Cannot create state directory {folder}: {error.strerror}. Choose another with --state-dir"
        ) from None
    if not stat.S_ISDIR(info.st_mode):
        raise JournalError(f"State directory {folder} is not a directory. Choose another with --state-dir")
    if info.st_uid != os.getuid():
        raise JournalError(
            f"State directory {folder} is owned by user id {info.st_uid}. Choose one of your own with --state-dir"
        )
    if info.st_mode & 0o022:
        mode = stat.S_IMODE(info.st_mode)
        raise JournalError(
            f"Other users can write to state directory {folder} (mode {mode:04o}). Run `chmod 700 {folder}`"
        )


def ensure_private_file(path: Path) -> None:
    """Create an empty file with mode 0600, or check an existing one. Raises JournalError."""
    flags = os.O_RDWR | os.O_NOFOLLOW | os.O_CLOEXEC
    try:
        try:
            handle = os.open(path, flags | os.O_CREAT | os.O_EXCL, 0o600)
            os.fchmod(handle, 0o600)
        except FileExistsError:
            handle = os.open(path, flags)
    except OSError as error:
        raise JournalError(_explain_open_error(path, error)) from None
    try:
        check_private_file(path, os.fstat(handle))
    finally:
        os.close(handle)


def check_private_file(path: Path, info: os.stat_result) -> None:
    """Check that the file is a regular one that only this user can access. Raises JournalError with the fix."""
    if not stat.S_ISREG(info.st_mode):
        raise JournalError(f"Journal {path} is not a file. Choose another directory with --state-dir")
    if info.st_uid != os.getuid():
        raise JournalError(f"Journal {path} is owned by user id {info.st_uid}. Run `chown {os.getuid()} {path}`")
    if info.st_mode & 0o077 or info.st_mode & 0o600 != 0o600:
        raise JournalError(f"Journal {path} has mode {info.st_mode & 0o777:04o}. Run `chmod 600 {path}`")
    if info.st_nlink != 1:
        raise JournalError(f"Journal {path} has {info.st_nlink} hard links (expected: 1). Delete the others")


def detect_network_filesystem(folder: Path) -> str | None:
    """Return the type of its network filesystem, where locks and syncs are unreliable; None for a local folder."""
    number = folder.stat().st_dev
    device = f"{os.major(number)}:{os.minor(number)}"
    with suppress(OSError):  # no /proc
        for mount in MOUNTINFO_PATH.read_text("utf-8", "replace").splitlines():
            fields, _, filesystem = mount.partition(" - ")
            if fields.split()[2] == device and filesystem.split()[0] in NETWORK_FILESYSTEMS:
                return filesystem.split()[0] or None
    return None


def reserve_space(folder: Path) -> None:
    """Reserve space for the result of an operation in case the disk fills up. Raises JournalError."""
    path = folder / RESERVED_SPACE_FILE
    try:
        if path.is_file() and path.stat().st_size >= RESERVED_SPACE_BYTES:
            return
        # random bytes: a compressing filesystem would reserve no space for zeros
        write_atomically(path, os.urandom(RESERVED_SPACE_BYTES))
    except OSError as error:
        path.unlink(missing_ok=True)
        raise JournalError(
            f"Cannot reserve {RESERVED_SPACE_BYTES // 1024} KiB for the journal in {path.parent}: {error.strerror}."
            " Free some space, or choose another directory with --state-dir"
        ) from None


def read_free_bytes(folder: Path) -> int:
    info = os.statvfs(folder)
    return info.f_bavail * info.f_frsize


@contextmanager
def lock_folder(folder: Path) -> Iterator[None]:
    """Lock the state directory against other consoles. Raises OSError after LOCK_TIMEOUT_S."""
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    deadline_s = time.monotonic() + LOCK_TIMEOUT_S
    try:
        while True:
            try:
                fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() > deadline_s:
                    raise
                time.sleep(0.002)
        yield
    finally:
        os.close(handle)


def _explain_open_error(path: Path, error: OSError) -> str:
    if path.is_symlink():
        return f"Journal {path} is a symbolic link. Remove it or choose another directory with --state-dir"
    if path.exists():
        return f"Cannot open journal {path}: {error.strerror}. Run `chown {os.getuid()} {path}` and `chmod 600 {path}`"
    return f"Cannot create journal {path}: {error.strerror}. Choose another directory with --state-dir"


def require_free_descriptors() -> None:
    """Raise OSError if SQLite's three files cannot be open at once: SQLite reports that like a damaged journal."""
    with ExitStack() as files:
        for _ in range(3):
            files.enter_context(Path(os.devnull).open("rb"))
