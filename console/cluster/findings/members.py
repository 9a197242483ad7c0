"""Findings on single members of the replica set."""

from collections.abc import Iterator
from statistics import median_high, median_low

from console.base.values.bytesize import format_bytes
from console.base.values.duration import format_rounded_duration
from console.base.values.text import format_grouped_by_value, inflect, join_names
from console.cluster.availability.writes import describe_hung_storage, measure_majority_stall_s, refuses_connections
from console.cluster.findings.finding import (
    READ_ERRORS_STEP,
    FindingRank,
    IncidentText,
    Layer,
    Precision,
    make_critical,
    make_info,
    make_warning,
    register_diagnosis,
)
from console.cluster.findings.network import suggest_checking_path_to_members
from console.cluster.findings.replica_set import MAX_RECENT_FAILURES, RECENT_PERIOD_TEXT, find_peers_that_reach_member
from console.cluster.findings.steps import (
    suggest_checking_member,
    suggest_ending_freezes,
    suggest_login_fix,
    suggest_resync,
    suggest_start,
)
from console.cluster.findings.sync_progress import describe_sync, is_syncing
from console.cluster.replication.reachability import find_members_with_wrong_key
from console.cluster.replication.successors import MAX_CAUGHT_UP_LAG_S, MAX_HEARTBEAT_AGE_S, get_heartbeat_age_s
from console.cluster.replication.write_concern import explain_unmet_concern
from console.cluster.snapshot import Finding, Health, Member, MemberState, Snapshot

DOCS_SECTION_TITLE = "Members"
SERVING_STATES = (MemberState.PRIMARY, MemberState.SECONDARY, MemberState.ARBITER)
MAX_CLOCK_ERROR_S = 5.0
_STATE_MEANINGS = {
    MemberState.RECOVERING: "it serves no reads and cannot be elected",
    MemberState.ROLLBACK: "it is rolling back writes that were not majority-committed",
    MemberState.STARTUP: "it has not loaded its configuration yet",
}
RESYNC_INSTRUCTIONS = (
    "stop its mongod (`sudo systemctl stop mongod`), empty its data directory (`storage.dbPath` in mongod.conf), and "
    "start it again (`sudo systemctl start mongod`)"
)


@register_diagnosis(
    "member-down",
    title="{subject} is down",
    incident=IncidentText("{} failed"),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.MEMBER,
    step=(suggest_start, suggest_ending_freezes, suggest_checking_member, "start mongod on {subject}"),
)
def detect_member_down(snapshot: Snapshot) -> Iterator[Finding]:
    """The member refuses connections or is reported as down by a majority, and no other member can reach it.

    Critical while writes wait for this member, or for a secondary that copies from it.
    """
    replica_set = snapshot.replica_set
    blocked = measure_majority_stall_s(replica_set) and not explain_unmet_concern(replica_set)  # that has more repairs
    for member in _list_diagnosable(snapshot):
        outside = snapshot.replica_set.is_known and not member.configured
        if member.health is Health.DOWN and not outside and not find_peers_that_reach_member(snapshot, member):
            state = f"{member.name} is down{_format_reason(member)}"
            title, message = _describe_stop(snapshot, member) or (state, f"{state}{_format_peer_views(member)}.")
            waiting = [m.name for m in replica_set.members if m.sync_source == member.address]
            if blocked and (waiting or (member.voting and member.data_bearing)):
                effect = (
                    f"Writes wait: it is still the sync source of {join_names(waiting)}." if waiting else "Writes wait."
                )
                yield make_critical(member.name, f"{message} {effect}", title=title)
            else:
                yield make_warning(member.name, message, title=title)


@register_diagnosis(
    "member-unreachable",
    title="{subject} is unreachable from here",
    incident=IncidentText("{} did not answer this console", Precision.SILENCE),
    layer=Layer.MEMBER,
    step=(suggest_checking_path_to_members, READ_ERRORS_STEP),
    is_based_on_timeouts=True,
)
def detect_unreachable_member(snapshot: Snapshot) -> Iterator[Finding]:
    """This console cannot reach the member, but other members can."""
    for member in _list_diagnosable(snapshot):
        if is_syncing(member) or member.certificate_expired or refuses_connections(snapshot.replica_set, member):
            continue  # the network is not the cause
        if member.health is not Health.UP and (seen := find_peers_that_reach_member(snapshot, member)):
            verb = inflect(len(seen), "sees", "see")
            peer_views = format_grouped_by_value({name: f"still {verb} it as {state}" for name, state in seen.items()})
            title = f"{member.name} is unreachable from here{_format_reason(member)}"
            yield make_warning(member.name, f"{title}; {peer_views}.", title=title)


@register_diagnosis(
    "member-unknown",
    title="The state of {subject} is unknown",
    incident=IncidentText("{} did not answer", Precision.SILENCE),
    layer=Layer.MEMBER,
    step=(suggest_login_fix, suggest_start, "check the host of {subject}"),
    is_based_on_timeouts=True,
)
def detect_member_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """The member answers neither this console nor the other members."""
    for member in _list_diagnosable(snapshot):
        unexplained = member.health is Health.UNKNOWN and not member.certificate_expired
        if unexplained and not find_peers_that_reach_member(snapshot, member):
            state = f"The state of {member.name} is unknown{_format_reason(member)}"
            title, message = _describe_stop(snapshot, member) or (state, f"{state}.")
            yield make_warning(member.name, message, title=title)


@register_diagnosis(
    "member-not-serving",
    title="{subject} serves no clients",
    layer=Layer.MEMBER,
    step="wait; if it lasts, read the log of {subject}",
)
def detect_member_not_serving(snapshot: Snapshot) -> Iterator[Finding]:
    """The member is in a state in which it serves no clients, such as RECOVERING or ROLLBACK."""
    members_with_wrong_key = find_members_with_wrong_key(snapshot.replica_set)
    for member in _list_diagnosable(snapshot):
        # member-name-wrong reports REMOVED members that the configuration contains.
        explained = (*SERVING_STATES, MemberState.STARTUP2, MemberState.REMOVED)
        not_serving = member.health is Health.UP and member.state not in explained
        has_cause = member.too_stale or member.name in members_with_wrong_key
        is_switching = snapshot.replica_set.is_handing_over and member.state is MemberState.UNKNOWN
        if not_serving and member.configured and not has_cause and not is_switching:
            meaning = _STATE_MEANINGS.get(member.state, "it does not serve clients")
            title = f"{member.name} is {member.state}"
            yield make_warning(member.name, f"{title}: {meaning}.", title=title)


@register_diagnosis(
    "member-too-stale",
    title="{subject} is too stale to catch up",
    incident=IncidentText("{} fell too far behind"),
    layer=Layer.MEMBER,
    step=(suggest_resync, "resync {subject}"),
)
def detect_stale_member(snapshot: Snapshot) -> Iterator[Finding]:
    """The member cannot catch up, because the writes that it lacks are no longer in any oplog."""
    for member in _list_diagnosable(snapshot):
        if member.health is Health.UP and member.too_stale:
            text = (
                f"{member.name} is too stale to catch up: no other member's oplog still has the writes that it lacks. "
                f"Run `resync {member.name}`. Or by hand: on its host, {RESYNC_INSTRUCTIONS}."
            )
            yield make_warning(member.name, text)


@register_diagnosis(
    "member-syncing",
    title="{subject} is copying all data",
    info=FindingRank.WAITING + 40,
    step="wait for the initial sync",
)
def detect_initial_sync(snapshot: Snapshot) -> Iterator[Finding]:
    """The member is copying all data in an initial sync."""
    for member in _list_diagnosable(snapshot):
        if is_syncing(member):
            detail = f" ({progress})" if (progress := describe_sync(snapshot.replica_set, member)) else ""
            text = f"{member.name} is copying all data{detail}: it does not serve clients until the initial sync ends."
            yield make_info(member.name, text)


@register_diagnosis(
    "member-lagging",
    title="{subject} is behind the Primary",
    layer=Layer.MEMBER,
    step=READ_ERRORS_STEP,
)
def detect_lagging_member(snapshot: Snapshot) -> Iterator[Finding]:
    """The member is more than 10 s behind the Primary, not counting a configured delay."""
    for member in _list_diagnosable(snapshot):
        limit_s = MAX_CAUGHT_UP_LAG_S + member.delay_s
        behind = member.health is Health.UP and member.lag_s is not None and member.lag_s > limit_s
        if behind and not (member.too_stale or member.backup_lock or describe_hung_storage(snapshot.replica_set)):
            text = f"{member.name} is {member.lag_s:.0f} s behind the Primary (limit {limit_s:.0f} s)"
            yield make_warning(member.name, title=text)


@register_diagnosis(
    "member-silent",
    title="{subject} may have stopped answering",
    incident=IncidentText("{} stopped answering", Precision.SILENCE),
    layer=Layer.MEMBER,
    step="check the host of {subject}",
    is_based_on_timeouts=True,
)
def detect_missing_heartbeats(snapshot: Snapshot) -> Iterator[Finding]:
    """The member's heartbeats are overdue, although the other members still report it as healthy."""
    for member in _list_diagnosable(snapshot):
        age_s = get_heartbeat_age_s(member)
        if age_s is not None and age_s > MAX_HEARTBEAT_AGE_S and find_peers_that_reach_member(snapshot, member):
            text = (
                f"{member.name} may have stopped answering: its last heartbeat is {age_s:.1f} s old (limit "
                f"{MAX_HEARTBEAT_AGE_S:g} s), although the other members still report it as healthy."
            )
            yield make_warning(member.name, text)


@register_diagnosis(
    "member-key-refused",
    title="The other members refuse the key of {subject}",
    incident=IncidentText("{} failed to authenticate", Precision.REASON),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.REDUNDANCY,
    layer=Layer.MEMBER,
    step="compare the key file of {subject} with the others, then restart it",
)
def detect_wrong_key(snapshot: Snapshot) -> Iterator[Finding]:
    """The member and the other members cannot authenticate to each other. Critical while writes fail."""
    report = make_critical if snapshot.availability.writes.is_failing else make_warning
    for name, peers in find_members_with_wrong_key(snapshot.replica_set).items():
        cause = "its key file (`security.keyFile`) or cluster certificate does not match"
        yield report(name, f"{name} fails to authenticate with {join_names(peers)}: {cause}.")


@register_diagnosis(
    "member-restarting",
    title="{subject} keeps restarting",
    layer=Layer.MEMBER,
    step=READ_ERRORS_STEP,
)
def detect_restart_loop(snapshot: Snapshot) -> Iterator[Finding]:
    """The member has restarted 3 times within 10 minutes. Restarts made with Watchkeeper do not count."""
    for member in snapshot.replica_set.members:
        if member.restart_count > MAX_RECENT_FAILURES:
            yield make_warning(
                member.name, f"{member.name} keeps restarting: {member.restart_count} times {RECENT_PERIOD_TEXT}."
            )


@register_diagnosis(
    "clock-wrong",
    title="A clock is wrong",
    warning=FindingRank.FUTURE_RISK,
    step="check the time synchronization (`timedatectl`)",
)
def detect_wrong_clock(snapshot: Snapshot) -> Iterator[Finding]:
    """The clock of a member, or of this machine, differs from most others by more than 5 s."""
    offsets_s = {m.name: m.clock_ahead_s for m in snapshot.replica_set.members if m.clock_ahead_s is not None}
    all_s = [0.0, *offsets_s.values()]
    usual_s = min(median_low(all_s), median_high(all_s), key=abs)
    for name, offset_s in (*offsets_s.items(), ("", 0.0)):
        if abs(offset_s - usual_s) > MAX_CLOCK_ERROR_S:
            error = f"{format_rounded_duration(abs(offset_s - usual_s))} {'ahead' if offset_s > usual_s else 'behind'}"
            effect = "its times in logs, and the expiry of certificates and documents, are wrong"
            title = f"The clock of {name or 'this machine'} is {error}"
            yield make_warning(name or snapshot.cluster, f"{title}: {effect}.", title=title)


@register_diagnosis(
    "member-old-data",
    title="The old data of {subject} still uses disk space",
    info=FindingRank.NOTICE,
)
def detect_old_data(snapshot: Snapshot) -> Iterator[Finding]:
    """The data that a resync has moved aside is still on the member's disk."""
    for member in _list_diagnosable(snapshot):
        if (old := member.old_data) and member.health is Health.UP and not is_syncing(member):
            size = "disk space" if old.size_bytes is None else format_bytes(old.size_bytes)
            message = f"The data that a resync of {member.name} moved aside still uses {size} in {old.path}."
            yield make_info(member.name, message, f"delete-old-data {member.name}")


def _list_diagnosable(snapshot: Snapshot) -> list[Member]:
    """Watched members; before the configuration has been read, only those that were asked and did not answer."""
    members = snapshot.replica_set.members
    if snapshot.replica_set.is_known:
        return [member for member in members if member.age_s is not None or not member.is_unlisted]
    return [member for member in members if member.age_s is not None and member.health is not Health.UP]


def _describe_stop(snapshot: Snapshot, member: Member) -> tuple[str, str] | None:
    """Return the title and the message for a member that an operator has stopped; None for any other."""
    if (stop := snapshot.find_planned_stop(member.name)) is None:
        return None
    title = f"{member.name} was {stop.describe_origin(snapshot.at)}"
    return title, f"{title}: {stop.reason}."


def _format_reason(member: Member) -> str:
    return f": {member.reason}" if member.reason else ""


def _format_peer_views(member: Member) -> str:
    verb = inflect(len(member.seen_by), "sees", "see")
    states = {name: f"{verb} it as {view.state}" for name, view in member.seen_by}
    return f"; {format_grouped_by_value(states)}" if states else ""
