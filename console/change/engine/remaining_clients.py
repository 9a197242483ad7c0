"""The clients that the change of a server has not reached; the result names them, because "done" suggests none."""

from console.base.values.text import join_names
from console.change.operations.pools.skipped_balancers import has_pool_operations, is_left_out_unread
from console.change.operations.pools.traffic_notes import (
    describe_kept_connections,
    describe_reduced_share,
    find_returned_server,
)
from console.change.values.plan import Plan
from console.cluster.remaining_traffic import describe_remaining_requests, gets_unwanted_requests
from console.cluster.routing.balancer_clients import has_clients
from console.cluster.routing.virtual_addresses import is_served_elsewhere
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.services import list_service_nodes

WITHDRAWALS = (Effect.DRAIN, Effect.MAINT)


def describe_remaining_clients(plan: Plan, snapshot: Snapshot) -> str | None:
    """The requests that can still reach a server that was taken out, or that a ready one does not get; else None."""
    server = snapshot.find_app_server(plan.target)
    if server is None:
        return None
    if plan.effect in WITHDRAWALS:
        return describe_remaining_requests(server)
    if plan.effect is Effect.READY and (reduced_share := describe_reduced_share(server)):
        return reduced_share
    return describe_kept_connections(snapshot, server) if find_returned_server(snapshot, plan) else None


def describe_missed_clients(plan: Plan, snapshot: Snapshot) -> str | None:
    """Why the change of a server does not hold for the clients of a load balancer; None if it does.

    A silent load balancer without a virtual address can never be proved to be off, so the operator's word counts.
    """
    name = plan.target
    if plan.effect.stops_service or snapshot.find_balancer(name):
        return None
    server = snapshot.find_app_server(name)
    if server and plan.effect in WITHDRAWALS and any(map(gets_unwanted_requests, server.entries)):
        sentences = describe_remaining_requests(server)
        return sentences.removesuffix(".") if sentences else None
    if is_served_elsewhere(snapshot) and _is_change_of_pools(plan, snapshot):
        return (
            "clients use a load balancer outside the cluster file, where nothing was changed. "
            "Repeat this change after `watchkeeper config add-balancer HOST`"
        )
    started = list_service_nodes(snapshot.nodes, name) if plan.effect is Effect.START else []
    others = (balancer for balancer in snapshot.balancers if balancer.name not in started)  # a start restores its pools
    missed = []
    for balancer in (balancer for balancer in others if is_left_out_unread(plan, balancer.name)):
        is_used = has_clients(snapshot, balancer)
        if is_used or (is_used is None and balancer.failover):
            missed.append(balancer.name)
    if not missed:
        return None
    balancers = join_names(missed)
    problem = f"it may not apply to the clients of {balancers}"
    if plan.effect.takes_out_of_service:
        problem = f"{name} may still get clients through {balancers}"
    return f"{problem}, where nothing was changed. Repeat this change when the console can reach {balancers}"


def _is_change_of_pools(plan: Plan, snapshot: Snapshot) -> bool:
    """Whether the plan changes the pools. A repeated drain counts too: it has no steps, but the same purpose."""
    is_withdrawal = plan.effect.takes_out_of_service and snapshot.find_app_server(plan.target) is not None
    return is_withdrawal or has_pool_operations(plan)
