"""A replica set whose arbiters leave it no spare member with data, such as a Primary, a secondary and an arbiter.

1. Without one member with data, it keeps its Primary, but acknowledges no majority write.
2. Such a member can be stopped on purpose if the default write concern does without it. The plan is UNSAFE.
3. During that stop, the remaining members store the lease. After any other loss there is none, because nobody knows
   what the lost member does.
"""

from console.cluster.replication.quorum import Quorum
from console.cluster.replication.write_concern import count_write_majority, describe_blocking_losses
from console.cluster.snapshot import ReplicaSet, Snapshot


def has_no_spare_beside_arbiter(replica_set: ReplicaSet) -> bool:
    """Whether one vote may be missing, but a majority write needs every voter with data."""
    with_data = sum(member.voting and member.data_bearing for member in replica_set.members)
    return replica_set.votes > replica_set.majority and 1 < with_data == count_write_majority(replica_set)


def stops_only_majority_writes(replica_set: ReplicaSet, after: Quorum) -> bool:
    """Whether the members that are left of this set have a Primary, and acknowledge all other writes (rule 2)."""
    has_primary = after.votes_up >= after.majority and after.electable_count > 0
    lacks_one_copy = after.data_voters_up == after.write_majority - 1
    return has_no_spare_beside_arbiter(replica_set) and has_primary and lacks_one_copy and after.is_write_concern_met


def is_stopped_beside_arbiter(snapshot: Snapshot) -> bool:
    """Whether majority writes wait only for a member that an operator has stopped (rule 3)."""
    replica_set = snapshot.replica_set
    absent = [member for member in replica_set.members if member.voting and not member.up]
    is_planned = len(absent) == 1 and absent[0].data_bearing and snapshot.find_planned_stop(absent[0].name) is not None
    return is_planned and replica_set.primary is not None and has_no_spare_beside_arbiter(replica_set)


def describe_losses_without_lease(snapshot: Snapshot) -> str | None:
    """The lost members for which no lease is requested; None if there are none (rule 3)."""
    return None if is_stopped_beside_arbiter(snapshot) else describe_blocking_losses(snapshot.replica_set)
