"""Keeps the fault of a load balancer that has lost its virtual addresses, which hides its errors and repairs nothing.

Invariant: it counts as repaired only when it passes what it has failed. Its hold stores what that was.

1. One that did not answer this console works again when it is up.
2. One that failed its test request works again when it passes that test.
3. If only its clients failed, only clients can show that it works. A test that passed during the fault proves nothing.

Example: nginx hangs on lb1, and `move-address lb1` ends the outage. Its process still exists, so lb1 is up. It stays
unrepaired by rule 2 until it answers at its own address.
"""

from console.cluster.findings.unrepaired_servers import HEALTH_FAULT
from console.cluster.snapshot import Health, Snapshot, SuccessState
from console.cluster.snapshot.failover import FailoverStatus

TEST_FAULT = "test request"
"""The fault of a load balancer that has failed its test request. It is stored in holds, like those of servers."""


def find_unrepaired_fault(snapshot: Snapshot, name: str) -> str | None:
    """What this load balancer failed before its hold; None if nothing, or if it has been seen to work since."""
    balancer = snapshot.find_balancer(name)
    hold = snapshot.find_hold(name)
    if balancer is None or balancer.failover is None or hold is None:
        return None
    is_repaired = balancer.health is Health.UP and _passes_again(snapshot, balancer.failover, hold.fault)
    if is_repaired:
        return None
    return hold.fault or None


def describe_missing_evidence(snapshot: Snapshot, name: str) -> str | None:
    """Return a clause that says what an unrepaired load balancer has failed; None for any other."""
    fault = find_unrepaired_fault(snapshot, name)
    return f"{name} failed its {fault}, and has not been seen to work since" if fault else None


def _passes_again(snapshot: Snapshot, host: FailoverStatus, fault: str) -> bool:
    """Whether a load balancer now passes what it has failed.

    While its return runs, the successes may still be those of the former holder.
    """
    if fault == HEALTH_FAULT or (fault == TEST_FAULT and host.standby_result and host.standby_result.has_passed):
        return True
    do_clients_succeed = snapshot.availability.requests.result is SuccessState.YES
    return bool(host.held_addresses) and do_clients_succeed and not snapshot.is_being_changed(host.node)
