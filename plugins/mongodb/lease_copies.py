"""How many members must store the lease while an arbiter stands in for a member with data.

A majority write would then wait until that member is back, so no run could stop, patch and start it. The remaining
members with data acknowledge instead. This needs a Primary that reaches a majority of the votes, and a member that this
console does not see working either: one that is only cut off from the Primary could be elected.
"""

from collections.abc import Iterable

from console import api

MAX_LAG_S = 3.0
"""The greatest lag of a member that counts as a copy.

A member that is further behind, as after a long stop, would not acknowledge within the time limit of a call.
"""
COPYING_STATES = (api.MemberState.PRIMARY, api.MemberState.SECONDARY)


def count_remaining_copies(primary: api.MemberView, views: Iterable[api.MemberView]) -> int | None:
    """Return how many members must acknowledge instead of a majority; None if a majority can, or must."""
    voters = [config for config in primary.config if config.votes]
    peers = {peer.address: peer for peer in primary.peers}
    own_reports = {view.itself.address or view.address: view.itself for view in views}
    majority = len(voters) // 2 + 1
    reached = [config for config in voters if config.address in peers and peers[config.address].health is api.Health.UP]
    if len(reached) < majority or not any(config.arbiter for config in reached):
        return None
    with_data = [config.address for config in voters if not config.arbiter]
    copies = sum(not _is_absent(peers.get(address), own_reports.get(address)) for address in with_data)
    return max(1, copies) if copies < min(majority, len(with_data)) else None


def _is_absent(seen: api.PeerView | None, itself: api.Member | None) -> bool:
    """Whether a member cannot store a write now, by what the Primary sees and what it reports to this console."""
    if itself and itself.health is api.Health.DOWN:
        return True
    if seen is None:
        return False
    if seen.health is api.Health.UP and seen.state in COPYING_STATES:
        return (seen.lag_s or 0.0) > MAX_LAG_S
    return not (itself and itself.health is api.Health.UP and itself.state in COPYING_STATES)
