"""Reads from the findings which problems are causes, so that the history names what the card has shown.

Sources are read one after the other, so cause and consequence can change places at both ends of an outage. A problem
therefore has the role that it had for most of its time.
"""

from collections.abc import Collection, Iterator, Mapping
from datetime import datetime

from msgspec.structs import replace

from console.base.values.identity_cache import cache_by_identity
from console.cluster.findings.cause_graph import FindingKey
from console.cluster.findings.machines import SILENT_MACHINE_CODE
from console.cluster.incidents.incident import CauseLayer, Incident, Problem
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.machines import find_shared_machine

COUNTING_CODES = ("no-serving-server", "only-backup-serving")
"""The findings that only count the lost servers.

The history names the servers, as it names the members of a majority.
"""


def find_first_cause(problem: Problem, snapshot: Snapshot) -> Finding | None:
    """Return the first cause of a problem: its own finding if that is a cause; None if it has no finding now."""
    code = "server-down" if problem.code == "server-exited" else problem.code
    findings = _index_findings(snapshot)
    own = findings.get((code, problem.subject))
    return findings.get(own.cause) if own and own.cause else own


@cache_by_identity
def _index_findings(snapshot: Snapshot) -> Mapping[FindingKey, Finding]:
    return {finding.key: finding for finding in snapshot.findings if not finding.is_paused}


def _is_role_of_lost_machine(problem: Problem, incident: Incident, snapshot: Snapshot) -> bool:
    """Whether the problem is that of a node on a machine that the incident has lost.

    The incident keeps the name of the machine when that has booted, and its member is still starting.
    """
    machine = find_shared_machine(snapshot.nodes, problem.subject)
    lost = (other.subject for other in incident.problems if other.code == SILENT_MACHINE_CODE and other is not problem)
    return machine is not None and machine.main_node.name in lost


class ConsequenceTracker:
    """Measures for how long each problem of a running server was a consequence, and for how long a cause."""

    def __init__(self) -> None:
        self._lead_s: dict[str, dict[str, float]] = {}
        """The seconds as a consequence, minus those as a cause, by open incident and server."""
        self._updated_at: datetime | None = None

    def mark_consequences(self, incidents: Collection[Incident], snapshot: Snapshot) -> Iterator[Incident]:
        elapsed_s = abs(snapshot.at - (self._updated_at or snapshot.at)).total_seconds()
        self._updated_at = snapshot.at
        self._lead_s = {incident.id: self._lead_s.get(incident.id, {}) for incident in incidents}
        for incident in incidents:
            yield replace(incident, problems=tuple(self._mark_problems(incident, snapshot, elapsed_s)))

    def _mark_problems(self, incident: Incident, snapshot: Snapshot, elapsed_s: float) -> Iterator[Problem]:
        lead_s = self._lead_s[incident.id]
        keys = {(problem.code, problem.subject) for problem in incident.problems if problem.code not in COUNTING_CODES}
        for problem in incident.problems:
            name = problem.subject
            if problem.cause_layer is not CauseLayer.APPLICATION:
                yield replace(problem, is_consequence=_is_role_of_lost_machine(problem, incident, snapshot))
            elif cause := find_first_cause(problem, snapshot):
                is_explained = cause.subject != name and cause.key in keys
                lead_s[name] = lead_s.get(name, 0.0) + (elapsed_s if is_explained else -elapsed_s)
                yield replace(problem, is_consequence=lead_s[name] > 0 if lead_s[name] else is_explained)
            else:
                yield problem
