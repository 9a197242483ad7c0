"""Changes of a member's files, oplog and certificate, and of the compatibility version."""

from msgspec import field
from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.values.operation import NoSnapshotEffectMixin, Operation
from console.cluster.prediction import replace_member, simulate_node_started, simulate_node_stopped
from console.cluster.snapshot import OldData, Snapshot
from console.cluster.snapshot.inspection import DataDirectory
from console.ports.protocols import (
    EndsOperations,
    MovesDataDirectory,
    ReleasesBackupLocks,
    ResizesOplog,
    RotatesCertificates,
    SetsCompatibilityVersion,
)
from console.watch.instances.plugin_instances import PluginInstances


class MoveDataFilesAside(Immutable, Operation, tag="MoveData"):
    """Move the files of a stopped member aside, or back."""

    causes_election = False
    member: str
    directory: DataDirectory
    is_restore: bool = field(name="back", default=False)

    @property
    def used_machine(self) -> str | None:
        return self.member

    async def apply(self, plugins: PluginInstances) -> None:
        plugin = plugins.require_capability(MovesDataDirectory)
        await plugin.move_data(self.member, self.directory, back=self.is_restore)

    def format_command(self, plugins: PluginInstances) -> str:
        plugin = plugins.require_capability(MovesDataDirectory)
        return plugin.move_data_command(self.member, self.directory, back=self.is_restore)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        """The member after its initial sync."""
        if self.is_restore:
            return snapshot
        old_data = OldData(member=self.member, path=self.directory.path)
        emptied = replace_member(snapshot, self.member, too_stale=False, old_data=old_data)
        return simulate_node_started(simulate_node_stopped(emptied, self.member), self.member)


class DeleteOldData(Immutable, NoSnapshotEffectMixin, Operation, tag="DeleteOldData"):
    """Delete the files that a resync has moved aside."""

    causes_election = False
    member: str
    directory: DataDirectory
    moved_at_s: int

    @property
    def used_machine(self) -> str | None:
        return self.member

    async def apply(self, plugins: PluginInstances) -> None:
        plugin = plugins.require_capability(MovesDataDirectory)
        await plugin.delete_old_data(self.member, self.directory, self.moved_at_s)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(MovesDataDirectory).delete_old_data_command(self.member, self.directory)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return replace_member(snapshot, self.member, old_data=None)


class ResizeOplog(Immutable, NoSnapshotEffectMixin, Operation, tag="ResizeOplog"):
    """Set the size and the minimum retention of a running member's oplog; None: unchanged."""

    causes_election = False
    member: str
    size_bytes: int | None
    retention_hours: float | None = field(name="hours")

    async def apply(self, plugins: PluginInstances) -> None:
        await plugins.require_capability(ResizesOplog).resize_oplog(self.member, self.size_bytes, self.retention_hours)

    def format_command(self, plugins: PluginInstances) -> str:
        plugin = plugins.require_capability(ResizesOplog)
        return plugin.resize_oplog_command(self.member, self.size_bytes, self.retention_hours)


class SaveOplogRetention(Immutable, NoSnapshotEffectMixin, Operation, tag="StoreRetention"):
    """Write the minimum retention to a member's configuration file; None removes it."""

    causes_election = False
    member: str
    path: str
    hours: float | None

    @property
    def used_machine(self) -> str | None:
        return self.member

    async def apply(self, plugins: PluginInstances) -> None:
        await plugins.require_capability(ResizesOplog).save_oplog_retention(self.member, self.path, self.hours)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(ResizesOplog).save_oplog_retention_command(self.member, self.path, self.hours)


class SetCompatibilityVersion(Immutable, Operation, tag="SetCompatibility"):
    """Set the feature compatibility version of the replica set."""

    causes_election = False
    release_series: str = field(name="series")

    async def apply(self, plugins: PluginInstances) -> None:
        await plugins.require_capability(SetsCompatibilityVersion).set_compatibility_version(self.release_series)

    def format_command(self, plugins: PluginInstances) -> str:
        plugin = plugins.require_capability(SetsCompatibilityVersion)
        return plugin.set_compatibility_version_command(self.release_series)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        members = tuple(replace(member, compatibility=self.release_series) for member in snapshot.replica_set.members)
        return replace(snapshot, replica_set=replace(snapshot.replica_set, members=members))


class RotateCertificates(Immutable, NoSnapshotEffectMixin, Operation, tag="RotateCertificates"):
    """Let a member load its certificate file, if that still has the certificate that was checked."""

    causes_election = False
    member: str
    fingerprint: str

    @property
    def used_machine(self) -> str | None:
        return self.member

    async def apply(self, plugins: PluginInstances) -> None:
        await plugins.require_capability(RotatesCertificates).rotate_certificates(self.member, self.fingerprint)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(RotatesCertificates).rotate_certificates_command(self.member)


class EndOperation(Immutable, NoSnapshotEffectMixin, Operation, tag="EndOperation"):
    """End the operation of a client that has this ID."""

    causes_election = False
    member: str
    operation_id: str = field(name="operation")

    def list_cluster_references(self) -> tuple[object, ...]:
        return (self.member,)  # the ID is gone after the step, and the plugin compares it with the member before

    async def apply(self, plugins: PluginInstances) -> None:
        await plugins.require_capability(EndsOperations).end_operation(self.member, self.operation_id)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(EndsOperations).end_operation_command(self.member, self.operation_id)


class ReleaseBackupLock(Immutable, NoSnapshotEffectMixin, Operation, tag="ReleaseBackupLock"):
    """Release the backup lock that has this ID."""

    causes_election = False
    member: str
    lock_id: str = field(name="lock")

    def list_cluster_references(self) -> tuple[object, ...]:
        return (self.member,)  # the ID is gone after the step, and the plugin compares it with the member before

    async def apply(self, plugins: PluginInstances) -> None:
        await plugins.require_capability(ReleasesBackupLocks).release_backup_lock(self.member, self.lock_id)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(ReleasesBackupLocks).release_backup_lock_command(self.member)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return replace_member(snapshot, self.member, backup_lock=False)
