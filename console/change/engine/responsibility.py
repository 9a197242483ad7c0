"""Whether a run can have caused a failure of clients. Only then is it rolled back for that failure.

Invariant: in doubt, it can. These are the exceptions:

1. The standby has no clients, and neither has a member that copies data. Only the vote of that member can stop writes.
2. A member cannot break the certificate of the site, or close its port.
3. If writes stop during a change of a backend or of a load balancer, that explains the errors of the servers. Only a
   change that stops a service can have stopped writes.
4. A server that has returned, and serves every request, has not caused the errors that its peers send.

Example: db4 is in its initial sync when all servers begin to fail. By rule 1 the run is not rolled back.
"""

from console.change.values.plan import Plan
from console.cluster.availability.returned_server import ReturnedServer
from console.cluster.routing.balancer_clients import is_standby
from console.cluster.snapshot import MemberState, ProbeFailure, Snapshot, SuccessState

STATES_WITH_CLIENTS = (MemberState.PRIMARY, MemberState.SECONDARY)
COPYING_STATES = (MemberState.STARTUP, MemberState.STARTUP2)


def can_have_caused_failure(plan: Plan, before: Snapshot, now: Snapshot) -> bool:
    """Whether the run can have caused what clients get `now`. `before` is the cluster before the first step."""
    name = plan.target
    is_server = any(snapshot.find_server_of_service(name) for snapshot in (before, now))
    is_balancer = now.find_balancer_of_service(name) is not None
    is_member = any(snapshot.find_member_of_service(name) for snapshot in (before, now))
    stops_service = any(step.op.stopped_service for step in plan.steps)
    has_address_broken = bool(_list_rejected_probes(now) - _list_rejected_probes(before))
    if is_balancer and not (is_server or is_member) and _is_standby(before, name) and _is_standby(now, name):
        return False
    if is_member and not (is_server or is_balancer):
        return not _only_copies_data(before, now, name) and (stops_service or not has_address_broken)
    server = now.find_server_of_service(name)
    starts_other_role = (is_member or is_balancer) and any(step.op.started_service for step in plan.steps)
    only_returns_server = plan.effect.returns_to_service and not starts_other_role
    if server and only_returns_server and ReturnedServer(name=server.name, before=before).serves_while_peers_fail(now):
        return has_address_broken
    have_writes_stopped = _are_writes_stopped(now) and not _are_writes_stopped(before)
    return is_member or stops_service or has_address_broken or not have_writes_stopped


def _are_writes_stopped(snapshot: Snapshot) -> bool:
    return snapshot.availability.writes.result is SuccessState.NO


def _is_standby(snapshot: Snapshot, name: str) -> bool:
    balancer = snapshot.find_balancer_of_service(name)
    return balancer is not None and is_standby(snapshot, balancer)


def _only_copies_data(before: Snapshot, now: Snapshot, name: str) -> bool:
    earlier = before.find_member_of_service(name)
    member = now.find_member_of_service(name)
    if member is None or member.state in STATES_WITH_CLIENTS:
        return False
    is_new = earlier is None or not earlier.configured or earlier.state in COPYING_STATES
    return is_new and not (member.votes and now.availability.writes.is_failing)


def _list_rejected_probes(snapshot: Snapshot) -> set[str]:
    """Return the names of the probes that fail before any server could answer them."""
    failing = (probe for probe in snapshot.probes if probe.has_definite_failure)
    return {probe.name for probe in failing if probe.failure is not ProbeFailure.ERROR}
