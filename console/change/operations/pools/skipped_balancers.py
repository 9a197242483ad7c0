"""Finds the load balancers that pool changes skip, and removes their entries from snapshots, operations and proofs."""

from collections.abc import Collection, Iterator
from typing import Any

from msgspec.structs import asdict, astuple, replace

from console.base.values.freshness import is_fresh, is_not_read_yet
from console.base.values.immutable import Immutable
from console.change.operations.pools.operations import BackendServer, update_pool_members
from console.change.values.plan import Plan
from console.cluster.replication.reachability import is_seen_up
from console.cluster.snapshot import Balancer, Health, Snapshot


def find_skipped_balancers(snapshot: Snapshot) -> tuple[str, ...]:
    """The load balancers that pool changes leave out."""
    return (*find_down_balancers(snapshot), *(balancer.name for balancer in find_unreachable_balancers(snapshot)))


def find_down_balancers(snapshot: Snapshot) -> tuple[str, ...]:
    """The load balancers that were just seen down; none unless another one is up."""
    recent = [balancer for balancer in snapshot.balancers if is_fresh(balancer.age_s)]
    if not any(balancer.health is Health.UP for balancer in recent):
        return ()
    return tuple(balancer.name for balancer in recent if balancer.health is Health.DOWN)


def find_unreachable_balancers(snapshot: Snapshot) -> tuple[Balancer, ...]:
    """The unread load balancers that plans leave out; see unreachable_balancers.py. A first read may still succeed."""
    if not any(map(is_seen_up, snapshot.balancers)):
        return ()
    unknown = (balancer for balancer in snapshot.balancers if balancer.health is Health.UNKNOWN)
    return tuple(balancer for balancer in unknown if not is_not_read_yet(balancer))


def drop_pools_of_skipped_balancers(snapshot: Snapshot) -> Snapshot:
    """The snapshot without the last known entries of skipped load balancers."""
    skipped = find_skipped_balancers(snapshot)
    if not skipped:
        return snapshot
    return update_pool_members(snapshot, lambda location, entry: None if location.balancer in skipped else entry)


def is_left_out_unread(plan: Plan, balancer: str) -> bool:
    """Whether its steps omit this load balancer as unreachable. The checks cannot tell, as a resume renews them."""
    return (f"{balancer} health", "unreachable") in plan.state_fingerprint


def has_pool_operations(plan: Plan) -> bool:
    return any(any(list_used_balancers(step.op)) for step in plan.steps)


def drop_balancers(part: Any, skipped: Collection[str], substitute: object) -> Any:
    """An operation or a proof without its skipped entries; the substitute if it has no other."""
    used = set(list_used_balancers(part))
    if not used:
        return part
    if used.issubset(skipped):
        return substitute
    kept = {
        name: tuple(item for item in items if set(list_used_balancers(item)).isdisjoint(skipped))
        for name, items in asdict(part).items()
        if isinstance(items, tuple)
    }
    return replace(part, **kept)


def list_used_balancers(value: object) -> Iterator[str]:
    return (entry.balancer for entry in list_backend_servers(value))


def list_backend_servers(value: object) -> Iterator[BackendServer]:
    """Every BackendServer in a part of a plan, at any depth."""
    if isinstance(value, BackendServer):
        yield value
    elif isinstance(value, Immutable | tuple):
        for part in astuple(value) if isinstance(value, Immutable) else value:
            yield from list_backend_servers(part)
