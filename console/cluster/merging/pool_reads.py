"""The entries of pools from one read to the next: there may be thousands, and few of them change."""

from msgspec.structs import replace

from console.base.values.text import sanitize
from console.cluster.availability.failure_periods import FailurePeriodTracker
from console.cluster.history.late_requests import LateRequestTracker
from console.cluster.history.rates import RATE_FIELD_DEFAULTS, RateTracker
from console.cluster.snapshot import Health, PoolMember
from console.cluster.views import BalancerView

MAX_SERVERS_METERED_PER_S = 100
"""How many entries of one load balancer have their counters evaluated per second.

In larger ones, the rates are older.
"""


class PoolReadMerger:
    """Keeps unchanged entries, and adds rates to the others."""

    def __init__(self, periods: FailurePeriodTracker) -> None:
        self._periods = periods
        self._rates = RateTracker(self._periods)
        self._late_requests = LateRequestTracker()
        self._metered_at_s: dict[str, float] = {}
        """When the counters of each load balancer were last evaluated."""

    def forget_counters(self) -> None:
        """Start all rates anew."""
        self._rates = RateTracker(self._periods)
        self._late_requests = LateRequestTracker()
        self._metered_at_s.clear()

    def merge(self, before: BalancerView | None, view: BalancerView, at_s: float) -> BalancerView:
        """The sanitized view with rates; unchanged entries are reused."""
        return self._late_requests.mark(view, self._add_rates(before, view, at_s), at_s)

    def _add_rates(self, before: BalancerView | None, view: BalancerView, at_s: float) -> BalancerView:
        if before is not None and self._can_skip_metering(before, view, at_s):
            servers = tuple(
                entry for entry in map(_reuse_entry, before.servers, view.servers, strict=True) if entry is not None
            )
            if len(servers) == len(view.servers):
                measured = self._rates.add_rates(view, at_s, with_servers=False)
                return replace(_sanitize_view(before, measured), servers=servers)
        self._metered_at_s[view.balancer] = at_s
        return self._rates.add_rates(_sanitize_view(before, view), at_s)

    def _can_skip_metering(self, before: BalancerView, view: BalancerView, at_s: float) -> bool:
        """Whether the counters of this process were evaluated a short time ago."""
        due_s = self._metered_at_s.get(view.balancer, 0.0) + len(view.servers) / MAX_SERVERS_METERED_PER_S
        same_process = before.health is view.health is Health.UP and before.process_id == view.process_id
        same_process = same_process and before.facts.worker_id == view.facts.worker_id
        # Which servers cause the faults of a backend must be known at once.
        faulty = any(backend.fault or backend.saturated for backend in before.facts.backends)
        return at_s < due_s and same_process and not faulty and len(before.servers) == len(view.servers)


def _sanitize_view(before: BalancerView | None, view: BalancerView) -> BalancerView:
    """Return the sanitized view. Backends that equal those of the read before are known to be safe."""
    if before is None or view.pools != before.pools:
        return sanitize(view)
    return replace(sanitize(replace(view, pools=())), pools=view.pools)


def _reuse_entry(before: PoolMember, entry: PoolMember) -> PoolMember | None:
    """The entry with its former rates; None if it is another server's."""
    if entry == before:
        return before
    if (entry.backend, entry.server) != (before.backend, before.server):
        return None
    return replace(sanitize(entry), **{name: getattr(before, name) for name in RATE_FIELD_DEFAULTS})
