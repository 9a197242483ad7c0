"""Findings on the replica set as a whole."""

from collections.abc import Iterator

from msgspec.structs import replace

from console.base.values.text import format_count_with_verb, format_grouped_by_value, join_names, pluralize
from console.cluster.availability.visibility import has_unread_voter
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
from console.cluster.findings.network import suggest_checking_path_to_members
from console.cluster.findings.steps import suggest_ending_freezes, suggest_login_fix, suggest_majority_recovery
from console.cluster.replication.elections import (
    ELECTION_DURATION_S,
    count_recent_failovers,
    explain_blocked_election,
    is_switching_primary,
)
from console.cluster.replication.primary import describe_available_votes, explain_unknown_primary
from console.cluster.replication.quorum import Quorum, measure_quorum
from console.cluster.snapshot import Finding, Health, Member, ReplicaSet, Snapshot
from console.cluster.snapshot.replica_set import INSTABILITY_WINDOW_S

DOCS_SECTION_TITLE = "Replica set"
MAX_RECENT_FAILURES = 2
"""The most restarts or failovers that are no pattern; one fault and its repair can cause two."""
RECENT_PERIOD_TEXT = f"in the last {INSTABILITY_WINDOW_S / 60:g} minutes"


@register_diagnosis(
    "no-primary",
    title="There is no Primary: no member accepts writes",
    incident=IncidentText("no Primary", Precision.SYMPTOM),
    critical=FindingRank.OUTAGE,
    layer=Layer.WRITES,
    step=(suggest_ending_freezes, "wait 10 s for the election, then read the members' logs"),
)
def detect_no_primary(snapshot: Snapshot) -> Iterator[Finding]:
    """A majority of the voting members answers, and none reports a Primary.

    This is not reported in the first seconds of an orderly handover.
    """
    replica_set = snapshot.replica_set
    if (
        replica_set.has_primary is False
        and replica_set.voters_up >= replica_set.majority
        and not is_switching_primary(snapshot)
    ):
        outlook = (
            f"The members elect a new one, usually within {replica_set.election_timeout_s + ELECTION_DURATION_S:g} s"
        )
        if obstacle := explain_blocked_election(replica_set):
            outlook = f"No election can succeed: {obstacle}"
        text = f"There is no Primary: no member accepts writes. {_describe_votes(replica_set)}. {outlook}."
        yield make_critical(snapshot.replica_set.title, text)


@register_diagnosis(
    "elections-repeated",
    title="The Primary was lost several times",
    layer=Layer.WRITES,
    step=READ_ERRORS_STEP,
)
def detect_repeated_elections(snapshot: Snapshot) -> Iterator[Finding]:
    """The Primary was lost 3 times within 10 minutes. Step-downs and priority takeovers do not count."""
    replica_set = snapshot.replica_set
    is_explained = any(member.restart_count > MAX_RECENT_FAILURES for member in replica_set.members)
    if (count := count_recent_failovers(snapshot)) > MAX_RECENT_FAILURES and replica_set.history and not is_explained:
        since = replica_set.history.elections[-count].writes_stopped_at
        started = [m.address for m in replica_set.history.members if m.started_at and m.started_at > since]
        restarts = f"; {join_names(map(snapshot.get_member_name, started))} restarted meanwhile" if started else ""
        yield make_warning(replica_set.title, f"The Primary was lost {count} times {RECENT_PERIOD_TEXT}{restarts}.")


@register_diagnosis(
    "primary-unknown",
    title="The Primary is unknown",
    critical=FindingRank.OUTAGE,
    warning=FindingRank.OUTAGE,
    layer=Layer.WRITES,
    step=(suggest_login_fix, suggest_majority_recovery, suggest_checking_path_to_members, READ_ERRORS_STEP),
    is_based_on_timeouts=True,
)
def detect_primary_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """The console cannot tell whether there is a Primary, because it reaches too few voting members.

    A warning if one of the members that it reaches reports a Primary.
    """
    replica_set = snapshot.replica_set
    # A member that was not read yet may answer in a moment.
    all_read = replica_set.is_known or all(member.age_s is not None for member in replica_set.members)
    if replica_set.members and all_read and replica_set.has_primary is None:
        text = f"The Primary is unknown: {explain_unknown_primary(replica_set)}"
        elsewhere = any(member.believes_primary for member in list_reachable_members(replica_set))
        yield (make_warning if elsewhere else make_critical)(replica_set.title, title=text)


@register_diagnosis(
    "two-primaries",
    title="Two members accept writes as Primary",
    critical=FindingRank.DATA_AT_RISK + 10,
    step="check the network between {hosts}",
)
def detect_two_primaries(snapshot: Snapshot) -> Iterator[Finding]:
    """Two members accept writes; the one with the higher term is the current Primary."""
    writable = [m for m in list_reachable_members(snapshot.replica_set) if m.writable]
    primary = snapshot.replica_set.primary
    if primary and len(writable) > 1 and not snapshot.replica_set.is_handing_over:
        names = join_names(f"{m.name} (term {m.term})" for m in writable)
        current = f"{primary.name} has the highest term and is the current Primary."
        yield make_critical(snapshot.replica_set.title, f"{names} each accept writes as Primary. {current}")


@register_diagnosis(
    "quorum-lost",
    title="No majority can be reached",
    incident=IncidentText("majority lost", needs_critical=True),
    critical=FindingRank.OUTAGE,
    warning=FindingRank.OUTAGE,
    layer=Layer.MAJORITY,
    step=(suggest_login_fix, suggest_majority_recovery, suggest_checking_path_to_members, READ_ERRORS_STEP),
    is_based_on_timeouts=True,
)
def detect_lost_quorum(snapshot: Snapshot) -> Iterator[Finding]:
    """Fewer votes are up than an election needs: writes stop, or have stopped.

    A warning if the members themselves see a majority.
    """
    replica_set = snapshot.replica_set
    is_lost = replica_set.votes and replica_set.voters_up < replica_set.majority
    if not is_lost or not list_reachable_members(replica_set) or has_unread_voter(snapshot):
        return
    seen = sum(m.voting and (m.up or bool(find_peers_that_reach_member(snapshot, m))) for m in replica_set.members)
    if seen >= replica_set.majority:
        from_here = f"{replica_set.voters_up} of {replica_set.votes} votes can be reached from here"
        needed = f"{format_count_with_verb(replica_set.majority)} needed"
        text = f"Only {from_here} and {needed}, but the members themselves see {seen} up."
        yield make_warning(replica_set.title, text, title=f"Only {from_here} and {needed}")
    else:
        title = _describe_lost_majority(replica_set)
        yield make_critical(replica_set.title, f"{title}. {_describe_votes(replica_set)}.", title=title)


def _suggest_regaining_margin(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """Suggest adding a member, or lowering the write concern, if no member is lost."""
    replica_set = snapshot.replica_set
    members = [member for member in replica_set.members if member.configured]
    quorum = measure_quorum(replica_set)
    limited_by_concern = quorum.write_concern_margin == 0 and quorum.data_voters_up > quorum.write_majority
    if not all(member.up for member in members):
        return None
    return NextStep(label=f"{'lower the default write concern, or ' if limited_by_concern else ''}add a member")


@register_diagnosis(
    "no-spare-vote",
    title="The loss of one more member stops writes",
    warning=FindingRank.REDUNDANCY + 1,  # after any present fault
    layer=Layer.WRITES,
    step=(_suggest_regaining_margin, "repair the lost member before you change another one"),
    is_based_on_timeouts=True,
)
def detect_no_spare_vote(snapshot: Snapshot) -> Iterator[Finding]:
    """One more failure stops writes."""
    replica_set = snapshot.replica_set
    # In a new replica set, members do not know their lag yet. That is no proof that they cannot become Primary.
    members = tuple(replace(m, lag_s=0.0) if m.up and m.lag_s is None else m for m in replica_set.members)
    quorum = measure_quorum(replace(replica_set, members=members))
    if quorum.has_primary and quorum.can_write and quorum.tolerated_losses == 0 and not has_unread_voter(snapshot):
        text = f"The loss of one more member stops writes: {_describe_bottleneck(quorum)}."
        yield make_warning(snapshot.replica_set.title, text)


@register_diagnosis(
    "terms-differ",
    title="Members are in different election terms",
    layer=Layer.WRITES,
    step="wait 10 s, then read the members' logs",
)
def detect_term_mismatch(snapshot: Snapshot) -> Iterator[Finding]:
    """Members are in different election terms."""
    terms = {m.name: m.term for m in list_reachable_members(snapshot.replica_set) if m.term is not None}
    if len(set(terms.values())) > 1 and not snapshot.replica_set.is_handing_over:
        text = f"Members are in different election terms: {format_grouped_by_value(terms)}."
        yield make_warning(snapshot.replica_set.title, text)


@register_diagnosis(
    "configs-differ",
    title="Members have different versions of the configuration",
    layer=Layer.WRITES,
    step="wait 10 s, then read the members' logs",
)
def detect_config_mismatch(snapshot: Snapshot) -> Iterator[Finding]:
    """Members have different versions of the configuration."""
    answering = list_reachable_members(snapshot.replica_set)
    versions = {m.name: m.config_version for m in answering if m.configured and m.config_version is not None}
    if len(set(versions.values())) > 1:
        text = f"Members have different versions of the configuration: {format_grouped_by_value(versions)}."
        yield make_warning(snapshot.replica_set.title, text)


@register_diagnosis(
    "primaries-differ",
    title="Members disagree on which member is Primary",
    layer=Layer.WRITES,
    step="wait 10 s, then read the members' logs",
)
def detect_primary_mismatch(snapshot: Snapshot) -> Iterator[Finding]:
    """Members see different Primaries."""
    primaries = {m.name: m.believes_primary for m in list_reachable_members(snapshot.replica_set) if m.believes_primary}
    if len(set(primaries.values())) > 1 and not snapshot.replica_set.is_handing_over:
        reports = {name: f"reported {snapshot.get_member_name(address)}" for name, address in primaries.items()}
        text = f"Members disagree on which member is Primary: {format_grouped_by_value(reports)}."
        yield make_warning(snapshot.replica_set.title, text)


@register_diagnosis(
    "versions-differ",
    title="Members run different MongoDB versions",
    info=FindingRank.NOTICE + 1,
    step="finish the upgrade",
)
def detect_version_mismatch(snapshot: Snapshot) -> Iterator[Finding]:
    """Members run different versions."""
    versions = {m.name: m.version for m in list_reachable_members(snapshot.replica_set) if m.version}
    if len(set(versions.values())) > 1:
        text = f"Members run different MongoDB versions: {format_grouped_by_value(versions)}."
        yield make_info(snapshot.replica_set.title, text)


def find_peers_that_reach_member(snapshot: Snapshot, member: Member) -> dict[str, str]:
    """The state that each answering peer sees, by name, where it sees this member up."""
    peers = {m.name for m in list_reachable_members(snapshot.replica_set)}
    return {name: view.state for name, view in member.seen_by if name in peers and view.health is Health.UP}


def list_reachable_members(replica_set: ReplicaSet) -> list[Member]:
    """The members that answer; none before the configuration has been read, when nothing can be compared."""
    return [member for member in replica_set.members if member.health is Health.UP and replica_set.is_known]


def _describe_lost_majority(replica_set: ReplicaSet) -> str:
    """What a lost majority means for writes, as far as that is known."""
    if replica_set.primary:
        within = f"within {replica_set.election_timeout_s:g} s"
        return f"No majority: {replica_set.primary.name} steps down {within}, and writes stop"
    if replica_set.has_primary is False:
        return "No Primary and no majority: writes are not possible"
    silent = " or ".join(m.name for m in replica_set.members if m.voting and m.may_vote and not m.up)
    return f"No majority can be reached: writes fail unless {silent} is Primary"


def _describe_votes(replica_set: ReplicaSet) -> str:
    return f"{describe_available_votes(replica_set)}, {format_count_with_verb(replica_set.majority)} needed"


def _describe_bottleneck(quorum: Quorum) -> str:
    if quorum.majority == 1:
        return "there is only one vote"
    if quorum.votes_up <= quorum.majority:
        return f"{quorum.votes_up} votes are up and {quorum.majority} are needed"
    if quorum.data_voters_up <= quorum.write_majority:
        members = pluralize(quorum.data_voters_up, "member")
        return f"{members} can acknowledge a majority write and {format_count_with_verb(quorum.write_majority)} needed"
    if quorum.write_concern_margin == 0:
        return quorum.write_concern_description
    return (
        "no other member can become Primary" if quorum.electable_count < 2 else "not all members can reach each other"
    )
