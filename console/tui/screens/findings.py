"""Findings and unmet requirements, worst first; Enter opens the next step of the selected one."""

from itertools import groupby

from textual.app import ComposeResult
from textual.content import Content

from console.base.values.text import pluralize
from console.cluster.findings.finding import NextStep, is_tip
from console.cluster.findings.requirements import check_requirements
from console.cluster.findings.titles import MAX_TITLE_LENGTH, make_explanation, make_title
from console.cluster.snapshot import Finding, Severity, Snapshot
from console.cluster.verdict.next_step import suggest_next_step
from console.presentation.card import describe_step, list_causes, present_repair
from console.presentation.equal_warnings import merge_equal_warnings
from console.presentation.evidence import present_evidence
from console.presentation.rows import Row as Fact
from console.presentation.rows import Status, StatusLevel
from console.presentation.states import present_availability
from console.tui.feed import SnapshotFeed
from console.tui.list_view import ListView
from console.tui.screens.title import compose_header
from console.tui.view import get_navigator
from console.tui.widgets import styles
from console.tui.widgets.rows import draw_rows
from console.tui.widgets.styled_text import Cell
from console.tui.widgets.symbols import CELL_BY_SEVERITY
from console.tui.widgets.table import Table
from console.tui.widgets.table_data import Column, Row, TableData

COLUMNS = (
    Column("severity", 10),
    Column("finding", 7, MAX_TITLE_LENGTH + 2, max_share=0.8),
    Column("next step", 20, priority=5, expands=True),
)
"""The columns of the list. Where there is little room, only the selected finding has its next step, below the list."""
FINDING_KINDS = {
    "faults": "What is wrong now, such as a node that is down or a member that lags, with evidence and a next step.",
    "tips": "What harms no client yet, such as a short oplog.",
    "set-up": "Requirements that the cluster does not meet, such as separate failure domains.",
}


class FindingsScreen(ListView[Finding]):
    """The list of findings, and the selected one in full."""

    key_scope = "findings"
    open_action = "open_next_step"
    hides_open_key = True
    max_list_share = 0.4
    future_items = FINDING_KINDS

    def __init__(self, feed: SnapshotFeed) -> None:
        super().__init__()
        self._feed = feed
        self._steps: dict[Finding, NextStep] = {}

    def compose(self) -> ComposeResult:
        """The list, and the complete message of the selected finding."""
        yield from compose_header(self._feed, view="findings")
        yield from self.compose_list()

    def on_mount(self) -> None:
        self._feed.change_signal.subscribe(self, self._show)
        if self._feed.snapshot is not None:
            self._show(self._feed.snapshot)
            for cause in list_causes(self._feed.snapshot)[:1]:  # the one on the card of the dashboard
                self.query_one(Table).select(self._feed.snapshot.findings.index(cause))

    def action_open_next_step(self) -> None:
        """Open the next step; this changes nothing."""
        if self.selected_item:
            get_navigator(self.app).open_next_step(self.selected_item)

    @property
    def key_titles(self) -> dict[str, str]:
        """The title of Enter, which opens the details unless the step has a plan, a runbook, a view or a dialog."""
        step = self._steps[self.selected_item] if self.selected_item else None
        return {"findings.mend": "details"} if step and not step.can_be_opened else {}

    @property
    def manual_topic(self) -> str:
        return self.selected_item.code if self.selected_item else "findings"

    @property
    def clipboard_text(self) -> str:
        """The complete message."""
        return self.selected_item.message if self.selected_item else ""

    def _show(self, snapshot: Snapshot) -> None:
        if self.is_current:
            self._feed.request_database_access()
        unmet = merge_equal_warnings(check_requirements(snapshot))
        # Not by message: its numbers change, and the cursor must stay on the finding.
        groups = groupby((*snapshot.findings, *unmet), lambda item: f"{item.code} {item.severity} {item.subject}")
        self.items = {f"{key} {index}": item for key, group in groups for index, item in enumerate(group)}
        causes = {finding.key: finding for finding in snapshot.findings}
        self._steps = {f: suggest_next_step(causes.get(f.cause or ("", ""), f), snapshot) for f in self.items.values()}
        required = set(unmet)
        rows = tuple(
            Row(key, _make_cells(item, self._steps[item], is_requirement=item in required), item.message)
            for key, item in self.items.items()
        )
        counts = f"{pluralize(len(snapshot.findings), 'finding')}, {pluralize(len(unmet), 'unmet requirement')}"
        style = styles.WARNING if snapshot.findings else styles.MUTED
        summary = Cell(counts, style if rows else styles.UP)
        self.show_table(TableData("FINDINGS", summary, COLUMNS, rows, "● no findings, all requirements met"))

    def name_item(self, item: Finding) -> str:
        return make_title(item)

    def draw_item(self, item: Finding, width: int) -> list[Content]:
        """Draw the complete message of a finding, its next step, what the hosts report, and what clients get."""
        rows = [
            Fact("details", make_explanation(item)),
            Fact("next step", describe_step(self._steps[item]), Status(severity=StatusLevel.PROMINENT)),
        ]
        rows += present_repair(self._steps[item])
        rows += present_evidence(self._feed.snapshot.find_evidence(item)) if self._feed.snapshot else []
        rows += present_availability(self._feed.snapshot.availability) if self._feed.snapshot else []
        quotes = [row for row in rows if row.label == "error"]
        return draw_rows([row for row in rows if row.value], width, 1, quoted=quotes)


def _make_cells(finding: Finding, step: NextStep, *, is_requirement: bool) -> tuple[Cell, ...]:
    """Return the cells of a finding. A consequence is indented below its cause, which has the next step."""
    severity = (
        Cell("· tip", styles.MUTED)
        if is_tip(finding) and finding.severity is Severity.INFO
        else CELL_BY_SEVERITY[finding.severity]
    )
    if is_requirement:  # the dashboard does not count these among its warnings and tips
        severity = Cell(f"{severity.text[0]} set-up", severity.style)
    if finding.cause:
        return Cell(severity.text, styles.MUTED), Cell(f"╰ {make_title(finding)}", styles.MUTED), Cell("")
    return (
        severity,
        Cell(make_title(finding)),
        Cell(describe_step(step).replace("`", ""), styles.KEY_HINT if step.can_be_opened else ""),
    )
