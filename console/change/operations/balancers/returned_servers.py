"""Keeps the recovery of a run from taking a server out again that an operator has returned since the run began.

A load balancer gets the states of its peer when the step is sent. If that peer cannot be read, it gets those that were
stored with the plan, which may be old by then.

Example: `start lb1` fails because app1 is in maintenance, and the machine of lb2 and app2 has lost power. After
`ready app1`, the resume must leave app1 in service.
"""

from collections.abc import Collection, Iterator
from typing import Any

from msgspec.structs import replace

from console.change.operations.balancers.config_lines import ConfigLinesRestored, RestoreConfigLines
from console.change.operations.balancers.operations import RestorePools, StartOrStopFailoverService
from console.change.operations.balancers.proofs import PoolsRestored
from console.change.values.plan import Plan, Step
from console.cluster.snapshot import Admin, Snapshot
from console.watch.instances.plugin_instances import PluginInstances


def restores_pools(plan: Plan) -> bool:
    return any(
        isinstance(step.proof, PoolsRestored | ConfigLinesRestored) or step.op.moves_virtual_address
        for step in plan.steps
    )


def keep_servers_in_service(
    plan: Plan, returned: Collection[str], snapshot: Snapshot, plugins: PluginInstances
) -> Plan:
    """Return the plan whose restores leave the returned servers in service, except those with a hold again."""
    names = set(_list_names_in_backends([name for name in returned if not snapshot.find_hold(name)], snapshot))
    steps = tuple(_update_step(step, names, plugins) for step in plan.steps)
    return plan if steps == plan.steps else replace(plan, steps=steps)


def _list_names_in_backends(names: Collection[str], snapshot: Snapshot) -> Iterator[str]:
    for server in filter(None, map(snapshot.find_app_server, names)):
        yield server.name
        yield from (entry.server for entry in server.entries)


def _update_step(step: Step, names: Collection[str], plugins: PluginInstances) -> Step:
    operation = _drop_servers(step.op, names)
    return replace(
        step,
        op=operation,
        proof=_drop_servers(step.proof, names),
        precondition=_drop_servers(step.precondition, names),
        undo=_drop_servers(step.undo, names),
        command=step.command if operation == step.op else operation.format_command(plugins),
    )


def _drop_servers(part: Any, names: Collection[str]) -> Any:
    """Return an operation or a proof that no longer keeps these servers out of service.

    `ready` sets no weight, so a server with the weight 0 keeps it.
    """
    match part:
        case RestorePools(disabled_servers=servers):
            kept = (entry for entry in servers if entry.server not in names or entry.admin_state is Admin.READY)
            return replace(part, disabled_servers=tuple(kept))
        case PoolsRestored() | RestoreConfigLines() | ConfigLinesRestored():
            return replace(part, restore_operation=_drop_servers(part.restore_operation, names))
        case StartOrStopFailoverService():
            return replace(part, pool_restore=_drop_servers(part.pool_restore, names))
    return part
