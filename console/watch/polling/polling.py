"""Watches one cluster: every source in its own task, so that none can delay or stop another.

The poller owns the tasks, and reads on request. Its parts have one job each:

- `source_set.py` has the sources, and `members.py` reads the replica set.
- `schedule.py` decides when each source is read.
- `intake.py` puts each result into the store.
- `publisher.py` decides when a snapshot is made.
- `first_rates.py` takes the further readings of the first seconds.
"""

import asyncio
import math
import time
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Collection,
    Coroutine,
    Iterable,
    Iterator,
)
from contextlib import ExitStack, asynccontextmanager, contextmanager, suppress
from datetime import UTC, datetime
from functools import partial
from typing import Any

from console.base.system.tasks import TaskOwner, run_together
from console.base.system.waiting import POLL_INTERVAL_S
from console.cluster.availability.visibility import list_outdated_nodes
from console.cluster.history.samples import Sample
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.merging.pools import get_pool_member_key
from console.cluster.snapshot import PoolChanges, Snapshot
from console.cluster.snapshot.questions import ExtraReads, Question
from console.cluster.views import BalancerView, LeaseView
from console.config.clusterfile import WatchTable
from console.ports.bundled_replica_set import ShowsNotes
from console.ports.bundled_shell import KeepsAnswers
from console.ports.capabilities import supports
from console.ports.protocols import KeepsLease, ProbeReply
from console.watch.inspection.dns import list_hosts_to_resolve, resolve_hosts
from console.watch.inspection.readers import InspectionReaders
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.prober import Prober, count_answer
from console.watch.instances.service_identity import identify_services
from console.watch.polling.attention import ActivityTracker
from console.watch.polling.first_rates import RateSampler
from console.watch.polling.history import HistoryReader
from console.watch.polling.inspector import Inspector
from console.watch.polling.intake import ViewIntake
from console.watch.polling.kept_inspections import read_question_stamps
from console.watch.polling.members import MEMBER_POLL_INTERVAL_S, MemberPoller
from console.watch.polling.publisher import SnapshotPublisher
from console.watch.polling.schedule import MIN_PROBE_INTERVAL_S, ReadSchedule, collect_health
from console.watch.polling.shared_snapshot import SharedSnapshot
from console.watch.polling.source import PolledSource
from console.watch.polling.source_set import SourceSet
from console.watch.polling.starvation import TICK_INTERVAL_S, StallDetector
from console.watch.team.probe_notes import ProbeNotes

REFRESH_TIMEOUT_S = 8.0
"""The time limit of one complete read; a source that has not answered by then keeps its last state."""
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
        self._tasks = TaskOwner()
        self._sources = SourceSet(store, self._activity, self._stalls, self.observe, read_only=read_only)
        self._set_plugins(plugins, intervals)
        self._intake = ViewIntake(store, self._sources, self._activity, self._stalls)
        self._members = MemberPoller(store, self._sources, self._intake, self._activity, self._stalls)
        self._schedule = ReadSchedule(store, self._sources, self._members, self._activity)
        self._publisher = SnapshotPublisher(
            lambda: self.snapshot(), self._intake.state_changed, self._schedule, self._activity
        )
        self._probe_notes = ProbeNotes(
            store, self._list_probe_intervals, lambda: self.metrics_interval_s, lambda: self._activity.is_idle
        )
        self._rates = RateSampler(self.observe, self._read_sample, self._probe_notes)
        self.inspector = Inspector(lambda: self._readers, self._intake.put, self._read_stamp)
        self.has_been_refreshed = False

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
        self._store.switch_layout(first_read)
        self._set_plugins(plugins, intervals)
        self._schedule.request_reads_for_plans(ExtraReads.ALL)
        self._schedule.request_services_of_failed_nodes(self.snapshot())
        self._intake.state_changed.set()

    def _set_plugins(self, plugins: PluginInstances, intervals: WatchTable) -> None:
        self.plugins = plugins
        self._store.set_services(identify_services(plugins.services, self._store.layout.nodes))
        if supports(plugins.replica_set, KeepsLease):
            self._store.expect_shared_state(intervals.lease_s)
        self._sources.set_plugins(plugins, intervals)
        self._shared = SharedSnapshot(self._store, self.observe)
        self._readers = InspectionReaders(plugins, self._store.layout.nodes, self._shared.get, self.read_installations)
        self._set_history = HistoryReader(plugins.replica_set, self._store.put_replica_set_history)

    def _start_tasks(self) -> None:
        tasks = self._tasks
        for source in self._sources.all:
            tasks.keep_running(f"reading {source.name}", partial(self._poll, source))
        tasks.repeat("resolving host names", self._resolve_hosts, DNS_INTERVAL_S)
        tasks.keep_running("detecting suspensions", self._detect_suspension)
        self.inspector.open()
        if replica_set := self.plugins.replica_set:
            follow = partial(self._members.follow_forever, replica_set, self._set_history)
            tasks.keep_running("following the replica set", follow)
            tasks.keep_running("reading the replica set", self._members.poll_forever)
            if not self._reads_once:
                tasks.keep_running("reading the history of the replica set", self._set_history.poll_forever)
        self._start_probe_notes()

    def _start_probe_notes(self) -> None:
        port = self.plugins.replica_set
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
            prober.empty_result.name: max(MIN_PROBE_INTERVAL_S, self._schedule.get_interval_s(source), prober.latency_s)
            for prober, source in zip(self.plugins.probers, self._sources.probes, strict=True)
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
        return self._publisher.metrics_interval_s

    def record_user_activity(self) -> None:
        was_idle = self._activity.is_idle
        self._activity.record_activity()
        if was_idle:
            self._intake.state_changed.set()
            self._schedule.reschedule()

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
        if self._sources.standbys.prober.has_work:
            await self._read([self._sources.standbys])
        return self.snapshot()

    async def read_probes(self) -> None:
        await self._read(self._sources.probes)

    def forget_state_lost_on_reload(self, server: str) -> None:
        """Forget the state that this server lost in a reload, because an operator has set it again."""
        app = self.observe().find_app_server(server)
        self._store.forget_states_lost_on_reload([get_pool_member_key(entry) for entry in app.entries] if app else [])

    def follow(self) -> AsyncGenerator[Snapshot]:
        """Return the stream of snapshots. It is for one reader, the monitor."""
        return self._publisher.follow()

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
        sources = self._sources.all
        due = self._sources.list_for_refresh(nodes, extras, background=background)
        due += self._sources.failover.request_full_reads(nodes)
        self.has_been_refreshed = True
        self._rates.refreshed_s = time.monotonic()
        await self._read(due, only_states=not background and self._members.needs_only_states(nodes))
        has_new_cluster_file = sources is not self._sources.all
        if has_new_cluster_file or nodes != self._store.add_service_peers(nodes):
            await self.read_sources(background=background, nodes=nodes, extras=extras)

    async def read_installations(self) -> None:
        """Read the files of all application servers again."""
        await self._read(self._sources.select(lambda source: bool(source.installation_reader_node)))

    async def inspect(self, *questions: Question | None) -> None:
        """Read these inspections now; before them the members and pools, whose addresses they need."""
        if any(questions):
            balancers = self._sources.select(lambda source: source.provides_balancer_counters)
            await self._read([source for source in balancers if not source.has_been_read])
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
        self._sources.failover.complete_since_s = since_s
        if supports(self.plugins.shells, KeepsAnswers):
            self.plugins.shells.require_answers_since(since_s)

    async def _read_stamp(self, question: Question) -> object:
        if not supports(self.plugins.shells, KeepsAnswers):
            return None
        snapshot = self._shared.get()
        stamps = await read_question_stamps(self.plugins, snapshot, question)
        return (stamps, _summarize_states(snapshot)) if stamps else None

    def request_first_size_read(self, node: str) -> None:
        """Read the size of this node now if it is still waiting for its turn after the start."""
        for source in self._sources.select(lambda source: source.node == node):
            if source.extra_read is ExtraReads.SIZE and not source.has_been_read:
                source.request_read()

    def request_counter_reads(self) -> None:
        """Read the load balancers now, without waiting for their next interval."""
        self._sources.request_reads(lambda source: source.provides_balancer_counters)

    async def read_for_proof(self, node: str) -> None:
        """Read what may show the effect of an operation on this node. A slow source does not delay the proof."""
        start_s = time.monotonic()
        due = self._sources.select(
            lambda source: source.provides_balancer_counters or self._schedule.is_needed_by_change(source)
        )
        for source in due:
            source.request_read()
        if self.observe().find_app_server(node) is None:
            self._members.request_read()
        with suppress(TimeoutError):
            async with asyncio.timeout(POLL_INTERVAL_S):
                await self._intake.wait_for_reads(start_s, due)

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
            self._rates.head_start_s = read_s

    async def read_rates(self) -> None:
        """Read the counters again until the state of the service is known.

        This follows a refresh in the first seconds.
        """
        snapshot = await self._rates.read_rates()
        if self._sources.standbys.has_missed_host(snapshot):
            await self.read_standbys()

    def has_undecided_errors(self) -> bool:
        return self._rates.has_undecided_errors()

    async def follow_undecided_errors(self) -> None:
        await self._rates.follow_undecided_errors()

    async def _read_sample(self) -> None:
        await self._read(self._sources.list_for_sample())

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
                await run_together(
                    self._members.read(only_states=only_states), self._intake.wait_for_reads(start_s, due)
                )
        await self._resolve_hosts(max_age_s=0.0)

    def record_planning(self, node: str, extras: ExtraReads = ExtraReads.ALL, *, was_read: bool = False) -> None:
        """Note that a change of that node is being planned: read what the plan relies on now, and then often."""
        is_new = not self._activity.is_planning(node, extras)
        for name in self._store.add_service_peers([node]):
            self._activity.record_planning(name, extras)
        self._members.wake()
        if is_new:
            if not was_read:
                self.forget_kept_answers()
                self._schedule.request_reads_for_plans(extras)
            self._schedule.reschedule()

    @contextmanager
    def poll_fast(self, node: str, extras: ExtraReads) -> Iterator[None]:
        """Within this block, read often what the proof of a change of that node may need."""
        with ExitStack() as stack:
            for name in self._store.add_service_peers([node]):
                stack.enter_context(self._activity.track_change(name, extras))
            self._members.wake()
            self._schedule.reschedule()
            yield

    async def _detect_suspension(self) -> None:
        """Read everything again after this console was suspended."""
        before = self._stalls.tick()
        while True:
            await asyncio.sleep(TICK_INTERVAL_S)
            state = self._stalls.tick()
            if state.suspended_s not in (0.0, before.suspended_s):
                self._activity.record_activity()
                for source in self._sources.all:
                    source.request_read()
            before = state

    async def _resolve_hosts(self, max_age_s: float = DNS_INTERVAL_S) -> None:
        """Resolve host names if a node cannot be identified without them, in a snapshot of at most this age."""
        if hosts := list_hosts_to_resolve(self._store.get_recent_snapshot(time.monotonic(), max_age_s)):
            await self._intake.put(await resolve_hosts(hosts), time.monotonic())

    async def _poll(self, source: PolledSource) -> None:
        async for view, start_s in source.poll(self._schedule.get_interval_s):
            if await self._intake.put(view, start_s, source.pace.max_interval_s):
                source.pace.record_change()


def _summarize_states(snapshot: Snapshot) -> object:
    """Return the states that decide which hosts and processes an inspection asks."""
    replica_set = snapshot.replica_set
    members = [(m.address, m.configured, m.state, m.process_id) for m in replica_set.members]
    return collect_health(snapshot), members, replica_set.config_version
