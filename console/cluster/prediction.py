"""The snapshot after an assumed change or loss. It has no findings, and its "can lose" is not updated."""

from collections.abc import Callable, Iterable, Set

from msgspec.structs import replace

from console.cluster.replication.successors import predict_primary
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Health,
    Member,
    MemberState,
    Node,
    PeerView,
    PoolMember,
    ReplicaSet,
    ServiceState,
    Snapshot,
)


def replace_named[PartT: (AppServer, Balancer, Member, Node)](
    parts: tuple[PartT, ...], name: str, **changes: object
) -> tuple[PartT, ...]:
    """Return the parts, with other values for the one of that name.

    If none has the name, the same tuple is returned, so that caches recognize it.
    """
    if all(part.name != name for part in parts):
        return parts
    return tuple(replace(part, **changes) if part.name == name else part for part in parts)


def replace_member(snapshot: Snapshot, name: str, **changes: object) -> Snapshot:
    """The snapshot with other values for one member; nothing is derived from them."""
    members = replace_named(snapshot.replica_set.members, name, **changes)
    return replace(snapshot, replica_set=replace(snapshot.replica_set, members=members))


def simulate_server_in_maint(snapshot: Snapshot, name: str) -> Snapshot:
    return _with_entries(snapshot, name, lambda entry: replace(entry, admin=Admin.MAINT))


def simulate_server_ready(snapshot: Snapshot, name: str) -> Snapshot:
    """Return the snapshot with this server set to ready.

    An entry that only follows the state of another entry of this server returns with it.
    """
    server = snapshot.find_app_server(name)
    can_return = server is not None and not server.entries_disabled_by_balancer

    def make_ready(entry: PoolMember) -> PoolMember:
        if can_return and entry.state_source and entry.admin is Admin.READY:
            return follow_ready_source(entry)
        return replace(entry, admin=Admin.READY)

    return _with_entries(snapshot, name, make_ready)


def follow_ready_source(entry: PoolMember) -> PoolMember:
    """Predict a pool entry after the entry whose state it follows has become ready."""
    return replace(entry, check=entry.check if entry.stopping else Health.UNKNOWN, stopping=False)


def simulate_server_added(snapshot: Snapshot, server: AppServer) -> Snapshot:
    """Return the snapshot in which this server is in its backends, and is counted."""
    others = tuple(other for other in snapshot.app_servers if other.name != server.name)
    spares = tuple(spare for spare in snapshot.spare_servers if spare.name != server.name)
    return _drop_findings(replace(snapshot, app_servers=(*others, server), spare_servers=spares))


def simulate_member_down(snapshot: Snapshot, name: str) -> Snapshot:
    """Return the snapshot in which this member is down, and the others have held an election."""
    lost = snapshot.find_member(name)
    remaining = simulate_member_absence(snapshot.replica_set, {lost.name}) if lost else snapshot.replica_set
    return _drop_findings(replace(snapshot, replica_set=remaining))


def simulate_node_started(snapshot: Snapshot, name: str) -> Snapshot:
    """Return the snapshot in which the service of this node runs.

    A server is then healthy, a member has caught up, and a load balancer answers.
    """
    snapshot = replace(snapshot, nodes=replace_named(snapshot.nodes, name, service_state=ServiceState.RUNNING))
    if snapshot.find_balancer(name):
        balancers = tuple(_make_running(each) if each.name == name else each for each in snapshot.balancers)
        snapshot = _mark_entries_known(replace(snapshot, balancers=balancers), name, known=True)
    if snapshot.find_app_server(name):
        servers = tuple(_make_healthy(server) if server.name == name else server for server in snapshot.app_servers)
        snapshot = replace(snapshot, app_servers=servers)
    if member := snapshot.find_member(name):
        replica_set = snapshot.replica_set
        members = tuple(make_caught_up(m, replica_set) if m is member else m for m in replica_set.members)
        snapshot = replace(snapshot, replica_set=simulate_election(replace(replica_set, members=members)))
    return _drop_findings(snapshot)


def simulate_node_stopped(snapshot: Snapshot, name: str) -> Snapshot:
    """Return the snapshot in which the service of this node is stopped, and the other members have held an election."""
    nodes = replace_named(snapshot.nodes, name, service_state=ServiceState.STOPPED)
    balancers = replace_named(snapshot.balancers, name, health=Health.DOWN)
    servers = replace_named(snapshot.app_servers, name, health=Health.DOWN)
    changed = replace(snapshot, nodes=nodes, balancers=balancers, app_servers=servers)
    return simulate_member_down(_mark_entries_known(changed, name, known=False), name)


def simulate_member_absence(replica_set: ReplicaSet, names: Set[str]) -> ReplicaSet:
    """The replica set when these members are down and the others have held an election."""
    members = tuple(_make_down(m) if m.name in names else m for m in replica_set.members)
    return simulate_election(replace(replica_set, members=members))


def simulate_member_removed(snapshot: Snapshot, name: str) -> Snapshot:
    """Return the snapshot without this member in the configuration. Votes and majority are counted again."""
    removed = snapshot.find_member(name)
    remaining = (member for member in snapshot.replica_set.members if member is not removed)
    return _with_members(snapshot, remaining) if removed else snapshot


def simulate_member_added(snapshot: Snapshot, name: str, votes: int = 1) -> Snapshot:
    """Return the snapshot in which this member was added and has caught up. Without a vote it has priority 0."""
    spare = next((s for s in snapshot.spare_members if name in (s.name, s.address)), None)
    joined = Member(
        name=spare.name if spare else name,
        address=spare.address if spare else name,
        domain=spare.domain if spare else "",
        state=MemberState.SECONDARY,
        health=Health.UP,
        votes=votes,
        priority=1.0 if votes else 0.0,
        lag_s=0.0,
    )
    spares = tuple(s for s in snapshot.spare_members if s is not spare)
    return _with_members(replace(snapshot, spare_members=spares), (*snapshot.replica_set.members, joined))


def simulate_priority(snapshot: Snapshot, name: str, priority: float) -> Snapshot:
    """Return the snapshot in which a member has this priority. For a frozen member, pass 0."""
    changed = snapshot.find_member(name)
    members = (replace(m, priority=priority) if m is changed else m for m in snapshot.replica_set.members)
    return _with_members(snapshot, members)


def _with_entries(snapshot: Snapshot, name: str, change: Callable[[PoolMember], PoolMember]) -> Snapshot:
    servers = tuple(
        replace(server, entries=tuple(map(change, server.entries))) if server.name == name else server
        for server in snapshot.app_servers
    )
    return _drop_findings(replace(snapshot, app_servers=servers))


def _with_members(snapshot: Snapshot, members: Iterable[Member]) -> Snapshot:
    listed = tuple(members)
    votes = sum(member.voting for member in listed)
    replica_set = replace(snapshot.replica_set, members=listed, votes=votes, majority=votes // 2 + 1)
    return _drop_findings(replace(snapshot, replica_set=simulate_election(replica_set)))


def _make_healthy(server: AppServer) -> AppServer:
    """Return the server as it is after a start: up, and without the faults that were seen in its old process."""
    entries = tuple(
        replace(entry, check=Health.UP if entry.checked else entry.check, fault=None, saturated=False)
        for entry in server.entries
    )
    return replace(server, health=Health.UP, reason="", entries=entries)


def _make_running(balancer: Balancer) -> Balancer:
    """Return the load balancer as it is after a start. If it was down, the failover checks of its host pass again."""
    host = balancer.failover
    if host and balancer.health is not Health.UP:
        passing = {"can_become_master": True, "effective_priority": None, "failing_checks": ()}
        host = replace(host, routers=tuple(replace(router, **passing) for router in host.routers))
    return replace(balancer, health=Health.UP, reason="", failover=host)


def _mark_entries_known(snapshot: Snapshot, balancer: str, *, known: bool) -> Snapshot:
    """Return the snapshot with the entries of a load balancer marked as known or not.

    They count only while it answers.
    """
    if not snapshot.find_balancer(balancer):
        return snapshot

    def mark(entry: PoolMember) -> PoolMember:
        return replace(entry, known=known) if entry.balancer == balancer else entry

    servers = (replace(server, entries=tuple(map(mark, server.entries))) for server in snapshot.app_servers)
    return replace(snapshot, app_servers=tuple(servers))


def make_caught_up(member: Member, replica_set: ReplicaSet) -> Member:
    """Return the member as it is when it runs and has all writes."""
    if member.up:
        return member
    state = MemberState.ARBITER if member.arbiter else MemberState.SECONDARY
    view = PeerView(address=member.address, state=state, health=Health.UP, heartbeat_age_s=0.0, lag_s=0.0)
    return replace(
        member,
        state=state,
        health=Health.UP,
        reason="",
        lag_s=None if member.arbiter else 0.0,
        term=replica_set.term,
        config_version=replica_set.config_version,
        believes_primary=replica_set.primary.address if replica_set.primary else None,
        seen_by=tuple((other.name, view) for other in replica_set.members if other.up),
    )


def _make_down(member: Member) -> Member:
    return replace(
        member,
        state=MemberState.DOWN,
        health=Health.DOWN,
        reason="assumed to be lost",
        writable=False,
        backup_lock=None,
        lag_s=None,
        seen_by=(),
    )


def _drop_findings(snapshot: Snapshot) -> Snapshot:
    return replace(snapshot, findings=())


def simulate_new_primary(replica_set: ReplicaSet, address: str) -> ReplicaSet:
    """The replica set in its next term, after that member was elected."""
    term = (replica_set.term or 0) + 1

    def update(member: Member) -> Member:
        is_primary = member.address == address
        updated = replace(member, term=term, believes_primary=address)
        if not is_primary and member.state is not MemberState.PRIMARY:
            return updated
        state = MemberState.PRIMARY if is_primary else MemberState.SECONDARY
        seen_by = tuple(
            (name, replace(view, state=state) if view.health is Health.UP else view) for name, view in member.seen_by
        )
        return replace(updated, state=state, writable=is_primary, lag_s=0.0, seen_by=seen_by)

    return replace(replica_set, term=term, members=tuple(map(update, replica_set.members)))


def simulate_election(replica_set: ReplicaSet) -> ReplicaSet:
    """The replica set after an election: one Primary with a majority, none without."""
    has_quorum = 0 < replica_set.majority <= replica_set.voters_up
    if has_quorum and (primary := predict_primary(replica_set)):
        return replica_set if primary is replica_set.primary else simulate_new_primary(replica_set, primary.address)
    remaining = (_without_primary(member) for member in replica_set.members)
    return replace(replica_set, members=tuple(remaining))


def _without_primary(member: Member) -> Member:
    is_primary = member.state is MemberState.PRIMARY
    if not is_primary and member.believes_primary is None:
        return member
    state = MemberState.SECONDARY if is_primary else member.state
    return replace(member, state=state, writable=False, believes_primary=None)
