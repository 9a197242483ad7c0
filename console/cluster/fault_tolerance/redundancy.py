"""The numbers that decide whether service and writes continue, now and after a loss."""

from collections.abc import Sequence, Set
from itertools import combinations

from msgspec import field
from msgspec.structs import asdict, replace

from console.cluster.fault_tolerance.capacity import PeakLoad, count_losses_within_limits, estimate_peak_load
from console.cluster.fault_tolerance.machine_loss import (
    count_spare_machines_for_service,
    group_running_members,
    limit_by_shared_services,
    list_working_servers,
)
from console.cluster.fault_tolerance.takeovers import count_spare_balancers
from console.cluster.replication.reachability import find_broken_links, list_members_receiving_writes
from console.cluster.replication.successors import list_electable_members, predict_primary
from console.cluster.replication.write_concern import (
    count_write_majority,
    explain_unmet_concern,
    measure_write_concern_margin,
)
from console.cluster.routing.balancer_clients import is_standby
from console.cluster.routing.serving import ServerEntry, count_serving_by_backend, group_by_backend, is_serving
from console.cluster.routing.virtual_addresses import is_served_elsewhere
from console.cluster.snapshot import Admin, AppServer, FaultTolerance, Health, ReplicaSet, Snapshot
from console.cluster.snapshot.machines import list_shared_machines
from console.cluster.text import pluralize
from console.values.identity_cache import cache_by_identity
from console.values.immutable import Immutable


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
    """False if votes are missing only because their members could not be read."""
    write_concern_margin: int | None = field(name="default_spare", default=None)
    """Members that the default write concern can do without; negative if it is not met, None if it is unknown."""
    write_concern_description: str = field(name="default_description", default="")
    """What the default write concern needs, and what is available."""
    can_acknowledge_writes: bool | None = field(name="default_acknowledged", default=None)
    """The Primary can get default writes acknowledged now; None without one, or if that depends on unread members."""

    @property
    def can_write(self) -> bool:
        """A Primary can be elected, and both majority writes and default writes can be acknowledged."""
        return self.is_majority_met and self.is_write_concern_met

    @property
    def is_write_concern_met(self) -> bool:
        """Enough members are up for the default write concern, or it is unknown."""
        return self.write_concern_margin is None or self.write_concern_margin >= 0

    @property
    def is_majority_met(self) -> bool:
        """A Primary can be elected, and a majority write can be acknowledged."""
        return (
            self.votes_up >= self.majority and self.data_voters_up >= self.write_majority and self.electable_count > 0
        )


class Redundancy(Quorum, kw_only=True, tag="Standing"):
    """The numbers that decide whether service and writes continue."""

    servers_up: int = field(name="serving")
    """Serving application servers, in the backend that has fewest."""
    serving_weight_fraction: float = field(name="capacity")
    """Share of the configured weight that serves, in the backend that has least; 1.0 is all of it."""
    peak_load: PeakLoad = field(name="burden")
    non_backup_server_count: int = field(name="app_servers")
    """Regular application servers in that backend, serving or not."""
    weakest_backend: str = field(default="", name="backend")
    """Its name, where the backends have different servers."""
    backup_server_count: int = field(default=0, name="backups")
    """Backups that could take over when no regular server is usable."""
    are_servers_known: bool = field(name="servers_known", default=True)
    """False if no load balancer could be read."""

    @property
    def spare_server_count(self) -> int:
        """Servers that may still be lost, with one left in each backend and room for the peak."""
        return _limit_by_load(max(0, self.servers_up - 1), self.peak_load.tolerated_losses)


def measure_fault_tolerance(snapshot: Snapshot) -> FaultTolerance:
    """How many load balancers, servers, members and machines may be lost, one at a time; 0 if unknown."""
    within_limits = count_losses_within_limits(snapshot)
    spare_count_by_role = {
        "balancer": count_spare_balancers(snapshot),
        "app": _limit_by_load(_count_spare_servers(snapshot), within_limits),
        "member": measure_quorum(snapshot.replica_set).tolerated_losses,
    }
    has_shared_machines = bool(list_shared_machines(snapshot.nodes))
    counts = limit_by_shared_services(snapshot.nodes, spare_count_by_role)
    return FaultTolerance(
        balancers=counts["balancer"],
        app_servers=counts["app"],
        members=counts["member"],
        machines=_limit_by_load(_count_spare_machines(snapshot), within_limits) if has_shared_machines else None,
    )


def measure_redundancy(snapshot: Snapshot) -> Redundancy:
    """The numbers of a snapshot; what is unknown does not count."""
    pools = group_by_backend(snapshot)
    counts = count_serving_by_backend(snapshot)
    scarcest = min(pools, key=lambda key: counts[key], default=("", ""))
    servers = {key: {server.name for server, entry in pool if not entry.backup} for key, pool in pools.items()}
    return Redundancy(
        **asdict(measure_quorum(snapshot.replica_set)),
        servers_up=count_serving_servers(snapshot),
        serving_weight_fraction=min(map(_compute_capacity, pools.values()), default=0.0),
        peak_load=estimate_peak_load(snapshot),
        non_backup_server_count=len(servers.get(scarcest) or [s for s in snapshot.app_servers if not _is_backup(s)]),
        weakest_backend="" if all(names == servers[scarcest] for names in servers.values()) else scarcest[1],
        backup_server_count=sum(_is_backup(server) and server.is_serving for server in snapshot.app_servers),
        are_servers_known=bool(pools) or all(balancer.health is Health.DOWN for balancer in snapshot.balancers),
    )


@cache_by_identity
def measure_quorum(replica_set: ReplicaSet) -> Quorum:
    quorum = _count_quorum(replica_set)
    if quorum.tolerated_losses and find_broken_links(replica_set):
        # Now it matters which member is lost. Each single loss is tried, and no second one is promised.
        losses = (_count_quorum(_with_members_down(replica_set, {m.name})) for m in replica_set.members if m.up)
        return replace(quorum, tolerated_losses=int(all(left.can_write for left in losses)))
    return quorum


def count_serving_servers(snapshot: Snapshot, without: str = "") -> int:
    """Serving application servers, in the backend that has fewest; when the failure domain `without` is lost."""
    lost = {balancer.name for balancer in snapshot.balancers if without and balancer.domain == without}
    if without:  # a load balancer that takes no clients cannot replace a lost one
        lost |= {balancer.name for balancer in snapshot.balancers if not balancer.can_take_over}
    counts = count_serving_by_backend(snapshot, without)
    return min((count for (balancer, _), count in counts.items() if balancer not in lost), default=0)


def describe_votes(snapshot: Snapshot, after: Quorum) -> str:
    """What is left of the replica set: its votes, or what else writes need."""
    if not snapshot.replica_set.votes:
        return "the replica set has not been read yet"
    if after.votes_up >= after.majority and after.data_voters_up < after.write_majority:
        members = pluralize(after.data_voters_up, "member")
        return f"{members} can acknowledge a majority write, {after.write_majority} needed"
    if after.is_majority_met and not after.is_write_concern_met:
        return after.write_concern_description
    if after.votes_up >= after.majority and not after.electable_count:
        return "no member can become Primary"
    return f"{after.votes_up} of {snapshot.replica_set.votes} votes, {after.majority} needed"


def _limit_by_load(spare_count: int, losses_within_limits: int | None) -> int:
    """A loss is not tolerated if the servers that are left have no room for the peak."""
    return spare_count if losses_within_limits is None else min(spare_count, losses_within_limits)


def _count_spare_servers(snapshot: Snapshot) -> int:
    """On a shared machine, the loss of a server can move the clients to a standby."""
    if _may_clients_use_other_servers(snapshot):
        return 0
    if list_shared_machines(snapshot.nodes):
        return max(0, min(map(len, list_working_servers(snapshot)), default=0) - 1)
    return max(0, count_serving_servers(snapshot) - 1)


def _may_clients_use_other_servers(snapshot: Snapshot) -> bool:
    """Their load balancer is not in the cluster file, or it cannot be read and no active peer shows its servers."""
    active = [balancer for balancer in snapshot.balancers if not is_standby(snapshot, balancer)]
    has_read_peer = any(balancer.health is Health.UP for balancer in active)
    unread = (balancer.name for balancer in active if balancer.health is Health.UNKNOWN)
    return is_served_elsewhere(snapshot) or any(not has_read_peer or _lacked_server(snapshot, name) for name in unread)


def _lacked_server(snapshot: Snapshot, balancer: str) -> bool:
    """When it was last read, it did not use a server that now serves through another load balancer."""
    entries = [(s.name, entry) for s in snapshot.app_servers for entry in s.entries if entry.balancer == balancer]
    used = {name for name, entry in entries if entry.admin is Admin.READY and entry.weight}
    return bool(entries) and any(server.is_serving and server.name not in used for server in snapshot.app_servers)


def _count_spare_machines(snapshot: Snapshot) -> int:
    """A tier that the cluster file does not have sets no limit."""
    limits = []
    if snapshot.balancers or snapshot.app_servers:
        limits.append(0 if _may_clients_use_other_servers(snapshot) else count_spare_machines_for_service(snapshot))
    if snapshot.replica_set.members:
        limits.append(_count_spare_machines_for_writes(snapshot))
    return min(limits, default=0)


def _count_spare_machines_for_writes(snapshot: Snapshot) -> int:
    replica_set = snapshot.replica_set
    spare_members = measure_quorum(replica_set).tolerated_losses
    groups = group_running_members(snapshot)
    if all(len(names) == 1 for names in groups):
        return spare_members
    for count in range(1, spare_members + 1):
        losses = (set[str]().union(*lost) for lost in combinations(groups, count))
        if not all(_count_quorum(_with_members_down(replica_set, names)).can_write for names in losses):
            return count - 1
    return spare_members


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


def _is_backup(server: AppServer) -> bool:
    return bool(server.entries) and all(entry.backup for entry in server.entries)


def _compute_capacity(pool: Sequence[ServerEntry]) -> float:
    configured = sum(entry.weight for _, entry in pool if not entry.backup)
    left = sum(entry.weight for server, entry in pool if is_serving(server, entry))
    return left / configured if configured else 0.0
