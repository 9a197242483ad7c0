"""Proofs that read the state of the pools."""

from collections.abc import Iterable

from console.change.model.proof import Proof, ProofResult
from console.change.pools.operations import BackendServer
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Admin, Health, PoolMember, Snapshot
from console.cluster.text import count, join_names

STATES = {Admin.READY: "ready", Admin.DRAIN: "draining", Admin.MAINT: "in maintenance"}
"""Administrative states in prose."""


class AdminIs(Immutable, Proof, tag="AdminIs"):
    """The server has the expected administrative state in every backend."""

    states: tuple[tuple[BackendServer, Admin], ...]
    down: tuple[str, ...] = ()
    """The load balancers that the plan skips; they must still be down."""

    @property
    def says(self) -> str:
        """By state: `app2 is draining on lb1 (app, web) and lb2 (app, web)`."""
        clauses = []
        for admin in sorted({admin for _, admin in self.states}):
            places = [place for place, state in self.states if state is admin]
            clauses.append(f"{places[0].server} is {STATES[admin]} on {where(places)}")
        return ", ".join((*clauses, *(f"{name} is still down" for name in self.down)))

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for balancer in filter(None, map(snapshot.balancer, self.down)):
            if balancer.health is not Health.DOWN:
                return ProofResult(False, f"{balancer.name} is no longer down and lacks this change: run it again")
        for place, admin in self.states:
            pool, why = fresh_pool(snapshot, place, since_s)
            if pool is None:
                return ProofResult(False, why, blind=True)
            if pool.admin is not admin:
                return ProofResult(False, f"{place} is {STATES[pool.admin]}, not yet {STATES[admin]}")
        return ProofResult(True, self.says)


class NoSessions(Immutable, Proof, tag="NoSessions"):
    """The server has no session and no queued request left, and receives no new traffic.

    A snapshot shows only counted sessions; during a run, `SessionWait` adds the others.
    """

    places: tuple[BackendServer, ...]
    uncounted: tuple[BackendServer, ...] = ()
    """Those of the places whose load balancer counts no sessions."""

    @property
    def says(self) -> str:
        uncounted = {place.balancer for place in self.uncounted}
        counted = {place.balancer for place in self.places} - uncounted
        clauses = [f"no session left on {join_names(counted)}"] if counted else []
        if uncounted:
            clauses.append(f"the old workers of {join_names(uncounted)} have ended, or the grace period is over")
        return "; ".join(clauses)

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        left: dict[str, int] = {}
        for place in self.places:
            pool, why = fresh_pool(snapshot, place, since_s)
            if pool is None:
                return ProofResult(False, why, blind=True)
            if pool.admin is Admin.READY:
                # After a reload the server may be ready again: no sessions at this moment prove nothing.
                return ProofResult(False, f"{place} is ready again and receives new traffic")
            if pool.sessions is None and place in self.uncounted:
                continue
            if pool.sessions is None:
                return ProofResult(False, f"the number of sessions of {place} is unknown", blind=True)
            if pool.sessions + pool.queue:
                left[place.balancer] = left.get(place.balancer, 0) + pool.sessions + pool.queue
        if not left:
            return ProofResult(True, "no session is counted; old workers were not checked")
        each = ", ".join(f"{sessions} on {balancer}" for balancer, sessions in left.items())
        return ProofResult(False, f"{count(sum(left.values()), 'session')} left ({each})")


class Serves(Immutable, Proof, tag="Serves"):
    """The server passes its own health check and those of the load balancers, and receives traffic."""

    server: str
    places: tuple[BackendServer, ...]
    unchecked: tuple[BackendServer, ...] = ()
    """The backends without a health check: there it only has to be ready."""

    @property
    def says(self) -> str:
        checking = sorted({place.balancer for place in self.places if place not in self.unchecked})
        trusting = sorted({place.balancer for place in self.unchecked})
        ready = f"ready on {join_names(trusting)} (no health check there)"
        if not checking and trusting:
            return f"{self.server} is healthy and {ready}"
        up = f"{self.server} is healthy and up on {join_names(checking)}"
        return f"{up}, and {ready}" if trusting else up

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        return healthy(snapshot, self.server, self.places, Admin.READY, since_s) or ProofResult(True, self.says)


class WeightIs(Immutable, Proof, tag="WeightIs"):
    """The server has the expected weight in every backend."""

    weights: tuple[tuple[BackendServer, int], ...]

    @property
    def says(self) -> str:
        """By weight: `app2 has weight 50 on lb1 (app, web)`."""
        clauses = []
        for weight in sorted({weight for _, weight in self.weights}):
            places = [place for place, wanted in self.weights if wanted == weight]
            clauses.append(f"{places[0].server} has weight {weight} on {where(places)}")
        return ", ".join(clauses)

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for place, weight in self.weights:
            pool, why = fresh_pool(snapshot, place, since_s)
            if pool is None:
                return ProofResult(False, why, blind=True)
            if pool.weight != weight:
                return ProofResult(False, f"{place} has weight {pool.weight}, not yet {weight}")
        return ProofResult(True, self.says)


def healthy(
    snapshot: Snapshot, name: str, places: tuple[BackendServer, ...], admin: Admin, since_s: float
) -> ProofResult | None:
    """The first reason why the server is not healthy in this state; None if it is."""
    server = snapshot.app_server(name)
    if server is None or server.health is not Health.UP:
        return ProofResult(
            False, f"{name} is not healthy: {(server.reason or server.health) if server else 'not found'}"
        )
    for place in places:
        pool, why = fresh_pool(snapshot, place, since_s)
        if pool is None:
            return ProofResult(False, why, blind=True)
        down = pool.check is Health.DOWN or (pool.checked and pool.check is not Health.UP)
        if pool.admin is not admin or down:
            return ProofResult(False, f"{place} is {STATES[pool.admin]}, health check: {pool.check_says or pool.check}")
        if admin is Admin.READY and pool.stopping:
            return ProofResult(False, f"{place} receives no new clients, as its health check requests")
    return None


def where(places: Iterable[BackendServer]) -> str:
    """`lb1 (app, web) and lb2 (app, web)`."""
    backends: dict[str, list[str]] = {}
    for place in places:
        backends.setdefault(place.balancer, []).append(place.backend)
    return join_names(f"{balancer} ({', '.join(names)})" for balancer, names in sorted(backends.items()))


def unseen(snapshot: Snapshot, place: BackendServer, since_s: float) -> str:
    """Why there is no new data on this backend; empty if there is."""
    balancer = snapshot.balancer(place.balancer)
    if balancer is None or balancer.health is not Health.UP:
        return f"{place.balancer} cannot be read: {balancer.reason if balancer else 'not in the cluster file'}"
    if balancer.age_s is None or balancer.age_s > since_s:
        return f"no new data from {place.balancer} yet"
    return ""


def pool_at(snapshot: Snapshot, place: BackendServer) -> PoolMember | None:
    """The latest data on a server in a backend; None if it is not there."""
    entries = (pool for server in snapshot.app_servers for pool in server.pools)
    wanted = (place.balancer, place.backend, place.server)
    return next((pool for pool in entries if (pool.balancer, pool.backend, pool.server) == wanted), None)


def fresh_pool(snapshot: Snapshot, place: BackendServer, since_s: float) -> tuple[PoolMember | None, str]:
    """The server in the backend as read within `since_s` seconds, or the reason why it is unknown."""
    if why := unseen(snapshot, place, since_s):
        return None, why
    pool = pool_at(snapshot, place)
    return pool, "" if pool else f"{place} does not exist"
