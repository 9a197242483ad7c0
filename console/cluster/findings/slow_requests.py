"""The finding on a backend or an address whose answers have become slow."""

from collections.abc import Iterator

from msgspec.structs import replace

from console.base.values.duration import format_measured_duration
from console.cluster.availability.requests import affects_clients, is_harmfully_slow
from console.cluster.availability.slowdown import HARMLESS_WAIT_S
from console.cluster.findings.cause_graph import Explanation
from console.cluster.findings.finding import (
    FindingRank,
    IncidentText,
    Layer,
    Precision,
    make_critical,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.history import FindingHistory
from console.cluster.findings.shared_faults import choose_severity
from console.cluster.findings.silent_members import list_stalls
from console.cluster.routing.serving import group_by_backend
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.traffic import Slowdown

DOCS_SECTION_TITLE = "Requests"
SLOWDOWN_CODE = "requests-slow"
MAX_QUICK_ROUND_TRIP_MS = 100.0
"""The round trip below which a node answers quickly. A probe needs several, for its connection, TLS and the request."""


@register_diagnosis(
    SLOWDOWN_CODE,
    title="Requests to {subject} are slow",
    incident=IncidentText("slow requests in {}", Precision.SYMPTOM),
    critical=FindingRank.OUTAGE + 1,  # any other finding on the backend says more
    warning=FindingRank.REDUNDANCY + 1,
    layer=Layer.POOL,
    step="find out what the slow requests wait for",  # no node is known to be the cause
)
def detect_slow_requests(snapshot: Snapshot) -> Iterator[Finding]:
    """Most answers of a backend are slow, and take many times as long as before. Critical if they take 3 s or more.

    If the load balancers do not count answers, slow test requests of this console give a warning.
    """
    for balancer in snapshot.balancers:
        for backend in balancer.facts.backends:
            if (slowdown := backend.slowdown) and not affects_clients(backend, snapshot):
                title = f"Backend {backend.name} on {balancer.name} is slow"
                report = make_critical if is_harmfully_slow(backend, snapshot) else make_warning
                yield report(f"{balancer.name}/{backend.name}", f"{title}: {_describe_times(slowdown)}.", title=title)
    probe = next((probe for probe in snapshot.probes if probe.slowdown), None)
    if probe and probe.slowdown and _do_probe_times_count(snapshot):
        yield make_warning(probe.name, f"Requests to {probe.name} are slow: {_describe_times(probe.slowdown)}.")


def _describe_times(slowdown: Slowdown) -> str:
    duration = format_measured_duration(slowdown.response_ms / 1000)
    return f"most answers take {duration} instead of {max(1.0, slowdown.usual_ms):.0f} ms"


def _do_probe_times_count(snapshot: Snapshot) -> bool:
    """Whether the response times of the probes can show a slowdown.

    No load balancer may have better ones, and a quick answer of some node must show that this machine is not the slow
    part.
    """
    if snapshot.console_state.is_cpu_starved or any(b.facts.has_response_counters for b in snapshot.balancers):
        return False
    times_ms = [*(m.ping_ms for m in snapshot.replica_set.members), *(s.latency_ms for s in snapshot.app_servers)]
    return any(time_ms is not None and time_ms < MAX_QUICK_ROUND_TRIP_MS for time_ms in times_ms)


def list_servers_of_slow_backends(snapshot: Snapshot) -> dict[str, set[str]]:
    """Return the servers of each backend (`lb1/app`) whose answers take so long that health checks time out."""
    servers = {}
    for balancer in snapshot.balancers:
        for backend in balancer.facts.backends:
            if backend.slowdown and backend.slowdown.response_ms >= 1000 * HARMLESS_WAIT_S:
                entries = group_by_backend(snapshot).get((balancer.name, backend.name), ())
                servers[f"{balancer.name}/{backend.name}"] = {server.name for server, _ in entries}
    return servers


def link_to_slowdowns(findings: list[Finding], snapshot: Snapshot, history: FindingHistory) -> Iterator[Explanation]:
    """Links the stalls that began during a slowdown to it.

    Slow requests occupy the workers of all servers, and chance decides which server has none left first.
    """
    for subject, servers in list_servers_of_slow_backends(snapshot).items():
        slow = next((finding for finding in findings if finding.key == (SLOWDOWN_CODE, subject)), None)
        if slow is None:
            continue
        began_at = history.onsets.get(slow.key) or history.get_onset(slow, snapshot.at)
        stalls = [
            stall
            for stall in list_stalls(findings, snapshot, has_just_stalled=True)
            if stall.subject in servers and history.get_onset(stall, snapshot.at) >= began_at
        ]
        if stalls and slow.cause in (None, *(stall.key for stall in stalls)):
            cause = replace(slow, severity=choose_severity([slow, *stalls], snapshot))
            yield Explanation(cause, stalls, is_new=True)
