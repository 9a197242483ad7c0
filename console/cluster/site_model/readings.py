"""Gives each node one state. Nothing else in the model interprets health checks, counters or services.

Invariant: a node works only if it is seen to work. What cannot be seen is unknown, with the states that it may have.

Example: app2 does not answer this console, but passes the checks of the load balancers. It is unknown: it probably
works, and it may be down.
"""

from collections.abc import Mapping, Sequence
from enum import Enum, auto

from msgspec.structs import replace

from console.base.values.freshness import is_not_read_yet
from console.base.values.identity_cache import cache_by_identity
from console.base.values.immutable import Immutable
from console.base.values.reason import CONNECTION_FAILURES, ReasonCode
from console.cluster.availability.requests import has_failing_client_probe
from console.cluster.routing.balancer_clients import has_clients
from console.cluster.routing.serving import ServerEntry, count_serving_by_backend, find_fault, group_by_backend
from console.cluster.routing.virtual_addresses import find_client_fault, is_silent_unlike_peers
from console.cluster.site_model.failed_nodes import (
    MIN_FAILED_REQUESTS,
    answers_only_errors,
    is_balancer_useless,
    is_health_check_unanswered,
    is_member_lost,
    may_answer_clients,
    may_be_recovering,
)
from console.cluster.site_model.symptoms import is_timing_out
from console.cluster.snapshot import (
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
)
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.snapshot.services import is_service_stopped

MIN_TESTING_TIME_S = 20.0
"""After this time, a console knows as much about a quiet server as one that has always been open."""
MIN_SUSPECT_ERROR_RATIO = 0.1
"""The share of all requests since the start of the load balancer that makes a server's errors suspect.

Fewer errors are usually those of a short fault long ago.
"""


class State(Enum):
    """What a node does for clients."""

    WORKS = auto()
    FAILING = auto()
    """It keeps its clients, and fails them. A member is locked, so it stores no writes. It may recover by itself."""
    DOWN = auto()
    """Its clients go elsewhere. It may recover by itself."""
    STOPPED = auto()
    """Its service does not run, so only an operator brings it back."""
    UNKNOWN = auto()


World = Mapping[str, State]
"""A state for some nodes, in all their roles. Every other node has its likeliest one."""


class Reading(Immutable):
    """What is known about one node."""

    possible_states: tuple[State, ...]
    """The states that it may have, the likeliest first; exactly one, unless the node is unknown."""
    is_lost: bool = False
    """Whether it is proved to be of no use to any client now. For a server, each of its routes says that."""
    is_waiting: bool = False
    """Whether it needs no repair: a member that is starting, or a server that may only lack the database."""
    is_silent: bool = False
    """Whether it gives this console no answer in time."""

    @property
    def state(self) -> State:
        return self.possible_states[0] if len(self.possible_states) == 1 else State.UNKNOWN


WORKING = Reading((State.WORKS,))
STOPPED = Reading((State.STOPPED,), is_lost=True)
PROBABLY_WORKING = Reading((State.WORKS, State.DOWN))
PROBABLY_DOWN = Reading((State.DOWN, State.WORKS))


def read_node(snapshot: Snapshot, node: AppServer | Balancer | Member) -> Reading:
    """The state of a node in one of its roles."""
    reading = _read_role(snapshot, node)
    return replace(reading, is_silent=True) if is_timing_out(node) else reading


def read_roles(snapshot: Snapshot, name: str) -> list[Reading]:
    """The state of a node in each of its roles."""
    roles = snapshot.find_app_server(name), snapshot.find_balancer(name), snapshot.find_member(name)
    return [read_node(snapshot, role) for role in roles if role]


def is_down(snapshot: Snapshot, server: AppServer) -> bool:
    """Whether it fails its own health check, or the model has no doubt that its clients go elsewhere."""
    if server.health is not Health.UNKNOWN:
        return server.health is Health.DOWN
    return not is_not_read_yet(server) and read_node(snapshot, server).state in (State.DOWN, State.STOPPED)


def _read_role(snapshot: Snapshot, node: AppServer | Balancer | Member) -> Reading:
    if isinstance(node, AppServer):
        return _read_server(snapshot, node)
    if _is_proved_stopped(snapshot, node):
        return STOPPED
    return _read_member(snapshot, node) if isinstance(node, Member) else _read_balancer(snapshot, node)


def is_stopped(snapshot: Snapshot, name: str) -> bool:
    """Whether the service of this node, or a part of it, needs a start."""
    node = snapshot.find_node(name)
    return node is not None and (node.service_state is ServiceState.PARTIAL or is_service_stopped(snapshot.nodes, node))


def _is_proved_stopped(snapshot: Snapshot, node: AppServer | Balancer | Member) -> bool:
    """Whether its service needs a start, and nothing shows that it serves all the same, as after a start by hand."""
    if node.health is Health.UP or not is_stopped(snapshot, node.name):
        return False
    host = snapshot.find_node(node.name)
    is_whole_service = host is not None and host.service_state is not ServiceState.PARTIAL
    if node.health is Health.DOWN and is_whole_service:
        return True
    if isinstance(node, AppServer):
        entries = node.known_pool_entries
        is_observed = bool(entries) or is_whole_service or node.health is Health.DOWN
        return is_observed and not any(may_answer_clients(snapshot, node, entry) for entry in entries)
    may_serve = _is_seen_by_peer(node) if isinstance(node, Member) else _may_have_answered(snapshot, node)
    return node.health is Health.DOWN or (is_whole_service and _gives_no_answer(node) and not may_serve)


def list_failing_backends(server: AppServer) -> set[str]:
    """The backends in which it fails requests. A standby has no traffic, so what its peers count applies there too."""
    return {entry.backend for entry in server.known_pool_entries if find_fault(server, entry)}


@cache_by_identity
def list_untested_servers(snapshot: Snapshot) -> set[str]:
    """The servers that seem to work, but may fail their requests, because no success of theirs was counted yet.

    Either their backend fails and they have only just returned to it. Or this console has only just started, has no
    probe, and they have failed far more requests than their peers since their load balancer started.
    Behind a load balancer that is not managed, a probe's errors can come from any server without logged successes.
    """
    if snapshot.unmanaged_balancer:
        suspects = [server for server in snapshot.app_servers if server.is_serving and _has_probe_errors(snapshot)]
        return {server.name for server in suspects if not any(map(_has_only_successes, server.entries))}
    names = set()
    for (balancer_name, backend), pool in group_by_backend(snapshot).items():
        balancer = snapshot.find_balancer(balancer_name)
        route = balancer.facts.find_backend(backend) if balancer else None
        if route and route.fault is Fault.ERRORS and route.traffic and not route.traffic.is_recovering:
            names |= {server.name for server, entry in pool if _has_just_returned(entry)}
        is_new = not (route and route.traffic and route.traffic.window_s >= MIN_TESTING_TIME_S)
        if is_new and not snapshot.probes and balancer and has_clients(snapshot, balancer) is not False:
            names |= _find_suspect_servers(pool)
    return names


def _has_probe_errors(snapshot: Snapshot) -> bool:
    return any(probe.failure is ProbeFailure.ERROR for probe in snapshot.probes)


def _has_only_successes(entry: PoolMember) -> bool:
    return entry.traffic is not None and entry.traffic.served > 0 and not entry.traffic.failed


def _has_just_returned(entry: PoolMember) -> bool:
    traffic = entry.traffic
    return entry.serving and traffic is not None and traffic.needs_more_readings and not traffic.attempts


def _find_suspect_servers(pool: Sequence[ServerEntry]) -> set[str]:
    """Return the servers with far more errors than the best of their peers, and without a recent success."""
    usual_errors = min((entry.errors or 0 for _, entry in pool if entry.serving), default=0)
    fewest = 2 * usual_errors + MIN_FAILED_REQUESTS
    return {
        server.name
        for server, entry in pool
        if entry.serving
        and (entry.errors or 0) >= max(fewest, MIN_SUSPECT_ERROR_RATIO * (entry.requests or 0))
        and not any(each.traffic and each.traffic.succeeded for each in server.entries)
    }


def _read_server(snapshot: Snapshot, server: AppServer) -> Reading:
    if server.health is Health.UP and server.has_flag and not server.known_pool_entries:
        return PROBABLY_WORKING  # its unread flag may keep its clients away
    failing_backends = list_failing_backends(server)
    if (server.has_no_clients or server.unseen_clients_reason) and not failing_backends:
        return PROBABLY_WORKING  # its load balancer may not use it, even if the others are lost
    if server.health is Health.UP and not failing_backends:
        return WORKING
    entries = server.known_pool_entries
    if server.health is Health.UP and failing_backends < {entry.backend for entry in entries}:
        return WORKING  # its routes have the fault

    lacks_database = bool(snapshot.replica_set.members) and not snapshot.replica_set.has_primary
    is_waiting = lacks_database and _is_seen_to_run(snapshot, server)
    # The web server in front of a stopped application can still pass the checks, and answer with errors.
    if server.health is Health.UP or any(entry.serving and entry.backend in failing_backends for entry in entries):
        return Reading((State.FAILING,), is_waiting=is_waiting)
    if _is_proved_stopped(snapshot, server):
        return STOPPED
    checks = {entry.check for entry in entries if entry.checked and not (entry.unresolved or entry.state_source)}
    if server.health is Health.DOWN or checks == {Health.DOWN}:
        return Reading((State.DOWN,), is_waiting=is_waiting)
    is_reached = any(entry.serving and entry.check is Health.UP for entry in entries)
    return PROBABLY_DOWN if is_health_check_unanswered(server) and not is_reached else PROBABLY_WORKING


def _is_seen_to_run(snapshot: Snapshot, server: AppServer) -> bool:
    """Whether it answers this console or its clients. An error is an answer too."""
    has_answered = any(answers_only_errors(snapshot, server, entry.address) for entry in server.known_pool_entries)
    return (has_answered or not is_health_check_unanswered(server)) and not is_stopped(snapshot, server.name)


def _read_member(snapshot: Snapshot, member: Member) -> Reading:
    if member.health is Health.UP:
        return Reading((State.FAILING,)) if member.backup_lock else WORKING
    if may_be_recovering(member.name, snapshot):
        return Reading((State.DOWN,), is_lost=is_member_lost(snapshot, member), is_waiting=True)
    if is_member_lost(snapshot, member):
        return Reading((State.DOWN,), is_lost=True)
    running = State.FAILING if member.had_backup_lock else State.WORKS
    if _is_seen_by_peer(member):
        return Reading((running, State.DOWN))
    if member.health is Health.DOWN:
        return Reading((State.DOWN,))
    return Reading((State.DOWN, running) if _gives_no_answer(member) else (running, State.DOWN))


def _is_seen_by_peer(member: Member) -> bool:
    return any(view.health is Health.UP for _, view in member.seen_by)


def _read_balancer(snapshot: Snapshot, balancer: Balancer) -> Reading:
    if not balancer.is_managed:
        return WORKING  # only its servers can be read or changed
    host = balancer.failover
    if balancer.health is Health.UNKNOWN:
        return _guess_balancer(snapshot, balancer)
    is_lost = is_balancer_useless(snapshot, balancer)
    if balancer.health is Health.DOWN:
        return Reading((State.FAILING if host and host.is_known else State.DOWN,), is_lost)
    if not balancer.accepts_clients or (host and _has_own_client_fault(snapshot, host)):
        return Reading((State.FAILING,), is_lost)
    is_election_unknown = host and (host.reason or not host.is_known)
    if is_election_unknown and has_clients(snapshot, balancer) is False:
        return Reading((State.WORKS, State.DOWN), is_lost)
    return Reading((State.WORKS,), is_lost)


def _has_own_client_fault(snapshot: Snapshot, host: FailoverStatus) -> bool:
    """Whether clients fail on this load balancer. Its errors are not its own while a backend there has no server."""
    if host.drops_packets and not host.held_addresses:
        return True
    if not (fault := find_client_fault(snapshot, host)):
        return False
    is_unanswered = host.drops_packets or fault.code in (ReasonCode.TLS, *CONNECTION_FAILURES)
    has_servers = all(count for (name, _), count in count_serving_by_backend(snapshot).items() if name == host.node)
    return has_servers or is_unanswered or is_silent_unlike_peers(snapshot, host.node)


def _guess_balancer(snapshot: Snapshot, balancer: Balancer) -> Reading:
    """Return the possible states of a load balancer that cannot be read.

    It may hang with its virtual address, unless its whole host is silent.
    """
    host = balancer.failover
    faults: tuple[State, ...] = (State.DOWN,)
    if host and host.is_known:
        faults = (State.FAILING,)
    elif host and has_clients(snapshot, balancer) is not False:
        faults = (State.DOWN, State.FAILING)
    node = snapshot.find_node(balancer.name)
    does_host_answer = (node is not None and node.health is Health.UP) or not _gives_no_answer(balancer)
    seems_to_run = does_host_answer and not has_failing_client_probe(balancer.name, snapshot)
    if seems_to_run or _may_have_answered(snapshot, balancer):
        return Reading((State.WORKS, *faults))
    return Reading((*faults, State.WORKS))


def _may_have_answered(snapshot: Snapshot, balancer: Balancer) -> bool:
    """Whether a probe that may lead to this load balancer gets an answer. An error is an answer too."""
    if has_clients(snapshot, balancer) is False:
        return False
    probes = (probe for probe in snapshot.probes if probe.balancer in ("", balancer.name))
    return any(probe.result is SuccessState.YES or probe.failure is ProbeFailure.ERROR for probe in probes)


def _gives_no_answer(node: Balancer | Member) -> bool:
    return node.reason.code in (ReasonCode.NO_ANSWER, ReasonCode.OTHER, ReasonCode.TUNNEL_LOST)
