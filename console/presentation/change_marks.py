"""The rows of the tiers that a change concerns, and what is expected to become of them."""

from typing import NamedTuple

from console.change.planning.prediction import predict_snapshot
from console.change.planning.registry import ACTIONS
from console.change.values.plan import Plan
from console.cluster.snapshot import Snapshot
from console.presentation.impact import list_changed_figures

ANY_TIER = "node"
SPARE_STATE = "spare"


class MarkedRow(NamedTuple):
    """A node in one tier, or with ANY_TIER in each tier that has it."""

    tier: str
    name: str


class ChangeMarks(NamedTuple):
    """What the tiers show about a change."""

    rows: tuple[MarkedRow, ...] = ()
    """The rows to mark, the target first."""
    transitions: tuple[str, ...] = ()
    """The expected changes of state, such as `app2 ready → drain`."""
    serving: str = ""
    """The change in the number of servers in service, such as `3 → 2 of 3`; empty if it stays the same."""

    def list_names(self, tier: str) -> tuple[str, ...]:
        return tuple(row.name for row in self.rows if row.tier in (tier, ANY_TIER))


def mark_targets(*plans: Plan) -> ChangeMarks:
    """Mark only the targets of these plans.

    A plan that has begun, or that follows another, cannot be predicted from the current state.
    """
    tiers = {action.name: action.tier for action in ACTIONS}
    return ChangeMarks(tuple(MarkedRow(tiers.get(plan.action, ANY_TIER), plan.target) for plan in plans))


def predict_marks(snapshot: Snapshot, plan: Plan) -> ChangeMarks:
    """Mark the target, and each node whose state differs after the plan, such as the next Primary."""
    before = _describe_states(snapshot)
    after = _describe_states(predict_snapshot(snapshot, plan))
    changed = [row for row in before | after if before.get(row) != after.get(row)]
    return ChangeMarks(
        (*mark_targets(plan).rows, *changed),
        tuple(f"{row.name} {before.get(row, SPARE_STATE)} → {after.get(row, SPARE_STATE)}" for row in changed),
        dict(list_changed_figures(plan.impact)).get("serving", ""),
    )


def _describe_states(snapshot: Snapshot) -> dict[MarkedRow, str]:
    """Return the state of each node in a word or two, without the spares."""
    states: dict[MarkedRow, str] = {}
    for balancer in snapshot.balancers:
        has_address = balancer.failover and balancer.failover.held_addresses
        states[MarkedRow("balancer", balancer.name)] = f"{balancer.health}{' with IP' if has_address else ''}"
    for server in snapshot.app_servers:
        if server.entries:
            states[MarkedRow("app", server.name)] = " and ".join(sorted({entry.admin for entry in server.entries}))
    for member in snapshot.replica_set.members:
        states[MarkedRow("replica_set", member.name)] = member.state
    return states
