"""A completed drain leaves a server its sticky clients; the result says so, because "done" suggests none."""

from console.change.model.plan import Plan
from console.cluster.snapshot import Admin, Health, Snapshot
from console.cluster.snapshot.activity import Effect


def describe_remaining_clients(plan: Plan, snapshot: Snapshot) -> str:
    """Empty if the plan is no drain, or no client can reach its server any more."""
    server = snapshot.find_app_server(plan.target)
    if plan.effect is not Effect.DRAIN or server is None:
        return ""
    if not any(e.sticky and e.admin is Admin.DRAIN and e.check is not Health.DOWN for e in server.entries):
        return ""
    return f"{server.name} still serves its sticky clients. `maint {server.name}` moves them."
