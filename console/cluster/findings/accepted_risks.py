"""The risks that a site accepts.

1. Only a warning about a later event can be accepted, and it stays visible as a tip.
2. A risk covers one fault. A finding that has several needs a risk for each.
3. A risk that names no fault covers the only one that its code and subject have. If they have several, it covers none:
   a console that has just started cannot know which one came first.

Example: the site accepts that no check tracks the address on lb2. When the router IDs differ too, it warns again.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from console.base.values.text import format_name_suggestion
from console.cluster.findings.finding import (
    FINDING_TYPES,
    DiagnosisScope,
    FindingRank,
    make_warning,
    register_diagnosis,
    run_diagnoses,
)
from console.cluster.readiness.report import list_takeover_faults
from console.cluster.snapshot import Finding, Severity, Snapshot
from console.cluster.snapshot.readiness import AcceptedRisk, advise_on_acceptance, find_accepted_risk, identify_fault

DOCS_SECTION_TITLE = "Readiness"
UNKNOWN_SUBJECT_CODE = "accepted-risk-unknown"
ACCEPTABLE_RANKS = (
    range(FindingRank.FUTURE_RISK, FindingRank.CONSOLE_IMPAIRED),
    range(FindingRank.NOT_FAULT_TOLERANT, FindingRank.WAITING),
)


def find_code_problem(code: str) -> str | None:
    """Why a risk with this code cannot be accepted; None if it can."""
    if code not in FINDING_TYPES:
        suggestion = format_name_suggestion(code, FINDING_TYPES)
        return f"no finding has the code '{code}'; {suggestion}`readiness` and `check` print the codes in brackets"
    rank = FINDING_TYPES[code].rank_by_severity.get(Severity.WARNING, 0)
    if code == UNKNOWN_SUBJECT_CODE or not any(rank in ranks for ranks in ACCEPTABLE_RANKS):
        return f"'{code}' cannot be accepted, because it is no warning about a later event; delete this table"
    return None


def name_only_fault(risk: AcceptedRisk, findings: Sequence[Finding], snapshot: Snapshot) -> AcceptedRisk:
    """Return the risk with the name of its fault, if its code and subject have only one.

    Requirements and some failed tests are not among the findings of a snapshot.
    """
    if risk.fault or risk.has_ended(snapshot.at):
        return risk
    if (declared := FINDING_TYPES[risk.code]).scope is DiagnosisScope.REQUIREMENT:
        findings = list(declared.detect(snapshot))
    own = (each for each in findings if each.code == risk.code and risk.subject in (each.subject, *each.nodes))
    faults = [fault for finding in own for fault in finding.faults]
    faults += list_takeover_faults(snapshot, risk.code, risk.subject)
    return replace(risk, fault=faults[0]) if len(set(map(identify_fault, faults))) == 1 else risk


def mark_if_accepted(finding: Finding, snapshot: Snapshot) -> Finding:
    """Return the finding as a tip if the site accepts it as a risk.

    A finding about several nodes must be accepted for each, so that a further one is noticed.
    """
    if not snapshot.accepted_risks or finding.severity is not Severity.WARNING:
        return finding
    subjects = (finding.subject, *finding.nodes)
    risk, *others = (
        find_accepted_risk(snapshot.accepted_risks, finding.code, name, snapshot.at, finding.faults)
        for name in subjects
    )
    if risk is None or None in others:
        advice = advise_on_acceptance(snapshot.accepted_risks, *finding.key, snapshot.at, finding.faults)
        return replace(finding, message=f"{finding.message} {advice}") if advice else finding
    return replace(finding, severity=Severity.INFO, message=f"{finding.message} Accepted {risk.describe()}.")


@register_diagnosis(
    UNKNOWN_SUBJECT_CODE,
    title="An accepted risk has an unknown subject",
    warning=FindingRank.FUTURE_RISK,
    step="correct or delete its table in the cluster file",
    scope=DiagnosisScope.ON_DEMAND,
)
def detect_unknown_subjects(snapshot: Snapshot) -> Iterator[Finding]:
    """The `subject` of an `[[accepted_risks]]` table matches nothing in the cluster."""
    if not snapshot.accepted_risks or not snapshot.has_been_read or not snapshot.replica_set.is_known:
        return
    names = _list_names(snapshot)
    # The subject of a backend is `lb1/app`.
    if unknown := [risk for risk in snapshot.accepted_risks if risk.subject.partition("/")[0] not in names]:
        findings = (*snapshot.findings, *run_diagnoses(DiagnosisScope.REQUIREMENT, snapshot))
        names.update(finding.subject for finding in findings)
    for risk in unknown:
        if risk.subject not in names:
            text = f"The cluster file accepts {risk.code} for '{risk.subject}', but nothing has that name"
            suggestion = format_name_suggestion(risk.subject, names).strip()
            yield make_warning(risk.subject, f"{text}; {suggestion}" if suggestion else f"{text}.")


def _list_names(snapshot: Snapshot) -> set[str]:
    tiers = snapshot.nodes, snapshot.app_servers, snapshot.balancers, snapshot.replica_set.members
    return {
        snapshot.cluster,
        snapshot.replica_set.name,
        *(name for tier in tiers for part in tier for name in (part.name, part.domain)),
        *(node.machine_name for node in snapshot.nodes),
        *(address for balancer in snapshot.balancers if balancer.failover for address in balancer.failover.addresses),
    }
