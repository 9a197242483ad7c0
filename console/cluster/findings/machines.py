"""Makes one finding of a machine with several roles that does not answer.

Invariant: a machine is called silent only if nothing on it gives any sign of life.

1. Each of its roles has been read, and SSH too if it has a shell. At least one of these got no answer.
2. None of them works or has answered. A refused connection and a refused login are answers.
3. No other member reaches its member, no load balancer's check of its server passes, and no probe of its load balancer
   succeeds. These signs do not depend on its sshd, through which this console may read all its roles.

Example: sshd on pw1 is stopped. Its load balancer cannot be read, but the connection is refused and its member works,
so pw1 is not silent.
"""

from collections.abc import Iterator, Sequence
from datetime import timedelta

from msgspec.structs import replace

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
from console.cluster.findings.replica_set import find_peers_that_reach_member
from console.cluster.service.visibility import is_console_impaired, is_console_offline
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Finding,
    Health,
    Member,
    Node,
    Severity,
    Snapshot,
    SuccessState,
)
from console.cluster.snapshot.cluster import PlannedStop
from console.cluster.snapshot.machines import MachineNodes, describe_node, find_machine, list_shared_machines
from console.cluster.text import join_names
from console.values.freshness import is_not_read_yet
from console.values.reason import ReasonCode, classify

DOCS_SECTION_TITLE = "Nodes"
SILENT_MACHINE_CODE = "machine-silent"
UNANSWERED_CODES = (
    ReasonCode.NO_ANSWER,
    ReasonCode.OTHER,
    ReasonCode.OUTDATED,
    ReasonCode.NOT_READ,
    ReasonCode.UNRESOLVED_NAME,
    ReasonCode.CONNECTION_CLOSED,
    ReasonCode.TUNNEL_LOST,
)
"""Every other failure needs a machine that runs."""
AFTERMATH_CODES = (ELECTION_CODE, "member-lagging")
AFTERMATH_TIME = timedelta(seconds=20)

ReadPart = AppServer | Balancer | Member | Node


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
    """The new warnings just after the loss of its member has caused an election.

    Servers then reconnect, and a secondary lags until it stops waiting for the silent Primary.
    """
    onsets = [history.get_onset(symptom, snapshot.at) for symptom in symptoms if get_layer(symptom) is Layer.MEMBER]
    elected_at = history.election_at
    if not onsets or elected_at is None or max(snapshot.at - elected_at, elected_at - min(onsets)) > AFTERMATH_TIME:
        return []
    warnings = (f for f in findings if f.code in AFTERMATH_CODES and f.severity is Severity.WARNING)
    return [warning for warning in warnings if elected_at - history.get_onset(warning, snapshot.at) <= AFTERMATH_TIME]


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
    advice="check its power and network. If it is lost for good, [replace it](../how-to/replace-a-machine.md)",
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


def is_machine_silent(machine: MachineNodes, snapshot: Snapshot) -> bool:
    """The rules of this module; False if this console's own network or load may be the reason."""
    return _is_lifeless(machine, snapshot) and not (is_console_offline(snapshot) or is_console_impaired(snapshot))


def is_host_silent(name: str, snapshot: Snapshot) -> bool:
    """Without a shell, a host that is off looks like a program that hangs."""
    node = snapshot.find_node(name)
    return node is not None and node.has_shell and gives_no_sign_of_life(snapshot, name)


def gives_no_sign_of_life(snapshot: Snapshot, node_name: str) -> bool:
    """The rules of this module for the machine of any node, also one with a single role."""
    machine = find_machine(snapshot.nodes, node_name)
    return machine is not None and _is_lifeless(machine, snapshot) and not is_console_offline(snapshot)


def _is_lifeless(machine: MachineNodes, snapshot: Snapshot) -> bool:
    parts = list(_list_read_parts(machine, snapshot))
    if any(map(_has_answered, parts)) or not any(map(_has_no_answer, parts)):
        return False
    # A server without a health check is never read.
    if any(is_not_read_yet(part) for part in parts if not isinstance(part, AppServer)):
        return False
    return not any(_is_reached_by_others(part, snapshot) for part in parts)


def _find_planned_stop(snapshot: Snapshot, machine: MachineNodes) -> PlannedStop | None:
    """Only if all its nodes were stopped, as for a reboot."""
    stops = [snapshot.find_planned_stop(node.name) for node in machine.nodes]
    return stops[0] if all(stops) else None


def _may_follow_silence(finding: Finding) -> bool:
    return get_layer(finding) is not None or FINDING_TYPES[finding.code].is_based_on_timeouts


def _list_read_parts(machine: MachineNodes, snapshot: Snapshot) -> Iterator[ReadPart]:
    if any(node.has_shell for node in machine.nodes):
        yield machine.latest_read_node
    for name in machine.node_names:
        yield from filter(None, (snapshot.find_balancer(name), snapshot.find_app_server(name)))
        if (member := snapshot.find_member(name)) and (member.configured or _has_no_answer(member)):
            yield member


def _has_answered(part: ReadPart) -> bool:
    if part.health is Health.UP or classify(part.reason).code not in UNANSWERED_CODES:
        return True
    # A member is also down if the others miss it, and a host if its hypervisor reports that.
    return isinstance(part, AppServer | Balancer) and part.health is Health.DOWN and not _has_no_answer(part)


def _has_no_answer(part: ReadPart) -> bool:
    return classify(part.reason).code is ReasonCode.NO_ANSWER


def _is_reached_by_others(part: ReadPart, snapshot: Snapshot) -> bool:
    if isinstance(part, Member):
        return bool(find_peers_that_reach_member(snapshot, part))
    if isinstance(part, Balancer):
        # An address of the whole site can only lead to this load balancer if there is no other.
        owners = (part.name, "") if len(snapshot.balancers) == 1 else (part.name,)
        return any(probe.balancer in owners and probe.result is SuccessState.YES for probe in snapshot.probes)
    entries = part.known_pool_entries if isinstance(part, AppServer) else ()
    return any(entry.checked and entry.check is Health.UP and entry.admin is not Admin.MAINT for entry in entries)
