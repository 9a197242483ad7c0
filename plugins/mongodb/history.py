"""What the members remember: the oplog has the time of each election, their status the details of the latest."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime, timedelta

from bson.errors import BSONError
from msgspec.structs import replace

from console.api import MALFORMED, Health, MemberHistory, PastElection, ReplicaSetHistory

from .configuration import Document
from .documents import find_own_entry
from .errors import DRIVER_ERRORS, get_error_message
from .first_write import get_first_commit_time_if_slow, read_first_write_of_term
from .member import MemberWatcher
from .oplog_terms import OplogEntry, find_term_changes, read_entry
from .status_times import TimedStatus, do_clocks_agree

MAX_FIRST_HEARTBEAT_DELAY_S = 10
"""The seconds within which a starting member reaches the others. Such a contact is no sign that they were away."""
PLANNED_ELECTION_REASONS = ("stepUpRequest", "stepUpRequestSkipDryRun", "priorityTakeover")
ELECTION_TIMEOUT_REASON = "electionTimeout"
IS_HANDOVER_BY_REASON = {**dict.fromkeys(PLANNED_ELECTION_REASONS, True), ELECTION_TIMEOUT_REASON: False}


async def read_history(watches: Iterable[MemberWatcher]) -> ReplicaSetHistory:
    """Reconstruct the past elections, and when each member started, returned or was lost.

    This uses the latest status of each member, and the oplog of the Primary or of another member.
    """
    readable = [(w, w.timed_status) for w in watches if w.timed_status and w.view.itself.health is Health.UP]
    if not readable:
        return ReplicaSetHistory(incomplete_reason="no member answers")
    watch, source = max(readable, key=lambda pair: (pair[0].view.itself.term or 0, pair[0].view.itself.writable))
    view = watch.view
    statuses = [status for _, status in readable]
    members: tuple[MemberHistory, ...] = ()
    elections: list[PastElection] = []
    try:
        members = tuple(reconstruct_member_histories(statuses))
        async for last, first in find_term_changes(watch):
            if not view.write_concern or view.write_concern.w != 1:
                last = await _read_last_committed(watch, source.document, first.term) or last
            next_term = elections[0].term if elections else None
            if not (election := reconstruct_election(last, first, next_term, source, statuses)):
                problem = "the clocks of the members differ, so earlier elections cannot be dated"
                return ReplicaSetHistory(elections=tuple(elections), members=members, incomplete_reason=problem)
            elections.insert(0, await _extend_to_first_write(watch, election, source))
    except (BSONError, *DRIVER_ERRORS, *MALFORMED) as error:
        problem = f"the oplog of {view.address} cannot be read: {get_error_message(error)}"
        return ReplicaSetHistory(elections=tuple(elections), members=members, incomplete_reason=problem)
    return ReplicaSetHistory(elections=tuple(elections), members=members)


def _get_metrics(status: Document, term: int | None, role: str = "Candidate") -> Document:
    metrics: Document = status.get(f"election{role}Metrics", {})
    return metrics if metrics.get("electionTerm") == term else {}


async def _read_last_committed(watch: MemberWatcher, status: Document, term: int) -> OplogEntry | None:
    """Return the last entry that was committed before this member won the term, if that is known.

    A Primary without a majority goes on writing to its oplog for some seconds, but acknowledges nothing.
    """
    position = _get_metrics(status, term).get("lastCommittedOpTimeAtElection", {}).get("ts")
    entry = await read_entry(watch, position) if position and position.time else None
    return entry if entry and entry.timestamp == position else None


async def _extend_to_first_write(watch: MemberWatcher, election: PastElection, source: TimedStatus) -> PastElection:
    metrics = _get_metrics(source.document, election.term)
    commit = get_first_commit_time_if_slow(metrics)
    if not commit or not (write := await watch.query(lambda client: read_first_write_of_term(client, metrics, commit))):
        return election
    return replace(election, writes_resumed_at=election.writes_resumed_at + max(timedelta(), write["wall"] - commit))


def reconstruct_election(
    last: OplogEntry, first: OplogEntry, next_term: int | None, source: TimedStatus, statuses: Sequence[TimedStatus]
) -> PastElection | None:
    """The election between two entries of the oplog of `source`; None if the clock of its times is unknown."""
    metrics = _get_metrics(source.document, first.term)
    votes = {find_own_entry(s.document)["name"]: _get_metrics(s.document, first.term, "Participant") for s in statuses}
    winner_ids = [
        find_own_entry(source.document)["_id"] if metrics else None,
        *(vote.get("electionCandidateMemberId") for vote in votes.values() if vote.get("votedForCandidate")),
        _get_metrics(source.document, next_term).get("priorPrimaryMemberId"),
    ]
    names = {member["_id"]: str(member["name"]) for member in source.document["members"]}
    winner = next((names[number] for number in winner_ids if number in names), "")
    clocks = [source] if do_clocks_agree(statuses) else statuses
    winner_clock = next((s for s in clocks if len(clocks) == 1 or find_own_entry(s.document)["name"] == winner), None)
    if winner_clock is None:
        return None
    end = winner_clock.to_local_clock(metrics.get("wMajorityWriteAvailabilityDate", first.wall_time))
    if end is None:
        raise ValueError("an entry has no time")
    reason = metrics.get("lastElectionReason", "")
    wait = timedelta(milliseconds=metrics["electionTimeoutMillis"] if reason == ELECTION_TIMEOUT_REASON else 0)
    lost_at = (winner_clock.to_local_clock(metrics.get("lastElectionDate")) or end) - wait
    start = _date_last_write(last, clocks, lost_at, end)
    if last.is_noop and reason in IS_HANDOVER_BY_REASON:
        # Nobody wrote: the Primary may have worked until its next periodic entry was due.
        start = min(max(start, lost_at), start + timedelta(seconds=10))
    return PastElection(
        term=first.term,
        writes_stopped_at=min(start, end),
        writes_resumed_at=end,
        winner=winner,
        voters=tuple(str(name) for name, vote in votes.items() if vote),
        is_handover=IS_HANDOVER_BY_REASON.get(reason),
    )


def _date_last_write(last: OplogEntry, clocks: Sequence[TimedStatus], lost_at: datetime, end: datetime) -> datetime:
    """Return the local time of the last write before an election.

    The oplog does not name the former Primary, so take the clock that best fits the time when the winner lost it.
    Example: with one clock 90 s ahead, the write was made 11 s or 101 s before the end, and the winner had waited for
    10 s.
    """
    times = (clock.to_local_clock(last.wall_time) for clock in clocks)
    return min((at for at in times if at and at <= end), key=lambda at: abs(at - lost_at), default=lost_at)


def reconstruct_member_histories(statuses: Sequence[TimedStatus]) -> Iterator[MemberHistory]:
    """Yield for each member when it started, returned or was lost.

    `uptime` is the age of the process in a member's own entry, and the age of the contact in the others.
    """
    reports: dict[str, list[tuple[TimedStatus, Document]]] = {}
    for status in statuses:
        for entry in status.document["members"]:
            reports.setdefault(str(entry["name"]), []).append((status, entry))
    for address, seen in reports.items():
        started_at = next(
            (status.get_time_before_response(entry["uptime"]) for status, entry in seen if entry.get("self")), None
        )
        contacts = [(status, entry["uptime"]) for status, entry in seen if entry["health"] and not entry.get("self")]
        returned_at = None
        lost_at = None
        if contacts:
            status, contact_s = max(contacts, key=lambda contact: contact[1])
            if find_own_entry(status.document)["uptime"] - contact_s > MAX_FIRST_HEARTBEAT_DELAY_S:
                returned_at = status.get_time_before_response(contact_s)
        elif started_at is None:
            lost_at = max(
                filter(None, (s.to_local_clock(entry.get("lastHeartbeatRecv")) for s, entry in seen)), default=None
            )
        yield MemberHistory(address=address, started_at=started_at, reconnected_at=returned_at, contact_lost_at=lost_at)
