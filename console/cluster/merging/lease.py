"""The data shared by all consoles in the replica set, from its latest read."""

from msgspec.structs import replace

from console.cluster.base.immutable import Immutable
from console.cluster.observed import Observed, judge_health
from console.cluster.snapshot import Approval, Bar, Health, Hold, Lease, SetChange
from console.cluster.views import LeaseView


class SharedState(Immutable, kw_only=True):
    """The lease, why it cannot be read, holds, barred members, approvals and the latest change of the set."""

    lease: Lease | None = None
    expired_lease: Lease | None = None
    reason: str = ""
    holds: tuple[Hold, ...] = ()
    election_bars: tuple[Bar, ...] = ()
    approvals: tuple[Approval, ...] = ()
    last_set_change: SetChange | None = None


def merge_shared_state(observed: Observed[LeaseView] | None, now_s: float, stale_after_s: float) -> SharedState:
    """An expired lease counts as free; holds stay known while they cannot be read, because they do not expire."""
    if observed is None:
        return SharedState()
    view, age_s = observed.view, observed.age_s(now_s)
    aged = judge_health(observed, view.health, view.reason, now_s, stale_after_s)
    lease, change = view.lease, view.set_change
    if lease is not None:
        lease = replace(lease, left_s=lease.left_s - age_s)
    return SharedState(
        lease=lease if lease and lease.left_s > 0 and aged.health is Health.UP else None,
        reason="" if aged.health is Health.UP else aged.reason,
        expired_lease=view.expired,
        holds=view.holds,
        election_bars=view.bars,
        approvals=view.approvals,
        last_set_change=change and replace(change, ago_s=change.ago_s + age_s),
    )
