"""The observations of a world, of the same types as for a real cluster."""

from msgspec.structs import replace

from console import api

from .members import address_of
from .world import BACKENDS, OPTIONS, Balancer, Place, World, weight_in

GIB = 2**30
NO_DRAIN = "drain is not supported"
REASONS = {
    api.Health.UP: "",
    api.Health.DOWN: api.Reason("connection refused", api.ReasonCode.CONNECTION_REFUSED),
    api.Health.UNKNOWN: api.describe_timeout(2),
}
CHECKS = {api.Health.UP: "L7OK/200 in 3 ms", api.Health.DOWN: "L4CON in 0 ms", api.Health.UNKNOWN: "L4TOUT in 2001 ms"}


def health_view(world: World, server: str) -> api.HealthView:
    """The health answer of an application server."""
    health, reason = _seen(world, server)
    latency_ms = world.latency_ms.get(server, 3.0)
    return api.HealthView(
        server=server,
        health=health,
        reason=reason,
        latency_ms=latency_ms if health is api.Health.UP else None,
        database=api.Health.UP if health is api.Health.UP else None,
    )


def balancer_view(world: World, name: str) -> api.BalancerView:
    """The observation of one load balancer."""
    health, reason = _seen(world, name)
    if health is not api.Health.UP:
        return api.BalancerView(balancer=name, health=health, reason=reason)
    balancer = world.balancers[name]
    return api.BalancerView(
        balancer=name,
        health=api.Health.UP,
        version="memory",
        process_id=balancer.process_id,
        writable=True,
        backends=tuple(BACKENDS),
        pools=tuple(_pool(balancer, backend) for backend in BACKENDS),
        servers=tuple(_pool_member(world, name, balancer, place) for place in balancer.admins),
    )


def member_view(world: World, name: str) -> api.MemberView:
    """How one member sees itself and the others."""
    address = address_of(name)
    health, reason = _seen(world, name)
    if health is not api.Health.UP:
        return api.MemberView(
            address=address, itself=api.Member(name="", address=address, health=health, reason=reason)
        )
    if name not in world.members:
        outside = api.Member(name="", address=address, health=health, state=api.MemberState.REMOVED, process_id=name)
        return api.MemberView(address=address, itself=outside)
    leads, primary = name == world.primary, address_of(world.primary) if world.primary else None
    return api.MemberView(
        address=address,
        itself=api.Member(
            name="",
            address=address,
            state=_state(world, name),
            health=api.Health.UP,
            writable=leads,
            believes_primary=primary,
            term=world.term,
            version="memory",
            compatibility="memory",
            config_version=world.config_version,
            progress=api.SyncProgress(copied_bytes=GIB, total_bytes=2 * GIB) if name in world.syncing else None,
            oplog_window_s=86_400.0,
            oplog_full_s=86_400.0,
            data_bytes=2 * GIB,
            lag_s=_lag_s(world, name),
            sync_source=None if leads else primary,
            election_at=world.elected_at if leads else None,
            process_id=name,
            too_stale=name in world.stale,
            backup_lock=name in world.locked,
            index_builds=world.index_builds,
        ),
        set_name="rs0",
        peers=tuple(_peer(world, peer) for peer in world.members),
        config=world.config,
        config_version=world.config_version,
        operable=True,
        access_control=True,
        facts=api.SetFacts(commit_wait_s=world.commit_wait_s if leads else None),
        write_concern=api.WriteConcern(w=world.write_concern or "majority", explicit=bool(world.write_concern)),
    )


def host_view(node: str, boot_id: str) -> api.HostView:
    """CPUs, memory and load of a host."""
    return api.HostView(
        node=node,
        health=api.Health.UP,
        cpus=4,
        memory_bytes=8 * GIB,
        memory_used_bytes=2 * GIB,
        disk_bytes=100 * GIB,
        disk_used_bytes=20 * GIB,
        load1=0.2,
        boot_id=boot_id,
    )


def spare_view(world: World, name: str) -> api.SpareView:
    """The observation of a spare member; a removed member is a former one."""
    health, reason = _seen(world, name)
    spare = world.spares[name]
    if name in world.members:
        return api.SpareView(
            itself=replace(spare, health=api.Health.UNKNOWN, reason="already a member of the replica set")
        )
    return api.SpareView(itself=replace(spare, health=health, reason=reason))


def _seen(world: World, name: str) -> tuple[api.Health, str]:
    health = world.health.get(name, api.Health.UP)
    return health, REASONS[health]


def _pool(balancer: Balancer, backend: str) -> api.Backend:
    return api.Backend(
        name=backend,
        refuses_servers=balancer.refuses_in.get(backend, ""),
        refuses_weights=balancer.refuses_in.get(backend, ""),
        refuses_drain=NO_DRAIN if balancer.bare else "",
        checks=not balancer.bare,
        lasts=balancer.bare,
        options=OPTIONS,
        line=f"server {{server}} {{address}} {OPTIONS} weight {{weight}}",
        refuses_lines="changes are always written to the configuration" if balancer.bare else balancer.refuses_lines,
        written=tuple(_written(server, line) for (name, server), line in balancer.lines.items() if name == backend),
        missing=tuple(
            s for b, s in balancer.lines if b == backend and (b, s) not in balancer.admins and not balancer.bare
        ),
    )


def _written(server: str, line: str) -> api.WrittenLine:
    ready = line.removesuffix(" disabled")
    weighed = line.replace(f" weight {weight_in(line)}", " weight {weight}")
    return api.WrittenLine(server=server, line=line, ready=ready, maint=f"{ready} disabled", weighed=weighed)


def _pool_member(world: World, name: str, balancer: Balancer, place: Place) -> api.PoolMember:
    backend, server = place
    health, admin = world.health.get(server, api.Health.UP), balancer.admins[place]
    # A server in maintenance is not checked, and a check has no third result.
    line = balancer.lines.get(place)
    bare, checked = balancer.bare, place in balancer.checking and not balancer.bare
    check = api.Health.UP if health is api.Health.UP else api.Health.DOWN
    failed = 7 if server in balancer.failing and admin is api.Admin.READY else 0
    return api.PoolMember(
        balancer=name,
        backend=backend,
        server=server,
        admin=admin,
        check=api.Health.UNKNOWN if admin is api.Admin.MAINT or not checked else check,
        check_says=CHECKS[health],
        weight=balancer.weights[place],
        sessions=None if bare else balancer.sessions[place],
        queue=0,
        requests=None if bare else 120 + balancer.requests[place],
        errors=None if bare else balancer.errors[place] + failed,
        address=balancer.addresses[place],
        sticky=BACKENDS[backend],
        checked=checked,
        check_reads_body=True,
        dynamic=place not in balancer.lines and not bare,
        written_weight=balancer.weights[place] if bare else weight_in(line) if line else None,
        options=OPTIONS,
    )


def _peer(world: World, name: str) -> api.PeerView:
    up = world.up(name)
    return api.PeerView(
        address=address_of(name),
        state=_state(world, name),
        health=api.Health.UP if up else api.Health.DOWN,
        heartbeat_age_s=0.5,
        lag_s=_lag_s(world, name) if up else None,
    )


def _state(world: World, name: str) -> api.MemberState:
    if not world.up(name):
        return api.MemberState.DOWN
    if name in world.syncing:
        return api.MemberState.STARTUP2
    if name in world.stale:
        return api.MemberState.RECOVERING
    line = world.line(name)
    if line and line.arbiter:
        return api.MemberState.ARBITER
    return api.MemberState.PRIMARY if name == world.primary else api.MemberState.SECONDARY


def _lag_s(world: World, name: str) -> float:
    return 0.0 if name == world.primary else world.lag_s.get(name, 0.0)
