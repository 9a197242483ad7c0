"""Findings on the replica set as a whole."""

from collections.abc import Iterator

from msgspec.structs import replace

from console.cluster.analysis.primary import votes_up, why_unknown
from console.cluster.analysis.reachability import describe_split, find_broken_links
from console.cluster.analysis.redundancy import Quorum, quorum
from console.cluster.diagnoses.finding import NextStep, Rank, critical, diagnosis, info, warning
from console.cluster.diagnoses.steps import (
    correct_login,
    regain_majority,
    start_voter,
)
from console.cluster.snapshot import Finding, Health, Member, ReplicaSet, Snapshot
from console.cluster.text import are, count, grouped, join_names

SECTION = "Replica set"
VOTING_S = 2.0
"""How long an election takes after its timeout."""


def _repair_links(finding: Finding, snapshot: Snapshot) -> NextStep | None:
    """If members are cut off, start a stopped one that may connect them, or repair the network."""
    if not find_broken_links(snapshot.replica_set):
        return None
    return start_voter(finding, snapshot) or NextStep(says="check the network and the firewall between the members")


@diagnosis(
    "no-primary",
    critical=Rank.OUTAGE + 20,
    step="wait 10 s for the election, then read the members' logs",
    preferred_steps=(_repair_links,),
    advice="wait for the election (about 10 s); then look at the members' logs",
)
def no_primary(snapshot: Snapshot) -> Iterator[Finding]:
    """A majority of the voting members answers, and none reports a Primary."""
    replica_set = snapshot.replica_set
    if replica_set.has_primary is False and replica_set.voters_up >= replica_set.majority:
        outlook = f"The members elect a new one, usually within {replica_set.election_timeout_s + VOTING_S:g} s"
        if obstacle := describe_split(replica_set) or _describe_locked_votes(replica_set):
            outlook = f"No election can succeed: {obstacle}"
        says = f"There is no Primary: no member accepts writes. {_votes(replica_set)}. {outlook}."
        yield critical(snapshot.replica_set.title, says)


@diagnosis(
    "primary-unknown",
    critical=Rank.OUTAGE + 30,
    warning=Rank.OUTAGE + 20,
    step="check the network to the members",
    preferred_steps=(correct_login, regain_majority),
    advice="check the network between this machine and the members; for a new set, run `rs.initiate()` on one member",
    from_silence=True,
)
def primary_unknown(snapshot: Snapshot) -> Iterator[Finding]:
    """No Primary was found, and too few voting members answer to be sure; a warning if a member reports one."""
    replica_set = snapshot.replica_set
    # A member that was not read yet may answer in a moment.
    asked = replica_set.known or all(member.age_s is not None for member in replica_set.members)
    if replica_set.members and asked and replica_set.has_primary is None:
        says = f"The Primary is unknown: {why_unknown(replica_set)}."
        elsewhere = any(member.believes_primary for member in answering_members(replica_set))
        yield (warning if elsewhere else critical)(snapshot.replica_set.title, says)


@diagnosis(
    "two-primaries",
    critical=Rank.DATA + 10,
    step="check the network between the members",
    advice="look for a network partition; the old one steps down when it is over",
)
def two_primaries(snapshot: Snapshot) -> Iterator[Finding]:
    """Two members accept writes; the one with the higher term is the current Primary."""
    writable = [m for m in answering_members(snapshot.replica_set) if m.writable]
    primary = snapshot.replica_set.primary
    if primary and len(writable) > 1:
        who = join_names(f"{m.name} (term {m.term})" for m in writable)
        yield critical(
            snapshot.replica_set.title,
            f"{who} each accept writes as Primary. {primary.name} has the highest term and is the current Primary.",
        )


@diagnosis(
    "quorum-lost",
    critical=Rank.OUTAGE + 10,
    warning=Rank.OUTAGE + 10,
    step="check the network to the members",
    preferred_steps=(correct_login, regain_majority),
    advice="start the missing members. If they are permanently lost: runbook `recover-majority`",
    from_silence=True,
)
def quorum_lost(snapshot: Snapshot) -> Iterator[Finding]:
    """Fewer votes are up than an election needs: writes stop, or have stopped.

    A warning if the members themselves see a majority.
    """
    replica_set = snapshot.replica_set
    if not answering_members(replica_set) or not replica_set.votes or replica_set.voters_up >= replica_set.majority:
        return
    seen = sum(m.voting and (m.up or bool(seen_up_by(snapshot, m))) for m in replica_set.members)
    if seen >= replica_set.majority:
        from_here = f"{replica_set.voters_up} of {replica_set.votes} votes can be reached from here"
        says = f"Only {from_here} and {are(replica_set.majority)} needed, but the members themselves see {seen} up."
        yield warning(snapshot.replica_set.title, says)
    else:
        says = f"{_without_majority(replica_set)}. {_votes(replica_set)}."
        yield critical(snapshot.replica_set.title, says)


def _regain_spare(_: Finding, snapshot: Snapshot) -> NextStep | None:
    """The step if no member is lost."""
    replica_set = snapshot.replica_set
    members, state = [member for member in replica_set.members if member.configured], quorum(replica_set)
    if any(member.backup_lock for member in members):
        return NextStep(says="wait for the end of the backup before you change a member")
    if all(member.up for member in members) and state.default_spare == 0 and state.copies_up > state.write_majority:
        return NextStep(says="lower the default write concern, or add a member")
    return None


@diagnosis(
    "no-spare-vote",
    warning=Rank.REDUNDANCY + 160,
    step="repair the lost member before you change another one",
    preferred_steps=(start_voter, _repair_links, _regain_spare),
    advice="bring a member back before you change anything",
    from_silence=True,
)
def no_spare_vote(snapshot: Snapshot) -> Iterator[Finding]:
    """One more failure stops writes."""
    replica_set = snapshot.replica_set
    # In a new replica set, members do not know their lag yet. That is no proof that they cannot become Primary.
    members = tuple(replace(m, lag_s=0.0) if m.up and m.lag_s is None else m for m in replica_set.members)
    now = quorum(replace(replica_set, members=members))
    if now.writable and now.writes_stand and now.members == 0:
        says = f"The loss of one more member stops writes: {_scarce(now)}."
        yield warning(snapshot.replica_set.title, says)


@diagnosis(
    "terms-differ",
    warning=Rank.REDUNDANCY + 190,
    step="wait 10 s, then check the network between the members",
    advice="normal for seconds after an election; otherwise a partition",
)
def terms_differ(snapshot: Snapshot) -> Iterator[Finding]:
    """Members are in different election terms."""
    terms = {m.name: m.term for m in answering_members(snapshot.replica_set) if m.term is not None}
    if len(set(terms.values())) > 1:
        says = f"Members are in different election terms: {grouped(terms)}."
        yield warning(snapshot.replica_set.title, says)


@diagnosis(
    "configs-differ",
    warning=Rank.REDUNDANCY + 200,
    step="wait 10 s, then check the network between the members",
    advice="normal for seconds after a reconfiguration; otherwise a partition",
)
def configs_differ(snapshot: Snapshot) -> Iterator[Finding]:
    """Members have different versions of the configuration."""
    answering = answering_members(snapshot.replica_set)
    versions = {m.name: m.config_version for m in answering if m.configured and m.config_version is not None}
    if len(set(versions.values())) > 1:
        says = f"Members have different versions of the configuration: {grouped(versions)}."
        yield warning(snapshot.replica_set.title, says)


@diagnosis(
    "primaries-differ",
    warning=Rank.REDUNDANCY + 180,
    step="wait 10 s, then check the network between the members",
    advice="normal for seconds after an election; otherwise a partition",
)
def primaries_differ(snapshot: Snapshot) -> Iterator[Finding]:
    """Members see different Primaries."""
    beliefs = {m.name: m.believes_primary for m in answering_members(snapshot.replica_set) if m.believes_primary}
    if len(set(beliefs.values())) > 1:
        named = {who: f"reported {snapshot.member_name(address)}" for who, address in beliefs.items()}
        says = f"Members disagree on which member is Primary: {grouped(named)}."
        yield warning(snapshot.replica_set.title, says)


@diagnosis("versions-differ", info=Rank.NOTICE + 50, step="finish the upgrade")
def versions_differ(snapshot: Snapshot) -> Iterator[Finding]:
    """Members run different versions."""
    versions = {m.name: m.version for m in answering_members(snapshot.replica_set) if m.version}
    if len(set(versions.values())) > 1:
        says = f"Members run different MongoDB versions: {grouped(versions)}."
        yield info(snapshot.replica_set.title, says)


def seen_up_by(snapshot: Snapshot, member: Member) -> dict[str, str]:
    """The state that each answering peer sees, by name, where it sees this member up."""
    peers = {m.name for m in answering_members(snapshot.replica_set)}
    return {name: view.state for name, view in member.seen_by if name in peers and view.health is Health.UP}


def answering_members(replica_set: ReplicaSet) -> list[Member]:
    """The members that answer; none before the configuration has been read, when nothing can be compared."""
    return [member for member in replica_set.members if member.health is Health.UP and replica_set.known]


def _without_majority(replica_set: ReplicaSet) -> str:
    """What a lost majority means for writes, as far as that is known."""
    if replica_set.primary:
        within = f"within {replica_set.election_timeout_s:g} s"
        return f"No majority: {replica_set.primary.name} steps down {within}, and writes stop"
    if replica_set.has_primary is False:
        return "No Primary and no majority: writes are not possible"
    silent = " or ".join(m.name for m in replica_set.members if m.voting and m.may_vote and not m.up)
    return f"No majority can be reached: writes fail unless {silent} is Primary"


def _describe_locked_votes(replica_set: ReplicaSet) -> str:
    """The locked members, if a majority needs their votes; otherwise empty."""
    locked = [member.name for member in replica_set.members if member.voting and member.up and member.backup_lock]
    if replica_set.voters_up - len(locked) >= replica_set.majority:
        return ""
    return f"{join_names(locked)} cannot vote while locked for a backup; run `db.fsyncUnlock()` there"


def _votes(replica_set: ReplicaSet) -> str:
    return f"{votes_up(replica_set)}, {are(replica_set.majority)} needed"


def _scarce(now: Quorum) -> str:
    if now.majority == 1:
        return "there is only one vote"
    if now.votes_up <= now.majority:
        return f"{now.votes_up} votes are up and {now.majority} are needed"
    if now.copies_up <= now.write_majority:
        able = count(now.copies_up, "member")
        return f"{able} can acknowledge a majority write and {are(now.write_majority)} needed"
    if now.default_spare == 0:
        return now.default_description
    return "no other member can become Primary" if now.electable < 2 else "not all members can reach each other"
