"""Proofs for servers that are added to backends or deleted from them."""

from statistics import median

from console.change.model.proof import Proof, ProofResult
from console.change.pools.operations import BackendServer, Entry
from console.change.pools.proofs import WeightIs, fresh_pool, healthy, pool_at, unseen, where
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Admin, Snapshot

SLOWER_TIMES, SLOWER_MS = 3.0, 50.0
"""An added server may answer this many times slower than the median of the others, plus this many milliseconds."""


class Stands(Immutable, Proof, tag="Stands"):
    """The server is in every backend with the expected address and weight, and its health check is enabled."""

    entries: tuple[Entry, ...]

    @property
    def says(self) -> str:
        return f"{self.entries[0].place.server} is present on {where(entry.place for entry in self.entries)}"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for entry in self.entries:
            pool, why = fresh_pool(snapshot, entry.place, since_s)
            if pool is None:
                return ProofResult(False, why, blind=True)
            found, wanted = (pool.address, pool.weight), (entry.address, entry.weight)
            if found != wanted:
                return ProofResult(False, f"{entry.place}: found {_entry(*found)}, expected {_entry(*wanted)}")
            if entry.checked and not pool.checked:
                return ProofResult(False, f"{entry.place} has no health check")
        return ProofResult(True, self.says)


class Gone(Immutable, Proof, tag="Gone"):
    """The server is in none of these backends."""

    places: tuple[BackendServer, ...]

    @property
    def says(self) -> str:
        return f"{self.places[0].server} is deleted from {where(self.places)}"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for place in self.places:
            if why := unseen(snapshot, place, since_s):
                return ProofResult(False, why, blind=True)
            if pool_at(snapshot, place):
                return ProofResult(False, f"{place} still exists")
        return ProofResult(True, self.says)


class Passes(Immutable, Proof, tag="Passes"):
    """The server passes its own health check and those of the load balancers, and receives no traffic yet."""

    server: str
    places: tuple[BackendServer, ...]

    @property
    def says(self) -> str:
        return f"{self.server} passes the health checks of {where(self.places)}, without traffic"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        return healthy(snapshot, self.server, self.places, Admin.DRAIN, since_s) or ProofResult(True, self.says)


class ServesWell(Immutable, Proof, tag="ServesWell"):
    """An added server has its weight, fails no request, and is not much slower than the others."""

    server: str
    weights: tuple[tuple[BackendServer, int], ...]
    agents: tuple[BackendServer, ...] = ()
    """Backends in which an agent check may change the weight."""

    @property
    def says(self) -> str:
        return f"{WeightIs(self.weights).says}, is healthy, fails no request and is not much slower than the others"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        """A failed request is final; every other condition may still be met."""
        places = tuple(place for place, _ in self.weights)
        for pool in filter(None, (pool_at(snapshot, place) for place in places)):
            if pool.errors or pool.errors_s:  # counted since the server was added
                failed = f"{pool.errors} of {pool.requests} requests to {self.server} failed"
                return ProofResult(False, f"{failed} in {pool.backend} on {pool.balancer}", final=True)
        if bad := healthy(snapshot, self.server, places, Admin.READY, since_s):
            return bad
        weighed = WeightIs(tuple(one for one in self.weights if one[0] not in self.agents)).look(snapshot, since_s)
        if not weighed.holds:
            return weighed
        took_ms, limit_ms = _latencies_ms(snapshot, self.server)
        if took_ms is not None and limit_ms is not None and took_ms > limit_ms:
            says = f"{self.server} answers in {took_ms:.0f} ms; the limit from the other servers is {limit_ms:.0f} ms"
            return ProofResult(False, says)
        return ProofResult(True, f"{weighed.says or f'{self.server} is ready'}, is healthy and fails no request")


def _latencies_ms(snapshot: Snapshot, name: str) -> tuple[float | None, float | None]:
    """The latency of the server's health check, and its limit; None where unknown."""
    server = snapshot.app_server(name)
    others = [s.latency_ms for s in snapshot.app_servers if s.name != name and s.latency_ms is not None]
    limit_ms = SLOWER_TIMES * median(others) + SLOWER_MS if others else None
    return (server.latency_ms if server else None), limit_ms


def _entry(address: str, weight: int) -> str:
    return f"{address} with weight {weight}"
