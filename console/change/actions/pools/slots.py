"""The return of a server that has left DNS while it was stopped, and so has lost its slots on the load balancers.

1. Its former slot has kept the maintenance of the stop. DNS gives the server any free slot, also one that another
   server has left. So all free slots of its backends are made ready: an empty slot keeps no particular server out.
2. A hold names these backends, also for the other servers of its service, which stop with it.
3. A crash leaves no record. A server without any entry has then left a backend where a slot is closed for no known
   reason, or where DNS assigns all servers.
4. A failed server with other entries is compared with the running servers of those backends. It has left a backend in
   which they all have a slot, and not one in which none has. If that does not decide, a vacated slot counts as its own.
5. If DNS does not list the server in time, it keeps running, because a rollback cannot help. The run is then not done.

Example: app1 and app2 are static in `admin`, and app1 has a slot in `app`. After its crash, app2 needs one too.
"""

from collections.abc import Iterator

from console.base.values.text import join_names
from console.change.operations.pools.operations import BackendServer, SetAdminState
from console.change.operations.pools.proofs import ServesTraffic
from console.change.values.plan import Step, make_wait_step
from console.cluster.snapshot import Admin, AppServer, Backend, Health, Snapshot

DNS_TIMEOUT_S = 90.0
"""The time limit for the registration of the server, and for the caches of the name servers."""


def make_slot_step(snapshot: Snapshot, name: str) -> Step | None:
    """The step after which the server gets requests in its slots; None if it has lost none."""
    server = snapshot.find_app_server(name)
    if server is None or name in snapshot.pool_changes.removed:
        return None
    backends = list(_list_left_backends(snapshot, server))
    if not backends:
        return None
    free = tuple(BackendServer(balancer, pool.name, pool.free_slots[0]) for balancer, pool in backends)
    closed = [BackendServer(balancer, pool.name, slot) for balancer, pool in backends for slot in pool.closed_slots]
    proof = ServesTraffic(name, free, slots=free)
    wait = f"wait until DNS gives {name} a slot on {join_names(slot.balancer for slot in free)}"
    warning = f"{name} keeps running"
    if not closed:
        return make_wait_step(wait, proof, DNS_TIMEOUT_S, failure_warning=warning)
    return Step(
        description=f"make the free slots ready, and {wait}",
        op=SetAdminState(tuple((slot, Admin.READY) for slot in closed)),
        proof=proof,
        undo=SetAdminState(tuple((slot, Admin.MAINT) for slot in closed), best_effort=True),
        undo_note="put these slots into maintenance again",
        timeout_s=DNS_TIMEOUT_S,
        failure_warning=warning,
    )


def _list_left_backends(snapshot: Snapshot, server: AppServer) -> Iterator[tuple[str, Backend]]:
    for balancer in snapshot.balancers:
        if balancer.health is Health.UP:
            pools = (pool for pool in balancer.pools if pool.free_slots)
            yield from ((balancer.name, pool) for pool in pools if _has_left(snapshot, server, balancer.name, pool))


def _list_recorded_slots(snapshot: Snapshot) -> Iterator[tuple[str, str]]:
    """Each server and backend that a hold names."""
    for hold in snapshot.holds:
        for record in hold.dns_backends:
            name, _, backend = record.rpartition("/")
            yield name or hold.target, backend


def _has_entry(server: AppServer, balancer: str, backend: str) -> bool:
    return any((entry.balancer, entry.backend) == (balancer, backend) for entry in server.entries)


def _has_left(snapshot: Snapshot, server: AppServer, balancer: str, pool: Backend) -> bool:
    """Whether the server has lost its slot in this backend, and is to get one again (rules 2 to 4)."""
    if _has_entry(server, balancer, pool.name):
        return False
    recorded = list(_list_recorded_slots(snapshot))
    if own := [backend for name, backend in recorded if name == server.name]:
        return pool.name in own
    is_explained = any(backend == pool.name for _, backend in recorded)
    if not server.entries and pool.closed_slots and not is_explained:
        return True
    if _was_taken_out_working(snapshot, server.name):  # its slots would have been recorded
        return False
    if not server.entries:
        entries = (entry for other in snapshot.app_servers for entry in other.entries if entry.balancer == balancer)
        return all(entry.is_slot or entry.backup for entry in entries)
    if server.health is Health.UP:
        return False
    answers = {_has_entry(peer, balancer, pool.name) for peer in _list_running_peers(snapshot, server)}
    if len(answers) == 1:
        return answers.pop()
    return (pool.has_vacated_slot or bool(pool.closed_slots)) and not is_explained


def _was_taken_out_working(snapshot: Snapshot, name: str) -> bool:
    hold = snapshot.find_hold(name)
    return not hold.fault if hold else snapshot.find_planned_stop(name) is not None


def _list_running_peers(snapshot: Snapshot, server: AppServer) -> Iterator[AppServer]:
    """The healthy servers that share a backend with it. A backup is often set up differently, so it does not count."""
    backends = {(entry.balancer, entry.backend) for entry in server.entries}
    for other in snapshot.app_servers:
        is_peer = any((entry.balancer, entry.backend) in backends and not entry.backup for entry in other.entries)
        if is_peer and other.health is Health.UP:
            yield other
