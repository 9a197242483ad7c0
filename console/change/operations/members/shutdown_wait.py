"""The time for which a member waits for its clients when it is stopped.

Clients come and go, so its change is no part of the steps or of the hash of a plan. The engine decides on it right
before the stop (engine/shutdown_wait.py).
"""

from console.base.values.immutable import Immutable
from console.change.values.operation import NoSnapshotEffectMixin, Operation
from console.ports.bundled_replica_set import SetsShutdownWait
from console.ports.capabilities import supports
from console.ports.protocols import Refused
from console.ports.protocols.declaration import UNSUPPORTED_REASON
from console.watch.instances.plugin_instances import PluginInstances

SHORT_WAIT_S = 0.5
"""Drivers that keep a request for its state open hear of the stop within this time."""


def is_worth_shortening(wait_s: float | None) -> bool:
    return wait_s is not None and wait_s > 2 * SHORT_WAIT_S


class SetShutdownWait(Immutable, NoSnapshotEffectMixin, Operation, tag="SetShutdownWait"):
    """Set that time for one process of a member. Its next process has the configured time again."""

    causes_election = False
    member: str
    process_id: str
    wait_s: float

    async def apply(self, plugins: PluginInstances) -> None:
        await require_plugin(plugins).set_shutdown_wait(self.member, self.process_id, self.wait_s)

    def format_command(self, plugins: PluginInstances) -> str:
        return require_plugin(plugins).set_shutdown_wait_command(self.member, self.wait_s)


def require_plugin(plugins: PluginInstances) -> SetsShutdownWait:
    """Raises Refused."""
    plugin = plugins.replica_set
    if not supports(plugin, SetsShutdownWait):
        raise Refused(UNSUPPORTED_REASON)
    return plugin
