"""Predicts the snapshot after a plan, if each operation has its intended effect. Pure.

Temporary effects are ignored: the time in which a member cannot be elected, and the duration of a restart.
"""

from collections.abc import Callable, Iterable
from functools import reduce, singledispatch
from itertools import chain

from msgspec.structs import replace

from console.change.members.operations import ForceReconfigure, Freeze, Reconfigure, StepDown
from console.change.model.operation import Op, Wait
from console.change.model.plan import Plan, Step
from console.change.nodes.operations import Resize, TurnService
from console.change.planning.plan_storage import OPERATIONS
from console.change.pools.configuration_operations import WriteLines
from console.change.pools.operations import (
    AddServers,
    BackendServer,
    DeleteServers,
    EndSessions,
    Entry,
    SetAdmin,
    SetWeights,
)
from console.cluster.analysis.assumptions import elected, led_by, with_started, with_stopped
from console.cluster.analysis.candidates import caught_up, succession
from console.cluster.analysis.redundancy import standing
from console.cluster.configuration import Lines
from console.cluster.merging.observation_store import judged
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Backend,
    Health,
    Member,
    MemberState,
    Node,
    PoolMember,
    ReplicaSet,
    Size,
    Snapshot,
)


def predicted(snapshot: Snapshot, plan: Plan) -> Snapshot:
    """The snapshot after all steps of the plan."""
    ops = [step.op for step in plan.steps]
    # A service that is stopped and started again is as before.
    lasting = (op for op in ops if not (isinstance(op, TurnService) and _turned(op) in ops))
    return judged(reduce(lambda before, op: _after(op, before), lasting, snapshot))


def outage(snapshot: Snapshot, steps: Iterable[Step]) -> str:
    """Which of these steps would stop service or writes when it is rolled back, if they work now; empty: none."""
    now = standing(snapshot)
    for step in steps:
        if step.undo is None:
            continue
        snapshot = judged(_after(step.undo, snapshot))
        then = standing(snapshot)
        stops = [
            *(["service"] if now.serving and not then.serving else ()),
            *(["writes"] if now.writes_stand and not then.writes_stand else ()),
        ]
        if stops:
            return f"to roll back '{step.does}' would stop {' and '.join(stops)}"
        now = then
    return ""


def _turned(op: TurnService) -> TurnService:
    return replace(op, verb="start" if op.verb == "stop" else "stop")


@singledispatch
def _after(op: Op, snapshot: Snapshot) -> Snapshot:
    raise TypeError(f"no prediction for {type(op).__name__}")


@_after.register(Wait)
@_after.register(EndSessions)
@_after.register(Freeze)
def _unchanged(_: Op, snapshot: Snapshot) -> Snapshot:
    """No effect remains after the plan."""
    return snapshot


@_after.register
def _service_turned(op: TurnService, snapshot: Snapshot) -> Snapshot:
    return (with_started if op.verb == "start" else with_stopped)(snapshot, op.node)


@_after.register
def _admin_set(op: SetAdmin, snapshot: Snapshot) -> Snapshot:
    admins = dict(op.states)
    return _pools(snapshot, lambda place, pool: _set(pool, admins[place]) if place in admins else pool)


@_after.register
def _weights_set(op: SetWeights, snapshot: Snapshot) -> Snapshot:
    weights = dict(op.weights)
    return _pools(snapshot, lambda place, pool: replace(pool, weight=weights.get(place, pool.weight)))


@_after.register
def _servers_added(op: AddServers, snapshot: Snapshot) -> Snapshot:
    return reduce(_joined, op.entries, snapshot)


@_after.register
def _servers_deleted(op: DeleteServers, snapshot: Snapshot) -> Snapshot:
    gone = frozenset(op.places)
    left = _pools(_missing(snapshot, gone), lambda place, pool: None if place in gone else pool)
    return _sorted_out(left)


@_after.register
def _lines_written(op: WriteLines, snapshot: Snapshot) -> Snapshot:
    return _missing(snapshot, frozenset(), frozenset(one.place for one in op.lines if one.after is None))


@_after.register
def _stepped_down(op: StepDown, snapshot: Snapshot) -> Snapshot:
    return replace(snapshot, replica_set=_handed_over(snapshot.replica_set, op.address, op.follow))


@_after.register(Reconfigure)
@_after.register(ForceReconfigure)
def _set_reconfigured(op: Reconfigure | ForceReconfigure, snapshot: Snapshot) -> Snapshot:
    return _reconfigured(snapshot, op.after)


@_after.register
def _resized(op: Resize, snapshot: Snapshot) -> Snapshot:
    nodes = (replace(n, size=_sized(n, op.size)) if n.name == op.node else n for n in snapshot.nodes)
    return replace(snapshot, nodes=tuple(nodes))


if _missing_ops := [name for name, kind in OPERATIONS.items() if kind not in _after.registry]:
    raise TypeError(f"prediction.py lacks these operations: {', '.join(_missing_ops)}")


def _set(pool: PoolMember, admin: Admin) -> PoolMember:
    """An agent check is on while its server is ready."""
    return replace(pool, admin=admin, agent=None if pool.agent is None else admin is Admin.READY)


def _pools(snapshot: Snapshot, change: Callable[[BackendServer, PoolMember], PoolMember | None]) -> Snapshot:
    def changed(server: AppServer) -> AppServer:
        pools = (change(BackendServer(pool.balancer, pool.backend, pool.server), pool) for pool in server.pools)
        return replace(server, pools=tuple(pool for pool in pools if pool is not None))

    return replace(snapshot, app_servers=tuple(map(changed, snapshot.app_servers)))


def _missing(
    snapshot: Snapshot, gone: frozenset[BackendServer], unwritten: frozenset[BackendServer] = frozenset()
) -> Snapshot:
    """Track servers that are only in a balancer's configuration file: removed at runtime, line not yet deleted."""
    written = {
        BackendServer(pool.balancer, pool.backend, pool.server)
        for server in snapshot.app_servers
        for pool in server.pools
        if pool.dynamic is False
    }

    def pool_of(balancer: str, pool: Backend) -> Backend:
        leaving = [place.server for place in gone & written if (place.balancer, place.backend) == (balancer, pool.name)]
        missing = dict.fromkeys((*pool.missing, *sorted(leaving)))
        return replace(
            pool, missing=tuple(name for name in missing if BackendServer(balancer, pool.name, name) not in unwritten)
        )

    balancers = (replace(b, pools=tuple(pool_of(b.name, pool) for pool in b.pools)) for b in snapshot.balancers)
    return replace(snapshot, balancers=tuple(balancers))


def _sorted_out(snapshot: Snapshot) -> Snapshot:
    """Turn a prepared server without any backend into a spare."""
    spare = {node.name for node in snapshot.nodes if node.spare}
    gone = tuple(server for server in snapshot.app_servers if not server.pools and server.name in spare)
    left = tuple(server for server in snapshot.app_servers if server not in gone)
    return replace(snapshot, app_servers=left, spare_servers=(*snapshot.spare_servers, *gone))


def _joined(snapshot: Snapshot, entry: Entry) -> Snapshot:
    place = entry.place
    pool = PoolMember(
        balancer=place.balancer,
        backend=place.backend,
        server=place.server,
        admin=Admin.MAINT,
        check=Health.UP if entry.checked else Health.UNKNOWN,
        check_says="",
        weight=entry.weight,
        sessions=0,
        queue=0,
        address=entry.address,
        checked=entry.checked,
        options=entry.options,
        dynamic=True,
    )
    there = {server.name: server for server in (*snapshot.spare_servers, *snapshot.app_servers)}
    server = there.get(place.server, AppServer(name=place.server, address=entry.address))
    joined = replace(server, pools=(*server.pools, pool))
    return replace(
        snapshot,
        app_servers=(*(s for s in snapshot.app_servers if s.name != server.name), joined),
        spare_servers=tuple(s for s in snapshot.spare_servers if s.name != server.name),
    )


def _handed_over(replica_set: ReplicaSet, address: str, follow: tuple[tuple[str, str], ...]) -> ReplicaSet:
    """Make the expected successor Primary; without one, the member most likely to be elected."""
    ranked = sorted((m for m in replica_set.members if caught_up(m) and m.address != address), key=succession)
    successor = next(chain((member for member, _ in follow), (m.address for m in ranked)), "")
    return led_by(replica_set, successor)


def _reconfigured(snapshot: Snapshot, lines: Lines) -> Snapshot:
    """Apply a new configuration: new members have caught up, removed ones run on outside the set."""
    replica_set, version = snapshot.replica_set, (snapshot.replica_set.config_version or 0) + 1
    there = {member.address: member for member in replica_set.members}
    members = []
    for line in lines:
        values = {name: getattr(line, name) for name in line.__struct_fields__ if name != "address"}
        member = there.get(line.address) or _new(snapshot, line.address)
        members.append(replace(member, **values, configured=True, config_version=version))
    inside = {member.address for member in members}
    names = {member.name for member in members}
    seen_inside = (replace(m, seen_by=tuple(view for view in m.seen_by if view[0] in names)) for m in members)
    outside = (_outside(member) for member in replica_set.members if member.address not in inside)
    votes = sum(member.voting for member in members)
    left = replace(
        replica_set,
        members=(*seen_inside, *outside),
        votes=votes,
        majority=votes // 2 + 1,
        config_version=version,
    )
    spares = tuple(spare for spare in snapshot.spare_members if spare.address not in inside)
    return replace(snapshot, replica_set=elected(left), spare_members=spares)


def _new(snapshot: Snapshot, address: str) -> Member:
    """A prepared member after its initial sync, modelled on a secondary of the set."""
    spare = next((s for s in snapshot.spare_members if s.address == address), None)
    members = snapshot.replica_set.members
    like = next((m for m in members if m.state is MemberState.SECONDARY and m.up), members[0])
    return replace(
        like,
        name=spare.name if spare else address,
        address=address,
        domain=spare.domain if spare else "",
        state=MemberState.SECONDARY,
        health=Health.UP,
        writable=False,
        lag_s=0.0,
        process_id=spare.process_id if spare else "",
    )


def _outside(member: Member) -> Member:
    """A removed member: it runs on outside the set, or stays down."""
    if member.health is not Health.UP:
        return replace(member, configured=False, votes=0, priority=0.0)
    return Member(
        name=member.name,
        address=member.address,
        domain=member.domain,
        state=MemberState.REMOVED,
        health=Health.UP,
        configured=False,
        process_id=member.process_id,
        age_s=member.age_s,
    )


def _sized(node: Node, size: Size) -> Size:
    return replace(node.size or Size(), **size.known)
