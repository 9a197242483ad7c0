"""Proves on the server that its load balancer uses it again, before a run may take the next one out.

1. The server is healthy, its flag is gone, and the checked URL no longer fails.
2. Its log shows a request of a client, or of a probe.
3. Otherwise, the result says so after a wait. That is no failure: all clients may be bound to other servers.

Example: the load balancer needs three passed checks. The step ends with the first request after them.
"""

import time
from http import HTTPStatus

from console.base.values.immutable import Immutable
from console.change.operations.pools.flag_monitor import FlagMonitor
from console.change.operations.pools.operations import BackendServer
from console.change.operations.pools.proofs import find_health_failure
from console.change.values.proof import Proof, ProofMonitor, ProofResult
from console.cluster.snapshot import Admin, Snapshot
from console.ports.flags import FLAGGED_STATUS, KeepsFlags, RequestCounter
from console.watch.instances.plugin_instances import PluginInstances


class GetsRequestsAgain(Immutable, Proof, tag="GetsRequests"):
    """The server is healthy and has no flag. During a run, `ReturnMonitor` applies the other rules of this module."""

    backend_server: BackendServer
    wait_s: float
    """How long to wait for a request before the result says that none was seen (rule 3)."""

    @property
    def description(self) -> str:
        return f"{self.backend_server.server} is healthy, has no flag, and gets requests"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        name = self.backend_server.server
        failure = find_health_failure(snapshot, name, (self.backend_server,), Admin.READY, since_s)
        return failure or ProofResult(True, f"{name} is healthy and has no flag")

    def make_monitor(self, plugins: PluginInstances, deadline_s: float) -> ProofMonitor:
        return ReturnMonitor(self, plugins)


class ReturnMonitor(FlagMonitor):
    """Reads a server during one step, until its log shows a request or the wait is over."""

    def __init__(self, proof: GetsRequestsAgain, plugins: PluginInstances) -> None:
        super().__init__(proof, proof.backend_server, plugins)
        self._wait_s = proof.wait_s
        self._counter: RequestCounter | None = None
        self._passing_since_s = 0.0

    async def _measure(self, plugin: KeepsFlags, snapshot: Snapshot, since_s: float) -> ProofResult:
        name = self._entry.server
        check = await plugin.read_check_answer(name)
        if check.status and check.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            self._counter = None
            hint = "; nginx needs `open_file_cache off;`" if check.status == FLAGGED_STATUS else ""
            return ProofResult(False, f"{check.path} on {name} answers {check.status}, although its flag is gone{hint}")
        if self._counter is None:
            self._counter = plugin.make_request_counter(name)
            self._passing_since_s = time.monotonic()
        else:
            await self._send_probes(snapshot)
        logged = await self._counter.read()
        server = snapshot.find_app_server(name)
        has_requests = logged.request_count and not logged.sharing_problem
        if has_requests and not (server and server.has_no_clients):  # the next plan reads the snapshot
            return ProofResult(True, f"{name} is healthy, and gets requests again")
        if time.monotonic() - self._passing_since_s < self._wait_s:
            return ProofResult(False, f"waiting up to {self._wait_s:g} s for the load balancer to use {name} again")
        reason = (
            logged.problem or logged.sharing_problem or "no request has reached it: ask the owner of the load balancer"
        )
        caveat = f"Waited {self._wait_s:g} s; the return of {name} was not measured ({reason})"
        return ProofResult(True, caveat, caveat=caveat)
