"""Measures how fast members copy data and catch up, and estimates the time that an initial sync still needs.

1. The rate is the average of the present attempt, without the time in which the sync stood still. The member reports
   that time itself, so a console that has just started has the rate too.
2. The indexes of a collection are built after its last document. Until enough builds have been watched, a byte of an
   index counts like a byte of data.
3. While the oplog is applied, the time left follows from how fast the backlog shrinks.

Example: 1 of 2 GiB took 100 s, and 20 s of these were the index builds for half of all documents. That leaves 80 s for
the other GiB, and 20 s for its indexes.
"""

from collections import deque

from msgspec.structs import replace

from console.cluster.replication.initial_sync import compute_standstill_limit_s, find_copy_size
from console.cluster.replication.successors import MAX_CAUGHT_UP_LAG_S
from console.cluster.snapshot import CopySize, Health, Member, MemberState, ReplicaSet, SyncPhase, SyncProgress

MIN_MEASURED_S = 5.0
MIN_MEASURED_BYTES = 8 * 2**20
"""The bytes that a rate needs. Less is only the small collections and first batches with which a sync begins."""
MIN_CATCH_UP_MEASURED_S = 15.0
"""How long a backlog must be watched for a rate. It shrinks in batches, so the first seconds give a wrong one."""
MIN_WATCHED_SHARE = 0.1
"""The share of the documents whose index builds must be watched to estimate the others."""
FINISH_S = 5.0
"""The time from the last byte until the other members report the member as SECONDARY."""
SAMPLE_INTERVAL_S = 2.0
MAX_SAMPLES = 30
MAX_READ_GAP_S = 30.0
"""The longest time between two reads that counts as watched."""


class SyncTracker:
    """Adds rates and estimates to the members that sync or are behind. It keeps a fixed number of values for each."""

    def __init__(self) -> None:
        self._attempts: dict[str, _Attempt] = {}
        self._backlogs: dict[str, deque[tuple[float, float]]] = {}
        """The samples of each member by name: when it was read, and how many seconds of writes it lacked."""

    def add_rates(self, replica_set: ReplicaSet, now_s: float) -> ReplicaSet:
        members = tuple(self._track(member, replica_set, now_s) for member in replica_set.members)
        return replace(replica_set, members=members)

    def _track(self, member: Member, replica_set: ReplicaSet, now_s: float) -> Member:
        if member.health is not Health.UP:
            return member
        read_s = now_s - (member.age_s or 0.0)
        if (rate := self._measure_catch_up_rate(member, read_s)) is not None:
            member = replace(member, catch_up_rate=rate)
        progress = member.progress
        if progress is None:
            self._attempts.pop(member.name, None)
            return member
        attempt = self._attempts.get(member.name)
        if attempt is None or not attempt.continues_with(progress):
            attempt = _Attempt(progress, read_s)
            self._attempts[member.name] = attempt
        attempt.record(progress, read_s)
        return replace(member, progress=attempt.add_estimate(find_copy_size(replica_set), member.catch_up_rate))

    def _measure_catch_up_rate(self, member: Member, read_s: float) -> float | None:
        backlog_s = _get_backlog_s(member)
        if backlog_s is None:
            self._backlogs.pop(member.name, None)
            return None
        samples = self._backlogs.setdefault(member.name, deque(maxlen=MAX_SAMPLES))
        if not samples or read_s - samples[-1][0] >= SAMPLE_INTERVAL_S:
            samples.append((read_s, backlog_s))
        first_read_s, first_backlog_s = samples[0]
        period_s = read_s - first_read_s
        return (first_backlog_s - backlog_s) / period_s if period_s >= MIN_CATCH_UP_MEASURED_S else None


def _get_backlog_s(member: Member) -> float | None:
    if member.progress:
        return member.progress.backlog_s
    is_behind = member.state is MemberState.SECONDARY and (member.lag_s or 0.0) > MAX_CAUGHT_UP_LAG_S + member.delay_s
    return member.lag_s if is_behind else None


class _Attempt:
    """What this console has watched of one attempt."""

    def __init__(self, progress: SyncProgress, read_s: float) -> None:
        self._progress = progress
        self._read_s = read_s
        self._still_s = 0.0
        self._unreported_still_s = 0.0
        """The part of the present standstill that the member counts as work, as when its source hangs."""
        self._lost_s = 0.0
        """The sum of these parts for all earlier standstills."""
        self._rate: float | None = None
        self._current_build_s = 0.0
        self._finished_builds_s = 0.0
        self._finished_builds_documents = 0

    def continues_with(self, progress: SyncProgress) -> bool:
        before = self._progress
        return progress.failed_attempts == before.failed_attempts and progress.copied_bytes >= before.copied_bytes

    def record(self, progress: SyncProgress, read_s: float) -> None:
        before = self._progress
        passed_s = max(0.0, read_s - self._read_s)
        if _get_position(progress) == _get_position(before):
            self._still_s += passed_s
            self._unreported_still_s += (progress.working_s or 0.0) - (before.working_s or 0.0)
        else:
            if self._still_s > compute_standstill_limit_s(before.phase, self._rate):
                self._lost_s += self._unreported_still_s
            self._still_s = 0.0
            self._unreported_still_s = 0.0
            self._rate = self._measure_rate(progress)
        if self._rate is None:
            self._rate = self._measure_rate(progress)
        if before.phase is SyncPhase.INDEXES and passed_s <= MAX_READ_GAP_S:
            self._current_build_s += passed_s
        if progress.finished_documents > before.finished_documents:
            self._finished_builds_s += self._current_build_s
            self._finished_builds_documents += progress.finished_documents - before.finished_documents
            self._current_build_s = 0.0
        self._progress = progress
        self._read_s = read_s

    def add_estimate(self, size: CopySize | None, catch_up_rate: float | None) -> SyncProgress:
        """Return the progress with its rate and the time left.

        A plugin that reports no working time keeps its own estimate.
        """
        progress = replace(self._progress, still_s=self._still_s)
        if progress.working_s is None:
            return progress
        if progress.phase is SyncPhase.OPLOG:
            left_s = (progress.backlog_s or 0.0) / catch_up_rate if catch_up_rate and catch_up_rate > 0 else None
        else:
            left_s = self._estimate_copy_s(size, progress.working_s - self._lost_s) if self._rate else None
        return replace(progress, bytes_per_s=self._rate, remaining_s=None if left_s is None else left_s + FINISH_S)

    def _measure_rate(self, progress: SyncProgress) -> float | None:
        working_s = (progress.working_s or 0.0) - self._lost_s
        is_enough = progress.copied_bytes >= min(MIN_MEASURED_BYTES, progress.total_bytes / 10) > 0
        return progress.copied_bytes / working_s if is_enough and working_s >= MIN_MEASURED_S else None

    def _estimate_copy_s(self, size: CopySize | None, working_s: float) -> float:
        progress = self._progress
        left_bytes = max(0, progress.total_bytes - progress.copied_bytes)
        working_s = max(0.0, working_s - self._current_build_s)
        if size is None or not size.document_count:
            return left_bytes * working_s / progress.copied_bytes + self._current_build_s / 2
        indexed_share = min(1.0, progress.finished_documents / size.document_count)
        if self._finished_builds_documents >= MIN_WATCHED_SHARE * size.document_count:
            all_builds_s = self._finished_builds_s * size.document_count / self._finished_builds_documents
        else:
            all_builds_s = size.index_bytes * working_s / (progress.copied_bytes + size.index_bytes * indexed_share)
        # The builds that were watched may be slower than the others, so the copy keeps a part of the time.
        copy_s = max(working_s - all_builds_s * indexed_share, working_s / 4)
        # A build that takes longer than expected is assumed to be two thirds done.
        builds_left_s = max(all_builds_s * (1 - indexed_share) - self._current_build_s, self._current_build_s / 2)
        return left_bytes * copy_s / progress.copied_bytes + builds_left_s


def _get_position(progress: SyncProgress) -> tuple[object, ...]:
    return progress.phase, progress.copied_bytes, progress.work_count
