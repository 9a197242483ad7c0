"""Runs one stage: compares the cluster with its last state, then plans, confirms, runs and verifies the change."""

import secrets
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property, partial
from math import inf
from typing import Final

from msgspec.structs import replace

from console.base.system.tasks import run_together
from console.base.system.waiting import wait_until
from console.base.values.outcome import Outcome
from console.change.actions.nodes import copy_file, run_command
from console.change.engine.run import Confirmation, Run
from console.change.journal import RunState, events, find_run
from console.change.operations.nodes.machine_use import list_nodes_in_service
from console.change.planning.planner import find_reversal
from console.change.planning.registry import find_action
from console.change.review.shown_plan import ShownPlan
from console.change.runbook.approval import request_approval
from console.change.runbook.certificates import check_served_certificate, get_served_fingerprint
from console.change.runbook.cluster_state import capture_state, list_outside_changes, list_service_regressions
from console.change.runbook.command_folders import CommandFolders
from console.change.runbook.commands import (
    convert_to_manual_task,
    list_command_runs,
    list_host_questions,
    list_start_questions,
    warn_of_earlier_start,
    warn_of_shared_values,
)
from console.change.runbook.conditions import URL_CONDITION, find_host, list_condition_questions
from console.change.runbook.confirmation import explain_worsening, is_covered
from console.change.runbook.context import RunbookContext
from console.change.runbook.deployment import (
    Place,
    explain_needless_deployment,
    find_copy_refusal,
    list_early_copies,
    list_first_questions,
    list_target_tasks,
    make_backup_number,
    read_unloaded_files,
)
from console.change.runbook.download import Download, read_download_hosts
from console.change.runbook.downtime import has_consent, is_confirmed_by_consent
from console.change.runbook.dry_run import DryRunStage
from console.change.runbook.error import (
    ClusterChangedWhileAsking,
    PlanOutdated,
    RecheckRequested,
    RollbackRequested,
    RunStopped,
    StageError,
)
from console.change.runbook.failed_trial import TrialRepair
from console.change.runbook.machine_log import RESTORED_NOTE
from console.change.runbook.omission import explain_omission, explain_omission_or_needless_reboot
from console.change.runbook.operator import (
    CONTINUE_CHOICE,
    DEFAULT_CHOICES,
    Answer,
    NoticeDisplay,
    OperatorChoice,
    RunbookEvent,
    StageQuestion,
    StageTask,
)
from console.change.runbook.outside_changes import OutsideChangeWatcher
from console.change.runbook.own_holds import overrules_only_own_run
from console.change.runbook.patch_hosts import explain_needless_patch
from console.change.runbook.patch_proof import PatchObserver
from console.change.runbook.progress import encode_reversal, read_change_records
from console.change.runbook.read_ahead import ReadAhead
from console.change.runbook.reboots import (
    explain_reboot,
    find_reboot_refusal,
    list_nodes_to_reboot,
    make_reboot_question,
    warn_of_own_reboot,
    warn_of_reboot,
)
from console.change.runbook.rollback import list_changed_nodes
from console.change.runbook.selectors import SELECTORS
from console.change.runbook.stale_processes import read_process_ids
from console.change.runbook.tables import PLACEHOLDER_PATTERN, StageTable
from console.change.runbook.target import check_condition, describe_target
from console.change.runbook.trial import ServerTrials
from console.change.runbook.work_conditions import list_start_questions_of_target, list_work_questions
from console.change.values.action import ParameterValue
from console.change.values.plan import Check, Plan, PlanError, describe_blocking_checks
from console.cluster.replication.quorum import measure_quorum
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.machines import get_machine_name
from console.cluster.snapshot.questions import InstallationsQuestion, ServedCertificateQuestion

POLL_INTERVAL_S = 0.5
RECOVERY_TIMEOUT_S = 10.0
"""Time to wait for a recovery before the operator is asked."""
MAX_PLAN_ATTEMPTS = 3
"""How often a plan is made if it is out of date when its run checks it, because the cluster has just changed."""


class StageRunner:
    """Runs one stage after the other."""

    def __init__(self, context: RunbookContext) -> None:
        self._context = context
        self._session = context.session
        self._progress = context.progress
        self.current_run: Run | None = None
        self.completed_plans: list[Plan] = []
        self.cancelled = False
        """Whether the operator has stopped the run, so that nothing is waited for any more."""
        self.state_accepted = False
        """Whether the operator accepts the present state, once."""
        self.confirmed_dry_run: Sequence[DryRunStage] = ()
        self.read_ahead = ReadAhead(context.session)
        self.trials = ServerTrials(context)
        self.trial_repair = TrialRepair(context, self.trials)
        self.is_waiting_for_person = False
        self.command_folders = CommandFolders(context)
        self._patches = PatchObserver(context)
        self._has_typed_consent = False
        self._reported_run_ids: set[str] = set()
        """The failed runs that the operator has seen in this console."""
        self._rechecked_keys: set[str] = set()

    async def execute(self, task: StageTask, undo_id: str) -> AsyncIterator[RunbookEvent]:
        """Run one stage. Raises StageError, RunStopped or RollbackRequested."""
        progress = self._progress
        task = task.add_host(self._session.snapshot)
        await self.close_copies()
        begun = self._list_begun_commands(task)
        has_begun = any(run.outcome is Outcome.DONE or not run.outcome.is_final for run in begun)
        questions = list_host_questions(task, self._session.snapshot)
        await self._session.poller.inspect(*questions, *list_start_questions(begun))
        await self._inspect(task, task.stage.unless)
        if not has_begun and (needless := explain_needless_patch(task, progress) or await self._check_copies(task)):
            async for event in self._omit_target(task, needless):
                yield event
            return
        plans_change = bool(task.stage.planned_action) and not has_begun
        # A stage that is left out must not delay the return of its node, which may be the cure.
        seems_needless = bool(explain_omission(task, self._session.snapshot, progress))
        if not has_begun and not seems_needless:
            await self._check_trials(task)
        snapshot, postponed = await self._compare(task) if plans_change else (await self._read_before(task), ())
        compares = (plans_change and not postponed) or not progress.last_cluster_state
        reached = events.StageReached(
            stage=task.key, title=task.title, is_compared=compares, cluster_state=capture_state(snapshot)
        )
        reached = await self._add_target_facts(reached, task, snapshot)
        await self._context.record(replace(reached, process_ids=await read_process_ids(self._session, task)))
        omission = None if has_begun else await self._read_omission(task, snapshot)
        download_hosts = {} if omission else await read_download_hosts(self._context, task)
        is_omitted = bool(omission or (task.stage.download and not download_hosts))
        yield RunbookEvent(
            kind="stage", task=task, message=task.fill_placeholders(task.stage.says), is_omitted=is_omitted
        )
        for change in (*postponed, *await self._follow_manual_downtime(task.stage)):
            await self._context.record(events.OutsideChangeNoticed(stage=task.key, message=change))
            yield RunbookEvent(kind="changed", task=task, message=change)
        if not has_begun:
            await self._check_reboot(task, snapshot)
            if omission:
                await self._patches.judge_reboot(task)
                await self._context.record_stage_end(task, "left out", omission)
                yield RunbookEvent(kind="left out", task=task, message=omission)
                return
            self._recheck_roles_before_reboot(task, snapshot)
            if seems_needless:
                await self._check_trials(task)
            reboot_notes = explain_reboot(self._session.snapshot, task), self._patches.warn_before_reboot(task)
            for note in filter(None, reboot_notes):
                yield RunbookEvent(kind="check", task=task, message=note)
            task = convert_to_manual_task(task, snapshot, progress)
            await self._patches.list_packages(task)
        async for event in self._do_observed_work(task, undo_id, download_hosts):
            yield event

    async def _add_target_facts(
        self, reached: events.StageReached, task: StageTask, snapshot: Snapshot
    ) -> events.StageReached:
        """Return the record. In a target's first stage it gets the boot, versions and failing tests, to compare."""
        if not task.is_first_for_target:
            return reached
        node = find_host(snapshot, task.target)
        versions = {m.name: m.version for m in snapshot.replica_set.members if m.name in task.nodes and m.version}
        failing_tests = await self._list_failing_tests(task)
        boot_id = node.boot_id if node else ""
        for question in list_start_questions_of_target(self._progress.runbook, snapshot, task):
            await self._session.poller.inspect(question)
            start = self._session.snapshot.get_inspection(question).answer
            reached = replace(reached, is_start_known=start is not None)
        return replace(reached, boot_id=boot_id, versions=versions or None, failing_tests=failing_tests or None)

    async def _do_observed_work(
        self, task: StageTask, undo_id: str, download_hosts: dict[str, str]
    ) -> AsyncIterator[RunbookEvent]:
        """Run a stage that is needed. One that fails or is skipped may have changed packages, too."""
        download = (
            Download(self._context, task, download_hosts, lambda: self.cancelled) if task.stage.download else None
        )
        try:
            async for event in download.execute() if download else self._do_work(task, undo_id):
                if event.kind == "skipped":
                    await self._patches.compare_packages(task)
                yield event
        except StageError:
            if not self.cancelled:  # else its command may still run
                await self._patches.compare_packages(task)
            raise

    async def _check_copies(self, task: StageTask) -> str | None:
        """Return why a target needs none of its stages, before its first one (deployment.py). Raises StageError."""
        progress = self._progress
        session = self._session
        copies = list_early_copies(progress.runbook, task)
        if not copies:
            return None
        await session.poller.inspect(*(each for copy in copies for each in list_host_questions(copy, session.snapshot)))
        questions = list_first_questions(progress.runbook, task, session.snapshot, progress)
        snapshot, _ = await run_together(self._context.read_cluster(*questions), session.team.refresh())
        if refusal := find_copy_refusal(progress.runbook, task, snapshot, progress):
            raise StageError(refusal)
        return explain_needless_deployment(progress.runbook, task, snapshot, progress, self._unloaded_files)

    @cached_property
    def _unloaded_files(self) -> set[Place] | None:
        """The files that may be in place without being loaded. Raises JournalError.

        They are read once, because several targets can use the same file.
        """
        return read_unloaded_files(self._context.journal, self._session.team, self._session.snapshot)

    async def _omit_target(self, task: StageTask, reason: str) -> AsyncIterator[RunbookEvent]:
        """Leave out all stages of a target with one record, so that no resumed run has only a part of them."""
        reached = events.StageReached(stage=task.key, title=task.title, cluster_state=self._context.cluster_state)
        await self._context.record(replace(reached, is_compared=not self._progress.last_cluster_state))
        yield RunbookEvent(kind="stage", task=task, is_omitted=True)
        _, *others = list_target_tasks(self._progress.runbook, task)
        await self._context.record_stage_end(task, "left out", reason, further_stages=(each.key for each in others))
        yield RunbookEvent(kind="left out", task=task, message=reason)

    async def _list_failing_tests(self, task: StageTask) -> tuple[str, ...]:
        """Return the keys of the URL tests that fail before a target gets files, as one for the new version does."""
        tasks = list_target_tasks(self._progress.runbook, task)
        if task.key in self._progress.reached_stages or not any(each.stage.copy for each in tasks):
            return ()
        tests = [each for each in tasks if URL_CONDITION in (each.stage.check, each.stage.wait)]
        for test in tests:
            await self._inspect(test, URL_CONDITION)
        return tuple(test.key for test in tests if not check_condition(URL_CONDITION, self._session.snapshot, test).ok)

    async def close_copies(self) -> None:
        """Close the interrupted runs of copies and restores. A new plan sees what is left. Raises JournalError."""
        for run in self._session.list_unfinished_runs() if self._progress.runbook.has_copies else ():
            if run.action in copy_file.NAMES and run.run_id in self._progress.action_run_ids.values():
                await self._session.close_run(run.run_id, "its runbook compares the file again")

    async def _check_trials(self, task: StageTask) -> None:
        """Raise StageError if a server on trial has failed, or has not served before a stage that may take a node out.

        A rollback, a return and a repair of the replica set are never held back, because each may be the cure.
        """
        stage = task.stage
        action = find_action(stage.planned_action) if stage.planned_action else None
        await self.trial_repair.wait_until_idle()
        if self._progress.is_rolling_back and action and action.effect.takes_out_of_service:
            await self.trials.wait_for_results(lambda: self.cancelled, task.nodes)  # those restored before it
        if self._progress.is_rolling_back or (action and (action.effect.adds_traffic or action.repairs_replica_set)):
            return
        self.trials.raise_if_failed()
        is_work = action is not None or bool(stage.manual and task.target)
        if is_work and not (stage.read_only or stage.downtime):
            await self.trials.check_before(task, lambda: self.cancelled, is_accepted=self.state_accepted)

    def _is_repair(self, plan: Plan, undo_id: str) -> bool:
        """Whether failing requests must not stop this change: it takes no capacity away, and may end their cause."""
        snapshot = self._session.snapshot
        server = snapshot.find_server_of_service(plan.target)
        is_no_capacity = server is not None and not server.is_serving
        if not self._progress.is_rolling_back:
            prepares_return = _prepares_return(plan.effect, plan.target, snapshot)
            return prepares_return or (plan.effect.returns_to_service and bool(self.trials.failures))
        returns_node = plan.effect.takes_out_of_service if undo_id else plan.effect.returns_to_service
        return is_no_capacity or returns_node or plan.action in (run_command.NAME, copy_file.RESTORE_NAME)

    def interrupt_for_failed_trial(self) -> None:
        """Stop a change that is taking a node out, as long as it has not stopped the service of that node.

        A node that is on its way back stops waiting for requests to recover: the failing server goes out after it.
        """
        run = self.current_run
        if run is None or self._progress.is_rolling_back:
            return
        takes_node_out = run.plan.effect.takes_out_of_service or run.plan.effect.is_temporary
        if takes_node_out and not any(step.op.stopped_service for step in run.plan.steps[: run.step]):
            run.stop("the failure of a returned server")
        elif takes_node_out or run.plan.effect.returns_to_service:
            run.confirmation = replace(run.confirmation, is_repair=True)

    @contextmanager
    def wait_for_person(self) -> Iterator[None]:
        """Mark this block as a wait for a person, during which the run sends no change of its own."""
        self.is_waiting_for_person = True
        try:
            yield
        finally:
            self.is_waiting_for_person = False

    async def _do_work(self, task: StageTask, undo_id: str) -> AsyncIterator[RunbookEvent]:
        """Run a stage that is needed. Raises StageError, RunStopped or RollbackRequested."""
        stage = task.stage
        message = ""
        has_warning = False
        changed = set(task.nodes if stage.runs_command else ())
        if stage.planned_action:
            async for event in self._run_action(task, undo_id):
                yield event
                if event.kind == "skipped":
                    return
        elif stage.check or stage.wait:
            check = await self._check(task)
            message = f"{check.name}: {check.actual}"
            has_warning = not check.ok
            yield RunbookEvent(kind="check", task=task, check=check)
        else:
            named = (str(task.values.get(name, "")) for name in PLACEHOLDER_PATTERN.findall(stage.manual))
            changed = {*task.nodes, *named}
            answer = await self._ask(task, changed)
            if answer.choice == "skip":
                yield await self._context.record_skip(task, answer)
                return
            async for event in self._get_approval(task, task.fill_placeholders(stage.question or stage.manual)):
                yield event
        await self._patches.compare_packages(task)
        await self._patches.judge_reboot(task, has_rebooted=bool(stage.reboot))
        await self._context.record_stage_end(task, "done", message, changed, has_warning=has_warning)
        yield RunbookEvent(kind="done", task=task, message=task.title)

    async def _follow_manual_downtime(self, stage: StageTable) -> list[str]:
        """Show all consoles whether this manual task is a part of a downtime; return why that has failed, if it has."""
        if not (stage.manual and self._progress.runbook.has_manual_downtime):
            return []
        problem = await self._session.record_manual_downtime(self._progress.reason, lasts=stage.downtime)
        return [problem] if problem else []

    async def _read_before(self, task: StageTask) -> Snapshot:
        """Read as much of the cluster as the beginning of this stage needs.

        A check, a plan and an answer each have a full read of their own; `unless` has only this one.
        """
        if task.stage.unless:
            return await self._context.read_cluster()
        is_condition = bool(task.stage.check or task.stage.wait)
        if is_condition and self._progress.last_cluster_state and not task.is_first_for_target:
            return self._session.snapshot  # nothing is compared with it
        return await self._context.read_states()

    async def _inspect(self, task: StageTask, condition: str) -> None:
        questions = list_condition_questions(condition, self._session.snapshot, task.values, task.target)
        await self._session.poller.inspect(*questions, *list_work_questions(condition, self._session.snapshot, task))

    async def _check_reboot(self, task: StageTask, snapshot: Snapshot) -> None:
        """Test the machine if this stage leads to its reboot. Raises StageError."""
        if nodes := list_nodes_to_reboot(self._progress.runbook, snapshot, task, self._progress):
            await self._session.update_reboot_reports(nodes)
            if refusal := find_reboot_refusal(self._session.snapshot, nodes):
                raise StageError(refusal)

    async def _read_omission(self, task: StageTask, snapshot: Snapshot) -> str | None:
        """Return why the stage is left out; None if it is not. A host may be asked whether it needs its reboot."""
        if reason := explain_omission_or_needless_reboot(task, snapshot, self._progress):
            return reason
        if task.stage.reboot and (question := make_reboot_question(snapshot, task)):
            result = (await self._context.read_cluster(question)).get_inspection(question).answer
            if result and result.is_passed:
                return result.detail
        return None

    def _recheck_roles_before_reboot(self, task: StageTask, snapshot: Snapshot) -> None:
        """Raise RecheckRequested once if a role of the machine is in service: a package may have started it again."""
        if (
            task.stage.reboot
            and list_nodes_in_service(snapshot, task.nodes[0])
            and task.key not in self._rechecked_keys
        ):
            self._rechecked_keys.add(task.key)
            raise RecheckRequested

    async def _compare(self, task: StageTask) -> tuple[Snapshot, tuple[str, ...]]:
        """Read the cluster and compare it with its last state. Raises StageError if it is worse and not accepted.

        A node is also put back after changes of other nodes. These are returned, and hold back the next other change.
        """
        effect = find_action(task.stage.planned_action).effect
        target = task.fill_placeholders(task.stage.on)
        is_on_way_back = effect.returns_to_service or _prepares_return(effect, target, self._session.snapshot)
        if is_on_way_back and not self.state_accepted:
            snapshot = await self._read_before(task)
            return snapshot, self._list_worse(task, snapshot)
        snapshot = await wait_until(
            self._context.read_cluster,
            RECOVERY_TIMEOUT_S,
            holds=lambda snapshot: self.state_accepted or not self._list_worse(task, snapshot),
            interval_s=POLL_INTERVAL_S,
        )
        if not self.state_accepted and (worse := self._list_worse(task, snapshot)):
            raise StageError("the cluster has changed since the previous stage: ", worse)
        self.state_accepted = False
        return snapshot, ()

    def _list_worse(self, task: StageTask, snapshot: Snapshot) -> tuple[str, ...]:
        """What is worse than in the last state of the cluster.

        Failing clients alone do not hold back a stage that puts a node back or repairs, because it may be the cure.
        Nor do they hold back a planned downtime, which causes that itself.
        """
        progress = self._progress
        action = find_action(task.stage.planned_action)
        may_cure = progress.is_rolling_back or action.effect.returns_to_service or action.repairs_replica_set
        # After a reboot, the stopped roles of a machine start by themselves, each at its own time.
        own_nodes = progress.changed_nodes | (progress.changed_at_by_target.keys() & task.machine_nodes)
        before = progress.last_cluster_state
        changes = tuple(list_outside_changes(before, capture_state(snapshot), own_nodes))
        if changes or may_cure or task.stage.downtime:
            return changes
        return tuple(list_service_regressions(before, snapshot))

    async def _compare_after_answer(self, task: StageTask, answer: Answer) -> None:
        """Compare the cluster again, because a confirmation or an approval may have taken hours. Raises StageError."""
        has_waited = task.stage.approval or not answer.is_given_in_advance
        await self._check_trials(task)
        if has_waited or self._list_worse(task, self._session.snapshot):
            await self._compare(task)
        if self.cancelled:
            raise StageError("not started")

    async def _check(self, task: StageTask) -> Check:
        """Check or wait for the condition. Raises StageError if it does not hold, or not in time.

        One that cannot be tested with this cluster file is a warning, and the run goes on.
        After a change, a check also waits briefly: one read may fall into the election of a Primary that returns.
        """
        stage = task.stage
        recovery_s = RECOVERY_TIMEOUT_S if self._progress.changed_nodes else 0.0

        async def evaluate() -> Check:
            await self._inspect(task, stage.check or stage.wait)
            return check_condition(stage.check or stage.wait, await self._context.read_cluster(), task, self._progress)

        check = await wait_until(
            evaluate,
            stage.fill_timeout_s(task.values) if stage.wait else recovery_s,
            holds=lambda check: not check.is_blocking,
            stable_for_s=stage.steady_s,
            stop=lambda _: self.cancelled or self.trials.failures,
            interval_s=POLL_INTERVAL_S,
        )
        self.trials.raise_if_failed()
        if check.is_blocking or (self.cancelled and stage.steady_s):
            raise StageError(describe_blocking_checks([check]))
        return check

    async def _ask(self, task: StageTask, own_nodes: set[str]) -> Answer:
        """Ask the operator, who may change `own_nodes`. Raises StageError, RunStopped or RollbackRequested."""
        text = task.fill_placeholders(task.stage.question or task.stage.manual)
        kind: Final = "question" if task.stage.question else "manual"
        facts = describe_target(self._session.snapshot, task, self._progress)
        warning = warn_of_reboot(self._session.snapshot, task, self._progress)
        question = StageQuestion(
            kind=kind, task=task, message=text, choices=self._choices, target_details=facts, warning=warning
        )
        if task.stage.asks_for_downtime:
            question = replace(question, name_to_type=self._session.snapshot.cluster, choices=(CONTINUE_CHOICE, "stop"))
        watch = OutsideChangeWatcher(self._context, task, own_nodes)
        with self.wait_for_person():
            answer = _raise_if_ended(task, await watch.ask_and_report_changes(question))
        if answer.choice != "skip" and (conflicts := await watch.read_conflicts()):
            raise ClusterChangedWhileAsking("the cluster has changed while the question was open: ", conflicts)
        if task.stage.asks_for_downtime:
            if answer.confirmation is None or answer.confirmation.typed_text != question.name_to_type:
                raise RunStopped(f"the downtime was not confirmed with the name {question.name_to_type}")
            self._has_typed_consent = True
        return answer

    @property
    def _choices(self) -> tuple[OperatorChoice, ...]:
        return DEFAULT_CHOICES if self._progress.is_rolling_back else (*DEFAULT_CHOICES, "unwind")

    async def _run_action(self, task: StageTask, undo_id: str) -> AsyncIterator[RunbookEvent]:
        """Run the action for each target. Raises StageError, RunStopped or RollbackRequested."""
        for target in await self._select_targets(task):
            if self._has_run(task, target, Outcome.ROLLED_BACK if undo_id else Outcome.DONE):
                continue
            if self.cancelled:
                raise StageError(f"not started for {target}")
            async for event in self._run_for_target(task, target, undo_id):
                yield event
                if event.kind == "skipped":
                    return

    async def _run_for_target(self, task: StageTask, target: str, undo_id: str) -> AsyncIterator[RunbookEvent]:
        """Follow the command that was started before, or run a change, with a new plan if one gets out of date."""
        if begun := [run for run in self._list_begun_commands(task, target) if not run.outcome.is_final]:
            async for event in self._follow_command(task, target, begun[0].run_id):
                yield event
            return
        for attempt in range(1, MAX_PLAN_ATTEMPTS + 1):
            try:
                async for event in self._run_change(task, target, undo_id):
                    yield event
            except PlanOutdated:
                if attempt == MAX_PLAN_ATTEMPTS or self.cancelled:
                    raise
            else:
                return

    async def _run_change(self, task: StageTask, target: str, undo_id: str) -> AsyncIterator[RunbookEvent]:
        """Plan, confirm and run one change. Raises StageError, RunStopped or RollbackRequested."""
        answer = Answer(choice="again")
        while answer.choice == "again":
            await self._prepare_downtime(task)
            plan, resume_id = await self._read_and_plan(task, target, undo_id)
            if not resume_id and not (plan.steps or plan.blocking_checks or plan.unreachable_balancers):
                return  # no change needed
            message = f"resume run {resume_id}" if resume_id and not undo_id else plan.title
            yield RunbookEvent(kind="plan", task=task, plan=plan, message=message)
            if plan.blocking_checks:
                raise StageError(describe_blocking_checks(plan.blocking_checks))
            lease_warning = self._warn_of_missing_lease(plan, resume_id)
            needs_answer = resume_id or task.stage.without_lease or lease_warning
            if not needs_answer and (confirmation := self._confirm_unasked(task, plan)):
                async for event in self._follow_change(task, target, self._start(plan, "", "", confirmation)):
                    yield event
                return
            question = self._make_plan_question(task, target, plan, resume_id, lease_warning or "")
            answer = await self._answer_plan(question)
        if answer.choice == "skip" or answer.confirmation is None:
            yield await self._context.record_skip(task, answer)
            return
        async for event in self._get_approval(task, plan.title):
            yield event
        await self._compare_after_answer(task, answer)
        await self._check_certificate_before_return(plan, undo_id)
        without_lease = task.stage.without_lease or (bool(lease_warning) and answer.confirmation.without_lease)
        if lease_warning and not without_lease:  # the options of a script do not confirm this
            command = f"watchkeeper run {plan.action} {target} --without-lease"
            raise StageError(f"{lease_warning} Then run `{command}`, or resume this runbook at a terminal")
        confirmation = replace(answer.confirmation, without_lease=without_lease, is_drill=task.stage.measure)
        run = self._start(plan, resume_id, undo_id, confirmation)
        async for event in self._follow_change(task, target, run, is_new=not resume_id):
            yield event

    def _make_plan_question(
        self, task: StageTask, target: str, plan: Plan, resume_id: str, lease_warning: str
    ) -> StageQuestion:
        make_plan = partial(self._session.make_plan, plan.action, plan.target, plan.parameters)
        return StageQuestion(
            kind="plan",
            task=task,
            message=plan.title,
            plan=plan,
            choices=("again", *self._choices),
            shown_plan=None if resume_id else ShownPlan(self._session, make_plan, plan),
            warning=(self._warn_of_command(task, target) or "") if task.stage.runs_command else "",
            lease_warning=lease_warning,
            cooldown_warning=self._warn_of_cooldown(plan, resume_id) or "",
            overrules_only_own_run=overrules_only_own_run(plan, self._session.snapshot, self._progress),
        )

    async def _answer_plan(self, question: StageQuestion) -> Answer:
        """Return the answer from the confirmed dry run, or else the operator's.

        Raises RunStopped or RollbackRequested.
        """
        if not self.cancelled and is_covered(self.confirmed_dry_run, question):
            confirmation = Confirmation(self._progress.reason, self._session.snapshot.cluster, skip_cooldown=True)
            return Answer(choice=CONTINUE_CHOICE, confirmation=confirmation, is_given_in_advance=True)
        operator = self._context.operator
        if (worsening := explain_worsening(self.confirmed_dry_run, question)) and isinstance(operator, NoticeDisplay):
            operator.show_notice(RunbookEvent(kind="changed", task=question.task, message=worsening))
        watch = OutsideChangeWatcher(self._context, question.task)
        with self.wait_for_person():
            return _raise_if_ended(question.task, await watch.ask_and_report_changes(question))

    def _warn_of_command(self, task: StageTask, target: str) -> str | None:
        """Why a person must confirm this very command or reboot; None if nobody must."""
        snapshot = self._session.snapshot
        for run in self._list_begun_commands(task, target):
            if run.run_id not in self._reported_run_ids and (warning := warn_of_earlier_start(run, snapshot)):
                return warning
        if task.stage.reboot and (
            nodes := list_nodes_to_reboot(self._progress.runbook, snapshot, task, self._progress)
        ):
            return warn_of_own_reboot(snapshot, nodes)
        return warn_of_shared_values(task, snapshot, self._progress)

    def _list_begun_commands(self, task: StageTask, target: str = "") -> list[RunState]:
        """The newest run of this stage for the target, or for each, if it has sent a command. Raises JournalError."""
        if not task.stage.runs_command:
            return []
        runs = list_command_runs(self._progress, read_change_records(self._context.journal, self._progress))
        return [run for key, run in runs if key == task.key and target in ("", run.target)]

    def list_unfinished_commands(self) -> list[tuple[str, RunState]]:
        """Return the commands that may still run, with the keys of their stages. Raises JournalError."""
        runs = list_command_runs(self._progress, read_change_records(self._context.journal, self._progress))
        return [(key, run) for key, run in runs if not run.outcome.is_final]

    async def close_commands(self, reason: str) -> None:
        """Close the runs of unfinished commands, so that they do not block the later stages. Raises JournalError."""
        for _, run in self.list_unfinished_commands():
            await self._session.close_run(run.run_id, reason)
            self._reported_run_ids.add(run.run_id)

    async def _follow_command(self, task: StageTask, target: str, run_id: str) -> AsyncIterator[RunbookEvent]:
        """Learn the result of an earlier command from its machine. Raises StageError.

        That sends nothing, so nobody is asked.
        """
        try:
            plan = await self._session.read_recovery_plan(run_id, roll_back=False)
        except PlanError as error:
            raise StageError(str(error)) from None
        yield RunbookEvent(kind="plan", task=task, plan=plan, message=f"resume run {run_id}")
        if plan.blocking_checks:
            start = plan.steps[0].proof.evaluate(self._session.snapshot, inf)
            if start.is_data_missing:
                raise StageError(f"it is unknown what became of the command: {start.message}. Retry when it answers")
            was_started = any(run.verified_step_count for run in self._list_begun_commands(task, target))
            await self.close_commands(start.message)
            if was_started:
                problem = f"the command was started, but its result is lost: {start.message}"
                raise StageError(f"{problem}. Check what it has done; a retry starts it a second time")
            raise StageError(f"the command was probably not started: {start.message}. A retry starts it")
        run = self._session.resume(run_id, Confirmation(self._progress.reason, plan.cluster), plan)
        try:
            async for event in self._follow_change(task, target, run, is_new=False):
                yield event
        except StageError:
            if not self._progress.is_rolling_back:
                raise
            has_succeeded = self._list_begun_commands(task, target)[0].verified_step_count == len(plan.steps)
            if not has_succeeded:
                raise
            # Failing clients are the reason for a rollback, and must not hold it up.
            await self.close_commands("its runbook is rolled back")

    async def _prepare_downtime(self, task: StageTask) -> None:
        """Prepare a stage of a downtime. Raises StageError without the consent.

        Before a return, the files are read, because they have just been replaced.
        """
        if not task.stage.downtime:
            return
        if find_action(task.stage.action).effect.returns_to_service:
            await self._session.poller.inspect(InstallationsQuestion())
        elif not has_consent(self._progress):
            raise StageError("the downtime has not been confirmed: roll this run back, and start it again")

    def _confirm_unasked(self, task: StageTask, plan: Plan) -> Confirmation | None:
        """Return a confirmation if the plan needs no question; None if the operator must be asked."""
        if _only_ends_own_hold(plan, self._session.snapshot):
            return Confirmation(self._progress.reason, plan.text_to_type, plan_hash=plan.hash)
        may_use_consent = self._has_typed_consent and task.stage.downtime and not task.stage.approval
        if may_use_consent and not self.cancelled and is_confirmed_by_consent(plan, self._progress):
            return Confirmation(self._progress.reason, plan.text_to_type)
        return None

    async def _check_certificate_before_return(self, plan: Plan, undo_id: str) -> None:
        """Raise StageError if a node is about to return with a new certificate that clients reject.

        The stage that tests it may have been skipped, and a rollback has none.
        """
        old_fingerprint = self._progress.old_fingerprints.get(plan.target)
        if old_fingerprint is None or undo_id or not plan.effect.returns_to_service:
            return
        snapshot = await self._context.read_cluster(ServedCertificateQuestion(plan.target))
        check = check_served_certificate(snapshot, plan.target, old_fingerprint="")
        is_unchanged = old_fingerprint and get_served_fingerprint(snapshot, plan.target) == old_fingerprint
        if check.is_blocking and not is_unchanged:
            raise StageError(check.describe())

    def _warn_of_missing_lease(self, plan: Plan, resume_id: str) -> str | None:
        """Return the warning that a plan which may restore writes runs without the lease; None if it does not.

        After a second fault, there may be no lease until this very node has returned, or is removed.
        """
        snapshot = self._session.snapshot
        may_cure = plan.effect.returns_to_service or find_action(plan.action).is_repair(snapshot)
        if not may_cure or measure_quorum(snapshot.replica_set).can_write:
            return None
        required = self._session.find_required_confirmation(plan, resume_id)
        return required.warning if required.without_lease else None

    def _warn_of_cooldown(self, plan: Plan, resume_id: str) -> str | None:
        """The warning of a recent change of the replica set; None if this runbook has made it."""
        change = self._session.snapshot.last_replica_set_change
        if change is None or change.run in self._progress.action_run_ids.values():
            return None
        required = self._session.find_required_confirmation(plan, resume_id)
        return required.warning if required.skip_cooldown else None

    async def _follow_change(
        self, task: StageTask, target: str, run: Run, *, is_new: bool = True
    ) -> AsyncIterator[RunbookEvent]:
        """Record a change that has just started, and wait for its end. Raises StageError."""
        self.current_run = run
        self.trials.begin_change("" if task.stage.read_only else target)
        snapshot = self._session.snapshot
        reversal = encode_reversal(find_reversal(run.plan, snapshot))
        started = events.ChangeStarted(
            stage=task.key, target=target, run_id=run.id, is_new_run=is_new, reversal=reversal
        )
        machine = get_machine_name(snapshot.nodes, target)
        started = replace(
            started, machine=None if machine == target else machine, is_temporary=run.plan.effect.is_temporary
        )
        await self._context.record(replace(started, changed_nodes=list_changed_nodes(run.plan, target, snapshot)))
        async for run_event in run.follow():
            self.read_ahead.note_progress(run)
            yield RunbookEvent(kind="event", task=task, action_event=run_event)
        outcome = await run.wait()
        self.current_run = None
        self.trials.end_change(run.returned_server)
        if task.stage.runs_command:
            await self.command_folders.remove_recorded()
        if outcome is Outcome.DONE and run.plan.action in copy_file.NAMES:
            note = RESTORED_NOTE if run.plan.action == copy_file.RESTORE_NAME else ""
            files = (f"{run.plan.parameters['to']}{note}",)
            await self._context.record(events.MachineChanged(stage=task.key, machine=machine, files=files))
        if outcome is not Outcome.DONE or run.stopped_by_guard:
            self._reported_run_ids.add(run.id)
            raise (PlanOutdated if run.was_plan_outdated else StageError)(run.events[-1].message)
        self.completed_plans.append(run.plan)
        if run.drill_summary:
            await self._context.record(events.StageMeasured(stage=task.key, message=run.drill_summary))

    def _start(self, plan: Plan, resume_id: str, undo_id: str, confirmation: Confirmation) -> Run:
        confirmation = replace(confirmation, is_repair=self._is_repair(plan, undo_id), is_in_runbook=True)
        if undo_id:
            return self._session.undo(undo_id, confirmation, plan)
        if resume_id:
            return self._session.resume(resume_id, confirmation, plan)
        return self._session.start(plan, confirmation)

    def _has_run(self, task: StageTask, target: str, outcome: Outcome) -> bool:
        """Whether its run ended with this outcome before an interruption. Raises JournalError."""
        id = self._progress.action_run_ids.get((task.key, target), "")
        run = find_run(read_change_records(self._context.journal, self._progress), id) if id else None
        return run is not None and run.outcome is outcome

    async def _select_targets(self, task: StageTask) -> tuple[str, ...]:
        on = task.fill_placeholders(task.stage.on)
        if on in SELECTORS:
            return await self._context.select_targets(f"{task.key}/on", on)
        return task.list_action_targets(self._session.snapshot)

    async def _read_and_plan(self, task: StageTask, target: str, undo_id: str) -> tuple[Plan, str]:
        """Return what `_make_plan` does, on new data.

        A check that fails on data that was read ahead may pass by now.
        """
        if self.read_ahead.take(task, target):
            plan, resume_id = await self._make_plan(task, target, undo_id)
            if plan.steps and all(check.ok for check in plan.checks):  # only a run checks its plan again
                return plan, resume_id
        await self._session.refresh_for_plan(task.stage.planned_action, target, task.parameters)
        return await self._make_plan(task, target, undo_id)

    async def _make_plan(self, task: StageTask, target: str, undo_id: str) -> tuple[Plan, str]:
        """A new plan, or that of an interrupted run and the id of that run. Raises StageError."""
        try:
            if undo_id:
                return await self._session.read_recovery_plan(undo_id, roll_back=True), undo_id
            own_id = self._progress.action_run_ids.get((task.key, target))
            for run in self._session.list_unfinished_runs():
                is_in_the_way = run.blocks_target and (run.action, run.target) == (task.stage.action, target)
                if is_in_the_way or run.run_id == own_id:  # a new restart would leave its drained server drained
                    return await self._session.read_recovery_plan(run.run_id, roll_back=False), run.run_id
            identity: dict[str, ParameterValue] = {}
            if task.stage.runs_command:
                identity[run_command.ID_PARAMETER] = secrets.token_hex(8)
            elif task.stage.copy:
                identity[copy_file.BACKUP_PARAMETER] = make_backup_number(self._progress, task.key)
            return await self._session.wait_for_plan(task.stage.planned_action, target, task.parameters | identity), ""
        except PlanError as error:
            raise StageError(str(error)) from None

    async def _get_approval(self, task: StageTask, title: str) -> AsyncIterator[RunbookEvent]:
        """Get the approval of a second operator, if required. Raises StageError or RunStopped."""
        if not task.stage.approval:
            return
        id = self._progress.id
        reason = self._progress.reason
        store = self._session.lease_store
        message = f"waiting for another operator to run `watchkeeper runbook approve {id}`"
        yield RunbookEvent(kind="approval", task=task, message=message)
        await self._context.record(events.ApprovalRequested(stage=task.key, message=title))
        with self.wait_for_person():
            approver = await request_approval(store, f"{id}/{task.key}", title, reason, lambda: self.cancelled)
        await self._context.record(events.StageApproved(stage=task.key, approver=approver))
        yield RunbookEvent(kind="approval", task=task, message=f"approved by {approver}")


def _only_ends_own_hold(plan: Plan, snapshot: Snapshot) -> bool:
    """Whether the plan only records that its node is back in service.

    A reboot or a reload has already done the work, so there is no change to confirm or approve.
    """
    only_waits = all(step.op.is_wait for step in plan.steps)
    return (
        plan.effect.returns_to_service
        and only_waits
        and not plan.overridden_hold_owner
        and not plan.unread_checks
        and not plan.unreachable_balancers
        and snapshot.expired_lease is None
    )


def _raise_if_ended(task: StageTask, answer: Answer) -> Answer:
    if answer.choice == "stop" and answer.reason:
        raise RunStopped(f"stopped before '{task.label}': {answer.reason}")
    if answer.choice == "stop":
        raise RunStopped(f"stopped by the operator at '{task.label}'")
    if answer.choice == "unwind":
        raise RollbackRequested(f"requested by the operator at '{task.label}'")
    return answer


def _prepares_return(effect: Effect, target: str, snapshot: Snapshot) -> bool:
    """Whether a change is the restart of a server that gets no clients, and so only brings its return nearer.

    Its service may also be a load balancer, which the plan's own checks and the guard of the address protect.
    """
    server = snapshot.find_server_of_service(target)
    is_out = server is not None and not any(entry.serving for entry in server.entries)
    stops_member = snapshot.find_member_of_service(target) is not None
    return effect is Effect.RESTART and is_out and not stops_member
