"""Findings: what is wrong in a snapshot, what it means, and what to do."""

from importlib import import_module
from pkgutil import iter_modules

from msgspec.structs import replace

from console.cluster.availability.visibility import is_caused_by_console, is_console_impaired
from console.cluster.findings import app
from console.cluster.findings.cause_graph import CauseGraph
from console.cluster.findings.causes import can_explain, link_by_dependency
from console.cluster.findings.cut_off_balancers import link_to_cut_off_balancers
from console.cluster.findings.downtime import is_part_of_downtime, link_to_downtime
from console.cluster.findings.finding import (
    DIAGNOSIS_FAILED_CODE,
    FINDING_TYPES,
    DiagnosisScope,
    run_diagnoses,
    sort_findings,
)
from console.cluster.findings.forwarding import is_hidden_by_sshd
from console.cluster.findings.history import FindingHistory
from console.cluster.findings.machines import link_to_silent_machines
from console.cluster.findings.silent_members import link_to_silent_member
from console.cluster.findings.slow_requests import link_to_slowdowns
from console.cluster.routing.serving import group_by_state
from console.cluster.site_model.symptoms import is_port_closed
from console.cluster.snapshot import AppServer, Finding, Snapshot

UNFINISHED_STEP_CODES = ("pool-split", "pool-membership", "weights-differ")
"""Differences between load balancers that every change of a server causes for a moment."""
LINK_RULES = (
    link_by_dependency,
    link_to_cut_off_balancers,
    link_to_slowdowns,
    link_to_silent_member,
    link_to_silent_machines,
    link_to_downtime,
)
"""The rules that link causes to their effects.

The most general one comes first, because the graph prefers later links.
"""

for _module in iter_modules(__path__):  # importing a module declares its findings
    import_module(f"{__name__}.{_module.name}")


def diagnose(snapshot: Snapshot, history: FindingHistory | None = None) -> tuple[Finding, ...]:
    """Every finding in a snapshot, the most important first; without a history, it is unknown when each began."""
    findings = run_diagnoses(DiagnosisScope.CLUSTER, snapshot)
    if suspects := _list_suspect_servers(snapshot):
        findings += run_diagnoses(DiagnosisScope.SERVER, replace(snapshot, app_servers=suspects))
    findings = [finding for finding in findings if not _is_misleading(finding, snapshot)]
    history = history or FindingHistory()
    history.record(snapshot, findings)
    graph = CauseGraph(findings, lambda cause, finding: can_explain(cause, finding, snapshot, history))
    for propose in LINK_RULES:
        graph.add(list(propose(graph.findings, snapshot, history)))
    for tracker in (history.shared_faults, history.unrepaired_servers):
        graph.add(list(tracker.link(graph.findings, snapshot)))
    return sort_findings(history.recurrences.add_returns(graph.findings, snapshot))


def _is_misleading(finding: Finding, snapshot: Snapshot) -> bool:
    """Whether a finding would blame the cluster for answers that this console has missed, or for planned work."""
    if is_part_of_downtime(finding, snapshot):
        return True
    if finding.code in UNFINISHED_STEP_CODES:
        return snapshot.is_being_changed(finding.subject)
    if not FINDING_TYPES[finding.code].is_based_on_timeouts:
        return False
    if is_hidden_by_sshd(finding.subject, snapshot):
        return True
    is_in_doubt = is_console_impaired(snapshot) or is_caused_by_console(finding.subject, snapshot)
    return is_in_doubt and not _rests_on_refusals(finding, snapshot)


def _rests_on_refusals(finding: Finding, snapshot: Snapshot) -> bool:
    """Whether a finding rests on refused connections.

    A busy console can miss an answer, but cannot close the port of a member.
    """
    if finding.code == "member-unreachable" and (member := snapshot.find_member(finding.subject)):
        return is_port_closed(member)
    return finding.code in ("quorum-lost", "primary-unknown") and snapshot.replica_set.is_majority_down


def _list_suspect_servers(snapshot: Snapshot) -> tuple[AppServer, ...]:
    """The servers that may have findings; only one server of each group with the same state is examined."""
    apps = app.find_identified_servers(snapshot)
    groups: list[list[AppServer]] = []
    for group in group_by_state(snapshot.app_servers):
        for known in (True, False):
            if servers := [server for server in group if (server.name in apps) is known]:
                groups.append(servers)
    examined = run_diagnoses(DiagnosisScope.SERVER, replace(snapshot, app_servers=tuple(group[0] for group in groups)))
    if any(finding.code == DIAGNOSIS_FAILED_CODE for finding in examined):
        return snapshot.app_servers
    subjects = {finding.subject for finding in examined}
    return tuple(server for group in groups if group[0].name in subjects for server in group)
