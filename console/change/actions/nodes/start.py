"""start: start the service of a node, wait until it works, and put a stopped server back into service."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.base.values.caveat import Caveat, CaveatCode
from console.base.values.text import join_names, pluralize
from console.change.actions.balancers.handover import add_steps_around_start
from console.change.actions.members.elections import plan_elections
from console.change.actions.nodes.checks import check_service
from console.change.actions.nodes.service import can_redirect_traffic
from console.change.actions.nodes.start_checks import NodeToStart, check_start, find_node_to_start
from console.change.actions.pools import servers as pool
from console.change.actions.pools.checks import check_backends, check_health
from console.change.actions.pools.pool_change import Ready, draft_pool_change
from console.change.actions.pools.slots import make_slot_step
from console.change.operations.balancers.proofs import BalancerUp
from console.change.operations.members.keep_away import MEANWHILE_PARAMETER
from console.change.operations.nodes.node_state import is_down
from console.change.operations.nodes.proofs import HasServiceState, MemberRejoined, ServerHealthy
from console.change.operations.nodes.service_steps import START_TIMEOUT_S, make_start_step
from console.change.operations.pools.operations import to_backend_server
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.values.action import Action, ParameterValue, ReverseAction, make_deadline_parameters
from console.change.values.operation import Wait
from console.change.values.plan import Check, Plan, PlannedHold, Step, make_wait_step, merge_checks
from console.change.values.pool_change import PoolChange, join_changes
from console.change.values.proof import Proof
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.prediction import simulate_node_started, simulate_server_ready
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Admin, ServiceState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.services import list_service_peers

CHOICES_ON_TIMEOUT = ("wait", "extend", "undo")
"""The possible actions if the node does not work at the deadline."""

PARAMETERS = make_deadline_parameters(
    300.0,
    "How long to wait until the started node works",
    "the node does not work",
    CHOICES_ON_TIMEOUT,
)


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Start the service, wait until the node works, and end the hold of a stop."""
    roles = find_node_to_start(snapshot, target)
    plan = _plan_node(snapshot, roles, parameters)
    peers = list_service_peers(snapshot.nodes, target)
    if peers:
        plan = replace(plan, steps=tuple(map(_keep_service_running, plan.steps)))
    # Its stop has taken its peers out too. One with a hold of its own waits for its own `start` or `ready`.
    hold = snapshot.find_hold(target)
    returning = [peer.name for peer in peers if hold and hold.stop and not snapshot.find_hold(peer.name)]
    for name in returning:
        plan = _return_server(snapshot, plan, name, parameters)
    state = _predict_pools(snapshot, plan, target)
    if roles.balancer:
        plan = add_steps_around_start(state, plan, target, parameters, service_runs=roles.is_running)
    for name in returning:
        plan = _return_balancer(state, plan, name, parameters, service_runs=roles.is_running)
    # After a crash, a load balancer of the same service would get its clients back untested, so its steps apply.
    for balancer in filter(None, (snapshot.find_balancer(peer.name) for peer in peers if not roles.is_running)):
        if balancer.failover is None or balancer.failover.is_running:
            plan = _add_balancer_steps(state, plan, balancer.name, parameters, service_runs=False)
    return plan


def _keep_service_running(step: Step) -> Step:
    """Remove the rollback from the start of a shared service, because its other nodes may have clients."""
    if not step.op.started_service:
        return step
    note = "the service is not stopped again, because other nodes share it"
    return replace(step, undo=Wait(), undo_proof=None, undo_note=note, undo_leftover=note)


def _predict_pools(snapshot: Snapshot, plan: Plan, target: str) -> Snapshot:
    """Return the snapshot after the plan's changes of server states.

    A load balancer must not keep those servers out that the steps so far make ready.
    """
    for step in plan.steps:
        if step.op.new_admin_state:
            holds = tuple(hold for hold in snapshot.holds if hold.target != target or not hold.stopped)
            snapshot = replace(step.op.predict_snapshot(snapshot), holds=holds)
    return snapshot


def _return_server(snapshot: Snapshot, plan: Plan, name: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    roles = replace(find_node_to_start(snapshot, name), has_planned_stop=True)
    change = _draft_return(snapshot, roles, parameters)
    if not roles.app_server or not change.steps:
        return plan
    server = roles.server_to_enable
    checks = list(check_backends(snapshot, server)) if server else []
    if not any(earlier.op.started_service for earlier in plan.steps):
        checks.append(check_health(snapshot, roles.app_server))
    steps = (*plan.steps, _make_health_step(ServerHealthy(name), float(parameters["deadline"])), *change.all_steps)
    merged = merge_checks(plan.checks, (*checks, *change.checks))
    with_peer = replace(plan, steps=steps, checks=tuple(merged), risks=(*plan.risks, *change.risks))
    return _choose_plan(plan, with_peer, name)


def _draft_return(snapshot: Snapshot, roles: NodeToStart, parameters: Mapping[str, ParameterValue]) -> PoolChange:
    """The change that puts a server back into the entries that it has, and into the slots that it has lost."""
    server = roles.server_to_enable
    change = draft_pool_change(snapshot, server, Ready(), parameters) if server else PoolChange()
    slot_step = None if roles.hold else make_slot_step(snapshot, roles.node.name)
    return join_changes(change, PoolChange(steps=(slot_step,))) if slot_step else change


def _return_balancer(
    snapshot: Snapshot, plan: Plan, name: str, parameters: Mapping[str, ParameterValue], *, service_runs: bool
) -> Plan:
    failover = find_failover_status(snapshot, name)
    if failover is None or failover.is_running:
        return plan
    return _choose_plan(plan, _add_balancer_steps(snapshot, plan, name, parameters, service_runs=service_runs), name)


def _add_balancer_steps(
    snapshot: Snapshot, plan: Plan, name: str, parameters: Mapping[str, ParameterValue], *, service_runs: bool
) -> Plan:
    wait = make_wait_step(f"wait until {name} answers", BalancerUp(name), START_TIMEOUT_S)
    plan = replace(plan, steps=(*plan.steps, wait))
    return add_steps_around_start(snapshot, plan, name, parameters, service_runs=service_runs)


def _choose_plan(plan: Plan, with_peer: Plan, name: str) -> Plan:
    """Return the plan with the peer, unless that is refused: a peer must not keep the target from starting."""
    if with_peer.blocking_checks:
        return replace(plan, notes=(*plan.notes, f"{name} stays out of service until `start {name}`."))
    return with_peer


def _plan_node(snapshot: Snapshot, roles: NodeToStart, parameters: Mapping[str, ParameterValue]) -> Plan:
    target = roles.node.name
    change = _draft_return(snapshot, roles, parameters)
    start_steps = () if roles.is_running else tuple(_make_start_steps(roles, float(parameters["deadline"])))
    has_stop = roles.has_planned_stop
    if has_stop and roles.is_running and not change.steps:  # a reboot has started it
        description = Caveat(f"check that {target} runs, and record the end of its stop", CaveatCode.UNPROVED_START)
        start_steps = (make_wait_step(description, HasServiceState(target, ServiceState.RUNNING), 15.0),)
    if roles.connection_failure and (proof := _make_health_proof(roles)):
        start_steps = (_make_health_step(proof, float(parameters["deadline"])),)
    entries = roles.app_server.entries if roles.app_server else ()
    admin_states = ((str(to_backend_server(entry)), str(entry.admin)) for entry in entries)
    return Plan(
        title=f"Start {target}",
        checks=(*check_start(snapshot, roles), *change.checks),
        risks=change.risks,
        steps=(*start_steps, *change.all_steps),
        reassurance=_describe_gain(snapshot, roles),
        state_fingerprint=((f"{target} service", str(roles.node.service_state)), *admin_states),
        notes=tuple(_list_notes(snapshot, roles)),
        hold=PlannedHold(admin_state=Admin.READY) if roles.server_to_enable or (has_stop and not roles.hold) else None,
    )


def _make_start_steps(roles: NodeToStart, deadline_s: float) -> Iterator[Step]:
    name = roles.node.name
    is_between = roles.node.service_state is ServiceState.PARTIAL or roles.node.is_in_restart_loop
    stopped = None if is_between else HasServiceState(name, ServiceState.STOPPED)
    yield make_start_step(roles.node, HasServiceState(name, ServiceState.RUNNING), deadline_s, precondition=stopped)
    if proof := _make_health_proof(roles):
        yield _make_health_step(proof, deadline_s)


def _make_health_step(proof: Proof, deadline_s: float) -> Step:
    description = f"wait until {proof.description}"
    return make_wait_step(description, proof, deadline_s, stable_for_s=1.0, timeout_choices=CHOICES_ON_TIMEOUT)


def _make_health_proof(roles: NodeToStart) -> Proof | None:
    """What shows that the node works; None for a spare member, of which only the service is known."""
    name = roles.node.name
    if roles.member:
        return MemberRejoined(name)
    if roles.balancer:
        return BalancerUp(name)
    if roles.app_server is None:
        return None
    serving = tuple(entry for entry in roles.app_server.entries if entry.admin is Admin.READY and entry.known)
    return pool.make_serving_proof(replace(roles.app_server, entries=serving)) if serving else ServerHealthy(name)


def _describe_gain(snapshot: Snapshot, roles: NodeToStart) -> str:
    is_unchanged = roles.is_running and roles.app_server is not None and not roles.server_to_enable
    after = snapshot if is_unchanged else simulate_node_started(snapshot, roles.node.name)
    if roles.server_to_enable:
        after = simulate_server_ready(after, roles.node.name)
    redundancy = measure_redundancy(after)
    if roles.member:
        gain = f"{pluralize(redundancy.votes_up, 'vote')} will be up, {redundancy.majority} are needed"
    else:
        gain = f"{redundancy.servers_up} of {redundancy.non_backup_server_count} application servers will serve"
    return f"nothing is taken out of service; {gain}"


def _list_notes(snapshot: Snapshot, roles: NodeToStart) -> Iterator[str]:
    name = roles.node.name
    states = roles.app_server.admin_states - {Admin.READY} if roles.app_server else ()
    if states and not roles.server_to_enable:
        yield f"{name} stays out of service ({join_names(states)}). `ready {name}` puts it back into service."


def _may_be_stopped(snapshot: Snapshot, roles: NodeToStart) -> bool:
    """Whether the node's service or failover service is stopped, or the node is down.

    A service that was last seen running may have stopped since: services are read rarely.
    """
    failover = find_failover_status(snapshot, roles.node.name)
    is_stopped = roles.node.service_state is ServiceState.STOPPED
    return is_stopped or is_down(snapshot, roles.node.name) or bool(failover and failover.is_stopped_and_disabled)


def _check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """Check only that the state of the service is known."""
    return (check_service(find_node_to_start(snapshot, plan.target).node),)


def _find_reversal(plan: Plan, before: Snapshot) -> ReverseAction | None:
    node = before.find_node(plan.target)
    if node and not can_redirect_traffic(before, node):
        return None
    if node and node.service_state is ServiceState.RUNNING:
        return pool.find_admin_state_reversal(plan, before)  # it was only put back into its pools
    return ReverseAction(action="stop", target=plan.target)


ACTION = Action(
    name="start",
    description="Start the service of a node, and wait until it works",
    tier="node",
    effect=Effect.START,
    draft_plan=plan_elections(make_plan, ends_stop=True),
    changes_pools=True,
    find_reversal=_find_reversal,
    check_resume=_check_resume,
    parameters=(*PARAMETERS, MEANWHILE_PARAMETER, PERSIST_PARAMETER),
    list_targets=lambda snapshot: tuple(node.name for node in snapshot.nodes if node.has_service),
    would_repair_target=lambda snapshot, target: _may_be_stopped(snapshot, find_node_to_start(snapshot, target)),
    repairs_replica_set=True,
)
