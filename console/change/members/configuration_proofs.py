"""Proofs that read the configuration of the replica set and the state of its members."""

from console.change.model.proof import Proof, ProofResult
from console.cluster.analysis.candidates import LAG_LIMIT_S
from console.cluster.base.immutable import Immutable, Uncompared
from console.cluster.configuration import configuration, difference
from console.cluster.diagnoses.progress import progress_words
from console.cluster.snapshot import Health, Member, MemberState, Snapshot
from console.cluster.text import count
from console.cluster.views import MemberConfig


class ConfigurationIs(Immutable, Proof, tag="ConfigurationIs"):
    """Every reachable member has the same configuration, with these lines."""

    says: Uncompared[str]
    lines: tuple[MemberConfig, ...]
    only: tuple[str, ...] = ()
    """Compare only the lines of these addresses; empty: all."""
    counted: str = ""
    """The address whose vote must be active; the vote of a new member is not until it has caught up."""
    led: bool = False
    """There must also be a Primary."""

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        replica_set = snapshot.replica_set
        holders = [m for m in replica_set.members if m.configured and seen_since(m, since_s)]
        if not holders:
            return ProofResult(False, "no new data from any member yet", blind=True)
        if differs := difference(self._compared(self.lines), self._compared(configuration(replica_set))):
            return ProofResult(False, f"the configuration still differs: {differs}")
        behind = next((m for m in holders if m.config_version != replica_set.config_version), None)
        if behind:
            versions = f"{behind.config_version}, not yet {replica_set.config_version}"
            return ProofResult(False, f"{behind.name} has configuration version {versions}")
        voter = snapshot.member(self.counted) if self.counted else None
        if self.counted and (voter is None or not voter.voting):
            return ProofResult(False, f"the vote of {voter.name if voter else self.counted} is not active yet")
        if self.led and replica_set.primary not in holders:
            return ProofResult(False, "there is no Primary yet")
        where = count(len(holders), "member")
        return ProofResult(True, f"{self.says} (configuration {replica_set.config_version} on {where})")

    def _compared(self, lines: tuple[MemberConfig, ...]) -> tuple[MemberConfig, ...]:
        return tuple(line for line in lines if not self.only or line.address in self.only)


class Synced(Immutable, Proof, tag="Synced"):
    """A member has finished its initial sync, is SECONDARY and has caught up."""

    member: str
    address: str

    @property
    def says(self) -> str:
        return f"{self.member} is SECONDARY and at most {LAG_LIMIT_S:g} s behind"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        """Reports the progress; the initial sync is finished only when the member is SECONDARY."""
        member = snapshot.member(self.address)
        if member is None or not member.configured:
            return ProofResult(False, f"{self.member} is not in the configuration")
        if not seen_since(member, since_s):
            why = member.reason or "no new data yet"
            return ProofResult(False, f"progress of {self.member} unknown: {why}{_peers(member)}")
        if member.state is not MemberState.SECONDARY:
            how_far = progress_words(member.progress)
            return ProofResult(False, f"{self.member} is {member.state}" + (f": {how_far}" if how_far else ""))
        if member.lag_s is None or member.lag_s > LAG_LIMIT_S:
            behind = "lag unknown" if member.lag_s is None else f"{member.lag_s:.0f} s behind"
            return ProofResult(False, f"{self.member} is SECONDARY, {behind}")
        return ProofResult(True, f"{self.member} is SECONDARY, {member.lag_s:.0f} s behind")


class Outside(Immutable, Proof, tag="Outside"):
    """No reachable member has it in its configuration, and it is REMOVED itself or does not answer."""

    member: str
    address: str
    lines: tuple[MemberConfig, ...]

    @property
    def says(self) -> str:
        return f"no reachable member has {self.member} in its configuration, and it is REMOVED or does not answer"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        gone = ConfigurationIs(f"{self.member} is removed", self.lines).look(snapshot, since_s)
        if not gone.holds:
            return gone
        itself = snapshot.member(self.address)
        if itself and itself.health is Health.UP and itself.state is not MemberState.REMOVED:
            return ProofResult(False, f"{self.member} still reports {itself.state}")
        spare = next((s for s in snapshot.spare_members if s.address == self.address), None)
        if spare and spare.health is Health.UP and spare.set_name:
            return ProofResult(False, f"{self.member} still reports that it is in {spare.set_name}")
        return gone


class StaysSecondary(Immutable, Proof, tag="StaysSecondary"):
    """A frozen member answers and is SECONDARY; the freeze itself cannot be read back."""

    member: str

    @property
    def says(self) -> str:
        return f"MongoDB accepted the command, and {self.member} is SECONDARY (a freeze cannot be read back)"

    def look(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        member = snapshot.member(self.member)
        if member is None or not seen_since(member, since_s):
            return ProofResult(False, f"no new data from {self.member} yet", blind=True)
        if member.state is not MemberState.SECONDARY:
            return ProofResult(False, f"{self.member} is {member.state}")
        return ProofResult(True, self.says)


def seen_since(member: Member, since_s: float) -> bool:
    """Whether it answered within `since_s` seconds."""
    return member.health is Health.UP and member.age_s is not None and member.age_s <= since_s


def _peers(member: Member) -> str:
    reported = next((f"{view.state}: {view.says}" for _, view in member.seen_by if view.says), "")
    return f"; other members report {reported}" if reported else ""
