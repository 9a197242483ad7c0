"""Observations, and whether they are recent enough to count."""

from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import Any

from console.base.values.freshness import NOT_READ_YET_REASON
from console.base.values.identity_cache import cache_by_identity
from console.base.values.immutable import Immutable
from console.base.values.reason import Reason, ReasonCode, classify
from console.cluster.identity.nodes import NodeIndex
from console.cluster.layout import Layout, NodeLine
from console.cluster.snapshot import Health, Probe
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.snapshot.installation import Installation
from console.cluster.snapshot.questions import Inspection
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

STALE_AFTER_INTERVALS = 2.5
"""The number of intervals of its source for which an observation counts. One read may be late."""
ACCESS_DENIAL_CODES = (
    ReasonCode.HOST_KEY,
    ReasonCode.CERTIFICATE_EXPIRED,
    ReasonCode.LOGIN_REQUIRED,
    ReasonCode.LOGIN_REFUSED,
    ReasonCode.TOKEN_REFUSED,
    ReasonCode.MISSING_ROLE,
    ReasonCode.PERMISSION_DENIED,
    ReasonCode.HTTP_DENIED,
)


_SOURCE_NAME_FIELDS: dict[type[View], str] = {
    HealthView: "server",
    BalancerView: "balancer",
    MemberView: "address",
    HostView: "node",
    ServiceView: "node",
    SizeView: "node",
    SpareView: "name",
    Inspection: "request_key",
    Probe: "name",
    Installation: "node",
    FailoverStatus: "node",
}
"""For each kind of view, the field with the name of its source. The other kinds have only one source."""


class Observation[ViewT: View](Immutable):
    """A view, and the second of the monotonic clock at which it was seen."""

    view: ViewT
    at_s: float
    interval_s: float = 0.0
    """The longest interval at which its source is read."""

    def get_age_s(self, now_s: float) -> float:
        return max(0.0, now_s - self.at_s)

    def is_stale(self, now_s: float, after_s: float) -> bool:
        """Whether it is too old to count: older than `after_s` and than the intervals of its source allow."""
        return self.get_age_s(now_s) > max(after_s, STALE_AFTER_INTERVALS * self.interval_s)


class LatestObservations:
    """The latest observation of each source, by the kind of its view."""

    def __init__(self) -> None:
        self._by_kind: defaultdict[type, dict[str, Observation[Any]]] = defaultdict(dict)

    def put(self, key: tuple[type[View], str], observed: Observation[View]) -> None:
        kind, name = key
        self._by_kind[kind][name] = observed

    def merge_after_layout_change(self, other: LatestObservations, unchanged_nodes: Collection[str]) -> None:
        """Take over the observations of `other`, after the cluster file has changed.

        The present observations stay for the same source, and for unchanged nodes.
        """
        for kind in self._by_kind.keys() | other._by_kind.keys():
            own = self._by_kind[kind]
            new = other._by_kind[kind]
            is_of_node = _SOURCE_NAME_FIELDS.get(kind) == "node" or kind in (HealthView, SpareView)
            kept = own.keys() & (unchanged_nodes if is_of_node else new.keys())
            if kind is Installation:  # these never expire, and [application] may have changed
                kept.clear()
            self._by_kind[kind] = new | {name: own[name] for name in kept}

    def get_all[ViewT: View](self, kind: type[ViewT]) -> Mapping[str, Observation[ViewT]]:
        """The observations of one kind, by the name of their source."""
        return self._by_kind[kind]


class HealthWithAge(Immutable, kw_only=True):
    """An observed health, which is UNKNOWN if the observation is stale."""

    health: Health
    reason: Reason
    age_s: float | None


def get_source_key(view: View) -> tuple[type[View], str]:
    """The source of a view: its kind, and the name of the node, load balancer or address."""
    kind = type(view)
    return kind, getattr(view, _SOURCE_NAME_FIELDS[kind]) if kind in _SOURCE_NAME_FIELDS else ""


def is_unanswered(view: View) -> bool:
    """Whether the read gave no result, neither good nor bad."""
    match view:
        case MemberView():
            return view.asked and view.itself.health is Health.UNKNOWN
        case SpareView():
            return view.itself.health is Health.UNKNOWN
        case LeaseView() if view.is_read_only or view.reason.code is ReasonCode.MISSING_ROLE:
            return False
        case HealthView() | BalancerView() | HostView() | LeaseView():
            return view.health is Health.UNKNOWN
        case _:
            return False


def is_access_denied(view: View) -> bool:
    """Whether the read failed because one side rejected the other; a busy machine cannot be the cause."""
    part = view.itself if isinstance(view, MemberView | SpareView) else view
    return classify(getattr(part, "reason", "")).code in ACCESS_DENIAL_CODES


def assess_health(
    observed: Observation[View] | None, health: Health, reason: Reason, now_s: float, stale_after_s: float
) -> HealthWithAge:
    """The health that was seen while it is fresh; UNKNOWN with the reason when it is old or was never seen."""
    if observed is None:
        return HealthWithAge(health=Health.UNKNOWN, reason=NOT_READ_YET_REASON, age_s=None)
    age_s = observed.get_age_s(now_s)
    if observed.is_stale(now_s, stale_after_s):
        health = Health.UNKNOWN
        reason = Reason(f"last seen {age_s:.0f} s ago", ReasonCode.OUTDATED)
    return HealthWithAge(health=health, reason=reason, age_s=age_s)


def node_at(layout: Layout, address: str, role: str) -> NodeLine | None:
    """The one node of a role at an address; None where there is none, or it could be several."""
    return _index_role(layout.nodes, role).find_by_address(address)


@cache_by_identity
def _index_role(nodes: tuple[NodeLine, ...], role: str) -> NodeIndex:
    """Return the index of one role. A plugin asks it for each server of each backend, at each read."""
    return NodeIndex(node for node in nodes if role in node.roles)
