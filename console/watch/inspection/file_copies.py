"""Compares a file on the console's machine with the one on a host that a runbook would replace.

The changed lines stay in the memory of this process, outside the snapshot, because snapshots are recorded and shared.
"""

import asyncio
import hashlib
import hmac
import secrets
import stat
from pathlib import Path

from console.base.secrets import list_secret_values
from console.base.system.browser import get_browser_login
from console.base.system.files import describe_world_writable_risk
from console.base.values.bytesize import format_bytes
from console.base.values.immutable import Immutable
from console.cluster.snapshot import questions
from console.cluster.snapshot.file_comparison import FileComparison, FileRights
from console.cluster.snapshot.inspection import Verification
from console.cluster.snapshot.preparation import NeededFile
from console.ports.host_preparation import HostFiles
from console.ports.protocols import Refused
from console.watch.instances.plugin_instances import PluginInstances
lazy from console.cluster.evidence.file_difference import list_changed_lines

MAX_SOURCE_BYTES = 16 * 2**20
NEW_FILE_MODE_MASK = 0o755
"""The bits of its source's mode that a new file gets. Only its owner may write to it."""
BROWSER_REFUSAL = "the console copies no files in a browser"
LAB_REFUSAL = "all nodes of a lab are your own machine, so no file is copied there"
_MARK_KEY = secrets.token_bytes(32)


class SourceFile(Immutable):
    """A file of the console's machine."""

    content: bytes
    mode: int
    mark: str

    def __repr__(self) -> str:
        return f"SourceFile({self.mark})"


async def read_source(source: str) -> SourceFile:
    """Read a file of the console's machine that is to be copied. Raises Refused with the fix."""
    try:
        return await asyncio.to_thread(_read_source, Path(source))
    except OSError as error:
        raise Refused(f"cannot read {source} on this machine: {error.strerror}") from None
    except ValueError as error:
        raise Refused(f"cannot copy {source}: {error}") from None


def _read_source(path: Path) -> SourceFile:
    status = path.stat()
    if not stat.S_ISREG(status.st_mode):
        raise ValueError("it is no regular file. For a folder, copy an archive, and unpack that with a command")
    if status.st_size > MAX_SOURCE_BYTES:
        raise ValueError(f"it is larger than {format_bytes(MAX_SOURCE_BYTES)}. Use a command such as rsync")
    if risk := describe_world_writable_risk(path):
        raise ValueError(risk)
    content = path.read_bytes()
    return SourceFile(content, status.st_mode, _make_mark(hashlib.sha256(content).hexdigest()))


def _make_mark(digest: str) -> str:
    return hmac.new(_MARK_KEY, digest.encode(), "sha256").hexdigest()[:16]


async def open_real_files(plugins: PluginInstances, node: str) -> HostFiles:
    """The files on the host of this node. Raises Refused in a browser, and in a lab."""
    if get_browser_login():
        raise Refused(BROWSER_REFUSAL)
    if (await plugins.get_command_port().inspect_host(node)).is_lab:
        raise Refused(LAB_REFUSAL)
    return plugins.open_files(node)


class CopyInspector:
    """Answers the questions about a file that a runbook copies. Its methods raise Refused."""

    def __init__(self, plugins: PluginInstances) -> None:
        self._plugins = plugins

    async def inspect_copy(self, question: questions.CopyQuestion) -> FileComparison:
        files = await open_real_files(self._plugins, question.node)
        source = await read_source(question.source)
        place = await files.examine(question.path, question.owner)
        usual_mode = place.rights.mode if place.rights else f"{source.mode & NEW_FILE_MODE_MASK:o}"
        comparison = FileComparison(
            source_mark=source.mark,
            present_mark=_make_mark(place.digest) if place.digest else None,
            rights=FileRights(place.wanted_owner, question.mode or usual_mode),
            present_rights=place.rights,
            changed_at=place.changed_at,
        )
        marks = comparison.present_mark, source.mark
        if comparison.present_mark != source.mark and marks not in self._plugins.changed_lines:
            self._plugins.changed_lines[marks] = await _read_changed_lines(files, question.path, source, comparison)
        return comparison

    async def inspect_backup(self, question: questions.BackupQuestion) -> Verification:
        """Test that the host still keeps what was at the path before the copy."""
        files = await open_real_files(self._plugins, question.node)
        is_kept = await files.has_backup(NeededFile(path=question.path, backup_number=question.backup_number))
        return Verification(is_kept, "kept" if is_kept else "none")


async def _read_changed_lines(
    files: HostFiles, path: str, source: SourceFile, comparison: FileComparison
) -> tuple[str, ...]:
    if comparison.present_mark and not (await files.describe(path)).is_copyable:
        return ("(it is too large, or behind a link of another user, so no lines are shown)",)
    present = await files.read(path) if comparison.present_mark else b""
    return await asyncio.to_thread(list_changed_lines, present, source.content, list_secret_values())
