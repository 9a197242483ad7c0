"""Brings the plan of an interrupted run up to date before it is resumed or rolled back."""

from contextlib import suppress
from typing import Any

from msgspec.structs import replace

from console.change.operations.members.other_members import adopt_other_members
from console.change.operations.pools.proofs import HasAdminState
from console.change.operations.pools.skipped_balancers import (
    drop_balancers,
    find_down_balancers,
    find_unreachable_balancers,
    list_used_balancers,
)
from console.change.operations.pools.unreachable_balancers import warn_of_unreachable_balancer
from console.change.planning.draft import add_remarks
from console.change.planning.grading import grade_new_risks
from console.change.planning.rules.skipped_balancers import describe_skipped_balancers
from console.change.values.operation import Wait
from console.change.values.plan import Plan, Step, merge_checks
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.services import is_service_stopped, list_service_peers
from console.ports.protocols import Refused
from console.watch.instances.plugin_instances import PluginInstances


def adapt_stored_plan(plan: Plan, snapshot: Snapshot, plugins: PluginInstances) -> Plan:
    """The plan for the load balancers that are up now, and for the other members as they are now."""
    adapted = _drop_lost_balancers(adopt_other_members(plan, snapshot, plugins), snapshot, plugins)
    return grade_new_risks(adapted, plan)


def _drop_lost_balancers(plan: Plan, snapshot: Snapshot, plugins: PluginInstances) -> Plan:
    """The plan of an interrupted run without the load balancers that have been lost since it was made."""
    used = set(list_used_balancers(plan.steps))
    target = snapshot.find_node(plan.target)
    peers = list_service_peers(snapshot.nodes, plan.target)
    if target and peers and plan.effect.stops_service and is_service_stopped(snapshot.nodes, target):
        used -= {node.name for node in (target, *peers)}  # they are not lost, but start with their service
    down = tuple(name for name in find_down_balancers(snapshot) if name in used)
    lost = [balancer for balancer in find_unreachable_balancers(snapshot) if balancer.name in used - {plan.target}]
    if not down and not lost:
        return plan
    unreachable = tuple(balancer.name for balancer in lost)
    still_skipped = HasAdminState((), down_balancers=down, unreachable_balancers=unreachable)
    steps = tuple(_adapt_step(step, (*down, *unreachable), still_skipped, plugins) for step in plan.steps)
    checks = merge_checks(plan.checks, map(warn_of_unreachable_balancer, lost))
    remarks = list(describe_skipped_balancers(plan.target, down, unreachable))
    return add_remarks(replace(plan, steps=steps, checks=tuple(checks)), remarks)


def _adapt_step(step: Step, skipped: tuple[str, ...], still_skipped: HasAdminState, plugins: PluginInstances) -> Step:
    def adapt(part: Any, substitute: object) -> Any:
        return drop_balancers(part, skipped, substitute)

    operation = adapt(step.op, Wait())
    text = step.command
    with suppress(Refused):  # the step reports it when it is sent
        text = text if operation == step.op else operation.format_command(plugins)
    return replace(
        step,
        op=operation,
        proof=adapt(step.proof, still_skipped),
        precondition=adapt(step.precondition, still_skipped),
        undo=adapt(step.undo, Wait()),
        undo_proof=adapt(step.undo_proof, still_skipped),
        end_sessions_operation=adapt(step.end_sessions_operation, None),
        command=text,
    )
