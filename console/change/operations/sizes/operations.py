"""Changes of a member's cache, and of the storage below a data directory."""

from console.base.values.immutable import Immutable
from console.change.values.operation import NoSnapshotEffectMixin, Operation
from console.cluster.prediction import replace_member
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.disk import Layer
from console.ports.protocols import ResizesCache
from console.watch.instances.plugin_instances import PluginInstances


class SetCacheSize(Immutable, NoSnapshotEffectMixin, Operation, tag="SetCache"):
    """Set the cache of a running member, until its next start."""

    causes_election = False
    member: str
    size_bytes: int

    async def apply(self, plugins: PluginInstances) -> None:
        await plugins.require_capability(ResizesCache).set_cache_size(self.member, self.size_bytes)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(ResizesCache).set_cache_size_command(self.member, self.size_bytes)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return replace_member(snapshot, self.member, cache_bytes=self.size_bytes)


class SaveCacheSize(Immutable, NoSnapshotEffectMixin, Operation, tag="StoreCache"):
    """Write the size of the cache to a member's configuration file; None removes it."""

    causes_election = False
    member: str
    size_bytes: int | None

    @property
    def used_machine(self) -> str | None:
        return self.member

    async def apply(self, plugins: PluginInstances) -> None:
        await plugins.require_capability(ResizesCache).save_cache_size(self.member, self.size_bytes)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(ResizesCache).save_cache_size_command(self.member, self.size_bytes)


class GrowStorageLayer(Immutable, NoSnapshotEffectMixin, Operation, tag="GrowLayer"):
    """Enlarge a disk or a logical volume to this size; any other layer fills the one below, and gets at least this."""

    causes_election = False
    node: str
    layer: Layer
    size_bytes: int

    @property
    def used_machine(self) -> str | None:
        return self.node

    async def apply(self, plugins: PluginInstances) -> None:
        await plugins.get_disk_plugin(self.node).grow(self.layer, self.size_bytes)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.get_disk_plugin(self.node).grow_command(self.layer, self.size_bytes)
