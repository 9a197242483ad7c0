"""Watches one cluster: every source in its own task, so that none can delay or stop another."""

import asyncio
import math
import time
from collections.abc import AsyncGenerator, AsyncIterator, Collection, Coroutine, Iterable, Iterator, Mapping
from contextlib import ExitStack, asynccontextmanager, contextmanager, suppress
from datetime import UTC, datetime
from functools import partial
from typing import Any

from console.base.system.key_priority import KEY_PRIORITY
from console.base.system.tasks import RESTART_DELAY_S, TaskOwner, report_failure, run_together
from console.base.system.waiting import POLL_INTERVAL_S, wait_until
from console.base.values.freshness import MAX_OBSERVATION_AGE_S, is_not_read_yet
from console.base.values.reason import ReasonCode, classify
from console.cluster.availability.meter import MIN_INTERVAL_S
from console.cluster.availability.requests import has_undecided_refusals
from console.cluster.availability.scattered_errors import MAX_SAMPLE_S, choose_sample_s
from console.cluster.availability.visibility import is_only_write_probe_late, list_outdated_nodes
from console.cluster.history.samples import Sample
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.merging.pools import get_pool_member_key
from console.cluster.observed import get_source_key, is_access_denied, is_unanswered
from console.cluster.snapshot import Health, PoolChanges, Severity, Snapshot
from console.cluster.snapshot.questions import ExtraReads, Question
from console.cluster.views import BalancerView, HealthView, LeaseView, MemberView, View
from console.config.clusterfile import WatchTable
from console.ports.bundled_replica_set import ShowsNotes
from console.ports.bundled_shell import KeepsAnswers
from console.ports.capabilities import supports
from console.ports.protocols import KeepsLease, LooksAtStates, ProbeReply, ReplicaSetPort
from console.watch.inspection.dns import list_hosts_to_resolve, resolve_hosts
from console.watch.inspection.readers import InspectionReaders
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.prober import Prober, count_answer
from console.watch.instances.service_identity import identify_services
from console.watch.polling.attention import ActivityTracker, BalancerCheckTracker
from console.watch.polling.failover import FailoverSources
from console.watch.polling.history import HistoryReader
from console.watch.polling.inspector import Inspector
from console.watch.polling.kept_inspections import read_question_stamps
from console.watch.polling.pace import compute_fresh_interval_s, strip_measurements
from console.watch.polling.source import READ_TIMEOUT_S, PolledSource, make_probe_source, make_sources, stagger_reads
from console.watch.polling.standbys import StandbySource
from console.watch.polling.starvation import TICK_INTERVAL_S, StallDetector
from console.watch.team.probe_notes import ProbeNotes

PUBLISH_INTERVAL_S = 0.05
"""Changes within this time are published together."""
PUBLISH_PAUSE_S_PER_CPU_S = 100
MAX_PUBLISH_PAUSE_S = 1.0
"""After a snapshot, the pause lasts this many times as long as the work for it, at most MAX_PUBLISH_PAUSE_S."""
PUBLISH_BURST_S = 2.0
"""A series of changes may use up the pauses of this much time: a lost Primary must not wait behind a small change."""
METRICS_INTERVAL_S = 1.0
IDLE_METRICS_INTERVAL_S = 5.0
"""How often the changes of numbers such as sessions and lag are published, and those that come with age."""
STEP_OFFSET_S = 0.2
"""Numbers are published this long after a step of the clock, so that each step of the charts gets a snapshot."""
IDLE_INTERVAL_FACTOR = 1.5
"""While nothing needs attention, sources are read this many times less often; a late answer is still not too old."""
FAST_POLL_INTERVAL_S = 0.25
"""How often load balancers and the health check of the changed node are read while an action runs."""
CHANGED_NODE_POLL_INTERVAL_S = 1.0
"""How often the service and the size of the changed node are read while an action runs; each is a command there."""
STOPPED_NODE_POLL_INTERVAL_S = 10.0
"""How often the service of a node is read that an operator has stopped: an upgrade may start it, or rename its unit."""
MEMBER_POLL_INTERVAL_S = 0.5
"""How often all members are read while an action runs; for a new plan, half as often."""
REFRESH_TIMEOUT_S = 8.0
"""The time limit of one complete read; a source that has not answered by then keeps its last state."""
RATE_SAMPLE_INTERVAL_S = 1.1
RATE_SAMPLE_TIMEOUT_S = 6.0
"""The interval and the time limit of the further readings that rates need."""
MIN_PROBE_INTERVAL_S = 1.0
WRITE_PROBE_FAILURE_S = 5.0
"""About the time in which the write probe times out twice."""
DNS_INTERVAL_S = 10.0
"""How often host names are resolved while a node cannot be identified without them."""


class Poller:
    """The stream of snapshots of one cluster."""

    def __init__(
        self, plugins: PluginInstances, store: ObservationStore, intervals: WatchTable, *, read_only: bool = False
    ) -> None:
        """Prepare the sources. With `read_only`, nothing will be changed, so what only a change needs is not read."""
        self._store = store
        self._reads_once = read_only
        self._activity = ActivityTracker()
        self._stalls = StallDetector()
        self._set_sources(plugins, intervals)
        self._requests_fail = False
        self._stopped_nodes: set[str] = set()
        self.has_been_refreshed = False
        self._first_read_s: float | None = None
        self._refreshed_s = -math.inf
        """When the latest refresh began."""
        self._rates_began_s = -math.inf
        self._tasks = TaskOwner()
        self._view_stored = asyncio.Event()
        self._state_changed = asyncio.Event()
        """Set when a state has changed, so that `follow` publishes it without waiting for its next step."""
        self._states: dict[tuple[type[View], str], object] = {}
        self._answered_s: dict[tuple[type[View], str], float] = {}
        """When each source last gave a valid answer, by the monotonic clock."""
        self._pushed_s: dict[str, float] = {}
        """When each member last sent a view without a request, by its address."""
        self._members_read_s = float("-inf")
        """When the latest complete read of all members began."""
        self._members_requested = asyncio.Event()
        self._activated = asyncio.Event()
        self._checks = BalancerCheckTracker()
        self._probe_notes = ProbeNotes(
            store, self._list_probe_intervals, lambda: self.metrics_interval_s, lambda: self._activity.is_idle
        )
        self.inspector = Inspector(lambda: self._readers, self._put, self._read_stamp)

    async def __aenter__(self) -> Poller:
        self._start_tasks()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._end_tasks()

    @asynccontextmanager
    async def pause(self) -> AsyncIterator[None]:
        """End all tasks before this block, and start new ones after it.

        A task has ended before its successor starts, so its clean-up cannot undo the work of that successor.
        """
        try:
            await self._end_tasks()
            yield
        finally:
            await self._end_tasks()  # the caller may have been cancelled during the first wait
            self._start_tasks()

    def switch_plugins(self, plugins: PluginInstances, first_read: ObservationStore, intervals: WatchTable) -> None:
        """Switch to the plugins of another version of the cluster file, and to what they have read. Needs a `pause`."""
        for source in self._sources:
            source.last_read_s = float("inf")  # nobody waits for it any longer
        self._store.switch_layout(first_read)
        self._set_sources(plugins, intervals)
        self._read_planned_nodes(ExtraReads.ALL)
        self._refresh_services({}, _collect_health(self.snapshot()))
        self._state_changed.set()

    def _set_sources(self, plugins: PluginInstances, intervals: WatchTable) -> None:
        self.plugins = plugins
        self._replica_set = plugins.replica_set
        self._store.set_services(identify_services(plugins.services, self._store.layout.nodes))
        if supports(plugins.replica_set, KeepsLease):
            self._store.expect_shared_state(intervals.lease_s)
        self._sources = make_sources(plugins, self._store.layout, intervals, read_only=self._reads_once)
        self._probes = [
            make_probe_source(prober, intervals.probes_s, lambda: self._store.balancers.values(), self._stalls)
            for prober in plugins.probers
        ]
        self._failover = FailoverSources(plugins.failover_plugins, intervals.balancers_s, self._activity)
        self._readers = InspectionReaders(plugins, self._store.layout.nodes, self.observe, self.read_installations)
        self._sources += [*self._probes, *self._failover.sources]
        self._standbys = StandbySource(plugins, self._store, intervals.probes_s, self.observe, self._stalls)
        if self._standbys.prober.has_work:
            self._sources.append(self._standbys)
        stagger_reads(self._sources, self._probes)
        self._set_history = HistoryReader(plugins.replica_set, self._store.put_replica_set_history)

    def _start_tasks(self) -> None:
        tasks = self._tasks
        for source in self._sources:
            tasks.keep_running(f"reading {source.name}", partial(self._poll, source))
        tasks.repeat("resolving host names", self._resolve_hosts, DNS_INTERVAL_S)
        tasks.keep_running("detecting suspensions", self._detect_suspension)
        self.inspector.open()
        if self._replica_set:
            tasks.keep_running("following the replica set", partial(self._follow_members, self._replica_set))
            tasks.keep_running("reading the replica set", self._poll_members)
            if not self._reads_once:
                tasks.keep_running("reading the history of the replica set", self._set_history.poll_forever)
        self._start_probe_notes()

    def _start_probe_notes(self) -> None:
        port = self._replica_set
        probes = [prober.empty_result.name for prober in self.plugins.probers]
        if not (probes and supports(port, ShowsNotes)):
            return
        notes = self._probe_notes
        read = notes.read_once if self._reads_once else notes.read_forever
        self._tasks.keep_running("reading how often other consoles probe", partial(read, port, probes))
        if not self._reads_once:
            self._tasks.keep_running("showing how often this console probes", partial(notes.show_forever, port))

    def _list_probe_intervals(self) -> dict[str, float]:
        """Return the present seconds between the rounds of each probe that succeeds, by the name of the probe."""
        return {
            prober.empty_result.name: max(MIN_PROBE_INTERVAL_S, self._get_interval_s(source), prober.latency_s)
            for prober, source in zip(self.plugins.probers, self._probes, strict=True)
            if prober.has_only_successes
        }

    async def _end_tasks(self) -> None:
        await self.inspector.close()
        await self._tasks.close()

    def snapshot(self) -> Snapshot:
        """The present snapshot, ages included. A read that is overdue is judged like one that has timed out."""
        return self._make_checked_snapshot(with_findings=True)

    def observe(self) -> Snapshot:
        """The present snapshot without findings and "can lose", which are most of the work for one.

        It is for readers of states and counters, such as the loops of a run.
        """
        return self._make_checked_snapshot(with_findings=False)

    def _make_checked_snapshot(self, *, with_findings: bool) -> Snapshot:
        snapshot = self._make_snapshot(with_findings=with_findings)
        is_overdue = not snapshot.console_state.is_cpu_starved and list_outdated_nodes(snapshot)
        if is_overdue and self._stalls.explains_timeout(time.monotonic() - self._store.layout.stale_after_s):
            return self._make_snapshot(with_findings=with_findings)
        return snapshot

    def _make_snapshot(self, *, with_findings: bool) -> Snapshot:
        self._store.set_console_state(self._stalls.tick())
        with self._stalls.time_computation():
            return self._store.make_snapshot(time.monotonic(), datetime.now(UTC), with_findings=with_findings)

    @property
    def samples(self) -> tuple[Sample, ...]:
        """The samples of the last minutes, the oldest first."""
        return self._store.history

    @property
    def metrics_interval_s(self) -> float:
        return IDLE_METRICS_INTERVAL_S if self._activity.is_idle else METRICS_INTERVAL_S

    def record_user_activity(self) -> None:
        was_idle = self._activity.is_idle
        self._activity.record_activity()
        if was_idle:
            self._state_changed.set()
            self._reschedule()

    def set_shared_state(self, view: LeaseView, read_s: float) -> None:
        """Use the lease and the holds that a run has read at `read_s`, a time of the monotonic clock."""
        self._store.set_shared_state(view, read_s)

    def set_pool_changes(self, changes: PoolChanges) -> None:
        """Use the changes of the pools that the shared runs show."""
        self._store.pool_changes = changes

    async def send_probe_request(self, prober: Prober) -> bool:
        """Send one more request of a probe, which does not count as that of a client; return whether it succeeded."""
        reply = await prober.port.look()
        self._store.add_own_requests(prober.balancer, count_answer(reply), time.monotonic())
        return reply.failure is None

    async def send_counted_request(self, prober: Prober) -> ProbeReply:
        """Send a request as `send_probe_request` does, but count its outcome in the result of a change too."""
        reply = await prober.send_request()
        prober.count_outcome(reply)
        self._store.add_own_requests(prober.balancer, count_answer(reply), time.monotonic())
        return reply

    async def read_standbys(self) -> Snapshot:
        """Test now whether the load balancers would serve the clients of their virtual addresses."""
        if self._standbys.prober.has_work:
            await self._read([self._standbys])
        return self.snapshot()

    async def read_probes(self) -> None:
        await self._read(self._probes)

    def forget_state_lost_on_reload(self, server: str) -> None:
        """Forget the state that this server lost in a reload, because an operator has set it again."""
        app = self.observe().find_app_server(server)
        self._store.forget_states_lost_on_reload([get_pool_member_key(entry) for entry in app.entries] if app else [])

    async def follow(self) -> AsyncGenerator[Snapshot]:
        """Yield the present snapshot, then one for each change of state, and one in each `metrics_interval_s`.

        It is for one reader, the monitor. In a large cluster there is always a change, and a snapshot takes longer, so
        the pause after it is longer, too.
        """
        self._state_changed.clear()
        last = self.snapshot()
        self._refresh_health(self._checks.update(last))
        self._refresh_services({}, _collect_health(last))
        yield last
        paused_until_s = time.monotonic() + PUBLISH_INTERVAL_S
        pauses_end_s = -math.inf
        due_s = math.inf
        while True:
            interval_s = self.metrics_interval_s
            due_s = min(due_s, time.monotonic() + interval_s - time.time() % interval_s + STEP_OFFSET_S)
            is_due = not await self._wait_for_change(paused_until_s, due_s)
            await KEY_PRIORITY.give_way()
            start_s = time.thread_time()
            newest = self.snapshot()
            self._adapt_pace(last, newest)
            if is_due or is_different(last, newest):
                last = newest
                due_s = math.inf
                yield newest
                if not is_due:
                    pause_s = min(MAX_PUBLISH_PAUSE_S, PUBLISH_PAUSE_S_PER_CPU_S * (time.thread_time() - start_s))
                    pauses_end_s = max(pauses_end_s, time.monotonic() - PUBLISH_BURST_S) + pause_s
                    paused_until_s = max(pauses_end_s, time.monotonic() + PUBLISH_INTERVAL_S)

    async def _wait_for_change(self, earliest_s: float, latest_s: float) -> bool:
        """Wait for a change of state, and return whether one came. The wait ends between these two monotonic times."""
        try:
            async with asyncio.timeout(latest_s - time.monotonic()):
                await self._state_changed.wait()
                await asyncio.sleep(earliest_s - time.monotonic())
        except TimeoutError:
            return False
        finally:
            self._state_changed.clear()
        return True

    async def refresh(
        self, *, background: bool = True, nodes: Collection[str] = (), extras: ExtraReads = ExtraReads.ALL
    ) -> Snapshot:
        """Read the sources as `read_sources` does, and return the new snapshot."""
        await self.read_sources(background=background, nodes=nodes, extras=extras)
        return self.snapshot()

    async def read_sources(
        self, *, background: bool = True, nodes: Collection[str] = (), extras: ExtraReads = ExtraReads.ALL
    ) -> None:
        """Read every source again, within REFRESH_TIMEOUT_S.

        Services and sizes are read only for the given nodes and those that share their services, because each read
        is a command on the host.
        """
        nodes = self._store.add_service_peers(nodes)
        due = [s for s in self._sources if (s.node in nodes if s.node else background or not s.background)]
        due = [s for s in due if s.extra_read in extras]
        # Files change rarely, and runbooks refresh twice a second.
        due = [
            s for s in due if not s.installation_reader_node or s.installation_reader_node in nodes or s.last_read_s < 0
        ]
        due = [s for s in due if s is not self._standbys or s.last_read_s < 0]
        if self._standbys.prober.has_work and self.plugins.failover_plugins.keys() & nodes:
            due.append(self._standbys)
        sources = self._sources
        self.has_been_refreshed = True
        self._refreshed_s = time.monotonic()
        only_states = not background and self._concerns_no_member(nodes)
        await self._read([*due, *self._failover.request_full_reads(nodes)], only_states=only_states)
        if sources is not self._sources or nodes != self._store.add_service_peers(nodes):
            await self.read_sources(background=background, nodes=nodes, extras=extras)

    async def read_installations(self) -> None:
        """Read the files of all application servers again."""
        await self._read([source for source in self._sources if source.installation_reader_node])

    async def inspect(self, *questions: Question | None) -> None:
        """Read these inspections now; before them the members and pools, whose addresses they need."""
        if any(questions):
            await self._read([s for s in self._sources if s.provides_balancer_counters and s.last_read_s < 0])
            await self.inspector.read_all(questions)

    async def inspect_and_refresh(
        self,
        *questions: Question | None,
        nodes: Collection[str] = (),
        extras: ExtraReads = ExtraReads.ALL,
        other_reads: Iterable[Coroutine[Any, Any, None]] = (),
    ) -> Snapshot:
        """Read inspections and states as `read_side_by_side` does, and return the new snapshot."""
        await self.read_side_by_side(*questions, nodes=nodes, extras=extras, other_reads=other_reads)
        return self.snapshot()

    async def read_side_by_side(
        self,
        *questions: Question | None,
        nodes: Collection[str] = (),
        extras: ExtraReads = ExtraReads.ALL,
        other_reads: Iterable[Coroutine[Any, Any, None]] = (),
        is_refreshed: bool = False,
    ) -> None:
        """Read inspections and states side by side, with results as recent as if one had followed the other.

        The inspections are repeated if they began with outdated states. The states are read again if they have had to
        wait for the rest for longer than a running change waits between two reads of the members.

        With `is_refreshed`, the states have just been read, and only the further readings for rates may be missing.
        """
        assumed = _summarize_states(self.observe()) if any(questions) else None
        read_again = partial(self.read_sources, background=False, nodes=nodes, extras=extras)

        async def read_states() -> float:
            await (self.read_rates() if is_refreshed else read_again())
            return time.monotonic()

        read_s, _ = await run_together(read_states(), run_together(self.inspector.read_all(questions), *other_reads))
        if any(questions) and _summarize_states(self.observe()) != assumed:
            await self.inspector.read_all(questions)
        elif time.monotonic() - read_s < MEMBER_POLL_INTERVAL_S:
            return
        await read_again()

    def forget_kept_answers(self) -> None:
        """Forget the kept inspections and rules of sudo, so that a new plan reads them again."""
        self.inspector.forget_kept_answers()
        if supports(self.plugins.shells, KeepsAnswers):
            self.plugins.shells.forget_answers()

    @contextmanager
    def read_completely(self) -> Iterator[None]:
        """Let no read within this block rely on what seems unchanged. The check under the lease needs this."""
        self.forget_kept_answers()
        self._require_answers_since(time.monotonic())
        try:
            yield
        finally:
            self._require_answers_since(-math.inf)

    def _require_answers_since(self, since_s: float) -> None:
        self._failover.complete_since_s = since_s
        if supports(self.plugins.shells, KeepsAnswers):
            self.plugins.shells.require_answers_since(since_s)

    async def _read_stamp(self, question: Question) -> object:
        if not supports(self.plugins.shells, KeepsAnswers):
            return None
        snapshot = self.observe()
        stamps = await read_question_stamps(self.plugins, snapshot, question)
        return (stamps, _summarize_states(snapshot)) if stamps else None

    def request_first_size_read(self, node: str) -> None:
        """Read the size of this node now if it is still waiting for its turn after the start."""
        for source in self._sources:
            if source.node == node and source.extra_read is ExtraReads.SIZE and source.last_read_s < 0:
                source.request_read()

    def request_counter_reads(self) -> None:
        """Read the load balancers now, without waiting for their next interval."""
        for source in self._sources:
            if source.provides_balancer_counters:
                source.request_read()

    async def read_for_proof(self, node: str) -> None:
        """Read what may show the effect of an operation on this node. A slow source does not delay the proof."""
        start_s = time.monotonic()
        due = [s for s in self._sources if s.provides_balancer_counters or self._is_needed_by_change(s)]
        for source in due:
            source.request_read()
        if self.observe().find_app_server(node) is None:
            self._members_requested.set()
        with suppress(TimeoutError):
            async with asyncio.timeout(POLL_INTERVAL_S):
                await self._wait_for_reads(start_s, due)

    @property
    def counted_until_s(self) -> float:
        """Up to which second of the monotonic clock the totals include the requests of every load balancer."""
        return min(map(self._store.get_counted_until_s, self.plugins.balancers), default=math.inf)

    async def refresh_with_rates(self, nodes: Collection[str] = (), *, extras: ExtraReads = ExtraReads.ALL) -> None:
        await self.read_sources(nodes=nodes, extras=extras)
        await self.read_rates()

    def begin_rates(self, views: Collection[BalancerView], read_s: float) -> None:
        """Let the rates count from these earlier readings of all load balancers. Call this before the first read."""
        for view in views:
            self._store.begin_rates(view, read_s)
            self._rates_began_s = read_s

    async def read_rates(self) -> None:
        """Read the counters again until the state of the service is known.

        This follows a refresh in the first seconds.
        """
        is_first_interval = self._refreshed_s - self._rates_began_s < MIN_INTERVAL_S
        read_s = self._rates_began_s if is_first_interval else self._refreshed_s
        snapshot = self.observe()
        self._first_read_s = self._first_read_s or time.monotonic()
        while (
            snapshot.availability.needs_more_readings and time.monotonic() < self._first_read_s + RATE_SAMPLE_TIMEOUT_S
        ):
            self._probe_notes.request_first_read()
            await asyncio.sleep(read_s + RATE_SAMPLE_INTERVAL_S - time.monotonic())
            read_s = time.monotonic()
            await self._read_sample()
            snapshot = self.observe()
        if self._standbys.has_missed_host(snapshot):
            await self.read_standbys()

    def has_undecided_errors(self) -> bool:
        """Whether clients get errors or refusals that are no fault yet, perhaps because readings have just begun."""
        snapshot = self.observe()
        availability = snapshot.availability
        is_doubted = has_undecided_refusals(snapshot)
        sample_s = MAX_SAMPLE_S if is_doubted else choose_sample_s(availability.requests.totals)
        end_s = (self._first_read_s or 0.0) + sample_s
        return not availability.is_failing and time.monotonic() < end_s

    async def follow_undecided_errors(self) -> None:
        while self.has_undecided_errors():
            await asyncio.sleep(RATE_SAMPLE_INTERVAL_S)
            await self._read_sample()

    async def _read_sample(self) -> None:
        await self._read([s for s in self._sources if s in self._probes or not (s.background or s.node)])

    def use_recorded_snapshot(self, recorded: Snapshot) -> None:
        self._store.put_recorded_snapshot(recorded, time.monotonic())

    async def read_replica_set_history(self) -> None:
        """Read now what the replica set remembers."""
        await self._set_history.read()

    async def _read(self, due: list[PolledSource], *, only_states: bool = False) -> None:
        start_s = time.monotonic()
        for source in due:
            source.request_read()
        # A source that has not answered by then is unknown in the snapshot.
        with suppress(TimeoutError):
            async with asyncio.timeout(REFRESH_TIMEOUT_S):
                await run_together(self._read_members(only_states=only_states), self._wait_for_reads(start_s, due))
        await self._resolve_hosts(max_age_s=0.0)

    def record_planning(self, node: str, extras: ExtraReads = ExtraReads.ALL, *, was_read: bool = False) -> None:
        """Note that a change of that node is being planned: read what the plan relies on now, and then often."""
        is_new = not self._activity.is_planning(node, extras)
        for name in self._store.add_service_peers([node]):
            self._activity.record_planning(name, extras)
        self._activated.set()
        if is_new:
            if not was_read:
                self.forget_kept_answers()
                self._read_planned_nodes(extras)
            self._reschedule()

    def _read_planned_nodes(self, extras: ExtraReads) -> None:
        """Request reads of the services, sizes and files that the open plans need.

        These are read rarely, so a console that has been open for long has old ones.
        """
        for source in self._sources:
            node = source.node or source.installation_reader_node
            is_due = (node and self._activity.is_planning(node)) or source.has_old_balancer_configuration
            if is_due and source.extra_read in extras:
                source.request_read()
        if self._failover.is_needed_by_plan:
            self._standbys.request_read()

    @contextmanager
    def poll_fast(self, node: str, extras: ExtraReads) -> Iterator[None]:
        """Within this block, read often what the proof of a change of that node may need."""
        with ExitStack() as stack:
            for name in self._store.add_service_peers([node]):
                stack.enter_context(self._activity.track_change(name, extras))
            self._activated.set()
            self._reschedule()
            yield

    def _is_needed_by_change(self, source: PolledSource) -> bool:
        node = source.node or source.server
        return bool(node) and self._activity.is_changing_node(node, source.extra_read)

    def _get_interval_s(self, source: PolledSource) -> float:
        """How often a source is read at present."""
        activity = self._activity
        pace = source.pace
        changed = self._is_needed_by_change(source)
        if source is self._standbys:
            return self._standbys.get_interval_s(is_needed_by_plan=self._failover.is_needed_by_plan)
        if source in self._failover.sources and self._failover.is_any_node_being_changed:
            return CHANGED_NODE_POLL_INTERVAL_S
        if source.node in self._stopped_nodes and source.extra_read is ExtraReads.NONE and not changed:
            return min(pace.min_interval_s, STOPPED_NODE_POLL_INTERVAL_S)
        attentive_s = source.interval_for_open_plan_s if activity.has_only_open_plans else pace.min_interval_s
        if source.node and changed:
            return min(pace.min_interval_s, CHANGED_NODE_POLL_INTERVAL_S)
        if source.node:
            return attentive_s if activity.is_planning(source.node, source.extra_read) else pace.interval_s
        if activity.is_change_running and not source.background and (changed or not source.server):
            return min(pace.min_interval_s, FAST_POLL_INTERVAL_S)
        if self._requests_fail and source.phase is not None:  # to time the end of the interruption
            return (
                pace.min_interval_s
                if source.provides_balancer_counters
                else max(MIN_PROBE_INTERVAL_S, pace.min_interval_s / 2)
            )
        uncovered = source.server and not self._checks.is_checked_by_balancer(source.server)
        if uncovered or (source in self._probes and not self._has_counters()):
            return pace.min_interval_s
        if activity.is_changing_or_planning:
            return attentive_s
        return pace.interval_s * (IDLE_INTERVAL_FACTOR if activity.is_idle else 1.0)

    def _has_counters(self) -> bool:
        """Whether every load balancer that answers counts failed answers."""
        return all(
            view.facts.has_response_counters for view in self._store.balancers.values() if view.health is Health.UP
        )

    async def _detect_suspension(self) -> None:
        """Read everything again after this console was suspended."""
        before = self._stalls.tick()
        while True:
            await asyncio.sleep(TICK_INTERVAL_S)
            state = self._stalls.tick()
            if state.suspended_s not in (0.0, before.suspended_s):
                self._activity.record_activity()
                for source in self._sources:
                    source.request_read()
            before = state

    def _adapt_pace(self, before: Snapshot, now: Snapshot) -> None:
        """Read sooner what a change puts in doubt; `follow` calls this, because further snapshots would cost more."""
        if any(finding.severity is Severity.CRITICAL for finding in now.findings):
            self._activity.record_activity()
        if self._requests_fail != now.availability.requests.is_failing:
            self._requests_fail = now.availability.requests.is_failing
            self._reschedule()
            self._activated.set()
        if (stopped := {hold.target for hold in now.holds if hold.stopped}) != self._stopped_nodes:
            self._stopped_nodes = stopped
            self._reschedule()
        self._refresh_health(self._checks.update(now))
        self._refresh_services(_collect_health(before), _collect_health(now))
        # A member that was silent and now refuses connections is still down, but its host has returned.
        self._refresh_services({}, dict.fromkeys(_list_closed_members(now) - _list_closed_members(before), Health.DOWN))
        if _summarize_balancers(before) != _summarize_balancers(now):
            self._standbys.request_read()

    def _reschedule(self) -> None:
        """Let every source wait only for its present interval."""
        for source in self._sources:
            source.reschedule()

    def _refresh_health(self, servers: Iterable[str]) -> None:
        if due := set(servers):
            for source in self._sources:
                if source.server in due:
                    source.request_read()

    def _refresh_services(self, before: Mapping[str, Health], now: Mapping[str, Health]) -> None:
        """Read the services of nodes that have just failed or returned: they may have been stopped or started."""
        changed = {name for name, state in now.items() if state is not before.get(name, Health.UP)}
        for source in self._sources if changed else ():
            if source.node in changed or source in self._failover.sources:
                source.request_read()

    async def _wait_for_reads(self, start_s: float, due: list[PolledSource]) -> None:
        while any(source.last_read_s < start_s for source in due):
            self._view_stored.clear()
            await self._view_stored.wait()

    def _concerns_no_member(self, nodes: Collection[str] = ()) -> bool:
        """Whether only servers or load balancers are changed. Their plans and proofs need only the members' states."""
        targets = {*nodes, *self._activity.targets}
        if not targets or self._requests_fail:
            return False
        return targets <= {node.name for node in self._store.layout.nodes if "member" not in node.roles}

    async def _read_members(self, *, only_states: bool) -> None:
        if replica_set := self._replica_set:
            start_s = time.monotonic()
            self._members_read_s = start_s
            self._members_requested.clear()
            try:
                async with asyncio.timeout(READ_TIMEOUT_S):
                    if only_states and supports(replica_set, LooksAtStates):
                        views = await replica_set.look_at_states()
                    else:
                        views = await replica_set.look()
            except Exception as error:  # noqa: BLE001 - a plugin may raise anything; its members become UNKNOWN by age
                if not (isinstance(error, TimeoutError) and self._stalls.explains_timeout(start_s)):
                    report_failure("reading the replica set", error)
                return
            for view in views if replica_set is self._replica_set else ():
                # This view is complete, so a shorter one that arrived meanwhile must not replace it.
                await self._put(view, max(start_s, self._pushed_s.get(view.address, start_s)))

    async def _poll_members(self) -> None:
        """Read all members often during a change, a plan or an outage; at other times their plugin decides."""
        while True:
            await self._activated.wait()
            while self._activity.is_changing_or_planning or self._requests_fail:  # a queue may be the cause
                await self._wait_while_members_are_fresh()
                interval_s = MEMBER_POLL_INTERVAL_S if self._activity.is_change_running else 2 * MEMBER_POLL_INTERVAL_S
                read_s = self._members_read_s
                with suppress(TimeoutError):
                    async with asyncio.timeout(read_s + interval_s - time.monotonic()):
                        await self._members_requested.wait()
                if self._members_read_s == read_s:  # otherwise a refresh has begun meanwhile
                    await self._read_members(only_states=self._concerns_no_member())
            self._activated.clear()

    async def _wait_while_members_are_fresh(self) -> None:
        """Wait while plans only stay open and the last read of the members is still fresh enough for them."""
        since_read_s = time.monotonic() - self._members_read_s
        await wait_until(
            lambda: self._requests_fail or not self._activity.has_only_open_plans,
            compute_fresh_interval_s(MAX_OBSERVATION_AGE_S, since_read_s) - since_read_s,
            interval_s=MEMBER_POLL_INTERVAL_S,
        )

    async def _resolve_hosts(self, max_age_s: float = DNS_INTERVAL_S) -> None:
        """Resolve host names if a node cannot be identified without them, in a snapshot of at most this age."""
        if hosts := list_hosts_to_resolve(self._store.get_recent_snapshot(time.monotonic(), max_age_s)):
            await self._put(await resolve_hosts(hosts), time.monotonic())

    async def _poll(self, source: PolledSource) -> None:
        async for view, start_s in source.poll(self._get_interval_s):
            if await self._put(view, start_s, source.pace.max_interval_s):
                source.pace.record_change()

    async def _follow_members(self, replica_set: ReplicaSetPort) -> None:
        while True:
            async for view in replica_set.follow():
                self._set_history.record_member_view(view)
                self._pushed_s[view.address] = time.monotonic()
                await self._put(view, self._pushed_s[view.address])
            await asyncio.sleep(RESTART_DELAY_S)

    async def _put(self, view: View, at_s: float, interval_s: float = 0.0) -> bool:
        """Keep a view, and return whether its state has changed.

        `at_s` is when its read began, because older data proves nothing about a change. `interval_s` is the longest
        interval of its source.
        """
        if self._is_local_timeout(view, at_s):
            return False
        if isinstance(view, MemberView) and is_only_write_probe_late(view.facts):
            self._stalls.explains_timeout(at_s - WRITE_PROBE_FAILURE_S)  # if so, this console counts as starved
        self._store.set_console_state(self._stalls.tick())
        changed = self._store.put(view, at_s, interval_s)
        if changed:
            if isinstance(view, BalancerView):
                view = self._store.balancers.get(view.balancer, view)  # with its faults
            before = self._states.get(get_source_key(view))
            now = strip_measurements(view)
            self._states[get_source_key(view)] = now
            changed = now != before
            if changed and before is not None:  # the first reads of the hosts are spread over the first minute
                self._activity.record_activity()
                self._read_host_of_silent_role(view)
        # While a change is running, every value may be needed by its proof.
        if changed or self._activity.is_change_running:
            self._state_changed.set()
        self._view_stored.set()
        return changed

    def _read_host_of_silent_role(self, view: View) -> None:
        """Request a read of the host of a role that gives no answer.

        Hosts are read rarely, but only their answer tells a machine that is off from services that hang.

        For a load balancer on a machine of its own, that decides whether a held standby must return.
        """
        if not isinstance(view, HealthView | BalancerView | MemberView) or not is_unanswered(view):
            return
        names = self._store.list_nodes_on_same_machine(get_source_key(view)[1], time.monotonic())
        if isinstance(view, BalancerView):
            names = names | {view.balancer}
        for source in self._sources if names else ():
            if source.host_node in names:
                source.request_read()

    def _is_local_timeout(self, view: View, start_s: float) -> bool:
        """Whether the view only reports a deadline that this machine was too busy to keep."""
        self._stalls.start_counting_waits()
        now_s = time.monotonic()
        key = get_source_key(view)
        is_recent = now_s - self._answered_s.setdefault(key, now_s) < self._store.layout.stale_after_s
        is_explained = _is_timeout(view) and self._stalls.explains_timeout(start_s)
        may_be_timeout = is_unanswered(view) and not is_access_denied(view)
        if is_recent and may_be_timeout and (is_explained or self._stalls.is_overloaded()):
            return True
        self._answered_s[key] = now_s
        return False


def _is_timeout(view: View) -> bool:
    if not isinstance(view, HealthView | BalancerView | MemberView):
        return False
    reason = view.itself.reason if isinstance(view, MemberView) else view.reason
    return classify(reason).code is ReasonCode.NO_ANSWER


def is_different(before: Snapshot, after: Snapshot) -> bool:
    """Whether more has changed than ages and rates."""
    return before != after or before.replica_set.history is not after.replica_set.history


def _summarize_states(snapshot: Snapshot) -> object:
    """Return the states that decide which hosts and processes an inspection asks."""
    replica_set = snapshot.replica_set
    members = [(m.address, m.configured, m.state, m.process_id) for m in replica_set.members]
    return _collect_health(snapshot), members, replica_set.config_version


def _summarize_balancers(snapshot: Snapshot) -> object:
    """Return the states whose change puts the last test of the standbys in doubt."""
    return [(b.health, b.reloads) for b in snapshot.balancers], [probe.failure for probe in snapshot.probes]


def _collect_health(snapshot: Snapshot) -> dict[str, Health]:
    """The health of every part that has been read, by name."""
    tiers = snapshot.app_servers, snapshot.balancers, snapshot.replica_set.members
    return {part.name: part.health for tier in tiers for part in tier if not is_not_read_yet(part)}


def _list_closed_members(snapshot: Snapshot) -> set[str]:
    members = snapshot.replica_set.members
    return {member.name for member in members if classify(member.reason).code is ReasonCode.CONNECTION_REFUSED}
