"""The checks before a node is taken out of service and its service is stopped."""

from collections.abc import Iterator, Mapping

from console.change.members import absence
from console.change.model.action import Value
from console.change.model.plan import Check, Plan
from console.change.nodes.service import NodeParts, find, step_down_plan
from console.change.pools.checks import balancer_checks, capacity_check
from console.change.pools.down_balancers import find_skipped
from console.cluster.base.freshness import fresh, seen
from console.cluster.snapshot import Admin, Health, Node, ServiceState, Snapshot
from console.cluster.text import join_names


def checks(snapshot: Snapshot, parts: NodeParts, parameters: Mapping[str, Value]) -> tuple[Check, ...]:
    """The service can be stopped and started, and the cluster can do without the node meanwhile."""
    away = absence.checks(snapshot, parts.member, float(parameters["absence"])) if parts.member else ()
    data = absence.check_data(snapshot, parts.node.name)
    return (
        check_service(parts.node, (ServiceState.RUNNING,)),
        *right_checks(parts.node),
        *_role_checks(snapshot, parts),
        *_server_checks(snapshot, parts),
        *data,
        *away,
        *(check for check in _primary_checks(snapshot, parts) if check not in data),
    )


def resume_checks(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """The checks before an interrupted run is resumed; a step that stops the service has its own check."""
    parts = find(snapshot, plan.target)
    return (
        check_service(parts.node),
        *_role_checks(snapshot, parts),
        *_server_checks(snapshot, parts),
        *_primary_checks(snapshot, parts),
    )


def _role_checks(snapshot: Snapshot, parts: NodeParts) -> tuple[Check, ...]:
    """Its role must be known: otherwise it would be stopped without a step-down or a drain."""
    name, roles = parts.node.name, parts.node.roles
    checks = []
    if "member" in roles and parts.member is None and not snapshot.replica_set.known:
        value = "unknown, its configuration has not been read"
        checks.append(Check(says=f"{name} in the replica set", ok=False, value=value, limit="known"))
    if "app" in roles and parts.server is None:
        checks += _unread_checks(snapshot, name)
    return tuple(checks)


def _unread_checks(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """A server in no known backend may still get traffic from a load balancer that cannot be read."""
    skipped = find_skipped(snapshot)
    if never_read := [balancer.name for balancer in snapshot.balancers if balancer.age_s is None]:
        value = f"unknown, never read from {join_names(never_read)}"
        yield Check(says=f"{name} in the backends", ok=False, value=value, limit="known")
    for balancer in snapshot.balancers:
        if balancer.name in (*skipped, *never_read) or (balancer.health is Health.UP and fresh(balancer.age_s)):
            continue
        value = f"unknown: {balancer.reason or seen(balancer.age_s)}"
        yield Check(says=f"{name} in the backends of {balancer.name}", ok=False, value=value, limit="known")


def _server_checks(snapshot: Snapshot, parts: NodeParts) -> tuple[Check, ...]:
    if parts.server is None:
        return ()
    balancers = balancer_checks(snapshot, parts.server)
    return (*balancers, capacity_check(snapshot, parts.server, Admin.MAINT))


def _primary_checks(snapshot: Snapshot, parts: NodeParts) -> tuple[Check, ...]:
    stepped_down = step_down_plan(snapshot, parts)
    return stepped_down.checks if stepped_down else ()


def check_service(node: Node, states: tuple[ServiceState, ...] = (ServiceState.RUNNING, ServiceState.STOPPED)) -> Check:
    """The service is configured, and in one of these states."""
    return Check(
        says=f"service of {node.name}",
        ok=node.has_service and node.service in states,
        value=node.service_says,
        limit=" or ".join(states) if node.has_service else "configured with `service` in its [[nodes]] table",
    )


def right_checks(node: Node) -> tuple[Check, ...]:
    """Fails if the user may not start and stop the service; empty if it may."""
    if not node.service_forbidden:
        return ()
    return (
        Check(
            says=f"permission to start and stop the service of {node.name}",
            ok=False,
            value=node.service_forbidden,
            limit="yes",
        ),
    )
