"""Proofs for servers that are added to backends or deleted from them."""

from statistics import median

from msgspec import field
from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.operations.pools.operations import BackendServer, ServerSpec, find_pool_member
from console.change.operations.pools.proofs import (
    HasWeight,
    explain_missing_data,
    find_fresh_pool_member,
    find_health_failure,
    format_backends,
)
from console.change.values.proof import Proof, ProofResult
from console.cluster.snapshot import Admin, Snapshot

MAX_LATENCY_FACTOR = 3.0
LATENCY_MARGIN_MS = 50.0
"""An added server may answer this many times slower than the median of the others, plus this many milliseconds."""


class ServerPresent(Immutable, Proof, tag="Stands"):
    """The server is in every backend with the expected address and weight, and its health check is enabled."""

    server_specs: tuple[ServerSpec, ...] = field(name="entries")

    @property
    def description(self) -> str:
        locations = [entry.location for entry in self.server_specs]
        return f"{locations[0].server} is present on {format_backends(locations)}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for entry in self.server_specs:
            pool, reason = find_fresh_pool_member(snapshot, entry.location, since_s)
            if pool is None:
                return ProofResult(False, reason, is_data_missing=True)
            actual = f"{pool.address} with weight {pool.weight}"
            wanted = f"{entry.address} with weight {entry.weight}"
            if actual != wanted:
                return ProofResult(False, f"{entry.location}: found {actual}, expected {wanted}")
            if entry.has_health_check and not pool.checked:
                return ProofResult(False, f"{entry.location} has no health check")
        return ProofResult(True, self.description)


class ServerDeleted(Immutable, Proof, tag="Gone"):
    """The server is in none of these backends."""

    backend_servers: tuple[BackendServer, ...] = field(name="places")

    @property
    def description(self) -> str:
        return f"{self.backend_servers[0].server} is deleted from {format_backends(self.backend_servers)}"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for entry in self.backend_servers:
            if reason := explain_missing_data(snapshot, entry, since_s):
                return ProofResult(False, reason, is_data_missing=True)
        left = {entry: pool for entry in self.backend_servers if (pool := find_pool_member(snapshot, entry))}
        if not left:
            return ProofResult(True, self.description)
        is_partial = len(left) < len(self.backend_servers) and all(pool.admin is Admin.MAINT for pool in left.values())
        return ProofResult(False, f"{next(iter(left))} still exists", is_partly_applied=is_partial)


class PassesHealthChecks(Immutable, Proof, tag="Passes"):
    """The server passes its own health check and those of the load balancers, and receives no traffic yet."""

    server: str
    backend_servers: tuple[BackendServer, ...] = field(name="places")

    @property
    def description(self) -> str:
        return f"{self.server} passes the health checks of {format_backends(self.backend_servers)}, without traffic"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        failure = find_health_failure(snapshot, self.server, self.backend_servers, Admin.DRAIN, since_s)
        return failure or ProofResult(True, self.description)


class ServesWithoutErrors(Immutable, Proof, tag="ServesWell"):
    """An added server has its weight, fails no request, and is not much slower than the others."""

    server: str
    weights: tuple[tuple[BackendServer, int], ...]
    servers_with_agent_check: tuple[BackendServer, ...] = field(name="agents", default=())
    """Backends in which an agent check may change the weight."""

    @property
    def description(self) -> str:
        weight = HasWeight(self.weights).description
        return f"{weight}, is healthy, fails no request and is not much slower than the others"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        pools = (find_fresh_pool_member(snapshot, entry, since_s)[0] for entry, _ in self.weights)
        is_in_service = all(pool and pool.admin is Admin.READY for pool in pools)
        result = self._evaluate_service(snapshot, since_s)
        return replace(result, is_partly_applied=is_in_service and not result.is_satisfied)

    def _evaluate_service(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        """Return whether the server serves well. A failed request is final; every other condition may still be met."""
        entries = tuple(entry for entry, _ in self.weights)
        for pool in filter(None, (find_pool_member(snapshot, entry) for entry in entries)):
            if pool.errors or pool.errors_s:  # counted since the server was added
                failed = f"{pool.errors} of {pool.requests} requests to {self.server} failed"
                failed += f" in {pool.backend} on {pool.balancer}"
                if snapshot.replica_set.has_primary is False:
                    failed += "; no server can be tested without a Primary, so repair the replica set first"
                return ProofResult(False, failed, is_permanent_failure=True)
        if failure := find_health_failure(snapshot, self.server, entries, Admin.READY, since_s):
            return failure
        fixed_weights = tuple(pair for pair in self.weights if pair[0] not in self.servers_with_agent_check)
        result = HasWeight(fixed_weights).evaluate(snapshot, since_s)
        if not result.is_satisfied:
            return result
        latency_ms, limit_ms = _read_latency_ms(snapshot, self.server)
        if latency_ms is not None and limit_ms is not None and latency_ms > limit_ms:
            limit = f"the limit from the other servers is {limit_ms:.0f} ms"
            return ProofResult(False, f"{self.server} answers in {latency_ms:.0f} ms; {limit}")
        return ProofResult(True, f"{result.message or f'{self.server} is ready'}, is healthy and fails no request")


def _read_latency_ms(snapshot: Snapshot, name: str) -> tuple[float | None, float | None]:
    """The latency of the server's health check, and its limit; None where unknown."""
    server = snapshot.find_app_server(name)
    others = [s.latency_ms for s in snapshot.app_servers if s.name != name and s.latency_ms is not None]
    limit_ms = MAX_LATENCY_FACTOR * median(others) + LATENCY_MARGIN_MS if others else None
    return (server.latency_ms if server else None), limit_ms
