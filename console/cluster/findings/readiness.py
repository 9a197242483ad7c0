"""Findings on faults that wait for the next failure or reboot."""

from collections.abc import Iterator

from msgspec.structs import replace

from console.cluster.findings.accepted_risks import detect_unknown_subjects, mark_if_accepted, name_only_fault
from console.cluster.findings.finding import (
    DiagnosisScope,
    FindingRank,
    make_warning,
    register_diagnosis,
    sort_findings,
)
from console.cluster.readiness.failures import list_used_nodes
from console.cluster.readiness.reboots import list_reboot_tests, name_fault
from console.cluster.readiness.results import AUTOSTART_CODE, MOUNT_CODE, START_CODE, TAKEOVER_CODE
from console.cluster.readiness.takeovers import ACCESS_FIX, describe_cut_off_servers
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.machines import find_machine
from console.cluster.snapshot.readiness import AcceptedRisk, RebootReport, split_faults

DOCS_SECTION_TITLE = "Readiness"


def add_readiness(snapshot: Snapshot, reports: tuple[RebootReport, ...], risks: tuple[AcceptedRisk, ...]) -> Snapshot:
    """The snapshot with these reports and their findings, and with its accepted warnings turned into tips."""
    if not (reports or risks):
        return snapshot
    snapshot = replace(snapshot, reboot_reports=reports, accepted_risks=risks)
    findings = (*snapshot.findings, *_list_reboot_findings(snapshot), *detect_unknown_subjects(snapshot))
    snapshot = replace(snapshot, accepted_risks=tuple(name_only_fault(risk, findings, snapshot) for risk in risks))
    return replace(snapshot, findings=sort_findings(mark_if_accepted(finding, snapshot) for finding in findings))


def _list_reboot_findings(snapshot: Snapshot) -> list[Finding]:
    """Return the findings for the failed tests in the reboot reports.

    A unit that is not enabled usually has its finding already.
    """
    if all(report.is_settled for report in snapshot.reboot_reports):
        return []
    known = {finding.subject for finding in snapshot.findings if finding.code == AUTOSTART_CODE}
    stopped = (
        replace(finding, code=AUTOSTART_CODE)
        for finding in _report(snapshot, AUTOSTART_CODE, "does not start", " at boot")
        if finding.subject not in known and not snapshot.is_stopped_as_planned(finding.subject)
    )
    return [*detect_failing_start(snapshot), *detect_lost_mount(snapshot), *stopped]


@register_diagnosis(
    TAKEOVER_CODE,
    title="Requests would fail without {subject}",
    warning=FindingRank.FUTURE_RISK,
    step=ACCESS_FIX,
)
def detect_failing_takeover(snapshot: Snapshot) -> Iterator[Finding]:
    """After the loss of a member's machine, an application server would not reach the Primary."""
    machines = filter(None, (find_machine(snapshot.nodes, member.name) for member in snapshot.replica_set.members))
    for name, nodes in {machine.name: machine.node_names for machine in machines}.items():
        if faults := describe_cut_off_servers(snapshot, nodes):
            yield make_warning(name, f"Requests would fail without {name}: {faults}.", faults=split_faults(faults))


@register_diagnosis(
    START_CODE,
    title="{subject} would not start again",
    warning=FindingRank.FUTURE_RISK,
    step="correct the named file on {subject}",
    scope=DiagnosisScope.ON_DEMAND,
)
def detect_failing_start(snapshot: Snapshot) -> Iterator[Finding]:
    """A service would fail at its next start, because of its configuration, keys, certificates or folders."""
    yield from _report(snapshot, START_CODE, "would not start")


@register_diagnosis(
    MOUNT_CODE,
    title="{subject} would lack files after a reboot",
    warning=FindingRank.FUTURE_RISK,
    step="correct the mounts of {subject}",
    scope=DiagnosisScope.ON_DEMAND,
)
def detect_lost_mount(snapshot: Snapshot) -> Iterator[Finding]:
    """After a reboot, a service would lack a mount or folder, or the boot would wait for a missing device."""
    yield from _report(snapshot, MOUNT_CODE, "would lack files")


def _report(snapshot: Snapshot, code: str, claim: str, when: str = " after a reboot") -> Iterator[Finding]:
    """One finding for all failed tests of a node with this code. Its title has no quote, which would be cut."""
    for node in list_used_nodes(snapshot):
        if failed := [test for test in list_reboot_tests(snapshot, node.name) if test.code == code and test.is_fault]:
            details = "; ".join(dict.fromkeys(test.detail.removesuffix(".") for test in failed))
            fix = failed[0].fix and f" To do: {failed[0].fix}."
            title = "" if code == AUTOSTART_CODE else f"{node.name} {claim}: {name_fault(failed[0])}"
            faults = [fault for test in failed for fault in test.faults]
            yield make_warning(node.name, f"{node.name} {claim}{when}: {details}.{fix}", title=title, faults=faults)
