"""What a node fails when it is taken out of service. Its hold keeps that until the node is seen to work."""

from console.cluster.findings.unrepaired_balancers import TEST_FAULT, find_unrepaired_fault
from console.cluster.findings.unrepaired_servers import HEALTH_FAULT, REQUESTS_FAULT, find_server_fault
from console.cluster.repair.suspects import list_suspects
from console.cluster.routing.virtual_addresses import find_client_fault
from console.cluster.snapshot import Health, Severity, Snapshot


def find_own_fault(snapshot: Snapshot, name: str) -> str | None:
    """Return what a node fails by itself; None if it works, or if the clients fail for a reason elsewhere."""
    balancer = snapshot.find_balancer(name)
    if balancer is None or (host := balancer.failover) is None:
        return find_server_fault(snapshot, name)
    if earlier := find_unrepaired_fault(snapshot, name):
        return earlier
    has_client_fault = bool(find_client_fault(snapshot, host))
    if has_client_fault and host.standby_result and host.standby_result.fault:
        return TEST_FAULT
    if not (host.held_addresses and (has_client_fault or _is_cause_of_outage(snapshot, name))):
        return None
    return REQUESTS_FAULT if balancer.health is Health.UP else HEALTH_FAULT


def _is_cause_of_outage(snapshot: Snapshot, name: str) -> bool:
    causes = (f for f in snapshot.findings if f.severity is Severity.CRITICAL and not f.cause)
    return any(list_suspects(cause, snapshot) == (name,) for cause in causes)
