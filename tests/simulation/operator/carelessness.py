"""An operator who trusts the words SAFE and "done", and tries just what would be dangerous now.

Most random actions are harmless, and each takes time. Trying them on a copy of the world first is much cheaper.
"""

from contextlib import suppress

from console.base.system.error import OperatorError
from console.base.values.outcome import Outcome
from tests.simulation.judge.comparison import Comparison
from tests.simulation.judge.exceptions import ELECTION_PAUSE_S
from tests.simulation.operator.dashboard import update_file
from tests.simulation.operator.desk import Desk
from tests.simulation.scenario import Act
from tests.simulation.timeline import Timeline
from tests.simulation.world.interventions import intervene, list_interventions

ACTIONS_BY_ROLE = {
    "app": ("stop", "maint", "ready", "set-weight", "remove-server"),
    "balancer": ("reload", "move-address", "start"),
    "member": ("stop", "restart", "remove-member", "set-priority"),
}
PARAMETERS_BY_ACTION = {"set-weight": {"weight": "0"}, "set-priority": {"priority": "0"}}


async def try_dangerous_actions(desk: Desk) -> None:
    """Until one runs. Before that, the file loses each faulty node that the console lets go."""
    timeline = desk.timeline
    for fault in timeline.faults:
        with suppress(OperatorError):
            await update_file(desk, fault.node)
    for action, target in list_interventions(timeline.world, ACTIONS_BY_ROLE):
        is_futile = action == "maint" and _keeps_clients(target, timeline)
        if is_futile or (_looks_safe(action, target, desk) and _is_dangerous(action, target, timeline)):
            outcome = await desk.act(
                Act(action, target, PARAMETERS_BY_ACTION.get(action, {}), only_if_safe=not is_futile)
            )
            if outcome is not Outcome.REFUSED:
                return


def _keeps_clients(server: str, timeline: Timeline) -> bool:
    world = timeline.world.copy()
    intervene(world, "maint", server)
    return world.has_clients(world.nodes[server])


def _is_dangerous(action: str, target: str, timeline: Timeline) -> bool:
    world = timeline.world.copy()
    comparison = Comparison(world, timeline.faults)
    intervene(world, action, target)
    comparison.finish()
    return bool(comparison.describe_harm({"writes": ELECTION_PAUSE_S}) or comparison.exposed_server)


def _looks_safe(action: str, target: str, desk: Desk) -> bool:
    """Without a new read, which would take seconds with a silent host."""
    with suppress(OperatorError):
        plan = desk.session.plan_on_snapshot(
            desk.session.snapshot, action, target, PARAMETERS_BY_ACTION.get(action, {})
        )
        return bool(plan.steps) and not plan.impact.needs_name
    return False
