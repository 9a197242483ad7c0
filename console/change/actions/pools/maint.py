"""maint: drain an application server where possible, then put it into maintenance; its health checks stop."""

from collections.abc import Mapping

from console.change.actions.pools import drain, persist
from console.change.actions.pools import servers as pool
from console.change.actions.pools.down_balancers import skip_down_balancers
from console.change.actions.pools.unmanaged import FLAG_FIX, require_managed_balancer
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.values.action import Action, ParameterValue
from console.change.values.plan import Plan
from console.cluster.snapshot import Admin, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import SetsAdmin


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    plan = drain.make_maint_plan(snapshot, target, parameters, f"Put {target} into maintenance")
    return persist.persist_withdrawal(plan, snapshot, pool.find_server(snapshot, target), Admin.MAINT, parameters)


ACTION = Action(
    name="maint",
    description="Drain a server, then put it into maintenance in every backend",
    tier="app",
    effect=Effect.MAINT,
    draft_plan=require_managed_balancer(skip_down_balancers(make_plan), FLAG_FIX, accepts_flags=True),
    find_reversal=pool.find_admin_state_reversal,
    capabilities=(SetsAdmin,),
    parameters=(*drain.PARAMETERS, PERSIST_PARAMETER),
    list_targets=pool.list_servers,
)
