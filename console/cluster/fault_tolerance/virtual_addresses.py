"""Which hosts hold each virtual address, and which could take it."""

from console.cluster.snapshot import Health, Snapshot
from console.cluster.snapshot.failover import FailoverStatus
from console.values.immutable import Immutable

MAX_HANDOVER_DURATION_S = 1.0
"""During an orderly move, an address has no holder or two for less than this time."""


class VirtualAddress(Immutable):
    """One address, with all hosts that share it according to the cluster file."""

    address: str
    hosts: tuple[FailoverStatus, ...]

    @property
    def holders(self) -> list[str]:
        return [host.node for host in self.hosts if self.address in host.held_addresses]

    @property
    def are_hosts_read_since_change(self) -> bool:
        """The hosts were read after the last change on any of them, so their states existed at the same time."""
        known = [host for host in self.hosts if host.is_known]
        oldest_s = max((host.age_s or 0.0 for host in known), default=0.0)
        return all(
            host.address_change_age_s is None or host.address_change_age_s >= oldest_s + MAX_HANDOVER_DURATION_S
            for host in known
        )

    def list_candidates(self, without: str) -> list[FailoverStatus]:
        """The other hosts that hold it or would take it."""
        return [host for host in self.hosts if host.node != without and host.can_hold_address(self.address)]


def find_failover_status(snapshot: Snapshot, name: str) -> FailoverStatus | None:
    balancer = snapshot.find_balancer(name)
    return balancer.failover if balancer else None


def list_virtual_addresses(snapshot: Snapshot, node: str = "") -> list[VirtualAddress]:
    """All of them, or those of one node. A host that was never read may share any."""
    hosts = [balancer.failover for balancer in snapshot.balancers if balancer.failover]
    return [
        VirtualAddress(address, tuple(host for host in hosts if address in host.addresses or not host.addresses))
        for address in sorted({address for host in hosts if node in ("", host.node) for address in host.addresses})
    ]


def list_lost_addresses(snapshot: Snapshot) -> list[VirtualAddress]:
    """Those that no host has; not one that is probably a mistake in the cluster file, or on a host that is not read."""

    def is_lost(shared: VirtualAddress) -> bool:
        if shared.holders or not shared.are_hosts_read_since_change or not all(host.is_known for host in shared.hosts):
            return False
        if any(host.routers and host.is_running and not host.find_router(shared.address) for host in shared.hosts):
            return False
        return len(shared.hosts) > 1 or len(snapshot.balancers) == 1

    return [shared for shared in list_virtual_addresses(snapshot) if is_lost(shared)]


def list_holders_with_balancer_down(snapshot: Snapshot) -> list[FailoverStatus]:
    """The holders whose load balancer is down. A planned stop can be seen earlier than the move before it."""
    activity = snapshot.lease.activity if snapshot.lease else None
    planned = activity.target if activity and activity.effect.stops_service else ""
    down = (b.failover for b in snapshot.balancers if b.health is Health.DOWN and b.name != planned)
    return [host for host in down if host and host.held_addresses]


def is_balancer_out_of_vip_rotation(snapshot: Snapshot, name: str) -> bool:
    """No client of a virtual address reaches this load balancer."""
    failover = find_failover_status(snapshot, name)
    return failover is not None and failover.is_stopped_and_disabled


def find_client_fault(snapshot: Snapshot, host: FailoverStatus) -> str:
    """How clients fail or would fail on this host, but not on its peers. For a holder, the site's probe must agree."""
    is_site_failing = any(probe.failure and probe.balancer in ("", host.node) for probe in snapshot.probes)
    return host.standby_result.fault if host.standby_result and is_site_failing else host.standby_fault


def is_faulty_standby(snapshot: Snapshot, name: str) -> bool:
    """It would fail clients, but has none, because a peer that works holds the addresses."""
    failover = find_failover_status(snapshot, name)
    return failover is not None and bool(failover.standby_fault)


def list_rivals(snapshot: Snapshot, holder: FailoverStatus) -> list[FailoverStatus]:
    """The hosts from which it would not take its addresses back by itself."""
    rivals = {}
    for shared in list_virtual_addresses(snapshot, holder.node):
        own = holder.find_router(shared.address) if holder.node in shared.holders else None
        for host in shared.list_candidates(without=holder.node):
            other = host.find_router(shared.address)
            if own and other and not (own.preempts and own.priority > other.priority):
                rivals[host.node] = host
    return list(rivals.values())
