"""Remembers when each member came back after a restart or a silence."""

from msgspec.structs import replace

from console.cluster.snapshot import Health
from console.cluster.views import MemberView


class Returns:
    """A member that was paused does not know that, and reports that it has seen its peers all the time."""

    def __init__(self) -> None:
        self._processes: dict[str, str | None] = {}
        """By address, the process that answered the latest read; None if none did."""
        self._returned_s: dict[str, float] = {}

    def limit_uptimes(self, view: MemberView, at_s: float) -> MemberView:
        """The view at a second of the monotonic clock, with no peer seen for longer than the member is back."""
        if not view.asked:
            return view
        process = view.itself.process_id if view.itself.health is Health.UP else None
        if self._processes.setdefault(view.address, process) != process:
            self._processes[view.address], self._returned_s[view.address] = process, at_s
        if view.address not in self._returned_s:
            return view
        back_s = at_s - self._returned_s[view.address]
        peers = (replace(peer, up_s=min(peer.up_s, back_s)) if peer.up_s else peer for peer in view.peers)
        return replace(view, peers=tuple(peers))
