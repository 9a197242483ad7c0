"""What each source reports about a node, and the impact of losing a failure domain."""

from console.base.values.text import inflect, join_names, pluralize
from console.cluster.findings.database_access import list_access_findings
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Snapshot
from console.cluster.verdict.topology import (
    FailureDomain,
    count_destinations,
    describe_member_state_mismatch,
    describe_server_state_mismatch,
    get_sync_source_name,
)
from console.presentation.rows import (
    Row,
    Section,
    Status,
    StatusLevel,
    format_number,
    make_labelled_rows,
    make_note_row,
)
from console.presentation.states import (
    STATUS_BY_HEALTH,
    STATUS_LEVEL_BY_SUCCESS,
    classify_member,
    describe_special_purpose,
    present_balancer_health,
    present_finding,
    present_peers,
    present_pool_member,
)


def present_health_reports(snapshot: Snapshot, part: AppServer | Balancer | Member) -> Section:
    """Each report about a node; first, how they conflict."""
    health = STATUS_BY_HEALTH[part.health]
    if isinstance(part, Balancer):
        kind = "balancer"
        conflict = None
        idle = dict.fromkeys(
            f"{server.name} {entry.state}"
            for server in snapshot.app_servers
            for entry in server.known_pool_entries
            if entry.balancer == part.name and not entry.serving
        )
        facts = {"sends to": _describe_destinations(snapshot, part), "not to": ", ".join(idle)}
        rows = [Row("health", part.reason, present_balancer_health(part)), *make_labelled_rows(facts)]
    elif isinstance(part, AppServer):
        kind = "application server"
        conflict = describe_server_state_mismatch(snapshot, part)
        database = part.database_health
        rows = [
            *map(present_finding, list_access_findings(snapshot, part.name)),
            Row("own health", part.reason or format_number(part.latency_ms, "{:.0f} ms", ""), health),
            Row("database", status=STATUS_BY_HEALTH[database]) if database else Row("database", "not reported"),
            *(map(present_pool_member, part.entries) if part.entries else [make_note_row("in no backend")]),
        ]
    else:
        kind = "member"
        conflict = describe_member_state_mismatch(snapshot, part)
        without_source = "an unknown member" if part.health is Health.UNKNOWN else "no member"
        source = f"copies from {get_sync_source_name(snapshot, part) or without_source}"
        role = "accepts writes" if snapshot.replica_set.primary is part else source
        state = Row("state", part.reason, classify_member(part.state, part.health))
        roles = (pluralize(part.votes, "vote"), describe_special_purpose(part), role)
        rows = [state, *present_peers(part), Row("role", ", ".join(filter(None, roles)))]
    conflicts = [Row("", conflict, Status("CONFLICT", StatusLevel.WARNING))] if conflict else []
    return Section(f"{kind} {part.name} in {part.domain or 'no failure domain'}", [*conflicts, *rows])


def _describe_destinations(snapshot: Snapshot, balancer: Balancer) -> str:
    """`2 of 4 servers, including the backups app3 and app4`."""
    servers = count_destinations(snapshot, balancer)
    parts = [f"{servers.serving} of {pluralize(servers.total, 'server')}"]
    if backups := servers.active_backups:
        parts.append(f"including the {inflect(len(backups), 'backup', 'backups')} {join_names(backups)}")
    if servers.waiting_backups:
        parts.append(f"{pluralize(servers.waiting_backups, 'backup')} waiting")
    return ", ".join(parts)


def present_failure_domain(domain: FailureDomain) -> Section:
    """The nodes of a failure domain, and the impact of losing them."""
    impact = Row("if lost", domain.summary, Status(severity=STATUS_LEVEL_BY_SUCCESS[domain.is_loss_tolerated]))
    nodes = Row("contains", ", ".join(domain.nodes))
    return Section(f"failure domain {domain.name}" if domain.name else "no failure domain", [impact, nodes])
