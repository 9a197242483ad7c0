"""Complete snapshots for tests: a healthy cluster with three tiers, and variations of it."""

from copy import replace
from datetime import UTC, datetime, timedelta
from typing import Any

from console.cluster.merging.observation_store import assess_snapshot
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Backend,
    Balancer,
    BalancerFacts,
    CopySize,
    Fault,
    Health,
    Hold,
    Lease,
    Member,
    MemberState,
    Node,
    PeerView,
    PoolMember,
    ReplicaSet,
    ReplicaSetFacts,
    Route,
    ServiceState,
    Size,
    Snapshot,
    SpareMember,
    Traffic,
    WrittenLine,
)
from console.cluster.snapshot.database_access import AccessQuery
from console.cluster.snapshot.disk import DataDiskUsage
from console.cluster.snapshot.inspection import StopFacts, Verification
from console.cluster.snapshot.questions import (
    AccessQuestion,
    HostTest,
    Inspection,
    InspectionRequest,
    InspectionTopic,
    LongWritesQuestion,
    MemberClientsQuestion,
    NewMemberQuestion,
    NewServerQuestion,
)

AT = datetime(2026, 11, 23, 3, 0, tzinfo=UTC)
BACKENDS = ("app", "web")
LINE_TEMPLATE = "server {server} {address} check weight {weight}"
GIB = 2**30
OPLOG_BEGINS_AT = datetime(2026, 1, 1, tzinfo=UTC)
HOUR = timedelta(hours=1)


def calm() -> Snapshot:
    """Three application servers, two balancers with two backends each, three members, no findings."""
    members = tuple(_member(number, primary=1) for number in (1, 2, 3))
    return assess_snapshot(
        Snapshot(
            cluster="passwork-prod",
            environment="production",
            at=AT,
            app_servers=tuple(_app_server(number) for number in (1, 2, 3)),
            balancers=(_balancer(1), _balancer(2)),
            replica_set=_replica_set(*members, term=7),
            nodes=tuple(_node(role, number) for role in ("app", "balancer", "member") for number in _numbers(role)),
        )
    )


def primary_lost() -> Snapshot:
    """db1 was Primary and is down; there is no new Primary yet."""
    db1, *others = calm().replica_set.members
    down = PeerView(
        address=db1.address, state=MemberState.DOWN, health=Health.DOWN, says="Connection refused", heartbeat_age_s=0.8
    )
    dead = Member(
        name=db1.name,
        address=db1.address,
        domain=db1.domain,
        state=MemberState.DOWN,
        health=Health.DOWN,
        reason="connection refused",
        votes=1,
        priority=1.0,
        seen_by=tuple((other.name, down) for other in others),
        age_s=0.4,
    )
    left = tuple(
        replace(other, believes_primary=None, sync_source=None, seen_by=tuple(_without(other, db1.name)))
        for other in others
    )
    return with_members(calm(), dead, *left)


def failing(*servers: str) -> Snapshot:
    """These servers answer every request with an error, and pass their health checks."""
    snapshot = calm()
    for name in servers:
        snapshot = with_pools(
            snapshot, name, backend="app", fault=Fault.ERRORS, traffic=Traffic(failed=200, window_s=5.0)
        )
    for name in ("lb1", "lb2"):
        snapshot = with_balancer(snapshot, name, facts=_facts(failed=200 * len(servers)))
    return snapshot


def with_frontend(snapshot: Snapshot, *balancers: str, **changes: Any) -> Snapshot:
    """The snapshot with other values of the frontend of these load balancers, whose backends get no requests."""
    facts = BalancerFacts(frontends=(Route(name="https", **changes),), backends=(Route(name="app"),))
    for name in balancers:
        snapshot = with_balancer(snapshot, name, facts=facts)
    return snapshot


def draining(server: str = "app2") -> Snapshot:
    """One server is draining on every balancer; some pinned clients still have sessions."""
    return with_pools(calm(), server, admin=Admin.DRAIN, sessions=2)


def with_spares(snapshot: Snapshot) -> Snapshot:
    """As above, with a spare application server, a spare member and a hold on app2."""
    since = AT - timedelta(minutes=42)
    hold = Hold(
        target="app2", admin=Admin.DRAIN, owner="ann@bastion1", reason="kernel update", since=since, until=AT + HOUR
    )
    lease = Lease(
        owner="bob@bastion2", run="0badcafe", says="Drain app2, step 2", reason="kernel", fence=7, left_s=52.0
    )
    return replace(
        snapshot,
        spare_servers=(replace(_app_server(4), entries=()),),
        spare_members=(
            SpareMember(
                name="db4",
                address="db4:27017",
                domain="rack-d",
                health=Health.UP,
                awaits_config=True,
                version="6.0.5",
                compatibility="6.0",
                clock_skew_s=0.0,
                empty=True,
                databases=(),
                reached_by=(("db1", True), ("db2", True), ("db3", False)),
                age_s=0.4,
            ),
        ),
        holds=(hold,),
        lease=lease,
    )


def unknown() -> Snapshot:
    """A configured cluster in which no source has answered for longer than the limit."""
    was, reason = calm(), "last seen 42 s ago"
    lost: dict[str, Any] = {"health": Health.UNKNOWN, "reason": reason, "age_s": 42.0}
    return assess_snapshot(
        replace(
            was,
            app_servers=tuple(
                replace(
                    server,
                    **lost,
                    latency_ms=None,
                    database_health=Health.UNKNOWN,
                    entries=tuple(
                        replace(pool, check=Health.UNKNOWN, check_says=reason, known=False) for pool in server.entries
                    ),
                )
                for server in was.app_servers
            ),
            balancers=tuple(
                replace(balancer, **lost, writable=None, facts=BalancerFacts()) for balancer in was.balancers
            ),
            replica_set=replace(
                was.replica_set,
                has_operator_privileges=None,
                members=tuple(
                    Member(name=m.name, address=m.address, domain=m.domain, votes=1, priority=1.0, **lost)
                    for m in was.replica_set.members
                ),
            ),
            nodes=tuple(
                Node(name=node.name, address=node.address, roles=node.roles, domain=node.domain, **lost)
                for node in was.nodes
            ),
        )
    )


def begun() -> Snapshot:
    """A console that was just opened: nothing has been read yet."""
    lost: dict[str, Any] = {"health": Health.UNKNOWN, "reason": "not read yet", "age_s": None}
    was = unknown()
    lb: dict[str, Any] = {**lost, "version": "", "uptime_s": None, "pools": ()}
    return assess_snapshot(
        replace(
            was,
            app_servers=tuple(replace(server, **lost, database_health=None, entries=()) for server in was.app_servers),
            balancers=tuple(replace(balancer, **lb) for balancer in was.balancers),
            replica_set=ReplicaSet(),
            nodes=tuple(replace(node, **lost) for node in was.nodes),
        )
    )


def empty() -> Snapshot:
    """A cluster file that contains only a name."""
    return assess_snapshot(Snapshot(cluster="passwork-prod", environment="production", at=AT))


def large(app_servers: int = 200) -> Snapshot:
    """The healthy cluster with many application servers."""
    numbers = range(1, app_servers + 1)
    was = calm()
    return assess_snapshot(
        replace(
            was,
            app_servers=tuple(_app_server(number) for number in numbers),
            balancers=(_balancer(1, app_servers), _balancer(2, app_servers)),
            nodes=(
                *(_node("app", number) for number in numbers),
                *(node for node in was.nodes if "app" not in node.roles),
            ),
        )
    )


def with_spare_server(snapshot: Snapshot, **changes: Any) -> Snapshot:
    """The snapshot with app4, healthy and in no pool."""
    spare = replace(_app_server(4), entries=(), **changes)
    node = replace(_node("app", 4), is_spare=True)
    return assess_snapshot(replace(snapshot, spare_servers=(spare,), nodes=(*snapshot.nodes, node)))


def with_backend(snapshot: Snapshot, balancer: str, backend: str, /, **changes: Any) -> Snapshot:
    """The snapshot with other abilities of one backend of one balancer."""
    found = snapshot.find_balancer(balancer)
    assert found
    pools = tuple(replace(pool, **changes) if pool.name == backend else pool for pool in found.pools)
    return with_balancer(snapshot, balancer, pools=pools)


def without_server(snapshot: Snapshot, name: str) -> Snapshot:
    servers = tuple(server for server in snapshot.app_servers if server.name != name)
    return replace(snapshot, app_servers=servers, findings=())


def with_server(snapshot: Snapshot, name: str, /, **changes: Any) -> Snapshot:
    """The snapshot with other values of one application server."""
    servers = tuple(replace(s, **changes) if s.name == name else s for s in snapshot.app_servers)
    return assess_snapshot(replace(snapshot, app_servers=servers))


def with_pools(snapshot: Snapshot, name: str, /, balancer: str = "", backend: str = "", **changes: Any) -> Snapshot:
    """The snapshot with other values of one server's pool entries, in one backend of one balancer or in all."""
    server = snapshot.find_app_server(name)
    assert server
    entries = tuple(
        replace(pool, **changes) if balancer in ("", pool.balancer) and backend in ("", pool.backend) else pool
        for pool in server.entries
    )
    return with_server(snapshot, name, entries=entries)


def with_balancer(snapshot: Snapshot, name: str, /, **changes: Any) -> Snapshot:
    """The snapshot with other values of one balancer."""
    balancers = tuple(replace(b, **changes) if b.name == name else b for b in snapshot.balancers)
    return assess_snapshot(replace(snapshot, balancers=balancers))


def with_member(snapshot: Snapshot, name: str, /, **changes: Any) -> Snapshot:
    """The snapshot with other values of one member."""
    members = (replace(m, **changes) if m.name == name else m for m in snapshot.replica_set.members)
    return with_members(snapshot, *members)


def with_members(snapshot: Snapshot, *members: Member) -> Snapshot:
    """The snapshot with other members; votes and majority are adapted."""
    return assess_snapshot(replace(snapshot, replica_set=_replica_set(*members, term=snapshot.replica_set.term)))


def with_spare(snapshot: Snapshot, /, **changes: Any) -> Snapshot:
    """The snapshot with the suitable spare member db4, except for these values."""
    spare = SpareMember(
        name="db4",
        address="10.0.2.14:27017",
        domain="rack-a",
        health=Health.UP,
        awaits_config=True,
        version="6.0.5",
        compatibility="6.0",
        clock_skew_s=0.01,
        process_id="655f00000000000000000004",
        empty=True,
        databases=(),
        former=False,
        reached_by=tuple((member.name, True) for member in snapshot.replica_set.members),
        age_s=0.5,
    )
    disk = DataDiskUsage(path="/var/lib/mongodb", used_bytes=GIB, free_bytes=99 * GIB)
    node = Node(name="db4", address="10.0.2.14", roles=("member",), health=Health.UP, is_spare=True, data_disk=disk)
    nodes = snapshot.nodes if snapshot.find_node("db4") else (*snapshot.nodes, node)
    return replace(snapshot, nodes=nodes, spare_members=(replace(spare, **changes),))


def with_node(snapshot: Snapshot, name: str, /, **changes: Any) -> Snapshot:
    """The snapshot with other values of one node."""
    nodes = tuple(replace(n, **changes) if n.name == name else n for n in snapshot.nodes)
    return assess_snapshot(replace(snapshot, nodes=nodes))


def _numbers(role: str) -> tuple[int, ...]:
    return (1, 2) if role == "balancer" else (1, 2, 3)


def _domain(number: int) -> str:
    return f"rack-{'abc'[(number - 1) % 3]}"


def _app_server(number: int) -> AppServer:
    name, address = f"app{number}", f"10.0.1.{10 + number}"
    return AppServer(
        name=name,
        address=address,
        domain=_domain(number),
        health=Health.UP,
        latency_ms=4.0 + number % 5,
        age_s=0.4,
        database_health=Health.UP,
        entries=tuple(
            PoolMember(
                balancer=balancer,
                backend=backend,
                server=name,
                admin=Admin.READY,
                check=Health.UP,
                check_says="L7OK/200 in 3 ms",
                weight=100,
                sessions=5 + number % 4,
                traffic=Traffic(timed=1, total_response_ms=4.0 + number % 5),
                queue=0,
                address=f"{address}:8080",
                sticky=backend == "web",
                check_reads_body=True,
                dynamic=False,
                written_weight=100,
                options="check inter 2s",
                requests=1200,
                changed_s=86_400,
            )
            for balancer in ("lb1", "lb2")
            for backend in BACKENDS
        ),
    )


def _line(number: int) -> WrittenLine:
    name = f"app{number}"
    address = f"10.0.1.{10 + number}:8080"
    weighed = LINE_TEMPLATE.format(server=name, address=address, weight="{weight}")
    line = weighed.format(weight=100)
    return WrittenLine(server=name, line=line, ready=line, maint=f"{line} disabled", weighed=weighed, address=address)


def _balancer(number: int, server_count: int = 3) -> Balancer:
    lines = tuple(map(_line, range(1, server_count + 1)))
    return Balancer(
        name=f"lb{number}",
        plugin="haproxy",
        address=f"10.0.0.{10 + number}",
        domain=_domain(number),
        health=Health.UP,
        version="2.8.5",
        uptime_s=86_400,
        process_id=4000 + number,
        writable=True,
        backend_names=BACKENDS,
        pools=tuple(
            Backend(name=name, options="check inter 2s", line=LINE_TEMPLATE, refuses_lines="", written=lines)
            for name in BACKENDS
        ),
        facts=_facts(),
        age_s=0.3,
    )


def _facts(failed: int = 0) -> BalancerFacts:
    """A load balancer that has answered 600 requests in 5 s."""
    backend = Route(
        name="app",
        requests_s=120.0,
        errors_s=failed / 5,
        traffic=Traffic(
            succeeded=600 - failed,
            failed=failed,
            timed=1,
            total_response_ms=6.0,
            window_s=5.0,
            succeeded_per_s=(600 - failed) / 5,
        ),
        fault=Fault.ERRORS if failed else None,
    )
    return BalancerFacts(frontends=(replace(backend, name="https", sessions=42, limit=2000),), backends=(backend,))


def _member(number: int, primary: int) -> Member:
    leads = number == primary
    return Member(
        name=f"db{number}",
        address=f"10.0.2.{10 + number}:27017",
        domain=_domain(number),
        state=MemberState.PRIMARY if leads else MemberState.SECONDARY,
        health=Health.UP,
        votes=1,
        priority=1.0,
        lag_s=0.0,
        ping_ms=0.6,
        sync_source=None if leads else f"10.0.2.{10 + primary}:27017",
        version="6.0.5",
        term=7,
        config_version=3,
        believes_primary=f"10.0.2.{10 + primary}:27017",
        writable=leads,
        oplog_window_s=172_800.0,
        oplog_full_s=172_800.0,
        oplog_begins_at=OPLOG_BEGINS_AT,
        data_bytes=10 * GIB,
        copy_size=CopySize(stored_bytes=4 * GIB, index_bytes=GIB, oplog_bytes=2 * GIB),
        compatibility="6.0",
        options=(f"_id={number - 1}",),
        election_at=datetime(2026, 11, 20, 12, 30, tzinfo=UTC) if leads else None,
        process_id=f"655f0000000000000000000{number}",
        seen_by=tuple(
            (
                f"db{peer}",
                PeerView(
                    address=f"10.0.2.{10 + number}:27017",
                    state=MemberState.PRIMARY if leads else MemberState.SECONDARY,
                    health=Health.UP,
                    heartbeat_age_s=1.1,
                    lag_s=0.0,
                ),
            )
            for peer in (1, 2, 3)
            if peer != number
        ),
        age_s=0.2,
    )


def _replica_set(*members: Member, term: int | None) -> ReplicaSet:
    votes = sum(member.voting for member in members)
    return ReplicaSet(
        facts=ReplicaSetFacts(commit_wait_s=0.0),
        name="rs0",
        term=term,
        config_version=3,
        votes=votes,
        majority=votes // 2 + 1,
        members=members,
        has_operator_privileges=True,
    )


def _node(role: str, number: int) -> Node:
    subnet, prefix = {"app": (1, "app"), "balancer": (0, "lb"), "member": (2, "db")}[role]
    return Node(
        name=f"{prefix}{number}",
        address=f"10.0.{subnet}.{10 + number}",
        roles=(role,),
        domain=_domain(number),
        cpus=8,
        memory_bytes=16 * GIB,
        memory_used_bytes=6 * GIB,
        disk_bytes=200 * GIB,
        disk_used_bytes=60 * GIB,
        load1=0.7,
        health=Health.UP,
        has_service=True,
        service_state=ServiceState.RUNNING,
        service_state_age_s=4.0,
        has_size_config=True,
        size=Size(cpus=8.0, memory_bytes=16 * GIB, **({"cache_bytes": 7 * GIB} if role == "member" else {})),
        size_reading_age_s=4.0,
        service_memory_bytes=6 * GIB,
        age_s=4.0,
    )


def _without(member: Member, peer: str) -> list[tuple[str, PeerView]]:
    return [(name, view) for name, view in member.seen_by if name != peer]


def crowd() -> Snapshot:
    """Many application servers, of which one is down and one is drained."""
    return with_pools(
        with_server(large(), "app48", health=Health.DOWN, reason="connection refused"), "app98", admin=Admin.DRAIN
    )


def with_verified_services(snapshot: Snapshot) -> Snapshot:
    """The tests before a stop have passed for every node, and the other tests on hosts had nothing to test."""
    facts = StopFacts(process=Verification(True, "run by its service"), configuration=Verification(True, "valid"))
    requests = (InspectionRequest(InspectionTopic.STOP, node.name) for node in snapshot.nodes)
    passed = (Inspection(request=request, answer=facts, age_s=0.5) for request in requests)
    tiers = snapshot.nodes, snapshot.balancers, snapshot.app_servers, snapshot.spare_servers, snapshot.spare_members
    names = dict.fromkeys(part.name for tier in tiers for part in tier)
    ended = (Inspection(request=InspectionRequest(InspectionTopic(test), name)) for test in HostTest for name in names)
    queries = [AccessQuery(stopped_node=name) for name in ("", *names)]
    queries += [AccessQuery(new_addresses=(spare.address,)) for spare in snapshot.spare_members]
    queries += [AccessQuery(new_server=name) for name in names]
    asked = (Inspection(request=AccessQuestion(query=query).request) for query in queries)
    joins = (Inspection(request=kind(n).request) for kind in (NewMemberQuestion, NewServerQuestion) for n in names)
    writes = (Inspection(request=LongWritesQuestion(m.address).request) for m in snapshot.replica_set.members)
    addresses = (member.address for member in snapshot.replica_set.members)
    clients = (Inspection(request=MemberClientsQuestion(node).request) for node in (*names, *addresses))
    return replace(snapshot, inspections=(*snapshot.inspections, *passed, *ended, *asked, *joins, *writes, *clients))
