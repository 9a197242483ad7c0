"""The steps that move the Primary to another member, and those that hand it back."""

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.change.operations.members.configuration_proofs import StaysSecondary
from console.change.operations.members.election_proofs import HasNewPrimary, PrimaryCanStepDown
from console.change.operations.members.operations import Freeze, StepDown
from console.change.values.operation import Wait
from console.change.values.plan import Plan, Step
from console.cluster.snapshot import Health, Member, MemberState, ReplicaSet, Snapshot
from console.watch.instances.plugin_instances import PluginInstances

ELECTION_TIMEOUT_S = 30.0
"""The time limit for a new Primary: without a handover, an election starts after its timeout (default 10 s)."""
DEFAULT_PERIOD_S = 60
"""How long the old Primary does not seek election, unless a later step ends that time."""
DEFAULT_CATCH_UP_S = 10


def make_step_down_step(
    replica_set: ReplicaSet,
    primary: Member,
    expected_successor: str,
    *,
    chosen: str = "",
    period_s: int = DEFAULT_PERIOD_S,
    catch_up_s: int = DEFAULT_CATCH_UP_S,
) -> Step:
    """The step in which the Primary steps down. It is proved by any new Primary, or only by the `chosen` one."""
    return Step(
        description=Abridged(f"ask {primary.name} to step down and hand over", f"ask {primary.name} to step down"),
        op=StepDown(
            address=primary.address,
            step_down_period_s=period_s,
            catch_up_timeout_s=catch_up_s,
            term=primary.term or 0,
            sync_source_overrides=_plan_sync_sources(replica_set, primary, expected_successor),
        ),
        # Without writes the lag can look high for a moment: check it again right before the command.
        precondition=PrimaryCanStepDown(chosen),
        proof=HasNewPrimary(old_primary=primary.name, term=primary.term or 0, successor=chosen),
        undo_note="only a new step-down moves the Primary back",
        timeout_s=ELECTION_TIMEOUT_S + catch_up_s,
    )


def make_period_end_step(old_primary: Member) -> Step:
    """The step that lets the old Primary be elected again, so that it can take over if its successor fails."""
    name = old_primary.name
    return Step(
        description=f"let {name} seek election again",
        op=Freeze(old_primary.address, 0),
        proof=StaysSecondary(name),
        undo=Wait(),
        undo_note=f"{name} can still be elected",
        failure_warning=f"{name} cannot be elected for up to {DEFAULT_PERIOD_S} s",
    )


def make_hand_back_steps(replica_set: ReplicaSet, primary: Member, name: str) -> tuple[Step, ...]:
    """The step-down in favour of a member that has got the highest priority.

    Without it, the member calls an election while the Primary still accepts writes. If one arrives during the vote, the
    member loses, and there is no Primary for an election timeout. A step-down pauses the writes first.
    """
    step_down = make_step_down_step(replica_set, primary, name, chosen=name)
    steps = replace(step_down, description=f"hand the Primary over to {name}"), make_period_end_step(primary)
    return tuple(replace(step, hands_back=True) for step in steps)


def adopt_present_primary(plan: Plan, snapshot: Snapshot, plugins: PluginInstances) -> Plan:
    """The plan whose hand-back asks the present Primary to step down. A plan can only guess who wins an election."""
    primary = snapshot.replica_set.primary
    for index, step in enumerate(plan.steps):
        successor = step.proof.successor if step.hands_back and isinstance(step.proof, HasNewPrimary) else ""
        if successor and primary and primary.name != successor:
            steps = make_hand_back_steps(snapshot.replica_set, primary, successor)
            with_commands = (replace(each, command=each.op.format_command(plugins)) for each in steps)
            return replace(plan, steps=(*plan.steps[:index], *with_commands))
    return plan


def describe_later_hand_back(priority_step: Step, snapshot: Snapshot) -> str:
    """The sentence with the command that does what a hand-back with this step has not done."""
    assert priority_step.op.configuration_change
    _, after = priority_step.op.configuration_change
    [address] = priority_step.op.list_reconfigured_members()
    member = snapshot.find_member(address)
    name = member.name if member else address
    if snapshot.find_priority_hold(name):
        return f"To do that later, run `unfreeze {name}`"
    priority = next(config.priority for config in after if config.address == address)
    return f"To do that later, run `set-priority {name} --priority {priority:g}`"


def _plan_sync_sources(replica_set: ReplicaSet, primary: Member, successor_name: str) -> tuple[tuple[str, str], ...]:
    """Return (member, sync source) for the handover: the successor follows the Primary, and the others follow it.

    The current sync sources are ignored: they can change at any time, and the plan would change with them.
    """
    successor = next((member for member in replica_set.members if member.name == successor_name), None)
    if successor is None:
        return ()
    followers = tuple(
        (member.address, successor.address)
        for member in replica_set.members
        if member.health is Health.UP
        and member.state is MemberState.SECONDARY
        and member.voting
        and not member.delay_s
        and not member.backup_lock
        and member is not successor
    )
    return ((successor.address, primary.address), *followers) if followers else ()
