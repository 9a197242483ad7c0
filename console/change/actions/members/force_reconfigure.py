"""force-reconfigure: continue with the remaining members after the loss of a majority. Data may be lost.

That is a majority of the votes, or of the data: a Primary that an arbiter has elected accepts no other reconfiguration.
"""

from collections.abc import Iterator, Mapping
from functools import reduce

from msgspec.structs import replace

from console.base.values.freshness import MAX_OBSERVATION_AGE_S, describe_age, is_fresh
from console.base.values.text import join_names
from console.change.actions.members import configuration as members
from console.change.operations.members.configuration_proofs import HasReplicaSetConfig
from console.change.operations.members.fixes import UNREAD_FIX
from console.change.operations.members.member_state import check_backup_lock, check_member_state, check_primary
from console.change.operations.members.operations import ForceReconfigure
from console.change.values.action import Action, ParameterValue
from console.change.values.plan import Check, Plan, Step
from console.cluster.configuration import MemberConfigs
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.findings.replica_set import find_peers_that_reach_member
from console.cluster.prediction import simulate_member_removed
from console.cluster.replication.reachability import is_seen_up
from console.cluster.replication.write_concern import needs_forced_reconfiguration
from console.cluster.snapshot import Health, Member, MemberState, ReplicaSet, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import Reconfigures

ELECTION_TIMEOUT_S = 60.0
"""The time limit for an election among the remaining members: an election timeout and a second attempt."""


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan one forced reconfiguration on the target that keeps every member that answers. It cannot be rolled back."""
    survivor = members.find_member(snapshot, target)
    before = members.get_member_configs(snapshot)
    lost = [m for m in snapshot.replica_set.members if m.configured and not is_seen_up(m)]
    lost_names = join_names(member.name for member in lost)
    removed = {member.address for member in lost}
    after = tuple(member for member in before if member.address not in removed)
    predicted = reduce(simulate_member_removed, (member.name for member in lost), snapshot)
    kept = [m.name for m in snapshot.replica_set.members if m.configured and m.address not in removed]
    keeps_primary = bool(lost) and needs_forced_reconfiguration(snapshot.replica_set)
    loss = f"writes that only {lost_names} had are lost"
    return Plan(
        title=f"Force {snapshot.replica_set.name} to continue with only {join_names(kept)}",
        checks=(
            _check_survivor(survivor, snapshot.replica_set),
            members.check_operator_privileges(snapshot.replica_set),
            *members.check_reconfig_permission(snapshot.replica_set),
            *(() if keeps_primary else _check_majority_is_lost(snapshot.replica_set, lost)),
            *_check_lost_members(snapshot, lost),
            _check_electable(after),
            *check_backup_lock(survivor),
            *members.check_election_possible(predicted.replica_set),
            *members.check_write_concern(snapshot.replica_set, after, forced=True),
        ),
        steps=(_make_step(survivor, lost_names, before, after),),
        risks=(Risk(RiskKind.DATA_LOSS, loss if keeps_primary else f"{loss}, including majority writes"),),
        state_fingerprint=(
            *members.make_state_fingerprint(snapshot),
            *((f"{m.name} answers", "yes" if is_seen_up(m) else "no") for m in snapshot.replica_set.members),
        ),
        notes=tuple(_list_notes(lost_names, keeps_primary=keeps_primary)),
    )


def _make_step(survivor: Member, lost_names: str, before: MemberConfigs, after: MemberConfigs) -> Step:
    expected = f"there is a Primary, and no reachable member has {lost_names} in its configuration"
    return Step(
        description=f"force a configuration without {lost_names} on {survivor.name}",
        op=ForceReconfigure(survivor.address, before, after),
        proof=HasReplicaSetConfig(expected, after, needs_primary=True),
        undo_note="to bring lost members back, empty their data directories and add them again",
        timeout_s=ELECTION_TIMEOUT_S,
    )


def _check_survivor(survivor: Member, replica_set: ReplicaSet) -> Check:
    if needs_forced_reconfiguration(replica_set):
        return check_primary(replica_set, survivor.name)
    check = check_member_state(survivor, (MemberState.SECONDARY,))
    return replace(check, ok=check.ok and survivor.data_bearing)


def _check_majority_is_lost(replica_set: ReplicaSet, lost: list[Member]) -> tuple[Check, ...]:
    votes = sum(m.voting and is_seen_up(m) for m in replica_set.members)
    writable = [m.name for m in replica_set.members if m.writable]
    return (
        Check(
            name="votes that answer",
            ok=votes < replica_set.majority and bool(lost),
            actual=f"{votes} of {replica_set.votes}",
            expected=f"fewer than {replica_set.majority}",
            fix="with a majority no force is needed: use `remove-member`",
        ),
        Check(
            name="Primary",
            ok=not writable,
            actual=join_names(writable),
            expected="none",
            fix="use `remove-member`, or wait until the Primary has stepped down",
        ),
    )


def _check_lost_members(snapshot: Snapshot, lost: list[Member]) -> tuple[Check, ...]:
    # A member without recent data does not count as lost: it might answer.
    outdated = [m.name for m in lost if not is_fresh(m.age_s)]
    reached_by = {m.name: join_names(peers) for m in lost if (peers := find_peers_that_reach_member(snapshot, m))}
    return (
        Check(
            name="lost members",
            ok=not outdated,
            actual="; ".join(f"{m.name}: {m.reason or m.health}, {describe_age(m.age_s)}" for m in lost) or "none",
            expected=f"no answer, checked within {MAX_OBSERVATION_AGE_S:g} s",
            fix=UNREAD_FIX,
        ),
        Check(
            name="lost members that other members can reach",
            ok=not reached_by,
            actual="; ".join(f"{name}, reached by {peers}" for name, peers in reached_by.items()) or "none",
            expected="none",
            fix="only this console has lost the connection; `watchkeeper config test` shows why",
        ),
        Check(
            name="lost members that may still be running",
            ok=all(m.health is Health.DOWN for m in lost),
            actual=join_names(m.name for m in lost if m.health is not Health.DOWN),
            expected="none",
            fix="make sure on each host that mongod is stopped",
            is_warning_only=True,
        ),
    )


def _check_electable(after: MemberConfigs) -> Check:
    electable = [member.address for member in after if member.votes and member.priority > 0 and not member.arbiter]
    return Check(
        name="remaining members that can become Primary",
        ok=bool(electable),
        actual=join_names(electable),
        expected="at least 1, with a vote and a priority above 0",
        fix="start a lost member that can become Primary",
    )


def _list_notes(lost_names: str, *, keeps_primary: bool) -> Iterator[str]:
    if not keeps_primary:
        yield (
            f"If {lost_names} are still running where this console cannot reach them, they may have their own Primary, "
            "and both sides would accept writes. Make sure that they are stopped."
        )
    yield f"Do not simply restart {lost_names}: empty each data directory first, then use `add-secondary`."


def _list_targets(snapshot: Snapshot) -> tuple[str, ...]:
    """The members that can be forced; none while no force is needed."""
    replica_set = snapshot.replica_set
    if needs_forced_reconfiguration(replica_set):
        return members.list_primary(snapshot)
    if replica_set.primary or sum(m.voting and is_seen_up(m) for m in replica_set.members) >= replica_set.majority:
        return ()
    return tuple(m.name for m in replica_set.members if m.configured and is_seen_up(m) and m.data_bearing)


ACTION = Action(
    name="force-reconfigure",
    description="Continue with the remaining members after the loss of a majority; data may be lost",
    tier="replica_set",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=None,
    capabilities=(Reconfigures,),
    list_targets=_list_targets,
    is_destructive=True,
    repairs_replica_set=True,
)
