"""Whether clients come to a load balancer. The dashboard, plans, runbooks and replacements all ask here.

Invariant: its silence is no answer, because a firewall may keep only this console away.

1. Without a virtual address, clients come directly. It has them if it is up, or if its own probe is answered.
2. With virtual addresses, it has clients while its host holds one.
3. If it cannot be read, it has none only if other load balancers, which are up, hold all its addresses, or if
   a hypervisor reports that its machine is off.

Example: lb1 does not answer. While lb2 is still the standby, it is unknown whether lb1 has clients. Once lb2 holds the
virtual address, lb1 has none by rule 3.
"""

from console.cluster.routing.virtual_addresses import list_virtual_addresses
from console.cluster.snapshot import Balancer, Health, Snapshot
from console.cluster.snapshot.services import is_shut_down


def has_clients(snapshot: Snapshot, balancer: Balancer) -> bool | None:
    """Whether clients come to this load balancer now; None if that is unknown."""
    if balancer.health is not Health.UP and _is_switched_off(snapshot, balancer.name):
        return False
    host = balancer.failover
    if host is None:
        return _has_direct_clients(snapshot, balancer)
    if host.held_addresses:
        return True
    is_read = host.is_known and balancer.health is not Health.UNKNOWN
    if is_read or host.is_stopped_and_disabled or list_other_holders(snapshot, balancer):
        return False
    return None


def may_get_clients(snapshot: Snapshot, name: str) -> bool:
    """Whether it is a load balancer that may have clients, or that would take them over."""
    balancer = snapshot.find_balancer(name)
    if balancer is None or _is_switched_off(snapshot, name):
        return False
    would_take_over = balancer.failover is not None and not balancer.failover.is_stopped_and_disabled
    return would_take_over or has_clients(snapshot, balancer) is not False


def is_standby(snapshot: Snapshot, balancer: Balancer) -> bool:
    """Whether a load balancer shares virtual addresses, and is known to have no clients."""
    return balancer.failover is not None and has_clients(snapshot, balancer) is False


def list_standbys(snapshot: Snapshot) -> set[str]:
    return {balancer.name for balancer in snapshot.balancers if is_standby(snapshot, balancer)}


def list_other_holders(snapshot: Snapshot, balancer: Balancer) -> set[str]:
    """Return the other load balancers, all up, that hold the addresses of this one; empty unless they hold all."""
    addresses = [shared for shared in list_virtual_addresses(snapshot) if balancer.failover in shared.hosts]
    holders = {name for shared in addresses for name in shared.holders}
    others = {other.name for other in snapshot.balancers if other.health is Health.UP} - {balancer.name}
    are_all_held = all(shared.holders for shared in addresses)
    return holders if are_all_held and holders <= others else set()


def _has_direct_clients(snapshot: Snapshot, balancer: Balancer) -> bool | None:
    if balancer.health is not Health.UNKNOWN:
        return balancer.health is Health.UP
    is_answered = any(probe.balancer == balancer.name and probe.is_answered_as_usual for probe in snapshot.probes)
    return True if is_answered else None


def _is_switched_off(snapshot: Snapshot, name: str) -> bool:
    node = snapshot.find_node(name)
    return node is not None and is_shut_down(snapshot.nodes, node)
