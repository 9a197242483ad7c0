"""The tables of the topology, made from a snapshot."""

from collections.abc import Callable

from msgspec.structs import replace

from console.cluster.findings.database_access import detect_broken_paths, detect_missing_options, detect_single_members
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Snapshot
from console.cluster.text import join_names
from console.cluster.verdict.topology import (
    FailureDomain,
    count_serving_and_total_servers,
    describe_member_state_mismatch,
    describe_server_state_mismatch,
    find_disagreeing_peers,
    get_sync_source_name,
    list_failure_domains,
    sort_by_domain,
)
from console.presentation.rows import StatusLevel
from console.presentation.states import STATUS_BY_HEALTH
from console.presentation.tiers import (
    NO_VALUE,
    Phrase,
    TableValue,
    list_balancer_names,
    present_balancer_state,
    present_member_state,
    present_pool_state,
    present_vote,
)
from console.tui.screens.dashboard import tables as dashboard
from console.tui.screens.dashboard.tables import format_ratio, make_cell
from console.tui.widgets import styles
from console.tui.widgets.styled_text import Cell
from console.tui.widgets.symbols import CELL_BY_HEALTH, format_domain_failure_impact
from console.tui.widgets.table_data import Column, Row, TableData

NO_DOMAIN_CELL = Cell("(none)", styles.MUTED)
DOMAIN_COLUMN = Column("domain", 4, 10, priority=7)
MAX_ROWS_TO_ALIGN_BY_DOMAIN = 16
"""The maximum number of rows of a tier that are aligned by failure domain."""
FILLER_ROW_KEY_DELIMITER = " "
"""Marks the key of an empty row, and separates the domain from the number in it."""
HEALTH_REPORTS_COLUMN = Column("reports", 8, 9, priority=8)
MAX_LISTED_NODES = 6
"""The maximum number of names in the row of a failure domain."""


def make_balancer_table(snapshot: Snapshot) -> TableData:
    """Each load balancer, and the number of servers that it sends requests to."""
    columns = DOMAIN_COLUMN, Column("name", 3, 12), Column("health", 4), Column("sends to", 6, 10, priority=6)
    rows = [_make_balancer_row(snapshot, node) for node in sort_by_domain(snapshot.balancers)]
    data = dashboard.make_balancer_table(snapshot)
    return replace(data, title="BALANCERS ─►", columns=columns, rows=rows, title_columns=0)


def make_server_table(snapshot: Snapshot) -> TableData:
    """Each server's own health check, its state on every balancer, and its database connection."""
    servers = snapshot.app_servers
    names = list_balancer_names(snapshot)
    columns = (
        DOMAIN_COLUMN,
        Column("name", 4, 14),
        Column("health", 4),
        *(Column(name, 4, 12) for name in names),
        Column("database", 4, 9, priority=6),
        HEALTH_REPORTS_COLUMN,
    )
    detectors = {"option": detect_missing_options, "1 host": detect_single_members, "path": detect_broken_paths}
    # A server with several faults keeps the last, which is the worst.
    faults = {node: word for word, detect in detectors.items() for found in detect(snapshot) for node in found.nodes}
    rows = [_make_server_row(snapshot, node, names, faults.get(node.name, "")) for node in sort_by_domain(servers)]
    data = dashboard.make_server_table(snapshot)
    return TableData("SERVERS ─►", data.summary, columns, rows, data.empty_text)


def make_member_table(snapshot: Snapshot) -> TableData:
    """Each member with its sync source, and whether the other members report the same state."""
    columns = (
        DOMAIN_COLUMN,
        Column("name", 3, 12),
        Column("state", 9),
        Column("vote", align_right=True, priority=4),
        Column("from", 4, 10, priority=6),
        HEALTH_REPORTS_COLUMN,
    )
    rows = tuple(_make_member_row(snapshot, node) for node in sort_by_domain(snapshot.replica_set.members))
    return replace(dashboard.make_member_table(snapshot), columns=columns, rows=rows, title_columns=0)


def make_domain_table(snapshot: Snapshot) -> TableData:
    """Each failure domain with its nodes, and the impact of losing all of them at once."""
    all_domains = list_failure_domains(snapshot)
    columns = (
        Column("domain", 6, 14),
        Column("contains", 8, 40, priority=5),
        Column("impact if lost", 30, expands=True),
    )
    tolerated = [domain.is_loss_tolerated for domain in all_domains if domain.name]
    summary = format_ratio(tolerated.count(True), len(tolerated), "domains", None in tolerated)
    if needed := [domain.name for domain in all_domains if domain.name and domain.is_loss_tolerated is False]:
        summary = Cell(f"cannot lose {join_names(needed, 'or')}", summary.style)
    elif tolerated and None not in tolerated:
        summary = Cell(f"can lose {summary.text}, one at a time", summary.style)
    elif True in tolerated:
        summary = Cell(f"can lose {summary.text}; {tolerated.count(None)} unknown", summary.style)
    rows = [_make_domain_row(domain) for domain in all_domains]
    return TableData("FAILURE DOMAINS", summary, columns, rows, "no failure domains configured")


def align_by_domain(snapshot: Snapshot) -> dict[str, TableData]:
    """The same tables side by side, with the rows of one failure domain at the same height.

    Tables with more than MAX_ROWS_TO_ALIGN_BY_DOMAIN rows are not aligned.
    """
    tables = {tier: TABLE_BUILDERS[tier](snapshot) for tier in ("balancer", "app", "replica_set")}
    if max(len(data.rows) for data in tables.values()) > MAX_ROWS_TO_ALIGN_BY_DOMAIN:
        return tables
    aligned: dict[str, list[Row]] = {tier: [] for tier in tables}
    # An empty table keeps its own message, so it gets no empty rows.
    for domain in (domain.name or NO_DOMAIN_CELL.text for domain in list_failure_domains(snapshot)):
        rows = {tier: [row for row in data.rows if row.cells[0].text == domain] for tier, data in tables.items()}
        height = max(map(len, rows.values()))
        for tier, data in tables.items():
            if not data.rows:
                continue
            empty = [Cell("")] * (len(data.columns) - 1)
            fillers = [
                Row(f"{FILLER_ROW_KEY_DELIMITER}{domain}{FILLER_ROW_KEY_DELIMITER}{n}", (Cell(""), *empty))
                for n in range(len(rows[tier]), height)
            ]
            if fillers and not rows[tier]:
                fillers[0] = Row(fillers[0].key, (_format_domain(domain), *empty))
            aligned[tier] += [*rows[tier], *fillers]
    return {
        tier: replace(data, rows=aligned[tier]) if tier == "balancer" else _drop_domain_column(data, aligned[tier])
        for tier, data in tables.items()
    }


def _drop_domain_column(data: TableData, rows: list[Row]) -> TableData:
    return replace(data, columns=data.columns[1:], rows=tuple(replace(row, cells=row.cells[1:]) for row in rows))


def _make_row(node: AppServer | Balancer | Member, *values: TableValue | Cell) -> Row:
    return Row(node.name, (_format_domain(node.domain), Cell(node.name), *map(make_cell, values)))


def _make_balancer_row(snapshot: Snapshot, balancer: Balancer) -> Row:
    good, total = count_serving_and_total_servers(snapshot, balancer)
    level = StatusLevel.WARNING if good else StatusLevel.FAILED
    serving = Phrase(f"{good} of {total}", StatusLevel.PLAIN if good == total else level)
    return _make_row(balancer, present_balancer_state(balancer), serving if balancer.health is Health.UP else NO_VALUE)


def _make_server_row(snapshot: Snapshot, server: AppServer, balancers: list[str], access_fault: str) -> Row:
    states = (present_pool_state(snapshot, server, name) for name in balancers)
    database = _format_database(server.database_health, access_fault)
    reported = server.health is not Health.UNKNOWN or any(pool.known for pool in server.entries)
    agreement = _format_agreement(describe_server_state_mismatch(snapshot, server), reported)
    return _make_row(server, STATUS_BY_HEALTH[server.health], *states, database, agreement)


def _make_member_row(snapshot: Snapshot, member: Member) -> Row:
    source = get_sync_source_name(snapshot, member) or NO_VALUE
    role = Phrase("writes", StatusLevel.OK) if member.writable and member.up else source
    reported = member.health is not Health.UNKNOWN or any(find_disagreeing_peers(snapshot, member))
    agreement = _format_agreement(describe_member_state_mismatch(snapshot, member), reported)
    return _make_row(member, present_member_state(member), present_vote(member), role, agreement)


def _make_domain_row(domain: FailureDomain) -> Row:
    names = (*domain.balancers, *domain.app_servers, *domain.members)
    nodes = " ".join(names) if len(names) <= MAX_LISTED_NODES else f"{names[0]} and {len(names) - 1} more"
    title = Cell(domain.name) if domain.name else NO_DOMAIN_CELL
    return Row(title.text, (title, Cell(nodes), format_domain_failure_impact(domain)))


def _format_database(health: Health | None, access_fault: str) -> TableValue | Cell:
    if access_fault and health is not Health.DOWN:
        return Cell(f"▲ {access_fault}", styles.WARNING)
    return NO_VALUE if health is None else STATUS_BY_HEALTH[health]


def _format_agreement(contradiction: str, reported: bool) -> Cell:
    if contradiction:
        return Cell("▲ differ", styles.WARNING + " bold")
    return Cell("● agree", styles.UP) if reported else CELL_BY_HEALTH[Health.UNKNOWN]


def _format_domain(domain: str) -> Cell:
    return Cell(domain, styles.BOLD) if domain else NO_DOMAIN_CELL


TABLE_BUILDERS: dict[str, Callable[[Snapshot], TableData]] = {
    "balancer": make_balancer_table,
    "app": make_server_table,
    "replica_set": make_member_table,
    "domain": make_domain_table,
}
"""By the name of the table."""
