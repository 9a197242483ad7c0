"""The steps that stop, start, restart and resize share: take a node out of service, stop and start it, put it back.

An application server is first drained and put into maintenance on every load balancer. A member is stopped only if the
replica set can do without it, and a Primary steps down first. If a rollback fails, the node stays out of service.
"""

from collections.abc import Mapping

from msgspec.structs import replace

from console.change.members import absence, step_down
from console.change.model.action import Parameter, Value
from console.change.model.operation import Wait
from console.change.model.plan import Plan, PlanError, Step
from console.change.model.proof import Proof
from console.change.nodes.operations import TurnService
from console.change.nodes.proofs import Healthy, Rejoined, Replicates, ServiceIs, Spared
from console.change.pools import abilities, drain
from console.change.pools import servers as pool
from console.change.pools.proofs import AdminIs
from console.cluster.analysis.absence import lost
from console.cluster.analysis.whatif import Impact, impact, without_member, without_server
from console.cluster.base.duration import Duration
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import Admin, AppServer, Health, Member, Node, ServiceState, Snapshot

STOP_S = 60.0
"""The shortest time limit for a clean stop, in which mongod writes and closes its files."""
START_S = 90.0
"""The time limit for a start, until the node is in service again."""
STEADY_S = 1.0

PARAMETERS = (
    *(replace(parameter, tier="app") for parameter in drain.WAITING),
    Parameter(
        name="absence",
        kind=Duration,
        default=120.0,
        says="How long a member may be down; the oplog must cover twice that time",
        least=10,
        most=86400,
        tier="replica_set",
    ),
)


class NodeParts(Immutable, kw_only=True):
    """A node with its server and its member in the cluster."""

    node: Node
    server: AppServer | None = None
    """Set if it is in a pool."""
    member: Member | None = None
    """Set if it has a vote or can become Primary."""
    replicates: bool = False
    """It is in the configuration of the replica set, also without a vote."""

    @property
    def is_primary(self) -> bool:
        """It is the Primary."""
        return self.member is not None and self.member.writable


def targets(snapshot: Snapshot) -> tuple[str, ...]:
    """The nodes that can be restarted; not load balancers, because their clients would be disconnected."""
    return tuple(node.name for node in snapshot.nodes if node.has_service and "balancer" not in node.roles)


def is_down(snapshot: Snapshot, name: str) -> bool:
    """It is seen to be down as an application server, a load balancer or a member."""
    member = snapshot.member(name)
    things = (snapshot.app_server(name), snapshot.balancer(name), member)
    return any(thing and thing.health is Health.DOWN for thing in things) or (member is not None and lost(member))


def find_node(snapshot: Snapshot, name: str) -> Node:
    """The node with this name. Raises PlanError with the closest name."""
    node = snapshot.node(name)
    if node is None:
        names = [node.name for node in snapshot.nodes]
        raise PlanError.for_unknown("node", name, names)
    return node


def find(snapshot: Snapshot, name: str) -> NodeParts:
    """The node with this name and its parts. Raises PlanError with the closest name, or for a load balancer."""
    node = find_node(snapshot, name)
    if "balancer" in node.roles:
        raise PlanError(
            f"{name} is a load balancer: stopping it would disconnect its clients, and this console cannot move them"
        )
    server = snapshot.app_server(name)
    member = snapshot.member(name)
    return NodeParts(
        node=node,
        server=server if server and server.pools else None,
        member=member if member and (member.votes or member.priority) else None,
        replicates=member is not None and member.configured,
    )


def steps(
    snapshot: Snapshot,
    parts: NodeParts,
    parameters: Mapping[str, Value],
    between: tuple[Step, ...] = (),
    after_start: tuple[Step, ...] = (),
) -> tuple[Step, ...]:
    """Take out of service, stop, `between`, start, `after_start`, and put back."""
    return (*stopped(snapshot, parts, parameters), *between, _start(parts, between), *after_start, *_put_back(parts))


def stopped(snapshot: Snapshot, parts: NodeParts, parameters: Mapping[str, Value]) -> tuple[Step, ...]:
    """Take it out of service and stop it."""
    deadline_s = float(parameters["deadline"])
    stepped_down = step_down_plan(snapshot, parts)
    return (
        *(pool.taken_out(snapshot, parts.server, deadline_s, stops=True) if parts.server else ()),
        *(stepped_down.steps if stepped_down else ()),
        _stop(parts),
    )


def _start(parts: NodeParts, between: tuple[Step, ...]) -> Step:
    """Start the service; it is stopped again only to roll back the steps `between`."""
    name = parts.node.name
    step = Step(
        does=f"start the service of {name}",
        op=TurnService(name, "start"),
        proof=in_service_proof(parts),
        undo=TurnService(name, "stop"),
        stops_rollback=True,
        undone=ServiceIs(name, ServiceState.STOPPED),
        patience_s=START_S,
        steady_s=STEADY_S,
    )
    return step if between else replace(step, undo=Wait(), undone=None, undo_says="the service keeps running")


def notes(snapshot: Snapshot, parts: NodeParts) -> tuple[str, ...]:
    """Notes on sticky sessions and on the next Primary."""
    stepped_down = step_down_plan(snapshot, parts)
    on_primary = stepped_down.notes if stepped_down else ()
    if parts.server is None:
        return on_primary
    return (*pool.sticky_notes(parts.server), *abilities.undrained_notes(snapshot, parts.server), *on_primary)


def impact_of(snapshot: Snapshot, parts: NodeParts, parameters: Mapping[str, Value]) -> Impact:
    """The impact while the node is out of service."""
    if parts.member or (parts.replicates and absence.is_needed_for_default(snapshot, parts.node.name)):
        after, absence_s = without_member(snapshot, parts.node.name), float(parameters["absence"])
        return impact(snapshot, after, tier="replica_set", absence_s=absence_s)
    found = impact(snapshot, without_server(snapshot, parts.node.name), tier="app")
    return found if found.before.servers_known else replace(found, says="unknown: no load balancer can be read")


def fingerprint(snapshot: Snapshot, parts: NodeParts) -> tuple[tuple[str, str], ...]:
    """The state that the plan is valid for."""
    found = [(f"{parts.node.name} service", str(parts.node.service)), (f"{parts.node.name} size", str(parts.node.size))]
    if parts.server:
        found += pool.fingerprint(parts.server)
    if parts.member:
        found += step_down.make_fingerprint(snapshot.replica_set)
    return tuple(found)


def in_service_proof(parts: NodeParts) -> Proof:
    """The proof that the node is in service again; for a spare member, that its service is running."""
    if parts.member:
        return Replicates(parts.node.name)
    if parts.replicates:
        return Rejoined(parts.node.name)
    if "app" in parts.node.roles:
        return Healthy(parts.node.name)
    return ServiceIs(parts.node.name, ServiceState.RUNNING)


def step_down_plan(snapshot: Snapshot, parts: NodeParts) -> Plan | None:
    """The plan that makes another member Primary before this one is stopped; None if it is not Primary."""
    return step_down.plan(snapshot, parts.node.name, step_down.ACTION.values({})) if parts.is_primary else None


def _stop(parts: NodeParts) -> Step:
    name = parts.node.name
    return Step(
        does=f"stop the service of {name}",
        op=TurnService(name, "stop"),
        expects=_expected_before_stop(parts),
        proof=ServiceIs(name, ServiceState.STOPPED),
        undo=TurnService(name, "start"),
        stops_rollback=True,
        undone=in_service_proof(parts),
        patience_s=max(STOP_S, parts.node.service_stop_s or 0.0),
    )


def _expected_before_stop(parts: NodeParts) -> Proof | None:
    """The condition right before the stop, because the steps before may have taken long."""
    if parts.member or (parts.replicates and not parts.server):
        return Spared(parts.node.name)
    if parts.server:
        return AdminIs(_maint(parts.server))
    return None


def _put_back(parts: NodeParts) -> tuple[Step, ...]:
    """Restore the previous state in each backend; if all were ready, the proof is every health check."""
    if not parts.server or parts.server.admins == {Admin.MAINT}:
        return ()
    name, previous = parts.node.name, tuple((pool.place(entry), entry.admin) for entry in parts.server.pools)
    step = pool.make_admin_step(f"restore the state of {name} in every pool", _maint(parts.server), previous)
    if parts.server.admins == {Admin.READY}:
        step = replace(step, does=f"make {name} ready in every pool", proof=pool.serves_again(parts.server))
    return (replace(step, patience_s=30.0, steady_s=STEADY_S),)


def _maint(server: AppServer) -> pool.States:
    return tuple((pool.place(entry), Admin.MAINT) for entry in server.pools)
