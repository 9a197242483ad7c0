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
    has_address_broken = bool(_list_rejected_probes(now) - _list_rejected_probes(before))
    roles = _list_roles(plan.target, before, now)
    if roles == {"balancer"} and _is_standby(before, plan.target) and _is_standby(now, plan.target):
        return False  # rule 1
    if roles == {"member"}:
        if _only_copies_data(before, now, plan.target):
            return False  # rule 1
        return _stops_service(plan) or not has_address_broken  # rule 2
    if has_address_broken:
        return True
    if _has_returned_working_server(plan, roles, before, now):
        return False  # rule 4
    if _are_writes_stopped(now) and not _are_writes_stopped(before):
        return "member" in roles or _stops_service(plan)  # rule 3
    return True


def _list_roles(name: str, before: Snapshot, now: Snapshot) -> set[str]:
    """Return the roles that the service of this node has, or had before the run."""
    roles = set()
    if before.find_server_of_service(name) or now.find_server_of_service(name):
        roles.add("server")
    if before.find_member_of_service(name) or now.find_member_of_service(name):
        roles.add("member")
    if now.find_balancer_of_service(name):
        roles.add("balancer")
    return roles


def _stops_service(plan: Plan) -> bool:
    return any(step.op.stopped_service for step in plan.steps)


def _has_returned_working_server(plan: Plan, roles: set[str], before: Snapshot, now: Snapshot) -> bool:
    """Whether the run has only returned a server, which serves every request while its peers fail."""
    server = now.find_server_of_service(plan.target)
    if server is None or not plan.effect.returns_to_service:
        return False
    starts_other_role = roles != {"server"} and any(step.op.started_service for step in plan.steps)
    if starts_other_role:
        return False
    return ReturnedServer(name=server.name, before=before).serves_while_peers_fail(now)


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
