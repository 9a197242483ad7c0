"""The sources that a watch polls, and the view that reports a failed plugin."""

import asyncio
import random
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress

from msgspec.structs import replace

from console.cluster.base.reason import describe_timeout
from console.cluster.layout import Layout
from console.cluster.snapshot import Health, ServiceState, SpareMember
from console.cluster.views import BalancerView, HealthView, HostView, LeaseView, ServiceView, SizeView, SpareView, View
from console.ports.capabilities import with_refusals
from console.ports.config.clusterfile import WatchTable
from console.ports.instances import PluginInstances
from console.ports.interface import ResultTypeError
from console.ports.prober import Prober
from console.ports.protocols import (
    BalancerPort,
    HealthCheck,
    HostFacts,
    KeepsLease,
    LeaseStore,
    LooksAtConfiguration,
    LooksAtSpares,
    ServicePort,
    Shells,
    SizePort,
)
from console.ports.secrets import describe_error, hide_secrets
from console.ports.watch.pace import Pace

BACKOFF_FACTOR, BACKGROUND_BACKOFF_FACTOR = 2.0, 3.0
"""While the state of a source does not change, it is read this many times less often."""
HEALTH_BACKOFF_FACTOR = 2.5
"""The same for the health check of a server that passes the check of a load balancer."""
MAX_CHECKS_PER_S = 50.0
"""Each health check takes up to 1 ms of CPU time."""
CONFIG_INTERVAL_S = 30.0
"""How often it is checked whether the configuration of a load balancer can be written."""
MIN_SPARE_INTERVAL_S, MAX_SPARE_INTERVAL_S = 2.0, 30.0
"""How often a spare member is read: within FRESH_S while a plan may rely on it."""

BACKGROUND_DELAY_S = 5.0
"""Without a request: logins to hosts need more CPU time than everything else, and would delay the other tiers."""
READ_TIMEOUT_S = 30.0
"""A read that takes longer is cancelled; plugins have their own, shorter deadlines."""


class Source:
    """One polled source: at an interval with jitter, and at once on request."""

    def __init__(
        self,
        read: Callable[[], Awaitable[View]],
        on_error: Callable[[str], View],
        pace: Pace,
        *,
        background: bool = False,
        node: str = "",
        server: str = "",
    ) -> None:
        self.pace = pace
        self.background = background
        """Neither a preflight nor a proof waits for it, and it is first read after BACKGROUND_DELAY_S."""
        self.node = node
        """The node of a service, a size or a spare, which are waited for only while an action changes that node."""
        self.server = server
        """The application server of a health check."""
        self.last_read_s = float("-inf")
        """When the latest finished read began, by the monotonic clock."""
        self._read = read
        self._on_error = on_error
        self._requested = False
        self._woken = asyncio.Event()

    def request_read(self) -> None:
        """Read again as soon as the present read, if any, has ended."""
        self._requested = True
        self._woken.set()

    def reschedule(self) -> None:
        """Apply the current interval, which may be shorter than when the wait began."""
        self._woken.set()

    async def poll(self, interval_s: Callable[["Source"], float]) -> AsyncIterator[tuple[View, float]]:
        """Yield each view with the time at which its read began; a failed plugin is reported as a view."""
        delay_s = min(BACKGROUND_DELAY_S, self.pace.min_interval_s) if self.background else 0.0
        if self.node:
            delay_s = random.uniform(delay_s, self.pace.min_interval_s)  # not every host at the same time
        if delay_s:
            await self._wait(lambda: delay_s)
        while True:
            start_s = time.monotonic()
            self._requested = False
            try:
                async with asyncio.timeout(READ_TIMEOUT_S):
                    view = await self._read()
                    if self.last_read_s < 0 and getattr(view, "health", None) is Health.UNKNOWN:
                        view = await self._read()  # at the start, this machine may be the cause of a missed deadline
            except TimeoutError:
                view = self._on_error(describe_timeout(READ_TIMEOUT_S))
            except ResultTypeError as mismatch:
                view = self._on_error(str(mismatch))
            except Exception as error:  # noqa: BLE001 - a plugin may raise anything; it must not end the watch
                view = self._on_error(f"its plugin failed: {describe_error(error)}")
            if (reason := getattr(view, "reason", "")) and (hidden := hide_secrets(reason)) != reason:
                view = replace(view, reason=hidden)  # it may quote an answer
            self.last_read_s = start_s
            yield view, start_s
            await self._wait(lambda: interval_s(self))

    async def _wait(self, interval_s: Callable[[], float]) -> None:
        """Wait until about the interval has passed, or until a read is requested."""
        since_s, jitter = time.monotonic(), random.uniform(0.9, 1.1)
        while not self._requested and (left_s := since_s + interval_s() * jitter - time.monotonic()) > 0:
            self._woken.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(left_s):
                    await self._woken.wait()


def make_sources(
    plugins: PluginInstances, layout: Layout, intervals: WatchTable, *, read_only: bool = False
) -> list[Source]:
    """Every source that the cluster file gives; with `read_only`, without those that only a change needs."""
    sources: list[Source] = []
    checks = [(node, check) for node in layout.role("app") if (check := plugins.get_health_check(node.name))]
    min_s = len(checks) / MAX_CHECKS_PER_S
    range_s = max(intervals.health_s, min_s), max(intervals.health_s * HEALTH_BACKOFF_FACTOR, min_s)
    sources += [_poll_health(check, node.name, node.address, node.check_port, Pace(*range_s)) for node, check in checks]
    sources += [
        _poll_balancer(name, port, port.look, intervals.balancers_s) for name, port in plugins.balancers.items()
    ]
    if not read_only:  # after the load balancers, so that a complete read ends with the more complete view
        sources += [
            _poll_balancer(name, port, port.look_at_configuration, CONFIG_INTERVAL_S, background=True)
            for name, port in plugins.balancers.items()
            if isinstance(port, LooksAtConfiguration)
        ]
    if isinstance(plugins.replica_set, LooksAtSpares):
        sources += [
            _poll_spare(plugins.replica_set, name, intervals.balancers_s) for name in plugins.replica_set.spares
        ]
    if plugins.host_facts and plugins.shells:
        for name, host in plugins.hosts.items():
            sources.append(_poll_host(plugins.host_facts, plugins.shells, name, host, intervals.hosts_s))
    sources += [_poll_service(port, node, intervals.services_s) for node, port in plugins.services.items()]
    sources += [_poll_size(port, node, intervals.services_s) for node, port in plugins.sizes.items()]
    if isinstance(plugins.replica_set, KeepsLease):
        sources.append(_poll_lease(plugins.replica_set.lease, intervals.lease_s))
    return sources


def make_probe_source(prober: Prober, interval_s: float, has_counters: Callable[[], bool]) -> Source:
    """The source of a probe; `has_counters` returns whether the load balancers count failed answers."""
    return Source(
        lambda: prober.measure(counted=has_counters()),
        lambda reason: replace(prober.empty_result, reason=reason),
        Pace(interval_s, interval_s),
        background=True,
    )


def _poll_health(check: HealthCheck, name: str, address: str, port: int | None, pace: Pace) -> Source:
    def on_error(reason: str) -> HealthView:
        return HealthView(server=name, health=Health.UNKNOWN, reason=reason)

    return Source(lambda: check.look(name, address, port), on_error, pace, server=name)


def _poll_balancer(
    name: str,
    port: BalancerPort,
    read: Callable[[], Awaitable[BalancerView]],
    interval_s: float,
    *,
    background: bool = False,
) -> Source:
    def on_error(reason: str) -> BalancerView:
        return BalancerView(balancer=name, health=Health.UNKNOWN, reason=reason)

    async def read_view() -> BalancerView:
        return with_refusals(port, await read())

    return Source(read_view, on_error, Pace(interval_s, interval_s * BACKOFF_FACTOR), background=background)


def _poll_spare(port: LooksAtSpares, name: str, min_s: float) -> Source:
    def on_error(reason: str) -> SpareView:
        return SpareView(itself=SpareMember(name=name, address="", health=Health.UNKNOWN, reason=reason))

    pace = Pace(
        max(MIN_SPARE_INTERVAL_S, min_s), max(MAX_SPARE_INTERVAL_S, min_s)
    )  # never for a command that reads the cluster once
    return Source(lambda: port.look_at_spare(name), on_error, pace, node=name)


def _poll_host(facts: HostFacts, shells: Shells, node: str, host: str, interval_s: float) -> Source:
    def on_error(reason: str) -> HostView:
        return HostView(node=node, health=Health.UNKNOWN, reason=reason)

    return Source(lambda: facts.look(node, shells.on(host)), on_error, _make_slow_pace(interval_s), background=True)


def _poll_service(port: ServicePort, node: str, interval_s: float) -> Source:
    def on_error(reason: str) -> ServiceView:
        return ServiceView(node=node, state=ServiceState.UNKNOWN, reason=reason)

    return Source(port.look, on_error, _make_slow_pace(interval_s), background=True, node=node)


def _poll_size(port: SizePort, node: str, interval_s: float) -> Source:
    def on_error(reason: str) -> SizeView:
        return SizeView(node=node, size=None, reason=reason)

    return Source(port.look, on_error, _make_slow_pace(interval_s), background=True, node=node)


def _poll_lease(store: LeaseStore, interval_s: float) -> Source:
    def on_error(reason: str) -> LeaseView:
        return LeaseView(health=Health.UNKNOWN, reason=reason)

    return Source(store.look, on_error, _make_slow_pace(interval_s), background=True)


def _make_slow_pace(interval_s: float) -> Pace:
    return Pace(interval_s, interval_s * BACKGROUND_BACKOFF_FACTOR)
