"""The snapshot after an assumed change or loss; findings are not updated."""

from collections.abc import Callable, Iterable, Set

from msgspec.structs import replace

from console.cluster.analysis.candidates import predict_primary
from console.cluster.analysis.redundancy import tolerates
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Health,
    Member,
    MemberState,
    PeerView,
    PoolMember,
    ReplicaSet,
    ServiceState,
    Snapshot,
)


def without_server(snapshot: Snapshot, name: str) -> Snapshot:
    """That server takes no traffic."""
    return _with_pools(snapshot, name, lambda pool: replace(pool, admin=Admin.MAINT))


def with_server(snapshot: Snapshot, name: str) -> Snapshot:
    """That server is ready in every backend."""
    return _with_pools(snapshot, name, lambda pool: replace(pool, admin=Admin.READY))


def with_weight(snapshot: Snapshot, name: str, weight: int) -> Snapshot:
    """That server has this weight in every backend."""
    return _with_pools(snapshot, name, lambda pool: replace(pool, weight=weight))


def with_joined(snapshot: Snapshot, server: AppServer) -> Snapshot:
    """That server is in its pools and is counted."""
    others = tuple(other for other in snapshot.app_servers if other.name != server.name)
    spares = tuple(spare for spare in snapshot.spare_servers if spare.name != server.name)
    return _judged(replace(snapshot, app_servers=(*others, server), spare_servers=spares))


def with_new_server(snapshot: Snapshot, name: str) -> Snapshot:
    """A spare server is in service in every backend, configured like the other servers."""
    spare = next((server for server in snapshot.spare_servers if server.name == name), None)
    new = spare or AppServer(name=name, address=name)
    neighbours: dict[tuple[str, str], PoolMember] = {}
    for server in snapshot.app_servers:
        for pool in server.pools:
            if not pool.backup:
                neighbours.setdefault((pool.balancer, pool.backend), pool)
    pools = tuple(
        replace(pool, server=name, address=new.address, admin=Admin.READY, check=Health.UP, sessions=0, queue=0)
        for pool in neighbours.values()
    )
    return with_joined(snapshot, replace(new, health=Health.UP, pools=pools))


def without_left(snapshot: Snapshot, name: str) -> Snapshot:
    """That server is in no pool."""
    return _judged(replace(snapshot, app_servers=tuple(s for s in snapshot.app_servers if s.name != name)))


def without_member(snapshot: Snapshot, name: str) -> Snapshot:
    """That member is down, and the others have held an election."""
    lost = snapshot.member(name)
    left = set_without(snapshot.replica_set, {lost.name} if lost else set())
    return _judged(replace(snapshot, replica_set=left))


def with_started(snapshot: Snapshot, name: str) -> Snapshot:
    """The service of that node runs: a server is healthy, a member has caught up, a load balancer answers."""
    member = snapshot.member(name)
    nodes = (replace(n, service=ServiceState.RUNNING) if n.name == name else n for n in snapshot.nodes)
    balancers = (replace(b, health=Health.UP, reason="") if b.name == name else b for b in snapshot.balancers)
    servers = (_seen_by(_healthy(s) if s.name == name else s, name) for s in snapshot.app_servers)
    members = (_caught_up(one, snapshot.replica_set) if one is member else one for one in _members(snapshot))
    replica_set = elected(replace(snapshot.replica_set, members=tuple(members)))
    changed = replace(snapshot, nodes=tuple(nodes), balancers=tuple(balancers), app_servers=tuple(servers))
    return _judged(replace(changed, replica_set=replica_set))


def with_stopped(snapshot: Snapshot, name: str) -> Snapshot:
    """The service of that node is stopped, and the other members have held an election."""
    nodes = (replace(n, service=ServiceState.STOPPED) if n.name == name else n for n in snapshot.nodes)
    servers = (replace(s, health=Health.DOWN) if s.name == name else s for s in snapshot.app_servers)
    return without_member(replace(snapshot, nodes=tuple(nodes), app_servers=tuple(servers)), name)


def set_without(replica_set: ReplicaSet, names: Set[str]) -> ReplicaSet:
    """The replica set when these members are down and the others have held an election."""
    members = tuple(_down(m) if m.name in names else m for m in replica_set.members)
    return elected(replace(replica_set, members=members))


def member_removed(snapshot: Snapshot, name: str) -> Snapshot:
    """That member is removed from the configuration, so votes and majority are counted without it."""
    gone = snapshot.member(name)
    return snapshot if gone is None else _with_members(snapshot, (m for m in _members(snapshot) if m is not gone))


def with_member_added(snapshot: Snapshot, name: str, votes: int = 1) -> Snapshot:
    """That member was added and has caught up; without a vote it has priority 0."""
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
    return _with_members(replace(snapshot, spare_members=spares), (*_members(snapshot), joined))


def with_priority(snapshot: Snapshot, name: str, priority: float) -> Snapshot:
    """That member has this priority; a frozen one has 0."""
    changed = snapshot.member(name)
    return _with_members(snapshot, (replace(m, priority=priority) if m is changed else m for m in _members(snapshot)))


def _with_pools(snapshot: Snapshot, name: str, change: Callable[[PoolMember], PoolMember]) -> Snapshot:
    servers = tuple(
        replace(server, pools=tuple(map(change, server.pools))) if server.name == name else server
        for server in snapshot.app_servers
    )
    return _judged(replace(snapshot, app_servers=servers))


def _with_members(snapshot: Snapshot, members: Iterable[Member]) -> Snapshot:
    listed = tuple(members)
    votes = sum(member.voting for member in listed)
    replica_set = replace(snapshot.replica_set, members=listed, votes=votes, majority=votes // 2 + 1)
    return _judged(replace(snapshot, replica_set=elected(replica_set)))


def _members(snapshot: Snapshot) -> tuple[Member, ...]:
    return snapshot.replica_set.members


def _healthy(server: AppServer) -> AppServer:
    pools = tuple(replace(pool, check=Health.UP if pool.checked else pool.check) for pool in server.pools)
    return replace(server, health=Health.UP, reason="", pools=pools)


def _seen_by(server: AppServer, balancer: str) -> AppServer:
    """Its pool entries count again on a load balancer that answers."""
    return replace(server, pools=tuple(replace(p, known=p.known or p.balancer == balancer) for p in server.pools))


def _caught_up(member: Member, replica_set: ReplicaSet) -> Member:
    if member.up:
        return member
    state = MemberState.ARBITER if member.arbiter else MemberState.SECONDARY
    seen = PeerView(address=member.address, state=state, health=Health.UP, heartbeat_age_s=0.0, lag_s=0.0)
    return replace(
        member,
        state=state,
        health=Health.UP,
        reason="",
        lag_s=None if member.arbiter else 0.0,
        term=replica_set.term,
        config_version=replica_set.config_version,
        believes_primary=replica_set.primary.address if replica_set.primary else None,
        seen_by=tuple((other.name, seen) for other in replica_set.members if other is not member and other.up),
    )


def _down(member: Member) -> Member:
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


def _judged(snapshot: Snapshot) -> Snapshot:
    return replace(snapshot, tolerates=tolerates(snapshot), findings=())


def led_by(replica_set: ReplicaSet, address: str) -> ReplicaSet:
    """The replica set in its next term, after that member was elected."""
    term = (replica_set.term or 0) + 1

    def turned(member: Member) -> Member:
        leads = member.address == address
        now = replace(member, term=term, believes_primary=address)
        if not leads and member.state is not MemberState.PRIMARY:
            return now
        state = MemberState.PRIMARY if leads else MemberState.SECONDARY
        seen_by = tuple(
            (name, replace(view, state=state) if view.health is Health.UP else view) for name, view in member.seen_by
        )
        return replace(now, state=state, writable=leads, lag_s=0.0, seen_by=seen_by)

    return replace(replica_set, term=term, members=tuple(map(turned, replica_set.members)))


def elected(replica_set: ReplicaSet) -> ReplicaSet:
    """The replica set after an election: one Primary with a majority, none without."""
    quorum = 0 < replica_set.majority <= replica_set.voters_up
    if quorum and (primary := predict_primary(replica_set)):
        return replica_set if primary is replica_set.primary else led_by(replica_set, primary.address)
    left = (_no_primary(member) for member in replica_set.members)
    return replace(replica_set, members=tuple(left))


def _no_primary(member: Member) -> Member:
    leads = member.state is MemberState.PRIMARY
    if not leads and member.believes_primary is None:
        return member
    state = MemberState.SECONDARY if leads else member.state
    return replace(member, state=state, writable=False, believes_primary=None)
