"""Findings on application servers and their entries in the pools."""

from collections.abc import Iterator, Sequence
from itertools import chain

from console.base.values.freshness import get_reason, is_not_read_yet
from console.base.values.reason import ReasonCode
from console.base.values.text import format_grouped_by_value, inflect, join_names, pluralize
from console.cluster.availability.visibility import is_unresponsive
from console.cluster.findings.decisions import find_decided_state
from console.cluster.findings.finding import (
    READ_ERRORS_STEP,
    DiagnosisScope,
    FindingRank,
    IncidentText,
    Layer,
    Precision,
    make_critical,
    make_info,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.network import suggest_checking_path_to_servers
from console.cluster.findings.pools import explain_disabled_entries, find_differing_values, join_backend_names
from console.cluster.findings.steps import (
    describe_missing_clients_fix,
    find_working_balancer,
    suggest_checking_balancer,
    suggest_health_path_fix,
    suggest_restoring_server,
    suggest_start,
)
from console.cluster.remaining_traffic import (
    describe_remaining_requests,
    describe_state,
    gets_unwanted_requests,
    is_out_of_service,
    would_maint_move_clients,
)
from console.cluster.routing.serving import (
    BackendKey,
    ServerEntry,
    count_serving_by_backend,
    group_by_backend,
    group_by_state,
    is_serving,
    list_standby_backups,
)
from console.cluster.routing.virtual_addresses import is_faulty_standby
from console.cluster.site_model.readings import is_down
from console.cluster.site_model.symptoms import is_faulty_for_balancers
from console.cluster.snapshot import Admin, AppServer, Finding, Health, PoolMember, Snapshot

DOCS_SECTION_TITLE = "Application servers and backends"


@register_diagnosis(
    "server-down",
    title="{subject} fails its own health check",
    incident=IncidentText("{} failed the health check"),
    warning=FindingRank.REDUNDANCY,
    info=FindingRank.NOTICE,
    layer=Layer.SERVER,
    step=(suggest_health_path_fix, suggest_start, READ_ERRORS_STEP),
    scope=DiagnosisScope.SERVER,
)
def detect_server_down(snapshot: Snapshot) -> Iterator[Finding]:
    """The server fails this console's health check, or has failed it repeatedly in the last minute.

    Info while the server is in maintenance.
    """
    for server in snapshot.app_servers:
        if is_down(snapshot, server):
            planned = bool(server.entries) and all(entry.admin is Admin.MAINT for entry in server.entries)
            state = " in maintenance" if planned else ""
            if server.is_always_ready and snapshot.is_stopped_as_planned(server.name):
                continue  # node-stopped reports it
            text = f"{server.name} fails its own health check{state}: {get_reason(server)}"
            yield (make_info if planned else make_warning)(server.name, title=text)


@register_diagnosis(
    "server-unknown",
    title="The health of {subject} is unknown",
    incident=IncidentText("{} did not answer", Precision.SILENCE),
    layer=Layer.SERVER,
    step=(suggest_start, suggest_checking_path_to_servers, READ_ERRORS_STEP),
    scope=DiagnosisScope.SERVER,
    is_based_on_timeouts=True,
)
def detect_server_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """The server does not answer this console's health check."""
    for server in snapshot.app_servers:
        if is_not_read_yet(server) or _has_faulty_check(server):
            continue
        if server.health is Health.UNKNOWN and not is_down(snapshot, server):
            yield make_warning(server.name, title=f"The health of {server.name} is unknown: {get_reason(server)}")


@register_diagnosis(
    "check-never-worked",
    title="The health check of {subject} has never worked",
    warning=FindingRank.CONSOLE_IMPAIRED + 1,
    step="correct [health] in the cluster file",
)
def detect_faulty_check(snapshot: Snapshot) -> Iterator[Finding]:
    """No server has passed this console's health check, although the servers answer their clients."""
    if servers := list(filter(_has_faulty_check, snapshot.app_servers)):
        names = join_names(server.name for server in servers)
        yield make_warning(snapshot.cluster, f"The health of {names} is not measured: {servers[0].reason}.")


def _has_faulty_check(server: AppServer) -> bool:
    return server.reason.code is ReasonCode.FAULTY_CHECK


@register_diagnosis(
    "flag-unknown",
    title="The flag of {subject} cannot be read",
    warning=FindingRank.REDUNDANCY,
    step="test the connection to {subject}",
    scope=DiagnosisScope.SERVER,
    is_based_on_timeouts=True,
)
def detect_unread_flag(snapshot: Snapshot) -> Iterator[Finding]:
    """The console cannot read the server's flag file, so it cannot tell whether the server is drained."""
    for server in snapshot.app_servers if snapshot.unmanaged_balancer else ():
        for entry in server.entries:
            if entry.flag_problem and not entry.known and server.health is Health.UP:
                yield make_warning(server.name, f"The flag of {server.name} cannot be read: {entry.flag_problem}.")


@register_diagnosis(
    "server-without-clients",
    title="{subject} gets no clients",
    warning=FindingRank.REDUNDANCY,
    step="find out why the load balancer does not use {subject}",
    scope=DiagnosisScope.SERVER,
)
def detect_server_without_clients(snapshot: Snapshot) -> Iterator[Finding]:
    """The server is healthy and ready, but its access log shows no requests, although other servers get some."""
    for server in snapshot.app_servers:
        if server.has_no_clients:
            fact = f"{server.name} gets no clients, while its peers do, so it does not count as capacity"
            yield make_warning(server.name, f"{fact}: {describe_missing_clients_fix(server)}.")


@register_diagnosis(
    "all-servers-unknown",
    title="No application server can be read",
    critical=FindingRank.OUTAGE + 1,
    step=(suggest_checking_path_to_servers, READ_ERRORS_STEP),
    is_based_on_timeouts=True,
)
def detect_all_servers_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """No application server answers this console's health check, although some may still serve clients."""
    servers = snapshot.app_servers
    if servers and all(map(is_unresponsive, servers)) and not all(map(is_faulty_for_balancers, servers)):
        yield make_critical(snapshot.cluster, title=f"No application server can be read: {get_reason(servers[0])}")


@register_diagnosis(
    "opinions-differ",
    title="The health checks of {subject} disagree",
    layer=Layer.ANSWERS,
    step=(suggest_health_path_fix, "find out why the health checks of {hosts} disagree"),
    scope=DiagnosisScope.SERVER,
)
def detect_conflicting_checks(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer and this console get different results from their health checks of a server."""
    for server in snapshot.app_servers:
        if differing := list_conflicting_pool_members(server):
            state = str(differing[0].check).upper()
            own = "passes" if server.health is Health.UP else f"fails ({get_reason(server)})"
            title = f"{server.name} is {state} on {_join_balancers(differing)}"
            yield make_warning(server.name, f"{title}, but its own health check {own}.", title=title)


def list_conflicting_pool_members(server: AppServer) -> list[PoolMember]:
    """The entries whose check contradicts the server's own health check."""
    opposite = {Health.UP: Health.DOWN, Health.DOWN: Health.UP}.get(server.health)
    return [entry for entry in server.known_pool_entries if _is_check_running(entry) and entry.check is opposite]


def _is_check_running(entry: PoolMember) -> bool:
    """Whether the load balancer checks this entry now. No checks run in maintenance, whoever has set it."""
    inherits_maint = bool(entry.state_source) and entry.check is Health.DOWN
    return entry.checked and entry.admin is not Admin.MAINT and not entry.unresolved and not inherits_maint


@register_diagnosis(
    "server-not-resolved",
    title="The name of {subject} cannot be resolved",
    incident=IncidentText("name resolution of {} failed"),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.SERVER,
    step=(suggest_start, "check the DNS record of {subject}, and the name servers"),
)
def detect_unresolved_server(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer has disabled the server because it cannot resolve its name.

    Critical if that leaves a backend without a server.
    """
    groups = (group for group in group_by_state(snapshot.app_servers) if any(e.unresolved for e in group[0].entries))
    for server in chain.from_iterable(groups):
        if entries := [e for e in server.known_pool_entries if e.unresolved and e.admin is not Admin.MAINT]:
            text = (
                f"{server.name} gets no clients in {join_backend_names(entries)}: {explain_disabled_entries(entries)}."
            )
            backends = filter(None, (group_by_backend(snapshot).get((e.balancer, e.backend)) for e in entries))
            report = make_warning if all(map(_may_be_served, backends)) else make_critical
            yield report(server.name, text)


@register_diagnosis(
    "server-state-inherited",
    title="{subject} follows a server that is out of service",
    layer=Layer.SERVER,
    step="enable the server that {subject} tracks",
    scope=DiagnosisScope.SERVER,
)
def detect_inherited_state(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer keeps the server out of service, because it tracks another server that is out of service."""
    for server in snapshot.app_servers:
        disabled = [e for e in server.entries_disabled_by_balancer if not e.unresolved and not e.unpublished]
        if entries := [entry for entry in disabled if entry.admin is Admin.READY]:
            problem = f"{server.name} gets no clients in {join_backend_names(entries)}"
            yield make_warning(server.name, f"{problem}: {explain_disabled_entries(entries)}.")


@register_diagnosis(
    "pool-split",
    title="The state of {subject} differs between load balancers",
    warning=FindingRank.FUTURE_RISK + 50,
    step="repeat the last `drain`, `maint` or `ready` of {subject}",
)
def detect_admin_state_mismatch(snapshot: Snapshot) -> Iterator[Finding]:
    """The server has different states on different load balancers."""
    groups = (group for group in group_by_state(snapshot.app_servers) if len(group[0].admin_states) > 1)
    for server in (server for group in groups for server in group if not server.is_held_by_agent):
        for backend, admins in find_differing_values(server, "admin").items():
            states = format_grouped_by_value(admins)
            text = f"The state of {server.name} in {backend} differs between load balancers: {states}."
            decided = find_decided_state(snapshot, server)
            yield make_warning(server.name, text, f"{decided} {server.name}" if decided else "")


@register_diagnosis(
    "server-drained",
    title="{subject} is out of service",
    info=FindingRank.WAITING + 20,
    step="keep {subject} out of service until the load balancers can use it",
    scope=DiagnosisScope.SERVER,
)
def detect_drained_server(snapshot: Snapshot) -> Iterator[Finding]:
    """The server is drained or in maintenance on all load balancers. Without clients, it is out of service."""
    for server in (server for server in snapshot.app_servers if not server.is_held_by_agent):
        entries = [entry for entry in server.known_pool_entries if entry.admin is not Admin.READY]
        if entries and all(entry.admin is not Admin.READY or entry.state_source for entry in server.known_pool_entries):
            states = join_names({str(entry.admin) for entry in entries})
            left = "unknown number of sessions" if server.sessions is None else pluralize(server.sessions, "session")
            state = f"out of service ({states})" if is_out_of_service(server) else describe_state(server)
            title = f"{server.name} is {state} on {_join_balancers(entries)}"
            text = f"{title}: {left} left."
            if server.has_flag:
                title = f"{server.name} is flagged ({states})"
                text = f"{title}: it fails the load balancer's health check on purpose."
            if not any(map(gets_unwanted_requests, entries)):  # server-still-used reports these
                text = " ".join(filter(None, (text, describe_remaining_requests(server))))
            if hold := snapshot.find_hold(server.name):
                text += f" It was {hold.describe(snapshot.at)}."
            if disabled := server.entries_disabled_by_balancer:
                text += f" Also, {explain_disabled_entries(disabled)}."
            yield make_info(server.name, text, "" if disabled else f"ready {server.name}", title=title)


@register_diagnosis(
    "server-held-by-agent",
    title="The agent of {subject} keeps it out of service",
    info=FindingRank.WAITING + 21,
    step="find out what the agent on {subject} answers, and why",
    scope=DiagnosisScope.SERVER,
)
def detect_state_from_agent(snapshot: Snapshot) -> Iterator[Finding]:
    """The server is drained or in maintenance, probably because HAProxy's agent check has requested that."""
    for server in (server for server in snapshot.app_servers if server.is_held_by_agent):
        held = [entry for entry in server.known_pool_entries if entry.is_held_by_agent]
        state = f"{server.name} has the state {held[0].admin} in {join_backend_names(held)}"
        way_on = f"It returns when the agent answers `ready`. If the state was set by hand, run `ready {server.name}`."
        yield make_info(server.name, f"{state}, and its agent check is on. {way_on}")


@register_diagnosis(
    "server-still-used",
    title="{subject} still gets requests",
    warning=FindingRank.DATA_AT_RISK + 41,
    step="correct the route to {subject} that the finding names",
    scope=DiagnosisScope.SERVER,
)
def detect_unwanted_requests(snapshot: Snapshot) -> Iterator[Finding]:
    """Requests still reach a server that is drained or in maintenance, for example through another backend."""
    for server in snapshot.app_servers:
        if any(map(gets_unwanted_requests, server.entries)):
            command = f"maint {server.name}" if would_maint_move_clients(server) else ""
            yield make_warning(server.name, describe_remaining_requests(server) or "", command)


@register_diagnosis(
    "server-not-in-pool",
    title="{subject} is in no backend of a load balancer",
    layer=Layer.SERVER,
    step="check that DNS lists {subject}",
    scope=DiagnosisScope.SERVER,
)
def detect_server_not_in_pool(snapshot: Snapshot) -> Iterator[Finding]:
    """A node with the role `app` is in no backend of a load balancer."""
    apps = find_identified_servers(snapshot)
    answering = {balancer.name for balancer in snapshot.balancers if balancer.health is Health.UP}
    with_slots = {balancer.name for balancer in snapshot.balancers if balancer.has_free_slots}
    for server in snapshot.app_servers:
        missing = answering - {entry.balancer for entry in server.entries}
        if server.name not in apps or not missing:
            continue
        if missing <= with_slots:
            yield from _report_missing_slot(snapshot, server, join_names(missing))
        else:
            text = f"{server.name} is in no backend of {join_names(missing)}: it gets no traffic from there."
            if not server.entries:
                text += f" If it was removed for good, run `watchkeeper config update {server.name}`."
            yield make_warning(server.name, text, f"add-server {server.name}")


def _report_missing_slot(snapshot: Snapshot, server: AppServer, balancers: str) -> Iterator[Finding]:
    """Yield a warning if DNS gives a healthy server no slot.

    A server that is down leaves DNS with its service, and other findings report that.
    """
    if server.health is Health.UP and not snapshot.may_be_changed(server.name):
        text = f"{server.name} is in no backend of {balancers}, where DNS assigns the servers: it gets no traffic"
        yield make_warning(server.name, f"{text} from there. Check that DNS lists it.")


def find_identified_servers(snapshot: Snapshot) -> set[str]:
    """The nodes with the role `app` whose entries in the pools are known."""
    return {node.name for node in snapshot.nodes if "app" in node.roles and not node.identity_problem}


@register_diagnosis(
    "no-serving-server",
    title="No server of {subject} is in service",
    incident=IncidentText("no server in service in {}"),
    critical=FindingRank.OUTAGE,
    layer=Layer.POOL,
    step=(suggest_health_path_fix, suggest_restoring_server, suggest_checking_balancer, READ_ERRORS_STEP),
)
def detect_no_serving_server(snapshot: Snapshot) -> Iterator[Finding]:
    """No server of a backend is in service: clients get errors."""
    for (balancer, backend), entries, backups in _find_backends_with(0, snapshot):
        if not backups and not _may_be_served(entries):
            title = f"No server of {backend} on {balancer} is in service (0 of {len(entries)})"
            text = f"{title}: clients get errors."
            other = find_working_balancer(f"{balancer}/{backend}", snapshot)
            yield make_critical(
                f"{balancer}/{backend}", f"{text} They work through {other}." if other else text, title=title
            )


@register_diagnosis(
    "only-backup-serving",
    title="No regular server of {subject} is in service",
    incident=IncidentText("only backup servers in service in {}"),
    critical=FindingRank.OUTAGE,
    layer=Layer.POOL,
    step=(suggest_restoring_server, READ_ERRORS_STEP),
)
def detect_only_backup_serving(snapshot: Snapshot) -> Iterator[Finding]:
    """Clients are sent to a backup server."""
    for (balancer, backend), entries, backups in _find_backends_with(0, snapshot):
        if backups and not _may_be_served(entries):
            names = f"{inflect(len(backups), 'backup', 'backups')} {join_names(backups)}"
            text = f"No regular server of {backend} on {balancer} is in service: clients are sent to {names}."
            yield make_critical(f"{balancer}/{backend}", text)


def _find_backends_with(
    serving: int, snapshot: Snapshot
) -> Iterator[tuple[BackendKey, Sequence[ServerEntry], tuple[str, ...]]]:
    """The backends in which so many servers are known to serve, with their entries and the names of their backups."""
    for key, count in count_serving_by_backend(snapshot).items():
        if count == serving and not is_faulty_standby(snapshot, key[0]):
            entries = group_by_backend(snapshot)[key]
            yield key, entries, tuple(server.name for server, _ in list_standby_backups(snapshot, key, entries))


def _may_be_served(entries: Sequence[ServerEntry]) -> bool:
    # A server of unknown health that gets traffic may still answer: server-unknown reports it.
    return any(entry.serving and not entry.backup and server.health is not Health.DOWN for server, entry in entries)


@register_diagnosis(
    "last-serving-server",
    title="{subject} is the only server in service",
    layer=Layer.POOL,
    step=(suggest_restoring_server, "repair another server before you change {hosts}"),
    is_based_on_timeouts=True,
)
def detect_last_serving_server(snapshot: Snapshot) -> Iterator[Finding]:
    """Only one regular server of a backend is in service."""
    alone: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for (balancer, backend), entries, backups in _find_backends_with(1, snapshot):
        if not any(is_not_read_yet(server) for server, _ in entries):
            (serving,) = (server.name for server, entry in entries if is_serving(server, entry))
            alone.setdefault((serving, backups), []).append(f"{backend} on {balancer}")
    for (name, backups), backends in alone.items():
        left = inflect(len(backups), f"backup {join_names(backups)} is", f"backups {join_names(backups)} are")
        loss = f"only {left} left" if backups else "service stops"
        text = f"{name} is the only server known to be in service in {join_names(backends)}: if it fails, {loss}."
        yield make_warning(name, text)


@register_diagnosis(
    "server-stopping",
    title="{subject} reports that it is stopping",
    info=FindingRank.WAITING + 30,
    step="nothing, if {subject} is meant to stop",
    scope=DiagnosisScope.SERVER,
)
def detect_stopping_server(snapshot: Snapshot) -> Iterator[Finding]:
    """The server's answer to the health check asks the load balancers to send it no new clients."""
    for server in snapshot.app_servers:
        if stopping := [entry for entry in server.known_pool_entries if entry.stopping and not entry.state_source]:
            check = f" ({stopping[0].check_says})" if stopping[0].check_says else ""
            reports = f"its health check reports that it is stopping{check}"
            yield make_info(
                server.name, f"{server.name} gets no new clients in {join_backend_names(stopping)}: {reports}."
            )


@register_diagnosis(
    "agent-check-off",
    title="The agent check of {subject} is off",
    info=FindingRank.NOTICE + 1,
    scope=DiagnosisScope.SERVER,
)
def detect_agent_check_off(snapshot: Snapshot) -> Iterator[Finding]:
    """The server's agent check is turned off, so its agent cannot take it out of service."""
    for server in snapshot.app_servers:
        off = [entry for entry in server.known_pool_entries if entry.agent is False and entry.admin is Admin.READY]
        if off:
            backends = join_backend_names(off)
            text = f"The agent check of {server.name} is off in {backends}: its agent cannot take it out of service."
            yield make_info(server.name, text, f"ready {server.name}")


@register_diagnosis(
    "check-missing",
    title="{subject} has no health check",
    warning=FindingRank.FUTURE_RISK + 30,
    step="add a health check for {subject} to the load balancer",
    scope=DiagnosisScope.SERVER,
)
def detect_missing_health_check(snapshot: Snapshot) -> Iterator[Finding]:
    """A load balancer has no health check for the server, and sends it traffic even when it is down.

    It is not reported for a load balancer that has no active health checks at all.
    """
    for server in snapshot.app_servers:
        if unchecked := [entry for entry in server.known_pool_entries if entry.lacks_check]:
            problem = f"{server.name} has no health check in {join_backend_names(unchecked)}"
            yield make_warning(server.name, f"{problem}: it gets traffic even when it is down.")


def _join_balancers(entries: list[PoolMember]) -> str:
    return join_names(entry.balancer for entry in entries)
