"""The checks before a member of the replica set is stopped for some minutes."""

from msgspec.structs import replace

from console.base.values.freshness import is_fresh
from console.base.values.text import join_names, pluralize
from console.change.operations.members.fixes import suggest_more_members
from console.change.operations.members.member_state import (
    HEALTHY_STATES,
    check_backup_lock,
    check_member_state,
    check_primary,
)
from console.change.values.plan import Check
from console.cluster.fault_tolerance.absence import can_catch_up, check_oplog_window
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.prediction import simulate_member_down
from console.cluster.replication.arbiters import stops_only_majority_writes
from console.cluster.replication.quorum import measure_quorum
from console.cluster.replication.reachability import describe_broken_links, is_applying_writes, is_unreachable_by_all
from console.cluster.replication.successors import ignore_transient_lag, list_other_voters, list_unready_voters
from console.cluster.replication.write_concern import LOWER_WRITE_CONCERN_COMMAND, SET_ONE_COPY_COMMAND
from console.cluster.site_model.failed_nodes import is_member_lost
from console.cluster.snapshot import Health, Member, ReplicaSet, Snapshot


def check_member_can_stop(snapshot: Snapshot, member: Member, absence_s: float) -> list[Check]:
    """Check that the others are up, can accept writes without this member, and keep enough oplog for its return.

    A member that is already lost needs none of that. Otherwise two such members would block each other's restart.
    """
    if is_member_lost(snapshot, member):
        return [Check(name=f"state of {member.name}", ok=True, actual="no answer", expected="not in use")]
    voters = list_other_voters(snapshot, member.name)
    behind = list_unready_voters(snapshot, member.name)
    later = ignore_transient_lag(snapshot)
    return [
        check_primary(snapshot.replica_set),
        check_state_allows_stop(member),
        Check(
            name="other voting members",
            ok=not behind and bool(voters),
            actual=f"down or behind: {', '.join(behind)}" if behind else f"{len(voters)} up and caught up",
            expected="all up and caught up",
            fix=suggest_more_members(snapshot.replica_set, member.name),
            is_warning_only=bool(behind) and not list_unready_voters(later, member.name),
        ),
        _check_majority_writes(snapshot, member),
        *((_check_oplog(snapshot, member, absence_s),) if member.data_bearing else ()),
    ]


def _check_majority_writes(snapshot: Snapshot, member: Member) -> Check:
    """Check that majority writes succeed without this member.

    Beside an arbiter, no member could ever be stopped if this refused. So it names the harm instead.
    """
    replica_set = snapshot.replica_set
    after = measure_redundancy(simulate_member_down(snapshot, member.name))
    soon = measure_redundancy(simulate_member_down(ignore_transient_lag(snapshot), member.name))
    quorum = _format_quorum(after.votes_up, after.data_voters_up, after.electable_count)
    check = Check(
        name=f"majority writes without {member.name}",
        ok=after.is_majority_met,
        actual="; ".join((quorum, *_list_obstacles(snapshot))),
        expected=f"at least {_format_quorum(after.majority, after.write_majority, 1)}",
        fix=suggest_more_members(replica_set, member.name),
        is_warning_only=not after.is_majority_met and soon.is_majority_met,
    )
    if stops_only_majority_writes(replica_set, soon):
        harm = f'writes with w: "majority" wait until {member.name} is back; other writes have one copy less'
        fix = "replace the arbiter with a member that has data"
        return replace(check, actual=harm, expected="acknowledged", fix=fix, is_warning_only=True, is_harm=True)
    if stops_only_majority_writes(replica_set, replace(soon, write_concern_margin=None)):
        return replace(check, fix=f"all writes would wait, so {check.fix}, or run {SET_ONE_COPY_COMMAND}")
    return check


def check_state_allows_stop(member: Member) -> Check:
    """Check that the member works, or that no other member reaches it."""
    state = check_member_state(member, HEALTHY_STATES)
    return Check(
        name=f"state of {member.name}",
        ok=state.ok or is_unreachable_by_all(member),
        actual=state.actual,
        expected="PRIMARY, SECONDARY or ARBITER, or no answer to any other member",
        fix=state.fix,
    )


def check_stop_is_safe_for_data(snapshot: Snapshot, name: str) -> tuple[Check, ...]:
    """The failed checks for stopping a member with or without a vote: backup, default write concern, index builds."""
    member = snapshot.find_member(name)
    if member is None:
        return ()
    if not member.configured or is_member_lost(snapshot, member):
        return check_backup_lock(member)
    # If recent data alone shows no majority, only the older data shows whether the default needs this member.
    recent = simulate_member_down(mark_outdated_members_unknown(snapshot), name).replica_set
    known = simulate_member_down(snapshot, name).replica_set
    return (
        *check_backup_lock(member),
        *(check_writes_without_member(member, recent) or check_writes_without_member(member, known)),
        *_check_index_builds(snapshot, member),
    )


def _check_index_builds(snapshot: Snapshot, member: Member) -> tuple[Check, ...]:
    """Warn of running index builds that the stop would delay.

    By default, an index build ends only when every voting member with data has finished it.
    """
    builders = snapshot.replica_set.members if member.voting and member.data_bearing else (member,)
    collections = [collection for builder in builders for collection in builder.index_builds or ()]
    if not collections:
        return ()
    value = f"running on {join_names(collections)}; a build may not finish until {member.name} is back"
    return (Check(name="index builds", ok=False, actual=value, expected="none", is_warning_only=True),)


def _list_obstacles(snapshot: Snapshot) -> list[str]:
    """Why members that are up may not count."""
    locked = [f"{member.name} is locked for a backup" for member in snapshot.replica_set.members if member.backup_lock]
    return [*locked, *describe_broken_links(snapshot.replica_set).values()]


def _format_quorum(votes: int, copies: int, electable: int) -> str:
    return f"{pluralize(votes, 'vote')}, {pluralize(copies, 'member')} with data, {electable} electable"


def _check_oplog(snapshot: Snapshot, member: Member, absence_s: float) -> Check:
    coverage = check_oplog_window(snapshot, member.name, absence_s)
    suffices = can_catch_up(snapshot, member.name, absence_s)
    return Check(
        name="oplog window of the other members",
        ok=coverage.ok,
        actual=coverage.value,
        expected=coverage.limit if suffices and not coverage.ok else f"{coverage.limit}, twice the absence",
        fix="give a shorter --absence, or run `resize-oplog` for the other members first",
        is_warning_only=suffices and not coverage.ok,
    )


def mark_outdated_members_unknown(snapshot: Snapshot) -> Snapshot:
    """The same snapshot, with the health of members whose data is too old set to unknown."""
    members = snapshot.replica_set.members
    recent = (m if is_fresh(m.age_s) else replace(m, health=Health.UNKNOWN, writable=False) for m in members)
    return replace(snapshot, replica_set=replace(snapshot.replica_set, members=tuple(recent)))


def check_writes_without_member(member: Member, after: ReplicaSet) -> tuple[Check, ...]:
    """A failed check if the other members have a majority, but cannot meet the default write concern.

    It is only a warning if the member acknowledges nothing now, so that it can be repaired or replaced.
    """
    remaining = measure_quorum(after)
    if remaining.is_write_concern_met or not 0 < remaining.write_majority <= remaining.data_voters_up:
        return ()
    name = f"writes without {member.name}"
    value = remaining.write_concern_description
    fix = f"start or add a member, or lower the default first: {LOWER_WRITE_CONCERN_COMMAND}"
    is_idle = not is_applying_writes(member) and (
        member.health is Health.UP or not member.may_vote or is_unreachable_by_all(member)
    )
    return (Check(name=name, ok=False, actual=value, expected="acknowledged", fix=fix, is_warning_only=is_idle),)
