"""The checks before a node is taken out of service and its service is stopped."""

from collections.abc import Iterator, Mapping

from console.change.balancers.checks import check_balancer_writable, check_handover
from console.change.members import stop_checks
from console.change.model.action import ParameterValue
from console.change.model.plan import Check, Plan
from console.change.nodes.service import NodeComponents, find_node_components, plan_step_down
from console.change.pools.checks import check_backends, check_capacity
from console.change.pools.down_balancers import find_skipped_balancers
from console.cluster.base.freshness import describe_age, is_fresh
from console.cluster.snapshot import Admin, Health, Node, ServiceState, Snapshot
from console.cluster.text import join_names


def check_stop(
    snapshot: Snapshot, roles: NodeComponents, parameters: Mapping[str, ParameterValue]
) -> tuple[Check, ...]:
    """The service can be stopped and started, and the cluster can do without the node meanwhile."""
    absence_checks = (
        stop_checks.check_member_can_stop(snapshot, roles.member, float(parameters["absence"])) if roles.member else ()
    )
    data_checks = stop_checks.check_stop_is_safe_for_data(snapshot, roles.node.name)
    return (
        check_service(roles.node, (ServiceState.RUNNING,)),
        *check_service_permission(roles.node),
        *_check_roles(snapshot, roles),
        *_check_server(snapshot, roles),
        *_check_balancer(snapshot, roles),
        *data_checks,
        *absence_checks,
        *(check for check in _check_primary(snapshot, roles) if check not in data_checks),
    )


def check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """The checks before an interrupted run is resumed; a step that stops the service has its own check."""
    roles = find_node_components(snapshot, plan.target)
    return (
        check_service(roles.node),
        *_check_roles(snapshot, roles),
        *_check_server(snapshot, roles),
        *_check_primary(snapshot, roles),
    )


def _check_roles(snapshot: Snapshot, roles: NodeComponents) -> tuple[Check, ...]:
    """Its role must be known: otherwise it would be stopped without a step-down or a drain."""
    name, declared = roles.node.name, roles.node.roles
    checks = []
    if "member" in declared and roles.member is None and not snapshot.replica_set.is_known:
        value = "unknown, its configuration has not been read"
        checks.append(Check(name=f"{name} in the replica set", ok=False, actual=value, expected="known"))
    if "app" in declared and roles.app_server is None:
        checks += _check_unread_balancers(snapshot, name)
    return tuple(checks)


def _check_unread_balancers(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """A server in no known backend may still get traffic from a load balancer that cannot be read."""
    skipped = find_skipped_balancers(snapshot)
    if never_read := [balancer.name for balancer in snapshot.balancers if balancer.age_s is None]:
        value = f"unknown, never read from {join_names(never_read)}"
        yield Check(name=f"{name} in the backends", ok=False, actual=value, expected="known")
    for balancer in snapshot.balancers:
        if balancer.name in (*skipped, *never_read) or (balancer.health is Health.UP and is_fresh(balancer.age_s)):
            continue
        value = f"unknown: {balancer.reason or describe_age(balancer.age_s)}"
        yield Check(name=f"{name} in the backends of {balancer.name}", ok=False, actual=value, expected="known")


def _check_server(snapshot: Snapshot, roles: NodeComponents) -> tuple[Check, ...]:
    if roles.app_server is None:
        return ()
    return (*check_backends(snapshot, roles.app_server), check_capacity(snapshot, roles.app_server, Admin.MAINT))


def _check_balancer(snapshot: Snapshot, roles: NodeComponents) -> tuple[Check, ...]:
    if roles.failover is None:
        return ()
    return *check_handover(snapshot, roles.failover), *check_balancer_writable(snapshot, roles.node.name)


def _check_primary(snapshot: Snapshot, roles: NodeComponents) -> tuple[Check, ...]:
    handover = plan_step_down(snapshot, roles)
    return handover.checks if handover else ()


def check_service(node: Node, states: tuple[ServiceState, ...] = (ServiceState.RUNNING, ServiceState.STOPPED)) -> Check:
    """The service is configured, and in one of these states; if it runs partly, it can be started and stopped."""
    return Check(
        name=f"service of {node.name}",
        ok=node.has_service and node.service_state in (*states, ServiceState.PARTIAL),
        actual=node.service_state_text,
        expected=" or ".join(states) if node.has_service else "configured with `service` in its [[nodes]] table",
    )


def check_service_permission(node: Node) -> tuple[Check, ...]:
    """Fails if the user may not start and stop the service; empty if it may."""
    if not node.start_stop_denial_reason:
        return ()
    name = f"permission to start and stop the service of {node.name}"
    return (Check(name=name, ok=False, actual=node.start_stop_denial_reason, expected="yes"),)
