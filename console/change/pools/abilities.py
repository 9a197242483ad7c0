"""What the load balancers support in the backends of a server, and how a plan does without it."""

from collections.abc import Iterable

from console.change.model.plan import Check
from console.change.pools.operations import BackendServer
from console.change.pools.session_wait import GRACE_S
from console.cluster.snapshot import AppServer, PoolMember, Snapshot
from console.cluster.text import join_names


def drains(snapshot: Snapshot, at: PoolMember | BackendServer) -> bool:
    """Whether a server can be drained there; assumed until the backend has been read."""
    backend = snapshot.backend(at.balancer, at.backend)
    return backend is None or not backend.refuses_drain


def lasts(snapshot: Snapshot, pool: PoolMember) -> bool:
    """Whether runtime changes there survive a reload without being written to the configuration."""
    backend = snapshot.backend(pool.balancer, pool.backend)
    return backend is not None and backend.lasts


def drain_checks(snapshot: Snapshot, server: AppServer) -> tuple[Check, ...]:
    """A failed check for each backend that cannot drain, with the alternative."""
    return tuple(
        Check(
            says=f"drain in backend {pool.backend} on {pool.balancer}",
            ok=False,
            value=f"not supported: {backend.refuses_drain}. Use `maint {server.name}`: it stops new requests and lets "
            "requests in flight finish",
            limit="supported",
        )
        for pool in server.pools
        if (backend := snapshot.backend(pool.balancer, pool.backend)) and backend.refuses_drain
    )


def undrained_notes(snapshot: Snapshot, server: AppServer) -> tuple[str, ...]:
    """The backends in which maintenance starts without a drain or without a count of sessions, and why."""
    undrained: dict[str, list[PoolMember]] = {}
    for pool in server.pools:
        if (backend := snapshot.backend(pool.balancer, pool.backend)) and backend.refuses_drain:
            undrained.setdefault(backend.refuses_drain, []).append(pool)
    uncounted = [pool for pool in server.pools if pool.sessions is None]
    notes = [
        f"No drain in {_places(pools)}: {why}. Maintenance stops new requests to {server.name} and lets requests in "
        "flight finish."
        for why, pools in undrained.items()
    ]
    if uncounted:
        where = _places(uncounted)
        notes.append(
            f"The number of sessions of {server.name} in {where} is unknown: the plan waits for the old workers of "
            f"the load balancer or, if they cannot be seen, for a grace period of up to {GRACE_S:g} s."
        )
    return tuple(notes)


def _places(pools: Iterable[PoolMember]) -> str:
    return join_names(f"{pool.backend} on {pool.balancer}" for pool in pools)
