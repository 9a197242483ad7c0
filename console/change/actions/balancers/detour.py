"""The rollback of a reload: the old process is gone, but the standby can take the clients."""

from msgspec.structs import replace

from console.base.values.text import join_names
from console.change.operations.balancers.checks import find_balancer, list_successor_balancers
from console.change.operations.balancers.failover import explain_missing_detour
from console.change.operations.balancers.operations import StartOrStopFailoverService
from console.change.operations.balancers.proofs import FailoverServiceInState
from console.change.values.plan import Detour, Plan, PlannedHold, Step
from console.cluster.findings.unrepaired_servers import REQUESTS_FAULT
from console.cluster.snapshot import Admin, Snapshot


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
