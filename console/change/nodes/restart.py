"""restart: take a node out of service, restart it, and put it back into service."""

from collections.abc import Mapping

from console.change.model.action import Action, ParameterValue
from console.change.model.plan import Plan
from console.change.nodes import service
from console.change.nodes.checks import check_resume, check_stop
from console.change.pools.down_balancers import skip_down_balancers
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect


def make_plan(snapshot: Snapshot, target: str, parameters: Mapping[str, ParameterValue]) -> Plan:
    """Drain the server or step down the Primary, then stop, start, verify, and put back into service."""
    roles = service.find_node_components(snapshot, target)
    return Plan(
        title=f"Restart {target}",
        checks=check_stop(snapshot, roles, parameters),
        steps=service.make_restart_steps(snapshot, roles, parameters),
        impact=service.assess_downtime(snapshot, roles, parameters),
        state_fingerprint=service.make_state_fingerprint(snapshot, roles),
        notes=service.list_plan_notes(snapshot, roles),
    )


ACTION = Action(
    name="restart",
    description="Take a node out of service, restart its service, and put it back",
    tier="node",
    effect=Effect.RESTART,
    draft_plan=skip_down_balancers(make_plan),
    find_reversal=None,
    check_resume=check_resume,
    parameters=service.PARAMETERS,
    list_targets=service.list_targets,
)
