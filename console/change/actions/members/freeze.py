"""freeze and unfreeze: prevent a secondary from seeking election for some time, and end that or `--keep-away`."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.base.values.duration import Duration
from console.change.actions.members import configuration as members
from console.change.actions.members import set_priority
from console.change.operations.members.configuration_proofs import StaysSecondary
from console.change.operations.members.member_state import check_member_state
from console.change.operations.members.operations import Freeze
from console.change.values.action import Action, Parameter, ParameterValue, make_reversal_finder
from console.change.values.plan import Plan, Step
from console.cluster.snapshot import MemberState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import Freezes

PARAMETERS = (
    Parameter(
        name="seconds",
        value_type=Duration,
        default=120,
        description="How long the member does not seek election",
        minimum=2,
        maximum=86400,
    ),
)


def plan_unfreeze(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """End a freeze, and restore the priority of a member that is kept away; only a secondary can be frozen."""
    member = members.find_member(snapshot, target)
    unfreeze = _plan_end_of_freeze(snapshot, target)
    hold = snapshot.find_priority_hold(member.name)
    if hold is None:
        return unfreeze
    # The priority comes second: with it, the member may become Primary, which refuses the other command.
    first_steps = () if unfreeze.blocking_checks else unfreeze.steps
    for step in first_steps:
        snapshot = step.op.predict_snapshot(snapshot)
    restore = set_priority.make_plan(snapshot, target, {"priority": hold.original_priority})
    return replace(restore, title=f"Restore the priority of {member.name}", steps=(*first_steps, *restore.steps))


def _list_unfreeze_targets(snapshot: Snapshot) -> tuple[str, ...]:
    return *members.list_secondaries(snapshot), *filter(snapshot.find_priority_hold, members.list_primary(snapshot))


def _plan_end_of_freeze(snapshot: Snapshot, target: str) -> Plan:
    """Plan the command that ends a freeze. Its answer is the proof, because a freeze cannot be read back."""
    member = members.find_member(snapshot, target)
    step = Step(
        description=f"let {member.name} seek election again",
        op=Freeze(member.address, 0),
        proof=StaysSecondary(member.name),
        undo_note="the remaining time of the freeze is unknown; freeze it again if needed",
    )
    return Plan(
        title=f"Unfreeze {member.name}",
        checks=(
            check_member_state(member, (MemberState.SECONDARY,)),
            members.check_operator_privileges(snapshot.replica_set),
        ),
        steps=(step,),
        state_fingerprint=((f"{member.name} state", str(member.state)),),
        notes=("Whether the member is frozen cannot be read back. If it is not, this changes nothing.",),
    )


def plan_freeze(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan a freeze, with the checks and the proof of an unfreeze, whose command is its rollback."""
    member = members.find_member(snapshot, target)
    seconds = int(parameters["seconds"])
    unfreeze = _plan_end_of_freeze(snapshot, target)
    [step] = unfreeze.steps
    title = f"prevent {member.name} from seeking election for {seconds} s"
    step = replace(step, description=title, op=Freeze(member.address, seconds), undo=step.op)
    return replace(
        unfreeze,
        title=f"Freeze {member.name} for {seconds} s",
        steps=(replace(step, undo_note="end the freeze"),),
        notes=(
            f"The freeze ends after {seconds} s, or when the member restarts. A freeze cannot be read back: the only "
            "evidence is MongoDB's answer, which is recorded in the journal.",
            "A longer freeze that is already active stays active.",
        ),
    )


FREEZE_ACTION = Action(
    name="freeze",
    description="Prevent a secondary from seeking election for some time",
    tier="replica_set",
    effect=Effect.FREEZE,
    draft_plan=plan_freeze,
    find_reversal=make_reversal_finder("unfreeze"),
    capabilities=(Freezes,),
    parameters=PARAMETERS,
    list_targets=members.list_secondaries,
)
UNFREEZE_ACTION = Action(
    name="unfreeze",
    description="Let a frozen or kept-away member seek election again",
    tier="replica_set",
    effect=Effect.UNFREEZE,
    draft_plan=plan_unfreeze,
    find_reversal=None,
    capabilities=(Freezes,),
    list_targets=_list_unfreeze_targets,
    would_repair_target=lambda snapshot, target: snapshot.find_priority_hold(target) is not None,
)
