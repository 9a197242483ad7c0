"""set-priority: change which member is preferred as Primary, and give or remove the vote that this needs."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.base.values.caveat import Caveat, CaveatCode
from console.change.actions.members import configuration as members
from console.change.actions.members import step_down
from console.change.actions.members.remove_member import check_remaining
from console.change.actions.members.votes import check_can_vote, check_voter_limit, make_vote_steps
from console.change.journal.record import format_user_at_host
from console.change.operations.members.stop_checks import mark_outdated_members_unknown
from console.change.values.action import (
    Action,
    CurrentParameterValue,
    CurrentParameterValues,
    Parameter,
    ParameterValue,
    ReverseAction,
)
from console.change.values.plan import Check, Plan, PlanError, merge_checks
from console.cluster.replication.successors import find_preferred_member, list_electable_members
from console.cluster.snapshot import Member, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import Reconfigures

KEEP = "keep"
REMOVE = "remove"
PARAMETERS = (
    Parameter(
        name="priority",
        value_type=float,
        default=1.0,
        description="Priority; 0: never Primary. The up-to-date member with the highest priority is preferred",
        minimum=0,
        maximum=1000,
    ),
    Parameter(
        name="vote",
        value_type=str,
        default=KEEP,
        description="Keep or remove the vote of a member with priority 0. A priority above 0 always gives a vote",
        choices=(KEEP, REMOVE),
        is_rare=True,
        omit_default_from_plan=True,
    ),
)


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan the reconfiguration, and a step-down if another member than the Primary then has the highest priority."""
    member = members.find_member(snapshot, target)
    priority = float(parameters["priority"])
    removes_vote = parameters.get("vote") == REMOVE
    if removes_vote and priority:
        raise PlanError("a member without a vote must have priority 0; give --priority 0", parameter="vote")
    if removes_vote and member.votes:
        plan = _plan_vote_removal(snapshot, member)
    elif priority and not member.votes:
        plan = _plan_new_vote(snapshot, member, priority)
    else:
        plan = _plan_priority(snapshot, member, priority)
    plan = replace(
        plan,
        checks=(*plan.checks, *_check_priority(snapshot, member, priority)),
        state_fingerprint=members.make_state_fingerprint(snapshot),
        notes=_describe_takeover(snapshot, member, priority),
    )
    if plan.steps and (handover := _plan_handover(plan.steps[-1].op.predict_snapshot(snapshot))):
        checks = tuple(merge_checks(plan.checks, handover.checks))
        plan = replace(plan, checks=checks, steps=(*plan.steps, *handover.steps), notes=handover.notes)
    hold = snapshot.find_priority_hold(member.name)
    if hold is None or not plan.steps:
        return plan
    return replace(
        plan,
        notes=(f"This ends the hold of {member.name}: {hold.describe()}", *plan.notes),
        overridden_hold_owner="" if hold.owner == format_user_at_host() else hold.owner,
    )


def _plan_priority(snapshot: Snapshot, member: Member, priority: float) -> Plan:
    title = f"set the priority of {member.name} to {priority:g} (now {member.priority:g})"
    after = members.replace_member_config(members.get_member_configs(snapshot), member.address, priority=priority)
    return Plan(
        title=f"Set the priority of {member.name} to {priority:g}",
        checks=members.check_reconfig(snapshot.replica_set, after),
        steps=() if member.priority == priority else (members.make_priority_step(title, snapshot, member, priority),),
    )


def _plan_new_vote(snapshot: Snapshot, member: Member, priority: float) -> Plan:
    """Plan to give the member a vote with its priority, because MongoDB lets only a voter have a priority above 0."""
    replica_set = snapshot.replica_set
    before = members.get_member_configs(snapshot)
    after = members.replace_member_config(before, member.address, votes=1, priority=priority)
    return Plan(
        title=f"Give {member.name} a vote and priority {priority:g}",
        checks=(
            *members.check_reconfig(replica_set, after),
            check_can_vote(snapshot, member),
            check_voter_limit(after),
            members.check_voter_count_is_odd(replica_set.votes, replica_set.votes + 1),
        ),
        steps=make_vote_steps(member.name, member.address, before, priority, replica_set.term),
        risks=members.list_even_voter_risks(replica_set.votes + 1),
    )


def _plan_vote_removal(snapshot: Snapshot, member: Member) -> Plan:
    """Plan to take the vote and the priority from a member. Raises PlanError for an arbiter."""
    if member.arbiter:
        raise PlanError(f"{member.name} is an arbiter, which always has a vote. Run `remove-member {member.name}`")
    replica_set = snapshot.replica_set
    before = members.get_member_configs(snapshot)
    after = members.replace_member_config(before, member.address, votes=0, priority=0.0)
    title = f"remove the vote of {member.name}"
    step = members.make_reconfig_step(title, f"{member.name} has no vote", before, after, term=replica_set.term)
    predicted = mark_outdated_members_unknown(step.op.predict_snapshot(snapshot))
    return Plan(
        title=f"Remove the vote of {member.name}",
        checks=(
            *members.check_reconfig(replica_set, after),
            *check_remaining(predicted, member, replica_set.primary),
            members.check_voter_count_is_odd(replica_set.votes, replica_set.votes - 1),
        ),
        steps=(step,),
        risks=members.list_even_voter_risks(replica_set.votes - 1),
    )


def _plan_handover(snapshot: Snapshot) -> Plan | None:
    """The step-down in favour of the member with the highest priority; None if there is none that can take over now.

    Without it, that member calls an election of its own, which does not wait for long writes.
    """
    preferred = find_preferred_member(snapshot.replica_set)
    if preferred is None:
        return None
    handover = step_down.ACTION.make_plan(snapshot, "", {"to": preferred.name})
    return None if handover.blocking_checks else handover


def read_current_values(snapshot: Snapshot, target: str, _: Mapping[str, ParameterValue]) -> CurrentParameterValues:
    """Return the member's priority, with that of the Primary in the hint."""
    member = members.find_member(snapshot, target)
    primary = snapshot.replica_set.primary
    if primary is None or primary is member:
        hint = "above 0, up to 1000"
    else:
        hint = f"0 (never Primary) to 1000; {primary.name} has {primary.priority:g}"
    return {"priority": CurrentParameterValue(value=member.priority, range_hint=hint)}


def _check_priority(snapshot: Snapshot, member: Member, priority: float) -> tuple[Check, ...]:
    is_primary = member is snapshot.replica_set.primary
    kinds = (("hidden", member.hidden), ("arbiter", member.arbiter))
    special = [kind for kind, applies in (*kinds, ("delayed", member.delay_s > 0)) if applies]
    return (
        Check(
            name=f"type of {member.name}",
            ok=priority == 0 or not special,
            actual=", ".join(special) or "full member",
            expected="full member",
            fix="any other must have priority 0: choose another member",
        ),
        Check(
            name="priority of the Primary afterwards",
            ok=not (is_primary and priority == 0),
            actual=f"{priority:g}" if is_primary else "unchanged",
            expected="above 0",
            fix=f"for 0 run `step-down {member.name}` first" if is_primary else "",
        ),
    )


def _describe_later_takeover(snapshot: Snapshot, primary: Member, member: Member, priority: float) -> tuple[str, ...]:
    """Return a note if the highest priority is that of a member that cannot be elected now, such as one that starts."""
    priorities = {m.name: m.priority for m in snapshot.replica_set.members if m.configured} | {member.name: priority}
    best = max(priorities, key=lambda name: (priorities[name], name == primary.name))
    if best == primary.name:
        return ()
    note = f"{best} has priority {priorities[best]:g}: it becomes Primary as soon as it can be elected."
    return (Caveat(note, CaveatCode.ELECTION),)


def _describe_takeover(snapshot: Snapshot, member: Member, priority: float) -> tuple[str, ...]:
    """Return a note that names the next Primary, if the new priority leads to an election."""
    primary = snapshot.replica_set.primary
    if primary is None:
        return ()
    priorities = {m.name: priority if m is member else m.priority for m in list_electable_members(snapshot.replica_set)}
    best = max(priorities, key=lambda name: (priorities[name], name == primary.name), default=primary.name)
    if best == primary.name:
        return _describe_later_takeover(snapshot, primary, member, priority)
    note = (
        f"{best} will then have a higher priority than the Primary, {primary.name}. It calls an election and takes "
        f"over {snapshot.replica_set.election_timeout_s:g} s or more after the change; requests may fail meanwhile."
    )
    return (Caveat(note, CaveatCode.ELECTION),)


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    member = before.find_member(plan.target)
    if member is None:
        return None
    parameters: dict[str, ParameterValue] = {"priority": member.priority}
    if not member.votes:
        parameters["vote"] = REMOVE
    return ReverseAction(action=plan.action, target=plan.target, parameters=tuple(parameters.items()))


ACTION = Action(
    name="set-priority",
    description="Set the election priority of a member",
    tier="replica_set",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=_find_reversal,
    capabilities=(Reconfigures,),
    parameters=PARAMETERS,
    read_current_values=read_current_values,
    list_targets=members.list_member_names,
)
