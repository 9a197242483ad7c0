"""The checks before a node is taken out of service and its service is stopped."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.base.values.freshness import describe_age
from console.base.values.text import join_names
from console.change.actions.nodes.service import (
    NodeComponents,
    find_node_components,
    plan_step_down,
    predict_withdrawals,
)
from console.change.actions.pools.checks import check_backends, check_capacity
from console.change.operations.balancers.checks import check_balancer_writable, check_handover
from console.change.operations.members import stop_checks
from console.change.operations.members.fixes import UNREAD_FIX
from console.change.operations.pools.skipped_balancers import find_skipped_balancers
from console.change.values.action import ParameterValue
from console.change.values.plan import Check, Plan
from console.cluster.replication.reachability import is_seen_up
from console.cluster.site_model.failed_nodes import is_server_useless
from console.cluster.snapshot import Admin, AppServer, Health, Node, ServiceState, Snapshot, SuccessState


def check_stop(
    snapshot: Snapshot, roles: NodeComponents, parameters: Mapping[str, ParameterValue]
) -> tuple[Check, ...]:
    """Check that the service can be stopped and started, and that the cluster can do without its nodes meanwhile."""
    checks = [check_service(roles.node, (ServiceState.RUNNING,)), *check_service_permission(roles.node)]
    checks += _check_forced_stop(roles.node)
    for state, each in predict_withdrawals(snapshot, roles):
        checks += [check for check in _check_absence(state, each, parameters) if check not in checks]
    return tuple(checks)


def _check_forced_stop(node: Node) -> Iterator[Check]:
    if node.forced_stop:
        yield Check(
            name=f"shutdown of {node.name}",
            ok=False,
            actual=node.forced_stop,
            expected="never forced",
            fix="make sure that it shuts down in that time",
            is_warning_only=True,
        )


def _check_absence(
    snapshot: Snapshot, roles: NodeComponents, parameters: Mapping[str, ParameterValue]
) -> tuple[Check, ...]:
    absence_checks = (
        stop_checks.check_member_can_stop(snapshot, roles.member, float(parameters["absence"])) if roles.member else ()
    )
    data_checks = stop_checks.check_stop_is_safe_for_data(snapshot, roles.node.name)
    handover_checks = [check for check in _check_primary(snapshot, roles) if check not in data_checks]
    repeated = {check.name for check in handover_checks}  # the step-down has the stricter check of the Primary
    return (
        *_check_roles(snapshot, roles),
        *_check_balancer(snapshot, roles),
        *data_checks,
        *(check for check in absence_checks if check.name not in repeated),
        *handover_checks,
    )


def check_resume(snapshot: Snapshot, plan: Plan) -> tuple[Check, ...]:
    """The checks before an interrupted run is resumed; a step that stops the service has its own check."""
    roles = find_node_components(snapshot, plan.target)
    return (
        check_service(roles.node),
        *_check_roles(snapshot, roles),
        *_check_primary(snapshot, roles),
    )


def _check_roles(snapshot: Snapshot, roles: NodeComponents) -> Iterator[Check]:
    """Check that the node's role is known, and that its pools can do without it.

    With an unknown role, it would be stopped without a step-down or a drain.
    """
    name = roles.node.name
    if "member" in roles.node.roles and roles.member is None and not snapshot.replica_set.is_known:
        value = "unknown, its configuration has not been read"
        yield Check(name=f"{name} in the replica set", ok=False, actual=value, expected="known", fix=UNREAD_FIX)
    if "app" in roles.node.roles and roles.app_server is None:
        yield from _check_unread_balancers(snapshot, name)
    if roles.app_server:
        yield from check_backends(snapshot, roles.app_server)
        yield _check_other_servers(snapshot, roles.app_server)


def _check_other_servers(snapshot: Snapshot, server: AppServer) -> Check:
    """Check that other servers can serve without this one.

    A last server that is faulty must be repairable. If it may still answer some clients, that plan is unsafe.
    """
    check = check_capacity(snapshot, server, Admin.MAINT)
    if check.ok:
        return check
    if is_server_useless(snapshot, server):
        return replace(check, ok=True, actual=f"not needed, {server.name} fails every request")
    is_unhealthy = server.health is Health.DOWN and snapshot.availability.requests.result is not SuccessState.YES
    is_faulty = is_unhealthy or any(entry.fault for entry in server.entries)
    return replace(check, is_warning_only=True) if is_faulty else check


def _check_unread_balancers(snapshot: Snapshot, name: str) -> Iterator[Check]:
    """Yield a failed check for the load balancers that cannot be read.

    A server in no known backend may still get traffic from a load balancer that cannot be read.
    """
    skipped = find_skipped_balancers(snapshot)
    if never_read := [balancer.name for balancer in snapshot.balancers if balancer.age_s is None]:
        value = f"unknown, never read from {join_names(never_read)}"
        yield Check(name=f"{name} in the backends", ok=False, actual=value, expected="known", fix=UNREAD_FIX)
    for balancer in snapshot.balancers:
        if balancer.name in (*skipped, *never_read) or is_seen_up(balancer):
            continue
        value = f"unknown: {balancer.reason or describe_age(balancer.age_s)}"
        yield Check(
            name=f"{name} in the backends of {balancer.name}", ok=False, actual=value, expected="known", fix=UNREAD_FIX
        )


def _check_balancer(snapshot: Snapshot, roles: NodeComponents) -> tuple[Check, ...]:
    if roles.failover is None:
        return ()
    return *check_handover(snapshot, roles.failover), *check_balancer_writable(snapshot, roles.node.name)


def _check_primary(snapshot: Snapshot, roles: NodeComponents) -> tuple[Check, ...]:
    handover = plan_step_down(snapshot, roles)
    return handover.checks if handover else ()


def check_service(node: Node, states: tuple[ServiceState, ...] = (ServiceState.RUNNING, ServiceState.STOPPED)) -> Check:
    """Check that the service is configured, and in one of these states. One that is between them passes too."""
    is_between = node.service_state is ServiceState.PARTIAL or node.is_in_restart_loop
    check = Check(
        name=f"service of {node.name}",
        ok=node.has_service and (is_between or node.service_state in states),
        actual=node.service_state_text,
        expected=" or ".join(states) if node.has_service else "configured with `service` in its [[nodes]] table",
        fix=_suggest_service_fix(node),
    )
    is_host_up = node.health is Health.UP  # for one that is off, another read would not help
    is_unread = node.service_state is ServiceState.UNKNOWN and is_host_up
    return check.mark_if_unanswered(node.service_state_reason) if is_unread else check


def _suggest_service_fix(node: Node) -> str:
    """Return the fix for a service that is not in the state that a plan needs."""
    if not node.has_service:
        return "add it to the cluster file"
    if node.renamed_units:
        return "update the cluster file first"
    if node.service_state is ServiceState.STOPPED:
        return f"run `start {node.name}`"
    if node.service_state is ServiceState.RUNNING:
        return f"run `stop {node.name}` first"
    if node.has_shell and node.health is not Health.UP:
        return f"check that the host of {node.name} is on; `watchkeeper config test` tests the connection to it"
    return f"if it is starting or stopping, wait; otherwise correct `service` of {node.name} in the cluster file"


def check_service_permission(node: Node) -> tuple[Check, ...]:
    """Return a failed check if the user may not start and stop the service; none if it may."""
    if not node.start_stop_denial_reason:
        return ()
    name = f"permission to start and stop the service of {node.name}"
    return (
        Check(
            name=name,
            ok=False,
            actual=node.start_stop_denial_reason,
            expected="yes",
            fix="correct this on its host, or start and stop the service there by hand",
        ).mark_if_unanswered(node.start_stop_denial_reason),
    )
