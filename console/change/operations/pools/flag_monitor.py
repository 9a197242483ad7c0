"""What the proofs of a drain and of a return with a flag have in common: reads on the server, at a steady pace."""

import math
import time
from abc import ABC, abstractmethod

from console.base.system.tasks import run_together
from console.change.operations.pools.operations import BackendServer
from console.change.values.proof import Proof, ProofResult
from console.cluster.snapshot import Snapshot
from console.ports.capabilities import supports
from console.ports.flags import KeepsFlags, SendsCountedRequests
from console.watch.instances.plugin_instances import PluginInstances

READ_INTERVAL_S = 1.0
PROBES_PER_SERVER = 2
MAX_PROBES = 24
"""The most probes that one round sends."""


class FlagMonitor(ABC):
    """The base of a monitor that reads a server during one step, but only while the snapshot satisfies the proof."""

    def __init__(self, proof: Proof, entry: BackendServer, plugins: PluginInstances) -> None:
        self._proof = proof
        self._entry = entry
        self._plugins = plugins
        self._read_s = -math.inf
        self._result = ProofResult(False, f"{entry.server} has not been read yet")

    async def evaluate(self, snapshot: Snapshot, since_s: float, *, sessions_ended: bool = False) -> ProofResult:
        """Return the present result. With `sessions_ended`, the operator has accepted that requests fail."""
        result = self._proof.evaluate(snapshot, since_s)
        plugin = self._plugins.balancers.get(self._entry.balancer)
        if not result.is_satisfied:
            return result
        if not supports(plugin, KeepsFlags):
            return ProofResult(False, f"{self._entry.balancer} has no flags any more", is_permanent_failure=True)
        if not self._result.is_satisfied and time.monotonic() - self._read_s >= READ_INTERVAL_S:
            self._read_s = time.monotonic()
            self._result = await self._measure(plugin, snapshot, since_s)
        if sessions_ended and self._proof.waits_for_sessions and not self._result.is_satisfied:
            caveat = f"{self._entry.server} was not drained, as was confirmed: {self._result.message}"
            return ProofResult(True, caveat, caveat=caveat)
        return self._result

    @abstractmethod
    async def _measure(self, plugin: KeepsFlags, snapshot: Snapshot, since_s: float) -> ProofResult: ...

    async def _send_probes(self, snapshot: Snapshot) -> None:
        """Send requests to the clients' addresses, which the logs count like those of clients."""
        count = min(MAX_PROBES, PROBES_PER_SERVER * len(snapshot.app_servers))
        await run_together(*(port.send_counted_request() for port in self._list_probes() for _ in range(count)))

    def _list_probes(self) -> list[SendsCountedRequests]:
        return [prober.port for prober in self._plugins.probers if supports(prober.port, SendsCountedRequests)]
