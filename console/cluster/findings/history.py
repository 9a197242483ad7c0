"""What the diagnoses remember of earlier snapshots."""

from collections.abc import Hashable, Iterable, Sequence
from datetime import datetime, timedelta

from console.cluster.findings.finding import DATABASE_LAYERS, Layer, affects_verdict, get_layer
from console.cluster.findings.recurrence import MAX_FINDING_PAUSE, RecurrenceTracker
from console.cluster.findings.shared_faults import SERVER_SYMPTOM_CODES, SharedFaultTracker
from console.cluster.findings.unrepaired_servers import UnrepairedServerTracker
from console.cluster.snapshot import Finding, ReplicaSet, Severity, Snapshot

FIRST_READ_DURATION = timedelta(seconds=2)
MAX_RECORDING_AGE = timedelta(minutes=2)
"""The age up to which a recording is used. An older one may be about an earlier fault."""
ELECTION_CODE = "servers-failing-since-election"


class FindingHistory:
    """When each finding began, and when the Primary changed; None for what was so when this console started."""

    def __init__(self) -> None:
        self.onsets: dict[Hashable, datetime | None] = {}
        """When each finding and each fault began, by its key; None if it was there when this console started."""
        self.election_at: datetime | None = None
        self.former_primary_worked_at: datetime | None = None
        """The last time before that election at which a Primary took writes."""
        self.started_at: datetime | None = None
        self.server_failed_at: dict[str, datetime] = {}
        """The time of the latest snapshot with a symptom of each server."""
        self.shared_faults = SharedFaultTracker()
        self.recurrences = RecurrenceTracker()
        self.unrepaired_servers = UnrepairedServerTracker()
        self._seen_at: dict[Hashable, datetime] = {}
        self._term: int | None = None
        self._primary_worked_at: datetime | None = None

    def record(self, snapshot: Snapshot, findings: Sequence[Finding]) -> None:
        now = snapshot.at
        self.started_at = self.started_at or (now if snapshot.has_been_read else None)
        is_observing = self.started_at is not None and now - self.started_at > FIRST_READ_DURATION
        self._seen_at |= dict.fromkeys(_list_keys(findings), now)
        self.server_failed_at |= {f.subject: now for f in findings if f.code in SERVER_SYMPTOM_CODES}
        election = ELECTION_CODE, snapshot.replica_set.title
        if election in self._seen_at and snapshot.replica_set.has_primary is None:
            self._seen_at[election] = now  # a Primary that cannot be read does not show that this has ended
        self._seen_at = {key: at for key, at in self._seen_at.items() if now - at <= MAX_FINDING_PAUSE}
        self.onsets = {key: self.onsets.get(key, now if is_observing else None) for key in self._seen_at}
        if (primary := snapshot.replica_set.primary) is None:
            if self._term is None:
                self._term = _find_term_without_primary(snapshot.replica_set)
            return
        if primary.term not in (None, self._term):
            self.election_at = now if is_observing and self._term is not None else None
            self._term = primary.term
            if election not in self.onsets:  # else they fail since an earlier one
                self.former_primary_worked_at = self._primary_worked_at
        if not snapshot.availability.writes.is_failing:
            self._primary_worked_at = now

    def adopt_election(self, recorded: Snapshot, snapshot: Snapshot) -> None:
        """Take over that the servers have failed since an election, which only an earlier console has seen."""
        key = ELECTION_CODE, recorded.replica_set.title
        former = recorded.replica_set.primary
        primary = snapshot.replica_set.primary
        is_same_term = former is not None and primary is not None and former.term == primary.term
        is_current = is_same_term and snapshot.at - recorded.at <= MAX_RECORDING_AGE
        is_outage = any(f.key == key and f.severity is Severity.CRITICAL for f in recorded.findings)
        if primary and is_current and is_outage and self.election_at is None:
            self.election_at = primary.election_at or recorded.at
            self._seen_at[key] = snapshot.at
            self.onsets.setdefault(key, None)

    def get_onset(self, finding: Finding, now: datetime) -> datetime:
        """Return when the fault of a finding began; the start of this console if it is older."""
        return self.onsets.get(_make_fault_key(finding)) or self.started_at or now


def _find_term_without_primary(replica_set: ReplicaSet) -> int | None:
    """Return the term to compare a later Primary with, while none is seen; 0 if there certainly is none.

    A Primary that this console merely reads late has the term of the others, and is not new.
    """
    terms = (member.term for member in replica_set.members if member.term)
    return 0 if replica_set.has_primary is False else min(terms, default=None)


def _list_keys(findings: Sequence[Finding]) -> Iterable[Hashable]:
    return (*(finding.key for finding in findings), *map(_make_fault_key, filter(affects_verdict, findings)))


def _make_fault_key(finding: Finding) -> Hashable:
    """Return a key that is equal for the successive findings of one fault.

    A server or a backend that first hangs and then fails its checks has two findings in a row, but one fault. So has a
    replica set that first loses its Primary, and then its majority.
    """
    layer = get_layer(finding)
    if finding.code == "primary-unknown" or (layer in DATABASE_LAYERS and finding.severity is Severity.CRITICAL):
        return Layer.WRITES
    if layer in (Layer.SERVER, Layer.ANSWERS):
        return Layer.SERVER, finding.subject
    if layer is Layer.POOL and finding.severity is Severity.CRITICAL:
        return Layer.POOL, finding.subject.partition("/")[2]
    return finding.key
