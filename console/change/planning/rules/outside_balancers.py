"""The clients that come through a load balancer which no step changes.

A server that may still get requests is stopped only after a typed confirmation. That is every server without a flag.
With a flag, the drain is proved first, unless the operator has chosen `--at-deadline end-sessions`.

Example: `restart app2` without flags has no drain. It is degraded, and says that requests can fail.
"""

from collections.abc import Iterator

from console.base.values.abridged import Abridged
from console.base.values.text import abbreviate_names, inflect, join_names
from console.change.operations.pools.flag_drain import RequestsHaveEnded
from console.change.operations.pools.session_wait import END_SESSIONS
from console.change.operations.pools.skipped_balancers import has_pool_operations
from console.change.planning.draft import Draft, Lead, Refusal, Remark
from console.change.values.plan import Check, Plan
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.routing.virtual_addresses import is_served_elsewhere
from console.cluster.snapshot.services import list_service_nodes
from console.ports.protocols import SetsAdmin

FLAG_NOTE = "The load balancer is not managed. A flag fails its health check, and the server shows when requests end."
UNSEEN_CLIENTS_FIX = (
    "Correct that log, or check in the load balancer that it uses the server. "
    "A buffer of nginx needs `flush=5s` and no `gzip`; Apache needs `BufferedLogs Off`."
)
MIN_SAFE_SERVERS = 2


def require_managed_balancer(draft: Draft) -> Iterator[Refusal]:
    """Refuse an action that needs a managed load balancer, if it is not managed.

    Weights and the list of servers belong to the load balancer's owner. Without flags, so do the states.
    """
    balancer = draft.snapshot.unmanaged_balancer
    action = draft.action
    if balancer is None or action.unmanaged_fix is None or (balancer.plugin and SetsAdmin in action.capabilities):
        return
    fix = action.unmanaged_fix.format(draft.plan.target)
    yield Refusal(Check(name="load balancer", ok=False, actual="not managed", expected="managed", fix=fix))


def warn_of_unlisted_holder(draft: Draft) -> Iterator[Risk]:
    """The risk that no step reaches the load balancer that has the clients, so that nothing drains a server there."""
    if draft.action.tier != "balancer" and is_served_elsewhere(draft.snapshot) and has_pool_operations(draft.plan):
        risk = "clients use a load balancer outside the cluster file, which will not be changed"
        yield Risk(RiskKind.CLIENT_HARM, risk)


def warn_of_unseen_clients(draft: Draft) -> Iterator[Remark]:
    """Warn of servers that the model does not count, if the plan leaves too few others to be safe without them."""
    snapshot = draft.snapshot
    if not any(server.unseen_clients_reason for server in snapshot.app_servers):
        return
    for step in draft.plan.main_steps:
        snapshot = step.op.predict_snapshot(snapshot)
        staying = [server for server in snapshot.app_servers if server.is_serving]
        unseen = [server for server in staying if server.unseen_clients_reason]
        is_leaving = len(staying) < sum(server.is_serving for server in draft.snapshot.app_servers)
        if is_leaving and unseen and len(staying) - len(unseen) < MIN_SAFE_SERVERS:
            names = abbreviate_names([server.name for server in unseen])
            effect = inflect(len(unseen), "gets clients, so it is", "get clients, so they are")
            yield Risk(RiskKind.CLIENT_HARM, f"it is unknown whether {names} {effect} not counted")
            yield Lead(f"{unseen[0].name}: {unseen[0].unseen_clients_reason}. {UNSEEN_CLIENTS_FIX}")
            return


def warn_of_remaining_requests(draft: Draft) -> Iterator[Remark]:
    """What a load balancer that is not managed may still send to the servers of the plan."""
    snapshot = draft.snapshot
    steps = draft.plan.steps
    if snapshot.unmanaged_balancer is None:
        return
    services = [step.op.stopped_service for step in steps if step.op.stopped_service]
    stopped = {name for service in services for name in list_service_nodes(snapshot.nodes, service)}
    if undrained := [s.name for s in snapshot.app_servers if s.name in stopped and s.is_always_ready]:
        names = join_names(undrained)
        risk = f"nothing takes {names} out of the load balancer first, so requests can fail until that notices the stop"
        yield Risk(RiskKind.CLIENT_HARM, risk)
        yield Lead("A flag would drain it first: see `watchkeeper help use-any-load-balancer`.")
    elif any(isinstance(step.proof, RequestsHaveEnded) for step in steps):
        yield Lead(FLAG_NOTE)
        yield from _describe_deadline(draft.plan, is_stop=bool(stopped))


def _describe_deadline(plan: Plan, *, is_stop: bool) -> Iterator[Remark]:
    ends_sessions = plan.parameters.get("at-deadline") == END_SESSIONS
    if ends_sessions and is_stop:
        yield Risk(RiskKind.CLIENT_HARM, f"{plan.target} is stopped at the deadline even if it still gets requests")
    elif ends_sessions:
        fix = f"only a stop ends them: use `stop {plan.target} --at-deadline {END_SESSIONS}`"
        yield Check(
            name="a flag can end sessions",
            ok=False,
            actual="no",
            expected="yes",
            fix=fix,
            failure="a flag cannot end sessions",
        )
    elif is_stop:
        option = f"--at-deadline {END_SESSIONS}"
        yield Abridged(f"If requests do not end, `{option}` stops it anyway, after a typed confirmation.")
