"""Checks that no guard blocks a repair: accepted plans must end every fault that the reference calls repairable.

One repair can allow another one, so a refusal is a dead end only when no other fault can be repaired first.
"""

from msgspec.structs import replace

from console.change.review.required_confirmation import find_required_confirmation
from console.change.values.plan import Plan, describe_blocking_checks
from tests.reference_rules.balancer_simulation import BalancerSimulation, make_snapshot
from tests.reference_rules.balancers import Site
from tests.reference_rules.faults import Fault, list_faults, settle
from tests.reference_rules.operations import Violation, require
from tests.reference_rules.pictures import picture
from tests.reference_rules.questions import DEAD_END, REPAIRED, Question, Tally
from tests.reference_rules.simulation import take_step
from tests.reference_rules.states import State

MAX_PLANS = 50


def check_repair(state: State, tally: Tally) -> None:
    """Count the faults that were repaired, or record the dead end."""
    try:
        tally.counts[REPAIRED] += len(repair(state))
    except Violation as violation:
        tally.add_problem(DEAD_END, str(violation), state)


def repair(state: State) -> list[str]:
    """The commands that repair the cluster. Raises Violation at a dead end."""
    commands: list[str] = []
    state = settle(state)
    while faults := [fault for fault in list_faults(state) if fault.is_repairable]:
        require(len(commands) < MAX_PLANS, f"accepted plans do not end the faults: {commands[-2:]}")
        plan = _find_accepted_plan(state, faults)
        commands.append(f"{plan.action} {plan.target}")
        state = settle(_apply_plan(state, plan))
    return commands


def _find_accepted_plan(state: State, faults: list[Fault]) -> Plan:
    snapshot = make_snapshot(state) if isinstance(state, Site) else picture(state)
    if state.members and not state.primaries:
        snapshot = replace(snapshot, lease_error="no Primary")
    refusals = []
    for fault in faults:
        plan = Question(fault.action, "any target").make_plan(snapshot, fault.node)
        required = find_required_confirmation(plan, snapshot, uses_lease=True, cooldown_s=0.0)
        reason = describe_blocking_checks(plan.blocking_checks) or required.refusal
        if not reason:
            return plan
        refusals.append(f"{fault.node} {fault.problem}, and `{fault.action}` is refused: {reason}")
    raise Violation("; ".join(refusals))


def _apply_plan(initial: State, plan: Plan) -> State:
    """Its preconditions and proofs must hold too, because a run that is rolled back repairs nothing."""
    if isinstance(initial, Site):
        return BalancerSimulation(initial, plan).apply_steps()
    state = initial
    for step in plan.steps:
        state, *_ = take_step(initial, state, step)
    return state
