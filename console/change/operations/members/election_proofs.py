"""Proofs before and after an election."""

from msgspec import field

from console.base.values.immutable import Immutable
from console.base.values.text import format_count_with_verb, join_names, pluralize
from console.change.operations.members.configuration_proofs import was_seen_within
from console.change.values.proof import Proof, ProofResult
from console.cluster.merging.elections import describe_time_without_primary
from console.cluster.replication.quorum import measure_quorum
from console.cluster.replication.successors import MAX_CAUGHT_UP_LAG_S, list_successors, list_up_to_date_members
from console.cluster.snapshot import MemberState, Snapshot


class PrimaryCanStepDown(Immutable, Proof, tag="CanHandOver"):
    """MongoDB would accept a step-down of the Primary now."""

    successor: str = field(name="to", default="")
    """The member that must be able to take over; empty: any."""

    @property
    def description(self) -> str:
        subject = self.successor or "an electable secondary"
        return f"{subject} and a majority of the members are at most {MAX_CAUGHT_UP_LAG_S:g} s behind"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        needed = measure_quorum(snapshot.replica_set).write_majority
        candidates = [c for c in list_successors(snapshot) if self.successor in ("", c.member)]
        if not any(candidate.is_eligible for candidate in candidates):
            reasons = (
                "; ".join(f"{c.member}: {c.rejection_reason or ''}" for c in candidates) or "there is no other member"
            )
            subject = f"{self.successor} cannot" if self.successor else "no secondary can"
            return ProofResult(False, f"{subject} take over ({reasons})")
        current = list_up_to_date_members(snapshot.replica_set)
        if len(current) < needed:
            subject = pluralize(len(current), "member has", "members have")
            return ProofResult(False, f"{subject} the newest writes, {format_count_with_verb(needed)} needed")
        return ProofResult(True, self.description)


class HasNewPrimary(Immutable, Proof, tag="NewPrimary"):
    """There is one writable Primary, not the old one, in a higher term, and every reachable member agrees."""

    old_primary: str = field(name="old")
    term: int
    successor: str = field(name="to", default="")
    """The member that must become Primary; empty: any."""

    @property
    def description(self) -> str:
        subject = self.successor or f"not {self.old_primary}"
        return f"one writable Primary, {subject}, in a term above {self.term}, confirmed by every reachable member"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        data_members = (m for m in snapshot.replica_set.members if m.configured and not m.arbiter)
        members = [m for m in data_members if was_seen_within(m, since_s)]
        writable = [m for m in members if m.writable]
        if not writable:
            return ProofResult(False, "no member accepts writes", is_data_missing=True)
        if len(writable) > 1:
            return ProofResult(False, f"{join_names(m.name for m in writable)} accept writes")
        primary = writable[0]
        if primary.name == self.old_primary or (primary.term or 0) <= self.term:
            unchanged = primary.name == self.old_primary and primary.term == self.term
            return ProofResult(False, f"{primary.name} is still Primary in term {primary.term}", unchanged)
        if self.successor not in ("", primary.name):
            return ProofResult(False, f"{primary.name} is Primary in term {primary.term}, instead of {self.successor}")
        for member in members:
            if member.state is not MemberState.REMOVED and member.believes_primary != primary.address:
                return ProofResult(False, f"{member.name} does not see {primary.name} as Primary yet")
        message = f"{primary.name} is Primary in term {primary.term}, confirmed by {pluralize(len(members), 'member')}"
        return ProofResult(True, message + describe_time_without_primary(snapshot.replica_set))
