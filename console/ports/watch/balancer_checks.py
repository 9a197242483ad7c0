"""The load balancers' health checks: a server that passes them needs its own health check less often."""

from collections.abc import Iterator

from console.cluster.snapshot import Health, PoolMember, Snapshot


class BalancerChecks:
    """The entries of each application server in the pools, in the latest snapshot."""

    def __init__(self) -> None:
        self._pools: dict[str, tuple[PoolMember, ...]] = {}
        self._unused: frozenset[str] = frozenset()

    def changed(self, snapshot: Snapshot) -> Iterator[str]:
        """Keep the results of a snapshot; yield the servers whose results have changed."""
        before, self._pools = self._pools, {server.name: server.pools for server in snapshot.app_servers}
        self._unused = frozenset(server.name for server in snapshot.spare_servers)
        changed = ((name, before.get(name, its), its) for name, its in self._pools.items())
        return (name for name, was, now in changed if was is not now and _results(was) != _results(now))

    def suffice(self, server: str) -> bool:
        """Whether a load balancer would notice a failure of this server, or it is a spare that no client uses."""
        results = _results(self._pools.get(server, ()))
        return server in self._unused or (Health.UP in results and Health.DOWN not in results)


def _results(pools: tuple[PoolMember, ...]) -> list[Health]:
    return [pool.check for pool in pools]
