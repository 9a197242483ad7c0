"""The steps that stop, start, restart and resize share: take a node out of service, stop and start it, put it back.

An application server is first drained and put into maintenance on every load balancer. A member is stopped only if the
replica set can do without it, and a Primary steps down first. A load balancer first gives up its virtual
addresses. If a rollback fails, the node stays out of service. The same applies to nodes that share its service.
"""

from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from console.base.values.abridged import Abridged
from console.base.values.duration import Duration
from console.base.values.immutable import Immutable
from console.base.values.text import join_names
from console.change.actions.balancers import handover as addresses
from console.change.actions.members import step_down
from console.change.actions.pools import drain
from console.change.actions.pools import servers as pool
from console.change.actions.pools.pool_change import Restored, Withdrawn, draft_pool_change
from console.change.operations.balancers.proofs import BalancerUp, OtherBalancersCanServe
from console.change.operations.members.handover import DEFAULT_PERIOD_S
from console.change.operations.members.keep_away import MEANWHILE_PARAMETER
from console.change.operations.members.long_reads import LONG_READS_PARAMETER
from console.change.operations.members.long_writes import LONG_WRITES_PARAMETER
from console.change.operations.nodes.node_state import is_down, list_running_peers
from console.change.operations.nodes.proofs import (
    HasServiceState,
    MemberCanStop,
    MemberCaughtUp,
    MemberRejoined,
    ServerHealthy,
    ServerRestarted,
)
from console.change.operations.nodes.service_steps import START_TIMEOUT_S, make_start_step, make_stop_step
from console.change.operations.pools.proofs import HasAdminState
from console.change.operations.pools.traffic_notes import list_drain_notes
from console.change.values.action import Parameter, ParameterValue
from console.change.values.operation import Wait
from console.change.values.plan import Plan, PlanError, Step, make_wait_step
from console.change.values.pool_change import PoolChange, join_changes
from console.change.values.proof import Proof
from console.cluster.fault_tolerance.impact import Risk, RiskKind
from console.cluster.prediction import simulate_server_in_maint
from console.cluster.routing.virtual_addresses import find_failover_status
from console.cluster.snapshot import Admin, AppServer, Member, Node, ServiceState, Snapshot
from console.cluster.snapshot.failover import FailoverStatus

MIN_STABLE_TIME_S = 1.0

ABSENCE_PARAMETER = Parameter(
    name="absence",
    value_type=Duration,
    default=120.0,
    description="How long a member may be down; the oplog must cover twice that time",
    minimum=10,
    maximum=86400,
    tier="replica_set",
    is_rare=True,
)
PARAMETERS = (
    *(replace(parameter, tier="app") for parameter in drain.DEADLINE_PARAMETERS),
    ABSENCE_PARAMETER,
    MEANWHILE_PARAMETER,
    LONG_WRITES_PARAMETER,
    LONG_READS_PARAMETER,
)


class NodeComponents(Immutable, kw_only=True):
    """A node with its server and its member in the cluster."""

    node: Node
    app_server: AppServer | None = None
    """Its server, if it is in a pool."""
    member: Member | None = None
    """Its member, if that has a vote or can become Primary."""
    in_replica_set: bool = False
    """Whether it is in the configuration of the replica set, also without a vote."""
    failover: FailoverStatus | None = None
    """The state of its failover service, if it is a load balancer."""
    peers: tuple[NodeComponents, ...] = ()
    """The other nodes that its service runs, unless they are stopped."""

    @property
    def with_peers(self) -> list[NodeComponents]:
        """The node and its peers, in the order in which they leave and return.

        A load balancer comes last, because it must run while its servers are changed.
        """
        return sorted((self, *self.peers), key=lambda each: (each.failover is not None, each.app_server is None))


def list_targets(snapshot: Snapshot) -> tuple[str, ...]:
    """The nodes that can be restarted."""
    return tuple(node.name for node in snapshot.nodes if node.has_service and can_redirect_traffic(snapshot, node))


def can_redirect_traffic(snapshot: Snapshot, node: Node) -> bool:
    """Whether clients can be sent around this node.

    They cannot for a load balancer without a virtual address, or whose service may be that of another role.
    """
    return "balancer" not in node.roles or (
        len(node.roles) == 1 and find_failover_status(snapshot, node.name) is not None
    )


def find_node(snapshot: Snapshot, name: str) -> Node:
    """The node with this name. Raises PlanError with the closest name."""
    node = snapshot.find_node(name)
    if node is None:
        raise PlanError.from_unknown_name("node", name, [node.name for node in snapshot.nodes])
    return node


def find_node_components(snapshot: Snapshot, name: str) -> NodeComponents:
    """The node with this name and its roles. Raises PlanError with the closest name, or if it cannot stop."""
    node = find_node(snapshot, name)
    if not can_redirect_traffic(snapshot, node):
        fix = "To move them first, give it a [[nodes]] table with `failover` and without other roles"
        raise PlanError(f"{name} is a load balancer: stopping it would disconnect its clients. {fix}")
    peers = tuple(_make_components(snapshot, peer) for peer in list_running_peers(snapshot, name))
    return replace(_make_components(snapshot, node), peers=peers)


def _make_components(snapshot: Snapshot, node: Node) -> NodeComponents:
    name = node.name
    server = snapshot.find_app_server(name)
    member = snapshot.find_member(name)
    return NodeComponents(
        node=node,
        app_server=server if server and server.entries else None,
        member=member if member and (member.votes or member.priority) else None,
        in_replica_set=member is not None and member.configured,
        failover=find_failover_status(snapshot, name),
    )


def make_restart_steps(
    snapshot: Snapshot,
    roles: NodeComponents,
    parameters: Mapping[str, ParameterValue],
    between: tuple[Step, ...] = (),
    after_start: tuple[Step, ...] = (),
) -> tuple[Step, ...]:
    """Return the steps of a restart: take out of service, stop, `between`, start, `after_start`, and put back."""
    proof = make_availability_proof(roles)
    if isinstance(proof, ServerHealthy) and roles.node.service_parts:
        proof = ServerRestarted(roles.node.name)
    start = make_start_step(roles.node, proof, stable_for_s=MIN_STABLE_TIME_S, undo_failure_stops_rollback=True)
    if not roles.node.service_parts:
        start = replace(start, description=Abridged(start.description, "start it again"))
    if not between:  # it is stopped again only to roll back those steps
        start = replace(start, undo=Wait(), undo_proof=None, undo_note="the service keeps running")
    stop_steps = make_stop_steps(snapshot, roles, draft_withdrawals(snapshot, roles, parameters))
    return (*stop_steps, *between, start, *after_start, *_make_return_steps(snapshot, roles, parameters))


def _make_return_steps(
    snapshot: Snapshot, roles: NodeComponents, parameters: Mapping[str, ParameterValue]
) -> Iterator[Step]:
    """Yield the steps that put the nodes of a restarted service back.

    A peer that was down before is not waited for, because this restart need not repair it.
    """
    for each in roles.with_peers:
        is_peer = each is not roles
        must_work = not (is_peer and is_down(snapshot, each.node.name))
        if is_peer and must_work and (each.app_server or each.in_replica_set or each.failover):
            proof = make_availability_proof(each)
            yield make_wait_step(f"wait until {proof.description}", proof, START_TIMEOUT_S)
        if each.failover:
            yield from _make_rejoin_steps(snapshot, each.node.name, each.failover)
        elif each.app_server:
            yield from draft_pool_change(snapshot, each.app_server, Restored(must_work), parameters).steps


def make_stop_steps(
    snapshot: Snapshot, roles: NodeComponents, withdrawals: Mapping[str, PoolChange]
) -> tuple[Step, ...]:
    """Return the steps that take a node out of service, write the lines that keep it there, and stop it."""
    steps: list[Step] = []
    for each in roles.with_peers:
        handover = plan_step_down(snapshot, each)
        steps += withdrawals[each.node.name].steps if each.app_server else ()
        steps += handover.steps if handover else ()
        steps += addresses.make_address_release_steps(snapshot, each.failover) if each.failover else ()
    steps += join_changes(*withdrawals.values()).line_steps
    stop = make_stop_step(roles.node, _make_stop_precondition(roles), make_availability_proof(roles))
    names = join_names(each.node.name for each in roles.with_peers)
    return *steps, replace(stop, description=f"stop {roles.node.describe_service(names)}")


def draft_withdrawals(
    snapshot: Snapshot, roles: NodeComponents, parameters: Mapping[str, ParameterValue]
) -> dict[str, PoolChange]:
    """Return the change that takes each server of the service out. It lasts only for an action with `--persist`."""
    wanted = Withdrawn(Admin.MAINT, stops=True)
    servers = (each.app_server for each in roles.with_peers if each.app_server)
    return {server.name: draft_pool_change(snapshot, server, wanted, parameters) for server in servers}


def list_plan_notes(snapshot: Snapshot, roles: NodeComponents) -> tuple[str, ...]:
    """Notes on the drain, on the next Primary, and on virtual addresses."""
    return tuple(note for each in roles.with_peers for note in _list_node_notes(snapshot, each))


def _list_node_notes(snapshot: Snapshot, roles: NodeComponents) -> tuple[str, ...]:
    if roles.failover:
        return tuple(addresses.list_plan_notes(snapshot, roles.failover))
    handover = plan_step_down(snapshot, roles)
    notes = handover.notes if handover else ()
    return (*list_drain_notes(snapshot, roles.app_server), *notes) if roles.app_server else notes


def list_stop_risks(snapshot: Snapshot, roles: NodeComponents) -> tuple[Risk, ...]:
    """Return the risks of moving its virtual addresses, and the one that names the other nodes of its service."""
    hosts = filter(None, (each.failover for each in roles.with_peers))
    risks = tuple(risk for host in hosts for risk in addresses.list_move_risks(snapshot, host))
    others = f"this also stops {join_names(peer.node.name for peer in roles.peers)}"
    return (*risks, Risk(RiskKind.SIDE_EFFECT, others)) if roles.peers else risks


def predict_withdrawals(snapshot: Snapshot, roles: NodeComponents) -> Iterator[tuple[Snapshot, NodeComponents]]:
    """Each node of the service, with the cluster without the servers before it: they cannot replace each other."""
    for each in roles.with_peers:
        yield snapshot, each
        if each.app_server and roles.peers:
            snapshot = simulate_server_in_maint(snapshot, each.node.name)


def make_state_fingerprint(snapshot: Snapshot, roles: NodeComponents) -> tuple[tuple[str, str], ...]:
    """The state that the plan is valid for. A service in a restart loop counts as running, as it does at times."""
    service_state = ServiceState.RUNNING if roles.node.is_in_restart_loop else roles.node.service_state
    state = [
        (f"{roles.node.name} service", str(service_state)),
        (f"{roles.node.name} size", str(roles.node.size)),
    ]
    for each in roles.with_peers:
        if each.app_server:
            state += pool.make_state_fingerprint(each.app_server)
        if each.member:
            state += step_down.make_state_fingerprint(snapshot.replica_set)
        if each.failover:
            state += addresses.make_state_fingerprint(snapshot, each.node.name)
    return tuple(state)


def make_availability_proof(roles: NodeComponents) -> Proof:
    """The proof that the node is in service again; for a spare member, that its service is running."""
    if roles.member:
        return MemberCaughtUp(roles.node.name)
    if roles.in_replica_set:
        return MemberRejoined(roles.node.name)
    if roles.failover:
        return BalancerUp(roles.node.name)
    if "app" in roles.node.roles:
        return ServerHealthy(roles.node.name)
    return HasServiceState(roles.node.name, ServiceState.RUNNING)


def plan_step_down(snapshot: Snapshot, roles: NodeComponents) -> Plan | None:
    """The plan that makes another member Primary before this one is stopped; None if it is not Primary."""
    if roles.member is None or not roles.member.writable:
        return None
    lasting_period = {"period": DEFAULT_PERIOD_S}  # it must not be elected before its stop, which ends the period
    return step_down.make_plan(snapshot, roles.node.name, step_down.ACTION.parse_parameters(lasting_period))


def _make_stop_precondition(roles: NodeComponents) -> Proof | None:
    """The condition right before the stop, because the steps before may have taken long."""
    if roles.member or (roles.in_replica_set and not roles.app_server):
        return MemberCanStop(roles.node.name)
    if roles.app_server and not roles.app_server.is_always_ready:
        return HasAdminState(pool.list_states(roles.app_server.entries, Admin.MAINT))
    return OtherBalancersCanServe(roles.node.name, is_after_handover=True) if roles.failover else None


def _make_rejoin_steps(snapshot: Snapshot, name: str, failover: FailoverStatus) -> tuple[Step, ...]:
    """Return the steps that give a restarted load balancer the states of its servers, and then its addresses."""
    restore = addresses.plan_pool_restore(snapshot, name)
    if failover.is_running:
        return addresses.make_rejoin_steps(snapshot, failover, restore)
    return addresses.make_pool_restore_steps(restore)
