"""ready: check the health of an application server, then put it back into service in every pool."""

from collections.abc import Iterator, Mapping

from console.base.values.text import join_names
from console.change.actions.pools import servers as pool
from console.change.actions.pools.checks import check_backends, check_health
from console.change.actions.pools.pool_change import Ready, draft_pool_change
from console.change.actions.pools.slots import make_slot_step
from console.change.operations.pools.persist_option import PERSIST_RETURN_PARAMETER
from console.change.operations.pools.proofs import HasAdminState
from console.change.operations.pools.traffic_notes import list_return_notes
from console.change.values.action import Action, ParameterValue
from console.change.values.plan import Check, Plan, PlannedHold, make_wait_step
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.findings.pools import describe_state_file_conflicts, explain_disabled_entries, join_backend_names
from console.cluster.snapshot import Admin, AppServer, Health, PoolMember, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import SetsAdmin


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Plan to make the server ready on all load balancers or on none. The proof is every health check."""
    server = pool.find_server(snapshot, target)
    change = draft_pool_change(snapshot, server, Ready(), parameters)
    steps = change.steps
    hold = snapshot.find_hold(target)
    is_back = target in snapshot.pool_changes.removed or any(entry.lost for entry in server.entries)
    if not steps and (hold or is_back):  # a reload has made it ready
        result = "end its hold" if hold else "record that it stays in service"
        proof = HasAdminState(pool.list_states(server.entries, Admin.READY))
        steps = (make_wait_step(f"check that {target} is ready, and {result}", proof, 15.0),)
    return Plan(
        title=f"Make {target} ready",
        checks=(
            *check_backends(snapshot, server),
            check_health(snapshot, server),
            *(() if steps else _check_not_disabled(server)),
            *change.checks,
        ),
        steps=tuple(filter(None, (*steps, make_slot_step(snapshot, target), *change.line_steps))),
        state_fingerprint=pool.make_state_fingerprint(server),
        risks=(*_list_risks(snapshot, server), *change.risks),
        notes=(*_list_notes(snapshot, server), *list_return_notes(snapshot, server)),
        hold=PlannedHold(admin_state=Admin.READY),
    )


def _list_risks(snapshot: Snapshot, server: AppServer) -> Iterator[Risk]:
    """Yield the risks of a conflicting state file, and of a server that may have been disabled by hand.

    Where the configuration itself is the state, only a hold shows that a console has written it.
    """
    if conflicts := describe_state_file_conflicts(server):
        yield Risk(RiskKind.CLIENT_HARM, conflicts)
    closed = (entry for entry in server.entries if entry.admin is Admin.MAINT and not entry.is_assumed)
    written = [
        e.balancer for e in closed if (backend := snapshot.find_backend(e.balancer, e.backend)) and backend.lasts
    ]
    if written and not snapshot.find_hold(server.name):
        fact = f"{server.name} has no hold, so it may have been disabled by hand on {join_names(written)}"
        yield Risk(RiskKind.SIDE_EFFECT, fact)


def _check_not_disabled(server: AppServer) -> Iterator[Check]:
    """Yield a failed check for a state that a load balancer has set itself, which `ready` cannot end."""
    if disabled := server.entries_disabled_by_balancer:
        yield Check(
            name=f"`ready` can put {server.name} back into service",
            ok=False,
            actual=f"no: {explain_disabled_entries(disabled)}",
            expected="yes",
            failure=f"`ready` cannot put {server.name} back into service: {explain_disabled_entries(disabled)}",
            fix=_describe_enabling(disabled[0]),
        )


def _describe_enabling(entry: PoolMember) -> str:
    if entry.unresolved:
        return "repair the name resolution"
    return f"publish the backend {entry.backend}" if entry.unpublished else f"enable {entry.state_source}"


def _list_notes(snapshot: Snapshot, server: AppServer) -> Iterator[str]:
    """Which agent checks are turned on, and what may keep the server out of service."""
    if disabled := server.entries_disabled_by_balancer:
        yield f"{server.name} gets no clients while {explain_disabled_entries(disabled)}."
    if agents_off := [entry for entry in server.entries if entry.agent is False]:
        yield f"The agent check of {server.name} in {join_backend_names(agents_off)} is turned on again."
    if agents_on := [entry for entry in server.entries if entry.is_held_by_agent]:
        yield (
            f"The agent check of {server.name} in {join_backend_names(agents_on)} is on: if the agent requested "
            f"{agents_on[0].admin}, it will request it again within seconds."
        )


def _is_out_of_service(snapshot: Snapshot, target: str) -> bool:
    """Whether `ready` would put this server back into service.

    A server that is down must be started first, and an agent would repeat its request.
    """
    server = pool.find_server(snapshot, target)
    can_serve = server.health is not Health.DOWN and not server.entries_disabled_by_balancer
    return can_serve and bool(server.admin_states - {Admin.READY}) and not server.is_held_by_agent


ACTION = Action(
    name="ready",
    description="Check the health of a server, then put it back into service in every backend",
    tier="app",
    effect=Effect.READY,
    draft_plan=make_plan,
    changes_pools=True,
    unmanaged_fix=pool.FLAG_FIX,
    find_reversal=pool.find_admin_state_reversal,
    capabilities=(SetsAdmin,),
    parameters=(PERSIST_RETURN_PARAMETER,),
    list_targets=pool.list_servers,
    would_repair_target=_is_out_of_service,
)
