"""Maintenance of the members of a replica set; `member` is the name of a node."""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from console.cluster.snapshot import OldData
from console.cluster.snapshot.inspection import DataDirectory, MemberOperations
from console.cluster.snapshot.preparation import Preparation
from console.cluster.snapshot.questions import Inspection, InspectionRequest
from console.ports.protocols.declaration import register_capability


@runtime_checkable
class InspectsMembers(Protocol):
    """A replica set plugin that reads what a plan for maintenance needs."""

    async def inspect(self, request: InspectionRequest) -> Inspection:
        """Return the facts of the topic as `answer`. Raises Refused if they cannot be read, or may not be changed.

        DATA has a `DataDirectoryInfo`, OPLOG an `OplogInfo`, CACHE `CacheFacts`, CERTIFICATE a `CertificateInfo`,
        OPERATION an `OperationSearch`, BACKUP_LOCK a `BackupLock`, and COMPATIBILITY no answer.
        """


@runtime_checkable
class ComparesNewMembers(Protocol):
    """A replica set plugin that finds what the host of a spare member lacks."""

    async def compare_new_member(self, member: str) -> Preparation | None:
        """Return what would keep it from joining; None if there is nothing to compare. Raises Refused."""


@register_capability("resync", "replica_set", task="move the data of members")
@runtime_checkable
class MovesDataDirectory(Protocol):
    """A replica set whose members' files can be moved. Each change can be repeated, and refuses another directory."""

    async def move_data(self, member: str, directory: DataDirectory, *, back: bool) -> None:
        """Move the files of a stopped member aside or back; never overwrite any. Raises Refused or Unclear."""

    def move_data_command(self, member: str, directory: DataDirectory, *, back: bool) -> str:
        """Return what `move_data` would do, for the plan and the journal."""

    async def delete_old_data(self, member: str, directory: DataDirectory, moved_at_s: int) -> None:
        """Delete the files that were moved aside at that time. Raises Refused or Unclear."""

    def delete_old_data_command(self, member: str, directory: DataDirectory) -> str:
        """Return what `delete_old_data` would do, for the plan and the journal."""


@runtime_checkable
class FindsOldData(Protocol):
    """A replica set plugin that finds the data that a resync has moved aside."""

    async def list_old_data(self) -> Sequence[OldData]:
        """Return what is known of it. This is called every few seconds, so it must rarely read a host. Never raises."""


@register_capability("resize oplog", "replica_set", task="resize the oplog")
@runtime_checkable
class ResizesOplog(Protocol):
    """A replica set whose oplogs can be resized."""

    async def resize_oplog(self, member: str, size_bytes: int | None, hours: float | None) -> None:
        """Set size and minimum retention of a running member; None: unchanged. Raises Refused or Unclear."""

    def resize_oplog_command(self, member: str, size_bytes: int | None, hours: float | None) -> str:
        """Return what `resize_oplog` would send, for the plan and the journal."""

    async def save_oplog_retention(self, member: str, path: str, hours: float | None) -> None:
        """Write the retention to the member's configuration file; None removes it. Raises Refused or Unclear."""

    def save_oplog_retention_command(self, member: str, path: str, hours: float | None) -> str:
        """Return what `save_oplog_retention` would do, for the plan and the journal."""


@register_capability("resize cache", "replica_set", task="resize the cache")
@runtime_checkable
class ResizesCache(Protocol):
    """A replica set whose members' caches can be resized."""

    async def set_cache_size(self, member: str, size_bytes: int) -> None:
        """Set the cache of a running member. Raises Refused or Unclear."""

    def set_cache_size_command(self, member: str, size_bytes: int) -> str:
        """Return what `set_cache_size` would send, for the plan and the journal."""

    async def save_cache_size(self, member: str, size_bytes: int | None) -> None:
        """Write the size to a running member's configuration file; None removes it. Raises Refused or Unclear."""

    def save_cache_size_command(self, member: str, size_bytes: int | None) -> str:
        """Return what `save_cache_size` would do, for the plan and the journal."""


@register_capability("compatibility version", "replica_set", task="set the compatibility version")
@runtime_checkable
class SetsCompatibilityVersion(Protocol):
    """A replica set with a feature compatibility version."""

    async def set_compatibility_version(self, series: str) -> None:
        """Set it on the Primary, whichever versions the other members run. Raises Refused or Unclear."""

    def set_compatibility_version_command(self, series: str) -> str:
        """Return what `set_compatibility_version` would send, for the plan and the journal."""


@register_capability("rotate certificates", "replica_set")
@runtime_checkable
class RotatesCertificates(Protocol):
    """A replica set whose members load a new certificate without a restart."""

    async def rotate_certificates(self, member: str, fingerprint: str) -> None:
        """Load the file if it has this certificate and no defect. Raises Refused or Unclear."""

    def rotate_certificates_command(self, member: str) -> str:
        """Return what `rotate_certificates` would send, for the plan and the journal."""


@runtime_checkable
class ListsOperations(Protocol):
    """A replica set plugin that lists what clients are running."""

    async def list_operations(self, member: str) -> MemberOperations:
        """Return the operations of clients, without any value of a query. Raises Refused."""


@register_capability("end operations", "replica_set")
@runtime_checkable
class EndsOperations(Protocol):
    """A replica set on which the operation of a client can be ended."""

    async def end_operation(self, member: str, operation: str) -> None:
        """End the operation with exactly this ID, if it still runs. Raises Refused or Unclear."""

    def end_operation_command(self, member: str, operation: str) -> str:
        """Return what `end_operation` would send, for the plan and the journal."""


@register_capability("release backup locks", "replica_set")
@runtime_checkable
class ReleasesBackupLocks(Protocol):
    """A replica set whose members can be unlocked after a backup."""

    async def release_backup_lock(self, member: str, lock: str) -> None:
        """Release the lock with exactly this ID, however often it was taken. Raises Refused or Unclear."""

    def release_backup_lock_command(self, member: str) -> str:
        """Return what `release_backup_lock` would send, for the plan and the journal."""
