"""The tables of the topology, made from a snapshot."""

from collections.abc import Callable, Iterator

from msgspec.structs import replace

from console.cluster.assessment.topology import (
    Domain,
    differing_peers,
    domains,
    in_domains,
    member_contradiction,
    sends_to,
    server_contradiction,
    sync_source,
)
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Snapshot
from console.presentation.states import rate_member
from console.tui.screens.dashboard import tables as dashboard
from console.tui.screens.dashboard.tables import (
    COLUMNS_OF_BALANCERS,
    NO_VALUE,
    balancer_state,
    balancers_of,
    of,
    opinion,
)
from console.tui.widgets.sheet import Column, Row, Sheet
from console.tui.widgets.styled_text import DOWN, QUIET, STRONG, UNKNOWN, UP, WARN, Cell
from console.tui.widgets.symbols import HEALTH, lost, mark_status

AGREE, DIFFER, NO_REPORT = Cell("● agree", UP), Cell("▲ differ", WARN + " bold"), Cell("? unknown", UNKNOWN)
NONE = Cell("(none)", QUIET)
WRITES = Cell("writes", UP)
DOMAIN = Column("domain", 4, 10, weight=7)
BANDED = 16
"""The maximum number of rows of a tier that are aligned by failure domain."""
FILLS = " "
"""Marks the key of an empty row, and separates the domain from the number in it."""
REPORTS = Column("reports", 8, 9, weight=8)
NAMED = 6
"""The maximum number of names in the row of a failure domain."""


def balancers(snapshot: Snapshot) -> Sheet:
    """Each load balancer, and the number of servers that it sends requests to."""
    columns = DOMAIN, Column("name", 3, 12), Column("health", 4), Column("sends to", 6, 10, weight=6)
    rows = tuple(Row(one.name, tuple(_balancer(snapshot, one))) for one in in_domains(snapshot.balancers))
    return replace(dashboard.balancers(snapshot), title="BALANCERS ─►", columns=columns, rows=rows)


def app_servers(snapshot: Snapshot) -> Sheet:
    """Each server's own health check, its state on every balancer, and its database connection."""
    there = snapshot.app_servers
    names = balancers_of(there)[:COLUMNS_OF_BALANCERS]
    columns = (
        DOMAIN,
        Column("name", 4, 14),
        Column("health", 4),
        *(Column(name, 4, 12) for name in names),
        Column("database", 4, 9, weight=6),
        REPORTS,
    )
    return Sheet(
        "APP SERVERS ─►",
        of(sum(s.serving for s in there), len(there), "serving", any(s.health is Health.UNKNOWN for s in there)),
        columns,
        tuple(Row(one.name, tuple(_server(snapshot, one, names))) for one in in_domains(there)),
        "no application servers configured",
    )


def members(snapshot: Snapshot) -> Sheet:
    """Each member with its sync source, and whether the other members report the same state."""
    replica_set = snapshot.replica_set
    there = replica_set.members
    columns = (
        DOMAIN,
        Column("name", 3, 12),
        Column("state", 9),
        Column("vote", right=True, weight=4),
        Column("from", 4, 10, weight=6),
        REPORTS,
    )
    sheet = dashboard.members(snapshot)
    votes = f"{replica_set.voters_up} of {replica_set.votes} votes"  # there is less room than on the dashboard
    summary = sheet.summary._replace(text=votes) if there and replica_set.known else sheet.summary
    rows = tuple(Row(one.name, tuple(_member(snapshot, one))) for one in in_domains(there))
    return replace(sheet, summary=summary, columns=columns, rows=rows)


def failure_domains(snapshot: Snapshot) -> Sheet:
    """Each failure domain with its nodes, and the impact of losing all of them at once."""
    there = domains(snapshot)
    columns = (
        Column("domain", 6, 14),
        Column("contains", 8, 40, weight=5),
        Column("impact if lost", 30, rest=True),
    )
    declared = [domain for domain in there if domain.name]
    outlasted = sum(domain.outlasted is True for domain in declared)
    summary = of(outlasted, len(declared), "can be lost, one at a time", any(d.outlasted is None for d in declared))
    rows = tuple(
        Row(
            domain.name or NONE.text,
            (
                Cell(domain.name) if domain.name else NONE,
                Cell(_there(domain)),
                lost(domain),
            ),
        )
        for domain in there
    )
    return Sheet("FAILURE DOMAINS", summary, columns, rows, "no failure domains configured")


def banded(snapshot: Snapshot) -> dict[str, Sheet]:
    """The same tables side by side, with the rows of one failure domain at the same height.

    Tables with more than BANDED rows are not aligned.
    """
    sheets = {tier: SHEETS[tier](snapshot) for tier in ("balancer", "app", "replica_set")}
    if max(len(sheet.rows) for sheet in sheets.values()) > BANDED:
        return sheets
    bands: dict[str, list[Row]] = {tier: [] for tier in sheets}
    # An empty table keeps its own message, so it gets no empty rows.
    for domain in (domain.name or NONE.text for domain in domains(snapshot)):
        rows = {tier: [row for row in sheet.rows if row.cells[0].text == domain] for tier, sheet in sheets.items()}
        height = max(map(len, rows.values()))
        for tier, sheet in sheets.items():
            if not sheet.rows:
                continue
            empty = [Cell("")] * (len(sheet.columns) - 1)
            fill = [Row(f"{FILLS}{domain}{FILLS}{n}", (Cell(""), *empty)) for n in range(len(rows[tier]), height)]
            if fill and not rows[tier]:
                fill[0] = Row(fill[0].key, (_in(domain), *empty))
            bands[tier] += [*rows[tier], *fill]
    return {
        tier: replace(sheet, rows=tuple(bands[tier])) if tier == "balancer" else _undomained(sheet, bands[tier])
        for tier, sheet in sheets.items()
    }


def _undomained(sheet: Sheet, rows: list[Row]) -> Sheet:
    return replace(sheet, columns=sheet.columns[1:], rows=tuple(replace(row, cells=row.cells[1:]) for row in rows))


def _balancer(snapshot: Snapshot, balancer: Balancer) -> Iterator[Cell]:
    yield _in(balancer.domain)
    yield Cell(balancer.name)
    yield balancer_state(balancer)
    good, there = sends_to(snapshot, balancer)
    known = balancer.health is Health.UP
    yield Cell(f"{good} of {there}", "" if good == there else WARN if good else DOWN) if known else NO_VALUE


def _server(snapshot: Snapshot, server: AppServer, names: list[str]) -> Iterator[Cell]:
    yield _in(server.domain)
    yield Cell(server.name)
    yield HEALTH[server.health]
    for name in names:
        yield opinion([pool for pool in server.pools if pool.balancer == name])
    yield NO_VALUE if server.database is None else HEALTH[server.database]
    reported = server.health is not Health.UNKNOWN or any(pool.known for pool in server.pools)
    yield _verdict(server_contradiction(snapshot, server), reported)


def _member(snapshot: Snapshot, member: Member) -> Iterator[Cell]:
    yield _in(member.domain)
    yield Cell(member.name)
    yield mark_status(rate_member(member.state, member.health))
    yield Cell(f"{member.votes}" if member.voting else "none", "" if member.voting else QUIET)
    source = sync_source(snapshot, member)
    yield WRITES if member.writable and member.up else Cell(source) if source else NO_VALUE
    reported = member.health is not Health.UNKNOWN or any(differing_peers(snapshot, member))
    yield _verdict(member_contradiction(snapshot, member), reported)


def _there(domain: Domain) -> str:
    names = (*domain.balancers, *domain.app_servers, *domain.members)
    return " ".join(names) if len(names) <= NAMED else f"{names[0]} and {len(names) - 1} more"


def _verdict(contradiction: str, reported: bool) -> Cell:
    return DIFFER if contradiction else AGREE if reported else NO_REPORT


def _in(domain: str) -> Cell:
    return Cell(domain, STRONG) if domain else NONE


SHEETS: dict[str, Callable[[Snapshot], Sheet]] = {
    "balancer": balancers,
    "app": app_servers,
    "replica_set": members,
    "domain": failure_domains,
}
"""By the name of the table."""
