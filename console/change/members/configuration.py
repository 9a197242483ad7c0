"""Functions that the replica-set actions share: finding a member, checks, and reconfiguration steps."""

from collections.abc import Sequence

from msgspec.structs import replace

from console.change.members.configuration_proofs import ConfigurationIs
from console.change.members.operations import Reconfigure
from console.change.model.plan import Check, PlanError, Step
from console.change.model.proof import Proof
from console.cluster.analysis.absence import lost
from console.cluster.analysis.primary import why_unknown
from console.cluster.analysis.reachability import applies_writes, describe_split
from console.cluster.analysis.redundancy import quorum
from console.cluster.analysis.whatif import Grade, Impact
from console.cluster.analysis.write_concern import LOWER_DEFAULT, SET_DEFAULT, changed_default
from console.cluster.base.freshness import FRESH_S, fresh, seen
from console.cluster.configuration import Lines, configuration, moved
from console.cluster.snapshot import Health, Member, MemberState, ReplicaSet, Snapshot
from console.cluster.text import count, join_names

RECONFIGURED_S = 30.0
"""The time limit for all reachable members to get a new configuration; usually one or two heartbeats."""
SERVING = (MemberState.PRIMARY, MemberState.SECONDARY, MemberState.ARBITER)


def names(snapshot: Snapshot) -> tuple[str, ...]:
    """The members of the configuration."""
    return tuple(member.name for member in snapshot.replica_set.members if member.configured)


def secondaries(snapshot: Snapshot) -> tuple[str, ...]:
    """Every member that is not the Primary."""
    primary = snapshot.replica_set.primary
    return tuple(name for name in names(snapshot) if primary is None or name != primary.name)


def find(snapshot: Snapshot, name: str) -> Member:
    """The configured member with this name or address. Raises PlanError with the closest name."""
    member = snapshot.member(name)
    if member is None or not member.configured:
        there = names(snapshot)
        raise PlanError.for_unknown("member", name, there)
    return member


def lines(snapshot: Snapshot) -> Lines:
    """The current configuration."""
    return configuration(snapshot.replica_set)


def with_old_data_unknown(snapshot: Snapshot) -> Snapshot:
    """The same snapshot, with the health of members whose data is too old set to unknown."""
    recent = (
        m if fresh(m.age_s) else replace(m, health=Health.UNKNOWN, writable=False) for m in snapshot.replica_set.members
    )
    return replace(snapshot, replica_set=replace(snapshot.replica_set, members=tuple(recent)))


def fingerprint(snapshot: Snapshot) -> tuple[tuple[str, str], ...]:
    """The state that a plan is valid for: Primary, term and configuration, but not the configuration's version."""
    replica_set = snapshot.replica_set
    return (
        ("Primary", replica_set.primary.name if replica_set.primary else "none"),
        ("term", str(replica_set.term)),
        *(
            (
                f"{line.address} in the configuration",
                " ".join((f"votes {line.votes} priority {line.priority:g}", *line.options)),
            )
            for line in lines(snapshot)
        ),
    )


def reconfigured(
    does: str, says: str, before: Lines, after: Lines, *, term: int | None = None, proof: Proof | None = None
) -> Step:
    """The step that changes the configuration; its rollback restores only the changed members."""
    touched = moved(before, after)
    return Step(
        does=does,
        op=Reconfigure(before, after, term),
        proof=proof or ConfigurationIs(says, after),
        undo=Reconfigure(after, before, thorough=True),
        undone=ConfigurationIs(f"previous configuration of {join_names(touched)}", before, only=touched),
        patience_s=RECONFIGURED_S,
    )


def with_values(before: Lines, address: str, votes: int | None = None, priority: float | None = None) -> Lines:
    """The same configuration with other values for one member."""
    return tuple(
        replace(
            line,
            votes=line.votes if votes is None else votes,
            priority=line.priority if priority is None else priority,
        )
        if line.address == address
        else line
        for line in before
    )


def changing_checks(replica_set: ReplicaSet, *after: Lines) -> tuple[Check, ...]:
    """The checks before the configuration is changed to each of these in turn."""
    return (
        primary_check(replica_set),
        operator_check(replica_set),
        *configuration_right_checks(replica_set),
        quorum_check(replica_set),
        *check_backup_lock(replica_set.primary),
        _agreement_check(replica_set),
        *write_concern_checks(replica_set, *after),
    )


def write_concern_checks(replica_set: ReplicaSet, *after: Lines, forced: bool = False) -> tuple[Check, ...]:
    """A failed check if the change would alter the implicit default write concern, which MongoDB refuses."""
    changed = next((found for lines in after if (found := changed_default(replica_set, lines, forced=forced))), None)
    if changed is None:
        return ()
    unknown = "" if replica_set.write_concern else "; whether an administrator has set one is unknown"
    # Setting a default needs a Primary, which a replica set that needs a forced change does not have.
    fix = "restart a lost member, or start an empty mongod at its address" if forced else f"set it first: {SET_DEFAULT}"
    return (
        Check(
            says="implicit default write concern",
            ok=False,
            value=f"would change from {changed[0]} to {changed[1]}, which MongoDB refuses{unknown}",
            limit="unchanged",
            fix=fix,
        ),
    )


def check_default_without(member: Member, after: ReplicaSet) -> tuple[Check, ...]:
    """A failed check if the other members have a majority, but cannot meet the default write concern.

    It is only a warning if the member acknowledges nothing now, so that it can be repaired or replaced.
    """
    left = quorum(after)
    if left.default_met or not 0 < left.write_majority <= left.copies_up:
        return ()
    return (
        Check(
            says=f"writes without {member.name}",
            ok=False,
            value=left.default_description,
            limit="acknowledged",
            fix=f"start or add a member, or lower the default first: {LOWER_DEFAULT}",
            warns=not applies_writes(member) and (member.health is Health.UP or not member.may_vote or lost(member)),
        ),
    )


def check_election(after: ReplicaSet) -> tuple[Check, ...]:
    """A failed check if broken links keep every member of a new configuration from being elected."""
    split = describe_split(after)
    if not split:
        return ()
    limit, fix = "an electable member reaches a majority", "repair the network first"
    return (Check(says="network between the remaining members", ok=False, value=split, limit=limit, fix=fix),)


def check_backup_lock(member: Member | None) -> tuple[Check, ...]:
    """A failed check if the member is locked for a backup."""
    if member is None or not member.backup_lock:
        return ()
    fix = f"wait for the end of the backup, or run `db.fsyncUnlock()` on {member.name}"
    return (Check(says=f"backup lock on {member.name}", ok=False, value="locked", limit="none", fix=fix),)


def operator_check(replica_set: ReplicaSet) -> Check:
    """This console may change the replica set; without access control it needs no user for that."""
    answers = {True: "yes", False: "no", None: "unknown"}
    free = replica_set.access_control is False
    return Check(
        says="permission to change the replica set",
        ok=replica_set.operable is True,
        value=answers[replica_set.operable] + (", access control is off" if free else ""),
        limit="yes" if free else "yes, through a [replica_set.operator] user as `config roles` prints it",
    )


def configuration_right_checks(replica_set: ReplicaSet) -> tuple[Check, ...]:
    """A failed check if the operator's user may change the state of members, but not the configuration."""
    if replica_set.configurable or not replica_set.operable:
        return ()
    return (
        Check(
            says="permission to change the configuration",
            ok=False,
            value="no",
            limit="yes",
            fix="`watchkeeper config roles --use administrator` prints the missing permissions",
        ),
    )


def answers_check(member: Member, states: Sequence[MemberState]) -> Check:
    """The member answered recently and is in one of these states."""
    why = f": {member.reason}" if member.reason else ""
    wanted = " or ".join(states)
    return Check(
        says=f"state of {member.name}",
        ok=member.health is Health.UP and fresh(member.age_s) and member.state in states,
        value=f"{member.health}, {member.state}, {seen(member.age_s)}{why}",
        limit=f"up, {wanted}, seen within {FRESH_S:g} s",
    )


def voters_check(before: int, after: int) -> Check:
    """A warning for an even number of voters, which tolerates no more failures than one voter less."""
    return Check(
        says="number of voters afterwards",
        ok=after % 2 == 1,
        value=f"{after}, {arithmetic(after)}; now {before}, {arithmetic(before)}",
        limit="odd, as an even number tolerates no more failures than one less",
        warns=True,
    )


def arithmetic(voters: int) -> str:
    """`majority 3, tolerates 1`."""
    majority = voters // 2 + 1
    return f"majority {majority}, tolerates {max(0, voters - majority)}"


def with_even_warning(impact: Impact, voters: int) -> Impact:
    """The impact with a warning for an even number of voters, and then at least DEGRADED."""
    if voters % 2:
        return impact
    grade = Grade.DEGRADED if impact.grade is Grade.SAFE else impact.grade
    return replace(impact, grade=grade, says=f"{impact.says}; {voters} voters is an even number: {arithmetic(voters)}")


def primary_check(replica_set: ReplicaSet, target: str = "") -> Check:
    """Exactly one member accepts writes, seen recently; it is `target`, if given."""
    writable = [m.name for m in replica_set.members if m.writable and m.health is Health.UP]
    primary = replica_set.primary
    if replica_set.has_primary is False:
        found = "none, no member accepts writes"
    elif primary is None:
        found = f"unknown, {why_unknown(replica_set)}"
    else:
        found = f"{join_names(writable)}, {seen(primary.age_s)}"
    right = primary is not None and target in ("", primary.name, primary.address)
    return Check(
        says="Primary",
        ok=right and primary is not None and len(writable) == 1 and fresh(primary.age_s),
        value=found,
        limit=f"{target or 'one member'}, seen within {FRESH_S:g} s",
    )


def quorum_check(replica_set: ReplicaSet) -> Check:
    """A majority of votes is up, as elections and reconfigurations need it."""
    votes = sum(m.voting and m.up and fresh(m.age_s) for m in replica_set.members)
    return Check(
        says="votes up",
        ok=replica_set.majority > 0 and votes >= replica_set.majority,
        value=f"{votes} of {replica_set.votes}, seen within {FRESH_S:g} s",
        limit=f"at least {replica_set.majority}",
    )


def _agreement_check(replica_set: ReplicaSet) -> Check:
    held = {m.name: m.config_version for m in replica_set.members if m.configured and m.health is Health.UP}
    others = {name: version for name, version in held.items() if version != replica_set.config_version}
    return Check(
        says="configuration version of the members",
        ok=bool(held) and not others,
        value=", ".join(f"{version} on {name}" for name, version in others.items())
        or f"{replica_set.config_version} on {count(len(held), 'member')}",
        limit=f"{replica_set.config_version} on every member that answers",
    )
