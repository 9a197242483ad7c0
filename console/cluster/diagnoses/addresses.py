"""Findings on the addresses that clients use."""

from collections.abc import Iterator

from console.cluster.base.times import format_time
from console.cluster.diagnoses.finding import FindingRank, make_critical, make_warning, register_diagnosis
from console.cluster.service.requests import is_probe_blocked, list_failing_client_probes, list_failing_probes
from console.cluster.snapshot import Finding, ProbeFailure, Snapshot, SuccessState
from console.cluster.snapshot.service import CERT_WARNING_PERIOD

DOCS_SECTION_TITLE = "Requests"
RENEW_CERTIFICATE_HINT = "renew the certificate, and reload the load balancers"


@register_diagnosis(
    "address-failing",
    critical=FindingRank.OUTAGE + 68,
    warning=FindingRank.REDUNDANCY + 105,
    step="check what answers at {subject}",
    advice="without an answer, check DNS, the virtual address and firewalls; after errors, read the servers' logs",
)
def detect_failing_http_probe(snapshot: Snapshot) -> Iterator[Finding]:
    """A probe fails. A warning for the address of one load balancer while that of the site works."""
    for probe in list_failing_probes(snapshot):
        if probe.failure is not ProbeFailure.EXPIRED:
            report = make_critical if probe in list_failing_client_probes(snapshot) else make_warning
            requests = "Requests" if probe.result is SuccessState.NO else "Some requests"
            yield report(probe.name, f"{requests} to {probe.name} fail: {probe.reason}.")


@register_diagnosis(
    "probe-blocked",
    warning=FindingRank.CONSOLE_IMPAIRED + 5,
    step="check the network from here to {subject}",
    is_based_on_timeouts=True,
)
def detect_blocked_probe(snapshot: Snapshot) -> Iterator[Finding]:
    """A probe gets no answer, but the load balancers count answers to clients at its address."""
    for probe in snapshot.probes:
        if is_probe_blocked(probe, snapshot):
            message = f"This console cannot reach {probe.name} ({probe.reason}), but the load balancers serve clients."
            yield make_warning(probe.name, message)


@register_diagnosis(
    "frontend-certificate-expired",
    critical=FindingRank.OUTAGE + 46,
    warning=FindingRank.REDUNDANCY + 94,
    step=RENEW_CERTIFICATE_HINT,
)
def detect_expired_frontend_certificate(snapshot: Snapshot) -> Iterator[Finding]:
    """The certificate at the address of a probe has expired. The severity is as for `address-failing`."""
    for probe in snapshot.probes:
        if probe.failure is ProbeFailure.EXPIRED:
            report = make_critical if probe in list_failing_client_probes(snapshot) else make_warning
            yield report(probe.name, f"The certificate of {probe.name} has expired: clients refuse to connect.")


@register_diagnosis("frontend-certificate-expiring", warning=FindingRank.FUTURE_RISK + 4, step=RENEW_CERTIFICATE_HINT)
def detect_expiring_frontend_certificate(snapshot: Snapshot) -> Iterator[Finding]:
    """The certificate at the address of a probe expires within 14 days."""
    for probe in snapshot.probes:
        if (end := probe.certificate_expires_at) and end - snapshot.at < CERT_WARNING_PERIOD:
            yield make_warning(probe.name, f"The certificate of {probe.name} expires on {format_time(end, 'minutes')}.")
