"""The checks of the state of members: it is the expected one, there is one Primary, and no backup holds a lock."""

from collections.abc import Sequence

from console.base.values.freshness import MAX_OBSERVATION_AGE_S, describe_age, describe_last_observation, is_fresh
from console.base.values.text import join_names
from console.change.operations.members.fixes import suggest_member_fix, suggest_set_fix
from console.change.values.plan import Check
from console.cluster.replication.primary import explain_unknown_primary
from console.cluster.replication.reachability import is_seen_up
from console.cluster.snapshot import Health, Member, MemberState, ReplicaSet

HEALTHY_STATES = (MemberState.PRIMARY, MemberState.SECONDARY, MemberState.ARBITER)


def check_member_state(member: Member, states: Sequence[MemberState]) -> Check:
    """Check that the member answered recently, and is in one of these states."""
    state = member.state if member.health is Health.UP else member.health
    wanted = " or ".join(states)
    return Check(
        name=f"state of {member.name}",
        ok=is_seen_up(member) and member.state in states,
        actual=describe_last_observation(state, member.age_s, member.reason),
        expected=f"{wanted}, seen within {MAX_OBSERVATION_AGE_S:g} s",
        fix=suggest_member_fix(member),
    )


def check_primary(replica_set: ReplicaSet, target: str = "") -> Check:
    """Check that exactly one member accepts writes, was seen recently, and is `target`, if that is given."""
    writable = [m.name for m in replica_set.members if m.writable and m.health is Health.UP]
    primary = replica_set.primary
    if replica_set.has_primary is False:
        value = "none, no member accepts writes"
    elif primary is None:
        value = f"unknown, {explain_unknown_primary(replica_set)}"
    else:
        value = f"{join_names(writable)}, {describe_age(primary.age_s)}"
    is_other = primary is not None and target not in ("", primary.name, primary.address)
    matches = primary is not None and not is_other and is_fresh(primary.age_s)
    return Check(
        name="Primary",
        ok=matches and len(writable) == 1,
        actual=value,
        expected=f"{target or 'one member'}, seen within {MAX_OBSERVATION_AGE_S:g} s",
        fix=f"choose {primary.name}, the Primary" if primary and is_other else suggest_set_fix(replica_set),
    )


def check_backup_lock(member: Member | None) -> tuple[Check, ...]:
    """A failed check if the member is locked for a backup, or was before its state became unknown."""
    if member is None or not (member.backup_lock or (member.had_backup_lock and member.health is Health.UNKNOWN)):
        return ()
    fix = f"wait for the end of the backup, or run `release-backup-lock {member.name}`"
    state = "locked" if member.backup_lock else "locked when it last answered"
    return (Check(name=f"backup lock on {member.name}", ok=False, actual=state, expected="none", fix=fix),)
