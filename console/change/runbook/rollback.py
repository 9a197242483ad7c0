"""The changes of a runbook run: affected nodes, lasting effects, and how to roll each back."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import dropwhile

from msgspec.structs import replace

from console.base.values.immutable import Immutable
from console.base.values.outcome import Outcome
from console.change.actions.nodes import copy_file
from console.change.journal import Record, RunState, find_run
from console.change.journal.stage_numbers import describe_stage_key, get_rolled_back_key
from console.change.operations.nodes.machine_use import list_nodes_in_service
from console.change.operations.pools.skipped_balancers import drop_balancers
from console.change.planning.plan_storage import PlanDecodeError, decode_plan
from console.change.planning.registry import WORK_ACTIONS, find_action
from console.change.runbook.client_use import follows_downtime_rollback
from console.change.runbook.cluster_state import SERVING_STATE
from console.change.runbook.commands import list_command_runs
from console.change.runbook.conditions import HOST_REBOOTED_CONDITION, TARGET_CONDITIONS, URL_CONDITION, find_host
from console.change.runbook.deployment import list_target_tasks, make_backup_number
from console.change.runbook.operator import StageTask, find_task
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.stage_keys import find_stage_position, get_stage_title
from console.change.runbook.tables import PLACEHOLDER_PATTERN, StageTable
from console.change.values.action import ReverseAction
from console.change.values.plan import Plan, Step
from console.change.values.proof import Proof
from console.cluster.routing.balancer_clients import may_get_clients
from console.cluster.snapshot import Admin, Health, ServiceState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.machines import get_machine_name

MANUAL_KEY = "manual"
DOUBT_TITLE = "clients may have written"
DOUBT_KEY = "unknown clients"
"""The end of the key of the question whether clients have written.

It has a space, so that it cannot be the name of a target. So have the following ones.
"""
FAILING_SERVER_KEY = "failing server out"
HEALTHY_NODE_KEY = "healthy node back"
RESTORED_SERVER_KEY = "restored server back"
REPEAT_KEY = "repeat for"
RESTORE_KEY = "restore on"
OUT_AGAIN_KEY = "out again"
TEST_AGAIN_KEY = "test again"
RELOADING_ACTIONS = ("reload", "rotate-certificates")
"""The actions that only make a process load its files, as a restart does."""
WITHDRAWING_EFFECTS = (Effect.DRAIN, Effect.MAINT, Effect.STOP)


class PendingRollback(Immutable, kw_only=True):
    """One change that is still in effect."""

    key: str
    """The key of its stage."""
    description: str
    task: StageTask | None
    """The task that rolls the change back; None if that is impossible."""
    run_id: str = ""
    """The interrupted run to roll back; empty: the task needs a new plan."""
    is_work: bool = False
    """Whether it reverses a manual task or a command, whose result clients may have used."""
    loads_files: bool = False
    """Whether its stage has made a process load the files of earlier work.

    It then follows the rollback of that work.
    """
    is_for_deployment: bool = False
    """Whether it belongs to the rollback of a target that has got files.

    It then runs even after that target's return.
    """
    nodes: tuple[str, ...] = ()
    """The nodes that its stage has changed; none if the stage does not say."""
    leftover: str = ""
    """What is not as before unless the task has run; empty if nothing is."""
    is_leftover_certain: bool = True

    @property
    def returns_node(self) -> bool:
        """Whether its task gives a node clients again."""
        if self.task is None or not self.task.stage.action:
            return False
        effect = find_action(self.task.stage.action).effect
        if self.run_id:
            return effect.takes_out_of_service or effect.is_temporary
        return effect.returns_to_service

    def is_settled(self, progress: RunbookProgress) -> bool:
        """Whether nothing is left of its stage. A task is omitted only if it has nothing to do."""
        outcome = progress.stage_outcomes.get(self.task.key) if self.task else None
        return not self.leftover or outcome in ("done", "left out")

    def concerns(self, other: PendingRollback, snapshot: Snapshot) -> bool:
        """Whether both may be about the same machine."""
        own, others = ({get_machine_name(snapshot.nodes, name) for name in each.nodes} for each in (self, other))
        return not (own and others and own.isdisjoint(others))


def list_changed_nodes(plan: Plan, target: str, snapshot: Snapshot) -> tuple[str, ...]:
    """Nodes that a plan changes: its target, and members whose configuration it changes."""
    members = (snapshot.find_member(address) for step in plan.steps for address in step.op.list_reconfigured_members())
    return tuple(sorted({target, *(member.name for member in members if member)}))


def list_newest_changes(progress: RunbookProgress, records: Sequence[Record]) -> Iterator[tuple[str, str, Plan]]:
    """Stage, target and plan of the newest change of each target, if it is completed. Work holds no state."""
    runs = (find_run(records, id) for id in progress.action_run_ids.values())
    work_ids = {run.run_id for run in runs if run and run.action in WORK_ACTIONS}
    changes = {target: (key, id) for (key, target), id in progress.action_run_ids.items() if id not in work_ids}
    for target, (key, id) in changes.items():
        if (run := find_run(records, id)) and run.outcome.is_completed and not _is_reversed(progress, key, target):
            with suppress(PlanDecodeError):
                yield key, target, decode_plan(run.stored_plan)


def _is_reversed(progress: RunbookProgress, key: str, target: str) -> bool:
    """Whether a later stage with the reverse action is done. That stage has no run if it needed no change."""
    reversal = progress.reversals.get((key, target))
    later_keys = list(dropwhile(lambda reached: reached != key, progress.reached_stages))[1:]
    done = (find_task(progress, later) for later in later_keys if progress.stage_outcomes.get(later) == "done")
    reversing = (task for task in done if task and reversal and task.stage.action == reversal.action)
    return any(target in (*task.nodes, task.fill_placeholders(task.stage.on)) for task in reversing)


def explain_reverted_change(
    plan: Plan, progress: RunbookProgress, snapshot: Snapshot, since_s: float, *, needs_data: bool = False
) -> str | None:
    """Why the lasting effect of a completed plan is gone, on data read within `since_s`; None if it is not.

    What cannot be read has not been reverted. With `needs_data`, neither has a stop while a reboot is unknown.
    """
    boot_id = progress.boot_ids.get(plan.target, "")
    check_rebooted = TARGET_CONDITIONS[HOST_REBOOTED_CONDITION]
    node = snapshot.find_node(plan.target)
    host = find_host(snapshot, plan.target)
    # After a reboot, the service may be read before the host.
    is_reboot_known = bool(boot_id and host and host.boot_id)
    rebooted = check_rebooted(snapshot, plan.target, boot_id).ok or (needs_data and not is_reboot_known)
    ends_stopped = bool(plan.steps) and _stops_target(plan, plan.steps[-1])
    if ends_stopped and not rebooted and node and node.service_state is ServiceState.RUNNING:
        return f"the service of {plan.target} is running"
    unread = [balancer.name for balancer in snapshot.balancers if balancer.health is not Health.UP]
    proof = drop_balancers(_make_lasting_proof(plan, progress, snapshot), unread, substitute=None)
    result = proof.evaluate(snapshot, since_s) if proof else None
    if result is None or result.is_satisfied or result.is_data_missing:
        return None
    return result.message or "no reason given"


def explain_unchecked_change(plan: Plan, progress: RunbookProgress, snapshot: Snapshot, since_s: float) -> str | None:
    """Return why the effect of a plan that was not reverted cannot be confirmed either; None if it can."""
    proof = _make_lasting_proof(plan, progress, snapshot)
    result = proof.evaluate(snapshot, since_s) if proof else None
    if result is None or result.is_satisfied:
        return None
    return result.message or "no reason given"


def _make_lasting_proof(plan: Plan, progress: RunbookProgress, snapshot: Snapshot) -> Proof | None:
    """Return the proof that a completed plan is still in effect; None if it has none.

    It leaves out the stop of the target, because a reboot may start that again.
    """
    steps = [step for step in plan.main_steps if not _stops_target(plan, step) and not step.op.writes_only_files]
    proof = steps[-1].op.make_recheck_proof(steps[-1].proof) if steps else None
    lasting: Proof | None = drop_balancers(proof, _list_withdrawn_balancers(progress, snapshot), substitute=None)
    return lasting


def _stops_target(plan: Plan, step: Step) -> bool:
    return bool(step.op.stopped_service) and step.op.stopped_service == plan.target


def _list_withdrawn_balancers(progress: RunbookProgress, snapshot: Snapshot) -> list[str]:
    """The load balancers that this run has taken out. Their start restores their pools, so these do not count."""
    changed = (balancer for balancer in snapshot.balancers if balancer.name in progress.changed_at_by_target)
    return [b.name for b in changed if b.health is not Health.UP or not may_get_clients(snapshot, b.name)]


def list_rollbacks(progress: RunbookProgress, records: Sequence[Record], snapshot: Snapshot) -> list[PendingRollback]:
    """The changes, commands and manual tasks of a run and how to roll each back, newest first.

    A stage that only makes a process load its files, such as a restart, is repeated after these are restored.
    """
    order = {key: index for index, key in enumerate(progress.reached_stages)}
    changes = list(_list_change_rollbacks(progress, records))
    works = [*_list_work_rollbacks(progress, records, snapshot), *_list_repeated_actions(progress, records, snapshot)]
    rollbacks = []
    for work in sorted(works, key=lambda work: order.get(work.key, 0), reverse=True):
        while changes and order.get(changes[0].key, 0) > order.get(work.key, 0):
            rollbacks.append(changes.pop(0))
        rollbacks.append(work)
    ordered = _move_repeats_after_restores([*rollbacks, *changes], snapshot)
    for repeat in [each for each in ordered if each.task and f"/{REPEAT_KEY} " in each.task.key]:
        ordered = _replace_with_repeat(progress, records, ordered, repeat)
    ordered += list(_list_returns_of_failed_servers(progress, ordered, snapshot))
    return _complete_deployments(progress, records, ordered, snapshot)


def list_obstructing_restarts(rollbacks: Sequence[PendingRollback], snapshot: Snapshot) -> Iterator[str]:
    """The unfinished restarts that only restored files can cure. Unless closed, each blocks that restore."""
    for index, each in enumerate(rollbacks):
        is_restart = each.run_id and each.task and each.task.stage.action == "restart"
        if is_restart and _find_first_work(rollbacks[:index], each, snapshot) is not None:
            yield each.run_id


def _replace_with_repeat(
    progress: RunbookProgress, records: Sequence[Record], rollbacks: Sequence[PendingRollback], repeat: PendingRollback
) -> list[PendingRollback]:
    """The rollbacks without the restarts and reloads of which this repeat leaves nothing.

    A closed restart has not returned a server that it has taken out itself, and its repeat keeps that state. So that
    server returns right afterwards, before another one leaves.
    """
    [name] = repeat.nodes
    ordered = [each for each in rollbacks if each.task or each.leftover or each.nodes != repeat.nodes]
    run = find_run(records, progress.action_run_ids[repeat.key, name])
    if run is None or not _is_closed_restart(run):
        return ordered
    is_returned = any(each.returns_node and name in each.nodes for each in ordered if each is not repeat)
    if not (is_returned or _ends_with_start(run)):
        if progress.first_cluster_state.get("servers", {}).get(name) != SERVING_STATE:
            return ordered
        ordered.insert(ordered.index(repeat) + 1, _make_return(repeat.key, name))
    return [each for each in ordered if each.task or (each.key, each.nodes) != (repeat.key, repeat.nodes)]


def _ends_with_start(restart: RunState) -> bool:
    """Whether its plan has taken no node out, and so returns none."""
    with suppress(PlanDecodeError):
        *_, before_last, _ = decode_plan(restart.stored_plan).steps
        return bool(before_last.op.stopped_service)
    return False


def _make_return(key: str, name: str) -> PendingRollback:
    task = make_action_task(key, ReverseAction(action="ready", target=name), RESTORED_SERVER_KEY)
    leftover = f"{name} stays out of service"
    return PendingRollback(key=key, description=f"ready {name}", task=task, nodes=(name,), leftover=leftover)


def _is_closed_restart(run: RunState) -> bool:
    return run.action == "restart" and run.outcome is Outcome.CLOSED


def _complete_deployments(
    progress: RunbookProgress, records: Sequence[Record], rollbacks: Sequence[PendingRollback], snapshot: Snapshot
) -> list[PendingRollback]:
    """Return the rollbacks so that each target that has got files leaves before their restore, and is tested after it.

    That needs a way back for all work on it. Otherwise a target that has returned stays whole, and in service.
    """
    ordered = list(rollbacks)
    restores = (each for each in rollbacks if each.task and each.task.stage.action == copy_file.RESTORE_NAME)
    copies = filter(None, (find_task(progress, restore.key) for restore in restores))
    for copy in {task.key.rpartition("/")[0] or task.key: task for task in copies}.values():  # the first of each target
        tasks = list_target_tasks(progress.runbook, copy) or [copy]
        keys = [task.key for task in tasks]
        own = [index for index, each in enumerate(ordered) if each.key in keys and (each.is_work or each.loads_files)]
        has_gap = any(each.key in keys and each.task is None and each.leftover for each in ordered)
        if has_gap or any(task.stage.manual or task.stage.downtime or task.stage.reboot for task in tasks):
            continue
        if follows_downtime_rollback(progress, copy.key):  # the old files may need the old database
            continue
        for index in own:
            ordered[index] = replace(ordered[index], is_for_deployment=True)
        earlier = tasks[: keys.index(copy.key)]
        for test, follows_return in reversed(list(_list_tests(progress, tasks[len(earlier) :]))):
            returns = (i for i, each in enumerate(ordered) if each.key in keys and each.returns_node and follows_return)
            ordered.insert(max(own[-1], *returns, 0) + 1, test)
        ordered[own[0] : own[0]] = _list_second_withdrawals(progress, records, earlier)
    return ordered


def _list_second_withdrawals(
    progress: RunbookProgress, records: Sequence[Record], tasks: Sequence[StageTask]
) -> Iterator[PendingRollback]:
    """The stages among these that have taken a node out of service, with the options that they had."""
    task_by_key = {task.key: task for task in tasks}
    for (key, target), id in progress.action_run_ids.items():
        run = find_run(records, id)
        if key in task_by_key and run and run.outcome is Outcome.DONE and run.effect in WITHDRAWING_EFFECTS:
            parameters = tuple(task_by_key[key].parameters.items())
            action = ReverseAction(action=run.action, target=target, parameters=parameters)
            task = make_action_task(key, action, f"{target} {OUT_AGAIN_KEY}")
            yield PendingRollback(
                key=key, description=f"{run.action} {target} again", task=task, nodes=(target,), is_for_deployment=True
            )


def _list_tests(progress: RunbookProgress, tasks: Sequence[StageTask]) -> Iterator[tuple[PendingRollback, bool]]:
    """The URL tests among these that have passed before the run, each with whether a return comes before it."""
    follows_return = False
    for task in tasks:
        stage = task.stage
        follows_return |= bool(stage.action) and find_action(stage.action).effect.returns_to_service
        if URL_CONDITION in (stage.check, stage.wait) and task.key not in progress.tests_failing_before:
            test = PendingRollback(
                key=task.key,
                description=f"repeat '{task.label}'",
                task=replace(task, key=f"back/{task.key}/{TEST_AGAIN_KEY}"),
                nodes=task.nodes,
                loads_files=True,
                is_for_deployment=True,
                leftover=f"'{stage.name}' has not passed on the restored files",
            )
            yield test, follows_return


def _move_repeats_after_restores(rollbacks: Sequence[PendingRollback], snapshot: Snapshot) -> list[PendingRollback]:
    """Return the rollbacks with each repeat after the last rollback of earlier work on its machine.

    Without such work, the repeat is not needed.
    """
    ordered: list[PendingRollback] = []
    for rollback in reversed(rollbacks):  # in the order of the run, to be reversed at the end
        index = _find_first_work(ordered, rollback, snapshot) if rollback.loads_files else None
        if index is not None:
            while index and ordered[index - 1].loads_files:  # repeats keep their own order
                index -= 1
            ordered.insert(index, rollback)
        elif rollback.run_id or not rollback.loads_files:
            ordered.append(rollback)
        elif rollback.task and rollback.task.stage.command:  # it reverses itself, as far as the runbook says
            ordered.append(replace(rollback, loads_files=False, is_work=True))
    return ordered[::-1]


def _find_first_work(earlier: Sequence[PendingRollback], repeat: PendingRollback, snapshot: Snapshot) -> int | None:
    """The index of the oldest work on its machine; if there is any since that was taken out, then of that work."""
    own = [index for index, other in enumerate(earlier) if other.concerns(repeat, snapshot)]
    works = [index for index in own if earlier[index].is_work]
    taken_out = min((index for index in own if earlier[index].returns_node), default=0)
    return next((index for index in works if index >= taken_out), min(works, default=None))


def _list_returns_of_failed_servers(
    progress: RunbookProgress, rollbacks: Sequence[PendingRollback], snapshot: Snapshot
) -> Iterator[PendingRollback]:
    """Yield `ready` for each server that has failed its trial, if its work is reversed and nothing else returns it."""
    for name, key in progress.failed_servers.items():
        own = _make_return(key, name)
        is_returned = any(other.returns_node and name in other.nodes for other in rollbacks)
        if not is_returned and any(other.is_work and other.concerns(own, snapshot) for other in rollbacks):
            yield own


def _list_work_rollbacks(
    progress: RunbookProgress, records: Sequence[Record], snapshot: Snapshot
) -> Iterator[PendingRollback]:
    """Yield the rollbacks of manual tasks, commands and copies. One that was only begun counts: it may be half done."""
    started = [(key, run) for key, run in list_command_runs(progress, records) if run.has_sent_changes]
    for key in progress.reached_stages:
        task = find_task(progress, key)
        outcome = progress.stage_outcomes.get(key)
        if task is None or outcome == "left out" or task.stage.read_only:
            continue
        if task.stage.copy:
            yield from _list_restores(progress, records, task.add_host(snapshot))
            continue
        runs = [run for stage, run in started if stage == key]
        if task.stage.runs_command and not runs and outcome != "done":
            continue
        nodes = tuple(run.target for run in runs if run.target != snapshot.cluster) or _list_named_nodes(task, snapshot)
        is_done = outcome == "done" or any(run.outcome is Outcome.DONE for run in runs)
        if rollback := _make_work_rollback(progress, task, nodes, is_done=is_done):
            yield rollback


def _list_restores(progress: RunbookProgress, records: Sequence[Record], task: StageTask) -> Iterator[PendingRollback]:
    """Yield a restore for each node to which a copy was tried. Only its host knows how far that has come."""
    path = task.fill_placeholders(task.stage.to)
    ids = {node: id for (key, node), id in progress.action_run_ids.items() if key == task.key}
    if task.key in progress.manual_copies:
        leftover = f"{path} was copied by hand"
        nodes = task.nodes or tuple(ids)
        yield PendingRollback(
            key=task.key, description=leftover, task=None, nodes=nodes, leftover=leftover, is_leftover_certain=False
        )
        return
    for node, id in reversed(ids.items()):
        run = find_run(records, id)
        is_done = run is not None and run.outcome is Outcome.DONE
        purpose = f"{RESTORE_KEY} {node}"
        is_untouched = is_done and (f"back/{task.key}/{purpose}", node) not in progress.action_run_ids
        parameters = (
            ("to", path),
            (copy_file.BACKUP_PARAMETER, make_backup_number(progress, task.key)),
            ("copied", "yes" if is_untouched else "perhaps"),
        )
        restore = make_action_task(
            task.key, ReverseAction(action=copy_file.RESTORE_NAME, target=node, parameters=parameters), purpose
        )
        yield PendingRollback(
            key=task.key,
            description=f"restore {path} on {node}",
            task=replace(restore, stage=replace(restore.stage, name="restore")),
            nodes=(node,),
            is_work=True,
            leftover=f"{path} is not restored",
            is_leftover_certain=is_done,
        )


def _list_named_nodes(task: StageTask, snapshot: Snapshot) -> tuple[str, ...]:
    """The nodes of work that the operator does: its target, or those that its fields name."""
    named = (str(task.values.get(name, "")) for name in PLACEHOLDER_PATTERN.findall(task.stage.manual))
    return task.nodes or tuple(
        name for name in (*named, task.fill_placeholders(task.stage.on)) if snapshot.find_node(name)
    )


def _make_work_rollback(
    progress: RunbookProgress, task: StageTask, nodes: tuple[str, ...], *, is_done: bool
) -> PendingRollback | None:
    """Return the rollback of work; None for a stage that is no work, and for a manual task that was not done."""
    stage = task.stage
    title = get_stage_title(progress.runbook, task.key)
    leftover = f"'{stage.name}' has no rollback"
    impossible = PendingRollback(
        key=task.key,
        description=f"'{title}' has no rollback",
        task=None,
        nodes=nodes,
        leftover=leftover,
        is_leftover_certain=is_done and stage.runs_command,
    )
    if stage.reboot:
        return replace(impossible, loads_files=True, leftover="it was rebooted before its files were restored")
    if not stage.rollback:
        is_reversed_with_downtime = bool(stage.manual) and follows_downtime_rollback(progress, task.key)
        return impossible if stage.command or (stage.manual and is_done and not is_reversed_with_downtime) else None
    reverse = replace(task, key=f"back/{task.key}/{MANUAL_KEY}", stage=_reverse_stage(stage))
    if stage.rollback == stage.command:
        leftover = f"'{stage.name}' was not repeated on the restored files"
        return replace(impossible, description=f"repeat '{title}'", task=reverse, loads_files=True, leftover=leftover)
    leftover = f"'{stage.name}' is not rolled back"
    return replace(impossible, description=f"roll back '{title}'", task=reverse, is_work=True, leftover=leftover)


def _list_repeated_actions(
    progress: RunbookProgress, records: Sequence[Record], snapshot: Snapshot
) -> Iterator[PendingRollback]:
    """The newest action of each node that has made its process load its files, also if that action has failed."""
    newest: dict[str, tuple[str, str]] = {}
    for (key, target), id in progress.action_run_ids.items():
        run = find_run(records, id)
        if run is None or get_rolled_back_key(key) != key or not (run.has_sent_changes and _loads_files(run)):
            continue
        was_undone_by_rollback = progress.stage_outcomes.get(f"back/{key}/{target}") == "done"
        node = snapshot.find_node(target)
        if _is_closed_restart(run) and node and node.service_state is not ServiceState.RUNNING:
            newest[target] = key, "start"
        elif run.outcome.is_final and not (run.outcome is Outcome.ROLLED_BACK and was_undone_by_rollback):
            newest[target] = key, run.action if run.action in RELOADING_ACTIONS else "restart"
    for target, (key, action) in newest.items():
        yield PendingRollback(
            key=key,
            description=f"{action} {target} again",
            task=make_action_task(key, ReverseAction(action=action, target=target), f"{REPEAT_KEY} {target}"),
            nodes=(target,),
            loads_files=True,
            leftover=f"{target} still runs what the run has installed",
        )


def _loads_files(run: RunState) -> bool:
    return run.effect in (Effect.START, Effect.RESTART) or run.action in RELOADING_ACTIONS


def has_failed_clients(progress: RunbookProgress, snapshot: Snapshot, name: str) -> bool:
    """Whether this server was taken out because it failed: by the runbook, or by the guard of one of its changes."""
    hold = snapshot.find_hold(name)
    return name in progress.failed_servers or bool(hold and hold.fault)


def explain_kept_out_server(
    progress: RunbookProgress, rollback: PendingRollback, earlier: Sequence[PendingRollback], snapshot: Snapshot
) -> str | None:
    """Why this rollback must not return its server; None if it may. `earlier` are the rollbacks before it.

    A server that is not as before stays out if it has failed, or if only a part of the work on it is reversed.
    """
    server = snapshot.find_app_server(rollback.nodes[0]) if rollback.returns_node else None
    if server is None or server.admin_states == {Admin.READY}:
        return None
    name = server.name
    own = [other for other in earlier if other.nodes and other.concerns(rollback, snapshot)]
    open_indexes = [index for index, other in enumerate(own) if not other.is_settled(progress)]
    if not open_indexes:
        return None
    first_open = own[open_indexes[0]]
    is_restored = [other.is_work and other.is_settled(progress) for other in own]
    has_newer_process = any(
        any(is_restored[:index] if own[index].loads_files else is_restored[index:]) for index in open_indexes
    )
    if not (has_newer_process or has_failed_clients(progress, snapshot, name)):
        return None
    way_on = f"Restore it, and then run `watchkeeper run ready {name}`"
    return f"{name} stays out of service, because {first_open.leftover}. {way_on}"


def find_starting_server(
    rollback: PendingRollback, earlier: Sequence[PendingRollback], snapshot: Snapshot
) -> str | None:
    """The server that this rollback returns or tests, if a command may just have restarted it; otherwise None.

    Such a command can end long before the application answers.
    """
    task = rollback.task
    needs_application = task is not None and (task.stage.action == "ready" or task.key.endswith(TEST_AGAIN_KEY))
    has_command = any(each.task and each.task.stage.command and each.concerns(rollback, snapshot) for each in earlier)
    return next(filter(snapshot.find_app_server, rollback.nodes), None) if needs_application and has_command else None


def explain_needless_repeat(
    progress: RunbookProgress, rollback: PendingRollback, earlier: Sequence[PendingRollback], snapshot: Snapshot
) -> str | None:
    """Why a stage is not repeated; None if it is, and for other rollbacks."""
    if rollback.task and rollback.task.key.endswith(OUT_AGAIN_KEY) and rollback.task.stage.action != "stop":
        [name] = rollback.nodes
        return None if name in list_nodes_in_service(snapshot, name) else f"{name} is still out of service"
    if rollback.run_id or not rollback.loads_files or rollback.task is None:
        return None
    restores = (other for other in earlier if other.is_work and other.concerns(rollback, snapshot))
    if not any(other.is_settled(progress) for other in restores):
        return "nothing was restored that it could load"
    node = snapshot.find_node(rollback.task.target) if rollback.task.stage.action else None
    if node and node.service_state is ServiceState.STOPPED and rollback.task.stage.action != "start":
        return f"the service of {node.name} is stopped"
    return None


def _reverse_stage(stage: StageTable) -> StageTable:
    if isinstance(stage.rollback, str):
        return StageTable(name=stage.name, manual=stage.rollback, downtime=stage.downtime)
    return StageTable(
        name=stage.name,
        command=stage.rollback,
        on=stage.on,
        user=stage.user,
        folder=stage.folder,
        patience_s=stage.patience_s,
    )


def make_doubt_question(key: str, doubt: str) -> StageTask:
    """Return the question whether to roll back a manual stage although clients may have used its result."""
    lines = (
        f"It is unknown whether clients have reached a server meanwhile: {doubt}. A restore would lose their writes.",
        "To keep what is installed, answer no, and return the servers with `ready`.",
        "Go back to the old version and its data anyway?",
    )
    stage = StageTable(name=DOUBT_TITLE, question="\n".join(lines))
    return StageTask(key=f"back/{key}/{DOUBT_KEY}", stage=stage, values={})


def describe_rollback_key(key: str) -> str:
    """Return a text such as `roll back stage 4 for app1`, for the key of a task that this module has made."""
    number, *inner = get_rolled_back_key(key).split("/")
    target = key.rpartition("/")[2]
    if target == DOUBT_KEY:
        return DOUBT_TITLE
    if target in (FAILING_SERVER_KEY, HEALTHY_NODE_KEY, RESTORED_SERVER_KEY):
        return target
    if target.endswith(OUT_AGAIN_KEY) or target.startswith(f"{RESTORE_KEY} "):
        return target
    if target == TEST_AGAIN_KEY:
        return f"test {inner[0]} again"
    if target.startswith(f"{REPEAT_KEY} "):
        return f"repeat stage {number} for {target.removeprefix(f'{REPEAT_KEY} ')}"
    if target == MANUAL_KEY:
        target = inner[0] if inner else ""
    return f"roll back stage {number}" + (f" for {target}" if target else "")


def _list_change_rollbacks(progress: RunbookProgress, records: Sequence[Record]) -> Iterator[PendingRollback]:
    """Yield the rollbacks of the actions. Each restores the state before the first change of one aspect of a node."""
    first: dict[tuple[str, str], tuple[str, RunState]] = {}
    for (key, target), id in progress.action_run_ids.items():
        run = find_run(records, id)
        if run is None or run.action in WORK_ACTIONS:  # it never started, or has a rollback of its own
            continue
        is_own_stage = get_rolled_back_key(key) == key
        if is_own_stage and run.outcome is Outcome.DONE:
            aspect = f"{find_action(run.action).tier} {run.effect.changed_property or run.action}"
            first.setdefault((target, aspect), (key, run))
        elif is_own_stage and (not run.outcome.is_final or run.outcome is Outcome.CLOSED):
            first[target, f"run {id}"] = (key, run)
    for (target, _), (key, run) in reversed(first.items()):
        yield _make_change_rollback(progress, key, target, run)


def _make_change_rollback(progress: RunbookProgress, key: str, target: str, run: RunState) -> PendingRollback:
    change = f"{run.action} {target}"
    impossible = PendingRollback(
        key=key,
        description=f"{change} ({describe_stage_key(key)}) cannot be rolled back",
        task=None,
        nodes=(target,),
        leftover=f"`{change}` is not rolled back",
        is_leftover_certain=run.outcome is Outcome.DONE,
    )
    if not run.outcome.is_final:
        task = _make_task(progress, key, ReverseAction(action=run.action, target=target))
        description = f"roll back run {run.run_id}"
        return replace(impossible, description=description, task=task, run_id=run.run_id, loads_files=_loads_files(run))
    if run.outcome is Outcome.CLOSED:
        return impossible if run.has_sent_changes else replace(impossible, leftover="")
    if reversal := progress.reversals.get((key, target)):
        return replace(impossible, description=str(reversal), task=_make_task(progress, key, reversal))
    return replace(impossible, leftover="") if run.action in ("restart", *RELOADING_ACTIONS) else impossible


def _make_task(progress: RunbookProgress, key: str, reversal: ReverseAction) -> StageTask:
    """Return the task that rolls back the change of a stage.

    The consent to a downtime does not cover a rollback that takes a server out.
    """
    position = find_stage_position(progress.runbook, key)
    is_in_downtime = position is not None and position.stage.downtime
    task = make_action_task(key, reversal, reversal.target)
    returns_node = find_action(reversal.action).effect.returns_to_service
    return replace(task, stage=replace(task.stage, downtime=is_in_downtime and returns_node))


def make_action_task(key: str, action: ReverseAction, purpose: str) -> StageTask:
    """A task that reverses or repeats the stage with this key. `purpose` ends its own key."""
    stage = StageTable(name=action.action, action=action.action, on=action.target, parameters=dict(action.parameters))
    return StageTask(key=f"back/{key}/{purpose}", stage=stage, target=action.target, values={})
