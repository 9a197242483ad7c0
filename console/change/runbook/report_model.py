"""The report of a runbook run as values: changes, operators, reasons, proofs and effects on clients.

All texts are safe for a terminal; other formats must escape them.
"""

from datetime import datetime

import msgspec

from console.change.model.plan import Check
from console.change.runbook.measurements import (
    ClusterState,
    PrimaryChange,
    RequestCounts,
    count_requests,
    find_primary_change,
)
from console.cluster.base.immutable import Immutable


class ReportLine(Immutable, kw_only=True):
    """One journal record, as a line of the report."""

    at: datetime
    kind: str
    message: str
    operator: str
    seq: int
    hash: str
    step: int | None = None
    stage: str = ""


class ChangeReport(Immutable, kw_only=True):
    """One run of an action: its checks, and each step with its command and proof."""

    run_id: str
    title: str
    impact: str
    plan_hash: str
    checks: tuple[Check, ...]
    lines: tuple[ReportLine, ...]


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
    changes: tuple[ChangeReport, ...] = ()
    lines: list[ReportLine] = msgspec.field(default_factory=list)
    """Problems, answers, pauses and approvals."""
    before: ClusterState | None = None
    after: ClusterState | None = None

    @property
    def duration_s(self) -> float | None:
        """None until the stage has ended."""
        return (self.ended_at - self.started_at).total_seconds() if self.ended_at else None

    @property
    def request_counts(self) -> RequestCounts:
        return count_requests((self.before, self.after))

    @property
    def primary_change(self) -> PrimaryChange | None:
        return find_primary_change(self.before, self.after)


class ReportFigure(Immutable, kw_only=True):
    """The state of the cluster at one important moment."""

    file_name: str
    """File name: `1f2e3d4c-02-after-3-app1-1.svg`."""
    title: str
    at: datetime
    state: ClusterState
    record_seq: int


class RunReport(Immutable, kw_only=True):
    """The report of the whole run."""

    id: str
    runbook: str
    title: str
    purpose: str
    cluster: str
    operator: str
    reason: str
    parameters: tuple[tuple[str, str], ...]
    started_at: datetime
    ended_at: datetime | None
    """None until the run has ended."""
    outcome: str
    end_message: str
    interruptions: tuple[tuple[str, str], ...] = ()
    """Stops, takeovers and requests for a rollback, as label and text."""
    is_from_shared_records: bool = False
    stages: tuple[StageReport, ...]
    figures: tuple[ReportFigure, ...]
    request_counts: RequestCounts
    primary_changes: tuple[PrimaryChange, ...]
    drill_summaries: tuple[str, ...]
    first_record: ReportLine
    last_record: ReportLine
    corrupt_record_numbers: tuple[int, ...]
    """Numbers of corrupt records."""

    @property
    def duration_s(self) -> float | None:
        """None until the run has ended."""
        return (self.ended_at - self.started_at).total_seconds() if self.ended_at else None

    @property
    def max_time_without_primary_s(self) -> float | None:
        """Longest time without a Primary, in seconds; None if one was not measured."""
        gaps = [change.time_without_primary_s for change in self.primary_changes]
        return None if None in gaps else max((gap for gap in gaps if gap is not None), default=0.0)
