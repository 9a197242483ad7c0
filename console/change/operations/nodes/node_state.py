"""Whether a node is down, and which other nodes its service still runs."""

from console.cluster.replication.reachability import is_unreachable_by_all
from console.cluster.snapshot import Health, Node, Snapshot
from console.cluster.snapshot.services import is_service_stopped, list_service_peers


def is_down(snapshot: Snapshot, name: str) -> bool:
    """Whether the node is seen to be down as an application server, a load balancer or a member."""
    member = snapshot.find_member(name)
    roles = (snapshot.find_app_server(name), snapshot.find_balancer(name), member)
    return any(role and role.health is Health.DOWN for role in roles) or (
        member is not None and is_unreachable_by_all(member)
    )


def list_running_peers(snapshot: Snapshot, name: str) -> list[Node]:
    """The other nodes that its stop would interrupt; unknown counts as running."""
    return [peer for peer in list_service_peers(snapshot.nodes, name) if not is_service_stopped(snapshot.nodes, peer)]
