"""Operations that change the replica set."""

from typing import ClassVar

from msgspec import field
from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.change.operations.members.configuration_proofs import HasReplicaSetConfig
from console.change.values.operation import Operation
from console.change.values.proof import Proof
from console.cluster.configuration import MemberConfigs, list_changed_addresses
from console.cluster.prediction import simulate_election, simulate_new_primary
from console.cluster.replication.successors import can_become_primary, rank_for_election
from console.cluster.snapshot import Health, Member, MemberState, Snapshot
from console.cluster.views import MemberConfig
from console.ports.protocols import Freezes, Reconfigures, Refused, StepsDown, Unclear
from console.watch.instances.plugin_instances import PluginInstances


class StepDown(Immutable, Operation, tag="StepDown"):
    """Ask the Primary of a term to step down, never with force. It cannot be rolled back."""

    causes_election = True
    moves_primary = True
    address: str
    step_down_period_s: int = field(name="period_s")
    catch_up_timeout_s: int = field(name="catch_up_s")
    term: int
    sync_source_overrides: tuple[tuple[str, str], ...] = field(name="follow", default=())
    """The (member, sync source) pairs that are set before the step-down.

    With them, a majority replicates from the new Primary at once.
    """

    async def apply(self, plugins: PluginInstances) -> None:
        """Send the command once; a lost answer raises Unclear, and the command is never repeated."""
        await plugins.require_capability(StepsDown).step_down(
            self.address,
            period_s=self.step_down_period_s,
            catch_up_s=self.catch_up_timeout_s,
            term=self.term,
            follow=self.sync_source_overrides,
        )

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(StepsDown).step_down_command(
            self.address,
            period_s=self.step_down_period_s,
            catch_up_s=self.catch_up_timeout_s,
            follow=self.sync_source_overrides,
        )

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        """Return the snapshot with the expected successor as Primary, or else the member most likely to be elected."""
        ready = (m for m in snapshot.replica_set.members if can_become_primary(m) and m.address != self.address)
        favourite = next((m.address for m in sorted(ready, key=rank_for_election)), "")
        successor = self.sync_source_overrides[0][0] if self.sync_source_overrides else favourite
        return replace(snapshot, replica_set=simulate_new_primary(snapshot.replica_set, successor))

    def list_election_freezes(self) -> tuple[tuple[str, int], ...]:
        return ((self.address, self.step_down_period_s),)

    def make_recheck_proof(self, proof: Proof) -> None:
        return None  # any later election may move the Primary


class _ConfigurationChange:
    """The effects of a new configuration, with or without force."""

    __slots__ = ()
    causes_election: ClassVar[bool] = True
    before: MemberConfigs
    after: MemberConfigs

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        return _predict_configuration(snapshot, self.after)

    def list_reconfigured_members(self) -> tuple[str, ...]:
        return list_changed_addresses(self.before, self.after)

    def make_recheck_proof(self, proof: Proof) -> Proof:
        return HasReplicaSetConfig(proof.description, self.after, compared_addresses=self.list_reconfigured_members())


class Reconfigure(Immutable, _ConfigurationChange, Operation, tag="Reconfigure"):
    """Change the configuration at the Primary, if its members are as expected."""

    before: tuple[MemberConfig, ...]
    after: tuple[MemberConfig, ...]
    term: int | None = None
    """The term outside which it is refused; None for any, as in later steps, when the Primary may have changed."""
    best_effort: bool = field(name="thorough", default=False)
    """Whether it changes only the members that are still as expected, and keeps the others; for a rollback."""

    @property
    def configuration_change(self) -> tuple[MemberConfigs, MemberConfigs]:
        return self.before, self.after

    async def apply(self, plugins: PluginInstances) -> None:
        """Send the new configuration, unless the replica set has it already."""
        plugin = plugins.require_capability(Reconfigures)
        await plugin.reconfigure(self.before, self.after, term=self.term, thorough=self.best_effort)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(Reconfigures).reconfigure_command(self.before, self.after)


class ForceReconfigure(Immutable, _ConfigurationChange, Operation, tag="ForceReconfigure"):
    """Force a configuration on one member of a replica set without a majority. It cannot be rolled back."""

    address: str
    before: tuple[MemberConfig, ...]
    after: tuple[MemberConfig, ...]

    async def apply(self, plugins: PluginInstances) -> None:
        """Force the new configuration, unless the member has it already."""
        await plugins.require_capability(Reconfigures).force_reconfigure(self.address, self.before, self.after)

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(Reconfigures).force_reconfigure_command(self.address, self.before, self.after)


class Freeze(Immutable, Operation, tag="Freeze"):
    """Prevent a secondary from seeking election; 0 seconds ends the freeze."""

    causes_election = False
    has_unreadable_effect = True
    address: str
    seconds: int

    async def apply(self, plugins: PluginInstances) -> None:
        """Send the command; a lost answer raises Refused, because the result cannot be read back."""
        try:
            await plugins.require_capability(Freezes).freeze(self.address, self.seconds)
        except Unclear as error:
            raise Refused(f"{error}; whether the freeze is active cannot be read back") from None

    def format_command(self, plugins: PluginInstances) -> str:
        return plugins.require_capability(Freezes).freeze_command(self.address, self.seconds)

    def predict_snapshot(self, snapshot: Snapshot) -> Snapshot:
        if self.seconds:
            return snapshot
        others = tuple(freeze for freeze in snapshot.election_freezes if freeze.address != self.address)
        return replace(snapshot, election_freezes=others)

    def list_election_freezes(self) -> tuple[tuple[str, int], ...]:
        return ((self.address, self.seconds),)

    def make_recheck_proof(self, proof: Proof) -> Proof | None:
        return proof if self.seconds else None  # a member that may be elected need not stay a secondary


def _predict_configuration(snapshot: Snapshot, configs: MemberConfigs) -> Snapshot:
    """Apply a new configuration: new members have caught up, removed ones run on outside the set."""
    replica_set = snapshot.replica_set
    version = (snapshot.replica_set.config_version or 0) + 1
    existing = {member.address: member for member in replica_set.members}
    members = []
    for config in configs:
        values = {name: getattr(config, name) for name in config.__struct_fields__ if name != "address"}
        member = existing.get(config.address) or _predict_added(snapshot, config.address)
        members.append(replace(member, **values, configured=True, config_version=version))
    addresses = {member.address for member in members}
    names = {member.name for member in members}
    kept = (replace(m, seen_by=tuple(view for view in m.seen_by if view[0] in names)) for m in members)
    removed = (_predict_removed(member) for member in replica_set.members if member.address not in addresses)
    votes = sum(member.voting for member in members)
    listed = (*kept, *removed)
    after = replace(replica_set, members=listed, votes=votes, majority=votes // 2 + 1, config_version=version)
    spares = tuple(spare for spare in snapshot.spare_members if spare.address not in addresses)
    return replace(snapshot, replica_set=simulate_election(after), spare_members=spares)


def _predict_added(snapshot: Snapshot, address: str) -> Member:
    """A prepared member after its initial sync, modelled on a secondary of the set."""
    spare = next((s for s in snapshot.spare_members if s.address == address), None)
    members = snapshot.replica_set.members
    template = next((m for m in members if m.state is MemberState.SECONDARY and m.up), members[0])
    return replace(
        template,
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
