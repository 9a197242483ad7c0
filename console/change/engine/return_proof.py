"""Whether a server can get requests after `ready` or `start`. These runs are not done otherwise.

Their steps end only what an operator has set. DNS, a tracked server, an agent or the weight 0 can still keep the server
out. The steps then stay in effect, and the result names who must change.
"""

from math import inf
from operator import not_

from console.base.system.waiting import wait_until
from console.change.engine.live_cluster import LiveCluster
from console.change.operations.pools.proofs import ServesTraffic
from console.change.operations.pools.traffic_notes import describe_zero_weight
from console.change.values.plan import Plan
from console.cluster.findings.pools import explain_disabled_entries, join_backend_names
from console.cluster.snapshot import Admin, AppServer, Snapshot
from console.cluster.snapshot.activity import Effect

MAX_WAIT_S = 30.0
"""The longest wait for DNS to list a server that has just started, and for the next answer of an agent."""


async def describe_failed_return(plan: Plan, cluster: LiveCluster) -> str | None:
    """Why the server gets no requests in any backend; None if it can, or if the plan leaves it out of service."""
    if plan.effect not in (Effect.READY, Effect.START):
        return None
    snapshot = cluster.poller.snapshot()
    if missing := _describe_missing_slot(plan, snapshot):  # also that of another server of the target's service
        return missing
    server = snapshot.find_app_server(plan.target)
    if server is None:
        return None
    is_returned = plan.hold is not None and any(step.op.new_admin_state for step in plan.steps)
    if not is_returned and server.admin_states != {Admin.READY}:
        return None
    intervals_s = (entry.agent_interval_s for entry in server.entries if entry.agent and plan.steps)
    return await wait_until(
        lambda: _describe_obstacle(cluster.poller.snapshot().find_app_server(plan.target)),
        MAX_WAIT_S if any(entry.unresolved for entry in server.entries) else 0.0,
        holds=not_,
        stable_for_s=max((interval_s for interval_s in intervals_s if interval_s <= MAX_WAIT_S), default=0.0),
    )


def _describe_missing_slot(plan: Plan, snapshot: Snapshot) -> str | None:
    """Why a step that has waited for DNS has failed, if that is still so. The run has continued after it."""
    for step in plan.steps:
        if step.failure_warning and isinstance(step.proof, ServesTraffic):
            result = step.proof.evaluate(snapshot, inf)
            if not result.is_satisfied:
                return f"{result.message}. Check its record in DNS; `watchkeeper check` shows what else keeps it out"
    return None


def _describe_obstacle(server: AppServer | None) -> str | None:
    if server is None or not (entries := server.known_pool_entries):
        return None
    disabled = server.entries_disabled_by_balancer
    held = [entry for entry in entries if entry.is_held_by_agent]
    if any(entry.weight and entry not in disabled and entry not in held for entry in entries):
        return None
    if held:
        request = f"its agent requests {held[0].admin} in {join_backend_names(held)}"
        return f"{server.name} gets no clients: {request}. Make the agent on {server.name} answer `ready`"
    if disabled:
        return f"{server.name} is ready, but gets no clients while {explain_disabled_entries(disabled)}"
    sentence = describe_zero_weight(server)
    return sentence.removesuffix(".") if sentence else None
