"""Turns an abstract state into the snapshot that the program would have of such a cluster."""

from datetime import UTC, datetime
from functools import cache, lru_cache

from msgspec.structs import replace

from console.cluster.snapshot import (
    Admin,
    AppServer,
    Backend,
    Balancer,
    Fault,
    Health,
    Member,
    MemberState,
    Node,
    PeerView,
    PoolMember,
    ReplicaSet,
    ServiceState,
    Size,
    Snapshot,
    SpareMember,
    Traffic,
    WriteConcern,
)
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.snapshot.inspection import Inspection, InspectionRequest, InspectionTopic, OldDataState
from plugins.memory.election import DEFAULT_VIRTUAL_ROUTER, VIRTUAL_ADDRESS
from plugins.memory.member_files import (
    DEFAULT_CACHE,
    DEFAULT_DATA_DIRECTORY,
    DEFAULT_DISK,
    DEFAULT_OPLOG,
    RENEWED_CERTIFICATE,
)
from tests.cluster.running import SLOW_QUERY
from tests.reference_rules.reference import gets_clients
from tests.reference_rules.states import B, M, Place, S, State

AT = datetime(2026, 11, 23, 3, 0, tzinfo=UTC)
DELAY_S = 3600
NOW_S, OLD_S = 0.5, 7.0
"""Ages in seconds: recent, and too old for a change but not yet stale."""

USUAL_CPUS = 4.0


def member_name(number: int) -> str:
    """`db1` for number 0."""
    return f"db{number + 1}"


def server_name(number: int) -> str:
    """`app1` for number 0."""
    return f"app{number + 1}"


@lru_cache(maxsize=256)
def picture(state: State) -> Snapshot:
    """The program's snapshot of this state, with a suitable spare server and spare member."""
    votes = sum(m.votes and not m.newly_added for m in state.members)
    answering = frozenset(f"lb{number + 1}" for number, balancer in enumerate(state.balancers) if balancer.up)
    nodes = (
        *(
            (member_name(number), "member", _find_service_state(member), member.memory_bytes, member.resizes_live)
            for number, member in enumerate(state.members)
        ),
        *(
            (server_name(number), "app", _find_service_state(server))
            for number, server in enumerate((*state.servers, S()))
        ),
    )
    hosts = tuple(
        _node(name, role, runs, dict(state.cpus).get(name, USUAL_CPUS), *size) for name, role, runs, *size in nodes
    )
    return Snapshot(
        cluster="model",
        at=AT,
        persists_changes=False,  # the model has no configuration files
        app_servers=tuple(_server(number, server, answering) for number, server in enumerate(state.servers)),
        balancers=tuple(_balancer(number, balancer) for number, balancer in enumerate(state.balancers)),
        replica_set=ReplicaSet(
            name="rs0",
            term=state.term,
            config_version=3,
            votes=votes,
            majority=votes // 2 + 1,
            members=tuple(_member(number, m, state) for number, m in enumerate(state.members) if not m.removed),
            has_operator_privileges=state.operable,
            write_concern=_write_concern(state),
        ),
        nodes=_add_machines(hosts, state),
        spare_servers=(_server(len(state.servers), S(), answering),),
        inspections=(
            Inspection(
                request=InspectionRequest(InspectionTopic.COMPATIBILITY, ""), problem="" if state.operable else "denied"
            ),
            *(found for n, m in enumerate(state.members) for found in _inspect(member_name(n), m, state.operable)),
        ),
        spare_members=(_spare_member(len(state.members)),),
    )


def _add_machines(nodes: tuple[Node, ...], state: State) -> tuple[Node, ...]:
    """A load balancer gets a node only if it shares a machine."""
    balancers = {f"lb{number + 1}": b for number, b in enumerate(state.balancers) if b.machine}
    machines = {
        **{member_name(number): member.machine for number, member in enumerate(state.members)},
        **{server_name(number): server.machine for number, server in enumerate(state.servers)},
        **{name: balancer.machine for name, balancer in balancers.items()},
    }
    nodes += tuple(
        _node(name, "balancer", ServiceState.RUNNING if b.up else ServiceState.STOPPED, USUAL_CPUS)
        for name, b in balancers.items()
    )
    return tuple(replace(node, machine=machines[node.name]) if machines.get(node.name) else node for node in nodes)


@lru_cache(maxsize=4096)
def _inspect(name: str, m: M, operable: bool | None) -> tuple[Inspection, ...]:
    served, stored = (replace(RENEWED_CERTIFICATE.in_use, fingerprint=text) for text in (m.certificate, "new"))
    layers = tuple(
        replace(found, size_bytes=size) for found, size in zip(DEFAULT_DISK.layers, m.layer_bytes, strict=True)
    )
    facts = {
        "cache": replace(DEFAULT_CACHE, size_bytes=m.cache_bytes, configured_bytes=m.stored_cache_bytes),
        "disk": replace(DEFAULT_DISK, layers=layers, usable_bytes=m.layer_bytes[-1]),
        "data_directory": replace(
            DEFAULT_DATA_DIRECTORY, old_data_state=OldDataState.NONE if m.data == "own" else OldDataState.MOVED
        ),
        "oplog": replace(
            DEFAULT_OPLOG,
            size_bytes=m.oplog_bytes,
            retention_hours=m.retention_hours,
            configured_retention_hours=m.stored_hours,
        ),
        "certificate": replace(RENEWED_CERTIFICATE, in_use=served, on_disk=stored),
        "operation": {"query": SLOW_QUERY, "protected": replace(SLOW_QUERY, kill_refusal_reason="an index")}.get(
            m.operation
        ),
        "backup_lock_id": "a backup" if m.locked else "",
    }
    topics = [InspectionTopic.DISK]
    if m.up or m.missed:
        topics.append(InspectionTopic.DATA)
    if m.up and operable:
        topics += [InspectionTopic.OPLOG, InspectionTopic.CACHE, InspectionTopic.CERTIFICATE]
    requests = [
        InspectionRequest(InspectionTopic.DATA, name, DEFAULT_DATA_DIRECTORY.directory.path),
        *(InspectionRequest(t, name) for t in topics),
    ]
    if m.up and operable:
        requests.append(InspectionRequest(InspectionTopic.BACKUP_LOCK, name))
        requests.append(InspectionRequest(InspectionTopic.OPERATION, name, operation=SLOW_QUERY.id))
    return tuple(Inspection(request=request, age_s=NOW_S, **facts) for request in requests)


def _write_concern(state: State) -> WriteConcern | None:
    mode = (("site", 2),) if state.default == "two sites" else ()
    return None if state.default_set is None else WriteConcern(w=state.default, explicit=state.default_set, mode=mode)


@cache
def _spare_member(members: int) -> SpareMember:
    return SpareMember(
        name=member_name(members),
        address=f"{member_name(members)}:27017",
        health=Health.UP,
        awaits_config=True,
        version="6.0.5",
        compatibility="6.0",
        clock_skew_s=0.0,
        process_id=member_name(members),
        empty=True,
        databases=(),
        reached_by=tuple((member_name(number), True) for number in range(members)),
        age_s=NOW_S,
    )


def _find_service_state(node: M | S) -> ServiceState:
    """UNKNOWN stands for a restart loop."""
    if isinstance(node, M):
        is_looping, is_running = node.stuck == "loop", node.up or node.stuck == "hung"
    else:
        is_looping, is_running = node.looping, node.running
    if is_looping:
        return ServiceState.UNKNOWN
    return ServiceState.RUNNING if is_running else ServiceState.STOPPED


@cache
def _node(
    name: str, role: str, service: ServiceState, cpus: float, memory_bytes: int = 2**33, live: bool = False
) -> Node:
    return Node(
        name=name,
        address=name,
        roles=(role,),
        health=Health.UP,
        has_service=True,
        service_state=service,
        service_restarting=service is ServiceState.UNKNOWN,
        service_state_age_s=NOW_S,
        has_size_config=True,
        size=Size(cpus=cpus, memory_bytes=memory_bytes),
        can_resize_live=live,
        service_memory_bytes=2**30,
        has_disk_config=role == "member",
        size_reading_age_s=NOW_S,
        age_s=NOW_S,
    )


def _member(number: int, m: M, state: State) -> Member:
    name, leads = member_name(number), number in state.primaries
    common = {
        "name": name,
        "address": f"{name}:27017",
        "domain": m.domain or m.machine,
        "hidden": m.hidden,
        "arbiter": m.arbiter,
    }
    config = {"votes": int(m.votes), "priority": float(m.priority), "newly_added": m.newly_added}
    delay_s = DELAY_S if m.delayed else 0
    seen_by = tuple((member_name(peer), _seen(name, m, state.members[peer])) for peer in _peers(number, state))
    if not m.up:
        return Member(
            **common,  # type: ignore[arg-type]
            **config,  # type: ignore[arg-type]
            state=MemberState.UNKNOWN if m.silent else MemberState.DOWN,
            health=Health.UNKNOWN if m.silent else Health.DOWN,
            reason="no answer",
            seen_by=seen_by if m.missed else (),
            delay_s=delay_s,
            age_s=NOW_S,
        )
    word = MemberState.ARBITER if m.arbiter else MemberState.RECOVERING if m.recovering else MemberState.SECONDARY
    return Member(
        **common,  # type: ignore[arg-type]
        **config,  # type: ignore[arg-type]
        state=MemberState.PRIMARY if leads else word,
        health=Health.UP,
        config_version=3,
        writable=leads,
        lag_s=None if m.arbiter else 0.0 if leads else delay_s + (0.4 if m.newest else 120.0),
        delay_s=delay_s,
        too_stale=m.stale,
        backup_lock=m.locked,
        tags=(("site", m.site),) if m.site else (),
        version="6.0.5" if m.upgraded else "5.0.9",
        compatibility=state.compatibility,
        cache_bytes=m.cache_bytes,
        disk_bytes=m.layer_bytes[-1],
        disk_used_bytes=2**33,
        process_id=name,
        data_bytes=2**30,
        oplog_full_s=172_800.0,
        oplog_window_s=172_800.0,
        term=state.term - (state.primaries.index(number) if leads else 0),
        believes_primary=f"{member_name(state.primaries[0])}:27017" if state.primaries else None,
        seen_by=seen_by,
        age_s=NOW_S if m.lately else OLD_S,
    )


def _peers(number: int, state: State) -> list[int]:
    others = [peer for peer, m in enumerate(state.members) if m.up and peer != number]
    if state.members[number].cuts:
        return others
    return [peer for peer in state.primaries if peer in others] or others[:1]


def _seen(name: str, m: M, peer: M) -> PeerView:
    if not m.up or m.cuts & peer.cuts:
        return PeerView(address=f"{name}:27017", state=MemberState.DOWN, health=Health.DOWN, heartbeat_age_s=60.0)
    return PeerView(
        address=f"{name}:27017",
        state=MemberState.SECONDARY,
        health=Health.UP,
        heartbeat_age_s=1.0 if m.heard else 8.0,
    )


@cache
def _balancer(number: int, b: B) -> Balancer:
    return Balancer(
        name=f"lb{number + 1}",
        domain=b.domain or b.machine,
        health=Health.UP if b.up else Health.UNKNOWN if b.silent else Health.DOWN,
        writable=b.writable if b.up else None,
        pools=(Backend(name="app"), Backend(name="web")) if b.up else (),
        failover=_failover(f"lb{number + 1}", b) if b.vrrp else None,
        age_s=NOW_S if b.lately else OLD_S,
    )


def _failover(name: str, b: B) -> FailoverStatus:
    if b.silent:
        return FailoverStatus(node=name, state=ServiceState.UNKNOWN, addresses=(VIRTUAL_ADDRESS,), reason="no answer")
    if b.vrrp == "off":
        return FailoverStatus(
            node=name, state=ServiceState.STOPPED, starts_at_boot=False, addresses=(VIRTUAL_ADDRESS,), age_s=NOW_S
        )
    return FailoverStatus(
        node=name,
        state=ServiceState.RUNNING,
        addresses=(VIRTUAL_ADDRESS,),
        held_addresses=(VIRTUAL_ADDRESS,) if b.vrrp == "holder" else (),
        routers=(DEFAULT_VIRTUAL_ROUTER,),
        age_s=NOW_S,
    )


@lru_cache(maxsize=4096)
def _server(number: int, s: S, answering: frozenset[str]) -> AppServer:
    name = server_name(number)
    return AppServer(
        name=name,
        address=f"{name}:8080",
        domain=s.domain or s.machine,
        health=Health(s.says),
        age_s=NOW_S if s.lately else OLD_S,
        entries=tuple(_pool(name, place, known=place.balancer in answering, failing=s.failing) for place in s.places),
    )


def _pool(name: str, place: Place, *, known: bool, failing: bool) -> PoolMember:
    has_errors = known and failing and gets_clients(place)
    return PoolMember(
        balancer=place.balancer,
        backend=place.backend,
        server=name,
        admin=Admin(place.admin),
        check=Health(place.check) if known else Health.UNKNOWN,
        check_says="",
        weight=place.weight,
        address=f"{name}:8080",
        sessions=int(place.busy),
        queue=0,
        sticky=place.sticky,
        stopping=place.stopping,
        backup=place.backup,
        fault=Fault.ERRORS if has_errors else None,
        traffic=Traffic(failed=20, window_s=5.0) if has_errors else None,
        known=known,
    )
