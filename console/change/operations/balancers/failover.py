"""Whether a host can give up its virtual addresses, and how long their election takes."""

from console.change.operations.balancers.checks import check_handover, list_successor_balancers
from console.change.values.evaluation import evaluate_checks
from console.cluster.routing.virtual_addresses import find_failover_status, list_virtual_addresses
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.failover import FailoverStatus

VRRP_ELECTION_INTERVAL_COUNT = 5
"""A host that has just started decides after 3 to 4 intervals whether it takes the addresses."""


def can_hand_over_addresses(snapshot: Snapshot, own: FailoverStatus) -> bool:
    return not any(check.is_blocking for check in check_handover(snapshot, own))


def estimate_election_s(snapshot: Snapshot, name: str) -> float:
    """Return for how long after its return this host may still take an address."""
    hosts = (host for shared in list_virtual_addresses(snapshot, name) for host in shared.hosts)
    intervals_s = (router.advertisement_interval_s for host in hosts for router in host.routers)
    return VRRP_ELECTION_INTERVAL_COUNT * max(intervals_s, default=1.0)


def explain_missing_detour(snapshot: Snapshot, name: str) -> str | None:
    """Why its addresses must not be moved unasked; None if each host that may get them has passed its test."""
    own = find_failover_status(snapshot, name)
    if own is None or not own.held_addresses:
        return f"{name} has no virtual address"
    for successor in list_successor_balancers(snapshot, name):
        host = find_failover_status(snapshot, successor)
        result = host.standby_result if host else None
        if result is None or not result.has_passed:
            return f"test request to {successor}: {result.describe() if result else 'not checked'}"
    return evaluate_checks(check_handover(snapshot, own), success="").message or None
