"""The numbers that decide whether service and writes continue, now and after a loss."""

from collections.abc import Sequence

from msgspec.structs import asdict, replace

from console.cluster.analysis.candidates import list_electable, predict_primary
from console.cluster.analysis.capacity import Burden, burden
from console.cluster.analysis.reachability import find_broken_links, list_copies
from console.cluster.analysis.serving import Entry, pools_known, serves, serving_in
from console.cluster.analysis.write_concern import count_write_majority, measure_margin, unmet_reason
from console.cluster.base.immutable import Immutable
from console.cluster.base.once import once
from console.cluster.snapshot import AppServer, Health, ReplicaSet, Snapshot, Tolerates

__all__ = ["Entry", "Quorum", "Standing", "pools_known", "quorum", "serves", "serving", "standing", "tolerates"]


class Quorum(Immutable, kw_only=True):
    """What is left of the replica set; what is unknown does not count."""

    votes_up: int
    majority: int
    """Votes that an election needs."""
    copies_up: int
    """Members that can acknowledge a majority write now."""
    write_majority: int
    """Members that must acknowledge a majority write."""
    electable: int
    """Members that may be Primary, have caught up, and can ask for enough votes."""
    members: int
    """Members that may still be lost before writes stop."""
    writable: bool
    """There is a Primary."""
    votes_known: bool = True
    """False if votes are missing only because their members could not be read."""
    default_spare: int | None = None
    """Members that the default write concern can do without; negative if it is not met, None if it is unknown."""
    default_description: str = ""
    """What the default write concern needs, and what is available."""
    default_acknowledged: bool | None = None
    """The Primary can get default writes acknowledged now; None without one, or if that depends on unread members."""

    @property
    def writes_stand(self) -> bool:
        """A Primary can be elected, and both majority writes and default writes can be acknowledged."""
        return self.majority_met and self.default_met

    @property
    def default_met(self) -> bool:
        """Enough members are up for the default write concern, or it is unknown."""
        return self.default_spare is None or self.default_spare >= 0

    @property
    def majority_met(self) -> bool:
        """A Primary can be elected, and a majority write can be acknowledged."""
        return self.votes_up >= self.majority and self.copies_up >= self.write_majority and self.electable > 0


class Standing(Quorum, kw_only=True):
    """The numbers that decide whether service and writes continue."""

    serving: int
    """Serving application servers, in the backend that has fewest."""
    capacity: float
    """Share of the configured weight that serves, in the backend that has least; 1.0 is all of it."""
    burden: Burden
    """The load of the busiest server at the peak of the last minutes."""
    app_servers: int
    """Regular application servers in that backend, serving or not."""
    backend: str = ""
    """Its name, where the backends have different servers."""
    backups: int = 0
    """Backups that could take over when no regular server is usable."""
    servers_known: bool = True
    """False if no load balancer could be read."""


def tolerates(snapshot: Snapshot) -> Tolerates:
    """How many load balancers, servers and members may be lost, one at a time; 0 if unknown."""
    balancers = sum(balancer.health is Health.UP and balancer.accepts_clients for balancer in snapshot.balancers)
    return Tolerates(
        balancers=max(0, balancers - 1),
        app_servers=max(0, serving(snapshot) - 1),
        members=quorum(snapshot.replica_set).members,
    )


def standing(snapshot: Snapshot) -> Standing:
    """The numbers of a snapshot; what is unknown does not count."""
    pools, counts = pools_known(snapshot), serving_in(snapshot)
    scarcest = min(pools, key=lambda where: counts[where], default=("", ""))
    servers = {where: {server.name for server, entry in pool if not entry.backup} for where, pool in pools.items()}
    return Standing(
        **asdict(quorum(snapshot.replica_set)),
        serving=serving(snapshot),
        capacity=min(map(_capacity, pools.values()), default=0.0),
        burden=burden(snapshot),
        app_servers=len(servers.get(scarcest) or [s for s in snapshot.app_servers if not _is_backup(s)]),
        backend="" if all(names == servers[scarcest] for names in servers.values()) else scarcest[1],
        backups=sum(_is_backup(server) and server.serving for server in snapshot.app_servers),
        servers_known=bool(pools) or all(balancer.health is Health.DOWN for balancer in snapshot.balancers),
    )


@once
def quorum(replica_set: ReplicaSet) -> Quorum:
    """The numbers of the replica set alone."""
    state = _count(replica_set)
    if state.members and find_broken_links(replica_set):
        # Now it matters which member is lost. Each single loss is tried, and no second one is promised.
        losses = (_count(_without(replica_set, member.name)) for member in replica_set.members if member.up)
        return replace(state, members=int(all(left.writes_stand for left in losses)))
    return state


def serving(snapshot: Snapshot, without: str = "") -> int:
    """Serving application servers, in the backend that has fewest; when the failure domain `without` is lost."""
    lost = {balancer.name for balancer in snapshot.balancers if without and balancer.domain == without}
    if without:  # a load balancer that takes no clients cannot replace a lost one
        lost |= {balancer.name for balancer in snapshot.balancers if not balancer.accepts_clients}
    left = (count for (balancer, _), count in serving_in(snapshot, without).items() if balancer not in lost)
    return min(left, default=0)


def _count(replica_set: ReplicaSet) -> Quorum:
    primary = predict_primary(replica_set)
    copies = list_copies(replica_set, primary)
    margin, write_majority = measure_margin(replica_set, copies), count_write_majority(replica_set)
    votes_up, copies_up = replica_set.voters_up, sum(member.voting for member in copies)
    electable = len(list_electable(replica_set))
    writable = replica_set.primary is not None
    unread = any(member.voting and member.health is Health.UNKNOWN for member in replica_set.members)
    spare = min(votes_up - replica_set.majority, copies_up - write_majority, electable - 1)
    return Quorum(
        votes_up=votes_up,
        majority=replica_set.majority,
        copies_up=copies_up,
        write_majority=write_majority,
        electable=electable,
        members=max(0, min(spare, margin.spare) if margin else spare) if writable else 0,
        writable=writable,
        votes_known=votes_up >= replica_set.majority > 0 or (replica_set.known and not unread),
        default_spare=margin.spare if margin else None,
        default_description=margin.description if margin else "",
        default_acknowledged=_is_acknowledged(replica_set),
    )


def _is_acknowledged(replica_set: ReplicaSet) -> bool | None:
    primary = replica_set.primary
    if primary is None or not replica_set.known:
        return None
    margin = measure_margin(replica_set, list_copies(replica_set, primary))
    if margin and margin.spare >= 0:
        return True
    return False if unmet_reason(replica_set) else None


def _without(replica_set: ReplicaSet, name: str) -> ReplicaSet:
    members = (replace(m, health=Health.DOWN) if m.name == name else m for m in replica_set.members)
    return replace(replica_set, members=tuple(members))


def _is_backup(server: AppServer) -> bool:
    return bool(server.pools) and all(pool.backup for pool in server.pools)


def _capacity(pool: Sequence[Entry]) -> float:
    configured = sum(entry.weight for _, entry in pool if not entry.backup)
    left = sum(entry.weight for server, entry in pool if not entry.backup and serves(server, entry))
    return left / configured if configured else 0.0
