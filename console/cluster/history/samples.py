"""Samples of the last minutes: the basis of the peak load, and of the comparison after a change."""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from statistics import median

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.cluster.availability.requests import count_errors_per_s
from console.cluster.history.backend_sessions import BackendSessionPeaks
from console.cluster.history.peaks import PeakTracker
from console.cluster.snapshot import AppServer, Health, Load, Member, Node, PoolMember, Snapshot, Traffic, sum_sessions
from console.cluster.snapshot.pools import compute_response_ms
from console.cluster.views import BalancerView

SAMPLE_INTERVAL_S = 5.0
RETENTION_S = 900.0


class ServerSample(Immutable, kw_only=True):
    """One application server at one time, over all load balancers."""

    server: str
    requests_per_s: float | None
    sessions: int | None
    errors_per_s: float | None = None
    latency_ms: float | None = None
    response_ms: float | None = None


class BalancerSample(Immutable, kw_only=True):
    """One load balancer at one time, over all its servers."""

    balancer: str
    requests_per_s: float | None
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
    """The measurements of the whole cluster at one time; a value is None if it was unknown then."""

    at_s: float
    """When it was taken, by the monotonic clock."""
    requests_per_s: float | None
    errors_per_s: float | None
    sessions: int | None
    may_count_requests: bool = True
    latency_ms: float | None
    """Median latency of the health checks of all servers that are up."""
    response_ms: float | None = None
    """Mean response time for clients."""
    request_totals: Traffic = Traffic()
    """What clients got since the console started; subtract those of an earlier sample."""
    lag_s: float | None
    """Lag of the answering member that is furthest behind."""
    term: int | None
    servers: tuple[ServerSample, ...] = ()
    balancers: tuple[BalancerSample, ...] = ()
    members: tuple[MemberSample, ...] = ()
    nodes: tuple[NodeSample, ...] = ()


class History:
    """The samples of the last RETENTION_S seconds."""

    def __init__(self) -> None:
        self._samples: deque[Sample] = deque(maxlen=int(RETENTION_S / SAMPLE_INTERVAL_S))
        self._since_s: float | None = None
        self._peaks = PeakTracker()
        self._load = Load()
        self._backend_peaks: dict[str, BackendSessionPeaks] = {}
        """The peaks of sessions, by load balancer."""

    @property
    def samples(self) -> tuple[Sample, ...]:
        """All samples, the oldest first."""
        return tuple(self._samples)

    def sample_if_due(self, now_s: float, get_snapshot: Callable[[], Snapshot]) -> None:
        """Take a sample if one is due; the first is due one interval after the first call.

        `now_s` is by the monotonic clock.
        """
        if self._since_s is None:
            self._since_s = now_s
        last_s = self._samples[-1].at_s if self._samples else self._since_s
        if now_s - last_s >= SAMPLE_INTERVAL_S:
            while self._samples and self._samples[0].at_s <= now_s - RETENTION_S:
                self._samples.popleft()
            sample = make_sample(get_snapshot(), now_s, self._samples[-1] if self._samples else None)
            self._samples.append(sample)
            servers = ((server.server, server.requests_per_s, server.sessions) for server in sample.servers)
            self._peaks.add(now_s, sample.requests_per_s, sample.sessions, servers)
            oldest_s = self._samples[0].at_s
            self._load = self._peaks.compute_load(oldest_s, now_s - max(self._since_s, oldest_s - SAMPLE_INTERVAL_S))

    def add_balancer_reading(self, view: BalancerView, at_s: float) -> None:
        """Note the sessions of a load balancer's backends.

        They are taken from each reading, because a command has made its plan before the first sample is due.
        """
        if view.balancer not in self._backend_peaks:
            self._backend_peaks[view.balancer] = BackendSessionPeaks(at_s, SAMPLE_INTERVAL_S, RETENTION_S)
        self._backend_peaks[view.balancer].add_if_due(view, at_s)

    def compute_load(self, snapshot: Snapshot) -> Load:
        """The peaks so far, and the current rates of the snapshot."""
        entries = [entry for server in snapshot.app_servers for entry in server.entries]
        requests_per_s = sum_known_values([entry.requests_s for entry in entries])
        return replace(
            self._load,
            requests_per_s=requests_per_s,
            errors_per_s=_sum_error_rates(snapshot, entries),
            backends=tuple(load for peaks in self._backend_peaks.values() for load in peaks.loads),
        )


def make_sample(snapshot: Snapshot, at_s: float, before: Sample | None = None) -> Sample:
    """The sample of a snapshot; it shares equal parts with the sample before, to need less memory."""
    entries = [entry for server in snapshot.app_servers for entry in server.entries if entry.known]
    by_balancer: dict[str, list[PoolMember]] = {balancer.name: [] for balancer in snapshot.balancers}
    for entry in entries:
        by_balancer.setdefault(entry.balancer, []).append(entry)
    latencies = [s.latency_ms for s in snapshot.app_servers if s.latency_ms is not None]
    lags = [m.lag_s for m in snapshot.replica_set.members if m.up and m.lag_s is not None]
    servers = [_sample_server(server) for server in snapshot.app_servers if server.entries]
    nodes = [_sample_node(node) for node in snapshot.nodes if node.has_shell]
    requests = snapshot.availability.requests
    return Sample(
        at_s=at_s,
        requests_per_s=sum_known_values(entry.requests_s for entry in entries),
        errors_per_s=_sum_error_rates(snapshot, entries),
        sessions=sum_sessions(entries),
        may_count_requests=snapshot.may_count_requests,
        latency_ms=median(latencies) if latencies else None,
        response_ms=requests.traffic.response_ms if requests.traffic.timed else compute_response_ms(entries),
        request_totals=requests.totals,
        lag_s=max(lags, default=None),
        term=snapshot.replica_set.term,
        servers=_reuse_equal(before.servers if before else (), servers),
        balancers=tuple(_sample_balancer(balancer.name, by_balancer[balancer.name]) for balancer in snapshot.balancers),
        members=tuple(_sample_member(member) for member in snapshot.replica_set.members),
        nodes=_reuse_equal(before.nodes if before else (), nodes),
    )


def _reuse_equal[SampleT](before: Sequence[SampleT], after: Sequence[SampleT]) -> tuple[SampleT, ...]:
    """The parts of `after`, each replaced by the object at the same index of `before` if the two are equal."""
    if len(before) != len(after):
        return tuple(after)
    return tuple(old if old == new else new for old, new in zip(before, after, strict=True))


def sum_known_values(rates: Iterable[float | None]) -> float | None:
    """The sum of the known values; None if all are unknown."""
    known = [rate for rate in rates if rate is not None]
    return sum(known) if known else None


def _sum_error_rates(snapshot: Snapshot, entries: Iterable[PoolMember]) -> float | None:
    """Return the errors per second, with those of the load balancers themselves where they are counted."""
    totals = (
        sum_known_values(map(count_errors_per_s, snapshot.balancers)),
        sum_known_values([entry.errors_s for entry in entries]),
    )
    return max((rate for rate in totals if rate is not None), default=None)


def _sample_server(server: AppServer) -> ServerSample:
    known = server.known_pool_entries
    return ServerSample(
        server=server.name,
        requests_per_s=sum_known_values(entry.requests_s for entry in known),
        sessions=sum_sessions(known) if known else None,
        errors_per_s=sum_known_values(entry.errors_s for entry in known),
        latency_ms=server.latency_ms,
        response_ms=server.response_ms,
    )


def _sample_balancer(name: str, entries: Sequence[PoolMember]) -> BalancerSample:
    return BalancerSample(
        balancer=name,
        requests_per_s=sum_known_values(entry.requests_s for entry in entries),
        sessions=sum_sessions(entries) if entries else None,
    )


def _sample_member(member: Member) -> MemberSample:
    """The sample of a member; all values are None if it does not answer."""
    up = member.health is Health.UP
    return MemberSample(member=member.name, lag_s=member.lag_s if up else None, ping_ms=member.ping_ms if up else None)


def _sample_node(node: Node) -> NodeSample:
    up = node.health is Health.UP
    return NodeSample(
        node=node.name,
        load1=node.load1 if up else None,
        memory_percent=_to_percent(node.memory_used_bytes, node.memory_bytes) if up else None,
        disk_percent=_to_percent(node.disk_used_bytes, node.disk_bytes) if up else None,
    )


def _to_percent(used_bytes: int | None, total_bytes: int | None) -> float | None:
    return 100 * used_bytes / total_bytes if used_bytes is not None and total_bytes else None
