"""What each source reports about one node of the topology, and the text about a failure domain."""

from textual.content import Content

from console.cluster.assessment.topology import Domain, member_contradiction, server_contradiction
from console.cluster.snapshot import AppServer, Balancer, Member, Snapshot
from console.tui.screens.dashboard.tables import opinion
from console.tui.widgets.styled_text import QUIET, WARN, Cell, heading, line, padded, paragraph, span
from console.tui.widgets.symbols import HEALTH, SEVERITY, admin_and_check, lost, member_state


def about(snapshot: Snapshot, tier: str, name: str, width: int) -> list[Content]:
    """What each source reports about one node."""
    if tier == "app" and (server := snapshot.app_server(name)):
        return _about_server(snapshot, server, width)
    if tier == "balancer" and (balancer := snapshot.balancer(name)):
        return [
            heading(f"{name} in {balancer.domain or 'no failure domain'}", width),
            line(Cell("  health          ", QUIET), HEALTH[balancer.health], *_because(balancer.reason)),
            paragraph((Cell("  sends to        ", QUIET),), _behind(snapshot, balancer), width),
            *_found(snapshot, name, width),
        ]
    if tier == "replica_set" and (member := snapshot.member(name)):
        return _about_member(snapshot, member, width)
    return []


def about_domain(domain: Domain, width: int) -> list[Content]:
    """The nodes of a failure domain, and the impact of losing them."""
    names = ", ".join((*domain.balancers, *domain.app_servers, *domain.members))
    when = lost(domain)
    return [
        heading(domain.name or "no failure domain", width),
        paragraph((Cell("  if lost   ", QUIET),), when.text, width, when.style),
        paragraph((Cell("  contains  ", QUIET),), names, width),
    ]


def _about_server(snapshot: Snapshot, server: AppServer, width: int) -> list[Content]:
    latency = "" if server.latency_ms is None else f" in {server.latency_ms:.0f} ms"
    lines = [
        heading(f"{server.name} in {server.domain or 'no failure domain'}: reported state", width),
        line(Cell("  own health      ", QUIET), HEALTH[server.health], latency, *_because(server.reason)),
        line(Cell("  database        ", QUIET), *_database(server)),
    ]
    if says := server_contradiction(snapshot, server):
        lines.insert(1, paragraph((Cell("  ▲ conflict: ", WARN + " bold"),), says, width, WARN))
    for pool in server.pools:
        lead = Cell(padded(f"  {pool.balancer}/{pool.backend} ", 18), QUIET), admin_and_check(pool.admin, pool.check)
        known = "" if pool.known else " (last reported value)"
        lines.append(line(*lead, f"  {pool.check_says or 'no check result'}{known}"))
    return lines + _found(snapshot, server.name, width)


def _about_member(snapshot: Snapshot, member: Member, width: int) -> list[Content]:
    lines = [
        heading(f"{member.name} in {member.domain or 'no failure domain'}: reported state", width),
        line(Cell("  this console    ", QUIET), member_state(member), *_because(member.reason)),
    ]
    if says := member_contradiction(snapshot, member):
        lines.insert(1, paragraph((Cell("  ▲ conflict: ", WARN + " bold"),), says, width, WARN))
    for peer, view in member.seen_by:
        age = f", heartbeat {span(view.heartbeat_age_s)} ago" if view.heartbeat_age_s is not None else ""
        seen = Cell(f"{view.state}", HEALTH[view.health].style)
        lines.append(
            line(Cell(padded(f"  seen by {peer} ", 18), QUIET), seen, f"{age}{f': {view.says}' if view.says else ''}")
        )
    return lines + _found(snapshot, member.name, width)


def _found(snapshot: Snapshot, name: str, width: int) -> list[Content]:
    """The findings about one node."""
    found = [finding for finding in snapshot.findings if finding.subject == name]
    words = [(SEVERITY[finding.severity], finding.says) for finding in found]
    return [paragraph((Cell(f"  {word.text} ".ljust(18), word.style),), says, width) for word, says in words]


def _database(server: AppServer) -> tuple[Cell, ...]:
    if server.database is None:
        return (Cell("not reported", QUIET),)
    return (HEALTH[server.database],)


def _because(reason: str) -> tuple[Cell, ...]:
    return (Cell(f"  {reason}"),) if reason else ()


def _behind(snapshot: Snapshot, balancer: Balancer) -> str:
    servers = []
    for server in snapshot.app_servers:
        pools = [pool for pool in server.pools if pool.balancer == balancer.name]
        if pools:
            servers.append(f"{server.name} {opinion(pools).text}")
    return ", ".join(servers) or "no servers"
