"""The path of a request, the impact of losing each failure domain, and conflicting reports about one node."""

from collections.abc import Iterator
from typing import TypeVar

from msgspec.structs import replace

from console.cluster.fault_tolerance.redundancy import count_serving_servers, describe_votes, measure_quorum
from console.cluster.fault_tolerance.simulation import simulate_member_absence
from console.cluster.findings.app import list_conflicting_pool_members
from console.cluster.findings.pools import find_differing_values
from console.cluster.routing.serving import is_serving
from console.cluster.snapshot import Admin, AppServer, Balancer, Health, Member, PeerView, Snapshot, SuccessState
from console.cluster.text import format_grouped_by_value, join_names
from console.values.immutable import Immutable

ClusterComponentT = TypeVar("ClusterComponentT", Balancer, AppServer, Member)
DOMAIN_FAILURE_DESCRIPTIONS = {
    (True, True): "service and writes continue",
    (True, False): "writes stop",
    (False, True): "service stops",
}
"""(service, writes) after the loss; both work before it."""


class FailureDomain(Immutable, kw_only=True):
    """One failure domain: what is in it, and what is left when all of it is lost at once."""

    name: str
    balancers: tuple[str, ...] = ()
    app_servers: tuple[str, ...] = ()
    members: tuple[str, ...] = ()
    service_survives: bool | None = None
    """Clients are still served; None if they are not served now, or if that is unknown."""
    writes_survive: bool | None = None
    """Writes still work; None if they do not work now, or if that is unknown."""
    summary: str = ""

    @property
    def is_loss_tolerated(self) -> bool | None:
        """Whatever works now works without this domain; None if nothing works now."""
        known = [survives for survives in (self.service_survives, self.writes_survive) if survives is not None]
        return all(known) if known else None


def list_failure_domains(snapshot: Snapshot) -> tuple[FailureDomain, ...]:
    """Every failure domain by name; last, everything that has none."""
    tiers = snapshot.balancers, snapshot.app_servers, snapshot.replica_set.members
    names = sorted({part.domain for tier in tiers for part in tier}, key=lambda name: (not name, name))
    return tuple(_assess_domain(snapshot, name) for name in names)


def sort_by_domain(parts: tuple[ClusterComponentT, ...]) -> list[ClusterComponentT]:
    return sorted(parts, key=lambda part: (not part.domain, part.domain))


def count_serving_and_total_servers(snapshot: Snapshot, balancer: Balancer) -> tuple[int, int]:
    """(healthy application servers that it sends traffic to, all application servers in its pools)."""
    servers = [(s, [p for p in s.entries if p.balancer == balancer.name]) for s in snapshot.app_servers]
    serving = sum(any(is_serving(server, entry) for entry in entries) for server, entries in servers)
    return serving, sum(bool(entries) for _, entries in servers)


def get_sync_source_name(snapshot: Snapshot, member: Member) -> str:
    """The name of the member's sync source; empty when it has none."""
    return snapshot.get_member_name(member.sync_source) if member.sync_source else ""


def describe_server_state_mismatch(snapshot: Snapshot, server: AppServer) -> str:
    """How reports on a server differ: load balancers, its own health, its database; empty if they agree."""
    conflicts = []
    if differing := list_conflicting_pool_members(server):
        balancers = join_names(entry.balancer for entry in differing)
        conflicts.append(f"{differing[0].check.upper()} on {balancers}, own health check {server.health.upper()}")
    for backend, admins in find_differing_values(server, "admin").items():
        conflicts.append(f"in {backend}: {format_grouped_by_value(admins)}")
    if server.database_health is Health.DOWN and snapshot.replica_set.primary is not None:
        conflicts.append("it reports that its database fails, but the replica set has a Primary")
    if server.health is Health.DOWN and server.database_health is Health.UP and not differing:
        active = [e.balancer for e in server.known_pool_entries if e.admin is Admin.READY and e.check is Health.UP]
        conflicts += [f"it still gets traffic from {join_names(active)}"] if active else []
    return "; ".join(conflicts)


def describe_member_state_mismatch(snapshot: Snapshot, member: Member) -> str:
    """How reports on a member differ: its peers, and which Primary it reports; empty if they agree."""
    conflicts = [
        f"{peer} sees {_describe_peer_view(view)}, {_describe_own_view(member)}"
        for peer, view in find_disagreeing_peers(snapshot, member)
    ]
    primary = snapshot.replica_set.primary
    if member.health is Health.UP and primary and member.believes_primary not in (None, primary.address):
        reported = snapshot.get_member_name(str(member.believes_primary))
        conflicts.append(f"it reports {reported} as Primary, but {primary.name} is Primary")
    return "; ".join(conflicts)


def find_disagreeing_peers(snapshot: Snapshot, member: Member) -> Iterator[tuple[str, PeerView]]:
    """Answering peers that see another health or state of this member than this console."""
    answering = {peer.name for peer in snapshot.replica_set.members if peer.health is Health.UP}
    for peer, view in member.seen_by:
        differs = view.health is not member.health or (member.health is Health.UP and view.state != member.state)
        if peer in answering and differs:
            yield peer, view


def _assess_domain(snapshot: Snapshot, name: str) -> FailureDomain:
    domain = FailureDomain(
        name=name,
        balancers=tuple(balancer.name for balancer in snapshot.balancers if balancer.domain == name),
        app_servers=tuple(server.name for server in snapshot.app_servers if server.domain == name),
        members=tuple(member.name for member in snapshot.replica_set.members if member.domain == name),
    )
    if not name:
        return replace(domain, summary="no failure domain configured")
    left = count_serving_servers(snapshot, without=name)
    now = count_serving_servers(snapshot)
    before = measure_quorum(snapshot.replica_set)
    after = measure_quorum(simulate_member_absence(snapshot.replica_set, set(domain.members)))
    failing = snapshot.availability.requests.result is SuccessState.NO
    service = left > 0 if now and not failing else None
    writes = after.can_write if before.can_write else None
    stopped = False in (snapshot.replica_set.has_primary, before.can_acknowledge_writes) and not before.can_write
    outcome = _describe_outcome(service, writes, stopped=stopped)
    if failing and writes is not None:
        outcome = f"requests fail now, writes {'continue' if writes else 'stop'}"
    if service and writes and snapshot.replica_set.has_primary is False:
        outcome = "service continues, writes can resume"
    in_service = f"{left} of {len(snapshot.app_servers)} servers in service"
    summary = f"{outcome}: {in_service}, {describe_votes(snapshot, after)}"
    return replace(domain, service_survives=service, writes_survive=writes, summary=summary)


def _describe_outcome(service: bool | None, writes: bool | None, *, stopped: bool) -> str:
    """What continues after a loss; with `stopped`, writes have stopped before it."""
    if service is not None and writes is not None:
        return DOMAIN_FAILURE_DESCRIPTIONS.get((service, writes), "service and writes stop")
    if service is None and writes is None and not stopped:
        return "service and writes unknown now"
    service_text = {None: "unknown now", True: "continues", False: "stops"}[service]
    writes_text = {None: "have already stopped" if stopped else "unknown now", True: "continue", False: "stop"}[writes]
    return f"service {service_text}, writes {writes_text}"


def _describe_peer_view(view: PeerView) -> str:
    return str(view.state) if view.health is Health.UP else str(view.health).upper()


def _describe_own_view(member: Member) -> str:
    if member.health is Health.UP:
        return f"it reports {member.state}"
    return "it is down as seen from here" if member.health is Health.DOWN else "its state is unknown here"
