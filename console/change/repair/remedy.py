"""During an outage, the next step is the accepted action that restores most, and among equals the least drastic.

1. The steps of all faults compete with the actions that put another node to use (remedies.py). Each plan predicts its
   own effect.
2. Among equals, the step of a fault comes first, because it repairs the cause.
3. What a fault allows only after a correction is not offered in another way.

Example: an operator has stopped app2, and then app1 hangs, the only server of `admin`. `start app2` would restore
`app`, but `restart app1` restores both backends.
"""

from collections.abc import Iterator, Sequence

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


def find_repairs(searches: Sequence[RepairSearch], snapshot: Snapshot, attempts: Attempts) -> list[Repair]:
    """The step of each fault that has one. The remedy for an outage replaces one of them, and comes first."""
    repairs = list(filter(None, (search.find_repair() for search in searches)))
    if not searches or attempts.running_change or _must_wait_for_readings(repairs, attempts):
        return repairs
    if (outage := Outage(snapshot)) and (remedy := _find_remedy(outage, searches, snapshot, attempts)):
        return [replace(remedy, is_remedy=True), *(each for each in repairs if each.finding != remedy.finding)]
    return repairs


def _must_wait_for_readings(repairs: Sequence[Repair], attempts: Attempts) -> bool:
    """Whether a node has just failed or returned, so that the model may still have its former state."""
    return bool(repairs and repairs[0].is_wait and (attempts.new_subjects or attempts.recovered_nodes))


def _find_remedy(
    outage: Outage, searches: Sequence[RepairSearch], snapshot: Snapshot, attempts: Attempts
) -> Repair | None:
    """Return the accepted step that restores most; None if none helps.

    If an unfinished run refuses all that would help, the first of these is returned, without a grade.
    """
    rated = []
    for search, step in _list_competitors(outage, searches, snapshot, attempts):
        if (plan := search.preview_plan(step)) and (gain := _measure_gain(outage, plan, search, snapshot)) > NO_GAIN:
            rated.append((gain, search, step))
    rated.sort(key=lambda each: each[0], reverse=True)
    accepted = filter(None, (search.accept(step) for _, search, step in rated))
    blocked = {finding.subject for finding in snapshot.findings if finding.code == BLOCKING_RUN_CODE}
    return next(accepted, None) or next((s.make_repair(step) for _, s, step in rated if step.target in blocked), None)


def _list_competitors(
    outage: Outage, searches: Sequence[RepairSearch], snapshot: Snapshot, attempts: Attempts
) -> Iterator[tuple[RepairSearch, PossibleStep]]:
    """Each step with the search of the fault under which it would be shown."""
    known = set()
    for search in searches:
        for step in (step for step in search.possible_steps if step.action):
            if not step.correction:
                yield search, step
            if not step.correction or step.action == "restart" or is_stopped(snapshot, step.target):
                known.add((step.action, step.target))
    for step in list_remedies(outage, snapshot):
        is_excluded = is_used_up(step, snapshot, attempts) or is_premature(step, snapshot, attempts)
        may_harm = step.action == "start" and may_take_away_backend(snapshot, step.target)
        if (step.action, step.target) not in known and not is_excluded and not may_harm:
            own = (search for search in searches if search.finding.subject == step.target)
            is_cause_known = searches[0].finding.severity is Severity.CRITICAL
            yield searches[0] if is_cause_known else next(own, searches[0]), step


def _measure_gain(outage: Outage, plan: Plan, search: RepairSearch, snapshot: Snapshot) -> Gain:
    """Return what clients gain by this plan.

    A start or a reload is taken to repair its node, and a step-down the servers that could not find the Primary.
    """
    repaired: set[str] = set()
    for op in (step.op for step in plan.steps):
        if name := op.started_service or op.reloaded_service:
            repaired.update(list_service_nodes(snapshot.nodes, name))
        if op.moves_primary and not plan.effect.stops_service:
            repaired.update(list_suspects(search.finding, snapshot))
    gain = outage.measure_gain(predict_operations(snapshot, plan.steps), repaired)
    adds_standby = plan.effect is Effect.START and any(step.op.moves_virtual_address for step in plan.steps)
    return max(gain, SMALLEST_GAIN) if adds_standby and outage.list_lacking("address") else gain
