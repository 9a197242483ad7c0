"""Which hosts hold each virtual address, and which could take it."""

from math import inf

from console.base.values.immutable import Immutable
from console.base.values.reason import Reason
from console.cluster.routing.serving import count_serving_by_backend, group_by_backend, is_reached_by_peer
from console.cluster.snapshot import Admin, Health, ProbeFailure, Snapshot
from console.cluster.snapshot.failover import FailoverStatus

MAX_HANDOVER_DURATION_S = 1.0
"""The longest time for which an address has no holder, or two, during an orderly move."""


class VirtualAddress(Immutable):
    """One address, with all hosts that share it according to the cluster file."""

    address: str
    hosts: tuple[FailoverStatus, ...]

    @property
    def holders(self) -> list[str]:
        return [host.node for host in self.hosts if self.address in host.held_addresses]

    @property
    def are_hosts_read_since_change(self) -> bool:
        """Whether all hosts were read after the last change on any, so that their states existed at one time."""
        known = [host for host in self.hosts if host.is_known]
        oldest_s = max((host.age_s or 0.0 for host in known), default=0.0)
        return all(
            host.address_change_age_s is None or host.address_change_age_s >= oldest_s + MAX_HANDOVER_DURATION_S
            for host in known
        )

    @property
    def is_on_no_listed_host(self) -> bool:
        return not self.holders and self.are_hosts_read_since_change and all(host.is_known for host in self.hosts)

    def list_candidates(self, without: str) -> list[FailoverStatus]:
        """The other hosts that hold it or would take it."""
        return [host for host in self.hosts if host.node != without and host.can_hold_address(self.address)]


def find_failover_status(snapshot: Snapshot, name: str) -> FailoverStatus | None:
    balancer = snapshot.find_balancer(name)
    return balancer.failover if balancer else None


def list_virtual_addresses(snapshot: Snapshot, node: str = "") -> list[VirtualAddress]:
    """Return all virtual addresses, or those of one node. A host that was never read may share any."""
    hosts = [balancer.failover for balancer in snapshot.balancers if balancer.failover]
    return [
        VirtualAddress(address, tuple(host for host in hosts if address in host.addresses or not host.addresses))
        for address in sorted({address for host in hosts if node in ("", host.node) for address in host.addresses})
    ]


def list_lost_addresses(snapshot: Snapshot) -> list[VirtualAddress]:
    """Return the virtual addresses that no host has.

    One that is probably a mistake in the cluster file, or on a host that is not read, is left out.
    """

    def is_lost(shared: VirtualAddress) -> bool:
        if not shared.is_on_no_listed_host or is_held_elsewhere(shared, snapshot):
            return False
        if any(host.routers and host.is_running and not host.find_router(shared.address) for host in shared.hosts):
            return False
        return len(shared.hosts) > 1 or len(snapshot.balancers) == 1

    return [shared for shared in list_virtual_addresses(snapshot) if is_lost(shared)]


def is_held_elsewhere(shared: VirtualAddress, snapshot: Snapshot) -> bool:
    """Whether a load balancer that the cluster file lacks has it. That needs two of three signs.

    The site has answered since the address left the listed hosts. A listed host could take it but does not, so it hears
    another one. Only one load balancer is listed, although an address is virtual in order to be shared.
    """
    if not shared.is_on_no_listed_host or any(host.held_addresses for host in shared.hosts):
        return False
    probes = [probe for probe in snapshot.probes if not probe.balancer]
    if probes and all(probe.failure is ProbeFailure.UNREACHED for probe in probes):
        return False
    changes_s = [host.address_change_age_s for host in shared.hosts if host.address_change_age_s is not None]
    answered = (probe for probe in probes if probe.is_answered_as_usual or probe.failure is ProbeFailure.ERROR)
    does_site_answer = any((probe.age_s or 0.0) < min(changes_s, default=inf) for probe in answered)
    signs = does_site_answer, bool(shared.list_candidates(without="")), len(snapshot.balancers) == 1
    return signs.count(True) >= 2


def is_served_elsewhere(snapshot: Snapshot) -> bool:
    """Whether the clients of all virtual addresses reach a load balancer that this console does not read."""
    addresses = list_virtual_addresses(snapshot)
    return bool(addresses) and all(is_held_elsewhere(shared, snapshot) for shared in addresses)


def list_holders_with_balancer_down(snapshot: Snapshot) -> list[FailoverStatus]:
    """The holders whose load balancer is down. A planned stop can be seen earlier than the move before it."""
    activity = snapshot.lease.activity if snapshot.lease else None
    planned = activity.target if activity and activity.effect.stops_service else ""
    down = (b.failover for b in snapshot.balancers if b.health is Health.DOWN and b.name != planned)
    return [host for host in down if host and host.held_addresses]


def is_balancer_out_of_vip_rotation(snapshot: Snapshot, name: str) -> bool:
    """Whether no client of a virtual address reaches this load balancer."""
    failover = find_failover_status(snapshot, name)
    return failover is not None and failover.is_stopped_and_disabled


def find_client_fault(snapshot: Snapshot, host: FailoverStatus) -> Reason | None:
    """How clients fail or would fail on this host, but not on its peers. For a holder, the site's probe must agree."""
    is_site_failing = any(probe.failure and probe.balancer in ("", host.node) for probe in snapshot.probes)
    if is_site_failing and _drops_packets_unlike_peers(snapshot, host):
        return Reason(f"{host.program} drops their packets")
    if host.standby_result and is_site_failing and not do_servers_fail_partly(snapshot, host.node):
        return host.standby_result.fault or None
    return host.standby_fault


def is_silent_unlike_peers(snapshot: Snapshot, name: str) -> bool:
    """Whether its fault for clients is that it gives no answer."""
    host = find_failover_status(snapshot, name)
    return bool(host and host.standby_result and host.standby_result.is_silent and find_client_fault(snapshot, host))


def suggest_ending_silence(balancer: str) -> str:
    """Return what to do about a load balancer that is silent at its own address, while a peer answers at its own."""
    return f"if {balancer} hangs, run `restart {balancer}`; otherwise let this console through its firewall"


def do_servers_fail_partly(snapshot: Snapshot, balancer: str) -> bool:
    """Whether the servers answer some of its requests, and fail others.

    That may depend on the load, which a standby does not have.
    """
    entries = (entry for server in snapshot.app_servers for entry in server.entries if entry.balancer == balancer)
    counted = [entry.traffic for entry in entries if entry.serving and entry.traffic]
    return any(traffic.failed for traffic in counted) and any(traffic.succeeded for traffic in counted)


def is_faulty_standby(snapshot: Snapshot, name: str) -> bool:
    """Whether a load balancer would fail clients, but has none, because a peer that works holds the addresses."""
    failover = find_failover_status(snapshot, name)
    if failover is None or not failover.is_known or failover.held_addresses:
        return False
    if failover.standby_fault:
        return True
    peers = list_peers_of_cut_off_balancer(snapshot, name)
    return bool(peers) and all(set(peers) & set(shared.holders) for shared in list_virtual_addresses(snapshot, name))


def list_peers_of_cut_off_balancer(snapshot: Snapshot, name: str) -> list[str]:
    """Return the peers through which a load balancer's backends work, if all its own checks of servers fail."""
    counts = count_serving_by_backend(snapshot)
    backends = [backend for balancer, backend in counts if balancer == name]
    if any(counts[name, backend] for backend in backends):
        return []
    ready = [
        (server, entry)
        for backend in backends
        for server, entry in group_by_backend(snapshot)[name, backend]
        if entry.admin is Admin.READY and not (entry.backup or entry.unresolved or entry.state_source)
    ]
    if {entry.check for _, entry in ready} != {Health.DOWN} or not any(is_reached_by_peer(*pair) for pair in ready):
        return []
    return [peer.name for peer in snapshot.balancers if all(counts.get((peer.name, backend)) for backend in backends)]


def list_rivals(snapshot: Snapshot, holder: FailoverStatus) -> list[FailoverStatus]:
    """Return the hosts from which a holder would not take its addresses back by itself."""
    rivals = {}
    for shared in list_virtual_addresses(snapshot, holder.node):
        own = holder.find_router(shared.address) if holder.node in shared.holders else None
        for host in shared.list_candidates(without=holder.node):
            other = host.find_router(shared.address)
            if own and other and not (own.preempts and own.current_priority > other.current_priority):
                rivals[host.node] = host
    return list(rivals.values())


def _drops_packets_unlike_peers(snapshot: Snapshot, host: FailoverStatus) -> bool:
    peers = (
        peer for shared in list_virtual_addresses(snapshot, host.node) for peer in shared.list_candidates(host.node)
    )
    return host.drops_packets and not any(peer.drops_packets for peer in peers)
