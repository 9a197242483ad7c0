"""The numbers that decide whether a replica set can elect a Primary and acknowledge writes."""

from collections.abc import Set

from msgspec import field
from msgspec.structs import replace

from console.base.values.identity_cache import cache_by_identity
from console.base.values.immutable import Immutable
from console.cluster.replication.reachability import find_broken_links, list_members_receiving_writes
from console.cluster.replication.successors import list_electable_members, predict_primary
from console.cluster.replication.write_concern import (
    count_write_majority,
    explain_unmet_concern,
    measure_write_concern_margin,
)
from console.cluster.snapshot import Health, ReplicaSet


class Quorum(Immutable, kw_only=True):
    """What is left of the replica set; what is unknown does not count."""

    votes_up: int
    majority: int
    """Votes that an election needs."""
    data_voters_up: int = field(name="copies_up")
    """Members that can acknowledge a majority write now."""
    write_majority: int
    """Members that must acknowledge a majority write."""
    electable_count: int = field(name="electable")
    """Members that may be Primary, have caught up, and can ask for enough votes."""
    tolerated_losses: int = field(name="members")
    """Members that may still be lost before writes stop."""
    has_primary: bool = field(name="writable")
    are_votes_known: bool = field(name="votes_known", default=True)
    """Whether the count of votes is certain; False if votes are missing only because members could not be read."""
    write_concern_margin: int | None = field(name="default_spare", default=None)
    """Members that the default write concern can do without; negative if it is not met, None if it is unknown."""
    write_concern_description: str = field(name="default_description", default="")
    """What the default write concern needs, and what is available."""
    can_acknowledge_writes: bool | None = field(name="default_acknowledged", default=None)
    """Whether the Primary can get default writes acknowledged now.

    None without a Primary, or if that depends on unread members.
    """

    @property
    def can_write(self) -> bool:
        """Whether a Primary can be elected, and both majority writes and default writes can be acknowledged."""
        return self.is_majority_met and self.is_write_concern_met

    @property
    def is_write_concern_met(self) -> bool:
        """Whether enough members are up for the default write concern, or it is unknown."""
        return self.write_concern_margin is None or self.write_concern_margin >= 0

    @property
    def is_majority_met(self) -> bool:
        """Whether a Primary can be elected, and a majority write can be acknowledged."""
        return (
            self.votes_up >= self.majority and self.data_voters_up >= self.write_majority and self.electable_count > 0
        )


@cache_by_identity
def measure_quorum(replica_set: ReplicaSet) -> Quorum:
    quorum = _count_quorum(replica_set)
    if quorum.tolerated_losses and find_broken_links(replica_set):
        # Now it matters which member is lost. Each single loss is tried, and no second one is promised.
        losses = (_count_quorum(_with_members_down(replica_set, {m.name})) for m in replica_set.members if m.up)
        return replace(quorum, tolerated_losses=int(all(left.can_write for left in losses)))
    return quorum


def _count_quorum(replica_set: ReplicaSet) -> Quorum:
    primary = predict_primary(replica_set)
    copies = list_members_receiving_writes(replica_set, primary)
    margin = measure_write_concern_margin(replica_set, copies)
    write_majority = count_write_majority(replica_set)
    votes_up = replica_set.voters_up
    data_voters_up = sum(member.voting for member in copies)
    electable = len(list_electable_members(replica_set))
    has_primary = replica_set.primary is not None
    unread = any(member.voting and member.health is Health.UNKNOWN for member in replica_set.members)
    spare = min(votes_up - replica_set.majority, data_voters_up - write_majority, electable - 1)
    return Quorum(
        votes_up=votes_up,
        majority=replica_set.majority,
        data_voters_up=data_voters_up,
        write_majority=write_majority,
        electable_count=electable,
        tolerated_losses=max(0, min(spare, margin.tolerated_losses) if margin else spare) if has_primary else 0,
        has_primary=has_primary,
        are_votes_known=votes_up >= replica_set.majority > 0 or (replica_set.is_known and not unread),
        write_concern_margin=margin.tolerated_losses if margin else None,
        write_concern_description=margin.description if margin else "",
        can_acknowledge_writes=_is_acknowledged(replica_set),
    )


def _is_acknowledged(replica_set: ReplicaSet) -> bool | None:
    primary = replica_set.primary
    if primary is None or not replica_set.is_known:
        return None
    margin = measure_write_concern_margin(replica_set, list_members_receiving_writes(replica_set, primary))
    if margin and margin.tolerated_losses >= 0:
        return True
    return False if explain_unmet_concern(replica_set) else None


def _with_members_down(replica_set: ReplicaSet, names: Set[str]) -> ReplicaSet:
    members = (replace(m, health=Health.DOWN) if m.name in names else m for m in replica_set.members)
    return replace(replica_set, members=tuple(members))
