"""Compares the pools of two load balancers, and finds the changes that a newly started one needs. Pure."""

from collections.abc import Iterable, Iterator, Mapping

from msgspec import field

from console.base.values.freshness import UNLISTED_REASON
from console.base.values.immutable import Immutable
from console.change.operations.pools.operations import (
    AddServers,
    BackendServer,
    DeleteServers,
    ServerSpec,
    SetAdminState,
    SetWeights,
    to_backend_server,
)
from console.change.values.operation import Operation
from console.cluster.remaining_traffic import STATE_LABELS
from console.cluster.snapshot import Admin, Backend, Fault, Health, PoolMember, Snapshot, WrittenLine
from console.cluster.views import BalancerView

ADMIN_STATE_RANK = {Admin.READY: 0, Admin.DRAIN: 1, Admin.MAINT: 2}


class DisabledServer(Immutable, kw_only=True, tag="ClosedEntry"):
    """A server that is out of service; it is found by its address, or else by its name."""

    server: str
    address: str
    admin_state: Admin = field(name="admin")
    """Its state. READY means that it is out of service because its weight is 0."""
    backend: str = ""
    """The backend in which it is out of service; empty for all."""

    def __str__(self) -> str:
        return f"{self.server} {'at weight 0' if self.admin_state is Admin.READY else STATE_LABELS[self.admin_state]}"


class ChangedServer(Immutable, tag="ChangedServer"):
    """A server that is found by its address, or else by its name."""

    server: str
    address: str


type NamedServer = PoolMember | WrittenLine | DisabledServer | ChangedServer


class MissedChanges(Immutable, kw_only=True, tag="MissedChanges"):
    """The team's changes of configured servers. Without them, a difference between two files may be intended."""

    added: tuple[ChangedServer, ...] = ()
    removed: tuple[ChangedServer, ...] = ()
    reweighted: tuple[ChangedServer, ...] = ()

    def has_added(self, server: NamedServer) -> bool:
        return find_counterpart(index_servers(self.added), server) is not None

    def has_removed(self, server: NamedServer) -> bool:
        return find_counterpart(index_servers(self.removed), server) is not None

    def has_reweighted(self, server: NamedServer) -> bool:
        return find_counterpart(index_servers(self.reweighted), server) is not None


NO_MISSED_CHANGES = MissedChanges()


def make_balancer_view(snapshot: Snapshot, name: str) -> BalancerView:
    """One load balancer of a snapshot, as its plugin reports it."""
    balancer = snapshot.find_balancer(name)
    if balancer is None:
        return BalancerView(balancer=name, health=Health.UNKNOWN, reason=UNLISTED_REASON)
    return BalancerView(
        balancer=name,
        health=balancer.health,
        reason=balancer.reason,
        process_id=balancer.process_id,
        pools=balancer.pools,
        facts=balancer.facts,
        servers=tuple(e for server in snapshot.app_servers for e in server.known_pool_entries if e.balancer == name),
    )


def list_disabled_servers(snapshot: Snapshot, name: str) -> tuple[DisabledServer, ...]:
    """What is out of service on this load balancer; if it cannot be read, the servers that operators hold."""
    view = make_balancer_view(snapshot, name)
    if view.health is not Health.UP:
        held = ((hold, snapshot.find_app_server(hold.target)) for hold in snapshot.holds)
        return tuple(DisabledServer(server=s.name, address=s.address, admin_state=hold.admin) for hold, s in held if s)
    return list_closed_entries(view.servers)


def list_closed_entries(entries: Iterable[PoolMember]) -> tuple[DisabledServer, ...]:
    return tuple(
        DisabledServer(server=entry.server, address=entry.address, admin_state=entry.admin, backend=entry.backend)
        for entry in entries
        if entry.admin is not Admin.READY or not entry.weight
    )


def list_restore_operations(
    target: BalancerView, source: BalancerView | None, closed: tuple[DisabledServer, ...], missed: MissedChanges
) -> list[Operation]:
    """What gives the target the state of the source; if that cannot be read, what keeps `closed` out of service."""
    changes: list[Operation] = []
    for backend in target.pools:
        index = _index_entries(target, backend.name)
        if source and source.health is Health.UP and any(pool.name == backend.name for pool in source.pools):
            changes += _copy_backend(target.balancer, backend, index, source, missed)
            continue
        changes += _close_servers(backend, index, closed)
    return changes


def explain_balancer_not_ready(target: BalancerView, source: BalancerView | None) -> str | None:
    """Why clients would be served worse by the target than by the source; None if they would not."""
    if target.health is not Health.UP:
        return f"{target.health}: {target.reason or 'no reason given'}"
    if blocked := next((route for route in target.facts.frontends if route.is_blocking_clients), None):
        return f"its frontend {blocked.name} is {'closed' if blocked.closed else 'full'}"
    working = {
        e.backend for e in target.servers if e.serving and not e.fault and (e.check is Health.UP or not e.checked)
    }
    if source is None or source.health is not Health.UP:
        return None if working else "no server is in service there"
    indexes = {backend.name: _index_entries(target, backend.name) for backend in target.pools}
    failing = {entry.address for entry in source.servers if entry.fault is Fault.ERRORS}
    answering = {entry.backend for entry in target.servers if entry.serving and entry.address not in failing}
    for other in source.servers:
        if other.serving and other.address not in failing and other.backend in working - answering:
            return f"only failing servers of {other.backend} are in service there"
        entry = find_counterpart(indexes.get(other.backend, {}), other)
        if other.serving and other.backend not in working and (other.backend in indexes or not working):
            return f"no server of {other.backend} is in service there"
        if entry and entry.serving and entry.checked and (entry.check, other.check) == (Health.UNKNOWN, Health.DOWN):
            return f"it has not checked {entry.server} yet, which is down on {source.balancer}"
    return None


def find_reenabled_server(
    snapshot: Snapshot, name: str, source: str, *, with_holds: bool = False
) -> tuple[str, Admin] | None:
    """A server that takes more clients on this load balancer than on the source, and its state there."""
    for server in snapshot.app_servers:
        states = {entry.backend: entry.admin for entry in server.known_pool_entries if entry.balancer == source}
        hold = snapshot.find_hold(server.name) if with_holds else None
        # A backend that the source lacks is held to the mildest state there, so that nothing is refused on a guess:
        # for a server that is draining in `app` and in maintenance in `web`, a drain is enough in `api`.
        mildest = min(states.values(), key=ADMIN_STATE_RANK.__getitem__, default=hold.admin if hold else Admin.READY)
        for entry in server.known_pool_entries:
            expected = states.get(entry.backend, mildest)
            if entry.balancer == name and ADMIN_STATE_RANK[entry.admin] < ADMIN_STATE_RANK[expected]:
                return server.name, expected
    return None


def _copy_backend(
    name: str, backend: Backend, index: dict[str, PoolMember], source: BalancerView, missed: MissedChanges
) -> Iterator[Operation]:
    """Yield the operations that give one backend the states, weights and servers that it has on the source.

    Servers are made ready first, because an old state file may have taken out those that serve on the source.
    """
    others = list_source_entries(source, backend.name)
    for other in sorted(others, key=lambda entry: entry.admin is not Admin.READY):
        entry = find_counterpart(index, other)
        was_added = other.dynamic is not False or missed.has_added(other)
        if entry is None and was_added and not other.backup and not backend.refuses_servers:
            added = ServerSpec(
                location=BackendServer(name, backend.name, other.server),
                address=other.address,
                weight=other.weight,
                options=backend.options_of(other.server),
                has_health_check=backend.checks,
            )
            entry = added.make_pool_member()
            yield AddServers((added,))
        if entry:  # configured weights may differ on purpose
            is_configured = other.weight and other.weight == other.written_weight and not missed.has_reweighted(other)
            yield from _change_entry(entry, backend, other.admin, entry.weight if is_configured else other.weight)
    deleted = (server for pool in source.pools if pool.name == backend.name for server in pool.missing)
    kept = index_servers(others)
    removed = (
        entry.server for entry in index.values() if missed.has_removed(entry) and not find_counterpart(kept, entry)
    )
    for entry in filter(None, map(index.get, dict.fromkeys((*deleted, *removed)))):
        yield from _change_entry(entry, backend, Admin.MAINT, entry.weight)
        if not backend.refuses_servers and not entry.refuses_deletion:
            yield DeleteServers((to_backend_server(entry),))


def _close_servers(
    backend: Backend, index: dict[str, PoolMember], closed: tuple[DisabledServer, ...]
) -> Iterator[Operation]:
    """Yield the operations that take the `closed` servers out of one backend.

    If no other server is in service, those that only an old state file has taken out are made ready first.
    """
    wanted = (server for server in closed if server.backend in ("", backend.name))
    closing = [(entry, server.admin_state) for server in wanted if (entry := find_counterpart(index, server))]
    closed_names = {entry.server for entry, _ in closing}
    others = {entry.server: entry for entry in index.values() if entry.server not in closed_names}
    if not any(entry.serving for entry in others.values()):
        for entry in others.values():
            if entry.is_saved_out_of_service:
                yield from _change_entry(entry, backend, Admin.READY, entry.weight)
    for entry, admin in closing:
        yield from _change_entry(entry, backend, admin, 0 if admin is Admin.READY else entry.weight)


def _change_entry(entry: PoolMember, backend: Backend, admin: Admin, weight: int) -> Iterator[Operation]:
    if admin is Admin.DRAIN and backend.refuses_drain:
        admin = Admin.MAINT
    if weight != entry.weight and not backend.refuses_weights and not entry.agent:
        yield SetWeights(((to_backend_server(entry), weight),))
    if admin is not entry.admin:
        yield SetAdminState(((to_backend_server(entry), admin),))


def list_source_entries(source: BalancerView, backend: str) -> list[PoolMember]:
    """Return the source's entries in that backend; none if it cannot be read."""
    has_backend = source.health is Health.UP and any(pool.name == backend for pool in source.pools)
    return [entry for entry in source.servers if entry.backend == backend] if has_backend else []


def _index_entries(view: BalancerView, backend: str) -> dict[str, PoolMember]:
    return index_servers(entry for entry in view.servers if entry.backend == backend)


def index_servers[ServerT: NamedServer](servers: Iterable[ServerT]) -> dict[str, ServerT]:
    """Return the servers by name, by address, and by both, for `find_counterpart`."""
    return {key: server for server in servers for key in _list_keys(server)}


def find_counterpart[ServerT: NamedServer](index: Mapping[str, ServerT], other: NamedServer) -> ServerT | None:
    """Return the same server in the index: by name and address, or else by address, or else by name."""
    return next((index[key] for key in _list_keys(other) if key in index), None)


def _list_keys(entry: NamedServer) -> tuple[str, ...]:
    return (f"{entry.server} {entry.address}", f" {entry.address}", entry.server) if entry.address else (entry.server,)
