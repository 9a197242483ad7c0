"""Which findings are problems of an incident, and when such a problem is over."""

from collections.abc import Iterator
from datetime import datetime

from msgspec.structs import replace

from console.base.values.reason import ReasonCode
from console.cluster.events.kinds import SERVING_STATES
from console.cluster.findings.finding import FINDING_TYPES, Layer, Precision
from console.cluster.findings.machines import SILENT_MACHINE_CODE
from console.cluster.findings.shared_faults import SHARED_FAULT_CODE
from console.cluster.findings.sight import index_components, is_finding_source_unreadable
from console.cluster.findings.silent_members import SILENT_MEMBER_CODE
from console.cluster.findings.slow_requests import list_servers_of_slow_backends
from console.cluster.incidents.incident import CauseLayer, Problem
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.site_model.symptoms import has_exited, is_stalled
from console.cluster.snapshot import AppServer, Finding, Health, Member, Node, Severity, Snapshot

PLACE_BY_LAYER: dict[Layer | None, tuple[CauseLayer, str]] = {
    Layer.HOST: (CauseLayer.NODE, "node"),
    Layer.MEMBER: (CauseLayer.NODE, "replica_set"),
    Layer.MAJORITY: (CauseLayer.REPLICA_SET, "replica_set"),
    Layer.WRITES: (CauseLayer.REPLICA_SET, "replica_set"),
    Layer.RECONNECTION: (CauseLayer.REPLICA_SET, "replica_set"),
    Layer.BALANCER: (CauseLayer.NODE, "balancer"),
    Layer.SERVER: (CauseLayer.APPLICATION, "app"),
    Layer.ANSWERS: (CauseLayer.APPLICATION, "app"),
    Layer.POOL: (CauseLayer.REQUESTS, "app"),
    Layer.ADDRESS: (CauseLayer.REQUESTS, "balancer"),
}
"""The stored form of a layer: the level and the tier of its problems."""
STORED_LAYERS = {
    "data-disk-full": Layer.MEMBER,
    "members-cut-off": Layer.MAJORITY,
    SILENT_MEMBER_CODE: Layer.POOL,
    "planned-downtime": Layer.POOL,
}
"""The findings that are stored with the layer of what fails, and not with that of the fault."""
PROBLEMS_WITHOUT_FINDING = {
    "server-exited": ((CauseLayer.NODE, "app"), "{} failed"),
    "service-restarted": (PLACE_BY_LAYER[Layer.HOST], "{} exited and restarted automatically"),
    "all-balancers-down": (PLACE_BY_LAYER[Layer.ADDRESS], "all load balancers down"),
    "writes-interrupted": (PLACE_BY_LAYER[Layer.WRITES], "the Primary was unavailable"),
    "requests-interrupted": ((CauseLayer.REQUESTS, "cluster"), "unknown cause"),
    "requests-stopped": ((CauseLayer.REQUESTS, "cluster"), "unknown cause"),
}
INCIDENT_TEXTS = {code: declared.incident for code, declared in FINDING_TYPES.items() if declared.incident}
WAITING_WORDINGS = {"server-failing": "{} answered late", "requests-failing": "late answers in {}"}
UNCERTAIN_PROBLEM_CODES = {code for code, text in INCIDENT_TEXTS.items() if text.precision is Precision.SILENCE}
"""The problems for which a late answer is enough."""
INTERRUPTION_PROBLEM_CODES = ("writes-interrupted", "requests-interrupted", "requests-stopped")
"""The problems that stand for an interruption, so that it finds its incident like any other problem."""


def rank_problem(problem: Problem) -> tuple[int, bool, int, int, str]:
    """Return a sort key that puts the best explanation first: the deepest one, and then the most precise."""
    code = problem.code
    precision = INCIDENT_TEXTS[code].precision if code in INCIDENT_TEXTS else Precision.STATE
    layer = FINDING_TYPES[code].layer if code in FINDING_TYPES else None
    return problem.cause_layer, code in INTERRUPTION_PROBLEM_CODES, precision, layer or Layer.SERVER, code


def make_problem(code: str, subject: str, at: datetime, evidence: str = "") -> Problem:
    if code in PROBLEMS_WITHOUT_FINDING:
        (level, tier), wording = PROBLEMS_WITHOUT_FINDING[code]
    else:
        level, tier = PLACE_BY_LAYER[STORED_LAYERS.get(code, FINDING_TYPES[code].layer)]
        wording = INCIDENT_TEXTS[code].wording
    return Problem(
        code=code,
        cause_layer=level,
        tier=tier,
        subject=subject,
        message_template=wording,
        evidence=evidence,
        started_at=at,
    )


def list_problems(snapshot: Snapshot) -> Iterator[Problem]:
    """What is wrong now; a node can appear several times."""
    shared = {finding.key for finding in list_shared_faults(snapshot)}
    slow = list_servers_of_slow_backends(snapshot)
    for finding in snapshot.findings:
        kind = INCIDENT_TEXTS.get(finding.code)
        if finding.cause in shared or (finding.code == "server-failing" and finding.cause and "/" in finding.cause[1]):
            continue  # what all servers of a backend share is not their problem
        if finding.cause and finding.cause[1] in slow and is_stalled_server(finding.subject, snapshot):
            continue
        if finding.is_paused or (finding.key not in shared and _is_recovering(finding, snapshot)):
            continue
        if kind and finding.severity in (Severity.CRITICAL, None if kind.needs_critical else Severity.WARNING):
            yield from _convert_finding(finding, snapshot)
    for member in snapshot.replica_set.members:  # it may have been back before the others missed it
        if member.restart_age_s is not None and member.restart_age_s < 1:
            yield make_problem("member-down", member.name, snapshot.at, f"{member.name} has restarted.")
    if snapshot.balancers and all(balancer.health is Health.DOWN for balancer in snapshot.balancers):
        yield make_problem("all-balancers-down", snapshot.cluster, snapshot.at)


def list_shared_faults(snapshot: Snapshot) -> list[Finding]:
    """The findings that stand for the symptoms of all servers."""
    codes = SHARED_FAULT_CODE, SILENT_MEMBER_CODE
    return [f for f in snapshot.findings if f.code in codes and f.nodes and not f.is_paused]


def is_stalled_server(name: str, snapshot: Snapshot) -> bool:
    server = snapshot.find_app_server(name)
    return server is not None and is_stalled(server)


def _is_recovering(finding: Finding, snapshot: Snapshot) -> bool:
    """Whether the errors of a finding are past, and only still in the window of the counters."""
    if finding.code not in WAITING_WORDINGS:
        return False
    server = snapshot.find_app_server(finding.subject)
    faulty = [entry for entry in server.entries if entry.fault] if server else []
    has_server_recovered = bool(faulty) and all(entry.traffic and entry.traffic.is_recovering for entry in faulty)
    return has_server_recovered or snapshot.availability.requests.is_recovering


def _convert_finding(finding: Finding, snapshot: Snapshot) -> Iterator[Problem]:
    code = finding.code
    if code == "server-down" and has_exited(snapshot.find_app_server(finding.subject)):
        code = "server-exited"
    problem = make_problem(code, finding.subject, snapshot.at, finding.message)
    part = index_components(snapshot).get((problem.tier, finding.subject))
    if code in UNCERTAIN_PROBLEM_CODES and part and part.age_s is None:
        return  # it is never read
    reason = part.reason.code if part else None
    if code in ("member-down", "server-down") and reason is ReasonCode.NO_ANSWER:
        problem = replace(problem, message_template="{} stopped answering")
    if code in WAITING_WORDINGS and snapshot.availability.requests.is_waiting:
        problem = replace(problem, message_template=WAITING_WORDINGS[code])
    if code == SHARED_FAULT_CODE and finding.nodes:
        problem = replace(problem, message_template="all servers of {} failed")
    if code == "address-failing" and finding.nodes:
        problem = replace(problem, message_template=f"{finding.nodes[0]} answered probes of {{}} with errors")
    domain = part.domain if part else ""
    if code == SILENT_MACHINE_CODE and isinstance(part, Node):
        domain = domain or part.machine
    yield replace(problem, domain=domain)


def is_problem_resolved(problem: Problem, snapshot: Snapshot) -> bool:
    """Whether a problem that has no finding any more is seen to have ended."""
    if problem.code in INTERRUPTION_PROBLEM_CODES:
        return True
    part = index_components(snapshot).get((problem.tier, problem.subject))
    if isinstance(part, Member) and problem.cause_layer is CauseLayer.NODE:
        return not part.configured or (part.health is Health.UP and part.state in SERVING_STATES)
    if isinstance(part, AppServer) and problem.code not in ("server-failing", "server-not-resolved"):
        return part.health is Health.UP
    host = find_failover_status(snapshot, problem.subject) if problem.code == "address-holder-failing" else None
    if host and host.standby_result and host.standby_result.fault:
        return False  # the address has only moved
    return not is_finding_source_unreadable(problem.code, problem.subject, snapshot)
