"""Predicts the snapshot after a plan, if each operation has its intended effect. Pure.

Temporary effects are ignored: the time in which a member cannot be elected, and the duration of a restart.
"""

from collections.abc import Iterable
from functools import reduce

from msgspec.structs import replace

from console.change.model.plan import Plan, Step
from console.change.nodes.operations import TurnService
from console.cluster.analysis.redundancy import standing
from console.cluster.merging.observation_store import judged
from console.cluster.snapshot import Admin, Snapshot


def predicted(snapshot: Snapshot, plan: Plan) -> Snapshot:
    """The snapshot after all steps of the plan."""
    if plan.hold and plan.hold.admin is Admin.READY:
        snapshot = replace(snapshot, holds=tuple(hold for hold in snapshot.holds if hold.target != plan.target))
    # A service that is stopped and started again is as before.
    lasting = (step.op for step in plan.steps if not (plan.effect.is_temporary and isinstance(step.op, TurnService)))
    return judged(reduce(lambda before, op: op.predict(before), lasting, snapshot))


def outage(snapshot: Snapshot, steps: Iterable[Step]) -> str:
    """Which of these steps would stop service or writes when it is rolled back, if they work now; empty: none."""
    now = standing(snapshot)
    for step in steps:
        if step.undo is None:
            continue
        snapshot = judged(step.undo.predict(snapshot))
        then = standing(snapshot)
        stops = [
            *(["service"] if now.serving and not then.serving else ()),
            *(["writes"] if now.writes_stand and not then.writes_stand else ()),
        ]
        if stops:
            return f"to roll back '{step.does}' would stop {' and '.join(stops)}"
        now = then
    return ""
