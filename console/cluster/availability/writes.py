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

from collections.abc import Iterator

from msgspec.structs import replace

from console.base.values.duration import format_rounded_duration
from console.base.values.reason import ReasonCode, classify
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
        if traffic and writes.is_failing:
            self._count = traffic.waiting
        elif traffic is None or (traffic.response_ms or 0.0) < 1000 * STALLED_AFTER_S:
            self._count = 0
        elif traffic != self._traffic:
            left = self._count - traffic.succeeded
            self._count = left if left > traffic.succeeded else 0
        self._traffic = traffic
        if writes.is_failing or self._count <= 0:
            return writes
        evidence = "the Primary is still storing the writes that have waited"
        return replace(writes, result=SuccessState.PARTLY, is_waiting=True, evidence=evidence, headline_value="")


def has_backlog(writes: Availability) -> bool:
    """Whether writes wait behind those that have piled up. No other failure of writes is a partial wait."""
    return writes.result is SuccessState.PARTLY and writes.is_waiting


def assess_writes(snapshot: Snapshot) -> Availability:
    """Whether writes succeed, with the evidence."""
    replica_set = snapshot.replica_set
    if not replica_set.members:
        return Availability(evidence="no replica set is configured") if snapshot.has_been_read else Availability()
    primary = replica_set.primary
    facts = replica_set.facts
    answer = next(_find_failures(snapshot), None) or _judge_without_failure(snapshot)
    ages = [m.age_s for m in ((primary,) if primary else replica_set.members) if m.age_s is not None]
    waits_s = (facts.commit_wait_s or 0.0, facts.storage_wait_s or 0.0, facts.journal_wait_s or 0.0)
    rejecting = any(m.rejecting_clients_for_s is not None and m.may_vote and m.seen_by for m in replica_set.members)
    suspected = (
        any(0 < wait_s < STALLED_AFTER_S for wait_s in waits_s)
        or rejecting
        or bool(facts.write_probe and facts.write_probe.error)
    )
    wait_s = max(facts.storage_wait_s or 0.0, measure_majority_stall_s(replica_set))
    return replace(
        answer,
        traffic=replace(facts.write_traffic or Traffic(), longest_wait_s=wait_s),
        totals=replica_set.write_totals,
        age_s=min(ages) + (answer.age_s or 0.0) if ages else None,
        needs_more_readings=(suspected and not answer.is_failing) or is_switching_primary(snapshot),
    )


def measure_stall_duration_s(replica_set: ReplicaSet) -> float:
    """How long writes have waited for other members, if that is too long; otherwise 0."""
    wait_s = replica_set.facts.commit_wait_s or 0.0
    return wait_s if replica_set.primary and wait_s >= STALLED_AFTER_S else 0.0


def measure_majority_stall_s(replica_set: ReplicaSet) -> float:
    """How long the writes of clients have waited for a majority, if that is too long; otherwise 0."""
    is_needed = default_writes_need_majority(replica_set) or replica_set.facts.are_clients_waiting
    return measure_stall_duration_s(replica_set) if is_needed else 0.0


def describe_hung_storage(replica_set: ReplicaSet) -> str:
    """How long the Primary itself has held up all writes; empty if it has not, or because it is locked."""
    facts = replica_set.facts
    wait_s = facts.storage_wait_s or 0.0
    if measure_majority_stall_s(replica_set):
        wait_s = max(wait_s, facts.journal_wait_s or 0.0)  # the majority may need the Primary's own copy
    if not (primary := replica_set.primary) or primary.backup_lock or wait_s < STALLED_AFTER_S:
        return ""
    return f"{primary.name} has stored no write for {format_rounded_duration(wait_s)}"


def default_writes_need_majority(replica_set: ReplicaSet) -> bool:
    """Whether the default write concern is known to need a majority of the voting members."""
    w = replica_set.write_concern.w if replica_set.write_concern else None
    without_vote = sum(member.configured and not member.voting for member in replica_set.members)
    return w - without_vote >= replica_set.majority if isinstance(w, int) else w == "majority"


def may_be_primary(replica_set: ReplicaSet, member: Member) -> bool:
    """Whether it is Primary, by its own report or a peer's; or no member can be asked, all for the same reason."""
    if primary := replica_set.primary:
        return member.name == primary.name
    seen = any(peer.state is MemberState.PRIMARY for _, peer in member.seen_by)
    return seen or all(other.certificate_expired or other.health is Health.DOWN for other in replica_set.members)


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


def _find_failures(snapshot: Snapshot) -> Iterator[Availability]:
    """The reasons why writes fail or wait (rules 1 and 2).

    The first failure is reported, so causes come before their symptoms.
    """
    replica_set = snapshot.replica_set
    primary = replica_set.primary
    facts = replica_set.facts
    is_down = all(member.health is Health.DOWN for member in replica_set.members)
    if is_down or replica_set.has_primary is False:
        evidence = "every member is down" if is_down else "there is no Primary"
        yield Availability(result=SuccessState.NO, evidence=evidence, is_waiting=is_electing(snapshot))
    if primary and primary.backup_lock:
        yield Availability(result=SuccessState.NO, evidence=f"{primary.name} is locked for a backup")
    if measure_quorum(replica_set).can_acknowledge_writes is False:
        yield Availability(result=SuccessState.NO, evidence=explain_unmet_concern(replica_set) or "")
    if hung := describe_hung_storage(replica_set):
        yield Availability(result=SuccessState.NO, evidence=hung)
    if wait_s := measure_majority_stall_s(replica_set):
        is_default = default_writes_need_majority(replica_set)
        writes = "writes" if is_default else "writes that ask for a majority"
        yield Availability(
            result=SuccessState.NO if is_default and not facts.is_commit_point_advancing else SuccessState.PARTLY,
            evidence=f"{writes} have waited {format_rounded_duration(wait_s)} for the secondaries",
        )
    for member in replica_set.members:
        if member.certificate_expired and may_be_primary(replica_set, member):
            yield Availability(result=SuccessState.PARTLY, evidence=f"the certificate of {member.name} has expired")
        if refuses_connections(replica_set, member) and may_be_primary(replica_set, member):
            yield Availability(result=SuccessState.PARTLY, evidence=f"{member.name} accepts no new connections")
    if primary and (probe := facts.write_probe) and probe.failed_twice and not is_console_impaired(snapshot):
        yield Availability(result=SuccessState.NO, evidence=f"the write probe fails: {probe.error}", age_s=probe.age_s)


def _judge_without_failure(snapshot: Snapshot) -> Availability:
    """The answer for writes when no failure is seen (rules 3 and 4)."""
    replica_set = snapshot.replica_set
    primary = replica_set.primary
    facts = replica_set.facts
    if primary is None:
        all_read = all(member.age_s is not None for member in replica_set.members)
        return Availability(evidence="no Primary can be read from here") if all_read else Availability()
    if facts.storage_wait_s:
        return Availability(evidence=f"writes have begun to wait on {primary.name}")
    is_new = facts.writable_since and (snapshot.at - facts.writable_since).total_seconds() < DRIVER_CONNECT_TIMEOUT_S
    silent = [m.name for m in replica_set.members if classify(m.reason).code is ReasonCode.NO_ANSWER and m.voting]
    if silent and (is_new or (facts.commit_wait_s and default_writes_need_majority(replica_set))):
        return Availability(evidence=f"writes may still wait for {join_names(silent)}", is_recovering=bool(is_new))
    if (probe := facts.write_probe) and probe.latency_ms is not None:
        latency = f"{max(1.0, probe.latency_ms):.0f} ms"
        evidence = f"{primary.name} acknowledged the write probe in {latency}"
        return Availability(result=SuccessState.YES, evidence=evidence, headline_value=latency, age_s=probe.age_s)
    if probe and probe.failed_twice:
        return Availability(evidence="the write probe failed while this console did not run on time")
    if facts.commit_wait_s is None:
        return Availability(evidence=f"{primary.name} has not reported whether its writes are replicated")
    if not facts.commit_wait_s:
        return Availability(result=SuccessState.YES, evidence=f"a majority has the writes of {primary.name}")
    behind = f"replication is {format_rounded_duration(facts.commit_wait_s)} behind"
    if replica_set.write_concern and replica_set.write_concern.w == 1:
        return Availability(
            result=SuccessState.YES, evidence=f"{primary.name} acknowledges writes alone (w: 1); {behind}"
        )
    acknowledged = facts.is_commit_point_advancing and not measure_stall_duration_s(replica_set)
    return Availability(result=SuccessState.YES if acknowledged else SuccessState.NOT_MEASURED, evidence=behind)
