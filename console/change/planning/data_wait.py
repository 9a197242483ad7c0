"""Distinguishes a plan that only waits for fresh data from one that the state of the cluster prevents."""

import time
from collections.abc import Awaitable, Callable, Mapping

from msgspec.structs import replace

from console.base.system.waiting import wait_until
from console.base.values.freshness import MAX_SPARE_MEMBER_AGE_S, is_fresh, is_not_read_yet
from console.base.values.reason import PASSING_CAUSES
from console.change.actions.sizes.cache import needs_separate_cache_resize
from console.change.actions.sizes.checks import MAX_SIZE_READING_AGE_S
from console.change.planning.host_checks import list_host_inspections, list_questions
from console.change.planning.registry import find_action
from console.change.values.action import ParameterValue
from console.change.values.plan import Plan, PlanError
from console.change.values.proof import is_outdated
from console.cluster.fault_tolerance.impact import SafetyGrade
from console.cluster.snapshot import AppServer, Balancer, Member, ServiceState, Snapshot, SpareMember
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.questions import CacheQuestion, ExtraReads, Question, StartQuestion
from console.watch.polling.source import READ_TIMEOUT_S

MAX_WAIT_S = 10.0
"""How long a plan waits for fresh data: longer than one complete read. Then old data counts as a failed check."""
MAX_HOST_WAIT_S = READ_TIMEOUT_S
"""How long a plan waits for tests on a host. They have time limits, and their result says more than "not read"."""

WAIT_INTERVAL_S = 0.25

PlanFactory = Callable[[Snapshot, str, str, Mapping[str, ParameterValue]], Plan]


class FreshDataWaiter:
    """Follows one plan until it is shown. It only delays what is shown: a run repeats all checks on fresh data."""

    def __init__(self, planner: PlanFactory, *, needs_new_answers: bool = False) -> None:
        """Begin to wait. With `needs_new_answers`, a host's answer refuses nothing if it is older than this waiter."""
        self._planner = planner
        self._needs_new_answers = needs_new_answers
        self._opened_s = time.monotonic()
        self._since_s: float | None = None

    def is_waiting(self, plan: Plan, snapshot: Snapshot) -> bool:
        """Whether the result of this plan should not be shown yet."""
        if self._is_refused_by_earlier_answers(plan, snapshot):
            return True
        if not (_has_unread_parts(plan, snapshot) or depends_on_age(plan, snapshot, self._planner)):
            self._since_s = None
            return False
        self._since_s = self._since_s or time.monotonic()
        is_inspecting = list_unread_host_inspections(plan, snapshot) or find_pending_inspection(plan, snapshot)
        limit_s = MAX_HOST_WAIT_S if is_inspecting or has_unread_balancer(snapshot) else MAX_WAIT_S
        return time.monotonic() - self._since_s < limit_s

    def _is_refused_by_earlier_answers(self, plan: Plan, snapshot: Snapshot) -> bool:
        """Whether the plan is refused, and relies on an answer that a host gave for an earlier plan.

        The host may have been repaired since, and is being asked again.
        """
        open_s = time.monotonic() - self._opened_s
        questions = list_questions(plan) if plan.blocking_checks and open_s < MAX_HOST_WAIT_S else []
        return any(
            (snapshot.get_inspection(q).age_s or 0.0) > open_s + (0.0 if self._needs_new_answers else q.max_age_s)
            for q in questions
        )

    async def wait_for_plan(
        self, make_plan: Callable[[], Awaitable[Plan]], get_snapshot: Callable[[], Snapshot]
    ) -> Plan:
        """Plan again until the result can be shown, for a front end that shows it only once. Raises PlanError."""
        return await wait_until(
            make_plan,
            MAX_HOST_WAIT_S,
            holds=lambda plan: not self.is_waiting(plan, get_snapshot()),
            interval_s=WAIT_INTERVAL_S,
        )


def has_unread_balancer(snapshot: Snapshot) -> bool:
    """Whether the first read of a load balancer has not ended.

    A load balancer can be left out only after a read has failed, which takes long if its host is off.
    """
    return any(map(is_not_read_yet, snapshot.balancers))


def is_refused_by_missing_answers(plan: Plan) -> bool:
    """Whether each check that refuses it lacks only a read that was too slow, and may succeed when it is repeated."""
    return bool(plan.blocking_checks) and all(check.unread_cause in PASSING_CAUSES for check in plan.blocking_checks)


def depends_on_age(plan: Plan, snapshot: Snapshot, planner: PlanFactory) -> bool:
    """Whether old data is the only reason for a refusal, a warning or the grade."""
    # Plan again as if all data had just been read: if that passes, old data is the only obstacle. For example,
    # a drain is refused because lb1 was read 6 s ago, which the next read will change.
    if plan.impact.grade is SafetyGrade.SAFE and not plan.is_safe_with_warnings:
        return False
    if not any(list_age_limits_passed(snapshot, plan.target)):
        return False
    nodes = tuple(replace(n, size_reading_age_s=0.0) if n.name == plan.target else n for n in snapshot.nodes)
    renewed = replace(assume_fresh(snapshot), nodes=nodes)
    try:
        fresh = planner(renewed, plan.action, plan.target, plan.parameters)
    except PlanError:
        return False
    return not fresh.blocking_checks and _summarize(fresh) != _summarize(plan)


def list_age_limits_passed(snapshot: Snapshot, target: str) -> list[bool]:
    """Return whether each observation is too old, of those whose age a plan for this target checks."""
    tiers = snapshot.app_servers, snapshot.spare_servers, snapshot.balancers, snapshot.replica_set.members
    passed = [part.age_s is not None and not is_fresh(part.age_s) for tier in tiers for part in tier]
    passed += [spare.age_s is not None and spare.age_s > MAX_SPARE_MEMBER_AGE_S for spare in snapshot.spare_members]
    node = snapshot.find_node(target)
    return [*passed, bool(node and node.size and is_outdated(node.size_reading_age_s, MAX_SIZE_READING_AGE_S))]


def assume_fresh(snapshot: Snapshot) -> Snapshot:
    """The same states, as if the servers, load balancers and members had just been read."""
    return replace(
        snapshot,
        app_servers=_reset_ages(snapshot.app_servers),
        spare_servers=_reset_ages(snapshot.spare_servers),
        balancers=_reset_ages(snapshot.balancers),
        spare_members=_reset_ages(snapshot.spare_members),
        replica_set=replace(snapshot.replica_set, members=_reset_ages(snapshot.replica_set.members)),
    )


def list_unread_host_inspections(plan: Plan, snapshot: Snapshot) -> list[Question]:
    return [question for question in list_host_inspections(plan) if not _has_answer(question, snapshot)]


def find_pending_inspection(plan: Plan, snapshot: Snapshot) -> Question | None:
    """A question of the plan's action that has no answer yet."""
    action = find_action(plan.action)
    node = snapshot.find_node(plan.target)
    has_inspected_size = node is not None and (node.has_disk_config or needs_separate_cache_resize(snapshot, node))
    if CacheQuestion in action.question_types and not has_inspected_size:
        return None
    questions = action.list_questions(plan.target, plan.parameters)
    if action.effect is Effect.START:  # a service that already runs loads nothing, and is not tested
        questions += [StartQuestion(step.op.started_service) for step in plan.steps if step.op.started_service]
    return next((question for question in questions if not _has_answer(question, snapshot)), None)


def _has_answer(question: Question, snapshot: Snapshot) -> bool:
    """Whether the snapshot has an answer that is recent enough.

    The answer for an earlier plan does not count. One for an open plan grows older during its read and the next.
    """
    ages_s = (found.age_s or 0.0 for found in snapshot.inspections if found.request == question.request)
    return any(age_s <= question.max_age_s + 2 * READ_TIMEOUT_S for age_s in ages_s)


def _summarize(plan: Plan) -> tuple[bool, SafetyGrade, bool, bool]:
    return bool(plan.blocking_checks), plan.impact.grade, plan.impact.is_routine, plan.is_safe_with_warnings


def _reset_ages[ClusterComponentT: (AppServer, Balancer, Member, SpareMember)](
    parts: tuple[ClusterComponentT, ...],
) -> tuple[ClusterComponentT, ...]:
    return tuple(part if part.age_s is None or is_fresh(part.age_s) else replace(part, age_s=0.0) for part in parts)


def _has_unread_parts(plan: Plan, snapshot: Snapshot) -> bool:
    """Whether a read that has not ended may be the cause of a refusal or a warning."""
    if list_unread_host_inspections(plan, snapshot):
        return True
    if find_pending_inspection(plan, snapshot) and not all(check.ok for check in plan.checks):
        return True
    if not plan.blocking_checks:
        return any(check.unread_cause in PASSING_CAUSES for check in plan.checks)
    if is_refused_by_missing_answers(plan):
        return True
    if node := snapshot.find_node(plan.target):
        if node.has_service and node.service_state is ServiceState.UNKNOWN and node.service_state_age_s is None:
            return True
        needs_size = node.has_size_config and ExtraReads.SIZE in find_action(plan.action).extra_reads
        if needs_size and node.size is None and node.size_reading_age_s is None:
            return True
    hosts = (balancer.failover for balancer in snapshot.balancers if balancer.failover)
    needs_addresses = snapshot.find_balancer(plan.target) or plan.unreachable_balancers
    if needs_addresses and any(map(is_not_read_yet, hosts)):
        return True
    targets = (snapshot.app_servers, snapshot.spare_servers, snapshot.spare_members)
    if any(is_not_read_yet(part) for tier in targets for part in tier if part.name == plan.target):
        return True
    return any(is_not_read_yet(part) for tier in (snapshot.balancers, snapshot.replica_set.members) for part in tier)
