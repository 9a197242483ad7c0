"""Reads owner, mode and the public content of the files that the settings of a mongod name."""

import os
import posixpath
import re
import shlex
import stat
from collections.abc import Iterator, Sequence
from contextlib import suppress
from enum import StrEnum
from pathlib import Path, PurePosixPath

from msgspec.structs import replace

from console import api
from plugins._shared.host.node_commands import reject_malformed
from plugins._shared.mongod_options import STREAM_PREFIXES
from plugins.mongodb.maintenance.certificates import PRINT_CERTIFICATES_FUNCTION
from plugins.mongodb.maintenance.host import MemberHost

from .settings import AUTH_MODE, CA_FILE, CERTIFICATE_FILE, DATA_PATH, KEY_FILE, LOG_PATH, PID_FILE, Settings
from .unit import MongodUnit

SCRIPT = PRINT_CERTIFICATES_FUNCTION + Path(__file__).with_suffix(".sh").read_text("utf-8")
STAT_COMMAND = ("stat", "-L", "-c", "%f_%u_%g_%s_%Z", "--")
STAT_PATTERN = re.compile(r"([0-9a-f]+)_(\d+)_(\d+)_(\d+)_(\d+)")
MISSING_PATTERN = re.compile("No such file|Not a directory")
ALL_RIGHTS = os.R_OK | os.W_OK | os.X_OK
LAYOUT_FILE = "storage.bson"
DATA_FILES = ("mongod.lock", "WiredTiger.turtle", "WiredTiger.wt")
"""Files of the data directory that mongod must be able to write. One start as root leaves some of them to root."""


class FileKind(StrEnum):
    """What mongod does with a path."""

    INPUT = "input"
    KEY = "key"
    CERTIFICATE = "certificate"
    AUTHORITY = "authority"
    DIRECTORY = "directory"
    """A folder in which mongod creates files."""
    PARENT = "parent"
    """The folder of an output file."""
    OUTPUT = "output"
    RENAMED = "renamed"
    """An old log, which mongod renames."""
    LAYOUT = "layout"
    """The file with the options with which the data was written."""

    @property
    def is_required(self) -> bool:
        return self not in (FileKind.OUTPUT, FileKind.RENAMED, FileKind.LAYOUT)

    @property
    def has_credentials(self) -> bool:
        return self in (FileKind.KEY, FileKind.CERTIFICATE, FileKind.AUTHORITY)


KIND_BY_SETTING = {
    "config": FileKind.INPUT,
    KEY_FILE: FileKind.KEY,
    CERTIFICATE_FILE: FileKind.CERTIFICATE,
    "net.tls.clusterFile": FileKind.CERTIFICATE,
    CA_FILE: FileKind.AUTHORITY,
    "net.tls.clusterCAFile": FileKind.AUTHORITY,
    "net.tls.CRLFile": FileKind.INPUT,
    "security.encryptionKeyFile": FileKind.INPUT,
    "processManagement.timeZoneInfo": FileKind.INPUT,
    "net.unixDomainSocket.pathPrefix": FileKind.DIRECTORY,
    DATA_PATH: FileKind.DIRECTORY,
    LOG_PATH: FileKind.OUTPUT,
    "auditLog.path": FileKind.OUTPUT,
    PID_FILE: FileKind.OUTPUT,
}


class FileStatus(api.Immutable):
    """The output of STAT_COMMAND."""

    mode: int
    user_id: int
    group_id: int
    size_bytes: int
    changed_epoch_s: int


class Account(api.Immutable):
    """The IDs with which mongod runs."""

    user_id: int
    group_ids: frozenset[int]

    def get_rights(self, status: FileStatus) -> int:
        """Return the rights of this account to a file, as a sum of `os.R_OK`, `os.W_OK` and `os.X_OK`."""
        if self.user_id == 0:
            return ALL_RIGHTS
        if self.user_id == status.user_id:
            return status.mode >> 6 & ALL_RIGHTS
        return (status.mode >> 3 if status.group_id in self.group_ids else status.mode) & ALL_RIGHTS


class NamedFile(api.Immutable):
    """A path in the settings, and what was found there."""

    setting: str
    kind: FileKind
    path: str
    status: FileStatus | None = None
    is_missing: bool = False
    rights: int = 0
    """The rights of mongod's user to it."""
    age_s: float = 0.0
    """The time since the last change of its content, owner or mode."""
    content: str | None = None
    """What the script prints for its kind; None if it could not be read."""

    @property
    def is_hidden(self) -> bool:
        """Whether it is in a folder that the console cannot enter."""
        return self.status is None and not self.is_missing

    @property
    def label(self) -> str:
        return f"{api.clean(self.path)} ({self.setting})"


def list_named_files(settings: Settings, unit: MongodUnit | None) -> list[NamedFile]:
    """Return the files that the settings name, without those that the unit prepares."""
    prepared = [_resolve_run(path) for path in unit.prepared_paths] if unit else []
    files = _walk_named_files(settings, unit.directory if unit else "")
    return [file for file in files if not any(map(_resolve_run(file.path).is_relative_to, prepared))]


def _resolve_run(path: str) -> PurePosixPath:
    return PurePosixPath(re.sub("^/var/run/", "/run/", path))


def _walk_named_files(settings: Settings, directory: str) -> Iterator[NamedFile]:
    is_unused = {
        KEY_FILE: settings.get(AUTH_MODE) == "x509",
        "net.unixDomainSocket.pathPrefix": settings.get("net.unixDomainSocket.enabled") == "false",
    }
    for name, kind in KIND_BY_SETTING.items():
        path = posixpath.join(directory, settings[name]) if name in settings else ""
        if not path.startswith("/") or path.startswith(STREAM_PREFIXES) or is_unused.get(name):
            continue
        is_renamed = name == LOG_PATH and settings.get("systemLog.logAppend") != "true"
        if kind is FileKind.OUTPUT:
            yield NamedFile(name, FileKind.DIRECTORY if is_renamed else FileKind.PARENT, posixpath.dirname(path))
        yield NamedFile(name, FileKind.RENAMED if is_renamed else kind, path)
        if name == DATA_PATH:
            yield NamedFile(name, FileKind.LAYOUT, posixpath.join(path, LAYOUT_FILE))
            yield from (NamedFile(name, FileKind.OUTPUT, posixpath.join(path, file)) for file in DATA_FILES)


class FileReader(api.Immutable):
    """Reads files for the user of a unit, or else for that of a process. Its methods raise Refused."""

    host: MemberHost
    unit: MongodUnit | None
    pid: int = 0
    salt: str = ""
    """The salt for the digests of keys, so that they can be compared only within one test."""

    async def open_shell_as_mongod(self) -> MemberHost:
        if self.unit:
            return await self.host.as_allowed_user(self.unit.user)
        return await self.host.as_user_of_process(self.pid)

    async def read(self, files: Sequence[NamedFile]) -> list[NamedFile]:
        """Read the files as mongod's user, if sudo allows that optional shell.

        Otherwise read them as the SSH user, and with the sudo rules for `stat`.
        """
        host = self.host
        with suppress(api.Refused):
            host = await self.open_shell_as_mongod()
        account, now_s, found = await self._run_script(host, files)
        if host is not self.host:  # what is hidden now, is hidden from mongod, unless the unit adds a group
            is_same_account = not self.unit or set(self.unit.groups) <= {self.unit.user}
            return [_mark_denied(file) if file.is_hidden and is_same_account else file for file in found]
        return list(await api.run_together(*(self._read_hidden(file, account, now_s) for file in found)))

    async def read_directly(self, files: Sequence[NamedFile]) -> list[NamedFile]:
        """Read the files with no other rights than those of `host`."""
        return (await self._run_script(self.host, files))[2]

    async def _run_script(self, host: MemberHost, files: Sequence[NamedFile]) -> tuple[Account, int, list[NamedFile]]:
        output = await host.read_script(
            SCRIPT,
            user=self.unit.user if self.unit else await host.find_hidden_user(self.pid),
            groups=" ".join(self.unit.groups if self.unit else ()),
            pid=self.pid or "self",
            salt=self.salt,
            requests=shlex.join(word for file in files for word in (file.kind, file.path)),
        )
        head, *blocks = output.split("=== file\n")
        with reject_malformed("the files of mongod cannot be read"):
            account_line = re.findall("^account(.*)", head, re.MULTILINE)[0]
            ids = [int(word) for word in account_line.split()]
            if not ids:
                raise api.Refused(f"the user of mongod was not found on {host.host_label}")
            account = Account(ids[0], frozenset(ids[1:]))
            now_s = int(head.split()[-1])
            return account, now_s, [_parse_file(*pair, account, now_s) for pair in zip(files, blocks, strict=True)]

    async def _read_hidden(self, file: NamedFile, account: Account, now_s: int) -> NamedFile:
        if not (file.is_hidden and file.kind.is_required and self.unit):
            return file
        host = self.host.as_user(self.unit.user)
        if not await host.is_allowed_by_sudo(argv := (*STAT_COMMAND, file.path)):
            return file
        result = await host.run(argv, privileged=True)
        return _parse_file(file, f"stat {result.stdout or ' '.join(result.stderr.split())}", account, now_s)


def _mark_denied(file: NamedFile) -> NamedFile:
    return replace(file, status=FileStatus(0, 0, 0, 0, 0), rights=0)


def _parse_file(file: NamedFile, block: str, account: Account, now_s: int) -> NamedFile:
    head, has_content, content = block.partition("\ncontent\n")
    first, *lines = head.splitlines()
    folders = list(filter(None, map(_parse_status, lines)))
    has_acl = "acl" in lines  # it may allow more than the mode
    can_enter = all(account.get_rights(folder) & os.X_OK for folder in folders if stat.S_ISDIR(folder.mode))
    if not has_acl and not can_enter:
        return _mark_denied(file)
    if (status := _parse_status(first)) is None:
        return replace(file, is_missing=MISSING_PATTERN.search(first) is not None)
    return replace(
        file,
        status=status,
        rights=ALL_RIGHTS if has_acl else account.get_rights(status),
        age_s=now_s - status.changed_epoch_s,
        content=content if has_content else None,
    )


def _parse_status(line: str) -> FileStatus | None:
    match = STAT_PATTERN.fullmatch(line.partition(" ")[2])
    return FileStatus(int(match[1], 16), *map(int, match.groups()[1:])) if match else None
