"""What the measurements of a member remember, to compare it with their next reading."""

from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple

from bson import Timestamp

from console.api import Traffic

FIRST_ROLLBACK_ID = 1


class WriteCounters(NamedTuple):
    """One reading of the counters of writes."""

    at: datetime
    commit_point: object
    ended: Traffic
    """The writes that have ended. Here `succeeded` includes the failed ones."""
    replicated_count: int
    """The ended writes that had asked for other members."""


class Standstill(NamedTuple):
    """The time of the newest write, and since when further writes have waited behind it."""

    position: datetime
    first_seen_at: datetime | None
    """When writes were first seen to wait at this position; None if nothing waited."""
    started_at: datetime


@dataclass
class EarlierReadings:
    """The remembered values of one server process. All times are by its clock, and None is not read yet."""

    rejected_connection_count: int | None = None
    write_counters: WriteCounters | None = None
    writes_counted_at: datetime | None = None
    operations_read_at: datetime | None = None
    standstills: dict[str, Standstill] = field(default_factory=dict)
    """Where the storage and the journal stand."""
    commit_point: Timestamp | None = None
    commit_point_moved_at: datetime | None = None
    clients_waited_at: datetime | None = None
    """When clients were last seen to wait for a majority, since replication has been behind."""
    rollback_id: int | None = None
    searched_rollback_id: int = FIRST_ROLLBACK_ID
    """The rollback ID for which the log was last searched."""
