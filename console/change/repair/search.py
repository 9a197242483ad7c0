"""Takes the first possible step of a fault that the planner accepts. Pure: it only makes plans.

Invariant: an action is offered only if the planner accepts it, it changes something, and it is not unsafe.

An action that follows a correction may still be refused, if a person can remove the reason. That check then replaces
the instruction, because it says more than a log.

Example: db1 is stopped, and the test of its configuration finds a missing folder. `start db1` is refused, so the step
is the fix of that check, and then the start. Once the folder exists, the step is `start db1`.
"""

from collections.abc import Iterator
from functools import cache

from msgspec.structs import replace

from console.base.values.text import clean, inflect
from console.change.operations.nodes.host_checks import HOST_FIX, check_inspections
from console.change.planning.data_wait import PlanFactory
from console.change.planning.host_checks import list_host_inspections, list_questions
from console.change.runbook.dry_run import dry_run
from console.change.runbook.format import Runbook
from console.change.values.plan import Check, Plan, PlanError
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.repair.attempts import Attempts
from console.cluster.repair.possible_step import Need, PossibleStep
from console.cluster.repair.possible_steps import list_possible_steps
from console.cluster.snapshot import Finding, Snapshot
from console.cluster.snapshot.questions import Question
from console.cluster.snapshot.repair import Repair
from console.config.locations import BUNDLED_RUNBOOKS_DIR

MAX_CHECK_TEXT_LENGTH = 600


class RepairSearch:
    """One search, for one cause in one snapshot."""

    def __init__(self, finding: Finding, snapshot: Snapshot, planner: PlanFactory, attempts: Attempts) -> None:
        self.questions: set[Question] = set()
        """What the plans that it has made ask of the hosts."""
        self.targets: set[str] = set()
        self.finding = finding
        self._snapshot = snapshot
        self._planner = planner
        self.possible_steps = list(list_possible_steps(finding, snapshot, attempts))
        self._plans: dict[object, Plan] = {}

    def find_repair(self) -> Repair | None:
        """Return the first accepted step; None if no action applies, and the finding has an instruction of its own."""
        return next(filter(None, map(self.accept, self.possible_steps)), None)

    def accept(self, step: PossibleStep) -> Repair | None:
        """Return the step as it is shown; None if its plan is refused.

        One whose checks still wait for a host is accepted, so that the shown step does not jump.
        """
        repair = self.make_repair(step)
        if not step.action:
            return self._add_last_resort(repair) if step.has_last_resort else repair
        if (plan := self._make_plan(step)) is None:
            return None
        if step.correction:
            return self._add_failed_check(repair, plan) if self._can_follow_correction(step, plan) else None
        if self._is_too_harmful(step, plan):
            return None
        if self._is_unanswered(plan):
            return repair
        return replace(repair, grade=_describe_grade(plan)) if plan.steps and not plan.blocking_checks else None

    def _make_plan(self, step: PossibleStep) -> Plan | None:
        if plan := self.preview_plan(step):
            self.questions.update(list_questions(plan))
            self.targets.add(step.target)
        return plan

    def preview_plan(self, step: PossibleStep) -> Plan | None:
        """Return the plan of a step, for which no host is asked; None if there is none."""
        node = self._snapshot.find_node(step.target)
        if step.need is Need.POSSIBLE and not (node and node.has_service):
            return None
        key = step.action, step.target, step.parameters
        if key not in self._plans:
            try:
                self._plans[key] = self._planner(self._snapshot, step.action, step.target, dict(step.parameters))
            except PlanError:
                return None
        return self._plans[key]

    def _can_follow_correction(self, step: PossibleStep, plan: Plan) -> bool:
        if step.need is Need.REQUIRED:
            return True
        is_correctable = not plan.blocking_checks or self._find_failed_host_check(plan) is not None
        return is_correctable and not self._is_too_harmful(step, plan)

    def _is_too_harmful(self, step: PossibleStep, plan: Plan) -> bool:
        is_unsafe = plan.impact.grade is SafetyGrade.UNSAFE
        return is_unsafe or (step.must_be_harmless and not plan.impact.is_harmless)

    def _is_unanswered(self, plan: Plan) -> bool:
        node = self._snapshot.find_node(plan.target)
        if node and node.has_service and node.service_state_age_s is None and plan.blocking_checks:
            return True
        return any(self._snapshot.get_inspection(question).age_s is None for question in list_questions(plan))

    def _find_failed_host_check(self, plan: Plan) -> Check | None:
        checks = check_inspections(self._snapshot, list_host_inspections(plan), plan.steps)
        return next((check for check in checks if check in plan.blocking_checks), None)

    def make_repair(self, step: PossibleStep) -> Repair:
        """Return a step as it is shown, without a grade."""
        instruction, hosts = step.correction or ("", ())
        return Repair(
            finding=self.finding.key,
            instruction=instruction,
            hosts=hosts,
            obstacle=step.obstacle,
            action=step.action,
            target=step.target,
            parameters=step.parameters,
            remark=step.remark,
            outlook=step.outlook,
        )

    def _add_failed_check(self, repair: Repair, plan: Plan) -> Repair:
        if not plan.blocking_checks or self._is_unanswered(plan):
            return repair
        check = self._find_failed_host_check(plan) or plan.blocking_checks[0]
        obstacle = clean(check.finding, MAX_CHECK_TEXT_LENGTH)
        return replace(
            repair, instruction=_describe_fix(check, repair.target), hosts=(repair.target,), obstacle=obstacle
        )

    def _add_last_resort(self, repair: Repair) -> Repair:
        """Return the repair with a runbook that gives up its lost members, if one can complete.

        If several values are possible for a parameter, the operator chooses one.
        """
        resorts = list_last_resorts(repair.hosts, self._snapshot)
        accepted = [(runbook.name, values) for runbook, values in resorts if self._can_complete(runbook, values)]
        if not accepted:
            return repair
        name, first = accepted[0]
        parameters = tuple(pair for pair in first.items() if all(pair in values.items() for _, values in accepted))
        remark = f", only if {inflect(len(repair.hosts), 'it is', 'they are')} lost for good"
        return replace(repair, runbook=name, parameters=parameters, remark=remark)

    def _can_complete(self, runbook: Runbook, values: dict[str, str]) -> bool:
        stages = dry_run(runbook, runbook.resolve_values(values), self._snapshot, self._planner)
        self.questions.update(question for stage in stages if stage.plan for question in list_questions(stage.plan))
        refused = (stage for stage in stages if stage.status == "refused")
        return all(stage.plan and self._is_unanswered(stage.plan) for stage in refused)


def _describe_grade(plan: Plan) -> str:
    return "warning" if plan.is_safe_with_warnings or plan.impact.is_routine else str(plan.impact.grade)


def _describe_fix(check: Check, name: str) -> str:
    if not check.fix or check.fix.startswith(HOST_FIX):
        return f"correct this on {name}"
    return clean(check.fix if name in check.fix else f"{name}: {check.fix}", MAX_CHECK_TEXT_LENGTH)


def list_last_resorts(lost: tuple[str, ...], snapshot: Snapshot) -> Iterator[tuple[Runbook, dict[str, str]]]:
    """Yield each runbook that can give up these lost members, with the values of its parameters.

    Only a person can know that a member will not return. So such a runbook is never the first step: it follows the
    instruction to bring the member back, and only if its dry run reaches the end.
    """
    if not all(map(snapshot.find_member, lost)):
        return
    if snapshot.replica_set.primary:
        for spare in snapshot.spare_members:
            yield _read_bundled_runbook("replace-member"), {"failed": lost[0], "prepared": spare.name}
        return
    for member in snapshot.replica_set.members:
        if member.up:
            yield _read_bundled_runbook("recover-majority"), {"survivor": member.name}


@cache
def _read_bundled_runbook(name: str) -> Runbook:
    return Runbook.read(BUNDLED_RUNBOOKS_DIR / f"{name}.toml")
