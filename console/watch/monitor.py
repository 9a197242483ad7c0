"""One cluster as it is read: its snapshots, logs and recording. It changes nothing; `Session` adds the changes."""

import asyncio
import threading
import time
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Collection, Iterator
from contextlib import AsyncExitStack, aclosing, asynccontextmanager, contextmanager
from datetime import datetime
from pathlib import Path
from typing import Protocol, Self

from msgspec.structs import asdict, replace

from console.base.error_log import start_error_log
from console.base.system.process import list_crashed_runs
from console.base.system.resolver import Resolver
from console.base.system.tasks import TaskOwner, run_together
from console.base.values.outcome import Outcome
from console.base.values.text import sanitize
from console.cluster.events.changes import ChangeTracker
from console.cluster.events.timeline_entry import TimelineEntry
from console.cluster.evidence.clues import ClueKind
from console.cluster.findings.console_state import report_recording_failure
from console.cluster.findings.decisions import correct_advice
from console.cluster.findings.finding import sort_findings
from console.cluster.findings.readiness import add_readiness
from console.cluster.findings.unfinished_runs import UnfinishedChange, report_unfinished_changes
from console.cluster.history.samples import Sample, make_sample
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.repair.order import add_repairs
from console.cluster.routing.downtime import list_downtime_holds
from console.cluster.sizing import Sizing
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.activity import Activity, read_effect
from console.cluster.snapshot.evidence import HostFact
from console.cluster.snapshot.machines import list_neighbours
from console.cluster.snapshot.questions import ExtraReads
from console.cluster.snapshot.readiness import AcceptedRisk
from console.cluster.snapshot.repair import Repair
from console.config.clusterfile import ClusterFile, WatchTable
from console.config.node_names import complete_node_name
from console.ports.capabilities import supports
from console.ports.protocols import KeepsLease, LeaseStore, ProbesWrites, TellsSizing
from console.watch.inspection import logs, raw
from console.watch.inspection.investigation import Investigation
from console.watch.inspection.logs import LogTail
from console.watch.inspection.raw import RawOutput
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.polling.accepted_faults import AcceptedFaults
from console.watch.polling.polling import Poller
from console.watch.polling.publisher import is_different
from console.watch.polling.readiness import ReadinessTester
from console.watch.polling.trusted_probes import TrustedProbes
from console.watch.recording import load_recorder, read_last_snapshot
from console.watch.reloading import FileReloader
from console.watch.team.board import TeamBoard
lazy from console.watch.recording.recorder import Recorder

Events = tuple[TimelineEntry, ...]
Listener = Callable[[Snapshot, Events], object]
"""A function that is called with each snapshot, and with what has changed since the one before."""

SECONDS_PER_DAY = 86400.0
ONE_SHOT_POLL_INTERVALS = WatchTable(
    health_s=SECONDS_PER_DAY,
    balancers_s=SECONDS_PER_DAY,
    hosts_s=SECONDS_PER_DAY,
    services_s=SECONDS_PER_DAY,
    lease_s=SECONDS_PER_DAY,
    probes_s=SECONDS_PER_DAY,
)
"""Intervals for a command that reads the cluster once, and ends before the next read."""


async def create_plugins(file: ClusterFile) -> PluginInstances:
    """Make the plugins of a cluster file, which also finds the secrets in their settings. Raises ClusterFileError."""
    Resolver.install()
    return await asyncio.to_thread(PluginInstances.from_file, file)


@asynccontextmanager
async def start_polling(file: ClusterFile, plugins: PluginInstances, *, once: bool = False) -> AsyncIterator[Poller]:
    """Read the plugins, and close them at the end; with `once`, they are read only on request."""
    intervals = ONE_SHOT_POLL_INTERVALS if once else file.table.watch
    poller = Poller(plugins, ObservationStore(file.layout), intervals, read_only=once)
    try:
        async with poller:
            yield poller
    finally:
        await poller.plugins.close()


class Advisor(Protocol):
    """Finds the next steps. That needs the planner, which a monitor does not import."""

    repairs: tuple[Repair, ...]

    def observe(self, snapshot: Snapshot) -> None: ...
    async def wait_for_repairs(self, snapshot: Snapshot) -> Snapshot: ...


class _KeptSnapshot(threading.local):
    """The snapshot that the present thread keeps."""

    snapshot: Snapshot | None = None
    loop: asyncio.AbstractEventLoop | None = None
    """The event loop of the monitor, if that runs in another thread."""


class Monitor:
    """Reads one cluster, with the current version of its cluster file."""

    def __init__(self, file: ClusterFile, plugins: PluginInstances, poller: Poller, state_dir: Path) -> None:
        self.file = file
        self.plugins = plugins
        self.poller = poller
        self.recorder: Recorder | None = None
        self.advisor: Advisor | None = None
        self.team = TeamBoard(lambda: None, state_dir, file.path)
        """The runs of all operators."""
        self.journal_changes: dict[str, UnfinishedChange] = {}
        """The unfinished changes in the journal of this console, by run. A monitor does not read the journal itself."""
        self.reloader = FileReloader(self)
        self._state_dir = state_dir
        self._accepted_faults = AcceptedFaults(state_dir, file.layout.cluster)
        self._trusted_probes = TrustedProbes(state_dir, file.layout.cluster)
        self._trusted_probes.restore(file.table.probes, plugins.probers)
        self._probes_writes = False
        self._kept = _KeptSnapshot()
        self._changes: ChangeTracker | None = None
        """The finder of events; None until the first `refresh`, whose results are no events."""
        self._listeners: list[Listener] = []
        self._publishing = TaskOwner()
        self.investigation = Investigation(self, self._publishing, self.publish)
        self.readiness = ReadinessTester(poller, lambda: self.file.layout, self._publishing)
        self._publisher: asyncio.Task[None] | None = None
        self._publisher_lock = asyncio.Lock()
        """The lock with which a cancelled publisher has ended before its successor follows the poller."""

    @staticmethod
    @asynccontextmanager
    async def open(
        file: ClusterFile, state_dir: Path, *, once: bool = False, record: bool = False
    ) -> AsyncIterator[Monitor]:
        """Start to read a cluster, with the options of `keep_open`. Raises ClusterFileError."""
        async with (
            start_polling(file, await create_plugins(file), once=once) as poller,
            Monitor(file, poller.plugins, poller, state_dir).keep_open(once=once, record=record) as monitor,
        ):
            yield monitor

    @asynccontextmanager
    async def keep_open(self, *, once: bool = False, record: bool = False) -> AsyncIterator[Self]:
        """Follow the cluster file, and the runs of other operators unless the cluster is read only `once`.

        With `record`, it is recorded from the first `refresh` on, the hosts are asked for evidence on each fault,
        and readiness is tested in the background.
        """
        start_error_log(self._state_dir)
        async with AsyncExitStack() as stack:
            await stack.enter_async_context(self.reloader.watch_file())
            await stack.enter_async_context(self._publishing)
            if record:
                self.recorder = await stack.enter_async_context(aclosing(load_recorder(self, self._state_dir)))
                stack.enter_context(self.subscribe(self.recorder.record))
            self.team = TeamBoard(lambda: self.lease_store, self._state_dir, self.file.path)
            self.team.on_server_ready = self.poller.forget_state_lost_on_reload
            self.team.on_pool_changes = self.poller.set_pool_changes
            await stack.enter_async_context(
                self.team.poll_forever(lambda: SECONDS_PER_DAY if once else 2 * self.poller.metrics_interval_s)
            )
            yield self

    @property
    def cluster(self) -> str:
        return self.file.table.name

    @property
    def environment(self) -> str:
        """The environment of the cluster, such as `production`; shown in every confirmation."""
        return self.file.table.environment

    @property
    def snapshot(self) -> Snapshot:
        """The latest state, with the age of each value; does not wait."""
        return self._kept.snapshot or self._add_local_state(self.poller.snapshot())

    @contextmanager
    def keep_snapshot(self) -> Iterator[None]:
        """Make `snapshot` only once within this block, so that all its readers see the same state.

        It must not await.
        """
        outer = self._kept.snapshot
        self._kept.snapshot = self.snapshot
        try:
            yield
        finally:
            self._kept.snapshot = outer

    async def compute_in_thread[ResultT](self, compute: Callable[[], ResultT]) -> ResultT:
        """Call a function in a thread, where `snapshot` stays the present one: only the event loop may make another."""
        snapshot = self.snapshot
        loop = asyncio.get_running_loop()

        def compute_on_snapshot() -> ResultT:
            self._kept.snapshot = snapshot
            self._kept.loop = loop
            try:
                return compute()
            finally:
                vars(self._kept).clear()

        return await asyncio.to_thread(compute_on_snapshot)

    def _call_in_loop(self, function: Callable[[], None]) -> None:
        """Call a function at once; from `compute_in_thread`, let the event loop call it."""
        if self._kept.loop:
            self._kept.loop.call_soon_threadsafe(function)
        else:
            function()

    @property
    def activity(self) -> Activity | None:
        """The change that this console is running."""
        return None

    @property
    def is_busy(self) -> bool:
        """Whether this console runs a change or a runbook, which needs the same plugins until its end."""
        return False

    @property
    def samples(self) -> tuple[Sample, ...]:
        """Samples for the charts since the start, oldest first."""
        return self.poller.samples

    def take_sample(self, snapshot: Snapshot | None = None) -> Sample:
        """The present values, for the time until the first of `samples` is due. Passing a snapshot saves making one."""
        return make_sample(snapshot or self.snapshot, time.monotonic())

    @property
    def sizing(self) -> Sizing | None:
        """The application vendor's sizing table, if the plugin has one."""
        return self.plugins.health.sizing() if isinstance(self.plugins.health, TellsSizing) else None

    @property
    def lease_store(self) -> LeaseStore | None:
        """Where the replica set stores the lease, holds and approvals; None if it stores none."""
        replica_set = self.plugins.replica_set
        return replica_set.lease if self.file.table.safety.lease and isinstance(replica_set, KeepsLease) else None

    async def use_cluster_file(self, file: ClusterFile, plugins: PluginInstances) -> None:
        """Continue with another version of the cluster file; only the reloader calls this."""
        self.file = file
        self.plugins = plugins
        self._trusted_probes.restore(file.table.probes, plugins.probers)
        self.readiness.expire_results()
        if self._probes_writes:
            self.start_write_probe()

    def start_write_probe(self) -> None:
        """Start the write probe if the cluster file has one; a session that may make changes does so by itself."""
        self._probes_writes = True
        if supports(self.plugins.replica_set, ProbesWrites):
            self.plugins.replica_set.start_write_probe()

    async def refresh(self, *nodes: str, extras: ExtraReads = ExtraReads.ALL) -> Snapshot:
        """Read every source again, within the deadlines; also services and sizes of these nodes."""
        await run_together(self.poller.refresh_with_rates(nodes, extras=extras), self.team.refresh())
        return await self._begin_following()

    async def _begin_following(self) -> Snapshot:
        """Return the snapshot after a complete read. Events and the recording begin with the first one."""
        snapshot = self.snapshot
        self._changes = self._changes or ChangeTracker(snapshot)
        if self.recorder:
            await self.recorder.start()
        return snapshot

    async def refresh_nodes(self, *nodes: str) -> Snapshot:
        """Read like `refresh`, but faster: without the other hosts, the rates and the runs of other operators."""
        return self._add_local_state(await self.poller.refresh(background=False, nodes=nodes))

    async def update_reboot_reports(self, nodes: Collection[str]) -> None:
        """Find out now whether these nodes would come back from a reboot, and show the result."""
        await self.readiness.update(nodes)
        self.publish()

    def publish(self, snapshot: Snapshot | None = None) -> None:
        """Compare a snapshot, by default the present one, with the one before, and call all listeners."""
        snapshot = snapshot or self.snapshot
        if (self.recorder or self.advisor) and self._changes:
            self.investigation.observe(snapshot)
            snapshot = self.investigation.add_evidence(snapshot)
        if self.advisor and self._changes:
            self.advisor.observe(snapshot)
            snapshot = self._add_repairs(snapshot)
        if self.recorder and self._changes and not self.is_busy:
            self.readiness.observe(snapshot)
        events = self._changes.detect_changes(snapshot) if self._changes else ()
        for listener in tuple(self._listeners):
            listener(snapshot, events)

    @contextmanager
    def subscribe(self, listener: Listener) -> Iterator[None]:
        """Call a listener within this block: for each change of state, and at intervals for numbers and ages.

        All listeners share these snapshots; without a listener, none is made.
        """
        if not self._listeners:
            self._publisher = self._publishing.keep_running("following the cluster", self._publish_forever)
        self._listeners.append(listener)
        try:
            yield
        finally:
            self._listeners.remove(listener)
            if self._publisher and not self._listeners:
                self._publisher.cancel()

    async def follow_events(self) -> AsyncGenerator[Events]:
        """The events of each snapshot; most have none."""
        queue: asyncio.Queue[Events] = asyncio.Queue()
        with self.subscribe(lambda _, events: queue.put_nowait(events)):
            while True:
                yield await queue.get()

    async def follow(self) -> AsyncGenerator[Snapshot]:
        """The current snapshot, then the newest one whenever it differs."""
        shown = self.snapshot
        newest = shown
        published = asyncio.Event()

        def keep(snapshot: Snapshot, _: Events) -> None:
            nonlocal newest
            newest = snapshot
            published.set()

        with self.subscribe(keep):
            yield shown
            while await published.wait():
                published.clear()
                if is_different(shown, newest):
                    yield (shown := newest)

    async def _publish_forever(self) -> None:
        async with self._publisher_lock, aclosing(self.poller.follow()) as snapshots:
            async for snapshot in snapshots:
                self.publish(self._add_local_state(snapshot))

    async def read_raw(self, node: str, tier: str = "") -> RawOutput:
        """Unprocessed output of the programs on a node, or of one tier. Raises OperatorError."""
        node = complete_node_name(self.file.layout, node)
        return await raw.read_raw_output(self.plugins, self.file.layout, node, tier=tier, secrets=self.secrets)

    async def read_log(self, node: str, lines: int = logs.DEFAULT_LINE_COUNT, *, connections: bool = False) -> LogTail:
        """The last lines of a service's log, or the problem with reading them. Raises AmbiguousNameError."""
        node = complete_node_name(self.file.layout, node)
        return await logs.read_log(
            self.plugins,
            node,
            lines,
            secrets=self.secrets,
            connections=connections,
            neighbours=list_neighbours(self.snapshot.nodes, node),
        )

    async def read_recorded_snapshot(self, before: datetime) -> Snapshot | None:
        """Return the last snapshot that any console on this machine has recorded until then; None if there is none."""
        return await asyncio.to_thread(read_last_snapshot, self.file, self._state_dir, before)

    @property
    def secrets(self) -> list[str]:
        """The secrets of the cluster file, to be hidden in whatever is read."""
        return [secret.reveal() for secret in self.file.secrets]

    def list_recent_runs(self) -> Iterator[HostFact]:
        """The changes of all operators, as far as they are shared."""
        for change in (change for run in self.team.list_runs() for change in run.all_changes):
            if change.outcome != Outcome.REFUSED:
                text = f"{change.operator} ran {change.action_and_target}"
                yield HostFact(
                    kind=ClueKind.CHANGE.value,
                    source="journal",
                    text=text,
                    nodes=(change.target,),
                    at=change.at,
                    is_return=read_effect(change.effect).returns_to_service,
                )

    def _add_repairs(self, snapshot: Snapshot) -> Snapshot:
        if self.advisor and self.advisor.repairs != snapshot.repairs:
            return add_repairs(snapshot, self.advisor.repairs)
        return snapshot

    def _add_local_state(self, snapshot: Snapshot) -> Snapshot:
        """Add what only this machine knows: dead runs, evidence, next steps, and the findings about this console."""
        snapshot = self.investigation.add_evidence(snapshot)
        if snapshot.lease and not snapshot.lease.ours and self._is_run_dead(snapshot.lease.run):
            snapshot = replace(snapshot, lease=None)  # the next change takes it over at once
        if snapshot.expired_lease and (self.lease_store is None or self._is_run_dead(snapshot.expired_lease.run)):
            snapshot = replace(snapshot, expired_lease=None)
        snapshot = correct_advice(snapshot, stores_holds=self.lease_store is not None)
        if holds := list_downtime_holds(snapshot):
            snapshot = replace(snapshot, downtime_run_state=self.team.find_downtime_run_state(holds))
        risks = tuple(sanitize(AcceptedRisk(**asdict(table))) for table in self.file.table.accepted_risks)
        snapshot = add_readiness(snapshot, self.readiness.reports, self._accepted_faults.complete(risks))
        self._accepted_faults.remember(risks, snapshot)
        self._trusted_probes.remember()
        if findings := tuple(self._list_own_findings()):
            snapshot = replace(snapshot, findings=sort_findings((*snapshot.findings, *findings)))
        return self._add_repairs(snapshot)  # last, because a step that ends an outage changes the order

    def _list_own_findings(self) -> Iterator[Finding]:
        yield from self.reloader.findings
        own = (change for run, change in self.journal_changes.items() if not self.team.find_run_of_others(run))
        yield from report_unfinished_changes(self.cluster, (*self.team.list_unfinished_changes(), *own))
        if self.recorder and self.recorder.problem:
            yield from report_recording_failure(self.cluster, self.recorder.problem)

    def _is_run_dead(self, run: str) -> bool:
        """Whether it is a run of this machine that has died, or has left its lease behind."""
        return run in list_crashed_runs(self._state_dir, self.cluster)
