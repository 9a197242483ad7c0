"""Proofs before and after an election."""

from console.change.members.configuration_proofs import seen_since
from console.change.model.proof import Proof, ProofResult
from console.cluster.analysis.candidates import LAG_LIMIT_S, electable_after_step_down, up_to_date
from console.cluster.analysis.redundancy import quorum
from console.cluster.base.immutable import Immutable
from console.cluster.merging.elections import gap_words
from console.cluster.snapshot import MemberState, Snapshot
from console.cluster.text import are, count, join_names


class CanHandOver(Immutable, Proof, tag="CanHandOver"):
    """MongoDB would accept a step-down of the Primary now."""

    to: str = ""
    """The member that must be able to take over; empty: any."""

    @property
    def says(self) -> str:
        return (
            f"{self.to or 'an electable secondary'} and a majority of the members are at most {LAG_LIMIT_S:g} s behind"
        )

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        needed = quorum(snapshot.replica_set).write_majority
        candidates = [c for c in electable_after_step_down(snapshot) if self.to in ("", c.member)]
        if not any(candidate.eligible for candidate in candidates):
            why = (
                "; ".join(f"{candidate.member}: {candidate.why}" for candidate in candidates)
                or "there is no other member"
            )
            who = f"{self.to} cannot" if self.to else "no secondary can"
            return ProofResult(False, f"{who} take over ({why})")
        near = up_to_date(snapshot.replica_set)
        if len(near) < needed:
            return ProofResult(
                False, f"{count(len(near), 'member has', 'members have')} the newest writes, {are(needed)} needed"
            )
        return ProofResult(True, self.says)


class NewPrimary(Immutable, Proof, tag="NewPrimary"):
    """There is one writable Primary, not the old one, in a higher term, and every reachable member agrees."""

    old: str
    term: int
    to: str = ""
    """The member that must become Primary; empty: any."""

    @property
    def says(self) -> str:
        who = self.to or f"not {self.old}"
        return f"one writable Primary, {who}, in a term above {self.term}, confirmed by every reachable member"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        members = [m for m in snapshot.replica_set.members if m.configured and not m.arbiter and seen_since(m, since_s)]
        writable = [m for m in members if m.writable]
        if len(writable) != 1:
            found = f"{join_names(m.name for m in writable)} accept writes" if writable else "no member accepts writes"
            return ProofResult(False, found, blind=not writable)
        primary = writable[0]
        if primary.name == self.old or (primary.term or 0) <= self.term:
            unchanged = primary.name == self.old and primary.term == self.term
            return ProofResult(False, f"{primary.name} is still Primary in term {primary.term}", unchanged)
        if self.to not in ("", primary.name):
            return ProofResult(False, f"{primary.name} is Primary in term {primary.term}, instead of {self.to}")
        for member in members:
            if member.state is not MemberState.REMOVED and member.believes_primary != primary.address:
                return ProofResult(False, f"{member.name} does not see {primary.name} as Primary yet")
        says = f"{primary.name} is Primary in term {primary.term}, confirmed by {count(len(members), 'member')}"
        return ProofResult(True, says + gap_words(snapshot.replica_set))
