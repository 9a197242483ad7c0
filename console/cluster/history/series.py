"""The measurements of one server, load balancer, member or node over time."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from console.base.values.immutable import Immutable
from console.cluster.history.samples import RETENTION_S, Sample

NODE_LABEL_BY_TIER = {"app": "application server", "balancer": "load balancer", "replica_set": "member", "node": "node"}
DataPoint = tuple[float, float | None]
"""(second of the monotonic clock, value); None when it was unknown."""


class Series(Immutable, kw_only=True):
    """One measurement over time."""

    title: str
    unit: str
    """Its unit; empty for a plain number."""
    points: tuple[DataPoint, ...]
    """Its values, the oldest first."""
    maximum: float | None = None
    """The highest possible value, if there is one."""
    span_s: float = RETENTION_S
    """The length of its chart."""
    counts_failures: bool = False
    """Whether every value above 0 is a failure."""

    @property
    def known_values(self) -> tuple[float, ...]:
        return tuple(value for _, value in self.points if value is not None)


class _Metric(Immutable):
    title: str
    unit: str
    read: Callable[[Any], float | None]
    maximum: float | None = None
    fallback: _Metric | None = None
    """The metric that is shown in its place if it has no value in the whole chart."""
    needs_counters: bool = False
    counts_failures: bool = False


def _make_latency_metric(fallback_title: str) -> _Metric:
    """The response time for clients; without it, that of the health checks under another title."""
    return _Metric(
        "response time",
        "ms",
        lambda row: row.response_ms,
        fallback=_Metric(fallback_title, "ms", lambda row: row.latency_ms),
    )


METRICS_BY_TIER: dict[str, tuple[_Metric, ...]] = {
    "app": (
        _Metric("sessions", "", lambda row: row.sessions, needs_counters=True),
        _Metric("requests", "/s", lambda row: row.requests_per_s, needs_counters=True),
        _make_latency_metric("health check"),
        _Metric("errors", "/s", lambda row: row.errors_per_s, needs_counters=True, counts_failures=True),
    ),
    "balancer": (
        _Metric("sessions", "", lambda row: row.sessions, needs_counters=True),
        _Metric("requests", "/s", lambda row: row.requests_per_s, needs_counters=True),
    ),
    "replica_set": (
        _Metric("lag behind the Primary", "s", lambda row: row.lag_s),
        _Metric("ping", "ms", lambda row: row.ping_ms),
    ),
    "node": (
        _Metric("load over 1 min", "", lambda row: row.load1),
        _Metric("memory in use", "%", lambda row: row.memory_percent, 100.0),
        _Metric("disk in use", "%", lambda row: row.disk_percent, 100.0),
    ),
}
CLUSTER_METRICS = (
    _Metric("requests", "/s", lambda sample: sample.requests_per_s, needs_counters=True),
    _Metric("errors", "/s", lambda sample: sample.errors_per_s, needs_counters=True, counts_failures=True),
    _make_latency_metric("health check"),
    _Metric("lag", "s", lambda sample: sample.lag_s),
)


def make_cluster_series(samples: Sequence[Sample], span_s: float = RETENTION_S) -> tuple[Series, ...]:
    """Requests, errors, latency and replication lag of the whole cluster."""
    return _make_series(
        _list_measurable(CLUSTER_METRICS, samples), [(sample.at_s, sample) for sample in samples], span_s
    )


def make_node_series(
    samples: Sequence[Sample], tier: str, name: str, span_s: float = RETENTION_S
) -> tuple[Series, ...]:
    """Every measurement of one row; None for times at which it did not exist."""
    rows = [(sample.at_s, _find_row(sample, tier, name)) for sample in samples]
    return _make_series(_list_measurable(METRICS_BY_TIER.get(tier, ()), samples), rows, span_s)


def _list_measurable(metrics: Iterable[_Metric], samples: Sequence[Sample]) -> list[_Metric]:
    """Return the metrics without those whose charts would stay empty for ever."""
    is_counted = not samples or samples[-1].may_count_requests
    return [metric for metric in metrics if is_counted or not metric.needs_counters]


def _make_series(metrics: Iterable[_Metric], rows: Sequence[tuple[float, object]], span_s: float) -> tuple[Series, ...]:
    return tuple(
        Series(
            title=metric.title,
            unit=metric.unit,
            points=tuple((at_s, None if row is None else metric.read(row)) for at_s, row in rows),
            maximum=metric.maximum,
            span_s=span_s,
            counts_failures=metric.counts_failures,
        )
        for metric in (_choose_metric(metric, rows) for metric in metrics)
    )


def _choose_metric(metric: _Metric, rows: Sequence[tuple[float, object]]) -> _Metric:
    if metric.fallback and all(row is None or metric.read(row) is None for _, row in rows):
        return metric.fallback
    return metric


def _find_row(sample: Sample, tier: str, name: str) -> object:
    match tier:
        case "app":
            return next((row for row in sample.servers if row.server == name), None)
        case "balancer":
            return next((row for row in sample.balancers if row.balancer == name), None)
        case "replica_set":
            return next((row for row in sample.members if row.member == name), None)
        case "node":
            return next((row for row in sample.nodes if row.node == name), None)
    return None
