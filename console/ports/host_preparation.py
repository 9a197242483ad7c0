"""What bundled plugins offer to prepare a new host, and to copy a file. These names are no part of the plugin API."""

from datetime import datetime
from typing import Protocol, runtime_checkable

from console.base.values.immutable import Immutable
from console.cluster.snapshot.file_comparison import FileRights
from console.cluster.snapshot.preparation import NeededFile


class FileState(Immutable, kw_only=True):
    """What root finds at a path."""

    exists: bool
    is_public: bool
    """Whether every user of the host can read the file."""
    is_copyable: bool
    """Whether it is a small regular file, to which no link of another user leads."""
    free_backup_number: int


class FilePlace(Immutable, kw_only=True):
    """The path to which a file is to be copied. All fields but the first are None if nothing is there yet."""

    wanted_owner: str
    """The owner of the copy, as `user:group`.

    What the runbook leaves out is taken from the present file, or else is root and the user's own group.
    """
    rights: FileRights | None = None
    changed_at: datetime | None = None
    digest: str | None = None
    """SHA-256 of the content. It must not be stored, because a short content could be guessed from it."""


class HostFiles(Protocol):
    """The files of one host, as root. Every method raises Refused, also if the operator lacks the rights."""

    async def describe(self, path: str) -> FileState: ...

    async def examine(self, path: str, owner: str) -> FilePlace:
        """Return what is at the path to which a file is to be copied.

        Also refuses a path or an owner that no copy can have.
        """

    async def has_backup(self, file: NeededFile) -> bool:
        """Return whether `place` has begun, and `restore` has not ended."""

    async def read(self, path: str) -> bytes: ...

    async def place(self, file: NeededFile, content: bytes) -> None:
        """Replace the file atomically, and keep the old one. This can be repeated. Also raises Unclear."""

    async def restore(self, file: NeededFile) -> None:
        """Reverse `place`, if that has begun. A file that was edited since is refused. Also raises Unclear."""


@runtime_checkable
class OpensFiles(Protocol):
    """Shells that read and write files with the operator's own rights."""

    def open_files(self, host: str) -> HostFiles: ...


@runtime_checkable
class EnablesAtBoot(Protocol):
    """A service whose start at boot can be turned on and off."""

    @property
    def unit(self) -> str: ...

    async def is_disabled_at_boot(self) -> bool:
        """Return whether the service needs to be enabled.

        Raises Refused if it does, and this operator cannot do that.
        """

    async def set_start_at_boot(self, *, is_enabled: bool) -> None:
        """Turn the start at boot on or off. Raises Refused or Unclear."""

    def start_at_boot_command(self, *, is_enabled: bool) -> str: ...
