"""The elections that a plan causes. A member with a high priority never calls one of its own, unless that is asked for.

1. Before such a member steps down, stops or starts, it gets the priority of the next Primary. MongoDB calls an election
   only for a higher one. Unlike a freeze, that survives a restart. Unlike priority 0, the member can still take over.
2. When it works again after a stop, it gets its priority back, and the Primary steps down in its favour. The
   step-down of a drill is followed by that at once.
3. If the replica set cannot be reconfigured now, the plan names the election. A step-down is then not safe, because the
   Primary would not stay moved.

Example: db1 has priority 2. `restart db1` lowers it to 1, steps down, restarts db1, restores the 2, and hands back.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.base.values.caveat import Caveat, CaveatCode
from console.base.values.text import join_names
from console.change.actions.members import configuration as members
from console.change.journal.record import format_user_at_host
from console.change.operations.members.election_proofs import PrimaryCanStepDown
from console.change.operations.members.handover import make_hand_back_steps
from console.change.operations.members.keep_away import MEANWHILE, NO, YES, get_keep_away_mode
from console.change.values.action import ParameterValue
from console.change.values.operation import list_lasting_freezes
from console.change.values.plan import Plan, Step, make_wait_step
from console.cluster.fault_tolerance.impact import RiskKind
from console.cluster.prediction import replace_member
from console.cluster.replication.arbiters import is_stopped_beside_arbiter
from console.cluster.replication.quorum import measure_quorum
from console.cluster.replication.successors import find_preferred_member, list_electable_members
from console.cluster.snapshot import Health, Member, ReplicaSet, Snapshot

PlanDrafter = Callable[[Snapshot, str, Mapping[str, ParameterValue]], Plan]
CATCH_UP_TIMEOUT_S = 300.0
"""How long a hand-back waits for its member to have the newest writes."""


def plan_elections(draft_plan: PlanDrafter, *, ends_stop: bool = False) -> PlanDrafter:
    """The drafter with the rules of this module, for an action that steps a member down, stops it or starts it.

    With `ends_stop`, its plans also restore the priority that an earlier `stop` has lowered.
    """
    return partial(_draft_with_elections, draft_plan, ends_stop=ends_stop)


def _draft_with_elections(
    draft_plan: PlanDrafter,
    snapshot: Snapshot,
    target: str,
    parameters: Mapping[str, ParameterValue],
    *,
    ends_stop: bool,
) -> Plan:
    plan = draft_plan(snapshot, target, parameters)
    member = snapshot.find_member(plan.target or target) or snapshot.find_member_of_service(target)
    if member is None or not member.configured:
        return plan
    mode = get_keep_away_mode(parameters)
    next_primary = _predict_elections(snapshot, plan).replica_set.primary
    outranks = next_primary is not None and member.priority > next_primary.priority
    obstacle = _find_reconfiguration_obstacle(snapshot)
    if next_primary and outranks and mode != NO and _interrupts_member(plan):
        if not obstacle:
            # A later reconfiguration in the plan must expect the lowered priority.
            lowered = replace_member(snapshot, member.name, priority=next_primary.priority)
            plan = replace(plan, steps=draft_plan(lowered, target, parameters).steps)
            plan = _add_priority_step(plan, snapshot, member, next_primary.priority)
        elif any(step.op.moves_primary for step in plan.steps):
            harm = f"{member.name} will call an election, because its priority cannot be lowered ({obstacle})"
            plan = plan.add_risk(RiskKind.CLIENT_HARM, harm)
    if mode != YES and not obstacle:
        plan = _restore_priority(plan, snapshot, member, ends_stop=ends_stop)
    return replace(plan, notes=(*plan.notes, *_describe_elections(plan, snapshot, member, mode)))


def _interrupts_member(plan: Plan) -> bool:
    return any(map(_is_interruption, plan.steps))


def _is_interruption(step: Step) -> bool:
    return step.op.causes_election or bool(step.op.stopped_service or step.op.started_service)


def _find_reconfiguration_obstacle(snapshot: Snapshot) -> str | None:
    """Why no priority can be changed and recorded now; None if one can."""
    if failed := [check for check in members.check_reconfig(snapshot.replica_set) if not check.ok]:
        return failed[0].describe() or None
    # A start gives the priority back only when its member has caught up.
    can_write = measure_quorum(snapshot.replica_set).can_write or is_stopped_beside_arbiter(snapshot)
    if not can_write:
        return "writes are not acknowledged"
    return snapshot.lease_error or None


def _predict_elections(snapshot: Snapshot, plan: Plan) -> Snapshot:
    """The cluster after the step-downs and the reconfigurations of the plan, with its target running."""
    for step in plan.steps:
        if step.op.causes_election:
            snapshot = step.op.predict_snapshot(snapshot)
    return snapshot


def _add_priority_step(plan: Plan, snapshot: Snapshot, member: Member, priority: float) -> Plan:
    """The plan with a step that lowers the priority of the member (rule 1).

    The priority is lowered first, so that a failure has cost no election. A repair continues after one.
    """
    first = next(index for index, step in enumerate(plan.steps) if _is_interruption(step))
    description = f"lower the priority of {member.name} from {member.priority:g} to {priority:g}"
    step = replace(members.make_priority_step(description, snapshot, member, priority), keeps_away=True)
    if plan.steps[first].op.started_service:
        step = replace(step, failure_warning=f"{member.name} may call an election")
    return replace(plan, steps=(*plan.steps[:first], step, *plan.steps[first:]))


def _restore_priority(plan: Plan, snapshot: Snapshot, member: Member, *, ends_stop: bool) -> Plan:
    """The plan with steps that restore the priority which it, or the stop before this start, has lowered (rule 2)."""
    hold = snapshot.find_priority_hold(member.name)
    if ends_stop and hold and hold.ends_with_start:
        owner = "" if hold.owner == format_user_at_host() else hold.owner
        plan = replace(plan, overridden_hold_owner=owner)
        return add_hand_back(plan, snapshot, member.name, hold.original_priority)
    is_lowered = any(step.keeps_away for step in plan.steps)
    is_started = any(step.op.started_service for step in plan.steps)
    stays_stopped = any(step.op.stopped_service for step in plan.steps) and not is_started
    return add_hand_back(plan, snapshot, member.name, member.priority) if is_lowered and not stays_stopped else plan


def add_hand_back(plan: Plan, snapshot: Snapshot, name: str, priority: float) -> Plan:
    """The plan with last steps that give a member this priority, and the Primary if that is the highest."""
    later = _predict_elections(snapshot, plan)
    member = members.find_member(later, name)
    primary = later.replica_set.primary
    before = members.get_member_configs(later)
    after = members.replace_member_config(before, member.address, priority=priority)
    expected = f"{name} has priority {priority:g}"
    steps = [members.make_reconfig_step(f"give {name} priority {priority:g}", expected, before, after)]
    rivals = (other for other in list_electable_members(later.replica_set) if other is not member)
    if primary and primary is not member and all(other.priority < priority for other in (primary, *rivals)):
        wait = make_wait_step(f"wait until {name} can take over", PrimaryCanStepDown(name), CATCH_UP_TIMEOUT_S)
        steps = [wait, *steps, *make_hand_back_steps(later.replica_set, primary, name)]
    return replace(plan, steps=(*plan.steps, *(replace(step, hands_back=True) for step in steps)))


def announce_takeover(snapshot: Snapshot, member: Member, event: str) -> Iterator[str]:
    """Yield the note that this member becomes Primary after the event, if it has a higher priority than the Primary.

    If no Primary is known, any member that this console cannot read may be the Primary.
    """
    replica_set = snapshot.replica_set
    unread = [other for other in replica_set.members if other.configured and other.health is Health.UNKNOWN]
    possible_primaries = [replica_set.primary] if replica_set.primary else unread
    if outranked := [other.name for other in possible_primaries if 0 < other.priority < member.priority]:
        reason = f"{member.name} has a higher priority than {join_names(outranked)}"
        yield Caveat(f"{reason}: it becomes Primary by an election after {event}.", CaveatCode.ELECTION)


def _describe_elections(plan: Plan, snapshot: Snapshot, member: Member, mode: ParameterValue) -> Iterator[str]:
    """The number of elections, and each one that is no step-down of the target."""
    if not _interrupts_member(plan):
        return
    later = _predict_elections(snapshot, plan).replica_set
    preferred = find_preferred_member(later) or _find_returning_member(later, member.name)
    step_downs = sum(step.op.moves_primary for step in plan.steps)
    stops = any(step.op.stopped_service for step in plan.steps)
    if not (step_downs or stops):
        yield from announce_takeover(snapshot, next(m for m in later.members if m.name == member.name), "the start")
        return
    if preferred and preferred.name == member.name:
        takeover = f"{member.name} becomes Primary again after {'its start' if stops else _describe_period(plan)}"
        risk = f"Its return can pause writes for {snapshot.replica_set.election_timeout_s:g} s."
        text = f"With priority {member.priority:g}, {takeover}. {risk}"
        yield from (_describe_count(step_downs + 1), Abridged(text, f"{takeover}.", code=CaveatCode.ELECTION))
    elif preferred and step_downs:
        text = f"{preferred.name} has priority {preferred.priority:g}: it becomes Primary as soon as it can be elected."
        yield from (_describe_count(step_downs + 1), Caveat(text, CaveatCode.ELECTION))
    else:
        yield _describe_count(step_downs)
    if any(step.keeps_away for step in plan.steps) and plan.steps == plan.main_steps:
        command = "start" if mode == MEANWHILE else "unfreeze"
        yield f"`{command} {member.name}` restores its priority, and makes it Primary again."


def _describe_period(plan: Plan) -> str:
    return f"{max(list_lasting_freezes(step.op for step in plan.steps).values())} s"


def _find_returning_member(replica_set: ReplicaSet, name: str) -> Member | None:
    """Return the named member if it has a higher priority than the Primary.

    A member that cannot be elected now, for example because it hangs, takes over once it has been restarted.
    """
    primary = replica_set.primary
    return next((m for m in replica_set.members if primary and m.name == name and m.priority > primary.priority), None)


def _describe_count(count: int) -> str:
    return Abridged(f"Expected elections: {count}.", str(count), label="elections")
