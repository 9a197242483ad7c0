"""Chooses the next step for one fault. Pure: it only makes plans.

Invariant: an action is offered only if the planner accepts it, it changes something, and it is not unsafe.

1. While a change runs, and until the effect of the last one can be seen, the step is to wait (waits.py).
2. The first candidate that is accepted, and not used up, is the step.
3. Otherwise a person must work on a host. The step says what and where, and which action or runbook follows.

Example: db1 is stopped, and the test of its configuration finds a missing folder. `start db1` is refused, so by rule 3
the step is the fix of that check, and then the start. Once the folder exists, rule 2 gives `start db1`.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from console.change.actions.nodes.checks import HOST_FIX, check_inspections
from console.change.model.plan import Check, Plan, PlanError
from console.change.planning.data_wait import PlanFactory
from console.change.planning.host_checks import list_host_inspections, list_questions
from console.change.repair.attempts import Attempts
from console.change.repair.candidates import DETOUR_ACTIONS, Candidate, Need, list_candidates
from console.change.repair.last_resorts import describe_return_of_hosts, list_last_resorts
from console.change.repair.suspects import describe_correction, list_suspects, name_hosts
from console.change.repair.waits import describe_wait
from console.change.runbook.dry_run import dry_run
from console.change.runbook.format import Runbook
from console.cluster.evidence.advice import describe_shortage_repair
from console.cluster.fault_tolerance.whatif import SafetyGrade
from console.cluster.findings.finding import FINDING_TYPES, get_layer
from console.cluster.findings.steps import UNREPAIRED_CODE
from console.cluster.snapshot import Finding, Severity, Snapshot
from console.cluster.snapshot.questions import Question
from console.cluster.snapshot.repair import Repair
from console.cluster.text import clean, inflect
from console.cluster.verdict.next_step import propose_step

MAX_CHECK_TEXT_LENGTH = 600


class RepairSearch:
    """One search, for one cause in one snapshot."""

    def __init__(self, finding: Finding, snapshot: Snapshot, planner: PlanFactory, attempts: Attempts) -> None:
        self.questions: set[Question] = set()
        """What the plans that it has made ask of the hosts."""
        self.targets: set[str] = set()
        self._finding = finding
        self._snapshot = snapshot
        self._planner = planner
        self._attempts = attempts
        self._proposal = propose_step(finding, snapshot)
        self._suspects = list_suspects(finding, snapshot)

    def find_repair(self) -> Repair | None:
        """None if no action applies, and the finding has an instruction of its own."""
        if not self._suspects or self._proposal.is_final or self._is_planned_work():
            return None
        candidates = list_candidates(self._finding, self._proposal, self._suspects, self._snapshot, self._attempts)
        if wait := describe_wait(self._finding, self._suspects, candidates, self._snapshot, self._attempts):
            return Repair(finding=self._finding.key, instruction=wait)
        postponed = []
        for candidate, plan in self._make_plans(candidates):
            if self._can_offer(candidate, plan):
                return self._offer(candidate, plan)
            if self._can_follow_correction(candidate, plan):
                postponed.append((candidate, plan))
        if repair := describe_return_of_hosts(self._finding, self._proposal, self._snapshot):
            return self._add_last_resort(repair)
        if postponed:
            return self._put_correction_first(*min(postponed, key=lambda pair: pair[0].need is not Need.REQUIRED))
        is_search = self._proposal.view == "logs" and get_layer(self._finding)
        if is_search or self._proposal.action or FINDING_TYPES[self._finding.code].correction:
            return self._add_correction(Repair(finding=self._finding.key))
        return None

    def _is_planned_work(self) -> bool:
        """An operator has stopped the node. A move of the address because of a fault is a part of its repair."""
        faulty = {hold.target for hold in self._snapshot.holds if hold.fault}
        moved = faulty.intersection(self._attempts.list_targets("move-address"))
        are_stopped = all(self._snapshot.find_planned_stop(name) and name not in moved for name in self._suspects)
        return are_stopped and self._finding.severity is not Severity.CRITICAL

    def _make_plans(self, candidates: list[Candidate]) -> Iterator[tuple[Candidate, Plan]]:
        for candidate in candidates:
            try:
                plan = self._planner(self._snapshot, candidate.action, candidate.target, dict(candidate.parameters))
            except PlanError:
                continue
            node = self._snapshot.find_node(candidate.target)
            if candidate.need is not Need.POSSIBLE or (node and node.has_service):
                self.questions.update(list_questions(plan))
                self.targets.add(candidate.target)
                yield candidate, plan

    def _can_offer(self, candidate: Candidate, plan: Plan) -> bool:
        """Rule 2. A plan whose checks still wait for a host keeps its place, so that the step does not jump."""
        if candidate.needs_correction or self._attempts.find_used_up(candidate.action, candidate.target):
            return False
        if self._is_too_harmful(candidate, plan):
            return False
        return self._is_unanswered(plan) or (bool(plan.steps) and not plan.blocking_checks)

    def _can_follow_correction(self, candidate: Candidate, plan: Plan) -> bool:
        if candidate.need is not Need.POSSIBLE:
            return candidate.need is Need.REQUIRED
        is_correctable = not plan.blocking_checks or self._find_failed_host_check(plan) is not None
        return is_correctable and not self._is_too_harmful(candidate, plan)

    def _is_too_harmful(self, candidate: Candidate, plan: Plan) -> bool:
        is_unsafe = plan.impact.grade is SafetyGrade.UNSAFE
        return is_unsafe or (candidate.must_be_harmless and not plan.impact.is_harmless)

    def _offer(self, candidate: Candidate, plan: Plan) -> Repair:
        """A new process would meet the same shortage. A log may have reported that, so it selects no other action."""
        evidence = self._snapshot.find_evidence(self._finding)
        is_repair = candidate.action not in DETOUR_ACTIONS
        if is_repair and evidence and describe_shortage_repair(evidence, (candidate.target,)):
            return self._put_correction_first(candidate, plan)
        return replace(self._make_repair(candidate), grade="" if self._is_unanswered(plan) else _describe_grade(plan))

    def _is_unanswered(self, plan: Plan) -> bool:
        node = self._snapshot.find_node(plan.target)
        if node and node.has_service and node.service_state_age_s is None and plan.blocking_checks:
            return True
        return any(self._snapshot.get_inspection(question).age_s is None for question in list_questions(plan))

    def _find_failed_host_check(self, plan: Plan) -> Check | None:
        checks = check_inspections(self._snapshot, list_host_inspections(plan), plan.steps)
        return next((check for check in checks if check in plan.blocking_checks), None)

    def _make_repair(self, candidate: Candidate) -> Repair:
        return Repair(
            finding=self._finding.key,
            action=candidate.action,
            target=candidate.target,
            parameters=candidate.parameters,
            remark=candidate.remark,
            outlook=candidate.outlook,
        )

    def _put_correction_first(self, candidate: Candidate, plan: Plan) -> Repair:
        """Rule 3. A failed check says more than a log."""
        name = candidate.target
        repair = replace(self._make_repair(candidate), outlook="")
        if plan.blocking_checks and not self._is_unanswered(plan):
            check = self._find_failed_host_check(plan) or plan.blocking_checks[0]
            obstacle = clean(f"{check.name}: {check.actual}", MAX_CHECK_TEXT_LENGTH)
            return replace(repair, instruction=_describe_fix(check, name), hosts=(name,), obstacle=obstacle)
        if attempt := self._attempts.find_used_up(candidate.action, name):
            repair = replace(repair, obstacle=attempt.describe_failure())
        if candidate.need is Need.POSSIBLE:
            return self._add_correction(replace(repair, remark=", if the fault remains"))
        instruction, hosts = describe_correction(self._finding, self._snapshot, (name,))
        was_restarted = self._finding.code == UNREPAIRED_CODE and name in self._attempts.list_targets("restart")
        doubt = ", unless the restart has ended it" if was_restarted and not attempt else ""
        return replace(repair, instruction=instruction + doubt, hosts=hosts)

    def _add_last_resort(self, repair: Repair) -> Repair:
        """Rule 3. If several values are possible for a parameter, the operator chooses one."""
        resorts = list_last_resorts(repair.hosts, self._snapshot)
        accepted = [(runbook.name, values) for runbook, values in resorts if self._can_complete(runbook, values)]
        if not accepted:
            return repair
        name, first = accepted[0]
        parameters = tuple(pair for pair in first.items() if all(pair in values.items() for _, values in accepted))
        remark = f", only if {inflect(len(repair.hosts), 'it is', 'they are')} lost for good"
        return replace(repair, runbook=name, parameters=parameters, remark=remark)

    def _can_complete(self, runbook: Runbook, values: dict[str, str]) -> bool:
        stages = dry_run(runbook, values, self._snapshot, self._planner)
        self.questions.update(question for stage in stages if stage.plan for question in list_questions(stage.plan))
        refused = (stage for stage in stages if stage.status == "refused")
        return all(stage.plan and self._is_unanswered(stage.plan) for stage in refused)

    def _add_correction(self, repair: Repair) -> Repair:
        instruction, hosts = describe_correction(self._finding, self._snapshot, self._suspects)
        declared = FINDING_TYPES[self._finding.code].correction.format(hosts=name_hosts(self._suspects))
        return replace(repair, instruction=declared or instruction, hosts=hosts)


def _describe_grade(plan: Plan) -> str:
    return "warning" if plan.is_safe_with_warnings else str(plan.impact.grade)


def _describe_fix(check: Check, name: str) -> str:
    if not check.fix or check.fix.startswith(HOST_FIX):
        return f"correct this on {name}"
    return clean(check.fix if name in check.fix else f"{name}: {check.fix}", MAX_CHECK_TEXT_LENGTH)
