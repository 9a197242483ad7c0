"""The step that a refusal names when members are not in the state that its plan needs."""

from console.change.operations.pools.fixes import describe_connection_fix
from console.cluster.replication.reachability import find_broken_links, is_seen_up, is_unreachable_by_all
from console.cluster.replication.successors import list_up_to_date_members
from console.cluster.snapshot import Member, MemberState, ReplicaSet
lazy from console.cluster.findings.sync_progress import is_syncing

NETWORK_FIX = "repair the network between the members first"
UNREAD_FIX = "try again; if this stays, `watchkeeper config test` shows what cannot be read"
PERMISSION_FIX = "`watchkeeper config roles --use administrator` prints the missing permissions"


def suggest_member_fix(member: Member) -> str:
    """What makes this member work, or what to do if it works and has the wrong role."""
    name = member.name
    if is_syncing(member):
        return f"wait until {name} has copied all data"
    if _is_down(member):
        return f"run `start {name}` if its service is stopped; otherwise check its host"
    if not is_seen_up(member):
        return describe_connection_fix(name)
    if member.backup_lock:
        return f"wait for the end of the backup, or run `release-backup-lock {name}`"
    if member.too_stale:
        return f"run `resync {name}` first"
    if member.state in (MemberState.PRIMARY, MemberState.ARBITER):
        return "choose a secondary"
    return f"wait until {name} has caught up; `watchkeeper logs {name}` shows its progress"


def suggest_set_fix(replica_set: ReplicaSet, without: str = "", otherwise: str = UNREAD_FIX) -> str:
    """The repair of the first faulty voter other than `without`; `otherwise` if they all work.

    A member that is down comes first, because its start needs no other member.
    """
    voters = [member for member in replica_set.members if member.voting and member.name != without]
    if absent := [member for member in voters if not is_seen_up(member)]:
        return suggest_member_fix(max(absent, key=_is_down))
    if find_broken_links(replica_set):
        return NETWORK_FIX
    if voters and sum(member.writable for member in replica_set.members) != 1:
        return "wait for the election; `watchkeeper check` shows what prevents it"
    current = list_up_to_date_members(replica_set)
    behind = [member for member in voters if member.data_bearing and (member.backup_lock or member not in current)]
    if not behind:
        return otherwise
    member = min(behind, key=lambda member: member.too_stale)
    if member.too_stale and len(current) < replica_set.majority:  # `resync` would be refused
        return f"back up the Primary; then stop mongod on {member.name}, move its data aside by hand, and start it"
    return suggest_member_fix(member)


def suggest_more_members(replica_set: ReplicaSet, without: str = "") -> str:
    """Return the fix for a plan that needs more working members than the replica set has."""
    return suggest_set_fix(replica_set, without, "add a member with `add-secondary` first")


def _is_down(member: Member) -> bool:
    return not is_seen_up(member) and (is_unreachable_by_all(member) or not member.may_vote)


def suggest_new_copy(name: str) -> str:
    """Return how a mongod outside the replica set replaces data that is too stale: `resync` takes only members."""
    return f"stop mongod on {name}, move the files of its data directory aside, start it, and add it again"
