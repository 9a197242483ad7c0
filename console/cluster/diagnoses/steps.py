"""Next steps that depend on the state of the cluster; each function returns None if its step does not apply."""

from collections.abc import Iterable

from console.cluster.analysis.primary import refused_login
from console.cluster.base.reason import ReasonCode, classify
from console.cluster.diagnoses.finding import NextStep
from console.cluster.snapshot import Admin, AppServer, Finding, Health, ServiceState, Severity, Snapshot


def correct_login(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Correct the cluster file, if the members refuse its login."""
    return NextStep(says="set username and password in [replica_set]") if refused_login(snapshot.replica_set) else None


def correct_health_path(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Correct the cluster file, if no server has the path of the health check."""
    missing = all(classify(server.reason).code is ReasonCode.HTTP_NOT_FOUND for server in snapshot.app_servers)
    return NextStep(says="correct `path` in [health]") if missing else None


def offer_action(action: str, target: str) -> NextStep:
    """An action as the next step."""
    return NextStep(says=f"{action} {target}", action=action, target=target)


def start_subject(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Start the service of the subject, if it is stopped."""
    return start_first(snapshot, (finding.subject,))


def start_voter(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Start a stopped member that has a vote."""
    return start_first(snapshot, _lost_voters(snapshot))


def regain_majority(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Start a stopped member; if the others are lost, force a new majority."""
    if snapshot.replica_set.known and not snapshot.replica_set.votes:
        return NextStep(says="run `rs.initiate()` on one member")
    if step := start_voter(finding, snapshot):
        return step
    lost = _lost_voters(snapshot)
    running = any((node := snapshot.node(name)) and node.service is ServiceState.RUNNING for name in lost)
    answers = any(member.health is Health.UP for member in snapshot.replica_set.members)
    # Members that run, or that nobody here can reach, may have elected a Primary among themselves.
    if running or not answers or finding.severity is not Severity.CRITICAL:
        return None
    down = [member.name for member in snapshot.replica_set.members if member.name in lost and not member.may_vote]
    first = f"start mongod on {down[0]}" if down else f"check the host of {lost[0]}" if lost else "wait"
    return NextStep(says=f"{first}, or else recover-majority", runbook="recover-majority")


def restore_server(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Put another server of the same backends back into service, or start it; one that an operator holds comes last."""
    held = {hold.target for hold in snapshot.holds}
    others = sorted(_beside(snapshot, finding.subject), key=lambda server: (server.name in held, server.name))
    if finding.severity is Severity.CRITICAL:
        return _more_of(others, snapshot)
    free = [server for server in others if server.name not in held]
    # An operator works on a held server in maintenance; one that is only drained can serve at once.
    drained = [server for server in others if server.health is Health.UP and server.admins == {Admin.DRAIN}]
    return _more_of(free, snapshot) or _more_of(drained, snapshot)


def _more_of(servers: list[AppServer], snapshot: Snapshot) -> NextStep | None:
    out = [server.name for server in servers if server.health is Health.UP and Admin.READY not in server.admins]
    if out:
        return offer_action("ready", out[0])
    return start_first(snapshot, (server.name for server in servers if server.health is not Health.UP))


def resize_subject(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """Resize the subject, if its size is configured."""
    node = snapshot.node(finding.subject)
    return offer_action("resize", node.name) if node and node.has_size else None


def add_spare_server(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Add a prepared application server."""
    return next((offer_action("add-server", spare.name) for spare in snapshot.spare_servers), None)


def add_spare_member(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Add a prepared member."""
    return next((offer_action("add-secondary", spare.name) for spare in snapshot.spare_members), None)


def start_first(snapshot: Snapshot, names: Iterable[str]) -> NextStep | None:
    """Start the first of these nodes whose service is stopped; nothing before the service of one that fails is read."""
    unread = []
    for name in names:
        node = snapshot.node(name)
        if node is None or not node.has_service:
            continue
        if node.service is ServiceState.STOPPED and not node.service_forbidden:
            return offer_action("start", name)
        if node.service_age_s is None and _fails(snapshot, name):
            unread.append(name)
    return NextStep(says=f"wait until the service of {unread[0]} has been read") if unread else None


def _fails(snapshot: Snapshot, name: str) -> bool:
    parts = snapshot.app_server(name), snapshot.balancer(name), snapshot.member(name)
    return any(part and part.health is not Health.UP for part in parts)


def _lost_voters(snapshot: Snapshot) -> list[str]:
    return [m.name for m in snapshot.replica_set.members if m.voting and m.health is not Health.UP]


def _beside(snapshot: Snapshot, subject: str) -> list[AppServer]:
    """The other servers in a backend (`lb1/app`), or in the backends of a server."""
    server = snapshot.app_server(subject)
    places = {f"{pool.balancer}/{pool.backend}" for pool in server.pools} if server else {subject}
    return [
        other
        for other in snapshot.app_servers
        if other.name != subject and any(f"{pool.balancer}/{pool.backend}" in places for pool in other.pools)
    ]
