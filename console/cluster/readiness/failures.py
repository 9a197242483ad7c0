"""What clients would get if one machine or failure domain lost its power now.

Invariant: a loss is survived only if requests and writes would succeed again without an operator.

1. Each virtual address of a lost holder goes to the host with the highest priority, which must serve clients.
2. Each load balancer that then has clients must keep a server in every backend.
3. The other members must elect a Primary, and acknowledge writes.
4. The other servers must reach that Primary (database_takeover.py).
5. The result is unknown if a tier does not work now, or if it depends on a node that cannot be read.
6. It is also unknown for a host that has never answered, if another such host may be the same machine.
7. Where machines have several roles, such a host may have further ones, and so may a node that the cluster file lacks.
   The result is then unknown for it, and while it works, for every machine that it may be on.

Example: pw1 has the address and the Primary. keepalived on pw2 reports a fault, so the site would be down by rule 1.
"""

from collections.abc import Iterator, Sequence, Set
from typing import Literal

from msgspec.structs import replace

from console.cluster.fault_tolerance.database_takeover import find_cut_off_servers, list_next_primaries
from console.cluster.fault_tolerance.machine_loss import count_servers_after_move
from console.cluster.fault_tolerance.redundancy import count_serving_servers, describe_votes, measure_quorum
from console.cluster.fault_tolerance.simulation import simulate_member_absence
from console.cluster.replication.database_access import name_servers
from console.cluster.replication.elections import ELECTION_DURATION_S
from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.routing.serving import BackendKey, group_by_backend, list_standby_backups
from console.cluster.routing.virtual_addresses import VirtualAddress, list_virtual_addresses
from console.cluster.snapshot import Health, Node, Snapshot, SuccessState
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.snapshot.machines import find_shared_machine, list_machines, list_shared_machines
from console.cluster.text import inflect, join_names, pluralize
from console.values.immutable import Immutable

MISSED_ANNOUNCEMENTS = 4
"""A standby waits for three announcements of the holder, and for up to one more if its priority is low (RFC 5798)."""
ACCESS_FIX = "correct the connection string, or the paths to the members"
UNKNOWN = "unknown"


class Takeover(Immutable):
    """What one tier would do after a loss."""

    succeeds: bool | None
    detail: str
    effect: str = ""
    """What clients would get if it does not succeed."""
    fix: str = ""
    successors: tuple[str, ...] = ()
    """The load balancers that would get the clients, or the members of which one would become Primary."""
    paused_service: Literal["", "requests", "writes"] = ""
    pause_s: float = 0.0
    """As expected from the settings."""
    role: str = ""
    """That of the nodes which would take over; empty if it is about none in particular."""


class FailurePrediction(Immutable, kw_only=True):
    """One row of "if it fails now"."""

    name: str
    kind: Literal["machine", "domain"]
    nodes: tuple[str, ...]
    takeovers: tuple[Takeover, ...]

    @property
    def is_survived(self) -> bool | None:
        """None if it is unknown."""
        results = {takeover.succeeds for takeover in self.takeovers}
        return next((result for result in (False, None) if result in results), True)

    @property
    def deciding(self) -> list[Takeover]:
        """The takeovers with the worst result."""
        return [takeover for takeover in self.takeovers if takeover.succeeds is self.is_survived]


def predict_failures(snapshot: Snapshot, only: str = "") -> list[FailurePrediction]:
    """For each machine in use, and each failure domain that has several of them; or only for the one of this name."""
    return [_predict(snapshot, name, kind, nodes) for name, kind, nodes in _list_losses(snapshot) if only in ("", name)]


def _list_losses(snapshot: Snapshot) -> Iterator[tuple[str, Literal["machine", "domain"], Sequence[Node]]]:
    machines = list_machines(list_used_nodes(snapshot))
    for machine in machines:
        yield machine.name, "machine", machine.nodes
    for domain in sorted({machine.main_node.domain for machine in machines} - {""}):
        inside = [machine for machine in machines if machine.main_node.domain == domain]
        if len(inside) > 1:
            yield domain, "domain", [node for each in inside for node in each.nodes]
    for name in _list_unlisted_nodes(snapshot):
        yield name, "machine", [Node(name=name, address="")]


def list_used_nodes(snapshot: Snapshot) -> tuple[Node, ...]:
    return tuple(node for node in snapshot.nodes if not snapshot.is_unused_spare(node))


def describe_cut_off_servers(snapshot: Snapshot, lost: Set[str]) -> str:
    """Rule 4; empty if no server is known to lose the database."""
    faults = find_cut_off_servers(snapshot, lost)
    return "; ".join(f"{name_servers(servers)} {fault}" for fault, servers in faults.items())


def _predict(
    snapshot: Snapshot, name: str, kind: Literal["machine", "domain"], nodes: Sequence[Node]
) -> FailurePrediction:
    lost = {node.name for node in nodes}
    takeovers = (*_predict_requests(snapshot, lost), *_predict_writes(snapshot, lost))
    if doubt := _describe_unidentified_machine(snapshot, lost):
        takeovers += (Takeover(None, doubt, UNKNOWN),)
    return FailurePrediction(name=name, kind=kind, nodes=tuple(node.name for node in nodes), takeovers=takeovers)


def _describe_unidentified_machine(snapshot: Snapshot, lost: Set[str]) -> str:
    """Rules 6 and 7; empty if no further node can be lost with these."""
    unreached = _find_unreached_nodes(snapshot)
    if unreached & lost and unreached - lost:
        return f"{join_names(unreached - lost)} may be on the same machine"
    if not list_shared_machines(snapshot.nodes):
        return ""
    unidentified = unreached.union(_list_unlisted_nodes(snapshot))
    if len(lost) == 1 and lost <= unidentified:
        return "its machine is not identified, and may have further roles"
    others = _find_unplaced_working_nodes(snapshot, unidentified - lost)
    return f"{join_names(others)} may be on the same machine" if others else ""


def _list_unlisted_nodes(snapshot: Snapshot) -> list[str]:
    """Those that a load balancer or the replica set has, but the cluster file does not."""
    listed = {node.name for node in snapshot.nodes}
    tiers = snapshot.balancers, snapshot.replica_set.members, [s for s in snapshot.app_servers if s.entries]
    return list(dict.fromkeys(part.name for tier in tiers for part in tier if part.name not in listed))


def _find_unreached_nodes(snapshot: Snapshot) -> set[str]:
    return {node.name for node in list_used_nodes(snapshot) if node.has_never_answered}


def _find_unplaced_working_nodes(snapshot: Snapshot, unidentified: Set[str]) -> set[str]:
    """Without those that the cluster file places on a shared machine."""
    names = {name for name in unidentified if not find_shared_machine(snapshot.nodes, name)}
    parts = (snapshot.find_balancer(n) or snapshot.find_app_server(n) or snapshot.find_member(n) for n in names)
    return {part.name for part in parts if part and part.health is Health.UP}


def _predict_requests(snapshot: Snapshot, lost: Set[str]) -> Iterator[Takeover]:
    if not (snapshot.balancers or snapshot.app_servers):
        return
    if not count_serving_servers(snapshot) or snapshot.availability.requests.result is SuccessState.NO:
        yield Takeover(None, "requests are not known to succeed now", UNKNOWN)
        return
    addresses = list_virtual_addresses(snapshot)
    entrances = [_predict_address(snapshot, shared, lost) for shared in addresses] or [_predict_direct(snapshot, lost)]
    yield from (replace(takeover, role="balancer") for takeover in entrances if takeover.detail)
    if balancers := {name for takeover in entrances for name in takeover.successors}:
        yield from (replace(takeover, role="app") for takeover in _predict_servers(snapshot, balancers, lost))


def _predict_address(snapshot: Snapshot, shared: VirtualAddress, lost: Set[str]) -> Takeover:
    """Rule 1. If nothing moves, the result has no detail."""
    address = shared.address
    if holders := tuple(name for name in shared.holders if name not in lost):
        return Takeover(True, "", successors=holders)
    others = [host for host in shared.hosts if host.node not in lost]
    if not shared.holders:
        return Takeover(None, f"the holder of {address} is unknown", UNKNOWN)
    if unread := [host.node for host in others if host.reason or not host.is_known]:
        return Takeover(None, f"the state of {address} on {join_names(unread)} cannot be read", UNKNOWN)
    if not others:
        return Takeover(False, f"no other load balancer has {address}", "site down", "add a load balancer elsewhere")
    routers = {
        host.node: router for host in others if (router := host.find_router(address)) and router.can_become_master
    }
    if not routers:
        names = join_names(host.node for host in others)
        fix = _suggest_joining_election(others[0], address)
        return Takeover(False, f"{names} would not take the address {address}", "site down", fix)
    best = max(routers.values(), key=lambda router: router.current_priority)
    winners = tuple(name for name, router in routers.items() if router.current_priority == best.current_priority)
    for winner in filter(None, map(snapshot.find_balancer, winners)):
        if winner.health is Health.UNKNOWN:
            return Takeover(None, f"{winner.name} would take {address}, but cannot be read", UNKNOWN)
        if winner.health is Health.DOWN or not winner.can_take_over:
            return Takeover(False, f"clients would fail on {winner.name}", "site down", f"repair {winner.name}")
    detail = f"{join_names(winners, 'or')} takes {address}, and open connections break"
    pause_s = MISSED_ANNOUNCEMENTS * best.advertisement_interval_s
    return Takeover(True, detail, successors=winners, paused_service="requests", pause_s=pause_s)


def _suggest_joining_election(host: FailoverStatus, address: str) -> str:
    if not host.is_running:
        return f"run `start {host.node}`"
    if not host.find_router(address):
        return f"add {address} to the configuration of {host.title}"
    return f"repair what {host.title} tracks"


def _predict_direct(snapshot: Snapshot, lost: Set[str]) -> Takeover:
    """Without a virtual address, only DNS or the clients themselves can choose another load balancer."""
    others = [balancer for balancer in snapshot.balancers if balancer.name not in lost]
    working = tuple(balancer.name for balancer in others if balancer.health is Health.UP and balancer.can_take_over)
    if working and len(others) == len(snapshot.balancers):
        return Takeover(True, "", successors=working)
    if working:
        effect = f"clients must switch to {join_names(working, 'or')}"
        return Takeover(None, "the cluster file has no virtual address", effect, successors=working)
    if any(
        balancer.health is Health.UNKNOWN or (balancer.failover and balancer.failover.reason) for balancer in others
    ):
        return Takeover(None, "the other load balancers cannot be read", UNKNOWN)
    return Takeover(False, "no other load balancer works", "site down", "add or repair a load balancer elsewhere")


def _predict_servers(snapshot: Snapshot, balancers: Set[str], lost: Set[str]) -> Iterator[Takeover]:
    """Rule 2."""
    left = count_servers_after_move(snapshot, lost, holders=lost)
    counts = {key: count for key, count in left.items() if key[0] in balancers}
    if not counts:
        yield Takeover(None, f"the backends of {join_names(balancers)} cannot be read", UNKNOWN)
    elif empty := [key for key, count in counts.items() if not count]:
        yield from dict.fromkeys(_predict_empty_backend(snapshot, key, lost) for key in empty)
    elif any(server and server.is_serving for server in map(snapshot.find_app_server, lost)):
        count = min(counts.values())
        servers = f"{pluralize(count, 'server')} {inflect(count, 'stays', 'stay')} in service"
        yield Takeover(True, f"{servers}, and some requests can fail until the loss is noticed")


def _predict_empty_backend(snapshot: Snapshot, key: BackendKey, lost: Set[str]) -> Takeover:
    _, backend = key
    left = [(server, entry) for server, entry in group_by_backend(snapshot)[key] if server.name not in lost]
    if backups := list_standby_backups(snapshot, key, left):
        return Takeover(True, f"the backup {join_names(server.name for server, _ in backups)} takes over {backend}")
    if any(server.health is Health.UNKNOWN and entry.serving for server, entry in left):
        return Takeover(None, f"the other servers of {backend} cannot be read", UNKNOWN)
    return Takeover(False, f"no server is left in {backend}", "site down", "add or repair a server elsewhere")


def _predict_writes(snapshot: Snapshot, lost: Set[str]) -> Iterator[Takeover]:
    """Rules 3 and 4."""
    replica_set = snapshot.replica_set
    if not replica_set.members:
        return
    if replica_set.primary is None or not measure_quorum(replica_set).can_write:
        yield Takeover(None, "writes are not known to succeed now", UNKNOWN)
    elif any(member.name in lost for member in replica_set.members):
        yield replace(_predict_election(snapshot, replica_set.primary.name, lost), role="member")


def _predict_election(snapshot: Snapshot, primary: str, lost: Set[str]) -> Takeover:
    replica_set = snapshot.replica_set
    left = simulate_member_absence(replica_set, lost)
    quorum = measure_quorum(left)
    if not quorum.can_write:
        if unread := [m.name for m in left.members if m.health is Health.UNKNOWN and not is_unreachable_by_all(m)]:
            return Takeover(None, f"it depends on {join_names(unread)}, which cannot be read", UNKNOWN)
        return Takeover(False, describe_votes(snapshot, quorum), "writes stop", "add or repair a member elsewhere")
    if faults := describe_cut_off_servers(snapshot, lost):
        return Takeover(False, faults, "requests fail", ACCESS_FIX)
    names = tuple(member.name for member in list_next_primaries(replica_set, lost))
    if names == (primary,):
        return Takeover(True, f"{primary} stays Primary", successors=names)
    pause_s = replica_set.election_timeout_s + ELECTION_DURATION_S
    detail = f"{join_names(names, 'or')} becomes Primary"
    return Takeover(True, detail, successors=names, paused_service="writes", pause_s=pause_s)
