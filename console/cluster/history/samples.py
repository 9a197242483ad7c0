"""Samples of the last minutes: the basis of what-if, and of the comparison after a change."""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from statistics import median
from typing import TypeVar

from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.cluster.history.peaks import Peaks
from console.cluster.service.requests import count_errors_per_s
from console.cluster.snapshot import (
    AppServer,
    Health,
    Load,
    Member,
    Node,
    PoolMember,
    Snapshot,
    all_sessions,
)

EVERY_S = 5.0
"""Seconds between two samples."""
KEPT_S = 900.0
"""Older samples are removed."""


class ServerSample(Immutable, kw_only=True):
    """One application server at one time, over all load balancers."""

    server: str
    requests_s: float | None
    sessions: int | None
    errors_s: float | None = None
    latency_ms: float | None = None


class BalancerSample(Immutable, kw_only=True):
    """One load balancer at one time, over all its servers."""

    balancer: str
    requests_s: float | None
    sessions: int | None


class MemberSample(Immutable, kw_only=True):
    """One member at one time."""

    member: str
    lag_s: float | None
    ping_ms: float | None


class NodeSample(Immutable, kw_only=True):
    """One host at one time."""

    node: str
    load1: float | None
    memory_percent: float | None
    disk_percent: float | None


class Sample(Immutable, kw_only=True):
    """The whole cluster at one time; None was unknown then."""

    at_s: float
    """By the monotonic clock."""
    requests_s: float | None
    errors_s: float | None
    sessions: int | None
    latency_ms: float | None
    """Median latency of the health checks of all servers that are up."""
    lag_s: float | None
    """Lag of the answering member that is furthest behind."""
    term: int | None
    servers: tuple[ServerSample, ...] = ()
    balancers: tuple[BalancerSample, ...] = ()
    members: tuple[MemberSample, ...] = ()
    nodes: tuple[NodeSample, ...] = ()


Part = TypeVar("Part")


class History:
    """The samples of the last KEPT_S seconds."""

    def __init__(self) -> None:
        self._samples: deque[Sample] = deque(maxlen=int(KEPT_S / EVERY_S))
        self._since_s: float | None = None
        self._peaks = Peaks()
        self._load = Load()

    @property
    def samples(self) -> tuple[Sample, ...]:
        """The oldest first."""
        return tuple(self._samples)

    def look(self, now_s: float, picture: Callable[[], Snapshot]) -> None:
        """Take a sample when one is due at a second of the monotonic clock; the first after EVERY_S."""
        if self._since_s is None:
            self._since_s = now_s
        last_s = self._samples[-1].at_s if self._samples else self._since_s
        if now_s - last_s >= EVERY_S:
            while self._samples and self._samples[0].at_s <= now_s - KEPT_S:
                self._samples.popleft()
            self._samples.append(sampled(picture(), now_s, self._samples[-1] if self._samples else None))
            _add(self._peaks, self._samples[-1])
            oldest_s = self._samples[0].at_s
            self._load = self._peaks.load(oldest_s, now_s - max(self._since_s, oldest_s - EVERY_S))

    def load(self, snapshot: Snapshot) -> Load:
        """The peaks so far, and the current rates of the snapshot."""
        pools = [pool for server in snapshot.app_servers for pool in server.pools]
        return replace(
            self._load, requests_s=total([p.requests_s for p in pools]), errors_s=_total_errors_s(snapshot, pools)
        )


def sampled(snapshot: Snapshot, at_s: float, before: Sample | None = None) -> Sample:
    """The sample of a snapshot; it shares equal parts with the sample before, to need less memory."""
    pools = [pool for server in snapshot.app_servers for pool in server.pools if pool.known]
    own: dict[str, list[PoolMember]] = {balancer.name: [] for balancer in snapshot.balancers}
    for pool in pools:
        own.setdefault(pool.balancer, []).append(pool)
    latencies = [s.latency_ms for s in snapshot.app_servers if s.latency_ms is not None]
    lags = [m.lag_s for m in snapshot.replica_set.members if m.up and m.lag_s is not None]
    return Sample(
        at_s=at_s,
        requests_s=total(pool.requests_s for pool in pools),
        errors_s=_total_errors_s(snapshot, pools),
        sessions=all_sessions(pools),
        latency_ms=median(latencies) if latencies else None,
        lag_s=max(lags, default=None),
        term=snapshot.replica_set.term,
        servers=_shared(before.servers if before else (), [_server(one) for one in snapshot.app_servers if one.pools]),
        balancers=tuple(_balancer(balancer.name, own[balancer.name]) for balancer in snapshot.balancers),
        members=tuple(_member(member) for member in snapshot.replica_set.members),
        nodes=_shared(before.nodes if before else (), [_node(node) for node in snapshot.nodes if node.shell]),
    )


def _shared(before: Sequence[Part], after: Sequence[Part]) -> tuple[Part, ...]:
    """The parts of a new sample; those that equal the one at the same place before are that one."""
    if len(before) != len(after):
        return tuple(after)
    return tuple(old if old == new else new for old, new in zip(before, after, strict=True))


def peak(samples: Iterable[Sample], over_s: float) -> Load:
    """The highest of each number over the samples."""
    peaks = Peaks()
    for sample in samples:
        _add(peaks, sample)
    return peaks.load(float("-inf"), over_s)


def total(rates: Iterable[float | None]) -> float | None:
    """The sum of the known values; None if all are unknown."""
    known = [rate for rate in rates if rate is not None]
    return sum(known) if known else None


def _total_errors_s(snapshot: Snapshot, pools: Iterable[PoolMember]) -> float | None:
    """With the errors of the load balancers themselves, where they are counted."""
    totals = total(map(count_errors_per_s, snapshot.balancers)), total([pool.errors_s for pool in pools])
    return max((errors_s for errors_s in totals if errors_s is not None), default=None)


def _add(peaks: Peaks, sample: Sample) -> None:
    servers = ((one.server, one.requests_s, one.sessions) for one in sample.servers)
    peaks.add(sample.at_s, sample.requests_s, sample.sessions, servers)


def _server(server: AppServer) -> ServerSample:
    known = server.known_pools
    return ServerSample(
        server=server.name,
        requests_s=total(pool.requests_s for pool in known),
        sessions=all_sessions(known) if known else None,
        errors_s=total(pool.errors_s for pool in known),
        latency_ms=server.latency_ms,
    )


def _balancer(name: str, own: Sequence[PoolMember]) -> BalancerSample:
    return BalancerSample(
        balancer=name,
        requests_s=total(pool.requests_s for pool in own),
        sessions=all_sessions(own) if own else None,
    )


def _member(member: Member) -> MemberSample:
    """The sample of a member; all values are None if it does not answer."""
    up = member.health is Health.UP
    return MemberSample(
        member=member.name,
        lag_s=member.lag_s if up else None,
        ping_ms=member.ping_ms if up else None,
    )


def _node(node: Node) -> NodeSample:
    up = node.health is Health.UP
    return NodeSample(
        node=node.name,
        load1=node.load1 if up else None,
        memory_percent=_percent(node.memory_used_bytes, node.memory_bytes) if up else None,
        disk_percent=_percent(node.disk_used_bytes, node.disk_bytes) if up else None,
    )


def _percent(used_bytes: int | None, there_bytes: int | None) -> float | None:
    return 100 * used_bytes / there_bytes if used_bytes is not None and there_bytes else None
