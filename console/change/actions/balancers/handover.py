"""The parts of plans that take a load balancer away from its clients, and give them back."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.base.values.caveat import Caveat, CaveatCode
from console.base.values.text import join_names
from console.change.actions.balancers.missed_changes import add_configuration_steps, find_missed_changes
from console.change.operations.balancers.checks import (
    check_balancer_writable,
    check_failover_controllable,
    check_hang_has_ended,
    find_balancer,
    list_successor_balancers,
    may_peer_serve,
)
from console.change.operations.balancers.failover import can_hand_over_addresses, estimate_election_s
from console.change.operations.balancers.operations import RestorePools, StartOrStopFailoverService, check_rejoin
from console.change.operations.balancers.pool_state import (
    find_reenabled_server,
    list_disabled_servers,
)
from console.change.operations.balancers.proofs import (
    BalancerIdle,
    FailoverServiceInState,
    OtherBalancersCanServe,
    PoolsRestored,
)
from console.change.values.action import ParameterValue
from console.change.values.operation import Wait
from console.change.values.plan import Plan, Step, make_wait_step
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.findings.unrepaired_balancers import describe_missing_evidence, find_unrepaired_fault
from console.cluster.findings.unrepaired_servers import HEALTH_FAULT
from console.cluster.routing.virtual_addresses import (
    is_balancer_out_of_vip_rotation,
    list_rivals,
    list_virtual_addresses,
)
from console.cluster.site_model.failed_nodes import is_balancer_useless
from console.cluster.snapshot import Health, ServiceState, Snapshot, SuccessState
from console.cluster.snapshot.failover import FailoverStatus

IDLE_WAIT_TIMEOUT_S = 5.0
RESTORE_TIMEOUT_S = 60.0


def make_address_release_steps(
    snapshot: Snapshot, own: FailoverStatus, *, loses_pools: bool = True
) -> tuple[Step, ...]:
    """Return the steps with which a load balancer gives up its virtual addresses.

    With `loses_pools`, later steps reset its pools, which a rollback restores first.
    """
    if own.is_stopped_and_disabled:
        return ()
    name = own.node
    moves = bool(own.held_addresses)
    purpose = f"move {_describe_move(snapshot, own)}" if moves else f"keep clients away from {name}"
    step = Step(
        description=f"{purpose}: stop {own.title}",
        op=StartOrStopFailoverService(name, "stop"),
        precondition=OtherBalancersCanServe(name),
        proof=FailoverServiceInState(name, is_failover_running=False),
        undo_note=f"none, because {name} did not serve clients before; `start {name}` puts it back",
    )
    if not own.is_running or find_balancer(snapshot, name).health is not Health.UP:
        return (step,)
    undo = StartOrStopFailoverService(name, "start", plan_pool_restore(snapshot, name) if loses_pools else None)
    running = FailoverServiceInState(name, is_failover_running=True)
    step = replace(step, undo=undo, undo_proof=running, undo_note=f"start {own.title} again")
    wait = make_wait_step(
        f"wait for a quiet moment on {name}", BalancerIdle(name, IDLE_WAIT_TIMEOUT_S), 2 * IDLE_WAIT_TIMEOUT_S
    )
    serves_clients = moves and not is_balancer_useless(snapshot, find_balancer(snapshot, name))
    return (wait, step) if serves_clients else (step,)


def gives_up_address(plan: Plan) -> bool:
    """Whether it moves an address that clients use: only such a plan waits for a quiet moment."""
    return any(isinstance(step.proof, BalancerIdle) for step in plan.steps)


def plan_pool_restore(snapshot: Snapshot, name: str) -> RestorePools:
    """Return the operation that gives this load balancer the pool state of a peer.

    That peer has its clients meanwhile, or is any other in service. It is never one that ignores a hold.
    """
    up = [b.name for b in snapshot.balancers if b.health is Health.UP and b.name != name]
    preferred = (*list_successor_balancers(snapshot, name), *up)
    others = (other for other in preferred if other in up and not is_balancer_out_of_vip_rotation(snapshot, other))
    source = next((other for other in others if not find_reenabled_server(snapshot, other, "", with_holds=True)), "")
    return RestorePools(name, source, list_disabled_servers(snapshot, source))


def make_pool_restore_steps(restore: RestorePools) -> tuple[Step, ...]:
    if not restore.source_balancer and not restore.disabled_servers:
        return ()
    source = restore.source_balancer
    state = f"the pool state of {source}" if source else "the states of servers that are out of service"
    step = Step(
        description=f"give {restore.balancer} {state}",
        op=restore,
        proof=PoolsRestored(restore),
        undo=Wait(),
        undo_note="the pools keep this state",
        timeout_s=RESTORE_TIMEOUT_S,
    )
    return (step,)


def make_rejoin_steps(snapshot: Snapshot, own: FailoverStatus, restore: RestorePools | None) -> tuple[Step, ...]:
    """Return the steps that restore a load balancer's pools, and only then let it take addresses again."""
    name = own.node
    steps = make_pool_restore_steps(restore) if restore else ()
    election_s = estimate_election_s(snapshot, name)
    step = Step(
        description=f"let {name} take clients again: start {own.title}",
        op=StartOrStopFailoverService(name, "start"),
        precondition=steps[0].proof if steps else None,
        proof=FailoverServiceInState(name, is_failover_running=True),
        undo_note="none, because no other host would take its addresses",
        timeout_s=RESTORE_TIMEOUT_S + election_s,
        stable_for_s=election_s,
        undo_failure_stops_rollback=True,
    )
    are_clients_served = snapshot.availability.requests.result is SuccessState.YES
    if list_successor_balancers(snapshot, name) or (are_clients_served and _may_unread_peer_serve(snapshot, name)):
        stopped = FailoverServiceInState(name, is_failover_running=False)
        undo = StartOrStopFailoverService(name, "stop")
        step = replace(step, undo=undo, undo_proof=stopped, undo_note=f"stop {own.title} again")
    return *steps, step


def _may_unread_peer_serve(snapshot: Snapshot, name: str) -> bool:
    """Whether a peer that cannot be read may serve clients, while no other is known to be able to take over.

    This load balancer can then be neither compared with that peer, nor given the state of its pools.
    """
    peers = (host for shared in list_virtual_addresses(snapshot, name) for host in shared.hosts if host.node != name)
    is_unread = any(b and b.health is Health.UNKNOWN for b in (snapshot.find_balancer(host.node) for host in peers))
    return is_unread and may_peer_serve(snapshot, name) and not list_successor_balancers(snapshot, name)


def list_plan_notes(snapshot: Snapshot, own: FailoverStatus) -> Iterator[str]:
    if own.held_addresses:
        gap_s = max((1.0, *(router.advertisement_interval_s for router in own.routers)))
        yield f"All open connections to {join_names(own.held_addresses)} break. New ones fail for about {gap_s:g} s."
        if own.standby_result is None:
            note = "Without [[probes]] in the cluster file, no request tests the standby."
            yield Caveat(note, CaveatCode.UNTESTED_FILE)
        if not snapshot.availability.requests.is_failing:
            rivals = [rival.node for rival in list_rivals(snapshot, own)]
            means = f" For that, {own.program} is restarted on {join_names(rivals)}." if rivals else ""
            yield f"If clients fail for longer, the address returns to {own.node}.{means}"
        if can_preempt_address(own):
            yield f"When {own.title} starts again, it takes the address back: connections break a second time."
    if own.is_running and not own.starts_at_boot:
        yield f"{own.title} does not start at boot. It will after this console has started it."


def can_preempt_address(own: FailoverStatus) -> bool:
    """Whether it may take back an address that it holds now."""
    return any(router and router.preempts for router in map(own.find_router, own.held_addresses))


def make_state_fingerprint(snapshot: Snapshot, name: str) -> tuple[tuple[str, str], ...]:
    hosts = {host.node: host for shared in list_virtual_addresses(snapshot, name) for host in shared.hosts}
    return tuple((f"{node} failover", " ".join((host.state, *host.held_addresses))) for node, host in hosts.items())


def add_steps_around_start(
    snapshot: Snapshot, plan: Plan, name: str, parameters: Mapping[str, ParameterValue], *, service_runs: bool
) -> Plan:
    """Extend the start of a load balancer, so that it gets the state of the pools before it gets clients."""
    own = find_balancer(snapshot, name).failover
    if service_runs and (own is None or own.is_running):
        return plan
    restore = plan_pool_restore(snapshot, name)
    restore = replace(restore, missed_changes=find_missed_changes(snapshot, restore.source_balancer))
    if own:
        plan = _add_failover_steps(snapshot, plan, own, restore, service_runs=service_runs)
    else:
        plan = replace(plan, steps=(*plan.steps, *make_pool_restore_steps(restore)))
    if own and not restore.source_balancer:
        plan = replace(plan, risks=(*plan.risks, *_list_held_backend_risks(snapshot)))
    waits_for_restore = any(step.op.started_failover == name for step in plan.steps)
    is_exposed = not service_runs and not waits_for_restore
    return add_configuration_steps(snapshot, plan, restore, parameters, is_exposed=is_exposed)


def _add_failover_steps(
    snapshot: Snapshot, plan: Plan, own: FailoverStatus, restore: RestorePools, *, service_runs: bool
) -> Plan:
    """Return the plan with steps that keep the load balancer from its addresses until its pools are restored.

    Where that is impossible, the steps only restore the pools.
    """
    name = own.node
    # A stopped service must be repaired even if the addresses cannot be read or changed.
    checks = [replace(check, is_warning_only=not service_runs) for check in check_failover_controllable(own)]
    withdraws = own.is_running and can_hand_over_addresses(snapshot, own)
    is_host_off = not own.is_known and (node := snapshot.find_node(name)) is not None and node.health is not Health.UP
    if withdraws or is_host_off or (own.state is ServiceState.STOPPED and not own.forbidden):
        last_steps = make_rejoin_steps(snapshot, own, restore)
        checks += check_rejoin(snapshot, name, restore)
        note = f"If {name} has the highest priority and preempts, it takes the address: requests in flight break."
        notes = [note] if list_successor_balancers(snapshot, name) else []
    else:
        last_steps = make_pool_restore_steps(restore)
        notes = []
    if not snapshot.probes:
        note = f"Without [[probes]] in the cluster file, no request tests {name} before it gets clients."
        notes.append(Caveat(note, CaveatCode.UNTESTED_FILE))
    elif all(peer.health is not Health.UP for peer in snapshot.balancers if peer.name != name):
        note = (
            f"No peer of {name} answers, so it may get the clients. A fault that its test misses reaches them at once."
        )
        notes.append(Caveat(note, CaveatCode.UNTESTED_FILE))
    if service_runs:
        checks += check_hang_has_ended(snapshot, name)
    if risk := _describe_risk_of_return(snapshot, own, service_runs=service_runs):
        plan = plan.add_risk(RiskKind.CLIENT_HARM, risk)
    return replace(
        plan,
        checks=(*plan.checks, *checks, *check_balancer_writable(snapshot, name)),
        steps=(*(make_address_release_steps(snapshot, own) if withdraws else ()), *plan.steps, *last_steps),
        state_fingerprint=(*plan.state_fingerprint, *make_state_fingerprint(snapshot, name)),
        notes=(*plan.notes, *notes),
    )


def list_move_risks(snapshot: Snapshot, own: FailoverStatus) -> Iterator[Risk]:
    """Yield the risks of a plan that takes the addresses from a load balancer that is not up."""
    if own.held_addresses and find_balancer(snapshot, own.node).health is not Health.UP:
        yield from _list_held_backend_risks(snapshot)


def may_take_away_backend(snapshot: Snapshot, name: str) -> bool:
    """Whether clients may lose a backend when this load balancer takes their address.

    A peer that cannot be read may still serve them, and may have missed the holds that this one follows.
    """
    return _may_unread_peer_serve(snapshot, name) and bool(_list_held_backends(snapshot))


def _list_held_backends(snapshot: Snapshot) -> set[str]:
    """Return the backends whose servers are all held out of service by operators."""
    backends = {entry.backend for server in snapshot.app_servers for entry in server.entries}
    free = (server for server in snapshot.app_servers if not snapshot.find_hold(server.name))
    return backends - {entry.backend for server in free for entry in server.entries}


def _list_held_backend_risks(snapshot: Snapshot) -> Iterator[Risk]:
    """Yield a risk if operators hold all servers of a backend.

    It applies to a load balancer that gets the clients of one that is not up, and follows holds that the other may
    lack.
    """
    if empty := _list_held_backends(snapshot):
        harm = f"operators hold all servers of {join_names(empty)}, so clients get errors until `ready` returns one"
        yield Risk(RiskKind.CLIENT_HARM, harm)


def _describe_risk_of_return(snapshot: Snapshot, own: FailoverStatus, *, service_runs: bool) -> str | None:
    """Return why clients may get less from this load balancer than from a peer, now or later; None if they do not."""
    name = own.node
    if _may_unread_peer_serve(snapshot, name):
        return f"{name} may take the clients of a load balancer that cannot be read"
    if used := _find_held_server_in_use(snapshot, name):
        return f"{name} may take the clients, and will not use {used}, which now serves them despite its hold"
    if own.standby_fault and not list_successor_balancers(snapshot, name):
        return f"{name} has not passed its test request, and may keep the clients when a peer returns"
    # The start of its service proves that it answers again.
    if service_runs or find_unrepaired_fault(snapshot, name) != HEALTH_FAULT:
        return describe_missing_evidence(snapshot, name)
    return None


def _find_held_server_in_use(snapshot: Snapshot, name: str) -> str | None:
    """Return a held server that still serves on the peers that have these clients; None if none does."""
    peers = list_successor_balancers(snapshot, name)
    held = filter(None, (snapshot.find_app_server(hold.target) for hold in snapshot.holds if not hold.stopped))
    return next(
        (server.name for server in held if any(e.serving and e.balancer in peers for e in server.entries)), None
    )


def _describe_move(snapshot: Snapshot, own: FailoverStatus) -> str:
    successors = list_successor_balancers(snapshot, own.node) or ["another host"]
    return f"{join_names(own.held_addresses)} to {join_names(successors, 'or')}"
