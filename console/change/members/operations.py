"""Operations that change the replica set."""

from msgspec.structs import replace

from console.change.members.configuration_proofs import ConfigurationIs
from console.change.model.operation import Op
from console.change.model.proof import Proof
from console.cluster.analysis.assumptions import elected, led_by
from console.cluster.analysis.candidates import caught_up, succession
from console.cluster.base.immutable import Immutable
from console.cluster.configuration import Lines, moved
from console.cluster.snapshot import Health, Member, MemberState, Snapshot
from console.cluster.views import MemberConfig
from console.ports.instances import PluginInstances
from console.ports.protocols import Freezes, Reconfigures, Refused, StepsDown, Unclear


class StepDown(Immutable, Op, tag="StepDown"):
    """Ask the Primary of a term to step down, never with force. It cannot be rolled back."""

    causes_election = True
    address: str
    period_s: int
    catch_up_s: int
    term: int
    follow: tuple[tuple[str, str], ...] = ()
    """(member, sync source) to set before the step-down, so that a majority replicates from the new Primary at once."""

    async def apply(self, reach: PluginInstances) -> None:
        """Send the command once; a lost answer raises Unclear, and the command is never repeated."""
        await reach.require(StepsDown).step_down(
            self.address, period_s=self.period_s, catch_up_s=self.catch_up_s, term=self.term, follow=self.follow
        )

    def command(self, reach: PluginInstances) -> str:
        return reach.require(StepsDown).step_down_command(
            self.address, period_s=self.period_s, catch_up_s=self.catch_up_s, follow=self.follow
        )

    def predict(self, snapshot: Snapshot) -> Snapshot:
        """The expected successor is Primary; without one, the member most likely to be elected."""
        able = (m for m in snapshot.replica_set.members if caught_up(m) and m.address != self.address)
        successor = self.follow[0][0] if self.follow else next((m.address for m in sorted(able, key=succession)), "")
        return replace(snapshot, replica_set=led_by(snapshot.replica_set, successor))

    def list_election_blocks(self) -> tuple[tuple[str, int], ...]:
        return ((self.address, self.period_s),)

    def make_lasting_proof(self, proof: Proof) -> None:
        return None  # any later election may move the Primary


class Reconfigure(Immutable, Op, tag="Reconfigure"):
    """Change the configuration at the Primary, if its lines are as expected."""

    causes_election = True
    before: tuple[MemberConfig, ...]
    after: tuple[MemberConfig, ...]
    term: int | None = None
    """Refused in any other term; None: any, for later steps, as the Primary may have changed."""
    thorough: bool = False
    """Change only the lines that are still as expected and keep the others; for a rollback."""

    async def apply(self, reach: PluginInstances) -> None:
        """Send nothing if the configuration already has these lines."""
        await reach.require(Reconfigures).reconfigure(self.before, self.after, term=self.term, thorough=self.thorough)

    def command(self, reach: PluginInstances) -> str:
        return reach.require(Reconfigures).reconfigure_command(self.before, self.after)

    def predict(self, snapshot: Snapshot) -> Snapshot:
        return _predict_configuration(snapshot, self.after)

    def list_reconfigured(self) -> tuple[str, ...]:
        return moved(self.before, self.after)

    def make_lasting_proof(self, proof: Proof) -> Proof:
        return ConfigurationIs(proof.says, self.after, only=self.list_reconfigured())


class ForceReconfigure(Immutable, Op, tag="ForceReconfigure"):
    """Force a configuration on one member of a replica set without a majority. It cannot be rolled back."""

    causes_election = True
    address: str
    before: tuple[MemberConfig, ...]
    after: tuple[MemberConfig, ...]

    async def apply(self, reach: PluginInstances) -> None:
        """Send nothing if the configuration already has these lines."""
        await reach.require(Reconfigures).force_reconfigure(self.address, self.before, self.after)

    def command(self, reach: PluginInstances) -> str:
        return reach.require(Reconfigures).force_reconfigure_command(self.address, self.before, self.after)

    def predict(self, snapshot: Snapshot) -> Snapshot:
        return _predict_configuration(snapshot, self.after)

    def list_reconfigured(self) -> tuple[str, ...]:
        return moved(self.before, self.after)

    def make_lasting_proof(self, proof: Proof) -> Proof:
        return ConfigurationIs(proof.says, self.after, only=self.list_reconfigured())


class Freeze(Immutable, Op, tag="Freeze"):
    """Prevent a secondary from seeking election; 0 seconds ends the freeze."""

    causes_election = False
    address: str
    seconds: int

    async def apply(self, reach: PluginInstances) -> None:
        """Send the command; a lost answer raises Refused, because the result cannot be read back."""
        try:
            await reach.require(Freezes).freeze(self.address, self.seconds)
        except Unclear as lost:
            raise Refused(f"{lost}; whether the freeze is active cannot be read back") from None

    def command(self, reach: PluginInstances) -> str:
        return reach.require(Freezes).freeze_command(self.address, self.seconds)

    def predict(self, snapshot: Snapshot) -> Snapshot:
        return snapshot

    def list_election_blocks(self) -> tuple[tuple[str, int], ...]:
        return ((self.address, self.seconds),)


def _predict_configuration(snapshot: Snapshot, lines: Lines) -> Snapshot:
    """Apply a new configuration: new members have caught up, removed ones run on outside the set."""
    replica_set, version = snapshot.replica_set, (snapshot.replica_set.config_version or 0) + 1
    there = {member.address: member for member in replica_set.members}
    members = []
    for line in lines:
        values = {name: getattr(line, name) for name in line.__struct_fields__ if name != "address"}
        member = there.get(line.address) or _predict_added(snapshot, line.address)
        members.append(replace(member, **values, configured=True, config_version=version))
    inside = {member.address for member in members}
    names = {member.name for member in members}
    seen_inside = (replace(m, seen_by=tuple(view for view in m.seen_by if view[0] in names)) for m in members)
    outside = (_predict_removed(member) for member in replica_set.members if member.address not in inside)
    votes = sum(member.voting for member in members)
    left = replace(
        replica_set,
        members=(*seen_inside, *outside),
        votes=votes,
        majority=votes // 2 + 1,
        config_version=version,
    )
    spares = tuple(spare for spare in snapshot.spare_members if spare.address not in inside)
    return replace(snapshot, replica_set=elected(left), spare_members=spares)


def _predict_added(snapshot: Snapshot, address: str) -> Member:
    """A prepared member after its initial sync, modelled on a secondary of the set."""
    spare = next((s for s in snapshot.spare_members if s.address == address), None)
    members = snapshot.replica_set.members
    like = next((m for m in members if m.state is MemberState.SECONDARY and m.up), members[0])
    return replace(
        like,
        name=spare.name if spare else address,
        address=address,
        domain=spare.domain if spare else "",
        state=MemberState.SECONDARY,
        health=Health.UP,
        writable=False,
        lag_s=0.0,
        process_id=spare.process_id if spare else "",
    )


def _predict_removed(member: Member) -> Member:
    """A removed member: it runs on outside the set, or stays down."""
    if member.health is not Health.UP:
        return replace(member, configured=False, votes=0, priority=0.0)
    return Member(
        name=member.name,
        address=member.address,
        domain=member.domain,
        state=MemberState.REMOVED,
        health=Health.UP,
        configured=False,
        process_id=member.process_id,
        age_s=member.age_s,
    )
