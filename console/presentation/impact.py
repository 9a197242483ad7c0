"""The figures of an impact: all of them in a table, or only those that change."""

from collections.abc import Iterator

from console.cluster.fault_tolerance.impact import Impact
from console.cluster.fault_tolerance.site_numbers import Redundancy
from console.presentation.lines import Line, Span
from console.presentation.rows import StatusLevel

MIN_COLUMN_WIDTH = 11
MAX_COLUMN_WIDTH = 16
LABEL_WIDTH = 24
MIN_WIDTH_FOR_FULL_TITLES = 65
LABELS = ("", "app servers serving", "capacity", "votes up", "writes possible")


def present_impact_table(impact: Impact, phase: str, width: int) -> Iterator[Line]:
    """Capacity, votes and writes now, `phase`, and after one more loss."""
    states = (impact.before, impact.after, impact.after_next_loss)
    titles = ("now", phase, "after one more loss" if width >= MIN_WIDTH_FOR_FULL_TITLES else "one more loss")
    column = max(MIN_COLUMN_WIDTH, min(MAX_COLUMN_WIDTH, (width - LABEL_WIDTH - len(titles[-1])) // 2))
    margin = LABEL_WIDTH if column == MAX_COLUMN_WIDTH else LABEL_WIDTH - 2
    columns = [(Span(title, StatusLevel.QUIET), *_rate(state)) for title, state in zip(titles, states, strict=True)]
    for label, cells in zip(LABELS, zip(*columns, strict=True), strict=True):
        yield (Span(f"  {label}".ljust(margin)), *(Span(text.ljust(column), level) for text, level in cells))


def list_changed_figures(impact: Impact) -> Iterator[tuple[str, str]]:
    """The label and the change of each, such as `votes up` and `3 → 2, 2 needed`."""
    before = _format_figures(impact.before)
    limits = {"serving": f" of {impact.after.non_backup_server_count}", "votes up": f", {impact.after.majority} needed"}
    for label, value in _format_figures(impact.after).items():
        if value != before[label]:
            yield label, f"{before[label]} → {value}{limits.get(label, '')}"


def _rate(state: Redundancy) -> Iterator[Span]:
    """Yield the cells of one column, each coloured by whether its figure is enough."""
    for text, enough, known in (
        (f"{state.servers_up} of {state.non_backup_server_count}", state.servers_up > 0, state.are_servers_known),
        (f"{state.serving_weight_fraction:.0%}", state.serving_weight_fraction > 0, state.are_servers_known),
        (f"{state.votes_up}, needs {state.majority}", state.votes_up >= state.majority, state.are_votes_known),
        ("yes" if state.can_write else "NO", state.can_write, state.can_write or state.are_votes_known),
    ):
        level = StatusLevel.OK if enough else StatusLevel.FAILED
        yield Span(text, level) if known else Span("unknown", StatusLevel.UNKNOWN)


def _format_figures(state: Redundancy) -> dict[str, str]:
    writes = "possible" if state.can_write else "stopped"
    return {
        "serving": str(state.servers_up) if state.are_servers_known else "unknown",
        "capacity": f"{state.serving_weight_fraction:.0%}" if state.are_servers_known else "unknown",
        "votes up": str(state.votes_up) if state.are_votes_known else "unknown",
        "writes": writes if state.can_write or state.are_votes_known else "unknown",
    }
