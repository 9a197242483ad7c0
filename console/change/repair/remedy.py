"""During an outage, the next step is the accepted action that restores most, and among equals the least drastic.

1. The steps of all faults compete with the actions that put another node to use (remedies.py). Each plan predicts its
   own effect.
2. Among equals, the step of a fault comes first, because it repairs the cause.
3. What a fault allows only after a correction is not offered in another way.

Example: an operator has stopped app2, and then app1 hangs, the only server of `admin`. `start app2` would restore
`app`, but `restart app1` restores both backends.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from console.change.actions.balancers.handover import may_take_away_backend
from console.change.planning.prediction import predict_operations
from console.change.repair.search import RepairSearch
from console.change.values.plan import Plan
from console.cluster.findings.unfinished_runs import BLOCKING_RUN_CODE
from console.cluster.repair.attempts import Attempts
from console.cluster.repair.lost_primary import is_premature
from console.cluster.repair.outage import Gain, Outage
from console.cluster.repair.possible_step import PossibleStep
from console.cluster.repair.possible_steps import is_used_up
from console.cluster.repair.remedies import list_remedies
from console.cluster.repair.suspects import list_suspects
from console.cluster.site_model.readings import is_stopped
from console.cluster.snapshot import Severity, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.snapshot.repair import Repair
from console.cluster.snapshot.services import list_service_nodes

NO_GAIN = Gain()
SMALLEST_GAIN = Gain(total=1)
"""The gain of a standby that may not take the address by itself, but to which it can then be moved."""


class _Competitor(NamedTuple):
    """A step that may end the outage, with the search of the fault under which it would be shown."""

    search: RepairSearch
    step: PossibleStep


def find_repairs(searches: Sequence[RepairSearch], snapshot: Snapshot, attempts: Attempts) -> list[Repair]:
    """Return the step of each fault that has one. The remedy for an outage replaces one of them, and comes first."""
    repairs = list(filter(None, (search.find_repair() for search in searches)))
    if not searches or attempts.running_change or _must_wait_for_readings(repairs, attempts):
        return repairs
    outage = Outage(snapshot)
    if not outage:
        return repairs
    remedy = _find_remedy(outage, searches, snapshot, attempts)
    if remedy is None:
        return repairs
    return [replace(remedy, is_remedy=True), *(repair for repair in repairs if repair.finding != remedy.finding)]


def _must_wait_for_readings(repairs: Sequence[Repair], attempts: Attempts) -> bool:
    """Whether a node has just failed or returned, so that the model may still have its former state."""
    if not repairs or not repairs[0].is_wait:
        return False
    return bool(attempts.new_subjects or attempts.recovered_nodes)


def _find_remedy(
    outage: Outage, searches: Sequence[RepairSearch], snapshot: Snapshot, attempts: Attempts
) -> Repair | None:
    """Return the accepted step that restores most; None if none helps.

    If an unfinished run refuses all that would help, the first of these is returned, without a grade.
    """
    helpful = _rank_by_gain(_list_competitors(outage, searches, snapshot, attempts), outage, snapshot)
    for search, step in helpful:
        if repair := search.accept(step):
            return repair
    blocked_nodes = {finding.subject for finding in snapshot.findings if finding.code == BLOCKING_RUN_CODE}
    for search, step in helpful:
        if step.target in blocked_nodes:
            return search.make_repair(step)
    return None


def _rank_by_gain(competitors: Iterable[_Competitor], outage: Outage, snapshot: Snapshot) -> list[_Competitor]:
    """Return the steps that restore something, the best first. Equal ones keep their order (rule 2)."""
    rated = []
    for competitor in competitors:
        if plan := competitor.search.preview_plan(competitor.step):
            rated.append((_measure_gain(outage, plan, competitor.search, snapshot), competitor))
    rated.sort(key=lambda pair: pair[0], reverse=True)
    return [competitor for gain, competitor in rated if gain > NO_GAIN]


def _list_competitors(
    outage: Outage, searches: Sequence[RepairSearch], snapshot: Snapshot, attempts: Attempts
) -> Iterator[_Competitor]:
    """Yield the actions of the faults, and then those that put another node to use (rule 1)."""
    decided = set()
    for search in searches:
        for step in (step for step in search.possible_steps if step.action):
            if not step.correction:
                yield _Competitor(search, step)
            if _is_decided_by_fault(step, snapshot):
                decided.add((step.action, step.target))
    for step in list_remedies(outage, snapshot):
        if (step.action, step.target) not in decided and _may_be_tried(step, snapshot, attempts):
            yield _Competitor(_choose_search(step, searches), step)


def _is_decided_by_fault(step: PossibleStep, snapshot: Snapshot) -> bool:
    """Whether a fault's own step keeps the same action from being offered as a remedy (rule 3).

    The return of a node that still runs may end an outage even without its correction.
    """
    if not step.correction:
        return True
    return step.action == "restart" or is_stopped(snapshot, step.target)


def _may_be_tried(step: PossibleStep, snapshot: Snapshot, attempts: Attempts) -> bool:
    if is_used_up(step, snapshot, attempts) or is_premature(step, snapshot, attempts):
        return False
    may_harm = step.action == "start" and may_take_away_backend(snapshot, step.target)
    return not may_harm


def _choose_search(step: PossibleStep, searches: Sequence[RepairSearch]) -> RepairSearch:
    """Return the search under whose fault a remedy is shown: the outage's cause, or else the fault of its target."""
    first = searches[0]
    if first.finding.severity is Severity.CRITICAL:
        return first
    return next((search for search in searches if search.finding.subject == step.target), first)


def _measure_gain(outage: Outage, plan: Plan, search: RepairSearch, snapshot: Snapshot) -> Gain:
    """Return what clients gain by this plan."""
    repaired = _list_repaired_nodes(plan, search, snapshot)
    gain = outage.measure_gain(predict_operations(snapshot, plan.steps), repaired)
    adds_standby = plan.effect is Effect.START and any(step.op.moves_virtual_address for step in plan.steps)
    if adds_standby and outage.list_lacking("address"):
        return max(gain, SMALLEST_GAIN)
    return gain


def _list_repaired_nodes(plan: Plan, search: RepairSearch, snapshot: Snapshot) -> set[str]:
    """Return the nodes that are taken to work after this plan.

    A start or a reload repairs its node, and a step-down the servers that could not find the Primary.
    """
    repaired: set[str] = set()
    for operation in (step.op for step in plan.steps):
        if name := operation.started_service or operation.reloaded_service:
            repaired.update(list_service_nodes(snapshot.nodes, name))
        if operation.moves_primary and not plan.effect.stops_service:
            repaired.update(list_suspects(search.finding, snapshot))
    return repaired
