"""Names a silent member as the possible cause of servers that stall.

A driver checks every member from time to time. A stopped member refuses that connection at once, but a host that is
switched off lets it time out. Drivers without threads, such as that of PHP, make a request wait meanwhile, on whichever
server is due. So the server that stalls is not the faulty one.
"""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta

from msgspec.structs import replace

from console.cluster.findings.cause_graph import Explanation
from console.cluster.findings.causes import MAX_CAUSE_DETECTION_DELAY
from console.cluster.findings.finding import (
    DiagnosisScope,
    FindingRank,
    IncidentText,
    Layer,
    affects_verdict,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.history import FindingHistory
from console.cluster.findings.shared_faults import (
    BACKEND_SYMPTOM_CODES,
    SERVER_SYMPTOM_CODES,
    SITE_SYMPTOM_CODES,
    choose_severity,
    describe_affected_servers,
)
from console.cluster.site_model.readings import read_node
from console.cluster.site_model.symptoms import has_exited, is_port_closed, is_stalled, is_timing_out
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.machines import find_shared_machine

DOCS_SECTION_TITLE = "Requests"
SILENT_MEMBER_CODE = "servers-stalling-with-silent-member"
LOST_MEMBER_CODES = ("member-down", "member-unknown", "member-silent")
SERVER_HANG_TIME = timedelta(minutes=2)
"""How long servers may hang on their connections to a silent Primary.

They recover up to about 90 s after the election.
"""


def link_to_silent_member(
    findings: list[Finding], snapshot: Snapshot, history: FindingHistory
) -> Iterator[Explanation]:
    """Links the stalls that began after a member fell silent to one finding on it."""
    lost = (finding for finding in findings if finding.code in LOST_MEMBER_CODES)
    silent = next((finding for finding in lost if is_member_silent(finding.subject, snapshot)), None)
    if silent is None or snapshot.replica_set.primary is None or _does_one_server_hang(findings, snapshot, history):
        return
    earliest = _find_start_of_silence(silent, snapshot, history) - MAX_CAUSE_DETECTION_DELAY
    key = SILENT_MEMBER_CODE, silent.subject
    causes = list_stalls(findings, snapshot, has_just_stalled=key in history.onsets)
    stalls = [stall for stall in causes if history.get_onset(stall, snapshot.at) >= earliest]
    if not stalls:
        return
    keys = {stall.key for stall in stalls}
    symptoms = [finding for finding in findings if (finding.cause or finding.key) in keys]
    [cause] = report_stall_with_silent_member(silent.subject, symptoms, snapshot)
    if list_stalls(findings, snapshot, has_just_stalled=False):
        history.record(snapshot, [cause])
    yield Explanation(cause, stalls, is_new=True)


@register_diagnosis(
    SILENT_MEMBER_CODE,
    title="Servers stall, possibly because {subject} is silent",
    incident=IncidentText("servers stalled while {} was silent", needs_critical=True),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY - 1,
    layer=Layer.RECONNECTION,
    step="check the host of {subject}, or lower the servers' connectTimeoutMS",
    scope=DiagnosisScope.ON_DEMAND,
)
def report_stall_with_silent_member(name: str, symptoms: Sequence[Finding], snapshot: Snapshot) -> Iterator[Finding]:
    """The servers answer late while connections to a member hang, for example because its host is off.

    This is reported even if the member was stopped on purpose.
    """
    silent = f"the host of {name}" if is_timing_out(snapshot.find_node(name)) else name
    affected = describe_affected_servers({f.subject for f in symptoms if f.code in SERVER_SYMPTOM_CODES})
    reason = "A driver can hold requests until its connection to that member times out."
    title = f"Servers stall, possibly because {silent} is silent"
    finding = make_warning(name, f"{title}. {reason}{affected}", title=title)
    servers = tuple(server.name for server in snapshot.app_servers)
    yield replace(finding, severity=choose_severity(symptoms, snapshot), nodes=servers)


def _does_one_server_hang(findings: Sequence[Finding], snapshot: Snapshot, history: FindingHistory) -> bool:
    """Whether one server alone has been down for some time.

    Drivers stall all servers in turn. One that is the only one for longer has a fault of its own.
    """
    running = (s.name for s in snapshot.app_servers if not (has_exited(s) or is_timing_out(snapshot.find_node(s.name))))
    recent = {name for name, at in history.server_failed_at.items() if snapshot.at - at <= MAX_CAUSE_DETECTION_DELAY}
    affected = [name for name in running if name in recent]
    hangs = (finding for finding in findings if finding.code == "server-down" and affected == [finding.subject])
    return any(snapshot.at - history.get_onset(hang, snapshot.at) > MAX_CAUSE_DETECTION_DELAY for hang in hangs)


def is_member_silent(name: str, snapshot: Snapshot) -> bool:
    member = snapshot.find_member(name)
    if member is None or is_port_closed(member):
        return False
    return read_node(snapshot, member).is_silent or is_timing_out(snapshot.find_node(name))


def _find_start_of_silence(silent: Finding, snapshot: Snapshot, history: FindingHistory) -> datetime:
    """Return when a member fell silent. After a planned stop, it is down long before its host is switched off."""
    machine = find_shared_machine(snapshot.nodes, silent.subject)
    host = machine.main_node.name if machine else silent.subject
    return history.onsets.get(("host-unknown", host)) or history.get_onset(silent, snapshot.at)


def list_stalls(findings: Sequence[Finding], snapshot: Snapshot, *, has_just_stalled: bool) -> list[Finding]:
    """The causes that only say that answers are late. A server whose own host is silent has a fault of its own.

    For some seconds after a stall, servers that answer again still fail the checks of the load balancers.
    """
    silent_hosts = {node.name for node in snapshot.nodes if is_timing_out(node)}
    servers = [server for server in snapshot.app_servers if server.name not in silent_hosts]
    stalled = {server.name for server in servers if is_stalled(server)}
    do_requests_wait = bool(stalled) or snapshot.availability.requests.is_waiting or has_just_stalled

    def is_stall(finding: Finding) -> bool:
        if finding.code in SERVER_SYMPTOM_CODES:
            return finding.subject in stalled or (has_just_stalled and finding.code == "opinions-differ")
        if finding.code == "requests-slow":
            return True
        return do_requests_wait and finding.code in (*BACKEND_SYMPTOM_CODES, *SITE_SYMPTOM_CODES)

    return [finding for finding in findings if not finding.cause and affects_verdict(finding) and is_stall(finding)]
