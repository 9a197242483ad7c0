"""restart: take a node out of service, restart it, and put it back into service."""

from collections.abc import Mapping

from console.change.model.action import Action, Value
from console.change.model.plan import Plan
from console.change.nodes import checks as node_checks
from console.change.nodes import service as node
from console.change.pools.down_balancers import skip_down_balancers
from console.cluster.snapshot import Snapshot
from console.cluster.snapshot.activity import Effect


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """Drain the server or step down the Primary, then stop, start, verify, and put back into service."""
    parts = node.find(snapshot, target)
    return Plan(
        title=f"Restart {target}",
        checks=node_checks.checks(snapshot, parts, parameters),
        steps=node.steps(snapshot, parts, parameters),
        impact=node.impact_of(snapshot, parts, parameters),
        fingerprint=node.fingerprint(snapshot, parts),
        notes=node.notes(snapshot, parts),
    )


ACTION = Action(
    name="restart",
    does="Take a node out of service, restart its service, and put it back",
    tier="node",
    effect=Effect.RESTART,
    draft=skip_down_balancers(plan),
    reverse=None,
    resume_checks=node_checks.resume_checks,
    parameters=node.PARAMETERS,
    targets=node.targets,
    fixes=node.is_down,
)
