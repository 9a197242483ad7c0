"""Next steps that depend on the state of the cluster; each function returns None if its step does not apply."""

from collections.abc import Iterable

from console.base.values.reason import ReasonCode
from console.base.values.text import join_names
from console.cluster.availability.visibility import is_unresponsive
from console.cluster.findings.finding import READ_ERRORS_STEP, NextStep
from console.cluster.replication.elections import (
    explain_blocked_election,
    is_electing,
    measure_time_without_primary_s,
)
from console.cluster.replication.primary import find_login_refusal
from console.cluster.routing.balancer_clients import is_standby
from console.cluster.routing.serving import count_serving_by_backend, group_by_backend
from console.cluster.routing.virtual_addresses import do_servers_fail_partly, list_peers_of_cut_off_balancer
from console.cluster.site_model.readings import State, read_roles
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Finding,
    Health,
    Node,
    ServiceState,
    Severity,
    Snapshot,
    Traffic,
)
from console.cluster.snapshot.questions import get_verification

UNREPAIRED_CODE = "server-not-repaired"


def suggest_login_fix(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Correct the cluster file, if the members refuse its login."""
    refusal = find_login_refusal(snapshot.replica_set)
    return NextStep(label="correct the login in [replica_set], or type :password", is_final=True) if refusal else None


def suggest_health_path_fix(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Correct the cluster file, if no server has the path of the health check."""
    missing = all(server.reason.code is ReasonCode.HTTP_NOT_FOUND for server in snapshot.app_servers)
    return NextStep(label="correct `path` in [health]", is_final=True) if missing else None


def suggest_action(action: str, target: str) -> NextStep:
    return NextStep(label=f"{action} {target}", action=action, target=target)


def suggest_start(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Start the service of the subject, if it is stopped."""
    return suggest_starting_any_node(snapshot, (finding.subject,))


def suggest_checking_member(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Suggest reading the errors if a member hangs, or is down for another reason than a closed port or silence.

    A start does not help then.
    """
    member = snapshot.find_member(finding.subject)
    node = snapshot.find_node(finding.subject)
    code = member.reason.code if member and member.reason else None
    does_hang = code is ReasonCode.NO_ANSWER and node and node.service_state is ServiceState.RUNNING
    return READ_ERRORS_STEP if does_hang or code in (ReasonCode.OTHER, ReasonCode.UNLISTED) else None


def suggest_ending_freezes(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Suggest ending the freezes by hand, if an election is possible and overdue.

    A freeze cannot be read, but explains that. `unfreeze` needs a Primary.
    """
    replica_set = snapshot.replica_set
    if replica_set.has_primary is not False or replica_set.voters_up < replica_set.majority:
        return None
    elapsed_s = measure_time_without_primary_s(snapshot)
    if is_electing(snapshot) or elapsed_s is None or explain_blocked_election(replica_set):
        return None
    # The winner accepts writes only after it has waited a further timeout for the heartbeat of a silent member.
    if replica_set.voters_up < replica_set.votes and elapsed_s <= 3 * replica_set.election_timeout_s:
        return None
    names = join_names(member.name for member in replica_set.members if member.electable)
    return NextStep(label=f"run `rs.freeze(0)` on {names}; if no election follows, read their logs")


def suggest_majority_recovery(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Start a stopped member; if the others are lost, force a new majority."""
    if snapshot.replica_set.is_known and not snapshot.replica_set.votes:
        return NextStep(label="run `rs.initiate()` on one member")
    lost = list_lost_voters(snapshot)
    if step := suggest_starting_any_node(snapshot, lost):
        return step
    nodes = (
        node for node in map(snapshot.find_node, lost) if node and (node.health is Health.UP or not node.has_shell)
    )
    running = any(node.service_state is ServiceState.RUNNING for node in nodes)
    any_up = any(member.health is Health.UP for member in snapshot.replica_set.members)
    # Members that run, or that nobody here can reach, may have elected a Primary among themselves.
    if running or not any_up or finding.severity is not Severity.CRITICAL:
        return None
    down = [member.name for member in snapshot.replica_set.members if member.name in lost and not member.may_vote]
    if down:
        first = f"start mongod on {down[0]}"
    elif lost:
        first = f"check the host of {lost[0]}"
    else:
        first = "wait"
    return NextStep(label=f"{first}, or else recover-majority", runbook="recover-majority")


def suggest_restoring_server(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Put another server of the same backends back into service, or start it; one that an operator holds comes last."""
    held = {hold.target for hold in snapshot.holds}
    broken = list_unrepaired_servers(snapshot)
    peers = (peer for peer in list_backend_peers(snapshot, finding.subject) if peer.name not in broken)
    others = sorted(peers, key=lambda peer: (peer.name in held, peer.name))
    if finding.severity is Severity.CRITICAL:
        return _suggest_ready_or_start(others, snapshot)
    free = [server for server in others if server.name not in held]
    # An operator works on a held server in maintenance; one that is only drained can serve at once.
    drained = [server for server in others if server.health is Health.UP and server.admin_states == {Admin.DRAIN}]
    return _suggest_ready_or_start(free, snapshot) or _suggest_ready_or_start(drained, snapshot)


def _suggest_ready_or_start(servers: list[AppServer], snapshot: Snapshot) -> NextStep | None:
    usable = [server for server in servers if server.health is Health.UP and not server.entries_disabled_by_balancer]
    out = [server.name for server in usable if server.admin_states != {Admin.READY} and not server.is_held_by_agent]
    if out:
        return suggest_action("ready", out[0])
    return suggest_starting_any_node(snapshot, (server.name for server in servers if server.health is not Health.UP))


def find_working_balancer(subject: str, snapshot: Snapshot) -> str | None:
    """Another load balancer through which the servers of a backend (`lb1/app`) work; None if there is none."""
    name, _, backend_name = subject.partition("/")
    own = snapshot.find_balancer(name)
    do_checks_fail = own and not any(e.serving for _, e in group_by_backend(snapshot).get((name, backend_name), ()))
    own_backend = own.facts.find_backend(backend_name) if own else None
    share = own_backend.traffic.failure_ratio if own_backend and own_backend.traffic else 0.0
    needed = 3 / share if 0 < share < 1 / 2 else 1  # if one request in ten fails, a few successes are chance
    for other in (balancer for balancer in snapshot.balancers if balancer is not own):
        if own and not does_probe_allow_blame(own, other, snapshot):
            continue
        backend = other.facts.find_backend(backend_name)
        traffic = (backend and backend.traffic) or Traffic()
        # An idle standby proves only that its health checks pass.
        is_working = not (traffic.symptom or traffic.failed or traffic.waiting) and (
            traffic.served >= needed or do_checks_fail
        )
        if backend and is_working and count_serving_by_backend(snapshot).get((other.name, backend_name)):
            return other.name
    return None


def does_probe_allow_blame(suspect: Balancer, other: Balancer, snapshot: Snapshot) -> bool:
    """Whether a fresh probe has succeeded through the other load balancer; also true if no probe can test that.

    A standby is tested rarely, so its success counts only if the suspect has failed in the same test.
    Servers that are overloaded pass the checks of one load balancer or the other by chance.
    """
    if 2 * sum(map(is_unresponsive, snapshot.app_servers)) > len(snapshot.app_servers):
        return False
    if probes := [probe for probe in snapshot.probes if probe.balancer == other.name]:
        return all(probe.is_answered_as_usual for probe in probes)
    own_test, other_test = (b.failover.standby_result if b.failover else None for b in (suspect, other))
    if own_test is None or other_test is None or not is_standby(snapshot, other):
        return True
    if other_test.has_passed:
        return not own_test.has_passed and not do_servers_fail_partly(snapshot, suspect.name)
    # Its counters have only the requests of earlier tests, so nothing but the health checks can show a difference.
    return not other_test.fault and bool(list_peers_of_cut_off_balancer(snapshot, suspect.name))


def suggest_checking_balancer(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Look at the load balancer, if the same servers work through another one."""
    if finding.nodes:
        return None  # servers that fail in turns work for a moment through one load balancer or the other
    label = f"check the errors and the configuration of {finding.subject.partition('/')[0]}"
    return NextStep(label=label, view="logs") if find_working_balancer(finding.subject, snapshot) else None


def suggest_resize(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Resize the subject, if its size is configured."""
    node = snapshot.find_node(finding.subject)
    return suggest_action("resize", node.name) if node and node.has_size_config else None


def suggest_larger_disk(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Resize the subject, if its full disk is one that can be enlarged."""
    node = snapshot.find_node(finding.subject)
    can_grow = node and node.has_disk_config and node.disk_usage_is_for_data_dir
    return suggest_action("resize", finding.subject) if can_grow else None


def has_full_data_disk(snapshot: Snapshot, name: str) -> bool:
    """Whether a member is down, and needs room on its disk before a start."""
    node = snapshot.find_node(name)
    if not (node and node.data_disk and node.data_disk.is_full):
        return False
    member = snapshot.find_member(name)
    return bool(member and (member.health is Health.DOWN or node.service_state is ServiceState.STOPPED))


def describe_disk_repair(node: Node) -> str:
    enlarge = f"run `resize {node.name} --disk SIZE`" if node.has_disk_config else "enlarge it"
    return f"delete other files on that disk (never those of the database), or {enlarge}"


def suggest_disk_repair(snapshot: Snapshot, name: str) -> NextStep:
    node = snapshot.find_node(name)
    if node and node.data_disk and not node.data_disk.lacks_space:
        return NextStep(label=f"free inodes on {name}, then start it")
    if node and node.has_disk_config:
        return NextStep(label=f"resize the disk of {name}, then start it", action="resize", target=name)
    return NextStep(label=f"free disk space on {name}, then start it")


def suggest_resync(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Resync the subject, if its service is configured."""
    node = snapshot.find_node(finding.subject)
    return suggest_action("resync", node.name) if node and node.has_service else None


def suggest_releasing_backup_lock(member: str) -> NextStep:
    return NextStep(label=f"release-backup-lock {member} after the backup", action="release-backup-lock", target=member)


def suggest_adding_server(_: Finding, snapshot: Snapshot) -> NextStep | None:
    return next((suggest_action("add-server", spare.name) for spare in snapshot.spare_servers), None)


def suggest_adding_member(_: Finding, snapshot: Snapshot) -> NextStep | None:
    return next((suggest_action("add-secondary", spare.name) for spare in snapshot.spare_members), None)


def suggest_starting_any_node(snapshot: Snapshot, names: Iterable[str]) -> NextStep | None:
    """Start the first of these nodes whose service is stopped; wait if the service of a failing one is still unread.

    A node whose configuration was rejected comes last. A full disk is repaired only if no other node can be started.
    """
    unread = []
    full = []
    tests = ((inspection.request.member, get_verification(inspection)) for inspection in snapshot.inspections)
    rejected = {name for name, result in tests if result and result.is_passed is False}
    for name in sorted(names, key=lambda name: name in rejected):
        node = snapshot.find_node(name)
        if has_full_data_disk(snapshot, name):
            full.append(name)
            continue
        if node is None or not node.has_service:
            continue
        if node.service_state in (ServiceState.STOPPED, ServiceState.PARTIAL) and not node.start_stop_denial_reason:
            return suggest_action("start", name)
        works = all(reading.state is State.WORKS for reading in read_roles(snapshot, name))
        if node.service_state_age_s is None and not works:
            unread.append(name)
    if unread:
        return NextStep(label=f"wait until the service of {unread[0]} has been read", is_final=True)
    return suggest_disk_repair(snapshot, full[0]) if full else None


def list_unrepaired_servers(snapshot: Snapshot) -> set[str]:
    return {finding.subject for finding in snapshot.findings if finding.code == UNREPAIRED_CODE}


def list_lost_voters(snapshot: Snapshot) -> list[str]:
    return [m.name for m in snapshot.replica_set.members if m.voting and m.health is not Health.UP]


def list_backend_peers(snapshot: Snapshot, subject: str) -> list[AppServer]:
    """The other servers in a backend (`lb1/app`), or in the backends of a server."""
    server = snapshot.find_app_server(subject)
    paths = {f"{entry.balancer}/{entry.backend}" for entry in server.entries} if server else {subject}
    return [
        other
        for other in snapshot.app_servers
        if other.name != subject and any(f"{entry.balancer}/{entry.backend}" in paths for entry in other.entries)
    ]


def describe_missing_clients_fix(server: AppServer) -> str:
    """Return what to do about a server that gets no clients, while its peers do."""
    if not server.has_flag:
        return f"look in the error log of the load balancer why it does not use {server.name}"
    return f"ask the owner of the load balancer to use {server.name}; if it is a standby, set `spreads_clients = false`"
