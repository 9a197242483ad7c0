"""Reads the virtual addresses: a change of one load balancer depends on the hosts of all."""

import time
from collections.abc import Collection, Mapping
from functools import partial
from math import inf
from typing import Protocol, runtime_checkable

from console.cluster.snapshot.failover import FailoverStatus
from console.ports.protocols import FailoverPort
from console.watch.polling.attention import ActivityTracker
from console.watch.polling.pace import AdaptiveInterval
from console.watch.polling.source import PolledSource

ACTIVE_AND_IDLE_INTERVAL_FACTORS = 2.0, 5.0
"""Multiples of the load balancers' interval: after a change, and without one. Each read is a command on the host."""


@runtime_checkable
class _NoticesChanges(Protocol):
    @property
    def is_unchanged(self) -> bool:
        """Whether the plugin knows that a thorough read would find nothing new."""


class FailoverSources:
    """The sources for the virtual addresses, one for each host.

    They read thoroughly only while a change of one of these hosts runs or is planned.
    """

    def __init__(self, ports: Mapping[str, FailoverPort], interval_s: float, activity: ActivityTracker) -> None:
        self._ports = ports
        self._activity = activity
        self._requested: set[str] = set()
        self._thorough_read_s = dict.fromkeys(ports, -inf)
        self.complete_since_s = -inf
        """When the running check under the lease began. No thorough read from before that time is reused."""
        intervals_s = [interval_s * factor for factor in ACTIVE_AND_IDLE_INTERVAL_FACTORS]
        self.sources = [
            PolledSource(
                partial(self._read, node), FailoverStatus(node=node), AdaptiveInterval(*intervals_s), background=True
            )
            for node in ports
        ]

    @property
    def is_any_node_being_changed(self) -> bool:
        return any(map(self._activity.is_changing_node, self._ports))

    @property
    def is_needed_by_plan(self) -> bool:
        return self.is_any_node_being_changed or any(map(self._activity.is_planning, self._ports))

    def request_full_reads(self, nodes: Collection[str]) -> list[PolledSource]:
        """Return the sources that plans for these nodes need, and make their next read a thorough one."""
        if self._ports.keys().isdisjoint(nodes):
            return []
        self._requested = set(self._ports)
        return self.sources

    async def _read(self, node: str) -> FailoverStatus:
        port = self._ports[node]
        is_unchanged = isinstance(port, _NoticesChanges) and port.is_unchanged
        may_keep = is_unchanged and self._thorough_read_s[node] >= self.complete_since_s
        thorough = (node in self._requested or self.is_needed_by_plan) and not may_keep
        if thorough:
            self._thorough_read_s[node] = time.monotonic()
        self._requested.discard(node)
        return await port.look(thorough=thorough)
