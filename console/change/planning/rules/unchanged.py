"""Refuses a plan without steps whose purpose does not hold for clients.

"No change needed" is a result, and ends with exit code 0. The state that an action would set can be there already,
while something that it cannot change has the opposite effect.

Example: app2 is ready on every load balancer, but its agent has answered `down`. `ready app2` is refused.
"""

from collections.abc import Iterator

from console.base.values.freshness import get_reason
from console.base.values.text import join_names
from console.change.planning.draft import Draft
from console.change.values.plan import Check
from console.cluster.findings.pools import join_backend_names
from console.cluster.findings.steps import describe_missing_clients_fix
from console.cluster.routing.virtual_addresses import list_lost_addresses
from console.cluster.snapshot import Admin, AppServer, Health, Snapshot
from console.cluster.snapshot.activity import Effect


def check_purpose_holds(draft: Draft) -> Iterator[Check]:
    """The checks of a plan that changes nothing. A plan that only waits is included if it returns a server."""
    snapshot = draft.snapshot
    plan = draft.plan
    if plan.blocking_checks:
        return
    server = snapshot.find_app_server(plan.target)
    only_waits = all(step.op.is_wait for step in plan.steps)
    if server and plan.effect is Effect.READY and only_waits and not any(e.is_slot for e in server.entries):
        yield from _check_clients(server)
    if plan.steps:
        return
    if plan.effect is Effect.START:
        yield from _check_running_node(snapshot, plan.target)
    if draft.action.tier == "balancer":
        yield from _check_addresses(snapshot, plan.target)


def _check_running_node(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """Yield a failed check if a running node does not work: `start` promises more than a service that runs."""
    server = snapshot.find_app_server(name)
    for role in (server, snapshot.find_member(name), snapshot.find_balancer(name)):
        if role and role.health is Health.DOWN:
            actual = f"its service runs, but it is down: {get_reason(role)}"
            fix = f"find the cause with `logs {name}`, or run `restart {name}`"
            yield Check(
                name=f"{name} works",
                ok=False,
                actual=actual,
                expected="yes",
                fix=fix,
                failure=f"{name} does not work: {actual}",
            )
            return
    if server:
        yield from _check_clients(server)


def _check_clients(server: AppServer) -> Iterator[Check]:
    for obstacle, fix in _list_obstacles(server):
        yield Check(
            name=f"{server.name} serves clients",
            ok=False,
            actual=f"no: {obstacle}",
            expected="yes",
            fix=fix,
            failure=f"{server.name} serves no clients: {obstacle}",
        )
        return


def _list_obstacles(server: AppServer) -> Iterator[tuple[str, str]]:
    """Why it serves no clients where it is ready, each with its fix."""
    name = server.name
    ready = [entry for entry in server.known_pool_entries if entry.admin is Admin.READY]
    if down := [entry for entry in ready if entry.check is Health.DOWN]:
        source = "its agent or its health check" if down[0].agent else "its health check"
        fix = f"find out what {source} answers, and why; it returns by itself when that has changed"
        yield f"it is ready, but down in {join_backend_names(down)} ({down[0].check_says})", fix
    if stopping := [entry for entry in ready if entry.stopping]:
        problem = f"its health check reports in {join_backend_names(stopping)} that it is stopping"
        yield problem, f"end that on {name}; it returns by itself"
    # Weight 0 in only some backends is a way to route requests.
    if weightless := {entry.balancer for entry in ready} - {entry.balancer for entry in ready if entry.weight > 0}:
        by_agent = ", or correct the answer of its agent" if any(entry.agent for entry in ready) else ""
        yield f"its weight is 0 on {join_names(weightless)}", f"run `set-weight {name}`{by_agent}"
    if server.has_no_clients:
        yield "its access log shows none, while its peers get clients", describe_missing_clients_fix(server)
    if failing := [e for e in ready if e.serving and e.fault and not (e.traffic and e.traffic.is_recovering)]:
        yield f"it fails requests in {join_backend_names(failing)}", "run `check` for the cause"


def _check_addresses(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """Yield a failed check for each of its addresses that no load balancer has: that was not moved anywhere."""
    for shared in list_lost_addresses(snapshot):
        if any(host.node == name for host in shared.hosts):
            fix = "start a load balancer that can take it; `check` names the next step"
            yield Check(name=f"holder of {shared.address}", ok=False, actual="none", expected="another one", fix=fix)
