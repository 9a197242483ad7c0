"""What differs for plans while a runbook keeps servers out of service for a planned downtime.

1. A `maint` that belongs to the downtime needs no other server in service. All other checks stay, and so does its
   grade. Behind a load balancer that is not managed, it is refused.
2. The runbook's `ready` needs the same files as on the servers in service. For the first server, all of them must have
   the same files and be healthy, because clients end the chance to go back.
3. Any other plan that may let clients in names the downtime, and is at least degraded. That includes the start and the
   reload of a load balancer, which can forget the states of its servers.

Example: app3 still has the old version. `ready app1` is refused by rule 2, so two versions never serve together.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from console.change.actions.nodes.installation_checks import check_same_files
from console.change.actions.pools.checks import check_capacity, check_health
from console.change.planning.draft import Draft, Lead, Remark, Replacement
from console.change.values.action import DOWNTIME_PARAMETER
from console.change.values.operation import Operation
from console.change.values.plan import Check, Plan
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.routing.downtime import (
    has_server_in_regular_service,
    is_in_downtime,
    list_downtime_holds,
    may_be_in_unread_downtime,
)
from console.cluster.snapshot import Admin, AppServer, Snapshot
from console.cluster.snapshot.activity import Effect

FAIL_OPEN_PROBLEM = "not possible, because some load balancers send to all servers when all fail their checks"
CLOSE_SITE_FIX = "use the bundled runbook update-with-downtime, which says how to close the site"


def check_downtime(draft: Draft) -> Iterator[Remark]:
    """The remarks of the one rule above that applies to the plan."""
    snapshot = draft.snapshot
    plan = draft.plan
    server = snapshot.find_app_server(plan.target)
    if server and belongs_to_downtime(snapshot, plan):
        yield from _waive_capacity(snapshot, plan, server)
    elif server and _is_return_stage(plan):
        yield from _check_return(snapshot, plan, server)
    elif risk := _find_client_risk(snapshot, plan):
        yield risk


def belongs_to_downtime(snapshot: Snapshot, plan: Plan) -> bool:
    """Whether the plan puts a server into maintenance for a downtime."""
    ends_in_maint = plan.hold is not None and plan.hold.admin_state is Admin.MAINT and not plan.hold.service_stopped
    if not ends_in_maint or snapshot.find_app_server(plan.target) is None:
        return False
    return DOWNTIME_PARAMETER in plan.parameters or is_in_downtime(snapshot)


def may_end_downtime(snapshot: Snapshot, plan: Plan) -> bool:
    """Whether the plan may let clients in while a downtime lasts."""
    if not is_in_downtime(snapshot) or belongs_to_downtime(snapshot, plan):
        return False
    return _is_return_stage(plan) or _find_client_risk(snapshot, plan) is not None


def _is_return_stage(plan: Plan) -> bool:
    return DOWNTIME_PARAMETER in plan.parameters and plan.effect is Effect.READY


def _waive_capacity(snapshot: Snapshot, plan: Plan, server: AppServer) -> Iterator[Remark]:
    if snapshot.unmanaged_balancer:
        name = "downtime through flags"
        yield Lead(Check(name=name, ok=False, actual=FAIL_OPEN_PROBLEM, expected="possible", fix=CLOSE_SITE_FIX))
        return
    waived = replace(check_capacity(snapshot, server), ok=True, actual="not needed in a planned downtime")
    yield from (Replacement(check, waived) for check in plan.checks if check.name == waived.name)


def _check_return(snapshot: Snapshot, plan: Plan, server: AppServer) -> Iterator[Check]:
    if not plan.steps:
        return
    pooled = [other for other in snapshot.app_servers if other.entries]
    serving = [other for other in pooled if Admin.READY in other.admin_states]
    checks = [check_same_files(snapshot, [server, *(serving or pooled)])]
    if not serving:
        checks += (check_health(snapshot, other) for other in pooled if other is not server)
    fix = f"correct this, or run `ready {server.name}` outside the runbook to return without this check"
    yield from (replace(check, fix=fix) if check.is_blocking else check for check in checks)


def _find_client_risk(snapshot: Snapshot, plan: Plan) -> Risk | None:
    downtime = "" if DOWNTIME_PARAMETER in plan.parameters else _describe_downtime(snapshot, plan)
    if not downtime or not any(_may_let_clients_in(snapshot, plan, step.op) for step in plan.steps):
        return None
    harm = f"clients would reach {plan.target}, whose version may not fit the database"
    if snapshot.find_balancer_of_service(plan.target):
        harm = f"{plan.target} may send clients to servers that do not fit the database"
    return Risk(RiskKind.CLIENT_HARM, f"{downtime}, and {harm}")


def _describe_downtime(snapshot: Snapshot, plan: Plan) -> str | None:
    """Return a clause on the planned downtime that concerns this plan; None if there is none.

    While some servers are in regular service, a downtime concerns only those that it holds, and a new server, which
    the update has left out.
    """
    holds = list_downtime_holds(snapshot)
    if has_server_in_regular_service(snapshot) and plan.effect is not Effect.ADD:
        holds = [hold for hold in holds if hold.target == plan.target]
    if holds:
        return f"{holds[-1].owner} has begun a planned downtime ({holds[-1].reason})"
    return "this may be a planned downtime, as all servers are out" if may_be_in_unread_downtime(snapshot) else None


def _may_let_clients_in(snapshot: Snapshot, plan: Plan, op: Operation) -> bool:
    """Whether this operation may let clients reach a server.

    A drain does so only after maintenance, because sticky clients then return.
    """
    if op.new_admin_state is Admin.DRAIN:
        server = snapshot.find_app_server(plan.target)
        return plan.effect is Effect.DRAIN and server is not None and Admin.MAINT in server.admin_states
    loaded = op.started_service or op.reloaded_service
    loads_balancer = loaded is not None and snapshot.find_balancer_of_service(loaded) is not None
    takes_address = op.moves_virtual_address and not op.interrupts_service
    started_server = snapshot.find_server_of_service(op.started_service) if op.started_service else None
    starts_server = snapshot.unmanaged_balancer is not None and started_server is not None
    return op.new_admin_state is Admin.READY or loads_balancer or takes_address or starts_server
