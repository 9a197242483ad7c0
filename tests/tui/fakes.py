"""The console on a real session whose snapshot the test sets, and whose runs the test tells."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Collection
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext
from pathlib import Path

from msgspec.structs import replace
from textual.widgets import OptionList

from console.base.system.error import OperatorError
from console.base.values.freshness import MAX_OBSERVATION_AGE_S
from console.base.values.outcome import Outcome
from console.change.engine.reconcile import StepObservation, observe_steps
from console.change.engine.run import Confirmation, Run
from console.change.journal import Journal, RunState
from console.change.runbook.progress import RunbookProgress
from console.change.values.plan import Plan
from console.cluster.history.samples import Sample
from console.cluster.snapshot import Snapshot
from console.config.clusterfile import ClusterFile
from console.ports.plugins import PluginLoader, find_bundled_dir
from console.session import Session
from console.tui.app import Console
from console.tui.screens.node.actions import ActionMenu
from console.watch.connections.row import ConnectionTestResult
from console.watch.inspection.logs import DEFAULT_LINE_COUNT, LogTail
from console.watch.inspection.raw import RawOutput
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.polling.inspector import Inspector
from console.watch.polling.polling import Poller
from console.watch.polling.readiness import ReadinessTester
from console.watch.team.board import TeamBoard
from tests.cluster.pictures import with_verified_services
from tests.memory import cluster_file
from tests.tui.driver import Driver, drive, make_console
from tests.tui.records import FixedJournal

GIB = 2**30


class StillWatch(Poller):
    """Shows the snapshot that a test sets; reads nothing."""

    samples: tuple[Sample, ...] = ()
    has_been_refreshed = True

    def __init__(self, picture: Snapshot) -> None:
        self.picture = picture
        self.plugins = PluginInstances(balancers={}, shell_name_by_node={})
        self.inspector = Inspector(lambda: None, lambda *_: asyncio.sleep(0), lambda _: asyncio.sleep(0))

    def snapshot(self) -> Snapshot:
        return with_verified_services(self.picture)

    async def refresh(self, *, background: bool = True, nodes: Collection[str] = (), extras: object = None) -> Snapshot:
        return self.picture

    def observe(self) -> Snapshot:
        return self.snapshot()

    async def read_sources(
        self, *, background: bool = True, nodes: Collection[str] = (), extras: object = None
    ) -> None:
        """Reads nothing."""

    async def read_rates(self) -> None:
        """Reads nothing."""

    def pause(self) -> nullcontext[None]:
        return nullcontext()

    async def inspect(self, *requests: object) -> None:
        """Reads nothing."""

    def record_planning(self, node: str, extras: object, *, was_read: bool = False) -> None:
        """Reads nothing."""

    def record_user_activity(self) -> None:
        """Reads nothing."""

    async def follow(self) -> AsyncGenerator[Snapshot]:
        yield self.picture
        await asyncio.Event().wait()


class StillReadiness(ReadinessTester):
    """Leaves the reports to the snapshot that a test sets."""

    async def test_all(self) -> None:
        """Reads nothing."""

    async def update(self, names: Collection[str]) -> None:
        """Reads nothing."""


class StillSession(Session):
    """A session with the plugins of the cluster in memory, on a snapshot that the test sets.

    What depends on time and would make each picture different is told by the test: the events of a run, which is kept
    in `started` and continues until `end`, the tests of the connections, and raw output.
    """

    poller: StillWatch

    def __init__(self, snapshot: Snapshot, journal: Journal | None = None, problem: str = "") -> None:
        file = ClusterFile.decode(
            cluster_file("still"), Path("memory.toml"), PluginLoader((find_bundled_dir("plugins"),))
        )
        file.table.name, file.table.environment = snapshot.cluster, snapshot.environment
        super().__init__(
            file,
            PluginInstances.from_file(file),
            StillWatch(snapshot),
            None if problem else journal or FixedJournal(),
            problem,
            Path("/nonexistent"),
        )
        self.team = TeamBoard(object, None, file.path)  # it stores holds, but no shared runs
        self.readiness = StillReadiness(self.poller, lambda: file.layout, self._publishing)
        self.told: RawOutput | None = None
        """Its raw documents."""
        self.written = LogTail(node="", read_at=snapshot.at)
        self.logs_read = 0
        self.tries: tuple[ConnectionTestResult, ...] = ()
        """The rows of its connection test."""
        self.waits = False
        """That test does not come to its end, and what a vendor is asked for does not come."""
        self.started: list[tuple[Plan, Confirmation]] = []
        self._end: asyncio.Future[tuple[Outcome, str]] | None = None

    @property
    def picture(self) -> Snapshot:
        return self.poller.picture

    @picture.setter
    def picture(self, snapshot: Snapshot) -> None:
        self.poller.picture = snapshot

    @property
    def samples(self) -> tuple[Sample, ...]:
        return self.poller.samples

    @samples.setter
    def samples(self, samples: tuple[Sample, ...]) -> None:
        self.poller.samples = samples

    async def read_raw(self, node: str, tier: str = "") -> RawOutput:
        if self.waits:
            await asyncio.Event().wait()
        if self.told is None:
            raise OperatorError(f"there is no '{node}'")
        return self.told

    async def read_log(self, node: str, lines: int = DEFAULT_LINE_COUNT, *, connections: bool = False) -> LogTail:
        self.reads_connections = connections
        self.logs_read += 1
        if self.waits:
            await asyncio.Event().wait()
        return replace(self.written, node=node)

    async def test_connections(self) -> AsyncGenerator[ConnectionTestResult]:
        for row in self.tries:
            yield row
        if self.waits:
            await asyncio.Event().wait()

    def list_interrupted_runs_and_runbooks(self) -> tuple[list[RunState], list[RunbookProgress]]:
        """A journal of fixed records may be given its interrupted runs without their records."""
        runs, runbooks = super().list_interrupted_runs_and_runbooks()
        return runs or self.list_unfinished_runs(), runbooks

    def load_interrupted_plan(self, run: str) -> Plan:
        """Made anew: a journal of fixed records has no stored plan."""
        left = next(left for left in self.list_unfinished_runs() if left.run_id == run)
        return self.make_plan(left.action, left.target, {"memory": 8 * GIB} if left.action == "resize" else {})

    async def read_recovery_plan(self, run: str, *, roll_back: bool) -> Plan:
        state = next(left for left in self.list_unfinished_runs() if left.run_id == run)
        return await self.read_recovery_plan_of(state, self.load_interrupted_plan(run), roll_back=roll_back)

    async def reconcile(self, run: str) -> tuple[StepObservation, ...]:
        begun = next(left.highest_started_step for left in self.list_unfinished_runs() if left.run_id == run)
        return observe_steps(self.load_interrupted_plan(run), begun, self.snapshot, MAX_OBSERVATION_AGE_S)

    def start(self, plan: Plan, confirmation: Confirmation) -> Run:
        self.started.append((plan, confirmation))
        self._end = asyncio.get_running_loop().create_future()
        end = self._end

        async def until_told(_: Run) -> tuple[Outcome, str]:
            return await end

        self.run = Run(plan, until_told)
        self.run.id = "0123abcd"
        self._runs = [*self.open_runs, self.run]
        return self.run

    def end(self, outcome: Outcome, says: str) -> None:
        """Let the run end."""
        assert self._end
        self._end.set_result((outcome, says))


def console_on(session: Session, folder: Path = Path("/nonexistent"), themes: Path | None = None) -> Console:
    """The console on this session; no clock ticks in it."""

    @asynccontextmanager
    async def opened(_: object) -> AsyncIterator[Session]:
        yield session

    return make_console(session.cluster, opened, folder, *([themes] if themes else []))


def never_connected(cluster: str = "nowhere") -> Console:
    """A console whose session is not opened as long as anybody looks."""

    @asynccontextmanager
    async def never(_: object) -> AsyncIterator[Session]:
        await asyncio.Event().wait()
        yield  # type: ignore[misc]

    return make_console(cluster, never, Path("/nonexistent"))


def opened(session: StillSession, folder: Path = Path("/nonexistent")) -> AbstractAsyncContextManager[Driver]:
    """The console on this session, connected, at 120x40."""
    return drive(console_on(session, folder))


def checking(menu: ActionMenu) -> bool:
    """Whether the menu does not know yet of every action if it is possible."""
    return any("checking…" in str(option.prompt) for option in menu.query_one(OptionList).options)
