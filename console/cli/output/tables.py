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
    print_servers(snapshot)
    print_balancers(snapshot)
    print_members(snapshot)
    for hold in snapshot.holds:
        say(text(f"{hold.target} is out of service: {hold.describe(snapshot.at)}"))
    if lease := snapshot.lease:
        about = f"run {lease.run}, {snapshot.lease_says}"
        say(text(f"{lease.owner} is changing the cluster: {lease.says} ({about}): {lease.reason}", "warning"))
    print_findings(snapshot.findings, snapshot)


def print_service(snapshot: Snapshot) -> None:
    """Print the verdict, and both answers with their evidence."""
    say(text(f"verdict: {verdict(snapshot).condition}", "bold"))
    for name, answer in snapshot.service.answers.items():
        say(text(f"{name} succeed: {answer.describe()}", "critical" if answer.failing else ""))


def print_servers(snapshot: Snapshot, matching: str = "") -> None:
    """One row each; only matching rows if a pattern is given."""
    print_rows(
        "application server", ["health", "pools", "sessions", "ms", "seen"], map(_app, snapshot.app_servers), matching
    )


def print_balancers(snapshot: Snapshot, matching: str = "") -> None:
    """One row each; only matching rows if a pattern is given."""
    print_rows("balancer", ["health", "version", "up for", "seen"], map(_balancer, snapshot.balancers), matching)


def print_members(snapshot: Snapshot, matching: str = "") -> None:
    """One row each; only matching rows if a pattern is given."""
    members = map(_member, snapshot.replica_set.members)
    print_rows("member", ["state", "health", "votes", "lag", "version", "seen"], members, matching)


def print_nodes(snapshot: Snapshot, matching: str = "") -> None:
    """One row each; only matching rows if a pattern is given."""
    print_rows("node", ["health", "roles", "domain", "load", "service", "seen"], map(_node, snapshot.nodes), matching)


def print_findings(findings: Sequence[Finding], snapshot: Snapshot) -> None:
    """One line each, in the given order, with the next step below it."""
    if not findings:
        out.print("no findings")
    for finding in findings:
        words = text(f"{finding.subject}: {finding.says}  [{finding.code}]", "default")
        say(text(f"{finding.severity:<9}", str(finding.severity)).append_text(words))
        say(text(f"         next: {next_step(finding, snapshot).says}"))


def say(line: Text) -> None:
    """Print one line without wrapping it: scripts read lines, and a terminal wraps them itself."""
    out.print(line, soft_wrap=True)


def _app(server: AppServer) -> list[Text]:
    pools = [
        f"{balancer} {_opinion(list(entries))}" for balancer, entries in groupby(server.pools, lambda p: p.balancer)
    ]
    latency = "" if server.latency_ms is None else f"{server.latency_ms:.0f}"
    return [
        text(server.name),
        _health(str(server.health), server.reason),
        text(", ".join(pools) or "in no pool"),
        text("-" if server.sessions is None else str(server.sessions)),
        text(latency),
        _seen(server.age_s),
    ]


def _opinion(entries: list[PoolMember]) -> str:
    words = {entry.state for entry in entries}
    return words.pop() if len(words) == 1 else " ".join(f"{entry.backend}={entry.state}" for entry in entries)


def _balancer(balancer: Balancer) -> list[Text]:
    uptime = "" if balancer.uptime_s is None else f"{balancer.uptime_s} s"
    return [
        text(balancer.name),
        _health(str(balancer.health), balancer.reason),
        text(balancer.version),
        text(uptime),
        _seen(balancer.age_s),
    ]


def _member(member: Member) -> list[Text]:
    return [
        text(member.name),
        text(str(member.state), "bold" if member.writable else ""),
        _health(str(member.health), member.reason),
        text(f"{member.votes}"),
        text("unknown" if member.lag_s is None else f"{member.lag_s:.0f} s"),
        text(member.version),
        _seen(member.age_s),
    ]


def _node(node: Node) -> list[Text]:
    return [
        text(node.name),
        _health(str(node.health), node.reason),
        text(", ".join(node.roles) or "none"),
        text(node.domain or "not set"),
        text("unknown" if node.load1 is None else f"{node.load1:.2f}"),
        text(str(node.service)),
        _seen(node.age_s),
    ]


def _health(word: str, reason: str) -> Text:
    return text(f"{word}: {reason}" if reason and word != "up" else word, word)


def _seen(age_s: float | None) -> Text:
    return text("never" if age_s is None else f"{age_s:.1f} s ago")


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
