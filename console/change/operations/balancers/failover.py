"""Whether a host can give up its virtual addresses or take part in their election again, and how long that takes."""

from collections.abc import Iterator

from console.change.operations.balancers.checks import (
    check_handover,
    check_standby,
    list_successor_balancers,
    may_peer_serve,
)
from console.change.operations.balancers.operations import RestorePools
from console.change.operations.balancers.pool_state import (
    explain_balancer_not_ready,
    list_restore_operations,
    make_balancer_view,
)
from console.change.values.evaluation import evaluate_checks
from console.change.values.plan import Check
from console.cluster.routing.virtual_addresses import (
    find_failover_status,
    list_virtual_addresses,
)
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.failover import FailoverStatus

VRRP_ELECTION_INTERVAL_COUNT = 5
"""A host that has just started decides after 3 to 4 intervals whether it takes the addresses."""


def can_hand_over_addresses(snapshot: Snapshot, own: FailoverStatus) -> bool:
    return not any(check.is_blocking for check in check_handover(snapshot, own))


def check_rejoin(snapshot: Snapshot, name: str, restore: RestorePools | None) -> Iterator[Check]:
    """It may take addresses again. While its pools are still to be restored, that may end a fault."""
    if restore:
        views = make_balancer_view(snapshot, name), make_balancer_view(snapshot, restore.source_balancer)
        if explain_balancer_not_ready(*views) and list_restore_operations(*views, restore.disabled_servers):
            return
    if list_successor_balancers(snapshot, name) or may_peer_serve(snapshot, name):
        yield from check_standby(snapshot, name)


def estimate_election_s(snapshot: Snapshot, name: str) -> float:
    """For how long after its return this host may still take an address."""
    hosts = (host for shared in list_virtual_addresses(snapshot, name) for host in shared.hosts)
    intervals_s = (router.advertisement_interval_s for host in hosts for router in host.routers)
    return VRRP_ELECTION_INTERVAL_COUNT * max(intervals_s, default=1.0)


def explain_missing_detour(snapshot: Snapshot, name: str) -> str:
    """Why its addresses must not be moved unasked; empty if each host that may get them has passed its test."""
    own = find_failover_status(snapshot, name)
    if own is None or not own.held_addresses:
        return f"{name} has no virtual address"
    for successor in list_successor_balancers(snapshot, name):
        host = find_failover_status(snapshot, successor)
        result = host.standby_result if host else None
        if result is None or not result.has_passed:
            return f"test request to {successor}: {result.describe() if result else 'not checked'}"
    return evaluate_checks(check_handover(snapshot, own), success="").message
