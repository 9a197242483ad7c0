"""What needs attention now: nodes that are being changed, planned changes, and an operator at the console."""

import time
from collections.abc import Iterator
from contextlib import contextmanager

from console.cluster.snapshot import Health, PoolMember, Snapshot

PLANNED_S = 5.0
"""A plan on screen is made again with each new state; this long after the last time, it has been closed."""
RESTS_AFTER_S = 60.0
"""After this time without a change or a key, less is read and drawn."""


class Attention:
    """What running changes, plans on screen and the operator depend on."""

    def __init__(self) -> None:
        self._changed: list[str] = []
        self._planned_s: dict[str, float] = {}
        """When a plan for each node was last made."""
        self._latest_s = float("-inf")
        """When any plan was last made."""
        self._woken_s = time.monotonic()
        """When the cluster last changed or had a critical finding, or an operator last used the console."""

    @property
    def changes(self) -> bool:
        """Whether any change is running."""
        return bool(self._changed)

    @property
    def active(self) -> bool:
        """Whether any change is running or being planned."""
        return self.changes or time.monotonic() - self._latest_s < PLANNED_S

    @property
    def resting(self) -> bool:
        """Whether nothing needs attention."""
        return not self.active and time.monotonic() - self._woken_s >= RESTS_AFTER_S

    def wake(self) -> None:
        """Note that the cluster has changed or has a critical finding, or that an operator uses the console."""
        self._woken_s = time.monotonic()

    def changes_node(self, node: str) -> bool:
        """Whether a change of that node is running."""
        return node in self._changed

    def plans(self, node: str) -> bool:
        """Whether a change of that node is being planned."""
        return time.monotonic() - self._planned_s.get(node, float("-inf")) < PLANNED_S

    def plan(self, node: str) -> None:
        """Note that a change of that node was planned now."""
        self._latest_s = self._planned_s[node] = time.monotonic()

    @contextmanager
    def changing(self, node: str) -> Iterator[None]:
        """Within this block, a change of that node is running."""
        self._changed.append(node)
        try:
            yield
        finally:
            self._changed.remove(node)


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
