"""What needs attention now: nodes that are being changed, planned changes, and an operator at the console."""

import time
from collections.abc import Iterator
from contextlib import contextmanager

from console.cluster.snapshot import Health, PoolMember, Snapshot
from console.cluster.snapshot.questions import ExtraReads

PLANNING_IDLE_AFTER_S = 5.0
"""A plan on screen is reported with each snapshot. After this time without a report, it counts as closed."""
NEW_PLAN_S = 8.0
"""For this time a new plan may wait for its data. Later, the plan only stays open, and its data must stay fresh."""
IDLE_AFTER_S = 60.0
"""After this time without a change or a key, less is read and drawn."""


class ActivityTracker:
    """Tracks which nodes are being changed or have a plan on screen, and whether the console is idle."""

    def __init__(self) -> None:
        self._changes: list[tuple[str, ExtraReads]] = []
        self._planned_s: dict[tuple[str, ExtraReads], float] = {}
        """When a plan for each node, with these needs, was last made."""
        self._last_plan_s = float("-inf")
        self._new_plan_s = float("-inf")
        self._last_activity_s = time.monotonic()
        """When the cluster last changed or had a critical finding, or an operator last used the console."""
        self.are_requests_failing = False

    @property
    def is_change_running(self) -> bool:
        return bool(self._changes)

    @property
    def is_changing_or_planning(self) -> bool:
        """Whether any change is running or being planned."""
        return self.is_change_running or time.monotonic() - self._last_plan_s < PLANNING_IDLE_AFTER_S

    @property
    def has_only_open_plans(self) -> bool:
        """Whether plans are on screen, but none is new and no change is running."""
        is_new = time.monotonic() - self._new_plan_s < NEW_PLAN_S
        return self.is_changing_or_planning and not self.is_change_running and not is_new

    @property
    def is_idle(self) -> bool:
        return not self.is_changing_or_planning and time.monotonic() - self._last_activity_s >= IDLE_AFTER_S

    @property
    def targets(self) -> set[str]:
        """The nodes whose change is running or being planned."""
        return {node for node, _ in self._changes} | {node for node, _ in self._planned_s if self.is_planning(node)}

    def record_activity(self) -> None:
        """Note that the cluster has changed or has a critical finding, or that an operator uses the console."""
        self._last_activity_s = time.monotonic()

    def is_changing_node(self, node: str, needed: ExtraReads = ExtraReads.NONE) -> bool:
        return any(name == node and needed in extras for name, extras in self._changes)

    def is_planning(self, node: str, needed: ExtraReads = ExtraReads.NONE) -> bool:
        since_s = time.monotonic() - PLANNING_IDLE_AFTER_S
        open_plans = (plan for plan, made_s in self._planned_s.items() if made_s > since_s)
        return any(name == node and needed in extras for name, extras in open_plans)

    def record_planning(self, node: str, extras: ExtraReads) -> None:
        if not self.is_planning(node, extras):
            self._new_plan_s = time.monotonic()
        self._last_plan_s = time.monotonic()
        self._planned_s[node, extras] = self._last_plan_s

    @contextmanager
    def track_change(self, node: str, extras: ExtraReads) -> Iterator[None]:
        """Count a change of this node as running within this block."""
        self._changes.append((node, extras))
        try:
            yield
        finally:
            self._changes.remove((node, extras))


class BalancerCheckTracker:
    """Tracks the results of the load balancers' health checks for each application server."""

    def __init__(self) -> None:
        self._pools: dict[str, tuple[PoolMember, ...]] = {}
        self._spares: frozenset[str] = frozenset()

    def update(self, snapshot: Snapshot) -> Iterator[str]:
        """Keep the results of a snapshot; yield the servers whose results have changed."""
        before = self._pools
        self._pools = {server.name: server.entries for server in snapshot.app_servers}
        self._spares = frozenset(server.name for server in snapshot.spare_servers)
        pairs = ((name, before.get(name, pools), pools) for name, pools in self._pools.items())
        return (name for name, old, new in pairs if old is not new and _list_results(old) != _list_results(new))

    def is_checked_by_balancer(self, server: str) -> bool:
        """Whether a load balancer would notice a failure of this server, or it is a spare that no client uses."""
        results = _list_results(self._pools.get(server, ()))
        return server in self._spares or (Health.UP in results and Health.DOWN not in results)


def _list_results(pools: tuple[PoolMember, ...]) -> list[Health]:
    return [pool.check for pool in pools if not pool.is_assumed]
