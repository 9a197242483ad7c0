"""A load balancer that the console cannot read. It may be off, or it may serve clients as before.

1. While another load balancer is up, a plan may leave it out. The operator then types the name of the cluster.
2. Its last known pools prove nothing, because a reload or another operator may have changed them.
3. A server is stopped only with evidence that this costs the clients of that load balancer nothing: the others hold
   all virtual addresses, or the server has already failed.

Example: the host of lb1 has lost power, and lb2 holds the virtual address. `ready app3` and `restart app2` change only
lb2. If a firewall only keeps the console from lb1, which still holds the address, `restart app2` is refused by rule 3.
"""

from console.base.values.abridged import Abridged
from console.base.values.freshness import get_reason, is_fresh
from console.base.values.reason import ReasonCode
from console.base.values.text import join_names
from console.change.operations.pools.fixes import describe_unread_fix
from console.change.values.plan import Check
from console.cluster.routing.balancer_clients import has_clients, list_other_holders
from console.cluster.site_model.failed_nodes import answers_only_errors
from console.cluster.snapshot import Admin, AppServer, Balancer, Health, ServiceState, Snapshot


def warn_of_unreachable_balancer(balancer: Balancer) -> Check:
    """The warning with which a plan asks for the name of the cluster."""
    return Check(
        name=f"health of {balancer.name}",
        ok=False,
        actual=f"unknown: {get_reason(balancer)}",
        expected=Abridged("up"),
        is_warning_only=True,
        unreachable_balancer=balancer.name,
    )


def check_no_clients_are_lost(snapshot: Snapshot, balancer: Balancer, server: AppServer) -> Check:
    """The check that the stop of a server costs the clients of an unreachable load balancer nothing (rule 3)."""
    failure = _describe_failure(snapshot, server)
    evidence = _describe_lack_of_clients(snapshot, balancer) or failure
    return Check(
        name=f"requests from {balancer.name} to {server.name}",
        ok=bool(evidence),
        actual=evidence or f"unknown, {balancer.name} may still serve clients",
        expected="none that the stop would fail",
        fix=_suggest_way_to_stop(balancer),
        lasts_for_run=bool(failure),  # in maintenance, no request and no load balancer shows that any more
    )


def _describe_lack_of_clients(snapshot: Snapshot, balancer: Balancer) -> str | None:
    """Return the evidence that this load balancer has no clients; None unless that is known."""
    if has_clients(snapshot, balancer) is not False:
        return None
    if holders := list_other_holders(snapshot, balancer):
        return f"none, every virtual address is on {join_names(holders, 'or')}"
    return f"none, {balancer.name} is out of service"


def _describe_failure(snapshot: Snapshot, server: AppServer) -> str | None:
    """Return the evidence that the server answers only errors, or is down and serves no client; else None.

    Silence is no evidence, because it may be the console's fault.
    """
    if _sends_only_errors(snapshot, server):
        return f"none that succeed, {server.name} answers only with errors"
    serves_clients = any(entry.serving and not entry.fault for entry in server.entries)
    is_down = server.health is Health.DOWN and is_fresh(server.age_s) and not _may_refuse_only_console(snapshot, server)
    return f"none that succeed, {server.name} is down" if is_down and not serves_clients else None


def _may_refuse_only_console(snapshot: Snapshot, server: AppServer) -> bool:
    """Whether the server may refuse connections only from this console.

    The firewall that keeps the console from a load balancer may reject its health checks too.
    """
    if server.reason.code is not ReasonCode.CONNECTION_REFUSED:
        return False
    node = snapshot.find_node(server.name)
    if node and (node.is_in_restart_loop or node.service_state in (ServiceState.STOPPED, ServiceState.PARTIAL)):
        return False
    tested = (entry for entry in server.known_pool_entries if entry.admin is not Admin.MAINT)
    return not any(entry.check is Health.DOWN or entry.fault for entry in tested)


def _sends_only_errors(snapshot: Snapshot, server: AppServer) -> bool:
    return bool(server.entries) and all(
        answers_only_errors(snapshot, server, entry.address) for entry in server.entries
    )


def _suggest_way_to_stop(balancer: Balancer) -> str:
    name = balancer.name
    host = balancer.failover
    if host and host.held_addresses:
        return f"send its clients to another load balancer first: `move-address {name}`"
    if host:
        return f"{describe_unread_fix(balancer)}. Or stop {host.title}, so that another host takes its addresses"
    return f"{describe_unread_fix(balancer)}. If you know that {name} is off, remove it from the cluster file by hand"
