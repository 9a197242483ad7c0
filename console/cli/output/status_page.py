"""`status` at a terminal, with the order, words and symbols of the dashboard."""

from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import Any

from console.cli.output.page import (
    BLANK_LINE,
    GAP,
    can_show_page,
    get_page_width,
    lay_out_details,
    lay_out_phrases,
    lay_out_status,
    lay_out_table,
    lay_out_text,
    make_status_span,
    measure_line,
    print_page,
)
from console.cli.output.tables import describe_cluster, describe_lease, print_snapshot
from console.cluster.findings.finding import affects_verdict
from console.cluster.findings.titles import make_explanation, make_title
from console.cluster.remaining_traffic import describe_hold
from console.cluster.snapshot import Finding, Health, Severity, Snapshot, SuccessState
from console.cluster.verdict.next_step import suggest_next_step
from console.cluster.verdict.verdict import Condition, assess_cluster
from console.presentation.card import count_tips, list_causes, present_repair
from console.presentation.evidence import present_evidence
from console.presentation.lines import Line, Span
from console.presentation.rows import Row, Status, StatusLevel
from console.presentation.states import FINDING_SEVERITY_LEVELS
from console.presentation.summaries import (
    count_balancers,
    count_serving,
    count_votes,
    list_tolerance_texts,
    summarize_service,
    summarize_verdict,
)
from console.presentation.tiers import (
    ObservedNode,
    Phrase,
    ShortForm,
    TableValue,
    TierTable,
    present_balancers,
    present_members,
    present_servers,
)

NUMBER_COLUMNS = ("req/s", "err", "ms", "check", "sess", "wgt", "lag", "memory", "oplog")
OPTIONAL_COLUMNS = ("sess", "oplog", "domain", "version", "memory", "backends", "check", "ms", "req/s", "err")
"""The columns that a narrow terminal leaves out, in this order."""
UNLIMITED_WIDTH = 1_000_000


def print_state(snapshot: Snapshot) -> None:
    """Print the page at a terminal, and otherwise the lines that scripts read."""
    if can_show_page():
        print_page(lay_out_snapshot(snapshot, get_page_width()))
    else:
        print_snapshot(snapshot)


def lay_out_snapshot(snapshot: Snapshot, width: int) -> list[Line]:
    """The verdict, the three tiers in the order of a request, and what is wrong."""
    return [
        *lay_out_verdict(snapshot, width),
        *lay_out_text(Span(describe_cluster(snapshot), StatusLevel.QUIET), width, indent=2),
        *_lay_out_tiers(snapshot, width),
        *_lay_out_work(snapshot, width),
        *_lay_out_findings(snapshot, width),
    ]


def lay_out_verdict(snapshot: Snapshot, width: int) -> list[Line]:
    """The state and what clients get; below it why, and what can still be lost."""
    verdict = assess_cluster(snapshot)
    answers = (Span(*phrase) for phrase in summarize_service(snapshot.availability, figures=True))
    lines = lay_out_phrases([make_status_span(summarize_verdict(verdict)), *answers], width)
    if worst := next(filter(affects_verdict, snapshot.findings), None):
        lines += lay_out_text(Span(make_title(worst), StatusLevel.PROMINENT), width, indent=2)
    elif verdict.has_informative_message and verdict.message:
        lines += lay_out_text(Span(verdict.message), width, indent=2)
    if verdict.condition in (Condition.HEALTHY, Condition.DEGRADED):
        lines += lay_out_text(Span(list_tolerance_texts(snapshot.fault_tolerance)[0]), width, indent=2)
    return lines


def _lay_out_tiers(snapshot: Snapshot, width: int) -> Iterator[Line]:
    """Yield the tiers. Names and states are below the title; the other columns of all tiers begin at one margin."""
    tiers = (
        ("BALANCERS", count_balancers(snapshot.managed_balancers), present_balancers(snapshot)),
        ("SERVERS", count_serving(snapshot), present_servers(snapshot)),
        (f"REPLICA SET {snapshot.replica_set.name}", count_votes(snapshot.replica_set), present_members(snapshot)),
    )
    blocks = [(table, _lay_out_states(title, count, table)) for title, count, table in tiers if table.nodes]
    margin = max((measure_line(line) for _, states in blocks for line in states), default=0) + len(GAP)
    for table, states in blocks:
        yield BLANK_LINE
        for state, values in zip_longest(states, _lay_out_values(table, width - margin), fillvalue=BLANK_LINE):
            yield *state, Span(" " * (margin - measure_line(state))), *values


def _lay_out_states(title: str, count: Phrase, table: TierTable) -> list[Line]:
    columns, _ = _split_columns(table)
    rows = [[Span(table.get_label(node)), *_read_cells(columns, node)] for node in (*table.nodes, *table.spares)]
    heading = [Span(title.strip(), StatusLevel.PROMINENT), Span(*count)]
    return [*lay_out_table([heading], UNLIMITED_WIDTH), *lay_out_table(rows, UNLIMITED_WIDTH, indent=2)]


def _lay_out_values(table: TierTable, width: int) -> list[Line]:
    _, columns = _split_columns(table)
    for title in OPTIONAL_COLUMNS:
        lines = _lay_out_columns(table, columns)
        if max(map(measure_line, lines), default=0) <= width:
            return lines
        columns = [column for column in columns if column.title != title]
    return _lay_out_columns(table, columns)


def _lay_out_columns(table: TierTable, columns: Sequence[ShortForm]) -> list[Line]:
    titles = [Span(column.title, StatusLevel.QUIET) for column in columns]
    rows = [_read_cells(columns, node) for node in (*table.nodes, *table.spares)]
    numbers = [index for index, column in enumerate(columns) if column.title in NUMBER_COLUMNS]
    return lay_out_table([titles, *rows], UNLIMITED_WIDTH, right_aligned=numbers)


def _split_columns(table: TierTable) -> tuple[list[ShortForm], list[ShortForm]]:
    """Return the columns up to the state of a node, and the others. The bar is left out, and the version is added."""
    columns = []
    for short, long in table.columns:
        if short and short.title != "traffic":
            columns.append(short)
        elif long and long.title == "version":
            columns.append(ShortForm(*long))
    state_count = 1 + next(
        index for index, column in enumerate(columns) if isinstance(column.read(table.nodes[0]), Status)
    )
    return columns[:state_count], columns[state_count:]


def _read_cells(columns: Sequence[ShortForm], node: Any) -> list[Span]:
    return [_make_cell(column.read(node)) for column in columns]


def _make_cell(value: TableValue) -> Span:
    if isinstance(value, Status):
        return make_status_span(value)
    return Span(*value) if isinstance(value, Phrase) else Span(str(value))


def _lay_out_work(snapshot: Snapshot, width: int) -> list[Line]:
    """What operators are doing, and the reasons that no finding gives."""
    out_of_service = {cause.subject for cause in list_causes(snapshot) if cause.severity is Severity.INFO}
    holds = (hold for hold in snapshot.holds if hold.target not in out_of_service)
    notes = [Status(describe_hold(snapshot, hold, snapshot.at), StatusLevel.OFF) for hold in holds]
    if snapshot.lease:
        notes.append(Status(describe_lease(snapshot), StatusLevel.CHANGING))
    for name, answer in snapshot.availability.by_name.items():
        if answer.result is not SuccessState.YES:
            notes.append(Status(f"{name}: {answer.evidence}", StatusLevel.INFO))
    explained = {name for finding in snapshot.findings for name in (finding.subject, *finding.nodes)}
    nodes: list[ObservedNode] = [*snapshot.balancers, *snapshot.app_servers, *snapshot.replica_set.members]
    for node in nodes:
        if node.health is not Health.UP and node.reason and node.name not in explained:
            notes.append(Status(f"{node.name} is {node.health}: {node.reason}", StatusLevel.INFO))
    lines = [line for note in notes for line in lay_out_status(note, width, is_prominent=False)]
    return [BLANK_LINE, *lines] if lines else []


def _lay_out_findings(snapshot: Snapshot, width: int) -> Iterator[Line]:
    """Each cause with its next step; what concerns only a later event is counted."""
    for cause in list_causes(snapshot):
        yield BLANK_LINE
        yield from lay_out_status(Status(make_title(cause), FINDING_SEVERITY_LEVELS[cause.severity]), width)
        yield from lay_out_details([row for row in _present_cause(cause, snapshot) if row.value], width, indent=2)
    if tips := count_tips(snapshot):
        yield BLANK_LINE
        yield from lay_out_text(Span(f"{tips}: see `watchkeeper check`"), width)
    elif not snapshot.findings:
        yield from (BLANK_LINE, (Span("No findings."),))


def _present_cause(cause: Finding, snapshot: Snapshot) -> Iterator[Row]:
    step = suggest_next_step(cause, snapshot)
    yield Row("details", make_explanation(cause))
    yield from (Row("related", make_title(finding)) for finding in snapshot.findings if finding.cause == cause.key)
    yield from present_evidence(snapshot.find_evidence(cause))
    yield Row("next", step.label, Status(severity=StatusLevel.PROMINENT))
    yield from present_repair(step)
