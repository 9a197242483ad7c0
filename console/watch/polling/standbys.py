"""Reads whether each load balancer would serve the clients of its virtual addresses."""

import time
from collections.abc import Callable

from console.base.system.waiting import wait_until
from console.base.values.freshness import is_not_read_yet
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.snapshot import Balancer, Health, Snapshot
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.views import StandbysView
from console.ports.protocols import ProbeReply
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.prober import count_answer
from console.watch.instances.standby_prober import StandbyProber
from console.watch.polling.pace import AdaptiveInterval
from console.watch.polling.source import PolledSource
from console.watch.polling.starvation import StallDetector

INTERVAL_FACTOR = 15.0
"""A multiple of the probes' interval. Each read is a request and a command for each load balancer."""
ATTENTIVE_INTERVAL_FACTOR = 2.5
MAX_ATTENTIVE_INTERVAL_S = 10.0
"""The longest interval while a change of a load balancer is planned or runs."""
FIRST_READ_TIMEOUT_S = 6.0
"""The longest wait for the virtual addresses, which decide which load balancers are compared."""


class StandbySource(PolledSource):
    """One source for all load balancers, because each is compared with its peers at the same moment."""

    def __init__(
        self,
        plugins: PluginInstances,
        store: ObservationStore,
        probes_s: float,
        get_snapshot: Callable[[], Snapshot],
        stalls: StallDetector,
    ) -> None:
        pace = AdaptiveInterval(probes_s * ATTENTIVE_INTERVAL_FACTOR, probes_s * INTERVAL_FACTOR)
        super().__init__(self._probe, StandbysView(), pace, background=True)
        addresses = {node.name: node.address for node in store.layout.nodes}
        self.prober = StandbyProber(plugins, addresses, self._count_reply, stalls.explains_timeout)
        self._store = store
        self._is_incomplete = False
        self._compared_nodes: set[str] = set()
        self._get_snapshot = get_snapshot
        if self.prober.has_work:
            store.expect_standby_results()

    @property
    def name(self) -> str:
        return "the standbys"

    def get_interval_s(self, *, is_needed_by_plan: bool) -> float:
        """Return the time until the next test.

        It is shorter for a plan, and after a fault or an untested load balancer, so that a repair is noticed soon.
        """
        if is_needed_by_plan:
            return min(self.pace.min_interval_s, MAX_ATTENTIVE_INTERVAL_S)
        is_in_doubt = self.prober.faulty_nodes or self._is_incomplete
        return self.pace.min_interval_s if is_in_doubt else self.pace.interval_s

    def has_missed_host(self, snapshot: Snapshot) -> bool:
        """Whether a load balancer is known now that the last test could not compare, for example after a slow login."""
        known = {host.node for host in _list_running_hosts(snapshot.balancers) if host.is_known}
        return self.prober.has_work and not known <= self._compared_nodes

    async def _probe(self) -> StandbysView:
        balancers = await wait_until(lambda: self._get_snapshot().balancers, FIRST_READ_TIMEOUT_S, holds=_are_read)
        hosts = _list_running_hosts(balancers)
        results = tuple(await self.prober.probe(hosts))
        self._compared_nodes = {host.node for host in hosts if host.is_known}
        self._is_incomplete = len(self._compared_nodes) < sum(balancer.failover is not None for balancer in balancers)
        return StandbysView(results=results)

    def _count_reply(self, balancer: str, reply: ProbeReply) -> None:
        self._store.add_own_requests(balancer, count_answer(reply), time.monotonic())


def _list_running_hosts(balancers: tuple[Balancer, ...]) -> list[FailoverStatus]:
    return [balancer.failover for balancer in balancers if balancer.failover and balancer.health is Health.UP]


def _are_read(balancers: tuple[Balancer, ...]) -> bool:
    return not any(is_not_read_yet(b) or is_not_read_yet(b.failover) for b in balancers if b.failover)
