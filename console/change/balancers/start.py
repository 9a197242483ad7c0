"""The start of a load balancer with virtual addresses: it gets the state of the pools before it gets clients."""

from msgspec.structs import replace

from console.change.balancers import handover
from console.change.balancers.checks import (
    check_balancer_writable,
    check_failover_controllable,
    list_successor_balancers,
)
from console.change.model.plan import Plan
from console.cluster.snapshot import Health, ServiceState, Snapshot
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.text import join_names


def add_handover_steps(snapshot: Snapshot, plan: Plan, own: FailoverStatus, *, service_runs: bool) -> Plan:
    """The plan that starts the service, with the steps before and after that."""
    if service_runs and own.is_running:
        return plan
    name, restore = own.node, handover.plan_pool_restore(snapshot, own.node)
    # A stopped service must be repaired even if the addresses cannot be read or changed.
    checks = [replace(check, is_warning_only=not service_runs) for check in check_failover_controllable(own)]
    withdraws = own.is_running and handover.can_hand_over_addresses(snapshot, own)
    is_host_off = not own.is_known and (node := snapshot.find_node(name)) is not None and node.health is not Health.UP
    if withdraws or is_host_off or (own.state is ServiceState.STOPPED and not own.forbidden):
        last_steps = handover.make_rejoin_steps(snapshot, own, restore)
        others = list_successor_balancers(snapshot, name)
        note = f"If {name} has the highest priority and preempts, it takes the address: requests in flight break."
        notes = [note] if others else []
    else:
        last_steps = handover.make_pool_restore_steps(restore)
        closed = join_names(entry.server for entry in restore.disabled_servers)
        notes = (
            [f"{name} may get clients at once: for a moment, they can reach {closed}."]
            if restore.disabled_servers
            else []
        )
    return replace(
        plan,
        checks=(*plan.checks, *checks, *check_balancer_writable(snapshot, name)),
        steps=(*(handover.make_address_release_steps(snapshot, own) if withdraws else ()), *plan.steps, *last_steps),
        state_fingerprint=(*plan.state_fingerprint, *handover.make_state_fingerprint(snapshot, name)),
        notes=(*plan.notes, *notes),
    )
