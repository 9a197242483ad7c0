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
from console.ports.capabilities import offered
from console.ports.config.clusterfile import WatchTable
from console.ports.instances import PluginInstances
from console.ports.interface import WrongResult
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

CALM_TIMES, CALM_TIMES_BACKGROUND = 2.0, 3.0
"""While the state of a source does not change, it is read this many times less often."""
CHECKED_TIMES = 2.5
"""The same for the health check of a server that passes the check of a load balancer."""
CHECKS_PER_S = 50.0
"""Most health checks per second: each takes up to 1 ms of CPU time."""
CONFIGURATIONS_S = 30.0
"""How often it is checked whether the configuration of a load balancer can be written."""
SPARES_S, SPARES_CALM_S = 2.0, 30.0
"""How often a spare member is read: within FRESH_S while a plan may rely on it."""

BACKGROUND_AFTER_S = 5.0
"""Without a request: logins to hosts need more CPU time than everything else, and would delay the other tiers."""
LOOK_LIMIT_S = 30.0
"""A read that takes longer is cancelled; plugins have their own, shorter deadlines."""


class Source:
    """One polled source: at an interval with jitter, and at once on request."""

    def __init__(
        self,
        look: Callable[[], Awaitable[View]],
        broken: Callable[[str], View],
        pace: Pace,
        *,
        background: bool = False,
        node: str = "",
        server: str = "",
    ) -> None:
        self.pace = pace
        self.background = background
        """Neither a preflight nor a proof waits for it, and it is first read after BACKGROUND_AFTER_S."""
        self.node = node
        """The node of a service, a size or a spare, which are waited for only while an action changes that node."""
        self.server = server
        """The application server of a health check."""
        self.looked_at_s = float("-inf")
        """When the latest finished read began, by the monotonic clock."""
        self._look = look
        self._broken = broken
        self._asked = False
        self._woken = asyncio.Event()

    def ask(self) -> None:
        """Read again as soon as the present read, if any, has ended."""
        self._asked = True
        self._woken.set()

    def reconsider(self) -> None:
        """Wait no longer than the interval of now, which may be shorter than when the wait began."""
        self._woken.set()

    async def views(self, interval_s: Callable[["Source"], float]) -> AsyncIterator[tuple[View, float]]:
        """Yield each view with the time at which its read began; a failed plugin is reported as a view."""
        first_after_s = min(BACKGROUND_AFTER_S, self.pace.every_s) if self.background else 0.0
        if self.node:
            first_after_s = random.uniform(first_after_s, self.pace.every_s)  # not every host at the same time
        if first_after_s:
            await self._wait(lambda: first_after_s)
        while True:
            began_s = time.monotonic()
            self._asked = False
            try:
                async with asyncio.timeout(LOOK_LIMIT_S):
                    view = await self._look()
                    if self.looked_at_s < 0 and getattr(view, "health", None) is Health.UNKNOWN:
                        view = await self._look()  # at the start, this machine may be the cause of a missed deadline
            except TimeoutError:
                view = self._broken(describe_timeout(LOOK_LIMIT_S))
            except WrongResult as wrong:
                view = self._broken(str(wrong))
            except Exception as broken:  # noqa: BLE001 - a plugin may raise anything; it must not end the watch
                view = self._broken(f"its plugin failed: {describe_error(broken)}")
            if (reason := getattr(view, "reason", "")) and (hidden := hide_secrets(reason)) != reason:
                view = replace(view, reason=hidden)  # it may quote an answer
            self.looked_at_s = began_s
            yield view, began_s
            await self._wait(lambda: interval_s(self))

    async def _wait(self, interval_s: Callable[[], float]) -> None:
        """Wait until about the interval has passed, or until a read is requested."""
        since_s, jitter = time.monotonic(), random.uniform(0.9, 1.1)
        while not self._asked and (left_s := since_s + interval_s() * jitter - time.monotonic()) > 0:
            self._woken.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(left_s):
                    await self._woken.wait()


def sources(reach: PluginInstances, layout: Layout, paces: WatchTable, *, observes: bool = False) -> list[Source]:
    """Every source that the cluster file gives; with `observes`, without those that only a change needs."""
    found: list[Source] = []
    checks = [(node, check) for node in layout.role("app") if (check := reach.check(node.name))]
    least_s = len(checks) / CHECKS_PER_S
    pace_s = max(paces.health_s, least_s), max(paces.health_s * CHECKED_TIMES, least_s)
    found += [_health(check, node.name, node.address, node.check_port, Pace(*pace_s)) for node, check in checks]
    found += [_balancer(name, port, port.look, paces.balancers_s) for name, port in reach.balancers.items()]
    if not observes:  # after the load balancers, so that a complete read ends with the more complete view
        found += [
            _balancer(name, port, port.look_at_configuration, CONFIGURATIONS_S, background=True)
            for name, port in reach.balancers.items()
            if isinstance(port, LooksAtConfiguration)
        ]
    if isinstance(reach.replica_set, LooksAtSpares):
        found += [_spare(reach.replica_set, name, paces.balancers_s) for name in reach.replica_set.spares]
    if reach.facts and reach.shells:
        for name, host in reach.hosts.items():
            found.append(_host(reach.facts, reach.shells, name, host, paces.hosts_s))
    found += [_service(port, node, paces.services_s) for node, port in reach.services.items()]
    found += [_size(port, node, paces.services_s) for node, port in reach.sizes.items()]
    if isinstance(reach.replica_set, KeepsLease):
        found.append(_lease(reach.replica_set.lease, paces.lease_s))
    return found


def make_probe_source(prober: Prober, every_s: float, is_counted: Callable[[], bool]) -> Source:
    """The source of a probe; `is_counted` returns whether the load balancers count failed answers."""
    return Source(
        lambda: prober.measure(counted=is_counted()),
        lambda reason: replace(prober.unmeasured, reason=reason),
        Pace(every_s, every_s),
        background=True,
    )


def _health(check: HealthCheck, name: str, address: str, port: int | None, pace: Pace) -> Source:
    def broken(why: str) -> HealthView:
        return HealthView(server=name, health=Health.UNKNOWN, reason=why)

    return Source(lambda: check.look(name, address, port), broken, pace, server=name)


def _balancer(
    name: str,
    port: BalancerPort,
    read: Callable[[], Awaitable[BalancerView]],
    every_s: float,
    *,
    background: bool = False,
) -> Source:
    def broken(why: str) -> BalancerView:
        return BalancerView(balancer=name, health=Health.UNKNOWN, reason=why)

    async def look() -> BalancerView:
        return offered(port, await read())

    return Source(look, broken, Pace(every_s, every_s * CALM_TIMES), background=background)


def _spare(port: LooksAtSpares, name: str, least_s: float) -> Source:
    def broken(why: str) -> SpareView:
        return SpareView(itself=SpareMember(name=name, address="", health=Health.UNKNOWN, reason=why))

    pace = Pace(max(SPARES_S, least_s), max(SPARES_CALM_S, least_s))  # never for a command that reads the cluster once
    return Source(lambda: port.look_at_spare(name), broken, pace, node=name)


def _host(facts: HostFacts, shells: Shells, node: str, host: str, every_s: float) -> Source:
    def broken(why: str) -> HostView:
        return HostView(node=node, health=Health.UNKNOWN, reason=why)

    return Source(lambda: facts.look(node, shells.on(host)), broken, _rarely(every_s), background=True)


def _service(port: ServicePort, node: str, every_s: float) -> Source:
    def broken(why: str) -> ServiceView:
        return ServiceView(node=node, state=ServiceState.UNKNOWN, reason=why)

    return Source(port.look, broken, _rarely(every_s), background=True, node=node)


def _size(port: SizePort, node: str, every_s: float) -> Source:
    def broken(why: str) -> SizeView:
        return SizeView(node=node, size=None, reason=why)

    return Source(port.look, broken, _rarely(every_s), background=True, node=node)


def _lease(store: LeaseStore, every_s: float) -> Source:
    def broken(why: str) -> LeaseView:
        return LeaseView(health=Health.UNKNOWN, reason=why)

    return Source(store.look, broken, _rarely(every_s), background=True)


def _rarely(every_s: float) -> Pace:
    return Pace(every_s, every_s * CALM_TIMES_BACKGROUND)
