"""Corrects incidents when the findings show that what looked like several faults is one."""

from collections.abc import Collection, Iterator, Sequence

from msgspec.structs import replace

from console.cluster.findings.finding import get_layer
from console.cluster.findings.recurrence import MAX_PAUSE
from console.cluster.findings.shared_faults import MAX_ROUND_DURATION, MAX_TURN_DURATION
from console.cluster.incidents.attribution import MAX_CONSEQUENCE_DELAY
from console.cluster.incidents.incident import CauseLayer, Incident, Problem
from console.cluster.incidents.lifecycle import is_incident_of
from console.cluster.incidents.naming import derive_cause_and_consequences
from console.cluster.incidents.problems import INTERRUPTION_PROBLEM_CODES, list_shared_faults
from console.cluster.snapshot import Snapshot


def reopen_recurring_incidents(reported: Collection[Incident], snapshot: Snapshot) -> Iterator[Incident]:
    """Yield the closed incidents whose fault has returned, opened again.

    The first outage of a recurring fault was closed like any other, because nobody knew that it would return.
    """
    for finding in snapshot.findings:
        if finding.return_count and not finding.is_paused:
            own = (incident for incident in reported if is_incident_of(finding, incident))
            latest = max(own, key=lambda incident: incident.ended_at or snapshot.at, default=None)
            if latest and latest.ended_at and snapshot.at - latest.ended_at <= MAX_PAUSE + MAX_CONSEQUENCE_DELAY:
                yield replace(latest, ended_at=None, reopen_count=latest.reopen_count + 1)


def rename_after_shared_faults(
    incidents: Collection[Incident], problems: Sequence[Problem], snapshot: Snapshot
) -> Iterator[Incident]:
    """Yield the incidents whose symptoms are replaced by the fault that all servers share.

    The server that showed that fault first was not its cause.
    """
    for finding in list_shared_faults(snapshot):
        shared = next((problem for problem in problems if (problem.code, problem.subject) == finding.key), None)
        if shared is None or any(_is_named_after(shared, incident) for incident in incidents):
            continue
        unexplained = {other.subject for other in snapshot.findings if get_layer(other) and not other.cause}
        for incident in sorted(incidents, key=lambda incident: incident.started_at):
            is_recent = snapshot.at - incident.started_at <= MAX_ROUND_DURATION + MAX_TURN_DURATION
            if is_recent and _has_only_symptoms(incident, set(finding.nodes) - unexplained):
                first = replace(shared, started_at=incident.noticed_at)
                kept = (problem for problem in incident.problems if problem.code in INTERRUPTION_PROBLEM_CODES)
                yield derive_cause_and_consequences(replace(incident, problems=(first, *kept)))
                break


def _is_named_after(shared: Problem, incident: Incident) -> bool:
    return any((p.key, p.message_template) == (shared.key, shared.message_template) for p in incident.problems)


def _has_only_symptoms(incident: Incident, servers: set[str]) -> bool:
    on_nodes = (problem for problem in incident.problems if problem.cause_layer is not CauseLayer.REQUESTS)
    return all(problem.cause_layer is CauseLayer.APPLICATION and problem.subject in servers for problem in on_nodes)
