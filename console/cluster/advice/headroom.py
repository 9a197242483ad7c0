"""Capacity against the peak of the last minutes: now, and with one server and one member lost."""

from collections.abc import Iterable, Iterator
from math import ceil

from console.cluster.analysis.capacity import session_limit
from console.cluster.analysis.redundancy import Standing
from console.cluster.analysis.whatif import impact
from console.cluster.base.immutable import Immutable
from console.cluster.sizing import held
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Node, Snapshot
from console.cluster.text import join_names

FULL = 0.8
"""Above this part of a server's capacity there is too little reserve."""
FAR_BELOW_PEAK = 2.0
"""If the peak is more times the current traffic than this, CPU use is not extrapolated to it."""


class Headroom(Immutable, kw_only=True):
    """One measure of capacity."""

    what: str
    now: str
    one_less: str
    """With one server or member lost: the one whose loss has the largest impact."""
    holds: bool | None
    """Whether it is enough with one lost; None while that is unknown."""


class CpuUse(Immutable, kw_only=True):
    """CPU use of the serving application servers at the peak, estimated from their own use now."""

    now: float
    """The part of all their CPUs."""
    one_less: float
    """The same without the server that has most CPUs."""
    holds: bool | None
    """Whether that leaves room; None if the current traffic is too far below the peak to rule it out."""
    missing: int
    """Servers like the smallest one that would have to be added to leave room."""
    basis: str
    """What was measured."""


def headroom(snapshot: Snapshot) -> tuple[Headroom, ...]:
    """Every measure, application servers first."""
    whole = impact(snapshot, snapshot, tier="app")
    kept = impact(snapshot, snapshot, tier="replica_set")
    return (
        *_app(snapshot, whole.before, whole.after_one_more),
        *_members(snapshot, kept.before, kept.after_one_more),
    )


def servers_needed(snapshot: Snapshot) -> int | None:
    """Servers that hold the sessions of the peak at FULL with one lost; None while limit or peak is unknown."""
    limits = [limit for server in snapshot.app_servers if (limit := session_limit(server))]
    sessions = snapshot.load.peak_sessions
    if not limits or not snapshot.load.over_s or sessions is None:
        return None
    return ceil(sessions / (min(limits) * FULL)) + 1


def unmeasured(snapshot: Snapshot) -> tuple[Node, ...]:
    """The nodes of serving application servers whose own CPU use is unknown."""
    return tuple(node for node in _serving(snapshot) if node.cpus_used is None or not held(node).cpus)


def cpu_use(snapshot: Snapshot) -> CpuUse | None:
    """CPU use at the peak; None for fewer than two servers, without traffic, and where any server is unmeasured."""
    load, nodes = snapshot.load, _serving(snapshot)
    if len(nodes) < 2 or not load.requests_s or not load.peak_requests_s or unmeasured(snapshot):
        return None
    rise = max(1.0, load.peak_requests_s / load.requests_s)
    cpus = sorted(held(node).cpus or 0 for node in nodes)
    used = sum(node.cpus_used or 0 for node in nodes)
    one_less = used * rise / sum(cpus[:-1])
    return CpuUse(
        now=used * rise / sum(cpus),
        one_less=one_less,
        holds=True if one_less <= FULL else False if rise <= FAR_BELOW_PEAK else None,
        missing=max(0, ceil((used * rise / FULL - sum(cpus[:-1])) / cpus[0])),
        basis=f"{join_names(node.name for node in nodes)} use {used:.1f} of {sum(cpus):g} CPUs at "
        f"{load.requests_s:.0f} requests/s; the peak was {load.peak_requests_s:.0f} requests/s",
    )


def _serving(snapshot: Snapshot) -> list[Node]:
    nodes = {node.name: node for node in snapshot.nodes}
    return [nodes[server.name] for server in snapshot.app_servers if server.serving and server.name in nodes]


def _app(snapshot: Snapshot, now: Standing, less: Standing) -> Iterator[Headroom]:
    parts: list[AppServer | Balancer] = [*snapshot.app_servers, *snapshot.balancers]
    yield _count("application servers in service", now.serving, less.serving, less.serving > 0, parts)
    carried, later, seen = now.burden.requests_s, less.burden.requests_s, snapshot.load.peak_of_one_s
    if carried is not None:
        # More than any server has carried so far may still work: it is unknown until it happens.
        yield Headroom(
            what="requests/s on the busiest server at the peak",
            now=f"{carried:.0f}",
            one_less="none left" if later is None else f"{later:.0f}",
            holds=False if later is None else True if seen is not None and later <= seen else None,
        )
    if now.burden.of_limit is not None:
        left = less.burden.of_limit
        yield Headroom(
            what="sessions at the peak, of one server's limit",
            now=f"{now.burden.of_limit:.0%}",
            one_less="none left" if left is None else f"{left:.0%}",
            holds=left is not None and left <= FULL,
        )
    if cpu := cpu_use(snapshot):
        yield Headroom(
            what="CPU use of the application servers at the peak, estimated",
            now=f"{cpu.now:.0%}",
            one_less=f"{cpu.one_less:.0%}",
            holds=cpu.holds,
        )
    elif snapshot.load.peak_requests_s and unmeasured(snapshot):
        yield Headroom(what="CPU use of the application servers", now="unknown", one_less="unknown", holds=None)


def _members(snapshot: Snapshot, now: Standing, less: Standing) -> Iterator[Headroom]:
    there = snapshot.replica_set.members
    if not there or not snapshot.replica_set.known:
        return  # the replica set has not been read yet
    enough = less.votes_up >= less.majority > 0
    yield _count(f"votes up, {now.majority} needed", now.votes_up, less.votes_up, enough, there)
    yield _count("members that can become Primary", now.electable, less.electable, less.electable > 0, there)
    enough = less.copies_up >= less.write_majority > 0
    yield _count(f"data-bearing members up, {now.write_majority} needed", now.copies_up, less.copies_up, enough, there)
    concern = snapshot.replica_set.write_concern
    if concern and concern.w not in ("majority", 1) and now.default_spare is not None:
        spare = max(0, now.default_spare)
        what = f"spare members for the default write concern (w: {concern.w})"
        yield _count(what, spare, max(0, spare - 1), spare > 0, there)


def _count(
    what: str, now: int, one_less: int, enough: bool, parts: Iterable[AppServer | Balancer | Member]
) -> Headroom:
    """A number of parts that are up; it is unknown if too few are known to be up and others may be."""
    if not enough and any(part.health is Health.UNKNOWN for part in parts):
        return Headroom(what=what, now="unknown", one_less="unknown", holds=None)
    return Headroom(what=what, now=str(now), one_less=str(one_less), holds=enough)
