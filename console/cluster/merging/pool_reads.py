"""The entries of pools from one read to the next: there may be thousands, and few of them change."""

from msgspec.structs import replace

from console.cluster.history.rates import Rates
from console.cluster.service.meter import UNMEASURED
from console.cluster.snapshot import Health, PoolMember
from console.cluster.text import cleaned
from console.cluster.views import BalancerView

COUNTED_PER_S = 100
"""Entries of one load balancer whose counters are evaluated per second; in larger ones, the rates are older."""


class PoolReads:
    """Keeps unchanged entries, and adds rates to the others."""

    def __init__(self) -> None:
        self._rates = Rates()
        self._counted_s: dict[str, float] = {}
        """When the counters of each load balancer were last evaluated."""

    def forget_counters(self) -> None:
        """Start all rates anew."""
        self._rates = Rates()
        self._counted_s.clear()

    def kept(self, before: BalancerView | None, view: BalancerView, at_s: float) -> BalancerView:
        """The view in safe text, with rates; an entry that equals the one before is that one."""
        if before is not None and self._may_wait(before, view, at_s):
            servers = tuple(entry for entry in map(_kept, before.servers, view.servers) if entry is not None)
            if len(servers) == len(view.servers):
                measured = self._rates.measure_routes(view, at_s)
                return replace(cleaned(replace(measured, servers=())), servers=servers)
        self._counted_s[view.balancer] = at_s
        return self._rates.rated(cleaned(view), at_s)

    def _may_wait(self, before: BalancerView, view: BalancerView, at_s: float) -> bool:
        """Whether the counters of this process were evaluated a short time ago."""
        due_s = self._counted_s.get(view.balancer, 0.0) + len(view.servers) / COUNTED_PER_S
        same = before.health is view.health is Health.UP and before.process_id == view.process_id
        # Which servers cause the faults of a backend must be known at once.
        faulty = any(backend.fault or backend.saturated for backend in before.facts.backends)
        return at_s < due_s and same and not faulty and len(before.servers) == len(view.servers)


def _kept(before: PoolMember, entry: PoolMember) -> PoolMember | None:
    """The entry with its former rates; None if it is another server's."""
    if entry == before:
        return before
    if (entry.backend, entry.server) != (before.backend, before.server):
        return None
    return replace(cleaned(entry), **{name: getattr(before, name) for name in UNMEASURED})
