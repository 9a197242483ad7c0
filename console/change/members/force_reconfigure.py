"""force-reconfigure: continue with the remaining members after the loss of a majority. Data may be lost."""

from collections.abc import Mapping
from functools import reduce

from msgspec.structs import replace

from console.change.members import configuration as members
from console.change.members.configuration_proofs import ConfigurationIs
from console.change.members.operations import ForceReconfigure
from console.change.model.action import Action, Value
from console.change.model.plan import Check, Plan, Step
from console.cluster.analysis.whatif import Grade, Impact, impact, member_removed
from console.cluster.base.freshness import FRESH_S, fresh, seen
from console.cluster.configuration import Lines
from console.cluster.diagnoses.replica_set import seen_up_by
from console.cluster.snapshot import Health, Member, MemberState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.text import join_names
from console.ports.protocols import Reconfigures

ELECTED_S = 60.0
"""The time limit for an election among the remaining members: an election timeout and a second attempt."""


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """One forced reconfiguration on the target that keeps every member that answers. It cannot be rolled back."""
    survivor, before = members.find(snapshot, target), members.lines(snapshot)
    lost = [m for m in snapshot.replica_set.members if m.configured and not _answers(m)]
    gone = {member.address for member in lost}
    after = tuple(line for line in before if line.address not in gone)
    then = reduce(member_removed, (member.name for member in lost), snapshot)
    return Plan(
        title=f"Force {snapshot.replica_set.name} to continue with only {join_names(_kept(snapshot, gone))}",
        checks=(
            _survivor_check(survivor),
            members.operator_check(snapshot.replica_set),
            *members.configuration_right_checks(snapshot.replica_set),
            *_lost_checks(snapshot, lost),
            _able_check(after),
            *members.check_backup_lock(survivor),
            *members.check_election(then.replica_set),
            *members.write_concern_checks(snapshot.replica_set, after, forced=True),
        ),
        steps=(_step(survivor, lost, before, after),),
        impact=_impact(snapshot, then, lost),
        fingerprint=(
            *members.fingerprint(snapshot),
            *((f"{m.name} answers", "yes" if _answers(m) else "no") for m in snapshot.replica_set.members),
        ),
        notes=_notes(lost),
    )


def _step(survivor: Member, lost: list[Member], before: Lines, after: Lines) -> Step:
    names = join_names(member.name for member in lost)
    return Step(
        does=f"force a configuration without {names} on {survivor.name}",
        op=ForceReconfigure(survivor.address, before, after),
        proof=ConfigurationIs(
            f"there is a Primary, and no reachable member has {names} in its configuration", after, led=True
        ),
        undo_says="to bring lost members back, empty their data directories and add them again",
        patience_s=ELECTED_S,
    )


def _answers(member: Member) -> bool:
    return member.health is Health.UP and fresh(member.age_s)


def _kept(snapshot: Snapshot, gone: set[str]) -> list[str]:
    return [m.name for m in snapshot.replica_set.members if m.configured and m.address not in gone]


def _survivor_check(survivor: Member) -> Check:
    found = members.answers_check(survivor, (MemberState.SECONDARY,))
    return replace(found, ok=found.ok and survivor.data_bearing)


def _lost_checks(snapshot: Snapshot, lost: list[Member]) -> tuple[Check, ...]:
    replica_set = snapshot.replica_set
    votes = sum(m.voting and _answers(m) for m in replica_set.members)
    writable = [m.name for m in replica_set.members if m.writable]
    # A member without recent data does not count as lost: it might answer.
    outdated = [m.name for m in lost if not fresh(m.age_s)]
    elsewhere = {m.name: join_names(peers) for m in lost if (peers := seen_up_by(snapshot, m))}
    return (
        Check(
            says="votes that answer",
            ok=votes < replica_set.majority and bool(lost),
            value=f"{votes} of {replica_set.votes}",
            limit=f"fewer than {replica_set.majority}",
            fix="with a majority no force is needed",
        ),
        Check(says="Primary", ok=not writable, value=join_names(writable), limit="none"),
        Check(
            says="lost members",
            ok=not outdated,
            value="; ".join(f"{m.name}: {m.reason or m.health}, {seen(m.age_s)}" for m in lost) or "none",
            limit=f"no answer, checked within {FRESH_S:g} s",
        ),
        Check(
            says="lost members that other members can reach",
            ok=not elsewhere,
            value="; ".join(f"{name}, reached by {peers}" for name, peers in elsewhere.items()) or "none",
            limit="none",
            fix="otherwise only this console has lost the connection",
        ),
        Check(
            says="lost members that may still be running",
            ok=all(m.health is Health.DOWN for m in lost),
            value=join_names(m.name for m in lost if m.health is not Health.DOWN),
            limit="none",
            fix="make sure on each host that mongod is stopped",
            warns=True,
        ),
    )


def _able_check(after: Lines) -> Check:
    able = [line.address for line in after if line.votes and line.priority > 0 and not line.arbiter]
    return Check(
        says="remaining members that can become Primary",
        ok=bool(able),
        value=join_names(able),
        limit="at least 1, with a vote and a priority above 0",
    )


def _impact(snapshot: Snapshot, then: Snapshot, lost: list[Member]) -> Impact:
    weighed = impact(snapshot, then, tier="replica_set")
    names = join_names(member.name for member in lost)
    says = f"writes that only {names} had are lost, including majority writes; {weighed.says}"
    return replace(weighed, grade=Grade.UNSAFE, says=says)


def _notes(lost: list[Member]) -> tuple[str, ...]:
    names = join_names(member.name for member in lost)
    return (
        f"Writes that had reached only {names} are lost, even if they were acknowledged by a majority: they are "
        "rolled back, not merged.",
        f"If {names} are still running where this console cannot reach them, they may have their own Primary, and "
        "both sides would accept writes. Make sure that they are stopped.",
        f"Do not simply restart {names}: empty each data directory first, then use `add-secondary`.",
    )


def _targets(snapshot: Snapshot) -> tuple[str, ...]:
    """The members that can be forced; none while a majority answers."""
    replica_set = snapshot.replica_set
    if replica_set.primary or sum(m.voting and _answers(m) for m in replica_set.members) >= replica_set.majority:
        return ()
    return tuple(m.name for m in replica_set.members if m.configured and _answers(m) and m.data_bearing)


ACTION = Action(
    name="force-reconfigure",
    does="Continue with the remaining members after the loss of a majority; data may be lost",
    tier="replica_set",
    effect=Effect.OTHER,
    draft=plan,
    reverse=None,
    capabilities=(Reconfigures,),
    targets=_targets,
    drastic=True,
    repairs=True,
)
