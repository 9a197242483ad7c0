"""How far a running runbook has come, and what lies ahead: its machines, the next stage and the time left."""

from statistics import median

from console.base.values.duration import format_duration
from console.change.journal.stage_numbers import get_rolled_back_key
from console.change.runbook.dry_run import predict_targets
from console.change.runbook.machines import MACHINE_SELECTOR
from console.change.runbook.omission import will_be_omitted
from console.change.runbook.operator import RunbookEvent, StageTask, expand_tasks
from console.change.runbook.progress import RunbookProgress
from console.change.runbook.selectors import list_nodes_by_machine
from console.change.runbook.stage_keys import list_stages
from console.change.runbook.tables import StageTable
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.machines import list_shared_machines

Visit = tuple[str, str]
"""The key of an `each`, and one of its targets."""


class RunbookOutlook:
    """Follows the events of one run. The screen and the commands both read it."""

    def __init__(self, progress: RunbookProgress, snapshot: Snapshot) -> None:
        self._progress = progress
        self._stages = {
            str(number): stage for number, stage in list_stages(progress.runbook, progress.parameter_values)
        }
        self._has_shared_machines = bool(list_shared_machines(snapshot.nodes))
        self.expected_targets = predict_targets(progress.runbook, progress.parameter_values, snapshot)
        """Predicted once, because they must not follow the states through which the run takes the nodes."""
        self._began_s: dict[Visit, float] = {}
        self._durations_s: dict[Visit, float] = {}
        """Of the visits that this console has seen from their first stage to their last, without a break."""

    def add_event(self, event: RunbookEvent, now_s: float) -> None:
        """`now_s` is the time of a monotonic clock."""
        task = event.task
        if event.kind in ("paused", "problem"):
            self._began_s.clear()
        if task is None or (visit := self._find_visit(task)) is None:
            return
        if event.kind == "stage" and task.is_first_for_target:
            self._began_s[visit] = now_s
        elif visit in self._began_s and self._is_completed(visit):
            duration_s = now_s - self._began_s.pop(visit)
            if not self._is_omitted(visit):
                self._durations_s[visit] = duration_s

    def describe_position(self, task: StageTask) -> str:
        """`Machine 2 of 7: stop app2`, or `Stage 1 of 6: …` for a stage that is not repeated for each target."""
        key = get_rolled_back_key(task.key)
        number = key.partition("/")[0]
        if key != task.key:
            return f"Rollback of stage {number}: {task.label}"
        visits = self._list_visits()
        if len({target for _, target in visits}) < len(visits):  # a later stage returns to the same targets
            visits = [visit for visit in visits if visit[0] == number]
        if (number, task.target) not in visits:
            return f"Stage {number} of {max(map(int, self._stages), default=number)}: {task.label}"
        is_machine = self._stages[number].each == MACHINE_SELECTOR or not self._has_shared_machines
        position = visits.index((number, task.target)) + 1
        return f"{'Machine' if is_machine else 'Node'} {position} of {len(visits)}: {task.label}"

    def describe_time_left(self, now_s: float) -> str | None:
        """`about 12 min left`, by the targets that are done; None before the first one, and in a rollback."""
        if not self._durations_s or self._progress.is_rolling_back:
            return None
        usual_s_by_key = {key: self._estimate_visit_s(key) for key in self._stages}
        open_visits = (visit for visit in self._list_visits() if not self._is_completed(visit))
        left_s = sum(
            max(0.0, usual_s_by_key[visit[0]] - (now_s - self._began_s.get(visit, now_s))) for visit in open_visits
        )
        if left_s < 1:
            return None
        precision_s = 10 if left_s < 60 else 60
        return f"about {format_duration(max(1, round(left_s / precision_s)) * precision_s)} left"

    def find_next_task(self, current_key: str, snapshot: Snapshot) -> StageTask | None:
        """The next stage that will run; None after the last one, and in a rollback.

        One with `unless` is never named, because that is decided only when it is reached.
        """
        has_passed_current = False
        for key, stage in self._stages.items():
            for task in self._list_tasks(key, stage, snapshot):
                if has_passed_current and self._will_run(task, snapshot):
                    return task
                has_passed_current |= task.key == current_key
        return None

    def is_target_omitted(self, task: StageTask) -> bool:
        """Whether no stage runs for the target of this one."""
        visit = self._find_visit(task)
        return visit is not None and self._is_omitted(visit)

    def _find_visit(self, task: StageTask) -> Visit | None:
        """None for a stage without a target, and for a rollback."""
        key = task.key.partition("/")[0]
        return (key, task.target) if task.target and key in self._stages else None

    def _is_omitted(self, visit: Visit) -> bool:
        key, target = visit
        progress = self._progress
        if self._stages[key].installs_packages and progress.machines.is_up_to_date(target):
            return True
        return all(progress.stage_outcomes.get(own) == "left out" for own in self._list_keys(visit))

    def _will_run(self, task: StageTask, snapshot: Snapshot) -> bool:
        if task.stage.unless or self._progress.is_stage_completed(task.key) or self.is_target_omitted(task):
            return False
        return not will_be_omitted(task, snapshot, self._progress)

    def _list_tasks(self, key: str, stage: StageTable, snapshot: Snapshot) -> list[StageTask]:
        progress = self._progress
        if not stage.each:
            return [StageTask(key=key, stage=stage, values=progress.parameter_values)]
        targets = self._list_targets(key)
        is_chosen = key in progress.targets
        nodes = progress.nodes_by_machine if is_chosen else list_nodes_by_machine(snapshot, stage.each, targets)
        return list(expand_tasks(key, stage, progress.parameter_values, targets, nodes))

    def _list_targets(self, key: str) -> tuple[str, ...]:
        return self._progress.targets.get(key, self.expected_targets.get(key, ()))

    def _list_visits(self) -> list[Visit]:
        """Those that are not omitted, in the order of the run."""
        visits = ((key, target) for key in self._stages for target in self._list_targets(key))
        return [visit for visit in visits if not self._is_omitted(visit)]

    def _list_keys(self, visit: Visit) -> list[str]:
        key, target = visit
        return [f"{key}/{target}/{number}" for number in range(1, len(self._stages[key].stages) + 1)]

    def _is_completed(self, visit: Visit) -> bool:
        return all(map(self._progress.is_stage_completed, self._list_keys(visit)))

    def _estimate_visit_s(self, key: str) -> float:
        """By the targets of the same stage, or else by all."""
        own_s = [duration_s for visit, duration_s in self._durations_s.items() if visit[0] == key]
        return median(own_s or self._durations_s.values())
