"""The rows of readiness with equal rows joined, so that a healthy site of any size has only a few."""

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from console.cluster.readiness.report import Readiness, ReadinessRow
from console.presentation.readiness import summarize_failure, summarize_reboot
from console.presentation.rows import Status, StatusLevel

FAULT_LEVELS = (StatusLevel.FAILED, StatusLevel.WARNING, StatusLevel.OFF)
"""The levels that count as a fault, the worst first. The last one is that of an accepted risk."""
LABEL_BY_LEVEL = {StatusLevel.WARNING: "to correct", StatusLevel.UNKNOWN: "not known", StatusLevel.OFF: "accepted"}
DEFAULT_NAMES_LENGTH = 30


class JoinedRow(NamedTuple):
    """Machines with the same answers for a failure and a reboot, and the failure domains whose loss is no worse."""

    rows: Sequence[ReadinessRow]
    failure: Status
    reboot: Status
    """The answer for a reboot; without a label if the row has only failure domains."""

    @property
    def names(self) -> list[str]:
        return [row.prediction.name for row in self.rows]

    @property
    def has_fault(self) -> bool:
        return self.failure.severity in FAULT_LEVELS or self.reboot.severity in FAULT_LEVELS

    def format_names(self, max_length: int = DEFAULT_NAMES_LENGTH) -> str:
        """`app1, app2, rack-c`, or the names that fit and the number of the others: `app1, app2 +998`."""
        names = self.names
        for count in range(min(len(names), max_length), 0, -1):
            others = f" +{len(names) - count}" if count < len(names) else ""
            if len(text := ", ".join(names[:count]) + others) <= max_length:
                return text
        return f"{names[0]} +{len(names) - 1}" if len(names) > 1 else names[0]


def join_equal_rows(readiness: Readiness) -> list[JoinedRow]:
    """Join the rows with equal answers, the worst first. Each machine and failure domain is in exactly one.

    Machines are joined only within a tier, because the same answer has other reasons in another one.
    """
    groups: dict[object, list[ReadinessRow]] = {}
    for row in readiness.rows:
        if row.prediction.kind == "machine":
            roles = frozenset(takeover.role for takeover in row.prediction.takeovers)
            groups.setdefault((summarize_failure(row), summarize_reboot(row), roles), []).append(row)
    key_by_node = {
        node: key
        for key, rows in groups.items()
        if summarize_reboot(rows[0]).severity not in FAULT_LEVELS  # it would seem to be a fault of the whole domain
        for row in rows
        for node in row.prediction.nodes
    }
    for row in readiness.rows:
        if row.prediction.kind == "domain":
            failure = summarize_failure(row)
            own_keys = (key_by_node[node] for node in row.prediction.nodes if node in key_by_node)
            key = next((key for key in own_keys if summarize_failure(groups[key][0]) == failure), failure)
            groups.setdefault(key, []).append(row)
    joined = (
        JoinedRow(rows, summarize_failure(rows[0], has_date=False), summarize_reboot(rows[0]))
        for rows in groups.values()
    )
    return sorted(joined, key=_rank)


def summarize_joined_rows(joined_rows: Sequence[JoinedRow]) -> Status:
    """Count the machines and failure domains by their worst answer: `1 to correct, 2 not known`."""
    counts = Counter(_find_worst_level(joined) for joined in joined_rows for _ in joined.rows)
    text = ", ".join(f"{counts[level]} {label}" for level, label in LABEL_BY_LEVEL.items() if counts[level])
    if not text:
        return Status("no test has failed", StatusLevel.OK) if joined_rows else Status()
    if all(map(_has_no_doubt_but_clients, joined_rows)):
        text = f"no test has failed; {counts[StatusLevel.UNKNOWN]} survived only if clients switch"
    return Status(text, next(level for level in LABEL_BY_LEVEL if counts[level]))


def _has_no_doubt_but_clients(joined: JoinedRow) -> bool:
    """Whether nothing is wrong or untested, except that clients may have to find another load balancer."""
    if joined.reboot.severity in (*FAULT_LEVELS, StatusLevel.UNKNOWN):
        return False
    return joined.failure.severity is StatusLevel.OK or all(row.prediction.depends_on_clients for row in joined.rows)


def _find_worst_level(joined: JoinedRow) -> StatusLevel:
    levels = (joined.failure.severity, joined.reboot.severity)
    if StatusLevel.FAILED in levels:
        return StatusLevel.WARNING
    return next((level for level in LABEL_BY_LEVEL if level in levels), StatusLevel.OK)


def _rank(joined: JoinedRow) -> tuple[bool, ...]:
    """Return the sort key of a row: faults, then unknown losses, then pauses. A test that was not made moves no row."""
    levels = (joined.failure.severity, joined.reboot.severity)
    is_known = joined.rows[0].prediction.is_survived is not None
    return *(level not in levels for level in FAULT_LEVELS), is_known, not joined.rows[0].pauses
