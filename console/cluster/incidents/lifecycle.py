"""When an incident is certain enough to be reported, and when it is over."""

from datetime import datetime, timedelta

from msgspec.structs import replace

from console.cluster.findings.causes import MAX_CAUSE_DETECTION_DELAY
from console.cluster.findings.finding import DATABASE_LAYERS, Layer, get_layer
from console.cluster.findings.recurrence import MAX_FINDING_PAUSE
from console.cluster.incidents.incident import Cause, CauseLayer, Incident, Problem
from console.cluster.incidents.problems import UNCERTAIN_PROBLEM_CODES, rank_problem
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.replica_set import MAX_HANDOVER_S

REPORT_DELAY = timedelta(seconds=2)
"""Time to read the other sources, which may show the cause, or that the stop was planned."""
MIN_UNRESPONSIVE_TIME = timedelta(seconds=10)
"""The time after which missing answers without any other sign are an incident."""
MAX_HANDOVER_DURATION = timedelta(seconds=MAX_HANDOVER_S)
"""The time after which an election without a failed member is an incident."""
ELECTION_PROBLEM_CODES = ("no-primary", "writes-interrupted")
STEP_DOWN_CAUSE = Cause(code="handover", text="the Primary stepped down")


def update_problem(known: Problem, current: Problem) -> Problem:
    """A problem that lasts or has returned, with the best explanation so far."""
    best = min(known, current, key=rank_problem)
    return replace(best, started_at=known.started_at, ended_at=None, is_consequence=known.is_consequence)


def is_recurrence(problem: Problem, incident: Incident, snapshot: Snapshot) -> bool:
    """Whether the problem is a cause of the incident that has returned.

    A repaired server that fails again because the Primary is lost belongs to the incident of the Primary.
    """
    if problem.subject not in incident.cause.subjects or all(known.key != problem.key for known in incident.problems):
        return False
    causes = {finding.cause for finding in snapshot.findings if finding.key == (problem.code, problem.subject)}
    layers = {get_layer(finding) for finding in snapshot.findings if finding.key in causes}
    return problem.cause_layer < CauseLayer.APPLICATION or layers.isdisjoint({*DATABASE_LAYERS, Layer.RECONNECTION})


def is_incident_of(finding: Finding, incident: Incident) -> bool:
    """Whether it is named after the subject of a finding. The loss of a member is not that of the servers' stall."""
    causes = (problem for problem in incident.problems if problem.subject in incident.cause.subjects)
    return any(problem.subject == finding.subject and problem.tier != "replica_set" for problem in causes)


def is_recurring(incident: Incident, snapshot: Snapshot) -> bool:
    """Whether its fault has returned before, and is expected again."""
    return any(finding.return_count and is_incident_of(finding, incident) for finding in snapshot.findings)


def is_based_only_on_timeouts(incident: Incident) -> bool:
    """Whether missing answers or heartbeats explain all of it."""
    return all(
        problem.code in (*UNCERTAIN_PROBLEM_CODES, "quorum-lost", "members-cut-off") for problem in incident.problems
    )


def is_confirmed(incident: Incident, now: datetime) -> bool:
    """Whether it is a failure, and not a late answer or an orderly election."""
    longest = max(abs((problem.ended_at or now) - problem.started_at) for problem in incident.problems)
    if incident.is_reconstructed or not (incident.is_start_known or is_based_only_on_timeouts(incident)):
        return True
    if is_based_only_on_timeouts(incident):
        return longest >= MIN_UNRESPONSIVE_TIME
    if all(problem.code in ELECTION_PROBLEM_CODES for problem in incident.problems):
        return any(
            abs((part.ended_at or now) - part.started_at) >= MAX_HANDOVER_DURATION for part in incident.interruptions
        )
    return abs(now - incident.noticed_at) >= REPORT_DELAY


def find_end_time(incident: Incident, snapshot: Snapshot) -> datetime | None:
    """When its last problem ended; None if it is too early to close it."""
    ends = [problem.ended_at for problem in incident.problems if problem.ended_at]
    if len(ends) < len(incident.problems) or any(part.ended_at is None for part in incident.interruptions):
        return None
    if is_recurring(incident, snapshot):
        return None
    awaits_cause = all(problem.cause_layer >= CauseLayer.APPLICATION for problem in incident.problems)
    if awaits_cause and abs(snapshot.at - incident.noticed_at) < MAX_CAUSE_DETECTION_DELAY:
        return None
    ends += (part.ended_at for part in incident.interruptions if part.ended_at)
    awaits_first_write = bool(incident.elections) and snapshot.availability.writes.needs_more_readings
    if abs(snapshot.at - max(ends)) < MAX_FINDING_PAUSE * (3 if awaits_first_write else 1):
        return None
    return max(*ends, incident.started_at)


def to_step_down_event(incident: Incident) -> Incident:
    """Return the incident as a mere event: a short election in which no member failed."""
    return replace(incident, kind="event", cause=STEP_DOWN_CAUSE)
