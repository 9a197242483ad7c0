"""Conditions that a stage can check or wait for; each is a pure function of a snapshot."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial

from msgspec.structs import replace

from console.base.values.freshness import MAX_OBSERVATION_AGE_S, is_fresh
from console.base.values.reason import ReasonCode
from console.base.values.text import join_names
from console.change.actions.nodes.service import can_redirect_traffic
from console.change.actions.pools.checks import check_health
from console.change.operations.maintenance.versions import (
    check_all_versions,
    check_member_version,
    check_upgrade_path,
    describe_member_fault,
    list_configured_members,
)
from console.change.operations.members.member_state import check_primary
from console.change.runbook import certificates, server_conditions
from console.change.runbook.cluster_state import STALE_STATE, list_stale_nodes
from console.change.runbook.machines import check_no_takeover, check_out_of_service
from console.change.values.plan import Check
from console.cluster.replication.arbiters import has_no_spare_beside_arbiter
from console.cluster.replication.quorum import measure_quorum
from console.cluster.replication.successors import MAX_CAUGHT_UP_LAG_S
from console.cluster.site_model.site import count_serving_servers
from console.cluster.snapshot import AppServer, Health, Node, Severity, Snapshot, SuccessState, questions
from console.cluster.snapshot.machines import find_machine
from console.cluster.verdict.verdict import Condition as ClusterCondition
from console.cluster.verdict.verdict import assess_cluster

Condition = Callable[[Snapshot], Check]
TargetCondition = Callable[[Snapshot, str, str], Check]
"""Takes a snapshot, the name of a target, and the boot ID of its host when the runbook reached it."""


def _describe_count(snapshot: Snapshot, total: int, unhealthy: Mapping[str, str]) -> str:
    """Return a text such as `2 of 3; missing: app1`, from one for each unhealthy node. Old data gives no number."""
    stale = [name for name in list_stale_nodes(snapshot) if name in unhealthy]
    missing = ", ".join(text for name, text in unhealthy.items() if name not in stale)
    count = f"{STALE_STATE} on {join_names(stale)}" if stale else f"{total - len(unhealthy)} of {total}"
    return f"{count}; missing: {missing}" if missing else count


def _check_servers(snapshot: Snapshot) -> Check:
    servers = [server for server in snapshot.app_servers if server.entries]
    healthy = [server for server in servers if server.is_serving and is_fresh(server.age_s)]
    unhealthy = {server.name: server.name for server in servers if server not in healthy}
    if not unhealthy and snapshot.availability.requests.is_failing:
        return _check_answer("requests", snapshot)
    return Check(
        name="application servers in service",
        ok=bool(servers) and len(healthy) == len(servers),
        actual=_describe_count(snapshot, len(servers), unhealthy),
        expected=f"all, seen within {MAX_OBSERVATION_AGE_S:g} s",
    )


def _check_remaining_servers(snapshot: Snapshot) -> Check:
    """Check that all servers serve, except those that have died: no repair of the replica set brings them back."""
    lost = [server.name for server in snapshot.app_servers if server.entries and _has_died(snapshot, server)]
    remaining = tuple(server for server in snapshot.app_servers if server.name not in lost)
    check = _check_servers(replace(snapshot, app_servers=remaining))
    return replace(check, actual=f"{check.actual}; lost: {', '.join(lost)}") if lost else check


def _has_died(snapshot: Snapshot, server: AppServer) -> bool:
    """Whether the server's process is gone, or its host is silent too. One that waits for its database has not died."""
    code = server.reason.code
    node = snapshot.find_node(server.name)
    is_silent = server.health is Health.UNKNOWN or code is ReasonCode.NO_ANSWER
    return code is ReasonCode.CONNECTION_REFUSED or (is_silent and node is not None and node.health is not Health.UP)


def _check_members(snapshot: Snapshot) -> Check:
    members = list_configured_members(snapshot)
    healthy = [member for member in members if not describe_member_fault(member)]
    unhealthy = {member.name: f"{member.name} {member.state}" for member in members if member not in healthy}
    if not unhealthy and snapshot.availability.writes.is_failing:
        return _check_answer("writes", snapshot)
    return Check(
        name="members that are PRIMARY or up to date",
        ok=bool(members) and len(healthy) == len(members),
        actual=_describe_count(snapshot, len(members), unhealthy),
        expected=f"all, lag at most {MAX_CAUGHT_UP_LAG_S:g} s",
    )


def _check_own_members(snapshot: Snapshot, target: str, boot_id: str) -> Check:
    """Check that the members of this machine replicate.

    No others count: the machine's other roles are needed all the more while another machine is lost.
    """
    machine = find_machine(snapshot.nodes, target)
    members = [member for member in list_configured_members(snapshot) if machine and member.name in machine.node_names]
    faults = [f"{member.name}: {fault}" for member in members if (fault := describe_member_fault(member))]
    if machine is None or not snapshot.replica_set.is_known:
        faults = ["unknown"]
    return Check(
        name=f"members of {target}",
        ok=not faults,
        actual="; ".join(faults) or ("up to date" if members else "none"),
        expected=f"PRIMARY, or lag at most {MAX_CAUGHT_UP_LAG_S:g} s",
    )


def _check_one_primary(snapshot: Snapshot) -> Check:
    primaries = [member.name for member in snapshot.replica_set.members if member.writable]
    is_one = check_primary(snapshot.replica_set).ok
    return Check(name="Primary", ok=is_one, actual=", ".join(primaries) or "none", expected="exactly one")


def _check_no_primary(snapshot: Snapshot) -> Check:
    members = snapshot.replica_set.members
    if not any(member.health is Health.UP for member in members):
        fix = "start a member, or repair the connection to it"
        return Check(name="Primary", ok=False, actual="unknown, no member answers", expected="none", fix=fix)
    writable = any(member.writable for member in members)
    return Check(name="Primary", ok=not writable, actual=_check_one_primary(snapshot).actual, expected="none")


def _check_member_redundancy(snapshot: Snapshot) -> Check:
    quorum = measure_quorum(snapshot.replica_set)
    value = str(quorum.tolerated_losses)
    if quorum.votes_up > quorum.majority and quorum.data_voters_up == quorum.write_majority:
        value += ", a majority write needs every voting member with current data"
    name = "members that can fail while writes continue"
    return Check(name=name, ok=quorum.tolerated_losses >= 1, actual=value, expected="at least 1")


def _check_no_spare_beside_arbiter(snapshot: Snapshot) -> Check:
    """Check that the replica set has an arbiter in place of a spare member.

    In such a set, the plan of each stop names what waits meanwhile, and needs the name of the cluster.
    """
    has_no_spare = has_no_spare_beside_arbiter(snapshot.replica_set)
    actual = "an arbiter, and no spare member with data" if has_no_spare else "no arbiter, or a spare member with data"
    return Check(name="replica set", ok=has_no_spare, actual=actual, expected="an arbiter in place of a spare member")


def _check_server_redundancy(snapshot: Snapshot) -> Check:
    spare = max(0, count_serving_servers(snapshot) - 1)
    name = "application servers that can fail while service continues"
    return Check(name=name, ok=spare >= 1, actual=str(spare), expected="at least 1")


def _check_findings(snapshot: Snapshot) -> Check:
    critical = [finding.message for finding in snapshot.findings if finding.severity is Severity.CRITICAL]
    critical = critical or [answer.evidence for answer in snapshot.availability.by_name.values() if answer.is_failing]
    check = Check(name="critical findings", ok=not critical, actual="; ".join(critical) or "none", expected="none")
    verdict = assess_cluster(snapshot)
    if check.ok and verdict.condition in (ClusterCondition.UNKNOWN, ClusterCondition.READING):
        return replace(check, ok=False, actual=f"not checked: {verdict.message}", is_warning_only=True)
    return check


def _check_answer(name: str, snapshot: Snapshot) -> Check:
    answer = snapshot.availability.by_name[name]
    return Check(
        name=f"{name} succeed",
        ok=answer.result is SuccessState.YES,
        actual=answer.describe(),
        expected="yes",
        failure=f"{name} are not seen to succeed: {answer.describe()}",
    )


def _check_balancers(snapshot: Snapshot) -> Check:
    if snapshot.unmanaged_balancer:
        actual = "not checked: the load balancer is not managed"
        return Check(name="load balancers that answer", ok=False, actual=actual, expected="all", is_warning_only=True)
    unhealthy = {
        balancer.name: balancer.name for balancer in snapshot.balancers if not check_health(snapshot, balancer).ok
    }
    total = len(snapshot.balancers)
    return Check(
        name="load balancers that answer",
        ok=bool(snapshot.balancers) and not unhealthy,
        actual=_describe_count(snapshot, total, unhealthy) if unhealthy else f"all {total}",
        expected=f"all, seen within {MAX_OBSERVATION_AGE_S:g} s",
    )


def find_host(snapshot: Snapshot, target: str) -> Node | None:
    """The node with the newest reading of this machine, or of the machine of this node."""
    machine = find_machine(snapshot.nodes, target)
    return machine.latest_read_node if machine else None


def _check_host(snapshot: Snapshot, target: str, boot_id: str) -> Check:
    node = find_host(snapshot, target)
    if node is None or not node.has_shell:
        value = "not checked: no shell is configured for it"
        return Check(name=f"host of {target}", ok=False, actual=value, expected="answers", is_warning_only=True)
    if node.health is not Health.UP:
        ok = False
        value = f"{node.health}: {node.reason or 'no reason given'}"
    else:
        rebooted = _check_rebooted(snapshot, target, boot_id).actual
        ok = True
        value = f"answers; rebooted: {rebooted}" if boot_id else "answers"
    return Check(name=f"host of {target}", ok=ok, actual=value, expected="answers")


def check_restart_is_impossible(snapshot: Snapshot, target: str, boot_id: str = "") -> Check:
    """Check that only a person can restart the service of this node."""
    node = snapshot.find_node(target)
    reason = "the cluster file has no `service` for it"
    if node and node.has_service:
        is_balancer = not can_redirect_traffic(snapshot, node)
        reason = "its service may also run a load balancer" if is_balancer else node.start_stop_denial_reason
    return Check(name=f"restart of {target}", ok=bool(reason), actual=reason or "possible", expected="impossible")


def _check_rebooted(snapshot: Snapshot, target: str, boot_id: str) -> Check:
    node = find_host(snapshot, target)
    current = node.boot_id if node else ""
    if not current:
        answer = "unknown"
        cause = "its boot ID cannot be read"
    elif not boot_id:
        answer = "unknown"
        cause = "its boot ID was not read before"
    elif current != boot_id:
        answer = "yes"
        cause = ""
    elif node and not is_fresh(node.age_s):  # the reading may be from before the reboot
        answer = "unknown"
        cause = "its boot ID was not read just now"
    else:
        answer = "no"
        cause = "its boot ID is unchanged"
    return Check(
        name=f"host of {target} rebooted",
        ok=bool(current and boot_id) and current != boot_id,
        actual=f"{answer}, {cause}" if cause else answer,
        expected="yes",
        failure=f"the host of {target} is not seen to have rebooted: {cause}",
    )


REMAINING_SERVERS_CONDITION = "every remaining app server serves"
START_CONDITION = "every app server would start"
SAME_FILES_CONDITION = "the app servers have the same files"
IDLE_CONDITION = "the app servers are idle"
TLS_END_CONDITION = "it is known where TLS ends"
CONDITIONS: Mapping[str, Condition] = {
    "every app server serves": _check_servers,
    REMAINING_SERVERS_CONDITION: _check_remaining_servers,
    "every member replicates": _check_members,
    "one primary": _check_one_primary,
    "no primary": _check_no_primary,
    "one member can fail": _check_member_redundancy,
    "arbiters leave no spare member": _check_no_spare_beside_arbiter,
    "one app server can fail": _check_server_redundancy,
    "nothing critical": _check_findings,
    "every balancer answers": _check_balancers,
    "requests succeed": partial(_check_answer, "requests"),
    "writes succeed": partial(_check_answer, "writes"),
    START_CONDITION: server_conditions.check_servers_would_start,
    SAME_FILES_CONDITION: server_conditions.check_servers_are_equal,
    IDLE_CONDITION: server_conditions.check_servers_are_idle,
    TLS_END_CONDITION: certificates.check_tls_end,
    "a member may be lost": _check_member_redundancy,
    "an app server may be lost": _check_server_redundancy,
}
"""The conditions on the whole cluster, by their names in runbooks. The last two are older names of `one … can fail`."""
HOST_ANSWERS_CONDITION = "the host answers"
HOST_REBOOTED_CONDITION = "the host was rebooted"
NEW_FILES_CONDITION = "its files have a new certificate"
NEW_CERTIFICATE_CONDITION = "it serves a new certificate"
CERTIFICATE_CONDITIONS: Mapping[str, TargetCondition] = {
    NEW_FILES_CONDITION: certificates.check_new_files,
    NEW_CERTIFICATE_CONDITION: certificates.check_served_certificate,
}
"""The conditions on a target's certificate. They take the fingerprint of the old one in place of the boot ID."""
UNPREDICTABLE_CONDITIONS = (IDLE_CONDITION, *CERTIFICATE_CONDITIONS)
"""The conditions that hold only after manual work, so that a dry run cannot test them."""
TARGET_CONDITIONS: Mapping[str, TargetCondition] = {
    HOST_ANSWERS_CONDITION: _check_host,
    HOST_REBOOTED_CONDITION: _check_rebooted,
    "the machine is out of service": lambda snapshot, target, boot_id: check_out_of_service(snapshot, target),
    "the console cannot restart it": check_restart_is_impossible,
    "its members replicate": _check_own_members,
    "no election is pending": lambda snapshot, target, boot_id: check_no_takeover(snapshot, target),
    **CERTIFICATE_CONDITIONS,
}
"""Conditions of the current target: only within an `each`."""
URL_CONDITION = "the URL answers"
SAME_SERIES_CONDITION = "its members keep their series"
RESTARTED_CONDITION = "its application has restarted"
WORK_CONDITIONS = (URL_CONDITION, SAME_SERIES_CONDITION, RESTARTED_CONDITION)
"""The conditions that test the result of a runbook's work; see work_conditions.py."""
LOOP_CONDITIONS = (*TARGET_CONDITIONS, SAME_SERIES_CONDITION, RESTARTED_CONDITION)
"""All conditions that exist only within an `each`."""
VERSION_PARAMETER = "version"
UPGRADE_PATH_CONDITION = "the upgrade path is supported"
MEMBER_UPGRADED_CONDITION = "the member runs the version"
ALL_UPGRADED_CONDITION = "every member runs the version"
VERSION_CONDITIONS: Mapping[str, Callable[[Snapshot, str, str], Check]] = {
    UPGRADE_PATH_CONDITION: lambda snapshot, target, version: check_upgrade_path(snapshot, version),
    MEMBER_UPGRADED_CONDITION: check_member_version,
    ALL_UPGRADED_CONDITION: lambda snapshot, target, version: check_all_versions(snapshot, version),
}
"""The conditions of a runbook with the parameter `version`. They take the current target, and that value."""


def list_condition_questions(
    condition: str, snapshot: Snapshot, values: Mapping[str, object], target: str = ""
) -> Sequence[questions.Question]:
    """What must be inspected before a condition is evaluated."""
    if condition == START_CONDITION:
        return server_conditions.list_start_questions(snapshot)
    if condition == UPGRADE_PATH_CONDITION:
        return [questions.KernelsQuestion(version=str(values[VERSION_PARAMETER]))]
    question_by_condition: dict[str, questions.Question] = {
        SAME_FILES_CONDITION: questions.InstallationsQuestion(),
        IDLE_CONDITION: questions.ClientWritesQuestion(),
        TLS_END_CONDITION: questions.TlsEndQuestion(),
        NEW_FILES_CONDITION: questions.CertificateFilesQuestion(target),
        NEW_CERTIFICATE_CONDITION: questions.ServedCertificateQuestion(target),
    }
    question = question_by_condition.get(condition)
    return [question] if question else []
