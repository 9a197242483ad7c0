"""Evidence of the past: when requests failed, and what the members remember. Times are by this machine's clock."""

from datetime import datetime

from msgspec import field

from console.base.values.immutable import Immutable
from console.cluster.snapshot.outcomes import Traffic


class FailurePeriod(Immutable, kw_only=True):
    """When one probe or counter showed failed requests. Each end is known to lie between two readings."""

    start_bounds: tuple[datetime, datetime] = field(name="start")
    end_bounds: tuple[datetime, datetime] | None = field(default=None, name="end")
    has_observed_request_failures: bool = field(default=True, name="is_measured")
    """Whether requests were seen to fail; False if the period shows only that a load balancer was down."""
    totals: tuple[Traffic, Traffic] | None = None
    """What clients had got before it, and after its last failure; only from counters."""


class PastElection(Immutable, kw_only=True):
    """An election that was won. Members are given by their addresses in the configuration."""

    term: int
    writes_stopped_at: datetime = field(name="stopped_at")
    """The time of the last write before the election."""
    writes_resumed_at: datetime = field(name="resumed_at")
    winner: str = ""
    """The member that was elected; empty if no member remembers it."""
    voters: tuple[str, ...] = ()
    """The other members that are known to have taken part."""
    is_handover: bool | None = None
    """Whether the former Primary stepped down in good order; None if unknown."""


class MemberHistory(Immutable, kw_only=True):
    """The latest start and the latest absence of a member; each time is None if unknown."""

    address: str
    started_at: datetime | None = None
    reconnected_at: datetime | None = field(name="returned_at", default=None)
    """When the other members reached it again."""
    contact_lost_at: datetime | None = field(name="lost_at", default=None)
    """The time of its last heartbeat, if it is down."""


class ReplicaSetHistory(Immutable, kw_only=True):
    """What the members of a replica set remember."""

    elections: tuple[PastElection, ...] = ()
    """The elections that were won, the oldest first."""
    members: tuple[MemberHistory, ...] = ()
    incomplete_reason: str = field(default="", name="problem")
    """Why elections may be missing."""


class AutomaticRestart(Immutable, kw_only=True):
    """The latest time that a service manager started a service again after it had exited."""

    count: int
    """The number of such restarts since the service was last started by hand."""
    exited_at: datetime
    started_at: datetime
