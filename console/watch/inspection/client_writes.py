"""Tests that nothing but the console writes to the database."""

from typing import Protocol, runtime_checkable

from console.base.values.text import clean, join_names
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.inspection import Verification
from console.ports.capabilities import supports
from console.ports.protocols import ListsOperations, Refused
from console.ports.protocols.declaration import UNSUPPORTED_REASON
from console.watch.instances.plugin_instances import PluginInstances

QUIET_PERIOD_S = 2.0
"""How long the database is watched for writes.

It is a part of the downtime, so it is short. A task that pauses for longer is not noticed.
"""


@runtime_checkable
class ListsWrites(Protocol):
    """A plugin that can list the collections that clients write to. Only the bundled plugins offer this."""

    async def list_written_collections(self, period_s: float) -> list[str]:
        """Return the collections that clients have changed within this time. Raises Refused."""


async def verify_no_writes(plugins: PluginInstances, snapshot: Snapshot) -> Verification:
    """Test that no client writes to the database. Raises Refused.

    Running operations are read first, so that one that ends meanwhile is seen by its writes.
    """
    plugin = plugins.replica_set
    primary = snapshot.replica_set.primary
    if primary is None:
        raise Refused("there is no Primary")
    if supports(plugin, ListsOperations):
        for operation in (await plugin.list_operations(primary.name)).operations:
            if operation.may_write:
                return Verification(False, clean(f"{operation.client} runs {operation.command}"))
    if not supports(plugin, ListsWrites):
        raise Refused(UNSUPPORTED_REASON)
    if written := await plugin.list_written_collections(QUIET_PERIOD_S):
        return Verification(False, clean(f"to {join_names(written)}"))
    return Verification(True, f"none for {QUIET_PERIOD_S:g} s")
