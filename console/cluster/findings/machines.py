"""Makes one finding of a machine with several roles that does not answer."""

from collections.abc import Iterator, Sequence
from datetime import timedelta

from msgspec.structs import replace

from console.base.values.text import join_names
from console.cluster.findings.cause_graph import Explanation
from console.cluster.findings.finding import (
    FINDING_TYPES,
    DiagnosisScope,
    FindingRank,
    IncidentText,
    Layer,
    NextStep,
    Precision,
    affects_verdict,
    get_layer,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.history import ELECTION_CODE, FindingHistory
from console.cluster.findings.signs_of_life import is_machine_silent
from console.cluster.findings.silent_members import SERVER_HANG_TIME
from console.cluster.snapshot import (
    Finding,
    Severity,
    Snapshot,
)
from console.cluster.snapshot.cluster import PlannedStop
from console.cluster.snapshot.machines import MachineNodes, describe_node, find_machine, list_shared_machines

DOCS_SECTION_TITLE = "Nodes"
SILENT_MACHINE_CODE = "machine-silent"
MAX_ELECTION_DELAY = timedelta(minutes=1)
"""The longest time from the loss of a Primary to the election that it causes."""
LAG_AFTER_ELECTION_TIME = timedelta(seconds=20)


def link_to_silent_machines(
    findings: list[Finding], snapshot: Snapshot, history: FindingHistory
) -> Iterator[Explanation]:
    """Links the findings on the roles of each silent machine to one finding on it."""
    for machine in list_shared_machines(snapshot.nodes):
        names = machine.node_names
        symptoms = [finding for finding in findings if finding.subject in names and _may_follow_silence(finding)]
        if symptoms and is_machine_silent(machine, snapshot):
            [cause] = report_silent_machine(machine, symptoms, snapshot)
            aftermath = _list_aftermath_of_election(findings, symptoms, snapshot, history)
            yield Explanation(cause, [*symptoms, *aftermath], is_new=True)


def _list_aftermath_of_election(
    findings: Sequence[Finding], symptoms: Sequence[Finding], snapshot: Snapshot, history: FindingHistory
) -> list[Finding]:
    """The new findings after the loss of its member has caused an election.

    Servers hang on their connections to the silent Primary, and a secondary lags until it stops waiting for it.
    """
    onsets = [history.get_onset(symptom, snapshot.at) for symptom in symptoms if get_layer(symptom) is Layer.MEMBER]
    elected_at = history.election_at
    if not onsets or elected_at is None or elected_at - min(onsets) > MAX_ELECTION_DELAY:
        return []

    def is_aftermath(finding: Finding) -> bool:
        if finding.code == ELECTION_CODE:
            return snapshot.at - elected_at <= SERVER_HANG_TIME
        distance = max(snapshot.at - elected_at, elected_at - history.get_onset(finding, snapshot.at))
        is_lag = finding.code == "member-lagging" and finding.severity is Severity.WARNING
        return is_lag and distance <= LAG_AFTER_ELECTION_TIME

    return list(filter(is_aftermath, findings))


def _suggest_check_or_replacement(finding: Finding, snapshot: Snapshot) -> NextStep:
    machine = find_machine(snapshot.nodes, finding.subject)
    name = machine.name if machine else finding.subject
    if machine and (stop := _find_planned_stop(snapshot, machine)):
        return NextStep(label=f"wait for the reboot of {name}, or ask {stop.owner}")
    return NextStep(label=f"check its power and network, or else replace {name}", machine_to_replace=name)


@register_diagnosis(
    SILENT_MACHINE_CODE,
    title="The machine of {subject} does not answer",
    incident=IncidentText("the machine of {} did not answer", Precision.REASON),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY - 1,
    info=FindingRank.NOTICE,
    layer=Layer.HOST,
    step=_suggest_check_or_replacement,
    scope=DiagnosisScope.ON_DEMAND,
    is_based_on_timeouts=True,
)
def report_silent_machine(machine: MachineNodes, symptoms: Sequence[Finding], snapshot: Snapshot) -> Iterator[Finding]:
    """Nothing answers on a machine with several roles. It is as severe as the worst finding on these roles."""
    title = f"The machine {machine.name} does not answer"
    message = f"{title}. It runs {join_names(map(describe_node, machine.nodes))}."
    if stop := _find_planned_stop(snapshot, machine):
        message += f" They were {stop.describe(snapshot.at)}."
    severities = (symptom.severity for symptom in symptoms if affects_verdict(symptom))
    severity = min(severities, key=list(Severity).index, default=Severity.INFO)
    yield replace(make_warning(machine.main_node.name, message, title=title), severity=severity)


def _find_planned_stop(snapshot: Snapshot, machine: MachineNodes) -> PlannedStop | None:
    """Return the planned stop of a machine, if all its nodes were stopped, as for a reboot."""
    stops = [snapshot.find_planned_stop(node.name) for node in machine.nodes]
    return stops[0] if all(stops) else None


def _may_follow_silence(finding: Finding) -> bool:
    return get_layer(finding) is not None or FINDING_TYPES[finding.code].is_based_on_timeouts
