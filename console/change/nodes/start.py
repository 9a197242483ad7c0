"""start: start the service of a node, wait until it works, and put a stopped server back into its pools."""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.change.model.action import Action, Reversal, Value, make_deadline_parameters
from console.change.model.plan import Check, Holding, Plan, Step, make_wait_step
from console.change.model.proof import Proof
from console.change.nodes.checks import check_service
from console.change.nodes.operations import TurnService
from console.change.nodes.proofs import Answers, Healthy, Rejoined, ServiceIs
from console.change.nodes.service import is_down
from console.change.nodes.start_checks import StartedNode, find, start_checks
from console.change.pools import ready, reload
from console.change.pools import servers as pool
from console.change.pools.down_balancers import skip_down_balancers
from console.cluster.analysis.assumptions import with_server, with_started
from console.cluster.analysis.whatif import Grade, Impact, impact
from console.cluster.snapshot import Admin, ServiceState, Snapshot
from console.cluster.snapshot.activity import Effect
from console.cluster.text import count, join_names

CHOICES = ("wait", "extend", "undo")
"""The possible actions if the node does not work at the deadline."""

PARAMETERS = make_deadline_parameters(
    300.0,
    "How long the start may take, until the node works; a rollback stops it again",
    "the node does not work",
    CHOICES,
)


def plan(snapshot: Snapshot, target: str, parameters: Mapping[str, Value]) -> Plan:
    """Start the service, wait until the node works, and end the hold of a stop."""
    found = find(snapshot, target)
    ready_again = found.returns and ready.step(found.returns)
    return Plan(
        title=f"Start {target}",
        checks=tuple(start_checks(snapshot, found)),
        steps=(
            *(() if found.runs else _started(found, float(parameters["deadline"]))),
            *([ready_again] if ready_again else []),
        ),
        impact=_impact(snapshot, found),
        fingerprint=(
            (f"{target} service", str(found.node.service)),
            *((str(pool.place(entry)), str(entry.admin)) for entry in (found.server.pools if found.server else ())),
        ),
        notes=tuple(_notes(snapshot, found)),
        hold=Holding(admin=Admin.READY) if found.returns else None,
    )


def _started(found: StartedNode, deadline_s: float) -> Iterator[Step]:
    name = found.node.name
    yield Step(
        does=f"start the service of {name}",
        op=TurnService(name, "start"),
        expects=ServiceIs(name, ServiceState.STOPPED),
        proof=ServiceIs(name, ServiceState.RUNNING),
        undo=TurnService(name, "stop"),
        undone=ServiceIs(name, ServiceState.STOPPED),
        patience_s=deadline_s,
    )
    if works := _works(found):
        yield make_wait_step(f"wait until {works.says}", works, deadline_s, steady_s=1.0, asks=CHOICES)


def _works(found: StartedNode) -> Proof | None:
    """What shows that the node works; None for a spare member, of which only the service is known."""
    name = found.node.name
    if found.member:
        return Rejoined(name)
    if found.balancer:
        return Answers(name)
    if found.server is None:
        return None
    serving = tuple(entry for entry in found.server.pools if entry.admin is Admin.READY and entry.known)
    return pool.serves_again(replace(found.server, pools=serving)) if serving else Healthy(name)


def _impact(snapshot: Snapshot, found: StartedNode) -> Impact:
    """A start takes nothing out of service, so it is safe even where too little works afterwards."""
    tier = "replica_set" if found.member else "app"
    after = with_started(snapshot, found.node.name)
    weighed = impact(snapshot, with_server(after, found.node.name) if found.returns else after, tier=tier)
    then = weighed.after
    if found.member:
        says = f"{count(then.votes_up, 'vote')} will be up, {then.majority} are needed"
    else:
        says = f"{then.serving} of {then.app_servers} application servers will serve"
    return replace(weighed, grade=Grade.SAFE, says=f"nothing is taken out of service; {says}")


def _notes(snapshot: Snapshot, found: StartedNode) -> Iterator[str]:
    name, primary = found.node.name, snapshot.replica_set.primary
    states = found.server.admins - {Admin.READY} if found.server else ()
    if states and not found.returns:
        yield f"{name} stays out of service ({join_names(states)}). `ready {name}` puts it back into its pools."
    if found.returns:
        yield from reload.state_notes(snapshot, found.returns, Admin.READY, {})
    if found.member and primary and found.member.priority > primary.priority:
        yield f"{name} has a higher priority than {primary.name}: it becomes Primary by an election after the start."
    out = [s.name for s in snapshot.app_servers if s.admins - {Admin.READY}] if found.balancer else []
    if out:
        names = join_names(out)
        yield f"{name} starts with its own configuration and may send traffic to {names}: repeat the drain then."


def _is_missing(snapshot: Snapshot, found: StartedNode) -> bool:
    """Its service is stopped, or may be."""
    return found.stopped or (not found.runs and is_down(snapshot, found.node.name))


def _resume_checks(snapshot: Snapshot, left: Plan) -> tuple[Check, ...]:
    """Only the state of the service must be known."""
    return (check_service(find(snapshot, left.target).node),)


def _reverse(plan: Plan, before: Snapshot) -> Reversal | None:
    node = before.node(plan.target)
    if node and "balancer" in node.roles:
        return None  # no action stops a load balancer
    if node and node.service is ServiceState.RUNNING:
        return pool.restore_admin(plan, before)  # it was only put back into its pools
    return Reversal(action="stop", target=plan.target)


ACTION = Action(
    name="start",
    does="Start the service of a node, and wait until it works",
    tier="node",
    effect=Effect.START,
    draft=skip_down_balancers(plan),
    reverse=_reverse,
    resume_checks=_resume_checks,
    parameters=PARAMETERS,
    targets=lambda snapshot: tuple(node.name for node in snapshot.nodes if node.has_service),
    fixes=lambda snapshot, target: _is_missing(snapshot, find(snapshot, target)),
    repairs=True,
)
