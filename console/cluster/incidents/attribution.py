"""Decides which open incident a new problem belongs to.

Invariant: an incident has one cause. Faults spread in one direction: from a node to the replica set, to the
applications, and to requests. The first of these rules that finds an incident decides:

1. The problem and a lasting one of the incident are the silence of one machine, whose roles are missed one by one.
2. The findings give the problem the same cause as a problem of the incident (findings/cause_graph.py).
3. Requests fail, and the incident is about a fault that returns, shows in turns, or slows all answers.
4. They are close in time, and one can lead to the other: the problem is a cause that was noticed late, a node that
   has failed together with the cause, or a consequence further along that direction. This does not apply if the
   findings show two causes that no later reading can link.

Among several incidents, one whose fault still lasts is preferred. Without any, the problem is a separate fault.

Example: db1 is lost, then there is no Primary, and then the servers fail their health checks. That is one incident.
A load balancer that is lost a minute later is another one, because no fault spreads from a member to it.
"""

from collections.abc import Collection, Iterator, Sequence
from datetime import datetime, timedelta

from console.cluster.findings.causes import MAX_CAUSE_DETECTION_DELAY
from console.cluster.findings.finding import Layer, get_layer
from console.cluster.findings.machines import SILENT_MACHINE_CODE
from console.cluster.findings.shared_faults import SHARED_FAULT_CODE
from console.cluster.findings.silent_members import is_member_silent
from console.cluster.incidents.incident import CauseLayer, Incident, Problem, ServiceName
from console.cluster.incidents.lifecycle import is_incident_of
from console.cluster.incidents.problems import UNCERTAIN_PROBLEM_CODES, is_stalled_server, list_shared_faults
from console.cluster.incidents.shown_causes import find_first_cause
from console.cluster.site_model.symptoms import is_timing_out
from console.cluster.snapshot import Finding, Severity, Snapshot, SuccessState
from console.cluster.snapshot.machines import find_shared_machine

SIMULTANEOUS_FAILURE_WINDOW = timedelta(seconds=8)
"""How far apart nodes that fail together may be noticed."""
MAX_CONSEQUENCE_DELAY = timedelta(seconds=30)
"""How long after its cause a consequence can be noticed. An election or a timeout may lie between them."""
MAX_MACHINE_DETECTION_DELAY = timedelta(minutes=1)
"""How long it can take to notice a silent machine. The checks of all load balancers must first miss its server."""
COUNTED_LAYERS = {Layer.ANSWERS, Layer.POOL}
"""The layers whose findings come from the requests that the load balancers have sent to servers."""


def find_related_incident(problem: Problem, incidents: Collection[Incident], snapshot: Snapshot) -> Incident | None:
    """The incident that explains the problem, or that it explains; None if it is a separate fault."""
    related = [incident for incident in incidents if _is_same_lost_machine(problem, incident, snapshot)]
    related = related or list(_list_with_same_cause(problem, incidents, snapshot))
    related = related or _list_with_lasting_fault(problem, incidents, snapshot)
    undecided = (incident for incident in incidents if not _has_independent_cause(problem, incident, snapshot))
    related = related or [incident for incident in undecided if _is_related(problem, incident, snapshot)]
    return max(related, key=lambda incident: _rate(incident, snapshot.at), default=None)


def is_remainder_of(problem: Problem, incident: Incident, now: datetime) -> bool:
    """Whether a server has failed with all the others, and stands out only because they are repaired before it."""
    if problem.code != "server-failing" or not _is_interrupted(incident, "requests", now):
        return False
    on_backends = (known for known in incident.problems if known.code == SHARED_FAULT_CODE)
    return any(now - known.started_at > MAX_CAUSE_DETECTION_DELAY for known in on_backends)


def _is_same_lost_machine(problem: Problem, incident: Incident, snapshot: Snapshot) -> bool:
    """Whether the problem and a lasting one of the incident are the silence of one machine.

    A member that has been down for an hour is not a part of the loss of its machine.
    """
    machine = find_shared_machine(snapshot.nodes, problem.subject)
    if machine is None or not _is_silence(problem, snapshot):
        return False
    lasting = (known for known in incident.problems if known.ended_at is None and known.subject in machine.node_names)
    recent = (known for known in lasting if snapshot.at - known.started_at <= MAX_MACHINE_DETECTION_DELAY)
    return any(_is_silence(known, snapshot) for known in recent)


def _is_silence(problem: Problem, snapshot: Snapshot) -> bool:
    """Whether a problem is the silence of a host or a member.

    A server that gets no answer from a member elsewhere is silent too, so its host must be silent with it.
    """
    node = snapshot.find_node(problem.subject)
    return problem.code == SILENT_MACHINE_CODE or is_timing_out(node) or is_member_silent(problem.subject, snapshot)


def _list_with_same_cause(problem: Problem, incidents: Collection[Incident], snapshot: Snapshot) -> Iterator[Incident]:
    """The incidents that have the same cause as the problem (rule 2).

    A cause does not explain what was noticed long before it, or the failure of another node.
    """
    roots = {finding.key: finding.cause or finding.key for finding in snapshot.findings}
    outages = (f for f in snapshot.findings if get_layer(f) in COUNTED_LAYERS and f.severity is Severity.CRITICAL)
    if outage := next(outages, None):
        roots["requests-interrupted", snapshot.cluster] = roots[outage.key]
    key = problem.code, problem.subject
    for incident in incidents if key in roots else ():
        is_late = snapshot.at - incident.noticed_at > MAX_CAUSE_DETECTION_DELAY
        are_both_nodes = problem.cause_layer is CauseLayer.NODE is min(known.cause_layer for known in incident.problems)
        has_same_cause = any(roots.get((known.code, known.subject)) == roots[key] for known in incident.problems)
        if has_same_cause and not are_both_nodes and not (is_late and roots[key] == key):
            yield incident


def _has_independent_cause(problem: Problem, incident: Incident, snapshot: Snapshot) -> bool:
    own = find_first_cause(problem, snapshot)
    others = [cause for known in incident.problems if (cause := find_first_cause(known, snapshot))]
    return own is not None and bool(others) and all(_are_independent(own, other) for other in others)


def _are_independent(first: Finding, second: Finding) -> bool:
    """Whether neither of two causes can lead to the other.

    A load balancer does not make the servers fail the requests of another one, nor the other way round.
    """
    layers = {get_layer(first), get_layer(second)}
    is_same_balancer = first.subject.partition("/")[0] == second.subject.partition("/")[0]
    return Layer.BALANCER in layers and bool(layers & COUNTED_LAYERS) and not is_same_balancer


def _list_with_lasting_fault(problem: Problem, incidents: Collection[Incident], snapshot: Snapshot) -> list[Incident]:
    """The incidents about a lasting fault, if the problem is that requests fail (rule 3).

    Such a fault explains failed requests however old it is.
    """
    if problem.cause_layer is not CauseLayer.REQUESTS:
        return []
    lasting = [f for f in snapshot.findings if (f.return_count or f.code == "requests-slow") and not f.is_paused]
    causes = [finding for finding in (*lasting, *list_shared_faults(snapshot)) if not finding.cause]
    return [incident for incident in incidents if any(is_incident_of(cause, incident) for cause in causes)]


def _rate(incident: Incident, now: datetime) -> tuple[bool, bool, bool, datetime]:
    """Return how likely an incident is to own a new problem; higher is likelier.

    A fault that still lasts counts first, then a recent one, then one that is not of an application server, which does
    least.
    """
    active = [p for p in incident.problems if p.ended_at is None and p.code not in UNCERTAIN_PROBLEM_CODES]
    is_shared = any(problem.tier != "app" and problem.cause_layer < CauseLayer.APPLICATION for problem in active)
    return bool(active), now - incident.started_at <= MAX_CONSEQUENCE_DELAY, is_shared, incident.started_at


def _is_related(problem: Problem, incident: Incident, snapshot: Snapshot) -> bool:
    """Whether the problem and the incident are close in time, and one can lead to the other (rule 4)."""
    level = min(other.cause_layer for other in incident.problems)
    causes = [other for other in incident.problems if other.cause_layer is level]
    if problem.code == "address-holder-failing" and level is CauseLayer.REQUESTS:  # standbys are tested rarely
        return _is_interrupted(incident, "requests", snapshot.at)
    if problem.cause_layer < level:
        return _explains(problem, incident, causes, snapshot)
    if problem.cause_layer in (CauseLayer.NODE, CauseLayer.APPLICATION) and any(
        _failed_together(problem, other) for other in causes
    ):
        return True
    if problem.cause_layer is CauseLayer.NODE:
        is_balancer_lost = any(cause.tier == "balancer" and cause.ended_at is None for cause in causes)
        return problem.code == "address-without-holder" and is_balancer_lost
    return _is_consequence(problem, incident, causes, snapshot)


def _is_consequence(problem: Problem, incident: Incident, causes: Sequence[Problem], snapshot: Snapshot) -> bool:
    """Whether the problem follows from `causes`, the deepest problems of the incident.

    The replica set explains failing servers and requests only while it takes no writes, or shortly afterwards.
    """
    now = snapshot.at
    level = causes[0].cause_layer
    tiers = {cause.tier for cause in incident.problems if cause.cause_layer <= max(level, CauseLayer.REPLICA_SET)}
    is_recent = any(now - (other.ended_at or other.started_at) <= MAX_CONSEQUENCE_DELAY for other in incident.problems)
    if problem.cause_layer is CauseLayer.REPLICA_SET:
        return "replica_set" in tiers and (is_recent or _is_interrupted(incident, "writes", now))
    if _is_interrupted(incident, "writes", now) or ("replica_set" in tiers and is_recent and _lacks_writes(snapshot)):
        return True
    if problem.cause_layer is CauseLayer.APPLICATION:
        return is_recent and level is CauseLayer.APPLICATION and _has_stall_spread(problem, causes, snapshot)
    if tiers == {"replica_set"}:
        return False
    is_failing = any(cause.code == "server-failing" and cause.ended_at is None for cause in causes)
    return is_recent or is_failing or _is_interrupted(incident, "requests", now)


def _has_stall_spread(problem: Problem, causes: Collection[Problem], snapshot: Snapshot) -> bool:
    """Whether a server stalls after another one: it now gets the requests that have blocked the first."""
    return is_stalled_server(problem.subject, snapshot) and any(is_stalled_server(c.subject, snapshot) for c in causes)


def _explains(problem: Problem, incident: Incident, causes: Sequence[Problem], snapshot: Snapshot) -> bool:
    """Whether the problem is the cause of an incident of which only consequences are known."""
    level = causes[0].cause_layer
    noticed_at = incident.noticed_at
    if snapshot.at - noticed_at > MAX_CAUSE_DETECTION_DELAY:
        return False
    lasts = any(other.ended_at is None for other in incident.problems)
    if problem.tier == "replica_set":
        primary = snapshot.replica_set.primary
        written_at = snapshot.replica_set.facts.last_acknowledged_at
        stops_writes = _lacks_writes(snapshot) or (primary is not None and primary.name == problem.subject)
        return level is CauseLayer.REPLICA_SET or (stops_writes and (written_at <= noticed_at if written_at else lasts))
    return lasts and (level is CauseLayer.REQUESTS or any(_failed_together(problem, cause) for cause in causes))


def _failed_together(problem: Problem, other: Problem) -> bool:
    if other.ended_at is not None and CauseLayer.NODE in (problem.cause_layer, other.cause_layer):
        return False
    # Nodes of one tier or failure domain share causes: app2 and db2 in one rack, 3 s apart, lost their power together.
    is_near = problem.tier == other.tier or (bool(problem.domain) and problem.domain == other.domain)
    return problem.subject == other.subject or (
        is_near and problem.started_at - other.started_at <= SIMULTANEOUS_FAILURE_WINDOW
    )


def _is_interrupted(incident: Incident, service: ServiceName, now: datetime) -> bool:
    ends = (part.ended_at or now for part in incident.interruptions if part.service == service)
    return any(now - end <= SIMULTANEOUS_FAILURE_WINDOW for end in ends)


def _lacks_writes(snapshot: Snapshot) -> bool:
    """Whether writes fail or may fail. The other members can miss the Primary before this console does."""
    writes = snapshot.availability.writes
    primary = snapshot.replica_set.primary
    if primary is None or writes.needs_more_readings or writes.result in (SuccessState.NO, SuccessState.PARTLY):
        return True
    return any(f.subject == primary.name and f.code in UNCERTAIN_PROBLEM_CODES for f in snapshot.findings)
