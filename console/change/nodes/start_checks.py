"""A node whose service is started, and the checks before that."""

from collections.abc import Iterator

from console.change.model.plan import Check
from console.change.nodes.checks import check_service, right_checks
from console.change.nodes.service import find_node
from console.change.pools.checks import balancer_checks, health_check
from console.cluster.analysis.absence import lost
from console.cluster.base.immutable import Immutable
from console.cluster.snapshot import (
    Admin,
    AppServer,
    Balancer,
    Health,
    Hold,
    Member,
    Node,
    ServiceState,
    Snapshot,
    SpareMember,
)
from console.cluster.text import join_names


class StartedNode(Immutable, kw_only=True):
    """A node whose service is started, with its parts in the cluster."""

    node: Node
    server: AppServer | None
    member: Member | None
    balancer: Balancer | None
    held: Hold | None
    """Why the server is out of service, unless that was only for the time of a stop."""

    @property
    def runs(self) -> bool:
        """Its service runs already."""
        return self.node.service is ServiceState.RUNNING

    @property
    def stopped(self) -> bool:
        """Its service is stopped."""
        return self.node.service is ServiceState.STOPPED

    @property
    def returns(self) -> AppServer | None:
        """The server, if it is put back into its pools: it was stopped in maintenance, and nothing else holds it."""
        return self.server if self.server and self.server.admins == {Admin.MAINT} and not self.held else None


def find(snapshot: Snapshot, name: str) -> StartedNode:
    """The node with this name and its parts. Raises PlanError with the closest name."""
    spares = (server for server in snapshot.spare_servers if server.name == name)
    member = snapshot.member(name)
    return StartedNode(
        node=find_node(snapshot, name),
        server=snapshot.app_server(name) or next(spares, None),
        member=member if member and member.configured else None,
        balancer=snapshot.balancer(name),
        held=next((hold for hold in snapshot.holds if hold.target == name and not hold.stopped), None),
    )


def start_checks(snapshot: Snapshot, found: StartedNode) -> Iterator[Check]:
    """The service can be started, and nothing else runs in its place."""
    node = found.node
    if node.shell:
        up = node.health is Health.UP
        value = f"{node.health}" + (f": {node.reason}" if node.reason else "")
        # A stopped container or virtual machine does not answer, but its platform can start it.
        yield Check(says=f"host of {node.name}", ok=up, value=value, limit="up", warns=True)
    yield check_service(node)
    yield from right_checks(node)
    if not found.runs:
        yield from _other_process(snapshot, found)
    if found.returns:
        yield from balancer_checks(snapshot, found.returns)
        if found.runs:
            yield health_check(found.returns)
    if "member" in node.roles and not found.member and not node.spare and snapshot.replica_set.known:
        # Removed members still have the old configuration, and could elect a Primary of their own.
        fix = "to add it again, set `spare = true` in its [[nodes]] table"
        yield Check(
            says=f"{node.name} in the replica set", ok=False, value="not configured", limit="configured", fix=fix
        )
    if hold := found.held:
        value = hold.describe()
        yield Check(says=f"reason why {node.name} is out of service", ok=False, value=value, limit="none", warns=True)


def _other_process(snapshot: Snapshot, found: StartedNode) -> Iterator[Check]:
    """While the service is stopped, nothing may answer in its place: it could not use the same port and files."""
    name = found.node.name
    spare = next((spare for spare in snapshot.spare_members if spare.name == name), None)
    for thing in (found.member, found.server, found.balancer, spare):
        if thing is not None:
            health, reason = _answer(thing)
            answers = {Health.UP: "yes", Health.DOWN: "no", Health.UNKNOWN: "unknown"}[health]
            yield Check(
                says=f"another process answers at {thing.address}",
                ok=health is Health.DOWN,
                value=f"{answers} ({reason})" if reason else answers,
                limit="no",
                warns=health is Health.UNKNOWN,
            )


def _answer(thing: Member | AppServer | Balancer | SpareMember) -> tuple[Health, str]:
    """Whether it answers; of a member that is not read yet, what all other members report."""
    if isinstance(thing, Member) and thing.health is Health.UNKNOWN and lost(thing):
        return Health.DOWN, f"no answer to {join_names(name for name, _ in thing.seen_by)}"
    return thing.health, thing.reason
