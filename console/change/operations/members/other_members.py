"""Brings the configurations in a plan up to date: others may change them while its run waits for a copy of data."""

from msgspec.structs import replace

from console.change.operations.members.configuration_proofs import HasReplicaSetConfig
from console.change.operations.members.operations import Reconfigure
from console.change.values.plan import Plan, Step
from console.cluster.configuration import MemberConfigs, difference, list_member_configs
from console.cluster.snapshot import Snapshot
from console.watch.instances.plugin_instances import PluginInstances


def adopt_other_members(plan: Plan, snapshot: Snapshot, plugins: PluginInstances, *, has_waited: bool = False) -> Plan:
    """Return the plan with the same changes of its own member, among the other members as they are now.

    The plan changes only if it waits for a copy, and once that member has joined.

    Each operation is still refused if the configuration changes between this read and its command.
    `has_waited`: the run has met a copy, which its plan need not have foreseen.
    """
    member = snapshot.find_member(plan.target)
    if not ((has_waited or plan.waits_for_copy) and member and member.configured):
        return plan
    current = list_member_configs(snapshot.replica_set)
    return replace(plan, steps=tuple(_update_step(step, current, plugins) for step in plan.steps))


def describe_foreign_change(step: Step, snapshot: Snapshot) -> str | None:
    """How the configuration is neither that before this step nor that after it; None if it is one of them."""
    current = list_member_configs(snapshot.replica_set)
    if not isinstance(step.op, Reconfigure) or not difference(step.op.after, current):
        return None
    mismatch = difference(step.op.before, current)
    return f"the configuration was changed during the wait: {mismatch}" if mismatch else None


def _update_step(step: Step, current: MemberConfigs, plugins: PluginInstances) -> Step:
    """Return a step of `make_reconfig_step` with the other members as they are now.

    Its rollback is best effort, and the proof of that compares only its own member.
    """
    if not (isinstance(step.op, Reconfigure) and isinstance(step.proof, HasReplicaSetConfig)):
        return step
    own = step.op.list_reconfigured_members()
    others = tuple(config for config in current if config.address not in own)
    before = (*others, *(config for config in step.op.before if config.address in own))
    after = (*others, *(config for config in step.op.after if config.address in own))
    if not difference(step.op.before, before):
        return step
    op = replace(step.op, before=before, after=after)
    return replace(
        step,
        op=op,
        command=op.format_command(plugins),
        proof=replace(step.proof, members=after),
        undo=Reconfigure(after, before, best_effort=True),
    )
