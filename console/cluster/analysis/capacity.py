"""The load of each application server at the peak of the last minutes."""

from collections.abc import Sequence

from console.cluster.analysis.serving import Entry, Where, pools_known, serves, standby
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import AppServer, Snapshot


class Burden(Immutable, kw_only=True):
    """The load of the busiest server at the peak of the last minutes."""

    server: str = ""
    share: float = 0.0
    """Of all traffic; by weight, in the pool where it has most."""
    requests_s: float | None = None
    """None while no peak is known."""
    of_limit: float | None = None
    """Sessions against the load balancers' limit for one server, the tightest; None without limit or peak."""
    of_seen: float | None = None
    """Requests, as a part of the highest load seen on one server."""

    @property
    def too_much(self) -> bool:
        """More sessions than the load balancers' limit for one server: the rest would queue."""
        return self.of_limit is not None and self.of_limit > 1.0


def burden(snapshot: Snapshot) -> Burden:
    """The load of the busiest server at the peak, with the servers in service in this snapshot."""
    load, shares = snapshot.load, _shares(snapshot)
    if not shares:
        return Burden()
    busiest = max(shares, key=lambda name: shares[name])
    share = shares[busiest]
    peak, one = load.peak_requests_s, load.peak_of_one_s
    limits = {server.name: session_limit(server) for server in snapshot.app_servers}
    sessions = load.peak_sessions if load.over_s else None
    filled = [
        sessions * part / limit for name, part in shares.items() if sessions is not None and (limit := limits[name])
    ]
    return Burden(
        server=busiest,
        share=share,
        requests_s=None if peak is None else peak * share,
        of_limit=max(filled, default=None),
        of_seen=peak * share / one if peak is not None and one else None,
    )


def _shares(snapshot: Snapshot) -> dict[str, float]:
    """Each serving server's part of the traffic, in the pool where it has most."""
    # All traffic may come through one load balancer to one backend, so the largest share decides.
    shares: dict[str, float] = {}
    for where, entries in pools_known(snapshot).items():
        serving = _taking(snapshot, where, entries)
        weight = sum(entry.weight for _, entry in serving)
        for server, entry in serving:
            shares[server.name] = max(shares.get(server.name, 0.0), entry.weight / weight)
    return shares


def _taking(snapshot: Snapshot, where: Where, entries: Sequence[Entry]) -> list[Entry]:
    """The servers that get traffic: the regular ones, or the backup when none of them is usable."""
    return [entry for entry in entries if serves(*entry)] or standby(snapshot, where, entries)


def session_limit(server: AppServer) -> int | None:
    """Most sessions at once over all pools; None when any pool sets none."""
    limits = [pool.limit for pool in server.pools if pool.known]
    return sum(limit for limit in limits if limit) if limits and all(limits) else None
