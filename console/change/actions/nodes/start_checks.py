"""A node whose service is started, and the checks before that."""

from collections.abc import Iterator

from console.base.values.immutable import Immutable
from console.base.values.reason import CONNECTION_FAILURES, ReasonCode
from console.base.values.text import join_names
from console.change.actions.nodes.checks import check_service, check_service_permission
from console.change.actions.nodes.service import find_node
from console.change.actions.pools.checks import check_backends, check_health
from console.change.values.plan import Check
from console.cluster.findings.steps import describe_disk_repair
from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.site_model.failed_nodes import is_member_lost
from console.cluster.snapshot import Admin, AppServer, Balancer, Health, Hold, Member, Node, ServiceState, Snapshot

MIN_BYTES_FOR_START = 2**20
"""The free space that a start needs.

With this much and two inodes, MongoDB 8.0 has started after a crash; with no space or no inode, it has exited.
"""


class NodeToStart(Immutable, kw_only=True):
    """A node whose service is started, with its parts in the cluster."""

    node: Node
    app_server: AppServer | None
    member: Member | None
    balancer: Balancer | None
    hold: Hold | None
    """Why the server is out of service, unless that was only for the time of a stop."""
    heartbeat_interval_s: float
    has_planned_stop: bool = False

    @property
    def is_running(self) -> bool:
        return self.node.service_state is ServiceState.RUNNING

    @property
    def connection_failure(self) -> ReasonCode | None:
        """How connections fail, if nothing is left to start but the node does not answer; otherwise None.

        The program then hangs, or is still starting.

        The peer of a member counts only with a current heartbeat, because it reports a hang only after many seconds.
        """
        part = self.member or self.balancer or self.app_server
        if part is None or not self.is_running or self.has_planned_stop or self.server_to_enable:
            return None
        opinions = [part.health]
        views = [view for _, view in self.member.seen_by] if self.member else []
        opinions += [view.health for view in views if (view.heartbeat_age_s or 0.0) <= self.heartbeat_interval_s]
        opinions += [entry.check for entry in self.app_server.known_pool_entries] if self.app_server else []
        code = part.reason.code
        return code if Health.UP not in opinions and code in CONNECTION_FAILURES else None

    @property
    def server_to_enable(self) -> AppServer | None:
        """The server, if it is put back into its pools: it was stopped in maintenance, and nothing else holds it.

        During a planned stop, a load balancer may have lost that state, for example in a reboot of their machine.
        """
        server = self.app_server
        if server is None or self.hold:
            return None
        states = server.admin_states - {Admin.READY} if self.has_planned_stop else server.admin_states
        return server if states == {Admin.MAINT} else None


def find_node_to_start(snapshot: Snapshot, name: str) -> NodeToStart:
    """The node with this name and its parts. Raises PlanError with the closest name."""
    spares = (server for server in snapshot.spare_servers if server.name == name)
    member = snapshot.find_member(name)
    return NodeToStart(
        node=find_node(snapshot, name),
        app_server=snapshot.find_app_server(name) or next(spares, None),
        member=member if member and member.configured else None,
        balancer=snapshot.find_balancer(name),
        hold=next((hold for hold in snapshot.holds if hold.target == name and not hold.stopped), None),
        heartbeat_interval_s=snapshot.replica_set.heartbeat_interval_s,
        has_planned_stop=snapshot.find_planned_stop(name) is not None,
    )


def check_start(snapshot: Snapshot, roles: NodeToStart) -> Iterator[Check]:
    """Check that the service can be started, and that nothing else runs in its place."""
    node = roles.node
    if node.has_shell:
        up = node.health is Health.UP
        value = f"{node.health}" + (f": {node.reason}" if node.reason else "")
        # A stopped container or virtual machine does not answer, but its platform can start it.
        yield Check(name=f"host of {node.name}", ok=up, actual=value, expected="up", is_warning_only=True)
    yield check_service(node)
    yield from check_service_permission(node)
    yield from _check_hang(snapshot, roles)
    if node.service_state is ServiceState.STOPPED:
        yield from _check_other_process(snapshot, roles)
    if not roles.is_running:
        yield from _check_data_disk(node)
    if roles.server_to_enable:
        yield from check_backends(snapshot, roles.server_to_enable)
        if roles.is_running:
            yield check_health(snapshot, roles.server_to_enable)
    if "member" in node.roles and not roles.member and not node.is_spare and snapshot.replica_set.is_known:
        # Removed members still have the old configuration, and could elect a Primary of their own.
        name = f"{node.name} in the replica set"
        fix = "to add it again, set `spare = true` in its [[nodes]] table"
        yield Check(name=name, ok=False, actual="not configured", expected="configured", fix=fix)
    if roles.hold:
        name = f"reason why {node.name} is out of service"
        yield Check(name=name, ok=False, actual=roles.hold.describe(), expected="none", is_warning_only=True)


def _check_hang(snapshot: Snapshot, roles: NodeToStart) -> Iterator[Check]:
    """Yield a failed check if the service runs but is silent, because a start cannot end a hang.

    A closed port may still open, so the plan waits for that instead.

    `restart` is refused for a silent member that may belong to a majority out of sight. A person must look then.
    """
    if roles.connection_failure is ReasonCode.NO_ANSWER:
        name = roles.node.name
        actual = "none, although its service runs"
        fix = f"if it hangs, run `restart {name}`"
        if roles.member and not is_member_lost(snapshot, roles.member):
            fix = f"log in to the host of {name}; if it does not answer there either, restart its service by hand"
        yield Check(name=f"answer of {name}", ok=False, actual=actual, expected="any", fix=fix)


def _check_data_disk(node: Node) -> Iterator[Check]:
    """Check that the data disk is not full. With a little room it only warns: this start may restore the majority."""
    if disk := node.data_disk:
        has_no_room = disk.free_bytes < MIN_BYTES_FOR_START or (disk.lacks_inodes and not disk.free_inodes)
        yield Check(
            name=f"data disk of {node.name}",
            ok=not disk.is_full,
            actual=disk.describe(),
            expected="not full",
            fix=describe_disk_repair(node),
            is_warning_only=not has_no_room,
        )


def _check_other_process(snapshot: Snapshot, roles: NodeToStart) -> Iterator[Check]:
    """Check that nothing answers in place of the stopped service, which could not use the same port and files."""
    name = roles.node.name
    spare = next((spare for spare in snapshot.spare_members if spare.name == name), None)
    for role in (roles.member, roles.app_server, roles.balancer, spare):
        if role is not None:
            health = role.health
            reason: str = role.reason
            if isinstance(role, Member) and health is Health.UNKNOWN and is_unreachable_by_all(role):  # not read yet
                health = Health.DOWN
                reason = f"no answer to {join_names(peer for peer, _ in role.seen_by)}"
            answers = {Health.UP: "yes", Health.DOWN: "no", Health.UNKNOWN: "unknown"}[health]
            yield Check(
                name=f"another process answers at {role.address}",
                ok=health is Health.DOWN,
                actual=f"{answers} ({reason})" if reason else answers,
                expected="no",
                fix=f"end that process, or correct `service` of {name} in the cluster file"
                if health is Health.UP
                else "",
                is_warning_only=health is Health.UNKNOWN,
            )
