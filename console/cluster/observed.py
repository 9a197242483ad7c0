"""Observations, and whether they are recent enough to count."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Any, Generic, TypeVar

from console.cluster.base.freshness import NOT_LOOKED_AT
from console.cluster.base.immutable import Immutable
from console.cluster.identity import Nodes, split
from console.cluster.layout import Layout, NodeLine
from console.cluster.snapshot import Health, Probe
from console.cluster.views import (
    BalancerView,
    HealthView,
    HostView,
    LeaseView,
    MemberView,
    ServiceView,
    SizeView,
    SpareView,
    View,
)

__all__ = ["Known", "Latest", "Observed", "known", "node_at", "source", "split", "unanswered"]

V = TypeVar("V", bound=View, covariant=True)
Kind = TypeVar("Kind", bound=View)

INTERVALS = 2.5
"""An observation counts for this many intervals of its source: one read may be late."""


_NAMED_BY: dict[type[View], str] = {
    HealthView: "server",
    BalancerView: "balancer",
    MemberView: "address",
    HostView: "node",
    ServiceView: "node",
    SizeView: "node",
    SpareView: "name",
    Probe: "name",
}
"""The field with the name of the source; there is only one source of the other views."""


class Observed(Immutable, Generic[V]):
    """A view, and the second of the monotonic clock at which it was seen."""

    view: V
    at_s: float
    every_s: float = 0.0
    """The longest interval at which its source is read."""

    def age_s(self, now_s: float) -> float:
        """Seconds since then; never negative."""
        return max(0.0, now_s - self.at_s)

    def stale(self, now_s: float, after_s: float) -> bool:
        """Whether it is too old to count: older than `after_s` and than the intervals of its source allow."""
        return self.age_s(now_s) > max(after_s, INTERVALS * self.every_s)


class Latest:
    """The latest observation of each source, by the kind of its view."""

    def __init__(self, observed: Iterable[Observed[View]] = ()) -> None:
        self._kinds: defaultdict[type, dict[str, Observed[Any]]] = defaultdict(dict)
        for one in observed:
            self.put(source(one.view), one)

    def put(self, place: tuple[type[View], str], observed: Observed[View]) -> None:
        """Replace the observation of a source."""
        kind, name = place
        self._kinds[kind][name] = observed

    def of(self, kind: type[Kind]) -> Mapping[str, Observed[Kind]]:
        """By the name of the source."""
        return self._kinds[kind]


class Known(Immutable, kw_only=True):
    """The health of an observed thing, with its age taken into account."""

    health: Health
    reason: str
    age_s: float | None


def source(view: View) -> tuple[type[View], str]:
    """The source of a view: its kind, and the name of the node, load balancer or address."""
    kind = type(view)
    return kind, getattr(view, _NAMED_BY[kind]) if kind in _NAMED_BY else ""


def unanswered(view: View) -> bool:
    """The read gave no result, neither good nor bad."""
    match view:
        case MemberView():
            return view.asked and view.itself.health is Health.UNKNOWN
        case SpareView():
            return view.itself.health is Health.UNKNOWN
        case HealthView() | BalancerView() | HostView() | LeaseView():
            return view.health is Health.UNKNOWN
        case _:
            return False


def known(observed: Observed[View] | None, health: Health, reason: str, now_s: float, stale_after_s: float) -> Known:
    """The health that was seen while it is fresh; UNKNOWN with the reason when it is old or was never seen."""
    if observed is None:
        return Known(health=Health.UNKNOWN, reason=NOT_LOOKED_AT, age_s=None)
    age_s = observed.age_s(now_s)
    if observed.stale(now_s, stale_after_s):
        return Known(health=Health.UNKNOWN, reason=f"last seen {age_s:.0f} s ago", age_s=age_s)
    return Known(health=health, reason=reason, age_s=age_s)


def node_at(layout: Layout, address: str, role: str) -> NodeLine | None:
    """The one node of a role at an address; None where there is none, or it could be several."""
    return Nodes(layout.role(role)).at(address)
