"""stop: take a node out of service, stop its service, and keep it stopped until `start`."""

from collections.abc import Mapping

from console.change.model.action import Action, Reversal, Value
from console.change.model.plan import Holding, Plan
from console.change.nodes import checks as node_checks
from console.change.nodes import service as node
from console.change.pools import reload
from console.change.pools.down_balancers import skip_down_balancers
from console.cluster.snapshot import Admin, ServiceState, Snapshot
from console.cluster.snapshot.activity import Effect


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """Drain the server or step down the Primary, then stop the service; nothing if it is stopped already."""
    parts = node.find(snapshot, target)
    stopped = parts.node.service is ServiceState.STOPPED
    held = any(hold.target == target for hold in snapshot.holds)  # for another reason, which stays
    return Plan(
        title=f"Stop {target}",
        checks=() if stopped else node_checks.checks(snapshot, parts, parameters),
        steps=() if stopped else node.stopped(snapshot, parts, parameters),
        impact=node.impact_of(snapshot, parts, parameters),
        fingerprint=node.fingerprint(snapshot, parts),
        notes=(
            *node.notes(snapshot, parts),
            f"It stays out of service until `start {target}`.",
            *(reload.state_notes(snapshot, parts.server, Admin.MAINT, parameters) if parts.server else ()),
        ),
        hold=Holding(admin=Admin.MAINT, stopped=True) if parts.server and not stopped and not held else None,
    )


def _reverse(plan: Plan, before: Snapshot) -> Reversal | None:
    node, server = before.node(plan.target), before.app_server(plan.target)
    was_stopped = node is not None and node.service is ServiceState.STOPPED
    # `start` makes a server ready, so it only reverses a stop of a server that was ready.
    if was_stopped or (server and not server.admins <= {Admin.READY}):
        return None
    return Reversal(action="start", target=plan.target)


ACTION = Action(
    name="stop",
    does="Take a node out of service and stop its service, for example to install a patch",
    tier="node",
    effect=Effect.STOP,
    draft=skip_down_balancers(plan),
    reverse=_reverse,
    resume_checks=node_checks.resume_checks,
    parameters=node.PARAMETERS,
    targets=node.targets,
)
