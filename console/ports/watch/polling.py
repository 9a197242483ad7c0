"""Watches one cluster: every source in its own task, so that none can delay or stop another."""

import asyncio
import time
from collections.abc import AsyncGenerator, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import UTC, datetime

from console.cluster.base.freshness import awaited
from console.cluster.history.samples import Sample
from console.cluster.merging.observation_store import ObservationStore
from console.cluster.merging.pools import pool_place
from console.cluster.observed import source as source_of
from console.cluster.observed import unanswered
from console.cluster.snapshot import AppServer, Balancer, Health, Member, Severity, Snapshot
from console.cluster.views import BalancerView, View
from console.ports.config.clusterfile import WatchTable
from console.ports.instances import PluginInstances
from console.ports.protocols import ReplicaSetPort
from console.ports.watch import names
from console.ports.watch.attention import Attention, BalancerChecks
from console.ports.watch.pace import strip_measurements
from console.ports.watch.source import Source, make_probe_source, sources
from console.ports.watch.starvation import TICK_S, Pulse

PUBLISH_EVERY_S = 0.05
"""Changes within this time are published together."""
PAUSE_TIMES, PAUSE_MOST_S = 100, 1.0
"""After a snapshot, the pause lasts this many times as long as the work for it, at most PAUSE_MOST_S."""
NUMBERS_EVERY_S, NUMBERS_RESTING_S = 1.0, 5.0
"""Changes of numbers such as sessions and lag are published this often, and so are changes that come with age."""
RESTING_TIMES = 1.5
"""While nothing needs attention, sources are read this many times less often; a late answer is still not too old."""
HURRY_EVERY_S = 0.25
"""How often load balancers and the health check of the changed node are read while an action runs."""
TOUCHED_EVERY_S = 1.0
"""How often service and size of the changed node are read meanwhile; each read is a command there."""
MEMBERS_EVERY_S = 0.5
"""How often all members are read while an action runs; while one is planned, half as often."""
LOOK_DEADLINE_S = 8.0
"""The time limit of one complete read; a source that has not answered by then keeps its last state."""
MEASURE_EVERY_S, MEASURE_WITHIN_S = 1.1, 6.0
"""The interval and the time limit of the further readings that rates need."""
NAMES_EVERY_S = 10.0
"""How often host names are resolved while a node cannot be identified without them."""
RESTART_AFTER_S = 1.0
"""A failed replica set plugin is started again after this time."""


class Watch:
    """The stream of snapshots of one cluster."""

    def __init__(
        self, reach: PluginInstances, board: ObservationStore, paces: WatchTable, *, observes: bool = False
    ) -> None:
        """With `observes`, nothing will be changed, so what only a change needs is not read."""
        self._board = board
        self._replica_set = reach.replica_set
        self._sources = sources(reach, board.layout, paces, observes=observes)
        self._probes = [make_probe_source(prober, paces.probes_s, self._is_counted) for prober in reach.probers]
        self._sources += self._probes
        self._pulse = Pulse()
        self._first_look_s: float | None = None
        self._tasks: list[asyncio.Task[None]] = []
        self._changed = asyncio.Condition()
        self._news = 0
        """Counts the changes that are published at once."""
        self._states: dict[tuple[type[View], str], object] = {}
        self._answered_s: dict[tuple[type[View], str], float] = {}
        """When each source last gave a valid answer, by the monotonic clock."""
        self._heard_s: dict[str, float] = {}
        """When each member last sent a view without a request, by its address."""
        self._members_read_s = float("-inf")
        """When the latest complete read of all members began."""
        self._attention = Attention()
        self._attended = asyncio.Event()
        self._checks = BalancerChecks()

    async def __aenter__(self) -> "Watch":
        loop = asyncio.get_running_loop()
        self._tasks = [loop.create_task(self._poll(source)) for source in self._sources]
        self._tasks.append(loop.create_task(self._resolve_names()))
        self._tasks.append(loop.create_task(self._follow_pulse()))
        if self._replica_set:
            self._tasks.append(loop.create_task(self._follow_members(self._replica_set)))
            self._tasks.append(loop.create_task(self._attend_to_members()))
        return self

    async def __aexit__(self, *_: object) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def snapshot(self) -> Snapshot:
        """The present snapshot, ages included."""
        self._board.note_console(self._pulse.tick())
        return self._board.snapshot(time.monotonic(), datetime.now(UTC))

    @property
    def history(self) -> tuple[Sample, ...]:
        """The samples of the last minutes, the oldest first."""
        return self._board.history

    @property
    def numbers_every_s(self) -> float:
        """How often new numbers are published at present."""
        return NUMBERS_RESTING_S if self._attention.resting else NUMBERS_EVERY_S

    def use(self) -> None:
        """Note that an operator uses the console."""
        rested = self._attention.resting
        self._attention.wake()
        if rested:
            self._reconsider()

    def settle(self, server: str) -> None:
        """Forget the state that this server lost in a reload, because an operator has set it again."""
        found = self.snapshot().app_server(server)
        self._board.settle([pool_place(entry) for entry in found.pools] if found else [])

    async def follow(self) -> AsyncGenerator[Snapshot]:
        """Yield the present snapshot, then each different one; at most one in PUBLISH_EVERY_S.

        In a large cluster there is always a change, and a snapshot takes longer, so the pause is longer, too.
        """
        news, seen, told_s, pause_s = self._news, self.snapshot(), time.monotonic(), PUBLISH_EVERY_S
        self._ask_again(self._checks.changed(seen))
        self._ask_services({}, _health(seen))
        yield seen
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(self.numbers_every_s), self._changed:
                    while self._news == news:
                        await self._changed.wait()
            await asyncio.sleep(max(0.0, told_s + pause_s - time.monotonic()))
            began_s = time.thread_time()
            news, newest = self._news, self.snapshot()
            if any(finding.severity is Severity.CRITICAL for finding in newest.findings):
                self._attention.wake()
            self._ask_again(self._checks.changed(newest))
            self._ask_services(_health(seen), _health(newest))
            if newest != seen:
                seen, told_s = newest, time.monotonic()
                yield newest
                pause_s = max(PUBLISH_EVERY_S, min(PAUSE_MOST_S, PAUSE_TIMES * (time.thread_time() - began_s)))

    async def look(self, *, background: bool = True, nodes: Collection[str] = ()) -> Snapshot:
        """Read every source again, within LOOK_DEADLINE_S.

        Services and sizes are read only for the given nodes, because each read is a command on the host.
        """
        return await self._read(
            [s for s in self._sources if (s.node in nodes if s.node else background or not s.background)]
        )

    async def measure(self, nodes: Collection[str] = ()) -> Snapshot:
        """Like `look`; in the first seconds, with as many further readings as the answers on service need."""
        read_s = time.monotonic()
        snapshot = await self.look(nodes=nodes)
        self._first_look_s = self._first_look_s or time.monotonic()
        repeated = [s for s in self._sources if s in self._probes or not (s.background or s.node)]
        while snapshot.service.pending and time.monotonic() < self._first_look_s + MEASURE_WITHIN_S:
            await asyncio.sleep(read_s + MEASURE_EVERY_S - time.monotonic())
            read_s = time.monotonic()
            snapshot = await self._read(repeated)
        return snapshot

    async def _read(self, asked: list[Source]) -> Snapshot:
        began_s = time.monotonic()
        for source in asked:
            source.ask()
        # A source that has not answered by then is unknown in the snapshot.
        with suppress(TimeoutError):
            async with asyncio.timeout(LOOK_DEADLINE_S):
                await asyncio.gather(self._look_at_members(), self._looked_since(began_s, asked))
        return await self._with_names()

    def attend(self, node: str) -> None:
        """Note that a change of that node is being planned: read what the plan relies on now, and then often."""
        begins = not self._attention.plans(node)
        self._attention.plan(node)
        self._attended.set()
        if begins:
            self._reconsider()

    @contextmanager
    def hurry(self, node: str) -> Iterator[None]:
        """Within this block, read often what the proof of a change of that node may need."""
        with self._attention.changing(node):
            self._attended.set()
            self._reconsider()
            yield

    def _interval_s(self, source: Source) -> float:
        """How often a source is read at present."""
        attention, pace = self._attention, source.pace
        changed = attention.changes_node(source.node or source.server)
        if source.node:
            often_s = TOUCHED_EVERY_S if changed else pace.every_s
            return min(pace.every_s, often_s) if changed or attention.plans(source.node) else pace.interval_s
        if attention.changes and not source.background and (changed or not source.server):
            return min(pace.every_s, HURRY_EVERY_S)
        alone = source.server and not self._checks.suffice(source.server)
        if attention.active or alone or (source in self._probes and not self._is_counted()):
            return pace.every_s
        return pace.interval_s * (RESTING_TIMES if attention.resting else 1.0)

    def _is_counted(self) -> bool:
        """Whether every load balancer that answers counts failed answers."""
        return all(view.facts.counts_answers for view in self._board.balancers.values() if view.health is Health.UP)

    async def _follow_pulse(self) -> None:
        """Read everything again after this console was suspended."""
        before = self._pulse.tick()
        while True:
            await asyncio.sleep(TICK_S)
            state = self._pulse.tick()
            if state.suspended_s and state != before:
                self._attention.wake()
                for source in self._sources:
                    source.ask()
            before = state

    def _reconsider(self) -> None:
        """Let every source wait only for its present interval."""
        for source in self._sources:
            source.reconsider()

    def _ask_again(self, servers: Iterable[str]) -> None:
        """Repeat the health checks of these servers now."""
        if found := set(servers):
            for source in self._sources:
                if source.server in found:
                    source.ask()

    def _ask_services(self, before: Mapping[str, Health], now: Mapping[str, Health]) -> None:
        """Read the services of nodes that have just failed or returned: they may have been stopped or started."""
        changed = {name for name, state in now.items() if state is not before.get(name, Health.UP)}
        for source in self._sources if changed else ():
            if source.node in changed:
                source.ask()

    async def _looked_since(self, began_s: float, asked: list[Source]) -> None:
        async with self._changed:
            await self._changed.wait_for(lambda: all(source.looked_at_s >= began_s for source in asked))

    async def _look_at_members(self) -> None:
        if self._replica_set:
            began_s = self._members_read_s = time.monotonic()
            for view in await self._replica_set.look():
                # This view is complete, so a shorter one that arrived meanwhile must not replace it.
                await self._put(view, max(began_s, self._heard_s.get(view.address, began_s)))

    async def _attend_to_members(self) -> None:
        """Read all members often while an action runs or is planned; at other times their plugin decides."""
        while True:
            await self._attended.wait()
            while self._attention.active:
                every_s = MEMBERS_EVERY_S if self._attention.changes else 2 * MEMBERS_EVERY_S
                await asyncio.sleep(max(0.0, self._members_read_s + every_s - time.monotonic()))
                with suppress(Exception):  # after a plugin failure, its members become UNKNOWN by age
                    await self._look_at_members()
            self._attended.clear()

    async def _with_names(self) -> Snapshot:
        """The present snapshot; host names are resolved first if a node cannot be identified without them."""
        snapshot = self.snapshot()
        if hosts := names.unresolved(snapshot):
            await self._put(await names.resolved(hosts), time.monotonic())
            return self.snapshot()
        return snapshot

    async def _resolve_names(self) -> None:
        while True:
            await asyncio.sleep(NAMES_EVERY_S)
            await self._with_names()

    async def _poll(self, source: Source) -> None:
        async for view, began_s in source.views(self._interval_s):
            if await self._put(view, began_s, source.pace.calm_s):
                source.pace.hasten()

    async def _follow_members(self, replica_set: ReplicaSetPort) -> None:
        while True:
            with suppress(Exception):  # after a plugin failure, its members become UNKNOWN by age
                async for view in replica_set.follow():
                    self._heard_s[view.address] = time.monotonic()
                    await self._put(view, self._heard_s[view.address])
            await asyncio.sleep(RESTART_AFTER_S)

    async def _put(self, view: View, at_s: float, every_s: float = 0.0) -> bool:
        """Keep a view, and return whether its state has changed.

        `at_s` is when its read began, because older data proves nothing about a change. `every_s` is the longest
        interval of its source.
        """
        if self._our_own_fault(view):
            return False
        self._board.note_console(self._pulse.tick())
        changed = self._board.put(view, at_s, every_s)
        if changed:
            if isinstance(view, BalancerView):
                view = self._board.balancers.get(view.balancer, view)  # with its faults
            before, now = self._states.get(source_of(view)), strip_measurements(view)
            self._states[source_of(view)], changed = now, now != before
            if changed:
                self._attention.wake()
        # While a change is running, every value may be needed by its proof.
        self._news += changed or self._attention.changes
        async with self._changed:
            self._changed.notify_all()
        return changed

    def _our_own_fault(self, view: View) -> bool:
        """Whether the view only reports a deadline that this machine was too busy to keep."""
        starved, now_s, key = self._pulse.misses_deadlines(), time.monotonic(), source_of(view)
        before_s = self._answered_s.setdefault(key, now_s)
        if starved and unanswered(view) and now_s - before_s < self._board.layout.stale_after_s:
            return True
        self._answered_s[key] = now_s
        return False


def _health(snapshot: Snapshot) -> dict[str, Health]:
    """The health of every part that has been read, by name."""
    parts: tuple[AppServer | Balancer | Member, ...] = (
        *snapshot.app_servers,
        *snapshot.balancers,
        *snapshot.replica_set.members,
    )
    return {part.name: part.health for part in parts if not awaited(part)}
