"""Dry run of a runbook: each stage is planned on the predicted result of the previous one."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Literal

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.actions.balancers.handover import gives_up_address
from console.change.actions.nodes.run_command import describe_work
from console.change.journal.record import format_user_at_host
from console.change.operations.commands.operations import StartCommand
from console.change.operations.commands.proofs import describe_place
from console.change.operations.members.keep_away import plan_priority_hold
from console.change.planning.data_wait import PlanFactory
from console.change.planning.prediction import predict_end_of_sessions, predict_snapshot
from console.change.planning.registry import find_action
from console.change.runbook.commands import convert_to_manual_task, is_lab, list_host_questions
from console.change.runbook.conditions import (
    ALL_UPGRADED_CONDITION,
    HOST_REBOOTED_CONDITION,
    MEMBER_UPGRADED_CONDITION,
    REMAINING_SERVERS_CONDITION,
    UNPREDICTABLE_CONDITIONS,
    URL_CONDITION,
    WORK_CONDITIONS,
)
from console.change.runbook.deployment import (
    Place,
    explain_needless_deployment,
    find_copy_refusal,
    list_early_copies,
    list_first_questions,
    list_target_tasks,
)
from console.change.runbook.downtime import list_stages_of_ended_downtime
from console.change.runbook.format import Runbook
from console.change.runbook.operator import StageTask, expand_tasks
from console.change.runbook.patch_hosts import OTHER_COMMAND_REASON, explain_needless_patch, predict_patch
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.reboots import (
    describe_reboot_risks,
    describe_unchecked_tests,
    explain_needless_reboot,
    find_reboot_refusal,
    list_nodes_to_reboot,
    warn_of_own_reboot,
)
from console.change.runbook.selectors import SELECTORS, list_nodes_by_machine, select_nodes
from console.change.runbook.stage_keys import list_stages
from console.change.runbook.tables import StageTable
from console.change.runbook.target import check_condition
from console.change.runbook.tiers import explain_absent_tier, find_selection_problem
from console.change.runbook.work_conditions import list_work_questions
from console.change.values.action import ParameterValue, Tier
from console.change.values.plan import Check, Plan, PlanError, describe_blocking_checks
from console.cluster.fault_tolerance.impact import Impact, merge_impacts
from console.cluster.prediction import simulate_new_primary
from console.cluster.replication.successors import find_preferred_member
from console.cluster.snapshot import Admin, Snapshot
from console.cluster.snapshot.machines import get_machine_name
from console.cluster.snapshot.questions import Question
from console.watch.inspection.file_copies import LAB_REFUSAL

DryRunStatus = Literal["ok", "asked", "so already", "left out", "refused", "not reached"]


class ShownCommand(Immutable):
    """A command or a reboot, as the operator reads it before the run."""

    place: str
    work: str


class DryRunStage(Immutable, kw_only=True):
    """Predicted result of one stage for one target."""

    key: str
    title: str
    status: DryRunStatus
    message: str = ""
    """The change or question, or why the stage would be refused."""
    plan: Plan | None = None
    check: Check | None = None
    later_plan: Plan | None = None
    """The plan that a stage which is not reached would have once the refusals before it are corrected."""
    remaining_changes: tuple[str, ...] = ()
    """The changes of earlier stages that stay in effect if this stage is refused, and the runbook stops here."""
    reboot_risks: str = ""
    """What may not come back after the reboot to which it leads; also a part of the message."""
    is_for_machine: bool = False
    election_count: int = 0
    leaves_takeover: bool = False
    """Whether a member has a higher priority than the Primary after this stage, and has not taken over yet."""
    command: ShownCommand | None = None
    host_notes: tuple[tuple[str, str], ...] = ()
    """Each machine of the site with its updates, or with the reason why it is left out; only for a download."""
    questions: tuple[Question, ...] = ()
    """What it depends on, beside the inspections of its plan."""
    further_keys: tuple[str, ...] = ()
    """The other stages of its target, if all are left out for the same reason."""

    @property
    def needs_person(self) -> bool:
        """Whether the stage is a question or a manual task."""
        return self.status == "asked" and self.check is None

    @property
    def has_warnings(self) -> bool:
        """Whether the stage would be refused, or one of its checks has failed with a warning."""
        return self.status == "refused" or self.is_untested or bool(self.plan and self.plan.is_safe_with_warnings)

    @property
    def is_untested(self) -> bool:
        """Whether its condition cannot be tested, so that the run would go on with a warning."""
        return self.status == "ok" and self.check is not None and self.check.result == "warning"


Prediction = tuple[DryRunStage, Snapshot | None]
"""A result, and the cluster after its change; None if that is unknown."""


def dry_run(
    runbook: Runbook,
    values: Mapping[str, ParameterValue],
    snapshot: Snapshot,
    planner: PlanFactory,
    progress: RunbookProgress | None = None,
    unloaded_files: Collection[Place] | None = (),
) -> tuple[DryRunStage, ...]:
    """Predict each stage. None is reached after a refused one, but those with a refusal of their own are named.

    With the run to resume in `progress`, its completed stages are omitted; one that is being rolled back has no others.
    """
    if progress and progress.is_rolling_back:
        return ()
    if progress is None:  # else they were tested when it began, by the rules of that version
        runbook.check_commands(values)
    if progress and (repeated := list_stages_of_ended_downtime(progress, snapshot)):
        outcomes = {key: outcome for key, outcome in progress.stage_outcomes.items() if key not in repeated}
        progress = replace(progress, stage_outcomes=outcomes)
    runbook = runbook.choose_stage_kinds(values)
    return tuple(_predict_stages(runbook, values, snapshot, planner, progress, unloaded_files))


def validate_stage_arguments(
    runbook: Runbook, values: Mapping[str, ParameterValue], snapshot: Snapshot, planner: PlanFactory
) -> None:
    """Check the names and parameters in all stages before the first change. Raises RunbookError."""
    runbook = runbook.choose_stage_kinds(values)
    runbook.check_commands(values)
    for index, stage in enumerate(runbook.table.stages):
        tasks = _list_stage_tasks(str(index + 1), stage, values, snapshot, None)
        if not stage.each:
            paths = [f"$.stages[{index}]"]
        else:  # for its first target: the others have the same mistakes
            paths = [f"$.stages[{index}].stages[{inner}]" for inner in range(len(stage.stages))]
        for path, task in zip(paths, tasks, strict=False):
            if task.stage.planned_action and (error := _find_error(task, snapshot, planner)):
                raise runbook.make_error(f"{path}.{error[0]}", error[1])


def _find_error(task: StageTask, snapshot: Snapshot, planner: PlanFactory) -> tuple[str, str] | None:
    """The field with an invalid name or parameter, and the error; None if an earlier stage may make a plan possible."""
    parameters = task.parameters
    for target in task.list_action_targets(snapshot)[:1]:
        try:
            planner(snapshot, task.stage.planned_action, target, parameters)
        except PlanError as error:
            if error.parameter:
                return "patience_s" if task.stage.runs_command else f"with.{error.parameter}", error.problem
            if task.stage.works_on_host:
                return "on", error.problem
            if snapshot.find_balancer(target) and target not in find_action(task.stage.action).list_targets(snapshot):
                return "on", error.problem  # no earlier stage changes that
            known = _list_names(snapshot, find_action(task.stage.action).tier)
            for field, name in (("on", target), *((f"with.{name}", str(value)) for name, value in parameters.items())):
                if name not in known and name == error.unknown_name:
                    return field, error.problem
    return None


def _list_names(snapshot: Snapshot, tier: Tier) -> set[str]:
    """The names in a tier, also of what is not in use now."""
    if tier == "app":
        return {server.name for server in (*snapshot.app_servers, *snapshot.spare_servers)}
    if tier == "replica_set":
        members = snapshot.replica_set.members
        spares = snapshot.spare_members
        return {*(member.name for member in members), *(spare.name for spare in spares)}
    return {node.name for node in snapshot.nodes}


def predict_machines(
    runbook: Runbook, values: Mapping[str, ParameterValue], snapshot: Snapshot
) -> dict[str, tuple[str, ...]]:
    """The machines on which a new run would work, in its order, with their nodes."""
    return {task.target: task.machine_nodes for task in list_tasks(runbook, values, snapshot) if task.machine_nodes}


def predict_targets(
    runbook: Runbook, values: Mapping[str, ParameterValue], snapshot: Snapshot
) -> dict[str, tuple[str, ...]]:
    """The targets of each `each` by its key, if they were chosen now."""
    return {
        str(number): select_nodes(snapshot, stage.each, *stage.fill_target_lists(values))
        for number, stage in list_stages(runbook, values)
        if stage.each
    }


def list_tasks(runbook: Runbook, values: Mapping[str, ParameterValue], snapshot: Snapshot) -> Iterator[StageTask]:
    """The tasks of a new run, if all its targets were chosen now."""
    for number, stage in list_stages(runbook, values):
        yield from _list_stage_tasks(str(number), stage, values, snapshot, None)


def count_elections(stages: Iterable[DryRunStage]) -> int:
    """The elections that these stages cause, including the one that priorities cause after the last of them."""
    changes = [stage for stage in stages if stage.status == "ok" and stage.plan]
    count = sum(stage.election_count for stage in changes)
    return count + 1 if count and changes[-1].leaves_takeover else count


def combine_impacts(stages: Iterable[DryRunStage]) -> Impact | None:
    """The impact at the worst moment of each tier; None if fewer than two stages change anything."""
    plans = [stage.plan for stage in stages if stage.status == "ok" and stage.plan is not None]
    # Of equal impacts the first is shown, so that must be one that also breaks connections.
    impacts = [plan.impact for plan in sorted(plans, key=gives_up_address, reverse=True)]
    return merge_impacts(impacts, plans[0].impact.before) if len(impacts) > 1 else None


def _predict_stages(
    runbook: Runbook,
    values: Mapping[str, ParameterValue],
    snapshot: Snapshot,
    planner: PlanFactory,
    progress: RunbookProgress | None,
    unloaded_files: Collection[Place] | None,
) -> Iterator[DryRunStage]:
    """Yield the predicted result of each stage.

    A refused plan is assumed to succeed. Without a plan, the stages that build on it cannot be predicted.
    """
    refusals = set[str]()
    unpredictable_targets = set[str]()  # an empty name stands for all
    current = snapshot
    before_target = snapshot
    done = list[Plan]()
    omitted_keys = set[str]()
    for number, stage in list_stages(runbook, values):
        tasks = list(_list_stage_tasks(str(number), stage, values, current, progress))
        for result in _predict_selection(str(number), stage, values, current, progress, has_tasks=bool(tasks)):
            yield result
            refusals |= {result.message} if result.status == "refused" else set()
        for task in tasks:
            if (progress and progress.is_stage_completed(task.key)) or task.key in omitted_keys:
                continue
            unreached = DryRunStage(key=task.key, title=task.title, status="not reached")
            if unpredictable_targets & {"", task.target}:
                yield unreached
                continue
            before_target = current if task.is_first_for_target else before_target
            for result, after in _predict_with_copies(runbook, task, current, planner, progress, unloaded_files):
                omitted_keys.update(result.further_keys)
                if result.status == "refused" and not refusals >= _list_reasons(result):
                    yield replace(
                        result, remaining_changes=() if refusals else _list_remaining(done, snapshot, current)
                    )
                    refusals |= _list_reasons(result)
                elif refusals:
                    yield replace(unreached, later_plan=result.plan)
                else:
                    yield replace(result, is_for_machine=bool(task.machine_nodes))
                    done += [result.plan] if result.status == "ok" and result.plan else []
                if after is None:
                    unpredictable_targets.add(task.target)
                current = after or (before_target if task.target else current)


def _predict_with_copies(
    runbook: Runbook,
    task: StageTask,
    snapshot: Snapshot,
    planner: PlanFactory,
    progress: RunbookProgress | None,
    unloaded_files: Collection[Place] | None,
) -> Iterator[Prediction]:
    """Predict a stage. The first one of a target also omits all of them, if its patch or its files are not needed."""
    hosts = (each for copy in list_early_copies(runbook, task) for each in list_host_questions(copy, snapshot))
    questions = (*hosts, *list_first_questions(runbook, task, snapshot, progress))
    if reason := explain_needless_patch(task, progress) or explain_needless_deployment(
        runbook, task, snapshot, progress, unloaded_files
    ):
        omitted = DryRunStage(key=task.key, title=task.title, status="left out", message=reason, questions=questions)
        yield replace(omitted, further_keys=tuple(each.key for each in list_target_tasks(runbook, task)[1:])), snapshot
        return
    for result, after in _predict_with_reboot(runbook, task, snapshot, planner, progress):
        yield replace(result, questions=(*result.questions, *questions)), after


def _predict_selection(
    key: str,
    stage: StageTable,
    values: Mapping[str, ParameterValue],
    snapshot: Snapshot,
    progress: RunbookProgress | None,
    *,
    has_tasks: bool,
) -> Iterator[DryRunStage]:
    """The result of an `each` that would be refused or omitted; nothing for any other stage."""
    is_open = bool(stage.each) and not (progress and key in progress.targets)
    if is_open and (problem := find_selection_problem(snapshot, stage.each, *stage.fill_target_lists(values))):
        yield DryRunStage(key=key, title=stage.name, status="refused", message=problem)
    elif not has_tasks:
        message = explain_absent_tier(snapshot, stage, "") or "no targets"
        yield DryRunStage(key=key, title=stage.name, status="left out", message=message)


def _list_reasons(refused: DryRunStage) -> set[str]:
    """Return the reasons of a refusal, so that each is named once: a broken file refuses both a stop and a start."""
    checks = refused.plan.blocking_checks if refused.plan else ()
    return {f"{check.name}: {check.actual}" for check in checks} or {refused.message}


def _predict_with_reboot(
    runbook: Runbook, task: StageTask, snapshot: Snapshot, planner: PlanFactory, progress: RunbookProgress | None
) -> Iterator[Prediction]:
    """Predict a stage, with the results of the tests "after a reboot" and of its target's early copies."""
    nodes = list_nodes_to_reboot(runbook, snapshot, task, progress)
    refusal = find_reboot_refusal(snapshot, nodes) or find_copy_refusal(runbook, task, snapshot, progress)
    risks = describe_reboot_risks(snapshot, nodes)
    for result, after in _predict_task(task, snapshot, planner, progress):
        if task.stage.download and result.status != "left out":
            yield _predict_download(runbook, task, snapshot), after
        elif refusal and result.status != "refused":
            yield replace(result, status="refused", message=refusal), after
        elif nodes and task.stage.reboot and result.plan:
            risks = " ".join(
                filter(None, (warn_of_own_reboot(snapshot, nodes), describe_unchecked_tests(snapshot, nodes)))
            )
            yield replace(result, reboot_risks=risks), after
        elif risks and task.stage.manual and result.status == "asked":
            yield replace(result, message=f"{risks}\n{result.message}", reboot_risks=risks), after
        else:
            yield result, after


def _predict_download(runbook: Runbook, task: StageTask, snapshot: Snapshot) -> DryRunStage:
    """Predict the stage `download`.

    The lists of the hosts may be old, so the later stages are planned also for one without updates.
    """
    outlook = predict_patch(runbook, task.values, task.fill_placeholders(task.stage.download), snapshot)
    result = DryRunStage(
        key=task.key,
        title=task.title,
        status="left out",
        message=OTHER_COMMAND_REASON,
        host_notes=outlook.notes,
        reboot_risks=outlook.warning or "",
        questions=outlook.questions,
    )
    if outlook.refusal:
        return replace(result, status="refused", message=outlook.refusal)
    if outlook.downloading_machines:
        work = f"refreshes the package lists and downloads, as root on {join_names(outlook.downloading_machines)}"
        return replace(result, status="ok", message=work)
    return result


def _list_remaining(done: Iterable[Plan], before: Snapshot, now: Snapshot) -> tuple[str, ...]:
    """The titles of the plans whose target is not in the same state as before the first one."""
    return tuple(plan.title for plan in done if _get_state(before, plan.target) != _get_state(now, plan.target))


def _get_state(snapshot: Snapshot, name: str) -> object:
    server = snapshot.find_app_server(name)
    member = snapshot.find_member(name)
    node = snapshot.find_node(name)
    entries = {(pool.balancer, pool.backend, pool.admin, pool.weight) for pool in server.entries} if server else set()
    votes = (member.state, member.health, member.votes, member.priority) if member else None
    return entries, votes, node.size if node else None


def _list_stage_tasks(
    key: str,
    stage: StageTable,
    values: Mapping[str, ParameterValue],
    snapshot: Snapshot,
    progress: RunbookProgress | None,
) -> Iterator[StageTask]:
    if not stage.each:
        yield StageTask(key=key, stage=stage, values=values)
        return
    if progress and key in progress.targets:
        tasks = expand_tasks(key, stage, values, progress.targets[key], progress.nodes_by_machine)
    else:
        targets = select_nodes(snapshot, stage.each, *stage.fill_target_lists(values))
        tasks = expand_tasks(key, stage, values, targets, list_nodes_by_machine(snapshot, stage.each, targets))
    yield from (task.add_host(snapshot) for task in tasks)


def _predict_task(
    task: StageTask, snapshot: Snapshot, planner: PlanFactory, progress: RunbookProgress | None
) -> Iterator[Prediction]:
    """Predicted results of one stage, one per target, each with the snapshot after it."""
    stage = task.stage
    on = task.fill_placeholders(stage.on)
    is_chosen = progress is not None and f"{task.key}/on" in progress.targets
    if stage.unless and (check := check_condition(stage.unless, snapshot, task, progress)).ok:
        yield DryRunStage(key=task.key, title=task.title, status="left out", message=check.name, check=check), snapshot
    elif absence := explain_absent_tier(snapshot, stage, on):
        yield DryRunStage(key=task.key, title=task.title, status="left out", message=absence), snapshot
    elif on in SELECTORS and not is_chosen and (problem := find_selection_problem(snapshot, on)):
        yield DryRunStage(key=task.key, title=task.title, status="refused", message=problem), snapshot
    elif condition := stage.check or stage.wait:
        yield _predict_condition(condition, task, snapshot, progress), snapshot
    elif reason := task.explain_missing_role(snapshot) or (
        stage.reboot and explain_needless_reboot(snapshot, task, progress)
    ):
        yield DryRunStage(key=task.key, title=task.title, status="left out", message=reason), snapshot
    elif stage.copy and is_lab(snapshot):
        yield DryRunStage(key=task.key, title=task.title, status="left out", message=LAB_REFUSAL), snapshot
    elif (manual := convert_to_manual_task(task, snapshot, progress)) is not task:
        asked = DryRunStage(key=task.key, title=task.title, status="asked", message=manual.stage.manual)
        yield replace(asked, questions=tuple(list_host_questions(task, snapshot))), snapshot
    elif stage.planned_action:
        for target in task.list_action_targets(snapshot):
            result, after = _predict_action(task, target, snapshot, planner)
            yield replace(result, questions=tuple(list_host_questions(task, snapshot))), after
            snapshot = after or snapshot
    else:
        message = task.fill_placeholders(stage.question or stage.manual)
        yield DryRunStage(key=task.key, title=task.title, status="asked", message=message), snapshot


def _predict_condition(
    condition: str, task: StageTask, snapshot: Snapshot, progress: RunbookProgress | None
) -> DryRunStage:
    if condition in WORK_CONDITIONS:
        return _predict_work_condition(condition, task, snapshot)
    check = check_condition(condition, snapshot, task, progress)
    status: DryRunStatus = "refused" if check.is_blocking else "ok"
    message = f"{check.name}: {check.actual}" if check.ok else describe_blocking_checks([check])
    if condition == HOST_REBOOTED_CONDITION and not check.ok:
        status = "asked"
        message = f"reboot the host of {task.target}"
    elif task.stage.wait in (MEMBER_UPGRADED_CONDITION, ALL_UPGRADED_CONDITION) and not check.ok:
        status = "asked"
        message = "depends on the packages that you install"
    elif condition in UNPREDICTABLE_CONDITIONS:
        status = "asked"
        message = "depends on your work before it"
    elif task.stage.wait == REMAINING_SERVERS_CONDITION and not check.ok:  # their recovery is not predicted
        status = "ok"
        message = "waits until they work again"
    return DryRunStage(key=task.key, title=task.title, status=status, message=message, check=check)


def _predict_work_condition(condition: str, task: StageTask, snapshot: Snapshot) -> DryRunStage:
    """Predict a stage that tests the result of work.

    The work before it decides the result. Only a URL that can never be requested is refused now.
    """
    result = DryRunStage(key=task.key, title=task.title, status="ok", message="tested when it is reached")
    if condition != URL_CONDITION:
        return result
    [question] = list_work_questions(condition, snapshot, task)
    check = check_condition(condition, snapshot, task)
    if snapshot.get_inspection(question).has_failed:
        return replace(result, status="refused", message=f"{check.name}: {check.actual}", questions=(question,))
    return replace(result, message=f"{result.message}; {check.name} now: {check.actual}", questions=(question,))


def _predict_action(task: StageTask, target: str, snapshot: Snapshot, planner: PlanFactory) -> Prediction:
    def make_result(status: DryRunStatus, message: str, plan: Plan | None = None) -> DryRunStage:
        return DryRunStage(key=task.key, title=task.title, status=status, message=message, plan=plan)

    try:
        plan = planner(snapshot, task.stage.planned_action, target, task.parameters)
    except PlanError as error:
        return make_result("refused", str(error)), None
    if plan.blocking_checks:
        assumed = predict_snapshot(_drop_ended_hold(snapshot, plan), plan) if plan.steps else None
        return make_result("refused", describe_blocking_checks(plan.blocking_checks), plan), assumed
    if not plan.steps:
        return make_result("so already", plan.title, plan), snapshot
    after = predict_snapshot(_drop_ended_hold(snapshot, plan), plan)
    if hold := plan_priority_hold(plan, snapshot, format_user_at_host(), plan.title):  # a later start restores it
        after = replace(after, priority_holds=(hold, *after.priority_holds))
    after = predict_end_of_sessions(_predict_takeover(after, plan), plan)
    result = replace(
        make_result("ok", f"{plan.title}: {plan.impact.grade}: {plan.impact.summary}", plan),
        election_count=(after.replica_set.term or 0) - (snapshot.replica_set.term or 0),
        leaves_takeover=find_preferred_member(after.replica_set) is not None,
        command=_show_command(task, plan, snapshot),
    )
    return result, after


def _show_command(task: StageTask, plan: Plan, snapshot: Snapshot) -> ShownCommand | None:
    start = plan.steps[0].op
    if not isinstance(start, StartCommand):
        return None
    work = describe_work(start.command)
    if task.stage.reboot:
        work = "reboot" if task.fill_placeholders(task.stage.reboot) == "always" else "reboot, if that is due"
    return ShownCommand(get_machine_name(snapshot.nodes, describe_place(start.command)), work)


def _predict_takeover(snapshot: Snapshot, plan: Plan) -> Snapshot:
    """Return the snapshot with the Primary that follows from a start in this plan.

    A member with the highest priority takes over soon after its start, which ends any freeze.
    """
    preferred = find_preferred_member(snapshot.replica_set)
    if preferred is None or not any(step.op.started_service == preferred.name for step in plan.steps):
        return snapshot
    return replace(snapshot, replica_set=simulate_new_primary(snapshot.replica_set, preferred.address))


def _drop_ended_hold(snapshot: Snapshot, plan: Plan) -> Snapshot:
    """The snapshot without the hold that the plan ends: a server that is ready again would seem to violate it."""
    if plan.hold is None or plan.hold.admin_state is not Admin.READY:
        return snapshot
    return replace(snapshot, holds=tuple(hold for hold in snapshot.holds if hold.target != plan.target))
