"""One cluster as it is changed: plans, confirmations, runs and what they leave, the same for all front ends."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Iterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial
from math import inf
from pathlib import Path
from typing import Self

from msgspec.structs import replace

from console.base.system.error import OperatorError
from console.base.system.tasks import TaskOwner, run_together
from console.base.values.outcome import Outcome
from console.change.actions.members.step_down_to import SUCCESSOR_PARAMETER
from console.change.drills.results import DrillHistory
from console.change.engine import interrupted
from console.change.engine.between_changes import end_downtime_marks, record_manual_downtime, restore_held_servers
from console.change.engine.drill_meter import execute_and_store_harm, measure_run
from console.change.engine.execution import RunMode, execute_run
from console.change.engine.live_cluster import LiveCluster
from console.change.engine.reconcile import StepObservation, observe_steps
from console.change.engine.recovery_plan import judge_recovery
from console.change.engine.run import Confirmation, Run, RunExecutor
from console.change.journal import Journal, JournalCopier, JournalCopyStatus, JournalError, RunState
from console.change.journal.opening import open_journal
from console.change.journal.past_changes import open_for_reading, read_newest_records
from console.change.journal.record import Record
from console.change.journal.run_state import list_unfinished_runs
from console.change.journal.self_check import check_journal
from console.change.journal.watch import UnfinishedRunWatch
from console.change.node_shell import ProgramRunner, find_shell_refusal, open_shell
from console.change.planning.data_wait import FreshDataWaiter, PlanFactory
from console.change.planning.draft import ConsoleRecords
from console.change.planning.host_checks import list_questions
from console.change.planning.large_sites import is_large
from console.change.planning.planner import make_plan
from console.change.planning.registry import find_action
from console.change.planning.stored_plan_update import adapt_stored_plan
from console.change.reports.aftercare import Baseline, PostChangeReport, compare_with_baseline, is_change_to_blame
from console.change.reports.lasting_changes import read_lasting_changes
from console.change.reports.reversals import ReversalStack
from console.change.review.required_confirmation import RequiredConfirmation, find_required_confirmation
from console.change.sharing.sharing import RunSharing
from console.change.values.action import DOWNTIME_PARAMETER, Action, ParameterValue, ReverseAction
from console.change.values.plan import Plan, PlanError
from console.cluster.identity.typed_names import can_take_role
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.activity import Activity, Effect
from console.config.clusterfile import ClusterFile
from console.config.node_names import AmbiguousNameError, complete_node_name
from console.watch.connections.row import ConnectionTestResult
from console.watch.head_start import HeadStart
from console.watch.instances.plugin_instances import PluginInstances
from console.watch.instances.sudo_password import HostQuestion
from console.watch.monitor import Monitor, create_plugins, start_polling
from console.watch.polling.polling import Poller
from console.watch.recording.location import find_recording_path
lazy from console.change.file_update import FileUpdate, draft_file_update, save_file_update
lazy from console.change.repair.advisor import RepairAdvisor
lazy from console.change.runbook import Runbook
lazy from console.change.runbook.deployment import Place, read_unloaded_files
lazy from console.change.runbook.dry_run import DryRunStage, dry_run, list_tasks
lazy from console.change.runbook.dry_run_reads import inspect_and_predict
lazy from console.change.runbook.held_servers import read_holding_plans
lazy from console.change.runbook.progress import RunbookProgress, list_runbook_runs
lazy from console.watch.connections.run import run_connection_test

SHUTDOWN_REASON = "the end of the console"
"""Why a run stops if the session ends by an error or is cancelled."""
JOURNAL_READ_INTERVAL_S = 10.0
"""How often the journal is read again, because commands in other terminals write to it too."""
JOURNAL_READ_TIMEOUT_S = 3.0
"""The time limit for a read. The journal may be on a disk that does not answer, and the console must still close."""


class Session(Monitor):
    """A monitor that also makes and runs plans."""

    advisor: RepairAdvisor | None

    def __init__(
        self,
        file: ClusterFile,
        plugins: PluginInstances,
        poller: Poller,
        journal: Journal | None,
        problem: str,
        state_dir: Path,
    ) -> None:
        super().__init__(file, plugins, poller, state_dir)
        self.journal = journal
        self.journal_problem = problem
        """Why changes are not possible; empty if they are."""
        self.run: Run | None = None
        """The change that has started or ended last."""
        self._runs: list[Run] = []
        self.running_runbook: RunbookProgress | None = None
        """The runbook that runs, is paused, or waits for an answer; set by `RunbookRun`."""
        self.sharing: RunSharing | None = None
        self._run_watch = UnfinishedRunWatch(journal) if journal else None
        self._copier: JournalCopier | None = None
        self._baseline: tuple[Run, Baseline] | None = None
        self._reversals = ReversalStack()
        self._lock_queue = asyncio.Lock()
        self._warned_run: Run | None = None
        self._started_targets: set[str] = set()
        self.drill_history = DrillHistory(state_dir, self.cluster)

    @staticmethod
    @asynccontextmanager
    async def open(
        file: ClusterFile,
        state_dir: Path,
        *,
        read_only: bool = False,
        once: bool = False,
        record: bool = False,
        head_start: HeadStart | None = None,
    ) -> AsyncIterator[Session]:
        """Open a session like `Monitor.open`. Without a writable journal, the session is read-only."""
        plugins = head_start.plugins if head_start else await create_plugins(file)
        async with (
            open_journal(file, state_dir, read_only=read_only) as (journal, problem),
            start_polling(file, plugins, once=once) as poller,
        ):
            if head_start:
                poller.begin_rates(head_start.views, head_start.read_s)
            session = Session(file, poller.plugins, poller, journal, problem, state_dir)
            async with session.keep_open(once=once, record=record):
                yield session

    @asynccontextmanager
    async def keep_open(self, *, once: bool = False, record: bool = False) -> AsyncIterator[Self]:
        """Run the tasks of a monitor during the block, and also copy and share the journal.

        At the end, wait for the runs, because they need the plugins and the journal. If the block ends by an error or
        is cancelled, they stop after their current steps.
        """
        async with AsyncExitStack() as stack:
            self._start_copier()
            stack.push_async_callback(self._close_copier)
            await stack.enter_async_context(super().keep_open(once=once, record=record))
            if self.journal:
                self.start_write_probe()
            if self.journal and not once:
                self.sharing = await RunSharing.start(self.team, self.journal, self.reloader.get_saved_file)
            if self.sharing:
                stack.push_async_callback(self.sharing.close)
            tasks = await stack.enter_async_context(TaskOwner())
            if record:
                self.advisor = RepairAdvisor(self, self._state_dir, tasks)
            tasks.start("reading the journal", self._read_unfinished_changes())
            read_if_changed = partial(self._read_unfinished_changes, only_if_changed=True)
            tasks.repeat("reading the journal", read_if_changed, JOURNAL_READ_INTERVAL_S)
            try:
                yield self
            except BaseException:
                self.stop_runs(SHUTDOWN_REASON)
                raise
            finally:
                await self._wait_for_runs()

    async def _wait_for_runs(self) -> None:
        """Wait until all runs have ended.

        If this call is cancelled, they stop after their current steps, and it still waits for that.
        """
        try:
            for run in self.open_runs:
                await run.wait()
        finally:
            self.stop_runs(SHUTDOWN_REASON)
            async with AsyncExitStack() as stack:
                for run in self.open_runs:
                    stack.push_async_callback(run.wait_shielded, SHUTDOWN_REASON)

    @property
    def read_only(self) -> bool:
        """Whether changes are impossible; the reason is in `journal_problem`."""
        return self.journal is None

    @property
    def read_only_refusal(self) -> str:
        return f"No changes possible: {self.journal_problem}" if self.read_only else ""

    @property
    def shell_refusal(self) -> str:
        """Why no shell can be opened on a node; empty if one can."""
        return find_shell_refusal(self.file, self.journal_problem) or ""

    async def open_shell(self, node: str, run: ProgramRunner) -> str:
        """Let the operator work on a node, and return how the shell has ended. Raises OperatorError."""
        if self.shell_refusal or self.journal is None:
            raise OperatorError(self.shell_refusal)
        if node in self.reloader.applied_nodes:  # the operator has typed its address
            raise OperatorError(f"Cannot open a shell on {node}: it is not in the cluster file yet. Add it first")
        return await open_shell(node, self.plugins, self.journal, run)

    @property
    def open_runs(self) -> list[Run]:
        """The changes that have not ended, oldest first. All but one of them wait for a copy of data."""
        return [run for run in self._runs if run.outcome is None]

    @property
    def active_run(self) -> Run | None:
        """The change that keeps others from starting."""
        return next((run for run in self.open_runs if not run.is_in_background), None)

    @property
    def current_run(self) -> Run | None:
        """The change to show: the active one, or else one that waits, or else the last one."""
        return self.active_run or next(iter(self.open_runs), self.run)

    def stop_runs(self, reason: str) -> None:
        for run in self.open_runs:
            run.stop(reason)

    @property
    def activity(self) -> Activity | None:
        run = self.active_run
        return Activity(run.plan.action, run.plan.target, run.plan.effect) if run else None

    @property
    def is_busy(self) -> bool:
        return bool(self.open_runs or self.running_runbook)

    async def sync_journal_copies(self) -> tuple[JournalCopyStatus, ...]:
        """Send missing records to every copy, within a deadline; never raises."""
        return await self._copier.sync_all() if self._copier else ()

    async def use_cluster_file(self, file: ClusterFile, plugins: PluginInstances) -> None:
        await super().use_cluster_file(file, plugins)
        if self.journal:
            for secret in self.secrets:
                self.journal.add_secret(secret)
        await self._close_copier()
        self._start_copier()

    def test_connections(self) -> AsyncGenerator[ConnectionTestResult]:
        """Test the connections of the current cluster file, with new connections; close the generator after use."""
        return run_connection_test(self.file.path, self.file.plugins, self._state_dir, check_journal)

    async def resolve_and_refresh_target(
        self,
        action: Action,
        target: str,
        domain: str = "",
        parameters: Mapping[str, ParameterValue] | None = None,
        *,
        ask: HostQuestion | None = None,
    ) -> str:
        """Read what a plan needs, and return the name of its target, which may be a new host. Raises OperatorError."""
        name = self.complete_target(action.name, target)
        if action.new_node_role and name:
            name = await self.reloader.propose_node(action.new_node_role, name, domain, ask)
        await self.refresh_for_plan(action.name, name, parameters)
        if name != target and self._is_listed_server(action, target):  # a new session has only now read the pools
            name = target
            await self.refresh_for_plan(action.name, name, parameters)
        return name

    def complete_target(self, action: str, target: str) -> str:
        """The full name of a target that a person has typed. Raises OperatorError."""
        found = find_action(action)
        role = "" if self._is_listed_server(found, target) else found.target_role
        return complete_node_name(self.file.layout, target, new_role=found.new_node_role, role=role)

    def _is_listed_server(self, action: Action, name: str) -> bool:
        """Whether this is the name of a server in the pools, and the action is for such servers.

        It matters only where machines have several roles: a load balancer may list a server that is not in the cluster
        file, under the name of a machine.
        """
        if action.tier != "app" or action.new_node_role or not self.file.layout.has_shared_machines:
            return False
        return self.snapshot.find_app_server(name) is not None

    def is_new_host(self, action: str, target: str) -> bool:
        """Whether the action adds hosts, and this target is not in the cluster file. Raises PlanError."""
        adding = find_action(action)
        snapshot = self.snapshot
        is_node = snapshot.find_node(target) and not can_take_role(self.file.layout, target, adding.new_node_role)
        is_known = is_node or target in adding.list_targets(snapshot)
        return bool(adding.new_node_role) and (not is_known or target in self.reloader.applied_nodes)

    def draft_file_update(self, node: str) -> FileUpdate:
        """The edit with which the cluster file follows this node. Raises OperatorError."""
        return draft_file_update(self.file, self.snapshot, node)

    def find_update_after(self, run: Run) -> FileUpdate | None:
        """The edit to offer when this run has removed its target."""
        if run.plan.effect is Effect.REMOVE and run.outcome is Outcome.DONE and not (self.is_busy or self.read_only):
            with suppress(OperatorError):  # the findings lead on, for example to stop a member first
                return self.draft_file_update(run.plan.target)
        return None

    async def save_file_update(self, shown: FileUpdate) -> None:
        """Make a confirmed edit if it is still the right one, and use the new file. Raises OperatorError."""
        if self.journal is None:
            raise OperatorError(self.read_only_refusal)
        await self.refresh(shown.node)
        if self.is_busy:
            raise OperatorError("A change or runbook is running in this console: edit the file after it has ended")
        await save_file_update(shown, self.snapshot, self.journal)
        await self.reloader.reload()

    def discard_unused_hosts(self) -> None:
        """Stop watching the new hosts whose plan was not started."""
        for name in self.reloader.new_nodes.keys() - self._started_targets:
            self.reloader.discard_proposed_node(name)

    async def refresh_for_plan(
        self, action: str, target: str, parameters: Mapping[str, ParameterValue] | None = None
    ) -> Snapshot:
        """Read everything that a plan of this action needs. Raises PlanError for an unknown action.

        The first read tells which hosts the plan asks. They answer while a new session waits for its rates.
        """
        declared = find_action(action)
        extras = declared.extra_reads
        own = declared.list_questions(target, parameters)
        poller = self.poller
        poller.forget_kept_answers()
        await run_together(
            poller.inspect(*own), poller.read_sources(nodes=(target,), extras=extras), self.team.refresh()
        )
        try:
            questions = list_questions(declared.make_plan(self.snapshot, target, parameters or {}))
        except PlanError:  # reported when the plan is made
            questions = []
        if questions:
            poller.record_planning(target, extras, was_read=True)
        further = [question for question in questions if question not in own]
        await poller.read_side_by_side(*further, nodes=(target,), extras=extras, is_refreshed=True)
        return await self._begin_following()

    def make_plan(self, action: str, target: str, parameters: Mapping[str, ParameterValue] | None = None) -> Plan:
        """What an action would do in the current state, without network access. Raises PlanError."""
        self._call_in_loop(partial(self.poller.record_planning, target, find_action(action).extra_reads))
        return self.plan_on_snapshot(self.snapshot, action, target, parameters or {})

    async def compute_plans[ResultT](self, compute: Callable[[], ResultT]) -> ResultT:
        """Return the result of a function that plans on the present snapshot, without holding up the event loop."""
        with self.keep_snapshot():
            if not is_large(self.snapshot):
                return compute()
        return await self.compute_in_thread(compute)

    def keep_reading_for(self, plan: Plan) -> None:
        """Continue to read what a plan on screen depends on, as if it had just been made."""
        self.poller.record_planning(plan.target, find_action(plan.action).extra_reads)
        for question in list_questions(plan):
            self.poller.inspector.request(question)

    async def wait_for_plan(self, action: str, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
        """Make a plan like `make_plan`, but wait for data that is still being read, as the plan screen does."""
        make = partial(self.compute_plans, partial(self.make_plan, action, target, parameters))
        return await FreshDataWaiter(self.plan_on_snapshot).wait_for_plan(make, lambda: self.snapshot)

    def plan_on_snapshot(
        self, snapshot: Snapshot, name: str, target: str, parameters: Mapping[str, ParameterValue], own_run: str = ""
    ) -> Plan:
        """Make a plan for an observed or predicted snapshot. Raises PlanError.

        This is the one planner of the front ends, the runbooks and the engine.
        """
        if successor := parameters.get(SUCCESSOR_PARAMETER.name):
            parameters = {**parameters, SUCCESSOR_PARAMETER.name: self._complete_successor(str(successor))}
        for question in find_action(name).list_questions(target, parameters):
            self.poller.inspector.request(question)  # a screen plans again when its result arrives
        records = ConsoleRecords(
            team=self.team,
            saved_layout=self.reloader.get_saved_file().layout,
            own_run=own_run,
            drill_history=self.drill_history,
            recording_path=find_recording_path(self.file, self._state_dir),
            new_nodes=self.reloader.applied_nodes,
        )
        plan = make_plan(self.plugins, snapshot, name, target, parameters, records)
        for question in list_questions(plan):
            self.poller.inspector.request(question)
        return plan

    def _adapt_to_run(self, planner: PlanFactory) -> PlanFactory:
        """Return the planner for a run. Outside a runbook, it leaves out the consent to a downtime.

        A change that is continued without its runbook has no such consent, because the downtime may have ended.
        """

        def plan_without_consent(
            snapshot: Snapshot, name: str, target: str, parameters: Mapping[str, ParameterValue]
        ) -> Plan:
            others = {key: value for key, value in parameters.items() if key != DOWNTIME_PARAMETER}
            return planner(snapshot, name, target, others)

        return planner if self.running_runbook else plan_without_consent

    def _complete_successor(self, name: str) -> str:
        try:
            return complete_node_name(self.file.layout, name, role="member")
        except AmbiguousNameError as error:
            raise PlanError(str(error), parameter=SUCCESSOR_PARAMETER.name) from None

    async def read_and_dry_run(
        self, runbook: Runbook, values: Mapping[str, ParameterValue], progress: RunbookProgress | None = None
    ) -> tuple[DryRunStage, ...]:
        """Read everything that the plans of a runbook need, and predict its stages. Raises RunbookError."""
        snapshot = await self.refresh(*(node.name for node in self.file.table.nodes))
        if progress is None:  # a run to resume may have removed a node that it names
            runbook.check_node_names(values, snapshot)
            values = runbook.copy_member_settings(values, snapshot)
        if questions := runbook.list_questions(snapshot, values):
            snapshot = await self.poller.inspect_and_refresh(*questions)
        if runbook.expects_reboots:
            tasks = list_tasks(runbook, values, snapshot)
            await self.readiness.update({name for task in tasks for name in task.nodes})
            snapshot = replace(snapshot, reboot_reports=self.readiness.reports)
        unloaded = await self._read_unloaded_files() if runbook.has_copies else ()
        predict = partial(
            dry_run, runbook, values, planner=self.plan_on_snapshot, progress=progress, unloaded_files=unloaded
        )
        return await inspect_and_predict(self.poller, snapshot, predict)

    async def _read_unloaded_files(self) -> set[Place] | None:
        """Return the files that a run has copied, but whose program may not have loaded them yet.

        None if they are unknown. A run reports a journal that cannot be read.
        """
        await self.team.refresh()
        with suppress(JournalError), open_for_reading(self._state_dir, self.journal) as journal:
            return read_unloaded_files(journal, self.team, self.snapshot)
        return None

    def find_required_confirmation(self, plan: Plan, interrupted_run: str = "") -> RequiredConfirmation:
        """What a person must type to start this plan now, or to continue the interrupted run that it belongs to."""
        required = find_required_confirmation(
            plan,
            self.snapshot,
            uses_lease=self.lease_store is not None,
            cooldown_s=self.file.table.safety.block_s,
            own_run=interrupted_run,
        )
        refusal = self.read_only_refusal if self.read_only else self._describe_active_run() or required.refusal
        return replace(required, refusal=refusal, layout=self.file.layout)

    def start(self, plan: Plan, confirmation: Confirmation) -> Run:
        """Run the plan that was shown. A refusal is an event of the run, not an exception."""
        before = Baseline(snapshot=self.snapshot, samples=self.samples)
        started = self._execute(RunMode.START, plan, confirmation)
        if started is self.run:
            self._baseline = started, before
            self._started_targets.add(plan.target)
        return started

    def assess_last_change(self) -> PostChangeReport | None:
        """Compare the time after the last change with the time before it; None if there is no completed change."""
        run, before = self._baseline or (None, None)
        if run is None or before is None or run is not self.run or run.ended_s is None:
            return None
        changed = run.outcome is Outcome.DONE and bool(run.plan.steps)
        return compare_with_baseline(run.plan, before, self.samples, run.ended_s) if changed else None

    async def read_newest_records(self) -> list[Record]:
        """Return the newest records of the journal, also in a read-only session. Raises JournalError."""
        return await asyncio.to_thread(read_newest_records, self.journal, self._state_dir)

    @property
    def next_reversal(self) -> ReverseAction | None:
        """The action that rolls back the newest change of this session that is still in effect."""
        return self._reversals.find_next(self.run, self.assess_last_change())

    def take_regression_warning(self) -> str | None:
        """What is worse since the last change, if that may be the reason; only once for each change."""
        report = None if self._warned_run is self.run else self.assess_last_change()
        if report is None or not is_change_to_blame(report, self.snapshot):
            return None
        self._warned_run = self.run
        return report.summary or None

    async def describe_leftovers(self) -> tuple[str, ...]:
        """A heading, and one line for each change of this operator that is still in effect; empty if there is none."""
        read = partial(read_lasting_changes, self.journal, self._state_dir, self.snapshot)
        try:
            changes = await asyncio.wait_for(asyncio.to_thread(read), JOURNAL_READ_TIMEOUT_S)
        except (JournalError, TimeoutError) as problem:
            return (f"It is unknown what you have left changed: {str(problem) or 'the journal does not answer'}",)
        return ("You have left this changed:", *changes) if changes else ()

    def list_unfinished_runs(self) -> list[RunState]:
        """Interrupted runs on this cluster, and runs with unknown result. Raises JournalError."""
        return self._filter_unfinished(self.journal.list_unfinished_runs() if self.journal else [])

    def list_interrupted_runs_and_runbooks(self) -> tuple[list[RunState], list[RunbookProgress]]:
        """What this journal can resume, without what another operator has taken over. Raises JournalError."""
        records = self.journal.read_unfinished_run_records() if self.journal else []
        runs = self._filter_unfinished(list_unfinished_runs(records))
        runbooks = [run for run in list_runbook_runs(records) if run.cluster == self.cluster and run.is_resumable]
        return (
            [run for run in runs if not self.team.find_run_of_others(run.run_id)],
            [run for run in runbooks if not self.team.find_run_of_others(run.id)],
        )

    def load_interrupted_plan(self, run: str) -> Plan:
        """The stored plan of an interrupted run. Raises PlanError or JournalError."""
        cluster = self._make_live_cluster()
        plan = interrupted.load_stored_plan(interrupted.find_interrupted_run(cluster.journal, run), cluster)
        return adapt_stored_plan(plan, self.snapshot, self.plugins)

    async def reconcile(self, run: str) -> tuple[StepObservation, ...]:
        """Check which steps of an interrupted run are in effect, and record it. Raises PlanError or JournalError."""
        return await interrupted.reconcile_run(self._make_live_cluster(), run, interrupted.read_for_proofs)

    def plan_resume(self, run: str) -> Plan:
        """The plan of an interrupted run, as its remaining steps are judged now. Raises PlanError or JournalError."""
        state = interrupted.find_interrupted_run(self._make_live_cluster().journal, run)
        return self._plan_recovery(state, self.load_interrupted_plan(run), roll_back=False)

    async def read_recovery_plan(self, run: str, *, roll_back: bool) -> Plan:
        """What to confirm before an interrupted run is resumed or rolled back. Raises PlanError or JournalError."""
        state = interrupted.find_interrupted_run(self._make_live_cluster().journal, run)
        return await self.read_recovery_plan_of(state, self.load_interrupted_plan(run), roll_back=roll_back)

    async def read_recovery_plan_of(self, state: RunState, plan: Plan, *, roll_back: bool) -> Plan:
        """Like `read_recovery_plan`, for a run that is not in this journal before its takeover. Raises PlanError."""
        await self.refresh()
        await interrupted.read_for_recovery(self.poller, plan)
        return self._plan_recovery(state, plan, roll_back=roll_back)

    def _plan_recovery(self, state: RunState, plan: Plan, *, roll_back: bool) -> Plan:
        snapshot = self.snapshot
        plan = adapt_stored_plan(plan, snapshot, self.plugins)
        observations = observe_steps(plan, state.highest_started_step, snapshot, inf)
        planner = self._adapt_to_run(partial(self.plan_on_snapshot, own_run=state.run_id))
        return judge_recovery(state, plan, observations, snapshot, planner, self.plugins, roll_back=roll_back)

    def resume(self, run: str, confirmation: Confirmation, shown: Plan | None = None) -> Run:
        """Resume an interrupted run after its last completed step. Raises PlanError or JournalError.

        `shown` is the recovery plan that was confirmed. If it is None, the run uses the one it finds under the lock.
        """
        return self._recover(RunMode.RESUME, run, confirmation, shown)

    def undo(self, run: str, confirmation: Confirmation, shown: Plan | None = None) -> Run:
        """Roll back the started steps of an interrupted run, in reverse order; otherwise like `resume`."""
        return self._recover(RunMode.ROLL_BACK, run, confirmation, shown)

    def _recover(self, mode: RunMode, run: str, confirmation: Confirmation, shown: Plan | None) -> Run:
        plan = self.load_interrupted_plan(run)
        return self._execute(mode, plan, confirmation, run, shown)

    async def restore_held_servers(self, reason: str) -> tuple[Outcome, str] | None:
        """Set the states of the running runbook again after a reload; a running change does that itself."""
        return None if self.active_run else await restore_held_servers(self._make_live_cluster(), reason)

    async def end_downtime(self, plan: Plan, reason: str) -> str | None:
        """Turn the downtime holds that a runbook with this change leaves behind into ordinary ones.

        Return why that has failed, or None.
        """
        return await end_downtime_marks(self._make_live_cluster(), plan, reason)

    async def record_manual_downtime(self, reason: str, *, lasts: bool) -> str | None:
        """Hold all servers while the operator keeps clients out, or end that.

        Return why it failed, or None.
        """
        return await record_manual_downtime(self._make_live_cluster(), reason, lasts=lasts)

    async def close_run(self, run: str, reason: str) -> None:
        """Close an interrupted run, and leave the cluster as it is. Raises PlanError or JournalError."""
        await interrupted.close_run(self._make_live_cluster(), run, reason)
        await self._read_unfinished_changes()

    async def _read_unfinished_changes(self, *, only_if_changed: bool = False) -> None:
        """Update the unfinished changes from the journal, for their findings.

        If the journal cannot be read, the last ones stay; each change reports that problem.
        """
        if self._run_watch is None:
            return
        with suppress(JournalError, TimeoutError):
            async with asyncio.timeout(JOURNAL_READ_TIMEOUT_S):
                runs = await asyncio.to_thread(self._run_watch.read_runs, only_if_changed=only_if_changed)
            self.journal_changes = {run.run_id: run.to_unfinished_change() for run in self._filter_unfinished(runs)}

    async def _execute_and_update_findings(self, execute: RunExecutor, run: Run) -> tuple[Outcome, str]:
        self.journal_changes.pop(run.id, None)
        outcome, message = await execute(run)
        if self.active_run in (run, None):
            self.run = run
        if self.advisor:
            step = run.stopped_after_step
            self.advisor.note_run(
                run.id, run.plan, outcome, has_service_exited=run.has_service_exited, stopped_after_step=step
            )
        if self.journal_changes or not outcome.is_final:
            await self._read_unfinished_changes()
        return outcome, message

    def _filter_unfinished(self, runs: Iterable[RunState]) -> list[RunState]:
        return [run for run in runs if run.cluster == self.cluster and not run.running]

    def _list_own_findings(self) -> Iterator[Finding]:
        for copy in self._copier.states.values() if self._copier else ():
            yield from copy.findings
        yield from super()._list_own_findings()

    def _start_copier(self) -> None:
        self._copier = None
        if self.journal and self.plugins.journal_copies:
            self._copier = JournalCopier(self.journal, self.plugins.journal_copies)
            self._copier.start()

    async def _close_copier(self) -> None:
        if self._copier:
            await self._copier.close()

    def _describe_active_run(self) -> str | None:
        run = self.active_run
        return f"another change is running: {run.plan.title}. Try again when it has ended" if run else None

    def _execute(
        self, mode: RunMode, plan: Plan, confirmation: Confirmation, run: str | None = None, shown: Plan | None = None
    ) -> Run:
        """Start to execute a plan; a refusal is an event of the run, not an exception."""
        if refusal := self._describe_active_run():
            return _refuse(plan, refusal)
        if not confirmation.reason.strip():
            return _refuse(plan, "a reason is required; it is recorded in the journal")
        try:
            cluster = self._make_live_cluster()
        except JournalError as error:
            return _refuse(plan, str(error))
        execute = partial(execute_run, mode=mode, cluster=cluster)
        if mode is RunMode.START:
            execute = partial(measure_run, execute=execute, cluster=cluster, history=self.drill_history)
        else:
            execute = partial(execute_and_store_harm, execute=execute, history=self.drill_history)
        self.run = Run(plan, partial(self._execute_and_update_findings, execute), run, confirmation, shown)
        self._runs = [*self.open_runs, self.run]
        return self.run

    def _make_live_cluster(self) -> LiveCluster:
        """The parts of this session that a run uses. Raises JournalError if changes are not possible."""
        if self.journal is None:
            raise JournalError(f"changes are not possible: {self.journal_problem}")
        journal = self.journal
        runbook = self.running_runbook
        return LiveCluster(
            plugins=self.plugins,
            poller=self.poller,
            journal=self.journal,
            planner=self._adapt_to_run(self.plan_on_snapshot),
            lease_store=self.lease_store,
            safety_settings=self.file.table.safety,
            sharing=self.sharing,
            secrets=tuple(self.secrets),
            read_holding_plans=lambda: read_holding_plans(journal, runbook),  # a partial would import the runbooks
            lock_queue=self._lock_queue,
        )


def _refuse(plan: Plan, reason: str) -> Run:
    async def refuse(_: Run) -> tuple[Outcome, str]:
        return Outcome.REFUSED, reason

    return Run(plan, refuse)
