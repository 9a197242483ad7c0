"""Dry run of a runbook: each stage is planned on the predicted result of the previous one."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Literal

from msgspec.structs import replace

from console.change.model.action import Tier, Value
from console.change.model.plan import Check, Plan, PlanError, refusals
from console.change.planning.prediction import predicted
from console.change.planning.registry import action_named
from console.change.runbook import target as target_of
from console.change.runbook.conditions import REBOOTED
from console.change.runbook.format import Runbook, StageTable, filled
from console.change.runbook.operator import Task, tasks_for
from console.change.runbook.progress import Progress
from console.change.runbook.selectors import SELECTORS, targets
from console.cluster.analysis.redundancy import Quorum, Standing
from console.cluster.analysis.whatif import Grade, Impact
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Admin, Snapshot

Planned = Callable[[Snapshot, str, str, Mapping[str, Value]], Plan]
"""Makes a plan from a snapshot, an action, its target and its parameters. Raises PlanError."""
Word = Literal["ok", "asked", "so already", "left out", "refused", "not reached"]


class DryStage(Immutable, kw_only=True):
    """Predicted result of one stage for one target."""

    key: str
    title: str
    word: Word
    says: str = ""
    """The change or question, or why the stage would be refused."""
    plan: Plan | None = None
    check: Check | None = None
    stays: tuple[str, ...] = ()
    """If it would be refused: the changes of earlier stages that stay in effect when the runbook stops here."""

    @property
    def warned(self) -> bool:
        """It would be refused, or one of its checks has failed with a warning."""
        return self.word == "refused" or (self.plan is not None and self.plan.warned)


def dry_run(
    runbook: Runbook,
    values: Mapping[str, Value],
    snapshot: Snapshot,
    planned: Planned,
    left: Progress | None = None,
) -> tuple[DryStage, ...]:
    """Every stage in order; none is reached after a refused one.

    With the run to resume in `left`, its completed stages are omitted; a run that is being rolled back has no others.
    """
    if left and left.unwinding:
        return ()
    return tuple(_stages(runbook, values, snapshot, planned, left))


def check_plans(runbook: Runbook, values: Mapping[str, Value], snapshot: Snapshot, planned: Planned) -> None:
    """Check the names and parameters in all stages before the first change. Raises RunbookError."""
    for index, stage in enumerate(runbook.table.stages):
        tasks = _tasks(str(index + 1), stage, values, snapshot, None)
        if not stage.each:
            paths = [f"$.stages[{index}]"]
        else:  # for its first target: the others have the same mistakes
            paths = [f"$.stages[{index}].stages[{inner}]" for inner in range(len(stage.stages))]
        for at, task in zip(paths, tasks, strict=False):
            if task.stage.action and (found := _mistake(task, snapshot, planned)):
                raise runbook.mistake(f"{at}.{found[0]}", found[1])


def _mistake(task: Task, snapshot: Snapshot, planned: Planned) -> tuple[str, str] | None:
    """The field with an invalid name or parameter, and the error; None if an earlier stage may make a plan possible."""
    on, parameters = task.text(task.stage.on), task.parameters
    for target in SELECTORS[on](snapshot)[:1] if on in SELECTORS else (on,):
        try:
            planned(snapshot, task.stage.action, target, parameters)
        except PlanError as error:
            if error.parameter:
                return f"with.{error.parameter}", error.problem
            known = _names(snapshot, action_named(task.stage.action).tier)
            for field, name in (("on", target), *((f"with.{name}", str(value)) for name, value in parameters.items())):
                if name not in known and name == error.unknown_name:
                    return field, error.problem
    return None


def _names(snapshot: Snapshot, tier: Tier) -> set[str]:
    """The names in a tier, also of what is not in use now."""
    if tier == "app":
        return {server.name for server in (*snapshot.app_servers, *snapshot.spare_servers)}
    if tier == "replica_set":
        members, spares = snapshot.replica_set.members, snapshot.spare_members
        return {*(member.name for member in members), *(spare.name for spare in spares)}
    return {node.name for node in snapshot.nodes}


def together(stages: Iterable[DryStage]) -> Impact | None:
    """The impact at the worst moment of each tier; None if fewer than two stages change anything."""
    impacts = [stage.plan.impact for stage in stages if stage.word == "ok" and stage.plan is not None]
    if len(impacts) < 2:
        return None
    app = max(impacts, key=lambda one: (-one.after.serving, -one.after_one_more.serving, *_danger(one)))
    members = max(impacts, key=lambda one: (-one.after.votes_up, -one.after_one_more.votes_up, *_danger(one)))
    # An impact counts one more loss only in the tiers that its plan changes; it describes these tiers.
    tiers = [
        *([app] if app.after_one_more.serving < app.after.serving else []),
        *([members] if members.after_one_more.votes_up < members.after.votes_up else []),
    ]
    worst = tiers or [max(impacts, key=_danger)]
    return Impact(
        grade=max((one.grade for one in impacts), key=list(Grade).index),
        says="; ".join(dict.fromkeys(one.says for one in worst)),
        before=impacts[0].before,
        after=_joined(app.after, members.after),
        after_one_more=_joined(app.after_one_more, members.after_one_more),
        weighed=tuple(dict.fromkeys(says for one in worst for says in one.weighed)),
    )


def _joined(app: Standing, members: Standing) -> Standing:
    """The application servers of one moment, and the replica set of another."""
    return replace(app, **{name: getattr(members, name) for name in Quorum.__struct_fields__})


def _danger(impact: Impact) -> tuple[int, ...]:
    left = (impact.after_one_more, impact.after)
    return list(Grade).index(impact.grade), *(-number for one in left for number in (one.serving, one.votes_up))


def _stages(
    runbook: Runbook, values: Mapping[str, Value], snapshot: Snapshot, planned: Planned, left: Progress | None
) -> Iterator[DryStage]:
    reached, picture, done = True, snapshot, list[Plan]()
    for number, stage in enumerate(runbook.table.stages, 1):
        tasks = list(_tasks(str(number), stage, values, picture, left))
        if not tasks:
            yield DryStage(key=str(number), title=stage.name, word="left out", says="no targets")
        for task in tasks:
            if left and left.passed(task.key):
                continue
            if not reached:
                yield DryStage(key=task.key, title=task.title, word="not reached")
                continue
            for found, after in _one(task, picture, planned, left):
                if found.word == "refused":
                    yield replace(found, stays=_staying(done, snapshot, picture))
                    reached = False
                    continue
                yield found
                done += [found.plan] if found.word == "ok" and found.plan else []
                picture = after


def _staying(done: Iterable[Plan], before: Snapshot, now: Snapshot) -> tuple[str, ...]:
    """The titles of the plans whose target is not in the same state as before the first one."""
    return tuple(plan.title for plan in done if _state(before, plan.target) != _state(now, plan.target))


def _state(snapshot: Snapshot, name: str) -> object:
    server, member, node = snapshot.app_server(name), snapshot.member(name), snapshot.node(name)
    places = {(pool.balancer, pool.backend, pool.admin, pool.weight) for pool in server.pools} if server else set()
    votes = (member.state, member.health, member.votes, member.priority) if member else None
    return places, votes, node.size if node else None


def _tasks(
    key: str, stage: StageTable, values: Mapping[str, Value], snapshot: Snapshot, left: Progress | None
) -> Iterator[Task]:
    if not stage.each:
        yield Task(key=key, stage=stage, values=values)
        return
    found = left.targets.get(key) if left else None
    if found is None:
        found = targets(snapshot, stage.each, filled(stage.only, values))
    yield from tasks_for(key, stage, values, found)


def _one(
    task: Task, snapshot: Snapshot, planned: Planned, left: Progress | None
) -> Iterator[tuple[DryStage, Snapshot]]:
    """Predicted results of one stage, one per target, each with the snapshot after it."""
    stage = task.stage
    if stage.unless and (check := target_of.check(stage.unless, snapshot, task, left)).ok:
        yield DryStage(key=task.key, title=task.title, word="left out", says=check.says, check=check), snapshot
    elif condition := stage.check or stage.wait:
        check = target_of.check(condition, snapshot, task, left)
        word: Word = "ok" if check.ok else "refused"
        says = f"{check.says}: {check.value}" if check.ok else refusals([check])
        if condition == REBOOTED and not check.ok:
            word, says = "asked", f"reboot the host of {task.target}"
        yield DryStage(key=task.key, title=task.title, word=word, says=says, check=check), snapshot
    elif stage.action:
        on = task.text(stage.on)
        for target in SELECTORS[on](snapshot) if on in SELECTORS else (on,):
            found, snapshot = _planned(task, target, snapshot, planned)
            yield found, snapshot
    else:
        says = task.text(stage.question or stage.manual)
        yield DryStage(key=task.key, title=task.title, word="asked", says=says), snapshot


def _planned(task: Task, target: str, snapshot: Snapshot, planned: Planned) -> tuple[DryStage, Snapshot]:
    def result(word: Word, says: str, plan: Plan | None = None) -> DryStage:
        return DryStage(key=task.key, title=task.title, word=word, says=says, plan=plan)

    try:
        plan = planned(snapshot, task.stage.action, target, task.parameters)
    except PlanError as problem:
        return result("refused", str(problem)), snapshot
    if plan.refusals:
        return result("refused", refusals(plan.refusals), plan), snapshot
    if not plan.steps:
        return result("so already", plan.title, plan), snapshot
    after = predicted(_without_ended_hold(snapshot, plan), plan)
    return result("ok", f"{plan.title}: {plan.impact.grade}: {plan.impact.says}", plan), after


def _without_ended_hold(snapshot: Snapshot, plan: Plan) -> Snapshot:
    """The snapshot without the hold that the plan ends: a server that is ready again would seem to violate it."""
    if plan.hold is None or plan.hold.admin is not Admin.READY:
        return snapshot
    return replace(snapshot, holds=tuple(hold for hold in snapshot.holds if hold.target != plan.target))
