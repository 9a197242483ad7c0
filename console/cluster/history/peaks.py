"""The highest load of the last minutes, without comparing all samples each time."""

from collections import deque
from collections.abc import Iterable

from console.cluster.snapshot import Load, ServerLoad

Loaded = tuple[str, float | None, int | None]
"""The name of an application server, its requests per second, and its sessions."""


class Peak:
    """The highest of some values with their times."""

    __slots__ = ("_falling",)

    def __init__(self) -> None:
        self._falling: deque[tuple[float, float]] = deque()
        """Each value that is higher than all later ones: one of them is the highest when older ones are dropped."""

    def add(self, at_s: float, value: float | None) -> None:
        """Add the newest value; None is no value."""
        if value is None:
            return
        while self._falling and self._falling[-1][1] <= value:
            self._falling.pop()
        self._falling.append((at_s, value))

    def highest(self, since_s: float) -> float | None:
        """The highest value since then, and forget the older ones; None if there is none."""
        while self._falling and self._falling[0][0] < since_s:
            self._falling.popleft()
        return self._falling[0][1] if self._falling else None


class _Server:
    """The peaks of one application server."""

    __slots__ = ("requests", "seen_s", "sessions")

    def __init__(self) -> None:
        self.requests = Peak()
        self.sessions = Peak()
        self.seen_s = 0.0
        """When it was last in a sample."""


class Peaks:
    """The peaks of the whole cluster, and of each application server."""

    def __init__(self) -> None:
        self._requests = Peak()
        self._sessions = Peak()
        self._servers: dict[str, _Server] = {}

    def add(self, at_s: float, requests_s: float | None, sessions: int | None, servers: Iterable[Loaded]) -> None:
        """Add the newest sample: of the whole cluster, and of each server."""
        self._requests.add(at_s, requests_s)
        self._sessions.add(at_s, sessions)
        for name, its_requests_s, its_sessions in servers:
            server = self._servers.get(name) or self._servers.setdefault(name, _Server())
            server.seen_s = at_s
            server.requests.add(at_s, its_requests_s)
            server.sessions.add(at_s, its_sessions)

    def load(self, since_s: float, over_s: float) -> Load:
        """The peaks of all samples since then."""
        self._servers = {name: peaks for name, peaks in self._servers.items() if peaks.seen_s >= since_s}
        return Load(
            over_s=over_s,
            peak_requests_s=self._requests.highest(since_s),
            peak_sessions=_whole(self._sessions.highest(since_s)),
            servers=tuple(
                ServerLoad(
                    server=name,
                    peak_requests_s=peaks.requests.highest(since_s),
                    peak_sessions=_whole(peaks.sessions.highest(since_s)),
                )
                for name, peaks in self._servers.items()
            ),
        )


def _whole(number: float | None) -> int | None:
    return None if number is None else int(number)
