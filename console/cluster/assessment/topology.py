"""The path of a request, the impact of losing each failure domain, and conflicting reports about one node."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import TypeVar

from console.cluster.analysis.assumptions import set_without
from console.cluster.analysis.redundancy import Quorum, quorum, serves, serving
from console.cluster.base.immutable import Immutable
from console.cluster.diagnoses.app import contradicting
from console.cluster.snapshot import Admin, AppServer, Balancer, Health, Member, PeerView, Result, Snapshot
from console.cluster.text import count, grouped, join_names

Placed = TypeVar("Placed", Balancer, AppServer, Member)
STANDS = {(True, True): "service and writes continue", (True, False): "writes stop", (False, True): "service stops"}
"""(service, writes) after the loss; both work before it."""


class Domain(Immutable, kw_only=True):
    """One failure domain: what is in it, and what is left when all of it is lost at once."""

    name: str
    balancers: tuple[str, ...] = ()
    app_servers: tuple[str, ...] = ()
    members: tuple[str, ...] = ()
    service: bool | None = None
    """Clients are still served; None if they are not served now, or if that is unknown."""
    writes: bool | None = None
    """Writes still work; None if they do not work now, or if that is unknown."""
    says: str = ""

    @property
    def outlasted(self) -> bool | None:
        """Whatever works now works without this domain; None if nothing works now."""
        known = [one for one in (self.service, self.writes) if one is not None]
        return all(known) if known else None


def domains(snapshot: Snapshot) -> tuple[Domain, ...]:
    """Every failure domain by name; last, everything that has none."""
    balancers = _names_by_domain(snapshot.balancers)
    servers, members = _names_by_domain(snapshot.app_servers), _names_by_domain(snapshot.replica_set.members)
    there = {*balancers, *servers, *members}
    return tuple(
        _domain(snapshot, name, balancers.get(name, ()), servers.get(name, ()), members.get(name, ()))
        for name in sorted(there, key=lambda name: (not name, name))
    )


def _names_by_domain(things: Iterable[Balancer | AppServer | Member]) -> dict[str, tuple[str, ...]]:
    names: defaultdict[str, list[str]] = defaultdict(list)
    for thing in things:
        names[thing.domain].append(thing.name)
    return {domain: tuple(its) for domain, its in names.items()}


def in_domains(things: tuple[Placed, ...]) -> list[Placed]:
    """Sorted by failure domain."""
    return sorted(things, key=lambda thing: (not thing.domain, thing.domain))


def sends_to(snapshot: Snapshot, balancer: Balancer) -> tuple[int, int]:
    """(healthy application servers that it sends traffic to, all application servers in its pools)."""
    there = [(s, [p for p in s.pools if p.balancer == balancer.name]) for s in snapshot.app_servers]
    serving_there = sum(any(serves(server, pool) for pool in pools) for server, pools in there)
    return serving_there, sum(bool(pools) for _, pools in there)


def sync_source(snapshot: Snapshot, member: Member) -> str:
    """The name of the member's sync source; empty when it has none."""
    return snapshot.member_name(member.sync_source) if member.sync_source else ""


def server_contradiction(snapshot: Snapshot, server: AppServer) -> str:
    """How reports on a server differ: load balancers, its own health, its database; empty if they agree."""
    says = []
    if differing := contradicting(server):
        where = join_names(pool.balancer for pool in differing)
        says.append(f"{str(differing[0].check).upper()} on {where}, own health check {str(server.health).upper()}")
    for backend in sorted({pool.backend for pool in server.pools}):
        admins: dict[str, object] = {p.balancer: p.admin for p in server.pools if p.known and p.backend == backend}
        if len(set(admins.values())) > 1:
            says.append(f"in {backend}: {grouped(admins)}")
    if server.database is Health.DOWN and snapshot.replica_set.primary is not None:
        says.append("it reports that its database fails, but the replica set has a Primary")
    if server.health is Health.DOWN and server.database is Health.UP and not differing:
        taken = [pool for pool in server.pools if pool.known and pool.admin is Admin.READY and pool.check is Health.UP]
        says += [f"it still gets traffic from {join_names(pool.balancer for pool in taken)}"] if taken else []
    return "; ".join(says)


def member_contradiction(snapshot: Snapshot, member: Member) -> str:
    """How reports on a member differ: its peers, and which Primary it reports; empty if they agree."""
    says = [f"{peer} sees {_seen(view)}, {_itself(member)}" for peer, view in differing_peers(snapshot, member)]
    primary = snapshot.replica_set.primary
    if member.health is Health.UP and primary and member.believes_primary not in (None, primary.address):
        says.append(
            f"it reports {snapshot.member_name(str(member.believes_primary))} as Primary, but {primary.name} is Primary"
        )
    return "; ".join(says)


def differing_peers(snapshot: Snapshot, member: Member) -> Iterator[tuple[str, PeerView]]:
    """Answering peers that see another health or state of this member than this console."""
    answering = {peer.name for peer in snapshot.replica_set.members if peer.health is Health.UP}
    for peer, view in member.seen_by:
        differs = view.health is not member.health or (member.health is Health.UP and view.state != member.state)
        if peer in answering and differs:
            yield peer, view


def _domain(
    snapshot: Snapshot, name: str, balancers: tuple[str, ...], servers: tuple[str, ...], members: tuple[str, ...]
) -> Domain:
    there = {"name": name, "balancers": balancers, "app_servers": servers, "members": members}
    if not name:
        return Domain(**there, says="no failure domain configured")  # type: ignore[arg-type]
    left, now = serving(snapshot, without=name), serving(snapshot)
    before, after = quorum(snapshot.replica_set), quorum(set_without(snapshot.replica_set, set(members)))
    failing = snapshot.service.requests.result is Result.NO
    service = left > 0 if now and not failing else None
    writes = after.writes_stand if before.writes_stand else None
    stopped = False in (snapshot.replica_set.has_primary, before.default_acknowledged) and not before.writes_stand
    stands = _stands(service, writes, stopped=stopped)
    if failing and writes is not None:
        stands = f"requests fail now, writes {'continue' if writes else 'stop'}"
    if service and writes and snapshot.replica_set.has_primary is False:
        stands = "service continues, writes can resume"
    in_service = f"{left} of {len(snapshot.app_servers)} servers in service"
    says = f"{stands}: {in_service}, {_votes(snapshot, after)}"
    return Domain(**there, service=service, writes=writes, says=says)  # type: ignore[arg-type]


def _votes(snapshot: Snapshot, after: Quorum) -> str:
    """What is left of the replica set: its votes, or what else writes need."""
    if not snapshot.replica_set.votes:
        return "the replica set has not been read yet"
    if after.votes_up >= after.majority and after.copies_up < after.write_majority:
        able = count(after.copies_up, "member")
        return f"{able} can acknowledge a majority write, {after.write_majority} needed"
    if after.majority_met and not after.default_met:
        return after.default_description
    if after.votes_up >= after.majority and not after.electable:
        return "no member can become Primary"
    return f"{after.votes_up} of {snapshot.replica_set.votes} votes, {after.majority} needed"


def _stands(service: bool | None, writes: bool | None, *, stopped: bool) -> str:
    """What continues after a loss; with `stopped`, writes have stopped before it."""
    if service is not None and writes is not None:
        return STANDS.get((service, writes), "service and writes stop")
    if service is None and writes is None and not stopped:
        return "service and writes unknown now"
    says = {None: "unknown now", True: "continues", False: "stops"}[service]
    then = {None: "have already stopped" if stopped else "unknown now", True: "continue", False: "stop"}[writes]
    return f"service {says}, writes {then}"


def _seen(view: PeerView) -> str:
    return str(view.state) if view.health is Health.UP else str(view.health).upper()


def _itself(member: Member) -> str:
    if member.health is Health.UP:
        return f"it reports {member.state}"
    return "it is down as seen from here" if member.health is Health.DOWN else "its state is unknown here"
