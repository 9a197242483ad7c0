"""maint: drain an application server where possible, then put it into maintenance; its health checks stop."""

from collections.abc import Mapping

from console.change.actions.pools import drain
from console.change.actions.pools import servers as pool
from console.change.operations.pools.persist_option import PERSIST_PARAMETER
from console.change.values.action import Action, ParameterValue
from console.change.values.plan import Plan
from console.cluster.snapshot import Admin, Snapshot
from console.cluster.snapshot.activity import Effect
from console.ports.protocols import SetsAdmin


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    server = pool.find_server(snapshot, target)
    return drain.make_withdrawal_plan(snapshot, server, Admin.MAINT, parameters, f"Put {target} into maintenance")


ACTION = Action(
    name="maint",
    description="Drain a server, then put it into maintenance in every backend",
    tier="app",
    effect=Effect.MAINT,
    draft_plan=make_plan,
    changes_pools=True,
    unmanaged_fix=pool.FLAG_FIX,
    find_reversal=pool.find_admin_state_reversal,
    capabilities=(SetsAdmin,),
    parameters=(*drain.PARAMETERS, PERSIST_PARAMETER),
    list_targets=pool.list_servers,
)
