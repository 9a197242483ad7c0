"""Which nodes are proved to be of no use to clients now, so that a plan loses nothing with them.

Invariant: unknown is not failing. A node that may still answer some clients is no replacement for another one
(serving.py), but its loss counts.

Example: app1 fails all its requests, and app2 fails half of them. Neither can replace app3. The restart of app1 takes
nothing from clients, whereas that of app2 does.
"""

from console.base.values.freshness import is_fresh
from console.base.values.reason import CONNECTION_FAILURES, ReasonCode
from console.cluster.replication.reachability import is_seen_up, is_unreachable_by_all
from console.cluster.routing.serving import list_faulty_entries
from console.cluster.routing.virtual_addresses import find_client_fault
from console.cluster.site_model.symptoms import is_port_closed
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Fault,
    Health,
    Member,
    PoolMember,
    ProbeFailure,
    ServiceState,
    Snapshot,
    SuccessState,
    Traffic,
)
from console.cluster.snapshot.outcomes import add_up

MIN_FAILED_REQUESTS = 8
"""The failures in a row that prove a fault. Fewer may be those of one client, who repeats a failing request."""
MIN_FAILED_REQUESTS_WITH_PROBE = 3
"""The same number if a probe fails too, which is another client. Fewer are common if half of the requests fail."""


def may_have_clients(entry: PoolMember, admin: Admin) -> bool:
    """Whether an entry may have clients that the state `admin` would move. Only maintenance moves sticky ones."""
    pinned = entry.sticky and entry.admin is not Admin.MAINT and entry.check is not Health.DOWN
    return entry.serving or (admin is Admin.MAINT and pinned)


def may_answer_clients(snapshot: Snapshot, server: AppServer, entry: PoolMember) -> bool:
    """Whether a server may answer clients: true unless this entry is seen to get none, or to fail all of them."""
    return not entry.known or (
        may_have_clients(entry, Admin.MAINT) and not fails_every_request(snapshot, server, entry)
    )


def is_server_useless(snapshot: Snapshot, server: AppServer) -> bool:
    return not any(may_answer_clients(snapshot, server, entry) for entry in server.entries)


def fails_every_request(snapshot: Snapshot, server: AppServer, entry: PoolMember) -> bool:
    """Whether the load balancers see a fault at this address of the server, and count no success there.

    Requests that only wait may still succeed, unless the server fails its own health check too. While its
    program still answers, a second without a success may be chance, so the whole window counts.
    """
    if not list_faulty_entries(server.entries):
        return False
    faults, total = _observe_address(server, entry.address)
    if not faults or not (entry.fault or entry.traffic):  # without counters, its successes would not be seen
        return False
    if _fails_health_check(server, total):
        is_gone = server.reason.code in (ReasonCode.NO_ANSWER, ReasonCode.CONNECTION_REFUSED)
        return not total.succeeded_per_s and (is_gone or not total.served)
    if entry.fault is Fault.ERRORS:
        return _has_only_failures(snapshot, total, total.failed + total.retried)
    return answers_only_errors(snapshot, server, entry.address)


def answers_only_errors(snapshot: Snapshot, server: AppServer, address: str) -> bool:
    """Whether the server itself answers only with errors at this address, so that every load balancer gets them."""
    faults, total = _observe_address(server, address)
    return Fault.ERRORS in faults and _has_only_failures(snapshot, total, total.failed - total.broken)


def _observe_address(server: AppServer, address: str) -> tuple[set[Fault], Traffic]:
    """The faults and the traffic of all entries that lead to this address."""
    entries = [entry for entry in server.known_pool_entries if entry.address == address]
    return {entry.fault for entry in entries if entry.fault}, add_up([e.traffic for e in entries if e.traffic])


def _has_only_failures(snapshot: Snapshot, traffic: Traffic, failure_count: int) -> bool:
    """Whether enough requests have failed, and none has succeeded.

    A 4xx answer is no success: the web server in front of a broken application still sends it to scanners.
    """
    does_probe_agree = any(probe.failure is ProbeFailure.ERROR for probe in snapshot.probes)
    needed_count = MIN_FAILED_REQUESTS_WITH_PROBE if does_probe_agree else MIN_FAILED_REQUESTS
    return failure_count >= needed_count and not (traffic.served or traffic.redirected)


def _fails_health_check(server: AppServer, traffic: Traffic) -> bool:
    """Whether a server fails its own health check in a way that concerns its clients too.

    Silence or a closed port may concern only this console, if the server answers all requests of its clients.
    """
    if not is_health_check_unanswered(server):
        return server.health is Health.DOWN
    has_missing_answers = traffic.broken or traffic.retried or traffic.waiting or traffic.delayed
    return bool(has_missing_answers) or not traffic.failed


def is_health_check_unanswered(server: AppServer) -> bool:
    return server.health is not Health.UP and server.reason.code in CONNECTION_FAILURES


def is_member_lost(snapshot: Snapshot, member: Member) -> bool:
    """Whether it does not answer, and its service does not run or the members around a Primary do not reach it.

    Without a Primary in sight, members that are silent may form a majority behind a broken link. One that refuses
    connections is lost nevertheless if no request succeeds, because no client has such a majority then.
    """
    if member.health is Health.UP or any(view.health is Health.UP for _, view in member.seen_by):
        return False
    node = snapshot.find_node(member.name)
    if node and (node.is_in_restart_loop or node.service_state is ServiceState.STOPPED):
        return True
    primary = snapshot.replica_set.primary
    if primary is None:
        is_outage = (
            snapshot.replica_set.has_primary is False and snapshot.availability.requests.result is SuccessState.NO
        )
        refuses = is_port_closed(member)
        return is_outage and refuses and is_unreachable_by_all(member)
    return is_seen_up(primary) and is_unreachable_by_all(member)


def may_be_recovering(name: str, snapshot: Snapshot) -> bool:
    """Whether this is a member whose service runs while its port is closed.

    A restart would begin its recovery again.
    """
    member = snapshot.find_member(name)
    node = snapshot.find_node(name)
    if member is None or node is None:
        return False
    return node.service_state is ServiceState.RUNNING and is_port_closed(member)


def is_balancer_useless(snapshot: Snapshot, balancer: Balancer) -> bool:
    """Whether it was just seen to be down, to be rejected by every client, or to have no server that answers."""
    if not is_fresh(balancer.age_s):
        return False
    if balancer.health is not Health.UP:
        return balancer.health is Health.DOWN
    if _is_rejected_by_clients(snapshot, balancer):
        return True
    if any(backend.traffic and backend.traffic.served for backend in balancer.facts.backends):
        return False
    pairs = [(s, entry) for s in snapshot.app_servers for entry in s.entries if entry.balancer == balancer.name]
    return bool(pairs) and not any(may_answer_clients(snapshot, *pair) for pair in pairs)


def _is_rejected_by_clients(snapshot: Snapshot, balancer: Balancer) -> bool:
    """Whether every client fails on this load balancer, as with a wrong certificate.

    Old connections would still work, so its counters must show that there are none.
    """
    host = balancer.failover
    backends = balancer.facts.backends
    if not (host and host.held_addresses and find_client_fault(snapshot, host) and backends):
        return False
    serves_nobody = all(b.requests_s is not None and b.requests_s <= (b.errors_s or 0.0) for b in backends)
    return serves_nobody and snapshot.availability.requests.result is SuccessState.NO
