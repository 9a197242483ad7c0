"""The checks before a member of the replica set is stopped for some minutes."""

from console.change.members import configuration as members
from console.change.model.plan import Check
from console.cluster.analysis.absence import lost, others, wanting
from console.cluster.analysis.candidates import without_passing_lag
from console.cluster.analysis.reachability import describe_broken_links
from console.cluster.analysis.redundancy import quorum
from console.cluster.analysis.whatif import oplog_covers, oplog_lasts, standing, without_member
from console.cluster.base.freshness import fresh, seen
from console.cluster.snapshot import Health, Member, MemberState, Snapshot
from console.cluster.text import count, join_names


def checks(snapshot: Snapshot, member: Member, absence_s: float) -> list[Check]:
    """The other members are up, can accept writes without it, and keep enough oplog for it to catch up."""
    voters, behind = others(snapshot, member.name), wanting(snapshot, member.name)
    left, later = standing(without_member(snapshot, member.name)), without_passing_lag(snapshot)
    return [
        members.primary_check(snapshot.replica_set),
        Check(
            says=f"state of {member.name}",
            ok=lost(member)
            or (
                member.health is Health.UP
                and fresh(member.age_s)
                and member.state in (MemberState.PRIMARY, MemberState.SECONDARY, MemberState.ARBITER)
            ),
            value=f"{member.state}, {member.health}" + ("" if fresh(member.age_s) else f", {seen(member.age_s)}"),
            limit="PRIMARY, SECONDARY or ARBITER, up, or no answer to any other member",
        ),
        Check(
            says="other voting members",
            ok=not behind and bool(voters),
            value=f"down or behind: {', '.join(behind)}" if behind else f"{len(voters)} up and caught up",
            limit="all up and caught up",
            warns=bool(behind) and not wanting(later, member.name),
        ),
        Check(
            says=f"majority writes without {member.name}",
            ok=left.majority_met,
            value="; ".join((_what_is_up(left.votes_up, left.copies_up, left.electable), *_list_obstacles(snapshot))),
            limit=f"at least {_what_is_up(left.majority, left.write_majority, 1)}",
            warns=not left.majority_met and standing(without_member(later, member.name)).majority_met,
        ),
        *((_oplog_check(snapshot, member, absence_s),) if member.data_bearing else ()),
    ]


def check_data(snapshot: Snapshot, name: str) -> tuple[Check, ...]:
    """The failed checks for stopping a member with or without a vote: backup, default write concern, index builds."""
    member = snapshot.member(name)
    if member is None:
        return ()
    if not member.configured:
        return members.check_backup_lock(member)
    # If recent data alone shows no majority, only the older data shows whether the default needs this member.
    recent, known = (
        without_member(state, name).replica_set for state in (members.with_old_data_unknown(snapshot), snapshot)
    )
    return (
        *members.check_backup_lock(member),
        *(members.check_default_without(member, recent) or members.check_default_without(member, known)),
        *_check_index_builds(snapshot, member),
    )


def is_needed_for_default(snapshot: Snapshot, name: str) -> bool:
    """Without this member the default write concern has none to spare; that can be so without a vote, too."""
    now, then = (quorum(state.replica_set).default_spare for state in (snapshot, without_member(snapshot, name)))
    return now is not None and then is not None and then < min(now, 1)


def _check_index_builds(snapshot: Snapshot, member: Member) -> tuple[Check, ...]:
    """By default, an index build ends only when every voting member with data has finished it."""
    builders = snapshot.replica_set.members if member.voting and member.data_bearing else (member,)
    collections = [collection for builder in builders for collection in builder.index_builds or ()]
    if not collections:
        return ()
    value = f"running on {join_names(collections)}; a build may not finish until {member.name} is back"
    return (Check(says="index builds", ok=False, value=value, limit="none", warns=True),)


def _list_obstacles(snapshot: Snapshot) -> list[str]:
    """Why members that are up may not count."""
    locked = [f"{member.name} is locked for a backup" for member in snapshot.replica_set.members if member.backup_lock]
    return [*locked, *describe_broken_links(snapshot.replica_set).values()]


def _what_is_up(votes: int, copies: int, electable: int) -> str:
    return f"{count(votes, 'vote')}, {count(copies, 'member')} with data, {electable} electable"


def _oplog_check(snapshot: Snapshot, member: Member, absence_s: float) -> Check:
    covers = oplog_covers(snapshot, member.name, absence_s)
    lasts = oplog_lasts(snapshot, member.name, absence_s)
    return Check(
        says="oplog window of the other members",
        ok=covers.ok,
        value=covers.value,
        limit=covers.limit if lasts and not covers.ok else f"{covers.limit}, twice the absence",
        warns=lasts and not covers.ok,
    )
