"""Grades a change against the present state: a fault that is already there does not count against it.

Invariant: the grade is never worse than that of whatif.py, which looks only at what is left.

1. A change that takes nothing away is safe, also during an outage. failed_nodes.py says which nodes are no loss.
2. A change of servers is graded by the backends in which it takes something away.
3. Every other change keeps the grade of whatif.py.

Example: all three servers are drained. `ready app1` leaves a single server in service, and is safe by rule 1.
"""

from msgspec.structs import replace

from console.cluster.fault_tolerance.capacity import risks_overload
from console.cluster.fault_tolerance.failed_nodes import fails_every_request, is_member_lost, may_answer_clients
from console.cluster.fault_tolerance.whatif import Impact, SafetyGrade, assess_impact, describe_domain_risks
from console.cluster.routing.serving import BackendKey, group_by_backend, is_serving
from console.cluster.snapshot import Member, Snapshot
from console.cluster.text import pluralize


def assess_server_change(before: Snapshot, after: Snapshot) -> Impact:
    """The impact of a change in the backends."""
    impact = assess_impact(before, after, "app")
    if not group_by_backend(before):
        return impact
    weakened = {backend for backend, _, _ in _list_client_routes(before) - _list_client_routes(after)}
    if not weakened:
        outage = f"{impact.after.weakest_backend or 'a backend'} is already without a healthy server"
        return mark_harmless(impact, impact.summary if impact.after.servers_up else outage)
    left = min(_count_working_servers(after, backend) for backend in weakened)
    if impact.grade is SafetyGrade.SAFE or left <= impact.after.servers_up:
        return impact
    is_at_risk = left == 1 or risks_overload(before, after) or describe_domain_risks(before, after, "app")
    summary = f"each backend that loses a server keeps {pluralize(left, 'other')}; another one already has fewer"
    return replace(impact, grade=SafetyGrade.DEGRADED if is_at_risk else SafetyGrade.SAFE, summary=summary)


def assess_member_change(before: Snapshot, after: Snapshot, absence_s: float = 0.0) -> Impact:
    """The impact of a change in the replica set that causes no election."""
    impact = assess_impact(before, after, "replica_set", absence_s)
    keeps_writes = impact.after.can_write or not impact.before.can_write
    keeps_quorum = keeps_writes and impact.after.tolerated_losses >= impact.before.tolerated_losses
    keeps_members = all(is_member_lost(before, m) or _keeps_role(m, after) for m in before.replica_set.members)
    if before.replica_set.is_known and keeps_quorum and keeps_members:
        return mark_harmless(impact, impact.summary if impact.after.can_write else "too few members work already")
    return impact


def mark_harmless(impact: Impact, present_state: str) -> Impact:
    """Rule 1. If that improves the grade, the summary says why, and describes the state."""
    summary = impact.summary if impact.grade is SafetyGrade.SAFE else f"nothing gets worse; {present_state}"
    return replace(impact, grade=SafetyGrade.SAFE, summary=summary, is_harmless=True)


def _list_client_routes(snapshot: Snapshot) -> set[tuple[BackendKey, str, str]]:
    """Each way in which a client may get an answer: a backend, a server in it, and the kind of client."""
    return {
        (backend, entry.server, clients)
        for backend, pool in group_by_backend(snapshot).items()
        for server, entry in pool
        if may_answer_clients(snapshot, server, entry)
        for clients in (("new", "sticky") if entry.serving else ("sticky",))
    }


def _count_working_servers(snapshot: Snapshot, backend: BackendKey) -> int:
    pool = group_by_backend(snapshot).get(backend, ())
    return sum(is_serving(*pair) and not fails_every_request(snapshot, *pair) for pair in pool)


def _keeps_role(member: Member, after: Snapshot) -> bool:
    """It is neither stopped nor removed, and can still be elected if it could before."""
    later = after.find_member(member.name)
    return later is not None and later.health is member.health and bool(later.priority or not member.priority)
