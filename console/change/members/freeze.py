"""freeze and unfreeze: prevent a secondary from seeking election for some time."""

from collections.abc import Mapping

from console.change.members import configuration as members
from console.change.members.configuration_proofs import StaysSecondary
from console.change.members.operations import Freeze
from console.change.model.action import Action, Parameter, Value
from console.change.model.plan import Plan, Step
from console.cluster.analysis.whatif import impact, with_priority
from console.cluster.base.duration import Duration
from console.cluster.snapshot import MemberState, Snapshot

PARAMETERS = (
    Parameter(
        name="seconds",
        kind=Duration,
        default=120,
        says="How long the member does not seek election",
        least=2,
        most=86400,
    ),
)


def plan_freeze(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """One command; its answer is the proof, because a freeze cannot be read back."""
    seconds = int(parameters["seconds"])
    return _plan(
        snapshot,
        target,
        parameters,
        seconds,
        notes=(
            f"The freeze ends after {seconds} s, or when the member restarts. A freeze cannot be read back: the only "
            "evidence is MongoDB's answer, which is recorded in the journal.",
            "A longer freeze that is already active stays active.",
        ),
    )


def plan_unfreeze(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """One command; whether the member is frozen cannot be read back."""
    note = "Whether the member is frozen cannot be read back. If it is not, this changes nothing."
    return _plan(snapshot, target, parameters, 0, notes=(note,))


def _plan(
    snapshot: Snapshot, target: str, parameters: Mapping[str, Value], seconds: int, notes: tuple[str, ...]
) -> Plan:
    member = members.find(snapshot, target)
    verb = "freeze" if seconds else "unfreeze"
    does = (
        f"prevent {member.name} from seeking election for {seconds} s"
        if seconds
        else f"let {member.name} seek election again"
    )
    then = with_priority(snapshot, member.name, 0) if seconds else snapshot
    return Plan(
        action=verb,
        target=target,
        parameters=parameters,
        title=f"{verb.capitalize()} {member.name}" + (f" for {seconds} s" if seconds else ""),
        cluster=snapshot.cluster,
        checks=(
            members.answers_check(member, (MemberState.SECONDARY,)),
            members.operator_check(snapshot.replica_set),
        ),
        steps=(
            Step(
                does=does,
                op=Freeze(member.address, seconds),
                proof=StaysSecondary(member.name),
                undo=Freeze(member.address, 0) if seconds else None,
                undo_says="end the freeze"
                if seconds
                else "the remaining time of the freeze is unknown; freeze it again if needed",
            ),
        ),
        impact=impact(snapshot, then, tier="replica_set"),
        fingerprint=((f"{member.name} state", str(member.state)),),
        notes=notes,
    )


FREEZE = Action(
    name="freeze",
    does="Prevent a secondary from seeking election for some time",
    tier="replica_set",
    plan=plan_freeze,
    parameters=PARAMETERS,
    targets=members.secondaries,
)
UNFREEZE = Action(
    name="unfreeze",
    does="Let a frozen secondary seek election again",
    tier="replica_set",
    plan=plan_unfreeze,
    targets=members.secondaries,
)
