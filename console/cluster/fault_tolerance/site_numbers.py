"""The numbers of the model that a plan shows and stores: now, and after one more loss."""

from msgspec import field
from msgspec.structs import asdict, replace

from console.cluster.fault_tolerance.capacity import PeakLoad, estimate_peak_load, limit_by_load
from console.cluster.prediction import simulate_server_in_maint
from console.cluster.replication.quorum import Quorum
from console.cluster.site_model.readings import State
from console.cluster.site_model.site import Site, read_site
from console.cluster.site_model.worlds import find_worst_members
from console.cluster.snapshot import Snapshot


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
    """The name of that backend; empty if all backends have the same servers."""
    backup_server_count: int = field(default=0, name="backups")
    """Backups that could take over when no regular server is usable."""
    are_servers_known: bool = field(name="servers_known", default=True)
    """Whether the servers are known, which they are not if no load balancer could be read."""

    @property
    def spare_server_count(self) -> int:
        """Servers that may still be lost, with one left in each backend and room for the peak."""
        return limit_by_load(max(0, self.servers_up - 1), self.peak_load.tolerated_losses)


def measure_redundancy(snapshot: Snapshot) -> Redundancy:
    """The numbers of a snapshot; an unknown node does not count."""
    site = read_site(snapshot)
    return _collect_numbers(site, site.present_quorum)


def measure_next_loss(snapshot: Snapshot, tier: str) -> Redundancy:
    """The numbers after the worst further loss of one server or one member."""
    site = read_site(snapshot)
    if tier == "app":
        # The peak load of each server follows from the weights, so this loss needs a snapshot of its own.
        return measure_redundancy(simulate_server_in_maint(snapshot, site.server_counts.heaviest_server))
    world = find_worst_members(site)
    running = [member.name for member in snapshot.replica_set.members if member.up]
    quorums = [site.measure_quorum({**world, name: State.DOWN}) for name in running]
    worst = min(quorums, key=_rank_quorum, default=site.present_quorum)
    is_known = site.present_quorum.are_votes_known and (worst.is_majority_met or not world)
    return _collect_numbers(site, replace(worst, are_votes_known=is_known))


def _collect_numbers(site: Site, quorum: Quorum) -> Redundancy:
    servers = site.server_counts
    return Redundancy(
        **asdict(quorum),
        servers_up=servers.working_count,
        serving_weight_fraction=servers.weight_fraction,
        peak_load=estimate_peak_load(site.snapshot),
        non_backup_server_count=servers.regular_count,
        weakest_backend=servers.weakest_backend,
        backup_server_count=servers.backup_count,
        are_servers_known=servers.is_known,
    )


def _rank_quorum(quorum: Quorum) -> tuple[bool, int, int]:
    return quorum.can_write, quorum.tolerated_losses, quorum.electable_count
