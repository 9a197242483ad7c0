"""Puts into words what each tier would do after a loss. The model of the site decides whether clients are served.

Some nodes may be unreadable, so the model is asked about several worlds. A world is one guess at the states of those
nodes, and a `Service` is what clients get in one world. A takeover is certain only if the worlds agree.

Example: lb1 is lost, and lb2 cannot be read. The address works in the world in which lb2 works, and is closed in the
world in which it is down. So the result is unknown: "it depends on lb2, which cannot be read".
"""

from collections.abc import Iterator, Sequence, Set
from functools import partial
from typing import Literal

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.text import inflect, join_names, pluralize
from console.cluster.fault_tolerance.database_takeover import find_cut_off_servers, list_next_primaries
from console.cluster.fault_tolerance.descriptions import describe_votes
from console.cluster.replication.database_access import name_servers
from console.cluster.replication.elections import ELECTION_DURATION_S
from console.cluster.replication.quorum import measure_quorum
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.site_model.entrances import Entrance
from console.cluster.site_model.readings import State, list_untested_servers
from console.cluster.site_model.site import Service, Site, count_serving_servers, read_site
from console.cluster.site_model.worlds import find_best_world, list_worst_worlds
from console.cluster.snapshot import Snapshot, SuccessState
from console.cluster.snapshot.failover import FailoverStatus

MISSED_ANNOUNCEMENTS = 4
"""The announcements that pass before a takeover.

A standby waits for three of the holder, and for up to one more if its priority is low (RFC 5798).
"""
ACCESS_FIX = "correct the connection string, or the paths to the members"
MEMBER_FIX = "add or repair a member elsewhere"
UNKNOWN = "unknown"


class Takeover(Immutable):
    """What one tier would do after a loss."""

    succeeds: bool | None
    detail: str
    effect: str = ""
    """What clients would get if it does not succeed."""
    fix: str = ""
    successors: tuple[str, ...] = ()
    """The load balancers that would get the clients, or the members of which one would become Primary."""
    paused_service: Literal["", "requests", "writes"] = ""
    pause_s: float = 0.0
    """The length of the pause, as expected from the settings."""
    role: str = ""
    """The role of the nodes that would take over; empty if it is about none in particular."""
    service: Literal["", "requests", "writes"] = ""
    """What it decides about; empty: both."""


def predict_takeovers(snapshot: Snapshot, lost: Set[str]) -> Iterator[Takeover]:
    """Yield what each tier would do that the loss of these nodes concerns."""
    site = read_site(snapshot)
    services = _list_services_after_loss(site, lost)
    yield from (replace(takeover, service="requests") for takeover in _predict_requests(site, lost, services))
    yield from (replace(takeover, service="writes") for takeover in _predict_writes(site, lost, services))


def _list_services_after_loss(site: Site, lost: Set[str]) -> list[Service]:
    """Return what clients would get after the loss: in each of the worst worlds, and then in the best one."""
    worlds = (*list_worst_worlds(site), find_best_world(site))
    lost_states = dict.fromkeys(lost, State.DOWN)
    return [site.serve({**world, **lost_states}) for world in worlds]


def _get_cautious_service(services: Sequence[Service]) -> Service:
    """Return the service of the first of the worst worlds.

    In it, no unread server or member works, and each unread load balancer has its likeliest state.
    """
    return services[0]


def describe_cut_off_servers(snapshot: Snapshot, lost: Set[str]) -> str | None:
    """Which servers would lose the database, and why; None if none is known to."""
    faults = find_cut_off_servers(snapshot, lost)
    return "; ".join(f"{name_servers(servers)} {fault}" for fault, servers in faults.items()) or None


def _predict_requests(site: Site, lost: Set[str], services: Sequence[Service]) -> Iterator[Takeover]:
    snapshot = site.snapshot
    if not (snapshot.balancers or snapshot.app_servers):
        return
    if not count_serving_servers(snapshot) or snapshot.availability.requests.result is SuccessState.NO:
        yield Takeover(None, "requests are not known to succeed now", UNKNOWN)
        return
    for entrance in site.entrances:
        if takeover := _predict_entrance(site, entrance, lost, services):
            yield replace(takeover, role="balancer")
    if reached := [service for service in services if not service.closed_addresses]:
        yield from (replace(takeover, role="app") for takeover in _predict_servers(snapshot, lost, reached))


def _predict_entrance(site: Site, entrance: Entrance, lost: Set[str], services: Sequence[Service]) -> Takeover | None:
    """Return where the clients of an entrance would go after the loss; None if they stay where they are."""
    address = entrance.address
    is_closed_by_world = [address in service.closed_addresses for service in services]
    unread = [name for name in entrance.balancers if name not in lost and site.balancers[name].state is State.UNKNOWN]
    if address and not entrance.is_holder_known:
        return Takeover(None, f"the holder of {address} is unknown", UNKNOWN)
    if any(is_closed_by_world) and not all(is_closed_by_world):
        return Takeover(None, f"it depends on {join_names(unread)}, which cannot be read", UNKNOWN)
    fronts = _get_cautious_service(services).fronts[address]
    if all(is_closed_by_world):
        return _explain_closed_entrance(site, entrance, lost, fronts)
    present_fronts = entrance.holders if address else entrance.list_fronts(partial(site.get_balancer_state, {}))
    if lost.isdisjoint(present_fronts):
        return None
    if not address:
        effect = f"clients must switch to {join_names(fronts, 'or')}"
        return Takeover(None, "the cluster file has no virtual address", effect, successors=fronts)
    hosts = filter(None, (find_failover_status(site.snapshot, name) for name in fronts))
    routers = filter(None, (host.find_router(address) for host in hosts))
    pause_s = MISSED_ANNOUNCEMENTS * max((router.advertisement_interval_s for router in routers), default=1.0)
    detail = f"{join_names(fronts, 'or')} takes {address}, and open connections break"
    return Takeover(True, detail, successors=fronts, paused_service="requests", pause_s=pause_s)


def _explain_closed_entrance(site: Site, entrance: Entrance, lost: Set[str], fronts: Sequence[str]) -> Takeover:
    address = entrance.address
    if not address:
        return Takeover(False, "no other load balancer works", "site down", "add or repair a load balancer elsewhere")
    if failing := [name for name in fronts if site.balancers[name].state is not State.WORKS]:
        if lost.isdisjoint(entrance.holders):
            return Takeover(None, "requests are not known to succeed now", UNKNOWN)
        return Takeover(False, f"clients would fail on {failing[0]}", "site down", f"repair {failing[0]}")
    names = (name for name in entrance.balancers if name not in lost)
    if others := list(filter(None, (find_failover_status(site.snapshot, name) for name in names))):
        detail = f"{join_names(host.node for host in others)} would not take the address {address}"
        return Takeover(False, detail, "site down", _suggest_joining_election(others[0], address))
    return Takeover(False, f"no other load balancer has {address}", "site down", "add a load balancer elsewhere")


def _suggest_joining_election(host: FailoverStatus, address: str) -> str:
    if not host.is_running:
        return f"run `start {host.node}`"
    if not host.find_router(address):
        return f"add {address} to the configuration of {host.title}"
    return f"repair what {host.title} tracks"


def _predict_servers(snapshot: Snapshot, lost: Set[str], services: Sequence[Service]) -> Iterator[Takeover]:
    """Yield what the backends would do after the loss.

    `services` are those of the worlds in which clients reach a load balancer. A pool is one backend on one load
    balancer in one world, and its `working` are the names of the servers that answer there, without the backups.
    """
    pools = [pool for service in services for pool in service.pools]
    emptied_backends = {pool.backend for pool in pools if not pool.working}
    for backend in sorted(emptied_backends):
        yield _predict_emptied_backend(backend, services)
    lost_servers = list(filter(None, map(snapshot.find_app_server, lost)))
    if emptied_backends or not lost_servers:
        return
    remaining_by_pool = [pool.working for pool in pools]
    untested = list_untested_servers(snapshot)
    if only_untested := [remaining for remaining in remaining_by_pool if remaining.issubset(untested)]:
        yield Takeover(None, f"requests may fail on {join_names(only_untested[0])}", UNKNOWN)
    elif pools and any(server.is_serving for server in lost_servers):
        count = min(map(len, remaining_by_pool))
        servers = f"{pluralize(count, 'server')} {inflect(count, 'stays', 'stay')} in service"
        yield Takeover(True, f"{servers}, and some requests can fail until the loss is noticed")


def _predict_emptied_backend(backend: str, services: Sequence[Service]) -> Takeover:
    """Return what a backend would do that has no regular server left in at least one world."""
    pools = [pool for service in services for pool in service.pools if pool.backend == backend]
    do_backups_serve_all = all(pool.success_ratio == 1 for pool in pools if not pool.working)
    if do_backups_serve_all:
        backups = join_names(name for pool in pools for name in pool.backups)
        return Takeover(True, f"the backup {backups} takes over {backend}")
    if all(backend in service.stopped_backends for service in services):
        return Takeover(False, f"no server is left in {backend}", "site down", "add or repair a server elsewhere")
    return Takeover(None, f"the other servers of {backend} cannot be read", UNKNOWN)


def _predict_writes(site: Site, lost: Set[str], services: Sequence[Service]) -> Iterator[Takeover]:
    replica_set = site.snapshot.replica_set
    if not replica_set.members:
        return
    if replica_set.primary is None or not measure_quorum(replica_set).can_write:
        could_resume = not site.serve({}).stopped_writes
        if could_resume and all(service.stopped_writes for service in services):
            yield Takeover(False, "no Primary could be elected", "writes stop", MEMBER_FIX, role="member")
        else:
            yield Takeover(None, "writes are not known to succeed now", UNKNOWN)
    elif not lost.isdisjoint(site.members):
        yield replace(_predict_election(site, replica_set.primary.name, lost, services), role="member")


def _predict_election(site: Site, primary: str, lost: Set[str], services: Sequence[Service]) -> Takeover:
    snapshot = site.snapshot
    replica_set = snapshot.replica_set
    worst = _get_cautious_service(services)
    if worst.stopped_writes and worst.quorum:
        if not all(service.stopped_writes for service in services):
            unread = (name for name, each in site.members.items() if each.state is State.UNKNOWN and name not in lost)
            return Takeover(None, f"it depends on {join_names(unread)}, which cannot be read", UNKNOWN)
        votes = describe_votes(snapshot, worst.quorum)
        return Takeover(False, votes, "writes stop", MEMBER_FIX)
    if faults := describe_cut_off_servers(snapshot, lost):
        return Takeover(False, faults, "requests fail", ACCESS_FIX)
    names = tuple(member.name for member in list_next_primaries(replica_set, lost))
    if names == (primary,):
        return Takeover(True, f"{primary} stays Primary", successors=names)
    pause_s = replica_set.election_timeout_s + ELECTION_DURATION_S
    detail = f"{join_names(names, 'or')} becomes Primary"
    return Takeover(True, detail, successors=names, paused_service="writes", pause_s=pause_s)
