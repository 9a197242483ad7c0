"""The elections that a plan causes, and `--keep-away`, which saves the one that priorities would add.

The member gets the priority of the next Primary, because MongoDB calls an election only for a higher one. Unlike a
freeze, that survives a restart. Unlike priority 0, the member can still take over if the Primary fails.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial

from msgspec.structs import replace

from console.change.actions.members import configuration as members
from console.change.operations.members.keep_away import is_keep_away_requested
from console.change.values.action import ParameterValue
from console.change.values.plan import Plan
from console.cluster.prediction import replace_member
from console.cluster.replication.successors import find_preferred_member
from console.cluster.snapshot import Health, Member, ReplicaSet, Snapshot
from console.cluster.text import join_names
from console.values.abridged import Abridged
from console.values.caveat import Caveat, CaveatCode

PlanDrafter = Callable[[Snapshot, str, Mapping[str, ParameterValue]], Plan]


def plan_elections(draft_plan: PlanDrafter) -> PlanDrafter:
    """For an action that steps a member down or stops it: apply `--keep-away`, and give the number of elections."""
    return partial(_draft_with_elections, draft_plan)


def _draft_with_elections(
    draft_plan: PlanDrafter, snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]
) -> Plan:
    plan = draft_plan(snapshot, target, parameters)
    member = snapshot.find_member(plan.target or target)
    if member is None or not any(step.op.moves_primary or step.op.stopped_service for step in plan.steps):
        return plan
    next_primary = _predict_handover(snapshot, plan).primary
    if next_primary is None:
        return plan
    if is_keep_away_requested(parameters) and member.priority > next_primary.priority:
        # A later reconfiguration in the plan must expect the lowered priority.
        lowered = replace_member(snapshot, member.name, priority=next_primary.priority)
        plan = replace(plan, steps=draft_plan(lowered, target, parameters).steps)
        plan = _add_priority_step(plan, snapshot, member, next_primary.priority)
    return replace(plan, notes=(*plan.notes, *_describe_elections(plan, snapshot, member, parameters)))


def _predict_handover(snapshot: Snapshot, plan: Plan) -> ReplicaSet:
    """The replica set after the step-down and the reconfigurations of the plan, with its target running."""
    for step in plan.steps:
        if step.op.causes_election:
            snapshot = step.op.predict_snapshot(snapshot)
    return snapshot.replica_set


def _add_priority_step(plan: Plan, snapshot: Snapshot, member: Member, priority: float) -> Plan:
    """The priority is lowered before the handover, so that a failure to lower it has cost no election."""
    first = next(index for index, step in enumerate(plan.steps) if step.op.causes_election or step.op.stopped_service)
    description = f"lower the priority of {member.name} from {member.priority:g} to {priority:g}"
    step = members.make_priority_step(description, snapshot, member, priority)
    names = {check.name for check in plan.checks}
    checks = (check for check in members.check_reconfig(snapshot.replica_set) if check.name not in names)
    return replace(
        plan,
        checks=(*plan.checks, *checks),
        steps=(*plan.steps[:first], step, *plan.steps[first:]),
        notes=(*plan.notes, f"{member.name} keeps priority {priority:g} until `unfreeze {member.name}`."),
    )


def announce_takeover(snapshot: Snapshot, member: Member, event: str) -> Iterator[str]:
    """For each plan after which this member can be elected again.

    If no Primary is known, any member that this console cannot read may be the Primary.
    """
    replica_set = snapshot.replica_set
    unread = [other for other in replica_set.members if other.configured and other.health is Health.UNKNOWN]
    possible_primaries = [replica_set.primary] if replica_set.primary else unread
    if outranked := [other.name for other in possible_primaries if 0 < other.priority < member.priority]:
        reason = f"{member.name} has a higher priority than {join_names(outranked)}"
        yield Caveat(f"{reason}: it becomes Primary by an election after {event}.", CaveatCode.ELECTION)


def _describe_elections(
    plan: Plan, snapshot: Snapshot, member: Member, parameters: Mapping[str, ParameterValue]
) -> tuple[str, ...]:
    later = _predict_handover(snapshot, plan)
    preferred = find_preferred_member(later) or _find_returning_member(later, member.name)
    step_downs = sum(step.op.moves_primary for step in plan.steps)
    if preferred and preferred.name == member.name:
        stops = any(step.op.stopped_service for step in plan.steps)
        when = "its start" if stops else f"{parameters['period']} s"
        takeover = f"{member.name} becomes Primary again after {when}"
        fix = "`--keep-away yes` prevents that."
        risk = f"Its return can pause writes for {snapshot.replica_set.election_timeout_s:g} s."
        text = f"With priority {member.priority:g}, {takeover}. {risk} {fix}"
        note = Abridged(text, f"{takeover}. {fix}", code=CaveatCode.ELECTION)
        return _describe_count(step_downs + 1), note
    if preferred and step_downs:
        reason = f"{preferred.name} has priority {preferred.priority:g}"
        text = f"{reason}: it becomes Primary as soon as it can be elected."
        return _describe_count(step_downs + 1), Caveat(text, CaveatCode.ELECTION)
    return (_describe_count(step_downs),)


def _find_returning_member(replica_set: ReplicaSet, name: str) -> Member | None:
    """A member that cannot be elected now, for example because it hangs, takes over once it has been restarted."""
    primary = replica_set.primary
    return next((m for m in replica_set.members if primary and m.name == name and m.priority > primary.priority), None)


def _describe_count(count: int) -> str:
    return Abridged(f"Expected elections: {count}.", str(count), label="elections")
