"""Which members could vote or become Primary: each one's measured values against the limits."""

from msgspec.structs import replace

from console.base.values.freshness import MAX_OBSERVATION_AGE_S, describe_age, is_fresh
from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.cluster.replication.reachability import (
    can_reach_voters,
    is_seen_up,
    list_members_receiving_writes,
    list_unreachable_peers,
)
from console.cluster.snapshot import Member, MemberState, ReplicaSet, Snapshot

MAX_CAUGHT_UP_LAG_S = 10.0
"""The largest lag with which a member counts as caught up."""
MAX_TRANSIENT_LAG_S = 30.0
"""The largest lag that may be gone at the next read. Members of an idle set report new writes only every 10 s."""
NEGLIGIBLE_LAG_S = 2.0
"""The lag that a member with all writes may show. Optimes are whole seconds, and a new sync source takes one."""
MAX_HEARTBEAT_AGE_S = 4.0
"""The time without a heartbeat after which a member does not answer. Its peers may report it healthy for 10 s."""


class Criterion(Immutable):
    """One requirement for a candidate, with the measured value."""

    name: str
    ok: bool
    value: str
    limit: str


class Successor(Immutable, kw_only=True):
    """One member that could take over, and its requirements."""

    member: str
    criteria: tuple[Criterion, ...]

    @property
    def is_eligible(self) -> bool:
        return all(criterion.ok for criterion in self.criteria)

    @property
    def rejection_reason(self) -> str | None:
        """The first requirement that it does not meet; None when eligible."""
        failed = next((p for p in self.criteria if not p.ok), None)
        if failed is None:
            return None
        is_negation = failed.value.startswith(f"not {failed.limit}")
        return f"{failed.name} {failed.value}" + ("" if is_negation else f", needs {failed.limit}")


def list_successors(snapshot: Snapshot) -> list[Successor]:
    """Every other member as a candidate; the eligible first, in the order in which they are likely to take over."""
    primary = snapshot.replica_set.primary
    others = [member for member in snapshot.replica_set.members if member is not primary and member.configured]
    judged = [(member, _make_successor(member, snapshot)) for member in others]
    successor = _choose_successor([member for member, candidate in judged if candidate.is_eligible])
    judged.sort(key=lambda pair: (not pair[1].is_eligible, pair[0] is not successor, rank_for_election(pair[0])))
    return [candidate for _, candidate in judged]


def list_electable_members(replica_set: ReplicaSet) -> list[Member]:
    """The members that have caught up and can ask for enough votes."""
    return [
        member for member in replica_set.members if can_become_primary(member) and can_reach_voters(replica_set, member)
    ]


def predict_primary(replica_set: ReplicaSet) -> Member | None:
    """The Primary if it reaches the voters; otherwise the worst case: the candidate with the fewest followers."""
    primary = replica_set.primary
    if primary and can_reach_voters(replica_set, primary):
        return primary
    electable = list_electable_members(replica_set)
    return min(
        electable,
        key=lambda m: (len(list_members_receiving_writes(replica_set, m)), rank_for_election(m)),
        default=None,
    )


def find_preferred_member(replica_set: ReplicaSet) -> Member | None:
    """The running member that will take over from the Primary, because it has a higher priority."""
    primary = replica_set.primary
    higher = (m for m in replica_set.members if primary and m.electable and m.priority > primary.priority)
    return max(higher, key=lambda member: member.priority, default=None)


def can_become_primary(member: Member) -> bool:
    """Whether a member can become Primary, and has the newest writes."""
    return member.electable and is_caught_up(member)


def is_caught_up(member: Member) -> bool:
    """Whether a member is no more than MAX_CAUGHT_UP_LAG_S behind the Primary, beside a configured delay."""
    is_primary = member.writable or member.state is MemberState.PRIMARY
    return is_primary or (member.lag_s is not None and member.lag_s <= MAX_CAUGHT_UP_LAG_S + member.delay_s)


def list_up_to_date_members(replica_set: ReplicaSet) -> list[Member]:
    """Members that can acknowledge a majority write at once: seen recently, with the newest writes."""
    copies = list_members_receiving_writes(replica_set, replica_set.primary)
    return [m for m in copies if m.acknowledges and is_fresh(m.age_s) and is_caught_up(m)]


def list_other_voters(snapshot: Snapshot, name: str) -> list[Member]:
    return [m for m in snapshot.replica_set.members if name not in (m.name, m.address) and m.voting]


def list_unready_voters(snapshot: Snapshot, name: str) -> list[str]:
    """The other voting members that are not up, not seen recently, or lack the newest writes."""
    return [member.name for member in list_other_voters(snapshot, name) if not _is_ready(member)]


def ignore_transient_lag(snapshot: Snapshot) -> Snapshot:
    """The same snapshot without lags that may be gone at the next read.

    Such a lag alone does not refuse a plan: the step reads it again before its command is sent.
    """
    members = tuple(
        replace(m, lag_s=0.0) if m.lag_s is not None and m.lag_s <= MAX_TRANSIENT_LAG_S else m
        for m in snapshot.replica_set.members
    )
    return replace(snapshot, replica_set=replace(snapshot.replica_set, members=members))


def rank_for_election(member: Member) -> tuple[bool, float]:
    """Sort key, most likely next Primary first: members without lag, then by priority."""
    return (_is_lagging(member), -member.priority)


def get_heartbeat_age_s(member: Member, peer: Member | None = None) -> float | None:
    """Seconds since a peer last heard from it: that peer, else the one that heard last; None when unknown."""
    views = [view for name, view in member.seen_by if peer is None or name == peer.name]
    return min((view.heartbeat_age_s for view in views if view.heartbeat_age_s is not None), default=None)


def _choose_successor(eligible: list[Member]) -> Member | None:
    """The member MongoDB hands over to: the first of highest priority among those with all writes."""
    successor = None
    highest = -1
    for member in [m for m in eligible if not _is_lagging(m)] or eligible:
        if member.priority > highest:
            # MongoDB keeps the highest as a whole number: of several between two whole numbers it takes the last.
            successor = member
            highest = int(member.priority)
    return successor


def _is_ready(member: Member) -> bool:
    """Whether a member can vote, and its data is up to date."""
    return member.up and is_fresh(member.age_s) and (member.arbiter or is_caught_up(member))


def _is_lagging(member: Member) -> bool:
    return member.lag_s is None or member.lag_s > NEGLIGIBLE_LAG_S


def _make_successor(member: Member, snapshot: Snapshot) -> Successor:
    primary = snapshot.replica_set.primary
    cut_off = list_unreachable_peers(snapshot.replica_set, member)
    return Successor(
        member=member.name,
        criteria=(
            _check_reachable(member),
            Criterion("state", member.state is MemberState.SECONDARY, str(member.state), "SECONDARY"),
            Criterion("votes", member.voting, "newly added" if member.newly_added else str(member.votes), "1"),
            Criterion("priority", member.priority > 0, f"{member.priority:g}", "above 0"),
            _check_full_member(member),
            *([Criterion("backup lock", False, "held", "none")] if member.backup_lock else ()),
            *([Criterion("link", False, f"to {join_names(cut_off)} broken", "to work")] if cut_off else ()),
            _check_limit("lag", member.lag_s, MAX_CAUGHT_UP_LAG_S),
            _check_limit("heartbeat", get_heartbeat_age_s(member, primary), MAX_HEARTBEAT_AGE_S),
            *_check_election_bar(member, snapshot),
        ),
    )


def _check_election_bar(member: Member, snapshot: Snapshot) -> list[Criterion]:
    """A known freeze or step-down period that keeps it from being elected."""
    bar = next((bar for bar in snapshot.election_freezes if bar.address == member.address), None)
    if bar is None:
        return []
    left_s = (bar.until - snapshot.at).total_seconds()
    message = f"not allowed for {left_s:.0f} s more, or until `unfreeze {member.name}`"
    return [Criterion("election", False, message, "allowed")]


def _check_reachable(member: Member) -> Criterion:
    value = f"{member.health}, {describe_age(member.age_s)}"
    return Criterion("answers", is_seen_up(member), value, f"up, seen within {MAX_OBSERVATION_AGE_S:g} s")


def _check_full_member(member: Member) -> Criterion:
    flags = {"arbiter": member.arbiter, "hidden": member.hidden, "delayed": member.delay_s > 0}
    kinds = [kind for kind, applies in flags.items() if applies]
    return Criterion("kind", not kinds, " and ".join(kinds) or "full member", "full member")


def _check_limit(name: str, measured_s: float | None, limit_s: float) -> Criterion:
    ok = measured_s is not None and measured_s <= limit_s
    value = "unknown" if measured_s is None else f"{measured_s:.1f} s"
    return Criterion(name, ok, value, f"at most {limit_s:g} s")
