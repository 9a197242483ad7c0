"""stop and restart: take a node out of service and stop it; a restart puts it back, a stop waits for `start`."""

from collections.abc import Mapping

from msgspec.structs import replace

from console.base.values.text import join_names
from console.change.actions.balancers.handover import make_address_release_steps
from console.change.actions.members.elections import plan_elections
from console.change.actions.nodes import service
from console.change.actions.nodes.checks import check_resume, check_stop
from console.change.operations.balancers.checks import check_handover
from console.change.operations.nodes.node_state import is_down
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.values.action import Action, ParameterValue, ReverseAction
from console.change.values.plan import Plan, PlannedHold, merge_checks
from console.change.values.pool_change import join_changes
from console.cluster.snapshot import Admin, ServiceState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.machines import find_shared_machine
from console.cluster.snapshot.services import is_service_stopped, list_service_nodes

STOP_ABSENCE_S = 3600.0
"""The absence that a stop assumes. It has no end, so the oplog must last for the usual work, such as a patch."""
STOP_PARAMETERS = tuple(
    replace(parameter, default=STOP_ABSENCE_S) if parameter is service.ABSENCE_PARAMETER else parameter
    for parameter in service.PARAMETERS
)


def plan_stop(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Drain the server or step down the Primary, then stop the service; nothing if it is stopped already."""
    roles = service.find_node_components(snapshot, target)
    stopped = is_service_stopped(snapshot.nodes, roles.node)
    held = any(hold.target == target and not hold.stopped for hold in snapshot.holds)  # for another reason, which stays
    checks = () if stopped else check_stop(snapshot, roles, parameters)
    withdrawals = {} if stopped else service.draft_withdrawals(snapshot, roles, parameters)
    change = join_changes(*withdrawals.values())
    steps = () if stopped else service.make_stop_steps(snapshot, roles, withdrawals)
    own = roles.failover
    if stopped and own and own.is_known and not own.is_stopped_and_disabled:  # a reboot would bring clients
        checks = check_handover(snapshot, own)
        steps = make_address_release_steps(snapshot, own)
    notes = (*service.list_plan_notes(snapshot, roles), f"It stays out of service until `start {target}`.")
    notes += _describe_other_roles(snapshot, target)
    needs_hold = bool(steps) and not held
    return Plan(
        title=f"Stop {target}",
        checks=tuple(merge_checks(checks, change.checks)),
        steps=steps,
        risks=(*service.list_stop_risks(snapshot, roles), *change.risks),
        state_fingerprint=service.make_state_fingerprint(snapshot, roles),
        notes=notes,
        hold=PlannedHold(admin_state=Admin.MAINT, service_stopped=True) if needs_hold else None,
    )


def plan_restart(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Drain the server or step down the Primary, then stop, start, verify, and put back into service."""
    roles = service.find_node_components(snapshot, target)
    return Plan(
        title=f"Restart {target}",
        checks=check_stop(snapshot, roles, parameters),
        steps=service.make_restart_steps(snapshot, roles, parameters),
        risks=service.list_stop_risks(snapshot, roles),
        state_fingerprint=service.make_state_fingerprint(snapshot, roles),
        notes=service.list_plan_notes(snapshot, roles),
    )


def _describe_other_roles(snapshot: Snapshot, target: str) -> tuple[str, ...]:
    """Return a note on the nodes that keep running on the same machine, because a reboot often follows a stop."""
    machine = find_shared_machine(snapshot.nodes, target)
    stopped = list_service_nodes(snapshot.nodes, target)
    others = (node.name for node in machine.nodes if node.name not in stopped) if machine else ()
    if running := [name for name in others if not is_down(snapshot, name)]:
        return (f"This does not stop {join_names(running)} on the same machine: do not reboot it yet.",)
    return ()


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    node = before.find_node(plan.target)
    server = before.find_app_server(plan.target)
    was_stopped = node is not None and node.service_state is ServiceState.STOPPED
    # `start` makes a server ready, so it only reverses a stop of a server that was ready.
    if was_stopped or (server and not server.admin_states <= {Admin.READY}):
        return None
    return ReverseAction(action="start", target=plan.target)


STOP_ACTION = Action(
    name="stop",
    description="Take a node out of service and stop its service, for example to install a patch",
    tier="node",
    effect=Effect.STOP,
    draft_plan=plan_elections(plan_stop),
    changes_pools=True,
    find_reversal=_find_reversal,
    check_resume=check_resume,
    parameters=(*STOP_PARAMETERS, PERSIST_PARAMETER),
    list_targets=service.list_targets,
)
RESTART_ACTION = Action(
    name="restart",
    description="Take a node out of service, restart its service, and put it back",
    tier="node",
    effect=Effect.RESTART,
    draft_plan=plan_elections(plan_restart),
    changes_pools=True,
    find_reversal=None,
    check_resume=check_resume,
    parameters=service.PARAMETERS,
    list_targets=service.list_targets,
)
