"""Incidents that nobody observed, from what the servers remember. All their durations are estimates.

The length of an older election can be wrong by about 10 s. A server that has failed and recovered outside an election
is not shown. systemd dates only its latest automatic restart, so a crash loop can have been longer.
"""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from itertools import zip_longest

from msgspec.structs import replace

from console.base.values.duration import format_measured_duration
from console.base.values.text import pluralize
from console.cluster.findings.causes import MAX_CAUSE_DETECTION_DELAY
from console.cluster.incidents.attribution import MAX_CONSEQUENCE_DELAY, SIMULTANEOUS_FAILURE_WINDOW
from console.cluster.incidents.incident import Cause, Incident, Interruption, PrimaryElection, Problem
from console.cluster.incidents.lifecycle import MAX_HANDOVER_DURATION, to_step_down_event
from console.cluster.incidents.naming import derive_cause_and_consequences, make_incident_id, start_incident
from console.cluster.incidents.problems import make_problem
from console.cluster.snapshot import Admin, AppServer, Health, Snapshot
from console.cluster.snapshot.past import MemberHistory, PastElection, ReplicaSetHistory

MAX_INCIDENT_AGE_S = 7 * 86400
MAX_FAILURE_GROUPS = 50
CLUSTER_STARTUP_WINDOW = timedelta(minutes=1)
"""The time after the start of the oldest process in which further starts belong to the start of the cluster."""
MAX_TIME_WITHOUT_WRITES = timedelta(seconds=25)
"""The time without any write that is an outage even in a set without clients."""


def reconstruct_incidents(snapshot: Snapshot) -> list[Incident]:
    """Return the incidents that the servers remember.

    The more informative ones come first, because several may describe the same failure.
    """
    history = snapshot.replica_set.history or ReplicaSetHistory()
    pairs = zip_longest(history.elections, history.elections[1:])
    incidents = [_recall_election(election, later, history.members, snapshot) for election, later in pairs]
    restarts = list(_recall_restarts(snapshot))
    restart_ends = {(problem.subject, problem.ended_at) for restart in restarts for problem in restart.problems}
    outages = (outage for server in snapshot.app_servers for outage in _recall_server(server, snapshot))
    servers = _group_by_time([outage for outage in outages if (outage.subject, outage.ended_at) not in restart_ends])
    for index, incident in enumerate(incidents):
        if group := next((group for group in servers if _follows_from(group, incident)), None):
            servers.remove(group)
            incidents[index] = derive_cause_and_consequences(replace(incident, problems=(*incident.problems, *group)))
    lost = _group_by_time([_recall_loss(m, m.contact_lost_at, snapshot) for m in history.members if m.contact_lost_at])
    incidents += (*restarts, *map(_make_incident, (*lost, *servers)))
    incidents += _recall_starts(history, snapshot)
    return [incident for incident in incidents if incident.get_seconds_since_start(snapshot.at) <= MAX_INCIDENT_AGE_S]


def _make_incident(problems: Sequence[Problem]) -> Incident:
    ends = [problem.ended_at for problem in problems if problem.ended_at]
    incident = replace(start_incident(problems), is_reconstructed=True)
    return derive_cause_and_consequences(replace(incident, ended_at=max(ends) if len(ends) == len(problems) else None))


def _group_by_time(problems: Sequence[Problem]) -> list[list[Problem]]:
    groups: list[list[Problem]] = []
    for problem in sorted(problems, key=lambda problem: problem.started_at):
        if not groups or problem.started_at - groups[-1][0].started_at > SIMULTANEOUS_FAILURE_WINDOW:
            groups.append([])
        groups[-1].append(problem)
    return groups[-MAX_FAILURE_GROUPS:]


def _recall_election(
    election: PastElection, later: PastElection | None, members: Sequence[MemberHistory], snapshot: Snapshot
) -> Incident:
    start = election.writes_stopped_at
    end = election.writes_resumed_at
    replica_set = snapshot.replica_set
    is_long = end - start >= min(MAX_HANDOVER_DURATION, timedelta(seconds=replica_set.election_timeout_s / 2))
    lost = _find_lost_members(election, later, members) if is_long and not election.is_handover else []
    problems = [_recall_loss(member, start, snapshot) for member in lost]
    votes = sum(member.voting for member in replica_set.members if member.address in {m.address for m in lost})
    lost_majority = bool(votes) and replica_set.votes - votes < replica_set.majority
    codes = ["no-primary", "quorum-lost"] if lost_majority else ["no-primary"]
    problems += (replace(make_problem(code, replica_set.title, start), ended_at=end) for code in codes)
    winner = election.winner and snapshot.get_member_name(election.winner)
    takeover = PrimaryElection(at=end, term=election.term, member=winner, is_reelection=lost_majority)
    writes = Interruption(service="writes", started_at=start, ended_at=end)
    incident = derive_cause_and_consequences(
        replace(_make_incident(problems), elections=(takeover,), interruptions=(writes,))
    )
    incident = replace(incident, id=make_incident_id(start, f"term-{election.term}"))
    if election.is_handover:
        return to_step_down_event(incident)
    if lost or election.is_handover is False or end - start > MAX_TIME_WITHOUT_WRITES:
        return incident
    cause = Cause(code="election", text="election for an unknown reason")
    return replace(incident, kind="event", cause=cause)


def _find_lost_members(
    election: PastElection, later: PastElection | None, members: Sequence[MemberHistory]
) -> list[MemberHistory]:
    """The members that were away; none if that is ambiguous. The oplog names no member."""
    start = election.writes_stopped_at
    end = election.writes_resumed_at
    participants = (election.winner, *election.voters)
    certain = []
    possible = []
    for member in members:
        back_at = member.started_at if member.started_at and member.started_at > start else member.reconnected_at
        was_lost = member.contact_lost_at and start - MAX_CAUSE_DETECTION_DELAY <= member.contact_lost_at <= end
        if was_lost or (back_at and start < back_at <= end):
            certain.append(member)
        elif back_at and end < back_at <= (later.writes_stopped_at if later else back_at):
            possible.append(member)
    possible = [member for member in possible if member.address not in participants]
    # A member that returned after the election is blamed only if it is the one candidate: db2 was elected at 03:10
    # without the vote of db1, and db1 was started at 03:25.
    needed_return = any(member.address in participants for member in certain)
    return certain + possible if len(possible) == 1 and (needed_return or not certain) else certain


def _recall_loss(member: MemberHistory, at: datetime, snapshot: Snapshot) -> Problem:
    name = snapshot.get_member_name(member.address)
    if member.contact_lost_at:
        return make_problem("member-down", name, at, f"{name} has stopped sending heartbeats.")
    if member.started_at and member.started_at > at:
        problem = make_problem("member-down", name, at, f"{name} was away, and has been restarted since.")
        return replace(problem, ended_at=max(member.started_at, member.reconnected_at or at))
    problem = make_problem("member-silent", name, at, f"{name} was unreachable, and returned without a restart.")
    return replace(problem, ended_at=member.reconnected_at)


def _recall_server(server: AppServer, snapshot: Snapshot) -> Iterator[Problem]:
    """Yield the latest failure of a server, as a load balancer remembers it.

    That assumes that the last change of its state was the end of the failure; `ready` is such a change too.
    """
    entries = (e for e in server.entries if e.failures and e.known and e.admin is Admin.READY)
    entry = min(entries, key=lambda entry: entry.failures, default=None)
    balancer = snapshot.find_balancer(entry.balancer) if entry else None
    if entry is None or balancer is None or entry.changed_s is None:
        return
    is_down = entry.check is Health.DOWN
    length_s = 0 if is_down else entry.downtime_s / entry.failures
    if not 0 <= entry.changed_s + length_s < MAX_INCIDENT_AGE_S:
        return
    changed_at = snapshot.at - timedelta(seconds=entry.changed_s + (balancer.age_s or 0.0))
    total = f"{pluralize(entry.failures, 'time')}, for {format_measured_duration(entry.downtime_s)} in total"
    evidence = f"{balancer.name} has had {server.name} out of service {total}."
    problem = make_problem("server-down", server.name, changed_at - timedelta(seconds=length_s), evidence)
    yield replace(problem, ended_at=None if is_down else changed_at)


def _follows_from(servers: Sequence[Problem], election: Incident) -> bool:
    """Whether several servers failed while there was no Primary, and returned soon after."""
    latest = election.elections[0].at + MAX_CONSEQUENCE_DELAY
    within = (p.ended_at and election.started_at <= p.started_at and p.ended_at <= latest for p in servers)
    return election.is_failure and len(servers) > 1 and all(within)


def _recall_restarts(snapshot: Snapshot) -> Iterator[Incident]:
    """Yield an incident for the latest automatic restart of each service.

    The service manager dates only the last of several exits, and a start does not show that the service works. A load
    balancer that had the server out of service at that time knows the end, and after one failure also the start.
    """
    for node in snapshot.nodes:
        if not (restart := node.automatic_restart):
            continue
        start = restart.exited_at
        end = restart.started_at
        is_start_known = restart.count == 1
        server = snapshot.find_app_server(node.name)
        for outage in _recall_server(server, snapshot) if server else ():
            if outage.ended_at and end <= outage.ended_at <= end + MAX_CONSEQUENCE_DELAY:
                end = outage.ended_at
                if server and all(entry.failures <= 1 for entry in server.entries):
                    start = min(start, outage.started_at)
                    is_start_known = True
        evidence = f"The service manager has restarted {node.name} {pluralize(restart.count, 'time')}."
        problem = replace(make_problem("service-restarted", node.name, start, evidence), ended_at=end)
        yield replace(_make_incident([problem]), is_start_known=is_start_known)


def _recall_starts(history: ReplicaSetHistory, snapshot: Snapshot) -> Iterator[Incident]:
    """Yield the starts of members and load balancers.

    An uptime does not show why a process was started, so these are only events.
    """
    starts = [(m.started_at, snapshot.get_member_name(m.address), "started") for m in history.members if m.started_at]
    for balancer in snapshot.balancers:
        if started_at := balancer.find_start_time(snapshot.at):
            starts.append((started_at, balancer.name, "started or reloaded"))
    for at, name, verb in starts:
        if at - min(starts)[0] > CLUSTER_STARTUP_WINDOW:
            cause = Cause(code="started", text=f"{name} was {verb}", subjects=(name,))
            event = Incident(id=make_incident_id(at, name), kind="event", cause=cause, started_at=at, ended_at=at)
            yield replace(event, is_reconstructed=True)
