"""The highest load of the last minutes, without comparing all samples each time."""

from collections import deque
from collections.abc import Iterable

from console.cluster.snapshot import Load, ServerLoad

ServerReading = tuple[str, float | None, int | None]
"""The name of an application server, its requests per second, and its sessions."""


class SlidingMaximum:
    """The maximum of the values in a sliding window of time."""

    __slots__ = ("_candidates",)

    def __init__(self) -> None:
        self._candidates: deque[tuple[float, float]] = deque()
        """Each value that is higher than all later ones: one of them is the highest when older ones are dropped."""

    def add(self, at_s: float, value: float | None) -> None:
        """Add the newest value; None is no value."""
        if value is None:
            return
        while self._candidates and self._candidates[-1][1] <= value:
            self._candidates.pop()
        self._candidates.append((at_s, value))

    def find_max(self, since_s: float) -> float | None:
        """Return the highest value since then, and forget the older ones; None if there is none."""
        while self._candidates and self._candidates[0][0] < since_s:
            self._candidates.popleft()
        return self._candidates[0][1] if self._candidates else None


class _ServerPeaks:
    """The peaks of one application server."""

    __slots__ = ("requests", "seen_s", "sessions")

    def __init__(self) -> None:
        self.requests = SlidingMaximum()
        self.sessions = SlidingMaximum()
        self.seen_s = 0.0
        """When it was last in a sample."""


class PeakTracker:
    """The peaks of the whole cluster, and of each application server."""

    def __init__(self) -> None:
        self._requests = SlidingMaximum()
        self._sessions = SlidingMaximum()
        self._servers: dict[str, _ServerPeaks] = {}

    def add(self, at_s: float, rate: float | None, sessions: int | None, servers: Iterable[ServerReading]) -> None:
        """Add the newest sample: of the whole cluster, and of each server."""
        self._requests.add(at_s, rate)
        self._sessions.add(at_s, sessions)
        for name, server_rate, server_sessions in servers:
            server = self._servers.get(name) or self._servers.setdefault(name, _ServerPeaks())
            server.seen_s = at_s
            server.requests.add(at_s, server_rate)
            server.sessions.add(at_s, server_sessions)

    def compute_load(self, since_s: float, window_s: float) -> Load:
        """The peaks of all samples since then."""
        self._servers = {name: peaks for name, peaks in self._servers.items() if peaks.seen_s >= since_s}
        return Load(
            window_s=window_s,
            peak_requests_per_s=self._requests.find_max(since_s),
            peak_sessions=_to_int(self._sessions.find_max(since_s)),
            servers=tuple(
                ServerLoad(
                    server=name,
                    peak_requests_per_s=peaks.requests.find_max(since_s),
                    peak_sessions=_to_int(peaks.sessions.find_max(since_s)),
                )
                for name, peaks in self._servers.items()
            ),
        )


def _to_int(number: float | None) -> int | None:
    return None if number is None else int(number)
