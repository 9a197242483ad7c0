"""What each source reports about a node, and the impact of losing a failure domain."""

from console.cluster.assessment.topology import (
    Domain,
    member_contradiction,
    sends_to,
    server_contradiction,
    sync_source,
)
from console.cluster.snapshot import AppServer, Balancer, Member, Snapshot
from console.cluster.text import count
from console.presentation.rows import Level, Row, Section, Status, format_number, list_facts, make_remark
from console.presentation.states import ANSWER_LEVELS, HEALTH_STATUS, present_entry, present_peers, rate_member


def present_reports(snapshot: Snapshot, part: AppServer | Balancer | Member) -> Section:
    """Each report about a node; first, how they conflict."""
    health = HEALTH_STATUS[part.health]
    if isinstance(part, Balancer):
        kind, conflict = "balancer", ""
        serving, total = sends_to(snapshot, part)
        idle = dict.fromkeys(
            f"{server.name} {entry.state}"
            for server in snapshot.app_servers
            for entry in server.known_pools
            if entry.balancer == part.name and not entry.serving
        )
        facts = {"sends to": f"{serving} of {count(total, 'server')}", "not to": ", ".join(idle)}
        rows = [Row("health", part.reason, health), *list_facts(facts)]
    elif isinstance(part, AppServer):
        kind, conflict = "application server", server_contradiction(snapshot, part)
        rows = [
            Row("own health", part.reason or format_number(part.latency_ms, "{:.0f} ms", ""), health),
            Row("database", status=HEALTH_STATUS[part.database]) if part.database else Row("database", "not reported"),
            *(map(present_entry, part.pools) if part.pools else [make_remark("in no pool")]),
        ]
    else:
        kind, conflict = "member", member_contradiction(snapshot, part)
        source = f"syncs from {sync_source(snapshot, part) or 'no member'}"
        role = f"{count(part.votes, 'vote')}, {'accepts writes' if snapshot.replica_set.primary is part else source}"
        rows = [
            Row("state", part.reason, rate_member(part.state, part.health)),
            *present_peers(part),
            Row("role", role),
        ]
    conflicts = [Row("", conflict, Status("CONFLICT", Level.WARNING))] if conflict else []
    return Section(f"{kind} {part.name} in {part.domain or 'no failure domain'}", [*conflicts, *rows])


def present_domain(domain: Domain) -> Section:
    """The nodes of a failure domain, and the impact of losing them."""
    impact = Row("if lost", domain.says, Status(severity=ANSWER_LEVELS[domain.outlasted]))
    nodes = Row("contains", ", ".join((*domain.balancers, *domain.app_servers, *domain.members)))
    return Section(f"failure domain {domain.name}" if domain.name else "no failure domain", [impact, nodes])
