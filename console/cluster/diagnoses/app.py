"""Findings on application servers and their entries in the pools."""

from collections.abc import Iterator, Sequence

from console.cluster.analysis.serving import Entry, Where, pools_known, serves, serving_in, standby
from console.cluster.base.freshness import awaited, reason_of
from console.cluster.diagnoses.finding import Rank, Scope, critical, diagnosis, info, warning
from console.cluster.diagnoses.pools import places
from console.cluster.diagnoses.steps import (
    correct_health_path,
    restore_server,
    start_subject,
)
from console.cluster.service.visibility import is_silent
from console.cluster.snapshot import Admin, AppServer, Finding, Health, PoolMember, Snapshot
from console.cluster.text import count, form, grouped, join_names

SECTION = "Application servers and pools"


@diagnosis(
    "server-down",
    warning=Rank.REDUNDANCY + 110,
    info=Rank.NOTICE + 20,
    step="read the log of {subject}",
    preferred_steps=(correct_health_path, start_subject),
    advice="read the reason and its log (`l`)",
    scope=Scope.SERVER,
)
def server_down(snapshot: Snapshot) -> Iterator[Finding]:
    """Its own health check fails, or has failed three times within a minute; info while it is in maintenance."""
    for server in snapshot.app_servers:
        if _is_down(server):
            planned = bool(server.pools) and all(pool.admin is Admin.MAINT for pool in server.pools)
            says = f"{server.name} fails its own health check{' in maintenance' * planned}: {reason_of(server)}."
            yield (info if planned else warning)(server.name, says)


@diagnosis(
    "server-unknown",
    warning=Rank.REDUNDANCY + 120,
    step="check the network to {subject}",
    preferred_steps=(start_subject,),
    advice="check `[health]` in the cluster file, and the network",
    scope=Scope.SERVER,
    from_silence=True,
)
def server_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """Its own health check gives no answer."""
    for server in snapshot.app_servers:
        if server.health is Health.UNKNOWN and not awaited(server) and not _is_down(server):
            says = f"The health of {server.name} is unknown: {reason_of(server)}."
            yield warning(server.name, says)


@diagnosis(
    "all-servers-unknown",
    critical=Rank.OUTAGE + 69,
    step="check the network to the application servers",
    from_silence=True,
)
def all_servers_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """No application server answers the health check of this console."""
    servers = snapshot.app_servers
    if servers and all(map(is_silent, servers)):
        yield critical(snapshot.cluster, f"No application server can be read: {reason_of(servers[0])}.")


@diagnosis(
    "opinions-differ",
    warning=Rank.REDUNDANCY + 130,
    step="check the network from the load balancers to {subject}",
    preferred_steps=(correct_health_path,),
    advice="compare both checks; look for a network problem between the two",
    scope=Scope.SERVER,
)
def opinions_differ(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer's health check and the server's own check have different results."""
    for server in snapshot.app_servers:
        if differing := contradicting(server):
            state = str(differing[0].check).upper()
            own = "passes" if server.health is Health.UP else f"fails ({reason_of(server)})"
            says = f"{server.name} is {state} on {_balancers(differing)}, but its own health check {own}."
            yield warning(server.name, says)


def contradicting(server: AppServer) -> list[PoolMember]:
    """The entries whose check contradicts the server's own health check."""
    other = {Health.UP: Health.DOWN, Health.DOWN: Health.UP}.get(server.health)
    # No checks run in maintenance, so their last result is old.
    return [p for p in server.known_pools if p.checked and p.admin is not Admin.MAINT and p.check is other]


@diagnosis(
    "pool-split",
    warning=Rank.RISK + 50,
    advice="repeat the last action: `drain`, `maint` or `ready`",
    scope=Scope.SERVER,
)
def pool_split(snapshot: Snapshot) -> Iterator[Finding]:
    """The load balancers have it in different states."""
    for server in snapshot.app_servers:
        for backend in sorted({pool.backend for pool in server.known_pools}):
            admins = {pool.balancer: pool.admin for pool in server.known_pools if pool.backend == backend}
            if len(set(admins.values())) > 1:
                says = f"The state of {server.name} in {backend} differs between load balancers: {grouped(admins)}."
                taken_out = Admin.MAINT if Admin.MAINT in admins.values() else Admin.DRAIN
                yield warning(server.name, says, f"{taken_out} {server.name}")


@diagnosis("server-drained", info=Rank.WAITING + 20, advice="`ready SERVER` when the work is done", scope=Scope.SERVER)
def server_drained(snapshot: Snapshot) -> Iterator[Finding]:
    """It is out of service on all load balancers."""
    for server in snapshot.app_servers:
        pools = server.known_pools
        if pools and all(pool.admin is not Admin.READY for pool in pools):
            states = join_names({str(pool.admin) for pool in pools})
            left = (
                "unknown number of sessions left"
                if server.sessions is None
                else f"{count(server.sessions, 'session')} left"
            )
            says = f"{server.name} is out of service ({states}) on {_balancers(pools)}: {left}."
            yield info(server.name, says, f"ready {server.name}")


@diagnosis(
    "server-not-in-pool",
    warning=Rank.REDUNDANCY + 140,
    advice="`add-server SERVER`, or mark it `spare = true`",
    scope=Scope.SERVER,
)
def server_not_in_pool(snapshot: Snapshot) -> Iterator[Finding]:
    """A node with the role `app` is in no pool of a load balancer."""
    apps = identified(snapshot)
    answering = {balancer.name for balancer in snapshot.balancers if balancer.health is Health.UP}
    for server in snapshot.app_servers:
        missing = answering - {pool.balancer for pool in server.pools}
        if server.name in apps and missing:
            says = f"{server.name} is in no backend of {join_names(missing)}: it gets no traffic from there."
            yield warning(server.name, says, f"add-server {server.name}")


def identified(snapshot: Snapshot) -> set[str]:
    """The nodes with the role `app` whose entries in the pools are known."""
    return {node.name for node in snapshot.nodes if "app" in node.roles and not node.unclear}


@diagnosis(
    "no-serving-server",
    critical=Rank.OUTAGE + 50,
    step="read the logs of its servers",
    preferred_steps=(restore_server,),
    advice="`ready` a drained server, or repair one",
)
def no_serving_server(snapshot: Snapshot) -> Iterator[Finding]:
    """No server of a backend is in service: clients get errors."""
    for where, entries in _pools_with(0, snapshot):
        balancer, backend = where
        if not _may_be_served(entries) and not standby(snapshot, where, entries):
            says = f"No server of {backend} on {balancer} is in service (0 of {len(entries)}): clients get errors."
            yield critical(f"{balancer}/{backend}", says)


@diagnosis(
    "only-backup-serving",
    critical=Rank.OUTAGE + 60,
    step="read the logs of its regular servers",
    preferred_steps=(restore_server,),
    advice="`ready` a drained server, or repair one",
)
def only_backup_serving(snapshot: Snapshot) -> Iterator[Finding]:
    """Clients are sent to a backup server."""
    for where, entries in _pools_with(0, snapshot):
        balancer, backend = where
        backups = standby(snapshot, where, entries)
        if backups and not _may_be_served(entries):
            names, backup = join_names(server.name for server, _ in backups), form(len(backups), "backup", "backups")
            says = f"No regular server of {backend} on {balancer} is in service: clients are sent to {backup} {names}."
            yield critical(f"{balancer}/{backend}", says)


def _pools_with(serving: int, snapshot: Snapshot) -> Iterator[tuple[Where, Sequence[Entry]]]:
    """The backends in which so many servers are known to serve."""
    return ((where, pools_known(snapshot)[where]) for where, n in serving_in(snapshot).items() if n == serving)


def _may_be_served(entries: Sequence[Entry]) -> bool:
    # A server of unknown health that gets traffic may still answer: server-unknown reports it.
    return any(pool.serving and not pool.backup and server.health is not Health.DOWN for server, pool in entries)


@diagnosis(
    "last-serving-server",
    warning=Rank.REDUNDANCY + 170,
    step="repair another server before you change {subject}",
    preferred_steps=(restore_server,),
    advice="bring another one back before you change this one",
    from_silence=True,
)
def last_serving_server(snapshot: Snapshot) -> Iterator[Finding]:
    """Only one regular server of a backend is in service."""
    alone: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for where, entries in _pools_with(1, snapshot):
        balancer, backend = where
        if not any(awaited(server) for server, _ in entries):
            (serving,) = (server.name for server, pool in entries if serves(server, pool))
            backups = tuple(server.name for server, _ in standby(snapshot, where, entries))
            alone.setdefault((serving, backups), []).append(f"{backend} on {balancer}")
    for (name, backups), backends in alone.items():
        left = form(len(backups), f"backup {join_names(backups)} is", f"backups {join_names(backups)} are")
        loss = f"only {left} left" if backups else "service stops"
        says = f"{name} is the only server known to be in service in {join_names(backends)}: if it fails, {loss}."
        yield warning(name, says)


@diagnosis(
    "server-stopping",
    info=Rank.WAITING + 30,
    step="nothing, if {subject} is meant to stop",
    advice="nothing, if that is intended",
    scope=Scope.SERVER,
)
def server_stopping(snapshot: Snapshot) -> Iterator[Finding]:
    """Its health check asks the load balancers for no new clients."""
    for server in snapshot.app_servers:
        if stopping := [pool for pool in server.known_pools if pool.stopping]:
            check = f" ({stopping[0].check_says})" if stopping[0].check_says else ""
            reports = f"its health check reports that it is stopping{check}"
            says = f"{server.name} gets no new clients in {places(stopping)}: {reports}."
            yield info(server.name, says)


@diagnosis("agent-check-off", info=Rank.NOTICE + 60, advice="`ready SERVER` turns it on", scope=Scope.SERVER)
def agent_check_off(snapshot: Snapshot) -> Iterator[Finding]:
    """Its agent cannot take it out of service."""
    for server in snapshot.app_servers:
        off = [pool for pool in server.known_pools if pool.agent is False and pool.admin is Admin.READY]
        if off:
            where = places(off)
            says = f"The agent check of {server.name} is off in {where}: its agent cannot take it out of service."
            yield info(server.name, says, f"ready {server.name}")


@diagnosis(
    "check-missing",
    warning=Rank.RISK + 30,
    step="add a health check for {subject} to the load balancer",
    advice="add `check` to its line",
    scope=Scope.SERVER,
)
def check_missing(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer has no health check for it, and sends it traffic even when it is down."""
    for server in snapshot.app_servers:
        unchecked = [pool for pool in server.known_pools if not pool.checked]
        if unchecked:
            says = f"{server.name} has no health check in {places(unchecked)}: it gets traffic even when it is down."
            yield warning(server.name, says)


def _is_down(server: AppServer) -> bool:
    """A server that answers neither this console nor the check of any load balancer is down, too."""
    checks = {entry.check for entry in server.known_pools}
    return server.health is Health.DOWN or (is_silent(server) and checks == {Health.DOWN})


def _balancers(pools: list[PoolMember]) -> str:
    return join_names(pool.balancer for pool in pools)
