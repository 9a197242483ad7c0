"""How often something is read: less often while its state does not change."""

import time

from msgspec.structs import replace

from console.cluster.views import BalancerView, MemberView, View

RECENT_CHANGE_WINDOW_S = 15.0
"""For this time after a change, more changes are likely."""
USED_SHARE_OF_MAX_AGE = 0.7
"""The part of the allowed age that a pause may use. The rest is a margin for jitter and for a slower read."""


class AdaptiveInterval:
    """The interval of a repeated read, in seconds."""

    def __init__(self, min_interval_s: float, max_interval_s: float) -> None:
        self.min_interval_s = min_interval_s
        """The interval after a change."""
        self.max_interval_s = max(min_interval_s, max_interval_s)
        """The interval while nothing changes."""
        self._changed_s = time.monotonic()

    def record_change(self) -> None:
        """Use the shortest interval for a while."""
        self._changed_s = time.monotonic()

    @property
    def interval_s(self) -> float:
        """The time until the next read."""
        return (
            self.min_interval_s if time.monotonic() - self._changed_s < RECENT_CHANGE_WINDOW_S else self.max_interval_s
        )


def compute_fresh_interval_s(max_age_s: float, read_duration_s: float) -> float:
    """The longest pause between two reads with which no observation gets too old; negative if there is none.

    An age counts from the beginning of a read, and grows until the next read has ended.
    """
    return USED_SHARE_OF_MAX_AGE * (max_age_s - 2 * read_duration_s)


def strip_measurements(view: View) -> object:
    """A view without the numbers that change all the time, such as sessions and lag."""
    match view:
        case BalancerView():
            servers = [
                (s.backend, s.server, s.admin, s.check, s.weight, s.stopping, s.is_impaired) for s in view.servers
            ]
            return view.health, view.reason, view.process_id, view.writable, view.facts, servers
        case MemberView():
            return replace(view, itself=replace(view.itself, lag_s=None, progress=None))
        case _:
            return view
