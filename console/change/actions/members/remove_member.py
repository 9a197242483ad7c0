"""remove-member: remove a member from the replica set; it keeps its data, and another may get its vote."""

from collections.abc import Iterator, Mapping
from itertools import islice, takewhile
from math import inf

from msgspec.structs import replace

from console.change.actions.members import configuration as members
from console.change.actions.members.member_settings import (
    choose_parameters_like,
    find_present_settings,
    restore_held_priority,
)
from console.change.actions.members.votes import MAX_VOTERS, check_can_vote, list_possible_voters, make_vote_steps
from console.change.operations.members.configuration_proofs import MemberRemoved
from console.change.operations.members.fixes import suggest_more_members, suggest_set_fix
from console.change.operations.members.long_reads import LONG_READS_PARAMETER
from console.change.operations.members.long_writes import DEADLINE_PARAMETER
from console.change.operations.members.member_state import HEALTHY_STATES
from console.change.operations.members.stop_checks import check_writes_without_member, mark_outdated_members_unknown
from console.change.values.action import Action, Parameter, ParameterValue, ReverseAction
from console.change.values.plan import Check, Plan, PlanError, Step
from console.cluster.configuration import MemberConfigs, to_member_config
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.prediction import simulate_member_removed
from console.cluster.replication.successors import can_become_primary, list_electable_members
from console.cluster.replication.write_concern import needs_forced_reconfiguration
from console.cluster.snapshot import Member, ReplicaSet, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import Reconfigures

NOBODY = "none"


def _propose_heir(snapshot: Snapshot, target: str) -> str:
    """The member that gets the vote. Of an even number of voters, the remaining ones are as safe without it."""
    member = snapshot.find_member(target)
    if member is None or not member.voting or snapshot.replica_set.votes % 2 == 0:
        return NOBODY
    return next(iter(list_possible_voters(snapshot)), NOBODY)


HEIR_PARAMETER = Parameter(
    name="vote-to",
    value_type=str,
    default=NOBODY,
    description="Member that gets the removed member's vote, or `none`. By default, the number of voters stays odd",
    hint="a member without a vote, or none",
    applies_to=lambda snapshot, target: bool(keep_other_votes(snapshot)),
    propose_value=_propose_heir,
    is_rare=True,
)


def keep_other_votes(snapshot: Snapshot) -> dict[str, ParameterValue]:
    """The options for a removal whose vote must not pass to another member; empty if all members have one."""
    has_non_voter = any(member.configured and not member.votes for member in snapshot.replica_set.members)
    return {HEIR_PARAMETER.name: NOBODY} if has_non_voter else {}


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan one reconfiguration, and another if the vote passes on. The rollback restores the previous settings."""
    member = members.find_member(snapshot, target)
    heir = _find_heir(snapshot, member, str(parameters[HEIR_PARAMETER.name]))
    replica_set = snapshot.replica_set
    steps = _make_steps(snapshot, member, heir)
    configurations = [change[1] for step in steps if (change := step.op.configuration_change)]
    predicted = snapshot
    for step in takewhile(lambda step: not isinstance(step.proof, MemberRemoved), steps):
        predicted = step.op.predict_snapshot(predicted)
    predicted = simulate_member_removed(predicted, member.name)
    votes = sum(config.votes for config in configurations[-1]) if heir else predicted.replica_set.votes
    concern_checks = (check for after in configurations for check in members.check_write_concern(replica_set, after))
    return Plan(
        title=f"Remove {member.name} from the replica set" + (f", and pass its vote to {heir.name}" if heir else ""),
        checks=(
            _check_not_primary(member),
            *members.check_reconfig(replica_set),
            *islice(concern_checks, 1),
            *_check_config_is_committed(replica_set),
            *([check_can_vote(snapshot, heir)] if heir else ()),
            *check_remaining(mark_outdated_members_unknown(predicted), member, replica_set.primary),
            *((members.check_voter_count_is_odd(replica_set.votes, votes),) if member.voting else ()),
        ),
        steps=steps,
        risks=members.list_even_voter_risks(votes) if member.voting else (),
        state_fingerprint=members.make_state_fingerprint(snapshot),
        notes=(
            *([f"{member.name} keeps running with its data but no longer serves clients."] if member.up else ()),
            f"Clients with {member.name} in their connection string use the other members; remove it there too.",
        ),
    )


def _find_heir(snapshot: Snapshot, member: Member, name: str) -> Member | None:
    """Return the member that is to get the vote; None if there is to be none. Raises PlanError."""
    if name == NOBODY:
        return None
    if not member.votes:
        raise PlanError(f"{member.name} has no vote to pass on; leave this option out", parameter=HEIR_PARAMETER.name)
    return members.find_member(snapshot, name)


def _make_steps(snapshot: Snapshot, member: Member, heir: Member | None) -> tuple[Step, ...]:
    """Return the steps that remove the member, and pass its vote to the heir, if there is one.

    MongoDB changes one vote at a time. The heir gets its vote first, so that the set is never weaker than before.

    A member that does not work leaves first: it adds nothing, and majority writes may be waiting for it.
    """
    before = members.get_member_configs(snapshot)
    replica_set = snapshot.replica_set
    term = replica_set.term
    if heir is None:
        return (_make_removal_step(member, before, term),)
    # With a higher priority than the Primary's, the heir would call an election.
    own_priority = restore_held_priority(snapshot, to_member_config(member)).priority
    priority = min(own_priority, replica_set.primary.priority if replica_set.primary else inf)
    is_working = member.up and member.state in HEALTHY_STATES and not member.too_stale
    if is_working and replica_set.votes < MAX_VOTERS:
        with_heir = members.replace_member_config(before, heir.address, votes=1, priority=priority)
        vote_steps = make_vote_steps(heir.name, heir.address, before, priority, term)
        return *vote_steps, _make_removal_step(member, with_heir, None)
    remaining = tuple(config for config in before if config.address != member.address)
    return _make_removal_step(member, before, term), *make_vote_steps(heir.name, heir.address, remaining, priority)


def _make_removal_step(member: Member, before: MemberConfigs, term: int | None) -> Step:
    after = tuple(config for config in before if config.address != member.address)
    proof = MemberRemoved(member.name, member.address, after)
    return members.make_reconfig_step(
        f"remove {member.name} ({member.address})", "", before, after, term=term, proof=proof
    )


def _check_not_primary(member: Member) -> Check:
    is_primary = member.writable
    return Check(
        name=f"state of {member.name}",
        ok=not is_primary,
        actual="PRIMARY" if is_primary else str(member.state),
        expected="not PRIMARY",
        fix=f"run `step-down {member.name}` first" if is_primary else "",
    )


def _check_config_is_committed(replica_set: ReplicaSet) -> Iterator[Check]:
    if (primary := replica_set.primary) and needs_forced_reconfiguration(replica_set):
        yield Check(
            name=f"majority writes since the election of {primary.name}",
            ok=False,
            actual="none, so MongoDB accepts only a forced configuration",
            expected="at least 1",
            fix=f"start the lost member, or remove it for good with `force-reconfigure {primary.name}`",
        )


def check_remaining(after: Snapshot, member: Member, primary: Member | None) -> tuple[Check, ...]:
    """The checks that the replica set works without the vote of this member."""
    remaining = measure_redundancy(after)
    current = primary.name if primary else ""
    others = [m.name for m in list_electable_members(after.replica_set) if m.name != current]
    return (
        Check(
            name=f"votes up without {member.name}",
            ok=remaining.votes_up >= remaining.majority,
            actual=f"{remaining.votes_up} of {after.replica_set.votes}",
            expected=f"at least {remaining.majority}",
            fix=suggest_more_members(after.replica_set),
        ),
        Check(
            name=f"voting members with data up without {member.name}",
            ok=remaining.data_voters_up >= remaining.write_majority,
            actual=str(remaining.data_voters_up),
            expected=f"at least {remaining.write_majority}",
            fix=suggest_more_members(after.replica_set),
        ),
        *check_writes_without_member(member, after.replica_set),
        *members.check_election_possible(after.replica_set),
        Check(
            name="other members that can become Primary",
            ok=bool(others) or not can_become_primary(member),
            actual=", ".join(others) or "none",
            expected=f"at least 1, unless {member.name} cannot become Primary either",
            fix=suggest_set_fix(after.replica_set, otherwise="add a member, or give another one a priority above 0"),
        ),
    )


def _check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """Return the checks of a new plan for what is left: the removal, the vote, or both."""
    member = snapshot.find_member(plan.target)
    heir = snapshot.find_member(str(plan.parameters.get(HEIR_PARAMETER.name, NOBODY)))
    if heir and not (member and member.configured):
        return *members.check_reconfig(snapshot.replica_set), *([] if heir.votes else [check_can_vote(snapshot, heir)])
    done = {HEIR_PARAMETER.name: NOBODY} if heir is None or heir.votes else {}
    return ACTION.make_plan(snapshot, plan.target, {**plan.parameters, **done}).checks


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction:
    settings = find_present_settings(before, plan.target)
    if settings and plan.parameters.get(HEIR_PARAMETER.name, NOBODY) != NOBODY:
        settings = replace(settings, votes=0)  # the heir keeps the vote, and the voters stay odd
    parameters = choose_parameters_like(settings) if settings else {}
    return ReverseAction(action="add-secondary", target=plan.target, parameters=tuple(parameters.items()))


ACTION = Action(
    name="remove-member",
    description="Remove a member from the replica set",
    tier="replica_set",
    effect=Effect.REMOVE,
    draft_plan=make_plan,
    find_reversal=_find_reversal,
    capabilities=(Reconfigures,),
    check_resume=_check_resume,
    parameters=(HEIR_PARAMETER, LONG_READS_PARAMETER, DEADLINE_PARAMETER),
    list_targets=members.list_secondaries,
    is_destructive=True,
)
