"""The path of a request, the impact of losing each failure domain, and conflicting reports about one node."""

from collections.abc import Iterator

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.text import format_grouped_by_value, join_names, pluralize
from console.cluster.fault_tolerance.descriptions import describe_votes
from console.cluster.findings.app import list_conflicting_pool_members
from console.cluster.findings.pools import find_differing_values
from console.cluster.readiness.failures import FailurePrediction, predict_failure
from console.cluster.replication.quorum import measure_quorum
from console.cluster.routing.serving import is_serving, list_active_backups
from console.cluster.site_model.readings import State
from console.cluster.site_model.site import read_site
from console.cluster.site_model.worlds import list_worst_worlds
from console.cluster.snapshot import Admin, AppServer, Balancer, Health, Member, PeerView, Snapshot, SuccessState

DOMAIN_FAILURE_DESCRIPTIONS = {
    (True, True): "service and writes continue",
    (True, False): "writes stop",
    (False, True): "service stops",
    (False, False): "service and writes stop",
}
"""What a loss means, by whether service and writes may continue after it."""


class FailureDomain(Immutable, kw_only=True):
    """One failure domain: what is in it, and what is left when all of it is lost at once."""

    name: str
    balancers: tuple[str, ...] = ()
    app_servers: tuple[str, ...] = ()
    members: tuple[str, ...] = ()
    service_survives: bool | None = None
    """Whether clients are still served; None if they are not served now, or if that is unknown."""
    writes_survive: bool | None = None
    """Whether writes still work; None if they do not work now, or if that is unknown."""
    is_loss_tolerated: bool | None = None
    """Whether the site survives the loss, as in its row of "if it fails now"; None if that is unknown."""
    remainder: str = ""
    """The servers and votes that would be left."""
    summary: str = ""

    @property
    def nodes(self) -> tuple[str, ...]:
        return *self.balancers, *self.app_servers, *self.members


class Destinations(Immutable, kw_only=True):
    """The application servers of one load balancer."""

    serving: int
    """The healthy ones to which it sends requests, with `active_backups`."""
    total: int
    active_backups: tuple[str, ...]
    waiting_backups: int
    """Backups that could serve, but are not needed."""


def list_failure_domains(snapshot: Snapshot) -> tuple[FailureDomain, ...]:
    """Every failure domain by name; last, everything that has none."""
    tiers = snapshot.managed_balancers, snapshot.app_servers, snapshot.replica_set.members
    names = sorted({part.domain for tier in tiers for part in tier}, key=lambda name: (not name, name))
    return tuple(_assess_domain(snapshot, name) for name in names)


def sort_by_domain[ClusterComponentT: (Balancer, AppServer, Member)](
    parts: tuple[ClusterComponentT, ...],
) -> list[ClusterComponentT]:
    return sorted(parts, key=lambda part: (not part.domain, part.domain))


def count_destinations(snapshot: Snapshot, balancer: Balancer) -> Destinations:
    active = (
        pair for backend in balancer.backend_names for pair in list_active_backups(snapshot, (balancer.name, backend))
    )
    backups = {server.name for server, _ in active}
    servers = [(s, [p for p in s.entries if p.balancer == balancer.name]) for s in snapshot.app_servers]
    others = [(server, entries) for server, entries in servers if entries and server.name not in backups]
    return Destinations(
        serving=len(backups) + sum(any(is_serving(server, entry) for entry in entries) for server, entries in others),
        total=sum(bool(entries) for _, entries in servers),
        active_backups=tuple(sorted(backups)),
        waiting_backups=sum(all(entry.backup and entry.serving for entry in entries) for _, entries in others),
    )


def get_sync_source_name(snapshot: Snapshot, member: Member) -> str | None:
    """The name of the member's sync source; None when it has none."""
    return snapshot.get_member_name(member.sync_source) if member.sync_source else None


def describe_server_state_mismatch(snapshot: Snapshot, server: AppServer) -> str | None:
    """How reports on a server differ: load balancers, its own health, its database; None if they agree."""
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
    return "; ".join(conflicts) or None


def describe_member_state_mismatch(snapshot: Snapshot, member: Member) -> str | None:
    """How reports on a member differ: its peers, and which Primary it reports; None if they agree."""
    conflicts = [
        f"{peer} sees {_describe_peer_view(view)}, {_describe_own_view(member)}"
        for peer, view in find_disagreeing_peers(snapshot, member)
    ]
    primary = snapshot.replica_set.primary
    if member.health is Health.UP and primary and member.believes_primary not in (None, primary.address):
        reported = snapshot.get_member_name(str(member.believes_primary))
        conflicts.append(f"it reports {reported} as Primary, but {primary.name} is Primary")
    return "; ".join(conflicts) or None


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
        balancers=tuple(balancer.name for balancer in snapshot.managed_balancers if balancer.domain == name),
        app_servers=tuple(server.name for server in snapshot.app_servers if server.domain == name),
        members=tuple(member.name for member in snapshot.replica_set.members if member.domain == name),
    )
    if not name:
        return replace(domain, summary="no failure domain configured")
    lost = domain.nodes
    prediction = predict_failure(snapshot, name, "domain", lost)
    service = prediction.survives("requests")
    writes = prediction.survives("writes") if snapshot.replica_set.members else None
    site = read_site(snapshot)
    after = site.serve({**list_worst_worlds(site)[0], **dict.fromkeys(lost, State.DOWN)})
    left = min((len(pool.working) for pool in after.pools), default=0)
    in_service = f"{left} of {len(snapshot.app_servers)} servers in service"
    if not left and (backup_count := min((len(p.backups) for p in after.pools if not p.working), default=0)):
        in_service = f"only {pluralize(backup_count, 'backup')} in service"
    if not after.pools:
        in_service = "no load balancer is known to serve the clients"
    votes = describe_votes(snapshot, after.quorum or measure_quorum(snapshot.replica_set))
    remainder = f"{in_service}, {votes}"
    members = snapshot.replica_set.members
    parts: list[Balancer | AppServer | Member] = [*snapshot.managed_balancers, *snapshot.app_servers, *members]
    if unread := [part for part in parts if part.health is Health.UNKNOWN and part.name not in lost]:
        remainder += f" (the state of {pluralize(len(unread), 'other node')} is unknown)"
    return replace(
        domain,
        service_survives=service,
        writes_survive=writes,
        is_loss_tolerated=prediction.is_survived,
        remainder=remainder,
        summary=f"{_describe_outcome(snapshot, prediction, service, writes)}: {remainder}",
    )


def _describe_outcome(
    snapshot: Snapshot, prediction: FailurePrediction, service: bool | None, writes: bool | None
) -> str:
    """What stops after a loss. If nothing does, what continues, and why the rest is unknown."""
    if None not in (service, writes) or False in (service, writes):
        return DOMAIN_FAILURE_DESCRIPTIONS[service is not False, writes is not False]
    switches = (each.effect for each in prediction.takeovers if each.succeeds is None and each.successors)
    service_text = "service continues" if service else next(switches, "")
    if snapshot.availability.requests.result is SuccessState.NO:
        service_text = "requests fail now"
    writes_text = "writes continue" if writes else ""
    if False in (snapshot.replica_set.has_primary, measure_quorum(snapshot.replica_set).can_acknowledge_writes):
        writes_text = "writes have already stopped"
    if not service_text and not writes_text:
        return "service and writes unknown now"
    return f"{service_text or 'service unknown now'}, {writes_text or 'writes unknown now'}"


def _describe_peer_view(view: PeerView) -> str:
    return str(view.state) if view.health is Health.UP else str(view.health).upper()


def _describe_own_view(member: Member) -> str:
    if member.health is Health.UP:
        return f"it reports {member.state}"
    return "it is down for this console" if member.health is Health.DOWN else "this console cannot read it"
