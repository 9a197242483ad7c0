"""The replica set and its members."""

from datetime import date, datetime
from enum import StrEnum

from msgspec import field

from console.base.values.immutable import Immutable, Uncompared
from console.base.values.reason import NO_REASON, Reason, WithReasons
from console.cluster.snapshot.outcomes import Traffic
from console.cluster.snapshot.past import ReplicaSetHistory
from console.cluster.snapshot.service import CONNECTION_WARNING_RATIO
from console.cluster.snapshot.states import Health, MemberState


class PeerView(Immutable, kw_only=True):
    """One member's view of another (or of itself), from its replSetGetStatus."""

    address: str
    state: MemberState
    health: Health
    says: str = ""
    """The last heartbeat message, where there is one."""
    heartbeat_age_s: Uncompared[float | None] = None
    lag_s: Uncompared[float | None] = None
    uptime_s: Uncompared[float | None] = field(name="up_s", default=None)
    """For how long it has been seen as up; for the member itself, the age of its process."""
    is_authentication_failing: bool = False
    """Whether it answers heartbeats, but the two members do not accept each other's key or certificate."""


class SyncPhase(StrEnum):
    """What an initial sync is doing. The first two alternate for each collection."""

    DATA = "data"
    INDEXES = "indexes"
    OPLOG = "oplog"


class SyncProgress(Immutable, kw_only=True):
    """The progress of an initial sync; it ends only when the state is SECONDARY."""

    copied_bytes: int
    total_bytes: int
    failed_attempts: int = 0
    remaining_s: Uncompared[float | None] = None
    """The estimated time until its end. The console replaces it with its own estimate if `working_s` is reported."""
    phase: SyncPhase = SyncPhase.DATA
    working_s: Uncompared[float | None] = None
    """For how long the present attempt has run, without the time in which its source was unreachable."""
    work_count: Uncompared[int] = 0
    """Any number that changes while the sync advances without copying bytes."""
    finished_documents: Uncompared[int] = 0
    """The documents of the collections whose indexes are built."""
    backlog_s: Uncompared[float | None] = None
    """The seconds of writes that it still has to apply; only in the phase OPLOG."""
    is_source_unreachable: bool = False
    last_failure: str = ""
    """Why the latest failed attempt has failed."""
    has_fallen_off_oplog: bool = False
    """Whether that attempt needed writes that its source no longer had."""
    bytes_per_s: Uncompared[float | None] = None
    """The speed of the copy; set by the console, once it is measured."""
    still_s: Uncompared[float] = 0.0
    """How long the console has seen no progress; set by the console."""


class CopySize(Immutable, kw_only=True):
    """The disk space that a copy of a member's data needs."""

    stored_bytes: int
    """The collections, as they are compressed on disk."""
    index_bytes: int
    oplog_bytes: int = 0
    """The limit of its oplog; 0 if unknown."""
    document_count: int = 0
    unused_bytes: int = 0
    """The free space inside its files, which the other sizes do not include."""

    @property
    def certain_bytes(self) -> int:
        """The least that a copy needs.

        `unused_bytes` is subtracted, because deletes that have freed whole pages have left about as much unused in the
        other pages.
        """
        return max(0, self.stored_bytes + self.index_bytes - self.unused_bytes)


class Connections(Immutable, kw_only=True):
    """The incoming connections of a member; their number changes all the time, so only its level is compared."""

    used: Uncompared[int]
    limit: Uncompared[int]
    is_near_limit: bool
    is_exhausted: bool

    @classmethod
    def from_usage(cls, used: int, limit: int, *, rejects: bool = False) -> Connections:
        """Compute the level from the numbers; a client needs two connections, one of them to monitor the member."""
        is_near_limit = used >= CONNECTION_WARNING_RATIO * limit
        is_exhausted = is_near_limit and (rejects or limit - used < 2)
        return cls(used=used, limit=limit, is_near_limit=is_near_limit, is_exhausted=is_exhausted)


class Rollback(Immutable, kw_only=True):
    """A rollback, in which a member has discarded writes that the new Primary does not have."""

    at: datetime
    is_time_known: bool = field(name="time_known", default=True)
    """Whether `at` is the real time; otherwise it is only the earliest possible one."""
    writes: int | None = None
    """The number of discarded operations, if known."""
    collections: tuple[str, ...] = ()
    directory: str = ""
    """Where the member has saved the documents, if known."""


class OldData(Immutable, kw_only=True):
    """The data that a resync has moved aside on a member."""

    member: str
    path: Uncompared[str]
    size_bytes: Uncompared[int | None] = None
    """Its size; None if this user may not read it."""


class MissingPrivilege(Immutable, kw_only=True):
    """Something that is not measured because the user may not read it."""

    subject: str
    grant_command: str
    """The command that allows it."""


MAX_HANDOVER_S = 5.0
"""The time after which a change of the Primary is an outage. An orderly one takes up to 2 s."""
INSTABILITY_WINDOW_S = 600.0
"""How long restarts and elections count as recent; Kubernetes waits up to 5 minutes between two starts."""

_VOTING_STATES = (
    MemberState.PRIMARY,
    MemberState.SECONDARY,
    MemberState.RECOVERING,
    MemberState.STARTUP2,
    MemberState.ARBITER,
    MemberState.ROLLBACK,
)
"""The states in which a member can vote, from "Replica Set Member States" in MongoDB's manual."""


class Member(WithReasons, kw_only=True):
    """One member of the replica set, as it reports itself, else as its peers report it."""

    name: str
    address: str
    domain: str = ""
    state: MemberState = MemberState.UNKNOWN
    health: Health = Health.UNKNOWN
    """The health of this console's connection to it; for its peers' view see `seen_by`."""
    reason: Reason = NO_REASON
    votes: int = 0
    priority: float = 0.0
    hidden: bool = False
    arbiter: bool = False
    delay_s: int = 0
    newly_added: bool = False
    """Whether it was added, but its vote does not count yet."""
    configured: bool = True
    """Whether it is in the configuration; False: only in the cluster file, or removed."""
    is_unlisted: bool = False
    """Whether it is in the configuration, and no node of the cluster file can be this member."""
    options: tuple[str, ...] = ()
    """Its other options in the configuration, in MongoDB's syntax, to add it again."""
    lag_s: float | None = None
    """Seconds behind the Primary, both optimes from one read; None if unknown."""
    ping_ms: Uncompared[float | None] = None
    sync_source: str | None = None
    progress: SyncProgress | None = None
    version: str = ""
    compatibility: str = ""
    """The feature compatibility version of the set, e.g. `6.0`."""
    term: int | None = None
    config_version: int | None = None
    believes_primary: str | None = None
    """The address of the Primary in this member's own view."""
    writable: bool = False
    """Whether it reports that it accepts writes."""
    too_stale: bool = False
    """Whether it is too far behind every oplog that it could copy from, so that it needs a full resync."""
    oplog_window_s: Uncompared[float | None] = None
    oplog_full_s: Uncompared[float | None] = None
    """Seconds that its oplog covers once it is full, at the present rate."""
    oplog_begins_at: Uncompared[datetime | None] = None
    """The time of the oldest write in its oplog, by the clock of the Primary that made it."""
    data_bytes: Uncompared[int | None] = None
    """The data that an initial sync has to copy."""
    copy_size: Uncompared[CopySize | None] = None
    catch_up_rate: Uncompared[float | None] = None
    """The seconds of writes that it gains each second, negative if it loses; set by the console while it is behind."""
    cache_bytes: int | None = None
    """The limit of its WiredTiger cache."""
    election_at: datetime | None = None
    """When its latest term as Primary began, from its election metrics."""
    process_id: str = ""
    """The identity of the process, the same at every address."""
    seen_by: tuple[tuple[str, PeerView], ...] = ()
    """(name of the peer, what it reports about this member)."""
    tags: tuple[tuple[str, str], ...] = ()
    """(name, value) from the configuration."""
    backup_lock: bool | None = None
    """Whether it is locked with db.fsyncLock() and applies no writes; None if not measured."""
    index_builds: tuple[str, ...] | None = None
    """The collections on which it is building an index; None if not measured."""
    connections: Connections | None = None
    rejecting_clients_for_s: Uncompared[float | None] = None
    """For how long it has closed each new connection without an answer, as it does at its connection limit."""
    end_of_life: date | None = None
    """When the series of its version gets its last fixes, if known."""
    certificate_expires_at: datetime | None = None
    certificate_expired: bool = False
    """Whether its certificate has expired, by its own clock or as the TLS handshake shows."""
    disk_bytes: Uncompared[int | None] = None
    """The size of the file system of its data directory."""
    disk_used_bytes: Uncompared[int | None] = None
    rollback: Rollback | None = None
    """The latest rollback since its process started."""
    missing_privileges: tuple[MissingPrivilege, ...] = ()
    had_backup_lock: bool = False
    """Whether it does not answer, and was locked when it last did."""
    old_data: OldData | None = None
    """The data that a resync has moved aside; None if none was found."""
    clock_ahead_s: Uncompared[float | None] = None
    """By how much its clock is at least ahead of this machine's; negative if it is behind."""
    write_totals: Uncompared[Traffic | None] = None
    """The writes that its process has ended since it was first read, without this console's probes."""
    takeover_count: int = 0
    """The elections that its process has won because there was no Primary."""
    restart_count: int = 0
    """The restarts that this console has seen recently, without those that operators made with a console."""
    restart_age_s: Uncompared[float | None] = None
    """Seconds since the latest of them was noticed."""
    age_s: Uncompared[float | None] = None

    @property
    def voting(self) -> bool:
        """Whether its vote counts for the majority."""
        return self.votes > 0 and not self.newly_added

    @property
    def up(self) -> bool:
        """Whether it answers, and its state lets it vote; for whether it has a vote see `voting`."""
        return self.health is Health.UP and self.state in _VOTING_STATES

    @property
    def may_vote(self) -> bool:
        """Whether it may be running: it can vote, its state is unknown, or it is down only as seen from here."""
        return self.up or self.health is Health.UNKNOWN or any(peer.health is Health.UP for _, peer in self.seen_by)

    @property
    def acknowledges(self) -> bool:
        """Whether it can acknowledge a majority write now. A delayed member does so only after its delay."""
        return (
            self.health is Health.UP
            and self.state in (MemberState.PRIMARY, MemberState.SECONDARY)
            and self.voting
            and self.data_bearing
            and not self.too_stale
            and not self.backup_lock
            and not self.delay_s
        )

    @property
    def data_bearing(self) -> bool:
        """Whether it holds a copy of the data."""
        return not self.arbiter

    @property
    def electable(self) -> bool:
        """Whether it can become Primary: it acknowledges writes, has a priority above 0, and is not hidden."""
        return self.acknowledges and self.priority > 0 and not self.hidden


class SpareMember(WithReasons, kw_only=True):
    """A prepared mongod that is in no replica set yet."""

    name: str
    address: str
    domain: str = ""
    health: Health = Health.UNKNOWN
    reason: Reason = NO_REASON
    set_name: str = ""
    """The replica set that it belongs to already; empty if none."""
    awaits_config: bool | None = None
    """Whether it was started with --replSet and has no configuration, as a new member must."""
    version: str = ""
    compatibility: str = ""
    """The feature compatibility version that it can run at, e.g. `6.0`."""
    clock_skew_s: Uncompared[float | None] = None
    process_id: str = ""
    empty: bool | None = None
    """Whether it has no stored replica set configuration."""
    databases: tuple[tuple[str, int], ...] | None = None
    """(name, bytes on disk) of the databases that an initial sync would delete; None: not checked."""
    databases_problem: str = ""
    """Why they were not checked."""
    former: bool | None = None
    """Whether it was a member of this replica set and still has its data; None: unknown."""
    last_write_at: Uncompared[datetime | None] = None
    """The time of the newest write that a former member has, like `Member.oplog_begins_at`; None if unknown."""
    reached_by: tuple[tuple[str, bool], ...] = ()
    """(member's name, whether its host can open a connection to the candidate's address)."""
    connection_test_problems: tuple[tuple[str, str], ...] = ()
    """(member's name, why that test has no result on its host)."""
    age_s: Uncompared[float | None] = None


class WriteConcern(Immutable, kw_only=True):
    """The default write concern of the replica set."""

    w: int | str
    """How many members must acknowledge it, `majority`, or the name of a custom mode."""
    explicit: bool
    """Whether an administrator has set it; otherwise MongoDB computes it from the configuration."""
    mode: tuple[tuple[str, int], ...] = ()
    """The rule of a custom mode, from getLastErrorModes: (tag, how many different values of it must acknowledge)."""


class WriteProbe(Immutable, kw_only=True):
    """The result of the latest write of this console's probe."""

    latency_ms: Uncompared[float | None] = None
    """The time until the write was acknowledged; None if it was not."""
    error: str = ""
    failed_twice: bool = False
    """Whether the write before it failed too; false for a timeout while the writes of clients succeed."""
    refusal_reason: str = field(name="refusal", default="")
    """Why this console may not write; that says nothing about clients."""
    age_s: Uncompared[float] = 0.0
    """Its age when the member was read."""
    has_timed_out: bool = False
    """Whether the error is only a missing answer, which a busy machine can cause."""


class ReplicaSetFacts(Immutable, kw_only=True):
    """Facts about the whole set. Each is None, or the value from the most authoritative member that reports one."""

    is_chaining_allowed: bool | None = field(name="chaining", default=None)
    """Whether a secondary may copy from another secondary."""
    write_concern_tags: tuple[tuple[str, str], ...] | None = None
    """(name of a custom write concern, a tag that it uses)."""
    commit_wait_s: float | None = None
    """How long the oldest write on the Primary has waited for a majority; 0 if that is no longer than usual.

    If the default write concern is a larger number, it is the wait for that many members.
    """
    is_commit_point_advancing: bool | None = None
    """Whether writes get committed. It is False if they wait, and the majority commit point was not seen to move."""
    are_clients_waiting: bool = False
    """Whether writes of clients were seen to wait for the commit point, whatever the default write concern is."""
    is_config_uncommitted: bool = False
    """Whether no majority has the first write of this term and configuration.

    Only a forced reconfiguration is accepted then.
    """
    storage_wait_s: float | None = None
    """How long writes have waited on the Primary while it has stored none; 0 if none waits."""
    journal_wait_s: float | None = None
    """How long the Primary has had writes in memory without getting any onto its disk; 0 if that is usual."""
    queued_operations: Uncompared[int | None] = None
    """The reads and writes that wait on the Primary for a lock or for their turn."""
    write_traffic: Uncompared[Traffic | None] = None
    """The writes between the last two reads of the Primary's counters."""
    write_probe: WriteProbe | None = None
    last_acknowledged_at: Uncompared[datetime | None] = None
    """The time of the newest write that met the default write concern, by this machine's clock."""
    writable_since: Uncompared[datetime | None] = None
    """The time of the first write of a Primary that has just been elected, by the same clock."""


class ReplicaSet(Immutable, kw_only=True):
    """The replica set, merged from the reports of its members."""

    is_known: bool = field(default=True, name="known")
    """Whether its configuration and every member have been read once; until then votes and Primary are unknown."""
    name: str = ""
    term: int | None = None
    config_version: int | None = None
    votes: int = 0
    """Voting members in the configuration, without newly added ones."""
    majority: int = 0
    """Votes that an election needs."""
    heartbeat_interval_s: float = field(default=2.0, name="heartbeat_s")
    election_timeout_s: float = 10.0
    members: tuple[Member, ...] = ()
    primary_gap_s: Uncompared[float | None] = None
    """Seconds without a Primary before the present one, as seen from here; None if that was not seen."""
    no_primary_s: Uncompared[float | None] = None
    """Seconds since the last Primary was lost; None if there is one, or if that was not seen."""
    is_handing_over: bool = False
    """Whether a Primary has just stepped down, and no member was lost since; there may be a new one already.
    """
    write_totals: Uncompared[Traffic] = Traffic()
    """The writes of all members and all their processes together."""
    has_operator_privileges: bool | None = field(default=None, name="can_operate")
    """Whether the configured operator's user may change the set; None if unknown, False if there is none."""
    can_reconfigure: bool = True
    """Whether that user may change the configuration; False if it may only step down the Primary."""
    has_access_control: bool | None = field(default=None, name="access_control")
    """Whether the members require a login for commands; None if unknown."""
    write_concern: WriteConcern | None = None
    """The default write concern; None while unknown."""
    elections_last_minute: Uncompared[int] = 0
    """Elections in the last minute, as seen by this console."""
    facts: ReplicaSetFacts = ReplicaSetFacts()
    history: Uncompared[ReplicaSetHistory | None] = None
    """What the members remember of elections and restarts; None until it has been read."""

    @property
    def title(self) -> str:
        """The name of the set, for messages; `replica set` if that is unknown."""
        return self.name or "replica set"

    @property
    def primary(self) -> Member | None:
        """The writable Primary of the highest term, or None."""
        writable = [m for m in self.members if m.writable and m.health is Health.UP]
        return max(writable, key=lambda m: m.term or 0, default=None)

    @property
    def has_primary(self) -> bool | None:
        """Whether there is a Primary; None if unknown.

        False only if a majority of the voting members answers and sees no Primary, or if some member answers, and the
        members that are not down are too few to elect one.
        """
        if self.primary is not None:
            return True
        if not self.is_known or not self.votes:
            return None
        without_primary = sum(m.voting and m.up and self._sees_no_primary(m) for m in self.members)
        any_up = any(m.health is Health.UP for m in self.members)
        too_few = any_up and self.is_majority_down
        return False if too_few or self.majority <= without_primary else None

    def _sees_no_primary(self, member: Member) -> bool:
        """Whether this member reports no Primary, or one that answers and does not accept writes."""
        reported = next((m for m in self.members if m.address == member.believes_primary), None)
        return member.believes_primary is None or (reported is not None and reported.health is Health.UP)

    @property
    def is_majority_down(self) -> bool:
        """Whether too few votes are left, even if all members that only do not answer are running."""
        return bool(self.votes) and sum(m.voting and m.may_vote for m in self.members) < self.majority

    @property
    def voters_up(self) -> int:
        """Votes that can be cast now, as seen from here."""
        return sum(1 for m in self.members if m.voting and m.up)
