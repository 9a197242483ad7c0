"""When the next step is to wait: while a change runs, and while the readings lag behind the cluster.

A step that a state requires, such as the start of a stopped service, waits only for a running change, because states
are seen at once.
"""

from collections.abc import Sequence
from datetime import timedelta

from console.cluster.findings.causes import RECONNECTION_TIME
from console.cluster.repair.actions import DETOUR_ACTIONS
from console.cluster.repair.attempts import Attempt, Attempts
from console.cluster.repair.corrections import get_evidence
from console.cluster.repair.possible_step import Need, PossibleStep
from console.cluster.replication.elections import is_electing
from console.cluster.snapshot import Finding, Health, Snapshot, SuccessState

START_TIME = timedelta(seconds=30)
"""How long a program may need to warm up."""


def describe_wait(
    finding: Finding,
    suspects: Sequence[str],
    candidates: Sequence[PossibleStep],
    snapshot: Snapshot,
    attempts: Attempts,
) -> str | None:
    """The instruction to wait; None if there is no reason for it."""
    if attempts.running_change and (candidates or attempts.running_target in suspects):
        return f"wait until {attempts.running_change} has ended"
    if any(candidate.need is Need.REQUIRED for candidate in candidates):
        return None
    if finding.code == "requests-failing" and snapshot.availability.requests.is_recovering:
        return "wait a few seconds: the newest requests have succeeded"
    if all(_is_returning(name, snapshot, attempts) for name in suspects):
        return "wait a few seconds: the health check has just begun to pass again"
    if _can_elect_again(snapshot, attempts):
        return "wait a few seconds: the members can now elect a Primary"
    if finding.code == "member-lagging" and finding.subject in attempts.recovered_nodes:
        return "wait a few seconds: the member has just returned, and is catching up"
    if _may_follow_election(suspects, snapshot):
        return "wait a few seconds: the servers must find the new Primary"
    if _are_starting(finding, suspects, snapshot) and all(c.action not in DETOUR_ACTIONS for c in candidates):
        return "wait a few seconds: the service has just started"
    attempt = attempts.find_settling({*suspects, *attempts.list_targets("step-down")}, snapshot.at)
    if attempt is None or _has_detour_worked(attempt, finding, snapshot):
        return None
    return f"wait a few seconds for the effect of {attempt.action} {attempt.target}"


def _are_starting(finding: Finding, suspects: Sequence[str], snapshot: Snapshot) -> bool:
    """Whether the suspects have just been started, do not pass their checks yet, and nothing else explains that."""
    evidence = get_evidence(finding, snapshot)
    started = {name for name, at in evidence.start_times if snapshot.at - at < START_TIME}
    if not started.issuperset(suspects) or evidence.facts or any(q.count and not q.is_routine for q in evidence.quotes):
        return False
    parts = (snapshot.find_member(name) or snapshot.find_app_server(name) for name in suspects)
    return all(part and part.health is not Health.UP for part in parts)


def _is_returning(name: str, snapshot: Snapshot, attempts: Attempts) -> bool:
    """Whether a server has just recovered, and is still down for a load balancer, which needs several checks."""
    server = snapshot.find_app_server(name)
    is_out_by_check = server is not None and any(entry.check is Health.DOWN for entry in server.entries)
    return is_out_by_check and name in attempts.recovered_nodes


def _can_elect_again(snapshot: Snapshot, attempts: Attempts) -> bool:
    replica_set = snapshot.replica_set
    has_member_returned = any(member.name in attempts.recovered_nodes for member in replica_set.members)
    return has_member_returned and replica_set.primary is None and replica_set.voters_up >= replica_set.majority


def _may_follow_election(suspects: Sequence[str], snapshot: Snapshot) -> bool:
    """Whether a fault of several servers may come from an election that runs or has just ended.

    Around an election, the errors of all servers can be without a cause in single snapshots.
    """
    primary = snapshot.replica_set.primary
    is_recent = primary and primary.election_at and abs(snapshot.at - primary.election_at) < RECONNECTION_TIME
    is_shared = len(suspects) > 1 and all(map(snapshot.find_app_server, suspects))
    return is_shared and (bool(is_recent) or is_electing(snapshot))


def _has_detour_worked(attempt: Attempt, finding: Finding, snapshot: Snapshot) -> bool:
    """Whether a way around the fault has made clients succeed.

    It cannot repair its target, so that is its whole effect.
    """
    do_clients_succeed = snapshot.availability.requests.result is SuccessState.YES
    return attempt.action in DETOUR_ACTIONS and attempt.target == finding.subject and do_clients_succeed
