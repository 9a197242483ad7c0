"""Whether the members elect a Primary and acknowledge writes in a world."""

from msgspec.structs import replace

from console.cluster.prediction import make_caught_up, simulate_member_absence
from console.cluster.replication.elections import list_needed_locked_voters
from console.cluster.replication.quorum import Quorum, measure_quorum
from console.cluster.site_model.readings import State, World
from console.cluster.snapshot import Health, Member, ReplicaSet


def elect(observed: ReplicaSet, states: World) -> Quorum:
    """The numbers of the replica set after an election, if each of its members has this state."""
    members = tuple(_put_into_state(member, states.get(member.name), observed) for member in observed.members)
    absent = {name for name, state in states.items() if state in (State.DOWN, State.STOPPED)}
    elected = simulate_member_absence(replace(observed, members=members, is_known=True), absent)
    quorum = measure_quorum(elected)
    needs_election = observed.primary is None or observed.primary.name in absent
    return replace(quorum, has_primary=False) if needs_election and list_needed_locked_voters(elected) else quorum


def _put_into_state(member: Member, state: State | None, observed: ReplicaSet) -> Member:
    """Return the member as it would be in this state.

    Without a Primary, no lag can be measured, so none keeps a member from being elected.
    """
    if state not in (State.WORKS, State.FAILING):
        return member
    if member.health is not Health.UP:
        member = make_caught_up(member, observed)
    if observed.primary is None or (member.backup_lock and state is State.WORKS):
        member = replace(member, lag_s=0.0)
    return replace(member, backup_lock=state is State.FAILING)
