"""The times in the status of a member, by this machine's clock."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from msgspec.structs import replace

from console.api import Immutable, ReplicaSetFacts

from .configuration import Document
from .peers import EPOCH_YEAR
from .scheduler import MeasurementResults

RECENT_ELECTION_WINDOW = timedelta(minutes=1)
CLOCK_TOLERANCE_S = 1.0
WRITE_TIME_FIELDS_BY_CONCERN = {
    "majority": ("lastCommittedWallTime", "wMajorityWriteAvailabilityDate"),
    1: ("lastAppliedWallTime", "newTermStartDate"),
}
"""For each write concern, the keys for the times of the newest acknowledged write and of the first of a term."""


class TimedStatus(Immutable):
    """An answer to replSetGetStatus, and when it was requested and received."""

    document: Document
    sent_at: datetime
    received_at: datetime

    def to_local_clock(self, value: object) -> datetime | None:
        """Convert a time of this member to this machine's clock; return None if it is unset.

        The clocks count as equal if the date of the answer lies between its request and its arrival.
        """
        date = self.document.get("date")
        if not isinstance(value, datetime) or not isinstance(date, datetime) or value.year <= EPOCH_YEAR:
            return None
        return min(max(date.replace(tzinfo=UTC), self.sent_at), self.received_at) - (date - value)

    @property
    def clock_ahead_s(self) -> float | None:
        """The smallest difference from this machine's clock that explains the date of the answer."""
        date = self.document.get("date")
        local = self.to_local_clock(date)
        return (date.replace(tzinfo=UTC) - local).total_seconds() if date and local else None

    def get_time_before_response(self, seconds: float) -> datetime:
        return (self.to_local_clock(self.document.get("date")) or self.received_at) - timedelta(seconds=seconds)


def do_clocks_agree(statuses: Sequence[TimedStatus]) -> bool:
    offsets_s = [status.clock_ahead_s or 0.0 for status in statuses]
    return max(offsets_s, default=0.0) - min(offsets_s, default=0.0) <= CLOCK_TOLERANCE_S


def add_write_times(
    results: MeasurementResults, status: TimedStatus | None, writer: TimedStatus | None
) -> ReplicaSetFacts:
    """Return the facts of the set with the times of the newest acknowledged write and of the first of the term.

    `writer` is a status of the member that made the newest write. There are times only for the write concerns
    `majority` and 1.
    """
    facts = results.replica_set
    concern = results.write_concern
    if status is None or concern is None or concern.w not in WRITE_TIME_FIELDS_BY_CONCERN:
        return facts
    newest_key, first_key = WRITE_TIME_FIELDS_BY_CONCERN[concern.w]
    first = status.to_local_clock(status.document.get("electionCandidateMetrics", {}).get(first_key))
    if first and results.first_write_delay and concern.w == "majority":
        first += results.first_write_delay
    return replace(
        facts,
        last_acknowledged_at=writer.to_local_clock(status.document.get("optimes", {}).get(newest_key))
        if writer
        else None,
        writable_since=first if first and status.received_at - first < RECENT_ELECTION_WINDOW else None,
    )
