"""Reads the counters of the load balancers first of all, so that a command loads its other modules while they count.

Rates need two readings, about a second apart. This first one only begins that interval: it is no part of any snapshot.
"""

import asyncio
import time
from collections.abc import Mapping
from contextlib import suppress

from console.base.system.resolver import Resolver
from console.base.system.tasks import run_together
from console.base.values.immutable import Immutable
from console.cluster.snapshot import Health
from console.cluster.views import BalancerView
from console.config.clusterfile import ClusterFile
from console.ports.protocols import BalancerPort
from console.watch.instances.plugin_instances import PluginInstances, make_first_plugins

TIMEOUT_S = 1.0
"""A slower reading would take longer than the wait that it saves."""


class HeadStart(Immutable):
    """The plugins of a cluster, and what they have read before anything polls them."""

    plugins: PluginInstances
    views: tuple[BalancerView, ...]
    read_s: float
    """When the reads began, by the monotonic clock."""


async def take_head_start(file: ClusterFile) -> HeadStart:
    """Make the plugins: first those that the counters need, then the others. Raises ClusterFileError."""
    Resolver.install()
    first = await asyncio.to_thread(make_first_plugins, file)
    read_s = time.monotonic()
    try:
        views = await _read_counters(first.balancers)
        plugins = await asyncio.to_thread(PluginInstances.from_file, file, first)
    except BaseException:
        await first.close()
        raise
    return HeadStart(plugins, views, read_s)


async def _read_counters(balancers: Mapping[str, BalancerPort]) -> tuple[BalancerView, ...]:
    """Return nothing unless all answer in time: without one of them, the command has to wait anyway."""
    if all(getattr(port, "has_own_counters", False) for port in balancers.values()):
        with suppress(Exception):  # a plugin may raise anything, which its regular read reports
            async with asyncio.timeout(TIMEOUT_S):
                views = await run_together(*(port.look() for port in balancers.values()))
            if all(view.health is Health.UP for view in views):
                return tuple(views)
    return ()
