"""What the load balancers support in the backends of a server, and how a plan does without it."""

from collections.abc import Iterable, Iterator
from itertools import product

from console.change.operations.pools.operations import BackendServer
from console.change.operations.pools.session_wait import GRACE_PERIOD_S
from console.change.operations.pools.skipped_balancers import list_backend_servers
from console.change.values.plan import Check, Plan
from console.cluster.findings.pools import join_backend_names
from console.cluster.snapshot import AppServer, PoolMember, Snapshot
from console.ports.capabilities import find_unsupported_reason
from console.ports.protocols.declaration import CAPABILITIES


def can_drain(snapshot: Snapshot, entry: PoolMember | BackendServer) -> bool:
    """Whether a server can be drained there; assumed until the backend has been read."""
    backend = snapshot.find_backend(entry.balancer, entry.backend)
    return backend is None or not backend.refuses_drain


def keeps_changes_on_reload(snapshot: Snapshot, pool: PoolMember) -> bool:
    """Whether runtime changes there survive a reload without being written to the configuration."""
    backend = snapshot.find_backend(pool.balancer, pool.backend)
    return backend is not None and backend.lasts


def check_capabilities(snapshot: Snapshot, plan: Plan, protocols: Iterable[type]) -> Iterator[Check]:
    """A failed check for each capability that a backend of the plan lacks; without steps, a backend of its target."""
    if snapshot.unmanaged_balancer:  # the action has refused what it cannot do, with its own way on
        return
    server = snapshot.find_app_server(plan.target)
    entries = list(list_backend_servers(plan.steps)) or (server.known_pool_entries if server else [])
    backends = dict.fromkeys((entry.balancer, entry.backend) for entry in entries)
    for protocol, (balancer, backend) in product(protocols, backends):
        if reason := find_unsupported_reason(snapshot.find_backend(balancer, backend), protocol):
            name = f"{balancer} can {CAPABILITIES[protocol].action_description} in {backend} without a reload"
            fix = f"make this change in the configuration of {balancer}, and reload it"
            yield Check(name=name, ok=False, actual=reason, expected="yes", fix=fix)


def check_drain_support(snapshot: Snapshot, server: AppServer) -> tuple[Check, ...]:
    """A failed check for each backend that cannot drain, with the alternative."""
    return tuple(
        Check(
            name=f"drain in backend {pool.backend} on {pool.balancer}",
            ok=False,
            actual=f"not supported: {backend.refuses_drain}",
            expected="supported",
            fix=f"use `maint {server.name}`: it stops new requests and lets requests in flight finish",
        )
        for pool in server.entries
        if (backend := snapshot.find_backend(pool.balancer, pool.backend)) and backend.refuses_drain
    )


def list_drain_unsupported_notes(snapshot: Snapshot, server: AppServer) -> tuple[str, ...]:
    """The backends in which maintenance starts without a drain or without a count of sessions, and why."""
    undrained: dict[str, list[PoolMember]] = {}
    for pool in server.entries:
        if (backend := snapshot.find_backend(pool.balancer, pool.backend)) and backend.refuses_drain:
            undrained.setdefault(backend.refuses_drain, []).append(pool)
    uncounted = [pool for pool in server.entries if pool.sessions is None and not pool.is_assumed]
    notes = [
        f"No drain in {join_backend_names(pools)}: {reason}. "
        f"Maintenance stops new requests to {server.name} and lets requests in flight finish."
        for reason, pools in undrained.items()
    ]
    if uncounted:
        backends = join_backend_names(uncounted)
        notes.append(
            f"The number of sessions of {server.name} in {backends} is unknown: the plan waits for the old workers of "
            f"the load balancer or, if they cannot be seen, for a grace period of up to {GRACE_PERIOD_S:g} s."
        )
    return tuple(notes)
