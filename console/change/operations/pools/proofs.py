"""Proofs that read the state of the pools."""

from collections.abc import Iterable

from msgspec import field

from console.base.values.immutable import Immutable, Uncompared
from console.base.values.text import join_names
from console.change.operations.pools.operations import AgentStates, BackendServer, find_pool_member, to_backend_server
from console.change.values.proof import Proof, ProofResult, is_outdated
from console.cluster.remaining_traffic import STATE_LABELS
from console.cluster.snapshot import Admin, Health, PoolMember, Snapshot


class HasAdminState(Immutable, Proof, tag="AdminIs"):
    """The server has the expected administrative state in every backend."""

    states: tuple[tuple[BackendServer, Admin], ...]
    down_balancers: tuple[str, ...] = field(name="down", default=())
    """The load balancers that the plan skips; they must still be down."""
    agents: Uncompared[AgentStates] = ()
    """Agent checks that are restored. One that is on again may change the state."""
    unreachable_balancers: Uncompared[tuple[str, ...]] = ()
    """The load balancers that the plan leaves out; they must not be up again. Released plans have hashes without it."""

    @property
    def description(self) -> str:
        """The expected states, such as `app2 is draining on lb1 (app, web) and lb2 (app, web)`."""
        clauses = []
        for admin in sorted({admin for _, admin in self.states}):
            entries = [entry for entry, state in self.states if state is admin]
            clauses.append(f"{name_server(entries[0], entries)} is {STATE_LABELS[admin]} on {format_backends(entries)}")
        clauses += (f"{name} is still down" for name in self.down_balancers)
        clauses += (f"{name} has not returned" for name in self.unreachable_balancers)
        return ", ".join(clauses)

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for balancer in filter(None, map(snapshot.find_balancer, self.down_balancers)):
            if balancer.health is not Health.DOWN:
                return ProofResult(False, f"{balancer.name} is no longer down and lacks this change: run it again")
        for balancer in filter(None, map(snapshot.find_balancer, self.unreachable_balancers)):
            if balancer.health is Health.UP:
                return ProofResult(False, f"{balancer.name} has returned and lacks this change: run it again")
        agents = dict(self.agents)
        for entry, admin in self.states:
            pool, reason = find_fresh_pool_member(snapshot, entry, since_s)
            if pool is None:
                return ProofResult(False, reason, is_data_missing=True)
            if entry in agents and pool.agent is not agents[entry]:
                return ProofResult(False, f"the agent check of {entry} is still {'on' if pool.agent else 'off'}")
            if pool.admin is not admin and not agents.get(entry):
                return ProofResult(False, f"{entry} is {STATE_LABELS[pool.admin]}, not yet {STATE_LABELS[admin]}")
        return ProofResult(True, self.description)


class ServesTraffic(Immutable, Proof, tag="Serves"):
    """The server passes its own health check and those of the load balancers, and receives traffic."""

    server: str
    backend_servers: tuple[BackendServer, ...] = field(name="places")
    servers_without_checks: tuple[BackendServer, ...] = field(name="unchecked", default=())
    """The backends without a health check, or in which the load balancer has disabled it: it only has to be ready."""
    slots: Uncompared[tuple[BackendServer, ...]] = ()
    """The entries of `backend_servers` that DNS assigns. The slots that the server has by then count instead."""

    @property
    def description(self) -> str:
        checked = sorted({entry.balancer for entry in self.backend_servers if entry not in self.servers_without_checks})
        unchecked = sorted({entry.balancer for entry in self.servers_without_checks})
        ready = f"ready on {join_names(unchecked)} (no health check there)"
        if not checked and unchecked:
            return f"{self.server} is healthy and {ready}"
        up = f"{self.server} is healthy and up on {join_names(checked)}"
        return f"{up}, and {ready}" if unchecked else up

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        server = snapshot.find_app_server(self.server)
        backends = {(slot.balancer, slot.backend) for slot in self.slots}
        slots = [e for e in (server.entries if server else ()) if e.is_slot and (e.balancer, e.backend) in backends]
        entries = (*(each for each in self.backend_servers if each not in self.slots), *map(to_backend_server, slots))
        unchecked = self.servers_without_checks
        failure = find_health_failure(snapshot, self.server, entries, Admin.READY, since_s, unchecked)
        if not failure and (waiting := backends - {(slot.balancer, slot.backend) for slot in slots}):
            balancers = join_names(sorted({balancer for balancer, _ in waiting}))
            return ProofResult(False, f"DNS does not list {self.server} for {balancers} yet")
        return failure or ProofResult(True, self.description)

    def is_confirmed_by_requests(self, snapshot: Snapshot) -> bool:
        """Whether successful requests can confirm the server.

        They cannot for a backup, which gets none of them, or if it has an agent, which may still take it out.
        """
        server = snapshot.find_app_server(self.server)
        return server is not None and not any(entry.backup or entry.agent for entry in server.entries)


class HasWeight(Immutable, Proof, tag="WeightIs"):
    """The server has the expected weight in every backend."""

    weights: tuple[tuple[BackendServer, int], ...]

    @property
    def description(self) -> str:
        """The expected weights, such as `app2 has weight 50 on lb1 (app, web)`."""
        clauses = []
        for weight in sorted({weight for _, weight in self.weights}):
            entries = [entry for entry, wanted in self.weights if wanted == weight]
            clauses.append(f"{name_server(entries[0], entries)} has weight {weight} on {format_backends(entries)}")
        return ", ".join(clauses)

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        for entry, weight in self.weights:
            pool, reason = find_fresh_pool_member(snapshot, entry, since_s)
            if pool is None:
                return ProofResult(False, reason, is_data_missing=True)
            if pool.weight != weight:
                return ProofResult(False, f"{entry} has weight {pool.weight}, not yet {weight}")
        return ProofResult(True, self.description)


def find_health_failure(
    snapshot: Snapshot,
    name: str,
    entries: tuple[BackendServer, ...],
    admin: Admin,
    since_s: float,
    unchecked: tuple[BackendServer, ...] = (),
) -> ProofResult | None:
    """The first reason why the server is not healthy in this state; None if it is."""
    server = snapshot.find_app_server(name)
    if server is None or server.health is not Health.UP:
        reason = (server.reason or server.health) if server else "not found"
        return ProofResult(False, f"{name} is not healthy: {reason}")
    for entry in entries:
        pool, reason = find_fresh_pool_member(snapshot, entry, since_s)
        if pool is None:
            return ProofResult(False, reason, is_data_missing=True)
        if pool.admin is admin and entry in unchecked and pool in server.entries_disabled_by_balancer:
            continue
        down = pool.check is Health.DOWN or (pool.checked and pool.check is not Health.UP)
        if admin is Admin.READY and pool.is_held_by_agent:
            return ProofResult(False, f"{entry} is {STATE_LABELS[pool.admin]}, as its agent requests")
        if pool.admin is not admin or down:
            check = pool.check_says or pool.check
            return ProofResult(False, f"{entry} is {STATE_LABELS[pool.admin]}, health check: {check}")
        if admin is Admin.READY and pool.stopping:
            return ProofResult(False, f"{entry} receives no new clients, as its health check requests")
    return None


def name_server(entry: BackendServer, entries: Iterable[BackendServer]) -> str:
    """Return the server's name; `the server pw1` if one of these load balancers has that name too."""
    return f"the server {entry.server}" if any(other.balancer == entry.server for other in entries) else entry.server


def format_backends(entries: Iterable[BackendServer]) -> str:
    """Return the backends by load balancer, such as `lb1 (app, web) and lb2 (app, web)`."""
    backends: dict[str, list[str]] = {}
    for entry in entries:
        backends.setdefault(entry.balancer, []).append(entry.backend)
    return join_names(f"{balancer} ({', '.join(names)})" for balancer, names in sorted(backends.items()))


def explain_missing_data(snapshot: Snapshot, entry: BackendServer, since_s: float) -> str | None:
    """Why there is no new data on this backend; None if there is."""
    balancer = snapshot.find_balancer(entry.balancer)
    if balancer is None or balancer.health is not Health.UP:
        return f"{entry.balancer} cannot be read: {balancer.reason if balancer else 'not in the cluster file'}"
    return f"no new data from {entry.balancer} yet" if is_outdated(balancer.age_s, since_s) else None


def find_fresh_pool_member(snapshot: Snapshot, entry: BackendServer, since_s: float) -> tuple[PoolMember | None, str]:
    """The server in the backend as read within `since_s` seconds, or the reason why it is unknown."""
    if reason := explain_missing_data(snapshot, entry, since_s):
        return None, reason
    pool = find_pool_member(snapshot, entry)
    if pool and pool.has_flag and not pool.known:
        return None, f"the flag of {entry.server} cannot be read: {pool.flag_problem}"
    return pool, "" if pool else f"{entry} does not exist"
