"""Answers whether writes succeed, for clients that use the default write concern and for those that are seen to wait.

Invariant: yes needs evidence that writes are acknowledged, and no success cancels a failure in other evidence.

1. The answer is no if there is no Primary, if it is locked for a backup, if the write concern cannot be met, if writes
   have waited STALLED_AFTER_S for its disk or for the secondaries, or if the write probe has failed twice.
2. It is partly if writes wait that long but are still acknowledged, or if new clients cannot connect to the Primary.
   The same holds if clients are seen to wait for a majority, although the default write concern needs none.
3. Without a failure, it is "not measured" while the Primary cannot be read, or while writes may be waiting for its
   disk or for a member that does not answer.
4. It is yes if the write probe succeeds, if the majority commit point keeps up, or if the Primary acknowledges alone.

Example: both secondaries stop applying writes, but still answer heartbeats, so all members look healthy. The commit
point stands still. With `w: "majority"`, the answer is no after 5 s by rule 1. With `w: 1`, it stays yes by rule 4
until a client asks for a majority itself.
"""

from msgspec.structs import replace

from console.base.values.duration import format_rounded_duration
from console.base.values.reason import ReasonCode
from console.base.values.text import join_names
from console.cluster.availability.visibility import is_console_impaired
from console.cluster.replication.elections import is_electing, is_switching_primary
from console.cluster.replication.quorum import measure_quorum
from console.cluster.replication.write_concern import explain_unmet_concern
from console.cluster.snapshot import Availability, Health, Member, MemberState, ReplicaSet, Snapshot, SuccessState
from console.cluster.snapshot.outcomes import Traffic

STALLED_AFTER_S = 5.0
"""The wait from which a write counts as failed; after an election, 2 to 4 s are normal."""
DRIVER_CONNECT_TIMEOUT_S = 20.0
"""How long after an election a driver may keep writes queued for a hung Primary, where they fail one by one."""


class BacklogTracker:
    """Follows the writes that have piled up in a stall. When it ends, new writes still wait behind them."""

    def __init__(self) -> None:
        self._count = 0
        self._traffic: Traffic | None = None

    def prolong_failure(self, writes: Availability, replica_set: ReplicaSet) -> Availability:
        """Return the answer on writes, which stays "partly" while the Primary works off the writes that have waited.

        That lasts until writes are quick again, or until fewer of them are left than have ended since the last reading.
        The rest then ends before the next reading. Example: 62 writes have waited for a lock, and 60 have ended.
        """
        traffic = replica_set.facts.write_traffic
        self._count = self._count_waiting(traffic, is_failing=writes.is_failing)
        self._traffic = traffic
        if writes.is_failing or self._count <= 0:
            return writes
        evidence = "the Primary is still storing the writes that have waited"
        return replace(writes, result=SuccessState.PARTLY, is_waiting=True, evidence=evidence, headline_value="")

    def _count_waiting(self, traffic: Traffic | None, *, is_failing: bool) -> int:
        """Return how many of the writes that have piled up still wait after this reading."""
        if traffic is None:
            return 0
        if is_failing:
            return traffic.waiting
        are_writes_quick = (traffic.response_ms or 0.0) < 1000 * STALLED_AFTER_S
        if are_writes_quick:
            return 0
        if traffic == self._traffic:  # the same reading as before
            return self._count
        left = self._count - traffic.succeeded
        return left if left > traffic.succeeded else 0


def has_backlog(writes: Availability) -> bool:
    """Whether writes wait behind those that have piled up. No other failure of writes is a partial wait."""
    return writes.result is SuccessState.PARTLY and writes.is_waiting


def assess_writes(snapshot: Snapshot) -> Availability:
    """Return whether writes succeed, with the evidence."""
    replica_set = snapshot.replica_set
    if not replica_set.members:
        return Availability(evidence="no replica set is configured") if snapshot.has_been_read else Availability()
    facts = replica_set.facts
    answer = _find_failure(snapshot) or _judge_without_failure(snapshot)
    may_begin_to_fail = not answer.is_failing and _has_first_signs(replica_set)
    wait_s = max(facts.storage_wait_s or 0.0, measure_majority_stall_s(replica_set))
    return replace(
        answer,
        traffic=replace(facts.write_traffic or Traffic(), longest_wait_s=wait_s),
        totals=replica_set.write_totals,
        age_s=_compute_age_s(answer, replica_set),
        needs_more_readings=may_begin_to_fail or is_switching_primary(snapshot),
    )


def _compute_age_s(answer: Availability, replica_set: ReplicaSet) -> float | None:
    """Return the age of an answer: that of its evidence, plus that of the Primary or else of the newest read."""
    members = (replica_set.primary,) if replica_set.primary else replica_set.members
    ages = [member.age_s for member in members if member.age_s is not None]
    if not ages:
        return None
    return min(ages) + (answer.age_s or 0.0)


def _has_first_signs(replica_set: ReplicaSet) -> bool:
    """Whether the next readings may show a failure of writes."""
    facts = replica_set.facts
    if facts.write_probe and facts.write_probe.error:
        return True
    waits_s = filter(None, (facts.commit_wait_s, facts.storage_wait_s, facts.journal_wait_s))
    if any(0 < wait_s < STALLED_AFTER_S for wait_s in waits_s):
        return True
    rejecting = (member for member in replica_set.members if member.rejecting_clients_for_s is not None)
    return any(member.may_vote and member.seen_by for member in rejecting)


def measure_stall_duration_s(replica_set: ReplicaSet) -> float:
    """Return how long writes have waited for other members, if that is too long; otherwise 0."""
    wait_s = replica_set.facts.commit_wait_s
    if replica_set.primary is None or wait_s is None:
        return 0.0
    return wait_s if wait_s >= STALLED_AFTER_S else 0.0


def measure_majority_stall_s(replica_set: ReplicaSet) -> float:
    """Return how long the writes of clients have waited for a majority, if that is too long; otherwise 0."""
    if default_writes_need_majority(replica_set) or replica_set.facts.are_clients_waiting:
        return measure_stall_duration_s(replica_set)
    return 0.0


def describe_hung_storage(replica_set: ReplicaSet) -> str | None:
    """Return for how long the Primary itself has held up all writes; None if it has not, or because it is locked."""
    primary = replica_set.primary
    if primary is None or primary.backup_lock:
        return None
    facts = replica_set.facts
    wait_s = facts.storage_wait_s or 0.0
    if measure_majority_stall_s(replica_set):
        wait_s = max(wait_s, facts.journal_wait_s or 0.0)  # the majority may need the Primary's own copy
    if wait_s < STALLED_AFTER_S:
        return None
    return f"{primary.name} has stored no write for {format_rounded_duration(wait_s)}"


def default_writes_need_majority(replica_set: ReplicaSet) -> bool:
    """Whether the default write concern is known to need a majority of the voting members."""
    if replica_set.write_concern is None:
        return False
    w = replica_set.write_concern.w
    if not isinstance(w, int):
        return w == "majority"
    without_vote = sum(not member.voting for member in replica_set.members if member.configured)
    return w - without_vote >= replica_set.majority


def may_be_primary(replica_set: ReplicaSet, member: Member) -> bool:
    """Whether a member is the Primary by its own report or a peer's, or no member can be asked who is."""
    if primary := replica_set.primary:
        return member.name == primary.name
    if any(peer.state is MemberState.PRIMARY for _, peer in member.seen_by):
        return True
    return all(other.certificate_expired or other.health is Health.DOWN for other in replica_set.members)


def refuses_connections(replica_set: ReplicaSet, member: Member) -> bool:
    """Whether a member accepts no new connections.

    They are used up, or it closes every new one and has sent a heartbeat since that began.
    """
    if member.rejecting_clients_for_s is None:
        return member.connections is not None and member.connections.is_exhausted
    ages = {other.name: other.age_s or 0.0 for other in replica_set.members}
    return any(
        peer.heartbeat_age_s + ages.get(name, 0.0) < member.rejecting_clients_for_s
        for name, peer in member.seen_by
        if peer.health is Health.UP and peer.heartbeat_age_s is not None
    )


def _find_failure(snapshot: Snapshot) -> Availability | None:
    """Return the first reason why writes fail or wait (rules 1 and 2). Causes come before their symptoms."""
    finders = _find_missing_primary, _find_blocked_primary, _find_stall, _find_closed_primary, _find_failing_probe
    for find in finders:
        if failure := find(snapshot):
            return failure
    return None


def _find_missing_primary(snapshot: Snapshot) -> Availability | None:
    replica_set = snapshot.replica_set
    if all(member.health is Health.DOWN for member in replica_set.members):
        return Availability(result=SuccessState.NO, evidence="every member is down", is_waiting=is_electing(snapshot))
    if replica_set.has_primary is False:
        return Availability(result=SuccessState.NO, evidence="there is no Primary", is_waiting=is_electing(snapshot))
    return None


def _find_blocked_primary(snapshot: Snapshot) -> Availability | None:
    """Return the failure of a Primary that cannot store a write, or lacks the members to acknowledge it."""
    replica_set = snapshot.replica_set
    primary = replica_set.primary
    if primary and primary.backup_lock:
        return Availability(result=SuccessState.NO, evidence=f"{primary.name} is locked for a backup")
    if measure_quorum(replica_set).can_acknowledge_writes is False:
        return Availability(result=SuccessState.NO, evidence=explain_unmet_concern(replica_set) or "")
    if hung := describe_hung_storage(replica_set):
        return Availability(result=SuccessState.NO, evidence=hung)
    return None


def _find_stall(snapshot: Snapshot) -> Availability | None:
    """Return the failure of writes that have waited too long for the secondaries."""
    replica_set = snapshot.replica_set
    wait_s = measure_majority_stall_s(replica_set)
    if not wait_s:
        return None
    have_waited = f"have waited {format_rounded_duration(wait_s)} for the secondaries"
    if not default_writes_need_majority(replica_set):
        return Availability(result=SuccessState.PARTLY, evidence=f"writes that ask for a majority {have_waited}")
    result = SuccessState.PARTLY if replica_set.facts.is_commit_point_advancing else SuccessState.NO
    return Availability(result=result, evidence=f"writes {have_waited}")


def _find_closed_primary(snapshot: Snapshot) -> Availability | None:
    """Return the failure of a Primary to which new clients cannot connect."""
    replica_set = snapshot.replica_set
    for member in replica_set.members:
        if not may_be_primary(replica_set, member):
            continue
        if member.certificate_expired:
            return Availability(result=SuccessState.PARTLY, evidence=f"the certificate of {member.name} has expired")
        if refuses_connections(replica_set, member):
            return Availability(result=SuccessState.PARTLY, evidence=f"{member.name} accepts no new connections")
    return None


def _find_failing_probe(snapshot: Snapshot) -> Availability | None:
    probe = snapshot.replica_set.facts.write_probe
    if snapshot.replica_set.primary is None or probe is None:
        return None
    if not probe.failed_twice or is_console_impaired(snapshot):
        return None
    return Availability(result=SuccessState.NO, evidence=f"the write probe fails: {probe.error}", age_s=probe.age_s)


def _judge_without_failure(snapshot: Snapshot) -> Availability:
    """Return the answer for writes when no failure is seen (rules 3 and 4)."""
    replica_set = snapshot.replica_set
    primary = replica_set.primary
    if primary is None:
        all_read = all(member.age_s is not None for member in replica_set.members)
        return Availability(evidence="no Primary can be read from here") if all_read else Availability()
    if replica_set.facts.storage_wait_s:
        return Availability(evidence=f"writes have begun to wait on {primary.name}")
    if doubt := _find_wait_for_silent_members(snapshot):
        return doubt
    return _judge_by_probe(replica_set, primary) or _judge_by_commit_point(replica_set, primary)


def _find_wait_for_silent_members(snapshot: Snapshot) -> Availability | None:
    """Return "not measured" if writes may wait for a voter that gives no answer: a former Primary, or a secondary."""
    replica_set = snapshot.replica_set
    voters = (member for member in replica_set.members if member.voting)
    silent = [member.name for member in voters if member.reason.code is ReasonCode.NO_ANSWER]
    if not silent:
        return None
    evidence = f"writes may still wait for {join_names(silent)}"
    elected_at = replica_set.facts.writable_since
    if elected_at and (snapshot.at - elected_at).total_seconds() < DRIVER_CONNECT_TIMEOUT_S:
        return Availability(evidence=evidence, is_recovering=True)
    if replica_set.facts.commit_wait_s and default_writes_need_majority(replica_set):
        return Availability(evidence=evidence)
    return None


def _judge_by_probe(replica_set: ReplicaSet, primary: Member) -> Availability | None:
    """Return what the write probe shows; None if it has no result."""
    probe = replica_set.facts.write_probe
    if probe is None:
        return None
    if probe.latency_ms is not None:
        latency = f"{max(1.0, probe.latency_ms):.0f} ms"
        evidence = f"{primary.name} acknowledged the write probe in {latency}"
        return Availability(result=SuccessState.YES, evidence=evidence, headline_value=latency, age_s=probe.age_s)
    if probe.failed_twice:  # otherwise `_find_failing_probe` would have reported it
        return Availability(evidence="the write probe failed while this console did not run on time")
    return None


def _judge_by_commit_point(replica_set: ReplicaSet, primary: Member) -> Availability:
    facts = replica_set.facts
    if facts.commit_wait_s is None:
        return Availability(evidence=f"{primary.name} has not reported whether its writes are replicated")
    if not facts.commit_wait_s:
        return Availability(result=SuccessState.YES, evidence=f"a majority has the writes of {primary.name}")
    behind = f"replication is {format_rounded_duration(facts.commit_wait_s)} behind"
    if replica_set.write_concern and replica_set.write_concern.w == 1:
        evidence = f"{primary.name} acknowledges writes alone (w: 1); {behind}"
        return Availability(result=SuccessState.YES, evidence=evidence)
    if facts.is_commit_point_advancing and not measure_stall_duration_s(replica_set):
        return Availability(result=SuccessState.YES, evidence=behind)
    return Availability(result=SuccessState.NOT_MEASURED, evidence=behind)
