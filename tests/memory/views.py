"""The observations of a simulated cluster, of the same types as for a real one."""

from msgspec.structs import replace

from console import api

from .member_files import GIB
from .members import DATA_BYTES, OPLOG_BEGINS_AT, OPLOG_WINDOW_S, to_member_address
from .world import DISABLED_MARK, SERVER_OPTIONS, STICKY_BY_BACKEND, BackendServerKey, Balancer, World, parse_weight

DRAIN_UNSUPPORTED_REASON = "drain is not supported"
HEALTH_REASONS = {
    api.Health.UP: api.NO_REASON,
    api.Health.DOWN: api.Reason("connection refused", api.ReasonCode.CONNECTION_REFUSED),
    api.Health.UNKNOWN: api.describe_timeout(2),
}
CHECK_RESULTS = {
    api.Health.UP: "L7OK/200 in 3 ms",
    api.Health.DOWN: "L4CON in 0 ms",
    api.Health.UNKNOWN: "L4TOUT in 2001 ms",
}


def make_health_view(world: World, server: str) -> api.HealthView:
    health, reason = _get_health(world, server)
    latency_ms = world.check_latency_ms.get(server, 3.0)
    return api.HealthView(
        server=server,
        health=health,
        reason=reason,
        latency_ms=latency_ms if health is api.Health.UP else None,
        database=api.Health.UP if health is api.Health.UP else None,
    )


def make_balancer_view(world: World, name: str) -> api.BalancerView:
    if name in world.silent_hosts:
        return api.BalancerView(balancer=name, health=api.Health.UNKNOWN, reason=api.describe_timeout(5))
    health, reason = _get_health(world, name)
    balancer = world.balancers[name]
    pools = tuple(_make_backend(balancer, backend) for backend in STICKY_BY_BACKEND)
    if health is not api.Health.UP:
        return api.BalancerView(
            balancer=name, health=health, reason=reason, pools=pools if health is api.Health.DOWN else ()
        )
    return api.BalancerView(
        balancer=name,
        health=api.Health.UP,
        version="memory",
        process_id=balancer.process_id,
        writable=True,
        backends=tuple(STICKY_BY_BACKEND),
        pools=pools,
        servers=tuple(_make_pool_member(world, name, balancer, entry) for entry in balancer.admin_states),
    )


def make_member_view(world: World, name: str) -> api.MemberView:
    """How one member sees itself and the others."""
    address = to_member_address(name)
    health, reason = _get_health(world, name)
    if health is not api.Health.UP:
        unreachable = api.Member(name="", address=address, health=health, reason=reason)
        return api.MemberView(address=address, itself=unreachable)
    if name not in world.members:
        removed = api.Member(name="", address=address, health=health, state=api.MemberState.REMOVED, process_id=name)
        return api.MemberView(address=address, itself=removed)
    is_primary = name == world.primary
    primary = to_member_address(world.primary) if world.primary else None
    return api.MemberView(
        address=address,
        itself=api.Member(
            name="",
            address=address,
            state=_get_state(world, name),
            health=api.Health.UP,
            writable=is_primary,
            believes_primary=primary,
            term=world.term,
            version=world.files[name].version,
            compatibility=world.compatibility_version,
            config_version=world.config_version,
            progress=world.get_sync_progress(name),
            oplog_window_s=OPLOG_WINDOW_S,
            oplog_begins_at=OPLOG_BEGINS_AT,
            oplog_full_s=86_400.0,
            data_bytes=DATA_BYTES,
            copy_size=api.CopySize(stored_bytes=GIB, index_bytes=GIB // 4, oplog_bytes=GIB),
            cache_bytes=cache.size_bytes if (cache := world.files[name].cache) else None,
            disk_bytes=world.files[name].disk.usable_bytes,
            disk_used_bytes=world.files[name].disk.used_bytes,
            lag_s=_get_lag_s(world, name),
            sync_source=None if is_primary else primary,
            election_at=world.elected_at if is_primary else None,
            process_id=name,
            too_stale=name in world.stale_members,
            backup_lock=name in world.backup_locked_members,
            index_builds=world.index_builds,
        ),
        set_name="rs0",
        peers=tuple(_make_peer_view(world, peer) for peer in world.members),
        config=world.config,
        config_version=world.config_version,
        operable=True,
        access_control=True,
        facts=api.ReplicaSetFacts(commit_wait_s=world.majority_commit_wait_s if is_primary else None),
        write_concern=api.WriteConcern(w=world.write_concern or "majority", explicit=bool(world.write_concern)),
    )


def make_spare_view(world: World, name: str) -> api.SpareView:
    """The observation of a spare member; a removed member is a former one."""
    health, reason = _get_health(world, name)
    if name in world.members:
        health = api.Health.UNKNOWN
        reason = api.Reason("already a member of the replica set")
    return api.SpareView(itself=replace(world.spares[name], health=health, reason=reason))


def _get_health(world: World, name: str) -> tuple[api.Health, api.Reason]:
    health = world.health.get(name, api.Health.UP)
    return health, HEALTH_REASONS[health]


def _make_backend(balancer: Balancer, backend: str) -> api.Backend:
    lines = {server: line for (name, server), line in balancer.config_lines.items() if name == backend}
    missing = tuple(server for server in lines if (backend, server) not in balancer.admin_states)
    maint_only = balancer.supports_only_maint
    refusal = "changes are always written to the configuration" if maint_only else balancer.config_read_only_reason
    return api.Backend(
        name=backend,
        refuses_servers=balancer.refusal_reason_by_backend.get(backend, ""),
        refuses_weights=balancer.refusal_reason_by_backend.get(backend, ""),
        refuses_drain=DRAIN_UNSUPPORTED_REASON if maint_only else "",
        checks=not maint_only,
        lasts=maint_only,
        options=SERVER_OPTIONS,
        line=f"server {{server}} {{address}} {SERVER_OPTIONS} weight {{weight}}",
        refuses_lines=api.classify(refusal),
        written=tuple(make_line_variants(server, line) for server, line in lines.items()),
        missing=() if maint_only else missing,
    )


def make_line_variants(server: str, line: str) -> api.WrittenLine:
    ready = line.removesuffix(DISABLED_MARK).removesuffix(" disabled")
    template = line.replace(f" weight {parse_weight(line)}", " weight {weight}")
    return api.WrittenLine(
        server=server,
        line=line,
        ready=ready,
        maint=f"{ready} disabled{DISABLED_MARK}" if line == ready else line,
        weighed=template,
        address=line.split()[2],
        is_disabled_by_hand=line.endswith(" disabled"),
    )


def _make_pool_member(world: World, name: str, balancer: Balancer, entry: BackendServerKey) -> api.PoolMember:
    backend, server = entry
    health = world.health.get(server, api.Health.UP)
    admin = balancer.admin_states[entry]
    line = balancer.config_lines.get(entry)
    written_weight = parse_weight(line) if line else None
    maint_only = balancer.supports_only_maint
    checked = entry in balancer.health_checked_servers and not maint_only
    # A server in maintenance is not checked, and a check has no third result.
    check = api.Health.UP if health is api.Health.UP else api.Health.DOWN
    failed = 7 if server in balancer.servers_failing_requests and admin is api.Admin.READY else 0
    pool_member = api.PoolMember(
        balancer=name,
        backend=backend,
        server=server,
        admin=admin,
        check=api.Health.UNKNOWN if admin is api.Admin.MAINT or not checked else check,
        check_says=CHECK_RESULTS[health],
        weight=balancer.weights[entry],
        sessions=None if maint_only else balancer.sessions[entry],
        queue=0,
        requests=None if maint_only else 120 + balancer.requests[entry],
        errors=None if maint_only else balancer.errors[entry] + failed,
        address=balancer.addresses[entry],
        sticky=STICKY_BY_BACKEND[backend],
        checked=checked,
        check_reads_body=True,
        dynamic=entry not in balancer.config_lines and not maint_only,
        written_weight=balancer.weights[entry] if maint_only else written_weight,
        options=SERVER_OPTIONS,
    )
    return replace(pool_member, **balancer.pool_member_overrides.get(entry, {}))


def _make_peer_view(world: World, name: str) -> api.PeerView:
    up = world.is_up(name)
    return api.PeerView(
        address=to_member_address(name),
        state=_get_state(world, name),
        health=api.Health.UP if up else api.Health.DOWN,
        heartbeat_age_s=0.5,
        lag_s=_get_lag_s(world, name) if up else None,
    )


def _get_state(world: World, name: str) -> api.MemberState:
    if not world.is_up(name):
        return api.MemberState.DOWN
    if name in world.syncing_members:
        return api.MemberState.STARTUP2
    if name in world.stale_members:
        return api.MemberState.RECOVERING
    config = world.find_config(name)
    if config and config.arbiter:
        return api.MemberState.ARBITER
    return api.MemberState.PRIMARY if name == world.primary else api.MemberState.SECONDARY


def _get_lag_s(world: World, name: str) -> float:
    return 0.0 if name == world.primary else world.lag_s.get(name, 0.0)
