"""Findings on single members of the replica set."""

from collections.abc import Iterator

from console.cluster.analysis.candidates import HEARTBEAT_LIMIT_S, LAG_LIMIT_S, heartbeat_age_s
from console.cluster.diagnoses.finding import Rank, critical, diagnosis, info, warning
from console.cluster.diagnoses.progress import progress_words
from console.cluster.diagnoses.replica_set import seen_up_by
from console.cluster.diagnoses.steps import (
    correct_login,
    start_subject,
)
from console.cluster.service.writes import needs_majority, refuses_connections, stalled_s
from console.cluster.snapshot import Finding, Health, Member, MemberState, Snapshot
from console.cluster.text import form, grouped, join_names

SECTION = "Members"
_SERVING = (MemberState.PRIMARY, MemberState.SECONDARY, MemberState.ARBITER)
_MEANS = {
    MemberState.RECOVERING: "it serves no reads and cannot be elected",
    MemberState.ROLLBACK: "it is rolling back writes that were not majority-committed",
    MemberState.STARTUP: "it has not loaded its configuration yet",
}
RESYNC = (
    "stop its mongod (`sudo systemctl stop mongod`), empty its data directory (`storage.dbPath` in mongod.conf), and "
    "start it again (`sudo systemctl start mongod`)"
)
"""How to resync a member."""


@diagnosis(
    "member-down",
    critical=Rank.OUTAGE + 34,
    warning=Rank.REDUNDANCY + 20,
    step="start mongod on {subject}",
    preferred_steps=(start_subject,),
    advice="start it",
)
def member_down(snapshot: Snapshot) -> Iterator[Finding]:
    """No other member reaches it; and it refuses connections, or a majority reports it as down.

    Critical while writes wait for a secondary that still copies from it.
    """
    replica_set = snapshot.replica_set
    blocked = stalled_s(replica_set) and needs_majority(replica_set)
    for member in _judged(snapshot):
        outside = snapshot.replica_set.known and not member.configured
        if member.health is Health.DOWN and not outside and not seen_up_by(snapshot, member):
            message = f"{member.name} is down{_because(member)}{_seen(member)}."
            if blocked and (waiting := [m.name for m in replica_set.members if m.sync_source == member.address]):
                yield critical(
                    member.name, f"{message} Writes wait: it is still the sync source of {join_names(waiting)}."
                )
            else:
                yield warning(member.name, message)


@diagnosis(
    "member-unreachable",
    warning=Rank.REDUNDANCY + 40,
    step="check the network from here to {subject}",
    advice="check the network and firewall from here",
    from_silence=True,
)
def member_unreachable(snapshot: Snapshot) -> Iterator[Finding]:
    """This machine cannot reach it; other members can."""
    for member in _judged(snapshot):
        if member.certificate_expired or refuses_connections(snapshot.replica_set, member):
            continue  # the network is not the cause
        if member.health is not Health.UP and (seen := seen_up_by(snapshot, member)):
            verb = form(len(seen), "sees", "see")
            still = grouped({name: f"still {verb} it as {state}" for name, state in seen.items()})
            says = f"{member.name} is unreachable from here{_because(member)}; {still}."
            yield warning(member.name, says)


@diagnosis(
    "member-unknown",
    warning=Rank.REDUNDANCY + 30,
    step="check the host of {subject}",
    preferred_steps=(correct_login, start_subject),
    advice="check the host",
    from_silence=True,
)
def member_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """Neither this machine nor the members get an answer."""
    for member in _judged(snapshot):
        if member.health is Health.UNKNOWN and not seen_up_by(snapshot, member) and not member.certificate_expired:
            says = f"The state of {member.name} is unknown{_because(member)}."
            yield warning(member.name, says)


@diagnosis(
    "member-not-serving",
    warning=Rank.REDUNDANCY + 70,
    step="wait; if it lasts, read the log of {subject}",
    advice="wait; look at its log if it lasts",
)
def member_not_serving(snapshot: Snapshot) -> Iterator[Finding]:
    """It is in a state in which it serves no clients, such as RECOVERING or ROLLBACK."""
    for member in _judged(snapshot):
        # member-name-wrong reports REMOVED members that the configuration contains.
        explained = (*_SERVING, MemberState.STARTUP2, MemberState.REMOVED)
        silent = member.health is Health.UP and member.state not in explained
        if silent and member.configured and not member.too_stale:
            means = _MEANS.get(member.state, "it does not serve clients")
            yield warning(member.name, f"{member.name} is {member.state}: {means}.")


@diagnosis(
    "member-too-stale",
    warning=Rank.REDUNDANCY + 60,
    step="resync {subject}",
    advice="full resync, with the steps that the finding shows",
)
def member_too_stale(snapshot: Snapshot) -> Iterator[Finding]:
    """The writes that it lacks are no longer in any oplog: it cannot catch up."""
    for member in _judged(snapshot):
        if member.health is Health.UP and member.too_stale:
            says = (
                f"{member.name} is too stale to catch up: no other member's oplog still has the writes that it lacks. "
                f"Resync it: on its host, {RESYNC}."
            )
            yield warning(member.name, says)


@diagnosis("member-syncing", info=Rank.WAITING + 40, step="wait for the initial sync", advice="wait")
def member_syncing(snapshot: Snapshot) -> Iterator[Finding]:
    """Its initial sync is running."""
    for member in _judged(snapshot):
        if member.health is Health.UP and member.state is MemberState.STARTUP2:
            how_far = f" ({progress})" if (progress := progress_words(member.progress)) else ""
            says = f"{member.name} is copying all data{how_far}: it does not serve clients until the initial sync ends."
            yield info(member.name, says)


@diagnosis(
    "member-lagging",
    warning=Rank.REDUNDANCY + 80,
    step="check the disk and the load of {subject}",
    advice="check its disk, its network and the load",
)
def member_lagging(snapshot: Snapshot) -> Iterator[Finding]:
    """More than 10 s behind (plus its configured delay)."""
    for member in _judged(snapshot):
        limit_s = LAG_LIMIT_S + member.delay_s
        behind = member.health is Health.UP and member.lag_s is not None and member.lag_s > limit_s
        if behind and not member.too_stale and not member.backup_lock:
            says = f"{member.name} is {member.lag_s:.0f} s behind the Primary (limit {limit_s:.0f} s)."
            yield warning(member.name, says)


@diagnosis(
    "member-silent",
    warning=Rank.REDUNDANCY + 50,
    step="check the host of {subject}",
    advice="check the host; it may hang",
    from_silence=True,
)
def member_silent(snapshot: Snapshot) -> Iterator[Finding]:
    """Other members report it as healthy, but its last heartbeat is more than 4 s old."""
    for member in _judged(snapshot):
        age_s = heartbeat_age_s(member)
        if age_s is not None and age_s > HEARTBEAT_LIMIT_S and seen_up_by(snapshot, member):
            says = (
                f"{member.name} may have stopped answering: its last heartbeat is {age_s:.1f} s old (limit "
                f"{HEARTBEAT_LIMIT_S:g} s), although the other members still report it as healthy."
            )
            yield warning(member.name, says)


def _judged(snapshot: Snapshot) -> list[Member]:
    """Every member; before the configuration has been read, only those that were asked and did not answer."""
    members = snapshot.replica_set.members
    if snapshot.replica_set.known:
        return list(members)
    return [member for member in members if member.age_s is not None and member.health is not Health.UP]


def _because(member: Member) -> str:
    return f": {member.reason}" if member.reason else ""


def _seen(member: Member) -> str:
    states = {name: f"{form(len(member.seen_by), 'sees', 'see')} it as {view.state}" for name, view in member.seen_by}
    return f"; {grouped(states)}" if states else ""
