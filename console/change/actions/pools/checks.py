"""The checks before the pools of the load balancers are changed."""

from collections.abc import Collection, Iterable, Iterator
from itertools import product

from msgspec.structs import replace

from console.base.values.freshness import (
    MAX_OBSERVATION_AGE_S,
    describe_age,
    describe_last_observation,
    get_reason,
    is_fresh,
)
from console.base.values.reason import ReasonCode, classify
from console.base.values.text import inflect, join_names
from console.change.operations.pools.fixes import (
    describe_access_fix,
    describe_connection_fix,
    suggest_more_capacity,
    suggest_repair,
)
from console.change.operations.pools.skipped_balancers import (
    find_down_balancers,
    find_unreachable_balancers,
    list_backend_servers,
)
from console.change.operations.pools.unreachable_balancers import warn_of_unreachable_balancer
from console.change.values.plan import Check, Plan
from console.cluster.replication.reachability import is_seen_up
from console.cluster.routing.serving import (
    BackendKey,
    ServerEntry,
    find_fault,
    group_by_backend,
    is_faulty_or_full,
    is_serving,
    list_standby_backups,
)
from console.cluster.site_model.failed_nodes import may_have_clients
from console.cluster.snapshot import Admin, AppServer, Balancer, Fault, Snapshot
from console.ports.capabilities import find_unsupported_reason
from console.ports.protocols.declaration import CAPABILITIES

NO_BALANCER_FIX = "repair a load balancer first, or the connection to it"
IMPAIRMENT_WORDS = {Fault.ERRORS: "fails requests", Fault.STALLED: "keeps requests waiting", None: "is saturated"}


def check_backends(snapshot: Snapshot, server: AppServer) -> tuple[Check, ...]:
    """Check that the server is in a backend, and that every load balancer is up and accepts changes."""
    if server.is_always_ready:
        return ()
    if server.has_flag:
        return (_check_flag(snapshot, server),)
    count = len({pool.backend for pool in server.entries})
    is_read = any(map(is_seen_up, snapshot.balancers))
    fix = f"run `add-server {server.name}` first"
    if any(balancer.has_free_slots for balancer in snapshot.balancers):
        fix = f"run `start {server.name}` if it is stopped; otherwise add it to DNS, or {fix}"
    present = Check(
        name=f"backends with {server.name}",
        ok=bool(server.entries),
        actual=str(count),
        expected="at least 1",
        fix=fix if is_read else NO_BALANCER_FIX,
    )
    return (present, *check_balancers(snapshot))


def _check_flag(snapshot: Snapshot, server: AppServer) -> Check:
    """Check that the server's flag was just read, and can be changed. The other servers' flags do not matter here."""
    entry = server.entries[0]
    balancer = snapshot.find_balancer(entry.balancer)
    is_read = entry.known and balancer is not None and is_seen_up(balancer)
    problem = entry.flag_problem
    if balancer and not is_seen_up(balancer):
        problem = describe_last_observation(balancer.health, balancer.age_s, balancer.reason)
    return Check(
        name=f"flag of {server.name}",
        ok=not problem,
        actual=problem or "can be set and removed",
        expected="can be set and removed",
        fix=describe_access_fix(server.name) if is_read else describe_connection_fix(server.name),
    ).mark_if_unanswered(problem)


def check_balancers(snapshot: Snapshot) -> Iterator[Check]:
    """Check that every load balancer is up, was seen recently, and accepts changes. A skipped one only warns."""
    down = find_down_balancers(snapshot)
    unreachable = find_unreachable_balancers(snapshot)
    for balancer in snapshot.balancers:
        name = balancer.name
        health = warn_of_unreachable_balancer(balancer) if balancer in unreachable else check_health(snapshot, balancer)
        if name in down:
            value = f"down, so it is not changed: {get_reason(balancer)}"
            health = replace(health, actual=value, expected="up", fix="", is_warning_only=True, skipped_balancer=name)
        yield health
        if health.ok:
            yield _check_writable(balancer)


def _check_writable(balancer: Balancer) -> Check:
    """Check that the load balancer accepts changes.

    Permissions cannot help against a fault of the files themselves, so such a reason brings its own fix.
    """
    reason = balancer.read_only_reason or "the socket is read-only"
    cause = classify(reason)
    problem = reason
    fix = "" if balancer.writable else describe_access_fix(balancer.name)
    if cause.code is ReasonCode.CONFIGURATION and cause.fix:
        problem = cause.problem
        fix = cause.fix
    return Check(
        name=f"{balancer.name} accepts changes",
        ok=balancer.writable is True,
        actual={True: "yes", False: f"no: {problem}", None: "unknown"}[balancer.writable],
        expected="yes",
        failure=f"it is unknown whether {balancer.name} accepts changes"
        if balancer.writable is None
        else f"{balancer.name} accepts no changes: {problem}",
        fix=fix,
    ).mark_if_unanswered(reason)


def check_health(snapshot: Snapshot, server: AppServer | Balancer) -> Check:
    """Check that this console saw it up recently: a server that is made ready gets traffic before its first check."""
    return Check(
        name=f"health of {server.name}",
        ok=is_seen_up(server),
        actual=describe_last_observation(server.health, server.age_s, server.reason),
        expected=f"up, seen within {MAX_OBSERVATION_AGE_S:g} s",
        fix="" if is_seen_up(server) else suggest_repair(snapshot, server),
    )


def check_capacity(snapshot: Snapshot, server: AppServer, admin: Admin = Admin.DRAIN) -> Check:
    """Check that every backend that would lose this server has another regular server in service, seen recently.

    Backups that work make this a warning. They may show only a maintenance page, so the plan is then unsafe.
    """
    known = group_by_backend(snapshot).items()
    pools = {key: pool for key, pool in known if any(s is server and may_have_clients(p, admin) for s, p in pool)}
    others = {key: [s for s, p in pool if s is not server and is_serving(s, p)] for key, pool in pools.items()}
    fewest = min((sum(is_fresh(s.age_s) for s in serving) for serving in others.values()), default=None)
    ignored = {f"{s.name} {describe_age(s.age_s)}" for pool in others.values() for s in pool if not is_fresh(s.age_s)}
    impaired = {key: [(s, p) for s, p in pool if p.serving and is_faulty_or_full(s, p)] for key, pool in pools.items()}
    impaired_others = [(s, p) for pool in impaired.values() for s, p in pool if s is not server]
    ignored |= {f"{s.name} {IMPAIRMENT_WORDS[find_fault(s, p)]}" for s, p in impaired_others}
    peers = {s.name: s for pool in pools.values() for s, _ in pool if s is not server}
    ignored |= {f"{name} gets no clients" for name, peer in peers.items() if peer.has_no_clients}
    # If all servers fail or are saturated, one must be the first to be repaired; the plan is then unsafe.
    sides = _list_side_backends(server, pools)
    is_possible = all(
        key in sides
        or any(is_fresh(s.age_s) for s in others[key])
        or (len(pool) > 1 and any(s is server for s, _ in pool))
        or _can_backups_take_over(snapshot, key, [pair for pair in pools[key] if pair[0] is not server])
        for key, pool in impaired.items()
    )
    emptied = {key: pools[key] for key, serving in others.items() if not serving}
    backups = _describe_backups(snapshot, server, emptied)
    unread = fewest is None and any(not pool.known for pool in server.entries)
    value = f"not needed, {server.name} is not in service" if fewest is None else str(fewest)
    value = backups or value + (f" (not counted: {join_names(ignored)})" if ignored else "")
    if sides:
        names = {backend for _, backend in sides}
        value = f"none in {join_names(names)}, which {inflect(len(names), 'stops', 'stop')} serving"
    lacking = (pools[key] for key, serving in others.items() if not any(is_fresh(s.age_s) for s in serving))
    candidates = [(other, entry) for pool in lacking for other, entry in pool if other is not server]
    is_enough = not unread and (fewest is None or fewest >= 1)
    fix = ""
    if not is_enough:
        fix = NO_BALANCER_FIX if unread else suggest_more_capacity(snapshot, candidates)
    return Check(
        name=f"other servers in service in every backend of {server.name}",
        ok=is_enough,
        is_warning_only=fewest == 0 and is_possible,
        actual="unknown" if unread else value,
        expected="at least 1",
        fix=fix,
    )


def _list_side_backends(server: AppServer, pools: dict[BackendKey, list[ServerEntry]]) -> set[BackendKey]:
    """Return the backends with only this server, if it has a backend with peers too. They must not block its patch."""
    alone = {key for key, pool in pools.items() if all(other is server for other, _ in pool)}
    with_peers = {balancer for balancer, _ in pools.keys() - alone}
    return {key for key in alone if key[0] in with_peers}


def _can_backups_take_over(snapshot: Snapshot, key: BackendKey, others: list[ServerEntry]) -> bool:
    """Whether the load balancer would use its backups, and each of those has just passed its own health check."""
    if any(entry.serving and not entry.backup for _, entry in others):
        return False
    backups = list_standby_backups(snapshot, key, others)
    return bool(backups) and all(is_seen_up(s) and not is_faulty_or_full(s, entry) for s, entry in backups)


def _describe_backups(snapshot: Snapshot, server: AppServer, pools: dict[BackendKey, list[ServerEntry]]) -> str | None:
    """The backup servers that would take over in these backends; None if a backend has none."""
    standbys = [
        list_standby_backups(snapshot, key, [pair for pair in pool if pair[0] is not server])
        for key, pool in pools.items()
    ]
    names = {backup.name for backups in standbys for backup, _ in backups}
    if not standbys or not all(standbys):
        return None
    return f"only backup {inflect(len(names), 'server', 'servers')} {join_names(names)}"


def check_capabilities(snapshot: Snapshot, plan: Plan, protocols: Iterable[type]) -> Iterator[Check]:
    """A failed check for each capability that a backend of the plan lacks; without steps, a backend of its target."""
    if snapshot.unmanaged_balancer:  # the action has refused what it cannot do, with its own way on
        return
    server = snapshot.find_app_server(plan.target)
    entries = list(list_backend_servers(plan.steps)) or (server.known_pool_entries if server else [])
    reloaded = {name for step in plan.steps for name in step.op.reloaded_balancers}
    backends = dict.fromkeys((entry.balancer, entry.backend) for entry in entries if entry.balancer not in reloaded)
    for protocol, (balancer, backend) in product(protocols, backends):
        pool = snapshot.find_backend(balancer, backend)
        if reason := find_unsupported_reason(pool, protocol):
            work = f"{CAPABILITIES[protocol].action_description} in {backend} without a reload"
            fix = f"make this change in the configuration of {balancer}, and reload it"
            if pool and pool.closed_line:
                fix += ", or let plans write that file; `watchkeeper config test` shows what they lack"
            is_unknown = reason.startswith("unknown")
            failure = (
                f"it is unknown whether {balancer} can {work}" if is_unknown else f"{balancer} cannot {work}: {reason}"
            )
            yield Check(
                name=f"{balancer} can {work}", ok=False, actual=reason, expected="yes", fix=fix, failure=failure
            )


def check_drains_are_kept(snapshot: Snapshot, name: str, balancers: Collection[str]) -> Iterator[Check]:
    """A failed check if the addition or deletion of this server on these load balancers would end another drain."""
    for other in (server for server in snapshot.app_servers if server.name != name):
        drained = (e for e in other.known_pool_entries if e.admin is Admin.DRAIN and e.balancer in balancers)
        if lost := [
            e for e in drained if (pool := snapshot.find_backend(e.balancer, e.backend)) and pool.forgets_drain
        ]:
            yield Check(
                name=f"drain of {other.name}",
                ok=False,
                actual=f"this change reloads {join_names(entry.balancer for entry in lost)}, which ends it",
                expected="kept",
                fix=f"run `maint {other.name}` or `ready {other.name}` first",
            )
