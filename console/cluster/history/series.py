"""The measurements of one server, load balancer, member or node over the last minutes."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from console.cluster.base.immutable import Immutable
from console.cluster.history.samples import Sample

KINDS = {"app": "application server", "balancer": "load balancer", "replica_set": "member", "node": "node"}
"""The name of one row of each tier."""
Point = tuple[float, float | None]
"""(second of the monotonic clock, value); None when it was unknown."""


class Series(Immutable, kw_only=True):
    """One measurement over time."""

    title: str
    unit: str
    """Empty for a plain number."""
    points: tuple[Point, ...]
    """The oldest first."""
    most: float | None = None
    """The highest possible value, if there is one."""

    @property
    def known(self) -> tuple[float, ...]:
        """Every value that is known, the oldest first."""
        return tuple(value for _, value in self.points if value is not None)


class _Measure(Immutable):
    title: str
    unit: str
    value: Callable[[Any], float | None]
    most: float | None = None


MEASURES: dict[str, tuple[_Measure, ...]] = {
    "app": (
        _Measure("sessions", "", lambda one: one.sessions),
        _Measure("requests", "/s", lambda one: one.requests_s),
        _Measure("health check latency", "ms", lambda one: one.latency_ms),
        _Measure("errors", "/s", lambda one: one.errors_s),
    ),
    "balancer": (
        _Measure("sessions", "", lambda one: one.sessions),
        _Measure("requests", "/s", lambda one: one.requests_s),
    ),
    "replica_set": (
        _Measure("lag behind the Primary", "s", lambda one: one.lag_s),
        _Measure("ping", "ms", lambda one: one.ping_ms),
    ),
    "node": (
        _Measure("load over 1 min", "", lambda one: one.load1),
        _Measure("memory in use", "%", lambda one: one.memory_percent, 100.0),
        _Measure("disk in use", "%", lambda one: one.disk_percent, 100.0),
    ),
}
"""By tier."""
WHOLE = (
    _Measure("requests", "/s", lambda sample: sample.requests_s),
    _Measure("errors", "/s", lambda sample: sample.errors_s),
    _Measure("latency", "ms", lambda sample: sample.latency_ms),
    _Measure("lag", "s", lambda sample: sample.lag_s),
)
"""Of the whole cluster."""


def cluster_series(samples: Sequence[Sample]) -> tuple[Series, ...]:
    """Requests, errors, latency and replication lag of the whole cluster."""
    return tuple(
        Series(title=one.title, unit=one.unit, points=tuple((sample.at_s, one.value(sample)) for sample in samples))
        for one in WHOLE
    )


def series(samples: Sequence[Sample], tier: str, name: str) -> tuple[Series, ...]:
    """Every measurement of one row; None for times at which it did not exist."""
    found = [(sample.at_s, _own(sample, tier, name)) for sample in samples]
    return tuple(
        Series(
            title=measure.title,
            unit=measure.unit,
            points=tuple((at_s, None if one is None else measure.value(one)) for at_s, one in found),
            most=measure.most,
        )
        for measure in MEASURES.get(tier, ())
    )


def _own(sample: Sample, tier: str, name: str) -> Any:
    match tier:
        case "app":
            return _named(((one.server, one) for one in sample.servers), name)
        case "balancer":
            return _named(((one.balancer, one) for one in sample.balancers), name)
        case "replica_set":
            return _named(((one.member, one) for one in sample.members), name)
        case "node":
            return _named(((one.node, one) for one in sample.nodes), name)
    return None


def _named(named: Iterable[tuple[str, Any]], name: str) -> Any:
    return next((one for found, one in named if found == name), None)
