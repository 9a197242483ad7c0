"""Which members could become Primary: each one's measured values against the limits."""

from msgspec.structs import replace

from console.cluster.analysis.reachability import list_copies, list_cut_off, reaches_voters
from console.cluster.base.freshness import FRESH_S, fresh, seen
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Health, Member, MemberState, ReplicaSet, Snapshot
from console.cluster.text import join_names

LAG_LIMIT_S = 10.0
"""A member further behind the Primary than this does not count as caught up."""
LAG_PASSES_S = 30.0
"""A lag up to this may be gone at the next read: members of an idle set report new writes only every 10 s."""
LAG_NOISE_S = 2.0
"""A member with all writes may show this lag: optimes are whole seconds, and a new sync source takes one."""
HEARTBEAT_LIMIT_S = 4.0
"""A member without a heartbeat for longer does not answer, although its peers may report it healthy for 10 s."""


class Predicate(Immutable, kw_only=True):
    """One requirement for a candidate, with the measured value."""

    name: str
    ok: bool
    value: str
    limit: str


class Candidate(Immutable, kw_only=True):
    """One member that could take over, and its requirements."""

    member: str
    predicates: tuple[Predicate, ...]
    priority: float = 0.0
    lag_s: float | None = None

    @property
    def eligible(self) -> bool:
        """It meets every requirement."""
        return all(predicate.ok for predicate in self.predicates)

    @property
    def why(self) -> str:
        """The first requirement that it does not meet; empty when eligible."""
        failed = next((p for p in self.predicates if not p.ok), None)
        return f"{failed.name} {failed.value}, needs {failed.limit}" if failed else ""


def electable_after_step_down(snapshot: Snapshot) -> list[Candidate]:
    """Every other member as a candidate; the eligible first, in the order in which they are likely to take over."""
    primary = snapshot.replica_set.primary
    others = [member for member in snapshot.replica_set.members if member is not primary]
    judged = [(member, _barred(_candidate(member, snapshot.replica_set), member, snapshot)) for member in others]
    heir = _heir([member for member, candidate in judged if candidate.eligible])
    judged.sort(key=lambda pair: (not pair[1].eligible, pair[0] is not heir, succession(pair[0])))
    return [candidate for _, candidate in judged]


def successor(snapshot: Snapshot) -> str | None:
    """The name of the member that is likely to take over after a step-down, or None."""
    return next((c.member for c in electable_after_step_down(snapshot) if c.eligible), None)


def list_electable(replica_set: ReplicaSet) -> list[Member]:
    """The members that have caught up and can ask for enough votes."""
    return [member for member in replica_set.members if caught_up(member) and reaches_voters(replica_set, member)]


def predict_primary(replica_set: ReplicaSet) -> Member | None:
    """The Primary if it reaches the voters; otherwise the likely winner among those that the fewest can follow."""
    primary = replica_set.primary
    if primary and reaches_voters(replica_set, primary):
        return primary
    electable = list_electable(replica_set)
    return min(electable, key=lambda m: (len(list_copies(replica_set, m)), succession(m)), default=None)


def caught_up(member: Member) -> bool:
    """It can become Primary, and has the newest writes."""
    return member.electable and has_newest(member)


def has_newest(member: Member) -> bool:
    """It is no more than LAG_LIMIT_S behind the Primary, beside a configured delay."""
    leads = member.writable or member.state is MemberState.PRIMARY
    return leads or (member.lag_s is not None and member.lag_s <= LAG_LIMIT_S + member.delay_s)


def up_to_date(replica_set: ReplicaSet) -> list[Member]:
    """Members that can acknowledge a majority write at once: seen recently, with the newest writes."""
    copies = list_copies(replica_set, replica_set.primary)
    return [m for m in copies if m.acknowledges and fresh(m.age_s) and has_newest(m)]


def without_passing_lag(snapshot: Snapshot) -> Snapshot:
    """The same snapshot without lags that may be gone at the next read.

    Such a lag alone does not refuse a plan: the step reads it again before its command is sent.
    """
    members = tuple(
        replace(m, lag_s=0.0) if m.lag_s is not None and m.lag_s <= LAG_PASSES_S else m
        for m in snapshot.replica_set.members
    )
    return replace(snapshot, replica_set=replace(snapshot.replica_set, members=members))


def succession(member: Member) -> tuple[bool, float]:
    """Sort key, most likely next Primary first: members without lag, then by priority."""
    return (_lags(member), -member.priority)


def heartbeat_age_s(member: Member, peer: Member | None = None) -> float | None:
    """Seconds since a peer last heard from it: that peer, else the one that heard last; None when unknown."""
    views = [view for name, view in member.seen_by if peer is None or name == peer.name]
    return min((view.heartbeat_age_s for view in views if view.heartbeat_age_s is not None), default=None)


def _heir(eligible: list[Member]) -> Member | None:
    """The member MongoDB hands over to: the first of highest priority among those with all writes."""
    heir, highest = None, -1
    for member in [m for m in eligible if not _lags(m)] or eligible:
        if member.priority > highest:
            # MongoDB keeps the highest as a whole number: of several between two whole numbers it takes the last.
            heir, highest = member, int(member.priority)
    return heir


def _lags(member: Member) -> bool:
    return member.lag_s is None or member.lag_s > LAG_NOISE_S


def _candidate(member: Member, replica_set: ReplicaSet) -> Candidate:
    primary, cut_off = replica_set.primary, list_cut_off(replica_set, member)
    return Candidate(
        member=member.name,
        predicates=(
            _reachable(member),
            _predicate("state", member.state is MemberState.SECONDARY, str(member.state), "SECONDARY"),
            _predicate("votes", member.voting, "newly added" if member.newly_added else str(member.votes), "1"),
            _predicate("priority", member.priority > 0, f"{member.priority:g}", "above 0"),
            _full(member),
            *([_predicate("backup lock", False, "held", "none")] if member.backup_lock else ()),
            *([_predicate("link", False, f"to {join_names(cut_off)} broken", "to work")] if cut_off else ()),
            _within("lag", member.lag_s, LAG_LIMIT_S),
            _within("heartbeat", heartbeat_age_s(member, primary), HEARTBEAT_LIMIT_S),
        ),
        priority=member.priority,
        lag_s=member.lag_s,
    )


def _barred(candidate: Candidate, member: Member, snapshot: Snapshot) -> Candidate:
    """The candidate, with a known freeze or step-down period that keeps it from being elected."""
    bar = next((bar for bar in snapshot.bars if bar.address == member.address), None)
    if bar is None:
        return candidate
    left_s = (bar.until - snapshot.at).total_seconds()
    says = f"not allowed for {left_s:.0f} s more, or until `unfreeze {member.name}`"
    return replace(candidate, predicates=(*candidate.predicates, _predicate("election", False, says, "allowed")))


def _predicate(name: str, ok: bool, value: str, limit: str) -> Predicate:
    return Predicate(name=name, ok=ok, value=value, limit=limit)


def _reachable(member: Member) -> Predicate:
    ok = member.health is Health.UP and fresh(member.age_s)
    return _predicate("answers", ok, f"{member.health}, {seen(member.age_s)}", f"up, seen within {FRESH_S:g} s")


def _full(member: Member) -> Predicate:
    kinds = [
        kind
        for kind, is_so in (("arbiter", member.arbiter), ("hidden", member.hidden), ("delayed", member.delay_s > 0))
        if is_so
    ]
    return _predicate("kind", not kinds, " and ".join(kinds) or "full member", "full member")


def _within(name: str, measured_s: float | None, limit_s: float) -> Predicate:
    ok = measured_s is not None and measured_s <= limit_s
    value = "unknown" if measured_s is None else f"{measured_s:.1f} s"
    return _predicate(name, ok, value, f"at most {limit_s:g} s")
