"""The report of a runbook run as values: changes, operators, reasons, proofs and effects on clients.

All texts are safe for a terminal; other formats must escape them.
"""

from collections.abc import Iterator, Sequence
from datetime import datetime

import msgspec
from msgspec.structs import replace

from console.base.values.duration import format_measured_duration
from console.base.values.immutable import Immutable
from console.change.journal.stage_numbers import describe_stage_key, format_stage_number, get_rolled_back_key
from console.change.runbook.machine_log import COLUMNS, MachineRow, group_package_changes
from console.change.runbook.measurements import ClusterState, describe_requests
from console.change.values.client_impact import find_primary_change
from console.change.values.plan import Check


class ReportLine(Immutable, kw_only=True):
    """One journal record, as a line of the report."""

    at: datetime
    kind: str
    message: str
    seq: int
    hash: str
    step: int | None = None
    stage: str = ""


class ChangeSection(Immutable, kw_only=True):
    """What one stage shows of a run of an action: its checks, and each step with its command and proof."""

    run_id: str
    title: str
    impact: str
    checks: tuple[Check, ...]
    lines: tuple[ReportLine, ...]
    ended_sessions: tuple[str, ...] = ()


class StageReport(msgspec.Struct, kw_only=True):
    """One pass through a stage, or the events between two stages."""

    key: str = ""
    """Key of the stage; empty between two stages."""
    title: str = ""
    started_at: datetime
    start_record_number: int = 0
    """Number of the record that started the stage; 0 if it had not started yet."""
    ended_at: datetime | None = None
    outcome: str = ""
    message: str = ""
    changes: tuple[ChangeSection, ...] = ()
    lines: list[ReportLine] = msgspec.field(default_factory=list)
    """Problems, answers, pauses and approvals."""
    before: ClusterState | None = None
    after: ClusterState | None = None

    @property
    def heading(self) -> str:
        if not self.key:
            return "Between stages"
        number = format_stage_number(get_rolled_back_key(self.key))
        return f"{number} {self.title}" if self.title else describe_stage_key(self.key)

    def describe_outcome(self) -> str:
        if not self.ended_at:
            return "not ended"
        text = f"{self.outcome} after {format_period(self.started_at, self.ended_at)}"
        return f"{text}: {self.message}" if self.message else text

    def describe_client_impact(self) -> Iterator[str]:
        """Yield the stage's effects on clients, if it changed something."""
        if self.changes:
            ended_sessions = (text for change in self.changes for text in change.ended_sessions)
            yield describe_requests((self.before, self.after), ended_sessions)
        if primary_change := find_primary_change(self.before, self.after):
            yield primary_change.summary


class ReportFigure(Immutable, kw_only=True):
    """The state of the cluster at one important moment."""

    file_name: str
    """File name: `1f2e3d4c-02-after-3-app1-1.svg`."""
    title: str
    at: datetime
    state: ClusterState
    record_seq: int


class ReportTable(Immutable):
    """A table of texts below a heading."""

    heading: str
    titles: Sequence[str]
    rows: Sequence[Sequence[str]]


class RunReport(Immutable, kw_only=True):
    """The report of the whole run."""

    title: str
    cluster: str
    facts: tuple[tuple[str, str], ...]
    """The facts at the top of the report, as label and text."""
    outcome: str
    end_message: str
    machines: tuple[MachineRow, ...] = ()
    stages: tuple[StageReport, ...]
    figures: tuple[ReportFigure, ...]
    first_record: ReportLine
    last_record: ReportLine
    corrupt_record_numbers: tuple[int, ...]
    is_from_shared_records: bool = False

    def omit_details(self) -> RunReport:
        """The page for a ticket: without the stages, and with only the first and the last screenshot."""
        return replace(self, stages=(), figures=(*self.figures[:1], *self.figures[1:][-1:]))

    def list_tables(self) -> list[ReportTable]:
        """One row for each machine, and one for each changed package; a table without rows is left out."""
        columns = [column for column in COLUMNS if any(column in machine.cells for machine in self.machines)]
        machines = [(row.name, *(row.cells.get(column, "-") for column in columns)) for row in self.machines]
        packages = [
            (change.name, change.old_text, change.new_text, ", ".join(names))
            for change, names in group_package_changes(self.machines).items()
        ]
        tables = (
            ReportTable("Machines", ("machine", *columns), machines),
            ReportTable("Packages", ("package", "old version", "new version", "machines"), packages),
        )
        return [table for table in tables if table.rows]

    def describe_journal_integrity(self) -> str:
        if self.is_from_shared_records:
            return "read from the replica set and numbered from 1; the hashes are those in the operators' journals"
        if self.corrupt_record_numbers:
            return f"CORRUPT records: {', '.join(map(str, self.corrupt_record_numbers))}"
        return "all records are intact"


def format_period(start: datetime, end: datetime) -> str:
    return format_measured_duration((end - start).total_seconds(), is_exact=True)
