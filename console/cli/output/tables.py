"""Text output: every state is a word, so that nothing depends on color."""

from collections.abc import Iterable, Sequence
from itertools import groupby

from rich.console import Console
from rich.table import Table
from rich.text import Text

from console.cluster.assessment.next_step import next_step
from console.cluster.assessment.verdict import verdict
from console.cluster.base.matching import matches
from console.cluster.base.times import format_time
from console.cluster.snapshot import AppServer, Balancer, Finding, Member, Node, PoolMember, Snapshot
from console.cluster.text import clean
from console.presentation.rows import Level, Row, Section, format_number, format_value
from console.presentation.states import format_age, present_service

STYLES = {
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
LEVEL_STYLES = {Level.FAILED: "down", Level.WARNING: "warning", Level.UNKNOWN: "unknown", Level.QUIET: "dim"}

out = Console(highlight=False)
linear = False
"""Print each table row as one line of text: for screen readers, serial consoles and scripts."""


def print_lines_only() -> None:
    """Switch to plain lines, without columns and colors."""
    global out, linear
    out, linear = Console(highlight=False, color_system=None, width=1_000_000), True


def print_snapshot(snapshot: Snapshot) -> None:
    """Print the three tiers, how many nodes can be lost, and the findings."""
    environment = f" ({snapshot.environment})" if snapshot.environment else ""
    say(text(f"{snapshot.cluster}{environment} at {format_time(snapshot.at)}"))
    say(text(f"tolerates the loss of: {snapshot.tolerates.says}"))
    print_service(snapshot)
    for tier in ("app", "balancer", "replica_set"):
        print_tier(snapshot, tier)
    for hold in snapshot.holds:
        say(text(f"{hold.target} is out of service: {hold.describe(snapshot.at)}"))
    if lease := snapshot.lease:
        about = f"run {lease.run}, {snapshot.lease_says}"
        say(text(f"{lease.owner} is changing the cluster: {lease.says} ({about}): {lease.reason}", "warning"))
    print_findings(snapshot.findings, snapshot)


def print_service(snapshot: Snapshot) -> None:
    """Print the verdict, and both answers with their evidence."""
    say(text(f"verdict: {verdict(snapshot).condition}", "bold"))
    print_facts(present_service(snapshot.service))


def print_tier(snapshot: Snapshot, tier: str, matching: str = "") -> None:
    """Print the table of a tier; only matching rows if a pattern is given."""
    members = map(_member, snapshot.replica_set.members)
    tables = {
        "app": ("application server", ["health", "pools", "sessions", "ms", "seen"], map(_app, snapshot.app_servers)),
        "balancer": ("balancer", ["health", "version", "up for", "seen"], map(_balancer, snapshot.balancers)),
        "replica_set": ("member", ["state", "health", "votes", "lag", "version", "seen"], members),
        "node": ("node", ["health", "roles", "domain", "load", "service", "seen"], map(_node, snapshot.nodes)),
    }
    print_rows(*tables[tier], matching)


def print_findings(findings: Sequence[Finding], snapshot: Snapshot) -> None:
    """One line each, in the given order, with the next step below it."""
    if not findings:
        out.print("no findings")
    for finding in findings:
        words = text(f"{finding.subject}: {finding.says}  [{finding.code}]", "default")
        say(text(f"{finding.severity:<9}", str(finding.severity)).append_text(words))
        say(text(f"         next: {next_step(finding, snapshot).says}"))


def format_row(row: Row) -> str:
    """`label: status: value`."""
    return ": ".join(filter(None, (row.label, row.status.word, row.value)))


def print_facts(rows: Iterable[Row], indent: str = "") -> None:
    """Print each row; further lines of a value, and details, are indented."""
    for row in rows:
        first, *more = format_row(row).splitlines() or [""]
        for line in (first, *(f"    {line}" if row.label or row.status.word else line for line in more)):
            say(text(f"{indent}{line}".rstrip(), LEVEL_STYLES.get(row.status.severity, "")))
        print_facts(row.details, f"{indent}  ")


def print_sections(sections: Iterable[Section], indent: str = "") -> None:
    """Print the rows of each section below its title."""
    for title, rows in sections:
        say(text(f"{indent}{title}:", "bold"))
        print_facts(rows, f"{indent}  ")


def say(line: Text) -> None:
    """Print one line without wrapping it: scripts read lines, and a terminal wraps them itself."""
    out.print(line, soft_wrap=True)


def _app(server: AppServer) -> list[Text]:
    pools = [
        f"{balancer} {_opinion(list(entries))}" for balancer, entries in groupby(server.pools, lambda p: p.balancer)
    ]
    sessions, latency = format_number(server.sessions, "{}", "-"), format_number(server.latency_ms, "{:.0f}", "")
    return _list_cells(server, ", ".join(pools) or "in no pool", sessions, latency)


def _opinion(entries: list[PoolMember]) -> str:
    words = {entry.state for entry in entries}
    return words.pop() if len(words) == 1 else " ".join(f"{entry.backend}={entry.state}" for entry in entries)


def _balancer(balancer: Balancer) -> list[Text]:
    return _list_cells(balancer, balancer.version, format_number(balancer.uptime_s, "{} s", ""))


def _member(member: Member) -> list[Text]:
    name, *cells = _list_cells(member, str(member.votes), format_number(member.lag_s, "{:.0f} s"), member.version)
    return [name, text(str(member.state), "bold" if member.writable else ""), *cells]


def _node(node: Node) -> list[Text]:
    load = format_number(node.load1, "{:.2f}")
    return _list_cells(node, format_value(node.roles), node.domain or "not set", load, str(node.service))


def _list_cells(part: AppServer | Balancer | Member | Node, *values: str) -> list[Text]:
    """Name and health, then the values, then the age."""
    health = f"{part.health}: {part.reason}" if part.reason and part.health != "up" else str(part.health)
    return [text(part.name), text(health, part.health), *map(text, values), text(format_age(part.age_s))]


def text(words: str, style: str = "") -> Text:
    """Text in which markup has no effect and control characters are escaped."""
    return Text(clean(words, limit=1000), style=STYLES.get(style, style))


def print_rows(first: str, columns: list[str], rows: Iterable[list[Text]], matching: str = "") -> None:
    """Print a table; only matching rows if a pattern is given."""
    shown = [row for row in rows if matches(matching)(" ".join(cell.plain for cell in row))] if matching else rows
    if not linear:
        out.print(_table(first, columns, shown))
        return
    for name, *cells in shown:
        values = (f"{column} {cell.plain}" for column, cell in zip(columns, cells, strict=True) if cell.plain)
        say(text(f"{first} {name.plain}: {'; '.join(values)}"))


def _table(first: str, columns: list[str], rows: Iterable[list[Text]]) -> Table:
    table = Table(box=None, pad_edge=False, header_style="bold")
    for column in (first, *columns):
        table.add_column(column)
    for row in rows:
        table.add_row(*row)
    return table
