"""The log files that a path or a pattern stands for now, each with the file that it was before its last rotation."""

import posixpath
import re
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase

from msgspec.structs import replace

from console.api import Immutable
from plugins._shared.host.scripts import load_script
from plugins._shared.mongod_options import STREAM_PREFIXES

from .host import LogHost
from .jobs import DENIED_PROBLEM, Job, JobOutput

LIST_SCRIPT = load_script(__file__, "files.sh")
ROTATION_SUFFIX_PATTERN = re.compile(r"[-._]\d[-\dT_.]*(gz|xz|bz2|zst)?")
"""The end of a rotated file's name, such as `.1`, `-20260131.gz`, and mongod's `.2026-01-31T00-00-00`."""
COMPRESSED_SUFFIXES = (".gz", ".xz", ".bz2", ".zst")
PATH_FIX = "check `log_files` and `log_path` of the node in the cluster file"


class FileSource(Immutable):
    """The path of a log; the name of the file may have wildcards."""

    program: str
    path: str
    is_required: bool = False
    """Whether a missing file is a problem. Many programs create their log only with its first entry."""

    @property
    def is_pattern(self) -> bool:
        return any(character in posixpath.basename(self.path) for character in "*?[")


class FileStatus(Immutable, kw_only=True):
    """What the listing of its folder shows about a file."""

    path: str
    modified_s: float
    inode: str
    size_bytes: int
    is_regular: bool
    is_readable: bool
    reading_group: str
    """The group of the file if that group may read it, or else an empty text."""


class LogFile(Immutable, kw_only=True):
    """One log file, with its rotated predecessor, or with the reason why it cannot be read."""

    source: FileSource
    path: str
    status: FileStatus | None = None
    """The listing of the file, or None if its folder is closed to this user."""
    previous: FileStatus | None = None
    problem: str = ""
    fix: str = ""

    @property
    def is_readable(self) -> bool:
        return self.status is not None and self.status.is_readable

    @property
    def identity(self) -> str:
        """A text that changes with each rotation. With `copytruncate`, only the previous file shows one."""
        previous = f"{self.previous.inode} {self.previous.size_bytes}" if self.previous else ""
        return f"{self.status.inode} {previous}" if self.status else ""


async def list_files(host: LogHost, sources: Sequence[FileSource]) -> list[LogFile]:
    """Return the log files of these sources, each once, and those of a pattern with the newest first.

    No file is opened. Raises ReadError.
    """
    sources = [source for source in dict.fromkeys(sources) if not source.path.startswith(STREAM_PREFIXES)]
    outputs = dict(zip(sources, await host.run(list(map(_make_job, sources))), strict=True))
    closed = [source for source in sources if outputs[source].error == DENIED_PROBLEM]
    if closed and (await host.read_sudo_rules()).allows_everything:
        outputs.update(zip(closed, await host.run([_make_job(source).as_root() for source in closed]), strict=True))
    files: dict[str, LogFile] = {}
    for source, output in outputs.items():
        statuses = list(_parse_statuses(output, posixpath.dirname(source.path), is_closed=source in closed))
        statuses.sort(key=lambda status: (-status.modified_s, status.path))
        for file in _match_files(source, statuses) or _explain_absence(source, output, statuses):
            files.setdefault(file.path, file)
    return list(files.values())


def _make_job(source: FileSource) -> Job:
    """Return the job that lists the files of a source.

    A pattern follows no links: an application could put one to any file of this user into its folder.
    """
    return Job(LIST_SCRIPT, ["-P" if source.is_pattern else "-L", *posixpath.split(source.path)], is_text=True)


def _parse_statuses(output: JobOutput, folder: str, *, is_closed: bool) -> Iterator[FileStatus]:
    for line in output.list_values("file"):
        modified, inode, size, kind, mode, group, readable, name = line.split("\t")
        if not name.isprintable():
            continue
        yield FileStatus(
            path=posixpath.join(folder, name),
            modified_s=float(modified),
            inode=inode,
            size_bytes=int(size),
            is_regular=kind == "f",
            is_readable=readable == "yes" and not is_closed,
            reading_group=group if int(mode, 8) & 0o040 else "",
        )


def _match_files(source: FileSource, statuses: Sequence[FileStatus]) -> list[LogFile]:
    regular = [status for status in statuses if status.is_regular]
    matches = [status for status in regular if status.path == source.path or fnmatchcase(status.path, source.path)]
    files = []
    for status in matches:
        if status.path.endswith(COMPRESSED_SUFFIXES) or any(_is_rotated(status, other) for other in matches):
            continue
        previous = next((other for other in regular if _is_rotated(other, status)), None)
        files.append(LogFile(source=source, path=status.path, status=status, previous=previous))
    return files


def _is_rotated(old: FileStatus, current: FileStatus) -> bool:
    return old.path.startswith(current.path) and bool(ROTATION_SUFFIX_PATTERN.fullmatch(old.path, len(current.path)))


def _explain_absence(source: FileSource, output: JobOutput, statuses: Sequence[FileStatus]) -> list[LogFile]:
    file = LogFile(source=source, path=source.path)
    if not output.is_complete:
        return [replace(file, problem=output.error, fix="check its file system")]
    if source.is_pattern and output.get_value("folder"):
        return [replace(file, problem=DENIED_PROBLEM, fix="let this user read its folder, such as with `setfacl`")]
    if output.error == DENIED_PROBLEM and not source.is_pattern:
        return [file]
    if output.error not in ("", DENIED_PROBLEM, "No such file or directory", "Not a directory"):
        return [replace(file, problem=output.error, fix="check its file system, and that GNU find is installed")]
    if not source.is_required:
        return []
    exists = any(status.path == source.path for status in statuses)
    problem = "not a regular file" if exists else output.error or "No such file or directory"
    return [replace(file, problem=problem, fix=PATH_FIX)]
