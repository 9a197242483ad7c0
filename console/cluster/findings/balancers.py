"""Findings on load balancers."""

from collections.abc import Iterator

from console.base.values.freshness import get_reason, is_not_read_yet
from console.base.values.reason import ReasonCode
from console.cluster.availability.requests import has_failing_client_probe
from console.cluster.findings.finding import (
    FindingRank,
    IncidentText,
    Layer,
    NextStep,
    Precision,
    make_critical,
    make_info,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.steps import suggest_start
from console.cluster.snapshot import Balancer, Finding, Health, Snapshot

DOCS_SECTION_TITLE = "Load balancers"
UNREAD_BALANCER_CODES = ("balancer-unknown", "balancer-configuration")
"""The findings which mean that the console cannot read a load balancer, which may still serve clients."""


@register_diagnosis(
    "balancer-down",
    title="{subject} is down",
    incident=IncidentText("{} failed"),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.BALANCER,
    step=(suggest_start, "start the load balancer on {subject}"),
)
def detect_balancer_down(snapshot: Snapshot) -> Iterator[Finding]:
    """The load balancer is down. Critical if no other one answers, or if an address that clients use fails."""
    none_up = not any(balancer.health is Health.UP for balancer in snapshot.balancers)
    for balancer in snapshot.balancers:
        if balancer.health is Health.DOWN:
            report = make_critical if none_up or has_failing_client_probe(balancer.name, snapshot) else make_warning
            yield report(balancer.name, title=f"{balancer.name} is down: {get_reason(balancer)}")


@register_diagnosis(
    "balancer-unknown",
    title="The state of {subject} is unknown",
    incident=IncidentText("{} did not answer", Precision.SILENCE),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.BALANCER,
    step=(suggest_start, "test the connection to {subject}"),
    is_based_on_timeouts=True,
)
def detect_balancer_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """The load balancer does not answer this console, but may still serve clients.

    Critical if no other one answers, or if it holds a virtual address at which clients fail.
    """
    for balancer in snapshot.balancers:
        if balancer.health is Health.UNKNOWN and not is_not_read_yet(balancer) and not _has_unusable_files(balancer):
            yield _report_unread(balancer, snapshot, f"The state of {balancer.name} is unknown: {get_reason(balancer)}")


def _suggest_correcting_files(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Suggest correcting the files of a load balancer, which no action does.

    While clients fail, an action may still go around the load balancer.
    """
    balancer = snapshot.find_balancer(finding.subject)
    fix = balancer.reason.fix if balancer else ""
    is_final = not has_failing_client_probe(finding.subject, snapshot)
    return NextStep(label=f"{fix} on {finding.subject}", is_final=is_final) if fix else None


@register_diagnosis(
    "balancer-configuration",
    title="{subject} runs, but its configuration has a problem",
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.BALANCER,
    step=(_suggest_correcting_files, "correct the configuration of {subject}"),
)
def detect_unusable_files(snapshot: Snapshot) -> Iterator[Finding]:
    """The load balancer's configuration files are invalid or not loaded, so the console cannot read its servers.

    Critical in the same cases as `balancer-unknown`.
    """
    for balancer in filter(_has_unusable_files, snapshot.balancers):
        yield _report_unread(balancer, snapshot, f"{balancer.name} runs, but {balancer.reason.problem}")


def _has_unusable_files(balancer: Balancer) -> bool:
    return balancer.health is Health.UNKNOWN and balancer.reason.code is ReasonCode.CONFIGURATION


def _report_unread(balancer: Balancer, snapshot: Snapshot, title: str) -> Finding:
    none_up = not any(other.health is Health.UP or is_not_read_yet(other) for other in snapshot.balancers)
    is_holder = balancer.failover and balancer.failover.is_known and balancer.failover.held_addresses
    is_critical = none_up or (is_holder and has_failing_client_probe(balancer.name, snapshot))
    return (make_critical if is_critical else make_warning)(balancer.name, title=title)


@register_diagnosis(
    "balancer-reloaded",
    title="{subject} was reloaded or restarted",
    info=FindingRank.NOTICE + 1,
    step="check that drained servers are still drained",
)
def detect_balancer_reload(snapshot: Snapshot) -> Iterator[Finding]:
    """The load balancer was reloaded or restarted since the console was opened."""
    for balancer in snapshot.balancers:
        if balancer.reloads:
            times = "once" if balancer.reloads == 1 else f"{balancer.reloads} times"
            entries = [e for server in snapshot.app_servers for e in server.entries if e.balancer == balancer.name]
            effect = ": states that were set at run time are lost" if any(entry.lost for entry in entries) else ""
            text = f"{balancer.name} was reloaded or restarted {times} since this console started{effect}."
            yield make_info(balancer.name, text)


@register_diagnosis(
    "balancer-read-only",
    title="{subject} is read-only for this console",
    info=FindingRank.NOTICE + 1,
    step="allow changes on the socket of {subject}",
)
def detect_read_only_balancer(snapshot: Snapshot) -> Iterator[Finding]:
    """This console may read the load balancer, but not change it."""
    for balancer in snapshot.balancers:
        if balancer.writable is False:
            reason = f": {balancer.read_only_reason}" if balancer.read_only_reason else ""
            yield make_info(balancer.name, f"{balancer.name} is read-only for this console{reason}.")
