"""Whether the application servers in service have room for the peak of the last minutes.

A load balancer limits the sessions of a server in each backend separately, so each of its backends is compared alone:
the limits on a standby, or in another backend, give the clients of this one no room.

Example: three servers allow 4 sessions each, and the peak is 6. That fills 50% of a limit. With one server lost it
fills 75%, and with two 150%, so only one can be lost.
"""

from collections.abc import Iterator, Mapping, Sequence

from msgspec import field

from console.base.values.immutable import Immutable
from console.cluster.routing.serving import (
    BackendKey,
    ServerEntry,
    group_by_backend,
    is_serving,
    list_standby_backups,
)
from console.cluster.snapshot import AppServer, Snapshot


class PeakLoad(Immutable, kw_only=True, tag="Burden"):
    """The load of the busiest server at the peak of the last minutes."""

    server: str = ""
    traffic_share: float = field(name="share", default=0.0)
    """Its share of the traffic by weight, in the pool where that share is largest."""
    requests_per_s: float | None = field(name="requests_s", default=None)
    """The requests that it would get; None while no peak is known."""
    session_limit_usage: float | None = field(name="of_limit", default=None)
    """The highest ratio of a server's sessions to its session limit; None without a limit or a peak."""
    sessions: int | None = None
    """The peak of the backend that has this ratio."""
    tolerated_losses: int | None = None
    """How many servers may be lost before the peak exceeds a limit; None if their limits do not decide that."""
    ratio_to_observed_peak: float | None = field(name="of_seen", default=None)
    """Its requests, as a fraction of the highest load seen on one server."""

    @property
    def is_overloaded(self) -> bool:
        """Whether a server would get more sessions than its limit, so that the rest would queue."""
        return self.session_limit_usage is not None and self.session_limit_usage > 1.0


class _BackendDemand(Immutable, kw_only=True):
    """The peak of one backend, and the servers that get it. At least one of them has a limit."""

    sessions: int
    weights: tuple[int, ...]
    """The weights of all these servers, the largest first."""
    limits: frozenset[tuple[int, int]]
    """The weight and the limit of each server that has a limit."""

    @property
    def limit_usage(self) -> float:
        total = sum(self.weights)
        return max(self.sessions * weight / (total * limit) for weight, limit in self.limits)

    @property
    def tolerated_losses(self) -> int | None:
        """How many servers may be lost before the peak exceeds a limit; None if the last one could carry it alone."""
        counts = (self._count_losses_until_full(weight, limit) for weight, limit in self.limits)
        return min((count for count in counts if count is not None), default=None)

    def _count_losses_until_full(self, weight: int, limit: int) -> int | None:
        """Return how many others may be lost before one server exceeds its limit; None if it never would.

        Its share grows fastest if the others are lost in the order of their weights.
        """
        if self.sessions <= limit:
            return None
        others = list(self.weights)
        others.remove(weight)
        left = sum(self.weights)
        for count, lost in enumerate(others):
            left -= lost
            if self.sessions * weight > limit * left:
                return count
        return 0


def estimate_peak_load(snapshot: Snapshot) -> PeakLoad:
    """The load of the busiest server at the peak, with the servers in service in this snapshot."""
    load = snapshot.load
    shares = _compute_shares(snapshot)
    if not shares:
        return PeakLoad()
    busiest = max(shares, key=lambda name: shares[name])
    share = shares[busiest]
    peak = load.peak_requests_per_s
    server_peak = load.max_server_requests_per_s
    fullest = max(_find_demands(snapshot).values(), key=lambda demand: demand.limit_usage, default=None)
    return PeakLoad(
        server=busiest,
        traffic_share=share,
        requests_per_s=None if peak is None else peak * share,
        session_limit_usage=fullest.limit_usage if fullest else None,
        sessions=fullest.sessions if fullest else None,
        tolerated_losses=count_losses_within_limits(snapshot),
        ratio_to_observed_peak=peak * share / server_peak if peak is not None and server_peak else None,
    )


def count_losses_within_limits(snapshot: Snapshot) -> int | None:
    """How many servers may be lost, whichever they are, before the peak exceeds a limit; None if no loss does that."""
    counts = (demand.tolerated_losses for demand in _find_demands(snapshot).values())
    return min((count for count in counts if count is not None), default=None)


def limit_by_load(spare_count: int, losses_within_limits: int | None) -> int:
    """Return the number of spare servers, reduced to the losses after which the others have room for the peak."""
    return spare_count if losses_within_limits is None else min(spare_count, losses_within_limits)


def risks_overload(before: Snapshot, after: Snapshot) -> bool:
    """Whether a change adds load to a server, in a backend whose peak then does not fit, at once or after one loss."""
    earlier = _find_demands(before)
    return any(
        demand.tolerated_losses == 0 and (key not in earlier or demand.limit_usage > earlier[key].limit_usage)
        for key, demand in _find_demands(after).items()
    )


def estimate_server_sessions(snapshot: Snapshot, name: str, *, after_loss: bool = False) -> float | None:
    """The sessions of one server at the peak, from all its backends; None if they are not counted.

    With `after_loss`, each backend has lost the other server of most weight.
    """
    peaks = _find_peaks(snapshot)
    parts = []
    for key, entries in group_by_backend(snapshot).items():
        active = _list_active(snapshot, key, entries)
        own = sum(entry.weight for server, entry in active if server.name == name)
        others = sorted(entry.weight for server, entry in active if server.name != name)
        if own and key in peaks:
            parts.append(peaks[key] * own / (own + sum(others[:-1] if after_loss else others)))
    return sum(parts) if parts else None


def _find_peaks(snapshot: Snapshot) -> Mapping[BackendKey, int]:
    return {(load.balancer, load.backend): load.peak_sessions for load in snapshot.load.backends}


def _find_demands(snapshot: Snapshot) -> dict[BackendKey, _BackendDemand]:
    """Return the demand of each backend that has a known peak and a limit."""
    demands = {}
    for key, sessions, servers in _list_weights_and_limits(snapshot):
        if limits := frozenset((weight, limit) for weight, limit in servers if limit):
            weights = tuple(sorted((weight for weight, _ in servers), reverse=True))
            demands[key] = _BackendDemand(sessions=sessions, weights=weights, limits=limits)
    return demands


def _list_weights_and_limits(snapshot: Snapshot) -> Iterator[tuple[BackendKey, int, list[tuple[int, int | None]]]]:
    """Yield each backend with its peak, and the weight and the limit of each of its active servers.

    A recorded peak is that of all backends together, so it is compared with the sum of a server's limits.
    """
    load = snapshot.load
    peaks = _find_peaks(snapshot)
    for key, entries in group_by_backend(snapshot).items():
        if not any(entry.limit for _, entry in entries):
            continue
        active = _list_active(snapshot, key, entries)
        if key in peaks:
            yield key, peaks[key], [(entry.weight, entry.limit) for _, entry in active]
        elif not peaks and load.window_s and load.peak_sessions is not None:
            yield key, load.peak_sessions, [(entry.weight, sum_session_limits(server)) for server, entry in active]


def _compute_shares(snapshot: Snapshot) -> dict[str, float]:
    """Each serving server's share of the traffic, in the pool where that share is largest."""
    # All traffic may come through one load balancer to one backend, so the largest share decides.
    shares: dict[str, float] = {}
    for key, entries in group_by_backend(snapshot).items():
        serving = _list_active(snapshot, key, entries)
        weight = sum(entry.weight for _, entry in serving)
        for server, entry in serving:
            shares[server.name] = max(shares.get(server.name, 0.0), entry.weight / weight)
    return shares


def _list_active(snapshot: Snapshot, key: BackendKey, entries: Sequence[ServerEntry]) -> list[ServerEntry]:
    """The servers that get traffic: the regular ones, or the backup when none of them is usable."""
    return [entry for entry in entries if is_serving(*entry)] or list_standby_backups(snapshot, key, entries)


def sum_session_limits(server: AppServer) -> int | None:
    """Return the sum of a server's session limits in all pools, or None if any entry has no limit."""
    limits = [entry.limit for entry in server.entries if entry.known]
    return sum(limit for limit in limits if limit) if limits and all(limits) else None
