"""The sources that the poller reads, and the view that reports a failed plugin."""

import asyncio
import random
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from console.base.secrets import describe_error, hide_secrets
from console.base.system.key_priority import KEY_PRIORITY
from console.base.values.freshness import MAX_OBSERVATION_AGE_S, MAX_SPARE_MEMBER_AGE_S
from console.base.values.reason import convert_words, describe_timeout
from console.cluster.availability.meter import MIN_REQUESTS_PER_WINDOW
from console.cluster.availability.requests import has_too_few_answers
from console.cluster.identity.shared_machines import make_instance_id
from console.cluster.layout import Layout, NodeLine
from console.cluster.observed import get_source_key, is_unanswered
from console.cluster.snapshot import Fault, Health, ServiceState, SpareMember, SuccessState
from console.cluster.snapshot.failover import FailoverStatus
from console.cluster.snapshot.installation import Installation
from console.cluster.snapshot.questions import ExtraReads
from console.cluster.views import (
    BalancerView,
    HealthView,
    HostView,
    LeaseView,
    OldDataView,
    ServiceView,
    SizeView,
    SpareView,
    View,
)
from console.config.clusterfile import WatchTable
from console.ports.capabilities import mark_unsupported_backends, supports
from console.ports.interface import ResultTypeError
from console.ports.protocols import (
    FindsOldData,
    HealthCheck,
    HostFacts,
    IdentifiesMachines,
    KeepsLease,
    LooksAtConfiguration,
    LooksAtSpares,
    Shells,
)
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.prober import Prober
from console.watch.polling.pace import AdaptiveInterval, compute_fresh_interval_s
from console.watch.polling.starvation import StallDetector

BACKOFF_FACTOR = 2.0
BACKGROUND_BACKOFF_FACTOR = 3.0
"""While the state of a source does not change, it is read this many times less often."""
HEALTH_BACKOFF_FACTOR = 2.5
"""The same factor for the health check of a server that passes the check of a load balancer."""
MAX_CHECKS_PER_S = 50.0
"""The limit for the health checks of all servers together. Each takes up to 1 ms of CPU time."""
CONFIG_POLL_INTERVAL_S = 30.0
"""How often it is checked whether the configuration of a load balancer can be written."""
MAX_CONFIG_AGE_FOR_PLAN_S = 2.0
OLD_DATA_POLL_INTERVAL_S = 5.0
MIN_SPARE_POLL_INTERVAL_S = 2.0
MAX_SPARE_POLL_INTERVAL_S = 30.0
"""How often a spare member is read."""

BACKGROUND_READ_DELAY_S = 5.0
"""The wait before the first background read, unless one is requested.

Logins to hosts need more CPU time than everything else, and would delay the other tiers.
"""
MIN_PAUSE_TO_INTERVAL_RATIO = 0.1
RETRY_INTERVAL_S = 5.0
RETRY_PERIOD_S = 60.0
"""A source that stops answering is read at least this often, for this long: most faults are short."""
READ_TIMEOUT_S = 30.0
"""A read that takes longer is cancelled; plugins have their own, shorter deadlines."""


class PolledSource:
    """A source that is read at an interval with jitter, and at once on request."""

    def __init__(
        self,
        read: Callable[[], Awaitable[View]],
        unknown: View,
        pace: AdaptiveInterval,
        *,
        background: bool = False,
        node: str = "",
        server: str = "",
    ) -> None:
        self.pace = pace
        self.background = background
        """Whether no preflight or proof waits for it. Such a source is first read after BACKGROUND_READ_DELAY_S."""
        self.node = node
        """The node whose service, size or spare member it reads. It is waited for only during a change of that node."""
        self.server = server
        """The application server of a health check."""
        self.phase: float | None = None
        """The point within each interval at which it is read, as a fraction; None if it is read with jitter."""
        self.last_read_s = float("-inf")
        """When the latest finished read began, by the monotonic clock."""
        self._read_duration_s = 0.0
        self._read = read
        self._unknown = unknown
        """The view that reports a failed read, without the reason."""
        self._retry_until_s = 0.0
        self._has_result = False
        """Whether the latest read succeeded."""
        self._requested = False
        self._woken = asyncio.Event()

    @property
    def name(self) -> str:
        return get_source_key(self._unknown)[1] or "the replica set"

    @property
    def has_been_read(self) -> bool:
        return self.last_read_s >= 0

    @property
    def provides_balancer_counters(self) -> bool:
        return isinstance(self._unknown, BalancerView) and not self.background

    @property
    def extra_read(self) -> ExtraReads:
        match self._unknown:
            case SizeView():
                return ExtraReads.SIZE
            case BalancerView() if self.background:
                return ExtraReads.BALANCER_FILES
            case OldDataView():
                return ExtraReads.OLD_DATA
        return ExtraReads.NONE

    @property
    def has_old_balancer_configuration(self) -> bool:
        """Whether it reads a load balancer's configuration, and its last result is too old for a new plan.

        The operator may have edited the file just before.
        """
        is_old = time.monotonic() - self.last_read_s >= MAX_CONFIG_AGE_FOR_PLAN_S
        return is_old and self.extra_read is ExtraReads.BALANCER_FILES

    @property
    def installation_reader_node(self) -> str | None:
        """The server whose files it reads; None for other sources."""
        return self._unknown.node if isinstance(self._unknown, Installation) else None

    @property
    def host_node(self) -> str | None:
        """The node whose host it reads; None for other sources."""
        return self._unknown.node if isinstance(self._unknown, HostView) else None

    @property
    def interval_for_open_plan_s(self) -> float:
        """The interval while a plan stays open: the usual one, shortened so that no check finds the result too old.

        After a failed read it is the shortest interval, because the failure may pass.
        """
        if not self._has_result:
            return self.pace.min_interval_s
        max_age_s = MAX_SPARE_MEMBER_AGE_S if isinstance(self._unknown, SpareView) else MAX_OBSERVATION_AGE_S
        fresh_s = compute_fresh_interval_s(max_age_s, self._read_duration_s)
        return max(self.pace.min_interval_s, min(self.pace.interval_s, fresh_s))

    def request_read(self) -> None:
        """Read again as soon as the present read, if any, has ended."""
        self._requested = True
        self._woken.set()

    def reschedule(self) -> None:
        """Apply the current interval, which may be shorter than when the wait began."""
        self._woken.set()

    async def poll(self, interval_s: Callable[[PolledSource], float]) -> AsyncIterator[tuple[View, float]]:
        """Yield each view with the time at which its read began; a failed plugin is reported as a view."""
        delay_s = min(BACKGROUND_READ_DELAY_S, self.pace.min_interval_s) if self.background else 0.0
        if self.node:
            delay_s = random.uniform(delay_s, self.pace.min_interval_s)  # not every host at the same time
        if delay_s and self.last_read_s < 0:  # not again after a failure of its task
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
                view = self._make_failed_view(describe_timeout(READ_TIMEOUT_S))
            except ResultTypeError as mismatch:
                view = self._make_failed_view(str(mismatch))
            except Exception as error:  # noqa: BLE001 - a plugin may raise anything; it must not end the watch
                view = self._make_failed_view(f"its plugin failed: {describe_error(error)}")
            if (reason := getattr(view, "reason", "")) and hide_secrets(reason) != reason:
                view = replace(view, reason=convert_words(reason, hide_secrets))  # it may quote an answer
            await KEY_PRIORITY.give_way()  # before the read counts as finished, because plans wait for that
            self.last_read_s = start_s
            self._read_duration_s = time.monotonic() - start_s
            had_result = self._has_result
            self._has_result = not _is_failed(view)
            if had_result and not self._has_result:
                self._retry_until_s = time.monotonic() + RETRY_PERIOD_S
            yield view, start_s
            await self._wait(lambda: self._limit_interval_s(interval_s(self)), self.phase)

    def _limit_interval_s(self, interval_s: float) -> float:
        is_retrying = not self._has_result and self.last_read_s < self._retry_until_s
        return min(interval_s, RETRY_INTERVAL_S) if is_retrying else interval_s

    def _make_failed_view(self, reason: str) -> View:
        if isinstance(self._unknown, SpareView):
            return SpareView(itself=replace(self._unknown.itself, reason=reason))
        return replace(self._unknown, reason=reason)

    async def _wait(self, interval_s: Callable[[], float], phase: float | None = None) -> None:
        """Wait until about the interval has passed, or until a read is requested."""
        since_s = time.monotonic()
        jitter = random.uniform(0.9, 1.1)

        def get_due_s(length_s: float) -> float:
            share = jitter if phase is None else MIN_PAUSE_TO_INTERVAL_RATIO + (phase - since_s / length_s) % 1
            return since_s + length_s * share

        while not self._requested and (left_s := get_due_s(interval_s()) - time.monotonic()) > 0:
            self._woken.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(left_s):
                    await self._woken.wait()


def _is_failed(view: View) -> bool:
    match view:
        case ServiceView(restarting=True):
            return False
        case ServiceView() | FailoverStatus():
            return view.state is ServiceState.UNKNOWN
        case SizeView():
            return view.size is None
        case OldDataView():
            return bool(view.reason)
        case Installation():
            return bool(view.reason) or any(item.read_error and not item.is_default_path_missing for item in view.items)
        case _:
            return is_unanswered(view)


def make_sources(
    plugins: PluginInstances, layout: Layout, intervals: WatchTable, *, read_only: bool = False
) -> list[PolledSource]:
    """Every source that the cluster file gives; with `read_only`, without those that only a change needs."""
    sources = [
        *_make_health_sources(plugins, layout, intervals.health_s),
        *_make_balancer_sources(plugins, intervals.balancers_s, read_only=read_only),
        *_make_node_sources(plugins, layout, intervals),
    ]
    if supports(plugins.replica_set, FindsOldData):
        pace = _make_slow_pace(OLD_DATA_POLL_INTERVAL_S)
        sources.append(PolledSource(partial(_read_old_data, plugins.replica_set), OldDataView(), pace, background=True))
    if supports(plugins.replica_set, KeepsLease):
        pace = _make_slow_pace(intervals.lease_s)
        sources.append(
            PolledSource(plugins.replica_set.lease.look, LeaseView(health=Health.UNKNOWN), pace, background=True)
        )
    return sources


def make_probe_source(
    prober: Prober, interval_s: float, get_balancers: Callable[[], Iterable[BalancerView]], stalls: StallDetector
) -> PolledSource:
    """The source of a probe. It sends fewer requests if the counters of the load balancers show enough."""

    async def read() -> View:
        views = [view for view in get_balancers() if view.health is Health.UP]
        is_starting = prober.sent_requests < MIN_REQUESTS_PER_WINDOW
        facts = [view.facts for view in views]
        is_counted = all(fact.has_response_counters for fact in facts)
        return await prober.run_round(
            counted=is_counted and not (is_starting and has_too_few_answers(facts)),
            is_fault_counted=prober.result is SuccessState.PARTLY and _is_fault_counted(views),
            explains_timeout=stalls.explains_timeout,
        )

    return PolledSource(read, prober.empty_result, AdaptiveInterval(interval_s, interval_s), background=True)


def _is_fault_counted(views: Sequence[BalancerView]) -> bool:
    """Whether the counters show that clients fail or wait, and no backend has begun to recover."""
    backends = [backend for view in views for backend in view.facts.backends]
    if any(backend.traffic and backend.traffic.is_recovering for backend in backends):
        return False
    is_stalled = any(entry.fault is Fault.STALLED and entry.serving for view in views for entry in view.servers)
    return is_stalled or any(backend.fault and backend.errors_s for backend in backends)


def stagger_reads(sources: list[PolledSource], probes: list[PolledSource]) -> None:
    """Let load balancers and probes take turns: the same number of reads then shows more exactly when requests fail."""
    balancers = [source for source in sources if source.provides_balancer_counters]
    origin = random.random()
    for group, offset in ((balancers, 0.0), (probes, 0.5)) if probes else ():
        for index, source in enumerate(group):
            source.phase = origin + index / len(group) + offset / max(len(balancers), len(probes))


def _make_health_sources(plugins: PluginInstances, layout: Layout, interval_s: float) -> Iterator[PolledSource]:
    async def read(check: HealthCheck, node: NodeLine) -> HealthView:
        return await check.look(node.name, node.address, node.check_port)

    checks = [(node, check) for node in layout.role("app") if (check := plugins.get_health_check(node.name))]
    min_s = len(checks) / MAX_CHECKS_PER_S
    for node, check in checks:
        unknown = HealthView(server=node.name, health=Health.UNKNOWN)
        pace = AdaptiveInterval(max(interval_s, min_s), max(interval_s * HEALTH_BACKOFF_FACTOR, min_s))
        yield PolledSource(partial(read, check, node), unknown, pace, server=node.name)


def _make_balancer_sources(plugins: PluginInstances, interval_s: float, *, read_only: bool) -> Iterator[PolledSource]:
    def make(
        name: str, look: Callable[[], Awaitable[BalancerView]], every_s: float, *, background: bool
    ) -> PolledSource:
        async def read() -> BalancerView:
            return mark_unsupported_backends(plugins.balancers[name], await look())

        pace = AdaptiveInterval(every_s, every_s * BACKOFF_FACTOR)
        return PolledSource(read, BalancerView(balancer=name, health=Health.UNKNOWN), pace, background=background)

    for name, port in plugins.balancers.items():
        yield make(name, port.look, interval_s, background=False)
    for name, port in plugins.balancers.items():  # last, so that a complete read ends with the more complete view
        if isinstance(port, LooksAtConfiguration) and not read_only:
            yield make(name, port.look_at_configuration, CONFIG_POLL_INTERVAL_S, background=True)


def _make_node_sources(plugins: PluginInstances, layout: Layout, intervals: WatchTable) -> Iterator[PolledSource]:
    """Yield the sources for spare members, hosts, services, installed files and sizes."""
    if supports(plugins.replica_set, LooksAtSpares):
        for node in plugins.replica_set.spares:
            # A command that reads the cluster once sets a long interval for the load balancers; it applies here too.
            pace = AdaptiveInterval(max(MIN_SPARE_POLL_INTERVAL_S, intervals.balancers_s), MAX_SPARE_POLL_INTERVAL_S)
            unknown: View = SpareView(itself=SpareMember(name=node, address="", health=Health.UNKNOWN))
            yield PolledSource(partial(plugins.replica_set.look_at_spare, node), unknown, pace, node=node)
    if (facts := plugins.host_facts) and (shells := plugins.shells):
        addresses = {line.name: line.address for line in layout.nodes}
        for node, shell_name in plugins.shell_name_by_node.items():
            host = HostReader(facts, shells, node, addresses.get(node, ""), shell_name)
            unknown = HostView(node=node, health=Health.UNKNOWN)
            yield PolledSource(host.read, unknown, _make_slow_pace(intervals.hosts_s), background=True)
    for node, service in plugins.services.items():
        unknown = ServiceView(node=node, state=ServiceState.UNKNOWN)
        yield PolledSource(service.look, unknown, _make_slow_pace(intervals.services_s), background=True, node=node)
    for node, reader in plugins.installation_readers.items():
        yield PolledSource(reader.look, Installation(node=node), _make_slow_pace(intervals.services_s), background=True)
    for node, size in plugins.size_plugins.items():
        unknown = SizeView(node=node, size=None)
        yield PolledSource(size.look, unknown, _make_slow_pace(intervals.services_s), background=True, node=node)


async def _read_old_data(plugin: FindsOldData) -> OldDataView:
    return OldDataView(found=tuple(await plugin.list_old_data()))


def _make_slow_pace(interval_s: float) -> AdaptiveInterval:
    return AdaptiveInterval(interval_s, interval_s * BACKGROUND_BACKOFF_FACTOR)


class HostReader:
    """Reads the facts of one host, and the identity of its running system.

    The identity is read again only after a reboot or a failed read, because that is a further command.
    """

    def __init__(self, facts: HostFacts, shells: Shells, node: str, address: str, shell_name: str) -> None:
        self._facts = facts
        self._shells = shells
        self._node = node
        self._address = address
        self._shell_name = shell_name
        self._boot_id = ""
        self._instance_id = ""

    async def read(self) -> HostView:
        view = await self._facts.look(self._node, self._shells.on(self._shell_name))
        if not supports(self._shells, IdentifiesMachines):
            return view
        if not view.boot_id or view.boot_id != self._boot_id:
            self._boot_id = view.boot_id
            self._instance_id = ""
        if view.health is Health.UP and not self._instance_id:
            with suppress(Exception):  # a plugin may raise anything; that must not hide the rest of the view
                machine = await self._shells.read_machine(self._shell_name, ())
                self._instance_id = make_instance_id(machine, self._address)
        return replace(view, instance_id=self._instance_id or view.instance_id)
