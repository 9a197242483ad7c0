"""Pool changes while a load balancer is down or unreachable: they skip it.

That needs a typed confirmation, unless the load balancer is proved down and the change takes nothing away.
An unreachable one may still serve clients, so it has further rules in unreachable_balancers.py.
"""

from collections.abc import Iterator

from console.base.values.text import inflect, join_names
from console.change.operations.pools.skipped_balancers import find_unreachable_balancers
from console.change.operations.pools.unreachable_balancers import (
    check_no_clients_are_lost,
    warn_of_unreachable_balancer,
)
from console.change.planning.draft import Draft, Lead, Remark, Skipped
from console.change.values.plan import Check, merge_checks
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.snapshot.services import list_service_nodes


def check_clients_of_unreachable_balancers(draft: Draft) -> Iterator[Check]:
    """The checks for each server that the plan stops, also for one that the other load balancers have in no backend."""
    if not draft.action.changes_pools:
        return
    snapshot = draft.snapshot
    services = filter(None, (step.op.stopped_service for step in draft.plan.steps))
    stopped = {name for service in services for name in list_service_nodes(snapshot.nodes, service)}
    servers = [server for server in (*snapshot.app_servers, *snapshot.spare_servers) if server.name in stopped]
    checks = []
    for balancer in find_unreachable_balancers(snapshot):
        for server in servers:
            checks += [warn_of_unreachable_balancer(balancer), check_no_clients_are_lost(snapshot, balancer, server)]
    yield from merge_checks((), checks)


def warn_of_skipped_balancers(draft: Draft) -> Iterator[Remark]:
    plan = draft.plan
    if draft.action.changes_pools:
        down = tuple(check.skipped_balancer for check in plan.checks if check.skipped_balancer and plan.steps)
        yield from describe_skipped_balancers(plan.target, down, plan.unreachable_balancers)


def describe_skipped_balancers(target: str, down: tuple[str, ...], unreachable: tuple[str, ...]) -> Iterator[Remark]:
    """The remarks of a new or resumed plan that leaves these load balancers out."""
    if unreachable:
        names = join_names(unreachable)
        yield Lead(
            f"It is unknown whether clients still use {names}, and which state {target} has there. "
            f"The console reports any difference when it can read {names} again."
        )
    if down:
        names = join_names(down)
        yield Lead(f"`start` gives {names} this change. After any other start, the console reports a difference.")
        yield Risk(RiskKind.OMISSION, _describe_omission(down, "down"))
    if unreachable:
        yield Risk(RiskKind.WEAKNESS, _describe_omission(unreachable, "unreachable"))
    if down or unreachable:
        yield Skipped(down, unreachable)


def _describe_omission(names: tuple[str, ...], state: str) -> str:
    return f"{join_names(names)} {inflect(len(names), 'is', 'are')} {state} and will not be changed"
