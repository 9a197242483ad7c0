"""Whether the application servers would still reach the Primary after the loss of members.

Only a proved fault counts, and only on a server that has clients and reaches the Primary now. It counts until the
server is asked again. Of several members that could win the election, the worst one is assumed.

Example: a firewall keeps app2 from db2 and db3. While db1 is Primary, everything works, but no member can be lost.
"""

from collections.abc import Sequence, Set
from itertools import combinations

from console.cluster.prediction import simulate_member_absence, simulate_new_primary
from console.cluster.replication.database_access import (
    describe_missing_access,
    find_newest_access,
    group_by_fault,
    list_servers_with_clients,
)
from console.cluster.replication.successors import list_electable_members
from console.cluster.snapshot import Member, ReplicaSet, Snapshot
from console.cluster.snapshot.database_access import DatabaseAccess


def list_next_primaries(replica_set: ReplicaSet, lost: Set[str]) -> list[Member]:
    """The members that could be Primary after this loss, once priorities have had their effect."""
    left = simulate_member_absence(replica_set, lost)
    if left.primary is None:
        return []
    if replica_set.primary and replica_set.primary.name == left.primary.name:
        return [left.primary]
    electable = list_electable_members(left)
    return [member for member in electable if all(member.priority >= other.priority for other in electable)]


def find_cut_off_servers(snapshot: Snapshot, lost: Set[str]) -> dict[str, list[str]]:
    """Return the servers that would lose the database if these nodes were lost, by the description of their fault."""
    replica_set = snapshot.replica_set
    lost_count = sum(member.name in lost for member in replica_set.members)
    answers = [access for access in _list_weak_servers(snapshot, lost_count) if access.server not in lost]
    if not answers:
        return {}
    left = simulate_member_absence(replica_set, lost)
    states = [simulate_new_primary(left, member.address) for member in list_next_primaries(replica_set, lost)]
    return group_by_fault((each.server, describe_missing_access(each, state)) for each in answers for state in states)


def count_followed_losses(snapshot: Snapshot, units: Sequence[Set[str]], limit: int) -> int:
    """How many of these groups of nodes can be lost, up to the limit, without a server losing the database."""
    for count in range(limit if _list_weak_servers(snapshot, limit) else 0):
        if any(find_cut_off_servers(snapshot, set[str]().union(*lost)) for lost in combinations(units, count + 1)):
            return count
    return limit


def _list_weak_servers(snapshot: Snapshot, lost_count: int) -> list[DatabaseAccess]:
    """Return the database access of the servers that the loss of so many members could affect.

    This runs for each snapshot, and usually finds none.
    """

    def is_weak(access: DatabaseAccess) -> bool:
        has_few_members = any(string.is_direct or 0 < len(string.addresses) <= lost_count for string in access.strings)
        return has_few_members or any(path.is_broken for path in access.paths)

    is_complete = all(member.up for member in snapshot.replica_set.members)
    weak = [access for access in find_newest_access(snapshot) if not is_complete or is_weak(access)]
    if not (weak and lost_count):
        return []
    serving = list_servers_with_clients(snapshot)
    return [each for each in weak if each.server in serving and not describe_missing_access(each, snapshot.replica_set)]
