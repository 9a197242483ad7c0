"""Whether an election can succeed, whether it is planned, and how many were not."""

from console.base.values.text import join_names
from console.cluster.replication.reachability import describe_network_partition
from console.cluster.snapshot import ReplicaSet, Snapshot
from console.cluster.snapshot.replica_set import INSTABILITY_WINDOW_S

ELECTION_DURATION_S = 2.0
"""How long an election takes after its timeout."""
MAX_STEP_DOWN_RUN_S = 15.0
"""The longest that a step-down runs. It first prepares the sync sources, and waits for a secondary to catch up."""


def explain_blocked_election(replica_set: ReplicaSet) -> str | None:
    """Why no Primary can be elected although a majority is up; None if one can."""
    if partition := describe_network_partition(replica_set):
        return partition
    if locked := list_needed_locked_voters(replica_set):
        return f"{join_names(locked)} cannot vote while locked for a backup; run `release-backup-lock {locked[0]}`"
    return (
        None if any(member.electable for member in replica_set.members) else "no member that is up can become Primary"
    )


def list_needed_locked_voters(replica_set: ReplicaSet) -> list[str]:
    """The members that cannot vote during their backup; empty if the others are a majority."""
    locked = [member.name for member in replica_set.members if member.voting and member.up and member.backup_lock]
    return locked if replica_set.voters_up - len(locked) < replica_set.majority else []


def is_electing(snapshot: Snapshot) -> bool:
    """Whether there is no Primary, but an election can succeed and is not overdue; drivers hold writes meanwhile."""
    replica_set = snapshot.replica_set
    elapsed_s = measure_time_without_primary_s(snapshot)
    is_due = elapsed_s is not None and elapsed_s <= replica_set.election_timeout_s + 2 * ELECTION_DURATION_S
    return _can_elect(replica_set) and (is_due or is_switching_primary(snapshot))


def measure_time_without_primary_s(snapshot: Snapshot) -> float | None:
    """Return how long there has been no Primary; None if that is unknown.

    A console that has not seen the last Primary counts from the last write.
    """
    replica_set = snapshot.replica_set
    if replica_set.no_primary_s is None and (written_at := replica_set.facts.last_acknowledged_at):
        return (snapshot.at - written_at).total_seconds()
    return replica_set.no_primary_s


def is_switching_primary(snapshot: Snapshot) -> bool:
    """Whether there is no Primary for a moment because it is handing over.

    A console that has just started reads that from the last shared change.
    """
    replica_set = snapshot.replica_set
    if not _can_elect(replica_set):
        return False
    if replica_set.no_primary_s is not None:
        return replica_set.is_handing_over
    change = snapshot.last_replica_set_change
    is_running = change is not None and not change.finished and change.ago_s < MAX_STEP_DOWN_RUN_S
    return is_running and replica_set.voters_up == replica_set.votes


def describe_switch(snapshot: Snapshot) -> str | None:
    """Who has asked for the change of the Primary: `ann@bastion1, step-down`; None if unknown."""
    lease = snapshot.lease
    change = snapshot.last_replica_set_change
    if (
        lease
        and lease.activity
        and ((change and change.run == lease.run) or snapshot.find_member(lease.activity.target))
    ):
        return f"{lease.owner}, {lease.activity.action}"
    return None


def count_recent_failovers(snapshot: Snapshot) -> int:
    """The recent elections that followed the loss of a Primary.

    Only the latest has a known reason; the others must have lasted about an election timeout. In an idle set a
    step-down can look as long, so no more are counted than the members have won after a timeout.
    """
    replica_set = snapshot.replica_set
    shortest_s = replica_set.election_timeout_s - replica_set.heartbeat_interval_s
    count = sum(
        (election.writes_resumed_at - election.writes_stopped_at).total_seconds() >= shortest_s
        for election in (replica_set.history.elections if replica_set.history else ())
        if not election.is_handover
        and (snapshot.at - election.writes_resumed_at).total_seconds() < INSTABILITY_WINDOW_S
    )
    return min(count, sum(member.takeover_count for member in replica_set.members))


def _can_elect(replica_set: ReplicaSet) -> bool:
    has_votes = replica_set.has_primary is False and replica_set.voters_up >= replica_set.majority
    return has_votes and not explain_blocked_election(replica_set)
