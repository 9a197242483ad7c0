"""reload: test and load the configuration of a load balancer; servers that are out of service stay so."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.base.values.caveat import Caveat, CaveatCode
from console.base.values.text import join_names
from console.change.actions.balancers import handover
from console.change.actions.nodes.checks import check_service
from console.change.actions.nodes.service import find_node
from console.change.actions.pools.checks import check_health
from console.change.actions.pools.persist import make_write_step
from console.change.operations.balancers.checks import (
    check_balancer_writable,
    check_handover,
    find_balancer,
    list_successor_balancers,
)
from console.change.operations.balancers.failover import can_hand_over_addresses, explain_missing_detour
from console.change.operations.balancers.operations import (
    ReloadBalancer,
    RestorePools,
    StartOrStopFailoverService,
    get_worker_id,
)
from console.change.operations.balancers.pool_state import list_disabled_servers, make_balancer_view
from console.change.operations.balancers.proofs import BalancerReloaded, FailoverServiceInState
from console.change.operations.balancers.reload_checks import (
    check_configuration,
    check_loaded_changes,
    check_state_file,
    list_reload_risks,
)
from console.change.operations.pools.configuration_operations import LineEdit
from console.change.operations.pools.operations import BackendServer
from console.change.values.action import Action, ParameterValue
from console.change.values.plan import Check, Detour, Plan, PlanError, PlannedHold, Step
from console.cluster.fault_tolerance.impact import RiskKind
from console.cluster.findings.unrepaired_servers import REQUESTS_FAULT
from console.cluster.routing.balancer_clients import list_other_holders, may_get_clients
from console.cluster.routing.virtual_addresses import list_virtual_addresses
from console.cluster.snapshot import Admin, Health, ServiceState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.questions import ReloadQuestion

RELOAD_TIMEOUT_S = 45.0
MAX_TRIAL_AGE_S = 3600
"""The age up to which a standby's reload counts as a trial. An older one was probably for another change."""
MAX_JOINT_RELOAD_S = 10


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan to reload the load balancer, and to restore the states of its servers."""
    find_balancer(snapshot, target)
    if target not in _list_targets(snapshot):
        raise PlanError(f"{target} needs a [[nodes]] table with the role balancer only, and with its `service`")
    view = make_balancer_view(snapshot, target)
    restore = RestorePools(target, "", list_disabled_servers(snapshot, target))
    step = Step(
        description=f"test the configuration of {target} again, and reload it",
        op=ReloadBalancer(target, restore.disabled_servers),
        proof=BalancerReloaded(target, get_worker_id(view)),
        undo_note="none: restore the previous configuration file, and reload again",
        timeout_s=RELOAD_TIMEOUT_S,
    )
    summary = "no connection is closed at once" if view.facts.reload_limit else "no connection is closed"
    plan = Plan(
        title=f"Reload {target}",
        checks=(*_check_reload(snapshot, target), *check_loaded_changes(view)),
        steps=(step, *handover.make_pool_restore_steps(restore)),
        reassurance=summary,
    )
    plan = add_detour(snapshot, _protect_closed_servers(snapshot, plan, restore), target)
    risks = (*plan.risks, *list_reload_risks(snapshot, view))
    state = (f"{target} out of service", join_names(map(str, restore.disabled_servers)))
    notes = (*_advise_standby_first(snapshot, target), *plan.notes)
    return replace(plan, state_fingerprint=(*plan.state_fingerprint, state), notes=notes, risks=risks)


def _advise_standby_first(snapshot: Snapshot, name: str) -> Iterator[str]:
    """Yield a warning if the load balancer may have clients, and no standby has just tried the change.

    Some faults show only after a reload. On a standby, they reach no client as long as the holder is up.
    """
    held = (shared for shared in list_virtual_addresses(snapshot, name) if name in shared.holders)
    standbys = {host.node for shared in held for host in shared.list_candidates(name) if not host.held_addresses}
    if standbys and not any(_was_just_tried(snapshot, standby, name) for standby in standbys):
        note = f"{name} has the clients. Try each change on the standby first: `reload {min(standbys)}`."
        yield Caveat(note, CaveatCode.UNTESTED_FILE)
    elif may_get_clients(snapshot, name) and not list_other_holders(snapshot, find_balancer(snapshot, name)):
        note = f"{name} may have clients. A fault that its test misses reaches them at once."
        yield Caveat(note, CaveatCode.UNTESTED_FILE)


def _was_just_tried(snapshot: Snapshot, standby: str, holder: str) -> bool:
    """Whether the standby has reloaded recently, and not together with the holder, as for a change of a pool."""
    standby_s = _get_time_since_reload_s(snapshot, standby)
    holder_s = _get_time_since_reload_s(snapshot, holder)
    if standby_s is None or holder_s is None:
        return False
    return standby_s < MAX_TRIAL_AGE_S and holder_s - standby_s > MAX_JOINT_RELOAD_S


def _get_time_since_reload_s(snapshot: Snapshot, name: str) -> int | None:
    if (balancer := snapshot.find_balancer(name)) is None:
        return None
    return balancer.uptime_s if balancer.facts.worker_uptime_s is None else balancer.facts.worker_uptime_s


def _protect_closed_servers(snapshot: Snapshot, plan: Plan, restore: RestorePools) -> Plan:
    """Return the plan with what keeps clients from the servers that are out of service, or else with that risk.

    A new process gets clients at once, with every server in its configured state.
    """
    name = restore.balancer
    edits = _list_line_edits(snapshot, restore)
    if edits == []:
        return plan
    own = find_balancer(snapshot, name).failover
    servers = join_names(entry.server for entry in restore.disabled_servers)
    plan = replace(plan, checks=(*plan.checks, *check_balancer_writable(snapshot, name)))
    if edits:
        first = make_write_step(f"disable {servers} in the configuration of {name}", edits)
        last = make_write_step(f"restore the lines of {servers}", (edit.inverse for edit in edits))
        return replace(plan, steps=(first, *plan.steps, last))
    if own and own.is_known and not own.held_addresses:
        return replace(plan, state_fingerprint=handover.make_state_fingerprint(snapshot, name))
    fix = f"allow this console to write the configuration of {name}"
    if own and can_hand_over_addresses(snapshot, own):
        first_steps = handover.make_address_release_steps(snapshot, own)
        return replace(
            plan,
            checks=(*plan.checks, *check_handover(snapshot, own)),
            steps=(*first_steps, plan.steps[0], *handover.make_rejoin_steps(snapshot, own, restore)),
            reassurance="",
            state_fingerprint=handover.make_state_fingerprint(snapshot, name),
            notes=(
                f"The address moves so that no request reaches {servers}. To avoid the move, {fix}.",
                *handover.list_plan_notes(snapshot, own),
            ),
        )
    summary = f"requests can reach {servers} for a moment after the reload"
    return replace(plan.add_risk(RiskKind.CLIENT_HARM, summary), notes=(f"To avoid this, {fix}.",))


def _list_line_edits(snapshot: Snapshot, restore: RestorePools) -> list[LineEdit] | None:
    """The lines with which closed servers start in maintenance; None if they cannot be written."""
    view = make_balancer_view(snapshot, restore.balancer)
    removed = {(entry.backend, entry.server) for entry in view.servers if entry.dynamic}
    saved = {(e.backend, e.server) for e in view.servers if e.saves_state and e.saved and e.saved.admin is e.admin}
    edits = []
    for entry in restore.disabled_servers:
        backend = snapshot.find_backend(restore.balancer, entry.backend)
        written = backend.line_written(entry.server) if backend else None
        is_disabled = written.is_disabled if written else (entry.backend, entry.server) in removed
        is_saved = entry.admin_state is not Admin.READY and (entry.backend, entry.server) in saved
        if is_disabled or is_saved or (backend and backend.lasts):
            continue
        if backend is None or backend.refuses_lines or written is None:
            return None
        location = BackendServer(restore.balancer, entry.backend, entry.server)
        edits.append(LineEdit(location, written.line, written.maint))
    return edits


def _check_reload(snapshot: Snapshot, name: str) -> tuple[Check, ...]:
    balancer = find_balancer(snapshot, name)
    return (
        check_configuration(snapshot, name),
        check_service(find_node(snapshot, name), (ServiceState.RUNNING,)),
        # Its state can be unknown just because it has not loaded its files.
        replace(check_health(snapshot, balancer), is_warning_only=balancer.health is Health.UNKNOWN),
    )


def _check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """Return the checks of the reload, unless it has happened.

    A reload that is still to come must not end a drain that began after its plan.
    """
    step = next(step for step in plan.steps if isinstance(step.op, ReloadBalancer))
    view = make_balancer_view(snapshot, plan.target)
    if step.proof != BalancerReloaded(plan.target, get_worker_id(view)):
        return ()
    closed = list_disabled_servers(snapshot, plan.target)
    unchanged = Check(
        name=f"servers out of service on {plan.target}",
        ok=step.op == ReloadBalancer(plan.target, closed),
        actual=join_names(map(str, closed)),
        expected="as when it was planned",
        fix="roll this run back, and reload again",
    )
    return *_check_reload(snapshot, plan.target), *check_state_file(view), unchanged


def _list_targets(snapshot: Snapshot) -> tuple[str, ...]:
    nodes = (snapshot.find_node(balancer.name) for balancer in snapshot.balancers)
    return tuple(node.name for node in nodes if node and node.has_service and node.roles == ("balancer",))


ACTION = Action(
    name="reload",
    description="Test and load the configuration of a load balancer; drained servers stay drained",
    tier="balancer",
    effect=Effect.OTHER,
    draft_plan=make_plan,
    find_reversal=None,
    question_types=(ReloadQuestion,),
    check_resume=_check_resume,
    list_targets=_list_targets,
)


def add_detour(snapshot: Snapshot, plan: Plan, name: str) -> Plan:
    """Return the plan with a detour to the standby, if this load balancer is reloaded while it has the clients."""
    own = find_balancer(snapshot, name).failover
    moves_first = any(step.op.moves_virtual_address for step in plan.steps)
    if own is None or moves_first or explain_missing_detour(snapshot, name):
        return plan
    move = f"move {join_names(own.held_addresses)} to {join_names(list_successor_balancers(snapshot, name), 'or')}"
    commands = f"`reload {name}` and `start {name}`"
    detour = Detour(
        step=Step(
            description=f"{move} by stopping {own.title}",
            op=StartOrStopFailoverService(name, "stop"),
            proof=FailoverServiceInState(name, is_failover_running=False),
        ),
        hold=PlannedHold(admin_state=Admin.MAINT, service_stopped=True, fault=REQUESTS_FAULT),
        repair=f"Restore the previous configuration and certificate on {name}, then run {commands}",
    )
    note = f"if clients fail, {detour.step.description}"
    steps = (replace(step, undo_note=note) if step.op.reloaded_service else step for step in plan.steps)
    return replace(plan, steps=tuple(steps), detour=detour)
