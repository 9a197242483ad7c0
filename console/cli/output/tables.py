"""Text output: every state is a word, so that nothing depends on color."""

from collections.abc import Iterable, Sequence
from itertools import groupby

from rich.console import Console
from rich.table import Table
from rich.text import Text

from console.cluster.analysis.weights import find_unusual_weights, format_weight
from console.cluster.assessment.next_step import suggest_next_step
from console.cluster.assessment.verdict import assess_cluster
from console.cluster.base.row_filter import make_matcher
from console.cluster.base.times import format_time
from console.cluster.snapshot import AppServer, Balancer, Finding, Member, Node, PoolMember, Snapshot
from console.cluster.text import clean
from console.presentation.rows import Row, Section, StatusLevel, format_number, format_value
from console.presentation.states import format_age, present_availability

STATE_STYLES = {
    "up": "green",
    "down": "bold red",
    "unknown": "yellow",
    "critical": "bold red",
    "warning": "yellow",
    "refused": "bold red",
    "failed": "bold red",
    "proved": "green",
    "done": "bold green",
}
LEVEL_STYLES = {
    StatusLevel.FAILED: "down",
    StatusLevel.WARNING: "warning",
    StatusLevel.UNKNOWN: "unknown",
    StatusLevel.QUIET: "dim",
}

stdout = Console(highlight=False)
is_plain_output = False
"""Print each table row as one line of text: for screen readers, serial consoles and scripts."""


def enable_plain_output() -> None:
    """Switch to plain lines, without columns and colors."""
    global stdout, is_plain_output
    stdout, is_plain_output = Console(highlight=False, color_system=None, width=1_000_000), True


def print_snapshot(snapshot: Snapshot) -> None:
    """Print the three tiers, how many nodes can be lost, and the findings."""
    environment = f" ({snapshot.environment})" if snapshot.environment not in ("", snapshot.cluster) else ""
    print_line(make_text(f"{snapshot.cluster}{environment} at {format_time(snapshot.at)}"))
    print_line(make_text(f"tolerates the loss of: {snapshot.fault_tolerance.description}"))
    print_service_status(snapshot)
    for tier in ("app", "balancer", "replica_set"):
        print_tier(snapshot, tier)
    for hold in snapshot.holds:
        print_line(make_text(f"{hold.target} is out of service: {hold.describe(snapshot.at)}"))
    if lease := snapshot.lease:
        details = f"run {lease.run}, {snapshot.lease_expiry_text}"
        print_line(
            make_text(f"{lease.owner} is changing the cluster: {lease.says} ({details}): {lease.reason}", "warning")
        )
    print_findings(snapshot.findings, snapshot)


def print_service_status(snapshot: Snapshot) -> None:
    """Print the verdict, and both answers with their evidence."""
    print_line(make_text(f"verdict: {assess_cluster(snapshot).condition}", "bold"))
    print_labelled_values(present_availability(snapshot.availability))


def print_tier(snapshot: Snapshot, tier: str, pattern: str = "") -> None:
    """Print the table of a tier; only matching rows if a pattern is given."""
    show_weight = bool(find_unusual_weights(snapshot))
    servers = (_format_server(server, show_weight) for server in snapshot.app_servers)
    members = map(_format_member, snapshot.replica_set.members)
    failover = ["virtual address"] if any(balancer.failover for balancer in snapshot.balancers) else []
    balancers = (_format_balancer(balancer, bool(failover)) for balancer in snapshot.balancers)
    tables = {
        "app": ("application server", ["health", "pools", "sessions", "ms", "seen"], servers),
        "balancer": ("balancer", ["health", *failover, "version", "up for", "seen"], balancers),
        "replica_set": ("member", ["state", "health", "votes", "lag", "version", "seen"], members),
        "node": ("node", ["health", "roles", "domain", "load", "service", "seen"], map(_format_node, snapshot.nodes)),
    }
    print_rows(*tables[tier], pattern)


def print_findings(findings: Sequence[Finding], snapshot: Snapshot) -> None:
    """One line each, in the given order, with the next step below it."""
    if not findings:
        stdout.print("no findings")
    for finding in findings:
        message = make_text(f"{finding.subject}: {finding.message}  [{finding.code}]", "default")
        print_line(make_text(f"{finding.severity:<9}", str(finding.severity)).append_text(message))
        print_line(make_text(f"         next: {suggest_next_step(finding, snapshot).label}"))


def format_row(row: Row) -> str:
    """`label: status: value`."""
    return ": ".join(filter(None, (row.label, row.status.label, row.value)))


def print_labelled_values(rows: Iterable[Row], indent: str = "") -> None:
    """Print each row; further lines of a value, and details, are indented."""
    for row in rows:
        first, *more = format_row(row).splitlines() or [""]
        for line in (first, *(f"    {line}" if row.label or row.status.label else line for line in more)):
            print_line(make_text(f"{indent}{line}".rstrip(), LEVEL_STYLES.get(row.status.severity, "")))
        print_labelled_values(row.details, f"{indent}  ")


def print_sections(sections: Iterable[Section], indent: str = "") -> None:
    """Print the rows of each section below its title."""
    for title, rows in sections:
        print_line(make_text(f"{indent}{title}:", "bold"))
        print_labelled_values(rows, f"{indent}  ")


def print_line(line: Text) -> None:
    """Print one line without wrapping it: scripts read lines, and a terminal wraps them itself."""
    stdout.print(line, soft_wrap=True)


def _format_server(server: AppServer, show_weight: bool) -> list[Text]:
    by_balancer = groupby(server.entries, lambda entry: entry.balancer)
    pools = [f"{balancer} {_format_entries(list(entries))}" for balancer, entries in by_balancer]
    if show_weight and server.known_pool_entries:
        pools.append(f"weight {format_weight(server)}")
    sessions, latency = format_number(server.sessions, "{}", "-"), format_number(server.latency_ms, "{:.0f}", "")
    return _list_cells(server, ", ".join(pools) or "in no pool", sessions, latency)


def _format_entries(entries: list[PoolMember]) -> str:
    states = {entry.state for entry in entries}
    return states.pop() if len(states) == 1 else " ".join(f"{entry.backend}={entry.state}" for entry in entries)


def _format_balancer(balancer: Balancer, show_failover: bool) -> list[Text]:
    failover = [balancer.failover.describe() if balancer.failover else ""] if show_failover else []
    return _list_cells(balancer, *failover, balancer.version, format_number(balancer.uptime_s, "{} s", ""))


def _format_member(member: Member) -> list[Text]:
    name, *cells = _list_cells(member, str(member.votes), format_number(member.lag_s, "{:.0f} s"), member.version)
    return [name, make_text(str(member.state), "bold" if member.writable else ""), *cells]


def _format_node(node: Node) -> list[Text]:
    load = format_number(node.load1, "{:.2f}")
    return _list_cells(node, format_value(node.roles), node.domain or "not set", load, str(node.service_state))


def _list_cells(part: AppServer | Balancer | Member | Node, *values: str) -> list[Text]:
    """Name and health, then the values, then the age."""
    health = f"{part.health}: {part.reason}" if part.reason and part.health != "up" else str(part.health)
    return [make_text(part.name), make_text(health, part.health), *map(make_text, (*values, format_age(part.age_s)))]


def make_text(text: str, style: str = "") -> Text:
    """Text in which markup has no effect and control characters are escaped."""
    return Text(clean(text, limit=1000), style=STATE_STYLES.get(style, style))


def print_rows(heading: str, columns: list[str], rows: Iterable[list[Text]], pattern: str = "") -> None:
    """Print a table; only matching rows if a pattern is given."""
    shown = [row for row in rows if make_matcher(pattern)(" ".join(cell.plain for cell in row))] if pattern else rows
    if not is_plain_output:
        stdout.print(_make_table(heading, columns, shown))
        return
    for name, *cells in shown:
        values = (f"{column} {cell.plain}" for column, cell in zip(columns, cells, strict=True) if cell.plain)
        print_line(make_text(f"{heading} {name.plain}: {'; '.join(values)}"))


def _make_table(heading: str, columns: list[str], rows: Iterable[list[Text]]) -> Table:
    table = Table(heading, *columns, box=None, pad_edge=False, header_style="bold")
    for row in rows:
        table.add_row(*row)
    return table
