"""Findings on writes that are blocked, not replicated, or lost."""

from collections.abc import Iterator
from datetime import timedelta

from console.base.values.duration import format_rounded_duration
from console.base.values.text import join_names, pluralize
from console.base.values.times import format_time
from console.cluster.availability.writes import (
    STALLED_AFTER_S,
    default_writes_need_majority,
    describe_hung_storage,
    has_backlog,
    measure_stall_duration_s,
)
from console.cluster.findings.finding import (
    READ_ERRORS_STEP,
    FindingRank,
    IncidentText,
    Layer,
    NextStep,
    Precision,
    make_critical,
    make_info,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.steps import suggest_releasing_backup_lock, suggest_starting_any_node
from console.cluster.replication.quorum import measure_quorum
from console.cluster.replication.reachability import (
    describe_broken_links,
    describe_network_partition,
    find_members_with_wrong_key,
)
from console.cluster.replication.write_concern import explain_unmet_concern, is_concern_unmet_for_unread_primary
from console.cluster.snapshot import Finding, ReplicaSet, Rollback, Snapshot

DOCS_SECTION_TITLE = "Replica set"
QUEUE_CODE = "operations-queued"
MIN_QUEUED_OPERATIONS = 5
MAX_TIME_WITHOUT_ENTRY_S = 21.0
ROLLBACK_WARNING_PERIOD = timedelta(hours=1)
ROLLBACK_INFO_PERIOD = timedelta(days=7)


@register_diagnosis(
    "backup-lock",
    title="{subject} is locked for a backup",
    incident=IncidentText("a backup locked {}", Precision.REASON, needs_critical=True),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    info=FindingRank.WAITING + 40,
    layer=Layer.MEMBER,
    step=lambda finding, _: suggest_releasing_backup_lock(finding.subject),
)
def detect_backup_lock(snapshot: Snapshot) -> Iterator[Finding]:
    """A member is locked with `db.fsyncLock()`. Critical if writes wait for it; info for a member without a vote."""
    replica_set = snapshot.replica_set
    is_primary_locked = replica_set.primary is not None and replica_set.primary.backup_lock
    for member in replica_set.members:
        if not member.backup_lock:
            continue
        locked = f"{member.name} is locked for a backup"
        fix = f"When the backup has ended, run `release-backup-lock {member.name}`, or `db.fsyncUnlock()` there."
        default = replica_set.write_concern
        needed = member.voting or (default is not None and default.w != "majority")
        if member.writable:
            yield make_critical(member.name, f"{locked}: it is Primary, so all writes are blocked. {fix}")
        elif needed and not is_primary_locked and _are_too_few_left(replica_set):
            yield make_critical(member.name, f"{locked}: too few members are left to acknowledge writes. {fix}")
        else:
            yield (make_warning if member.voting else make_info)(member.name, f"{locked}: it copies no writes. {fix}")


def _are_too_few_left(replica_set: ReplicaSet) -> bool:
    is_refused = measure_quorum(replica_set).can_acknowledge_writes is False
    return is_refused or is_concern_unmet_for_unread_primary(replica_set)


def _is_disk_stalled(replica_set: ReplicaSet) -> bool:
    """Whether the disk of the Primary, and no lock, holds up its writes.

    A client's lock holds up neither the journal nor the entry that an idle Primary writes itself.
    """
    facts = replica_set.facts
    return bool(facts.journal_wait_s) or (facts.storage_wait_s or 0.0) > MAX_TIME_WITHOUT_ENTRY_S


@register_diagnosis(
    "primary-disk-stalled",
    title="The disk of {subject} has stalled",
    incident=IncidentText("the disk of {} stalled", Precision.REASON, needs_critical=True),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.DATA_AT_RISK,
    layer=Layer.MEMBER,
    step="repair the disk of {subject}, or force an election with `kill -9`",
)
def detect_stalled_disk(snapshot: Snapshot) -> Iterator[Finding]:
    """The Primary answers, but its writes have stopped reaching its disk. A warning while clients can still write."""
    primary = snapshot.replica_set.primary
    wait_s = snapshot.replica_set.facts.journal_wait_s or 0.0
    fix = "A step-down needs its disk; after `kill -9`, the other members elect a Primary."
    if primary and _is_disk_stalled(snapshot.replica_set) and (hung := describe_hung_storage(snapshot.replica_set)):
        yield make_critical(primary.name, f"{hung}: its disk hangs or is overloaded, and all writes wait. {fix}")
    elif primary and not primary.backup_lock and wait_s >= STALLED_AFTER_S:
        stall = f"The disk of {primary.name} has taken no write for {format_rounded_duration(wait_s)}"
        yield make_warning(primary.name, f"{stall}: writes stop when its buffers are full. {fix}")


@register_diagnosis(
    QUEUE_CODE,
    title="Operations wait on {subject}",
    incident=IncidentText("operations piled up on {}"),
    critical=FindingRank.OUTAGE,
    layer=Layer.MEMBER,
    step="find the oldest running operation on {subject} (`o`)",
)
def detect_queued_operations(snapshot: Snapshot) -> Iterator[Finding]:
    """Operations are waiting on the Primary, and writes have stopped or no server answers in time.

    MongoDB's own journal is up to date, so the disk is probably not the cause.
    """
    replica_set = snapshot.replica_set
    primary = replica_set.primary
    queued = replica_set.facts.queued_operations or 0
    hung = describe_hung_storage(replica_set)
    is_stopped = snapshot.availability.requests.is_failing and not any(s.is_serving for s in snapshot.app_servers)
    if primary is None or primary.backup_lock or (hung and _is_disk_stalled(replica_set)):
        return
    if hung or (is_stopped and queued >= MIN_QUEUED_OPERATIONS):
        evidence = f"{pluralize(queued, 'operation')} wait on {primary.name}" if queued > 1 else hung
        yield make_critical(primary.name, f"{evidence}.")


@register_diagnosis(
    "writes-recovering",
    title="{subject} is storing the writes that have waited",
    critical=FindingRank.OUTAGE,
    step=NextStep(label="wait a few seconds", is_final=True),
)
def detect_write_backlog(snapshot: Snapshot) -> Iterator[Finding]:
    """Writes are no longer blocked, but new writes wait until the Primary has worked off the backlog."""
    if has_backlog(snapshot.availability.writes) and (primary := snapshot.replica_set.primary):
        yield make_critical(
            primary.name, f"{primary.name} is storing the writes that have waited. New writes wait behind them."
        )


@register_diagnosis(
    "writes-stalled",
    title="Writes wait for the secondaries",
    incident=IncidentText("replication stalled", needs_critical=True),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.MAJORITY,
    step=READ_ERRORS_STEP,
)
def detect_stalled_writes(snapshot: Snapshot) -> Iterator[Finding]:
    """A write has waited 5 s for the secondaries. A warning while no client is known to need a majority."""
    replica_set = snapshot.replica_set
    if not (wait_s := measure_stall_duration_s(replica_set)) or describe_hung_storage(replica_set):
        return
    if replica_set.primary and replica_set.primary.backup_lock:  # it has a finding of its own
        return
    wait = format_rounded_duration(wait_s)
    behind = join_names([m.name for m in replica_set.members if m.lag_s and not m.delay_s] or ["the secondaries"])
    if default_writes_need_majority(replica_set):
        yield make_critical(replica_set.title, f"Writes are not acknowledged: they have waited {wait} for {behind}.")
    elif replica_set.facts.are_clients_waiting:
        yield make_critical(replica_set.title, f"Writes that ask for a majority have waited {wait} for {behind}.")
    else:
        effect = 'newer writes are lost if the Primary fails, and clients that ask for w: "majority" wait'
        yield make_warning(replica_set.title, f"Replication to a majority is {wait} behind: {effect}.")


@register_diagnosis(
    "write-probe-failing",
    title="The write probe fails on {subject}",
    incident=IncidentText("{} did not acknowledge writes", Precision.SYMPTOM),
    critical=FindingRank.OUTAGE,
    layer=Layer.WRITES,
    step=READ_ERRORS_STEP,
    is_based_on_timeouts=True,
)
def detect_failing_write_probe(snapshot: Snapshot) -> Iterator[Finding]:
    """The write probe has failed at least twice in a row on the Primary."""
    primary = snapshot.replica_set.primary
    probe = snapshot.replica_set.facts.write_probe
    if primary and probe and probe.failed_twice:
        yield make_critical(primary.name, f"The write probe fails on {primary.name}: {probe.error.rstrip('.')}.")


@register_diagnosis(
    "writes-rolled-back",
    title="{subject} has rolled back writes",
    warning=FindingRank.DATA_AT_RISK + 5,
    info=FindingRank.NOTICE,
    step="read the rollback files on {subject}",
)
def detect_rolled_back_writes(snapshot: Snapshot) -> Iterator[Finding]:
    """A member has discarded writes after an election.

    A warning for one hour if the default write concern needs no majority; otherwise info, for a week or until the
    member restarts.
    """
    for member in snapshot.replica_set.members:
        rollback = member.rollback
        if rollback is None or rollback.writes == 0:
            continue
        age = snapshot.at - rollback.at
        if rollback.is_time_known and age > ROLLBACK_INFO_PERIOD:
            continue
        protected = default_writes_need_majority(snapshot.replica_set)
        loss = (
            "Acknowledged writes are lost only if their client chose a write concern below the default."
            if protected
            else f"Acknowledged writes {'are' if rollback.writes else 'may be'} lost: the default write concern "
            "needs no majority."
        )
        directory = rollback.directory or "the folder `rollback` of its data directory"
        fix = f"Read the saved documents with `bsondump` in {directory}."
        message = f"{member.name} {_describe_rollback(rollback)}. {loss} {fix}"
        yield (make_info if protected or age > ROLLBACK_WARNING_PERIOD else make_warning)(member.name, message)


def _describe_rollback(rollback: Rollback) -> str:
    writes = "writes" if rollback.writes is None else pluralize(rollback.writes, "write operation")
    collections = f" on {join_names(rollback.collections)}" if rollback.collections else ""
    when = "at" if rollback.is_time_known else "since its start at"
    return f"rolled back {writes}{collections} {when} {format_time(rollback.at, 'minutes')}"


def _suggest_restoring_member(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Start a stopped member with data, or unlock a locked one."""
    members = [member for member in snapshot.replica_set.members if member.configured and member.data_bearing]
    unlock = (suggest_releasing_backup_lock(member.name) for member in members if member.backup_lock)
    return suggest_starting_any_node(snapshot, [member.name for member in members if not member.up]) or next(
        unlock, None
    )


@register_diagnosis(
    "write-concern-unmet",
    title="Writes are not acknowledged",
    incident=IncidentText("too few members for the write concern"),
    critical=FindingRank.OUTAGE,
    layer=Layer.MAJORITY,
    step=(_suggest_restoring_member, "repair the missing members, or lower the default write concern"),
)
def detect_unmet_write_concern(snapshot: Snapshot) -> Iterator[Finding]:
    """Too few members can acknowledge writes with the default write concern."""
    replica_set = snapshot.replica_set
    primary = snapshot.replica_set.primary
    # A locked Primary and a lost majority have findings of their own.
    if primary is None or primary.backup_lock or replica_set.voters_up < replica_set.majority:
        return
    if reason := explain_unmet_concern(replica_set):
        yield make_critical(replica_set.title, f"Writes are not acknowledged: {reason}.")


@register_diagnosis(
    "members-cut-off",
    title="Members cannot reach each other",
    incident=IncidentText("members could not reach each other"),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.MEMBER,
    step="check network and firewall between {subject} and its peers",
)
def detect_broken_links(snapshot: Snapshot) -> Iterator[Finding]:
    """Two members run, but heartbeats between them fail; critical if no Primary can be elected."""
    for (source, target), phrase in describe_broken_links(snapshot.replica_set).items():
        if {source, target} & find_members_with_wrong_key(snapshot.replica_set).keys():
            continue
        quorum = measure_quorum(snapshot.replica_set)
        message = f"{phrase}, although both are running."
        if quorum.votes_up >= quorum.majority and describe_network_partition(snapshot.replica_set):
            yield make_critical(source, f"{message} No Primary can be elected.", title=phrase)
        elif quorum.has_primary and quorum.can_write and not quorum.tolerated_losses:
            yield make_warning(source, f"{message} The loss of one member can stop writes.", title=phrase)
        else:
            yield make_warning(source, message, title=phrase)
