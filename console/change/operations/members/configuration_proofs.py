"""Proofs that read the configuration of the replica set and the state of its members."""

from msgspec import field

from console.base.values.immutable import Immutable, Uncompared
from console.base.values.text import pluralize
from console.change.operations.members.fixes import suggest_new_copy
from console.change.operations.members.sync_wait import evaluate_sync
from console.change.values.proof import Proof, ProofResult, is_outdated, make_no_data_result
from console.cluster.configuration import difference, list_member_configs
from console.cluster.replication.successors import MAX_CAUGHT_UP_LAG_S
from console.cluster.snapshot import Health, Member, MemberState, Snapshot
from console.cluster.views import MemberConfig


class HasReplicaSetConfig(Immutable, Proof, tag="ConfigurationIs"):
    """Every reachable member has the same configuration, with these members."""

    description: Uncompared[str] = field(name="says")
    members: tuple[MemberConfig, ...] = field(name="lines")
    compared_addresses: tuple[str, ...] = field(name="only", default=())
    """The addresses of the members that are compared; empty for all."""
    required_voter: str = field(name="counted", default="")
    """The address whose vote must be active; the vote of a new member is not until it has caught up."""
    needs_primary: bool = field(name="led", default=False)

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        replica_set = snapshot.replica_set
        reachable = [m for m in replica_set.members if m.configured and was_seen_within(m, since_s)]
        if not reachable:
            return make_no_data_result("from any member")
        actual = self._select_compared(list_member_configs(replica_set))
        if mismatch := difference(self._select_compared(self.members), actual):
            return ProofResult(False, f"the configuration still differs: {mismatch}")
        behind = next((m for m in reachable if m.config_version != replica_set.config_version), None)
        if behind:
            versions = f"{behind.config_version}, not yet {replica_set.config_version}"
            return ProofResult(False, f"{behind.name} has configuration version {versions}")
        voter = snapshot.find_member(self.required_voter) if self.required_voter else None
        if self.required_voter and (voter is None or not voter.voting):
            return ProofResult(False, f"the vote of {voter.name if voter else self.required_voter} is not active yet")
        if self.needs_primary and replica_set.primary not in reachable:
            return ProofResult(False, "there is no Primary yet")
        total = pluralize(len(reachable), "member")
        if unread_count := sum(m.configured and m.health is Health.UP for m in replica_set.members) - len(reachable):
            total += f", {unread_count} more not yet read"
        return ProofResult(True, f"{self.description} (configuration {replica_set.config_version} on {total})")

    def _select_compared(self, members: tuple[MemberConfig, ...]) -> tuple[MemberConfig, ...]:
        return tuple(m for m in members if not self.compared_addresses or m.address in self.compared_addresses)


class MemberSynced(Immutable, Proof, tag="Synced"):
    """A member has finished its initial sync, is SECONDARY and has caught up."""

    waits_for_copy = True
    quotes_findings = True
    member: str
    address: str

    @property
    def description(self) -> str:
        return f"{self.member} is SECONDARY and at most {MAX_CAUGHT_UP_LAG_S:g} s behind"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        """Return the progress. The initial sync is finished only when the member is SECONDARY."""
        member = snapshot.find_member(self.address)
        return evaluate_sync(snapshot, self.member, member, since_s, suggest_new_copy(self.member))


class MemberRemoved(Immutable, Proof, tag="Outside"):
    """No reachable member has the removed one in its configuration, and that one is REMOVED or does not answer."""

    member: str
    address: str
    members: tuple[MemberConfig, ...] = field(name="lines")

    @property
    def description(self) -> str:
        return f"no reachable member has {self.member} in its configuration, and it is REMOVED or does not answer"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        result = HasReplicaSetConfig(f"{self.member} is removed", self.members).evaluate(snapshot, since_s)
        if not result.is_satisfied:
            return result
        member = snapshot.find_member(self.address)
        if member and member.health is Health.UP and member.state is not MemberState.REMOVED:
            return ProofResult(False, f"{self.member} still reports {member.state}")
        spare = next((s for s in snapshot.spare_members if s.address == self.address), None)
        if spare and spare.health is Health.UP and spare.set_name:
            return ProofResult(False, f"{self.member} still reports that it is in {spare.set_name}")
        return result


class StaysSecondary(Immutable, Proof, tag="StaysSecondary"):
    """A frozen member answers and is SECONDARY; the freeze itself cannot be read back."""

    member: str

    @property
    def description(self) -> str:
        return f"MongoDB accepted the command, and {self.member} is SECONDARY (a freeze cannot be read back)"

    def evaluate(self, snapshot: Snapshot, since_s: float) -> ProofResult:
        member = snapshot.find_member(self.member)
        if member is None or not was_seen_within(member, since_s):
            return make_no_data_result(f"from {self.member}")
        if member.state is not MemberState.SECONDARY:
            return ProofResult(False, f"{self.member} is {member.state}")
        return ProofResult(True, self.description)


def was_seen_within(member: Member, since_s: float) -> bool:
    return member.health is Health.UP and not is_outdated(member.age_s, since_s)
