"""Translates what the console shows into the claims that the judge knows. It reads codes and fields, and no text."""

from console.base.values.caveat import Caveat, CaveatCode
from console.change.operations.pools.persist_option import LASTING_CHECK_NAME
from console.change.values.plan import Plan
from console.cluster.readiness.failures import predict_failures
from console.cluster.snapshot import Snapshot, Traffic
from tests.simulation.judge import claims

CAVEAT_BY_CODE: dict[CaveatCode, claims.Caveat] = {
    CaveatCode.ELECTION: "election",
    CaveatCode.UNTESTED_FILE: "untested file",
    CaveatCode.UNPROVED_START: "unproved start",
    CaveatCode.MISSED_HOLD: "missed hold",
}


def read_change(plan: Plan, earlier_caveats: tuple[claims.Caveat, ...], *, is_next_step: bool) -> claims.Change:
    """`earlier_caveats` are those of the run that this plan resumes or rolls back."""
    texts = (*plan.notes, *plan.impact.considerations, *(step.description for step in plan.steps))
    caveats = [CAVEAT_BY_CODE[text.code] for text in texts if isinstance(text, Caveat) and text.code]
    if "election" in caveats:  # one note covers all step-downs, and the plan gives their number
        caveats += ["election"] * (sum(step.op.moves_primary for step in plan.steps) - 1)
    if plan.unreachable_balancers:
        caveats.append("left out")
    if any(check.name == LASTING_CHECK_NAME and not check.ok for check in plan.checks):
        caveats.append("does not last")
    worse = "unsafe" if plan.impact.grade == "unsafe" else "degraded"
    grade = "safe" if is_called_safe(plan) else worse
    all_caveats = (*earlier_caveats, *caveats)
    return claims.Change(plan.action, plan.target, grade, all_caveats, plan.parameters, is_next_step, earlier_caveats)


def read_count(requests: Traffic) -> claims.Count:
    undecided = requests.refused + requests.redirected if requests.describe_undecided() else 0
    return claims.Count(requests.answered, requests.failed, undecided)


def is_called_safe(plan: Plan) -> bool:
    """Whether a script can confirm it with `--yes` alone."""
    return plan.is_confirmed_by(None)


def read_tolerated_losses(snapshot: Snapshot) -> dict[str, int]:
    """The numbers of "can lose", by role and for `machine`."""
    tolerance = snapshot.fault_tolerance
    counts = {"app": tolerance.app_servers, "member": tolerance.members, "balancer": tolerance.balancers}
    return counts | {"machine": tolerance.machines or 0}


def read_survived_failures(snapshot: Snapshot) -> list[str]:
    """One node of each machine whose failure readiness calls survived."""
    return [row.nodes[0] for row in predict_failures(snapshot) if row.is_survived]
