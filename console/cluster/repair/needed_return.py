"""The node that an operator has taken out, and whose return ends the outage after a second fault.

1. Its role is missing: there is no majority, no load balancer has the clients, or no server is in service.
2. Another node with that role gives no sign of life, is a member that is unseen or may be recovering, or is a load
   balancer that hangs or fails TLS. Otherwise it might only share the fault of the others.
3. Its own machine answers.
4. A server must be in the backend that lacks one.

Example: pw1 is patched, and its load balancer is still out. When pw2 loses power, no load balancer has the clients.
Nothing can be repaired on pw2, but `start lb1` ends the outage.
"""

from collections.abc import Iterator

from console.cluster.availability.requests import has_failing_client_probe
from console.cluster.fault_tolerance.redundancy import count_serving_servers
from console.cluster.findings.finding import NextStep, affects_verdict
from console.cluster.findings.replica_set import find_peers_that_reach_member
from console.cluster.findings.signs_of_life import gives_no_sign_of_life
from console.cluster.findings.silent_members import is_timing_out
from console.cluster.findings.steps import suggest_action
from console.cluster.repair.suspects import may_be_recovering
from console.cluster.routing.balancer_clients import has_clients
from console.cluster.routing.serving import list_servers_of_empty_backends
from console.cluster.routing.virtual_addresses import (
    find_client_fault,
    find_failover_status,
    is_silent_unlike_peers,
)
from console.cluster.snapshot import Finding, Health, Snapshot, SuccessState
from console.values.reason import ReasonCode, classify


def suggest_needed_return(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """For the findings on that node, on the lost machine, on members that are down, and on the probes that fail."""
    step = next(list_needed_returns(snapshot), None) if affects_verdict(finding) else None
    if step is None:
        return None
    subjects = [step.target, *(probe.name for probe in snapshot.probes)]
    down = [member.name for member in snapshot.replica_set.members if not member.up]
    if step.target in down:
        subjects += down
        if not snapshot.replica_set.primary and finding.code in ("server-failing", "requests-failing"):
            return step  # no server can work without the database
    elif any(may_be_recovering(name, snapshot) for name in down) and all(_is_lost(snapshot, name) for name in down):
        subjects.append(snapshot.replica_set.title)  # it can only be waited for
    return step if finding.subject in subjects or _is_lost(snapshot, finding.subject) else None


def list_needed_returns(snapshot: Snapshot) -> Iterator[NextStep]:
    for role in _list_missing_roles(snapshot):
        names = [node.name for node in snapshot.nodes if role in node.roles and not snapshot.is_unused_spare(node)]
        if role == "app":
            needed = {server.name for server in list_servers_of_empty_backends(snapshot)}
            names = [name for name in names if name in needed or not needed]
        held = [name for name in names if _was_taken_out(snapshot, name)]
        ready = [name for name in held if not _is_lost(snapshot, name) and _can_return(snapshot, name)]
        if ready and any(_is_lost(snapshot, name) or _is_unseen_member(snapshot, name) for name in names):
            needs_start = role == "balancer" or snapshot.find_planned_stop(ready[0])
            yield suggest_action("start" if needs_start else "ready", ready[0])


def _was_taken_out(snapshot: Snapshot, name: str) -> bool:
    """Not for a fault of its own, unless it is a standby whose test request, if it has one, passes.

    The stop of a shared service leaves a hold for only one of its nodes.
    """
    host = find_failover_status(snapshot, name)
    if hold := snapshot.find_hold(name):
        return not hold.fault or bool(host and (host.standby_result is None or host.standby_result.has_passed))
    return bool(snapshot.find_planned_stop(name) or (host and host.is_stopped_and_disabled))


def _is_lost(snapshot: Snapshot, name: str) -> bool:
    balancer = snapshot.find_balancer(name)
    if _serves_no_client(snapshot, name) or may_be_recovering(name, snapshot) or gives_no_sign_of_life(snapshot, name):
        return True
    if balancer is None or balancer.health is not Health.UNKNOWN:
        return False
    return has_clients(snapshot, balancer) is not False and has_failing_client_probe(name, snapshot)


def _is_unseen_member(snapshot: Snapshot, name: str) -> bool:
    """It gives no answer, and no peer reports on it. No finding says then that the majority is lost."""
    member = snapshot.find_member(name)
    if member is None or member.health is not Health.UNKNOWN:
        return False
    return is_timing_out(member) and not find_peers_that_reach_member(snapshot, member)


def _serves_no_client(snapshot: Snapshot, name: str) -> bool:
    """This load balancer is silent or fails TLS, while another one works."""
    host = find_failover_status(snapshot, name)
    fails_tls = host is not None and classify(find_client_fault(snapshot, host)).code is ReasonCode.TLS
    return fails_tls or is_silent_unlike_peers(snapshot, name)


def _can_return(snapshot: Snapshot, name: str) -> bool:
    """A reboot returns a member by itself, although its hold stays. A server that runs must also be healthy."""
    is_stopped = snapshot.find_planned_stop(name) is not None
    if member := snapshot.find_member(name):
        return member.voting and not member.up and is_stopped
    server = snapshot.find_app_server(name)
    return server is None or server.health is Health.UP or is_stopped


def _list_missing_roles(snapshot: Snapshot) -> Iterator[str]:
    """Members come first and servers last, because each role needs those before it."""
    if snapshot.replica_set.voters_up < snapshot.replica_set.majority:
        yield "member"
    if snapshot.availability.requests.result is SuccessState.YES:
        return
    working = (b for b in snapshot.balancers if b.health is Health.UP and not _serves_no_client(snapshot, b.name))
    if not any(has_clients(snapshot, balancer) for balancer in working):
        yield "balancer"
    elif snapshot.replica_set.primary and not count_serving_servers(snapshot):
        yield "app"
