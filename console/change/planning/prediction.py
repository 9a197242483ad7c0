"""Predicts the snapshot after a plan, if each operation has its intended effect. Pure.

Temporary effects are ignored: the time in which a member cannot be elected, and the duration of a restart.
"""

from collections.abc import Iterable
from functools import reduce

from msgspec.structs import replace

from console.change.values.plan import Plan, Step
from console.cluster.fault_tolerance.site_numbers import measure_redundancy
from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.prediction import replace_named
from console.cluster.snapshot import Admin, Snapshot


def predict_snapshot(snapshot: Snapshot, plan: Plan) -> Snapshot:
    """The snapshot after all steps of the plan."""
    if plan.hold and plan.hold.admin_state is Admin.READY:
        snapshot = replace(snapshot, holds=tuple(hold for hold in snapshot.holds if hold.target != plan.target))
    lasting = [step.op for step in plan.steps]
    if plan.effect.is_temporary:  # a service that is stopped and started again is as before
        lasting = [op for op in lasting if not (op.stopped_service or op.started_service)]
    return assess_snapshot(reduce(lambda before, op: op.predict_snapshot(before), lasting, snapshot))


def predict_end_of_sessions(snapshot: Snapshot, plan: Plan) -> Snapshot:
    """The snapshot in which the target of a plan that waits for its sessions has none where it is not ready."""
    server = snapshot.find_app_server(plan.target)
    if server is None or not any(step.proof.waits_for_sessions for step in plan.steps):
        return snapshot
    entries = tuple(
        entry if entry.admin is Admin.READY else replace(entry, sessions=entry.sessions and 0, gets_late_requests=False)
        for entry in server.entries
    )
    return replace(snapshot, app_servers=replace_named(snapshot.app_servers, server.name, entries=entries))


def predict_operations(snapshot: Snapshot, steps: Iterable[Step]) -> Snapshot:
    """The nodes after these steps, with the findings and the availability from before them."""
    return reduce(lambda before, step: step.op.predict_snapshot(before), steps, snapshot)


def predict_rollback_outage(snapshot: Snapshot, steps: Iterable[Step]) -> str | None:
    """Which of these steps would stop service or writes when it is rolled back, if they work now; None: none."""
    before = measure_redundancy(snapshot)
    for step in steps:
        if step.undo is None:
            continue
        snapshot = assess_snapshot(step.undo.predict_snapshot(snapshot))
        after = measure_redundancy(snapshot)
        stops = [
            *(["service"] if before.servers_up and not after.servers_up else ()),
            *(["writes"] if before.can_write and not after.can_write else ()),
        ]
        if stops:
            return f"to roll back '{step.description}' would stop {' and '.join(stops)}"
        before = after
    return None
