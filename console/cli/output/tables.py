"""Text output: every state is a word, so that nothing depends on color."""

from collections.abc import Iterable, Sequence

from rich.console import Console
from rich.table import Table
from rich.text import Text

from console.base.values.row_filter import make_matcher
from console.base.values.text import clean
from console.base.values.times import format_time
from console.cluster.remaining_traffic import describe_hold
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.verdict.next_step import suggest_next_step
from console.cluster.verdict.verdict import assess_cluster
from console.presentation.card import present_repair
from console.presentation.evidence import present_evidence
from console.presentation.rows import Row, Section, StatusLevel
from console.presentation.states import present_availability
from console.presentation.tiers import TABLE_BY_TIER, Phrase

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
CELL_STYLES = {**LEVEL_STYLES, StatusLevel.OK: "up", StatusLevel.PROMINENT: "bold"}

stdout = Console(highlight=False)
is_plain_output = False
"""Whether each table row is printed as one line of text, for screen readers, serial consoles and scripts."""


def enable_plain_output() -> None:
    """Switch to plain lines, without columns and colors."""
    global stdout, is_plain_output
    stdout = Console(highlight=False, color_system=None, width=1_000_000)
    is_plain_output = True


def describe_tolerance(snapshot: Snapshot) -> str:
    """How many nodes can be lost."""
    tolerance = snapshot.fault_tolerance
    counts = tolerance.description if tolerance.machines is None else tolerance.short_description
    condition = " (if clients switch)" if tolerance.must_clients_switch and tolerance.machines != 0 else ""
    return f"can lose: {counts}{condition}"


def describe_cluster(snapshot: Snapshot) -> str:
    """Return the name and environment of the cluster, and when it was read."""
    environment = f" ({snapshot.environment})" if snapshot.environment not in ("", snapshot.cluster) else ""
    return f"{snapshot.cluster}{environment} at {format_time(snapshot.at)}"


def describe_lease(snapshot: Snapshot) -> str:
    """Who is changing the cluster; empty if nobody holds the lease."""
    if (lease := snapshot.lease) is None:
        return ""
    details = f"run {lease.run}, {snapshot.lease_expiry_text}"
    return f"{lease.owner} is changing the cluster: {lease.says} ({details}): {lease.reason}"


def print_snapshot(snapshot: Snapshot) -> None:
    """Print the three tiers, how many nodes can be lost, and the findings."""
    print_line(make_text(describe_cluster(snapshot)))
    print_line(make_text(describe_tolerance(snapshot)))
    print_service_status(snapshot)
    for tier in ("app", "balancer", "replica_set"):
        print_tier(snapshot, tier)
    for hold in snapshot.holds:
        print_line(make_text(describe_hold(snapshot, hold, snapshot.at)))
    if snapshot.lease:
        print_line(make_text(describe_lease(snapshot), "warning"))
    print_findings(snapshot.findings, snapshot)


def print_service_status(snapshot: Snapshot) -> None:
    """Print the verdict, and both answers with their evidence."""
    print_line(make_text(f"verdict: {assess_cluster(snapshot).label}", "bold"))
    print_labelled_values(present_availability(snapshot.availability))


def print_tier(snapshot: Snapshot, tier: str, pattern: str = "") -> None:
    """Print the table of a tier; only matching rows if a pattern is given."""
    table = TABLE_BY_TIER[tier](snapshot)
    columns = [column.long for column in table.columns if column.long]
    rows = (
        [make_text(table.get_label(node)), *(_make_cell(column.read(node)) for column in columns)]
        for node in table.nodes
    )
    print_rows(table.noun, [column.title for column in columns], rows, pattern)


def _make_cell(value: str | Phrase) -> Text:
    return make_text(value) if isinstance(value, str) else make_text(value.text, CELL_STYLES.get(value.level, ""))


def print_findings(findings: Sequence[Finding], snapshot: Snapshot) -> None:
    """Print one line for each finding, in the given order, with the next step and the evidence below each cause."""
    if not findings:
        stdout.print("no findings")
    for finding in findings:
        message = make_text(f"{finding.subject}: {finding.message}  [{finding.code}]", "default")
        prefix = "related: " if finding.cause else ""
        severity = make_text(f"{finding.severity:<9}", str(finding.severity))
        print_line(severity.append(prefix, "default").append_text(message))
        if not finding.cause:
            step = suggest_next_step(finding, snapshot)
            print_line(make_text(f"         next: {step.label}"))
            print_labelled_values(present_repair(step, is_for_people=stdout.is_terminal), indent=" " * 9)
            print_labelled_values(present_evidence(snapshot.find_evidence(finding)), indent=" " * 9)


def format_row(row: Row) -> str:
    """Return a row as one text: `label: status: value`."""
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


def make_text(text: str, style: str = "") -> Text:
    """Text in which markup has no effect and control characters are escaped."""
    return Text(clean(text, limit=1000), style=STATE_STYLES.get(style, style))


def print_rows(heading: str, columns: list[str], rows: Iterable[list[Text]], pattern: str = "") -> None:
    """Print a table; only matching rows if a pattern is given."""
    shown = [row for row in rows if make_matcher(pattern)(" ".join(cell.plain for cell in row))] if pattern else rows
    if not is_plain_output:
        table = Table(heading, *columns, box=None, pad_edge=False, header_style="bold")
        for row in shown:
            table.add_row(*row)
        stdout.print(table)
        return
    for name, *cells in shown:
        values = (f"{column} {cell.plain}" for column, cell in zip(columns, cells, strict=True) if cell.plain)
        print_line(make_text(f"{heading} {name.plain}: {'; '.join(values)}"))
