"""Proposes causes by what depends on what, and by when each began, and says which chains of causes are impossible.

A finding on a majority or a backend sums up those on its members or servers, and the deepest finding on a node explains
the others on that node. Any other cause is in a layer on which its consequence depends, and passes these rules:

1. A cause precedes its effect. An election explains only what began after the former Primary had stopped working.
2. The database explains failing servers only while it serves nobody, and never a server that has exited.
3. Backends without a common server do not explain each other, and a server explains only its own backends.
4. The same finding on two backends is one problem.
5. A critical finding explains what depends on it.
6. A warning explains nothing in its own layer, and no backend in which an operator has taken out a server.
7. A warning on servers explains a failing probe only if it counts failed requests, or if the server has gone down
   at the same time and may have got the probe.
8. A warning explains a critical finding only if it is certain, and both began together. One on a load balancer
   does so only if the failing address may lead there.

Example: db1, the Primary, is locked for a backup, and two seconds later app1 fails its health check. The lock explains
that by rule 5. It does not explain app3, which has been down for an hour (rule 1), so two problems are shown.
"""

from collections.abc import Iterator, Sequence
from datetime import timedelta

from console.base.values.duration import format_rounded_duration
from console.cluster.availability.requests import has_failing_client_probe
from console.cluster.findings.cause_graph import Explanation
from console.cluster.findings.finding import (
    DATABASE_LAYERS,
    FINDING_TYPES,
    DiagnosisScope,
    FindingRank,
    IncidentText,
    Layer,
    NextStep,
    affects_verdict,
    get_layer,
    make_critical,
    make_warning,
    register_diagnosis,
    sort_findings,
)
from console.cluster.findings.history import ELECTION_CODE, FindingHistory
from console.cluster.findings.signs_of_life import is_host_silent
from console.cluster.findings.writes import QUEUE_CODE
from console.cluster.routing.balancer_clients import has_clients
from console.cluster.routing.serving import group_by_backend
from console.cluster.routing.virtual_addresses import list_virtual_addresses
from console.cluster.site_model.symptoms import has_exited
from console.cluster.snapshot import Admin, AppServer, Finding, Health, Severity, Snapshot

DOCS_SECTION_TITLE = "Requests"
MAX_CAUSE_DETECTION_DELAY = timedelta(seconds=15)
"""How long after its first consequence a cause can be noticed."""
MAX_PRIMARY_LOSS_DETECTION_DELAY = timedelta(seconds=5)
"""How long a Primary that hangs seems to work."""
RECONNECTION_TIME = timedelta(seconds=10)
"""The time after an election in which drivers find the Primary, and load balancers repeat their checks."""
RECENT_CHANGE_AGE = timedelta(minutes=5)

DEPENDENCIES = {
    Layer.MAJORITY: {Layer.MEMBER, Layer.MAJORITY},
    Layer.WRITES: DATABASE_LAYERS,
    Layer.SERVER: {*DATABASE_LAYERS, Layer.RECONNECTION},
    Layer.ANSWERS: {*DATABASE_LAYERS, Layer.RECONNECTION},
    Layer.POOL: {*DATABASE_LAYERS, Layer.RECONNECTION, Layer.SERVER, Layer.ANSWERS, Layer.POOL},
    Layer.ADDRESS: set(Layer) - {Layer.HOST},
}
"""Where the cause of a finding can be, besides the earlier layers of its own node."""
SUMMED_UP_LAYERS = {Layer.MAJORITY: {Layer.MEMBER}, Layer.POOL: {Layer.SERVER, Layer.ANSWERS}}
"""The layers whose findings each layer sums up.

What most members or all servers share is one problem, with one next step.
"""


def can_explain(cause: Finding, finding: Finding, snapshot: Snapshot, history: FindingHistory) -> bool:
    """Whether a cause can explain a finding on servers, which links to any cause through its backend (rules 1 and 2).

    The errors of a backend are those of its servers, but say nothing about a server that gets no requests.
    """
    layer = get_layer(finding)
    is_database = get_layer(cause) in DATABASE_LAYERS or cause.code == ELECTION_CODE
    counts_other_servers = finding.code == "server-down" and cause.code == "requests-failing" and not cause.nodes
    if layer not in SUMMED_UP_LAYERS[Layer.POOL] or not (is_database or counts_other_servers):
        return True
    if cause.code == ELECTION_CODE:
        return _may_follow_election(finding, snapshot, history)
    return not (
        has_exited(snapshot.find_app_server(finding.subject)) or _began_too_late(cause, finding, snapshot, history)
    )


def link_by_dependency(findings: list[Finding], snapshot: Snapshot, history: FindingHistory) -> Iterator[Explanation]:
    """Links each fault to the most important finding that explains it by the rules of this module."""
    faults = [finding for finding in sort_findings(findings) if get_layer(finding) and affects_verdict(finding)]
    summaries = list(_link_to_summaries(faults, snapshot))
    parts = {part.key for summary in summaries for part in summary.effects}
    others = [fault for fault in faults if fault.key not in parts]
    for election in detect_failure_since_election(snapshot, faults, history):
        history.record(snapshot, [election])
        others.append(election)
        yield Explanation(election, (), is_new=True)
    earlier: dict[Layer | None, list[Finding]] = {}
    for finding in _sort_by_layer(others):
        layers = DEPENDENCIES.get(get_layer(finding) or Layer.HOST, ())
        candidates = sort_findings(other for layer in layers for other in earlier.get(layer, ()))
        if cause := next((other for other in candidates if _explains(other, finding, snapshot, history)), None):
            yield Explanation(cause, [finding])
        earlier.setdefault(get_layer(finding), []).append(finding)
    yield from _link_within_nodes(others, snapshot)
    # These apply if the cause of a summary cannot explain one of its parts.
    yield from _link_within_nodes([f for f in faults if f.key in parts and f.code != "server-unknown"], snapshot)
    yield from summaries


def _sort_by_layer(faults: Sequence[Finding]) -> list[Finding]:
    return sorted(faults, key=lambda fault: get_layer(fault) or 0)


def _link_within_nodes(faults: Sequence[Finding], snapshot: Snapshot) -> Iterator[Explanation]:
    deepest_by_subject: dict[str, Finding] = {}
    for finding in _sort_by_layer(faults):
        deepest = deepest_by_subject.setdefault(finding.subject, finding)
        if get_layer(deepest) != get_layer(finding) and snapshot.find_node(finding.subject):
            yield Explanation(deepest, [finding])


def _link_to_summaries(faults: Sequence[Finding], snapshot: Snapshot) -> Iterator[Explanation]:
    """Link each finding on a majority or a backend to the findings that it sums up, the most important one last.

    That a server fails requests also explains that its health is unknown.
    """
    unknown = {fault.subject: fault for fault in faults if fault.code == "server-unknown"}
    for failing in (fault for fault in faults if fault.code == "server-failing" and fault.subject in unknown):
        yield Explanation(failing, [unknown[failing.subject]])
    for whole in filter(_is_summary, reversed(faults)):
        yield Explanation(whole, [fault for fault in faults if _sums_up(whole, fault, snapshot)])


def _is_summary(finding: Finding) -> bool:
    is_failure = finding.severity is Severity.CRITICAL or finding.code == "requests-failing"
    return is_failure and get_layer(finding) in SUMMED_UP_LAYERS


def _sums_up(whole: Finding, part: Finding, snapshot: Snapshot) -> bool:
    """Whether `part` is about one of the members or servers that `whole` is about.

    A critical finding on a node is no such part. It names a reason, such as a lock for a backup, so it is the cause.
    """
    is_reason = part.severity is Severity.CRITICAL and get_layer(part) is not Layer.ANSWERS
    layers = (
        SUMMED_UP_LAYERS[get_layer(whole) or Layer.POOL] if whole.severity is Severity.CRITICAL else {Layer.ANSWERS}
    )
    is_part = get_layer(part) in layers
    return is_part and not is_reason and _is_in_backend(part.subject, whole.subject, snapshot)


def _is_in_backend(name: str, backend: str, snapshot: Snapshot) -> bool:
    """Whether the server is in the backend (`lb1/app`); also true if these are not a server and a backend."""
    balancer, separator, _ = backend.partition("/")
    server = snapshot.find_app_server(name) if separator and snapshot.find_balancer(balancer) else None
    return server is None or any(f"{entry.balancer}/{entry.backend}" == backend for entry in server.entries)


def _are_unrelated_backends(first: str, second: str, snapshot: Snapshot) -> bool:
    """Whether both are backends (`lb1/app`) with different names, and without a server in common (rule 3)."""
    if "/" not in first or "/" not in second or first.partition("/")[2] == second.partition("/")[2]:
        return False
    servers: dict[str, set[str]] = {first: set(), second: set()}
    for server in snapshot.app_servers:
        for backend in servers.keys() & {f"{entry.balancer}/{entry.backend}" for entry in server.entries}:
            servers[backend].add(server.name)
    return all(servers.values()) and servers[first].isdisjoint(servers[second])


def _explains(cause: Finding, finding: Finding, snapshot: Snapshot, history: FindingHistory) -> bool:
    """Whether the cause explains the finding, by the rules of this module in their order."""
    if get_layer(cause) is Layer.RECONNECTION:
        return _may_follow_election(finding, snapshot, history)
    if (
        _began_too_late(cause, finding, snapshot, history)
        or _is_unaffected_by_database(cause, finding, snapshot)
        or _are_unrelated_backends(cause.subject, finding.subject, snapshot)
        or not _is_in_backend(cause.subject, finding.subject, snapshot)
    ):
        return False
    if _is_same_on_other_backend(cause, finding) or cause.severity is Severity.CRITICAL:
        return True
    return _does_warning_explain(cause, finding, snapshot, history)


def _does_warning_explain(cause: Finding, finding: Finding, snapshot: Snapshot, history: FindingHistory) -> bool:
    """Whether a cause that is only a warning explains the finding (rules 6 to 8)."""
    if get_layer(cause) == get_layer(finding) or _lacks_server_taken_out(finding, snapshot):
        return False
    if cause.code == "failover-unavailable" and any(shared.holders for shared in list_virtual_addresses(snapshot)):
        return False  # no client depends on that host
    if get_layer(finding) is Layer.ADDRESS and get_layer(cause) is not Layer.BALANCER:
        if cause.code == "server-down" and _may_have_got_probe(cause, snapshot, history):
            return _is_certain_and_simultaneous(cause, finding, snapshot, history)
        return _counts_failed_requests(cause)
    if finding.severity is not Severity.CRITICAL:
        return True
    is_on_balancer = get_layer(cause) is Layer.BALANCER and snapshot.find_balancer(cause.subject)
    if is_on_balancer and not has_failing_client_probe(cause.subject, snapshot):
        return False
    return _is_certain_and_simultaneous(cause, finding, snapshot, history)


def _began_too_late(cause: Finding, finding: Finding, snapshot: Snapshot, history: FindingHistory) -> bool:
    """Whether the cause began too long after the finding (rule 1).

    It compares when the faults began, because one finding replaces another as a fault gets worse.
    """
    return history.get_onset(cause, snapshot.at) - history.get_onset(finding, snapshot.at) > MAX_CAUSE_DETECTION_DELAY


def _is_unaffected_by_database(cause: Finding, finding: Finding, snapshot: Snapshot) -> bool:
    """Whether the cause is in the database, and cannot make these servers fail (rule 2)."""
    if get_layer(cause) not in DATABASE_LAYERS or get_layer(finding) in DATABASE_LAYERS:
        return False
    replica_set = snapshot.replica_set
    is_primary_lost = not replica_set.primary and (replica_set.voters_up or replica_set.is_majority_down)
    affects_servers = is_primary_lost or snapshot.availability.writes.is_failing or cause.code == QUEUE_CODE
    return not affects_servers or _lacks_running_server(finding, snapshot)


def _is_same_on_other_backend(cause: Finding, finding: Finding) -> bool:
    """Whether both are the same finding on backends (rule 4)."""
    return cause.code == finding.code and "/" in cause.subject


def _lacks_server_taken_out(finding: Finding, snapshot: Snapshot) -> bool:
    """Whether the finding is on a backend, while an operator has taken a server out (rule 6).

    A server that is out of service is a second cause, and the quicker repair.
    """
    return get_layer(finding) is Layer.POOL and any(s.admin_states - {Admin.READY} for s in snapshot.app_servers)


def _may_have_got_probe(server_down: Finding, snapshot: Snapshot, history: FindingHistory) -> bool:
    """Whether the server that is down may have got the failing probe (rule 7).

    A failure that lasts after the load balancers have taken the server out has another cause.
    """
    server = snapshot.find_app_server(server_down.subject)
    if server is None or snapshot.at - history.get_onset(server_down, snapshot.at) <= MAX_CAUSE_DETECTION_DELAY:
        return True
    active = [balancer for balancer in snapshot.balancers if has_clients(snapshot, balancer) is not False]
    is_any_unread = not active or any(balancer.health is Health.UNKNOWN for balancer in active)
    return is_any_unread or any(entry.serving for entry in server.entries)


def _counts_failed_requests(cause: Finding) -> bool:
    return cause.code in ("server-failing", "requests-failing")


def _is_certain_and_simultaneous(cause: Finding, finding: Finding, snapshot: Snapshot, history: FindingHistory) -> bool:
    """Whether the cause is certain, and began together with the finding (rule 8).

    A member that is lost now explains an election; one that has been down since yesterday does not.
    """
    cause_at = history.onsets.get(cause.key)
    if cause_at is None or FINDING_TYPES[cause.code].is_based_on_timeouts:
        return False
    return history.get_onset(finding, snapshot.at) - cause_at <= MAX_CAUSE_DETECTION_DELAY


def _may_follow_election(finding: Finding, snapshot: Snapshot, history: FindingHistory) -> bool:
    depends = Layer.RECONNECTION in DEPENDENCIES.get(get_layer(finding) or Layer.HOST, ())
    is_new = not _began_before_election(finding, snapshot, history)
    return depends and is_new and not _lacks_running_server(finding, snapshot)


def _lacks_running_server(finding: Finding, snapshot: Snapshot) -> bool:
    """Whether the server has exited (rule 2). For a backend: each ready server has, or is on a machine that is off."""
    if subject := snapshot.find_app_server(finding.subject):
        return has_exited(subject)
    balancer, _, backend = finding.subject.partition("/")
    pool = group_by_backend(snapshot).get((balancer, backend), ())
    ready = (server for server, entry in pool if entry.admin is Admin.READY)
    return bool(pool) and all(has_exited(server) or is_host_silent(server.name, snapshot) for server in ready)


def _began_before_election(finding: Finding, snapshot: Snapshot, history: FindingHistory) -> bool:
    worked_at = history.former_primary_worked_at
    return bool(worked_at and worked_at - history.get_onset(finding, snapshot.at) > MAX_PRIMARY_LOSS_DETECTION_DELAY)


def _is_backend_outage(finding: Finding) -> bool:
    return get_layer(finding) is Layer.POOL and finding.severity is Severity.CRITICAL


def _passes_checks(server: AppServer) -> bool:
    """Whether a server passes its own health check and that of a load balancer.

    A drained server that does shows that the others fail theirs for another reason than the election.
    """
    return server.health is Health.UP and any(entry.check is Health.UP for entry in server.known_pool_entries)


def _suggest_waiting(finding: Finding, _: Snapshot) -> NextStep | None:
    return None if finding.severity is Severity.CRITICAL else NextStep(label="wait 10 s", is_final=True)


@register_diagnosis(
    ELECTION_CODE,
    title="The servers have failed since an election",
    incident=IncidentText("the servers failed after the Primary moved", needs_critical=True),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.RECONNECTION,
    step=(_suggest_waiting, "add all members to the connection string on {hosts}"),
    scope=DiagnosisScope.ON_DEMAND,
)
def detect_failure_since_election(
    snapshot: Snapshot, faults: Sequence[Finding], history: FindingHistory
) -> Iterator[Finding]:
    """Requests have been failing or waiting since an election. A warning at first, while the servers reconnect."""
    primary = snapshot.replica_set.primary
    change = snapshot.last_replica_set_change
    elected_at = history.election_at
    writable_since = snapshot.replica_set.facts.writable_since
    # A new console knows only of elections that an operator has asked for.
    if change and writable_since and snapshot.at - min(change.at, writable_since) <= RECENT_CHANGE_AGE:
        elected_at = elected_at or writable_since
    if primary is None or elected_at is None or snapshot.availability.writes.is_failing:
        return
    if any(_is_backend_outage(fault) and _began_before_election(fault, snapshot, history) for fault in faults):
        return
    symptoms = [finding for finding in faults if _may_follow_election(finding, snapshot, history)]
    subject = snapshot.replica_set.title
    election = (
        f"{primary.name} became Primary {format_rounded_duration((snapshot.at - elected_at).total_seconds())} ago"
    )
    is_new = snapshot.at - max(elected_at, history.started_at or elected_at) <= RECONNECTION_TIME
    does_any_work = any(server.is_serving or _passes_checks(server) for server in snapshot.app_servers)
    outages = (symptom for symptom in symptoms if _is_backend_outage(symptom))
    do_all_fail = any(_counts_failed_requests(outage) or not does_any_work for outage in outages)
    do_servers_work_elsewhere = any(fault.code == "address-holder-failing" for fault in faults)
    if symptoms and snapshot.at - elected_at <= RECONNECTION_TIME:
        title = "The servers are reconnecting"
        yield make_warning(subject, f"{title}: {election}.", title=title)
    elif do_all_fail and not do_servers_work_elsewhere and (is_new or (ELECTION_CODE, subject) in history.onsets):
        link = "have failed since" if history.election_at else "fail, and"
        yield make_critical(subject, f"The servers {link} {election}: they may still use the former Primary.")
